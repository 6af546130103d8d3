#!/bin/sh
# Installs what building and testing needs, on Debian 12, Ubuntu 24.04 and later. Does nothing if all
# of it is there. Packages come from the machine's own apt sources, which this script never changes.
# Everything else goes into build/. On a system without apt, it only says what is needed.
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

root=$(realpath "$(dirname "$0")/../..")
deps=$root/build/deps # CMakeLists.txt looks there first.
export PKG_CONFIG_PATH="$deps/lib/pkgconfig${PKG_CONFIG_PATH:+:$PKG_CONFIG_PATH}"

# Older releases lack the CMake and the libcurl that the build needs. Derived distributions number their
# releases in their own ways, so the C library serves as the measure: Debian 12 has 2.36.
libc=$(dpkg-query -W -f '${Version}\n' libc6 2>/dev/null | head -n 1)
if [ -n "$libc" ] && dpkg --compare-versions "$libc" lt 2.36; then
    echo "This system is too old to build Millrace, so nothing was installed. Build on Debian 12, Ubuntu 24.04 or later." >&2
    exit 1
fi
# shellcheck source=/dev/null
codename=$(. /etc/os-release && echo "${UBUNTU_CODENAME:-${DEBIAN_CODENAME:-${VERSION_CODENAME:-}}}")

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
        libjansson-dev libre2-dev libsnappy-dev libssl-dev zlib1g-dev libcurl4-openssl-dev"
    # Debian 12 and Ubuntu 24.04 have llhttp only as C sources, in a package for Node.js.
    case $codename in
    bookworm | noble) packages="$packages node-llhttp" ;;
    *) packages="$packages libllhttp-dev" ;;
    esac
fi
if $gateway; then packages="$packages libmodbus-dev libcoap3-dev"; fi

# Debian has no control plane and no Helm. They come from conda-forge, into build/kubernetes.
install_kubernetes() {
    folder=$root/build/kubernetes
    if [ ! -x "$folder/bin/helm" ] && command -v micromamba >/dev/null; then
        micromamba create -q -y -p "$folder" -c conda-forge \
            kubernetes-server=1.34 kubernetes-client=1.34 kubernetes-helm=4 etcd coredns
    fi
}

# The OPC UA server that the gateway is tested against goes into build/node-opcua. None of the
# packages' scripts is executed.
install_node_opcua() {
    folder=$root/build/node-opcua version=2.193.0
    grep -qsF "\"version\": \"$version\"" "$folder/node_modules/node-opcua/package.json" ||
        npm install --ignore-scripts --no-audit --no-fund --loglevel error --save-exact \
            --prefix "$folder" "node-opcua@$version"
}

# Neither does Debian have asyncua, another such server. A Python that has it goes into build/asyncua.
install_asyncua() {
    folder=$root/build/asyncua
    if [ ! -x "$folder/bin/uaserver" ] && command -v micromamba >/dev/null; then
        micromamba create -q -y --no-pyc -p "$folder" -c conda-forge asyncua=2.1
    fi
}

# Debian 12 has no ntfy. It comes from conda-forge, into build/ntfy, where micromamba is available.
install_ntfy() {
    folder=$root/build/ntfy
    if [ ! -x "$folder/bin/ntfy" ] && command -v micromamba >/dev/null; then
        micromamba create -q -y -p "$folder" -c conda-forge ntfy
    fi
}

# The playbooks also run with the Ansible of Debian 13. It goes into build/ansible, where micromamba is available.
install_ansible() {
    folder=$root/build/ansible
    if [ ! -x "$folder/bin/ansible-playbook" ] && command -v micromamba >/dev/null; then
        micromamba create -q -y -p "$folder" -c conda-forge ansible=12 ansible-core=2.19 python=3.13
    fi
}

# Superset goes into build/superset. It does not start with the latest releases of three of its dependencies.
install_superset() {
    folder=$root/build/superset
    if [ ! -x "$folder/bin/superset" ] && command -v micromamba >/dev/null; then
        micromamba create -q -y --no-pyc -p "$folder" -c conda-forge superset=4.1.2 psycopg2 \
            'flask-limiter<3.13' 'marshmallow<4' 'setuptools<81'
    fi
}

# Debian 12 has no pyarrow either. A Python that has it goes into build/arrow.
install_arrow() {
    list=$root/tests/python/arrow_packages.txt folder=$root/build/arrow
    if ! cmp -s "$list" "$folder/installed.txt" && command -v micromamba >/dev/null; then
        rm -rf "$folder"
        micromamba create -q -y --no-pyc -p "$folder" -c conda-forge --file "$list"
        cp "$list" "$folder/installed.txt"
    fi
}

# Spark reads the export to Parquet. It goes into build/spark, with its Java.
install_spark() {
    folder=$root/build/spark
    if [ ! -x "$folder/bin/pyspark" ] && command -v micromamba >/dev/null; then
        micromamba create -q -y --no-pyc -p "$folder" -c conda-forge pyspark=4.1 openjdk=17
    fi
}

# The server's headers come in a package for one major version, which is the distribution's own.
# The unversioned packages would follow PostgreSQL's own repository to a newer one, so they come last.
case $codename in
bookworm) postgresql=postgresql-15 headers=postgresql-server-dev-15 ;;
noble) postgresql=postgresql-16 headers=postgresql-server-dev-16 ;;
trixie) postgresql=postgresql-17 headers=postgresql-server-dev-17 ;;
*) postgresql=postgresql headers=postgresql-server-dev-all ;;
esac

for purpose in "$@"; do
    case $purpose in
    build) more= ;;
    quickstart) more="curl mosquitto-clients" ;; # For the README's examples.
    style) more="clang-format flake8 git mypy python3-numpy shellcheck" ;; # mypy reads the types of NumPy.
    quick) more="libcriterion-dev lld python3-pytest python3-pytest-xdist openssl tzdata" ;;
    package) more="dpkg-dev file libpython3-dev" ;;
    wheel) more="python3-pip python3-setuptools python3-wheel" ;;
    extension) more=$headers ;;
    arm64) more="gcc-aarch64-linux-gnu g++-aarch64-linux-gnu libc6-dev-arm64-cross autoconf automake libtool make" ;;
    armhf) more="gcc-arm-linux-gnueabihf g++-arm-linux-gnueabihf libc6-dev-armhf-cross qemu-user
        autoconf automake libtool make curl openssl tzdata" ;;
    riscv64) more="gcc-riscv64-linux-gnu g++-riscv64-linux-gnu libc6-dev-riscv64-cross" ;;
    test) more="clang clang-format libcriterion-dev python3-pytest python3-pytest-xdist
        curl git iproute2 libcoap3-bin man-db lld nftables openssl tzdata
        $postgresql $headers python3-psycopg2
        libpython3-dev python3-numpy python3-pandas
        mosquitto mosquitto-clients nats-server python3-pymodbus python3-serial python3-serial-asyncio" ;;
    lint) more="ansible ansible-lint clang-tidy flake8 git libcriterion-dev libpython3-dev mypy shellcheck
        $headers" ;;
    inspect) more="lintian systemd" ;;
    trees) more="git mmdebstrap" ;;
    emulated-trees) more="git mmdebstrap qemu-user-static" ;;
    debian) more="containernetworking-plugins docker-compose git iptables mmdebstrap podman python3-yaml qemu-user runc" ;;
    clients) more="influxdb-client python3-influxdb python3-aioinflux collectd-core icinga2-bin" ;;
    drivers) more="default-jdk-headless libpostgresql-jdbc-java odbc-postgresql postgresql-client python3-psycopg
        python3-psycopg2 python3-pyodbc python3-sqlalchemy" ;;
    devices) more="default-jdk-headless libmbedtls-dev mosquitto-clients node-mqtt openssl
        python3-paho-mqtt" ;;
    targets) more="influxdb victoria-metrics" ;;
    webhooks) more="prometheus-alertmanager"
        install_ntfy ;;
    proxies) more="squid tinyproxy-bin" ;;
    agents) more="haproxy prometheus" ;;
    rust) more=$(command -v rustc >/dev/null || echo rustc) ;; # That of rustup will do.
    guest) more="busybox qemu-system-x86" ;;
    prometheus) more="prometheus prometheus-alertmanager prometheus-node-exporter python3-numpy" ;;
    python) more="git make libpython3-dev python3-influxdb python3-pandas python3-pip python3-pytest
        python3-setuptools python3-venv python3-wheel" ;;
    browser) more="chromium chromium-driver libnss3-tools python3-selenium fonts-dejavu-core" ;;
    embedded) more="gcc-arm-none-eabi qemu-system-arm" ;;
    fleet) more="ansible iproute2 mmdebstrap mosquitto-clients openssh-client prometheus python3-cryptography
        python3-pytest systemd-container" ;;
    new-ansible) more=
        install_ansible ;;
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
    *) echo "$purpose: unknown; known are build, quickstart, style, quick, package, wheel, extension, arm64, armhf, riscv64, test, lint, inspect, trees, emulated-trees, debian, clients, drivers, devices, python, rust, agents, proxies, guest, prometheus, webhooks, targets, browser, embedded, fleet, new-ansible, soak, arrow, spark, superset, node-opcua, asyncua, kubernetes" >&2
        exit 2 ;;
    esac
    packages="$packages $more"
done

# libraft: ownership rules change in the next release, and 0.15 loses acknowledged entries.
raft_version=0.22.1

# uPlot, which the web UI embeds, is an npm package; Debian and Ubuntu do not have it.
uplot_version=1.6.32
uplot_sha256=4b8a8191e425658e3ea8c8c1314b0fc679c861ee3a1af2b20c7b16ba50b5133d
uplot_folder=$deps/share/uplot

# Debian's npm brings 350 packages. It is installed only for what is shipped, and for the tests of charts.
case " $* " in
*" package "* | *" browser "*) needs_uplot=true ;;
*) needs_uplot=false ;;
esac

missing_of() {
    installed=$(dpkg-query -W -f '${db:Status-Status} ${Package}\n' | sed -n 's/^installed //p')
    printf '%s\n' "$@" | grep -vxF "$installed" || true
}

# The sanitizers' and libFuzzer's runtime has the version of the installed clang in its name.
clang_runtime() {
    case $packages in *" clang "*) ;; *) return ;; esac
    version=$(dpkg-query -W -f '${Depends}' clang 2>/dev/null | sed -n 's/^clang-\([0-9][0-9]*\).*/\1/p')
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

# The archive comes from the registry that npm is configured for, and must have the pinned checksum.
# Nothing in it is executed. Without it, the programs still build, and only the charts are missing.
install_uplot() (
    ! uplot_is_there || exit 0
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    cd "$work"
    if ! command -v npm >/dev/null; then
        reason="npm is not installed"
    elif ! npm pack --ignore-scripts --no-update-notifier --loglevel error --cache "$work/cache" \
        --fetch-retries 1 --fetch-retry-mintimeout 1000 --fetch-timeout 20000 "uplot@$uplot_version" >/dev/null; then
        reason="npm cannot download it"
    else
        echo "$uplot_sha256  uplot-$uplot_version.tgz" | sha256sum --check --quiet
        tar -xf "uplot-$uplot_version.tgz"
        install -D -m 644 -t "$uplot_folder" package/LICENSE package/dist/uPlot.min.css \
            package/dist/uPlot.iife.min.js
        exit 0
    fi
    if $needs_uplot; then
        echo "The chart library uPlot is needed, but $reason. See docs/internals/building.md." >&2
        exit 1
    fi
    echo "warning: the web UI will have no charts, since they need uPlot and $reason." \
        "To get them, install npm with access to its registry, and run this again." >&2
)

if ! command -v dpkg-query >/dev/null || ! command -v apt-get >/dev/null; then
    if $node; then
        echo "warning: this system has no apt, so no package is installed. CMake will name what is missing;" \
            "docs/internals/building.md lists the dependencies." >&2
    fi
    install_uplot
    exit 0
fi

if $needs_uplot && ! uplot_is_there && ! command -v npm >/dev/null; then packages="$packages npm"; fi
# shellcheck disable=SC2046,SC2086  # Lists of words.
if [ -z "$(missing_of $packages $(clang_runtime))" ] && raft_is_there && open62541_is_there; then
    install_uplot
    exit 0
fi

if [ -n "$log" ]; then
    echo "Installing missing dependencies; the output is in $log."
    mkdir -p "$(dirname "$log")"
    if ! "$0" "$@" >"$log" 2>&1; then
        tail -n 20 "$log" >&2
        echo "Installing the dependencies failed. The full output is in $log." >&2
        exit 1
    fi
    grep '^warning: the web UI' "$log" >&2 || true
    exit 0
fi

apt() {
    as_root=
    if [ "$(id -u)" != 0 ]; then
        as_root=sudo
        command -v sudo >/dev/null || { echo "run this as root: packages are missing" >&2; exit 1; }
    fi
    $as_root env DEBIAN_FRONTEND=noninteractive apt-get -q -y -o DPkg::Lock::Timeout=300 "$@"
}

is_updated=false
update_once() {
    $is_updated || apt update
    is_updated=true
}

# Needs root only if one of the packages is missing.
install_packages() {
    [ -n "$(missing_of "$@")" ] || return 0
    update_once
    # shellcheck disable=SC2046  # A list of words.
    apt install --no-install-recommends $(missing_of "$@")
}

# has_candidate PACKAGE PATTERN: whether the distribution has a version that matches.
has_candidate() {
    [ -n "$(apt-get indextargets)" ] || update_once
    LC_ALL=C apt-cache policy "$1" | grep -qE "Candidate: $2"
}

# Builds a static library with one of the scripts build_NAME.sh. Its pkg-config file is made
# relative, so that the checkout can move.
build_library() {
    "$root/tests/support/build_$1.sh" "$deps"
    # shellcheck disable=SC2016  # A variable of pkg-config.
    sed -i 's|/usr/local|${pcfiledir}/../..|' "$deps/lib/pkgconfig/$1.pc"
}

install_raft() {
    if has_candidate libraft-dev "$raft_version-"; then
        install_packages libraft-dev
    else
        install_packages autoconf automake libtool make
        build_library raft
    fi
}

install_open62541() {
    if has_candidate libopen62541-1.4-dev '1\.4\.(1[1-9]|[2-9][0-9])'; then
        install_packages libopen62541-1.4-dev
    else
        build_library open62541
    fi
}

# shellcheck disable=SC2086  # A list of words.
install_packages $packages
# shellcheck disable=SC2046  # It may print nothing.
install_packages $(clang_runtime)
install_uplot
if ! open62541_is_there; then install_open62541; fi
if ! raft_is_there; then install_raft; fi
raft_is_there || {
    echo "libraft is $(pkg-config --modversion raft), but must be $raft_version" >&2
    exit 1
}
