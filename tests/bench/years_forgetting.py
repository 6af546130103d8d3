"""A part of bench_years.py: a site whose series, tables and databases have come and gone, against a new one.

Both sites have one node with 64 MiB, and the same 100 live series. On the aged site these are created one at a time
between the dead ones, so that their IDs are scattered over the whole range.
"""
import argparse
import itertools
import json
import pathlib
import time
import urllib.parse
from typing import Callable, Iterable, Iterator

from harness import Cluster, wait_until
from years_measure import Row, cost_ms, values

SETTINGS = "memory: {limit: 64MiB}\nstorage: {scrub_rate: 0, erase_after: 1s}\n"
LIVE = 100
DEAD_BATCH = 20_000
SERIES_PER_TABLE = 4
ROUNDS, TIMES = 5, 20  # Other processes can only add to a CPU time, so a query counts with its best round.
LONG_S = 600
DECAY_S = 15  # The allocator returns free pages to the system over ten seconds.


class Site:
    def __init__(self, programs: pathlib.Path, directory: pathlib.Path, shards: int) -> None:
        self.cluster = Cluster(directory, nodes=1, shards=shards, workers=1, settings=SETTINGS, programs=programs)
        self.node = self.cluster.nodes[0]
        self.live = 0  # How many of the live series exist.
        self.expressions = itertools.count()

    def write(self, database: str, lines: Iterable[str]) -> None:
        """A busy node may ask for a retry, but it must not reject a series."""
        def is_accepted() -> bool:
            status, text = self.node.post(f"/write?db={database}&precision=s", body)
            assert status in (204, 503), text
            return bool(status == 204)

        body = "\n".join(lines).encode()
        wait_until(is_accepted, "the node stays busy", LONG_S, 0.05)

    def add_live(self, count: int, timestamp: int) -> None:
        """Create the live series up to `count`."""
        if count > self.live:
            self.write("plant", (f"cpu,pod=live-{i},zone=z{i % 4} v=1 {timestamp}" for i in range(self.live, count)))
            self.live = count

    # ---- Aging ----

    def churn_series(self, count: int, yesterday: int) -> None:
        for first in range(0, count, DEAD_BATCH):
            end = min(first + DEAD_BATCH, count)
            self.write("plant", (f"cpu,pod=job-{i},zone=z{i % 4} v=1 {yesterday - 86400}" for i in range(first, end)))
            self.add_live(LIVE * end // count, yesterday)
            values(self.node, "plant", f"DELETE FROM cpu WHERE time < {yesterday}s")

    def churn_tables(self, tables: int, databases: int, yesterday: int) -> None:
        for run in range(databases):
            names = range(tables * run // databases, tables * (run + 1) // databases)
            self.write(f"run{run}", (f"endurance_rig_{name:06}_bearing_temperature,id={i} v=1 {yesterday}"
                                     for name in names for i in range(SERIES_PER_TABLE)))
            self.add_live(LIVE * (run + 1) // databases, yesterday)
            values(self.node, f"run{run}", f"DROP DATABASE run{run}")

    def settle(self, yesterday: int, now: int) -> None:
        """Give each live series a recent row, seal it, and wait until only those series are left."""
        def is_settled() -> bool:
            shards = self.node.status()["shards"]
            return (sum(shard["series"] for shard in shards) == LIVE
                    and not any(shard["tombstones"] or shard["compactions"] for shard in shards))

        self.add_live(LIVE, yesterday)
        self.write("plant", (f"cpu,pod=live-{i},zone=z{i % 4} v=2 {now}" for i in range(LIVE)))
        wait_until(is_settled, lambda: self.node.status()["shards"], LONG_S, 0.5)
        values(self.node, "plant", "DELETE FROM cpu WHERE time = 1")  # Every delete seals all shards.
        wait_until(is_settled, lambda: self.node.status()["shards"], LONG_S, 0.5)

    # ---- Loads ----

    def memory_mib(self) -> float:
        return int(self.node.status()["memory_anon_bytes"]) / 2**20

    def catalog_kb(self) -> float:
        return sum(file.stat().st_size for file in self.node.dir.glob("shard-*/*.mrc")) / 1e3

    def count_rows(self, q: str) -> int:
        return len(values(self.node, "plant", q))

    def sum_by_zone(self, now: int) -> int:
        form = urllib.parse.urlencode({"query": "sum by (zone) (cpu_v)", "time": now})
        status, body = self.node.post(f"/prometheus/plant/api/v1/query?{form}", b"")
        assert status == 200, body
        return sum(int(series["value"][1]) for series in json.loads(body)["data"]["result"]) // 2

    def match_anew(self) -> int:
        """The series of a regular expression are cached, so each query has its own."""
        return self.count_rows(f"SELECT last(v) FROM cpu WHERE pod =~ /ive-|x{next(self.expressions)}/ GROUP BY *")


def compare(prefix: str, young: Site, aged: Site, now: int) -> Iterator[Row]:
    def best_ms(site: Site, query: Callable[[Site], int]) -> float:
        def run() -> None:
            assert query(site) == LIVE

        return cost_ms(site.node, run, TIMES)

    queries: dict[str, Callable[[Site], int]] = {
        "last(v) GROUP BY *": lambda site: site.count_rows("SELECT last(v) FROM cpu GROUP BY *"),
        "an hour's rows": lambda site: site.count_rows(f"SELECT * FROM cpu WHERE time > {now}s - 1h"),
        "SHOW TAG VALUES": lambda site: site.count_rows("SHOW TAG VALUES FROM cpu WITH KEY = pod"),
        "PromQL sum by": lambda site: site.sum_by_zone(now),
        "a new expression": Site.match_anew,
    }
    for name, query in queries.items():
        rounds = [(best_ms(young, query), best_ms(aged, query)) for _ in range(ROUNDS)]
        yield Row(f"{prefix}: {name}", "ms", min(ms for ms, _ in rounds), min(ms for _, ms in rounds), 2)
    yield Row(f"{prefix}: catalog", "KB", young.catalog_kb(), aged.catalog_kb(), 2)
    time.sleep(DECAY_S)
    yield Row(f"{prefix}: memory", "MiB", young.memory_mib(), aged.memory_mib(), 2)
    for site in young, aged:
        assert site.node.stop() == 0
        site.cluster.start()
        assert all(query(site) == LIVE for query in queries.values())
    yield Row(f"{prefix}: memory, restarted", "MiB", young.memory_mib(), aged.memory_mib(), 2)


def rows(prefix: str, programs: pathlib.Path, directory: pathlib.Path, shards: int,
         age: Callable[[Site, int], None]) -> Iterator[Row]:
    now = int(time.time())
    yesterday = now - 86400
    young, aged = Site(programs, directory / "young", shards), Site(programs, directory / "aged", shards)
    with young.cluster, aged.cluster:
        for site in young, aged:
            site.cluster.start()
        age(aged, yesterday)
        for site in young, aged:
            site.settle(yesterday, now)
        yield from compare(prefix, young, aged, now)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--dead-series", type=int, default=20_000_000, help="series that have lost their rows")
    parser.add_argument("--dropped-tables", type=int, default=200_000, help="tables in all dropped databases")
    parser.add_argument("--dropped-databases", type=int, default=2000, help="databases that were dropped")


def series_rows(arguments: argparse.Namespace, directory: pathlib.Path) -> Iterator[Row]:
    return rows("dead series", arguments.bin, directory, 1,
                lambda site, yesterday: site.churn_series(arguments.dead_series, yesterday))


def table_rows(arguments: argparse.Namespace, directory: pathlib.Path) -> Iterator[Row]:
    return rows("dropped tables", arguments.bin, directory, 4, lambda site, yesterday: site.churn_tables(
        arguments.dropped_tables, arguments.dropped_databases, yesterday))
