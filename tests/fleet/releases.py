#!/usr/bin/python3
"""releases.py FOLDER [--short]: the packages that were just built, other releases made of them, and Debian's bundle.

    PREVIOUS   the programs and units of the previous release; only where they are built, and not with --short
    NEXT       today's daemon and gateway under another number
    BROKEN     a daemon that does not start
"""
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
from typing import Callable

from lab import run  # It also makes the harness importable when this file runs as a script.
from harness.releases import PREVIOUS, build_folder, is_built

ROOT = pathlib.Path(__file__).resolve().parents[2]
PACKAGES = ROOT / os.environ.get("MILLRACE_PACKAGES", "build/packages")
DAEMON = "usr/bin/millraced"

TODAY = re.findall(r"project\(millrace VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[0]
NEXT, BROKEN = (digit + TODAY[1:] for digit in "89")  # As long as today's, whose place NEXT takes in the program.


def edit(path: pathlib.Path, pattern: str, replacement: str) -> None:
    path.write_text(re.sub(pattern, replacement, path.read_text(), flags=re.M))


def make_previous(tree: pathlib.Path) -> None:
    """Each program and unit of the package is that of the previous release, and units that it lacked are gone."""
    built = build_folder(PREVIOUS)
    for program in (tree / "usr/bin").iterdir():
        if (built / "bin" / program.name).exists():
            run("strip", "-o", program, built / "bin" / program.name)
    for unit in (tree / "usr/lib/systemd/system").iterdir():
        if source := next((built / "source/node/package").rglob(f"{unit.name}*"), None):
            text = source.read_text().replace("@CMAKE_INSTALL_PREFIX@", "/usr")
            unit.write_text(text.replace("@config@", "/etc/millrace"))
        else:
            unit.unlink()
    edit(tree / "DEBIAN/control", re.escape(f"(= {TODAY})"), f"(= {PREVIOUS})")


def renumber(tree: pathlib.Path, version: str) -> None:
    """The daemon reports another version, which must not be longer than today's."""
    today = f"{TODAY}\0".encode()
    (tree / DAEMON).write_bytes((tree / DAEMON).read_bytes().replace(today, version.encode().ljust(len(today), b"\0")))


def make_broken(tree: pathlib.Path) -> None:
    (tree / DAEMON).write_text("#!/bin/sh\necho 'this release does not start' >&2\nexit 1\n")


def repack(package: pathlib.Path, version: str, change: Callable[[pathlib.Path], None]) -> None:
    with tempfile.TemporaryDirectory() as folder:
        tree = pathlib.Path(folder, "tree")
        run("dpkg-deb", "--raw-extract", package, tree)
        change(tree)
        edit(tree / "DEBIAN/control", "^Version: .*", f"Version: {version}")
        (tree / "DEBIAN/md5sums").unlink()  # dpkg makes it when it installs.
        run("dpkg-deb", "--root-owner-group", "-Zgzip", "-z1", "--build", tree, package.parent)


def bundle(folder: pathlib.Path, variables: str = "") -> None:
    """Adds an archive of the Debian packages that those in the folder depend on."""
    release = run("sh", "-c", ". /etc/os-release; echo $VERSION_CODENAME").strip()
    arch = run("dpkg", "--print-architecture").strip()
    subprocess.run(["ansible-playbook", "-i", "localhost,", "playbooks/bundle.yml", "-e",
                    f"release={release} arch={arch} millrace_packages='{folder}' {variables}"],
                   cwd=ROOT / "ansible", stdin=subprocess.DEVNULL, check=True)


def main() -> None:
    folder = pathlib.Path(sys.argv[1]).resolve()
    folder.mkdir(parents=True)
    arch = run("dpkg", "--print-architecture").strip()
    for name in ("millrace", "millrace-gateway", "millrace-loadgen"):
        shutil.copy(PACKAGES / f"{name}_{TODAY}_{arch}.deb", folder)
    package = folder / f"millrace_{TODAY}_{arch}.deb"
    if is_built(PREVIOUS) and "--short" not in sys.argv:
        for name in ("millrace", "millrace-gateway"):
            repack(folder / f"{name}_{TODAY}_{arch}.deb", PREVIOUS, make_previous)
    repack(package, NEXT, lambda tree: renumber(tree, NEXT))
    repack(folder / f"millrace-gateway_{TODAY}_{arch}.deb", NEXT, lambda tree: None)
    repack(package, BROKEN, make_broken)
    bundle(folder)


if __name__ == "__main__":
    main()
