"""The audit trail: docs/operate/audit.md."""
import csv
import getpass
import json
import socket
import struct
import urllib.parse

import pytest

from harness import frames, mqtt, must, otlp_wire, prometheus_wire, wait_until
from harness.clocks import YEAR, Clocks
from harness.disks import Disks
from harness.machines import Machines, token_in
from harness.problems import wait_problem
from harness.programs import wait_success
from harness.stored_uplink import clusters, site_with_center
from harness.waiting import COMMAND_PAUSE

REQUIRED = "access: {required: true}\n"
STORAGE = "_millrace_audit"
DENIED = 19  # An error code.


def admin(node, *arguments, **options):
    return wait_success(lambda: node.run(*arguments, **options))


def new_token(node, name, *permissions):
    admin(node, "role", "set", name, *permissions)
    return admin(node, "token", "add", name).strip()


def select(node, statement, database="_audit"):
    """The rows as dictionaries, through the admin socket; none while the database does not exist."""
    done = node.run("query", "--db", database, "--format", "csv", statement)
    return list(csv.DictReader(done.stdout.splitlines()))


def events(node, database="_audit", **wanted):
    return [row for row in select(node, "SELECT * FROM events", database)
            if all(row[name] == value for name, value in wanted.items())]


def wait_event(node, database="_audit", **wanted):
    found = wait_until(lambda: events(node, database, **wanted), lambda: f"{wanted} in {events(node, database)}",
                       pause_max=COMMAND_PAUSE)
    return found[-1]


def query(node, token, statement, database="plant", **more):
    path = "/query?" + urllib.parse.urlencode({"db": database, "q": statement, **more})
    return node.post(path, b"", {"Authorization": f"Token {token}"})


def as_client(node, token, *arguments, **options):
    return node.cluster.run(*arguments, node=node, environment={"MILLRACE_TOKEN": token}, **options)


@pytest.fixture(name="site", scope="module")
def make_site(make_shared_cluster):
    cluster = make_shared_cluster(shards=2, settings=REQUIRED + "databases: {auto_create: false}\n")
    for node in cluster.nodes:
        with node.config.open("a") as file:
            file.write(f"mqtt: {{port: {node.native + 4}, database: _audit}}\n"
                       f"tcp: {{port: {node.native + 5}, allow: [192.0.2.0/24], database: plant}}\n"
                       f"udp: {{port: {node.native + 6}, allow: [192.0.2.0/24], database: plant}}\n")
    first = cluster.start().nodes[0]
    admin(first, "db", "create", "plant")
    cluster.tokens = {role: new_token(first, role, role) for role in ("admin", "reader", "writer")}
    return cluster


def test_each_action_has_its_client_source_and_outcome_on_every_node(site, tmp_path):
    first, second, third = site.nodes
    token = site.tokens["admin"]
    admin(first, "write", "--db", "plant", data="oven,batch=17 t=1 1\noven,batch=18 t=2 2\n")
    assert query(second, token, "SELECT * FROM oven; DELETE FROM oven WHERE batch = $b", params='{"b":"17"}')[0] == 200
    assert wait_event(third, action="delete", port="http", outcome="ok").items() >= {
        "node": "2", "client": "admin", "source": "127.0.0.1", "port": "http", "action": "delete",
        "object": "plant: oven", "detail": 'DELETE FROM oven WHERE batch = $b with {"b":"17"}', "outcome": "ok",
        "error": ""}.items()

    must(as_client(third, token, "query", "--db", "plant", "DROP MEASUREMENT oven"))
    wait_event(first, action="drop measurement", client="admin", port="native", outcome="ok")
    must(as_client(third, token, "db", "alter", "plant", "--retention", "30d"))
    wait_event(first, action="alter database", object="plant", detail="retention 2592000 s", outcome="ok")
    wait_event(second, action="set role", object="reader", detail="role reader", port="socket",
               client=f"unix:{getpass.getuser()}", outcome="ok")
    admin(first, "config", "set", "databases.retention=90d")
    assert wait_event(second, action="configure", outcome="ok")["detail"] == "store settings, databases.retention: 90d"
    admin(first, "backup", first.dir, tmp_path / "copy")
    wait_event(first, action="begin backup", object=str(tmp_path / "copy"), port="socket")
    assert first.run("token", "drop", "nobody").returncode != 0
    assert "nobody" in wait_event(first, action="drop token", outcome="failed")["error"]

    assert query(first, site.tokens["reader"], "SHOW DATABASES; DROP DATABASE plant")[0] == 403
    wait_event(first, action="drop database", object="plant", client="reader", outcome="denied")
    assert as_client(first, site.tokens["writer"], "role", "set", "writer", "admin").returncode != 0
    wait_event(first, action="set role", object="writer", detail="role admin", client="writer", outcome="denied")
    assert first.post("/page/dashboards?name=a&base=0", b"{}", {"Authorization": f"Token {site.tokens['reader']}"})[0]
    wait_event(first, object="/page/dashboards", client="reader", outcome="denied")


def test_a_drop_is_one_entry_and_only_public_settings_have_values(site):
    node = site.nodes[0]
    admin(node, "db", "create", "brief")
    admin(node, "db", "drop", "brief", "--yes")
    admin(node, "config", "set", "backup.to=/var/backups/plant", "rules.external_url=https://host/hunter2")
    admin(node, "config", "unset", "backup.to", "rules.external_url")
    wait_event(node, detail='store settings, rules.external_url, backup.to: "/var/backups/plant"', outcome="ok")
    assert [row["object"] for row in events(node, action="drop database") if "brief" in row["object"]] == ["brief"]


def test_routine_requests_and_secrets_leave_no_trace(site):
    node, token = site.nodes[0], site.tokens["admin"]
    before = len(events(node))
    for command in (["status"], ["db", "list"], ["role", "list"], ["config", "show"], ["export", "--db", "plant"]):
        node.run(*command)
    assert query(node, site.tokens["writer"], "CREATE DATABASE plant")[0] == 200
    assert "not supported" in query(node, token, "CREATE USER ann WITH PASSWORD 'hunter2'")[1]
    query(node, token, f"DELETE FROM oven WHERE a = '{token}' AND b = 'https://ann:hunter2@host/'")
    admin(node, "config", "put", "webhooks/chat", "-", data="url: http://127.0.0.1:1/hunter2\n")
    wait_event(node, object="webhooks/chat", outcome="ok")
    recorded = events(node)
    assert len(recorded) == before + 2, recorded[before:]
    assert "a = '***' AND b = 'https://***@host/'" in recorded[before]["detail"]
    assert not any(secret in json.dumps(recorded) for secret in ["hunter2", *site.tokens.values()])


@pytest.mark.parametrize("name", ["_audit", STORAGE])
def test_only_admins_read_it_and_no_listing_has_it(site, name):
    node = site.nodes[1]
    assert "set role" in query(node, site.tokens["admin"], "SELECT action FROM events", name)[1]
    assert "events" in query(node, site.tokens["admin"], "SHOW MEASUREMENTS", name)[1]
    assert "refusals" in query(node, site.tokens["admin"], "SHOW RETENTION POLICIES", name)[1] or not logins(node)
    assert "set role" in must(as_client(node, site.tokens["admin"], "export", "--db", name))
    reader = site.tokens["reader"]
    for statement in ("SELECT * FROM events", "SHOW FIELD KEYS", f'SELECT * FROM "{name}".refusals.logins'):
        assert query(node, reader, statement, name)[0] == 403
    assert query(node, reader, f'SELECT * FROM "{name}"..events')[0] == 403
    assert node.request(node.http, f"/api/v1/labels?db={name}", None, {"Authorization": f"Token {reader}"})[0] == 403
    denied = as_client(node, reader, "export", "--db", name)
    assert denied.returncode != 0 and not denied.stdout
    for listing in (admin(node, "db", "list"), admin(node, "db", "list", "--json"),
                    query(node, site.tokens["admin"], "SHOW DATABASES; SHOW CONTINUOUS QUERIES")[1]):
        assert "_audit" not in listing
    assert STORAGE not in node.run("status", "--json").stdout


@pytest.mark.parametrize("name", ["_audit", STORAGE])
def test_no_admin_can_change_it(site, name):
    node, token = site.nodes[2], site.tokens["admin"]
    headers = {"Authorization": f"Token {token}"}
    before = events(node, outcome="ok")
    row = 'events,node=1 action="forged",outcome="ok"'
    for statement in (
            "DELETE FROM events", "DROP SERIES FROM events", "DROP MEASUREMENT events", f'DROP DATABASE "{name}"',
            f'ALTER RETENTION POLICY autogen ON "{name}" DURATION 1h', f'DROP RETENTION POLICY refusals ON "{name}"',
            f'CREATE RETENTION POLICY other ON "{name}" DURATION 1h REPLICATION 1 DEFAULT',
            "EXPLAIN DELETE FROM events", f'EXPLAIN DROP DATABASE "{name}"',
            "SELECT detail AS action INTO events FROM events GROUP BY *",
            f'CREATE CONTINUOUS QUERY q ON "{name}" BEGIN SELECT last(detail) INTO events FROM events '
            "GROUP BY time(1s) END"):
        code, text = query(node, token, statement, name)
        assert code == 403 and "audit trail" in text, statement
    assert "audit trail" in query(node, token, f'CREATE CONTINUOUS QUERY q ON plant BEGIN SELECT last(t) INTO "{name}"'
                                               "..events FROM oven GROUP BY time(1s) END")[1]
    for command in (["db", "drop", name, "--yes"], ["db", "alter", name, "--retention", "1h"], ["db", "create", name],
                    ["db", "create", f"{name}/other"], ["delete", "--table", "events", "--all", "--db", name, "--yes"],
                    ["write", "--db", name], ["write", "--db", f"{name}/refusals"]):
        done = node.run(*command, data=row + "\n")
        assert done.returncode == 1, (command, done)
    for path, body, more in (
            ("/write", row.encode(), {}),
            ("/api/v1/write", prometheus_wire.write_message([(prometheus_wire.labels("up"), [(1, 0)])]),
             {"Content-Type": "application/x-protobuf", "Content-Encoding": "snappy"}),
            ("/v1/metrics", json.dumps(otlp_wire.request([otlp_wire.metric(
                "up", "gauge", [otlp_wire.point(1, asDouble=1)])])).encode(), {"Content-Type": "application/json"})):
        code, text = node.post(f"{path}?db={name}", body, headers | more)
        assert code == 400 and "audit trail" in text, (path, code, text)
    with mqtt.Client(node.native + 4, user="admin", password=token) as device:
        device.send(mqtt.publish(5, "events", '{"action":"forged"}'))
        assert (response := device.read()) is None or response.body[2:3] >= b"\x80" or response.kind != mqtt.PUBACK
    wait_event(node, action="drop database", object=name, outcome="denied")
    assert events(node, outcome="ok") == before
    assert [row["name"] for row in select(node, "SHOW MEASUREMENTS") if row["name"] != "logins"] == ["events"]


def test_a_client_cannot_send_a_block_as_a_node_does(site):
    header = struct.pack("<IBBHQIIQQ16x", 65, 1, 1, 0, 0, 0, 0, 0x5449445541524d4d, 0)
    with socket.create_connection(("127.0.0.1", site.nodes[0].native)) as connection:
        frames.exchange(connection, frames.hello())
        frames.exchange(connection, frames.frame(frames.AUTH, 1, site.tokens["admin"].encode()))
        entry = b"MRE1" + struct.pack("<I", frames.crc32c(header)) + header + b"\0"
        kind, payload = frames.exchange(connection, frames.frame(frames.WRITE, 2, entry))
    assert kind == frames.ERROR and payload[0] == DENIED and b"audit trail" in payload


def logins(node):
    return select(node, "SELECT * FROM refusals.logins")


def test_refusals_are_counted_on_every_port_and_a_flood_adds_few_rows(site):
    node, wrong = site.nodes[1], "mrt_" + "0" * 26
    before = len(events(node))
    assert as_client(node, wrong, "db", "list").returncode != 0
    assert node.get("/status")[0] == 401
    mqtt.Client(node.native + 4, user="x", password=wrong).close()
    socket.create_connection(("127.0.0.1", node.native + 5)).close()
    with socket.socket(type=socket.SOCK_DGRAM) as device:
        device.sendto(b"pump v=1\n", ("127.0.0.1", node.native + 6))
    for _ in range(150):
        assert query(node, wrong, "DROP DATABASE plant")[0] == 401
        assert query(node, site.tokens["reader"], "DROP DATABASE plant")[0] == 403
    assert node.stop() == 0  # This ends the minute.
    node.start()
    site.wait_ready()
    counted = [row for row in logins(site.nodes[0]) if row["node"] == "2"]
    assert {row["port"] for row in counted} == {"native", "http", "admin", "mqtt", "tcp", "udp"}
    assert {row["source"] for row in counted} == {"127.0.0.1"} and len(counted) < 20
    assert sum(int(row["refused"]) for row in counted if (row["port"], row["client"]) == ("http", "")) >= 150
    expected = 150 - sum(int(row["refused"]) for row in counted if row["client"] == "reader")
    wait_until(lambda: len(events(site.nodes[0])) - before == expected, lambda: f"not {expected} new events")
    assert expected <= 100


def test_a_full_disk_allows_a_drop_whose_entry_survives_a_crash(make_cluster):
    cluster = make_cluster(nodes=1, shards=1, settings=REQUIRED)
    disks, node = Disks(cluster), cluster.nodes[0]
    spool = node.dir / "audit.spool"

    def drop_and_crash(database):
        admin(node, "write", "--db", database, data="pump v=1 1\n")
        disks.set(node, full=True)
        wait_until(lambda: node.request(node.http, f"/write?db={database}&p={token}", b"pump v=1 1")[0] == 503,
                   "the disk is not full")
        must(node.run("db", "drop", database, "--yes"))
        assert database.encode() in spool.read_bytes() and not events(node, object=database)
        node.kill()
        disks.set(node)

    disks.start(node)
    cluster.wait_ready()
    token = new_token(node, "ann", "writer")
    drop_and_crash("first")
    disks.start(node)
    assert wait_event(node, action="drop database", object="first")["outcome"] in ("ok", "unknown")

    drop_and_crash("second")
    spool.write_bytes(spool.read_bytes().replace(b"second", b"SECOND"))
    disks.start(node)
    wait_problem(node, "flow_loss", "missing from the audit trail")


def test_a_wrong_clock_neither_overwrites_nor_expires_entries(make_cluster):
    cluster = make_cluster(nodes=1, shards=1, settings=REQUIRED + "databases: {retention: 1h}\n")
    clocks, node = Clocks(cluster), cluster.nodes[0]
    clocks.start(node)
    cluster.wait_ready()
    for number, ahead_s in enumerate([0, 12 * YEAR, -20 * YEAR, 0]):
        clocks.set(node, ahead_s, synchronized=True)
        admin(node, "role", "set", f"client-{number}", "reader")
    wait_event(node, object="client-3", outcome="ok")
    assert sorted(row["object"] for row in events(node)) == [f"client-{number}" for number in range(4)]
    assert select(node, "SHOW RETENTION POLICIES")[0]["duration"] == "0s"


def test_a_database_of_that_name_stays_its_users_and_an_open_site_has_no_trail(make_cluster):
    node = make_cluster(nodes=1, shards=1).start().nodes[0]
    node.write("/write?db=_audit", "events own=1 1")
    token = new_token(node, "ann", "reader,writer")
    assert node.run("query", "--db", STORAGE, "SELECT * FROM events").returncode != 0
    assert not (node.dir / "audit.spool").exists()

    admin(node, "config", "set", "access.required=true", "--force")
    admin(node, "db", "create", "plant")
    assert node.post("/write?db=_audit", b"events own=2 2", {"Authorization": f"Token {token}"})[0] == 204
    assert json.loads(query(node, token, "SELECT * FROM events", "_audit", epoch="ns")[1])[
        "results"][0]["series"][0]["values"] == [[1, 1], [2, 2]]
    assert "_audit" in admin(node, "db", "list")

    # Turning authentication off does not end the trail.
    admin(node, "config", "set", "access.required=false", "--force")
    admin(node, "db", "drop", "_audit", "--yes")
    wait_event(node, STORAGE, action="drop database", object="_audit", outcome="ok")
    assert [row["action"] for row in events(node, STORAGE)][:3] == ["create database", "configure", "drop database"]


def test_a_revocation_is_one_entry_although_the_command_polls(tmp_path):
    with Machines(tmp_path) as machines:
        first = machines.add()
        token = token_in(first.complete("init", "--name", "p", "--nodes", 3))
        for _ in range(2):
            machines.add().complete("join", token)
        must(first.sudo("cluster", "wait"))
        assert machines.nodes.pop().stop() == 0
        must(first.sudo("cluster", "revoke", 3, "--timeout", "1m"))

        def outcomes():
            return first.sudo("query", "--db", "_audit", "--format", "csv",
                              "SELECT outcome FROM events WHERE action = 'revoke node'").stdout.splitlines()[1:]

        wait_until(lambda: [row.split(",")[-1] for row in outcomes()] == ["ok"], outcomes, pause_max=COMMAND_PAUSE)


def test_a_gateway_reads_it_only_for_a_stored_uplink(tmp_path_factory):
    with clusters(tmp_path_factory) as new_cluster:
        site = site_with_center(new_cluster)
        center = site.center
        token = site.admin("token", "add", wait_event(site.node, action="join", outcome="ok")["object"]).strip()
        environment = {"MILLRACE_TOKEN": token, "MILLRACE_TLS_CA": str(site.cluster.ca)}

        def gateway_reads():
            return site.cluster.run("export", "--db", "_audit", environment=environment)

        assert "only an admin" in gateway_reads().stderr
        assert "audit trail" in center.run("uplink", "invite", "typo", "--into", "_audit").stderr
        with site.own:
            invitation = center.admin("uplink", "invite", "plant-7", "--into", "site_audit").strip()
            must(site.join(invitation, "--name", "hq", database="_audit"))
            assert wait_event(center.node, "site_audit", action="create invitation")["site"] == "plant-7"
            must(gateway_reads())
            site.admin("config", "drop", "uplinks/hq")
            wait_until(lambda: "only an admin" in gateway_reads().stderr, "the gateway still reads the trail")


def test_the_trail_does_not_count_as_rows_that_clients_wrote(make_cluster):
    """millrace-loadgen --verify compares the shards' totals with its own rows."""
    node = make_cluster(nodes=1, shards=1, settings=REQUIRED).start().nodes[0]
    admin(node, "db", "create", "plant")
    wait_event(node, action="create database", outcome="ok")
    admin(node, "write", "--db", "plant", "-", data="pump v=1\n")
    assert wait_until(lambda: json.loads(admin(node, "status", "--json"))["nodes"][0]["shards"][0]["rows"],
                      "the row is not counted") == 1
