#!/bin/sh
# A runc wrapper for machines whose root lacks CAP_SYS_RESOURCE. It removes that capability, and the OOM score
# adjustment that needs it, from containers and from programs that are started in them.
set -eu

bundle='' process='' option=''
for argument; do
    case $option in
    --bundle | -b) bundle=$argument ;;
    --process | -p) process=$argument ;;
    esac
    option=$argument
done

# without PATH FILE: takes it out of FILE, and the adjustment that is at PATH in it.
without() {
    jq -c "walk(if type == \"array\" then map(select(. != \"CAP_SYS_RESOURCE\")) else . end) | del($1)" "$2" >"$2.new"
    # Keeps the file's owner and mode.
    cat "$2.new" >"$2"
    rm "$2.new"
}

if [ -n "$bundle" ] && [ -f "$bundle/config.json" ]; then without .process.oomScoreAdj "$bundle/config.json"; fi
if [ -n "$process" ] && [ -f "$process" ]; then without .oomScoreAdj "$process"; fi
exec runc "$@"
