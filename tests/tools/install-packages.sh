#!/usr/bin/env bash
# Installs those of the named Debian packages that are missing: install-packages.sh PACKAGE...
set -euo pipefail

missing=()
for package; do
    dpkg-query -W -f='${db:Status-Abbrev}' "$package" 2>/dev/null | grep -q '^ii' || missing+=("$package")
done
if [ ${#missing[@]} = 0 ]; then
    exit
fi
if ! command -v apt-get >/dev/null; then
    echo "setup: this is not Debian; install the equivalents of ${missing[*]}" >&2
    exit 1
fi
echo "setup: installing ${missing[*]}" >&2
sudo=$([ "$(id -u)" = 0 ] || echo sudo)
$sudo apt-get update -qq
DEBIAN_FRONTEND=noninteractive $sudo apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
