#!/bin/sh
# inspect.sh ARCHITECTURE: what lintian says of the packages in build/packages/, and systemd of the
# units in them. Fails at a warning, and at an exposure above 1.5 (2 for the gateway, with its serial
# ports, and for backups, which may be written anywhere).
set -eu
cd "$(dirname "$0")/../.."
ending=$(dpkg-parsechangelog -l node/package/debian/changelog -S Version)_$1.deb
packages=${MILLRACE_PACKAGES:-build/packages}

lintian --fail-on error,warning "$packages"/*_"$ending"

tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT
dpkg-deb --extract "$packages/millrace_$ending" "$tree"
systemd-analyze security --offline=true --threshold=15 "$tree/usr/lib/systemd/system/millraced.service"
systemd-analyze security --offline=true --threshold=20 "$tree/usr/lib/systemd/system/millrace-scheduled-backup.service"
dpkg-deb --extract "$packages/millrace-gateway_$ending" "$tree"
systemd-analyze security --offline=true --threshold=20 "$tree/usr/lib/systemd/system/millrace-gateway.service"
