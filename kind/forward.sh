#!/usr/bin/env bash
# Leads a port of this machine's loopback address to a Service, in the background: forward.sh start NAMESPACE SERVICE PORT,
# which replaces the previous one and prints the URL, and forward.sh stop. SILHOUETTE_KIND_PORT is this machine's port.
set -euo pipefail
cd "$(dirname "$0")"
. ./place.sh
eval "$(./engine.sh env)"

port=${SILHOUETTE_KIND_PORT:-17604}
pid_file=$SILHOUETTE_KIND/forward.pid
log=$SILHOUETTE_KIND/forward.log

# The pid of the forwarder, if it runs. The pid may have been reused by another program.
pid_of_ours() {
    local pid
    pid=$(cat "$pid_file" 2>/dev/null) && [[ $(ps -p "$pid" -o command=) = *'forward.sh run'* ]] && echo "$pid"
}

# run NAMESPACE SERVICE PORT: forwards until the Service is gone, as the leader of a process group.
run() {
    eval "$(./cluster.sh env)"
    trap 'kill 0' EXIT
    # Our own engine has a network of its own, so kubectl listens on another loopback address than this machine's.
    if [ -n "${SILHOUETTE_KIND_ENTER:-}" ]; then
        {
            socat -d -d "TCP4-LISTEN:$port,bind=127.0.0.1,reuseaddr,fork" \
                "EXEC:$SILHOUETTE_KIND_ENTER socat - TCP4\:127.0.0.1\:$port" || kill 0
        } &
    fi
    # kubectl exits when its pod leaves, and sometimes when a visitor does.
    while [ -n "$(enter kubectl -n "$1" port-forward --address 127.0.0.1 "service/$2" "$port:$3" | tee -a "$log")" ]; do :; done
}

is_listening() {
    grep -q '^Forwarding from' "$log" && { [ -z "${SILHOUETTE_KIND_ENTER:-}" ] || grep -q ' listening on ' "$log"; }
}

has_ended() { ! kill -0 -- "-$1" 2>/dev/null; }

is_decided() { is_listening || has_ended "$1"; }

start() {
    stop
    [ -z "${SILHOUETTE_KIND_ENTER:-}" ] || ../tools/setup.sh socat
    : >"$log"
    # It outlives its caller, so it gets a process group of its own, and no pipe or lock that someone waits for.
    set -m
    nohup ./forward.sh run "$@" >>"$log" 2>&1 </dev/null 3>&- 4>&- 5>&- 6>&- 7>&- 8>&- 9>&- &
    set +m
    echo $! >"$pid_file"
    disown
    if ! within 90 is_decided $! || ! is_listening; then
        # Without the notices and warnings of socat.
        sed '/] [NW] /d' "$log" | tail -3 >&2
        stop
        fail "cannot lead port $port to the Service $2; if that port is taken, set SILHOUETTE_KIND_PORT to another"
    fi
    echo "http://127.0.0.1:$port"
}

stop() {
    local pid
    if pid=$(pid_of_ours); then
        kill -- "-$pid"
        within 10 has_ended "$pid" || true
    fi
    rm -f "$pid_file"
}

case ${1:-}:$# in
start:4 | run:4 | stop:1) "$@" ;;
*) fail "usage: forward.sh start NAMESPACE SERVICE PORT | stop" ;;
esac
