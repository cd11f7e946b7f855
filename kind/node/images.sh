#!/usr/bin/env bash
# Makes the images of the pods that every kind cluster starts with, and prints their names: images.sh CONTAINER VERSION
#
# The container runs the image of root.sh, and the version is that of Kubernetes. Each image has one program and what it
# needs, under the name that kubeadm or kind asks for.
set -euo pipefail
container=$1
version=$2
cd "$(dirname "$0")/.."
. ../tools/programs.sh
. ./place.sh
. ../tools/go-toolchain.sh
eval "$(./engine.sh env)"

../tools/setup.sh cc
kind_source=$(source_of kind sigs.k8s.io/kind)
storage=$kind_source/pkg/build/nodeimage/const_storage.go
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# import NAME ENTRYPOINT: an image of the files in $work/image.
import() {
    local change=(--change 'ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin')
    if [ -n "$2" ]; then
        change+=(--change "ENTRYPOINT [\"$2\"]")
    fi
    tar -C "$work/image" -c . | docker import "${change[@]}" - "$1" >/dev/null
    rm -rf "$work/image"
    echo "$1"
}

# one NAME FILE PATH [ENTRYPOINT]: an image of one program.
one() {
    install -D -m 755 "$2" "$work/image$3"
    import "$1" "${4:-}"
}

# add_packages PACKAGE...: copies their files from the container, without documents and character sets.
add_packages() {
    # The targets of the links lib, bin and so on.
    mkdir -p "$work"/image/usr/{bin,lib,lib64,sbin}
    docker exec "$container" sh -c '
        dpkg -L "$@" | grep -v -e /share -e /gconv -e "^/\.$" | cut -c2- | sort -u | tar -C / -c --no-recursion -T -' - "$@" |
        tar -C "$work/image" -x
}

# kube-proxy calls iptables, so its image has that and the libraries that it needs.
proxy() {
    add_packages iptables libxtables12 libip4tc2 libip6tc2 libnftnl11 libmnl0 libnfnetlink0 libnetfilter-conntrack3 libc6
    for program in iptables iptables-save iptables-restore ip6tables ip6tables-save ip6tables-restore; do
        ln -sf xtables-nft-multi "$work/image/usr/sbin/$program"
    done
    mkdir -p "$work/image/tmp" "$work/image/run"
    one "$1" "$node_programs/kube-proxy" /usr/local/bin/kube-proxy
}

# A shell with the common commands.
busybox() {
    docker cp "$container:/bin/busybox" "$work/busybox"
    mkdir -p "$work/image/bin"
    for applet in $("$work/busybox" --list); do ln -sf busybox "$work/image/bin/$applet"; done
    rm "$work/image/bin/busybox"
    one "$1" "$work/busybox" /bin/busybox
}

pause() {
    cc -Os -static -DVERSION="${1##*:}" -o "$work/pause" "$(source_of kubernetes k8s.io/kubernetes)/build/pause/linux/pause.c"
    one "$1" "$work/pause" /pause /pause
}

"$node_programs/kubeadm" config images list --kubernetes-version "v$version" | while read -r image; do
    program=${image##*/}
    program=${program%:*}
    case $program in
    pause) ;; # The nodes' containerd asks for another.
    kube-proxy) proxy "$image" ;;
    coredns) one "$image" "$node_programs/coredns" /coredns /coredns ;;
    *)
        # conda-forge's programs need the C library's loader.
        add_packages libc6
        one "$image" "$node_programs/$program" "/usr/local/bin/$program"
        ;;
    esac
done
pause "$(sed -n 's/ *sandbox_image = "\(.*\)"/\1/p' "$kind_source/images/base/files/etc/containerd/config.toml")"
one "$(sed -n 's/^const storageProvisionerImage = "\(.*\)"/\1/p' "$storage")" \
    "$node_programs/local-path-provisioner" /usr/local/bin/local-path-provisioner
# The storage provisioner's helper, which creates and removes folders.
busybox "$(sed -n 's/^const storageHelperImage = "\(.*\)"/\1/p' "$storage")"
# The examples and the demonstration name this image, which our nodes could not pull.
busybox busybox:1.37
