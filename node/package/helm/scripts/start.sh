#!/bin/sh
# start.sh NAME FOUNDERS ORDINAL: runs the node of one pod.
#
# A founder's ID is its ordinal. The other ordinals are reused after a scale-down, but IDs never
# are, so pod 4 adds itself as node 4, then as 104, and so on. It keeps its ID on the volume: a pod
# that restarts just after its removal must not add itself again.
set -eu
name=$1 founders=$2 ordinal=$3
host=$name-$ordinal.$name-peers id_file=/var/lib/millrace/node-id tls=/etc/millrace-tls

require_certificate() {
    [ ! -d $tls ] || [ -e "$tls/node$1.crt" ] || {
        echo "the TLS Secret has no node$1.crt; run make-secret.sh with a higher -p or -g" >&2
        exit 1
    }
}

add() {
    MILLRACE_CONFIG=/etc/millrace/admin.conf millrace cluster add --step 100 "$ordinal" "$host" "$@"
}

id=$ordinal
if [ "$ordinal" -gt "$founders" ]; then
    if [ ! -s $id_file ]; then
        id=$(add --dry-run)
        require_certificate "$id" # Otherwise the site would get a member that cannot start.
        add >$id_file
    fi
    id=$(cat $id_file)
    nodes="{id: $id, host: $host}"
    for founder in $(seq "$founders"); do
        nodes="$nodes, {id: $founder, host: $name-$founder.$name-peers}"
    done
    export MILLRACE_CLUSTER_JOIN=true MILLRACE_CLUSTER_NODES="[$nodes]"
elif [ "$founders" = 1 ] && [ "$(cat /etc/millrace/replicas)" != 1 ]; then
    # A single founder waits for nobody, so with a new volume it would found a second site.
    export MILLRACE_CLUSTER_JOIN=true
fi

require_certificate "$id"
[ ! -d $tls ] || export MILLRACE_TLS_CERT="$tls/node$id.crt" MILLRACE_TLS_KEY="$tls/node$id.key"
export MILLRACE_NODE_ID="$id"
exec millraced --config /etc/millrace/millraced.yaml
