#!/bin/sh
# Builds the release and runs the benchmarks that have no figures in docs/reference/benchmarks.md, one at a time.
# report.py runs the others and writes that page; README.md lists the names below.
# It needs an idle machine, and root for the memory limits. Results go to build/bench/NAME.txt.
#
#   tests/bench/run_all.sh              all of them, which takes about two hours
#   tests/bench/run_all.sh history      only these
set -eu
cd "$(dirname "$0")/../.."

bin=build/release/bin
results=build/bench
wanted=" $* "
failed=0

# run NAME COMMAND...
run() {
    name=$1
    shift
    case $wanted in "  " | *" $name "*) ;; *) return 0 ;; esac
    started=$(date +%s)
    result=ok
    "$@" >"$results/$name.txt" 2>"$results/$name.log" || { result=FAILED failed=1; }
    printf '%-10s %-6s %4d s, load average %s\n' "$name" "$result" "$(($(date +%s) - started))" \
        "$(cut -d ' ' -f 1 /proc/loadavg)"
}

mkdir -p "$results"
cmake --preset release >"$results/build.log"
cmake --build --preset release --target programs bench.echo bench.codec bench.scan bench.catalog bench.years \
    bench.payload bench.store bench.log bench.line_protocol >>"$results/build.log"
tests/support/install_deps.sh arrow prometheus >>"$results/build.log"
git describe --always --dirty >"$results/commit.txt"

run history tests/bench/run peers.history $bin
run promql tests/bench/run peers.promql $bin
run trickle tests/bench/run peers.trickle $bin --only site budget victoria-metrics
run ingest tests/bench/run bench_ingest $bin
run floors tests/bench/run peers.floors $bin --seconds 2
run opentelemetry tests/bench/run peers.opentelemetry $bin
run singles tests/bench/run bench_singles $bin --rows 40000
run connections tests/bench/run bench_mqtt $bin --only idle
run kills tests/bench/run bench_mqtt $bin --only kills
run modbus tests/bench/run bench_modbus $bin
run opcua tests/bench/run bench_opcua $bin
run subscriber tests/bench/run bench_subscriber $bin
run verify tests/bench/run bench_verify $bin
run bytes tests/bench/run bench_uplink_bytes $bin
run drain tests/bench/run bench_uplink_drain $bin
run backlog tests/bench/run bench_uplink_backlog $bin
run down tests/bench/run bench_uplink_down $bin
# These three count bytes, values and CPU time, and mostly wait, so they run at once.
(run sites tests/bench/run bench_uplink_sites $bin && exit $failed) &
sites=$!
(run pace tests/bench/run bench_uplink_pace $bin && exit $failed) &
pace=$!
run outages tests/bench/run bench_uplink_outages $bin
wait $sites || failed=1
wait $pace || failed=1
run growth tests/bench/run bench_growth $bin
run nodes tests/bench/run bench_scale $bin --only nodes
run shards tests/bench/run bench_scale $bin --only shards
run loads tests/bench/run peers.compare $bin --only tsbs late new-series stored-tsbs --seconds 1.5
run soak tests/bench/run bench_soak $bin --minutes 2 --retention 1GiB --svg "$results/soak.svg"
run queries tests/bench/run peers.queries $bin
run restart tests/bench/run bench_restart $bin --rounds 6
run start tests/bench/run bench_start $bin --rounds 3
run tls tests/bench/run bench_tls $bin --rounds 5 --seconds 2
run delete tests/bench/run bench_delete $bin
run plant tests/bench/run jobs.run $bin --shape plant
run drop tests/bench/run bench_drop $bin
run rows tests/bench/run bench_rows $bin
run codec $bin/bench.codec
run payload $bin/bench.payload
run scan $bin/bench.scan --runs 60 history
run catalog $bin/bench.catalog --case one
run store $bin/bench.store
run log $bin/bench.log --dir "$results/log.tmp"
run lines $bin/bench.line_protocol
run years tests/bench/run bench_years $bin
run panels tests/bench/run bench_panels $bin
run charts tests/bench/run bench_charts $bin
run memory tests/bench/run bench_memory $bin --seconds 10
run steady tests/bench/run peers.steady $bin
exit $failed
