"""A pandas frame into a database and out again: the package millrace with either transport, and python3-influxdb.

    tests/bench/run peers.frames build/release/bin [--rows 1000000] [--only http] [--rounds 3] [--json FILE]

The frame has a tag with 100 hosts, and ten fields: eight floats with two decimals and two integer counters. A write
ends when all rows are acknowledged, and a read when SELECT * has become a frame, which must equal the written one.
Each server has one node, starts empty, and runs alone.
"""
import argparse
import functools
import pathlib
import statistics
import subprocess
import sys
import time
from typing import Any, Callable

from . import servers
from .figures import Figures, add_json_option
from harness import ROOT

HOSTS = 100
QUERY = "SELECT * FROM cpu"


def make_frame(rows: int) -> Any:
    import numpy
    import pandas

    random = numpy.random.default_rng(1)
    steps, hosts = numpy.divmod(numpy.arange(rows), HOSTS)
    columns: dict[str, Any] = {"host": pandas.Categorical.from_codes(hosts, [f"host{n:03}" for n in range(HOSTS)])}
    columns |= {f"count{n}": numpy.cumsum(random.integers(0, 1000, rows)) for n in range(2)}
    columns |= {f"usage{n}": random.uniform(0, 100, rows).round(2) for n in range(8)}
    return pandas.DataFrame(columns, pandas.DatetimeIndex((1_700_000_000 + 10 * steps) * 10**9, tz="UTC", name="time"))


def check(read: Any, written: Any) -> None:
    import pandas

    def normal(frame: Any) -> Any:
        frame = frame.rename_axis("time").astype({"host": str}).sort_values(["time", "host"])
        return frame.sort_index(axis=1).set_axis(frame.index.asi8)  # pandas compares zoned times very slowly.

    pandas.testing.assert_frame_equal(normal(read), normal(written), check_exact=True)


def timed(work: Callable[[], Any]) -> tuple[float, Any]:
    started = time.perf_counter()
    result = work()
    return time.perf_counter() - started, result


def run_millrace(transport: str, programs: pathlib.Path, frame: Any) -> tuple[float, float]:
    sys.path.insert(0, str(programs.parent / "python"))
    import millrace

    with servers.fresh(servers.Node, programs) as node, millrace.connect(
            f"http://127.0.0.1:{node.port}" if transport == "http" else f"127.0.0.1:{node.native}") as db:
        assert db.transport == transport
        write_s, _ = timed(lambda: db.write_frame("cpu", frame))
        read_s, read = timed(lambda: db.query(QUERY).to_pandas().set_index("time"))
    check(read, frame)
    return write_s, read_s


def run_influxdb(programs: pathlib.Path, frame: Any) -> tuple[float, float]:
    import influxdb

    frame = frame.astype({"host": str})  # Its client is given the form that it is made for.
    with servers.fresh(servers.InfluxDB, programs) as server:
        db = influxdb.DataFrameClient("127.0.0.1", server.port, database="default")
        write_s, _ = timed(lambda: db.write_points(frame, "cpu", tag_columns=["host"], batch_size=10_000))
        read_s, read = timed(lambda: db.query(QUERY)["cpu"])
    check(read, frame)
    return write_s, read_s


CLIENTS: dict[str, Callable[[pathlib.Path, Any], tuple[float, float]]] = {
    "native": functools.partial(run_millrace, "native"), "http": functools.partial(run_millrace, "http"),
    "influxdb": run_influxdb}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=pathlib.Path)
    parser.add_argument("--rows", type=int, default=1_000_000)
    parser.add_argument("--only", choices=CLIENTS, nargs="+", default=list(CLIENTS))
    parser.add_argument("--rounds", type=int, default=1)
    add_json_option(parser)
    arguments = parser.parse_args()
    subprocess.run([ROOT / "tests/support/install_deps.sh", "python"], check=True, stdout=sys.stderr)
    frame = make_frame(arguments.rows)
    values = 10 * arguments.rows
    print(f"{values:,} values, pandas {sys.modules['pandas'].__version__}\n")
    figures = Figures()
    for name in arguments.only * arguments.rounds:
        for column, seconds in zip(("write, s", "read, s"), CLIENTS[name](arguments.programs.resolve(), frame)):
            figures.add(name, column, seconds)
    print("| client | write, s | million values/s | read, s | million values/s |\n|---|---|---|---|---|")
    for name, columns in figures.rows.items():
        medians = [statistics.median(column) for column in columns.values()]
        print(f"| {name} |", *(f"{s:.3f} | {values / s / 1e6:.2f} |" for s in medians))
    print("\nEvery frame came back equal.")
    figures.save(arguments.json)


if __name__ == "__main__":
    main()
