#!/usr/bin/env bash
# Checks an image: check.sh [TAG], by default silhouette:VERSION. It runs each program as Kubernetes would, with nothing but a
# volume to write to.
set -euo pipefail
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"
need jq
use_engine

tag=${1:-silhouette:$version}
docker image inspect "$tag" >/dev/null || fail "usage: check.sh [TAG], with an image that the engine has"
# Programs are searched as bytes.
export LC_ALL=C
scratch=$(mktemp -d)
server=silhouette-image-check-$$
trap 'docker rm -f "$server" >/dev/null 2>&1; docker volume rm -f "$server" >/dev/null 2>&1; rm -rf "$scratch"' EXIT

# confined ARGUMENT...: `docker run` with the restrictions of a restricted pod.
confined() {
    docker run --pull never --network none --read-only --cap-drop ALL --security-opt no-new-privileges --user "$user:$user" "$@"
}

run_once() { confined --rm "$tag" "$@"; }

label() { docker image inspect --format "{{index .Config.Labels \"org.opencontainers.image.$1\"}}" "$tag"; }

check_configuration() {
    local name
    [ "$(docker image inspect --format '{{.Config.User}}' "$tag")" = "$user:$user" ] || fail "$tag does not run as $user"
    [ "$(label version)" = "$version" ] || fail "$tag says version $(label version), not $version"
    for name in title revision licenses base.name; do
        [ -n "$(label "$name")" ] || fail "$tag has no label $name"
    done
}

check_files() {
    export_files "$tag" >"$scratch/files.tar"
    tar -tvf "$scratch/files.tar" >"$scratch/files"
    ! grep -E ' (usr/)?(local/)?s?bin/([a-z]*sh|busybox)( |$)' "$scratch/files" >&2 || fail "$tag has a shell"
    ! grep -E '^-..[sS]|^-.....[sS]' "$scratch/files" >&2 || fail "$tag has a setuid or setgid program"
    tar -xOf "$scratch/files.tar" usr/share/sbom/silhouette.cdx.json >"$scratch/sbom"
}

# check_listed NAME: fails unless the bill of materials has this component.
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
    # A package's licence may be a link to that of another package.
    while read -r package; do
        grep -q -e " usr/share/doc/$package/copyright" -e " usr/share/doc/$package ->" "$scratch/files" ||
            fail "the licence of $package is not in $tag"
    done <"$scratch/packages"
    jq -e '[.components[] | select(.purl // "" | startswith("pkg:cargo")) | select(.licenses == [] or .hashes == null)] == []' \
        "$scratch/sbom" >/dev/null || fail "the bill of materials has crates without licence or checksum"
    # Panic messages name their source files, which gives a list of crates that does not depend on Cargo.
    jq -r '.components[] | "\(.name)-\(.version)"' "$scratch/sbom" | sort >"$scratch/listed"
    tar -xOf "$scratch/files.tar" "${programs[@]/#/usr/local/bin/}" |
        grep -aoE 'registry/src/[^/]+/[A-Za-z0-9_-]+-[0-9][A-Za-z0-9.+-]*/' | cut -d / -f 4 | sort -u >"$scratch/named"
    [ -s "$scratch/named" ] || fail "the programs name no source file of any crate"
    [ -z "$(comm -13 "$scratch/listed" "$scratch/named")" ] ||
        fail "the bill of materials lacks $(comm -13 "$scratch/listed" "$scratch/named" | xargs), which programs name"
}

check_programs() {
    local program output
    for program in "${programs[@]}"; do
        output=$(run_once "$program" --version) || fail "$program does not start: $output"
        [ "$output" = "$program $version" ] || fail "$program says it is $output, not $program $version"
        # The loader lists the libraries and marks missing ones.
        output=$(confined --rm -e LD_TRACE_LOADED_OBJECTS=1 "$tag" "$program")
        grep -q 'libc\.so' <<<"$output" || fail "$program is not linked as expected: $output"
        ! grep 'not found' <<<"$output" >&2 || fail "$program lacks a library in $tag"
    done
    run_once silhouette-operator crd | cmp - "$checkout/crds/silhouetteclusters.yaml" || fail "the operator prints another definition"
    run_once silhouette-operator plan --help >/dev/null
}

# within SECONDS COMMAND...: repeats the command until it succeeds.
within() {
    local until=$((SECONDS + $1))
    shift
    until "$@" </dev/null >"$scratch/last" 2>&1; do
        [ "$SECONDS" -lt "$until" ] || fail "$* does not succeed: $(tail -3 "$scratch/last"); $(docker logs --tail 5 "$server" 2>&1)"
        sleep 0.2
    done
}

ctl() { docker exec --interactive "$server" silhouettectl --endpoints 127.0.0.1:7601 "$@"; }

look_up() { ctl round get levels-1 vertex-17 --mode pir --expect 3; }

# A cluster of one node answers a private lookup, stops on request, and still has the value after a restart.
check_server() {
    confined --detach --name "$server" --volume "$server:/var/lib/silhouette" "$tag" >/dev/null
    within 60 ctl cluster create
    within 60 ctl round start levels-1 --workers 1
    printf 'vertex-17\t3\n' | ctl round publish levels-1 --worker w0 --from - >"$scratch/last" 2>&1 ||
        fail "cannot publish: $(cat "$scratch/last")"
    within 60 look_up
    docker top "$server" -eo pid,uid | awk -v user="$user" 'NR > 1 && $2 != user { exit 1 }' || fail "the server runs as another user"
    docker stop --time 60 "$server" >/dev/null
    [ "$(docker inspect --format '{{.State.ExitCode}}' "$server")" = 0 ] || fail "the server did not end cleanly: $(docker logs --tail 5 "$server" 2>&1)"
    docker start "$server" >/dev/null
    within 60 look_up
}

check_configuration
check_files
check_bill_of_materials
check_programs
check_server
say "$tag passed all checks"
