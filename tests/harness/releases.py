"""The earlier releases of tests/releases.txt, and their programs, which tests/support/old_release.sh builds.

Tests run only the programs of PREVIOUS, the latest release. Stored sites stand in for the others.
"""
import pathlib

from .programs import ROOT, cannot_run

ROWS = [row for line in (ROOT / "tests/releases.txt").read_text().splitlines() if (row := line.split("#")[0].split())]
COMMITS = {version: commit for version, commit in ROWS}
PREVIOUS = ROWS[-1][0]


def build_folder(version: str) -> pathlib.Path:
    assert version in COMMITS, f"{version} is not in tests/releases.txt"
    return (ROOT / f"build/old-{version}").resolve()


def is_built(version: str) -> bool:
    stamp = build_folder(version) / "commit"
    return stamp.exists() and stamp.read_text().strip() == COMMITS[version]


def programs(version: str) -> pathlib.Path:
    """The folder of a release's programs. Without them, the calling test cannot run."""
    if not is_built(version):
        cannot_run(f"release {version} is not built: run tests/support/old_release.sh {version}")
    return build_folder(version) / "bin"
