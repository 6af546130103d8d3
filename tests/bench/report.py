#!/usr/bin/env python3
"""Measure one commit, and write docs/reference/benchmarks.md, benchmarks.csv beside it, and the README's table.

    report.py                   build the release, measure every section, and write the three files
    report.py --resume          the same, but only the sections that lack a result for this commit
    report.py --only NAME...    measure these sections again, and keep the results of the others
    report.py --alone NAME      measure one of the sections in report_page.ALONE, and replace its passages
    report.py --render          write the files from the saved results, without measuring
    report.py --trial BIN DIR   try any of the above with short runs and the programs in BIN; write only into DIR

The sections need an idle machine. They write below $TMPDIR, so put that on the disk to be
measured. The results and the output of each section stay in build/bench. tests/bench/README.md has the details.
"""
import argparse
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time
from typing import Any, Iterable

import report_page
from queries.loads import LOADS
from report_jobs import JOBS_SECTION
from report_lasting import LASTING
from report_latency import LATENCY
from report_text import PEERS
from report_tsbs import TSBS

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
ARROW_PYTHON = ROOT / "build/arrow/bin/python"
PAGE, QUERIES, README = OUTPUTS = "docs/reference/benchmarks.md", "docs/reference/benchmarks.csv", "README.md"
SECTIONS = [LASTING, *report_page.WRITES, TSBS, report_page.MIXED, "failover", "quiet", *LOADS, LATENCY, JOBS_SECTION,
            "disk"]
# The sections that need only some of the peers.
PEERS_ALONE: dict[str, Iterable[str]] = {LASTING: [], report_page.TRANSACTIONS: [], report_page.MIXED: [], LATENCY: [],
                                         JOBS_SECTION: ["prometheus"]}
SIZE, TRIAL_SIZE = {"seconds": 10, "warmup": 2, "scale": 3}, {"seconds": 1, "warmup": 1, "scale": 1}

Setup = dict[str, Any]  # What was measured, where and how. All results of a page have the same.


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


def peer_versions(names: Iterable[str]) -> dict[str, str]:
    """Of those that are in PATH."""
    versions = {}
    for name in names:
        peer = PEERS[name]
        if not shutil.which(peer.program):
            print(f"warning: {peer.program} is not in PATH, so the page will lack {peer.title}", file=sys.stderr)
            continue
        text = subprocess.run([peer.program, peer.version_flag], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, check=False).stdout
        if not (found := re.search(r"\d+\.\d+\.\d+", text)):
            sys.exit(f"`{peer.program} {peer.version_flag}` prints no version: use another build.\n{text[:500]}")
        versions[name] = found[0]
    return versions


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
    return {"cores": f"{len(os.sched_getaffinity(0))} {virtual}cores", "file_system": file_system,
            "processor": processor,
            "memory": f"{os.sysconf('SC_PHYS_PAGES') * os.sysconf('SC_PAGE_SIZE') / 2**30:.0f} GiB",
            "system": value_in("/etc/os-release", r'^PRETTY_NAME="(.*)"', "Linux")}


# ---- Measuring and rendering -----------------------------------------------------------------------------------------


def saved(results: pathlib.Path, section: str) -> dict[str, Any]:
    file = results / f"{section}.json"
    return dict(json.loads(file.read_text())) if file.exists() else {}


def measure(options: argparse.Namespace, programs: pathlib.Path, results: pathlib.Path) -> None:
    """Write results/NAME.json for each section that succeeds."""
    size = TRIAL_SIZE if options.trial else SIZE
    setup: Setup = {"commit": "trial" if options.trial else clean_commit(),
                    "peers": peer_versions(PEERS_ALONE.get(options.alone, PEERS)),
                    "recordings": bool(options.recordings), **machine(), **size}
    has_jobs = JOBS_SECTION in (options.only or SECTIONS)
    needs_all = has_jobs or options.alone in (None, LATENCY)
    targets = ["programs"] if needs_all else ["millraced", "millrace_cli", "millrace-loadgen"]
    if has_jobs and not ARROW_PYTHON.exists():
        sys.exit(f"The section {JOBS_SECTION} needs {ARROW_PYTHON}: run tests/support/install_deps.sh arrow.")
    if not options.trial and not (
            run_logged(["cmake", "--preset", "release"], results / "configure.out")
            and run_logged(["cmake", "--build", "--preset", "release", "--target", *targets], results / "build.out")):
        sys.exit(1)
    setup["release"] = output_of(programs / "millraced", "--version").split()[1]
    sections = [name for name in options.only or SECTIONS
                if not options.resume or saved(results, name).get("setup") != setup]
    for name in sections:
        (results / f"{name}.json").unlink(missing_ok=True)
    flags = [f"--{key}={value}" for key, value in {**size, "recordings": options.recordings}.items() if value]
    for name in sections:
        with tempfile.NamedTemporaryFile("r") as figures:
            if not run_logged([HERE / "run", "sections.measure", name, programs, figures.name, *flags],
                              results / f"{name}.out"):
                continue
            if not options.trial and clean_commit() != setup["commit"]:
                sys.exit("Another commit was checked out during the run: start again.")
            (results / f"{name}.json").write_text(json.dumps(
                {"setup": setup, "date": time.strftime("%F", time.gmtime()), "figures": json.load(figures)}, indent=2))


def write(texts: dict[str, str], results: pathlib.Path, trial: bool) -> None:
    for path, text in texts.items():
        file = results / pathlib.Path(path).name if trial else ROOT / path
        file.write_text(text)
        print(f"wrote {file}")


def render_alone(section: str, results: pathlib.Path, trial: bool) -> None:
    if not (found := saved(results, section)):
        sys.exit("Nothing was written, since the measurement failed.")
    passages = report_page.ALONE[section](dict(found["setup"], date=found["date"]), found["figures"])
    write({PAGE: passages.page((ROOT / PAGE).read_text()), README: passages.readme((ROOT / README).read_text())},
          results, trial)


def render(results: pathlib.Path, trial: bool) -> None:
    found = {name: saved(results, name) for name in SECTIONS}
    if missing := [name for name in SECTIONS if not found[name]]:
        sys.exit(f"Nothing was written, since these sections failed or did not run: {' '.join(missing)}\n"
                 "Repeat the command with --resume to measure them.")
    first = found[SECTIONS[0]]
    for name, result in found.items():
        if result["setup"] != first["setup"]:
            sys.exit("The results are of different commits, peers or machines: repeat the command with --resume.\n"
                     f"{SECTIONS[0]}: {first['setup']}\n{name}: {result['setup']}")
    if not trial and not SIZE.items() <= first["setup"].items():
        sys.exit(f"The results in {results} are those of a trial: measure again.")
    report = report_page.Report(dict(first["setup"], date=first["date"]),
                                {name: result["figures"] for name, result in found.items()})
    write({PAGE: report.page(), QUERIES: report.queries_csv(), README: report.readme((ROOT / README).read_text())},
          results, trial)


def main() -> None:
    def path(text: str) -> pathlib.Path:
        return pathlib.Path(text).resolve()

    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
                                     usage=argparse.SUPPRESS)
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--resume", action="store_true")
    mode.add_argument("--only", nargs="+", choices=SECTIONS, metavar="NAME", help=", ".join(SECTIONS))
    mode.add_argument("--alone", choices=report_page.ALONE)
    mode.add_argument("--render", action="store_true")
    parser.add_argument("--trial", nargs=2, type=path, metavar=("BIN", "DIR"))
    parser.add_argument("--peers", type=path, metavar="DIR", help="look for the peers' programs here, before PATH")
    parser.add_argument("--recordings", type=path, metavar="DIR", help="the public recordings, with a folder for each")
    options = parser.parse_args()
    for folder in [options.peers, *(options.recordings and options.recordings / name
                                    for name in report_page.RECORDINGS)]:
        if folder and not folder.is_dir():
            parser.error(f"{folder} is not a folder")
    os.environ["PATH"] = os.pathsep.join(str(part) for part in (options.peers, os.environ["PATH"], "/usr/sbin") if part)
    programs, results = options.trial or (ROOT / "build/release/bin", ROOT / "build/bench")
    results.mkdir(parents=True, exist_ok=True)
    if options.alone:
        options.only = [options.alone]
    if not options.render:
        measure(options, programs, results)
    if options.alone:
        render_alone(options.alone, results, bool(options.trial))
    else:
        render(results, bool(options.trial))


if __name__ == "__main__":
    main()
