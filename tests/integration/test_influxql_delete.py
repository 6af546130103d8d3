"""/query: deletes are done on all nodes when they are answered, and a dropped table takes other types.

CYCLES makes the tests longer. influxql_cases_delete.py compares the conditions with InfluxDB.
"""
import concurrent.futures
import json
import os
import shutil
import threading

import pytest

from cluster import Cluster, total, wait_until
from influxql_oracle import Case, send
from influxql_topics import finalize, write
from messages import STORED, ROW, Device

CYCLES = int(os.environ.get("CYCLES", "1"))


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("delete"), shards=2, settings="storage: {erase_after: 1s}\n")
    try:
        cluster.start()
        finalize(cluster)
        yield cluster
    finally:
        codes = cluster.close()
    assert set(codes) <= {0}, [node.tail() for node in cluster.nodes]
    shutil.rmtree(cluster.dir)


def results(node, database, q):
    status, body = send(node.http, Case(q, url=f"db={database}")).split(" ", 1)
    assert status == "200", body
    return json.loads(body)["results"]


def ask(node, database, q):
    """The last column of all rows."""
    found = results(node, database, q)
    assert not any("error" in result for result in found), found
    return [row[-1] for result in found for series in result.get("series", []) for row in series["values"]]


def own(site, node, database, *flags):
    """The values of the table m in the node's own replicas."""
    result = site.run("query", "--db", database, "--table", "m", "--consistency", "any", "--format", "csv", *flags,
                      node=node)
    assert result.returncode == 0, result
    return sorted(line.split(",")[-1] for line in result.stdout.splitlines()[1:])


def test_policies_are_deleted_from_and_neighbours_are_not(site):
    first, second, _ = site.nodes
    ask(first, "", "CREATE DATABASE a; CREATE RETENTION POLICY r ON a DURATION INF")
    for database in ["a", "a/r", "a/own", "ab"]:
        write(first.http, database, ["m,h=x v=1i 1", "m,h=y v=2i 2", "mm,h=x v=3i 3"])
    write(first.http, "a/r", ['z h="a field" 1'])
    assert "fields not supported" in results(second, "a&consistency=any", "DELETE WHERE h != 'x'")[0]["error"]
    ask(second, "a&rp=r", "DROP SERIES FROM m WHERE h = 'x'")
    for node in site.nodes:
        assert [own(site, node, name) for name in ["a/r", "a", "a/own", "ab"]] == [["2"]] * 2 + [["1", "2"]] * 2
    assert ask(first, "a", "SHOW SERIES") == ["m,h=y", "mm,h=x", "z"]
    write(first.http, "a", ["m,h=x v=4i 1"])
    assert ask(first, "a", "SHOW SERIES FROM m") == ["m,h=x", "m,h=y"]


def test_more_tables_and_values_than_one_tombstone_takes(site):
    node = site.nodes[0]
    write(node.http, "b", [f"m,a={i:0500},b={i * 7 % 300:0500} v={i}i 1" for i in range(150)]
          + [f"{'t' * 900}{i},h={h} v=1i 1" for i in range(12) for h in "xy"])
    ask(node, "b", "DROP SERIES FROM m WHERE a =~ /[0-4]$/ AND b !~ /[14]$/; DELETE WHERE h =~ /x/")
    assert own(site, node, "b") == sorted(str(i) for i in range(150) if i % 10 > 4 or i * 7 % 10 in (1, 4))
    assert ask(node, "b", "SHOW TAG VALUES WITH KEY = h") == ["y"] * 12


def test_each_delete_of_a_script_is_done_on_all_nodes(site):
    count = 9 * CYCLES
    write(site.nodes[0].http, "c", [f"m,h={i} v={i}i 1" for i in range(count + 1)])
    for i in range(count):
        ask(site.nodes[i % 3], "c", f"DROP SERIES WHERE h = '{i}'")
        for node in site.nodes:
            assert len(ask(node, "c&consistency=any", "SHOW SERIES")) == count - i


def test_a_drop_among_writers_of_two_types_leaves_one(site):
    stop = threading.Event()

    def writer(node, value):
        while not stop.wait(0.005):
            node.post("/write?db=e", "\n".join(f"m,h={h} v={value}" for h in range(6)).encode())

    write(site.nodes[0].http, "e", ["m v=true"])
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writers = [pool.submit(writer, *pair) for pair in zip(site.nodes, ["1i", '"x"', "1i"])]
        try:
            for i in range(2 * CYCLES):
                ask(site.nodes[i % 3], "e", "DROP MEASUREMENT m")
                assert set(own(site, site.nodes[i % 3], "e")) in (set(), {"1"}, {"x"})
        finally:
            stop.set()
    assert [each.exception() for each in writers] == [None] * 3


def test_a_dropped_table_takes_another_type_at_once_and_for_good(site):
    first, second, third = site.nodes
    write(first.http, "d", ["gone v=1 1", "stays v=1 1", *(f"m,h={h} v=0.5,old=1 9" for h in range(8))])
    with Device(third) as device:
        assert device.use("d") == device.ask(ROW, b"m,h=0 v=0.5 9") == STORED
        ask(first, "d", "DELETE FROM m WHERE h = '7'; SELECT last(v) FROM m; DROP MEASUREMENT m")
        assert device.ask(ROW, b"m,h=0 v=7i 1") == STORED
    assert second.post("/write?db=d", b"m,h=1 v=7i 1")[0] == 204
    assert site.run("write", "--db", "d", data="m,h=2 v=7i 1\n").returncode == 0
    assert ask(third, "d", "SELECT sum(v) FROM m") == [21]

    assert third.stop() == 0
    ask(second, "d", "DROP SERIES FROM m, gone")
    write(first.http, "d", ['m,h=1 v="x" 0'])
    third.start()
    site.wait_ready()
    site.wait_equal()
    wait_until(lambda: CYCLES == 1 or not any(total(site, "tombstones")), "the rows are not erased", 60)
    for node in site.nodes:
        assert own(site, node, "d") == own(site, node, "d", "--last") == ["x"]
        assert ask(node, "d&consistency=any", "SHOW SERIES") == ["m,h=1", "stays"]
        assert ask(node, "d", "SHOW FIELD KEYS") == ["string", "float"]
