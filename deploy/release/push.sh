#!/usr/bin/env bash
# Pushes a release's image and charts to a registry that Docker is logged in to: push.sh TAG IMAGE_REPOSITORY FOLDER...
#
# The folders are the dist/ of several systems, from which images.sh builds the image. The charts go to IMAGE_REPOSITORY/charts.
# HELM names that program, if it is not on the PATH.
set -euo pipefail
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"
[ $# -ge 3 ] || fail "usage: push.sh TAG IMAGE_REPOSITORY FOLDER..."
check_tag "$1"
repository=$2
shift 2

for folder; do
    verify_checksums "$folder"
    grep -qF "$repository:$version" "$folder/operator.yaml" ||
        fail "$folder names another image; run make dist IMAGE_REPOSITORY=$repository"
    cp "$folder"/* "$scratch"
done

"$checkout/deploy/release/images.sh" "$@"
"$checkout/deploy/image/list.sh" "docker://$repository:$version" "silhouette:$version-"{amd64,arm64}

# After the image, so that no chart names an image that is missing.
for chart in "$checkout"/charts/*; do
    "${HELM:-helm}" push "$scratch/${chart##*/}-$version.tgz" "oci://$repository/charts"
done
