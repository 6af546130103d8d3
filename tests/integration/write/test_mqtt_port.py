"""The MQTT port: what an acknowledgment promises, bad input, rules, and shutdown. Permissions are in test_access.py."""
import contextlib
import itertools
import pathlib
import signal
import socket
import threading
import time

import pytest

from harness import TIMEOUT, mqtt, must, wait_until
from harness.messages import aggregate
from harness.mqtt import BAD_PAYLOAD, Client

RULES = ('rules: [{topic: "week/#", database: week, trust_time: true}, {topic: "few/#", database: few}, '
         '{topic: "gone", database: gone}]')


def port(node):
    return node.native + 4


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    cluster = make_shared_cluster(settings="limits: {line_bytes: 4KiB}\n")
    for node in cluster.nodes:
        node.config.write_text(node.config.read_text() + f"mqtt: {{port: {port(node)}, database: plant, {RULES}}}\n")
    return cluster.start()


def rows(site, table, database="plant"):
    """Without their timestamps."""
    lines = must(site.run("export", "--db", database, "--table", table)).splitlines()
    return sorted(line.rsplit(" ", 1)[0] for line in lines if not line.startswith("#"))


def numbered(table, numbers):
    return [(f"{table}/{n % 50}", f'{{"f0":{n}}}') for n in numbers]


def test_each_version_and_qos_stores_its_rows(site):
    for node, version in zip(site.nodes, (3, 4, 5)):
        with Client(port(node), version) as client:
            assert client.reason == 0
            assert client.subscribe("cmnd/#", "spBv1.0/g/NCMD/n", qos=1) == [1, 1]
            assert client.publish("qos/1", "1") == 0
            number, = client.start([("qos/2", "2")], qos=2)
            client.send(mqtt.publish(version, "qos/2", "2", 2, number, duplicate=True))
            assert [client.ack(), client.ack()] == [(mqtt.PUBREC, number, 0)] * 2
            client.send(mqtt.packet(mqtt.PUBREL, number.to_bytes(2, "big")))
            assert client.ack() == (mqtt.PUBCOMP, number, 0)
            client.ping()
            client.send(mqtt.publish(version, "qos/0", "0", 0, retain=True), mqtt.packet(mqtt.DISCONNECT))
            assert client.read_to_end() == []
    assert rows(site, "qos") == [f"qos,topic=qos/{qos} value={qos}" for qos in range(3) for _ in range(3)]


def test_bad_messages_are_acknowledged_and_block_nothing(site):
    with Client(port(site.nodes[0])) as client:
        good = [("good", '{"temp":21}'), ("good", '{"temp":"?"}')]
        reasons = client.publish_all([("good", "{broken")] * 10000 + good)
        assert reasons == [BAD_PAYLOAD] * 10000 + [0, 0]
        assert rows(site, "good") == ["good,topic=good temp=21", 'good,topic=good temp_string="?"']

        must(site.run("db", "create", "week", "--retention", "7d"))
        old = ("week", '{"f0":1,"time":"2001-01-01T00:00:00Z"}')
        assert client.publish_all([old, ("week/new", "2"), old]) == [BAD_PAYLOAD, 0, BAD_PAYLOAD]
        assert "week,topic=week/new value=2" in rows(site, "week", "week")

        must(site.run("db", "create", "few", "--series-max", "8"))
        site.wait_equal()
        reasons = client.publish_all(numbered("few", range(200)))
        assert set(reasons) == {0, mqtt.QUOTA_EXCEEDED}, "the shards have rejected some series"
        assert aggregate(site, "few", "sum", "few") == sum(n for n, reason in enumerate(reasons) if reason == 0)


def test_a_fault_closes_only_its_own_connection(site):
    node = site.nodes[1]
    must(site.run("db", "create", "gone"))
    must(site.run("db", "drop", "gone", "--yes"))
    site.wait_equal()
    faults = [(b"\x36\0", 0x81), (mqtt.packet(mqtt.SUBSCRIBE, bytes(5000)), 0x95), (mqtt.publish(5, "gone", "1"), 0x83)]
    with Client(port(node), client_id="other") as other:
        for fault, reason in faults:
            with Client(port(node)) as client:
                client.send(mqtt.publish(5, "fault", "1", number=9), fault)
                assert client.ack() == (mqtt.PUBACK, 9, 0)
                assert [(found.kind, found.body[0]) for found in client.read_to_end()] == [(mqtt.DISCONNECT, reason)]
        assert other.publish("fault", "1" * 5000) == mqtt.QUOTA_EXCEEDED
        assert other.publish("fault", "1") == 0
    assert len(rows(site, "fault")) == len(faults) + 1


def test_a_device_that_leaks_its_sockets_keeps_one_connection(site):
    node = site.nodes[1]
    before = node.metric("millrace_mqtt_takeovers_total")
    with contextlib.ExitStack() as stack:  # The kernel spreads the sockets over both workers.
        *stale, newest = [stack.enter_context(Client(port(node), 4 + n % 2, client_id="press")) for n in range(40)]
        for client in stale:
            said = [(found.kind, found.body[0]) for found in client.read_to_end()]
            assert said == [(mqtt.DISCONNECT, mqtt.TAKEN_OVER)] * (client.version == 5)
        assert newest.publish("press", "1") == 0
    assert node.metric("millrace_mqtt_takeovers_total") == before + len(stale)


def test_a_reload_changes_the_rules_of_open_connections(site):
    node = site.nodes[2]
    with Client(port(node)) as client:
        assert client.publish("hall/north/temp", "1") == 0
        node.config.write_text(node.config.read_text().replace(
            "rules: [", 'rules: [{topic: "hall/{hall}/{_field}", table: halls}, '))
        node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: client.publish("hall/north/temp", "2") == 0 and "halls" in must(
            site.run("query", "--db", "plant", "SHOW MEASUREMENTS")), "the rule is not used")
    assert set(rows(site, "halls")) == {"halls,hall=north temp=2"}


def test_the_port_tells_users_who_expect_a_broker(site):
    node = site.nodes[0]

    def browser_is_explained():  # The log shows one closed connection a second.
        with mqtt.Connection(socket.create_connection(("127.0.0.1", port(node)), TIMEOUT)) as browser:
            browser.send(b"GET /mqtt HTTP/1.1\r\n\r\n")
            assert browser.read_to_end() == []
        return "WebSockets are not supported" in node.log.read_text()

    wait_until(browser_is_explained, node.tail)
    with Client(port(node)) as client:
        assert client.subscribe("a", "b") == [0, 0]
    wait_until(lambda: node.log.read_text().count("this port is not a broker") == 1, node.tail)
    assert "subscriptions, which get no messages" in site.run("mqtt", "status").stdout


def test_a_will_follows_its_client_s_messages_and_precedes_those_at_another_node(site):
    def states(device):
        lines = must(site.run("export", "--db", "plant", "--table", "lwt")).splitlines()
        return [line.split('"')[1] for line in sorted(lines, key=lambda line: line.split()[-1]) if device in line]

    def online(node, device):
        client = Client(port(node), 4, client_id=device, will=(f"lwt/{device}", "Offline"))
        client.publish(f"lwt/{device}", "Online")
        return client

    online(site.nodes[0], "dead").close()
    with online(site.nodes[0], "moved") as stale, online(site.nodes[1], "moved") as new:
        stale.close()
        wait_until(lambda: len(states("dead")) + len(states("moved")) == 5, "the wills are not stored")
        new.send(mqtt.packet(mqtt.DISCONNECT))
    assert states("dead") == ["Online", "Offline"]
    assert states("moved") == ["Online", "Offline", "Online"]


def test_nothing_is_acknowledged_without_a_quorum(site):
    node, *others = site.nodes
    with Client(port(node)) as client:
        assert client.publish("quorum/0", '{"f0":0}') == 0
        try:
            for other in others:
                other.freeze()
            numbers = client.start([*numbered("quorum", range(1, 21)), ("quorum", "{broken")])
            client.ping()
            time.sleep(0.5)  # Longer is no safer: an early acknowledgment takes milliseconds.
            client.ping()  # A PUBACK would come first.
        finally:
            for other in others:
                other.thaw()
        assert [client.ack()[1:] for _ in numbers] == list(zip(numbers, [0] * 20 + [BAD_PAYLOAD]))
    site.wait_ready()
    assert aggregate(site, "plant", "sum", "quorum") == sum(range(21))


def test_a_node_that_stops_acknowledges_what_it_has_stored(site):
    node, acknowledged = site.nodes[0], []

    def write(client):
        with contextlib.suppress(ConnectionError):
            client.start(numbered("stop", range(20)))
            for number in itertools.count(20):
                acknowledged.append(client.ack().reason)
                with contextlib.suppress(ConnectionError):  # Acknowledgments may still be unread.
                    client.start(numbered("stop", [number]))

    with Client(port(node)) as client, Client(port(node), client_id="idle") as idle:
        thread = threading.Thread(target=write, args=[client], daemon=True)
        thread.start()
        wait_until(lambda: len(acknowledged) > 100, "nothing is stored")
        assert node.stop() == 0
        thread.join()
        assert idle.read_to_end() == [(mqtt.DISCONNECT, 0, b"\x8b\0")]
    node.start()
    site.wait_ready()
    assert set(acknowledged) == {0}
    assert aggregate(site, "plant", "sum", "stop") == sum(range(len(acknowledged)))


@pytest.mark.parametrize("keep_alive, is_probed", [(0, True), (3600, False)])
def test_only_a_device_without_a_keep_alive_gets_tcp_probes(site, keep_alive, is_probed):
    def timer():
        """That of the node's socket: 0 is none, 1 is for data in flight, and 2 for a probe."""
        ends = f":{port(site.nodes[0]):04X} 0100007F:{client.socket.getsockname()[1]:04X} "
        line, = (each for each in pathlib.Path("/proc/net/tcp").read_text().splitlines() if ends in each)
        return int(line.split()[5].split(":")[0])

    with Client(port(site.nodes[0]), keep_alive=keep_alive) as client:
        wait_until(lambda: timer() != 1, timer)
        assert timer() == (2 if is_probed else 0)
