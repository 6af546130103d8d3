#!/bin/sh
# Builds the release and runs the benchmarks that have no figures in docs/reference/benchmarks.md, one at a time.
# report.py runs the others and writes that page; OTHERS in report_page.py lists the names below.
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
git describe --always --dirty >"$results/commit.txt"

run history tests/bench/peers/history.py $bin
run frames tests/bench/peers/frames.py $bin
run trickle tests/bench/peers/trickle.py $bin --only site budget victoria-metrics
run floors tests/bench/peers/floors.py $bin --seconds 2
run opentelemetry tests/bench/peers/opentelemetry.py $bin
run singles tests/bench/bench_singles.py $bin --rows 40000
run connections tests/bench/bench_mqtt.py $bin --only idle
run kills tests/bench/bench_mqtt.py $bin --only kills
run modbus tests/bench/bench_modbus.py $bin
run opcua tests/bench/bench_opcua.py $bin
run subscriber tests/bench/bench_subscriber.py $bin
run verify tests/bench/bench_verify.py $bin
run drain tests/bench/bench_uplink_drain.py $bin
run backlog tests/bench/bench_uplink_backlog.py $bin
run down tests/bench/bench_uplink_down.py $bin
# These three count bytes, values and CPU time, and mostly wait, so they run at once.
(run sites tests/bench/bench_uplink_sites.py $bin && exit $failed) &
sites=$!
(run pace tests/bench/bench_uplink_pace.py $bin && exit $failed) &
pace=$!
run outages tests/bench/bench_uplink_outages.py $bin
wait $sites || failed=1
wait $pace || failed=1
run growth tests/bench/bench_growth.py $bin
run shards tests/bench/bench_scale.py $bin --only shards
run loads tests/bench/peers/compare.py $bin --only tsbs late new-series stored-tsbs --seconds 1.5
run soak tests/bench/bench_soak.py $bin --minutes 2 --retention 1GiB --svg "$results/soak.svg"
run queries tests/bench/peers/queries.py $bin
run restart tests/bench/bench_restart.py $bin --rounds 6
run start tests/bench/bench_start.py $bin --rounds 3
run tls tests/bench/bench_tls.py $bin --rounds 5 --seconds 2
run delete tests/bench/bench_delete.py $bin
run drop tests/bench/bench_drop.py $bin
run rows tests/bench/bench_rows.py $bin
run codec $bin/bench.codec
run payload $bin/bench.payload
run scan $bin/bench.scan --runs 60 history
run catalog $bin/bench.catalog --case one
run store $bin/bench.store
run log $bin/bench.log --dir "$results/log.tmp"
run lines $bin/bench.line_protocol
run years tests/bench/bench_years.py $bin
run panels tests/bench/bench_panels.py $bin
run memory tests/bench/bench_memory.py $bin --seconds 10
run steady tests/bench/peers/steady.py $bin
exit $failed
