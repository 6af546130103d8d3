"""What the role editor may do, and what it may not. tests/clients/test_web_webhooks.py has the page for webhooks."""
import json
import socket
import struct
import urllib.parse

import pytest

from harness import BIN, Cluster, frames, must, run, wait_until
from harness.managed import ManagedSite, strict_context
from harness.webhooks import Hook, put

PAGE = {"X-Requested-With": "millrace"}
ALARM = {"name": "Hot", "database": "plant", "table": "oven", "field": "temp", "condition": "above", "limit": 250,
         "duration_ms": 0}
RULES = {"groups": [{"name": "a", "database": "plant", "rules": [{"alert": "Own", "expr": "oven_temp > 999"}]}]}
CONFIG, CHANGE, FORCE, UNDO = 170, 2, 4, 8


class Client:
    """Uses a node that is not the meta leader, unless an election has changed that."""

    def __init__(self, site, name, role, *databases):
        leader = site.nodes[0]
        must(leader.run("role", "set", name, role, *(f"--db={database}" for database in databases)))
        self.token, self.node = must(leader.run("token", "add", name)).strip(), site.nodes[-1]

    def http(self, path, body=None, headers=PAGE):
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        return self.node.post(path, data, {**headers, "Authorization": f"Token {self.token}"})

    def version(self, kind, name):
        key = "id" if kind == "alarms" else "name"
        return next((one["version"] for one in json.loads(self.http(f"/page/{kind}")[1])[kind] if one[key] == name), 0)

    def save(self, kind, name, body, base=0):
        """Without a body, it drops the document."""
        key, more = "id" if kind == "alarms" else "name", "&drop=true" * (body is None)
        return self.http(f"/page/{kind}?{key}={name}&base={base}{more}", b"" if body is None else body)

    def run(self, *arguments, **options):
        return run(BIN / "millrace", *arguments, "--node", f"127.0.0.1:{self.node.native}", "--token", self.token,
                   **options)

    def send(self, kind, payload):
        """The text of the error with which the node responds to a frame, or None."""
        with socket.create_connection(("127.0.0.1", self.node.native), timeout=60) as connection:
            frames.exchange(connection, frames.hello())
            frames.exchange(connection, frames.frame(frames.AUTH, 1, self.token.encode()))
            connection.sendall(frames.frame(kind, 2, payload))
            while (response := frames.read_frame(connection))[1] != 2:
                pass
        return response[2].decode(errors="replace") if response[0] == frames.ERROR else None

    def change(self, documents, flags=0):
        """Send a change without the checks of the page or the CLI. The text None drops a document."""
        payload = bytes([CHANGE, flags]) + piece("") + struct.pack("<I", len(documents))
        for name, text in documents.items():
            payload += piece(name) + struct.pack("<QB", 2**64 - 1, text is None) + piece(text or "")
        return self.send(CONFIG, payload)


def piece(text):
    size, head = len(text.encode()), b""
    while size > 127:
        size, head = size >> 7, head + bytes([size & 127 | 128])
    return head + bytes([size]) + text.encode()


def board(query="SELECT temp FROM oven", db="plant", variables=(), **more):
    return {"variables": list(variables), "panels": [{"kind": "chart", "db": db, "query": query, **more}]}


@pytest.fixture(name="site", scope="module")
def open_site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("editor")
    (folder / "file.alarm").write_text(json.dumps(RULES).replace("Own", "OfFile"))
    settings = f"access: {{required: true}}\nrules: {{files: [{folder}/file.alarm]}}\n"
    with Cluster(folder / "site", nodes=3, shards=1, workers=1, settings=settings) as site:
        node = site.start().nodes[0]
        for database in "plant", "payroll", "plant/lookalike":
            must(node.run("write", "-", "--db", database, data="oven,rule_database=payroll,alarm=x temp=300\n"))
        must(node.run("query", "CREATE RETENTION POLICY year ON plant DURATION 365d REPLICATION 1"))
        put(node, "rules/own.yml", RULES)
        site.admin, site.ann = Client(site, "root", "admin"), Client(site, "ann", "editor", "plant")
        site.everywhere = Client(site, "eve", "editor")
        yield site


@pytest.mark.parametrize("status, document", [
    (200, board()),
    (200, board('SELECT temp FROM plant."year".oven')),
    (200, board("oven_temp", language="promql")),
    (403, board(db="payroll")),
    (403, board(db="plant/lookalike")),
    (403, board(policy="lookalike")),
    (403, board("SELECT temp FROM lookalike.oven")),
    (403, board("SELECT temp FROM plant.lookalike.oven")),
    (403, board("oven_temp", db="payroll", language="instant")),
    (403, board("SELECT temp FROM payroll..oven")),
    (403, board("SELECT max(temp) FROM oven, (SELECT temp FROM payroll..oven)")),
    (403, board("SHOW TAG KEYS ON payroll")),
    (403, board(variables=[{"name": "id", "db": "payroll", "tag": "id"}])),
    (400, board("SELECT temp INTO copy FROM oven")),
])
def test_a_dashboard_may_use_only_its_databases(site, status, document):
    assert site.ann.save("dashboards", "new", document)[0] == status
    if status == 403:
        assert site.admin.save("dashboards", "new", document)[0] == 200
    version = site.admin.version("dashboards", "new")
    if status == 403:
        assert [site.ann.save("dashboards", "new", body, version)[0] for body in (board(), None)] == [403, 403]
    assert (site.admin if status == 403 else site.ann).save("dashboards", "new", None, version)[0] == 200


@pytest.mark.parametrize("status, changes", [
    (200, {}),
    (200, {"policy": "year"}),
    (200, {"database": "plant/year"}),
    (403, {"database": "payroll"}),
    (403, {"database": "plant/lookalike"}),
    (403, {"policy": "lookalike"}),
    (403, {"table": "ALERTS_CHECKPOINT"}),
])
def test_an_alarm_may_use_only_its_databases(site, status, changes):
    assert site.ann.save("alarms", "new", ALARM | changes)[0] == status
    if status == 403 and "table" not in changes:
        assert site.admin.save("alarms", "new", ALARM | changes)[0] == 200
        version = site.admin.version("alarms", "new")
        assert [site.ann.save("alarms", "new", body, version)[0] for body in (ALARM, None)] == [403, 403]
    if status == 200:
        assert [(one["id"], one["may_edit"]) for one in json.loads(site.ann.http("/page/alarms")[1])["alarms"]] == \
            [("new", True)]
    elif "database" in changes:
        assert site.ann.version("alarms", "new") == 0
    dropper = site.admin if status == 403 else site.ann
    assert dropper.save("alarms", "new", None, site.admin.version("alarms", "new"))[0] == 200


def test_an_alarm_creates_no_database(site):
    assert site.everywhere.save("alarms", "ghost", ALARM | {"database": "ghost"})[0] == 200
    wait_until(lambda: "database not found" in site.everywhere.http("/page/alarms?id=ghost")[1], site.nodes[0].tail)
    assert "ghost" not in must(site.nodes[0].run("query", "SHOW DATABASES"))
    must(site.nodes[0].run("config", "drop", "rules/ghost.alarm"))


def test_a_demoted_editor_changes_nothing_and_none_has_a_tag(site):
    dan = Client(site, "dan", "editor", "plant")
    assert "writer" in site.nodes[0].run("role", "set", "dan", "writer,editor", "--tag=hall=a").stderr
    must(site.nodes[0].run("role", "set", "dan", "reader"))
    assert dan.save("dashboards", "late", board())[0] == dan.save("alarms", "late", ALARM)[0] == 403


@pytest.mark.parametrize("database", ["_audit", "_audit/refusals", "_millrace_audit"])
def test_the_audit_trail_is_not_among_all_databases(site, database):
    assert site.everywhere.save("alarms", "trail", ALARM | {"database": database})[0] == 403
    assert site.everywhere.save("dashboards", "trail", board(db=database))[0] == 403


def test_the_leader_refuses_every_other_document(site):
    assert site.ann.save("alarms", "raw", ALARM)[0] == 200
    text, rules = must(site.nodes[0].run("config", "get", "rules/raw.alarm")), json.dumps(RULES)
    assert site.ann.change({"rules/raw.alarm": text.replace("250", "260")}) is None
    before = must(site.nodes[0].run("config", "history"))
    template = """'{{ query "oven_temp" }}'"""
    for documents, flags, error in [
        *(({name: body}, 0, "only dashboards and alarms") for body in (text, None) for name in (
            "rules/own.yml", "rules/new.yml", "settings", "monitoring", "webhooks/a", "secrets/a", "uplinks/a",
            "site/ca")),
        ({"rules/raw.alarm": text.replace('"plant"', '"payroll"')}, 0, "no permission"),
        ({"rules/other.alarm": text}, 0, "as the web UI writes it"),
        ({"rules/raw.alarm": text.replace("labels: {", "labels: {severity: page, ")}, 0, "as the web UI writes it"),
        ({"rules/raw.alarm": text + f"        annotations: {{summary: {template}}}\n"}, 0, "as the web UI writes it"),
        ({"rules/raw.alarm": text + "    query_offset: 1h\n"}, 0, ""),
        ({"rules/raw.alarm": text + "      - {record: oven_temp, expr: vector(1)}\n"}, 0, "alarm"),
        ({"rules/raw.alarm": rules}, 0, "alarm"),
        ({"rules/file.alarm": "groups: []"}, 0, "alarm"),
        ({"dashboards/a": "{}", "rules/own.yml": None}, 0, "one document at a time"),
        ({"dashboards/a": "{}"}, FORCE, "neither force nor undo"),
        ({"dashboards/a": "{}"}, UNDO, "neither force nor undo"),
    ]:
        refusal = site.ann.change(documents, flags)
        assert refusal is not None and error in refusal, (documents, refusal)
    assert must(site.nodes[0].run("config", "history")) == before
    assert site.ann.change({"rules/raw.alarm": None}) is None


def test_an_alarm_neither_replaces_a_file_nor_poses_as_another(site):
    name = '{{ query "oven_temp" }}'
    with Hook() as hook:
        put(site.nodes[0], "webhooks/hook", {"url": hook.url})
        assert site.ann.save("alarms", "file", ALARM | {"name": name})[0] == 200
        alert = wait_until(lambda: next((one["alerts"][0] for one in hook.messages()
                                         if one["alerts"][0]["labels"]["alertname"] == name), None), site.nodes[0].tail)
        assert (alert["labels"]["rule_database"], alert["labels"]["alarm"]) == ("plant", "file")
        assert "OfFile" in site.ann.http("/api/v1/rules?db=plant")[1]
        assert [db for db in ("plant", "payroll") if "firing" in must(site.nodes[0].run(
            "query", "--db", db, "SELECT * FROM ALERTS WHERE alarm = 'file'"))] == ["plant"]
        must(site.nodes[0].run("config", "drop", "webhooks/hook", "rules/file.alarm"))


def test_other_routes_and_frames_treat_it_as_a_reader(site):
    def query(q, db="plant"):
        return "/query", urllib.parse.urlencode({"db": db, "q": q}).encode()

    for status, (path, body) in [
        *((200, (path, None)) for path in ("/metrics", "/page/status", "/page/dashboards", "/page/alarms",
                                           "/api/v1/query?db=plant&query=oven_temp", "/api/v1/rules?db=plant")),
        (200, query("SELECT temp FROM oven")),
        *((403, (path, None)) for path in ("/page/fleet", "/page/webhooks", "/api/v1/query?db=payroll&query=oven_temp",
                                           "/api/v1/rules?db=payroll")),
        *((403, (path, b"oven temp=1")) for path in ("/write?db=plant", "/api/v2/write?bucket=plant", "/v1/metrics",
                                                     "/api/v3/write_lp?db=plant", "/api/v1/write?db=plant")),
        *((403, query(q)) for q in ("SELECT temp INTO copy FROM oven", "DELETE FROM oven", "DROP MEASUREMENT oven",
                                    "DROP DATABASE plant", "CREATE DATABASE plant", "SELECT temp FROM payroll..oven")),
        (403, ("/page/alarms/preview?start=0&end=1000", ALARM | {"database": "payroll"})),
        (404, ("/page/alarms/preview?start=0&end=1000", ALARM | {"policy": "lookalike"})),
        (403, ("/page/webhooks?name=a&base=0", {"url": "http://127.0.0.1:1"})),
        (403, ("/page/webhooks?name=a&test=true", b"")),
        (403, ("/page/dashboards?name=a&base=0", board())),  # It lacks the header of the page.
        (403, ("/page/alarms?id=a&base=0", ALARM)),
    ]:
        headers = PAGE if "webhooks" in path else {"Content-Type": "application/x-www-form-urlencoded"}
        assert site.ann.http(path, body, headers)[0] == status, (path, body)

    # An empty payload is invalid for nearly all frames, so the error shows how far each one gets.
    reader = Client(site, "bob", "reader", "plant")
    for kind in set(range(6, 220)) - {frames.AUTH, 17, 66}:  # CANCEL and INFLUXQL_MORE have no response.
        assert (site.ann.send(kind, b"") or "").replace("ann", "bob") == \
            (reader.send(kind, b"") or "").replace("ann", "bob"), kind
    for command in ("role set ann admin", "token add ann", "db drop plant --yes", "config set mqtt.port=1",
                    "config get rules/own.yml", "config history", "webhook test a", "cluster invite --list", "scrub"):
        result = site.ann.run(*command.split())
        assert result.returncode != 0 and "admin" in result.stderr, (command, result)
    must(site.ann.run("config", "put", "dashboards/cli", "-", data=json.dumps(board())))
    assert "by ann" in must(site.nodes[0].run("config", "history", "dashboards/cli"))
    must(site.ann.run("config", "drop", "dashboards/cli"))
    assert json.loads(site.ann.http("/page/dashboards")[1])["editable_databases"] == ["plant"]


def test_an_editor_leaves_space_and_time_to_others(site):
    def fill(client, db):
        large = {"panels": board("SELECT temp FROM oven" + " " * 8000, db)["panels"] * 7}
        for number in range(20):
            status, text = client.save("dashboards", f"{db}-{number}", large)
            if status != 200:
                return number, text

    greedy = Client(site, "cy", "editor", "shop")
    count, error = fill(greedy, "shop")
    assert count == 4 and "an editor can have 50 dashboards of 256 KiB" in error
    assert site.ann.save("dashboards", "small", board())[0] == 200
    count, error = fill(site.everywhere, "hall")
    assert count == 9 and "reserved for admins" in error
    assert fill(site.admin, "office")[0] == 5

    count, error = next((count, error) for count in range(1000) if (error := greedy.change({"rules/none.alarm": None})))
    assert count >= 100 and "in a short time" in error
    assert site.ann.change({"rules/none.alarm": None}) is None


def test_only_an_admin_of_a_site_with_authentication_manages_webhooks(site, make_cluster):
    form = {"url": "http://127.0.0.1:1/t0ps3cret"}
    assert site.admin.http("/page/webhooks?name=a&base=0", form, {})[0] == 403
    status, text = site.admin.http("/page/webhooks?name=a&base=0", form)
    assert status == 400 and "only a site that millrace init has made" in text and "t0ps3cret" not in text
    node = make_cluster(nodes=1, shards=1).start().nodes[0]
    for path, body in ("", None), ("?name=a&base=0", json.dumps(form).encode()), ("?name=a&test=true", b""):
        status, text = node.post(f"/page/webhooks{path}", body, PAGE)
        assert status == 403 and "access.required" in text


def test_the_trail_names_an_editor(tmp_path):
    with ManagedSite(tmp_path, shards=1) as site:
        node = site.found()
        token = site.cluster_command("invite", "--client", "ann", "--role", "editor", "--db", "plant")["token"]
        home = {"HOME": str(tmp_path), "XDG_CONFIG_HOME": str(tmp_path)}
        must(run(BIN / "millrace", "join", token, environment=home))
        for command in ("role", "list"), ("cluster", "invite", "--list"):
            assert '"roles":["editor"]' in "".join(site.admin(*command, "--json").split())

        must(run(BIN / "millrace", "config", "put", "dashboards/a", "-", data=json.dumps(board()), environment=home))
        node.context = strict_context(site.ca.read_text())
        key = {**PAGE, "Authorization": "Token " + site.admin("token", "add", "ann").strip()}
        assert node.post("/page/alarms?id=b&base=0", json.dumps(ALARM).encode(), key)[0] == 200
        assert node.post("/page/dashboards?name=c&base=0", json.dumps(board(db="payroll")).encode(), key)[0] == 403
        trail = ("query", "--db", "_audit", "--format", "csv", "SELECT client, object, outcome, detail FROM events")
        wait_until(lambda: all(line in site.admin(*trail) for line in (
            "ann,dashboards/a,ok", "ann,rules/b.alarm,ok", "ann,dashboards/c,denied", "client, role editor")),
            lambda: site.admin(*trail))
