"""Rows of many small tables share one section of a block. Each table still has its own rows and types."""
import json
import urllib.parse

from harness import must, wait_success, wait_until

TABLES = 1500  # More than a block has sections.


def samples(second, suffix="", tables=TABLES):
    return "".join(f"m{table},job=a value={table + second}{suffix} {second}\n" for table in range(tables))


def query(node, statement):
    code, body = node.post("/query?" + urllib.parse.urlencode({"db": "d", "q": statement, "epoch": "s"}), b"")
    result = json.loads(body)["results"][0]
    assert code == 200 and "error" not in result, body
    return [series["values"] for series in result.get("series", [])]


def head_bytes(node, rows):
    """The size of the head once the status counts these rows."""
    return wait_until(lambda: (shard := node.status()["shards"][0])["rows"] == rows and shard["head_bytes"],
                      "the status lacks rows")


def test_each_table_has_its_own_rows_in_the_head_and_in_segments(make_cluster):
    cluster = make_cluster(nodes=1, shards=1, workers=1).start()
    node = cluster.nodes[0]
    node.write("/write?db=d&precision=s", samples(1) + 'text,job=a value="on" 1\n')
    before = head_bytes(node, TABLES + 1)
    for second in 2, 3, 4:
        node.write("/write?db=d&precision=s", samples(second) + f'text,job=a value="off" {second}\n')
    assert head_bytes(node, 4 * (TABLES + 1)) - before < 3 * TABLES * 4
    node.write("/write?db=d&precision=s", "m7,job=a value=1 4\nm7,job=a value=2,other=3 4\nm8,job=a value=5 4\n")

    for _ in "head", "segments":
        assert query(node, "SELECT value FROM m7") == [[[1, 8], [2, 9], [3, 10], [4, 2]]]
        assert query(node, "SELECT last(value) FROM m7, m8") == [[[4, 2]], [[4, 5]]]
        assert query(node, "SELECT last(*) FROM text") == [[[4, "off"]]]
        assert query(node, "SELECT sum(value) FROM /^m149\\d$/") == [[[0, 4 * at + 10]] for at in range(1490, 1500)]
        assert len(must(node.run("export", "--db", "d")).splitlines()) == 4 * (TABLES + 1)
        must(node.run("delete", "--db", "d", "--table", "m9", "--where", "job=none", "--yes"))


def test_a_dropped_database_forgets_the_types_of_all_its_tables(make_cluster):
    cluster = make_cluster(nodes=1, shards=1, workers=1).start()
    node = cluster.nodes[0]
    for suffix in "", "i":
        wait_success(lambda: node.run("query", "CREATE DATABASE d"))
        for second in 1, 2:
            node.write("/write?db=d&precision=s", samples(second, suffix, 50))
        assert query(node, "SELECT value FROM m3") == [[[1, 4], [2, 5]]]
        assert query(node, "SHOW FIELD KEYS FROM m3") == [[["value", "integer" if suffix else "float"]]]
        must(node.run("query", "DROP DATABASE d"))
