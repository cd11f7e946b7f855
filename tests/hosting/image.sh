#!/usr/bin/env bash
# Prints the name of an image with systemd, nginx, certbot and the ACME server Pebble, and builds it unless Docker has it.
# It has this machine's release of Debian or Ubuntu, so that programs which were compiled here run in it.
set -euo pipefail
cd "$(dirname "$0")/../.."

packages=(systemd-sysv dbus sudo ca-certificates openssl iproute2 curl nginx python3-certbot-nginx pebble)
release=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
image=silhouette-test-machine:$release-$(cksum <tests/hosting/image.sh | cut -d ' ' -f 1)

if ! docker image inspect "$image" >/dev/null 2>&1; then
    tools/setup.sh mmdebstrap
    archive=$(mktemp --suffix .tar)
    trap 'rm -f "$archive"' EXIT
    components=main
    if grep -qx ID=ubuntu /etc/os-release; then components=main,universe; fi
    mmdebstrap --quiet --variant apt --components "$components" --include "${packages[*]}" "$release" "$archive" >&2
    docker import --change 'ENV container=docker' "$archive" "$image" >/dev/null
fi
echo "$image"
