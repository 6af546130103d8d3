"""Add up gcov's counts of a build: python3 -m gate.coverage BUILD

Prints the coverage of each top-level folder, and lists the functions that never ran in BUILD/never-run.txt. Code that
is compiled several times, such as an inline function, counts once. A process that is killed writes no counts, so the
figures are lower bounds.
"""
import collections
import json
import os
import pathlib
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

from harness import ROOT
from support.checks import PRODUCT

KINDS = ("functions", "lines", "branches")
Place = tuple[str, int, str | int]  # A file, a line, and the name of a function or the number of a branch.


def gcov_files(build: pathlib.Path) -> Iterator[dict[str, Any]]:
    """An object that never ran has notes but no counts, so the search is for notes."""
    for notes in sorted(build.rglob("*.gcno")):
        output = subprocess.run(["gcov", "--json-format", "--stdout", "--branch-probabilities", notes],
                                capture_output=True, check=True).stdout
        yield from json.loads(output)["files"]


def measure(root: pathlib.Path, build: pathlib.Path) -> dict[str, dict[Place, bool]]:
    """For each kind, whether each place in the product ran."""
    ran: dict[str, dict[Place, bool]] = {kind: collections.defaultdict(bool) for kind in KINDS}
    for file in gcov_files(build):
        name = os.path.relpath(build / file["file"], root)
        if name.split("/")[0] not in PRODUCT or not (root / name).exists():
            continue
        for function in file["functions"]:
            ran["functions"][name, function["start_line"], function["name"]] |= function["execution_count"] > 0
        for line in file["lines"]:
            ran["lines"][name, line["line_number"], 0] |= line["count"] > 0
            for number, branch in enumerate(line["branches"]):
                ran["branches"][name, line["line_number"], number] |= branch["count"] > 0
    return ran


def share(places: dict[Place, bool], folder: str) -> str:
    results = [has_run for place, has_run in places.items() if place[0].startswith(folder)]
    return f"{sum(results) / max(len(results), 1):.1%} of {len(results):,}"


def main(root: pathlib.Path, build: pathlib.Path) -> int:
    ran = measure(root, build)
    if not any(ran["functions"].values()):
        print(f"{build} has no counts; run ./check.sh coverage", file=sys.stderr)
        return 1
    print(f"{'folder':12}", *(f"{kind:>18}" for kind in KINDS))
    for folder in (*PRODUCT, ""):
        print(f"{folder or 'all':12}", *(f"{share(ran[kind], folder):>18}" for kind in KINDS))
    never = sorted(place for place, has_run in ran["functions"].items() if not has_run)
    (build / "never-run.txt").write_text("".join(f"{name}:{line}: {function}\n" for name, line, function in never))
    print(f"{len(never)} functions never ran; {build}/never-run.txt lists them.")
    return 0


if __name__ == "__main__":
    sys.exit(main(ROOT, pathlib.Path(sys.argv[1])))
