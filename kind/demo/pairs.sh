#!/usr/bin/env bash
# Generates what the workers of the demonstration publish and look up: pairs.sh WORKERS FOLDER.
#
# A vertex and its level per line, 250 vertices per worker: FOLDER/pairs/worker-0.tsv and so on. Each worker looks up
# vertices of all others, and one that does not exist: FOLDER/pairs/look-up-0.tsv and so on. FOLDER/expected has the
# expected answers.
set -euo pipefail
mkdir -p "$2/pairs"
awk -v workers="$1" -v folder="$2" 'BEGIN {
    OFS = "\t"
    for (vertex = 0; vertex < 250 * workers; vertex++) {
        level = (vertex * 7919) % 97
        print "vertex-" vertex, level >(folder "/pairs/worker-" vertex % workers ".tsv")
        # The neighbours of a worker are vertices of the others.
        reader = int(vertex / workers)
        if (reader < workers && reader != vertex % workers) {
            print "vertex-" vertex, "" >(folder "/pairs/look-up-" reader ".tsv")
            print "vertex-" vertex, level >(folder "/expected")
        }
    }
    for (worker = 0; worker < workers; worker++) {
        print "nobody-" worker, "" >(folder "/pairs/look-up-" worker ".tsv")
        print "nobody-" worker, "<none>" >(folder "/expected")
    }
}'
