#!/bin/sh
# bundle.sh RELEASE ARCH PACKAGES ARCHIVE [POSTGRESQL]: an archive of the Debian packages that a bare machine lacks for
# the packages of Millrace in the folder PACKAGES, and for what the roles install. POSTGRESQL is the major version whose
# extension counts among them.
#
# apt resolves this in a folder of its own, as for a machine without any package. It asks the servers that this machine
# is set up for. The same packages give the same bytes.
set -eu
release=$1 arch=$2 packages=$3 archive=$4 postgresql=${5:-}

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/lists/partial" "$work/cache/archives/partial"
: >"$work/status"

# shellcheck disable=SC2016  # Words of apt, not variables.
server_of() { # FIELD
    apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' "Origin: $origin" "$1" | sort -u | head -n 1
}
if [ "$release" = noble ]; then
    origin=Ubuntu keyring=ubuntu-archive-keyring components="main universe"
    server=$(server_of "Suite: $release")
    security=$(server_of "Suite: $release-security")
else
    origin=Debian keyring=debian-archive-keyring components=main
    server=$(server_of "Label: Debian")
    security=$(server_of "Label: Debian-Security")
fi
[ -n "$server" ] || { echo "bundle.sh: run 'apt-get update' first: no list of $origin's packages is here" >&2; exit 1; }
{
    echo "deb [signed-by=/usr/share/keyrings/$keyring.gpg] $server $release $components"
    [ "$origin" = Debian ] || echo "deb [signed-by=/usr/share/keyrings/$keyring.gpg] $server $release-updates $components"
    [ -z "$security" ] || echo "deb [signed-by=/usr/share/keyrings/$keyring.gpg] $security $release-security $components"
} >"$work/sources.list"

# Container images turn apt's cache off and compress its lists, so that each call would parse them all again.
apt() {
    apt-get -qq -o Dir::Etc::SourceList="$work/sources.list" -o Dir::Etc::SourceParts=- \
        -o Dir::State::Lists="$work/lists" -o Dir::State::Status="$work/status" -o Dir::Cache="$work/cache" \
        -o APT::Architecture="$arch" -o APT::Architectures="$arch" -o APT::Sandbox::User="$(id -un)" \
        -o Dir::Cache::pkgcache=pkgcache.bin -o Dir::Cache::srcpkgcache=srcpkgcache.bin -o Acquire::GzipIndexes=false \
        -o Debug::NoLocking=true "$@"
}

folder=$(realpath "$packages")
set -- "$folder"/millrace_*_"$arch".deb "$folder"/millrace-gateway_*_"$arch".deb "$folder"/millrace-loadgen_*_"$arch".deb
[ -e "$1" ] || { echo "bundle.sh: no millrace_*_$arch.deb in $packages" >&2; exit 1; }
if [ -n "$postgresql" ]; then
    set -- "$folder/postgresql-$postgresql-millrace"_*_"$arch".deb "$@"
    [ -e "$1" ] || { echo "bundle.sh: no postgresql-$postgresql-millrace_*_$arch.deb in $packages" >&2; exit 1; }
fi

apt update
# For every release that is there, since a site may go back. usr-is-merged stands for the layout of Debian 12 and later.
for file in "$@"; do
    [ ! -e "$file" ] ||
        apt install --yes --download-only --no-install-recommends chrony nftables openssl usr-is-merged "$file"
done

cd "$work/cache/archives"
dpkg-scanpackages . >Packages 2>"$work/scan.log" || { cat "$work/scan.log" >&2; exit 1; }
tar --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner --mode=0644 -cf "$work/archive.tar" -- Packages *.deb
if cmp -s "$work/archive.tar" "$archive"; then
    echo "$archive is unchanged"
else
    install -m 0644 "$work/archive.tar" "$archive"
    echo "$archive has $(find . -maxdepth 1 -name '*.deb' | wc -l) packages, $(du -h "$archive" | cut -f 1)"
fi
