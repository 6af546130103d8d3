"""The load generator's independent MQTT devices: what they send, how they return, and what --verify finds."""
import json
import re
import shlex
import socket
import time

import pytest

from harness import ROOT, TIMEOUT, Load, mqtt, total, wait_success, wait_until
from harness.managed import ManagedSite, wait_serving

DEVICES = ("--protocol", "mqtt", "--workload", "devices", "--duration", "600", "--json", "-")


def start_site(make, nodes):
    site = make(nodes=nodes, shards=2, workers=1)
    for node in site.nodes:
        node.configure(site.nodes, settings=f"mqtt: {{port: {node.native + 4}}}\n")
    return site.start()


def wait_rows(site, load, count):
    wait_until(lambda: min(total(site, "rows")) >= count or load.poll() is not None, "no rows arrive")


def test_the_loads_of_the_manual_are_verified(make_cluster):
    site = start_site(make_cluster, 1)
    loads = re.findall(r"\| `(--workload .*)` \|", (ROOT / "docs/operate/load-testing.md").read_text())
    assert len(loads) == 6
    for flags in loads[0], loads[3], loads[5]:  # The others differ from these only in their numbers.
        before = site.wait_equal()
        load = site.load(*DEVICES, *shlex.split(flags), "--connections", 3, "--threads", 2, "--series", 4, "--verify")
        wait_rows(site, load, sum(shard["rows"] for shard in before) + 3)
        result = load.stop().summary()
        assert result["verify"]["read"] == result["verify"]["acknowledged"] >= 3, flags
    assert "no such node" in site.load(*DEVICES, "--on-node", 9).output(2)


def test_verification_finds_changed_rows_and_copies_at_a_later_nanosecond(make_cluster):
    site = start_site(make_cluster, 1)
    load = site.load(*DEVICES, "--connections", 1, "--fields", 256, "--rate", 100, "--verify")
    wait_rows(site, load, 3)
    copied, changed = (line.split() for line in wait_success(
        lambda: site.run("export", "--table", "load_devices")).splitlines()[:2])
    site.nodes[0].write("/write?db=default", f"{copied[0]} {copied[1]} {int(copied[2]) + 1234}\n"
                                             f"{changed[0]} humidity=555.5 {changed[2]}")
    result = load.stop().summary(1)
    assert (result["verify"]["lost"], result["verify"]["invented"]) == (1, 1) and result["verify"]["doubled"] >= 1


def test_devices_move_when_their_node_is_killed(make_cluster):
    site = start_site(make_cluster, 3)
    leader = site.wait_leader()
    load = site.load(*DEVICES, "--connections", 7, "--in-flight", 5, "--on-node", leader.number, "--verify")
    wait_rows(site, load, 100)
    leader.kill()
    wait_until(lambda: sum(node.metric("millrace_mqtt_rows_total") for node in site.nodes if node.is_up()) > 100,
               "no device returns")
    result = load.stop().summary()
    assert result["devices"]["disconnected"] == 7 and result["devices"]["attempts_per_device"] >= 1
    assert result["devices"]["offline"] == 0
    assert result["messages"]["sent"] == result["messages"]["acknowledged"] == result["verify"]["read"]


def test_each_device_logs_in_with_its_own_token_over_tls(tmp_path):
    def load(*tokens):
        (tmp_path / "logins").write_text("name,token\n" + "".join(f"meter,{token}\n" for token in tokens))
        return site.load(*DEVICES, "--workload", "idle", "--tls-ca", site.ca, "--token", reader, "--verify",
                         "--logins", tmp_path / "logins")

    with ManagedSite(tmp_path / "site", settings="access: {required: true}\n") as site:
        node = site.prepare()
        node.start("--set", f"mqtt.port={node.native + 4}")
        wait_serving(node)
        site.save_ca()
        reader, first, second = site.new_token("r", "reader"), *(site.new_token(name, "writer") for name in "ab")
        running = load(first, second)
        wait_until(lambda: node.run("export", "--table", "load_idle").stdout.count("temp=") >= 2
                   or running.poll() is not None, "the devices write nothing")
        assert running.stop().summary()["verify"]["read"] >= 2
        assert "the connection was rejected" in load(first, "mrt_unknown").output(1)
        assert "tokens for 1 of 2 devices" in load(first).output(2)


# ---- Against a mock server ------------------------------------------------------------------------------------------


@pytest.fixture
def listener():
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(TIMEOUT)
        yield server


def accept(listener, code=0):
    device = mqtt.Connection(listener.accept()[0])
    device.socket.settimeout(TIMEOUT)
    assert device.read().kind == mqtt.CONNECT
    device.send(mqtt.packet(mqtt.CONNACK, bytes([0, code])))
    return device


def parts_of(publish):
    """The topic, the packet identifier and the payload."""
    end = 2 + publish.body[1]
    return publish.body[2:end], publish.body[end:end + 2], json.loads(publish.body[end + 2:])


def test_a_device_resends_its_messages_unchanged_and_counts_its_attempts(listener):
    began_ms = time.time_ns() // 10**6
    with Load(*DEVICES, "--target", f"127.0.0.1:{listener.getsockname()[1]}", "--connections", 1, "--in-flight", 3,
              "--series", 2, "--fields", 2) as load:
        try:
            with accept(listener) as device:
                sent = [device.read() for _ in range(3)]
            accept(listener, code=3).close()
            with accept(listener) as device:
                again = [device.read() for _ in range(3)]
                load.stop()
                device.send(*(mqtt.packet(mqtt.PUBACK, parts_of(publish)[1]) for publish in again))
                while publish := device.read():
                    device.send(mqtt.packet(mqtt.PUBACK, parts_of(publish)[1]))
            result = load.summary()
        finally:
            load.kill()
    topics, _, payloads = zip(*map(parts_of, sent))
    assert topics == (b"load_devices/d0", b"load_devices/d1", b"load_devices/d0")
    assert list(payloads[0]) == ["temp", "humidity", "ts"]
    assert began_ms <= payloads[0]["ts"] < payloads[2]["ts"] <= time.time() * 1000
    assert {publish.flags for publish in sent} == {2} and again == [publish._replace(flags=10) for publish in sent]
    assert (result["devices"]["attempts_per_device"], result["messages"]["sent_again"]) == (2, 3)
