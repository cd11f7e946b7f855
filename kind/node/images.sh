#!/usr/bin/env bash
# Makes the images of the pods that every cluster of kind begins with, and prints their names: images.sh CONTAINER, one
# that runs the root. Each is one program and what it needs; names are those that kubeadm and kind's own sources ask for.
set -euo pipefail
container=$1
cd "$(dirname "$0")/.."
. ./programs.sh
. ./place.sh
. ../tests/tools/go-toolchain.sh
eval "$(./engine.sh env)"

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

# kube-proxy calls iptables: that, and whatever it is linked with.
proxy() {
    # The target of the links lib, bin and so on.
    mkdir -p "$work"/image/usr/{bin,lib,lib64,sbin}
    docker exec "$container" sh -c '
        dpkg -L iptables libxtables12 libip4tc2 libip6tc2 libnftnl11 libmnl0 libnfnetlink0 libnetfilter-conntrack3 libc6 |
            grep -v -e /share -e "^/\.$" | cut -c2- | sort -u | tar -C / -c --no-recursion -T -' | tar -C "$work/image" -x
    for program in iptables iptables-save iptables-restore ip6tables ip6tables-save ip6tables-restore; do
        ln -sf xtables-nft-multi "$work/image/usr/sbin/$program"
    done
    mkdir -p "$work/image/tmp" "$work/image/run"
    one "$1" "$programs/kube-proxy" /usr/local/bin/kube-proxy
}

# The storage provisioner's helper, which creates and removes folders.
helper() {
    docker cp "$container:/bin/busybox" "$work/busybox"
    mkdir -p "$work/image/bin"
    for applet in $("$work/busybox" --list); do ln -sf busybox "$work/image/bin/$applet"; done
    rm "$work/image/bin/busybox"
    one "$1" "$work/busybox" /bin/busybox
}

pause() {
    gcc -Os -static -DVERSION="${1##*:}" -o "$work/pause" "$(source_of kubernetes k8s.io/kubernetes)/build/pause/linux/pause.c"
    one "$1" "$work/pause" /pause /pause
}

"$programs/kubeadm" config images list --kubernetes-version "v$KUBERNETES_VERSION" | while read -r image; do
    program=${image##*/}
    program=${program%:*}
    case $program in
    pause) ;; # The nodes' containerd asks for another.
    kube-proxy) proxy "$image" ;;
    coredns) one "$image" "$programs/coredns" /coredns /coredns ;;
    *) one "$image" "$programs/$program" "/usr/local/bin/$program" ;;
    esac
done
pause "$(sed -n 's/ *sandbox_image = "\(.*\)"/\1/p' "$kind_source/images/base/files/etc/containerd/config.toml")"
one "$(sed -n 's/^const storageProvisionerImage = "\(.*\)"/\1/p' "$storage")" \
    "$programs/local-path-provisioner" /usr/local/bin/local-path-provisioner
helper "$(sed -n 's/^const storageHelperImage = "\(.*\)"/\1/p' "$storage")"
