#!/bin/sh
# preflight.sh NEXT_REVISION: checks an upgrade or a rollback before anything changes.
#
# /etc/millrace has the new files, and /etc/millrace-installed those in use. A tool that uses helm
# template runs this before the first installation too, when the latter is empty.
set -eu
new=/etc/millrace installed=/etc/millrace-installed tls=/etc/millrace-tls

as_node_1() {
    if [ -d $tls ]; then set -- env MILLRACE_TLS_CERT=$tls/node1.crt MILLRACE_TLS_KEY=$tls/node1.key "$@"; fi
    MILLRACE_NODE_ID=1 MILLRACE_LISTEN_ADMIN_SOCKET=/run/millrace/admin.sock "$@"
}

refuse() {
    echo "Nothing was changed, because $*" >&2
    exit 1
}

as_node_1 millraced --config $new/millraced.yaml --check ||
    refuse "the nodes would not start with these settings and rules. Correct them, and try again."
[ -e $installed/millraced.yaml ] || exit 0

# An installed file that this release rejects gives another exit code, and may be what is repaired.
status=0
as_node_1 millraced --explain-change $installed/millraced.yaml $new/millraced.yaml || status=$?
[ $status != 4 ] || [ "$(cat $new/forced)" = true ] ||
    refuse "a setting cannot change once a site has started. Set it back. If the installed value" \
        "is the mistake, upgrade with --set forceRevision=$1."

if [ "$(cat $new/pods)" != "$(cat $installed/pods 2>/dev/null)" ] && [ "$(cat $new/forced)" != true ]; then
    MILLRACE_CONFIG=$installed/admin.conf sh $new/may-restart.sh ||
        refuse "restarting the nodes is not safe now. Repair the site first. If this change is the" \
            "repair, and writes may pause, upgrade with --set forceRevision=$1, or roll back with --no-hooks."
fi
