#!/bin/sh
# build_open62541.sh FOLDER [CMAKE_OPTION...]: builds the static open62541, for distributions that
# have no package of it, and puts include/ and lib/ into the folder.
set -eu
folder=$1
shift

# The newest release that Debian has. It is only in the unstable suite, whose pool drops it when a
# newer one arrives. An older release is no substitute, since it lacks security fixes.
version=1.4.18

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
if ! "$(dirname "$0")/unpack_source.sh" open62541 $version \
    fe4db1e13bb32c1030761efbdd5f917e616ae7b8c511787866ae846128c045ba "$work"; then
    echo "cannot download open62541 $version; docs/internals/building.md says how to build it" >&2
    exit 1
fi

# What neither the gateway nor the test server uses is left out. The build type MinSizeRel would
# turn off the stack protector. The folder's name is random, and must not get into the packages.
cmake -G Ninja -S "$work" -B "$work/build" --log-level=WARNING \
    -D OPEN62541_VERSION=v$version \
    -D CMAKE_BUILD_TYPE=Release -D CMAKE_INTERPROCEDURAL_OPTIMIZATION=OFF \
    -D CMAKE_C_FLAGS_RELEASE="-O2 -DNDEBUG -ffile-prefix-map=$work=." \
    -D CMAKE_POSITION_INDEPENDENT_CODE=ON -D CMAKE_INSTALL_LIBDIR=lib \
    -D UA_ENABLE_ENCRYPTION=OPENSSL -D UA_NAMESPACE_ZERO=REDUCED \
    -D UA_ENABLE_DIAGNOSTICS=OFF -D UA_ENABLE_DISCOVERY=OFF -D UA_ENABLE_JSON_ENCODING=OFF \
    -D UA_ENABLE_METHODCALLS=OFF -D UA_ENABLE_PUBSUB=OFF -D UA_ENABLE_PUBSUB_INFORMATIONMODEL=OFF \
    -D UA_ENABLE_SUBSCRIPTIONS_EVENTS=OFF "$@"
cmake --build "$work/build"
cmake --install "$work/build" --prefix "$work/all" >/dev/null
find "$work/all/lib" -name cmake -prune -exec rm -r {} + # It refers to files that are left out.
mkdir -p "$folder"
cp -R "$work/all/include" "$work/all/lib" "$folder"
