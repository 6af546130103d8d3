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

# tidy FILE [OPTION...]: also reports what clang would warn of in a build.
tidy() {
    case $1 in
    *.cc) flags=-std=c++17 ;;
    tests/cross/*) flags="-xc -std=gnu11 -isystem tests/cross" ;; # It has a criterion.h of its own.
    tests/*.h) flags="-xc -std=gnu11 -w" ;;
    tests/* | *.h) flags="-xc -std=gnu11" ;;
    *) flags="-std=gnu11 $warnings" ;;
    esac
    # shellcheck disable=SC2086  # Lists of words.
    clang-tidy --quiet "$@" -- $flags -I. -Iclient -fno-caret-diagnostics -D_GNU_SOURCE \
        -DMILLRACE_VERSION_TEXT='"0"' -DSIMD_TABLE=simd_kernels_scalar \
        -DGOLDEN_DIR='"golden"' -DTESTS_DIR='"tests"' -isystem /usr/include/modbus $includes \
        -isystem /usr/share/include/llhttp # Where Debian 12 has that header.
}

# tidy_share 0|1 FILE...: every second file, without the analyzer. Two of these run side by side.
tidy_share() {
    turn=$1 result=0
    shift
    for file; do
        [ "$turn" = 1 ] || tidy "$file" '--checks=clang-diagnostic-*,-clang-analyzer-*' || result=1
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
        tidy_share 0 "$@" &
        tidy_share 1 "$@" || status=1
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
