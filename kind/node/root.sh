#!/usr/bin/env bash
# Makes an image of a Debian that is set up as kind's own base image is: root.sh IMAGE.
#
# It is Debian 12, since no later systemd boots on a machine with only version 1 of control groups.
set -euo pipefail
image=$1
cd "$(dirname "$0")/.."
. ../tools/programs.sh
. ./place.sh
. ../tools/go-toolchain.sh
eval "$(./engine.sh env)"

# The packages of kind's Dockerfile without two network file systems, plus runc and busybox, which it builds or pulls.
packages=systemd,dbus,conntrack,iptables,nftables,iproute2,ethtool,util-linux,mount,kmod,libseccomp2,pigz,e2fsprogs,bash
packages+=,ca-certificates,curl,jq,procps,socat,ebtables,runc,busybox-static

root=$SILHOUETTE_KIND/node-root
trap 'rm -rf "$root"' EXIT
node/debian.sh "$root" "$packages"

# Modules in Go's cache are read-only, and nothing in them is executable.
files=$(source_of kind sigs.k8s.io/kind)/images/base/files
mkdir -p "$root/opt/cni/bin" "$root/etc/kubernetes/manifests"
cp -r --no-preserve=mode "$files/etc" "$files/kind" "$files/usr" "$root/"
chmod 755 "$root"/kind/bin/* "$root"/usr/local/bin/*

cd "$root"
# As in kind's Dockerfile, disable services that are useless in a container.
rm -f lib/systemd/system/sysinit.target.wants/systemd-tmpfiles-setup.service lib/systemd/system/multi-user.target.wants/* \
    etc/systemd/system/*.wants/* lib/systemd/system/local-fs.target.wants/* lib/systemd/system/basic.target.wants/* \
    lib/systemd/system/sockets.target.wants/*udev* lib/systemd/system/sockets.target.wants/*initctl*
echo ReadKMsg=no >>etc/systemd/journald.conf
ln -sf /usr/lib/systemd/systemd sbin/init
chroot . systemctl --quiet enable kubelet containerd undo-mount-hacks
chroot . systemctl --quiet mask systemd-binfmt
# Containers inherit the machine's limit of open files, instead of containerd's default of 1024. Root may be unable to lower
# a process's OOM score, so containerd must not try.
"$node_programs/ctr" oci spec | chroot . jq 'del(.process.rlimits)' >etc/containerd/cri-base.json
sed -i 's/restrict_oom_score_adj = false/restrict_oom_score_adj = true/' etc/containerd/config.toml

tar -c . | docker import --change 'ENV container=docker' - "$image" >/dev/null
