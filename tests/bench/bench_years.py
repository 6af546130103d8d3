"""What age costs a site: bench_years BIN [--only NAME...] [--span-days N]

Sites are aged with generated data, and each load is compared with the same load on a young site. Times are CPU times.
The program fails if a result is wrong or a target is missed.
"""
import argparse
import pathlib
import sys
import tempfile
from typing import Callable, Iterator

import years_forgetting
import years_history
from years_measure import HEADER, Row

# The parts that follow those of years_history. Each gets the arguments and a directory of its own.
PARTS: dict[str, Callable[[argparse.Namespace, pathlib.Path], Iterator[Row]]] = {
    "series": years_forgetting.series_rows, "tables": years_forgetting.table_rows}


def measure(arguments: argparse.Namespace, directory: pathlib.Path) -> Iterator[Row]:
    if set(arguments.only) & set(years_history.GROUPS):
        yield from years_history.rows(arguments.bin, directory / "history",
                                      arguments.generator or arguments.bin / "bench.years", arguments.span_days,
                                      arguments.only)
    for name, part in PARTS.items():
        if name in arguments.only:
            yield from part(arguments, directory / name)


def main() -> int:
    names = [*years_history.GROUPS, *PARTS]
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("bin", type=pathlib.Path, help="directory with the programs")
    parser.add_argument("--only", nargs="+", choices=names, default=names, help="the loads to run")
    parser.add_argument("--generator", type=pathlib.Path, help="the program bench.years, if it is not in BIN")
    parser.add_argument("--span-days", type=int, metavar="N",
                        help="generate segments of N days, instead of daily ones that the node merges; 1 is the "
                             "layout of days that are too large for that")
    years_forgetting.add_arguments(parser)
    arguments = parser.parse_args()

    missed = 0
    print(HEADER)
    with tempfile.TemporaryDirectory(prefix="millrace-years.") as directory:
        for row in measure(arguments, pathlib.Path(directory)):
            print(row.text(), flush=True)
            missed += not row.is_met()
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
