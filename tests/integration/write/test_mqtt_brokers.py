"""Subscriptions to brokers: mosquitto for failover, TLS and passwords, and a mock for what other brokers do."""
import contextlib
import itertools
import json
import re
import signal
import socket
import threading
import time
from pathlib import Path

import pytest

from harness import BIN, TIMEOUT, cannot_run, mosquitto, mqtt, must, run, wait_success, wait_until
from harness.mosquitto import Mosquitto, brokers_of, section, wait_subscriber
from harness.problems import listed
from harness.tls import Pki, settings

pytestmark = pytest.mark.default_election_timeout

PASSWORD = "correct horse"
PAST = int(time.time()) - 30 * 86400  # A fixed date would cease to be plausible.


@pytest.fixture(autouse=True)
def needs_mosquitto():
    if not mosquitto.PROGRAM:
        cannot_run("mosquitto is not installed")


def rows(node, table, database="default"):
    """None if there is no such database yet, or no leader."""
    result = node.run("export", "--db", database, "--table", table)
    return sorted(line for line in result.stdout.splitlines() if line[0] != "#") if result.returncode == 0 else None


def wait_rows(node, table, expected, database="default"):
    wait_until(lambda: rows(node, table, database) == sorted(expected),
               lambda: f"{len(rows(node, table, database) or [])} rows of {len(expected)}\n{node.tail()}")


def wait_problem(node, name, text):
    wait_until(lambda: text in brokers_of(node)[name]["problem"], lambda: brokers_of(node)[name])


def test_no_message_is_lost_when_the_subscriber_is_killed_or_stopped(make_cluster, tmp_path):
    sent, done = [], threading.Event()

    def publish():
        with mqtt.Client(broker.port) as client:
            for first in itertools.count(step=20):
                lines = [f"load value={n} {PAST + n}000000000" for n in range(first, first + 20)]
                assert not any(client.publish_all(("load", line) for line in lines))
                sent.extend(lines)
                if done.wait(0.02):
                    return

    def busy_subscriber():
        node = wait_subscriber(cluster, "hall")
        before = brokers_of(node)["hall"]["messages"]
        wait_until(lambda: brokers_of(wait_subscriber(cluster, "hall"))["hall"]["messages"] > before + 50, node.tail)
        return wait_subscriber(cluster, "hall")

    with Mosquitto(tmp_path / "broker") as broker:
        with mqtt.Client(broker.port) as client:
            client.start([("kept/dated", f'{{"value":1,"ts":{PAST}}}'), ("kept/undated", "2")], retain=True)
            assert [client.ack().reason, client.ack().reason] in ([0, 0], [0x10, 0x10])  # No subscriber yet.
        cluster = make_cluster(shards=2, settings=section(
            {"name": "hall", "url": f"mqtt://127.0.0.1:{broker.port}", "topics": ["load", "kept/#"]})).start()
        wait_subscriber(cluster, "hall")
        publisher = threading.Thread(target=publish)
        publisher.start()
        try:
            killed = busy_subscriber()
            killed.kill()
            busy_subscriber()
            killed.start()
            cluster.wait_ready()
            stopped = busy_subscriber()
            assert stopped.stop() == 0
            last = busy_subscriber()
        finally:
            done.set()
            publisher.join()
        wait_rows(last, "load", sent)
        assert rows(last, "kept") == [f"kept,topic=kept/dated value=1 {PAST}000000000"]
        assert "resumed the session" in last.log.read_text()

        with mqtt.Client(broker.port) as client:
            client.start([("kept/fresh", "3"), ("kept/bad", '{"a":\x1b[2J')], retain=True)
            assert [client.ack().reason, client.ack().reason] == [0, 0]
        wait_until(lambda: any(node.status()["mqtt"]["counts"]["rejected"] for node in cluster.nodes if node.is_up())
                   and len(rows(last, "kept") or []) == 2, last.tail)
        other = next(node for node in cluster.nodes if node.is_up() and node is not last)
        status = json.loads(wait_success(lambda: other.run("mqtt", "status", "--json")))
        assert status["unreachable"] == [stopped.number]
        assert [(b["name"], b["state"], b["version"]) for b in status["brokers"]] == [("hall", "subscribed", "5")]
        assert [(r["source"], r["topic"], r["payload"]) for r in status["rejections"]] == [
            ("hall", "kept/bad", '{"a":\\x1b[2J')]
        assert [(rule["name"], rule["counts"]) for rule in status["rules"]] == [("default", status["counts"])]
        text = wait_success(lambda: other.run("mqtt", "status"))
        assert "\x1b" not in text and "kept/bad" in text and re.search(r"^hall +subscribed", text, re.M)
        assert 'millrace_mqtt_broker_up{broker="hall"} 1' in wait_subscriber(cluster, "hall").get("/metrics")[1]


def test_tls_checks_the_name_and_the_password_stays_secret(make_cluster, tmp_path):
    pki = Pki(tmp_path / "pki")
    pki.ca("other")
    pki.leaf("broker", "", "subjectAltName=DNS:localhost")
    pki.leaf("client", "", "subjectAltName=DNS:site.example", ca="other")
    secure = (f"certfile {pki.path('broker.crt')}\nkeyfile {pki.path('broker.key')}\ncafile {pki.path('other.crt')}\n"
              f"require_certificate true\npassword_file {mosquitto.password_file(tmp_path / 'users', 'u', PASSWORD)}")
    secret = tmp_path / "hall.pw"
    with Mosquitto(tmp_path / "broker", secure) as broker:
        good = {"name": "good", "url": f"mqtts://localhost:{broker.secure_port}", "topics": ["#"], "user": "u",
                "password_file": secret, "tls_ca": pki.path("ca.crt"), "tls_cert": pki.path("client.crt"),
                "tls_key": pki.path("client.key"), "database": "plant"}
        cluster = make_cluster(nodes=1, shards=1, settings=section(
            good, good | {"name": "name", "url": f"mqtts://127.0.0.1:{broker.secure_port}"},
            good | {"name": "ca", "tls_ca": pki.path("other.crt")},
            {key: value for key, value in good.items() if key != "tls_ca"} | {"name": "system"},
            good | {"name": "plain", "url": f"mqtts://127.0.0.1:{broker.port}"}))
        node = cluster.nodes[0]
        for content, why in ((None, "No such file"), ("\n", "no token or password"),
                             (f"{PASSWORD}\nmore\n", "one line")):
            if content:
                secret.write_text(content)
            result = run(BIN / "millraced", "--config", node.config, "--check")
            assert result.returncode == 2 and why in result.stderr and PASSWORD not in result.stderr, result

        secret.write_text(f"not {PASSWORD}\n")
        cluster.start()
        wait_problem(node, "good", "check user, the password")
        secret.write_text(f"{PASSWORD}\r\n")
        wait_subscriber(cluster, "good")
        with mqtt.Client(broker.port) as client:
            client.publish("t", f"t value=1 {PAST}000000000")
        wait_rows(node, "t", [f"t value=1 {PAST}000000000"], "plant")
        wait_problem(node, "name", "IP address mismatch")
        wait_problem(node, "ca", "its certificate")
        wait_problem(node, "system", "its certificate")
        wait_problem(node, "plain", "does not seem to use TLS")
        assert set(re.findall(r" as millrace-test-(\w+)", broker.log())) == {"good"}

        status = node.run("mqtt", "status")
        assert status.returncode == 1 and "IP address mismatch" in status.stdout
        for text in (node.log.read_text(), node.get("/status")[1], node.get("/metrics")[1], status.stdout,
                     must(run(BIN / "millraced", "--config", node.config, "--print-config"))):
            assert PASSWORD not in text

        # The subscriptions that still fail keep reconnecting, and so notice changed files.
        key = Path(pki.path("client.key"))
        for content, line in (("no key", "the previous TLS files for .* remain in use"),
                              (key.read_text(), "reloaded the TLS files for localhost")):
            key.write_text(content)
            wait_until(lambda: re.search(line, node.log.read_text()), node.tail)


def test_the_reason_of_a_broker_that_disconnects_is_reported(make_cluster):
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(TIMEOUT)
        node = make_cluster(nodes=1, shards=1, settings=section(
            {"name": "hall", "url": f"mqtt://127.0.0.1:{server.getsockname()[1]}", "topics": ["#"]})).start().nodes[0]
        with mqtt.Connection(server.accept()[0]) as peer:
            peer.socket.settimeout(TIMEOUT)
            assert peer.read().kind == mqtt.CONNECT
            peer.send(mqtt.packet(mqtt.CONNACK, b"\0\0\0"))
            assert next_of(peer).kind == mqtt.SUBSCRIBE
            taken_over, reason_string = b"\x8e", b"\x1f" + mqtt.string("by hall 2")
            peer.send(mqtt.packet(mqtt.DISCONNECT, taken_over + mqtt.properties(5, reason_string)))
            peer.read_to_end()
        wait_until(lambda: "by hall 2; if another site uses this broker, set client_id" in node.log.read_text(),
                   node.tail)


@contextlib.contextmanager
def accept_old(server, closes=False):
    """Play a broker that knows only 3.1.1, and refuses the second of two topics."""
    while True:
        peer = mqtt.Connection(server.accept()[0])
        peer.socket.settimeout(TIMEOUT)
        with peer:
            connect = peer.read()
            if connect.body[6] == 4:
                assert connect.body[7] == 0 and connect.body.endswith(mqtt.string("millrace-test-old"))
                peer.send(mqtt.packet(mqtt.CONNACK, b"\0\0"))
                for number, topic, granted in ((b"\0\1", "in/#", b"\1"), (b"\0\2", "secret", b"\x80")):
                    assert peer.read().body == number + mqtt.string(topic) + b"\1"
                    peer.send(mqtt.packet(mqtt.SUBACK, number + granted))
                yield peer
                return
            if not closes:
                peer.send(mqtt.packet(mqtt.CONNACK, b"\0\1"))


def next_of(peer):
    """The next packet that is not a ping."""
    while (found := peer.read()) and found.kind == mqtt.PINGREQ:
        peer.send(mqtt.packet(mqtt.PINGRESP))
    return found


def test_an_old_broker_and_the_permissions_of_the_client_mqtt(make_cluster, tmp_path):
    line = f"t value=1 {PAST}000000000"
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(TIMEOUT)
        cluster, pki = make_cluster(nodes=1, shards=1), Pki(tmp_path / "pki")
        node = cluster.nodes[0]
        pki.node(1)
        node.configure([node], settings="access: {required: true}\n" + settings(pki, node, "demand") + section(
            {"name": "old", "url": f"mqtt://127.0.0.1:{server.getsockname()[1]}", "topics": ["in/#", "secret"]}))
        node.context = pki.context()
        cluster.start()

        def status(*login):
            return json.loads((cluster.run if login else node.run)("mqtt", "status", "--json", *login).stdout)

        with accept_old(server) as peer:
            peer.send(mqtt.publish(4, "in/1", line))
            assert next_of(peer).kind == mqtt.DISCONNECT
        wait_until(lambda: "client mqtt" in status()["brokers"][0]["problem"], status)
        must(node.run("role", "set", "mqtt", "writer"))
        with accept_old(server, closes=True) as peer:
            peer.send(mqtt.publish(4, "in/1", line, duplicate=True), mqtt.publish(4, "stale", "t value=2", number=2),
                      mqtt.publish(4, "in/bad", "{private", number=3))
            assert [next_of(peer) for _ in range(3)] == [(mqtt.PUBACK, 0, bytes([0, n])) for n in (1, 2, 3)]
            assert rows(node, "t") == [line]
            wait_until(lambda: status()["brokers"][0]["unwanted"] == 1, status)
            broker, = status()["brokers"]
            assert (broker["state"], broker["version"]) == ("connected", "3.1.1") and '"secret"' in broker["problem"]

            must(node.run("role", "set", "viewer", "reader"))
            token = re.search(r"mrt_\S+", must(node.run("token", "add", "viewer")))[0]
            seen = status("--tls-ca", pki.path("ca.crt"), "--token", token)
            assert seen["counts"]["rejected"] == 1 and seen["rejections"] is None
            code, body = node.request(node.admin, "/status", headers={"Authorization": f"Token {token}"})
            assert code == 200 and "private" not in body
            assert status()["rejections"][0]["payload"] == "{private"

            # All devices share the client, so the new series of one must not delay the others.
            must(node.run("role", "set", "mqtt", "writer", "--series-per-minute", 1))
            for number in range(4, 10):
                peer.send(mqtt.publish(4, f"in/{number}", "1", number=number))
                assert next_of(peer) == (mqtt.PUBACK, 0, bytes([0, number]))
            assert len(rows(node, "in")) == 6 and "does not apply to brokers" in node.log.read_text()

            node.process.send_signal(signal.SIGTERM)
            assert next_of(peer).kind == mqtt.DISCONNECT
        assert node.wait_exit() == 0


def test_a_broker_that_closes_the_connection_for_a_rebirth_request_gets_no_more(make_cluster):
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(TIMEOUT)
        cluster = make_cluster(nodes=1, shards=1, settings=section(
            {"name": "strict", "url": f"mqtt://127.0.0.1:{server.getsockname()[1]}", "topics": ["#"]})).start()
        node = cluster.nodes[0]
        for requests in range(10):
            with mqtt.Connection(server.accept()[0]) as peer:
                peer.socket.settimeout(TIMEOUT)
                assert peer.read().kind == mqtt.CONNECT
                # The status shows only the latest problem, and a lost session would replace the expected one.
                session_present = requests > 0
                peer.send(mqtt.packet(mqtt.CONNACK, bytes([session_present, 0, 0])))
                assert next_of(peer).kind == mqtt.SUBSCRIBE
                peer.send(mqtt.packet(mqtt.SUBACK, b"\0\1\0\1"),
                          mqtt.publish(5, "spBv1.0/g/NDATA/n", bytes.fromhex("1204 1005 5001")))
                if next_of(peer).kind == mqtt.PUBLISH:
                    continue
                assert requests >= 2
                wait_problem(node, "strict", "allow the site to publish")

                def stalled():
                    peer.send(mqtt.packet(mqtt.PINGRESP))
                    return node.status()["mqtt"]["stalled"]

                assert "NCMD topic" in wait_until(stalled, node.tail)[0]["problem"]
                return
        pytest.fail("the requests did not stop")


def test_rebirth_can_be_turned_off_and_a_restart_of_the_broker_is_survived(make_cluster, tmp_path):
    unknown_alias = bytes.fromhex("1204 1005 5001")
    with Mosquitto(tmp_path / "broker") as broker:
        cluster = make_cluster(nodes=1, shards=1, settings=section(*(
            {"name": name, "url": f"mqtt://127.0.0.1:{broker.port}", "topics": [f"spBv1.0/{name}/#"],
             "rebirth": name == "asks"} for name in ("quiet", "asks")))).start()
        node = cluster.nodes[0]
        for name in ("quiet", "asks"):
            wait_subscriber(cluster, name)
        broker.stop()
        broker.start()
        for name in ("quiet", "asks"):
            wait_problem(node, name, "has lost the session")
            wait_subscriber(cluster, name)
        with mqtt.Client(broker.port) as device, mqtt.Client(broker.port, client_id="watcher") as watcher:
            watcher.subscribe("spBv1.0/+/NCMD/#")
            device.publish("spBv1.0/quiet/NDATA/n", unknown_alias)
            wait_until(lambda: any(node.status()["mqtt"]["counts"].values()), node.tail)
            device.publish("spBv1.0/asks/NDATA/n", unknown_alias)
            request = watcher.read().body
            assert request.startswith(mqtt.string("spBv1.0/asks/NCMD/n")) and b"Node Control/Rebirth" in request


@pytest.mark.long
def test_a_broker_that_falls_silent_is_left(make_cluster, tmp_path):
    with Mosquitto(tmp_path / "broker") as broker:
        cluster = make_cluster(nodes=1, shards=1, settings=section(
            {"name": "hall", "url": f"mqtt://127.0.0.1:{broker.port}", "topics": ["#"]})).start()
        node = wait_subscriber(cluster, "hall")
        broker.process.send_signal(signal.SIGSTOP)
        try:
            wait_problem(node, "hall", "has not responded")
        finally:
            broker.process.send_signal(signal.SIGCONT)
        wait_subscriber(cluster, "hall")


@pytest.mark.long
def test_leadership_moves_to_the_node_that_reaches_the_broker_and_stays(make_cluster, tmp_path):
    with Mosquitto(tmp_path / "broker") as broker, socket.create_server(("127.0.0.1", 0)) as silent:
        cluster = make_cluster(shards=1)
        for node in cluster.nodes:
            port = broker.port if node.number == 3 else silent.getsockname()[1]
            node.configure(cluster.nodes, settings=section(
                {"name": "hall", "url": f"mqtt://127.0.0.1:{port}", "topics": ["#"]}))
        cluster.start()
        assert wait_subscriber(cluster, "hall").number == 3
        time.sleep(16)  # Longer than a rebalancing waits, and than a broker may be silent.
        assert brokers_of(cluster.node(3))["hall"]["failures"] == 0
        assert "group=0 transferring" not in cluster.node(3).log.read_text()
        assert cluster.leader().number == 3
        assert "group=1 transferring leadership to the preferred leader, node 2" not in (
            cluster.node(1).log.read_text()), "the shard has followed a meta leader that lacked the broker"
        assert "node 3 because this node cannot reach MQTT broker hall" in cluster.node(2).log.read_text() or (
            "cannot reach" not in cluster.node(1).log.read_text())  # Node 3 was the first leader.


@pytest.mark.long
def test_a_leader_that_resumes_reports_no_healthy_broker(make_cluster, tmp_path):
    with Mosquitto(tmp_path / "broker") as broker:
        cluster = make_cluster(shards=1, settings=section(
            {"name": "hall", "url": f"mqtt://127.0.0.1:{broker.port}", "topics": ["#"]})).start()
        paused = wait_subscriber(cluster, "hall")
        paused.process.send_signal(signal.SIGSTOP)
        try:
            time.sleep(27)  # Longer than a broker may go unheard.
        finally:
            paused.process.send_signal(signal.SIGCONT)
        for _ in range(10):
            time.sleep(0.5)
            assert not [each for each in listed(paused)[1] or [] if each["subject"] == "broker hall"]
        wait_subscriber(cluster, "hall")
