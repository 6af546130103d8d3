"""The earlier releases of tests/releases.txt, and their programs, which tests/support/old_release.sh builds.

Building a release is expensive, so every change is tested only with FIRST and PREVIOUS. A test that names a version
also passes it to needs() or param(), which add the marker `older_release` if it is neither of the two.
"""
import pathlib
import re
from typing import Any

from .programs import ROOT, cannot_run

ROWS = [row for line in (ROOT / "tests/releases.txt").read_text().splitlines() if (row := line.split("#")[0].split())]
LEVELS = {version: int(level) for version, _, level in ROWS}  # The feature level of each release, oldest first.
COMMITS = {version: commit for version, commit, _ in ROWS}
LEVEL = int(re.findall(r" LEVEL = (\d+)", (ROOT / "client/common/protocol/level.h").read_text())[0])
FIRST = ROWS[0][0]
# An upgrade within a feature level migrates nothing, so it would prove little.
PREVIOUS = [version for version, level in LEVELS.items() if level < LEVEL][-1]


def build_folder(version: str) -> pathlib.Path:
    assert version in LEVELS, f"{version} is not in tests/releases.txt"
    return (ROOT / f"build/old-{version}").resolve()


def is_built(version: str) -> bool:
    stamp = build_folder(version) / "commit"
    return stamp.exists() and stamp.read_text().strip() == COMMITS[version]


def programs(version: str) -> pathlib.Path:
    """The folder of a release's programs. Without them, the calling test cannot run."""
    if not is_built(version):
        cannot_run(f"release {version} is not built: run tests/support/old_release.sh {version}")
    return build_folder(version) / "bin"


def needs(*versions: str) -> Any:
    """The mark for a test that runs these releases."""
    import pytest  # Scripts use this module too.
    assert set(versions) <= set(LEVELS), f"one of {versions} is not in tests/releases.txt"
    if set(versions) <= {FIRST, PREVIOUS}:
        return pytest.mark.skipif(False, reason="")  # This mark has no effect.
    return pytest.mark.older_release


def param(version: str, *values: Any) -> Any:
    """A case for pytest.mark.parametrize() whose first value is a release that the test runs."""
    import pytest
    return pytest.param(version, *values, marks=needs(version))
