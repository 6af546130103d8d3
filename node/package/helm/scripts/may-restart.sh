#!/bin/sh
# may-restart.sh [ORDINAL]: succeeds if a rollout may restart this pod, by default the highest.
#
# A rollout goes from the highest pod to the lowest. Kubernetes waits for the pods above the one
# that it stops, but ignores those below it and the disruption budget. So each of those must have
# caught up, and have no corrupt file. The ordinal of a node is its ID modulo 100; see start.sh.
set -eu

# The command's own verdict is of no use: it also fails if only the pod to restart is down.
millrace cluster check --json | awk -v pod="${1:-0}" '
    $1 == "\"server\":" { ordinal = $2 % 100; member[ordinal] = 1; if (ordinal > highest) highest = ordinal }
    $1 == "\"damaged\":" { corrupt[ordinal] = $2 + 0 }
    $1 == "\"caught_up\":" { caught_up[ordinal] = $2 ~ /^true/ }
    END {
        if (!highest) {
            print "no node has reported the state of the site"
            exit 1
        }
        if (!pod) pod = highest
        for (ordinal = 1; ordinal < pod; ordinal++) {
            if (member[ordinal] && (!caught_up[ordinal] || corrupt[ordinal])) {
                printf "pod %d is down, lags or has a corrupt file, so restarting pod %d could cost the quorum\n",
                    ordinal, pod
                failed = 1
            }
        }
        exit failed
    }'
