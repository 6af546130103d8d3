"""Default retention policies: history stays where it is, and every protocol follows the default."""
import json
import socket
import subprocess
import time
import urllib.parse

import pytest

from harness import BIN, prometheus_wire as wire, spawn, wait_until
from harness.messages import STORED, Device

NOW, DAY = int(time.time()), 86400
HISTORY = "".join(f"t v={days}i {(NOW - days * DAY) * 10**9}\n" for days in (300, 100, 1))


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    cluster = make_shared_cluster(shards=2)
    with cluster.nodes[0].config.open("a") as config:
        config.write(f"tcp: {{port: {cluster.nodes[0].native + 4}, database: all, allow: [127.0.0.0/24]}}\n")
    cluster.start()
    return cluster


def run_query(node, q, db="", **parameters):
    """The result of the last statement."""
    status, body = node.post("/query?" + urllib.parse.urlencode({"db": db, "q": q, **parameters}), b"")
    assert status == 200, body
    return json.loads(body)["results"][-1]


def do(node, q):
    result = run_query(node, q)
    assert "error" not in result, result
    return result


def rows(node, q, db=""):
    return [row for series in run_query(node, q, db).get("series", []) for row in series.get("values", [])]


def values(node, source):
    return sorted(row[1] for row in rows(node, f"SELECT v FROM {source}"))


def policies(node, db):
    return [(row[0], row[1], row[4]) for row in rows(node, f"SHOW RETENTION POLICIES ON {db}")]


def write(node, parameters, lines):
    wait_until(lambda: node.post(f"/write?{parameters}", lines.encode())[0] == 204, f"{parameters} is refused")


def cli(site, *arguments, data=None):
    result = site.run(*arguments, data=data)
    assert result.returncode == 0, result
    return result


def cli_values(site, db):
    output = cli(site, "query", "--db", db, "--table", "t", "--format", "csv").stdout
    return sorted(int(line.split(",")[-1]) for line in output.splitlines()[1:])


def listed(site, prefix):
    return {one["name"]: (one.get("policy"), one["retention_ns"] // 10**9 // DAY)
            for one in json.loads(cli(site, "db", "list", "--json").stdout) if one["name"].startswith(prefix)}


def test_a_new_default_keeps_the_history_and_takes_the_rows_of_every_protocol(site):
    first, second, third = site.nodes
    write(first, "db=all", HISTORY)
    with Device(third) as device:
        assert device.use("all") == STORED
        do(first, 'CREATE RETENTION POLICY month ON "all" DURATION 30d REPLICATION 1 DEFAULT')
        assert all(policies(node, '"all"')[1][2] for node in site.nodes)
        assert device.write("t v=10i") == [STORED]
    for value, path in enumerate(["/write?db=all", "/write?db=all&rp=month", "/write?db=all&rp=default",
                                  "/api/v2/write?bucket=all", "/api/v3/write_lp?db=all"], 11):
        assert site.nodes[value % 3].post(path, f"t,path={value} v={value}i".encode())[0] == 204
    cli(site, "write", "-", "--db", "all", data="t v=16i\n")
    with socket.create_connection(("127.0.0.1", first.native + 4)) as stream:
        stream.sendall(b"t v=17i\n")
    write(second, "db=all&rp=autogen", "t v=2i")
    cli(site, "write", "-", "--db", "all/autogen", data="t v=3i\n")
    new, old = list(range(10, 18)), [1, 2, 3, 100, 300]
    wait_until(lambda: values(second, '"all"..t') == new, "rows are missing in the default policy")
    assert values(third, '"all".month.t') == cli_values(site, "all") == cli_values(site, "all/month") == new
    assert values(third, '"all".autogen.t') == values(third, '"all/autogen"..t') == old
    assert cli_values(site, "all/autogen") == old
    assert listed(site, "all") == {"all": ("month", 30), "all/autogen": (None, 0)}

    series = [(wire.labels("up"), [(NOW * 1000, wire.bits(1))])]
    assert wire.send(first.http, "/api/v1/write?db=all", wire.pack(wire.write_message(series))).status == 204
    assert len(rows(first, 'SELECT * FROM "all".month.up')) == 1
    everything = wire.pack(wire.read_message([[("__name__", "=", "up")]], False))
    assert wire.results(wire.send(second.http, "/api/v1/read?db=all", everything)) == [series]
    assert wire.send(second.http, "/api/v1/prom/read?db=all&rp=unknown", everything).status == 404

    cli(site, "delete", "--db", "all", "--table", "t", "--all")
    assert (values(first, '"all"..t'), values(first, '"all".autogen.t')) == ([], old)


def test_no_policy_stands_in_for_an_unknown_one(site):
    node = site.nodes[0]
    write(node, "db=told", "t v=1i")
    for path in "/write?db=told&rp=yearly", "/api/v2/write?bucket=told/yearly", "/api/v3/write_lp?db=told&rp=yearly":
        status, body = node.post(path, b"t v=2i")
        assert status == 404 and "retention policy not found: yearly" in body
    assert node.post("/write?db=told&rp=%y", b"t v=2i")[0] == 400
    assert node.post("/write?db=untold&rp=yearly", b"t v=2i")[0] == 404
    samples = wire.pack(wire.write_message([(wire.labels("up"), [(NOW * 1000, wire.bits(1))])]))
    for path in "/api/v1/write?db=told&", "/api/v1/prom/write?db=told&", "/prometheus/told/api/v1/write?":
        assert wire.send(node.http, path + "rp=yearly", samples).status == 404
    wait_until(lambda: "retention policy not found: yearly" in site.run("status").stdout, "the status is silent")
    for q, rp in [("SELECT v FROM yearly.t", ""), ("SHOW FIELD KEYS FROM yearly.t", ""), ("SELECT v FROM t", "yearly"),
                  ("SELECT v INTO copy FROM autogen.t", "yearly")]:
        assert "retention policy not found: yearly" in run_query(node, q, "told", rp=rp)["error"]
    for command in "query --table t", "delete --table t --all", "tail --all --once", "export":
        result = site.run(*command.split(), "--db", "told/yearly")
        assert result.returncode == 1 and "retention policy not found: told/yearly" in result.stderr, result
    cli(site, "import", "--db", "told/own", "--table", "t", "-", data="time,v\n2026-01-01T00:00:00Z,3\n")
    assert values(node, "told.own.t") == [3]
    assert (rows(node, "SHOW MEASUREMENTS", "told"), values(node, "told..t")) == ([["t"]], [1])


def test_a_name_with_a_slash_escapes_no_limit_and_takes_no_alias(site):
    node = site.nodes[0]
    do(node, "CREATE DATABASE free; CREATE DATABASE short; CREATE RETENTION POLICY week ON short DURATION 7d")
    for name in "short/wek", "free/default":
        status, body = node.post(f"/write?db={name}", b"t v=1i")
        assert status == 404 and f"retention policy not found: {name}" in body
        for command in ["write"], ["import", "--format", "lp"]:
            result = site.run(*command, "--db", name, data=f"t v=1i {NOW * 10**9}\n")
            assert result.returncode != 0 and "retention policy not found" in result.stderr, result
    assert (set(listed(site, "short")), set(listed(site, "free"))) == ({"short", "short/week"}, {"free"})
    cli(site, "db", "create", "short/own")
    write(node, "db=short/own", "t v=1i")


def test_the_names_that_agents_send_by_default_reach_the_default_policy(site):
    node = site.nodes[0]
    do(node, "CREATE DATABASE agents WITH DURATION 7d NAME raw")
    for db in "agents", "fresh":
        for value, name in enumerate(["autogen", "default", ""]):
            write(node, f"db={db}&rp={name}", f"t,by=v1 v={value}i")
            assert node.post(f"/api/v2/write?bucket={db}/{name}", f"t,by=v2 v={value}i".encode())[0] == 204
        for name in "autogen", "default", "":
            result = run_query(node, f'SELECT count(v) FROM {db}."{name}".t'.replace('""', ""), rp=name)
            assert result["series"][0]["values"][0][1] == 6 and "messages" not in result
            assert "t_v" in node.post(f"/api/v1/query?db={db}&rp={name}&query=t_v[1h]", b"")[1]
    assert policies(node, "agents") == [("raw", "168h0m0s", True)]
    do(node, "CREATE RETENTION POLICY r ON fresh DURATION INF DEFAULT; DROP RETENTION POLICY autogen ON fresh")
    assert "retention policy not found: autogen" in run_query(node, "SELECT v FROM fresh.autogen.t")["error"]


def test_an_export_omits_no_policy(site, tmp_path):
    node = site.nodes[0]
    do(node, "CREATE DATABASE moved WITH NAME raw; CREATE RETENTION POLICY archive ON moved DURATION INF")
    write(node, "db=moved", "t v=1i 1\nnew v=2i 2")
    write(node, "db=moved&rp=archive", "t v=3i 3\nold v=4i 4")
    cli(site, "backup", node.dir, tmp_path / "backup")
    for source in ["--node", site.natives()], ["--backup", tmp_path / "backup"]:
        def export(*arguments):
            return subprocess.run([BIN / "millrace", "export", *source, *arguments], capture_output=True, text=True)

        for table in [], ["--table", "t"], ["--table", "old"]:
            result = export("--db", "moved", *table)
            assert (result.returncode, result.stdout) == (1, "") and "--db moved/archive" in result.stderr
        assert export("--db", "moved", "--table", "new").stdout == "new v=2i 2\n"
        assert export("--db", "moved/raw").stdout == "new v=2i 2\nt v=1i 1\n"
        assert export("--db", "moved/archive").stdout == "old v=4i 4\nt v=3i 3\n"


@pytest.mark.parametrize("number, statement", enumerate([
    "DELETE FROM t WHERE time < now()", "DELETE FROM t WHERE v > 0", "DELETE FROM t", "DELETE WHERE time < now()",
    "DELETE FIELD v FROM t", "DROP SERIES FROM t", "DROP MEASUREMENT t"]))
def test_a_delete_removes_only_from_the_policy_that_it_names(site, number, statement):
    node, db = site.nodes[0], f"prune{number}"
    names = "raw", "month", "year", "archive"
    do(node, f"CREATE DATABASE {db} WITH NAME raw"
       + "".join(f"; CREATE RETENTION POLICY {name} ON {db} DURATION INF" for name in names[1:]))
    for name in names:
        write(node, f"db={db}&rp={name}", HISTORY)
    for typo in "mnoth", "autogen", "default":
        assert f"retention policy not found: {typo}" in run_query(node, statement, db, rp=typo)["error"]
    assert "name only one" in run_query(node, statement, f"{db}/year", rp="autogen")["error"]
    for at, name in enumerate(names[:3]):
        scope = {"db": f"{db}/{name}"} if name == "year" else {"db": db, "rp": name}
        assert "error" not in run_query(node, statement, **scope)
        assert [len(values(node, f"{db}.{other}.t")) for other in names] == [0] * (at + 1) + [3] * (3 - at)


def test_policies_are_altered_and_dropped_one_by_one(site):
    node = site.nodes[0]
    do(node, "CREATE DATABASE one WITH DURATION 400d NAME keep")
    write(node, "db=one", HISTORY)
    do(node, "CREATE RETENTION POLICY week ON one DURATION 7d REPLICATION 1 DEFAULT")
    write(node, "db=one&rp=week", "t v=7i")
    cli(site, "db", "alter", "one", "--retention", "8d")
    assert policies(node, "one") == [("keep", "9600h0m0s", False), ("week", "192h0m0s", True)]
    assert "DROP DATABASE" in site.run("db", "drop", "one").stderr
    assert "3 rows will be deleted" in cli(site, "db", "drop", "one/keep").stderr
    assert (policies(node, "one"), values(node, "one..t")) == ([("week", "192h0m0s", True)], [7])
    assert "1 row" in cli(site, "db", "drop", "one/week").stderr

    assert ["one"] in rows(node, "SHOW DATABASES") and policies(node, "one") == []
    wait_until(lambda: "no default retention policy" in node.post("/write?db=one", b"t v=1i")[1], "a row is taken")
    assert "no default retention policy" in run_query(node, "SELECT v FROM t", "one")["error"]
    do(node, "CREATE RETENTION POLICY keep ON one DURATION INF REPLICATION 1 DEFAULT")
    write(node, "db=one", 't v="a new type"')
    assert values(node, "one.keep.t") == ["a new type"]
    do(node, "DROP DATABASE one")
    assert listed(site, "one") == {} and ["one"] not in rows(node, "SHOW DATABASES")


def test_a_writer_that_stays_connected_follows_the_default_there_and_back(site):
    node = site.nodes[0]
    do(node, "CREATE DATABASE on_and_on; CREATE RETENTION POLICY r ON on_and_on DURATION INF REPLICATION 1")
    sent = 0
    with spawn(BIN / "millrace", "write", "-", "--db", "on_and_on", "--node", site.natives(), stdin=subprocess.PIPE,
               text=True) as writer:
        def reaches(policy, first):
            nonlocal sent
            sent += 1
            print(f"t,id={sent % 7} v={sent}i {sent}", file=writer.stdin, flush=True)
            return max(values(node, f"on_and_on.{policy}.t"), default=0) > first

        for policy in "autogen", "r", "autogen":
            do(node, f"ALTER RETENTION POLICY {policy} ON on_and_on DEFAULT")
            before = sent
            wait_until(lambda: reaches(policy, before), f"no row reaches {policy}")
    assert writer.returncode == 0
    assert sorted(values(node, "on_and_on.autogen.t") + values(node, "on_and_on.r.t")) == list(range(1, sent + 1))


def test_a_node_that_was_down_does_not_write_to_the_previous_default(site):
    first, _, late = site.nodes
    write(late, "db=late", "t v=1i")
    assert late.stop() == 0
    try:
        wait_until(lambda: first.post("/query", b"q=CREATE RETENTION POLICY r ON late DURATION INF DEFAULT")[0] == 200,
                   "there is no leader")
    finally:
        late.start()

    def stored():
        try:
            return late.post("/write?db=late", b"t v=2i 2")[0] == 204
        except OSError:
            return False

    wait_until(stored, "the node takes no rows")
    site.wait_ready()
    assert (values(first, "late.autogen.t"), values(first, "late.r.t")) == ([1], [2])
