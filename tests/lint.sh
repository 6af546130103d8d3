#!/bin/sh
# lint.sh LINTER: runs one linter over all files that it is for, and fails at any finding.
#
#   lint.sh shellcheck | flake8 | mypy | ansible-lint
#   lint.sh clang-tidy           all C but the older tests, without the analyzer, which is slow
#   lint.sh clang-tidy FILE...   these files, with the analyzer
#
# shellcheck disable=SC2046  # Lists of files, none with a blank in its name.
set -eu
cd "$(dirname "$0")/.."

files() {
    find . \( -name build -o -name '.?*' ! -name .ci \) -prune -o -type f "$@" -print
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
clang-tidy)
    # The runner for emulated CPUs has a criterion.h of its own.
    [ $# != 0 ] || clang-tidy --quiet tests/cross/runner*.c -- -std=gnu11 -I. -Itests/cross -D_GNU_SOURCE
    case $* in
    "") set -- '--checks=-clang-analyzer-*' $(files -name '*.c' ! -path './tests/*') \
        $(files -name '*.c' -path './tests/*' ! -name 'runner*' | cut -c 3- | grep -vxFf tests/older_files.txt) ;;
    *storage/base/err.c*) ;; # It defines what the header below stands in for.
    *) set -- --extra-arg=-includetests/support/analyzer.h --extra-arg=-Wno-unused-value "$@" ;;
    esac
    clang-tidy --quiet "$@" -- -std=gnu11 -I. -Iclient -fno-caret-diagnostics -D_GNU_SOURCE \
        -DMILLRACE_VERSION_TEXT='"0"' -DSIMD_TABLE=simd_kernels_scalar \
        -DGOLDEN_DIR='"golden"' -DTESTS_DIR='"tests"' \
        -isystem /usr/include/modbus $(pkg-config --cflags python3 | sed 's/-I/-isystem /g') \
        -isystem "$(pg_config --includedir-server)" \
        -isystem /usr/share/include/llhttp # Where Debian 12 has that header.
    ;;
*) echo "$linter: unknown" >&2; exit 2 ;;
esac
