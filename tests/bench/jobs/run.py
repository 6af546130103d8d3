"""The CPU time of imports, exports, reports, rewrites and alarms, each beside a yardstick in the same run.

    tests/bench/run jobs.run build/release/bin [JOB...] [--shape plant]

report_jobs.py describes the jobs, and jobs/shapes.py their data. A job with a wrong result fails, and the exit code is
then 1. It needs `tests/support/install_deps.sh arrow`, a C compiler, and for the alarms `prometheus` in PATH.
"""
import argparse
import contextlib
import importlib
import json
import os
import pathlib
import shutil
import signal
import sys
import time
import traceback
from collections.abc import Callable
from functools import partial
from typing import Any

from report_jobs import JOBS


def functions() -> dict[str, Callable[[Any], Any]]:
    """These modules import the package millrace, whose folder is known only now."""
    from . import alarms, files, frames, reports, rewrites, sparse

    return {
        "export-csv": partial(files.prints, form="csv"), "export-lp": partial(files.prints, form="lp"),
        "export-jsonl": partial(files.prints, form="jsonl"),
        "query-csv": partial(files.prints, form="csv", is_query=True), "parquet": files.parquet,
        "read-arrow": partial(frames.reads, transport="native", as_frame=False),
        "read-pandas": partial(frames.reads, transport="native", as_frame=True),
        "read-pandas-http": partial(frames.reads, transport="http", as_frame=True),
        "increase": partial(reports.report, statements_of=reports.increase),
        "run": partial(reports.report, statements_of=reports.runs),
        "import-csv": partial(files.imports, extension="csv"),
        "import-jsonl": partial(files.imports, extension="jsonl"),
        "write-pandas": partial(frames.writes, transport="native"),
        "write-pandas-http": partial(frames.writes, transport="http"),
        "rewrite-move": rewrites.move, "rewrite-scale": rewrites.scale,
        "sparse-export-new": sparse.before_seal,
        "sparse-export": partial(sparse.after_seal, command="export"),
        "sparse-tail": partial(sparse.after_seal, command="tail --all --once"),
        "sparse-parquet": partial(sparse.after_seal, command="parquet"), "alarms": alarms.alarms}


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=pathlib.Path, help="the folder of millraced, beside lib/ and python/")
    parser.add_argument("jobs", nargs="*", metavar="JOB", help=f"default: all of {', '.join(JOBS)}")
    parser.add_argument("--shape", choices=("regular", "plant"), default="regular")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the numbers of values and alarms")
    parser.add_argument("--nodes", type=int, default=1, help="of each site, except that of the alarms")
    parser.add_argument("--interval", type=int, default=10, metavar="SECONDS", help="that of the alarms")
    parser.add_argument("--rounds", type=int, default=1, help="repeat each job, and keep the least cost of each side")
    parser.add_argument("--json", type=pathlib.Path, metavar="FILE")
    options = parser.parse_intermixed_args()
    if unknown := set(options.jobs) - set(JOBS):
        parser.error(f"there is no job {min(unknown)}: see --help")
    return options


def main() -> None:
    options = parse_options()
    programs = options.programs.resolve()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # The servers end with this process.
    sys.path.insert(0, str(programs.parent / "python"))
    os.environ.update(OMP_NUM_THREADS="1", OPENBLAS_NUM_THREADS="1")  # Idle threads of NumPy would spin.
    from .bench import Bench, Cost
    from .shapes import SHAPES

    names = options.jobs or [name for name in JOBS if name != "alarms" or shutil.which("prometheus")]
    figures, function_of = {}, functions()
    assert list(function_of) == list(JOBS), "report_jobs.py has other jobs"
    print(f"{'job':18}{'Millrace':>10}{'in nodes':>10}{'yardstick':>11}{'ratio':>8}{'run took':>10}")
    with contextlib.ExitStack() as resources:
        bench = Bench(resources, programs, SHAPES[options.shape], options.scale, options.nodes, options.interval)
        for name in names:
            start = time.monotonic()
            try:
                rounds = [function_of[name](bench) for _ in range(options.rounds)]
            except Exception:
                print(f"{name} failed:\n{traceback.format_exc()}", flush=True)
                continue
            ours, theirs = (min(side, key=Cost.total) for side in zip(*rounds))
            figures[name] = {"cpu_s": ours.total(), "yardstick_s": theirs.total()}
            print(f"{name:18}{ours.total():8.3f} s{ours.servers:8.3f} s{theirs.total():9.3f} s"
                  f"{ours.total() / theirs.total():8.2f}{time.monotonic() - start:8.0f} s", flush=True)
    if options.json:
        options.json.write_text(json.dumps({"jobs": figures, "versions": {
            name: importlib.import_module(name).__version__ for name in ("duckdb", "pandas", "pyarrow")}}))
    sys.exit(set(names) != set(figures))


if __name__ == "__main__":
    main()
