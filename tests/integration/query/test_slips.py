"""Mistakes in the names, units and operators of a selection, through each kind of client. SEED repeats a run.

tests/unit/node/query/influxql/plan/test_influxql_slips.c has the rules in detail.
"""
import datetime
import json
import random

import pytest

from harness import SEED, must
from harness.influxql import Case, last_column, send, write
from harness.messages import Device

DELETE = 20  # The frame type.
START, HOUR = 1767225600, 3600
SERIES = [{"site": "north", "line": "a"}, {"site": "north", "line": "b"}, {"site": "south", "line": "a"},
          {"site": "south"}]
ROWS = [tags | {"state": "bad" if (n + hour) % 3 == 0 else "ok", "level": hour, "time": START + hour * HOUR}
        for n, tags in enumerate(SERIES) for hour in range(6)]


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    return make_shared_cluster(shards=2).start()


def fill(site, database, *tables):
    write(site.nodes[0].http, database, [
        f"{table},{','.join(f'{tag}={row[tag]}' for tag in ('line', 'site') if tag in row)} "
        f"n={n}i,level={row['level']}i,state=\"{row['state']}\" {row['time']}000000000"
        for table in tables for n, row in enumerate(ROWS)])


def left(site, database, table):
    return set(last_column(site.nodes[1], database, f"SELECT n FROM {table}"))


def misspellings(chance, name):
    at = chance.randrange(len(name) - 1)
    return [name.capitalize(), name.upper(), name[:at] + name[at + 1:], name + "s",
            name[:at] + name[at + 1] + name[at] + name[at + 2:], "device"]


def on_text(chance):
    """A comparison: its text, the rows that it selects, and ways to write it that have no meaning of their own."""
    name, value = chance.choice([("site", "north"), ("line", "a"), ("line", ""), ("state", "ok")])
    op = chance.choice(["=", "!=", "!=", "=~", "!~"])
    operand = f"/^{value}$/" if "~" in op else f"'{value}'"
    names = [*misspellings(chance, name), "state::tag" if name == "state" else f"{name}::field"]
    operands = [f'"{value}"', value, "5", "true", f"'{value}'" if "~" in op else f"/{value}/"]
    return (f"{name} {op} {operand}", lambda row: (row.get(name, "") == value) == (op[0] == "="),
            [[f"{wrong} {op} {operand}" for wrong in names],
             [f"{name} {op} {wrong}" for wrong in operands] + [f"'{name}' {op} {operand}"],
             [f"{name} {wrong} {operand}" for wrong in ("==", "=!", "~=", "!", "~", "!==", "=>", "<", ">", "-")]])


def on_number(chance):
    limit = chance.randrange(1, 5)
    return (f"level != {limit}", lambda row: row["level"] != limit,
            [[f"{wrong} != {limit}" for wrong in misspellings(chance, "level")],
             [f"level != '{limit}'", f'level != "{limit}"', f"level =! {limit}", f"level::tag != '{limit}'"]])


def on_time(chance):
    s, op = START + chance.randrange(1, 5) * HOUR, chance.choice([">=", ">=", "<"])
    date = datetime.datetime.fromtimestamp(s, datetime.timezone.utc)
    units = [s, s * 1000, s * 10**6, f"{s}.0", f"{s}ms", f"{s}u", f"{s}000u", f"{s}000s", f"'{s}'", "-2h", "2h",
             "now() - 2", "now() - 7200", f"{s}s - 3600", f"{date:%Y-%m-%d}", f"{date:%Y/%m/%d}", f"{date:%Y%m%d}",
             f"{date:%Y%m%d%H%M%S}", f"{date:%d-%m-%Y}", f'"{date:%Y-%m-%d}"', f"{date:%Y}"]
    return (f"time {op} {s}s", lambda row: (row["time"] >= s) == (op == ">="),
            [[f"time {op} {wrong}" for wrong in units]] * 3 +
            [[f"{wrong} {op} {s}s" for wrong in ("tiem", "times", "'time'")] + [f"time => {s}s", f"time != {s}s"]])


def draw(chance):
    """The correct condition, the rows that it selects, and the same with one slip."""
    terms = [chance.choice([on_text, on_text, on_text, on_number])(chance) for _ in range(chance.randrange(3))]
    joint, meets = chance.choice([(" AND ", all), (" OR ", any)])
    times = [on_time(chance)] if not terms or chance.random() < 0.5 else []

    def text(words):
        rest = [f"({joint.join(words[:len(terms)])})"] if terms else []
        return " AND ".join(rest + words[len(terms):])

    words = [term[0] for term in terms + times]
    at = chance.randrange(len(words))
    slip = chance.choice(chance.choice((terms + times)[at][2]))
    selected = {n for n, row in enumerate(ROWS)
                if (not terms or meets(term[1](row) for term in terms)) and all(term[1](row) for term in times)}
    return text(words), selected, text([*words[:at], slip, *words[at + 1:]])


def test_a_slip_never_removes_more_than_the_correct_statement(site):
    chance, everything = random.Random(SEED), set(range(len(ROWS)))
    for trial in range(12):
        table, node = f"t{trial}", chance.choice(site.nodes)
        fill(site, "random", table)
        for _ in range(25):
            correct, selected, slip = draw(chance)
            response = send(node.http, Case(f"DELETE FROM {table} WHERE {slip}", url="db=random"))
            removed = everything - left(site, "random", table)
            assert removed <= selected, f"SEED={SEED}: {slip}, for {correct}"
            assert not removed or '"error"' not in response, f"SEED={SEED}: {slip}: {response}"
            if removed:
                fill(site, "random", table)
        last_column(node, "random", f"DELETE FROM {table} WHERE {correct}")
        assert left(site, "random", table) == everything - selected, f"SEED={SEED}: {correct}"


def native_delete(site, table, conditions, first_ns=-2**63):
    """Send the frame of millrace_delete() to both shards, and return the responses."""
    def text(value):
        return bytes([len(value)]) + value

    tombstone = (text(text(b"native") + text(table)) + first_ns.to_bytes(8, "little", signed=True) +
                 (2**63 - 1).to_bytes(8, "little") + len(conditions).to_bytes(4, "little") +
                 b"".join(text(tag) + text(value) + bytes([negates]) for tag, value, negates in conditions))
    with Device(site.nodes[2]) as device:
        return [device.request(DELETE, shard.to_bytes(4, "little") + tombstone) for shard in range(2)]


def test_the_node_checks_the_deletes_of_the_library(site):
    fill(site, "native", "pump")
    for conditions, first_ns, reason in [([(b"state", b"ok", True)], -2**63, "millrace delete --if"),
                                         ([(b"Line", b"a", True)], -2**63, 'did you mean the tag "line"'),
                                         ([(b"device", b"", False)], -2**63, "spare no row"),
                                         ([], START + HOUR, "multiply it by 1000000000")]:
        for response in native_delete(site, b"pump", conditions, first_ns):
            assert reason in str(response)
    assert len(left(site, "native", "pump")) == len(ROWS)
    native_delete(site, b"pump", [(b"line", b"a", True)])
    assert left(site, "native", "pump") == {n for n, row in enumerate(ROWS) if row.get("line") == "a"}


def test_each_command_reports_the_refusal_once(site):
    fill(site, "cli", "pump")
    for command in (["delete"], ["query"], ["export"], ["tail", "--all", "--once"]):
        for where, reason in (("state!=ok", "is a field"), ("state=bad", "is a field"), ("Site!=north", '"site"?')):
            done = site.run(*command, "--db", "cli", "--table", "pump", "--where", where)
            assert (done.returncode, done.stdout, done.stderr.count(reason)) == (1, "", 1), done.stderr
        if command[0] != "tail":
            done = site.run(*command, "--db", "cli", "--table", "pump", "--from", "1970-01-21")
            assert done.returncode == 1 and "only rows after 1990" in done.stderr
    for *options, code, reason in [("--where", "site!='north'", 1, 'did you mean "north"'), ("--to", "-6m", 2, "-6min"),
                                   ("--if", "Time>0", 2, "--from"), ("--where", "site!~n", 2, "regular expression")]:
        done = site.run("delete", "--db", "cli", "--table", "pump", *options)
        assert done.returncode == code and reason in done.stderr, done.stderr
    must(site.run("delete", "--db", "cli", "--table", "other", "--to", "-6min"))
    assert len(left(site, "cli", "pump")) == len(ROWS)
    for _ in range(2):
        must(site.run("delete", "--db", "cli", "--table", "pump", "--where", "line!=c"))
    assert left(site, "cli", "pump") == set()


def test_a_read_of_all_tables_needs_the_tag_in_only_one(site):
    fill(site, "all", "pump")
    write(site.nodes[0].http, "all", ["tank level=1 1"])
    for command in (["export"], ["tail", "--all", "--once"]):
        lines = must(site.run(*command, "--db", "all", "--where", "site!=north")).splitlines()
        assert len(lines) == len(ROWS) // 2 + 1
        assert "has no tag" in site.run(*command, "--db", "all", "--where", "device!=a").stderr
        for where in ("state=ok", "Site=north"):
            assert site.run(*command, "--db", "all", "--where", where).returncode == 1


def test_a_feed_may_begin_before_its_table_and_outlive_its_tag(site):
    def tail(name, where):
        return site.run("tail", "--db", "feed", "--table", "pump", "--name", name, "--where", where, "--once",
                        "--format", "jsonl")

    write(site.nodes[0].http, "feed", ["other v=1 1"])
    must(tail("right", "env!=test"))
    must(tail("wrong", "State!=ok"))
    fill(site, "feed", "pump")
    must(tail("later", "size!=x"))
    assert {json.loads(line)["fields"]["n"] for line in must(tail("right", "env!=test")).splitlines()} == set(
        range(len(ROWS)))
    done = tail("wrong", "State!=ok")
    assert (done.returncode, done.stdout) == (1, "") and 'did you mean the field "state"' in done.stderr


def test_an_import_may_look_up_any_name_and_time(site, tmp_path):
    fill(site, "import", "pump")
    for n, line in enumerate([f"pump,site=north v=1 {START}", f"pump,state=new,Site=x v=1 {START}000000000"]):
        (tmp_path / f"{n}.lp").write_text(line + "\n")
        must(site.run("import", "--db", "import", "--precision", "ns", str(tmp_path / f"{n}.lp")))
    assert last_column(site.nodes[0], "import", "SELECT count(v) FROM pump") == [2]
