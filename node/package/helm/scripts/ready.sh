#!/bin/sh
# ready.sh: the readiness probe. /ready succeeds before a node has caught up, so a rollout that
# relied on it would stop the next node too soon.
set -eu
millrace node wait --caught-up --timeout 1s

# Only the admin socket can create the first admin. Doing it here means that the certificates of
# the Secret work as soon as any pod is ready.
marker=/var/lib/millrace/has-roles
if [ -d /etc/millrace-tls ] && [ ! -e $marker ]; then
    millrace role set chart-admin admin
    millrace role set chart-gateway reader,writer
    touch $marker
fi

# Once an updated pod is ready, Kubernetes stops the one below it, even if a still lower one has
# failed since the preflight check. Staying unready is the only way to pause the rollout. A pod of
# an older chart has no REVISION.
revision_file=/var/lib/millrace/ready-revision
if [ -n "${REVISION:-}" ] && [ "$REVISION" != "$(cat $revision_file 2>/dev/null)" ]; then
    if [ "$ORDINAL" -gt 2 ] && [ "$(cat /etc/millrace/forced)" != true ]; then
        sh /etc/millrace/may-restart.sh $((ORDINAL - 1))
    fi
    echo "$REVISION" >$revision_file
fi
