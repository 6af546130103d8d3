"""DELETE FIELD and conditions on fields, in InfluxQL and with `millrace delete`. SEED repeats a run."""
import random
import shutil

import pytest

from harness import SEED, Cluster, millrace, must, total, wait_until
from harness.frames import FORGET
from harness.influxql import last_column, results, write
from harness.messages import STORED, Device


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    return make_shared_cluster(shards=2, settings="storage: {erase_after: 1s}\n").start()


@pytest.fixture(scope="module")
def nodes(site):
    return site.nodes


def rows(node, database, q="SELECT * FROM m"):
    """Each row without its timestamp and its empty cells."""
    return [{name: value for name, value in zip(series["columns"][1:], row[1:]) if value is not None}
            for series in results(node, database, q)[0].get("series", []) for row in series["values"]]


def test_a_whole_field_frees_its_type_and_no_other(site, nodes):
    write(nodes[0].http, "a", [*(f'm,h={h} v="7",w={h}i {h}' for h in range(6)), 'm,h=9 v="7" 9', 'n v="7" 1'])
    assert last_column(nodes[1], "a", "SELECT last(v) FROM m") == ["7"]
    last_column(nodes[1], "a", "DELETE FIELD v FROM m")
    assert last_column(nodes[2], "a", "SHOW FIELD KEYS") == ["integer", "string"]
    assert last_column(nodes[1], "a", "SELECT last(v) FROM m") == []
    for node in nodes:
        assert node.post("/write?db=a", b"m,h=0 w=0.5 0")[0] != 204
        assert node.post("/write?db=a", b"m,h=0 v=7.5 0\nm,h=3 v=1 3")[0] == 204
    expected = [{"h": str(h), "w": h} | {0: {"v": 7.5}, 3: {"v": 1}}.get(h, {}) for h in range(6)]
    assert rows(nodes[2], "a") == expected
    assert nodes[2].stop() == 0
    nodes[2].start()
    site.wait_ready()
    site.wait_equal()
    assert rows(nodes[2], "a&consistency=any") == expected
    assert last_column(nodes[2], "a", "SELECT v FROM n") == ["7"]


def test_a_retry_completes_a_delete_that_failed_after_freeing_the_type(site, nodes):
    write(nodes[0].http, "b", ["m v=1 1"])
    with Device(nodes[0]) as device:
        wait_until(lambda: device.request(FORGET, b"\1b\1m\1v") == STORED, "the type is not freed")
    assert "does not exist" in results(nodes[0], "b", "DELETE FIELD v FROM m")[0]["messages"][0]["text"]
    assert site.run("export", "--db", "b", "--table", "m").stdout.strip() == ""


def test_ambiguous_conditions_delete_nothing(nodes):
    write(nodes[0].http, "c", ['m,h=x v=1,s="ok" 1', "n,h=x v=1 1"])
    for q, error in [("DELETE FROM m, n WHERE s != 'ok'", 'not a field of table "n"'),
                     ("DELETE FROM m, n WHERE s = 'ok'", 'not a field of table "n"'),
                     ('DELETE FROM m WHERE s != "ok"', "single quotes"),
                     ('DELETE FROM m WHERE v > 0 AND h != "x"', "single quotes"),
                     ("DELETE FROM m WHERE v > 0 AND typo < 5", "invalid condition"),
                     ("DELETE FROM m WHERE v > 5 OR time < 9", "OR"),
                     ("DELETE WHERE v > 0", "fields not supported"),
                     ("DROP SERIES FROM m WHERE v > 0", "fields not supported")]:
        assert error in results(nodes[0], "c", q)[0]["error"], q
    assert "policy not found" in results(nodes[0], "c", "DELETE FIELD v FROM typo.m")[0]["error"]
    last_column(nodes[0], "c", "DELETE FROM m, n WHERE s::field != 'ok'; DELETE FIELD h FROM m")
    last_column(nodes[0], "c", "DELETE FROM typo WHERE v::field > 0")
    assert last_column(nodes[0], "c", "SELECT v FROM m, n") == [1, 1]


def test_more_rows_than_one_page(nodes):
    lines = [f"m,h={h} v={i % 10}i {i * i}" for h, count in enumerate([50, 20000, 50, 50, 50]) for i in range(count)]
    write(nodes[0].http, "d", lines)
    last_column(nodes[1], "d", "DELETE FROM m WHERE v > 0 AND time > 1")
    assert last_column(nodes[2], "d", "SELECT count(v) FROM m; SELECT sum(v) FROM m") == [len(lines) // 10 + 5, 5]


def test_random_deletes_agree_with_a_model_and_are_erased(site, nodes):
    print(f"SEED={SEED}")
    dice = random.Random(SEED)
    conditions = [("v::field > 4", lambda h, t, row: row.get("v", 0) > 4),
                  ("v::field + w::field < 9 AND time >= 2",
                   lambda h, t, row: t >= 2 and row.get("v", 9) + row.get("w", 9) < 9),
                  ("w::field = 3 OR h = '1'", lambda h, t, row: row.get("w") == 3 or h == 1),
                  ("h =~ /[02]/ AND time < 3", lambda h, t, row: h in (0, 2) and t < 3)]
    model: dict[tuple[int, int], dict[str, int]] = {}

    def expected():
        return [row for _, row in sorted(model.items()) if row]

    def local_rows(node):
        return rows(node, "e&consistency=any", "SELECT * FROM m GROUP BY h")

    for _ in range(10):
        points = [(dice.randrange(4), dice.randrange(5), dice.choice("vw"), dice.randrange(9)) for _ in range(25)]
        write(dice.choice(nodes).http, "e", [f"m,h={h} {field}={value}i {t}" for h, t, field, value in points])
        for h, t, field, value in points:
            model.setdefault((h, t), {})[field] = value
        # A write waits only for a quorum, and a delete only for the shards in which it finds rows.
        wait_until(lambda: all(local_rows(node) == expected() for node in nodes), "a replica lacks the new rows")
        (where, holds), only = dice.choice(conditions), dice.choice(["", "v", "w"])
        last_column(dice.choice(nodes), "e", f"DELETE {only and 'FIELD ' + only} FROM m WHERE {where}")
        for key, row in model.items():
            if holds(*key, row):
                model[key] = {field: value for field, value in row.items() if only not in ("", field)}
        assert local_rows(dice.choice(nodes)) == expected()
    wait_until(lambda: not any(total(site, "tombstones")), "the rows are not erased")
    site.wait_equal()
    assert rows(nodes[0], "e", "SELECT * FROM m GROUP BY h") == expected()


def test_the_command_previews_and_deletes_in_one_database(site, nodes):
    last_column(nodes[0], "", "CREATE DATABASE f; CREATE RETENTION POLICY r ON f DURATION INF")
    for database in ["f", "f/r"]:
        write(nodes[0].http, database, ['m,h=x v=1,s="a\\"b" 1', "m,h=x v=2000,w=1 2", "m,h=it's v=-0.5,w=2 3"])

    def delete(*flags, code=0):
        result = site.run("delete", "--db", "f", "--table", "m", *flags)
        assert result.returncode == code, result
        return result.stderr

    for condition in ["v", "v>", "v>1e3", "v>'a'", "s=a", "=1", "v>1 OR w>1", "s!='a' AND s!='b'", "v>" + "9" * 30]:
        assert "expected one comparison" in delete("--if", condition, code=2)
    assert "--all" in delete("--field", "v", code=2)
    assert "no rows currently match" in delete("--if", "typo!='ok'")
    assert "1 value will be deleted" in delete("--field", "v", "--if", "v > 1000")
    assert "1 row will be deleted" in delete("--if", "s='a\"b'", "--if", "v<=1")
    assert "1 value will be deleted" in delete("--field", "w", "--where", "h=it's", "--from", "3ns", "--to", "4ns")
    assert rows(nodes[1], "f") == [{"h": "x", "w": 1}, {"h": "it's", "v": -0.5}]
    assert "1 value will be deleted" in delete("--field", "v", "--all")
    assert site.run("write", "--db", "f", data="m,h=x v=true 2\n").returncode == 0
    assert rows(nodes[1], "f") == [{"h": "x", "v": True, "w": 1}]
    assert last_column(nodes[1], "f", "SELECT v FROM r.m") == [1, 2000, -0.5]
    last_column(nodes[0], "f", "ALTER RETENTION POLICY r ON f DEFAULT")
    assert last_column(nodes[0], "f", "SELECT count(v) FROM m") == [3]
    delete("--field", "v", "--all")
    assert last_column(nodes[1], "f", "SELECT v FROM r.m; SELECT v FROM autogen.m") == [True]


def test_a_backup_keeps_deleted_what_is_not_erased_yet(tmp_path):
    with Cluster(tmp_path, nodes=1, shards=1) as site:
        node, = site.nodes
        site.start()
        write(node.http, "g", ["m v=1,w=1 1", "m v=2,w=2 2", "m v=3 3"])
        last_column(node, "g", "DELETE FROM m WHERE time < 0")  # A delete seals, so the rows are in a segment.
        last_column(node, "g", "DELETE FROM m WHERE w = 1; DELETE FIELD v FROM m")
        assert "5 values" in site.run("backup", node.dir, tmp_path / "copy").stdout
        assert node.stop() == 0
        shutil.rmtree(node.dir)
        must(millrace("restore", "--id", "1", "--cluster", "new", tmp_path / "copy", node.dir))
        node.config.write_text(node.config.read_text().replace("id: test", "id: new"))
        site.start()
        assert site.run("export", "--db", "g").stdout == "m w=2 2\n"
