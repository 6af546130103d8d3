#!/usr/bin/env python3
"""Measure one commit, and write docs/reference/benchmarks.md and the table of figures in README.md.

    report.py                   build the release, run the benchmarks one at a time, and write both files
    report.py --resume          the same, but keep the results that this commit already has
    report.py --render          write both files again from the results, without measuring
    report.py --trial BIN DIR   try the command with tiny loads and the programs in BIN; write only into DIR

The benchmarks take about ten minutes, and need an idle machine. They write below $TMPDIR, so put that on the disk to be
measured. The results of every round and the output of each benchmark stay in build/bench.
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
from typing import Any, NamedTuple

import report_page

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]


class Benchmark(NamedTuple):
    command: str  # The script and the arguments that follow the folder of the programs.
    trial: str = ""  # Further arguments that shrink its load.


# The text of report_page.py describes these arguments, so change both together.
BENCHMARKS = {
    "writes": Benchmark("peers/floors.py --only many each waiting wide10k fields --without-floors --seconds 2",
                        "--seconds 0.3"),
    "compare": Benchmark("peers/compare.py --only single sensors rows stored-sensors --seconds 1.5",
                         "--seconds 0.3"),
    "dashboards": Benchmark("peers/history.py --only import --single-rows 0", "--days 2"),
    "promql": Benchmark("peers/promql.py --series 10000", "--series 1000"),
    "frames": Benchmark("peers/frames.py --rows 100000", "--rows 1000"),
    "mqtt": Benchmark("bench_mqtt.py --only rates --without-native"),
    "failover": Benchmark("bench_failover.py"),
    "quiet": Benchmark("peers/trickle.py --only site budget --without-idle --warmup 2 --seconds 7"),
    "uplink-bytes": Benchmark("bench_uplink_bytes.py"),
    "uplink-delay": Benchmark("bench_uplink_backlog.py --hours 6 --seconds 15", "--hours 2 --seconds 3"),
    "scaling": Benchmark("bench_scale.py --only nodes --seconds 3", "--seconds 1"),
}
WITHOUT_ROUNDS = {"uplink-delay"}  # Its figures are percentiles of the rows of one transfer.

# By Debian package: a file of it that a benchmark needs, and the purpose of install_deps.sh that installs it.
PACKAGES = {
    "victoria-metrics": ("/usr/bin/victoria-metrics", "targets"),
    "influxdb": ("/usr/bin/influxd", "targets"),
    "prometheus": ("/usr/bin/prometheus", "prometheus"),
    "python3-numpy": ("/usr/lib/python3/dist-packages/numpy", "prometheus"),
    "python3-influxdb": ("/usr/lib/python3/dist-packages/influxdb", "python"),
    "mosquitto": ("/usr/sbin/mosquitto", "test"),
}


def output_of(*command: object) -> str:
    return subprocess.run(list(map(str, command)), cwd=ROOT, check=True, stdout=subprocess.PIPE,
                          text=True).stdout.strip()


def run_logged(command: list[str], log: pathlib.Path) -> None:
    started = time.monotonic()
    with open(log, "w") as output:
        code = subprocess.run(command, cwd=ROOT, stdin=subprocess.DEVNULL, stdout=output, stderr=output).returncode
    if code != 0:
        sys.exit("\n".join([*log.read_text().splitlines()[-20:], f"{log.stem} failed; its output is in {log}"]))
    print(f"{log.stem:14}{time.monotonic() - started:4.0f} s", flush=True)


def clean_commit() -> str:
    if changes := output_of("git", "status", "--porcelain"):
        sys.exit(f"{changes}\nThe figures must be those of a commit: commit or stash these changes first.")
    return output_of("git", "rev-parse", "--short=8", "HEAD")


def peer_versions() -> dict[str, str]:
    """The upstream version of each package, without Debian's epoch and revision."""
    for path, purpose in PACKAGES.values():
        if not os.path.exists(path):
            sys.exit(f"{path} is missing: run tests/support/install_deps.sh {purpose}")
    return {package: re.sub(r"^\d+:|[-+~].*", "", output_of("dpkg-query", "-W", "-f", "${Version}", package))
            for package in PACKAGES}


def machine() -> str:
    def value_in(path: str, pattern: str, default: str) -> str:
        found = re.search(pattern, pathlib.Path(path).read_text(), re.MULTILINE)
        return found[1] if found else default

    file_system = output_of("df", "--output=fstype", tempfile.gettempdir()).split()[-1]
    if file_system == "tmpfs":
        sys.exit(f"{tempfile.gettempdir()} is in memory, where an fsync costs nothing: set TMPDIR to a disk's folder.")
    cores = value_in("/proc/cpuinfo", r"\b(hypervisor)\b", "") and "virtual "
    model = value_in("/proc/cpuinfo", r"^model name\s*: (.*)", os.uname().machine)
    system = value_in("/etc/os-release", r'^PRETTY_NAME="(.*)"', "Linux")
    gib = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    return f"{len(os.sched_getaffinity(0))} {cores}cores ({model}), {gib:.0f} GiB of memory, {file_system} and {system}"


def command_of(name: str, trial: bool) -> list[str]:
    rounds = [] if name in WITHOUT_ROUNDS else ["--rounds", "1" if trial else "3"]
    return [*BENCHMARKS[name].command.split(), *rounds, *(BENCHMARKS[name].trial.split() if trial else [])]


def measure(programs: pathlib.Path, results: pathlib.Path, trial: bool, resume: bool) -> None:
    """Write results/NAME.json for each benchmark: its figures, its command, and what they were measured on."""
    setup: dict[str, Any] = {"commit": "trial" if trial else clean_commit(), "peers": peer_versions(),
                             "machine": machine()}
    results.mkdir(parents=True, exist_ok=True)
    if not trial:
        run_logged(["cmake", "--preset", "release"], results / "configure.out")
        run_logged(["cmake", "--build", "--preset", "release", "--target", "programs"], results / "build.out")
    setup["release"] = output_of(programs / "millraced", "--version").split()[1]
    files = {name: results / f"{name}.json" for name in BENCHMARKS}
    for name, file in files.items():
        kept = json.loads(file.read_text()) if resume and file.exists() else {}
        if (kept.get("setup"), kept.get("command")) != (setup, command_of(name, trial)):
            file.unlink(missing_ok=True)
    for name, file in files.items():
        if file.exists():
            continue
        script, *arguments = command = command_of(name, trial)
        module = script.removesuffix(".py").replace("/", ".")
        with tempfile.NamedTemporaryFile("r") as figures:
            run_logged([str(HERE / "run"), module, str(programs), *arguments, "--json", figures.name],
                       results / f"{name}.out")
            if not trial and clean_commit() != setup["commit"]:
                sys.exit("Another commit was checked out during the run: start again.")
            file.write_text(json.dumps({"setup": setup, "command": command, "date": time.strftime("%F", time.gmtime()),
                                        "figures": json.load(figures)}, indent=2) + "\n")


def render(results: pathlib.Path, page: pathlib.Path, readme: pathlib.Path, trial: bool) -> None:
    found = {}
    for name in BENCHMARKS:
        if not (file := results / f"{name}.json").exists():
            sys.exit(f"{file} is missing: run this command with --resume.")
        found[name] = json.loads(file.read_text())
        if found[name]["command"] != command_of(name, trial):
            sys.exit(f"{file} was measured with other arguments than the page describes: measure again.")
    first, *others = found
    setup = found[first]["setup"]
    for name in others:
        if found[name]["setup"] != setup:
            sys.exit(f"The results are of different commits or machines: measure again.\n"
                     f"{first}: {setup}\n{name}: {found[name]['setup']}")
    report = report_page.Report(dict(setup, date=found[first]["date"]),
                                {name: result["figures"] for name, result in found.items()})
    page_text, readme_text = report.page(), report.readme(readme.read_text())
    page.write_text(page_text)
    readme.write_text(readme_text)
    print(f"wrote {page} and {readme}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
                                     usage=argparse.SUPPRESS)
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--resume", action="store_true")
    mode.add_argument("--render", action="store_true")
    parser.add_argument("--trial", nargs=2, type=pathlib.Path, metavar=("BIN", "DIR"))
    options = parser.parse_args()
    programs, results = ROOT / "build/release/bin", ROOT / "build/bench"
    page, readme = ROOT / "docs/reference/benchmarks.md", ROOT / "README.md"
    if trial := bool(options.trial):
        programs, results = (path.resolve() for path in options.trial)
        results.mkdir(parents=True, exist_ok=True)
        page, readme = results / page.name, pathlib.Path(shutil.copy(readme, results))
    if not options.render:
        measure(programs, results, trial, options.resume)
    render(results, page, readme, trial)


if __name__ == "__main__":
    main()
