"""SELECT INTO and continuous queries on running sites. tests/unit/node/rollups/compute has their decisions."""
import csv
import random
import time
from urllib.parse import urlencode

import pytest

from harness import millrace, must, wait_until
from harness.influxql import results
from harness.problems import wait_problem
from harness.rollups import differences, do, statuses, values, wait_complete

pytestmark = pytest.mark.default_election_timeout

S = 10**9
START = (int(time.time()) // 3600 - 3) * 3600
MEANS = "SELECT mean(v), max(v), percentile(v, 90) AS p90, count(v) {} FROM cpu GROUP BY time(1m), host"
SETUP = f"""CREATE DATABASE plant WITH DURATION 1d NAME raw;
    CREATE RETENTION POLICY long ON plant DURATION 52w REPLICATION 1;
    CREATE CONTINUOUS QUERY means ON plant RESAMPLE EVERY 300ms BEGIN {MEANS.format("INTO long.:MEASUREMENT")} END"""


def lines(rng, seconds, hosts="abcdef"):
    return [f"cpu,host={host},core={core} v={rng.randrange(1000) / 10} {(START + second) * S}"
            for second in seconds for host in hosts for core in (0, 1)]


def write(node, rows, database="plant"):
    node.write(f"/write?db={database}", "\n".join(rows))


def meta_leader(cluster):
    return wait_until(lambda: [node for node in cluster.nodes if node.is_up() and node.status()["continuous_queries"]],
                      "no node runs the continuous queries")[0]


def assert_equal_after_a_round(cluster, node):
    """One complete round that begins after the last write must be enough."""
    wait_complete(cluster, time.time_ns(), "means")
    wanted = values(do(node, "plant", MEANS.format("") + " fill(none)"))
    assert wanted and not differences(values(do(node, "plant", "SELECT * FROM long.cpu GROUP BY *")), wanted)


def test_explain_lists_each_policy_and_old_rollups_go_only_with_their_policy_named(make_cluster):
    def removed(statement, database="plant"):
        series = do(node, database, "EXPLAIN " + statement)["series"][-1]
        return [tuple(row[:3]) for row in series["values"]]

    def count(source):
        return sum(values(do(node, "plant", f"SELECT count(row()) FROM {source}")).values())

    cluster = make_cluster(nodes=1).start()
    node = cluster.nodes[0]
    do(node, "", SETUP)
    write(node, lines(random.Random(1), range(0, 600, 30), "ab"))
    wait_complete(cluster, time.time_ns(), "means")
    both = [("plant/raw", "cpu", 80), ("plant/long", "cpu", 20)]
    assert removed("DROP MEASUREMENT cpu") == removed("DROP DATABASE plant", "") == both
    assert removed("DROP RETENTION POLICY long ON plant", "") == both[1:]
    assert removed("ALTER RETENTION POLICY raw ON plant DURATION 1h", "") == both[:1]
    assert removed("DELETE FIELD v FROM cpu") == both

    pruning = f"DELETE FROM cpu WHERE time < {START + 300}s"
    assert removed(pruning) == [("plant/raw", "cpu", 40)]
    must(node.run("delete", "--db", "plant", "--table", "cpu", "--from", "1970-01-01T00:00:00Z",
                  "--to", f"{START + 300}s", "--yes"))
    for statement in "DROP MEASUREMENT cpu", "DROP SERIES WHERE host = 'a'", "DELETE FROM cpu":
        assert 'erase rollups in "plant/long"' in results(node, "plant", statement)[0]["error"]
    assert (count("cpu"), count("long.cpu")) == (40, 20)

    # Pruning spares a rollup, unless its policy is named.
    assert node.request(node.http, "/query?db=plant&rp=long", urlencode({"q": pruning}).encode())[0] == 200
    assert (count("cpu"), count("long.cpu")) == (40, 10)
    assert removed("DROP MEASUREMENT cpu", "plant/long") == [("plant/long", "cpu", 10)]
    do(node, "plant/long", "DROP MEASUREMENT cpu")
    assert (count("cpu"), count("long.cpu")) == (40, 0)


def test_rollups_equal_the_raw_rows_after_late_rows_deletes_and_the_loss_of_the_leader(cluster):
    rng, late = random.Random(26), []
    do(cluster.nodes[0], "", SETUP)
    do(cluster.nodes[1], "", """CREATE CONTINUOUS QUERY hours ON plant RESAMPLE EVERY 300ms FOR 2h BEGIN
        SELECT sum(count) INTO long.hours FROM long.cpu GROUP BY time(1h), * END""")
    victim = meta_leader(cluster)
    node = next(node for node in cluster.nodes if node is not victim)
    for minute in range(30):
        rows = lines(rng, range(60 * minute, 60 * minute + 60, 10))
        rng.shuffle(rows)
        late += rows[:len(rows) // 10]
        rng.shuffle(late)
        write(node, rows[len(rows) // 10:] + [late.pop() for _ in range(4)])
        if minute in (10, 20):
            assert_equal_after_a_round(cluster, node)
        if minute == 22:
            victim.kill()
    write(node, late + lines(rng, [0, 610], "a"))  # The last ones overwrite.
    assert_equal_after_a_round(cluster, node)

    deleted = cluster.run("delete", "--db", "plant", "--table", "cpu", "--where", "host=b", "--from", f"{START + 90}s",
                          "--to", f"{START + 300}s", "--yes", node=node)
    assert deleted.returncode == 0, deleted
    assert_equal_after_a_round(cluster, node)
    wait_complete(cluster, time.time_ns(), "hours")
    wanted = values(do(node, "plant", "SELECT count(v) AS sum FROM cpu GROUP BY time(1h), host fill(none)"))
    assert values(do(node, "plant", "SELECT * FROM long.hours GROUP BY *")) == {
        ("hours", *key[1:]): value for key, value in wanted.items()}
    metrics = meta_leader(cluster).get("/metrics")[1]
    assert 'millrace_rollup_backlog_windows{database="plant",query="means"} 0' in metrics


def test_the_lifecycle_of_a_query_on_one_node(make_cluster, tmp_path):
    cluster = make_cluster(nodes=1, shards=2).start()
    node, rng = cluster.nodes[0], random.Random(1)
    do(node, "", SETUP)
    write(node, lines(rng, range(0, 7200, 10)))
    assert_equal_after_a_round(cluster, node)

    # More rows than one batch holds; they are checked before any is stored.
    assert do(node, "plant", "SELECT * INTO long.copy FROM cpu GROUP BY *")["series"] == [
        {"name": "result", "columns": ["time", "written"], "values": [["1970-01-01T00:00:00Z", 8640]]}]
    assert [*values(do(node, "plant", "SELECT * FROM long.copy GROUP BY *")).items()] == [
        (("copy", *key[1:]), value) for key, value in values(do(node, "plant", "SELECT * FROM cpu GROUP BY *")).items()]
    error = results(node, "plant", "SELECT count(v) AS v INTO long.copy FROM cpu")[0]["error"]
    assert error.startswith("nothing was written: the row at 1970-01-01T00:00:00Z is beyond the retention"), error

    def applied_after_a_round():
        wait_complete(cluster, time.time_ns(), "means")
        return [shard["applied"] for shard in cluster.wait_equal()]

    # Idle rounds log nothing, though a seal may add an entry meanwhile. The query survives a restart.
    wait_until(lambda: applied_after_a_round() == applied_after_a_round(), "idle rounds write to the log")
    node.stop()
    node.start()
    node.wait_ready()
    assert wait_complete(cluster, time.time_ns(), "means")["means"]["windows"] == 0

    # A restored site has the query too.
    must(node.run("backup", node.dir, tmp_path / "copy"))
    again = make_cluster(nodes=1, shards=2)
    must(millrace("restore", "--id", 1, "--cluster", "again", tmp_path / "copy", again.nodes[0].dir))
    again.nodes[0].config.write_text(again.nodes[0].config.read_text().replace("id: test", "id: again"))
    again.start()
    write(again.nodes[0], lines(rng, [5]))
    assert_equal_after_a_round(again, again.nodes[0])

    # Retention removes the raw rows, and leaves the rollups.
    before = values(do(node, "plant", "SELECT * FROM long.cpu GROUP BY *"))
    do(node, "", "ALTER RETENTION POLICY raw ON plant DURATION 1h")
    wait_until(lambda: len(values(do(node, "plant", "SELECT v FROM cpu"))) < 100, "the raw rows stay")
    wait_complete(cluster, time.time_ns(), "means")
    assert values(do(node, "plant", "SELECT * FROM long.cpu GROUP BY *")) == before

    # A new query does not replace them with the late rows that a longer retention lets in.
    do(node, "", "DROP CONTINUOUS QUERY means ON plant; ALTER RETENTION POLICY raw ON plant DURATION 1d")
    wait_until(lambda: node.run("write", "-", "--db", "plant", data=lines(rng, [5])[0]).returncode == 0,
               "the row is too old")
    do(node, "", SETUP.split(";")[-1])
    wait_complete(cluster, time.time_ns(), "means")
    assert not differences(values(do(node, "plant", "SELECT * FROM long.cpu GROUP BY *")), before)

    # An error shows in the status, and the query goes with its database.
    do(node, "", "DROP RETENTION POLICY long ON plant")
    write(node, [f"cpu v=1 {time.time_ns()}"])
    wait_until(lambda: '"plant/long" was dropped' in statuses(cluster)["means"]["error"], "the status has no error")
    assert '"plant/long" was dropped' in wait_problem(node, "flow_stopped", "rollup means")["cause"]
    assert do(node, "", "SHOW CONTINUOUS QUERIES")["series"][0]["values"][0][0] == "means"
    do(node, "", "DROP DATABASE plant")
    wait_until(lambda: not statuses(cluster), "the query outlives its database")

    # Rows that a limit rejects are retried. Meanwhile the others are written, also in much older windows.
    do(node, "", "CREATE DATABASE mill")
    must(node.run("db", "create", "small", "--series-max", 2))
    write(node, [f"cpu,host=a max=0 {START * S}"], "small")
    write(node, lines(rng, [0], "a") + lines(rng, [9000], "abcdefgh"), "mill")
    do(node, "", f"""CREATE CONTINUOUS QUERY means ON mill RESAMPLE EVERY 300ms BEGIN
        {MEANS.format("INTO small..cpu")} END""")
    wait_until(lambda: "--series-max" in statuses(cluster).get("means", {}).get("error", "")
               and len(values(do(node, "small", "SELECT mean FROM cpu WHERE host = 'a'"))) == 2,
               lambda: statuses(cluster))
    must(node.run("db", "alter", "small", "--series-max", 0))
    assert wait_complete(cluster, 0, "means")["means"]["rejected_rows"] == 0
    assert not differences(values(do(node, "small", "SELECT * FROM cpu GROUP BY *")),
                           values(do(node, "mill", MEANS.format("") + " fill(none)")))


@pytest.mark.long
def test_a_leader_that_was_frozen_in_a_round_overwrites_nothing(cluster):
    rng = random.Random(2)
    do(cluster.nodes[0], "", SETUP)
    for _ in range(3):
        victim = meta_leader(cluster)
        node = next(node for node in cluster.nodes if node is not victim)
        rows = victim.metric("millrace_rollup_rows_total")
        write(node, lines(rng, range(0, 7200, 30), [f"h{i}" for i in range(100)]))
        wait_until(lambda: victim.metric("millrace_rollup_rows_total") > rows
                   or not victim.status()["continuous_queries"], "no round writes")
        victim.freeze()
        cluster.nodes.remove(victim)
        try:
            write(node, lines(rng, range(0, 7200, 30), [f"h{i}" for i in range(100)]))
            assert_equal_after_a_round(cluster, node)
        finally:
            cluster.nodes.append(victim)
            victim.thaw()
        cluster.wait_equal()
        assert_equal_after_a_round(cluster, node)


def test_a_wide_table_is_rolled_up_and_a_table_that_fails_stops_no_other(make_cluster):
    def row_of(statement):
        (series,) = do(node, "plant", statement)["series"]
        (row,) = series["values"]
        return dict(zip(series["columns"][1:], row[1:]))

    cluster = make_cluster(nodes=1, shards=1).start()
    node, fields = cluster.nodes[0], {plc: range(plc * 1500, plc * 1500 + 1500) for plc in range(3)}
    do(node, "plant", SETUP.split("CREATE CONTINUOUS")[0] + """CREATE CONTINUOUS QUERY means ON plant
        RESAMPLE EVERY 300ms BEGIN SELECT mean(*) INTO long.:MEASUREMENT FROM /.*/ WHERE line != 'test'
        GROUP BY time(5m), * END""")
    write(node, [f"plc,id={plc} {','.join(f'm{n}={n}' for n in fields[plc][part::2])} {START * S}"
                 for plc in fields for part in (0, 1)])
    wait_complete(cluster, time.time_ns(), "means")
    for plc in fields:
        assert row_of(f"SELECT last(*) FROM plc WHERE id = '{plc}'") == {f"last_m{n}": n for n in fields[plc]}
        assert row_of(f"SELECT *::field FROM long.plc WHERE id = '{plc}'") == {f"mean_m{n}": n for n in fields[plc]}
    for _ in "head", "segments":
        for options in [], ["--last"], ["--agg", "mean"], ["--agg", "last"]:
            (row,) = csv.DictReader(must(node.run("query", "--db", "plant", "--table", "plc", "--where", "id=1",
                                                  "--format", "csv", *options)).splitlines())
            assert {name: float(value) for name, value in row.items() if name[0] == "m" and value} == {
                f"m{n}": n for n in fields[1]}
        must(node.run("delete", "--db", "plant", "--table", "plc", "--where", "id=none", "--yes"))
        wait_until(lambda: all(shard["head_bytes"] < 4096 for shard in node.status()["shards"]), "no seal")
    do(node, "plant", "SELECT * INTO one FROM plc WHERE id = '2' GROUP BY id")
    assert len(row_of("SELECT * FROM one")) == 1501

    write(node, [f'belt line="a" {START * S}', f"pump bar=4 {START * S}"])
    wait_until(lambda: 'left out table "belt": ' in node.status()["continuous_queries"][0]["error"], "no error")
    wait_until(lambda: values(do(node, "plant", "SELECT * FROM long.pump")), "the pump is not rolled up")
    assert row_of("SELECT * FROM long.pump") == {"mean_bar": 4}
    assert node.status()["continuous_queries"][0]["error"].endswith("or run SELECT INTO")


def test_rejected_windows_keep_their_error_while_rounds_compute_only_newer_ones(make_cluster):
    def status():
        return node.status()["continuous_queries"][0]

    cluster = make_cluster(nodes=1, shards=1)
    node = cluster.nodes[0]
    node.start(environment={"MILLRACE_FAULT": "rollup.turn:broken:1"})  # Each step uses up its round.
    cluster.wait_ready()
    do(node, "plant", SETUP)
    must(node.run("db", "alter", "plant/long", "--series-max", 1))
    write(node, [f"cpu,host={host} v=1 {START * S}" for host in "ab"])
    wait_until(lambda: status()["error"], "no error")
    (kept,) = do(node, "plant", "SELECT * FROM long.cpu GROUP BY host")["series"]
    write(node, [f"cpu,host={kept['tags']['host']} v=2 {(START + minute * 60) * S}" for minute in range(2, 160, 2)])
    errors = set()
    wait_until(lambda: errors.add(status()["error"]) or
               len(values(do(node, "plant", "SELECT mean FROM long.cpu"))) == 80, "the newer windows are not computed")
    assert "" not in errors
    must(node.run("db", "alter", "plant/long", "--series-max", 0))
    wait_until(lambda: not status()["error"], "the error stays")
