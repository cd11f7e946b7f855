#!/usr/bin/env bash
# Tries dist/ as a user would, outside the checkout: verifies the checksums, unpacks the programs, installs the packages,
# runs the sessions of the README and of docs/getting-started.md and the first example of docs/guides/python-graphs.md, and lets
# both packages check a signed list.
# HELM names that program, if it is not on the PATH.
set -euo pipefail
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/common.sh"
dist=$checkout/dist
# The programs are most of what a machine has to pull before it can start a pod. The image's own size is not bounded, since it
# depends on the base, and on how the engine counts.
max_program_bytes=90000000

# blocks LANGUAGE PAGE [COUNT]: prints the page's code blocks in that language, or only the first COUNT. It reads the
# whole page, or a command that pipes it in could fail.
blocks() {
    awk -v start="\`\`\`$1" -v count="${3:-}" '
        inside && /^```/ { inside = 0; if (++printed == count) done = 1 }
        inside { print }
        !done && $0 == start { inside = 1 }' "$2"
}

is_port_taken() { (: <"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

# run_session NAME EXPECTED: runs the commands on standard input, and stops the nodes that they leave running. The output
# must have the lines of the file EXPECTED in order, where `...` stands for any text.
run_session() {
    {
        # shellcheck disable=SC2016 # For the session's shell.
        echo 'trap '\''kill $(jobs -p) 2>/dev/null || true; wait'\'' EXIT'
        sed "s#/tmp/#$scratch/$1-#g"
    } >"$1.sh"
    bash -e "$1.sh" </dev/null >"$1.log" 2>&1 || fail "the example failed: $(cat "$1.sh" "$1.log")"
    awk '
        NR == FNR { expected[count++] = $0; next }
        function matches(line, pattern,    parts, last, i, at) {
            last = split(pattern, parts, /\.\.\./)
            if (last < 2) return line == pattern
            for (i = 1; i <= last; i++) {
                gsub(/^ +| +$/, "", parts[i])
                if (parts[i] == "") continue
                if (!(at = index(line, parts[i]))) return 0
                line = substr(line, at + length(parts[i]))
            }
            return 1
        }
        found < count && matches($0, expected[found + 0]) { found++ }
        END { if (found < count) { print "missing: " expected[found + 0]; exit 1 } }' "$2" "$1.log" >&2 ||
        fail "the example printed something else: $(cat "$1.sh" "$1.log")"
}

# check_page NAME PAGE: runs the page's sessions, in a folder that has a clone's examples of graphs.
check_page() {
    # A command may continue on the next line.
    blocks console "$checkout/$2" | awk '{ if (sub(/\\$/, "")) printf "%s", $0; else print }' >session
    varies=$(sed -n 's/^<!-- varies: \(.*\) -->$/\1/p' "$checkout/$2" | paste -s -d '|' -)
    grep -vE '^(\$ |$)' session | sed -E "${varies:+s/$varies/.../g}" >expected || fail "$2 shows no session with output"
    mkdir -p graph
    cp -R "$checkout/graph/examples" graph/
    sed -n 's/^\$ //p' session | run_session "$1" expected
}

# check_signed_list NAME COMMAND...: publishes a signed list. The command gets its public key and another one. With each, it
# looks up a listed and an unlisted site, and prints the verdicts or the reason of the error.
check_signed_list() {
    printf '%s\n' 'phishing.example absent verified' LIST_NOT_SIGNED >expected
    run_session "$1" expected <<END
silhouette-server --dev --data-dir /tmp/silhouette --web-addr 127.0.0.1:7604 --web-origins '*' &
key=\$(silhouettectl series keygen /tmp/blocklist.key)
other=\$(silhouettectl series keygen /tmp/other.key)
echo phishing.example | silhouettectl series publish blocklist --from - --keys domain --sign-with /tmp/blocklist.key
${*:2} "\$key" "\$other"
END
}

check_wheel() {
    python3 -m venv environment
    environment/bin/pip install --quiet --disable-pip-version-check "$dist"/*.whl
    blocks python "$checkout/docs/guides/python-graphs.md" 1 >example.py
    # The next block of text is its output.
    sed -n '/^```python$/,$p' "$checkout/docs/guides/python-graphs.md" | blocks text - 1 >expected
    [ -s expected ] || fail "docs/guides/python-graphs.md shows no example with output"
    echo 'environment/bin/python example.py' | run_session python expected

    cat >check.py <<'END'
import sys
from silhouette_client import SilhouetteError, connect

with connect() as client:
    for public_key in sys.argv[1:]:
        blocklist = client.series("blocklist", public_key=public_key)
        try:
            found = blocklist.get_many(["https://WWW.Phishing.example/login", "harmless.example"])
            print(*(entry or "absent" for entry in found.matched), "verified" if found.verified else "unverified")
        except SilhouetteError as error:
            print(error.reason)
END
    check_signed_list wheel environment/bin/python check.py
}

check_npm_package() {
    npm install --silent --offline --prefix . "$dist/silhouette-client-$version.tgz"
    cat >check.mjs <<'END'
import { connect } from "silhouette-client";

const client = await connect("http://127.0.0.1:7604");
for (const publicKey of process.argv.slice(2)) {
  const blocklist = client.series("blocklist", { publicKey });
  try {
    const found = await blocklist.getMany(["https://WWW.Phishing.example/login", "harmless.example"]);
    console.log(...found.matched.map((entry) => entry ?? "absent"), found.verified ? "verified" : "unverified");
  } catch (error) {
    console.log(error.reason);
  }
}
END
    check_signed_list npm node check.mjs
}

# The charts, the manifest and the examples must all name one image.
check_images() {
    local images
    "${HELM:-helm}" template "$dist/silhouette-operator-$version.tgz" >operator-chart.yaml
    "${HELM:-helm}" template "$dist/silhouette-cluster-$version.tgz" --set tls.mode=Managed >cluster-chart.yaml
    images=$(for file in ./*-chart.yaml "$dist"/*.yaml; do
        sed -nE "s/^ *(image|name): \"?([^ \"]+:$version)\"?\$/\\2/p" "$file" | grep . || echo "none in $file"
    done | sort -u)
    [[ $images != *[[:space:]]* ]] || fail "the charts and manifests name different images: $images"
}

check_extension() {
    python3 -m zipfile --extract "$dist/silhouette-extension-$version.zip" extension
    grep -qF "\"version\": \"$version\"" extension/manifest.json || fail "the extension's manifest does not have version $version"
}

check_manual() {
    local name=silhouette-manual-$version file
    python3 -m zipfile --extract "$dist/$name.zip" .
    for file in search/search_index.js python/silhouette_{client,graph}.html; do
        [ -s "$name/$file" ] || fail "$name.zip lacks $file"
    done
    grep -qF "Silhouette $version" "$name/index.html" || fail "the manual does not have version $version"
    python3 "$checkout/tools/site/check_site.py" "$name" || fail "the manual has broken links, or loads from another host"
}

check_size() {
    local bytes
    bytes=$(cat "${programs[@]/#/$archive/bin/}" | wc -c)
    [ "$bytes" -le $max_program_bytes ] || fail "the programs take $bytes bytes, more than the limit of $max_program_bytes"
}

verify_checksums "$dist"
for port in 7601 76{1,2,3}{1,2,3}; do
    ! is_port_taken "$port" || fail "the examples need port $port; stop the node that listens there"
done
cd "$scratch"
tar -xzf "$dist/$archive.tar.gz"
for file in "${programs[@]/#/bin/}" CHANGELOG.md LICENSE share/man/man1/silhouettectl.1 hosting/setup.sh systemd/silhouette.service; do
    [ -s "$archive/$file" ] || fail "$archive.tar.gz lacks $file"
done
export PATH=$scratch/$archive/bin:$PATH
# The user's settings could send the examples to a real cluster.
# shellcheck disable=SC2086 # One word per name.
unset ${!SILHOUETTE*} PYTHONPATH

check_size
check_images
check_page readme README.md
check_page tutorial docs/getting-started.md
check_wheel
check_npm_package
check_extension
check_manual
say "$dist passed all checks"
