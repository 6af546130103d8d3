"""Stored settings and rule files take effect without a restart. test_config.py has the command itself."""
import concurrent.futures
import json
import shutil
import socket
import ssl
import threading
import time

import pytest

from harness import BIN, must, run, wait_until
from harness import mqtt, tls
from harness.managed import ManagedSite
from harness.mosquitto import Mosquitto, brokers_of, password_file
from harness.ports import release_ports, reserve_ports
from harness.rules import Receiver, active
from harness.waiting import past_elections

pytestmark = pytest.mark.default_election_timeout

SMALL = {"shards": 1, "workers": 2}
QUERY = "/query?db=plant&q=SELECT+*+FROM+recipe"
HOT = "groups: [{name: plant, rules: [{alert: Hot, expr: 'oven_temp > %d'}]}]\n"


def documents(node):
    statuses = json.loads(node.run("status", "--json").stdout)["nodes"]
    return next(each for each in statuses if each["server"] == node.number)["documents"]


def store(node, *arguments, on=None, **options):
    """Make a change, and wait until the nodes `on` have applied it, or have failed to."""
    done = node.run("config", *arguments, "--force", "--json", **options)
    assert done.stdout, done.stderr
    version = json.loads(done.stdout)["version"]
    for each in on or [node]:
        wait_until(lambda each=each: documents(each)["version"] >= version, each.tail)


def errors(node):
    return [each["error"] for each in documents(node)["errors"]]


def token_for(node, name, role):
    must(node.run("role", "set", name, role))
    return node.run("token", "add", name).stdout.strip()


def count(node, table, database="default"):
    code, body = node.get(f"/query?db={database}&q=SELECT+count(*)+FROM+{table}", node.http)
    series = json.loads(body)["results"][0].get("series") if code == 200 else None
    return series[0]["values"][0][1] if series else 0


def route_to(name):
    return f"mqtt.database={name}", f"mqtt.rules=[{{topic: oven, table: {name}}}]"


def is_open(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@pytest.fixture(name="port")
def two_free_ports():
    base = reserve_ports(2)
    yield base
    release_ports(base)


def test_the_mqtt_port_opens_moves_and_closes_and_a_port_in_use_is_retried(make_cluster, port):
    node = make_cluster(nodes=1, **SMALL).start().nodes[0]
    store(node, "set", f"mqtt.port={port}")
    with mqtt.Client(port) as device, socket.create_server(("127.0.0.1", port + 1)) as other:
        assert device.publish("oven", '{"t": 1}') == 0
        store(node, "set", "mqtt.database=plant", "mqtt.rules=[{topic: oven, table: kiln}]", "site.name=Plant 7")
        assert device.publish("oven", '{"t": 2}') == 0 and count(node, "kiln", "plant") == 1
        assert node.run("status").stdout.startswith("cluster Plant 7,")

        store(node, "set", f"mqtt.port={port + 1}")
        status = node.run("status")
        assert status.returncode == 1 and "stop the program that uses it" in status.stdout
        assert node.metric("millrace_documents_errors") == 1
        device.ping()
        other.close()
        assert [each.kind for each in device.read_to_end()] == [mqtt.DISCONNECT]
    wait_until(lambda: not errors(node) and not is_open(port), node.tail)

    assert node.stop() == 0
    with socket.create_server(("127.0.0.1", port + 1)):
        node.start()
        node.wait_ready()
        assert "mqtt.port: listen on" in errors(node)[0]
    wait_until(lambda: not errors(node), node.tail)
    store(node, "unset", "mqtt.port")
    assert not is_open(port + 1)


def test_a_device_stays_connected_and_no_message_gets_half_of_a_change(make_cluster, port):
    node = make_cluster(nodes=1, **SMALL).start().nodes[0]
    store(node, "set", f"mqtt.port={port}", *route_to("a"))
    reasons, done = [], threading.Event()

    def publish(device):
        while not done.wait(0.001):
            reasons.extend(device.publish_all([("oven", '{"t": 1}')] * 20))

    with mqtt.Client(port) as device, concurrent.futures.ThreadPoolExecutor() as pool:
        publisher = pool.submit(publish, device)
        try:
            for name in "bab":
                store(node, "set", *route_to(name))
        finally:
            done.set()
        publisher.result()
    assert set(reasons) == {0} and count(node, "a", "a") + count(node, "b", "b") == len(reasons)


def test_a_node_that_was_away_applies_no_old_rule_to_a_message(make_cluster, port):
    cluster = make_cluster(**SMALL)
    first, second, away = cluster.nodes
    away.configure(cluster.nodes, settings=f"mqtt: {{port: {port}, rules: [{{topic: oven, ignore: true}}]}}\n")
    cluster.start()
    away.kill()
    store(first, "set", *route_to("plant"))
    first.freeze()
    second.freeze()
    try:
        away.start()
        wait_until(lambda: is_open(port), away.tail)
        with mqtt.Client(port) as device:
            device.start([("oven", '{"t": 1}')])
            wait_until(lambda: "has not yet caught up with the site's settings" in away.log.read_text(), away.tail)
            first.thaw()
            second.thaw()
            # The message is not acknowledged if the election takes too long.
            response = device.read()
    finally:
        first.thaw()
        second.thaw()
    if response.kind == mqtt.PUBACK:
        wait_until(lambda: count(away, "plant", "plant") == 1, away.tail)


def test_a_broker_waits_for_its_secret_and_changes_lose_no_message(make_cluster, tmp_path):
    secure = f"allow_anonymous false\npassword_file {password_file(tmp_path / 'users', 'site', 'sesame')}"
    node = make_cluster(nodes=1, environment={"MILLRACE_NODE_SECRETS_DIR": str(tmp_path)}, **SMALL).start().nodes[0]
    with Mosquitto(tmp_path / "broker", secure) as broker, mqtt.Client(broker.port) as device:
        hall = {"name": "hall", "url": f"mqtt://127.0.0.1:{broker.secure_port}", "topics": ["oven"], "user": "site",
                "password": {"secret": "hall"}}
        yard = {"name": "yard", "url": f"mqtt://127.0.0.1:{broker.port}", "topics": ["yard"]}
        store(node, "set", f"mqtt.brokers={json.dumps([hall, yard])}")
        assert "the secret hall is missing" in errors(node)[0]
        (tmp_path / "hall").write_text("sesame\n")
        wait_until(lambda: {each["state"] for each in brokers_of(node).values()} == {"subscribed"}, node.tail)
        assert not errors(node)

        sent, done = [], threading.Event()

        def publish():
            while not done.wait(0.002):
                sent.append(device.publish("oven", json.dumps({"t": 1, "time": 1700000000 + len(sent)})))

        publisher = threading.Thread(target=publish)
        publisher.start()
        try:
            for change in range(4):
                brokers = [yard, dict(hall, topics=["oven", f"extra{change}"])]
                store(node, "set", f"mqtt.brokers={json.dumps(brokers)}")
        finally:
            done.set()
            publisher.join()
        wait_until(lambda: count(node, "oven") == len(sent), lambda: (count(node, "oven"), len(sent)))
        assert node.log.read_text().count("broker yard: connected") == 1
        store(node, "unset", "mqtt.brokers")
        assert node.status()["mqtt"] is None


def zone_folder(path, *names):
    """An environment in which only these zones are installed, each with the rules of New York."""
    path.mkdir(exist_ok=True)
    for name in names:
        shutil.copy("/usr/share/zoneinfo/America/New_York", path / name)
    return {"TZDIR": str(path)}


def zone_rule(zone):
    return f"mqtt.rules=[{{topic: oven, table: kiln, time: at, zone: {zone}}}]"


def wait_without_settings(node):
    def says_so():
        try:
            code, body = node.get("/ready")
        except OSError:
            return False
        return code == 503 and "cannot apply the site's stored settings" in body

    wait_until(says_so, node.tail)


def test_a_node_that_cannot_apply_its_settings_acknowledges_nothing_until_they_are_corrected(
        make_cluster, tmp_path, port):
    node = make_cluster(nodes=1, settings=f"mqtt: {{port: {port}}}\n", **SMALL).nodes[0]
    node.start(environment=zone_folder(tmp_path / "both", "Old", "New"))
    node.wait_ready()
    store(node, "set", zone_rule("Old"), "databases.retention=3650d")
    must(node.run("write", "--db", "default", data="recipe sugar=12.5\n"))
    assert node.stop() == 0
    node.start(environment=zone_folder(tmp_path / "fewer", "New"))
    wait_without_settings(node)
    assert "tzdata-legacy" in errors(node)[0] and errors(node)[0].endswith("millrace config set or undo")
    wait_until(lambda: count(node, "recipe") == 1, node.tail)

    for path, body in (("/write?db=default", b"kiln v=1"), ("/api/v1/write", b"x"), ("/api/v1/query?query=1", None)):
        code, text = node.request(node.http, path, body, {"Content-Type": "application/x-protobuf"})
        assert code == 503 and "stored settings" in text, (path, text)
    refused = node.run("write", "--db", "other", "--timeout", "1s", data="kiln v=1\n")
    assert refused.returncode != 0 and "other" not in must(node.run("db", "list")), refused.stderr
    with mqtt.Client(port) as device:
        device.start([("oven", '{"at": "2026-07-06 12:00:00", "v": 2}')])
        wait_until(lambda: "writes are delayed" in node.tail(), node.tail)
        must(node.run("config", "set", zone_rule("New")))
        assert device.ack()[2] == 0
    node.wait_ready()
    assert "2026-07-06T16:00:00Z" in node.get("/query?db=default&q=SELECT+v+FROM+kiln", node.http)[1]
    assert errors(node) == [] and "other" not in must(node.run("db", "list"))


@pytest.mark.extra
def test_a_running_node_that_lacks_a_zone_hands_over_and_is_ready_once_that_is_installed(make_cluster, tmp_path):
    cluster = make_cluster(**SMALL)
    for node in cluster.nodes:
        node.start(environment=zone_folder(tmp_path / f"zones{node.number}", "Old"))
    cluster.wait_ready()
    leader, other = cluster.nodes[:2]
    cluster.lead(leader)
    store(leader, "set", zone_rule("Old"), "site.name=Plant", on=cluster.nodes)

    (tmp_path / f"zones{leader.number}/Old").unlink()
    store(other, "put", "rules/plant.yml", "-", data=HOT % 100, on=cluster.nodes)
    wait_without_settings(leader)
    assert {each["path"]: each["source"] for each in documents(leader)["settings"]}["site.name"] == "stored"
    wait_until(lambda: other.status()["meta_leader"] not in (0, leader.number), leader.tail)
    other.write("/write?db=new", "oven t=1")

    zone_folder(tmp_path / f"zones{leader.number}", "Old")
    leader.wait_ready()
    assert errors(leader) == []


def test_a_stored_rule_file_replaces_its_namesake_and_keeps_the_alert(make_cluster, tmp_path):
    (tmp_path / "plant.yml").write_text(HOT % 100)
    settings = f"rules: {{files: ['{tmp_path}/*.yml'], interval: 200ms}}\n"
    node = make_cluster(nodes=1, settings=settings, **SMALL).start().nodes[0]
    node.write("/write?db=default", f"oven temp=120 {time.time_ns()}")
    before = wait_until(lambda: active(node, "Hot"), node.tail)[0]

    store(node, "put", "rules/plant.yml", "-", data=HOT % 110)
    store(node, "set", "rules.interval=100ms", "rules.external_labels=site=north")
    assert documents(node)["ignored"] == ["rules.interval", f"{tmp_path}/plant.yml"]
    assert node.status()["rules"]["loaded"] == 1
    for _ in range(2):
        with Receiver() as receiver:
            store(node, "set", f"alertmanager.urls={receiver.url}")
            assert wait_until(lambda: receiver.alerts("Hot"), node.tail)[0]["labels"]["site"] == "north"
    assert [each["activeAt"] for each in active(node, "Hot")] == [before["activeAt"]]

    store(node, "put", "rules/plant.yml", "-", data=HOT % 130)
    wait_until(lambda: not active(node, "Hot"), node.tail)
    explained = run(BIN / "millraced", "--explain-change", node.config, node.config)
    assert explained.stdout == "ignored  rules.interval: the site stores another value\n"
    assert "ignores its own rules.interval" in node.run("status").stdout
    for refused in ("alertmanager.urls=ftp://a", "rules.external_labels=site", "tls.mode=demand"):
        assert node.run("config", "set", refused, "--force").returncode != 0
    assert documents(node)["errors"] == []


def test_connections_that_no_longer_qualify_are_closed_and_the_others_stay(make_cluster, tmp_path, port):
    pki = tls.Pki(tmp_path / "pki")
    cluster = make_cluster(nodes=1, **SMALL)
    node = cluster.nodes[0]
    pki.node(node.number)
    node.configure(cluster.nodes, settings=tls.settings(pki, node, "accept"))
    cluster.start()
    token = token_for(node, "oven", "writer")
    store(node, "set", f"mqtt.port={port}", "databases.retention=30d")
    with mqtt.Client(port, client_id="a") as anonymous, mqtt.Client(port, client_id="b", password=token) as plain, \
            mqtt.Client(port, client_id="c", password=token, context=pki.context()) as secure:
        for device in (anonymous, plain, secure):
            assert device.publish("oven", '{"t": 1}') == 0
        must(cluster.run("write", "--db", "plant", data="recipe sugar=12.5\n"))
        assert sorted((each["protocol"], each["client"], each["anonymous"])
                      for each in documents(node)["open_writers"]) == [
                          ("mqtt", "", True), ("mqtt", "oven", False), ("native", "", True)]

        store(node, "set", "access.required=true")
        assert anonymous.read_to_end()[0].body[0] == mqtt.NOT_AUTHORIZED
        assert node.get(QUERY, node.http)[0] == 401 and cluster.run("db", "list").returncode != 0
        assert plain.publish("oven", '{"t": 2}') == 0

        store(node, "set", "tls.mode=demand")
        assert plain.read_to_end()[0].body[0] == mqtt.NOT_AUTHORIZED
        assert secure.publish("oven", '{"t": 3}') == 0
        assert node.get("/ping", node.http)[0] == 403

    assert node.stop() == 0
    node.context = pki.context()
    node.start("--skip-documents")
    node.wait_ready()
    assert node.get(QUERY, node.http)[0] == 401 and not is_open(port) and "--skip-documents" in errors(node)[0]
    store(node, "drop", "settings")
    node.context = None
    assert "12.5" in node.get(QUERY, node.http)[1]


def test_no_connected_node_serves_an_anonymous_request_once_access_is_required(make_cluster):
    cluster = make_cluster(**SMALL).start()
    first, second, away = cluster.nodes
    must(first.run("write", "--db", "plant", data="recipe sugar=12.5\n"))
    admin = token_for(first, "me", "admin")
    joiner = cluster.start_new_node()
    away.kill()
    store(first, "set", "access.required=true", on=[first, second])
    served, done = [], threading.Event()

    def try_anonymously(node):
        while not done.wait(0.002):
            try:
                if node.request(node.http, "/write?db=plant", b"recipe salt=1")[0] == 204:
                    served.append(node.number)
            except OSError:
                pass

    def is_denied(node):
        try:
            return node.get(QUERY, node.http)[0] == 401
        except OSError:  # It does not listen yet, or has closed the request in flight on learning of the change.
            return False

    clients = [threading.Thread(target=try_anonymously, args=(node,)) for node in (away, joiner)]
    for client in clients:
        client.start()
    try:
        away.start()
        cluster.add_node(node=joiner)
        for node in cluster.nodes:
            wait_until(lambda node=node: is_denied(node), node.tail)
    finally:
        done.set()
        for client in clients:
            client.join()
    code, body = past_elections(lambda: joiner.get(f"{QUERY}&p={admin}", joiner.http))
    assert not served and code == 200 and "12.5" in body and "salt" not in body


def test_a_member_without_a_certificate_serves_nobody_once_tls_is_demanded(make_cluster, tmp_path):
    pki = tls.Pki(tmp_path / "pki")
    cluster = make_cluster(**SMALL)
    first, second, third = cluster.nodes
    for node in cluster.nodes:
        pki.node(node.number)
        node.configure(cluster.nodes, settings=tls.settings(pki, node, "accept"))
    cluster.start()
    store(first, "set", "tls.mode=demand", on=cluster.nodes)
    must(second.run("write", "--db", "plant", data="recipe sugar=12.5\n"))
    assert [node.get("/ping", node.http)[0] for node in cluster.nodes] == [403] * 3

    assert third.stop() == 0
    third.configure(cluster.nodes)
    third.start()
    wait_until(lambda: "has no certificate" in third.run("node", "status", "--json").stdout, third.tail)
    assert third.get(QUERY, third.http)[0] == 503
    store(first, "unset", "tls.mode", on=[first, second])
    wait_until(lambda: "12.5" in third.get(QUERY, third.http)[1], third.tail)


def test_stored_secrets_reach_an_alertmanager_and_are_replaced_in_place(tmp_path):
    pki = tls.Pki(tmp_path / "pki")
    pki.leaf("alerts", tls.uri("client/alerts"), "subjectAltName=IP:127.0.0.1")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pki.path("alerts.crt"), pki.path("alerts.key"))
    with ManagedSite(tmp_path / "site", **SMALL) as site, Receiver(context) as receiver:
        node = site.found()
        assert {each["path"]: each["source"] for each in documents(node)["settings"]}["tls.mode"] == "managed"
        store(node, "put", "rules/always.yml", "-", data="groups: [{name: a, rules: [{alert: Up, expr: vector(1)}]}]")
        store(node, "put", "secrets/ca", pki.path("ca.crt"))
        store(node, "set", f"alertmanager.urls={receiver.url}", "alertmanager.tls_ca={secret: ca}",
              "alertmanager.token={secret: alerts}", "rules.interval=200ms")
        assert "the secret alerts is missing" in errors(node)[0]
        for token in ("first-sesame", "second-sesame"):
            store(node, "put", "secrets/alerts", "-", data=token)
            wait_until(lambda token=token: receiver.requests
                       and receiver.requests[-1][2]["Authorization"] == f"Bearer {token}", node.tail)
        assert not errors(node) and "sesame" not in node.log.read_text() + node.run("status", "--json").stdout
        store(node, "set", "access.required=false", "tls.mode=accept")
        assert node.get("/status")[0] == 200
