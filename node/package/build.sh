#!/bin/sh
# Builds all packages into build/packages/: for this machine's architecture and for arm64. Installs
# what is missing.
set -eu
cd "$(dirname "$0")/../.."
umask 022 # The modes of folders go into the archives.

tests/support/install_deps.sh package wheel
tests/support/install_deps.sh extension ||
    echo "warning: PostgreSQL's headers cannot be installed, so postgresql-NN-millrace is left out." >&2
cmake --workflow --preset package
client/python/build_wheel.sh build/packages
if grep -qsx ID=ubuntu /etc/os-release; then
    echo "Ubuntu serves each architecture from its own mirror: build for arm64 on an arm64 machine."
elif [ "$(dpkg --print-architecture)" != arm64 ]; then
    tests/support/install_deps.sh arm64
    cmake --workflow --preset package-arm64
fi
