"""Measure one section of the benchmark page, and write its figures as JSON. report.py runs this for each section."""
import argparse
import functools
import json
import pathlib
import signal
import subprocess
import tempfile
from typing import Any, Callable

from report_disk import DISK
from report_jobs import JOBS_SECTION
from report_lasting import LASTING
from report_latency import LATENCY
from report_tsbs import TSBS
from report_writes import MIXED, SHAPES, TRANSACTIONS

from .disk import disk
from .latency import latency
from .query_times import queries
from .servers import Plan
from .tsbs import tsbs
from .writes import compared, failover, lasting, mixed, quiet, rates, shapes


def jobs(plan: Plan) -> dict[str, Any]:
    """They need another Python, and so their own process. A trial has the scale 1."""
    with tempfile.NamedTemporaryFile("r") as figures:
        subprocess.run([str(pathlib.Path(__file__).parents[1] / "run"), "jobs.run", str(plan.programs), "--json",
                        figures.name, f"--interval={plan.seconds}", f"--scale={1 if plan.scale > 1 else 0.01}"],
                       check=True)
        return dict(json.load(figures))


SECTIONS: dict[str, Callable[[Plan], dict[str, Any]]] = {
    LASTING: lasting, TRANSACTIONS: functools.partial(rates, TRANSACTIONS), TSBS: tsbs, "writes": compared,
    SHAPES: shapes, "failover": failover, "quiet": quiet, "queries": queries, LATENCY: latency, MIXED: mixed,
    JOBS_SECTION: jobs, DISK: disk}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("section", choices=SECTIONS)
    parser.add_argument("programs", type=pathlib.Path, help="the folder of millraced")
    parser.add_argument("figures", type=pathlib.Path)
    for name in "--seconds", "--warmup", "--scale":
        parser.add_argument(name, type=int, required=True)
    parser.add_argument("--recordings", type=pathlib.Path)
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # The servers end with this process.
    plan = Plan(options.programs.resolve(), options.recordings, options.seconds, options.warmup, options.scale)
    options.figures.write_text(json.dumps(SECTIONS[options.section](plan)))


if __name__ == "__main__":
    main()
