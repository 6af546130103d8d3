#!/bin/sh
# The first process of the image. It does what systemd does for the packages, and then becomes the
# program itself, so that signals and the exit code are the program's.
#
#   nothing                             run the node; an empty volume first becomes a secure site
#   init OPTIONS, join TOKEN OPTIONS    set the volume up unless it is, and run its node or gateway
#   OPTIONS                             run millrace with these
#   PROGRAM ARGUMENTS                   run that
set -eu

data=${MILLRACE_NODE_DATA_DIR:-$MILLRACE_IMAGE_VOLUME}
trap 'exit 143' TERM INT

is_node() { [ -e "$data/keys/site.key" ]; }
is_gateway() { [ -e "$MILLRACE_IMAGE_VOLUME/gateway-site.yaml" ]; }

# A repeat of init would cancel the token that it has printed, so each command is completed only once.
fingerprint() { echo "$*" | sha256sum; }
is_complete() { [ "$(cat "$data/setup-done" 2>/dev/null)" = "$(fingerprint "$@")" ]; }

# A member takes a corrected address only from a join without a token.
follow_host() {
    before=
    for word; do
        case "$before $word" in
        "--host "* | *" --host="*) millrace join --host "${word#--host=}" >/dev/null || true ;;
        esac
        before=$word
    done
}

# With the node running, the same command finishes the setup, and prints what to do next.
complete_setup() {
    export MILLRACE_NODE="${MILLRACE_LISTEN_ADMIN_SOCKET:-$data/admin.sock}"
    finished=$(fingerprint "$@")
    for word; do
        shift
        [ "$word" = --set-aside ] || set -- "$@" "$word"
    done
    while millrace status >/dev/null 2>&1; [ $? = 3 ]; do sleep 0.2; done
    millrace "$@" && echo "$finished" >"$data/setup-done"
}

take_backups() {
    while sleep 60; do
        nice millrace backup --scheduled "$data" || true
    done
}

# Settings with a cluster.id of their own describe another site than the image's.
is_blank() {
    ! is_node && ! is_gateway && [ ! -e "$data/log" ] &&
        millraced --config /etc/millrace/millraced.yaml --print-config 2>/dev/null | grep -qx '  id: "alone"'
}

if [ $# = 0 ]; then
    set -- millraced --config /etc/millrace/millraced.yaml
    if is_blank; then set -- init --name alone --host 127.0.0.1; fi
fi

case $1 in
init | join)
    # A volume that is set up starts without the network, and whatever has become of the token.
    if ! is_node && ! is_gateway; then
        millrace "$@" &
        wait $!
    elif is_node && ! is_complete "$@"; then
        follow_host "$@"
    fi
    if is_node; then
        is_complete "$@" || (set +e && complete_setup "$@") &
        set -- millraced --config /etc/millrace/millraced.yaml
    elif is_gateway; then
        set -- millrace-gateway --config /etc/millrace/gateway.yaml
    else
        exit 0
    fi ;;
-*) set -- millrace "$@" ;;
esac

if [ "$1" = millraced ]; then take_backups & fi
exec "$@"
