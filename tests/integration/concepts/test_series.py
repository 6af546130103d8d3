"""Series limits: only rows of new series are rejected, and series without rows stop counting."""
import concurrent.futures
import json
import time

import pytest

from harness import must, prometheus_wire as wire, wait_until
from harness.influxql import last_column

LIMIT = 40  # Ten for each shard.
KNOWN = 10  # They fit however they are spread over the shards.


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    """A change of leader would let a delete return before its series are retired."""
    return make_shared_cluster().start()


def lines(first, last, time_ns):
    return "".join(f"d,k=k{i},r=r{i % 3} value={i} {time_ns}\n" for i in range(first, last)).encode()


def count(site, database):
    out = site.run("query", "--db", database, "--table", "d", "--agg", "count", "--field", "value",
                   "--format", "csv")
    assert out.returncode == 0, out.stderr
    words = out.stdout.split()
    return int(words[1].split(",")[-1]) if len(words) > 1 else 0


def fill(site, database):
    """Create a database whose shards are all at their limit, through the first node."""
    must(site.run("db", "create", database, "--series-max", str(LIMIT)))
    site.wait_equal()
    assert site.nodes[0].post(f"/write?db={database}", lines(0, KNOWN, 1))[0] == 204
    code, body = site.nodes[0].post(f"/write?db={database}", lines(0, 300, 1))
    assert code == 400, body
    return json.loads(body)


def test_a_request_above_the_limit_is_a_partial_write_that_fills_the_database(site):
    response = fill(site, "plant")
    assert (response["accepted"], response["rejected"]) == (LIMIT, 300 - LIMIT)
    assert count(site, "plant") == LIMIT
    for words in ("partial write", '"plant"', "--series-max", '"k"'):  # k has the most values.
        assert words in response["error"]
    numbers = [line["line_number"] for line in response["lines"]]
    assert numbers == sorted(numbers) and numbers[0] > KNOWN
    assert all(line["original_line"].startswith(f"d,k=k{line['line_number'] - 1},") for line in response["lines"])
    must(site.run("db", "alter", "plant", "--series-max", "0"))
    wait_until(lambda: site.nodes[0].post("/write?db=plant", lines(0, 300, 1))[0] == 204, "rejected without a limit")


def test_other_writers_never_fail_while_one_runs_into_the_limit(site):
    fill(site, "shared")
    assert site.nodes[0].post("/write?db=roomy", lines(0, 1, 0))[0] == 204

    def write(turn):
        node = site.nodes[turn % 3]
        return (node.post("/write?db=shared", lines(1000 * turn, 1000 * turn + 200, 1))[0] // 100,
                node.post("/write?db=shared", lines(0, KNOWN, turn + 1))[0],
                node.post("/write?db=roomy", lines(turn, turn + 1, 1))[0])

    with concurrent.futures.ThreadPoolExecutor(9) as pool:
        assert set(pool.map(write, range(1, 61))) == {(4, 204, 204)}
    assert (count(site, "shared"), count(site, "roomy")) == (LIMIT + 60 * KNOWN, 61)


def test_the_native_protocol_stores_the_existing_series_of_a_batch(site):
    fill(site, "native")
    out = site.run("write", "--db", "native", data=(lines(0, KNOWN, 2) + lines(500, 600, 2)).decode())
    assert out.returncode == 1 and "100 rows" in out.stderr and "--series-max" in out.stderr, out.stderr
    assert count(site, "native") == LIMIT + KNOWN


def test_remote_write_stores_the_existing_series_of_a_request(site):
    fill(site, "remote")
    series = [(wire.labels("d", k=f"k{i}", r=f"r{i % 3}"), [(5, wire.bits(1.0))])
              for i in [*range(KNOWN), *range(500, 600)]]
    response = wire.send(site.nodes[2].http, "/api/v1/write?db=remote", wire.pack(wire.write_message(series)))
    assert response.status == 400
    assert f'series {KNOWN + 1} "d"'.encode() in response.body and b"--series-max" in response.body
    assert count(site, "remote") == LIMIT + KNOWN


# ---- Series without rows ----

def listed(node, database):
    """What the lists of a dashboard show."""
    return [last_column(node, database, f"SHOW {what}") for what in (
        "MEASUREMENTS", "SERIES", "TAG KEYS", "TAG VALUES WITH KEY = id", "SERIES CARDINALITY",
        "SERIES EXACT CARDINALITY", "MEASUREMENT CARDINALITY", "TAG VALUES CARDINALITY WITH KEY = id")]


def test_series_emptied_by_a_delete_leave_all_lists_at_once_and_return_with_a_row(site):
    first, second, third = site.nodes
    kept = [["pump"], ["pump,id=b"], ["id"], ["b"], [1], [1], [1], [1]]
    assert first.post("/write?db=lists", b"pump,id=a,hall=x v=1 1\npump,id=b v=1 1\npump,id=b v=2 9\n"
                                         b"valve,id=c v=1 1")[0] == 204
    site.wait_equal()
    assert last_column(second, "lists", "DELETE WHERE time < 5; SHOW SERIES") == ["pump,id=b"]
    assert [listed(node, "lists") for node in site.nodes] == 3 * [kept]
    assert must(site.run("query", "--db", "lists", "--table", "pump", "--values", "id",
                         "--format", "csv")).split() == ["id", "b"]
    databases = json.loads(must(site.run("db", "list", "--json")))
    assert {entry["name"]: entry["series"] for entry in databases}["lists"] == 1

    assert first.post("/write?db=lists", b"valve,id=c v=1 2")[0] == 204  # By its cached id.
    assert last_column(third, "lists", "SHOW SERIES") == ["pump,id=b", "valve,id=c"]
    must(site.run("delete", "--db", "lists", "--table", "valve", "--where", "id=c"))
    assert listed(third, "lists") == kept


def test_series_emptied_by_deleting_fields_or_values_leave_too(site):
    node = site.nodes[0]
    assert node.post("/write?db=fields", b"m,id=a x=1 1\nm,id=b x=1,y=9 1\nm,id=c x=1,y=9 1\nm,id=c y=1 2")[0] == 204
    site.wait_equal()
    assert last_column(node, "fields", "DELETE FIELD x FROM m; SHOW SERIES") == ["m,id=b", "m,id=c"]
    assert last_column(node, "fields", "DELETE FROM m WHERE y::field > 5; SHOW SERIES") == ["m,id=c"]


def test_expired_series_make_room_and_stay_retired_on_all_replicas_after_a_crash(site):
    def living():
        return {sum(shard["series"] - shard["retired_series"] for shard in node.status()["shards"])
                for node in site.nodes}

    now = time.time_ns()
    fill(site, "churn")
    assert site.nodes[0].post("/write?db=churn", lines(0, 1, now))[0] == 204
    must(site.run("db", "alter", "churn", "--retention", "1h", "--yes"))
    wait_until(lambda: last_column(site.nodes[1], "churn", "SHOW SERIES") == ["d,k=k0,r=r0"],
               "expired series are listed")
    assert site.nodes[1].post("/write?db=churn", lines(1000, 1009, now))[0] == 204
    listed_series = sum(entry["series"] for entry in json.loads(must(site.run("db", "list", "--json"))))
    wait_until(lambda: living() == {listed_series}, "replicas have retired different series")
    for node in site.nodes:
        node.kill()
    site.start()
    wait_until(lambda: living() == {listed_series}, "a restart has changed what is retired")
    assert len(last_column(site.nodes[2], "churn", "SHOW SERIES")) == 10
