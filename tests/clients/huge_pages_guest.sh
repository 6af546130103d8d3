#!/bin/sh
# The first process of test_huge_pages.py's guest.
set -eu
trap 'poweroff -f' EXIT

mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs devtmpfs /dev
ip link set lo up
grep -F '[always]' /sys/kernel/mm/transparent_hugepage/enabled

# The name of the result, and a process. It prints the KiB of all anonymous pages, and of the huge ones.
memory() { echo "result $1$(awk '/^(Anonymous|AnonHugePages):/ { printf " %d", $2 }' "/proc/$2/smaps_rollup")"; }

# As many arenas and workers as on four cores.
MALLOC_CONF=narenas:16 millraced --dev /data --set memory.limit=64MiB --set workers=4 &
node=$!
until [ -S /data/admin.sock ]; do sleep 0.1; done
MILLRACE_NODE=/data/admin.sock millrace node wait --timeout 20s
memory empty-node $node

echo 'coap: {allow: [127.0.0.1], rules: [{topic: "meters/{meter}", table: water}]}' >/gateway.yaml
millrace-gateway --config /gateway.yaml &
gateway=$!
millrace-loadgen --series 10 --fields 1 --rate 10 --batch 10 --duration 1h --quiet &
generator=$!
{ echo 'pump rpm=1450' && sleep 3600; } | millrace write 2>/dev/null &
cli=$!
sleep 2

memory node $node
memory gateway $gateway
memory generator $generator
memory cli $cli
