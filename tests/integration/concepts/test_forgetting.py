"""Shards forget series without rows, while writers of every kind and release still have their IDs."""
import contextlib
import itertools
import signal
import struct
import subprocess
import time

import pytest
from harness import BIN, TIMEOUT, millrace, must, releases, replica_files, spawn, total, wait_until
from harness.frames import crc32c
from harness.influxql import results
from harness.messages import STORED, Device
from harness.mqtt import Client
from harness.problems import listed, wait_problem
from harness.rollups import do, values
from harness.uplink import Center, End, Site
from harness.waiting import COMMAND_PAUSE

pytestmark = pytest.mark.default_election_timeout

START_S = (int(time.time()) - 86400) // 3600 * 3600
SERIES = 12  # Of each writer.
MANY = 2500  # So many series make two shards forget them at once, instead of after a minute.
IDS_MAX = 4294967280
SETTINGS = "storage: {erase_after: 1s}\n"
SUMS = "SELECT sum(v) AS v {} FROM pump GROUP BY time(1h), * fill(none)"


class Ledger:
    """The lines that a database must have. Each round has an hour of its own, and no two rows have the same value."""

    def __init__(self, end):
        self.end, self.lines, self.numbers = end, {}, itertools.count()

    def rows(self, writer, hour, count=SERIES, table="pump"):
        time_ns = (START_S + hour * 3600) * 10**9
        lines = [f"{table},id={writer}-{n} v={next(self.numbers)}.{n}1 {time_ns}" for n in range(count)]
        self.lines.setdefault(hour, []).extend(lines)
        return lines

    def delete(self, hour):
        """A delete of a range of time frees no field types, so all writers keep their IDs."""
        first, end = ((START_S + each * 3600) * 10**9 for each in (hour, hour + 1))
        statement = f"DELETE WHERE time >= {first} AND time < {end}"
        wait_until(lambda: "error" not in results(self.end.cluster.nodes[0], self.end.database, statement)[0],
                   "the delete fails")  # A leader may die meanwhile.
        self.lines.pop(hour, None)

    def expected(self):
        return sorted(itertools.chain(*self.lines.values()))

    def wait_stored(self):
        wait_until(lambda: self.end.export() == self.expected(),
                   lambda: sorted(set(self.end.export()) ^ set(self.expected())), pause_max=COMMAND_PAUSE)


@contextlib.contextmanager
def library(programs, cluster):
    """One process with the library of a release, which must see no error. Yields a function for lines."""
    with spawn(programs / "millrace", "write", "-", "--db", "plant", "--node", cluster.natives(), text=True,
               stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        try:
            yield lambda lines: print(*lines, sep="\n", file=process.stdin, flush=True)
            output = process.communicate()[0]
            assert process.returncode == 0, output
        finally:
            process.kill()


def post(node, lines):
    """Only an election may make a request fail."""
    def is_stored():
        status, body = node.request(node.http, "/write?db=plant", "\n".join(lines).encode())
        assert status == 204 or status == 503 and "forgotten" not in body, body
        return status == 204

    wait_until(is_stored, node.tail)


def wait_series(cluster, live):
    """Wait until the catalogs of each node have so many series with rows, and none without."""
    def found():
        return list(zip(total(cluster, "series"), total(cluster, "retired_series")))

    cluster.wait_equal()  # An earlier status could lack the series altogether.
    audit = 2 * len(cluster.nodes)  # The audit trail may have so many.
    wait_until(lambda: all(without == 0 and 0 <= series - live <= audit for series, without in found()),
               found, TIMEOUT + 60, COMMAND_PAUSE)


def test_forgotten_series_return_through_every_writer_and_reach_every_reader(make_cluster):
    old = releases.programs(releases.PREVIOUS)
    center = Center(make_cluster(nodes=1, shards=1, workers=1, settings=SETTINGS))
    cluster = make_cluster(shards=2, settings=SETTINGS)
    node, other, victim = cluster.nodes
    node.config.write_text(node.config.read_text() + f"mqtt: {{port: {node.native + 4}, database: plant}}\n")
    site = Site(cluster, center)
    ledger, followed = Ledger(site), []
    do(node, "plant", "CREATE RETENTION POLICY year ON plant DURATION INF REPLICATION 1")
    do(node, "plant", f"""CREATE CONTINUOUS QUERY sums ON plant RESAMPLE EVERY 300ms BEGIN
                          {SUMS.format("INTO year.sums")} END""")

    def write(hour):
        for_old_library(ledger.rows("old", hour))
        for_library(ledger.rows("library", hour))
        assert device.write(*ledger.rows("device", hour)) == [STORED] * SERIES
        assert broker.publish_all(("pumps", line) for line in ledger.rows("mqtt", hour)) == [0] * SERIES
        for at, line in enumerate(ledger.rows("single", hour)):  # These pass from one worker to another.
            post((node, other)[at % 2], [line])
        post(other, ledger.rows("bulk", hour, MANY))

    def check():
        ledger.wait_stored()
        site.wait_equal()
        wait_until(lambda: values(do(node, "plant", "SELECT v FROM year.sums GROUP BY *")).items() == {
            ("sums", *key[1:]): value for key, value in values(do(node, "plant", SUMS.format(""))).items()}.items(),
            "the rollup differs from the rows", pause_max=COMMAND_PAUSE)

    def forget(hour, fault):
        """Delete the rows of an hour, and wait until their series are gone, although a node dies meanwhile."""
        assert victim.stop() == 0
        victim.start(environment={"MILLRACE_FAULT": fault})
        cluster.wait_ready()
        ledger.delete(hour)
        assert victim.wait_exit() == -signal.SIGKILL
        victim.start()
        cluster.wait_ready()
        wait_series(cluster, 2 * SERIES)  # The steady ones, and their rollups.
        wait_series(center.cluster, SERIES)
        check()

    def write_and_follow(hour):
        write(hour)
        check()
        followed.extend(site.admin("tail", "--db", "plant", "--once", "--name", "copy", "--all").splitlines())
        written.extend(ledger.lines[hour])

    with library(old, cluster) as for_old_library, library(BIN, cluster) as for_library, Device(other) as device, \
            Client(node.native + 4) as broker, site.gateway():
        assert device.use("plant") == STORED
        post(node, ledger.rows("steady", 0))
        written = ledger.expected()
        write_and_follow(1)
        for hour, fault in enumerate(["seal.catalog:kill:1", "seal.manifest:kill:3"], 1):
            forget(hour, fault)
            write_and_follow(hour + 1)
    assert set(followed) == set(written)
    replica_files(cluster)


def skip_ids(node, left):
    """Make a stopped node's only shard lack all but `left` IDs, as if their series had come and gone."""
    for name in ("manifest.mrm", "manifest.mrm.copy"):
        path = node.dir / "shard-0" / name
        data = bytearray(path.read_bytes())
        files, = struct.unpack_from("<I", data, 64)
        series = sum(struct.unpack_from("<I", data, 72 + 28 * at)[0] for at in range(files))
        struct.pack_into("<I", data, 68 + 28 * files, IDS_MAX - left - series)
        struct.pack_into("<I", data, 4, crc32c(data[8:]))
        path.write_bytes(data)


def test_a_shard_without_ids_warns_rejects_only_new_series_and_is_renumbered_by_a_restore(make_cluster, tmp_path):
    cluster = make_cluster(nodes=1, shards=1, workers=1, settings=SETTINGS)
    site, node = End(cluster, "plant"), cluster.nodes[0]
    site.start()
    ledger = Ledger(site)

    def forget_many():
        post(node, ledger.rows("bulk", 1, MANY))
        ledger.delete(1)
        wait_series(cluster, SERIES)
        ledger.delete(1)  # This seals the shard.

    post(node, ledger.rows("steady", 0))
    forget_many()
    wait_until(lambda: total(cluster, "head_rows") == [0], "the rows are not sealed")
    assert node.stop() == 0
    skip_ids(node, MANY + 100)
    cluster.start()
    assert "restore --split" in wait_problem(node, "limit", f"of {IDS_MAX} series IDs are used")["remedy"]
    forget_many()

    last = ledger.rows("last", 2, 200)
    status, body = node.post("/write?db=plant", "\n".join(last + ledger.rows("steady", 3)).encode())
    assert status == 400 and f"it has used all {IDS_MAX} series IDs" in body, body
    ledger.lines[2] = [line for line in site.export() if ",id=last-" in line]
    assert 98 <= len(ledger.lines[2]) <= 100 and set(ledger.lines[2]) <= set(last)  # The audit trail may take two.
    ledger.wait_stored()
    ledger.delete(0)
    assert node.stop() == 0
    cluster.start()
    ledger.wait_stored()

    must(node.run("backup", node.dir, tmp_path / "backup"))
    again = make_cluster(nodes=1, shards=1, workers=1, name="again")
    must(millrace("restore", "--id", 1, "--cluster", "again", "--nodes", 1, "--split", 1, tmp_path / "backup",
                  again.nodes[0].dir))
    ledger.end = End(again.start(), "plant")
    post(again.nodes[0], ledger.rows("new", 4))
    ledger.wait_stored()
    assert not [each for each in listed(again.nodes[0])[1] if each["kind"] == "limit"]
