# Runs in the test machine, and sets up what a real one finds around it: users, a CA, and a server for feeds and heartbeats.
# shellcheck shell=bash

echo "127.0.0.1 $(hostname)" >>/etc/hosts
useradd --create-home --shell /bin/bash owner
useradd --create-home guest
chmod 755 /home/owner
echo 'owner ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/owner
# The image already has the page's packages, and the machine has no network.
rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*

mkdir -p /srv/feeds
touch /srv/feeds/beat
cat >/etc/systemd/system/feeds.service <<END
[Service]
ExecStart=python3 -m http.server --bind 127.0.0.1 --directory /srv/feeds 8000
StandardError=append:/var/log/feeds.log
[Install]
WantedBy=multi-user.target
END
systemctl enable --now feeds

# The owner's editor.
cat >/opt/fill-in-settings <<'END'
#!/bin/sh
sed -i -e 's|^FEED=|&http://127.0.0.1:8000/urls.txt?key=secret\&all=1|' -e 's|^HEARTBEAT=|&http://127.0.0.1:8000/beat?id=secret|' "$@"
END
chmod +x /opt/fill-in-settings

# Pebble is Let's Encrypt's server for tests. It validates the challenge at port 80, as the real one does.
cd /opt || exit
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=localhost -addext subjectAltName=DNS:localhost \
    -keyout pebble.key -out pebble.crt
cat >pebble.json <<END
{"pebble": {"listenAddress": "127.0.0.1:14000", "managementListenAddress": "127.0.0.1:15000", "httpPort": 80, "tlsPort": 443,
            "certificate": "/opt/pebble.crt", "privateKey": "/opt/pebble.key"}}
END
systemd-run --unit pebble --setenv PEBBLE_VA_NOSLEEP=1 --setenv PEBBLE_WFE_NONCEREJECT=0 --setenv PEBBLE_AUTHZREUSE=0 \
    pebble -config /opt/pebble.json
curl --silent --fail --retry 60 --retry-delay 1 --retry-all-errors --cacert pebble.crt --output root.crt https://localhost:15000/roots/0
cp pebble.crt root.crt /usr/local/share/ca-certificates
update-ca-certificates
cat >>/etc/letsencrypt/cli.ini <<END

server = https://localhost:14000/dir
agree-tos = true
register-unsafely-without-email = true
END
