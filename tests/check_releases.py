#!/usr/bin/env python3
"""Check that tests/releases.txt lists every earlier release.

The upgrade tests take the previous release from that list. If the version is raised and the list is not extended,
they still pass, although nothing tests the upgrade that most users make.

A heading of CHANGELOG.md may cover several releases. The changelog of the packages has each one but the first.

    check_releases.py ROOT BUILD       prints one line a fault; exits 1 if there was any
    check_releases.py --self-test      shows that each kind of fault is found
"""
import pathlib
import re
import shutil
import subprocess
import sys

from support import checks

LIST, CHANGELOG, PROJECT = "tests/releases.txt", "CHANGELOG.md", "CMakeLists.txt"
PACKAGES = "node/package/debian/changelog"
LINE = re.compile(r"(\d+\.\d+\.\d+) +([0-9a-f]{40})")


def version_of(project: str) -> str:
    found = re.search(r"project\(millrace VERSION ([\d.]+)", project)
    return found[1] if found else "no version"


def numbers(version: str) -> list[int]:
    return [int(part) for part in version.split(".")]


def git(root: pathlib.Path, *arguments: str, data: str = "") -> str:
    """The output is empty in a source archive, and for a commit that a shallow clone does not have."""
    if not shutil.which("git"):
        return ""
    return subprocess.run(["git", "--git-dir", str(root / ".git"), *arguments], input=data, capture_output=True,
                          text=True, check=False).stdout.strip()


def check(root: pathlib.Path, _build: pathlib.Path) -> tuple[int, list[str]]:
    if not (root / LIST).exists():
        return 0, []
    current = version_of((root / PROJECT).read_text())
    released = re.findall(r"^## (\d+\.\d+\.\d+)", (root / CHANGELOG).read_text(), re.M)
    released += re.findall(r"^millrace \((\d+\.\d+\.\d+)\)", (root / PACKAGES).read_text(), re.M)
    earlier = [version for version in dict.fromkeys(released) if version != current]
    listed: list[str] = []
    faults = []
    for number, line in enumerate((root / LIST).read_text().splitlines(), 1):
        where, text = f"{LIST}:{number}:", line.split("#")[0].rstrip()
        if not text:
            continue
        if not (found := LINE.fullmatch(text)):
            faults.append(f"{where} expected VERSION COMMIT, with the commit's full hash")
            continue
        version, commit = found.groups()
        if numbers(version) >= numbers(current):
            faults.append(f"{where} {version} is not an earlier release than the current one, {current}")
        if listed and numbers(version) <= numbers(listed[-1]):
            faults.append(f"{where} the version is out of order; list the oldest release first")
        project = git(root, "show", f"{commit}:{PROJECT}")
        if project and version_of(project) != version:
            faults.append(f"{where} commit {commit[:8]} has {version_of(project)} instead of {version}")
        listed.append(version)
    faults += [f"{LIST}:1: release {version} is missing; add its last commit"
               for version in earlier if version not in listed]
    return 3, faults


def plant_history(root: pathlib.Path) -> pathlib.Path:
    """Replace KNOWN in the list by a tree of 0.9.0, which git reads like a commit, and ABSENT by an unknown hash."""
    git(root, "init")
    blob = git(root, "hash-object", "-w", "--stdin", data="project(millrace VERSION 0.9.0)")
    tree = git(root, "mktree", data=f"100644 blob {blob}\t{PROJECT}\n")
    (root / LIST).write_text((root / LIST).read_text().replace("KNOWN", tree).replace("ABSENT", "1" * 40))
    return root


def self_test() -> int:
    if not shutil.which("git"):
        print("the self-test needs git")
        return 77
    first, previous = "0.9.0 KNOWN\n", "0.10.0 ABSENT # A comment.\n"
    good = {PROJECT: "project(millrace VERSION 0.10.1 LANGUAGES C)\n", LIST: "# A comment.\n\n" + first + previous,
            CHANGELOG: "## 0.9.0 to 0.10.1 (2026-01-03)\n",
            PACKAGES: "millrace (0.10.1) stable; urgency=medium\nmillrace (0.10.0) stable; urgency=medium\n"}
    return int(checks.self_test(check, good, [
        ("no previous release", {LIST: first}, "release 0.10.0 is missing"),
        ("no first release", {LIST: previous}, "release 0.9.0 is missing"),
        ("a raised version", {PROJECT: "project(millrace VERSION 0.10.2)"}, "release 0.10.1 is missing"),
        ("the current version", {LIST: first + previous + "0.10.1 ABSENT\n"}, ":3: 0.10.1 is not an earlier"),
        ("another commit", {LIST: first + "0.10.0 KNOWN\n"}, "has 0.9.0 instead of 0.10.0"),
        ("the newest first", {LIST: "0.10.0 ABSENT\n" + first}, "out of order"),
        ("a short hash", {LIST: first + "0.10.0 12345678\n"}, "full hash"),
    ], plant_history))


if __name__ == "__main__":
    sys.exit(checks.main(check, self_test))
