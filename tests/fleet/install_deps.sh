#!/bin/sh
# Installs what test hosts need, on Debian 12 and 13. Says and does nothing if all of it is there.
set -eu

packages="systemd-container mmdebstrap iproute2 openssh-client ansible python3-cryptography
    python3-pytest prometheus mosquitto-clients"

missing=
for package in $packages; do
    dpkg-query -W -f '${db:Status-Status}' "$package" 2>/dev/null | grep -qx installed ||
        missing="$missing $package"
done
[ -n "$missing" ] || exit 0

as_root=
[ "$(id -u)" = 0 ] || as_root=sudo
$as_root apt-get -q update
# shellcheck disable=SC2086  # A list of words.
$as_root env DEBIAN_FRONTEND=noninteractive apt-get -q -y -o DPkg::Lock::Timeout=300 \
    install --no-install-recommends $missing
