"""Authorization: the permission table in docs/operate/security.md, databases, tokens, rate limits."""
import base64
import concurrent.futures
import contextlib
import http.client
import json
import re
import shutil
import ssl
import time
import urllib.parse

import pytest

from harness import BIN, ROOT, TIMEOUT, millrace, must, past_elections, spawn, wait_success, wait_until
from harness import mqtt, prometheus_wire as wire
from harness.applied import wait_applied
from harness.frames import AUTH, ERROR, LEASE, ROWS, STATUS, WRITE, exchange, frame, hello
from harness.marks import GET, LIST, PASSING, POSITION, REMOVE, REPORT, ROLLUP, SET, UPLINK, mark_frame
from harness.messages import STORED, Device, Response, is_catching_up
from harness.target import Target
from harness.tls import Pki, ask, configure, connect, settings, uri

PAGE = ROOT / "docs/operate/security.md"
ROLES = ["reader", "writer", "editor", "admin"]
RATES = ["rows-per-second", "bytes-per-second", "series-per-minute"]
INVALID, BUSY, DENIED = 5, 8, 19  # Codes.
ROW = "pump,id=7 v=1i 1700000000000000000\n"
DASHBOARD = {"title": "Pumps", "panels": [{"kind": "value", "db": "plant", "query": "SELECT last(v) FROM pump"}]}
ALARM = {"database": "plant", "table": "pump", "field": "v", "condition": "above", "limit": 1e9}


class SecuredSite:
    """A site that demands TLS and identity. Each role has a token, and a certificate "ROLE.crt"."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.node = cluster.nodes[0]
        self.pki = Pki(cluster.dir / "pki")
        self.tokens = {}
        self.certificates = {"node": "node2"}
        for role in ROLES:
            self.pki.leaf(role, uri(f"client/{role}"))
            self.certificates[f"{role}.crt"] = role
        for node in cluster.nodes:
            self.pki.node(node.number)
            configure(node, f"access: {{required: true}}\nmqtt: {{port: {node.native + 4}, database: plant}}\n"
                      + settings(self.pki, node, "demand"))
            node.context = self.pki.context("admin")
        config = cluster.dir / "client.conf"
        config.write_text(f"tls-ca = {self.pki.path('ca.crt')}\n")
        self.environment = {"MILLRACE_CONFIG": str(config)}
        cluster.start()
        self.admin("role", "set", "admin", "admin")  # The status of a node is read with this certificate.
        for role in ROLES:
            self.add(role, role)
        self.admin("write", "-", "--db", "plant", data=ROW)

    def command(self, *arguments, data=None):
        return millrace(*arguments, data=data, environment=self.environment)

    def admin(self, *arguments, node=None, data=None):
        """A command over the admin socket of a node."""
        return must(self.command(*arguments, "--node", (node or self.node).dir / "admin.sock", data=data))

    def add(self, name, *rights):
        self.admin("role", "set", name, *rights)
        self.tokens[name] = self.admin("token", "add", name).strip()

    def flags(self, who):
        if who in self.certificates:
            return self.pki.flags(self.certificates[who])
        return ["--token", self.tokens.get(who, "")]

    def context(self, who):
        return self.pki.context(self.certificates.get(who))

    def run(self, who, *arguments, data=None):
        """Whether a command works; otherwise it is denied."""
        result = self.command(*arguments, "--node", self.cluster.natives(), *self.flags(who), data=data)
        if result.returncode != 0 and "denied" in result.stderr:
            return False
        # The status also fails for an election, and for the senders that these tests have had refused.
        assert result.returncode == 0 or arguments == ("status",) and "shard" in result.stdout, result
        return True

    def load(self, who, *arguments):
        """The summary of a verified load."""
        return self.cluster.load("--verify", "--json", "-", "--series", "20", *self.flags(who), *arguments,
                                 environment=self.environment).summary()

    def device(self, who):
        return Device(self.node, self.context(who), self.tokens.get(who))

    def message(self, who, database):
        """Whether a message is stored; otherwise it is denied, even if it does not heed the answer to USE."""
        with self.device(who) as device:
            codes = {device.use(database).code, device.write(ROW)[0].code}
        assert codes in ({0}, {DENIED})
        return codes == {0}

    def mqtt(self, who, version=5):
        """With TLS 1.2, as small devices have it."""
        context = self.context(who)
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        return mqtt.Client(self.node.native + 4, version, context, password=self.tokens.get(who))

    def publish(self, who):
        """Whether an MQTT message is stored; otherwise the connection is denied."""
        is_stored = False

        def is_final():
            nonlocal is_stored
            with self.mqtt(who) as client:
                assert client.reason in (0, mqtt.NOT_AUTHORIZED, mqtt.UNAVAILABLE)
                is_stored = client.reason == 0 and client.publish("pump", ROW) == 0
                return client.reason != mqtt.UNAVAILABLE

        wait_until(is_final, "the node does not catch up")
        return is_stored

    def https(self, who, port=None):
        return contextlib.closing(
            http.client.HTTPSConnection("127.0.0.1", port or self.node.http, timeout=TIMEOUT,
                                        context=self.context(who)))

    def request(self, who, path, port=None, headers=None, data=None, over=None):
        """The answer, with its body as `text`."""
        token = {"Authorization": f"Token {self.tokens[who]}"} if who in self.tokens else {}
        answer = None

        def attempt():
            nonlocal answer
            with contextlib.nullcontext(over) if over else self.https(who, port) as connection:
                connection.request("POST" if data else "GET", path, data, headers or token)
                answer = connection.getresponse()
                answer.text = answer.read().decode()
            return answer.status, answer.text

        past_elections(attempt)
        return answer

    def store(self, who, path, document):
        """Whether the web UI may store a new document; otherwise it is denied."""
        token = {"Authorization": f"Token {self.tokens[who]}"} if who in self.tokens else {}
        answer = self.request(who, path + "&base=0", headers=token | {"X-Requested-With": "millrace"},
                              data=json.dumps(document))
        assert answer.status in (200, 401, 403), answer.text
        return answer.status == 200

    def get(self, who, path, **options):
        """Whether a request works; otherwise it is denied."""
        answer = self.request(who, path, **options)
        assert answer.status in (200, 204, 401 if who in ("nobody", "node") else 403), answer.text
        assert ("WWW-Authenticate" in answer.headers) == (answer.status == 401)
        return answer.status < 300


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    """Shared by tests that leave its nodes and its three clients as they are."""
    site = SecuredSite(make_shared_cluster())
    yield site
    for node in site.cluster.nodes:
        assert node.stop() == 0, node.tail()
        assert "mrt_" not in node.log.read_text(), f"a token in {node.log}"


# ---- Programs ------------------------------------------------------------------------------------


@pytest.mark.parametrize("protocol", ["native", "http", "messages"])
@pytest.mark.parametrize("who", ["admin", "admin.crt"])
def test_the_load_generator_logs_in(site, who, protocol):
    result = site.load(who, "--protocol", protocol, "--db", f"{who}-{protocol}", "--duration", "0.3",
                       "--batch", "500", "--rate", "20000")
    assert result["errors"] == {} and result["verify"]["read"] > 0


def test_the_admin_socket_of_a_follower_reaches_the_whole_site(site):
    node = next(node for node in site.cluster.nodes if node.status()["meta_leader"] != node.number)
    path = node.dir / "admin.sock"
    status = json.loads(wait_success(lambda: site.command("status", "--json", "--node", path)))
    assert [each["server"] for each in status["nodes"]] == [1, 2, 3]
    wait_until(lambda: site.command("cluster", "check", "--node", path).returncode == 0, "no node may go")
    wait_until(lambda: site.command("doctor", node.dir, "--node", path).stdout.count("is ready") == 3, "not all ready")
    wait_success(lambda: site.command("node", "status", "--socket", path))
    site.admin("role", "set", "listed", "reader,writer", "--db", "plant", "--connections", "4", node=node)
    site.admin("token", "add", "listed", node=node)
    assert json.loads(site.admin("role", "list", "--json", node=node))["clients"][-1] == {
        "name": "listed", "roles": ["reader", "writer"], "databases": ["plant"], "tokens": 1,
        "limits": {"rows_per_second": 0, "bytes_per_second": 0, "series_per_minute": 0, "connections": 4}}


def test_an_import_needs_a_reader_unless_it_may_replace(site, tmp_path):
    def load(text, *options):
        (tmp_path / "rows").write_text(text)
        return site.command("import", "--db", "plant", "--node", site.cluster.natives(), *site.flags("writer"),
                            *options, tmp_path / "rows")

    for text, form, needed in [(ROW, [], []), ("# CONTEXT-DATABASE:plant\n" + ROW, [], []),
                               ("time,id,v\n1700000000,7,1\n", ["--table", "pump"], ["--tags", "id"])]:
        for options in [], needed, ["--replace", "--dry-run"]:
            result = load(text, *form, *options)
            assert result.returncode == 2 and "the role reader" in result.stderr, result.stderr
        must(load(text, *form, *needed, "--replace"))
    result = load("time,v\n1700000000,1\n1700000000,2\n", "--table", "untagged", "--tags", "", "--replace")
    assert result.returncode == 2 and "would overwrite" in result.stderr, result.stderr
    assert site.admin("export", "--db", "plant", "--table", "pump", "--to", "1700000001s").count("id=7 v=1i") == 1


def test_select_into_needs_a_writer_and_a_continuous_query_an_admin(site):
    site.add("copier", "reader,writer", "--db", "plant")
    site.admin("db", "create", "archive")
    select = "SELECT sum(v) INTO {}..sums FROM plant..pump GROUP BY time(1m)"
    create = f"CREATE CONTINUOUS QUERY q ON plant BEGIN {select} END; DROP CONTINUOUS QUERY q ON plant"
    for q, allowed in [(select.format("plant"), ["copier", "admin"]), (select.format("archive"), ["admin"]),
                       (create.format("plant"), ["admin"]), ("DROP CONTINUOUS QUERY q ON plant", ["admin"]),
                       ("SHOW FROZEN WINDOWS ON plant", ["admin"]),
                       ("RELEASE FROZEN WINDOWS ON plant FROM pump WHERE time > 0", ["admin"])]:
        assert [who for who in ("reader", "writer", "copier", "admin")
                if site.get(who, "/query?q=" + urllib.parse.quote(q), data=b"db=plant")] == allowed, q
    site.admin("delete", "--db", "plant", "--table", "sums", "--all", "--yes")


# ---- Roles ---------------------------------------------------------------------------------------

# By the first column of the table.
OPERATIONS = {
    "`/ping`, `/health`, `/ready`, `/leader`, `/-/healthy`, `/-/ready`, `/settings`": lambda site, who: [
        site.get(who, path)
        for path in ("/ping", "/health", "/ready", "/leader", "/-/healthy", "/-/ready", "/settings")],
    "`/metrics`, `/status`, `millrace status`": lambda site, who: [
        site.get(who, "/page/status"),
        site.get(who, "/metrics"), site.get(who, "/status", port=site.node.admin), site.run(who, "status"),
        site.run(who, "cluster", "nodes")],
    "Queries, exports, `millrace db list`": lambda site, who: [
        site.get(who, "/api/v1/read", data=b"\0"), site.get(who, "/federate?db=plant&match[]=pump_v"),
        site.get(who, "/api/v1/query?db=plant&query=pump_v"), site.get(who, "/api/v1/status/buildinfo"),
        site.get(who, "/api/v1/rules?db=plant"),
        site.run(who, "query", "--db", "plant", "--table", "pump"), site.run(who, "db", "list"),
        site.run(who, "query", "--db", "plant", "SELECT v FROM pump"),
        site.run(who, "export", "--db", "plant", "--table", "pump")],
    "Writes, including over HTTP": lambda site, who: [
        site.run(who, "write", "-", "--db", "plant", data=ROW),
        site.message(who, "plant"), site.publish(who), site.get(who, "/api/v1/write", data=b"\0"),
        site.get(who, "/v1/metrics", data=b"\n\0"), site.get(who, "/v1/metrics/try", data=b"\n\0"),
        *(site.get(who, path, data=ROW) for path in ("/write?db=plant", "/api/v2/write", "/api/v3/write_lp"))],
    "Changes to dashboards and alarms": lambda site, who: [
        site.store(who, f"/page/dashboards?name=of-{who}", DASHBOARD),
        site.store(who, f"/page/alarms?id=of-{who}", ALARM | {"name": who})],
    "Deletes, scrubs, and changes to databases, members, the feature level, roles, tokens and other "
    "documents": lambda site, who: [
        site.run(who, "db", "create", f"of-{who}"),
        site.run(who, "db", "alter", f"of-{who}", "--retention", "1d"),
        site.run(who, "query", 'DROP DATABASE "none"'),
        site.run(who, "db", "drop", f"of-{who}"),
        site.run(who, "delete", "--db", "plant", "--table", "nothing", "--all"),
        site.run(who, "scrub", "--no-wait"),
        site.run(who, "cluster", "finalize"),
        site.run(who, "cluster", "set", "--balance", "on"), site.run(who, "cluster", "wait"),
        site.run(who, "role", "list"),
        site.run(who, "role", "set", f"made-by-{who}", "reader"),
        site.run(who, "token", "add", f"made-by-{who}")],
    "Connections to the peer port": lambda site, who: [bool(ask(site.node.peer, site.context(who)))],
}


@pytest.mark.parametrize("who", ["nobody", "node", *ROLES, "reader.crt", *(
    pytest.param(f"{role}.crt", marks=pytest.mark.extra) for role in ROLES[1:])])
def test_the_table_of_the_manual_is_true(site, who):
    table = re.search(r"\| Operation \| anonymous .*?\n\n", PAGE.read_text(), re.S)[0].splitlines()
    head, _, *rows = [[cell.strip() for cell in line.strip("|").split("|")] for line in table if line]
    assert [row[0] for row in rows] == list(OPERATIONS)
    column = head.index("anonymous" if who == "nobody" else who.removesuffix(".crt"))
    for row in rows:
        got = OPERATIONS[row[0]](site, who)
        assert set(got) == {row[column] == "yes"}, (row[0], got)


@pytest.mark.extra
@pytest.mark.default_election_timeout
def test_a_node_without_a_meta_leader_asks_for_a_retry_instead_of_denying(make_cluster):
    site = SecuredSite(make_cluster())
    others = site.cluster.nodes[1:]

    def reason():
        with site.mqtt("reader") as client:
            return client.reason

    for attempt in (lambda: site.message("reader", "plant"), lambda: site.publish("reader")):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            try:
                for node in others:
                    node.freeze()
                wait_until(lambda: reason() == mqtt.UNAVAILABLE, "the node still denies")
                is_stored = pool.submit(attempt)
                assert not concurrent.futures.wait([is_stored], timeout=1).done, is_stored.result()
            finally:
                for node in others:
                    node.thaw()
        assert not is_stored.result()


def test_a_client_with_a_tag_may_only_run_an_uplink(site):
    site.add("ship", "writer", "--tag", "site=ship")
    for name, operation in list(OPERATIONS.items())[1:]:
        assert not any(operation(site, "ship")), name
    assert not site.get("ship", "/query?db=plant&q=SHOW+DATABASES")
    with connect(site.node.native, site.context("nobody")) as secure:
        exchange(secure, hello())
        exchange(secure, frame(AUTH, 0, site.tokens["ship"].encode()))
        # Whatever is added later is denied too, until it checks the tag.
        kinds = [kind for kind in range(128) if kind not in (1, 17, AUTH, ROWS)] + [ROWS]  # It ends the connection.
        responses = {kind: exchange(secure, frame(kind)) for kind in kinds}
    allowed = {kind for kind, (response, payload) in responses.items() if (response, payload[:1]) != (ERROR, b"\x13")}
    assert allowed == {4, 8, WRITE, 12, 20, 58, 74, 106, 108}  # USE (58) is judged by its database, as above.

    site.pki.leaf("ship", uri("client/ship"))
    with Target(site.cluster.natives(), tls_ca=site.pki.path("ca.crt"), tls_cert=site.pki.path("ship.crt"),
                tls_key=site.pki.path("ship.key"), into="fleet") as target:
        target.claim()
        target.store([ROW.strip()])
    assert site.admin("export", "--db", "fleet") == ROW.replace("id=7", "id=7,site=ship")


def test_a_client_keeps_to_its_databases(site):
    site.add("shop", "reader,writer", "--db", "till", "--db", "shop")
    for database, allowed in (("shop", True), ("plant", False)):  # The site knows this series of plant.
        assert site.run("shop", "write", "-", "--db", database, data=ROW) == allowed
        assert site.message("shop", database) == allowed
        assert site.run("shop", "query", "--db", database, "--table", "pump") == allowed
        for metric in "pump_v", "missing":  # The response must not tell which metrics exist.
            assert site.run("shop", "query", "--db", database, "--promql", metric) == allowed
        assert site.run("shop", "tail", "--db", database, "--all", "--once") == allowed
        assert site.run("shop", "tail", "--db", database, "--list") == allowed
        assert site.get("shop", f"/prometheus/{database}/api/v1/write?db=shop", data=b"\0") == allowed
        assert site.get("shop", f"/prometheus/{database}/v1/metrics?db=shop", data=b"\n\0") == allowed
        for path in "read", "prom/read", "prom/write":
            assert site.get("shop", f"/api/v1/{path}?db={database}", data=b"\0") == allowed
            with_password = f"/api/v1/{path}?db={database}&u=any&p={site.tokens['shop']}"
            assert (site.request("nobody", with_password, data=b"\0").status in (200, 204)) == allowed
        assert site.get("shop", f"/prometheus/{database}/federate?match[]=pump_v") == allowed
        for path in "query?query=pump_v", "metadata", "label/__name__/values", "rules", "alerts":
            assert site.get("shop", f"/prometheus/{database}/api/v1/{path}") == allowed
        for node in site.cluster.nodes:  # Two of them pass the row on.
            assert site.get("shop", f"/write?db={database}", port=node.http, data=ROW) == allowed
    assert not site.run("shop", "delete", "--db", "shop", "--table", "pump", "--all")
    assert not site.run("shop", "db", "list")


def test_only_a_reader_can_save_and_drop_a_position(site):
    for arguments in ("--name", "n", "--once"), ("--drop", "n"):
        assert not site.run("writer", "tail", "--db", "plant", *arguments)
        assert site.run("reader", "tail", "--db", "plant", *arguments)


def test_a_token_comes_in_all_dialects_and_ends_when_it_is_dropped(site):
    site.add("agent", "reader,writer")
    token = site.tokens["agent"]
    basic = base64.b64encode(f"anybody:{token}".encode()).decode()
    for value in (f"Token {token}", f"Bearer {token}", f"Basic {basic}"):
        assert site.get("nobody", "/api/v2/write?bucket=plant", headers={"Authorization": value}, data=ROW)
    assert site.get("nobody", f"/write?db=plant&u=anybody&p={token}", data=ROW)
    assert token not in site.request("nobody", f"/absent?p={token}").text
    with connect(site.node.native, site.context("nobody")) as secure:
        exchange(secure, hello())
        exchange(secure, frame(AUTH, 0, token.encode()))
        new = site.admin("token", "add", "agent").strip()
        assert exchange(secure, frame(STATUS))[0] == STATUS + 1
        site.admin("token", "drop", "agent")
        with contextlib.suppress(ConnectionError, ssl.SSLEOFError):  # The node soon closes a revoked connection.
            wait_until(lambda: exchange(secure, frame(STATUS))[0] == ERROR, "an open connection keeps its rights")
    assert not site.run("agent", "write", "-", "--db", "plant", data=ROW)
    site.tokens["agent"] = new
    assert site.run("agent", "write", "-", "--db", "plant", data=ROW)


def test_mqtt_keeps_to_tls_databases_and_tokens(site):
    with mqtt.Client(site.node.native + 4, password=site.tokens["writer"]) as plain:
        assert plain.connack is None
    site.add("sensor", "writer", "--db", "shop")
    with site.mqtt("sensor") as client:
        client.start([("pump", "1")])
        assert [(found.kind, found.body[0]) for found in client.read_to_end()] == [
            (mqtt.DISCONNECT, mqtt.NOT_AUTHORIZED)]
    with site.mqtt("sensor", 4) as client:
        assert client.reason == 0
        site.admin("token", "drop", "sensor")
        assert client.read_to_end() == []
    with site.mqtt("sensor", 4) as client:
        assert client.reason == 4  # Bad user name or password.


def test_a_stranger_is_refused_before_its_payload_comes(site):
    with connect(site.node.native, site.context("nobody")) as secure:
        exchange(secure, hello())
        kind, payload = exchange(secure, frame(WRITE, size=16_000_000))
        assert (kind, payload[0]) == (ERROR, DENIED)
    question = b"POST /write?db=% HTTP/1.1\r\nContent-Encoding: gzip\r\nContent-Length: 1000\r\n\r\n"
    assert ask(site.node.http, site.context("nobody"), question).startswith(b"HTTP/1.1 401")
    answer = site.request("nobody", "/absent", headers={"Content-Encoding": "gzip"}, data="this is no gzip")
    assert (answer.status, answer.headers["Connection"]) == (404, "close")


def is_denied(connection, request):
    """Whether a frame is denied, after any election."""
    def final_response():
        kind, payload = exchange(connection, request)
        response = Response(payload[0], 0, payload[24:]) if kind == ERROR else STORED
        return None if is_catching_up(response) else response

    return wait_until(final_response, "the node does not catch up").code == DENIED


def test_marks_need_the_role_of_their_kind_and_their_database(site):
    site.add("sender", "reader,writer", "--db", "yard")
    site.admin("db", "create", "yard")
    site.admin("query", "CREATE RETENTION POLICY raw ON yard DURATION 1d REPLICATION 1")

    def allowed(who, op, database):
        """Of positions, uplinks and rollups."""
        with connect(site.node.native, site.context("nobody")) as secure:
            exchange(secure, hello())
            exchange(secure, frame(AUTH, 0, site.tokens[who].encode()))
            return [not is_denied(secure, mark_frame(0, op, kind, database)) for kind in (POSITION, UPLINK, ROLLUP)]

    assert allowed("writer", GET, "yard") == allowed("writer", REMOVE, "yard") == [False] * 3
    assert allowed("reader", GET, "yard") == allowed("reader", LIST, "") == [True] * 3
    assert allowed("reader", REMOVE, "yard") == [True, False, False]
    assert allowed("sender", REMOVE, "yard") == allowed("sender", REMOVE, "yard/raw") == [True, True, False]
    assert allowed("sender", GET, "plant") == allowed("sender", LIST, "") == [False] * 3
    assert allowed("admin", REMOVE, "yard") == [True] * 3


def test_only_admins_and_readers_of_a_database_see_its_error_texts(site):
    site.admin("db", "create", "orders")
    site.add("clerk", "reader", "--db", "orders")
    site.add("guest", "reader", "--db", "plant")
    site.admin("write", "-", "--db", "orders", data="northwind mean=true 1\nt v=1 1\n")
    site.admin("query", "--db", "orders", "CREATE CONTINUOUS QUERY q ON orders BEGIN SELECT mean(v) INTO northwind "
                                          "FROM t GROUP BY time(1s) END")
    site.admin("write", "-", "--db", "orders", data=f"t v=1 {time.time_ns() - 10**10}\n")

    def mark(op, **options):
        leader = site.cluster.nodes[site.node.status()["shards"][0]["leader"] - 1]
        with connect(leader.native, site.context("admin.crt")) as secure:
            exchange(secure, hello())
            kind, payload = exchange(secure, mark_frame(0, op, database="orders", **options))
        assert kind != ERROR or payload[0] in PASSING, payload
        return kind != ERROR

    def texts(who):
        """Of the uplink and the query, on each route."""
        statuses = [json.loads(site.request(who, "/page/status").text),
                    json.loads(site.request(who, "/status", port=site.node.admin).text),
                    *json.loads(site.command("status", "--json", "--node", site.cluster.natives(),
                                             *site.flags(who)).stdout)["nodes"]]
        queries = [query["rejection"] for status in statuses for query in status["continuous_queries"]]
        each = [[one["error"] for one in status["uplinks"] + status["task_problems"] if one["database"] == "orders"]
                for status in statuses]
        causes = [[one["cause"] for one in status["problems"] if one["subject"].startswith("rollup")]
                  for status in statuses]
        is_complete = all(len(found) == 2 and all(found) for found in each) and all(causes)
        return is_complete and set(sum(each + causes, queries))

    wait_until(lambda: mark(SET), "the uplink has no mark")
    for who in ("admin", "clerk", "guest"):
        found = wait_until(lambda: mark(REPORT, error="cannot parse northwind") and texts(who), site.node.tail)
        assert ("cannot parse northwind" in found) == (who != "guest")
    assert found == {"(only admins and readers of the database can see this)"}
    site.admin("db", "drop", "orders", "--yes")


@pytest.mark.parametrize("who", ["nobody", "reader.crt", "writer.crt"])
def test_only_a_writer_may_request_leases(site, who):
    with connect(site.node.native, site.context(who)) as secure:
        exchange(secure, hello())
        assert is_denied(secure, frame(LEASE, payload=b"\1" * 16 + b"\0\0")) == (who != "writer.crt")


def test_a_device_that_reports_no_level_gets_a_code_that_it_knows(site):
    with connect(site.node.native, site.context("nobody")) as secure:
        kind, payload = exchange(secure, hello(b"pump"))
        assert (kind, payload[0]) == (ERROR, INVALID) and b"authentication required" in payload


# ---- Limits --------------------------------------------------------------------------------------


def rows(first, count):
    return "".join(f"pump,id={i} v=1i\n" for i in range(first, first + count))


def count_of(site, database):
    text = site.admin("query", "--db", database, "--table", "pump", "--field", "v", "--agg", "count", "--format", "csv")
    return int(text.splitlines()[1].split(",")[-1])


def limited(site):
    """How often the nodes have found a client at a limit."""
    return sum(int(re.search(r"^millrace_access_limited_total (\d+)", node.get("/metrics")[1], re.M)[1])
               for node in site.cluster.nodes)


def expect_limit(answer, limit):
    assert answer.status == 503 and int(answer.headers["Retry-After"]) > 0, answer.text
    assert limit.replace("-", "_") in answer.text


@pytest.mark.parametrize("limit", RATES)
def test_a_rate_puts_http_off_until_it_is_raised(site, limit):
    """Rows have no time here, so one that is stored twice counts twice."""
    name, path = f"http-{limit}", f"/write?db=http-{limit}"
    site.add(name, "writer", f"--{limit}", "1")
    with site.https(name) as over:
        assert site.get(name, path, data=rows(0, 1000), over=over), "a large batch gets in"
        expect_limit(site.request(name, path, data=rows(990, 20), over=over), limit)
        assert site.get("writer", path, data=rows(2000, 1)), "others go on"
        site.admin("role", "set", name, "writer", f"--{limit}", "0")
        wait_until(lambda: site.request(name, path, data=rows(990, 20), over=over).status == 204, "still limited")
    assert count_of(site, name) == 1021


@pytest.mark.parametrize("limit", RATES)
def test_a_rate_puts_the_library_off_until_it_is_raised(site, limit, tmp_path):
    name = f"native-{limit}"
    site.add(name, "writer", f"--{limit}", "1")
    (tmp_path / "rows").write_text(rows(0, 20000))  # More than one batch for each shard.
    before = limited(site)
    writer = spawn(BIN / "millrace", "write", tmp_path / "rows", "--db", name, "--node", site.cluster.natives(),
                   *site.flags(name), environment=site.environment)
    wait_until(lambda: limited(site) > before, "nothing is refused")
    site.admin("role", "set", name, "writer", f"--{limit}", "0")
    assert writer.wait(timeout=TIMEOUT) == 0
    assert count_of(site, name) == 20000


@pytest.mark.parametrize("limit", RATES)
def test_a_rate_puts_messages_off_and_rights_end_on_an_open_connection(site, limit):
    name = f"messages-{limit}"
    site.add(name, "writer", f"--{limit}", "1")
    with site.device(name) as device:
        assert device.use(name) == STORED
        assert set(device.write(*rows(0, 200).splitlines())) == {STORED}
        new, known = device.write(rows(200, 1), rows(0, 1))
        assert new.retry_ms > 0 and limit.replace("-", "_").encode() in new.text
        assert (known == STORED) == (limit == "series-per-minute")
        assert count_of(site, name) == 200 + (known == STORED)
        site.admin("role", "set", name, "reader")
        wait_until(lambda: device.write(ROW)[0].code == DENIED, "it still writes")


@pytest.mark.parametrize("limit", RATES)
def test_a_rate_puts_remote_write_off(site, limit):
    def write(count):
        message = wire.write_message([(wire.labels("m", id=str(i)), [(1, 0)]) for i in range(count)])
        return site.request(name, f"/api/v1/write?db={name}", data=wire.pack(message), over=over)

    name = f"remote-{limit}"
    site.add(name, "writer", f"--{limit}", "1")
    with site.https(name) as over:
        assert write(500).status == 204
        expect_limit(write(501), limit)
        known = write(7).headers["X-Prometheus-Remote-Write-Samples-Written"]
        assert known == ("7" if limit == "series-per-minute" else "0")


def test_a_load_above_its_limit_loses_and_doubles_nothing(site):
    site.add("eager", "reader,writer", "--rows-per-second", "1000")
    result = site.load("eager", "--db", "eager", "--duration", "0.5", "--rate", "12000", "--batch", "100")
    assert result["errors"] == {} and result["verify"]["acknowledged"] == result["verify"]["read"] > 0


def test_only_series_that_are_new_to_the_site_count(site):
    site.admin("write", "-", "--db", "known", data=rows(0, 100))
    site.add("known", "writer", "--series-per-minute", "1")
    site.cluster.wait_equal()
    with site.https("known") as over:
        for first in (0, 100, 50):  # Known ones, new ones that use the limit up, and known ones.
            assert site.get("known", "/write?db=known", data=rows(first, 100), over=over)
        answer = site.request("known", "/write?db=known", data=rows(0, 3) + "bad\n", over=over)
        assert '"accepted":3,"rejected":1' in answer.text
        expect_limit(site.request("known", "/write?db=known", data=rows(200, 1), over=over), "series_per_minute")
    assert site.run("known", "write", "-", "--db", "known", data=rows(0, 200))


def test_connections_of_both_protocols_count_together(site):
    site.add("single", "reader", "--connections", "1")
    with site.https("single") as over, connect(site.node.native, site.context("nobody")) as secure:
        assert site.get("single", "/metrics", over=over)
        expect_limit(site.request("single", "/metrics"), "connections")
        exchange(secure, hello())
        kind, payload = exchange(secure, frame(AUTH, 0, site.tokens["single"].encode()))
        assert (kind, payload[0]) == (ERROR, BUSY) and b"connections limit" in payload
    wait_until(lambda: site.request("single", "/metrics").status == 200, "the connection still counts")


# ---- What lasts ----------------------------------------------------------------------------------


@pytest.mark.default_election_timeout
def test_clients_outlive_restart_rejoin_and_restore(make_cluster, tmp_path):
    site = SecuredSite(make_cluster(shards=1))
    cluster, node = site.cluster, site.cluster.nodes[2]
    node.kill()
    site.add("late", "writer", "--db", "plant", "--rows-per-second", "1000")
    site.admin("role", "enroll", "-", "writer", data="".join(f"meter-{number}\n" for number in range(5000)))
    clients = site.admin("role", "list", "--json")

    def write():
        try:
            status, _ = node.request(node.http, "/write?db=plant", ROW.encode(),
                                     {"Authorization": f"Token {site.tokens['late']}"})
        except OSError:
            return None
        assert status in (204, 503), "an agent would drop its rows"
        return status

    for other in cluster.nodes[:2]:
        other.kill()
    node.context = site.context("late")
    node.start()
    wait_until(lambda: write() == 503, "it does not listen")
    for other in cluster.nodes[:2]:
        other.start()
    wait_until(lambda: write() == 204, "it does not catch up")

    node.kill()
    shutil.rmtree(node.dir)
    node.start("--rejoin")
    wait_until(lambda: write() == 204, "it does not rejoin")

    site.admin("backup", site.node.dir, tmp_path / "copy")
    for each in cluster.nodes:
        each.kill()
    for each in cluster.nodes:
        shutil.rmtree(each.dir)
        result = site.command("restore", "--id", str(each.number), "--cluster", "again", tmp_path / "copy", each.dir)
        assert result.returncode == 0, result
        each.config.write_text(each.config.read_text().replace("id: test", "id: again"))
        site.pki.leaf(f"node{each.number}", uri(f"node/{each.number}", site="again"))
        each.context = site.pki.context()
    cluster.start()
    wait_until(lambda: write() == 204, "the restored site does not know the token")
    assert site.admin("role", "list", "--json") == clients


def test_query_shows_and_changes_what_a_client_may_and_policies_have_the_rights_of_their_database(site):
    def query(who, q):
        return site.request(who, "/query", data=f"q={q}")

    site.add("miller", "writer", "--db", "mill")
    assert query("nobody", "SHOW DATABASES").status == 401
    for who, q in [("reader", "CREATE DATABASE mill"), ("miller", "CREATE DATABASE other"),
                   ("miller", "CREATE DATABASE mill WITH DURATION 1d"), ("miller", "SHOW RETENTION POLICIES ON plant"),
                   ("miller", "CREATE DATABASE mill; DROP DATABASE mill"),
                   ("writer", "CREATE RETENTION POLICY r ON plant DURATION 1d"),
                   ("writer", "ALTER RETENTION POLICY autogen ON plant DURATION 1d")]:
        wait_until(lambda: query(who, q).status == 403, f"{who} may {q}")
    assert "values" not in query("miller", "SHOW DATABASES").text
    assert '[["mill"]]' in query("miller", "CREATE DATABASE mill; SHOW DATABASES").text
    site.admin("db", "create", "mill/own")
    assert "same permissions" in query("admin", "CREATE RETENTION POLICY r ON mill DURATION INF").text
    assert "own" not in query("miller", "SHOW DATABASES; SHOW RETENTION POLICIES ON mill").text
    for policy in "r", "own":
        status = site.request("miller", f"/write?db=mill&rp={policy}", data=f"{policy} v=4711i").status
        assert status == (204 if policy == "r" else 404)
        assert site.request("miller", f"/write?db=plant&rp={policy}", data=ROW).status == 403
        assert site.run("miller", "write", "-", "--db", f"mill/{policy}", data=ROW) == (policy == "r")
    site.add("guest", "reader", "--db", "mill")
    site.admin("write", "-", "--db", "mill/own", data="secret v=1i\n")
    wait_until(lambda: "4711" in query("guest", "SELECT v FROM mill.r.r").text, "a reader cannot read a policy")
    assert '[["pump"],["r"]]' in query("guest", "SHOW MEASUREMENTS ON mill").text
    assert "[[2]]" in query("guest", "SHOW SERIES CARDINALITY ON mill").text
    for q in "SHOW FIELD KEYS FROM mill.own././", "SELECT v FROM mill.own.secret":
        assert '"name":"secret"' in query("admin", q).text and '"name":"secret"' not in query("guest", q).text
    assert "secret" not in query("guest", "SELECT v FROM mill.own.secrets").text.replace("secrets", "")
    for q in ("SHOW MEASUREMENTS ON plant", "SHOW FIELD KEYS FROM own, plant..pump", 'SHOW SERIES ON "mill/own"',
              "SELECT v FROM own; SELECT v FROM (SELECT v FROM plant..none)"):
        assert query("guest", f"{q}&db=mill").status == 403
    assert query("miller", "SHOW FIELD KEYS ON mill").status == 403
    assert "4711" in query("nobody", f"SELECT v FROM mill.r.r&u=x&p={site.tokens['guest']}").text
    assert query("nobody", "SELECT v FROM mill.r.r&p=wrong").status == 401
    site.admin("role", "drop", "guest")
    for who, q in ("miller", "DELETE FROM r"), ("miller", "DROP SERIES FROM r"), ("reader", "DROP MEASUREMENT r"):
        assert query(who, f"{q}&db=mill").status == 403
    for q in "DELETE FIELD v FROM r", "DELETE FROM r WHERE v > 0", "DELETE FIELD v FROM mill.r.r":
        assert query("miller", f"{q}&db=mill").status == 403
    assert "error" not in query("admin", "DELETE WHERE time > 0&db=mill").text
    assert "4711" not in site.admin("query", "--db", "mill/r", "--table", "r", "--format", "csv")
    assert "error" not in query("admin", "DROP DATABASE mill").text
    wait_applied()
    assert query("miller", "CREATE DATABASE mill").status == 403, "a writer undoes a drop"
    site.admin("role", "drop", "miller")
