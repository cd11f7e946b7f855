#!/usr/bin/env bash
# Checks an image: check.sh [TAG], silhouette:VERSION if none is named. It runs each program as Kubernetes would, with nothing
# but a volume to write to.
set -euo pipefail
cd "$(dirname "$0")"
. ./place.sh
eval "$(../kind/engine.sh env)"

version=$(version)
tag=${1:-silhouette:$version}
# The size that a node has to pull before it can start a pod.
most_bytes=120000000
scratch=$(mktemp -d)
server=silhouette-image-check-$$
trap 'docker rm -f "$server" >/dev/null 2>&1; docker volume rm -f "$server" >/dev/null 2>&1; rm -rf "$scratch"' EXIT

# confined ARGUMENT...: `docker run` with the restrictions of a restricted pod.
confined() {
    docker run --pull never --network none --read-only --cap-drop ALL --security-opt no-new-privileges --user "$user:$user" "$@"
}

once() { confined --rm "$tag" "$@"; }

label() { docker image inspect --format "{{index .Config.Labels \"org.opencontainers.image.$1\"}}" "$tag"; }

check_configuration() {
    local bytes name
    bytes=$(docker image inspect --format '{{.Size}}' "$tag")
    [ "$bytes" -le "$most_bytes" ] || fail "$tag has $bytes bytes, more than $most_bytes"
    [ "$(docker image inspect --format '{{.Config.User}}' "$tag")" = "$user:$user" ] || fail "$tag does not run as $user"
    [ "$(label version)" = "$version" ] || fail "$tag says version $(label version), not $version"
    for name in title source revision licenses base.name; do
        [ -n "$(label "$name")" ] || fail "$tag has no label $name"
    done
}

# The files of the image, as `tar` lists them.
check_files() {
    local container
    container=$(docker create "$tag")
    docker export "$container" >"$scratch/files.tar"
    docker rm "$container" >/dev/null
    tar -tvf "$scratch/files.tar" >"$scratch/files"
    ! grep -E ' (usr/)?(local/)?s?bin/([a-z]*sh|busybox)( |$)' "$scratch/files" >&2 || fail "$tag has a shell"
    ! grep -E '^-..[sS]|^-.....[sS]' "$scratch/files" >&2 || fail "$tag has a program that changes its user"
    tar -xOf "$scratch/files.tar" usr/share/sbom/silhouette.cdx.json >"$scratch/sbom"
}

# check_listed NAME: that the bill of materials has it.
check_listed() {
    jq -e --arg name "$1" 'any(.components[]; .name == $name)' "$scratch/sbom" >/dev/null || fail "the bill of materials lacks $1"
}

check_bill_of_materials() {
    local package
    for package in silhouette-server silhouette-operator silhouette-client tonic kube librocksdb-sys libc6; do
        check_listed "$package"
    done
    sed -n 's|.* var/lib/dpkg/status.d/||p' "$scratch/files" | grep -v -e '\.md5sums$' -e '^$' >"$scratch/packages"
    while read -r package; do check_listed "$package"; done <"$scratch/packages"
    # Their licences, too, which may be links to another's.
    while read -r package; do
        grep -q -e " usr/share/doc/$package/copyright" -e " usr/share/doc/$package ->" "$scratch/files" ||
            fail "the licence of $package is not in $tag"
    done <"$scratch/packages"
    jq -e '[.components[] | select(.purl // "" | startswith("pkg:cargo")) | select(.licenses == [] or .hashes == null)] == []' \
        "$scratch/sbom" >/dev/null || fail "the bill of materials has crates without licence or checksum"
    # A program contains the source paths of its panics, which gives a list without cargo.
    jq -r '.components[] | "\(.name)-\(.version)"' "$scratch/sbom" | sort >"$scratch/listed"
    tar -xOf "$scratch/files.tar" "${programs[@]/#/usr/local/bin/}" |
        grep -aoE 'registry/src/[^/]+/[A-Za-z0-9_-]+-[0-9][A-Za-z0-9.+-]*/' | cut -d / -f 4 | sort -u >"$scratch/named"
    [ -s "$scratch/named" ] || fail "no program names a crate that it may panic in"
    [ -z "$(comm -13 "$scratch/listed" "$scratch/named")" ] ||
        fail "the bill of materials lacks $(comm -13 "$scratch/listed" "$scratch/named" | xargs), which programs name"
}

check_programs() {
    local program output
    for program in "${programs[@]}"; do
        output=$(once "$program" --version) || fail "$program does not start: $output"
        [ "$output" = "$program $version" ] || fail "$program says it is $output, not $program $version"
        # The loader lists the libraries and marks missing ones.
        output=$(confined --rm -e LD_TRACE_LOADED_OBJECTS=1 "$tag" "$program")
        grep -q 'libc\.so' <<<"$output" || fail "$program is not linked as expected: $output"
        ! grep 'not found' <<<"$output" >&2 || fail "$program lacks a library in $tag"
    done
    once silhouette-operator crd | cmp - ../crds/silhouetteclusters.yaml || fail "the operator prints another definition"
    once silhouette-operator plan --help >/dev/null
}

within() {
    local until=$((SECONDS + $1))
    shift
    until "$@" >"$scratch/last" 2>&1; do
        [ "$SECONDS" -lt "$until" ] || fail "$* does not succeed: $(tail -3 "$scratch/last"); $(docker logs --tail 5 "$server" 2>&1)"
        sleep 0.2
    done
}

ctl() { docker exec "$server" silhouettectl --endpoints 127.0.0.1:7601 "$@"; }

# A one-member cluster that stops on request and keeps its identity after a restart.
check_server() {
    confined --detach --name "$server" --volume "$server:/var/lib/silhouette" "$tag" >/dev/null
    within 60 ctl cluster create
    within 60 ctl cluster status
    docker top "$server" -eo pid,uid | awk -v user="$user" 'NR > 1 && $2 != user { exit 1 }' || fail "the server runs as another user"
    docker stop --time 60 "$server" >/dev/null
    [ "$(docker inspect --format '{{.State.ExitCode}}' "$server")" = 0 ] || fail "the server did not end cleanly: $(docker logs --tail 5 "$server" 2>&1)"
    # It restarts with its stored data.
    docker start "$server" >/dev/null
    within 60 ctl cluster status
}

check_configuration
check_files
check_bill_of_materials
check_programs
check_server
say "$tag is as it should be"
