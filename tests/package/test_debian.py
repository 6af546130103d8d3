"""The packages of build/packages/ in fresh trees of Debian 12 and 13, and those for arm64 in an emulator.

`./check.sh debian` builds them and runs this, as root. The trees do not boot: tests/fleet has hosts with systemd.
"""
import pathlib
import re
import shutil
from collections.abc import Iterator

import pytest

from harness import ROOT, output_of
from harness.upgrade_in_place import EARLIER, PRINT_VERSION, VERSION, make_earlier

NAMES = ("millrace", "millrace-gateway", "millrace-loadgen", "libmillrace0", "libmillrace-dev", "python3-millrace")
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin", "DEBIAN_FRONTEND": "noninteractive"}

# In the place of the unit.
START = """
    setpriv --reuid millrace --regid millrace --clear-groups millraced --config /etc/millrace/millraced.yaml >&2 &
    https() { curl --silent --show-error --fail --cacert /etc/millrace/tls/ca.crt "$@"; }
    https --retry 60 --retry-delay 1 --retry-all-errors https://localhost:7401/ready >&2
"""
WRITE = "echo 'pump,id=7 pressure=4.25 1700000000' | millrace write --precision s >&2\n"
QUERY = "millrace query --table pump --format csv\n"
INSTALL = "dpkg --install /packages/millrace_*.deb >&2\n"


def package(name: str, architecture: str) -> pathlib.Path:
    return ROOT / f"build/packages/{name}_{VERSION}_{architecture}.deb"


def apart(script: str, *arguments: str | pathlib.Path) -> str:
    """Runs a script with a network of its own. Its processes and mounts end with it."""
    return output_of("env", "-i", *(f"{name}={value}" for name, value in ENVIRONMENT.items()),
                     "unshare", "--net", "--pid", "--mount-proc", "--kill-child",
                     "sh", "-ec", f"ip link set lo up\n{script}", "sh", *arguments)


def inside(tree: pathlib.Path, script: str) -> str:
    return apart('mount -t proc proc "$1/proc"; mount --rbind /dev "$1/dev"; chroot "$1" sh -ec "$2"', tree, script)


@pytest.fixture(name="debian", scope="module", params=["bookworm", "trixie"])
def bootstrap(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[pathlib.Path]:
    """The daemon comes first and alone, so that nothing else brings what it forgets to depend on."""
    folder = tmp_path_factory.mktemp(request.param)
    (folder / "packages").mkdir()
    for name in NAMES:
        shutil.copy(package(name, output_of("dpkg", "--print-architecture").strip()), folder / "packages")
    server = output_of("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").split()[0]
    install = "apt-get -y --no-install-recommends install"
    output_of("mmdebstrap", "--variant=apt", "--dpkgopt=force-unsafe-io",
              f"--customize-hook=copy-in {folder}/packages /",
              f"""--customize-hook=chroot "$1" sh -ec '{install} /packages/millrace_*.deb
                  millraced --config /etc/millrace/millraced.yaml --check --set alertmanager.urls=http://127.0.0.1:9093
                  {install} /packages/*.deb curl gcc libc6-dev pkgconf'""",
              request.param, folder / "tree", f"deb {server} {request.param} main")
    yield folder / "tree"
    shutil.rmtree(folder)


@pytest.fixture(name="tree")
def first_install(debian: pathlib.Path) -> pathlib.Path:
    inside(debian, "dpkg --purge millrace; rm -rf /var/lib/millrace /etc/millrace\n" + INSTALL)
    return debian


def test_node_takes_and_answers_rows(tree: pathlib.Path) -> None:
    rows = inside(tree, START + WRITE + """
        https 'https://127.0.0.1:7401/write?precision=s' --data-binary 'pump,id=8 pressure=3.75 1700000000'
        millrace-loadgen --duration 1 --verify >&2
    """ + QUERY)
    assert "4.25" in rows and "3.75" in rows


def test_gateway_accepts_its_configuration_and_cannot_read_the_key_of_the_node(tree: pathlib.Path) -> None:
    inside(tree, """
        dpkg --install --force-confmiss /packages/millrace-gateway_*.deb >&2
        setpriv --reuid millrace-gateway --regid millrace-gateway --init-groups sh -ec '
            millrace-gateway --check
            test ! -r /etc/millrace/tls/node.key'
    """)


def test_node_demands_tls_and_hides_its_key(tree: pathlib.Path) -> None:
    inside(tree, START + "! curl --fail http://127.0.0.1:7401/ready")
    assert inside(tree, "cd /etc/millrace/tls; stat -c '%n %U:%G %a' *").splitlines() == [
        "ca.crt root:root 644", "node.crt root:root 644", "node.key root:millrace 640"]


@pytest.mark.parametrize("flags", ["$(pkgconf --cflags --libs millrace)",
                                   "-l:libmillrace.a $(pkgconf --static --libs millrace)"], ids=["shared", "static"])
def test_program_builds_with_the_library(tree: pathlib.Path, flags: str) -> None:
    shutil.copy(ROOT / "docs/example.c", tree)
    assert "pressure 4.495" in inside(tree, f"gcc -o example example.c {flags}\n{START}./example")


def test_python_package_writes_and_queries_and_leaves_nothing_behind(tree: pathlib.Path) -> None:
    assert inside(tree, START + """
        python3 -c 'if True:
            import millrace
            with millrace.connect() as db:
                db.write_lines("pump,id=7 pressure=4.25 1")
                print(*db.query("SELECT * FROM pump"))'
        dpkg --purge python3-millrace >&2
        test ! -e /usr/lib/python3/dist-packages/millrace
        dpkg --install /packages/python3-millrace_*.deb >&2
    """) == "(1, '7', 4.25)\n"


def test_manual_leads_to_a_secured_site_of_three(tree: pathlib.Path) -> None:
    """The blocks of docs/operate/own-ca.md. The nodes share a tree, so their folders are numbered."""
    ca, request, sign, place, _, settings, ready, admin, use, *_ = re.findall(
        r"^```(?:sh|sh run|yaml)\n(.*?)^```",
        (ROOT / "docs/operate/own-ca.md").read_text().replace("10.0.0.", "127.0.0."),
        re.MULTILINE | re.DOTALL)
    settings = settings.replace("id: 1, data_dir: /var/lib/millrace", "id: $N, data_dir: /var/lib/millrace/$N")
    said = inside(tree, f"""
        sudo() {{ "$@"; }}
        {ca} for N in 1 2 3; do {request} done; {sign}
        for N in 1 2 3; do
            mkdir /etc/millrace/tls$N
            {place} echo "{settings}" >node$N.yaml
            millraced --config node$N.yaml --set listen.host=127.0.0.$N --set listen.admin_host=127.0.0.$N \\
                --set listen.admin_socket=/run/admin$N.sock >&2 &
        done
        for N in 1 2 3; do
            {ready.strip().replace(".1:", ".$N:")} --silent --fail --retry 60 --retry-delay 1 --retry-all-errors
        done
        {{ {admin.replace("millrace/admin", "admin1")} }} >said
        TOKEN=$(tail -n 1 said)
        sleep 1 # Until the token counts on all nodes.
        {use} ! millrace query --table room --token ''
    """.replace("/tls/", "/tls$N/"))
    assert "21.5" in said


def test_upgrade_neither_changes_nor_makes_certificates(tree: pathlib.Path) -> None:
    show = "cat /etc/millrace/tls/*"
    assert inside(tree, show) == inside(tree, INSTALL + show)
    inside(tree, "rm -r /etc/millrace/tls\n" + INSTALL)
    assert not (tree / "etc/millrace/tls").exists()


def test_upgrade_reaches_the_programs_that_use_the_library(tree: pathlib.Path) -> None:
    """tests/fleet upgrades running nodes and gateways."""
    names = "libmillrace0", "libmillrace-dev", "python3-millrace"
    for name in names:
        unpacked = tree / "earlier" / name
        unpacked.mkdir(parents=True)
        output_of("dpkg-deb", "--raw-extract", *tree.glob(f"packages/{name}_*.deb"), unpacked)
        make_earlier(unpacked)
        control = unpacked / "DEBIAN/control"
        control.write_text(control.read_text().replace(VERSION, EARLIER))
        output_of("dpkg-deb", "-Znone", "--build", unpacked, unpacked.parent)
    (tree / "version.c").write_text(PRINT_VERSION)
    show = "./version; python3 -c 'import millrace; print(millrace.__version__)'"
    inside(tree, "dpkg --install /earlier/*.deb; gcc -o version version.c $(pkgconf --cflags --libs millrace)")
    assert inside(tree, show).split() == [EARLIER] * 2
    packages = " ".join(f"/packages/{name}_*.deb" for name in names)
    assert inside(tree, f"apt-get -y install {packages} >&2; {show}").split() == [VERSION] * 2


def test_first_install_keeps_a_key_that_is_there(tree: pathlib.Path) -> None:
    assert inside(tree, f"""dpkg --purge millrace >&2
        mkdir -p /etc/millrace/tls; echo mine >/etc/millrace/tls/node.key
        {INSTALL} cat /etc/millrace/tls/*""") == "mine\n"


def test_first_install_leaves_a_node_without_tls_its_clients(tree: pathlib.Path) -> None:
    assert "4.25" in inside(tree, """dpkg --purge millrace >&2
        mkdir -p /etc/millrace
        printf '%s\\n' 'node: {id: 1, data_dir: /var/lib/millrace}' \\
            'cluster: {id: old, nodes: [{id: 1, host: 127.0.0.1}]}' >/etc/millrace/millraced.yaml
        dpkg --force-confold --install /packages/millrace_*.deb >&2
        millraced --config /etc/millrace/millraced.yaml >&2 &
        millrace node wait --socket /var/lib/millrace/admin.sock >&2
    """ + WRITE + QUERY)


def test_purge_keeps_the_data_unless_told_otherwise(tree: pathlib.Path) -> None:
    inside(tree, START + WRITE)
    inside(tree, "apt-get -y purge millrace")
    assert not (tree / "etc/millrace").exists()
    assert "4.25" in inside(tree, INSTALL + START + QUERY)
    inside(tree, "echo millrace millrace/purge-data boolean true | debconf-set-selections; apt-get -y purge millrace")
    assert not (tree / "var/lib/millrace").exists()


@pytest.mark.skipif(output_of("dpkg", "--print-architecture").strip() != "amd64", reason="nothing is cross-built here")
class TestArm64:
    @pytest.mark.parametrize("name", NAMES)
    def test_package_needs_what_that_for_amd64_needs(self, name: str) -> None:
        arm64, amd64 = (re.sub(r" \(.*?\)", "", output_of("dpkg-deb", "--field", package(name, machine), "Depends"))
                        for machine in ("arm64", "amd64"))
        assert arm64 == amd64

    def test_node_takes_and_answers_rows(self, tmp_path: pathlib.Path) -> None:
        for name in NAMES:
            output_of("dpkg-deb", "--extract", package(name, "arm64"), tmp_path)
        assert "4.25" in apart("""
            cd "$1"
            export QEMU_LD_PREFIX="$2/build/sysroot-arm64" MILLRACE_CONFIG= MILLRACE_TLS_CA=ca.crt
            "$2/tests/support/certs.sh" . ca ca
            "$2/tests/support/certs.sh" . leaf node ca spiffe://localhost/site/alone/node/1
            sed "s|/etc/millrace/tls|$1|; s|/var/lib/millrace|$1/data|" etc/millrace/millraced.yaml >node.yaml
            qemu-aarch64 usr/bin/millraced --config node.yaml >&2 &
            curl --insecure --silent --fail --retry 60 --retry-delay 1 --retry-all-errors https://127.0.0.1:7401/ready
            qemu-aarch64 usr/bin/millrace-loadgen --duration 1 --verify >&2
            millrace() { qemu-aarch64 usr/bin/millrace "$@"; }
        """ + WRITE + QUERY, tmp_path, ROOT)
