#!/bin/sh
# Runs a check on a copy of this checkout in a fresh tree of Debian 13. It needs root.
#
#   debian_13.sh compilers    gcc and clang compile the product without a warning
#   debian_13.sh readme       ./quickstart.sh and ./check.sh pass
#   debian_13.sh postgresql   builds postgresql-17-millrace, and copies it to build/packages/
#   debian_13.sh riscv64      builds the packages for riscv64, and copies them to build/packages/
set -eu
cd "$(dirname "$0")/../.."

case ${1:-} in
# gcc finds dangling pointers and overflows only while it optimizes. clang warns before it generates code.
compilers) script='
    tests/support/install_deps.sh build
    apt-get -q -y install --no-install-recommends clang libpython3-dev postgresql-server-dev-17
    cmake -G Ninja -B build/gcc -D WERROR=ON -D BUILD_TESTING=OFF -D CMAKE_BUILD_TYPE=RelWithDebInfo \
        -D CMAKE_C_FLAGS_RELWITHDEBINFO="-O2 -DNDEBUG"
    ninja -C build/gcc -k 0 programs
    CC=clang CXX=clang++ cmake -G Ninja -B build/clang -D WERROR=ON -D BUILD_TESTING=OFF
    ninja -C build/clang -k 0 programs' ;;
readme) script='./quickstart.sh && ./check.sh' ;;
postgresql) script='
    tests/support/install_deps.sh package extension
    cmake --preset package
    cmake --build build/release --target millrace_postgresql
    cpack --config build/release/CPackConfig.cmake -G DEB -D CPACK_COMPONENTS_ALL=postgresql' ;;
riscv64) script='
    tests/support/install_deps.sh package riscv64
    cmake --workflow --preset package-riscv64' ;;
*)
    sed -n '2,7s/^# \{0,1\}//p' "$0" >&2
    exit 2
    ;;
esac

tree=$(mktemp -d "${TMPDIR:-/tmp}/millrace-debian-13.XXXXXX")
trap 'rm -rf --one-file-system "$tree"' EXIT
chmod 755 "$tree"
# shellcheck disable=SC2016  # A word of apt, not a variable.
server=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | head -n 1)
mmdebstrap --variant=minbase --dpkgopt=force-unsafe-io trixie "$tree" "deb $server trixie main"
mkdir "$tree/src"
tar -c --exclude=./build --exclude=./.git . | tar -x -C "$tree/src"
# The tree lacks this machine's configuration of npm, so it gets the package that was downloaded with it.
# The README's commands have to work without it.
if [ "$1" != readme ]; then install -D -m 644 -t "$tree/src/build/deps/share/uplot" build/deps/share/uplot/*; fi

# The mounts and all processes end with the namespaces.
# shellcheck disable=SC2016  # The inner shell expands them.
unshare --pid --mount --kill-child sh -ec '
    mount -t proc proc "$0/proc"; mount --rbind /dev "$0/dev"; mount --rbind /sys "$0/sys"
    chroot "$0" env -i -C /src PATH=/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive sh -ec "$1"' "$tree" "$script"
if [ -d "$tree/src/build/packages" ]; then
    find "$tree/src/build/packages" -maxdepth 1 -type f -exec install -D -m 644 -t build/packages {} +
fi
