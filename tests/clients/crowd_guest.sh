#!/bin/sh
# The first process of test_crowd.py's guest. The kernel's command line sets $devices.
set -eu
trap 'tail -n 20 /node.log; poweroff -f' EXIT
: "${devices:?}"

mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs devtmpfs /dev
ip link set lo up
sysctl -qw fs.nr_open=$((devices + 100000)) fs.file-max=$((2 * devices + 200000))
# shellcheck disable=SC3045 # BusyBox has it.
ulimit -n $((devices + 100000))

millraced --config /node.yaml 2>/node.log &
node=$!
export MILLRACE_NODE=/data/admin.sock
until [ -S $MILLRACE_NODE ]; do sleep 0.1; done
millrace node wait --timeout 5m
for client in fleet leaving other; do millrace role set $client writer; done
fleet=$(millrace token add fleet)
leaving=$(millrace token add leaving)

mkfifo /commands /results
crowd_driver $node </commands >/results &
exec 3>/commands 4</results

# The name of the result, and the command.
ask() {
    echo "$2" >&3
    read -r _ result <&4
    echo "result $1 $result"
}

resident() { echo "result $1 $(awk '/RssAnon/ { print $2 * 1024 }' /proc/$node/status)"; }

ask oldest "connect 500 $leaving"
ask warm-up "publish 0 1"
ask connect-few "connect 1500 $fleet"
ask publish-few "publish 500 1"
resident resident-few
open=2000
while [ $open -lt "$devices" ]; do
    step=$((devices - open < 50000 ? devices - open : 50000))
    ask connect-many "connect $step $fleet"
    open=$((open + step))
    echo "progress: $open connections"
done
resident resident-many

# The node checks its oldest connections last, so it has checked all others once those have ended.
millrace token add other >/dev/null
millrace token drop leaving
ask revoked "await-end 500 -"
ask publish-many "publish 2000 10"
resident resident-end
ask open "count-open 0 -"
echo "result stored $(millrace query 'SELECT count(number), sum(number) FROM crowd' --format csv |
    awk -F, 'END { print $(NF - 1), $NF }')"
millrace status || true
