# A single node behind nginx. All its addresses are on loopback. After a change, run setup.sh again.
# `silhouette-server --print-config-reference` lists all keys.
tls:
  directory: /etc/silhouette/tls
storage:
  data_dir: /var/lib/silhouette
web:
  addr: 127.0.0.1:7604
  origins: ["*"]
retrieval:
  # The lists that anyone may download whole, such as [blocklist]. You pay for that traffic.
  public_downloads: []
