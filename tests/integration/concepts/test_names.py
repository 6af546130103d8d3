"""Table and field names have a budget: only lines with new ones are refused, and a drop always frees capacity."""
import json

from harness import wait_until
from harness.influxql import Case, send

MIB = 1 << 20
NO_QUOTA = ("--set", "quotas.names_percent=100")  # The names of these tests all look alike.
SMALL = ("--set", "memory.limit=48MiB", *NO_QUOTA)
LARGE = ("--set", "memory.limit=2GiB", *NO_QUOTA)


def post(node, database, lines):
    """Status and body of a write, which is retried after a 5xx as an agent would."""
    responses = []

    def is_final():
        responses.append(node.post(f"/write?db={database}", "\n".join(lines).encode()))
        return responses[-1][0] < 500

    wait_until(is_final, "the write is not taken")
    return responses[-1]


def query(node, database, q):
    response = send(node.http, Case(q, url=f"db={database}"))
    assert response.startswith("200"), response
    return json.loads(response[4:])["results"][0]


def values(node, database, q):
    result = query(node, database, q)
    assert "error" not in result
    return [row[-1] for series in result.get("series", []) for row in series["values"]]


def wide_line(table, number):
    return f"{table} " + ",".join(f"reading_{number}_{i}_{'x' * 200}=1" for i in range(250))


def fill(node, database, table):
    """Write new field names until they are refused. Returns that response."""
    for number in range(100):
        status, body = post(node, database, [wide_line(table, number)])
        if status != 204:
            return status, body
    raise AssertionError("names are never refused")


def names_are_low(node):
    return node.status()["names_low"]


def test_a_full_budget_refuses_only_new_names_and_each_kind_of_drop_frees_it(make_cluster):
    site = make_cluster(shards=2)
    small, *large = site.nodes
    small.start(*SMALL)
    for node in large:
        node.start(*LARGE)
    site.wait_ready()
    wait_until(lambda: all(node.status()["names_limit_bytes"] == 6 * MIB for node in large), "the limit is not told")
    assert post(small, "other", ["ok v=1 1"])[0] == 204

    status, body = fill(large[0], "d", "dev")
    assert status in (400, 422) and "6 MiB that memory.limit allows for names" in body
    status, body = post(small, "other", ["ok v=2 2", wide_line("ok", 0), "ok v=3 3"])
    assert status in (400, 422) and "partial write" in body
    assert values(small, "other", "SELECT v FROM ok") == [1, 2, 3]
    wait_until(lambda: len({node.status()["names_bytes"] for node in site.nodes}) == 1, "the replicas differ")
    assert len(values(small, "d", "SHOW FIELD KEYS")) > 5000
    assert "new names are refused" in small.wait_ready()
    assert "names: 9" in site.run("status").stdout
    assert f"millrace_memory_names_bytes {small.status()['names_bytes']}\n" in small.get("/metrics")[1]

    for drop in (lambda: values(small, "d", "DROP MEASUREMENT dev"),
                 lambda: site.run("delete", "--db", "d", "--table", "dev", "--all", "--yes").check_returncode(),
                 lambda: values(small, "d", "DROP DATABASE d")):
        fill(large[1], "d", "dev")
        wait_until(lambda: names_are_low(small), "the budget is not used")
        drop()
        wait_until(lambda: all(node.status()["names_bytes"] < 1000 for node in site.nodes), "the names are not freed")
    assert post(small, "other", [wide_line("ok", 0)])[0] == 204


def test_a_site_that_is_over_its_budget_keeps_working_and_can_be_cleaned_up(make_cluster):
    site = make_cluster(nodes=1, shards=2)
    node = site.nodes[0]
    node.start(*LARGE)
    site.wait_ready()
    assert post(node, "d", [*(wide_line("dev", number) for number in range(70)), "good,k=a v=1 1"])[0] == 204
    assert node.stop() == 0
    node.start(*SMALL)
    site.wait_ready()
    wait_until(lambda: node.status()["names_bytes"] > 2 * node.status()["names_limit_bytes"], "the names fit")

    assert post(node, "d", ["good,k=a v=2 2", wide_line("dev", 0), wide_line("dev", 69)])[0] == 204
    assert "type conflict" in post(node, "d", ["good,k=a v=true 3"])[1]
    assert "memory.limit" in post(node, "d", ["good,k=a w=3 3"])[1]
    assert values(node, "d", "SELECT v FROM good") == [1, 2]
    assert values(node, "d", "SHOW MEASUREMENTS") == ["dev", "good"]
    assert values(node, "d", "SHOW TAG KEYS") == ["k"]
    assert "per query: name fewer tables" in query(node, "d", "SHOW FIELD KEYS")["error"]
    assert values(node, "d", "DROP MEASUREMENT dev") == []
    assert post(node, "d", ["good,k=a w=3 3"])[0] == 204
    assert values(node, "d", "SHOW FIELD KEYS") == ["float", "float"]


def test_lists_over_many_tables_do_not_wait_for_their_own_memory(make_cluster):
    tables = [f"node_network_metric_{i:05}" for i in range(11000)]
    site = make_cluster(nodes=1)
    node = site.nodes[0]
    node.start(*LARGE)
    site.wait_ready()
    for first in range(0, len(tables), 5000):
        assert post(node, "d", [f"{table},host=h,job=j value=1 1" for table in tables[first:first + 5000]])[0] == 204
    assert node.stop() == 0
    node.start(*SMALL)
    site.wait_ready()
    assert values(node, "d", "SHOW TAG KEYS") == ["host", "job"] * len(tables)
    assert values(node, "d", "SHOW TAG VALUES WITH KEY = host") == ["h"] * len(tables)
