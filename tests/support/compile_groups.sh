#!/bin/sh
# Checks that the groups of files compile which the README's commands build (unity.py). The gate's own builds
# compile each file alone, and would not notice. This generates no code, which takes most of a build's time.
set -eu
cd "$(dirname "$0")/../.."

cmake --preset quick -B build/groups -D BUILD_TESTING=OFF -D CMAKE_C_COMPILER_LAUNCHER=
cd build/groups
ninja -t commands programs | sed -n 's/ -MD .* -c \(.*\/unity\/.*\)/ -fsyntax-only \1/p' >groups.sh
[ -s groups.sh ] || { echo "The preset quick has no groups of files." >&2; exit 1; }
sh -e groups.sh
echo "$(wc -l <groups.sh) groups compile."
