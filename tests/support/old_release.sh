#!/bin/sh
# Build the programs of an earlier release, once. The first release, which
# is the default, goes into build/old/bin, the others into build/old-RELEASE/bin.
# Without optimization and debug information, for speed. A clone that has no such commit, and cannot
# fetch it, gets no program, and the tests say that they are skipped.
#
#   tests/support/old_release.sh [RELEASE]
#   MILLRACE_BIN=build/dev/bin MILLRACE_OLD_BIN=build/old/bin pytest tests/integration/operate/test_upgrade.py
set -eu
cd "$(dirname "$0")/../.."

release=${1:-0.1.0}
case $release in
0.1.0) commit=60f9892f0aff900032a5981f6727fed570987176 old=build/old ;;
0.2.0) commit=26ce5cbc79e4e71830173e3e2a8c93f807f6664e old=build/old-$release ;;
0.3.0) commit=bc2a430fe56edce83e1bf9bf41bd4a33a829f975 old=build/old-$release ;;
0.4.0) commit=436097eeb3255a999b622ab537fe89e3c08cd9a8 old=build/old-$release ;;
0.5.0) commit=28766af254b7d8637594d7cbd42877b049a9d800 old=build/old-$release ;;
0.6.0) commit=bc274354dd3c369fb6b8a174d0d1e9873df7b26f old=build/old-$release ;;
0.7.0) commit=6845f7f6834b7541d48804ca9f479cd213a8b2aa old=build/old-$release ;;
0.8.0) commit=bbf4b42bbebad0f7119a4262cfc7cbeebb256f4f old=build/old-$release ;;
*)
    echo "$release is no earlier release: name one from 0.1.0 to 0.8.0" >&2
    exit 2
    ;;
esac

[ ! -x "$old/bin/millrace-loadgen" ] || exit 0
if ! git cat-file -e "$commit^{commit}" && ! git fetch --depth 1 origin "$commit"; then
    echo "release $release is not in this clone: upgrades are not tested"
    exit 0
fi
rm -rf "$old"
mkdir -p "$old/source"
git archive "$commit" | tar -x -C "$old/source"
# Those releases stop at any warning, and today's compiler may have more than theirs had.
cmake -G Ninja -S "$old/source" -B "$old" -D CMAKE_BUILD_TYPE=Debug -D CMAKE_C_FLAGS_DEBUG=-w \
    -D BUILD_TESTING=OFF
cmake --build "$old" --target millraced millrace_cli
case $release in 0.[1-5].0) ;; *) cmake --build "$old" --target millrace-gateway ;; esac
cmake --build "$old" --target millrace-loadgen # Last, since it shows that the build is complete.
