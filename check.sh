#!/bin/sh
# Builds Millrace and runs its tests. Logs are in build/check/.
#
#   ./check.sh              the quick suite: one build, all unit tests, a short simulation, and
#                           cluster tests of writes, queries and failover
#   ./check.sh all          the stages below
#   ./check.sh rest         the same without the unit tests that the quick suite runs, and with
#                           fewer cluster tests repeated on the preset release
#   ./check.sh unit style   only these stages
#
#   style        layers, sizes, names, format                        preset dev
#   lint         shellcheck, flake8, mypy, ansible-lint, clang-tidy
#   unit, fuzz   unit and property tests, seeds of the fuzzers       presets dev and asan
#   stress       threads against each other                          preset tsan
#   fuzz         each decoder for 2 seconds                          preset fuzz
#   sim          thousands of seeds of groups in one process         presets release and asan
#   integration  clusters of real processes                          presets release and asan
#   long         the cluster tests that are marked as long           preset release
#   compilers    the product, with gcc and clang of Debian 13        a fresh tree
#   package      Debian packages; what lintian and systemd say       preset release
#   fleet-short  the playbooks on one site of real hosts             the packages
#
# These run only when they are named:
#
#   fleet        all playbooks, on two sites
#   debian       the packages in fresh trees of Debian 12 and 13; those for arm64, emulated;
#                the container image; both commands of the README on Debian 13
#   cross        unit tests and a cluster on armhf, the codec on arm64 and riscv64 too; emulated
#   clients      Debian's clients of InfluxDB, its Prometheus and Chromium use a site
#   extra        the cluster tests that are marked as extra, for which CI has no time
#   kubernetes   the Helm chart on a real control plane, which micromamba installs
#   opcua        the gateway against two OPC UA servers, through outages; npm installs one
#   embedded     the library for microcontrollers: its size, a million power cuts, and QEMU
#   sql          the PostgreSQL extension: random queries, leaks, long pauses and failing nodes;
#                `millrace sql serve` on a real host, with Debian's drivers
#
# A stage that cannot run on this machine is skipped with a reason; with CI=true it fails.
# The last line is "N passed, N failed"; the exit code is 0 only if none failed.
set -u
cd "$(dirname "$0")" || exit 1

jobs=$(nproc)
logs=build/check
all="style lint unit stress fuzz sim integration long compilers package fleet-short"
[ $# != 0 ] || set -- quick
stages=
for stage in "$@"; do
    case " quick all rest $all fleet debian cross --cross clients extra kubernetes opcua embedded sql " in
    *" $stage "*) ;;
    *) echo "unknown stage $stage; choose from: quick all rest $all fleet debian cross clients extra kubernetes opcua embedded sql" >&2; exit 2 ;;
    esac
    case $stage in all | rest) stage="$stage $all" ;; esac
    stages="$stages $stage"
done
as_root=
[ "$(id -u)" = 0 ] || as_root=sudo
niceness=0
export CTEST_PARALLEL_LEVEL="$jobs"
export MILLRACE_WERROR=ON # Also in the presets that users build with.
# By default 256 MB of freed memory wait before they are used again. Fetching new pages instead took
# half the time.
export ASAN_OPTIONS=quarantine_size_mb=16

# wanted STAGE...: is any of them?
wanted() {
    for stage in "$@"; do
        case " $stages " in *" $stage "*) return 0 ;; esac
    done
    return 1
}

purposes="package test"
if [ "$stages" = " quick" ]; then purposes=quick; fi
if wanted lint package debian; then purposes="$purposes lint"; fi
if wanted debian; then purposes="$purposes debian"; fi
if wanted compilers; then purposes="$purposes trees"; fi
if wanted embedded; then purposes="$purposes embedded"; fi
if wanted cross --cross; then purposes="$purposes armhf"; fi
# shellcheck disable=SC2086  # A list of words.
tests/support/install_deps.sh --log build/install.log $purposes || exit 1
rm -rf "$logs"
mkdir -p "$logs"

# run NAME COMMAND...: into a log; one line says how it went.
run() {
    name=$1
    shift
    started=$(date +%s)
    # A step in the background hardly advances while the cluster tests run, so it gets more time.
    if nice -n "$niceness" timeout --foreground "$((niceness > 0 ? 3300 : 1800))" "$@" \
        >"$logs/$name.log" 2>&1 </dev/null; then
        result=ok
        echo "$name" >>"$logs/passed-steps"
    else
        result=FAILED
        echo "$name" >>"$logs/failed-steps"
    fi
    printf '%-24s %-6s %4d s   %s\n' "$name" "$result" "$(($(date +%s) - started))" \
        "$logs/$name.log"
    [ "$result" = ok ]
}

# skip NAME REASON: a step that cannot run here. Returns 1.
skip() {
    echo "$2" >"$logs/$1.log"
    if [ "${CI:-}" = true ]; then
        result=FAILED
        echo "$1" >>"$logs/failed-steps"
    else
        result=skipped
        echo "$1" >>"$logs/skipped-steps"
    fi
    printf '%-24s %-15s %s\n' "$1" "$result" "$2"
    return 1
}

# can_isolate NAME: whether this step can create namespaces as root, for test hosts or fresh trees.
can_isolate() {
    ${as_root:+sudo -n} unshare --net --mount --pid --fork true 2>/dev/null ||
        skip "$1" "it needs network and mount namespaces, and root or sudo without a prompt"
}

# build PRESET TARGET: once, whoever asks first; one at a time in a preset's folder.
build() (
    flock 9
    code=$logs/$1-build-$2.code
    if [ ! -e "$code" ]; then
        run "$1-build-$2" sh -c "cmake --preset $1 && cmake --build --preset $1 --target $2"
        echo $? >"$code"
    fi
    exit "$(cat "$code")"
) 9>"$logs/$1.lock"

# tests PRESET TARGET LABEL [OPTION...]: build the target, run the tests of this label; their results
# go to an XML file. One at a time in a preset's folder, where CTest keeps its state.
tests() (
    preset=$1 label=$3
    build "$preset" "$2" || exit 1
    shift 3
    flock 8
    run "$preset-$label" ctest --preset "$preset" --label-regex "^($label)\$" --no-tests=error \
        --test-output-size-passed 4000 --test-output-truncation head \
        --output-junit "$PWD/$logs/$preset-$label.xml" "$@"
) 8>"$logs/$1-tests.lock"

# earlier_release RELEASE FOLDER VARIABLE: build programs that upgrades are tested from, and export
# their folder.
earlier_release() {
    run "release-$1" tests/support/old_release.sh "$1" || return 1
    [ -x "$2/millraced" ] || skip "release-$1" "this checkout does not have the history of release $1" || return 1
    export "$3=$PWD/$2"
}

# run_pytest PRESET NAME TESTS...: against the programs of this preset. Clusters wait more than
# they work, so there are more of them than cores.
run_pytest() {
    programs=$PWD/build/$1/bin step=$2
    shift 2
    python=python3
    python3 -c 'import pytest, xdist' 2>/dev/null || python=/usr/bin/python3
    kept=$(mktemp -d "${TMPDIR:-/tmp}/millrace-clusters.XXXXXX") # Removed unless a test fails.
    run "$step" env MILLRACE_BIN="$programs" "$python" -m pytest "$@" -p no:cacheprovider \
        -n "$((jobs + 2))" --basetemp "$kept" --junit-xml "$logs/$step.xml" && rm -rf "$kept"
}

# cluster_tests PRESET TESTS...
cluster_tests() {
    preset=$1
    shift
    build "$preset" programs && run_pytest "$preset" "$preset-integration" "$@" -m "not long and not extra"
}

# The unit tests compile while the clusters wait.
quick_suite() {
    build dev programs || return 1
    (niceness=19 && build dev quick) &
    background=$!
    trap 'kill $background 2>/dev/null; exit 130' INT TERM
    run_pytest dev quick-clusters tests/integration/write/test_writes.py \
        tests/integration/query/test_influxql_topics.py tests/integration/concepts/test_crashes.py \
        tests/integration/start/test_first_steps.py -m "not long"
    wait "$background" || return 1
    run quick-unit ctest --preset dev --tests-regex '^(unit\.|sim\.default$)' --no-tests=error \
        --parallel "$((jobs + 2))" --test-output-size-passed 4000 --test-output-truncation head \
        --output-junit "$PWD/$logs/quick-unit.xml"
}

# meanwhile FUNCTION: what only computes, and does not mind waiting, gets the time that the other
# tests leave over.
meanwhile() {
    (niceness=19 && "$1") &
    background="$background $!"
}

builds() {
    if wanted unit; then build asan all; fi
    if wanted style unit; then build dev all; fi
    if wanted stress; then build tsan stress; fi
    if wanted fuzz; then build fuzz fuzzers; fi
}

linters() {
    for linter in shellcheck flake8 mypy ansible-lint clang-tidy; do
        run "lint-$linter" tests/lint.sh "$linter"
    done
}

compilers() {
    can_isolate compilers && run compilers $as_root tests/support/debian_13.sh compilers
}

simulations() {
    tests release simulators sim
    tests asan simulators sim
}

if wanted quick; then quick_suite; fi

background=
trap 'kill $background 2>/dev/null; exit 130' INT TERM
meanwhile builds

if wanted integration long fleet fleet-short; then
    earlier_release 0.1.0 build/old/bin MILLRACE_OLD_BIN
    earlier_release 0.6.0 build/old-0.6.0/bin MILLRACE_PREVIOUS_BIN
fi
if wanted integration long; then earlier_release 0.4.0 build/old-0.4.0/bin MILLRACE_LEVEL_4_BIN; fi
if wanted integration; then
    earlier_release 0.7.0 build/old-0.7.0/bin MILLRACE_LEVEL_7_BIN
    if wanted rest; then
        # CI has no time to run all of them twice. These depend on the optimizer, the allocator or
        # the installed files, or cannot run with a sanitizer.
        cluster_tests release tests/integration/start/test_install.py tests/integration/query \
            tests/integration/operate/test_memory.py
    else
        cluster_tests release tests/integration
    fi
fi
if wanted long && build release programs; then
    earlier_release 0.5.0 build/old-0.5.0/bin MILLRACE_LEVEL_5_BIN
    run_pytest release long tests/integration -m long
fi
if wanted package fleet fleet-short && run package-build cmake --workflow --preset package; then
    if wanted package; then
        run package-inspect tests/package/inspect.sh "$(dpkg --print-architecture)"
    fi
    if wanted fleet && [ -z "${MILLRACE_OLD_BIN:-}" ]; then
        skip fleet "it upgrades sites from the first release, which was not built"
    elif wanted fleet; then
        can_isolate fleet && run fleet tests/fleet/run --junit-xml "$PWD/$logs/fleet.xml"
    elif wanted fleet-short && can_isolate fleet; then
        run fleet tests/fleet/run --short --junit-xml "$PWD/$logs/fleet.xml"
    fi
fi
if wanted sim; then meanwhile simulations; fi
if wanted lint; then meanwhile linters; fi
if wanted compilers; then meanwhile compilers; fi
if wanted integration; then cluster_tests asan tests/integration; fi

# Many unit tests wait for timers, so there are more of them than cores.
if wanted unit; then
    tests asan all unit --parallel "$((jobs + 2))"
    tests asan all fuzz
    if wanted quick rest; then
        tests dev all unit --exclude-regex '^unit\.'
    else
        tests dev all unit --parallel "$((jobs + 2))"
    fi
    tests dev all fuzz
fi
if wanted style; then tests dev all style; fi
if wanted stress; then tests tsan stress stress; fi

for job in $background; do
    wait "$job" || [ -e "$logs/failed-steps" ] || echo meanwhile >"$logs/failed-steps"
done
trap - INT TERM

# Fuzzers run for a fixed time, so they get the cores to themselves.
if wanted fuzz; then tests fuzz fuzzers fuzz; fi

if wanted debian && can_isolate debian && run debian-build node/package/build.sh; then
    run debian-inspect-arm64 tests/package/inspect.sh arm64
    run debian-postgresql $as_root tests/support/debian_13.sh postgresql
    run debian $as_root /usr/bin/python3 -B -m pytest tests/package -p no:cacheprovider \
        --junit-xml "$logs/debian.xml"
    run debian-readme $as_root tests/support/debian_13.sh readme
fi

if wanted cross --cross; then
    run cross env JUNIT="$PWD/$logs/cross.xml" tests/cross/run.sh
    if build armhf programs; then
        run_pytest armhf/emulated armhf-clusters tests/integration/write/test_writes.py
        tests armhf quick unit
    fi
fi

if wanted clients && build release programs; then
    export MILLRACE_BIN="$PWD/build/release/bin"
    run clients tests/clients/run.py
    run clients-sessions tests/clients/sessions.py
    run clients-python tests/clients/python_package.py
    run clients-devices tests/clients/devices.py
    run clients-uplink-targets tests/clients/uplink_targets.py
    run clients-rollups tests/clients/rollups.py
    run clients-page tests/clients/page.py
    run clients-alertmanager tests/clients/alertmanager.py
    run clients-webhooks tests/clients/webhooks.py
    run clients-promtool tests/clients/promtool.py
    run clients-prometheus tests/clients/prometheus.py --seconds 60
    run clients-opentelemetry tests/clients/opentelemetry.py
    run clients-scrape tests/clients/scrape.py
    run clients-promql tests/clients/promql.py
fi

if wanted extra && build release programs; then run_pytest release extra tests/integration -m extra; fi

if wanted opcua && run opcua-server tests/support/install_deps.sh node-opcua && build release programs; then
    run_pytest release opcua tests/opcua -rP
fi

if wanted embedded && build release programs; then run_pytest release embedded tests/embedded -rP; fi

if wanted sql && build release programs; then run_pytest release sql tests/sql; fi
if wanted sql && can_isolate bi && run bi-build cmake --workflow --preset package; then
    run bi tests/bi/run --junit-xml "$PWD/$logs/bi.xml"
fi

if wanted kubernetes && can_isolate kubernetes; then
    if ! [ -x build/kubernetes/bin/helm ] && ! command -v micromamba >/dev/null; then
        skip kubernetes "it needs micromamba on the PATH, to install Kubernetes and Helm"
    elif run kubernetes-tools tests/support/install_deps.sh kubernetes && build release programs; then
        run kubernetes env MILLRACE_BIN="$PWD/build/release/bin" tests/kubernetes/run -rP \
            --junit-xml "$PWD/$logs/kubernetes.xml"
    fi
fi

python3 tests/support/summary.py "$logs"
