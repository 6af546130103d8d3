"""The data of earlier releases opens whole. tests/harness/stored_site.py describes the sites."""
import json
import os
import re
import struct

import pytest

from harness import millrace, must, releases, replica_files, shard_files, wait_success, wait_until
from harness.machines import Machines
from harness.modbus import Gateway
from harness.prometheus_wire import Reader
from harness.stored_site import SITES, StoredSite
from harness.waiting import COMMAND_PAUSE

pytestmark = pytest.mark.default_election_timeout

STORED = [version for version in releases.COMMITS if (SITES / f"{version}.tar.xz").exists()]
# Otherwise a conversion waits for a quiet minute, and deleted rows stay for ten.
HURRY = {"MILLRACE_FAULT": "rule.quiet:broken:1", "MILLRACE_STORAGE_ERASE_AFTER": "1s"}
START_NS = 1_700_006_400 * 10**9  # Of the sites' first rows.


def admin(node, *arguments, **options):
    return wait_success(lambda: node.run(*arguments, **options))


def values_of(lines):
    """One line for each value that was written. No name or value of these sites has a space or a comma."""
    return sorted(f"{series} {field} {time}" for series, fields, time in map(str.split, lines.splitlines())
                  if not series.startswith("ALERTS") for field in fields.split(","))


def policy_of(database, level):
    """An export of a database with several policies must name one. Below level 5, the first one lost its name."""
    return {"kept": "kept/first" if level >= 5 else "kept/autogen", "meters": "meters/autogen"}.get(database, database)


def wait_values(node, database, expected, *options):
    """Rollups and uplinks take a moment, and so does a replica that catches up."""
    def difference():
        found = values_of(admin(node, "export", "--db", database, "--consistency", "any", *options))
        return found != sorted(expected) and (sorted(set(expected) - set(found))[:5],
                                              sorted(set(found) - set(expected))[:5])

    wait_until(lambda: not difference(), lambda: f"{database} lacks, and has in excess: {difference()}",
               pause_max=COMMAND_PAUSE)


def is_admitted(node, token):
    address = ["--node", f"127.0.0.1:{node.native}", "--token", token]
    result = node.sudo("db", "list", *address, *(["--tls-ca", node.etc / "tls/ca.crt"] if node.context else []))
    assert result.returncode == 0 or "denied" in result.stderr, result
    return result.returncode == 0


def check_node(node, expected, admitted=("meter",)):
    for database, values in expected["values"].items():
        wait_values(node, policy_of(database, expected["level"]), values)
    for name, text in expected["documents"].items():
        assert admin(node, "config", "get", name) == text
    for name, token in expected["tokens"].items():
        assert is_admitted(node, token) == (name in admitted)


def check_schema(node, expected):
    def last_column(statement):
        lines = admin(node, "query", "--db", "plant", "--format", "csv", statement).splitlines()[1:]
        return [line.split(",")[-1] for line in lines]

    for statement, column in expected["statements"]:
        wait_until(lambda: last_column(statement) == column, lambda: last_column(statement), pause_max=COMMAND_PAUSE)
    assert "passing" not in admin(node, "db", "list", "--json")
    assert admin(node, "role", "list").count("device-") == expected.get("devices", 0)
    if expected["documents"]:
        assert admin(node, "config", "get", "rules.interval").strip() == "7s"
    if expected["tokens"]:
        token, = json.loads(admin(node, "token", "list", "meter", "--json"))["tokens"]
        assert (token["created_unix_s"] is None) == (expected["level"] < 10)


def check_odd_names(node, lines):
    """Names with a NUL, and in Latin-1."""
    def rows(table, *arguments, database="odd"):
        found = json.loads(admin(node, "query", "--db", database, "--table", table, "--json", *arguments))
        return [{name: value for name, value in row.items() if name != "time"} for row in found]

    def export(database, *options):
        return admin(node, "export", "--db", database, *options, text=False)

    assert rows("m") == rows("m", "--last", "--where", "t␀a=x") == [{"t␀a": "x", "t␀b": "y", "v": 1, "v␀": 2}]
    assert rows("m", "--agg", "sum", "--group-by", "t␀b") == [{"t␀b": "y", "v": 1, "v␀": 2}]
    assert rows("m", "--labels") == [{"label": "t␀a"}, {"label": "t␀b"}]
    assert rows("m", "--values", "t␀a") == [{"t␀a": "x"}]
    assert (rows("m␀"), [row["v␀"] for row in rows("alike")]) == ([{"v": 3}], [4, 5])
    assert rows("latin") == [{"ort": "Köln", "s": "°"}]
    assert rows("t", database=b"s\xfcd") == [{"ort": "Köln", "°C::field": "ä", "°C": 1}]
    assert "süd" in [database["name"] for database in json.loads(admin(node, "db", "list", "--json"))]
    for form in "lp", "jsonl":
        admin(node, "import", "--db", form, "--format", form, "-", data=export("odd", "--format", form), text=False)
    for database in "odd", "lp", "jsonl":
        assert sorted(line for line in export(database).splitlines() if line[:1] != b"#") == sorted(
            os.fsencode(lines.replace("\0", "␀")).splitlines())


def check_readers(site):
    """The subscription, the continuous query and the uplink continue from their marks."""
    node, center, values = site.nodes[0], site.center.nodes[0], site.expected["values"]
    followed = admin(node, "tail", "--db", "meters", "--table", "meter", "--name", "app", "--once")
    assert values_of(followed) == site.expected["unfollowed"]

    # Neither end takes the upgrade for a reinstall, so a row that the old gateway has sent can still be corrected.
    admin(node, "write", "-", "--db", "meters", data=f"meter,id=0 v=-1i {START_NS}")
    for database, old, new in ("meters", "meter,id=0 v=0i", "meter,id=0 v=-1i"), (
            "meters/long", "sums,id=0 v=4i", "sums,id=0 v=3i"):
        values[database][values[database].index(f"{old} {START_NS}")] = f"{new} {START_NS}"
    kept = [f"valve,id=1 v=1 {START_NS}"] * (site.expected["level"] < 7)  # Its delete has no record of the rows.
    site.center.start()
    path = site.dir / "gateway/gateway.yaml"
    gateway = Gateway(path, json.loads(path.read_text()), environment={"STATE_DIRECTORY": str(path.parent)})
    if site.expected["level"] >= 12:  # The site has a copy of the gateway's files.
        path.write_text("log_level: info\n")
        path.with_name("center.token").unlink()
        must(gateway.run("restore"))
    with gateway:
        wait_values(center, "fleet", [line.replace(" ", ",site=ship ", 1) for line in values["meters"] + kept])

        def is_settled():
            uplink, = json.loads(node.run("uplink", "status", "--json").stdout)["uplinks"]
            assert uplink["lost"] is None, uplink
            return not (uplink["backlog_rows"] or uplink["deletes_waiting"]) and bool(uplink["refused"]) == bool(kept)

        wait_until(is_settled, lambda: node.run("uplink", "status", "--json"), pause_max=COMMAND_PAUSE)


def wait_shrunk(node):
    """A site before 0.13.0 has over 120 daily segments, a sparse one of 78 kB, and catalogs of over 20 kB."""
    def sizes(suffix):
        return [len(data) for name, data in shard_files(node).items() if name.endswith(suffix)]

    wait_until(lambda: len(sizes(".mrs")) < 40 and max(sizes(".mrs")) < 30_000 and sum(sizes(".mrc")) < 10_000,
               lambda: f"the segments and catalogs do not shrink: {sizes('.mrs')}, {sizes('.mrc')}")


def saved_documents(node):
    """The second piece of meta.mrc. The fields that follow are in no particular order."""
    reader = Reader((node.dir / "meta.mrc").read_bytes()[24:])
    reader.take(reader.varint())  # The site map.
    return reader.take(reader.varint())


def test_the_previous_release_has_a_stored_site():
    assert releases.PREVIOUS in STORED, "write it with tests/support/store_site.py"


@pytest.mark.long
@pytest.mark.parametrize("version", STORED)
def test_a_site_opens_whole_although_a_node_starts_late(tmp_path, version):
    with StoredSite(tmp_path, version, environment=HURRY) as site:
        first, second, late = site.nodes
        expected = site.expected
        first.start()
        second.start()
        site.wait_ready()
        check_node(second, expected)
        check_schema(first, expected)
        if "odd_lines" in expected:
            check_odd_names(first, expected["odd_lines"])
        if "unfollowed" in expected:
            check_readers(site)

        # A series that had lost its rows returns. A change of a document names the version that all must have.
        expected["values"]["plant"].append(f"jobs,id=job-7,state=done v=2 {START_NS}")
        admin(second, "write", "-", "--db", "plant", data=expected["values"]["plant"][-1])
        expected["documents"]["dashboards/new"] = '{"panels": []}'
        assert "node 2: applied" in first.run("config", "put", "dashboards/new", "-", data='{"panels": []}').stdout
        for database in "plant", "sparse":
            admin(first, "delete", "--db", database, "--table", "plant", "--where", "plc=none", "--yes")  # It seals.

        late.start()
        site.wait_ready()
        wait_success(lambda: first.run("cluster", "finalize"))
        wait_until(lambda: all(node.status()["level"] == node.status()["speaks"] for node in site.nodes),
                   "the nodes are not at their highest level")
        wait_shrunk(late)
        site.wait_equal()
        replica_files(site)
        check_node(late, expected)
        wait_until(lambda: [b"dashboards/new" in each for each in set(map(saved_documents, site.nodes))] == [True],
                   "the nodes save different documents")
        assert late.stop() == 0
        must(late.run("fsck", late.dir))


@pytest.mark.parametrize("version", STORED)
def test_a_backup_is_exported_and_restored(tmp_path, version):
    """Release 0.1.0 had no backups, so there a data directory stands in."""
    with StoredSite(tmp_path / "old", version) as old, Machines(tmp_path / "new") as site:
        expected, level = old.expected, old.expected["level"]
        backup = old.dir / "backup" if "backup" in expected else old.nodes[0].dir
        values = expected.get("backup", expected["values"])
        for database in set(values) - {"meters/long"}:  # The rollup may not have run yet.
            exported = must(millrace("export", "--backup", backup, "--db", policy_of(database, level)))
            assert values_of(exported) == sorted(values[database])

        # Without a site map, a backup is restored onto the same node IDs. A split needs level 8.
        nodes = [site.add() for _ in range(3 if level < 6 else 1)]
        options = [] if level < 6 else ["--nodes", 1] if level < 8 else ["--nodes", 1, "--split", 4]
        site.name, site.shards, node = "again", 2, nodes[0]
        for each in nodes:
            must(millrace("restore", "--id", each.number, "--cluster", "again", *options, backup, each.dir))
        if old.nodes[0].context:
            node.complete("init", "--name", "again", "--site-key", old.nodes[0].dir / "keys/site.key")
            node.context = old.nodes[0].context
        else:
            for each in nodes:
                each.configure(nodes, settings="access: {required: true}\n")
                each.start()
            site.wait_ready()

        # The client "stolen" was dropped after the backup. With --nodes, the data directories beside it tell that.
        check_node(node, expected | {"values": values}, ["meter"] if options else ["meter", "stolen"])
        assert "the meta group skipped entry" not in node.log.read_text()
        if node.context:  # A managed site also remembers its token.
            enrolled = f"name,token\nstolen,{expected['tokens']['stolen']}\n"
            result = node.run("role", "enroll", "-", "writer", data=enrolled)
            assert result.returncode == 1 and "stolen: it was revoked" in result.stderr, result


def formats(node):
    """The versions of the node's files by their kinds, and the site's level where meta.mrc has one."""
    meta = (node.dir / "meta.mrc").read_bytes()
    found = {(path.suffix, path.read_bytes()[8]) for path in node.dir.rglob("*.mr[cms]")}
    return found, meta[8], meta[8] > 2 and struct.unpack_from("<I", meta, 20)


@pytest.mark.parametrize("version", STORED[:STORED.index("0.14.0")])
def test_one_upgraded_node_is_not_ready_and_keeps_its_formats(tmp_path, version):
    with StoredSite(tmp_path, version) as site:
        node = site.nodes[0]
        before = formats(node)
        node.boot()
        assert node.run("write", "-", "--db", "plant", "--timeout", "1s", data="pump,id=0 bar=1").returncode != 0
        assert node.get("/ready")[0] == 503 and node.status()["level"] == site.expected["level"]
        assert node.stop() == 0
        assert formats(node) == before


@pytest.mark.parametrize("version", ["0.1.0", "0.4.0"], ids=["by its log", "by its charter"])
def test_a_node_without_a_site_map_refuses_other_shards_and_other_nodes(tmp_path, version):
    def refusal(*arguments):
        node.start(*arguments)
        assert node.wait_exit() in (1, 2), node.tail()
        return node.tail(1)

    with StoredSite(tmp_path, version) as site:
        node = site.nodes[0]
        for shards in 1, 8:
            assert f"cluster.shards is {shards} here, but 2" in refusal("--set", f"cluster.shards={shards}")
        node.config.write_text(node.config.read_text().replace("{id: 3,", "{id: 4,"))
        assert re.search("cluster.nodes has the ids 1,2,4.* millrace export and import with a new site", refusal())
        node.process = None  # Its exit code has been checked.


def test_a_database_with_the_name_of_the_audit_trail_is_exported_and_dropped_before_the_site_serves(tmp_path):
    name = "_millrace_audit"
    with StoredSite(tmp_path, "0.8.1-audit-name") as site:
        for node in site.nodes:
            node.boot()
        wait_until(lambda: any(f"drop the database {name}" in node.get("/ready")[1] for node in site.nodes), node.tail)
        follower = wait_until(lambda: next((node for node in site.nodes
                                            if node.status()["meta_leader"] not in (0, node.number)), None), node.tail)
        assert not any(node.readiness() for node in site.nodes)
        refused = follower.run("write", "-", "--db", name, "--timeout", "1s", data="events action=9 9")
        assert refused.returncode != 0, refused
        assert values_of(admin(follower, "export", "--db", name)) == sorted(site.expected["values"][name])
        listed, = (each for each in json.loads(admin(follower, "db", "list", "--json")) if each["name"] == name)
        assert listed["rows"] > 0, listed

        admin(follower, "db", "drop", name, "--yes")
        site.wait_ready()
        admin(follower, "role", "set", "bob", "reader")
        wait_until(lambda: "bob" in follower.run("export", "--db", name).stdout, follower.tail, pause_max=COMMAND_PAUSE)
        assert not set(admin(follower, "export", "--db", name).splitlines()) & set(site.expected["values"][name])
