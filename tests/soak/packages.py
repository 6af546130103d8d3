"""The packages of the soak test: today's, those of the previous release, and the Debian packages that they need."""
import pathlib
import shutil

from harness.releases import PREVIOUS, is_built
from releases import PACKAGES, ROOT, TODAY, bundle, make_previous, repack
from lab import run

FOLDER = ROOT / "build/soak/packages"
OF_NODES = ("millrace", "millrace-gateway")
EXTENSION = "postgresql-*-millrace"


def find(name: str, version: str, folder: pathlib.Path = FOLDER) -> pathlib.Path:
    pattern = f"{name}_{version}_{run('dpkg', '--print-architecture').strip()}.deb"
    found = sorted(folder.glob(pattern))
    assert found, f"{folder} has no {pattern}"
    return found[0]


def main() -> None:
    assert is_built(PREVIOUS), f"release {PREVIOUS} is not built: run tests/support/old_release.sh {PREVIOUS}"
    FOLDER.mkdir(parents=True)
    for name in (*OF_NODES, EXTENSION):
        shutil.copy(find(name, TODAY, PACKAGES), FOLDER)
    for name in OF_NODES:
        repack(find(name, TODAY), PREVIOUS, make_previous)
    bundle(FOLDER, "sql=true")


if __name__ == "__main__":
    main()
