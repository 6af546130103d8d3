"""`millrace sql` from the packages, in fresh trees of Debian 12 and 13, as root and as a user."""
import pathlib
import shutil
from collections.abc import Iterator

import pytest

from harness import output_of
from test_debian import START, WRITE, inside, package

POSTGRESQL = {"bookworm": 15, "trixie": 17}


@pytest.fixture(name="tree", scope="module", params=POSTGRESQL)
def bootstrap(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[pathlib.Path]:
    """Before the extension is installed, the command has to name its package."""
    folder = tmp_path_factory.mktemp(request.param)
    extension = f"postgresql-{POSTGRESQL[request.param]}-millrace"
    (folder / "packages").mkdir()
    for name in ("millrace", extension):
        shutil.copy(package(name, output_of("dpkg", "--print-architecture").strip()), folder / "packages")
    server = output_of("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").split()[0]
    install = "apt-get -y --no-install-recommends install"
    output_of("mmdebstrap", "--variant=apt", "--dpkgopt=force-unsafe-io",
              f"--customize-hook=copy-in {folder}/packages /",
              f"""--customize-hook=chroot "$1" sh -ec '{install} /packages/millrace_*.deb curl
                  millrace sql 2>&1 | grep "install python3 and postgresql-NN-millrace"
                  {install} python3
                  millrace sql 2>&1 | grep "apt install ./{extension}_"
                  {install} /packages/{extension}_*.deb
                  useradd --create-home analyst'""",
              request.param, folder / "tree", f"deb {server} {request.param} main")
    yield folder / "tree"
    shutil.rmtree(folder)


@pytest.mark.parametrize("prefix, state", [
    ("env MILLRACE_NODE=/var/lib/millrace/admin.sock", "/var/lib/millrace-sql"),
    ("runuser -u analyst --", "/home/analyst/.local/state/millrace/sql")], ids=["root", "user"])
def test_one_command_prints_a_result(tree: pathlib.Path, prefix: str, state: str) -> None:
    first, first_ms, again, again_ms = inside(tree, START + WRITE + f"""
        timed() {{
            began=$(date +%s%3N)
            {prefix} millrace sql "$@" -- -Atq
            echo $(($(date +%s%3N) - began))
        }}
        timed -c 'CREATE TABLE kept AS SELECT pressure FROM pump' -c 'TABLE kept'
        timed -c 'SELECT avg(pump.pressure + kept.pressure) FROM pump, kept'
        test -e {state}/data/PG_VERSION
    """).split()
    assert (first, again) == ("4.25", "8.5")
    print(f"the first run took {first_ms} ms, and the next {again_ms} ms")
