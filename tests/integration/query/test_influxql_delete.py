"""/query: an acknowledged delete is applied on all nodes, and a dropped table takes other types.

CYCLES makes the tests longer, SEED repeats one. influxql_cases_delete.py compares the conditions with InfluxDB.
"""
import concurrent.futures
import os
import random
import re
import threading

import pytest

from harness import SEED, replica_files, total, wait_until
from harness.frames import FORGET, ROW
from harness.influxql import last_column, results, write
from harness.messages import STORED, Device

CYCLES = int(os.environ.get("CYCLES", "1"))


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    """A change of leader would let a delete return before its series are retired."""
    return make_shared_cluster(shards=2, settings="storage: {erase_after: 1s}\n").start()


def own(site, node, database, *flags):
    """The values of the table m in the node's own replicas."""
    result = site.run("query", "--db", database, "--table", "m", "--consistency", "any", "--format", "csv", *flags,
                      node=node)
    assert result.returncode == 0, result
    return sorted(line.split(",")[-1] for line in result.stdout.splitlines()[1:])


def test_policies_are_deleted_from_and_neighbours_are_not(site):
    first, second, _ = site.nodes
    last_column(first, "", "CREATE DATABASE a; CREATE RETENTION POLICY r ON a DURATION INF")
    for database in ["a", "a/r", "a/own", "ab"]:
        write(first.http, database, ["m,h=x v=1i 1", "m,h=y v=2i 2", "mm,h=x v=3i 3"])
    write(first.http, "a/r", ['z h="a field" 1'])
    assert "fields not supported" in results(second, "a&consistency=any", "DELETE WHERE h != 'x'")[0]["error"]
    last_column(second, "a", "DROP SERIES FROM m WHERE h = 'x'")
    for node in site.nodes:
        assert [own(site, node, name) for name in ["a/r", "a", "a/own", "ab"]] == [["2"]] * 2 + [["1", "2"]] * 2
    assert last_column(first, "a", "SHOW SERIES") == ["m,h=y", "mm,h=x", "z"]
    write(first.http, "a", ["m,h=x v=4i 1"])
    assert last_column(first, "a", "SHOW SERIES FROM m") == ["m,h=x", "m,h=y"]


def test_more_tables_and_values_than_one_tombstone_takes(site):
    node = site.nodes[0]
    write(node.http, "b", [f"m,a={i:0500},b={i * 7 % 300:0500} v={i}i 1" for i in range(150)]
          + [f"{'t' * 900}{i},h={h} v=1i 1" for i in range(12) for h in "xy"])
    last_column(node, "b", "DROP SERIES FROM m WHERE a =~ /[0-4]$/ AND b !~ /[14]$/; DELETE WHERE h =~ /x/")
    assert own(site, node, "b") == sorted(str(i) for i in range(150) if i % 10 > 4 or i * 7 % 10 in (1, 4))
    assert last_column(node, "b", "SHOW TAG VALUES WITH KEY = h") == ["y"] * 12


def test_each_delete_of_a_script_is_done_on_all_nodes(site):
    count = 9 * CYCLES
    write(site.nodes[0].http, "c", [f"m,h={i} v={i}i 1" for i in range(count + 1)])
    for i in range(count):
        last_column(site.nodes[i % 3], "c", f"DROP SERIES WHERE h = '{i}'")
        for node in site.nodes:
            assert len(last_column(node, "c&consistency=any", "SHOW SERIES")) == count - i


def condition(dice, depth):
    """Its text, and whether it holds for a dictionary of tags."""
    if depth > 0:
        word, join = dice.choice([(" AND ", all), (" AND ", all), (" OR ", any)])
        parts = [condition(dice, dice.randrange(depth)) for _ in range(dice.randint(2, 3))]
        return f"({word.join(text for text, _ in parts)})", lambda tags: join(holds(tags) for _, holds in parts)
    tag, negated = dice.choice([*"aabbc", "_name"]), dice.random() < 0.3
    value, pattern = dice.choice(["", "m", "x", "xy", "ü"]), dice.choice(["x", "^x$", "^.$", "^$", "y|m", "^(ü|)$"])
    if dice.random() < 0.5:
        return f"{tag} {'!=' if negated else '='} '{value}'", lambda tags: (tags.get(tag, "") == value) != negated
    return (f"{tag} {'!~' if negated else '=~'} /{pattern}/",
            lambda tags: bool(re.search(pattern, tags.get(tag, ""))) != negated)


def test_random_deletes_take_what_a_model_takes(site):
    print(f"SEED={SEED}")
    dice = random.Random(SEED)
    rows: dict[tuple[str, int], int] = {}
    for turn in range(6 * CYCLES):
        new = {}
        for value in range(turn * 200, turn * 200 + 200):
            tags = [f",{tag}={dice.choice(['x', 'y', 'xy', 'ü', f'x{turn}'])}" for tag in "abc" if dice.random() < 0.7]
            new[dice.choice(["m", "mm", "x"]) + "".join(tags), dice.randrange(-2, 3)] = value
        write(dice.choice(site.nodes).http, "f", [f"{key} v={value}i {at}" for (key, at), value in new.items()])
        source, tables = dice.choice([("", ["m", "mm", "x"]), ("FROM m", ["m"]), ("FROM /m/", ["m", "mm"])])
        bound, times = dice.choice([("", range(-2, 3))] * 2 + [(" AND time < 0", [-2, -1]), (" AND 1 <= time", [1, 2])])
        text, holds = condition(dice, dice.randrange(3))
        q = f"{'DELETE' if bound else 'DROP SERIES'} {source} WHERE {text}{bound}"
        if dice.random() < 0.1:
            q, tables, bound, times, holds = "DROP MEASUREMENT m", ["m"], "", range(-2, 3), bool
        last_column(dice.choice(site.nodes), "f", q)
        chosen = {key for key, _ in rows | new
                  if key.split(",")[0] in tables and holds(dict(tag.split("=") for tag in f"_name={key}".split(",")))}
        rows = {(key, at): value for (key, at), value in (rows | new).items() if key not in chosen or at not in times}
        node = dice.choice(site.nodes)
        assert sorted(last_column(node, "f", "SELECT v FROM /./")) == sorted(rows.values()), q
        assert sum(last_column(node, "f", "SELECT sum(v) FROM /./")) == sum(rows.values()), q
        assert set(last_column(node, "f", "SHOW SERIES")) == {key for key, _ in rows}, q
        if turn % 40 == 39:
            node.kill()
            node.start()
            site.wait_ready()
    if CYCLES > 1:
        replica_files(site)


def test_a_delete_that_takes_many_turns_of_a_worker_ends(site):
    write(site.nodes[0].http, "g", [f"m,h={i} v={i}i 1" for i in range(2000)])
    last_column(site.nodes[1], "g",
                "DROP SERIES WHERE " + " OR ".join(f"(h = '{i * 20}' AND h != '')" for i in range(100)))
    assert set(last_column(site.nodes[2], "g", "SHOW SERIES")) == {f"m,h={i}" for i in range(2000) if i % 20}


def test_a_comment_hides_no_condition_of_the_next_line(site):
    node = site.nodes[0]
    write(node.http, "h", ["m,h=x v=1i 1", "m,h=y v=2i 1"])
    assert last_column(node, "h", "DELETE FROM m -- one host\rWHERE h = 'x'; SELECT v FROM m") == [2]


def test_a_drop_that_is_sent_again_ends_one_that_died_after_freeing_the_types(site):
    node = site.nodes[0]
    last_column(node, "", "CREATE DATABASE i; CREATE RETENTION POLICY r ON i DURATION INF")
    for database in ["i", "i/r", "i/own"]:
        write(node.http, database, ["m v=0.5 1"])
    with Device(node) as device:
        for key in [b"\1i\1m", b"\3i/r\1m"]:
            wait_until(lambda: device.request(FORGET, key) == STORED, "the types are not freed")
    last_column(node, "i", "DROP MEASUREMENT m")
    assert [own(site, node, name) for name in ["i", "i/r", "i/own"]] == [[], [], ["0.5"]]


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
                last_column(site.nodes[i % 3], "e", "DROP MEASUREMENT m")
                assert set(own(site, site.nodes[i % 3], "e")) in (set(), {"1"}, {"x"})
        finally:
            stop.set()
    assert [each.exception() for each in writers] == [None] * 3


def test_a_dropped_table_takes_another_type_at_once_and_for_good(site):
    first, second, third = site.nodes
    write(first.http, "d", ["gone v=1 1", "stays v=1 1", *(f"m,h={h} v=0.5,old=1 9" for h in range(8))])
    with Device(third) as device:
        assert device.use("d") == device.request(ROW, b"m,h=0 v=0.5 9") == STORED
        last_column(first, "d", "DELETE FROM m WHERE h = '7'; SELECT last(v) FROM m; DROP MEASUREMENT m")
        assert device.request(ROW, b"m,h=0 v=7i 1") == STORED
    assert second.post("/write?db=d", b"m,h=1 v=7i 1")[0] == 204
    assert site.run("write", "--db", "d", data="m,h=2 v=7i 1\n").returncode == 0
    assert last_column(third, "d", "SELECT sum(v) FROM m") == [21]

    assert third.stop() == 0
    last_column(second, "d", "DROP SERIES FROM m, gone")
    write(first.http, "d", ['m,h=1 v="x" 0'])
    third.start()
    site.wait_ready()
    site.wait_equal()
    wait_until(lambda: CYCLES == 1 or not any(total(site, "tombstones")), "the rows are not erased")
    for node in site.nodes:
        assert own(site, node, "d") == own(site, node, "d", "--last") == ["x"]
        assert last_column(node, "d&consistency=any", "SHOW SERIES") == ["m,h=1", "stays"]
        assert last_column(node, "d", "SHOW FIELD KEYS") == ["string", "float"]
