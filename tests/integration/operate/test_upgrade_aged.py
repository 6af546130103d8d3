"""A site that has aged under an earlier release is upgraded node by node, and then shrinks by itself."""
import random
import time
import urllib.parse

import pytest

from harness import BIN, TIMEOUT, releases, total, wait_success, wait_until

pytestmark = pytest.mark.default_election_timeout

DAY = 86400
DAYS, DEAD_SERIES, DROPPED_DATABASES = 300, 20_000, 20
TODAY = int(time.time()) // DAY * DAY
# An upgraded site keeps its series for a week, since programs with an older library may still have their IDs.
NO_WEEK = {"MILLRACE_FAULT": "old_ids.expire:broken:1"}


def execute(node, statement):
    wait_success(lambda: node.run("query", "--db", "plant", statement))


def write(node, lines, database="plant"):
    node.write("/write?" + urllib.parse.urlencode({"db": database, "precision": "s"}), "".join(lines))


def seal(node):
    execute(node, "DELETE FROM seals WHERE time = 1")


def age(cluster):
    """Leave daily segments, series without rows, dropped databases, and the overlapping segments of a forecast."""
    node, values = cluster.nodes[0], random.Random(1)
    execute(node, "CREATE DATABASE plant WITH DURATION 4000d")
    write(node, [f"seals v=0 {TODAY}\n"])
    for first in range(0, DAYS, 50):
        write(node, (f"pump,id={pump} v={values.random()!r},n={day}i {TODAY - (day + 40) * DAY + pump}\n"
                     for day in range(first, first + 50) for pump in range(5)))
        seal(node)
    write(node, (f"jobs,id=job-{job} v=1 {TODAY - 2 * DAY}\n" for job in range(DEAD_SERIES)))
    execute(node, "DELETE FROM jobs")
    for number in range(DROPPED_DATABASES):
        write(node, [f"table{number} v=1 {TODAY}\n"], f"passing{number}")
    for number in range(DROPPED_DATABASES):
        execute(node, f"DROP DATABASE passing{number}")
    for run in range(40):
        write(node, (f"forecast v={run} {TODAY + (run // 2 + 20 + 4 * hour) * 3600}\n" for hour in range(72)))
        seal(node)
    wait_until(lambda: min(total(cluster, "retired_series")) >= DEAD_SERIES, "the series are not retired")


def files(node, suffix):
    """The sizes of a shard's files by their names. A file may vanish at any time."""
    try:
        return {path.name: path.stat().st_size for path in (node.dir / "shard-0").glob(f"*.{suffix}")}
    except FileNotFoundError:
        return files(node, suffix)


def export(node):
    return sorted(wait_success(lambda: node.run("export", "--db", "plant")).splitlines())


@pytest.mark.long
@pytest.mark.parametrize("release", [releases.param("0.8.1"), releases.param("0.10.0")])
def test_an_aged_site_is_upgraded_and_then_shrinks(make_cluster, release):
    cluster = make_cluster(shards=1, settings="storage: {erase_after: 1s}\n")
    for node in cluster.nodes:
        node.bin = releases.programs(release)
    cluster.start().finalize()
    first = cluster.nodes[0]
    age(cluster)
    rows, catalog_bytes = export(first), sum(files(first, "mrc").values())
    assert len(rows) > 5 * DAYS and len(files(first, "mrs")) > DAYS

    for node in cluster.nodes:
        assert node.stop() == 0, node.tail()
        node.bin = BIN
        node.start(environment=NO_WEEK)
        cluster.wait_ready()
        write(node, [f"seals v=0 {TODAY}\n"])
        seal(node)
        cluster.wait_equal()
        assert export(node) == rows
    assert len(files(first, "mrs")) > DAYS, "the site could not be rolled back"

    def has_shrunk():
        sizes = [(files(node, "mrs"), files(node, "mrc")) for node in cluster.nodes]
        segments, catalog = sizes[0]
        return sizes == [sizes[0]] * 3 and len(segments) < DAYS // 4 and sum(catalog.values()) < catalog_bytes // 10

    cluster.finalize()
    wait_until(has_shrunk, lambda: (len(files(first, "mrs")), files(first, "mrc"), catalog_bytes), 2 * TIMEOUT)
    assert total(cluster, "retired_series") == [0] * 3
    assert export(first) == rows
    for name in files(first, "mrs") | files(first, "mrc"):
        assert len({(node.dir / "shard-0" / name).read_bytes() for node in cluster.nodes}) == 1, name

    write(first, [f"jobs,id=job-7 v=2 {TODAY}\n"])
    assert set(export(first)) - set(rows) == {f"jobs,id=job-7 v=2 {TODAY}000000000"}
