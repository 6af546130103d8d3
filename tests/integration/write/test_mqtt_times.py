"""Readings with the same timestamp, and timestamps that are not plausible, wherever messages are decoded."""
import contextlib
import json
import time

import pytest
from harness import BIN, must, run, wait_until
from harness.mqtt import BAD_PAYLOAD, Client
from write.test_coap import running

pytestmark = pytest.mark.default_election_timeout


def port(node):
    return node.native + 4


def readings(site, table, second):
    """The fields of each row, and by how many microseconds it is later than `second`."""
    lines = must(site.run("export", "--db", "default", "--table", table)).splitlines()
    return [(line.split()[1], (int(line.split()[2]) - second * 10**9) // 1000) for line in lines if line[0] != "#"]


def test_readings_of_one_second_are_stored_once_each_on_any_node(make_cluster):
    site = make_cluster(shards=2)
    for node in site.nodes:
        node.config.write_text(node.config.read_text() + f"mqtt: {{port: {port(node)}}}\n")
    site.start()
    second = int(time.time()) - 5

    def send(node, *values):
        with Client(port(node)) as client:
            assert not any(client.publish_all(("hall/1", json.dumps({"ts": second, **each})) for each in values))

    first, other, third = site.nodes
    send(first, {"temp": 1}, {"hum": 9}, {"temp": 2}, {"temp": "error"})
    send(other, {"temp": 2}, {"temp": 3})
    send(third, {"temp": "stuck"})
    send(first, {"temp": 3}, {"temp": "stuck"}, {"temp": 4})
    expected = [('hum=9,temp=1,temp_string="error"', 0), ('temp=2,temp_string="stuck"', 1), ("temp=3", 2),
                ("temp=4", 3)]
    assert readings(site, "hall", second) == expected

    first.kill()
    first.start()
    site.wait_ready()
    send(first, {"temp": 4}, {"temp": 2}, {"temp": 1}, {"temp": 5})
    assert readings(site, "hall", second) == expected + [("temp=5", 4)]

    with Client(port(first)) as one, Client(port(other)) as two:  # Two devices write one series.
        for ts in range(second - 6, second):
            for value, client in enumerate((one, two)):
                assert client.publish("twins/1", json.dumps({"ts": ts, "n": value})) == 0
    assert [fields for fields, _ in readings(site, "twins", second)] == ["n=0", "n=1"] * 6
    assert other.metric("millrace_mqtt_shared_series_total") == 1
    assert "has found 1 series that another node writes too" in must(site.run("mqtt", "status"))
    assert "twins,topic=twins/1 of database default is also written through another node" in other.log.read_text()

    for node, values in (first, [1]), (other, [1, 2]):  # So many series are read with one query of their table.
        with Client(port(node)) as client:
            assert not any(client.publish_all(
                ((f"many/{at}", json.dumps({"ts": second, "n": value})) for value in values for at in range(50)),
                window=1))
    assert sorted(readings(site, "many", second)) == [("n=1", 0)] * 50 + [("n=2", 1)] * 50

    with Client(port(first)) as client:
        assert client.publish("lab/1", '{"temp":1,"timestamp":691200000}') == 0
    (fields, later), = readings(site, "lab", second)
    assert fields == "temp=1,timestamp=691200000" and later > 0
    wait_until(lambda: "their own was not plausible: 1\n" in site.run("mqtt", "status").stdout, "it is not counted")


def test_a_gateway_and_many_devices_resend_after_their_node_is_killed(make_cluster):
    site = make_cluster(shards=2)
    for node in site.nodes:
        node.config.write_text(node.config.read_text() + f"mqtt: {{port: {port(node)}}}\n")
    site.start()
    first, other, third = site.nodes
    second, series, devices = int(time.time()) - 5, 2000, 100

    def messages(numbers, *values):
        return [(f"plant/(\u00e4|{at}.*)", json.dumps({"ts": second * 1000 + 1, "n": at * 10 + value}))
                for value in values for at in numbers]

    with Client(port(first)) as gateway:
        assert not any(gateway.publish_all(messages(range(series), 0)))
        gateway.start(messages(range(series), 1))
        gateway.ack()
        first.kill()
    first.start()
    site.wait_ready()

    before = other.metric("millrace_query_seconds_count")
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Client(port(third), client_id=f"d{at}")) for at in range(devices)]
        for at, client in enumerate(clients):
            client.start(messages([at], 1, 2), duplicate=True)
        with Client(port(other)) as gateway:
            assert not any(gateway.publish_all(messages(range(devices, series), 1, 2)))
        assert not any(client.ack().reason for client in clients * 2)
    assert 0 < other.metric("millrace_query_seconds_count") - before < series / 10
    assert sorted(readings(site, "plant", second)) == sorted(
        (f"n={at * 10 + value}", 1000 + value) for at in range(series) for value in range(3))


def test_the_last_row_is_the_last_state_even_if_it_returns_or_is_a_will(make_cluster):
    site = make_cluster(nodes=1, shards=1, workers=1)
    node, second = site.nodes[0], int(time.time()) - 5
    node.config.write_text(node.config.read_text() + f"mqtt: {{port: {port(node)}, "
                           'rules: [{topic: "named", time: ts}]}\n')
    site.start()
    states = [("pump", json.dumps({"ts": second, "on": on})) for on in (True, False, True)]
    for _ in range(2):
        with Client(port(node)) as client:
            assert not any(client.publish_all(states))
            for _ in client.start(states, duplicate=True):
                assert client.ack().reason == 0
        assert readings(site, "pump", second) == [("on=true", 0), ("on=false", 1), ("on=true", 2)]

    for topic in "found", "named":
        with Client(port(node), client_id=topic, will=(topic, json.dumps({"ts": second - 1, "up": False}))) as client:
            assert client.publish(topic, json.dumps({"ts": second, "up": True})) == 0
        wait_until(lambda: len(readings(site, topic, second)) == 2, "the will is not stored")
        assert [fields for fields, _ in readings(site, topic, second)] == ["up=true", f"ts={second - 1},up=false"]
    assert "plausible" not in must(site.run("mqtt", "status"))


def test_try_checks_and_places_timestamps_as_the_port_does():
    messages = "".join(f'a {{"ts":1769860800,"x":{x}}}\n' for x in (1, 2, 1))
    rows = must(run(BIN / "millrace", "mqtt", "try", "--arrival", "2026-02-01T00:00:00Z", data=messages)).splitlines()
    assert [int(row.split()[2]) // 1000 - 1769860800 * 10**6 for row in rows] == [0, 1, 0]
    rows = must(run(BIN / "millrace", "mqtt", "try", "--arrival", "2036-02-01T00:00:00Z", data=messages)).splitlines()
    assert rows[0] == "a,topic=a ts=1769860800,x=1"


def test_coap_and_a_replay_keep_the_readings_of_one_second(make_cluster, tmp_path):
    site = make_cluster(nodes=1, shards=1, workers=1)
    node, second = site.nodes[0], int(time.time()) - 5
    node.config.write_text(node.config.read_text() + f"mqtt: {{port: {port(node)}, "
                           'rules: [{topic: "late", format: line}]}\n')
    site.start()
    for values in (1, 2), (2, 3, 1):  # The second gateway remembers nothing.
        with running(site, tmp_path) as (_, device):
            for value in values:
                assert device.post("well", json.dumps({"ts": second, "level": value})).code == "2.04"
    assert readings(site, "well", second) == [("level=1", 0), ("level=2", 1), ("level=3", 2)]

    with Client(port(node)) as client:
        assert client.publish("late", f"late,topic=late level=1 {second}") == 0
        for value in 2, 3, 2, 1:
            assert client.publish("late", json.dumps({"ts": second, "level": value})) == BAD_PAYLOAD
    (tmp_path / "rules.yaml").write_text("mqtt: {rules: [{topic: late, format: json}]}\n")
    must(site.run("mqtt", "replay", "--config", tmp_path / "rules.yaml"))
    assert readings(site, "late", second) == [("level=1", 0), ("level=2", 1), ("level=3", 2)]


def test_a_gateway_keeps_the_requests_of_a_stopped_clock(make_cluster, tmp_path):
    site = make_cluster(nodes=1, shards=1).start()
    message = json.dumps({"ts": int(time.time()) // 60 * 60 - 7, "level": 1})
    with running(site, tmp_path) as (_, device):
        for _ in range(6):
            assert device.post("well", message).code == "2.04"
            time.sleep(0.7)
    assert len(readings(site, "well", 0)) == 1
    (tmp_path / "rules.yaml").write_text("coap: {rules: [{topic: well, time: arrival}]}\n")
    found = json.loads(must(site.run("mqtt", "replay", "--coap", tmp_path / "rules.yaml", "--json")))
    assert len(readings(site, "well", 0)) >= found["stored"] >= 2
