"""A part of bench_years.py: a site with ten years of rows against one with a single year.

Each site has one node, one shard, and ten databases with a retention of 4000 days. In each of these, the series
`pump,id=1` has a row for every hour up to today's midnight, whose field `v` is the number of that hour since 1970.
The history is generated with a file for each day, as seals leave it, and the node then merges those.
"""
import os
import pathlib
import random
import resource
import shutil
import struct
import time
from typing import Any, Callable, Iterator

from harness import Cluster, run, wait_until
from years_measure import Row, cost_ms, cpu_ms, values

DATABASES = [f"db{i}" for i in range(10)]
HOUR, DAY = 3600, 86400
MIDNIGHT = int(time.time()) // DAY * DAY
SEAL_BYTES = 64 * 1024
SETTINGS = f"storage: {{seal_bytes: {SEAL_BYTES}, scrub_rate: 0, erase_after: 1s}}\n"
SPAN_DAYS = 32  # What the node merges under this retention.
ROUNDS = 5  # Other processes can only add to a CPU time, so short loads count with their best round.
LONG_S = 1800  # The deadline of work that reads or writes every file.


def segment_names(data_dir: pathlib.Path) -> set[str]:
    return {path.name for path in data_dir.glob("shard-0/*.mrs")}


class Site:
    def __init__(self, programs: pathlib.Path, directory: pathlib.Path, days: int) -> None:
        self.cluster = Cluster(directory, nodes=1, shards=1, workers=1, settings=SETTINGS, programs=programs)
        self.node = self.cluster.nodes[0]
        self.first = MIDNIGHT - days * DAY  # The timestamp of the oldest row.
        self.days = days

    def age(self, generator: pathlib.Path, span_days: int | None) -> None:
        """Create the site and its history. The node is stopped afterwards."""
        self.cluster.start()
        for database in DATABASES:
            values(self.node, database, f"CREATE DATABASE {database} WITH DURATION 4000d")
        for database in DATABASES * 12:  # The history needs log indexes.
            self.node.write(f"/write?db={database}&precision=s", f"pump,id=1 v={MIDNIGHT // HOUR}i {MIDNIGHT}")
        self.await_seal(self.delete_nothing)
        assert self.node.stop() == 0
        result = run(generator, self.node.dir / "shard-0", self.days, span_days or 1, timeout=LONG_S)
        assert result.returncode == 0, result.stderr
        os.sync()
        if span_days is None:
            self.merge()
        elif span_days == 1:
            self.cluster.environment = {"MILLRACE_FAULT": "rule.spans:broken:1"}

    def merge(self) -> None:
        """Let the node merge the days of all past spans, without waiting for them to become quiet."""
        today = MIDNIGHT // DAY
        spans = today // SPAN_DAYS - (today - self.days) // SPAN_DAYS
        expected = len(DATABASES) * (spans + today % SPAN_DAYS + 1)
        self.node.start(environment={"MILLRACE_FAULT": "rule.quiet:broken:1"})
        self.cluster.wait_ready()
        wait_until(lambda: 0 < self.shard()["segments"] <= expected, self.shard, LONG_S, 0.5)
        for database in DATABASES:
            self.check_rows(self.node, database, self.first)
        assert self.node.stop() == 0

    def shard(self) -> dict[str, Any]:
        return dict(self.node.status()["shards"][0])

    def written_bytes(self) -> int:
        """What was written to the shard's files. The log is left out, since it is allocated in large steps."""
        return sum(int(self.node.metric(f"millrace_storage_{kind}_bytes_total"))
                   for kind in ("sealed", "compacted", "catalog", "manifest"))

    def check_rows(self, node: Any, database: str, first: int) -> None:
        hours = range(first // HOUR, MIDNIGHT // HOUR + 1)
        assert values(node, database, "SELECT count(v), sum(v) FROM pump") == [[0, len(hours), sum(hours)]]

    # ---- Seals ----

    def sealed_index(self) -> int:
        """Read from the manifest's header, since polling the status would add to the node's CPU time."""
        with open(self.node.dir / "shard-0/manifest.mrm.copy", "rb") as file:
            return int(struct.unpack("<24xQ", file.read(32))[0])

    def await_seal(self, cause: Callable[[], None]) -> None:
        before = self.sealed_index()
        cause()
        wait_until(lambda: self.sealed_index() > before, "the shard is not sealed")

    def fill_head(self) -> None:
        text = random.randbytes(SEAL_BYTES // 3).hex()
        self.node.write("/write?db=db1", f'notes a="{text}",b="{text[::-1]}" {time.time_ns()}')

    def delete_nothing(self) -> None:
        values(self.node, "db1", "DELETE FROM pump WHERE time = 1")

    # ---- Loads ----

    def start_ms(self) -> float:
        self.cluster.start()
        return cpu_ms(self.node)

    def idle_ms(self) -> float:
        return min(cost_ms(self.node, lambda: time.sleep(2)) for _ in range(3)) / 2

    def query_ms(self, q: str, expected: list[list[Any]]) -> float:
        def query() -> None:
            found = values(self.node, "db0", q)
            assert found == expected, (q, found, expected)

        return min(cost_ms(self.node, query, 20) for _ in range(ROUNDS))

    def seal_ms_and_kb(self, cause: Callable[[], None]) -> tuple[float, float]:
        for _ in range(2):  # The first seals after a start write the whole manifest.
            self.await_seal(cause)
        written = self.written_bytes()
        ms = min(cost_ms(self.node, lambda: self.await_seal(cause), 4) for _ in range(ROUNDS))
        return ms, (self.written_bytes() - written) / (4 * ROUNDS) / 1e3

    def scrub_ms(self) -> float:
        def scrub() -> None:
            result = self.cluster.run("scrub", timeout=LONG_S)
            assert result.returncode == 0, result

        ms = cost_ms(self.node, scrub)
        status = self.node.status()["scrub"]
        assert status["found"] == 0 and status["files"] >= self.shard()["segments"], status
        return ms

    def command_ms(self, *arguments: Any) -> float:
        """The CPU time of a command that works on the files of the stopped node."""
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        result = run(self.cluster.bin / "millrace", *arguments, timeout=LONG_S)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        assert result.returncode == 0, result
        return (after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime) * 1000

    def prune_mb(self) -> float:
        """Delete the oldest 365 days of one database, and wait until their rows are erased."""
        def is_erased() -> bool:
            shard = self.shard()
            return bool(shard["sealed"] > sealed and shard["tombstones"] == 0 and shard["compactions"] == 0)

        written, sealed, first = self.written_bytes(), self.sealed_index(), self.first + 365 * DAY
        values(self.node, "db9", f"DELETE FROM pump WHERE time < {first}s")
        wait_until(is_erased, self.shard, LONG_S, 0.2)
        written = self.written_bytes() - written
        self.check_rows(self.node, "db9", first)
        return written / 1e6

    def copy_ms(self) -> float:
        """The CPU time of both nodes until a new one has the shard."""
        before = cpu_ms(self.node)
        new = self.cluster.add_node(wait=False)
        wait_until((new.dir / "shard-0/manifest.mrm.copy").exists, new.tail, LONG_S, 0.1)
        ms = cpu_ms(self.node) + cpu_ms(new) - before
        self.cluster.wait_settled()
        self.cluster.wait_equal()
        wait_until(lambda: segment_names(new.dir) == segment_names(self.node.dir), "the replicas have different files")
        self.check_rows(new, "db0", self.first)
        return ms

    # ---- Groups of loads. Each begins and ends with a stopped node. ----

    def routine(self) -> Iterator[Row]:
        def row(seconds: int) -> list[int]:
            return [seconds, seconds // HOUR]

        yield figure("start", "ms", self.start_ms(), 12)
        yield figure("segments", "", len(segment_names(self.node.dir)))
        time.sleep(1)
        yield figure("idle", "ms/s", self.idle_ms(), 2)
        day = range(MIDNIGHT - DAY, MIDNIGHT, HOUR)
        queries: list[tuple[str, str, list[list[Any]]]] = [
            ("a day's panel", f"SELECT mean(v) FROM pump WHERE time >= {day.start}s AND time < {day.stop}s "
                              "GROUP BY time(1h)", list(map(row, day))),
            ("first", "SELECT first(v) FROM pump", [row(self.first)]),
            ("last", "SELECT last(v) FROM pump", [row(MIDNIGHT)]),
            ("last, with its tag", "SELECT last(v), id FROM pump", [[*row(MIDNIGHT), "1"]]),
            ("a day's time-weighted mean", f"SELECT time_weighted_mean(v) FROM pump WHERE time >= {day.start}s "
                                           f"AND time < {day.stop}s", [[day.start, day.start // HOUR + 11.5]]),
            ("LIMIT 1", "SELECT v FROM pump LIMIT 1", [row(self.first)]),
            ("LIMIT 1, descending", "SELECT v FROM pump ORDER BY time DESC LIMIT 1", [row(MIDNIGHT)])]
        for load, q, expected in queries:
            yield figure(load, "ms", self.query_ms(q, expected), 2)
        assert self.node.stop() == 0

    def seals(self) -> Iterator[Row]:
        self.cluster.start()
        for load, cause in ("a seal", self.fill_head), ("a delete with its seal", self.delete_nothing):
            ms, kb = self.seal_ms_and_kb(cause)
            yield figure(load, "ms", ms, 2)
            yield figure(f"{load}, written", "KB", kb, 2)
        self.check_rows(self.node, "db1", self.first)
        assert self.node.stop() == 0

    def files(self) -> Iterator[Row]:
        backup, restored = self.cluster.dir / "backup", self.cluster.dir / "restored"
        yield figure("fsck", "ms", self.command_ms("fsck", self.node.dir), 12)
        yield figure("backup", "ms", self.command_ms("backup", self.node.dir, backup), 12)
        yield figure("restore", "ms", self.command_ms("restore", "--id", 1, "--cluster", "new", backup, restored), 12)
        for copy in backup, restored:
            assert segment_names(copy) == segment_names(self.node.dir)
            shutil.rmtree(copy)
        self.cluster.start()
        yield figure("scrub", "ms", self.scrub_ms(), 12)
        assert self.node.stop() == 0

    def pruning(self) -> Iterator[Row]:
        self.cluster.start()
        yield figure("pruning a year, written", "MB", self.prune_mb())._replace(aged_max=10)
        assert self.node.stop() == 0

    def copying(self) -> Iterator[Row]:
        self.cluster.start()
        yield figure("copying to a new node", "ms", self.copy_ms(), 12)


GROUPS = {group.__name__: group for group in (Site.routine, Site.seals, Site.files, Site.pruning, Site.copying)}


def figure(load: str, unit: str, value: float, ratio_max: float | None = None) -> Row:
    """The row of a single site."""
    return Row(load, unit, value, value, ratio_max)


def rows(programs: pathlib.Path, directory: pathlib.Path, generator: pathlib.Path, span_days: int | None,
         groups: list[str]) -> Iterator[Row]:
    young, aged = Site(programs, directory / "young", 365), Site(programs, directory / "aged", 3650)
    with young.cluster, aged.cluster:
        for site in young, aged:
            site.age(generator, span_days)
        for group in (group for name, group in GROUPS.items() if name in groups):
            for before, after in zip(list(group(young)), list(group(aged)), strict=True):
                yield after._replace(young=before.young)
