"""Runs cases, each in a simulation of its own, and shrinks those that fail."""
import dataclasses
import json
import pathlib
import sys
from typing import Optional

from harness import BIN
from sitesim import launch

from .case import REPORT_PREFIX, Case
from .findings import Violation

REPEAT_EVERY = 10


@dataclasses.dataclass
class Report:
    case: Case
    violations: list[Violation]
    counts: dict[str, int]
    run: launch.Result


def run_once(case: Case, keep: Optional[pathlib.Path] = None) -> Report:
    run = launch.run(case.seed, [sys.executable, "-m", "sitesim.search.trial", str(case.seed), *case.options()],
                     keep=keep)
    lines = [line for line in run.output.splitlines() if line.startswith(REPORT_PREFIX)]
    if run.code != 0 or not lines:
        return Report(case, [Violation("no report", f"the run has ended with {run.code}:\n{run.output[-3000:]}")], {},
                      run)
    report = json.loads(lines[0].removeprefix(REPORT_PREFIX))
    return Report(case, [Violation(*each) for each in report["violations"]], report["counts"], run)


def run(case: Case) -> Report:
    """Some seeds run twice, to show that nothing escapes the simulation."""
    report = run_once(case)
    if case.seed % REPEAT_EVERY == 0:
        again = run_once(case).run
        if again.hash != report.run.hash:
            report.violations.append(Violation("replay", f"the hashes are {report.run.hash} and {again.hash}"))
    return report


def shrink(report: Report, violation: Violation) -> Report:
    """Leave out each fault in turn, from the last, and keep it out if the same kind of violation remains."""
    kept = report.case.kept_faults
    if kept is None:
        kept = tuple(range(len(dataclasses.replace(report.case, disks_ignore_syncs=False).plan().faults)))
    for position in reversed(kept):
        fewer = tuple(each for each in kept if each != position)
        attempt = run_once(dataclasses.replace(report.case, kept_faults=fewer))
        if any(each.check == violation.check for each in attempt.violations):
            report, kept = attempt, fewer
    return report


def explain(report: Report) -> str:
    """The text for a run that has failed, with the command that replays it."""
    case, plan = report.case, report.case.plan()
    options = ["--seeds", str(case.seed), "1", *case.options()]
    return "\n".join([f"Seed {case.seed} fails, with {plan.layout}",
                      *(f"  {fault}" for fault in plan.faults),
                      *(f"{each.check}: {each.text}" for each in report.violations),
                      f"Replay: MILLRACE_BIN={BIN} PYTHONPATH=tests {sys.executable} -m sitesim.search "
                      + " ".join(options)])


def explain_shrunk(report: Report) -> str:
    violation = report.violations[0]
    return explain(report if violation.check == "replay" else shrink(report, violation))
