#!/usr/bin/env bash
# Sets this machine up to host lists; see `usage` below, and "Host a list" in the manual.
set -euo pipefail
shopt -s nullglob

here=$(cd "$(dirname "$0")" && pwd)
etc=/etc/silhouette
site=/etc/nginx/conf.d/silhouette.conf
# The node's certificates and the tokens stay on this machine beside their CA, so a short life would protect little.
credential_life=3650d

usage() {
    cat <<END
Usage: sudo $0 HOST

Serves each list in $etc/lists at https://HOST/, and publishes it again every hour.
Run it again after you add, change or remove a list, and to upgrade. It never overwrites a key.
END
}

say() { echo "setup: $*" >&2; }

fail() {
    say "error: $*"
    exit 1
}

check_machine() {
    local program
    [[ $host =~ ^[a-z0-9][a-z0-9.-]*$ ]] || fail "'$host' is not a host name such as lists.example"
    [ "$(id -u)" = 0 ] || fail "run this script as root, with sudo"
    [ -d /run/systemd/system ] || fail "this machine does not run systemd"
    for program in nginx curl; do command -v $program >/dev/null || fail "$program is missing; install it first"; done
    "$here/../bin/silhouette-server" --version >/dev/null || fail "run this script from a release's archive for this machine"
    [ ! -e $etc/node.yaml ] || [ -e $etc/site.conf ] || fail "$etc/node.yaml belongs to a node that was set up in another way"
}

# Puts the names of the lists into `lists`.
find_lists() {
    local file name
    lists=()
    for file in "$etc"/lists/*; do
        if [[ $file != *.conf ]]; then
            say "warning: ignoring $file, since its name does not end in .conf"
            continue
        fi
        name=$(basename "$file" .conf)
        [[ $name =~ ^[A-Za-z0-9][A-Za-z0-9._-]*$ ]] || fail "rename $file: a list's name has only letters, digits, '.', '_' and '-'"
        grep -q --binary-files without-match . "$file" || fail "$file is empty, or not saved as UTF-8"
        lists+=("$name")
    done
    [ ${#lists[@]} -gt 0 ] || fail "there is no list; copy $here/list.conf to $etc/lists/blocklist.conf, and edit it"
}

install_site() {
    local names report
    if [ -e $site ]; then
        names=$(sed -nE 's/^\s*server_name\s+([^;]*);.*/\1/p' $site | xargs)
        [[ " $names " = *" $host "* ]] || fail "this machine serves $names, not $host; if you mean to change that, delete $site"
        nginx -q -t
    else
        [ -e "/etc/letsencrypt/live/$host" ] || fail "$host has no certificate; run: certbot certonly --nginx -d $host"
        sed "s/lists\.example/$host/" "$here/nginx.conf" >$site
        # nginx only warns of a second site with the same name, and ours would hide the owner's.
        if ! report=$(nginx -t 2>&1) || [[ $report = *"conflicting server name \"$host\""* ]]; then
            rm $site
            fail "nginx refuses the new site, or already has one for $host:"$'\n'"$report"
        fi
    fi
    systemctl enable --quiet nginx
    systemctl reload-or-restart nginx
    echo "URL=https://$host/" >$etc/site.conf
}

install_programs() {
    id silhouette >/dev/null 2>&1 || useradd --system --user-group --home-dir /nonexistent --shell /usr/sbin/nologin silhouette
    install -D -t /usr/local/bin "$here"/../bin/{silhouette-server,silhouettectl} "$here/silhouette-admin"
    install -D -t /usr/local/libexec "$here/silhouette-publish"
    install -m 644 -t /etc/systemd/system "$here/../systemd/silhouette.service" "$here"/silhouette-list@.{service,timer}
    chmod 755 $etc
    chmod 700 $etc/lists
    systemctl daemon-reload
}

# Creates the node's certificates, and lets anyone read the lists, but nothing else.
grant_access() {
    local marker='# setup.sh rewrites this line' names
    printf -v names '"%s", ' "${lists[@]}"
    silhouettectl -q certificates create localhost --dir $etc/certs --valid-for $credential_life >/dev/null
    sed -i -e "/$marker/d" -e 's/^metrics: open$/metrics: closed/' -e 's/^grants: \[\]$/grants:/' \
        -e "/^grants:/a\\  - {anyone: true, role: reader, series: [${names%, }]} $marker" $etc/certs/access.yaml
    # This checks the rules, and copies them to the node's directory.
    silhouettectl -q certificates create --dir $etc/certs --valid-for $credential_life >/dev/null
    install -D -g silhouette -m 640 -t $etc/tls $etc/certs/localhost/*
}

# save FILE COMMAND...: unless the file exists, it gets the command's output, completely or not at all.
save() {
    [ ! -s "$1" ] || return 0
    (umask 077 && "${@:2}" >"$1.new")
    mv "$1.new" "$1"
}

# create_keys LIST
create_keys() {
    local folder=$etc/keys/$1 key
    install -d -m 700 $etc/keys "$folder"
    for key in "$folder"/{signing,backup}; do
        # Readers may have a public key whose private half is offline.
        [ -e "$key.key" ] || [ -e "$key.pub" ] || silhouettectl -q series keygen "$key.key" >/dev/null
        save "$key.pub" silhouettectl series public-key "$key.key"
    done
    [ -e "$folder/signing.key" ] || fail "$folder/signing.key is missing; put it back, or switch to the backup key"
    ! cmp --silent "$folder"/{signing,backup}.pub || fail "the backup key of $1 is now its signing key; delete $folder/backup.* to get a new backup key"
    save "$folder/token" silhouettectl -q token create --dir $etc/certs --role publisher --series "$1" --for $credential_life
}

start_node() {
    say "starting the node"
    systemctl enable --quiet silhouette
    systemctl restart silhouette
    if ! curl --fail --silent --noproxy '*' --max-time 5 --retry 60 --retry-delay 1 --retry-all-errors \
        http://127.0.0.1:7603/startupz >/dev/null || ! silhouette-admin -q cluster create --cluster-id lists; then
        journalctl --unit silhouette --lines 10 --output cat >&2
        fail "the node does not start; its log is above"
    fi
}

stop_removed_lists() {
    local timer name
    for timer in /etc/systemd/system/timers.target.wants/silhouette-list@*.timer; do
        name=$(basename "${timer#*@}" .timer)
        [ ! -e "$etc/lists/$name.conf" ] || continue
        rm "$timer"
        systemctl stop "silhouette-list@$name".{timer,service}
        systemctl reset-failed "silhouette-list@$name.service" 2>/dev/null || true
        say "$name is no longer served; to free its memory, run: sudo silhouette-admin series delete $name"
    done
}

# run_job LIST: starts its timer, runs its job once, and shows the job's output.
run_job() {
    local unit=silhouette-list@$1 since status=0
    if [ "$(systemctl is-enabled "$unit.service")" = masked ]; then
        say "$1 stays paused; to resume it, run: sudo systemctl unmask $unit.{service,timer}, and then this script"
        return
    fi
    say "publishing $1"
    systemctl enable --quiet --now "$unit.timer" || return
    since=$(date +@%s.%6N)
    systemctl restart --quiet "$unit.service" || status=$?
    journalctl --sync
    journalctl --identifier silhouette-publish --since "$since" --output cat | sed 's/^/  /' >&2
    return $status
}

# print_announcement LIST
print_announcement() {
    local keys=$etc/keys/$1 kind example downloads=closed
    kind=$(sed -nE 's/^\s*KEYS\s*=\W*(\w+).*/\1/p' "$etc/lists/$1.conf" | tail -1)
    case $kind in
    ip) example=192.0.2.1 ;;
    hex) example=YOUR_HASH ;;
    *) example=https://example.com/ ;;
    esac
    [[ $(grep public_downloads: <<<"$node_settings") != *"\"$1\""* ]] || downloads=open
    cat <<END

Give your readers this:

  URL:           https://$host/
  Series:        $1
  Kind of keys:  $kind
  Public keys:   $(<"$keys/signing.pub")
                 $(<"$keys/backup.pub")
  Downloads:     $downloads

  silhouettectl series check $1 $example --endpoints https://$host/ \\
    --public-key $(<"$keys/signing.pub") \\
    --public-key $(<"$keys/backup.pub")

END
    [ ! -e "$keys/backup.key" ] || say "move $keys/backup.key to a safe place off this machine"
}

case $#:${1:-} in
1:-h | 1:--help) usage && exit ;;
1:*) host=${1,,} ;;
*) usage >&2 && exit 2 ;;
esac

export LC_ALL=C PATH=/usr/local/bin:/usr/sbin:$PATH
# The caller's own settings could send the commands to another cluster.
unset "${!SILHOUETTE@}"
umask 022
check_machine
exec 9>/run/silhouette-setup.lock
flock --nonblock 9 || fail "this script is already running"

find_lists
install_site
[ -e $etc/node.yaml ] || install -m 644 "$here/node.yaml" $etc
# If the new version refuses node.yaml, the script ends here, and the old version stays installed and running.
node_settings=$("$here/../bin/silhouette-server" --config $etc/node.yaml --print-config)
install_programs
grant_access
for list in "${lists[@]}"; do create_keys "$list"; done
stop_removed_lists
start_node

failed=()
for list in "${lists[@]}"; do
    if run_job "$list"; then print_announcement "$list"; else failed+=("$list"); fi
done
for list in "${failed[@]}"; do
    say "error: the job of $list failed; fix the cause, and run this script again. Its log: journalctl -u silhouette-list@$list"
done
[ ${#failed[@]} = 0 ]
