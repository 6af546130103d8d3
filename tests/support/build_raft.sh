#!/bin/sh
# build_raft.sh FOLDER [CONFIGURE_OPTION...]: builds the static libraft, for distributions that lack
# the right release, and puts include/ and lib/ into the folder. It needs autoconf, automake,
# libtool and make.
set -eu
folder=$1
shift

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
if ! "$(dirname "$0")/unpack_source.sh" raft 0.22.1 \
    7e45b6f24f3671c9bfd5b146814493f87cb2e560712bd469c1f5969a4b94291a "$work"; then
    echo "cannot download libraft 0.22.1; docs/internals/building.md says how to build it" >&2
    exit 1
fi

# Millrace does its own I/O, so the library's is left out. The temporary folder's name is random, and
# must not get into the packages.
(
    cd "$work"
    autoreconf -i
    ./configure --disable-shared --with-pic --disable-uv --without-lz4 --disable-fixture \
        --disable-dependency-tracking CFLAGS="-g -O2 -ffile-prefix-map=$work=." "$@"
    make -j "$(nproc)" install DESTDIR="$work/all" includedir=/include libdir=/lib pkgconfigdir=/lib/pkgconfig
)
rm "$work/all/lib/libraft.la"
mkdir -p "$folder"
cp -R "$work/all/include" "$work/all/lib" "$folder"
