#!/bin/sh
# lint.sh LINTER: runs one linter over all files that it is for, and fails at any finding.
#
#   lint.sh shellcheck | flake8 | mypy | ansible-lint
#   lint.sh clang-tidy-all       all C but the older tests, without the analyzer, which is slow
#   lint.sh clang-tidy           the same for what has changed since the commit $SINCE, or the latest release
#   lint.sh clang-tidy FILE...   these files, with the analyzer
#
# shellcheck disable=SC2046  # Lists of files, none with a blank in its name.
set -eu
cd "$(dirname "$0")/.."

files() {
    find . \( -name build -o -name '.?*' ! -name .ci \) -prune -o -type f "$@" -print
}

without_older_tests() {
    grep -vxF "$(grep '^tests/' tests/older_files.txt)" || true
}

all_c() {
    files \( -name '*.[ch]' -o -name '*.cc' \) | cut -c 3- | without_older_tests
}

# The latest release has passed. Without its commit, or with other checks, that proves nothing.
changed_c() {
    base=${SINCE:-$(awk '/^[0-9]/ {commit = $2} END {print commit}' tests/releases.txt)}
    if git diff --quiet "$base" -- .clang-tidy 2>/dev/null; then
        all_c | grep -xF "$(git diff --name-only "$base" && git ls-files --others --exclude-standard)"
    else
        all_c
    fi
}

# batches FILE...: a line for the files of each folder and type, since each start of clang-tidy is slow. A header of
# the product is left out if one of the sources includes it, because its findings are then reported with that source.
batches() {
    awk 'FILENAME ~ /\.c$/ && /^#include "/ && !/"tests\// {included[substr($2, 2, length($2) - 2)] = 1}
        END {
            for (i = 1; i < ARGC; i++) {
                kind = ARGV[i]
                sub(/[^\/]*\./, "", kind)
                if (!(ARGV[i] in included)) batch[kind] = batch[kind] ARGV[i] " "
            }
            for (kind in batch) print length(batch[kind]), batch[kind]
        }' "$@" </dev/null | sort -nr | cut -d ' ' -f 2- # In the order of their sizes, they divide evenly.
}

# tidy 'FILE...' [OPTION...]: also reports what clang would warn of in a build. The files have one folder and type.
tidy() {
    sources=$1
    shift
    case $sources in
    *.cc) flags=-std=c++17 ;;
    tests/cross/*) flags="-xc -std=gnu11 -isystem tests/cross" ;; # It has a criterion.h of its own.
    tests/*.h) flags="-xc -std=gnu11 -w" ;;
    tests/* | *.h) flags="-xc -std=gnu11" ;;
    *) flags="-std=gnu11 $warnings" ;;
    esac
    # shellcheck disable=SC2086  # Lists of words.
    clang-tidy --quiet $sources "$@" -- $flags -I. -Iclient -fno-caret-diagnostics -D_GNU_SOURCE \
        -DMILLRACE_VERSION_TEXT='"0"' -DSIMD_TABLE=simd_kernels_scalar \
        -DGOLDEN_DIR='"golden"' -DTESTS_DIR='"tests"' -isystem /usr/include/modbus $includes \
        -isystem /usr/share/include/llhttp # Where Debian 12 has that header.
}

# tidy_share 0|1: every second batch of its input, without the analyzer. Two of these run side by side.
tidy_share() {
    turn=$1 result=0
    while read -r batch; do
        [ "$turn" = 1 ] || tidy "$batch" '--checks=clang-diagnostic-*,-clang-analyzer-*' </dev/null || result=1
        turn=$((1 - turn))
    done
    return "$result"
}

linter=${1:?usage: lint.sh LINTER}
shift
case $linter in
shellcheck)
    shellcheck $(awk '/^#!.*[\/ ](ba)?sh$/ {print FILENAME} {nextfile}' $(files)) $(files -name '*.bash')
    ;;
flake8) flake8 ;;
mypy)
    MYPYPATH=client/cli/sql:tests:docs:tests/bench:tests/fleet:tests/integration:tests/kubernetes \
        mypy --cache-dir build/mypy --explicit-package-bases --ignore-missing-imports \
        $(files -name '*.py' ! -name 'test_*' ! -name conftest.py ! -path './client/python/millrace/*')
    mypy --cache-dir build/mypy --strict --ignore-missing-imports client/python/millrace
    ;;
ansible-lint) cd ansible && ansible-lint --offline --nocolor --profile production ;;
clang-tidy | clang-tidy-all)
    warnings=$(sed -n '/^target_compile_options(warnings/,/)/p' CMakeLists.txt | grep -oE ' -W[a-z0-9=-]+')
    includes="$(pkg-config --cflags python3 | sed 's/-I/-isystem /g') -isystem $(pg_config --includedir-server)
        -isystem build/deps/include"
    status=0
    if [ $# = 0 ]; then
        if [ "$linter" = clang-tidy ]; then set -- $(changed_c); else set -- $(all_c); fi
        batches "$@" | tidy_share 0 &
        batches "$@" | tidy_share 1 || status=1
        wait $! || status=1
    else
        for file; do
            case $file in
            *storage/base/err.c) tidy "$file" ;; # It defines what the header stands in for.
            *) tidy "$file" --extra-arg=-includetests/support/analyzer.h --extra-arg=-Wno-unused-value ;;
            esac || status=1
        done
    fi
    echo "clang-tidy has checked $# files."
    exit "$status"
    ;;
*) echo "$linter: unknown" >&2; exit 2 ;;
esac
