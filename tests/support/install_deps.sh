#!/bin/sh
# Installs what building and testing needs, on Debian 12 and 13 and Ubuntu 24.04. Does nothing if all
# of it is there. Which servers packages come from is the machine's own configuration.
#
#   install_deps.sh [PURPOSE...]      what the programs need, and more for each purpose;
#                                     default: package test lint inspect
#   install_deps.sh --log FILE ...    the same, with the package manager's output in a file
set -eu

log=
if [ "${1:-}" = --log ]; then
    log=${2:?--log needs a file}
    shift 2
fi

[ $# != 0 ] || set -- package test lint inspect

# Two purposes must be quick: `style` compiles nothing, and `quickstart` no gateway.
node=true gateway=true
case $* in
style) node=false gateway=false ;;
quickstart) gateway=false ;;
esac

packages=python3
if $node; then
    packages="$packages cmake ninja-build gcc g++ pkg-config libc6-dev
        libuv1-dev liblz4-dev libjemalloc-dev libxxhash-dev libpcre2-dev libroaring-dev libyaml-dev
        libjansson-dev libre2-dev libssl-dev zlib1g-dev libcurl4-openssl-dev"
    # Debian 12 and Ubuntu 24.04 have llhttp only as C sources, in a package for Node.js.
    if grep -qsxE 'VERSION_CODENAME=(bookworm|noble)' /etc/os-release; then
        packages="$packages node-llhttp"
    else
        packages="$packages libllhttp-dev"
    fi
fi
if $gateway; then packages="$packages libmodbus-dev libcoap3-dev"; fi

# Debian has no control plane and no Helm. They come from conda-forge, into build/kubernetes.
install_kubernetes() {
    folder=$(realpath "$(dirname "$0")/../..")/build/kubernetes
    if [ ! -x "$folder/bin/helm" ] && command -v micromamba >/dev/null; then
        micromamba create -q -y -p "$folder" -c conda-forge \
            kubernetes-server=1.34 kubernetes-client=1.34 kubernetes-helm=4 etcd coredns
    fi
}

# The OPC UA server that the gateway is tested against goes into build/node-opcua. None of the
# packages' scripts is executed.
install_node_opcua() {
    folder=$(realpath "$(dirname "$0")/../..")/build/node-opcua version=2.182.2
    grep -qsF "\"version\": \"$version\"" "$folder/node_modules/node-opcua/package.json" ||
        npm install --ignore-scripts --no-audit --no-fund --loglevel error --save-exact \
            --prefix "$folder" "node-opcua@$version"
}

# Neither does Debian have asyncua, another such server. A Python that has it goes into build/asyncua.
install_asyncua() {
    folder=$(realpath "$(dirname "$0")/../..")/build/asyncua
    if [ ! -x "$folder/bin/uaserver" ] && command -v micromamba >/dev/null; then
        micromamba create -q -y --no-pyc -p "$folder" -c conda-forge asyncua=2.1
    fi
}

# Debian 12 has no ntfy. It comes from conda-forge, into build/ntfy, where micromamba is available.
install_ntfy() {
    folder=$(realpath "$(dirname "$0")/../..")/build/ntfy
    if [ ! -x "$folder/bin/ntfy" ] && command -v micromamba >/dev/null; then
        micromamba create -q -y -p "$folder" -c conda-forge ntfy
    fi
}

# Superset goes into build/superset. It does not start with the latest releases of three of its dependencies.
install_superset() {
    folder=$(realpath "$(dirname "$0")/../..")/build/superset
    if [ ! -x "$folder/bin/superset" ] && command -v micromamba >/dev/null; then
        micromamba create -q -y --no-pyc -p "$folder" -c conda-forge superset=4.1.2 psycopg2 \
            'flask-limiter<3.13' 'marshmallow<4' 'setuptools<81'
    fi
}

# Debian 12 has no pyarrow either. A Python that has it goes into build/arrow.
install_arrow() {
    root=$(realpath "$(dirname "$0")/../..")
    list=$root/tests/python/arrow_packages.txt folder=$root/build/arrow
    if ! cmp -s "$list" "$folder/installed.txt" && command -v micromamba >/dev/null; then
        rm -rf "$folder"
        micromamba create -q -y --no-pyc -p "$folder" -c conda-forge --file "$list"
        cp "$list" "$folder/installed.txt"
    fi
}

# Spark reads the export to Parquet. It goes into build/spark, with its Java.
install_spark() {
    folder=$(realpath "$(dirname "$0")/../..")/build/spark
    if [ ! -x "$folder/bin/pyspark" ] && command -v micromamba >/dev/null; then
        micromamba create -q -y --no-pyc -p "$folder" -c conda-forge pyspark=4.1 openjdk=17
    fi
}

# The server's headers come in a package for one major version, which is the distribution's own.
case $(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release) in
bookworm) postgresql=15 ;;
noble) postgresql=16 ;;
*) postgresql=17 ;;
esac

for purpose in "$@"; do
    case $purpose in
    build) more= ;;
    quickstart) more="curl mosquitto-clients" ;; # For the README's examples.
    style) more="clang-format flake8 git mypy python3-numpy shellcheck" ;; # mypy reads the types of NumPy.
    quick) more="libcriterion-dev lld python3-pytest python3-pytest-xdist openssl tzdata" ;;
    package) more="dpkg-dev file libpython3-dev" ;;
    wheel) more="python3-pip python3-setuptools python3-wheel" ;;
    extension) more="postgresql-server-dev-$postgresql" ;;
    arm64) more="gcc-aarch64-linux-gnu g++-aarch64-linux-gnu libc6-dev-arm64-cross" ;;
    armhf) more="gcc-arm-linux-gnueabihf g++-arm-linux-gnueabihf libc6-dev-armhf-cross qemu-user
        curl openssl tzdata" ;;
    # Only the earlier releases, which the upgrade tests build, use http-parser.
    test) more="clang clang-format libcriterion-dev python3-pytest python3-pytest-xdist
        curl git iproute2 libcoap3-bin libhttp-parser-dev man-db lld openssl tzdata
        postgresql-$postgresql postgresql-server-dev-$postgresql python3-psycopg2
        libpython3-dev python3-numpy python3-pandas
        mosquitto mosquitto-clients nats-server python3-pymodbus python3-serial python3-serial-asyncio" ;;
    lint) more="ansible ansible-lint clang-tidy flake8 git libcriterion-dev libpython3-dev mypy shellcheck
        postgresql-server-dev-$postgresql" ;;
    inspect) more="lintian systemd" ;;
    trees) more="git mmdebstrap" ;;
    debian) more="docker-compose git mmdebstrap qemu-user python3-yaml" ;;
    clients) more="influxdb-client python3-influxdb python3-aioinflux collectd-core icinga2-bin" ;;
    drivers) more="default-jdk-headless libpostgresql-jdbc-java odbc-postgresql postgresql-client python3-psycopg
        python3-psycopg2 python3-pyodbc python3-sqlalchemy" ;;
    devices) more="default-jdk-headless libmbedtls-dev mosquitto-clients nodejs node-mqtt openssl
        python3-paho-mqtt" ;;
    targets) more="influxdb victoria-metrics" ;;
    webhooks) more="prometheus-alertmanager"
        install_ntfy ;;
    prometheus) more="prometheus prometheus-alertmanager prometheus-node-exporter python3-numpy" ;;
    python) more="git make libpython3-dev python3-influxdb python3-pandas python3-pip python3-pytest
        python3-setuptools python3-venv python3-wheel" ;;
    browser) more="chromium chromium-driver libnss3-tools python3-selenium fonts-dejavu-core" ;;
    embedded) more="gcc-arm-none-eabi nodejs qemu-system-arm" ;;
    fleet) more="ansible iproute2 mmdebstrap mosquitto-clients openssh-client prometheus python3-cryptography
        python3-pytest systemd-container" ;;
    soak) more=python3-psycopg2 ;;
    arrow) more=
        install_arrow ;;
    spark) more=
        install_spark ;;
    superset) more=
        install_superset ;;
    node-opcua) more=
        install_node_opcua ;;
    asyncua) more=
        install_asyncua ;;
    kubernetes) more="iproute2 libcoap3-bin openssl python3-pytest python3-yaml"
        install_kubernetes ;;
    *) echo "$purpose: unknown; known are build, quickstart, style, quick, package, wheel, extension, arm64, armhf, test, lint, inspect, trees, debian, clients, drivers, devices, python, prometheus, webhooks, targets, browser, embedded, fleet, soak, arrow, spark, superset, node-opcua, asyncua, kubernetes" >&2
        exit 2 ;;
    esac
    packages="$packages $more"
done

# libraft: ownership rules change in the next release, and 0.15 loses acknowledged entries.
raft_version=0.22.1
raft_sha256=7e45b6f24f3671c9bfd5b146814493f87cb2e560712bd469c1f5969a4b94291a

# uPlot, which the web UI embeds, is an npm package; Debian and Ubuntu do not have it.
uplot_version=1.6.32
uplot_sha256=4b8a8191e425658e3ea8c8c1314b0fc679c861ee3a1af2b20c7b16ba50b5133d
uplot_folder=/usr/local/share/javascript/uplot

missing_of() {
    installed=$(dpkg-query -W -f '${db:Status-Status} ${Package}\n' | sed -n 's/^installed //p')
    printf '%s\n' "$@" | grep -vxF "$installed" || true
}

# The sanitizers' and libFuzzer's runtime has clang's version in its name.
clang_runtime() {
    case $packages in *" clang "*) ;; *) return ;; esac
    depends=$(dpkg-query -W -f '${Depends}' clang 2>/dev/null ||
        apt-cache show --no-all-versions clang 2>/dev/null)
    version=$(printf '%s\n' "$depends" | sed -n 's/.*clang-\([0-9][0-9]*\).*/\1/p' | head -n 1)
    [ -z "$version" ] || echo "libclang-rt-$version-dev"
}

raft_is_there() {
    ! $node || pkg-config --exact-version="$raft_version" raft 2>/dev/null
}

# Any release of the series 1.4 will do. The next series has another interface.
open62541_is_there() {
    ! $gateway || pkg-config --exists 'open62541 >= 1.4.11' 'open62541 < 1.5' 2>/dev/null
}

uplot_is_there() {
    ! $node || grep -qsF "(v$uplot_version)" "$uplot_folder/uPlot.iife.min.js"
}

if ! command -v dpkg-query >/dev/null; then
    echo "install_deps.sh supports only Debian and Ubuntu; needed are: $packages libraft $raft_version open62541 1.4 uPlot $uplot_version" >&2
    exit 1
fi
# shellcheck disable=SC2046,SC2086  # Lists of words.
if [ -z "$(missing_of $packages $(clang_runtime))" ] && raft_is_there && open62541_is_there &&
    uplot_is_there; then
    exit 0
fi

if [ -n "$log" ]; then
    echo "Installing missing packages; the package manager's output is in $log."
    mkdir -p "$(dirname "$log")"
    "$0" "$@" >"$log" 2>&1 && exit 0
    tail -n 20 "$log" >&2
    echo "Installing the packages failed. The full output is in $log." >&2
    exit 1
fi

as_root=
if [ "$(id -u)" != 0 ]; then
    as_root=sudo
    command -v sudo >/dev/null || { echo "run this as root: packages are missing" >&2; exit 1; }
fi
apt() {
    $as_root env DEBIAN_FRONTEND=noninteractive apt-get -q -y -o DPkg::Lock::Timeout=300 "$@"
}

# Debian 12 has the right libraft in its backports only. The line for them is made from the one
# that the machine has for the release itself.
enable_backports() {
    # shellcheck disable=SC2016  # Words of apt, not variables.
    targets=$(apt-get indextargets --format '$(REPO_URI)|$(RELEASE)|$(ORIGIN)|$(COMPONENT)' \
        'Created-By: Packages')
    case $targets in *"|$VERSION_CODENAME-backports|"*) return ;; esac
    uri=$(printf '%s\n' "$targets" |
        awk -F'|' -v r="$VERSION_CODENAME" '$2 == r && $3 == "Debian" && $4 == "main" {print $1; exit}')
    [ -n "$uri" ] || { echo "no package index for $VERSION_CODENAME main" >&2; exit 1; }
    printf 'Types: deb\nURIs: %s\nSuites: %s-backports\nComponents: main\nSigned-By: %s\n' \
        "$uri" "$VERSION_CODENAME" /usr/share/keyrings/debian-archive-keyring.gpg |
        $as_root tee /etc/apt/sources.list.d/backports.sources >/dev/null
    apt update
}

# Builds the static libraft into /usr/local. The source archive comes from this machine's package
# mirror, whose pool serves all releases of the distribution, and must have the pinned checksum.
build_raft() {
    apt install --no-install-recommends autoconf automake libtool make
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    # shellcheck disable=SC2016  # Words of apt, not variables.
    mirror=$(apt-get indextargets --format '$(REPO_URI)|$(LABEL)' |
        sed -nE 's/[|](Debian|Ubuntu)$//p' | head -n 1)
    for component in main universe ""; do
        if [ -z "$component" ]; then
            echo "cannot download libraft $raft_version; docs/internals/building.md says how to build it" >&2
            exit 1
        fi
        ! /usr/lib/apt/apt-helper -o APT::Sandbox::User="$(id -un)" download-file \
            "${mirror}pool/$component/r/raft/raft_$raft_version.orig.tar.gz" "$work/raft.tar.gz" \
            "SHA256:$raft_sha256" || break
    done
    tar -xf "$work/raft.tar.gz" -C "$work" --strip-components=1
    (cd "$work" && autoreconf -i && ./configure --disable-shared --with-pic && make -j "$(nproc)" &&
        $as_root make install)
}

# Debian 13 has a package. Elsewhere the static library is built, without root, for /usr/local.
install_open62541() (
    if LC_ALL=C apt-cache policy libopen62541-1.4-dev | grep -qE 'Candidate: 1\.4\.(1[1-9]|[2-9][0-9])'; then
        apt install --no-install-recommends libopen62541-1.4-dev
        return
    fi
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    umask 022
    "$(dirname "$0")/build_open62541.sh" "$work"
    $as_root cp -R "$work/include" "$work/lib" /usr/local
)

# The archive comes from the registry that npm is configured for, and must have the pinned checksum.
# Nothing in it is executed.
install_uplot() (
    command -v npm >/dev/null || apt install --no-install-recommends npm
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    cd "$work"
    npm pack --ignore-scripts --loglevel error "uplot@$uplot_version"
    echo "$uplot_sha256  uplot-$uplot_version.tgz" | sha256sum --check --quiet
    tar -xf "uplot-$uplot_version.tgz"
    $as_root install -D -m 644 -t "$uplot_folder" package/LICENSE package/dist/uPlot.min.css \
        package/dist/uPlot.iife.min.js
)

# shellcheck source=/dev/null
. /etc/os-release
apt update
# shellcheck disable=SC2046,SC2086  # Lists of words.
apt install --no-install-recommends $(missing_of $packages $(clang_runtime))
if ! uplot_is_there; then install_uplot; fi
if ! open62541_is_there; then install_open62541; fi
if ! raft_is_there; then
    if [ "$VERSION_CODENAME" = bookworm ]; then
        enable_backports
        apt install --no-install-recommends -t bookworm-backports libraft-dev
    elif LC_ALL=C apt-cache policy libraft-dev | grep -qF "Candidate: $raft_version-"; then
        apt install --no-install-recommends libraft-dev
    else
        build_raft
    fi
fi
raft_is_there || {
    echo "libraft is $(pkg-config --modversion raft), but must be $raft_version" >&2
    exit 1
}
