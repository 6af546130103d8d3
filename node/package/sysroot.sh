#!/bin/sh
# sysroot.sh ARCHITECTURE FOLDER: unpacks the libraries that Millrace is built with into a new folder.
# apt asks the servers that this machine is set up for, but keeps its state apart: the machine stays
# as it is, and no root is needed.
set -eu
architecture=$1 folder=$2

work=$(mktemp -d "$folder.XXXXXX")
trap 'rm -rf "$work"' EXIT
root=$work/root
mkdir -p "$work/lists/partial" "$work/archives/partial" "$root/DEBIAN" "$root/usr/lib"
ln -s usr/lib "$root/lib"
: >"$work/status"

apt() {
    apt-get -qq -o Dir::State="$work" -o Dir::State::Status="$work/status" -o Dir::Cache="$work" \
        -o APT::Architecture="$architecture" -o APT::Architectures="$architecture" \
        -o APT::Sandbox::User="$(id -un)" -o Debug::NoLocking=true "$@"
}
# On Debian 12 llhttp is compiled from sources that the build machine has.
# It lacks open62541 and the right libraft too, which are built below.
llhttp=libllhttp-dev open62541=libopen62541-1.4-dev raft='libraft-dev=0.22.1*'
if grep -qsx VERSION_CODENAME=bookworm /etc/os-release; then
    if [ "$architecture" = riscv64 ]; then
        echo "Debian 12 has no libraries for riscv64. Build on Debian 13, or with tests/support/debian_13.sh riscv64." >&2
        exit 1
    fi
    llhttp='' open62541='' raft=''
fi
apt update
apt install --download-only --no-install-recommends \
    libc6-dev libuv1-dev liblz4-dev libjemalloc-dev libxxhash-dev libpcre2-dev libroaring-dev \
    libyaml-dev libjansson-dev libssl-dev zlib1g-dev libre2-dev libmodbus-dev libcoap3-dev $llhttp \
    libcurl4-openssl-dev libsnappy-dev $open62541 \
    libpython3-dev ${raft:+"$raft"}

for package in "$work"/archives/*.deb; do
    dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink -C "$root"
    dpkg-deb --control "$package" "$package.control"
done
# From these, dpkg-shlibdeps learns which package has which library.
cat "$work"/archives/*.control/symbols >"$root/DEBIAN/symbols"
cat "$work"/archives/*.control/shlibs >"$root/DEBIAN/shlibs"

# An absolute link would lead out of the folder.
find "$root" -lname '/*' | while read -r link; do
    ln -sfnr "$root$(readlink "$link")" "$link"
done

if [ -z "$open62541" ]; then
    triplet=$(basename "$(dirname "$root"/usr/lib/*/libssl.so)")
    "$(dirname "$0")/../../tests/support/build_open62541.sh" "$root/usr" \
        -D CMAKE_SYSTEM_NAME=Linux -D CMAKE_C_COMPILER="$triplet-gcc" -D CMAKE_SYSROOT="$root" \
        -D CMAKE_C_FLAGS="-isystem $root/usr/include/$triplet -isystem $root/usr/include" \
        -D CMAKE_INSTALL_PREFIX=/usr -D CMAKE_INSTALL_LIBDIR="lib/$triplet"
    "$(dirname "$0")/../../tests/support/build_raft.sh" "$root/usr" --host="$triplet" --prefix=/usr
fi
cp "$0" "$root/sysroot.sh" # cross.cmake unpacks the folder anew when this script has changed.
mv -T "$root" "$folder"
