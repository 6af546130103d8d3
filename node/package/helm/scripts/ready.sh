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
