"""Search for faults of whole sites. It exits with 1 if a seed has failed."""
import argparse
import collections
import pathlib
import sys

from sitesim import launch

from . import case, runner


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python3 -m sitesim.search", description=__doc__)
    parser.add_argument("--seeds", nargs=2, type=launch.natural, metavar=("FROM", "COUNT"), required=True)
    case.add_options(parser)
    parser.add_argument("--no-shrink", action="store_true", help="do not look for a shorter list of faults")
    parser.add_argument("--keep-going", action="store_true", help="do not stop at the first seed that fails")
    parser.add_argument("--logs", type=launch.real_folder, metavar="FOLDER",
                        help="save the logs of each seed's run, nodes and clients below this folder")
    options = parser.parse_args()
    first, count = options.seeds
    if count == 0:
        parser.error("--seeds needs a COUNT of at least 1")
    for seed in range(first, first + count) if options.faults else ():
        if not set(options.faults) <= set(known := range(len(case.Case(seed, options.long).plan().faults))):
            parser.error(f"seed {seed} has only the faults {list(known)}")
    if reason := launch.obstacle():
        parser.exit(1, f"{reason}\n")
    return options


def run_with_logs(chosen: case.Case, folder: pathlib.Path) -> runner.Report:
    folder.mkdir(parents=True, exist_ok=True)
    report = runner.run_once(chosen, folder)
    (folder / "run.log").write_text(report.run.output)
    return report


def main() -> int:
    options = parse_options()
    first, count = options.seeds
    totals: collections.Counter[str] = collections.Counter()
    for seed in range(first, first + count):
        chosen = case.from_options(seed, options)
        report = run_with_logs(chosen, options.logs / str(seed)) if options.logs else runner.run(chosen)
        print(f"Seed {seed}: {report.run.simulated_s:.0f} s in {report.run.cpu_s:.1f} s of CPU time", flush=True)
        totals.update(report.counts)
        totals["seeds"] += 1
        if report.violations:
            totals["seeds failed"] += 1
            is_shrunk = options.no_shrink or options.faults is not None
            print((runner.explain if is_shrunk else runner.explain_shrunk)(report), flush=True)
            if not options.keep_going:
                break
    print("\n".join(f"{number:8} {name}" for name, number in sorted(totals.items())))
    return 1 if totals["seeds failed"] else 0


if __name__ == "__main__":
    sys.exit(main())
