"""The steps of `./check.sh changed`: those of the gate that the changed files can affect.

The change is what differs from the commit $SINCE. By default that is the uncommitted work, or else the last commit.
"""
import os
import re
import shlex
import subprocess

from harness import ROOT

from . import affected
from .runner import Step
from .stages import (FOR_GATE, GROUPS, IN_GATE, LINT, PREVIOUS_RELEASE, QUICK_FILES, QUICK_IN_GATE, STYLE_OF_BUILD,
                     STYLE_OF_SOURCES, clusters, unit)
from .steps import CORES

C = r"\.(c|cc|h)$"
# The other style checks take a few seconds, and always run.
NEEDED_FOR = {"style-format": rf"{C}|^\.clang-format$", "lint-clang-tidy": rf"{C}|^\.clang-tidy$",
              "lint-flake8": r"\.py$|^\.flake8$", "lint-mypy": r"\.py$", "lint-ansible-lint": r"^ansible/.*(?<!\.md)$",
              "lint-shellcheck": r"\.(sh|bash)$|/[^./]+$"}
# The unit tests and the simulator use neither the web UI nor any script.
COMPILED = rf"{C}|CMake|\.cmake$|^tests/golden/"
IN_QUICK_CLUSTERS = rf"{COMPILED}|^tests/(harness/|conftest\.py)"
LINKS = Step("style-links", "/usr/bin/python3 docs/reference.py --links", purposes="style")
FILES_SHOWN = 10


def git(*arguments: str) -> list[str]:
    result = subprocess.run(["git", "-c", "core.quotePath=off", *arguments], capture_output=True, text=True)
    if result.returncode != 0:
        raise SystemExit(f"cannot tell what has changed: {result.stderr.strip()}\n"
                         "This needs a git clone, and in SINCE a commit or nothing. Otherwise, run ./check.sh.")
    return result.stdout.splitlines()


def changed_files() -> tuple[str, list[str]]:
    """The commit to compare with, and the files. Both names of a renamed file count."""
    since = os.environ.get("SINCE") or ("HEAD" if git("status", "--porcelain") else "HEAD~1")
    return since, sorted({*git("diff", "--name-only", "--no-renames", since, "--"),
                          *git("ls-files", "--others", "--exclude-standard")})


def is_generated(path: str) -> bool:
    page = ROOT / path
    return path.endswith(".md") and page.exists() and "\n<!-- reference: " in page.read_text()


def cluster_step(name: str, tests: set[str], marks: str) -> list[Step]:
    if not tests:
        return []
    files = {test.split("::")[0] for test in tests}
    selection = [test for test in tests if "::" not in test or test.split("::")[0] not in tests]  # Each test once.
    is_plain = all(file.startswith("tests/integration/") for file in files)
    has_upgrades = any(re.search(r"\breleases\b", affected.test_files()[file]) for file in files)
    return [clusters(name, "checked", shlex.join(sorted(selection)), marks, jobs=min(len(files), 3 * CORES + 2),
                     purposes="test" if is_plain else FOR_GATE, wants=(PREVIOUS_RELEASE,) if has_upgrades else ())]


def steps_for(paths: list[str]) -> list[Step]:
    def has(pattern: str) -> bool:
        return any(re.search(pattern, path) for path in paths)

    steps = [step for step in STYLE_OF_SOURCES + LINT if has(NEEDED_FOR.get(step.name, ""))]
    edited = {path for path in paths if path in affected.test_files()}
    tests = {test for path in paths for test in affected.tests_of(path)}
    tests |= set(QUICK_FILES) if has(IN_QUICK_CLUSTERS) else set()
    steps += cluster_step("changed-clusters", tests - edited, IN_GATE)
    steps += cluster_step("edited-clusters", edited, "")  # Also their tests that only a sweep runs.
    if has(COMPILED):
        steps += [QUICK_IN_GATE[1], unit("checked"), GROUPS]
    if has(rf"{COMPILED}|^docs/reference\.py|^tests/check_") or any(map(is_generated, paths)):
        steps.append(STYLE_OF_BUILD)
    else:
        steps.append(LINKS)
    return steps


def steps() -> list[Step]:
    since, paths = changed_files()
    os.environ["SINCE"] = since  # For tests/lint.sh.
    further = [f"and {len(paths) - FILES_SHOWN} more"] if len(paths) > FILES_SHOWN else []
    print(f"Checking what differs from {since} (SINCE=COMMIT chooses another):", *paths[:FILES_SHOWN] or ["nothing"],
          *further, sep="\n    ")
    if stages := sorted({affected.row_of(affected.STAGES, path) for path in paths if not path.endswith(".md")} - {""}):
        print("This does not check all that they affect. Also run: ./check.sh", *stages)
    return steps_for(paths)
