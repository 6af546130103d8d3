#!/bin/sh
# Builds Millrace, starts three nodes on this machine, writes live data, kills a leader under
# load, and verifies that no acknowledged row was lost.
#
#   ./quickstart.sh           stop the nodes at the end
#   ./quickstart.sh --keep    leave the nodes running
set -eu
cd "$(dirname "$0")"

keep=no
case "${1:-}" in
"") ;;
--keep) keep=yes ;;
*)
    sed -n '2,6s/^# \{0,1\}//p' "$0"
    exit 2
    ;;
esac

step() { printf '\n== %s\n' "$*"; }

logged() { "$@" >build/quickstart-build.log 2>&1; }

build_failed() {
    tail -n 30 build/quickstart-build.log >&2
    echo "The build failed. The full output is in build/quickstart-build.log" >&2
    exit 1
}

build() {
    step "1/4 Installing missing packages and building (this can take a few minutes)"
    tests/support/install_deps.sh --log build/install.log quickstart
    mkdir -p build
    logged cmake --preset quickstart || build_failed
    logged cmake --build --preset quickstart && return
    # tests/support/unity.py may have missed that two files of a group use the same name.
    mv build/quickstart-build.log build/quickstart-unity.log
    echo "Compiling the files in groups failed (see build/quickstart-unity.log). Compiling them one by one."
    logged cmake --preset quickstart -D UNITY=OFF || build_failed
    logged cmake --build --preset quickstart || build_failed
}

bin=${MILLRACE_BIN:-build/release/bin}
if [ -n "${MILLRACE_BIN:-}" ]; then step "1/4 Using the programs in $bin (MILLRACE_BIN)"; else build; fi
dir=$(mktemp -d "${TMPDIR:-/tmp}/millrace-quickstart.XXXXXX")

# Prints the first of 30 free ports, moving up from $1 by 100 while one of them is in use.
free_ports() {
    python3 - "$1" <<'PORTS'
import socket, sys
def is_free(port):
    with socket.socket() as s:
        s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            s.bind(("127.0.0.1", port))
        except OSError:
            return False
    return True
print(next(base for base in range(int(sys.argv[1]), 65500, 100) if all(map(is_free, range(base, base + 30)))))
PORTS
}
port=$(free_ports 7400)
mqtt=$(free_ports 1883)
MILLRACE_NODE=127.0.0.1:$port,127.0.0.1:$((port + 10)),127.0.0.1:$((port + 20))
export MILLRACE_NODE
export MILLRACE_CONFIG= # Ignore the client.conf of an installed package.

stop() {
    if [ "$keep" = no ]; then
        "$bin/millrace" local down --dir "$dir" >/dev/null 2>&1 || true
        rm -rf "$dir"
    fi
}
trap stop EXIT
trap 'keep=no; exit 130' INT TERM

# Runs a command, and shows its output only if it fails.
quietly() {
    "$@" >"$dir/step.log" 2>&1 || {
        cat "$dir/step.log" >&2
        exit 1
    }
}

step "2/4 Starting three nodes"
quietly "$bin/millrace" local up --nodes 3 --shards 4 --workers 1 --dir "$dir" --base-port "$port" \
    --mqtt-port "$mqtt"
echo "Four shards are replicated on all three nodes. HTTP ports: $((port + 1)), $((port + 11)), $((port + 21))."

step "3/4 Recording this machine's CPU usage for 3 seconds, and querying it"
quietly "$bin/millrace" collect --every 100ms --duration 3s
query="SELECT round(mean(usage_user)) AS percent FROM cpu
WHERE cpu = 'cpu-total' AND time > now() - 1m GROUP BY time(1s) fill(none)"
echo "$query"
"$bin/millrace" query "$query"

step "4/4 Writing transactions at full speed for 4 seconds, and killing a leader"
"$bin/millrace-loadgen" --benchmark --warmup 0 --duration 4 --verify --json "$dir/load.json" \
    >"$dir/load.txt" 2>&1 &
load=$!
sleep 1
leader=$("$bin/millrace" status --json | python3 -c '
import json, sys
status = json.load(sys.stdin)
print(next(s["leader"] for n in status["nodes"] for s in n["shards"] if s["shard"] == 0 and s["leader"]))')
quietly "$bin/millrace" local kill "$((leader - 1))" --dir "$dir"
echo "Killed node $leader, the leader of shard 0, with SIGKILL."
sleep 1
quietly "$bin/millrace" local start "$((leader - 1))" --dir "$dir"
echo "Restarted it. Reading back every acknowledged row."
if ! wait "$load"; then
    cat "$dir/load.txt" >&2
    echo "Verification failed: the load generator found errors, or could not read the rows back." >&2
    exit 1
fi

step "Result"
python3 - "$dir/load.json" <<'SUMMARY'
import json, sys
load = json.load(open(sys.argv[1]))
verify = load["verify"]
# Nobody else wrote meanwhile, so any surplus of applied rows consists of duplicates.
duplicated = verify["doubled"] + verify["surplus"]
print(f"Rows: {verify['acknowledged']:,} acknowledged, {verify['read']:,} read back, "
      f"{verify['lost']:,} lost, {duplicated:,} duplicated.")
if duplicated:
    sys.exit("Verification failed: rows were applied twice.")
print(f"""{int(load['acknowledged_rows_per_s']):,} transactions a second. The target is {load['target_rows_per_s']:,}.

A transaction is one row, acknowledged by itself after a quorum has synced it to disk.
Here, three nodes and their clients shared {load['cores']} cores, and the leader was killed meanwhile.
An installed site has a fully optimized build, but also uses TLS and tokens, and seals and
compacts its rows, which begins after 10 seconds. To measure one: millrace-loadgen --benchmark""")
SUMMARY

step "What to try next"
if [ "$keep" = yes ]; then
    cat <<NEXT
The nodes are still running. Open the web UI at http://127.0.0.1:$((port + 1))/, or run:

    export MILLRACE_NODE=$MILLRACE_NODE MILLRACE_CONFIG=
    curl -i http://127.0.0.1:$((port + 1))/write --data-binary 'room,place=hall temp=21.5'
    $bin/millrace query 'SELECT * FROM room'
    mosquitto_pub -p $mqtt -q 1 -t sensors/kitchen -m '{"temp": 21.5}'
    $bin/millrace query 'SELECT * FROM sensors'
    $bin/millrace status

To stop the nodes and keep their data: $bin/millrace local down --dir $dir
NEXT
    if [ -z "${MILLRACE_BIN:-}" ] && grep -qs UPLOT_DIR-NOTFOUND build/release/CMakeCache.txt; then
        echo "This web UI has no charts. To get them, stop the nodes, install npm, and run this again."
    fi
else
    cat <<NEXT
./quickstart.sh --keep       run this again, and leave the nodes and their web UI running
docs/start/quick-start.md    from a sensor to a chart, an alarm and a CSV file
docs/README.md               the manual
NEXT
fi
