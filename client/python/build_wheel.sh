#!/bin/sh
# build_wheel.sh FOLDER: builds the pure wheel, reproducibly and without a network.
set -eu
source=$(dirname "$0")
umask 022
rm -rf "$source/build/lib" # setuptools would pack the modules of an earlier build too.
export MILLRACE_RELEASE=1
# The default is the earliest time that a ZIP file can hold.
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-315532800} MILLRACE_WHEEL=pure /usr/bin/python3 -m pip wheel \
    --quiet --disable-pip-version-check --no-cache-dir --no-build-isolation --no-index --no-deps \
    --wheel-dir "${1:?usage: build_wheel.sh FOLDER}" "$source/."
