"""After a drop or a complete delete, no types or series remain that count against the limits."""
import json

import pytest
from harness import must, replica_files, total, wait_until

pytestmark = pytest.mark.default_election_timeout


def write(node, database, value, table="power", first=0):
    lines = "".join(f"{table},meter=m{i} value={value} {i + 1}\n" for i in range(first, first + 10))
    return node.post(f"/write?db={database}", lines.encode())[0]


def value_of(cluster, database, function):
    return must(cluster.run("query", "--db", database, "--table", "power", "--agg", function, "--field", "value",
                            "--format", "csv")).split()[-1].split(",")[-1]


def test_types_and_series_are_free_again(make_cluster):
    cluster = make_cluster(shards=1, settings="storage: {erase_after: 2s}\n")
    cluster.start()
    first = cluster.nodes[0]
    for node in cluster.nodes:
        for database in ("home", "barn"):
            assert write(node, database, '"unavailable"') == write(node, database, '"off"', "pump") == 204
            assert write(node, database, 12.5) == 400
    must(cluster.run("db", "drop", "home"))
    wait_until(lambda: min(total(cluster, "segments")) > 0, "the strings of the barn are not sealed")

    must(cluster.run("delete", "--db", "barn", "--table", "power", "--all"))
    for node in cluster.nodes:
        wait_until(lambda: write(node, "barn", 12.5) == 204, "the type of a deleted table holds")
    assert write(first, "barn", 12.5, "pump") == 400
    assert [value_of(cluster, "barn", function) for function in ("sum", "last")] == ["125", "12.5"]
    assert must(cluster.run("export", "--db", "barn", "--table", "power")).count("value=12.5") == 10
    must(cluster.run("delete", "--db", "barn", "--table", "pump", "--where", "meter=m1"))  # That seals the numbers.

    must(cluster.run("db", "create", "home", "--series-max", "10"))
    for node in cluster.nodes:
        wait_until(lambda: write(node, "home", 12.5, first=5) == 204, "a dropped database still counts")
    wait_until(lambda: max(total(cluster, "tombstones")) == 0, "the strings are not erased")
    replica_files(cluster)
    for node in cluster.nodes:
        node.kill()
    cluster.start()
    assert value_of(cluster, "home", "sum") == value_of(cluster, "barn", "sum") == "125"
    assert {d["name"]: d["series"] for d in json.loads(must(cluster.run("db", "list", "--json")))}["home"] == 10
    assert write(first, "home", '"unavailable"', first=5) == 400
    assert "no table" in cluster.run("query", "--db", "home", "--table", "pump").stderr
    listed = must(cluster.run("query", "--db", "home", "--table", "power", "--values", "meter")).split()
    assert "m5" in listed and "m4" not in listed
