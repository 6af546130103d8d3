"""Make each fault on each kind of site, and print the results as Markdown tables.

The exit code is 1 if a trial misses its target, or if the status names fewer than nine in ten faults. The figures are
times, so they need an otherwise idle machine.
"""
import argparse
import concurrent.futures
import json
import os
import pathlib
import shutil
import subprocess
import sys
from typing import Callable, NamedTuple

from harness import ROOT

from . import trials
from .catalog import FAULTS
from .network import isolated, obstacle
from .sites import KINDS
from .trials import ROLES, Result

OTHERS = {"none": "No fault", "starved-site": "All nodes are starved", "upgrade": "A rolling upgrade"}
LATE_ELECTIONS_MAX = 2
NAMED_SHARE_MIN = 0.9


class Case(NamedTuple):
    name: str
    role: str  # Empty for the OTHERS.
    kind: str

    def __str__(self) -> str:
        return "-".join(filter(None, (self.kind, self.name, self.role)))


def measure(case: Case, options: argparse.Namespace) -> Result:
    logs = options.logs / str(case)
    shutil.rmtree(logs, ignore_errors=True)
    logs.mkdir(parents=True)
    common = case.kind, str(options.programs), str(logs)
    try:
        if case.name in FAULTS:
            result = isolated(trials.sick_host, *common, case.name, case.role)
        elif case.name == "upgrade":
            result = isolated(trials.upgrade, *common, str(options.old))
        else:
            result = isolated(trials.control if case.name == "none" else trials.starved_site, *common)
    except (AssertionError, subprocess.TimeoutExpired) as error:
        (logs / "error.log").write_text(str(error))
        result = {"error": str(error)}
    (logs / "result.json").write_text(json.dumps(result, indent=1))
    print(f"{case}: {outcome(result)}; {diagnosis(result) if case.role else 'done'}", file=sys.stderr, flush=True)
    return dict(result)


def outcome(result: Result) -> str:
    """A cell of the first table. It is bold if the trial has missed its target."""
    if "error" in result:
        return "**see error.log**"
    if result["missing"]:
        return f"**{result['missing']} rows are missing**"
    if "gap_s" in result:
        return f"{sum(result['changes'])} changes of leaders, gap {result['gap_s'] * 1000:.0f} ms"
    if "elections" in result:
        late = sum(result["late_elections"])
        text = f"{sum(result['elections'])} elections, {late} after {trials.STARVED_GRACE_S} s"
        return text if late <= LATE_ELECTIONS_MAX else f"**{text}**"
    if not result["goes_on"]:
        what = "queries: " if result["writes_go_on"] else ""
        return f"**{what}pauses {result['paused']:.0%}, median {result['median_ms']:.0f} ms**"
    if "named" not in result and result["problems"]:
        return f"**lists {', '.join(result['problems'])}**"
    return "goes on"


def diagnosis(result: Result) -> str:
    """A cell of the second table: the problem that names the fault, or else in bold what the status lists."""
    if result.get("named"):
        return f"`{result['named']}`, {result['named_s']:.0f} s"
    return f"**{', '.join(sorted({name.split()[0] for name in result.get('problems', [])})) or 'nothing'}**"


def print_table(title: str, results: dict[Case, Result], cell: Callable[[Result], str]) -> float:
    """Returns the share of the cells that are not bold."""
    kinds = list(dict.fromkeys(case.kind for case in results))
    cells = {case: cell(result) for case, result in results.items()}
    good = [case for case, text in cells.items() if not text.startswith("**")]
    rows = [[title, "On", *(KINDS[kind] for kind in kinds)], ["---"] * (len(kinds) + 2)]
    for name, role in dict.fromkeys(case[:2] for case in results):
        text = FAULTS[name].text if role else OTHERS[name]
        rows.append([text, role, *(cells[Case(name, role, kind)] for kind in kinds)])
    totals = [str(sum(case.kind == kind for case in good)) for kind in kinds]
    rows.append([f"Of {len(cells) // len(kinds)}", "", *totals])
    print("".join(f"| {' | '.join(row)} |\n" for row in rows))
    return len(good) / len(cells)


def parse_options() -> argparse.Namespace:
    def folder(text: str) -> pathlib.Path:
        return pathlib.Path(text).resolve()

    parser = argparse.ArgumentParser(prog="tests/faults/run", description=__doc__)
    parser.add_argument("programs", type=folder, help="the folder of millraced and millrace")
    parser.add_argument("--kinds", nargs="+", choices=KINDS, default=list(KINDS), help="the kinds of sites")
    parser.add_argument("--faults", nargs="+", choices=[*FAULTS, *OTHERS], metavar="FAULT",
                        help=f"some of: {' '.join([*FAULTS, *OTHERS])}")
    parser.add_argument("--roles", nargs="+", choices=ROLES, default=list(ROLES), help="the node that is sick")
    parser.add_argument("--old", type=folder, metavar="PROGRAMS", help="the release from which `upgrade` starts")
    parser.add_argument("--jobs", type=int, default=3 * len(os.sched_getaffinity(0)),
                        help="how many sites run side by side (default: three for each core)")
    parser.add_argument("--logs", type=folder, default=ROOT / "build/faults", help="gets a folder for each trial")
    options = parser.parse_args()
    options.faults = options.faults or [name for name in (*FAULTS, *OTHERS) if name != "upgrade" or options.old]
    if "upgrade" in options.faults and not options.old:
        parser.error("an upgrade needs --old")
    return options


def main() -> int:
    options = parse_options()
    if reason := obstacle():
        sys.exit(reason)
    cases = [Case(name, role, kind) for name in options.faults for role in (options.roles if name in FAULTS else [""])
             for kind in options.kinds]
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        results = dict(zip(cases, pool.map(lambda case: measure(case, options), cases)))
    faults = {case: result for case, result in results.items() if case.role}
    others = {case: result for case, result in results.items() if not case.role}
    verdicts = []
    if faults:
        verdicts += [print_table("Fault", faults, outcome) == 1,
                     print_table("Problem in the status", faults, diagnosis) >= NAMED_SHARE_MIN]
    if others:
        verdicts.append(print_table("Trial", others, outcome) == 1)
    print(f"The logs are in {options.logs}.")
    return 0 if all(verdicts) else 1


sys.exit(main())
