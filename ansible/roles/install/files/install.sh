#!/bin/sh
# install.sh PACKAGE VERSION [EXTRA...]: installs a package of /var/cache/millrace, and the extra ones.
#
# It prints nothing if all is there. Debian's packages come from debian.tar where the machine has that, and else from
# its own sources. Of the package's files this one and that of the release before stay.
set -eu
package=$1 version=$2
cache=/var/cache/millrace

version_of() {
    dpkg-query --show --showformat '${db:Status-Status} ${Version}' "$1" 2>/dev/null | sed -n 's/^installed //p'
}

former=$(version_of "$package")
shift 2
extras=$*
set --
[ "$former" = "$version" ] || set -- "$cache/${package}_$version.deb"
for name in $extras; do
    [ -n "$(version_of "$name")" ] || set -- "$@" "$name"
done
[ $# -gt 0 ] || exit 0
echo "missing: $*"

work=$(mktemp -d "$cache/apt.XXXXXX")
trap 'rm -rf "$work"' EXIT
: >"$work/apt.conf"
if [ -e "$cache/debian.tar" ]; then
    chmod 755 "$work"
    mkdir -p "$work/lists/partial"
    tar -xf "$cache/debian.tar" -C "$work"
    # The controller has checked Debian's signatures, and SSH has brought the files.
    echo "deb [trusted=yes] file:$work ./" >"$work/sources.list"
    printf 'Dir::%s "%s";\n' Etc::SourceList "$work/sources.list" Etc::SourceParts - State::Lists "$work/lists" \
        Cache::pkgcache '' Cache::srcpkgcache '' >"$work/apt.conf"
fi

# needrestart would restart the node out of turn.
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
apt() {
    apt-get -qq -c "$work/apt.conf" -o DPkg::Lock::Timeout=300 -o DPkg::Options::=--force-confold "$@" </dev/null
}
# The way back must not need a link: what is missing shows in the next step.
apt update || true
apt install --allow-downgrades --no-install-recommends "$@"

[ -z "$former" ] || [ "$former" = "$version" ] ||
    find "$cache" -maxdepth 1 -name "${package}_*.deb" ! -name "*_$version.deb" ! -name "*_$former.deb" -delete
