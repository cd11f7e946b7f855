#!/bin/sh
# Fetches what surrounds a cluster in the tests on kind, unless it is there already: fetch-platform.sh FOLDER PART...
#
#   servers      Prometheus, promtool and nginx. They come from the PATH, or else from Debian's packages, which are only
#                unpacked, since installing them would start them as services.
#   promtool     Only promtool, for the system tests.
#   proxies      nginx and tinyproxy, for tests/proxies.
#   registry     A registry for images and charts, likewise.
#   definitions  The custom resource definitions of cert-manager and the Gateway API, from their Go modules.
set -eu

fail() {
    echo "platform: $*" >&2
    exit 1
}

[ $# -ge 2 ] || fail "usage: fetch-platform.sh FOLDER servers|promtool|proxies|registry|definitions..."
mkdir -p "$1"
output=$(cd "$1" && pwd)
shift
cd "$(dirname "$0")/../../tools"
. ./versions.env

# Beside the results, so that a file gets its name in one step, once it is complete.
scratch=$(mktemp -d "$output/.scratch.XXXXXX")
trap 'rm -rf "$scratch"' EXIT

download() { (cd "$scratch" && apt-get download -qq -o APT::Sandbox::User=root "$1"); }

# unpack PACKAGE: unless that has been done.
unpack() {
    [ ! -e "$scratch/$1.unpacked" ] || return 0
    echo "platform: unpacking $1" >&2
    download "$1" 2>/dev/null || { apt-get update -qq && download "$1"; } || return
    dpkg-deb --extract "$scratch/$1"_*.deb "$scratch" && : >"$scratch/$1.unpacked"
}

# server PATH PACKAGE...: takes the file from the first of the packages that has it.
server() {
    path=$1 name=${1##*/}
    shift
    [ ! -x "$output/$name" ] || return 0
    if found=$(command -v "$name"); then
        ln -sf "$found" "$output/$name"
        return
    fi
    command -v apt-get >/dev/null || fail "$name is missing; install the package $1"
    for package; do
        [ -e "$scratch/$path" ] || unpack "$package" || fail "cannot fetch the package $package; put $name on the PATH"
    done
    mv "$scratch/$path" "$output/$name"
}

# definition NAME MODULE PATH
definition() {
    [ "$(head -1 "$output/$1.yaml" 2>/dev/null)" != "# $2" ] || return 0
    . ./go-toolchain.sh
    (cd "$scratch" && GOFLAGS='' go mod download "$2")
    # The first line records the version.
    { echo "# $2" && cat "$(go env GOMODCACHE)/$2/$3"; } >"$scratch/$1.yaml"
    mv "$scratch/$1.yaml" "$output/"
}

for part; do
    case $part in
    servers)
        server usr/bin/prometheus prometheus
        # It has a package of its own since Debian 13.
        server usr/bin/promtool prometheus promtool
        server usr/sbin/nginx nginx
        ;;
    promtool) server usr/bin/promtool prometheus promtool ;;
    proxies)
        server usr/sbin/nginx nginx
        server usr/bin/tinyproxy tinyproxy-bin
        ;;
    registry) server usr/bin/docker-registry docker-registry ;;
    definitions)
        definition certificates "github.com/cert-manager/cert-manager@v$CERT_MANAGER_VERSION" \
            deploy/crds/cert-manager.io_certificates.yaml
        for kind in gatewayclasses gateways httproutes grpcroutes tlsroutes referencegrants backendtlspolicies; do
            definition "$kind" "sigs.k8s.io/gateway-api@v$GATEWAY_API_VERSION" \
                "config/crd/standard/gateway.networking.k8s.io_$kind.yaml"
        done
        ;;
    *) fail "unknown part $part; the parts are servers, promtool, proxies, registry and definitions" ;;
    esac
done
