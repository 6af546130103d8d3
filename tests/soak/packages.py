"""The packages of the soak test: today's, those of the older release, and the Debian packages that they need."""
import pathlib
import shutil

from harness.releases import is_built
from releases import OLDER, PACKAGES, ROOT, TODAY, bundle, make_older, repack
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
    assert is_built(OLDER), f"release {OLDER} is not built: run tests/support/old_release.sh {OLDER}"
    FOLDER.mkdir(parents=True)
    for name in (*OF_NODES, EXTENSION):
        shutil.copy(find(name, TODAY, PACKAGES), FOLDER)
    for name in OF_NODES:
        repack(find(name, TODAY), OLDER, make_older)
    bundle(FOLDER, "sql=true")


if __name__ == "__main__":
    main()
