#!/usr/bin/env bash
# Ensures that the engine has the image that ours is based on, and prints its name. The choice, logged to standard error:
#  - what SILHOUETTE_IMAGE_BASE names; `debian` is the last of these;
#  - else distroless of this machine's Debian, whose C library the programs are linked with, if the engine has it or can pull it;
#  - else one of the same that is made of Debian's packages, which apt-get fetches.
set -euo pipefail
cd "$(dirname "$0")"
. ./place.sh
eval "$(../kind/engine.sh env)"

# base-files has the licences that the others' copyright refers to, gcc-12-base and its like the copyright of GCC's libraries.
packages=(base-files ca-certificates libc6 libgcc-s1 libstdc++6)
root=$work/base/root
downloads=$work/packages

# An engine without internet access would need minutes to find this out.
time_limit=${SILHOUETTE_IMAGE_PULL_TIMEOUT:-60}

debian() { (. /etc/os-release && [ "${ID:-}" = debian ] && echo "$VERSION_ID"); }

has() { [ "$(docker image inspect --format '{{.Architecture}}' "$1" 2>/dev/null)" = "$architecture" ]; }

# The engine of our own reaches nothing, so it is not asked.
can_pull() {
    [ -z "${SILHOUETTE_KIND_ENTER:-}" ] || return 1
    say "pulling $1"
    timeout "$time_limit" docker pull --quiet --platform "linux/$architecture" "$1" >/dev/null
}

# Fetches the packages that apt knows, unless they are there, and prints their files.
download() {
    mkdir -p "$downloads/none" &&
        cd "$downloads" &&
        apt-get download -qq -o APT::Sandbox::User=root "$@" >&2 &&
        # It leaves out what is there already.
        cd none &&
        apt-get download --print-uris -qq "$@" | awk '{ print $2 }'
}

refresh() {
    local sudo
    sudo=$([ "$(id -u)" = 0 ] || echo sudo)
    $sudo apt-get update -qq
}

# Gives apt package lists of its own for the image's architecture, so that the machine's stay as they are.
use_foreign_packages() {
    mkdir -p "$work/apt/lists/partial"
    export APT_CONFIG=$work/apt/configuration
    cat >"$APT_CONFIG" <<CONFIGURATION
APT { Architecture "$architecture"; Architectures "$architecture"; Sandbox::User root; };
Dir { State::Lists "$work/apt/lists"; State::status "/dev/null"; Cache "$work/apt"; };
CONFIGURATION
    apt-get update -qq >&2
}

# unpack FILE: its files, and its entry in the list that scanners of images read; of documentation only the licences.
unpack() {
    local package
    package=$(dpkg-deb --field "$1" Package)
    dpkg-deb --fsys-tarfile "$1" | tar -C "$root" --no-same-owner -px
    mkdir -p "$root/var/lib/dpkg/status.d"
    dpkg-deb --field "$1" >"$root/var/lib/dpkg/status.d/$package"
    dpkg-deb --ctrl-tarfile "$1" | tar -xO ./md5sums >"$root/var/lib/dpkg/status.d/$package.md5sums"
}

# Do the work of the packages' install scripts, and remove files that the image cannot use.
finish() {
    find "$root/usr/share/doc" -type f ! -name copyright -delete
    (cd "$root" && rm -rf usr/share/{man,locale,lintian,info,bug} usr/bin usr/sbin sbin)
    mkdir -p "$root/etc/ssl/certs" "$root/usr/local/bin"
    find "$root/usr/share/ca-certificates" -name '*.crt' | LC_ALL=C sort | xargs cat >"$root/etc/ssl/certs/ca-certificates.crt"
    printf '%s\n' 'root:x:0:0:root:/root:/sbin/nologin' "nonroot:x:$user:$user:nonroot:/home/nonroot:/sbin/nologin" >"$root/etc/passwd"
    printf '%s\n' 'root:x:0:' "nonroot:x:$user:" >"$root/etc/group"
    echo 'hosts: files dns' >"$root/etc/nsswitch.conf"
    find "$work/base" -exec touch --no-dereference --date "@$SOURCE_DATE_EPOCH" {} +
}

make_of_packages() {
    local files file gcc
    [ "$architecture" = "$native" ] || use_foreign_packages
    gcc=$(apt-cache depends libgcc-s1 | awk '/Depends: gcc-.*-base/ { print $2 }')
    packages+=("$gcc")
    files=$(download "${packages[@]}" 2>/dev/null) || { refresh && files=$(download "${packages[@]}"); } ||
        fail "Debian's packages cannot be fetched; SILHOUETTE_IMAGE_BASE names an image that the engine has"
    rm -rf "$work/base"
    mkdir -p "$root" "$work/base/home"
    for file in $files; do unpack "$downloads/$file"; done
    finish
    docker_build --tag "$1" --file base/Dockerfile "$work/base"
}

named=${SILHOUETTE_IMAGE_BASE:-}
release=$(debian) || release=''
distroless=gcr.io/distroless/cc-debian${release:-12}:nonroot

if [ -n "$named" ] && [ "$named" != debian ]; then
    has "$named" || can_pull "$named" || fail "the engine has no image $named, and cannot pull it"
    say "based on $named, as SILHOUETTE_IMAGE_BASE says"
    echo "$named"
    exit
fi
if [ -z "$named" ] && { has "$distroless" || can_pull "$distroless"; }; then
    say "based on $distroless"
    echo "$distroless"
    exit
fi

[ -n "$release" ] || fail "no registry answers and this is not Debian; SILHOUETTE_IMAGE_BASE names an image that the engine has"
base=silhouette-base:debian$release-$architecture
make_of_packages "$base"
say "based on $base, made of Debian's packages"
echo "$base"
