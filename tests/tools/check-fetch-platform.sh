#!/bin/sh
# Runs `fetch-platform.sh servers` with the real apt, and with local repositories that divide the programs among packages as
# Debian 12 and Debian 13 do. It needs Debian or Ubuntu, but no network.
set -eu

fetch=$(cd "$(dirname "$0")" && pwd)/fetch-platform.sh
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

fail() {
    echo "check-fetch-platform: $*" >&2
    exit 1
}

# package RELEASE NAME PATH...: adds a package to a release's repository. Each of its programs prints the package's name.
package() {
    repository=$scratch/$1 name=$2 root=$scratch/root-$1-$2
    shift 2
    mkdir -p "$repository" "$root/DEBIAN"
    printf '%s\n' "Package: $name" 'Version: 1' 'Architecture: all' 'Maintainer: none' 'Description: none' >"$root/DEBIAN/control"
    for path; do
        mkdir -p "$root/${path%/*}"
        printf '#!/bin/sh\necho %s\n' "$name" >"$root/$path"
        chmod +x "$root/$path"
    done
    dpkg-deb --root-owner-group --build "$root" "$repository/$name.deb" >/dev/null
    {
        cat "$root/DEBIAN/control"
        printf 'Filename: ./%s.deb\nSize: %s\n' "$name" "$(wc -c <"$repository/$name.deb")"
        printf 'SHA256: %s\n\n' "$(sha256sum "$repository/$name.deb" | cut -d ' ' -f 1)"
    } >>"$repository/Packages"
}

# fetch_from RELEASE: fetches the servers, and prints the package that each came from. Apt starts without package lists.
fetch_from() {
    apt=$scratch/apt-$1
    mkdir -p "$apt/etc/apt/apt.conf.d" "$apt/etc/apt/preferences.d" "$apt/var/lib/apt/lists/partial" "$apt/var/cache/apt"
    echo "deb [trusted=yes] copy:$scratch/$1 ./" >"$apt/etc/apt/sources.list"
    echo "Dir \"$apt\"; Dir::State::status \"/dev/null\"; APT::Sandbox::User \"$(id -un)\";" >"$apt/configuration"
    APT_CONFIG=$apt/configuration PATH=$scratch/bin "$fetch" "$apt/servers" servers 2>"$scratch/log" || return
    for server in prometheus promtool nginx; do "$apt/servers/$server"; done | paste -s -d ' ' -
}

# A PATH without the servers that this machine may have.
mkdir "$scratch/bin"
for program in apt-get dirname dpkg dpkg-deb mkdir mktemp mv rm tar; do ln -s "$(command -v $program)" "$scratch/bin"; done

umask 022
for release in 12 13 broken; do package $release nginx usr/sbin/nginx; done
package 12 prometheus usr/bin/prometheus usr/bin/promtool
package 13 prometheus usr/bin/prometheus
package 13 promtool usr/bin/promtool
package broken prometheus usr/bin/prometheus

[ "$(fetch_from 12)" = 'prometheus prometheus nginx' ] || fail "Debian 12: $(cat "$scratch/log")"
[ "$(fetch_from 13)" = 'prometheus promtool nginx' ] || fail "Debian 13: $(cat "$scratch/log")"
! fetch_from broken || fail "a missing promtool was not noticed"
grep -q 'put promtool on the PATH' "$scratch/log" || fail "the error names no remedy: $(cat "$scratch/log")"
echo "check-fetch-platform: passed"
