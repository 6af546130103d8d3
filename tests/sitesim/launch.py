"""Starting a simulation from outside."""
import argparse
import dataclasses
import functools
import os
import pathlib
import re
import subprocess
from typing import Optional, Sequence

from harness.programs import BIN, ROOT

LAUNCHER = BIN / "millrace-sitesim"
LIBRARY = BIN / "libsitesim.so"
KEEP = pathlib.Path("/tmp/keep")
SUMMARY = re.compile(r"sitesim: hash (\w+), ([\d.]+) s simulated, ([\d.]+) s of CPU.*\n\Z")

# The size of the environment moves the addresses of a stack, so a run gets none of the caller's.
ENVIRONMENT = {
    "PATH": "/usr/bin:/bin", "HOME": "/tmp", "LANG": "C.UTF-8", "TZ": "UTC", "MILLRACE_BIN": str(BIN),
    "PYTHONPATH": str(ROOT / "tests"), "PYTHONDONTWRITEBYTECODE": "1", "PYTHONUNBUFFERED": "1",
    "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
    # No machine is busy here, so programs keep their own time limits.
    "PROGRAM_TIME_SCALE": "1"}


@dataclasses.dataclass(frozen=True)
class Result:
    code: int
    output: str  # Both streams.
    hash: str  # Of each switch, each byte sent and each byte that a host wrote.
    simulated_s: float
    cpu_s: float


def natural(text: str) -> int:
    """The type of an option such as a seed."""
    if not text.isdecimal() or int(text) >= 1 << 63:
        raise argparse.ArgumentTypeError(f"{text} is not a whole number from 0 to 2^63 - 1")
    return int(text)


def real_folder(text: str) -> pathlib.Path:
    """The type of an option that names a folder, which is created."""
    try:
        os.makedirs(text, exist_ok=True)
    except OSError as error:
        raise argparse.ArgumentTypeError(f"cannot create the folder {text}: {error.strerror}") from error
    return pathlib.Path(text).resolve()


def command_for(seed: int, command: Sequence[object], keep: Optional[pathlib.Path] = None,
                traces: bool = False) -> list[str]:
    """The launcher's command. The folder `keep` is KEEP inside, and gets the trace."""
    options: list[object] = ["--trace", KEEP / "trace"] if traces else []
    for folder in (ROOT, BIN.parent):
        if folder.is_relative_to("/tmp"):
            options += ["--bind", folder, folder]
    if keep:
        options += ["--bind", pathlib.Path(keep).resolve(), KEEP]
    return [str(word) for word in (LAUNCHER, *options, seed, LIBRARY, *command)]


def environment_for(seed: int) -> dict[str, str]:
    return ENVIRONMENT | {"SEED": str(seed)}


def run(seed: int, command: Sequence[object], keep: Optional[pathlib.Path] = None, traces: bool = False) -> Result:
    """Run a command in a new simulation, from the root of the repository."""
    launcher = ["setpriv", "--pdeathsig", "KILL", *command_for(seed, command, keep, traces)]  # It ends with its caller.
    done = subprocess.run(launcher, env=environment_for(seed), cwd=ROOT,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          errors="replace")
    summary = SUMMARY.search(done.stdout)
    if not summary:
        raise RuntimeError(f"the simulation did not run: {done.stdout.strip()}")
    return Result(done.returncode, done.stdout[:summary.start()], summary[1], float(summary[2]), float(summary[3]))


@functools.cache
def obstacle() -> Optional[str]:
    """Why no simulation can run on this machine, or None."""
    if os.uname().machine != "x86_64":
        return "the simulation needs x86-64"
    if not LAUNCHER.exists():
        return f"{LAUNCHER} is missing: build the target `programs`, and set MILLRACE_BIN to its folder"
    try:
        run(1, ["true"])
    except RuntimeError as error:
        return f"the simulation needs a user namespace and seccomp, but {error}"
    return None
