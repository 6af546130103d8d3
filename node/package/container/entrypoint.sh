#!/bin/sh
# The first process of the image. It does what systemd does for the packages, and then becomes the
# program itself, so that signals and the exit code are the program's.
#
#   init OPTIONS, join TOKEN OPTIONS    set the volume up unless it is, and run its node or gateway
#   OPTIONS                             run millrace with these
#   PROGRAM ARGUMENTS                   run that
set -eu

data=${MILLRACE_NODE_DATA_DIR:-$MILLRACE_IMAGE_VOLUME}
trap 'exit 143' TERM INT

is_node() { [ -e "$data/keys/site.key" ]; }
is_gateway() { [ -e "$MILLRACE_IMAGE_VOLUME/gateway-site.yaml" ]; }

# With the node running, the same command finishes the setup, and prints what to do next.
finish() {
    export MILLRACE_NODE="${MILLRACE_LISTEN_ADMIN_SOCKET:-$data/admin.sock}"
    while millrace status >/dev/null 2>&1; [ $? = 3 ]; do sleep 0.2; done
    millrace "$@"
}

take_backups() {
    while sleep 60; do
        nice millrace backup --scheduled "$data" || true
    done
}

case ${1:---help} in
init | join)
    # A volume that is set up starts without the network, and whatever has become of the token.
    if ! is_node && ! is_gateway; then
        millrace "$@" &
        wait $!
    fi
    if is_node; then
        (set +e && finish "$@") &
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
