"""Small days are merged under a retention, and pruned. No kill changes a row, and expired rows stay invisible."""
import json
import random
import signal
import struct
import time
from urllib.parse import urlencode

import pytest
from harness import must, replica_files, total, wait_until
from harness.rollups import do, values, wait_complete
from harness.uplink import Center, Site

pytestmark = pytest.mark.default_election_timeout

DAY = 86400
DAYS = 300
AT_ONCE = "rule.quiet:broken:1"  # Merges do not wait for a quiet minute.


def influxql(cluster, text):
    code, body = cluster.nodes[0].post("/query?" + urlencode({"db": "plant", "q": text, "epoch": "s"}), b"")
    result = json.loads(body)["results"][0]
    assert code == 200 and "error" not in result, body
    return [row for series in result.get("series", []) for row in series["values"]]


def export(cluster):
    return sorted(must(cluster.run("export", "--db", "plant")).splitlines())


def from_time(lines, first):
    return [line for line in lines if int(line.split()[-1]) >= first * 10**9]


def restart(cluster, faults):
    for node, fault in zip(cluster.nodes, faults):
        node.kill()
        node.start(environment={"MILLRACE_FAULT": fault})


def settle(cluster, is_done, deaths=0):
    """Wait for a condition on all nodes, and start those again that die at their fault point."""
    dead = []

    def is_settled():
        for node in cluster.nodes:
            if not node.is_up():
                assert node.process.returncode == -signal.SIGKILL, node.tail()
                dead.append(node)
                node.start(environment={"MILLRACE_FAULT": AT_ONCE})
        return len(dead) == deaths

    wait_until(is_settled, lambda: f"{len(dead)} of {deaths} fault points were met")
    cluster.wait_ready()
    wait_until(lambda: is_done() and not any(total(cluster, "compactions") + total(cluster, "tombstones")),
               lambda: total(cluster, "segments"))
    cluster.wait_equal()
    replica_files(cluster)


def expect_only(cluster, lines):
    """Each way to read finds these rows, and no earlier one."""
    times = sorted(int(line.split()[-1]) // 10**9 for line in lines)
    assert export(cluster) == lines
    assert sorted(set(must(cluster.run("tail", "--db", "plant", "--all", "--once")).splitlines())) == lines
    assert influxql(cluster, "SELECT count(v) FROM d")[0][1] == len(lines)
    assert influxql(cluster, "SELECT first(v) FROM d")[0][0] == times[0]
    assert influxql(cluster, "SELECT v FROM d LIMIT 1")[0][0] == times[0]
    assert influxql(cluster, "SELECT max(v), percentile(v, 100) FROM d")[0][1:] == [-times[0]] * 2
    assert influxql(cluster, "SELECT last(v) FROM d WHERE k = 'early'") == []
    listed, = json.loads(must(cluster.run("db", "list", "--json")))
    assert listed["rows"] == len(lines), listed
    wait_until(lambda: influxql(cluster, "SHOW TAG VALUES WITH KEY = k") == [["k", "a"]], "an expired series is listed")


def test_days_are_merged_expired_and_pruned_with_kills(make_cluster):
    cluster = make_cluster(shards=1, settings="storage: {erase_after: 1s}\n",
                           environment={"MILLRACE_FAULT": "rule.spans:broken:1"})
    cluster.start()
    must(cluster.run("db", "create", "plant", "--retention", "4000d"))
    first = (int(time.time()) // DAY - 1000) // 32 * 32 * DAY  # The start of a span.
    chance = random.Random(1)
    for start in range(0, DAYS, 60):
        times = [first + day * DAY + 3600 * hour for day in range(start, start + 60) for hour in (1, 2)]
        text = "".join(f"d,k=a v={-at}i,w={chance.uniform(-1, 1)!r} {at}\n" for at in times)
        cluster.nodes[0].write("/write?db=plant&precision=s", text + f"d,k=early v=1i {first}\n" * (start == 0))
        influxql(cluster, "DELETE FROM d WHERE time = 1")  # This seals the rows.
    settle(cluster, lambda: total(cluster, "segments") == [DAYS] * 3)
    lines = export(cluster)
    assert len(lines) == 2 * DAYS + 1

    restart(cluster, [f"{AT_ONCE},{point}" for point in
                      ("compact.segment:kill:3", "compact.manifest:kill:1", "compact.remove:kill:40")])
    settle(cluster, lambda: total(cluster, "segments") == [10] * 3, deaths=3)
    assert export(cluster) == lines

    # The cutoff falls into the first span, which keeps its expired rows.
    retention = int(time.time()) - (first + 10 * DAY + DAY // 2)
    must(cluster.run("db", "alter", "plant", "--retention", f"{retention}s"))
    lines = from_time(lines, first + 10 * DAY)
    wait_until(lambda: export(cluster) == lines, "the rows do not expire")
    expect_only(cluster, lines)
    assert total(cluster, "segment_rows") == [2 * DAYS + 1] * 3

    # A longer retention brings none back, and erases them.
    must(cluster.run("db", "alter", "plant", "--retention", "4000d"))
    expect_only(cluster, lines)
    settle(cluster, lambda: total(cluster, "segment_rows") == [len(lines)] * 3)
    expect_only(cluster, lines)

    # Only the command that drops the emptied spans removes a file, and the last of them is rewritten.
    restart(cluster, [AT_ONCE, f"{AT_ONCE},seal.remove:kill:2", f"{AT_ONCE},compact.manifest:kill:1"])
    cluster.wait_ready()
    influxql(cluster, f"DELETE FROM d WHERE time < {first + 200 * DAY}s")
    lines = from_time(lines, first + 200 * DAY)
    settle(cluster, lambda: total(cluster, "segment_rows") == [len(lines)] * 3, deaths=2)
    assert total(cluster, "segments") == [4] * 3
    expect_only(cluster, lines)


def test_uplinks_rollups_and_promql_see_no_expired_row_of_a_span(make_cluster):
    cluster = make_cluster(nodes=1, shards=1, environment={"MILLRACE_FAULT": AT_ONCE})
    center = Center(make_cluster(nodes=1, shards=1))
    site, node = Site(cluster, center, retention="4000d"), cluster.nodes[0]
    first = (int(time.time()) // DAY - 1000) // 32 * 32 * DAY
    times = [first + day * DAY + 3600 for day in range(40)]
    node.write("/write?db=plant&precision=s", "".join(f"d,k=a v={at}i {at}\n" for at in times))
    influxql(cluster, "DELETE FROM d WHERE time = 1")
    wait_until(lambda: total(cluster, "segments") == [2], lambda: total(cluster, "segments"))
    must(cluster.run("db", "alter", "plant", "--retention", f"{int(time.time()) - (first + 10 * DAY + DAY // 2)}s"))
    del times[:10]
    lines = [f"d,k=a v={at}i {at * 10**9}" for at in times]
    wait_until(lambda: export(cluster) == lines, "the rows do not expire")

    def promql(route, **form):
        code, body = node.post(f"/prometheus/plant/api/v1/{route}?" + urlencode(form), b"")
        assert code == 200, body
        return json.loads(body)["data"]["result"]

    series, = promql("query_range", query="d_v", start=first + 3600, end=times[-1], step=DAY)
    assert series["values"] == [[at, str(at)] for at in times]
    assert promql("query", query="count_over_time(d_v[50d])", time=times[-1])[0]["value"][1] == "30"
    assert promql("query", query="min_over_time(d_v[50d])", time=times[-1])[0]["value"][1] == str(times[0])
    assert promql("query", query="last_over_time(d_v[9d])", time=times[0] - 1) == []

    do(node, "", """CREATE DATABASE rolled; CREATE CONTINUOUS QUERY days ON plant RESAMPLE EVERY 300ms BEGIN
        SELECT min(v) INTO rolled..d FROM d GROUP BY time(1d) END""")
    wait_complete(cluster, time.time_ns(), "days")
    assert sorted(values(do(node, "rolled", "SELECT min FROM d")).values()) == times

    with site.gateway():
        site.wait_equal()
        assert site.wait_sent()["lost"] is None
    assert center.rows_of(site.name) == lines
    assert total(cluster, "segment_rows")[0] >= 40, "the span still has its expired rows"


def test_replicas_agree_on_the_slots_of_a_large_manifest(make_cluster):
    days, pruned, apart = 1080, 20, {"MILLRACE_FAULT": "rule.spans:broken:1"}
    cluster = make_cluster(shards=1, settings="storage: {erase_after: 1s}\n", environment=apart).start()
    must(cluster.run("db", "create", "plant"))
    for start in range(0, days, 60):
        text = "".join(f"d v={day}i {day * DAY}\n" for day in range(start, start + 60))
        cluster.nodes[0].write("/write?db=plant&precision=s", text)
        influxql(cluster, "DELETE FROM d WHERE time = 1")
    cluster.nodes[2].kill()
    wait_until(lambda: cluster.run("delete", "--db", "plant", "--table", "d", "--to", f"{pruned * DAY - 1}s",
                                   "--yes").returncode == 0, "the delete fails")
    cluster.nodes[2].start(environment=apart)
    settle(cluster, lambda: total(cluster, "segments") == [days - pruned] * 3)
    paths = [node.dir / "shard-0/manifest.mrm" for node in cluster.nodes]
    manifest, = wait_until(lambda: len(found := {path.read_bytes() for path in paths}) == 1 and found,
                           "the replicas have different manifests")
    assert struct.unpack_from("<HH", manifest, 8) == (13, 3)
    assert struct.unpack_from("<I", manifest, 64 + 112 * (5 + pruned)) == (days - pruned,)
    assert export(cluster) == sorted(f"d v={day}i {day * DAY * 10**9}" for day in range(pruned, days))
