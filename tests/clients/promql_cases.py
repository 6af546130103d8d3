"""Run the PromQL cases of any folder against a site on loopback, and print the results by file.

    MILLRACE_BIN=build/release/bin PYTHONPATH=tests python3 -m clients.promql_cases FOLDER_OR_FILE...

tests/harness/promql_cases.py describes the format, which is that of promql/promqltest/testdata in Prometheus's source.
The exit code is 0 if at least --percent of the cases in scope pass.
"""
import argparse
import collections
import pathlib
import sys
import tempfile

from harness import Cluster
from harness.promql_cases import EXPERIMENTAL, FAILED, HISTOGRAMS, PASSED, run_file

VERDICTS = (PASSED, FAILED, HISTOGRAMS, EXPERIMENTAL)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("paths", type=pathlib.Path, nargs="+")
    parser.add_argument("--percent", type=float, default=100)
    parser.add_argument("--verbose", action="store_true", help="also list the cases that are out of scope")
    options = parser.parse_args()
    files = [file for path in options.paths for file in (sorted(path.glob("*.test")) if path.is_dir() else [path])]
    total: collections.Counter[str] = collections.Counter()
    listed = []
    with tempfile.TemporaryDirectory() as folder, Cluster(pathlib.Path(folder) / "site", shards=4) as site:
        site.start()
        print("| file | cases |", " | ".join(VERDICTS), "|\n|---|---|---|---|---|---|")
        for number, file in enumerate(files):
            outcomes = list(run_file(site.nodes[number % len(site.nodes)].http, file))
            counts = collections.Counter(each.verdict for each in outcomes)
            total += counts
            listed += [f"{file.name}:{each.line}: {each.verdict}: {each.expression}\n    {each.reason}"
                       for each in outcomes if each.verdict == FAILED or (options.verbose and each.verdict != PASSED)]
            print(f"| {file.name}", len(outcomes), *(counts[each] for each in VERDICTS), sep=" | ", end=" |\n")
    print("| all", total.total(), *(total[each] for each in VERDICTS), sep=" | ", end=" |\n")
    percent = 100 * total[PASSED] / max(total[PASSED] + total[FAILED], 1)
    print(f"\n{percent:.1f} % of the cases in scope pass.", *listed, sep="\n")
    return 0 if percent >= options.percent else 1


if __name__ == "__main__":
    sys.exit(main())
