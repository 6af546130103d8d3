#!/bin/sh
# build_open62541.sh FOLDER [CMAKE_OPTION...]: builds the static open62541, for distributions that
# have no package of it, and puts include/ and lib/ into the folder.
set -eu
folder=$1
shift

# The newest release that Debian has. It is only in the unstable suite, whose pool drops it when a
# newer one arrives. Then that of Debian 13 is used, which lacks security fixes; see SECURITY.md.
releases="1.4.18:fe4db1e13bb32c1030761efbdd5f917e616ae7b8c511787866ae846128c045ba
    1.4.11.1:2979c0f09b766fd6470bdf06c8500c90ed51327aae1c22af132641a44178b722"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
for release in $releases ""; do
    if [ -z "$release" ]; then
        echo "cannot download open62541; docs/internals/building.md says how to build it" >&2
        exit 1
    fi
    version=${release%:*}
    ! "$(dirname "$0")/unpack_source.sh" open62541 "$version" "${release#*:}" "$work" || break
    echo "warning: the mirror lacks open62541 $version; SECURITY.md says what older releases lack" >&2
done

# What neither the gateway nor the test server uses is left out. The build type MinSizeRel would
# turn off the stack protector. The folder's name is random, and must not get into the packages.
cmake -G Ninja -S "$work" -B "$work/build" --log-level=WARNING \
    -D OPEN62541_VERSION="v$(echo "$version" | cut -d. -f1-3)" \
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
