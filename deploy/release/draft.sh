#!/usr/bin/env bash
# Joins the dist/ folders of several systems, and makes a draft release of them on GitHub: draft.sh TAG FOLDER...
set -euo pipefail
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"
[ $# -ge 2 ] || fail "usage: draft.sh TAG FOLDER..."
tag=$1
shift
check_tag "$tag"
"$checkout/tools/setup.sh" gh

# Every system packs the same charts and manifests; the last copy stays.
mkdir "$scratch/release"
for folder; do
    verify_checksums "$folder"
    cp "$folder"/* "$scratch/release"
done
rm "$scratch/release/SHA256SUMS"
write_checksums "$scratch/release"

cd "$checkout"
gh release create "$tag" --draft --verify-tag --title "Silhouette $version" --notes-file CHANGELOG.md "$scratch"/release/*
