# /etc/silhouette/node.yaml on the first of three machines. docs/reference/configuration.md lists all keys.
name: node-1
tls:
  directory: /etc/silhouette/node-1.example
storage:
  data_dir: /var/lib/silhouette
client:
  addr: 0.0.0.0:7601
  advertise_addr: node-1.example:7601
peer:
  addr: 0.0.0.0:7602
  advertise_addr: node-1.example:7602
# Probes and metrics stay on loopback. Before you open them to your monitoring, set `metrics: closed` in access.yaml.
# http:
#   addr: 0.0.0.0:7603
#   advertise_addr: node-1.example:7603
