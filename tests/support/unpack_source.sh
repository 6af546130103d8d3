#!/bin/sh
# unpack_source.sh PACKAGE VERSION SHA256 FOLDER: unpacks the upstream source of a Debian package.
# The archive comes from this machine's package mirror, whose pool serves all releases of the
# distribution, and must have this checksum. The exit code is 1 if the mirror lacks it.
set -eu
package=$1 version=$2 sha256=$3 folder=$4

# shellcheck disable=SC2016  # These are apt's variables.
mirror=$(apt-get indextargets --format '$(REPO_URI)|$(LABEL)' |
    sed -nE 's/[|](Debian|Raspbian|Ubuntu)$//p' | head -n 1)
for component in main universe; do
    if /usr/lib/apt/apt-helper -o APT::Sandbox::User="$(id -un)" download-file \
        "${mirror}pool/$component/$(printf %.1s "$package")/$package/${package}_$version.orig.tar.gz" \
        "$folder/source.tar.gz" "SHA256:$sha256"; then
        exec tar -xf "$folder/source.tar.gz" -C "$folder" --strip-components=1
    fi
done
exit 1
