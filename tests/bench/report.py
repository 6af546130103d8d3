#!/usr/bin/env python3
"""Measure sections of docs/reference/benchmarks.md, and replace their passages there and in the README.

    report.py                   build the release, and measure every section
    report.py NAME...           measure only these sections
    report.py --render NAME...  write their passages from the saved results, without measuring
    report.py --trial BIN DIR   try any of the above with short runs and the programs in BIN; write only into DIR

The sections need an idle machine. They write below $TMPDIR, so put that on the disk to be
measured. The results and the output of each section stay in build/bench. tests/bench/README.md has the details.
"""
import argparse
import json
import os
import pathlib
import platform
import re
import shutil
import subprocess
import sys
import tempfile
import time
from typing import Any

from report_disk import DISK, RECORDINGS, Disk
from report_jobs import JOBS_SECTION, Jobs
from report_lasting import LASTING, Lasting
from report_latency import LATENCY, Latency
from report_queries import QUERIES_CSV, Queries
from report_text import PEERS, Passage
from report_tsbs import TSBS, Tsbs
from report_writes import MIXED, SHAPES, TRANSACTIONS, Compared, Failover, Mixed, Quiet, Shapes, Transactions

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
ARROW_PYTHON = ROOT / "build/arrow/bin/python"
PAGE, README = "docs/reference/benchmarks.md", "README.md"
OUTPUTS = PAGE, README, QUERIES_CSV
SECTIONS: dict[str, type[Passage]] = {
    LASTING: Lasting, TRANSACTIONS: Transactions, TSBS: Tsbs, "writes": Compared, SHAPES: Shapes, "failover": Failover,
    "quiet": Quiet, "queries": Queries, LATENCY: Latency, MIXED: Mixed, JOBS_SECTION: Jobs, DISK: Disk}
SIZE, TRIAL_SIZE = {"seconds": 10, "warmup": 2, "scale": 3}, {"seconds": 1, "warmup": 1, "scale": 1}

Setup = dict[str, Any]  # What was measured, where and how.


def output_of(*command: object) -> str:
    return subprocess.run(list(map(str, command)), cwd=ROOT, check=True, stdout=subprocess.PIPE,
                          text=True).stdout.strip()


def run_logged(command: list[object], log: pathlib.Path) -> bool:
    started = time.monotonic()
    with open(log, "w") as output:
        code = subprocess.run(list(map(str, command)), cwd=ROOT, stdin=subprocess.DEVNULL, stdout=output,
                              stderr=output).returncode
    print(f"{log.stem:12}{time.monotonic() - started:4.0f} s" + (f"  FAILED, see {log}" if code else ""), flush=True)
    return code == 0


# ---- The setup -------------------------------------------------------------------------------------------------------


def clean_commit() -> str:
    if changes := output_of("git", "status", "--porcelain", "--", ".", *(f":!{path}" for path in OUTPUTS)):
        sys.exit(f"{changes}\nThe figures must be those of a commit: commit these changes first.")
    return output_of("git", "rev-parse", "--short=8", "HEAD")


def peer_version(name: str) -> str:
    peer = PEERS[name]
    if not shutil.which(peer.program):
        sys.exit(f"{peer.program} is not in PATH. Put it into the folder of --peers, or measure other sections.")
    text = subprocess.run([peer.program, peer.version_flag], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, check=False).stdout
    if not (found := re.search(r"\d+\.\d+\.\d+", text)):
        sys.exit(f"`{peer.program} {peer.version_flag}` prints no version: use another build.\n{text[:500]}")
    return found[0]


def machine() -> dict[str, str]:
    def value_in(path: str, pattern: str, default: str) -> str:
        found = re.search(pattern, pathlib.Path(path).read_text(), re.MULTILINE)
        return found[1] if found else default

    file_system = output_of("df", "--output=fstype", tempfile.gettempdir()).split()[-1]
    if file_system == "tmpfs":
        sys.exit(f"{tempfile.gettempdir()} is in memory, where an fsync costs nothing: set TMPDIR to a disk's folder.")
    virtual = value_in("/proc/cpuinfo", r"\b(hypervisor)\b", "") and "virtual "
    processor = value_in("/proc/cpuinfo", r"^model name\s*: (.*)", os.uname().machine)
    if model := value_in("/proc/cpuinfo", r"^model\s*: (.*)", ""):  # A hypervisor may name only the brand.
        family = value_in("/proc/cpuinfo", r"^cpu family\s*: (.*)", "?")
        processor += f", family {family}, model {model}"
    system = platform.freedesktop_os_release()
    return {"cores": f"{len(os.sched_getaffinity(0))} {virtual}cores", "file_system": file_system,
            "processor": processor,
            "memory": f"{os.sysconf('SC_PHYS_PAGES') * os.sysconf('SC_PAGE_SIZE') / 2**30:.0f} GiB",
            "system": f"{system['NAME'].split()[0]} {system.get('VERSION_ID', '')}".strip()}


def prepare(options: argparse.Namespace, programs: pathlib.Path, results: pathlib.Path) -> Setup:
    """Build the programs. What a section lacks ends the command here, before the first is measured."""
    peers = {peer for name in options.sections for peer in SECTIONS[name].peers}
    setup: Setup = {"commit": "trial" if options.trial else clean_commit(),
                    "peers": {peer: peer_version(peer) for peer in sorted(peers)}, **machine()}
    if JOBS_SECTION in options.sections and not ARROW_PYTHON.exists():
        sys.exit(f"The section {JOBS_SECTION} needs {ARROW_PYTHON}: run tests/support/install_deps.sh arrow.")
    if DISK in options.sections and not options.recordings:
        sys.exit(f"The section {DISK} needs the public recordings: add --recordings, or measure other sections.")
    if not options.trial and not (
            run_logged(["cmake", "--preset", "release"], results / "configure.out")
            and run_logged(["cmake", "--build", "--preset", "release", "--target", "programs"], results / "build.out")):
        sys.exit(1)
    return setup | {"release": output_of(programs / "millraced", "--version").split()[1]}


# ---- Measuring and rendering -----------------------------------------------------------------------------------------


def measure(name: str, setup: Setup, options: argparse.Namespace, programs: pathlib.Path, result: pathlib.Path) -> None:
    """Afterward, `result` exists only if the section has succeeded."""
    size = TRIAL_SIZE if options.trial else SIZE
    flags = [f"--{key}={value}" for key, value in {**size, "recordings": options.recordings}.items() if value]
    result.unlink(missing_ok=True)
    with tempfile.NamedTemporaryFile("r") as figures:
        if not run_logged([HERE / "run", "sections.measure", name, programs, figures.name, *flags],
                          result.with_suffix(".out")):
            return
        if not options.trial and clean_commit() != setup["commit"]:
            sys.exit(f"Another commit was checked out during the run: start again with the section {name}.")
        result.write_text(json.dumps({"setup": {**setup, **size, "date": time.strftime("%F", time.gmtime())},
                                      "figures": json.load(figures)}, indent=2))


def render(name: str, result: pathlib.Path, is_trial: bool) -> None:
    """A trial changes copies of the files, which are beside its results."""
    def file_of(path: str) -> pathlib.Path:
        return result.with_name(pathlib.Path(path).name) if is_trial else ROOT / path

    def text_of(path: str) -> str:
        return (file_of(path) if file_of(path).exists() else ROOT / path).read_text()

    saved = json.loads(result.read_text())
    if not is_trial and not SIZE.items() <= saved["setup"].items():
        sys.exit(f"{result} is the result of a trial: measure again.")
    passage = SECTIONS[name](saved["setup"], saved["figures"])
    texts = {PAGE: passage.page(text_of(PAGE)), README: passage.readme(text_of(README)), **passage.files()}
    for path, text in texts.items():
        file_of(path).write_text(text)


def parse_options() -> argparse.Namespace:
    def path(text: str) -> pathlib.Path:
        return pathlib.Path(text).resolve()

    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
                                     usage=argparse.SUPPRESS)
    parser.add_argument("sections", nargs="*", default=list(SECTIONS), metavar="NAME", help=", ".join(SECTIONS))
    parser.add_argument("--render", action="store_true")
    parser.add_argument("--trial", nargs=2, type=path, metavar=("BIN", "DIR"))
    parser.add_argument("--peers", type=path, metavar="DIR", help="look for the peers' programs here, before PATH")
    parser.add_argument("--recordings", type=path, metavar="DIR", help="the public recordings, with a folder for each")
    options = parser.parse_args()
    for name in options.sections:
        if name not in SECTIONS:
            parser.error(f"there is no section {name}; choose from {', '.join(SECTIONS)}")
    for folder in [options.peers, *(options.recordings and options.recordings / name for name in RECORDINGS)]:
        if folder and not folder.is_dir():
            parser.error(f"{folder} is not a folder")
    return options


def main() -> None:
    options = parse_options()
    os.environ["PATH"] = os.pathsep.join(str(part) for part in (options.peers, os.environ["PATH"], "/usr/sbin") if part)
    programs, results = options.trial or (ROOT / "build/release/bin", ROOT / "build/bench")
    results.mkdir(parents=True, exist_ok=True)
    setup = {} if options.render else prepare(options, programs, results)
    missing = []
    for name in options.sections:
        result = results / f"{name}.json"
        if not options.render:
            measure(name, setup, options, programs, result)
        if result.exists():
            render(name, result, bool(options.trial))
        else:
            missing.append(name)
    if missing:
        sys.exit(f"These sections have no result, and keep their old figures: {' '.join(missing)}")


if __name__ == "__main__":
    main()
