# What the scripts of this folder share. They source it.
# shellcheck shell=bash disable=SC2034

checkout=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
version=$(awk -F '"' '/^version = / { print $2; exit }' "$checkout/Cargo.toml")
read -ra programs <"$checkout/deploy/programs"

# The name of this system's archive and of the folder in it, such as silhouette-0.11.0-macos-aarch64.
archive=silhouette-$version-$(uname -s | sed 's/Linux/linux/; s/Darwin/macos/')-$(uname -m | sed 's/arm64/aarch64/')

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

say() { echo "release: $*" >&2; }

fail() {
    say "$*"
    exit 1
}

check_tag() { [ "$1" = "v$version" ] || fail "the tag is $1, but Cargo.toml has version $version"; }

sha256() {
    if command -v shasum >/dev/null; then shasum -a 256 "$@"; else sha256sum "$@"; fi
}

# write_checksums FOLDER
write_checksums() {
    (cd "$1" && sha256 -- *) >"$scratch/SHA256SUMS"
    mv "$scratch/SHA256SUMS" "$1"
}

# verify_checksums FOLDER: fails unless SHA256SUMS lists exactly the folder's other files, as they are.
verify_checksums() {
    [ -f "$1/SHA256SUMS" ] || fail "$1 has no SHA256SUMS; run make dist"
    (cd "$1" && sha256 -- *) | grep -v ' SHA256SUMS$' | sort | diff <(sort "$1/SHA256SUMS") - >&2 ||
        fail "the files in $1 do not match its SHA256SUMS"
}
