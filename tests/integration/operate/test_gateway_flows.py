"""Each source of a gateway proves its progress to the site's list of problems, and owns its losses."""
import json
import signal
import socket

import pytest

from harness import must, release_ports, releases, reserve_ports, wait_until
from harness.modbus import Devices, Gateway
from harness.problems import listed, wait_problem

PROFILES = {"meter": {"fields": {"a": {"holding": 0}}}}


@pytest.fixture
def closed():
    """A port on which nothing listens. The next one is free too."""
    port = reserve_ports(2)
    yield port
    release_ports(port)


def bus(url, *units, **keys):
    return {"bus": url, "timeout": "2s", **keys,
            "devices": [dict(name=name, unit=unit, profile="meter", every="500ms") for name, unit in units]}


def reload(gateway, config):
    gateway.path.write_text(json.dumps(config))
    gateway.process.send_signal(signal.SIGHUP)


def flows(node):
    return {(each["kind"], each["subject"].split()[0], each["part"]) for each in listed(node)[1] or []
            if each["kind"].startswith("flow_") and each["subject"] != "kept messages"}


def post(port, path, body):
    """Send a confirmable CoAP request, and return the code of the response."""
    with socket.socket(type=socket.SOCK_DGRAM) as device:
        device.settimeout(60)
        device.sendto(b"\x40\x02\x00\x01" + bytes([0xb0 | len(path)]) + path + b"\xff" + body, ("127.0.0.1", port))
        while (code := device.recv(2000)[1]) == 0:
            continue
        return f"{code >> 5}.{code & 31:02}"


@pytest.mark.simulated
def test_each_source_fails_alone_and_recovers(make_cluster, tmp_path, closed):
    site = make_cluster(nodes=1, shards=1, workers=1).start()
    node, target = site.nodes[0], f"127.0.0.1:{closed}"
    with Devices(tmp_path / "devices", {1: {"holding": {0: 7}}, 2: {"holding": {5: 7}}}) as devices:
        url = devices.urls()[0]
        healthy = {"site": {"nodes": site.natives()}, "profiles": PROFILES, "modbus": [bus(url, ("good", 1))],
                   "coap": {"host": "127.0.0.1", "port": closed + 1, "allow": "127.0.0.1"}}
        faulty = healthy | {"scrape": [{"job": "j", "targets": [target], "every": "1s"}], "modbus": [
            bus(url, ("good", 1), ("bad", 2)), bus(f"tcp://{target}", ("far", 1)), bus("rtu:/dev/none", ("wired", 1))]}
        with Gateway(tmp_path / "first.yaml", faulty) as first:
            wait_until(lambda: post(closed + 1, b"t", b'{"a": 1}') == "2.04", first.said)
            first.path.write_text("log_level: loud")
            first.process.send_signal(signal.SIGHUP)
            wanted = {("flow_stopped", "bus", "bad"), ("flow_stopped", "bus", ""), ("flow_stopped", "scrape", target),
                      ("flow_stopped", "gateway", "reload"), ("flow_warning", "coap", ""),
                      ("flow_stopped", "coap", "the sender at 127.0.0.1")}
            wait_until(lambda: post(closed + 1, b"t", b'{"a": ') == "4.00" and flows(node) == wanted,
                       lambda: listed(node), pause_max=1)
            wait_problem(node, "flow_stopped", f"bus tcp://{target}")
            wait_problem(node, "flow_stopped", "bus rtu:/dev/none")
            assert listed(node)[0] == 1

            reload(first, healthy)
            first.wait_said("reloaded")  # During a reload, a request is told to retry.
            assert post(closed + 1, b"t", b'{"a": 1}') == "2.04"
            wait_until(lambda: not flows(node), lambda: listed(node), pause_max=1)


@pytest.mark.simulated
def test_rejected_and_dropped_rows_are_losses_of_their_own_source(make_cluster, tmp_path, closed):
    site = make_cluster(nodes=1, shards=1, workers=1).start()
    node = site.nodes[0]
    must(site.run("db", "create", "plant", "--series-max", "4"))
    with Devices(tmp_path / "devices", {1: {"holding": {0: 7}}}) as devices:
        config = {"site": {"nodes": site.natives(), "drain": "0s"}, "profiles": PROFILES, "metrics": {"port": closed},
                  "modbus": [bus(devices.urls()[0], ("good", 1), database="plant")]}
        with pytest.raises(AssertionError, match=r"stopped, and lost \d+ rows"), \
                Gateway(tmp_path / "gateway.yaml", config) as gateway:
            wait_until(lambda: "good" in site.run("export", "--db", "plant", "--table", "meter").stdout, gateway.said)
            job = {"job": "j", "database": "plant", "every": "1s", "targets": [f"127.0.0.1:{closed}"]}
            reload(gateway, config | {"scrape": [job]})
            assert wait_problem(node, "flow_loss", "a row was rejected")["subject"] == "scrape j"
            assert ("flow_loss", "bus", "") not in flows(node)
            reload(gateway, config)
            must(site.run("db", "drop", "plant", "--yes"))
            gateway.wait_said("cannot store rows now")
    assert wait_problem(node, "flow_loss", "a row was dropped at a stop")["count"] > 0
    wait_until(lambda: {("flow_loss", "bus", ""), ("flow_loss", "scrape", "")} <= flows(node), lambda: listed(node))


@pytest.mark.simulated
@pytest.mark.parametrize("older", ["site", "gateway"])
def test_problems_cross_between_releases(make_cluster, tmp_path, closed, older):
    old = {"programs": releases.programs(releases.PREVIOUS)}
    site = make_cluster(nodes=1, shards=1, workers=1, **(old if older == "site" else {})).start()
    config = {"site": {"nodes": site.natives()},
              "scrape": [{"job": "j", "targets": [f"127.0.0.1:{closed}"], "every": "1s"}]}
    with Gateway(tmp_path / "gateway.yaml", config, **(old if older == "gateway" else {})) as gateway:
        problem, = wait_until(lambda: site.nodes[0].status()["task_problems"], gateway.said)
        assert (problem["kind"], problem["name"]) == ("scrape", "j") and f"127.0.0.1:{closed}: " in problem["error"]
        assert site.run("status").returncode == 1


@pytest.mark.simulated
def test_healthy_gateways_have_no_problem_through_a_reload_a_failover_and_an_election(make_cluster, tmp_path, closed):
    site = make_cluster(shards=1, workers=1).start()
    leader = next(node for node in site.nodes if node.number == node.status()["meta_leader"])
    observer = next(node for node in site.nodes if node is not leader)

    def polls_on(count=6):
        def rows():
            assert not flows(observer), listed(observer)
            return len(observer.run("export", "--table", "meter").stdout.splitlines())

        least = rows() + count
        wait_until(lambda: rows() >= least, "no gateway polls", pause_max=1)

    with Devices(tmp_path / "devices", {1: {"holding": {0: 7}}}) as devices:
        config = {"site": {"nodes": site.natives()}, "profiles": PROFILES,
                  "modbus": [bus(devices.urls()[0], ("good", 1))]}
        with Gateway(tmp_path / "first.yaml", config) as first:
            polls_on()
            with Gateway(tmp_path / "second.yaml", config) as second:
                second.wait_said("is on standby")
                reload(first, config)
                polls_on()
                first.process.kill()
                polls_on()
                leader.kill()
                polls_on(24)  # A new leader misses gateways after 10 s.


@pytest.mark.long
def test_a_serial_port_is_missed_only_if_no_gateway_has_it(make_cluster, tmp_path):
    site = make_cluster(nodes=1, shards=1, workers=1).start()
    with Devices(tmp_path / "devices", {1: {"holding": {0: 7}}}, serial=True) as devices:
        config = {"site": {"nodes": site.natives()}, "profiles": PROFILES,
                  "modbus": [bus(devices.urls()[0], ("good", 1), parity="none")]}
        with Gateway(tmp_path / "first.yaml", config) as first:
            first.wait_said("state=ok")  # The port is locked now.
            config["modbus"].append(bus("rtu:/dev/none", ("wired", 1)))
            with Gateway(tmp_path / "second.yaml", config) as second:
                second.wait_said("device=good state=unreachable")
                wait_problem(site.nodes[0], "flow_stopped", "bus rtu:/dev/none")
                assert [each["subject"] for each in listed(site.nodes[0])[1] if each["kind"] == "flow_stopped"] == [
                    "bus rtu:/dev/none"]
