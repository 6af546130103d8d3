#!/bin/sh
# Build the programs of a release in tests/releases.txt, once, into build/old-VERSION/bin.
# Without optimization and debug information, for speed. In a clone that has no such commit, and
# cannot fetch it, the exit status is 77.
#
#   tests/support/old_release.sh [VERSION]    # the default is the latest, which is all that the tests need
#   MILLRACE_BIN=build/dev/bin pytest tests/integration/operate/test_upgrade.py
set -eu
cd -P "$(dirname "$0")/../.."

name=${1:-}
read -r release commit <<EOF
$(awk -v name="$name" '/^[0-9]/ && (name == "" || $1 == name) { found = $0 } END { print found }' tests/releases.txt)
EOF
if [ -z "$release" ]; then
    echo "$name is no earlier release: name a version in tests/releases.txt" >&2
    exit 2
fi
old=build/old-$release

if grep -qsx "$commit" "$old/commit"; then exit 0; fi
if ! git cat-file -e "$commit^{commit}" 2>/dev/null; then
    # A fetch with a depth would cut the history of a clone that is not shallow yet.
    if [ "$(git rev-parse --is-shallow-repository 2>/dev/null)" != true ] ||
        ! GIT_TERMINAL_PROMPT=0 git fetch --depth 1 origin "$commit"; then
        echo "cannot build release $release: commit $commit is missing; use a clone with the full history" >&2
        exit 77
    fi
fi
rm -rf "$old"
mkdir -p "$old/source"
git archive "$commit" | tar -x -C "$old/source"
# With relative paths, the cache also serves other clones. A miss runs no separate preprocessor.
export CCACHE_BASEDIR="$PWD/$old" CCACHE_DEPEND=1
# Those releases stop at any warning, and today's compiler may have more than theirs had. They
# expect their dependencies in /usr/local, and do not build without uPlot's files, even empty ones.
deps=$PWD/build/deps uplot=$PWD/build/deps/share/uplot
if [ ! -d "$uplot" ]; then
    uplot=$PWD/$old
    touch "$uplot/uPlot.iife.min.js" "$uplot/uPlot.min.css"
fi
cmake -G Ninja --no-warn-unused-cli -S "$old/source" -B "$old" -D CMAKE_BUILD_TYPE=Debug -D CMAKE_C_FLAGS_DEBUG=-w \
    -D CMAKE_PREFIX_PATH="$deps" -D CMAKE_C_STANDARD_INCLUDE_DIRECTORIES="$deps/include" -D UPLOT_DIR="$uplot" \
    -D BUILD_TESTING=OFF -D UNITY=ON -D CMAKE_C_COMPILER_LAUNCHER="$(command -v ccache || true)"
set -- millraced millrace_cli millrace-loadgen
if grep -q millrace-gateway "$old/source/CMakeLists.txt"; then set -- "$@" millrace-gateway; fi
cmake --build "$old" --target "$@"
echo "$commit" >"$old/commit" # Last, since it shows that the build is complete.
