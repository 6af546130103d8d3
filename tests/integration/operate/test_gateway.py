"""A gateway through outages, reloads and stops, with its metrics and the permissions of its leases."""
import contextlib
import json
import re
import signal
import socket
import struct
import time
import urllib.error
import urllib.request

import pytest

from harness import ROOT, TIMEOUT, must, release_ports, reserve_ports, wait_until
from harness.frames import AUTH, ERROR, LEASE, LEASE_OK, exchange, frame, hello
from harness.modbus import Devices, Gateway

PROFILES = {"meter": {"fields": {"a": {"holding": 0}}}}
EVERY_NS = 100_000_000
RENEW, SCOPED = 2, 0x80
NOT_HELD, GRANTED, DENIED = 0, 1, 3


class Watched(Gateway):
    """A gateway with metrics."""

    def __init__(self, path, site, **sections):
        self.port = reserve_ports(1)
        self.config = {"site": {"nodes": site.natives()}, "profiles": PROFILES, "metrics": {"port": self.port},
                       **sections}
        super().__init__(path, self.config)

    def __exit__(self, *failure):
        release_ports(self.port)
        super().__exit__(*failure)

    def get(self, path="/metrics"):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.port}{path}", timeout=TIMEOUT) as response:
            return response.read().decode()

    def metric(self, name):
        return sum(map(int, re.findall(rf"^millrace_gateway_{name}(?:{{.*}})? (\d+)$", self.get(), re.M)))

    def wait_more(self, name, count):
        least = self.metric(name) + count
        wait_until(lambda: self.metric(name) >= least, self.get)

    def reload(self, **sections):
        """The line with which the log reports the result."""
        def results():
            return re.findall(r"reloaded .*|could not reload.*", self.said())

        before = len(results())
        self.path.write_text(json.dumps(self.config | sections))
        self.process.send_signal(signal.SIGHUP)
        return wait_until(lambda: results()[before:], self.said)[0]


@pytest.fixture(scope="module")
def devices(tmp_path_factory):
    with Devices(tmp_path_factory.mktemp("devices") / "log", {1: {"holding": {0: 7}}}, buses=2) as devices:
        yield devices


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    return make_shared_cluster(nodes=1, shards=1, workers=1).start()


def bus(devices, *names, at=0, **keys):
    return {"bus": devices.urls()[at], "devices": [dict(name=name, profile="meter", every="100ms") for name in names],
            **keys}


def slots(site, device, database="default"):
    result = site.run("export", "--db", database, "--table", "meter")
    return sorted(int(line.split()[-1]) // EVERY_NS for line in result.stdout.splitlines()
                  if f"device={device} " in line)


def test_polling_and_waiting_rows_outlast_an_outage_and_reloads(make_cluster, devices, tmp_path):
    site = make_cluster(nodes=1, shards=1, workers=1).start()
    uplink = {"name": "copy", "database": "default", "to": f"http://127.0.0.1:{site.nodes[0].http}/write?db=copy",
              "every": "200ms"}
    with Watched(tmp_path / "g.yaml", site, modbus=[bus(devices, "old")], uplinks=[uplink]) as gateway:
        gateway.wait_more("rows_stored_total", 2)
        site.nodes[0].kill()
        gateway.wait_said("keeps polling without a lease")
        assert "unknown key" in gateway.reload(modbuss=[]) and gateway.metric("reload_failed") == 1
        assert "reloaded" in gateway.reload(modbus=[bus(devices, "old", "new")])
        assert gateway.metric("reload_failed") == 0
        gateway.wait_more("rows_waiting", 6)
        returned = time.time_ns() // EVERY_NS
        site.start()
        wait_until(lambda: site.nodes[0].metric("millrace_leases"), "the lease is not acquired again")
        wait_until(lambda: gateway.metric("rows_waiting") == 0, gateway.said)
        assert gateway.metric("rows_dropped_total") == 0
        old = slots(site, "old")
        wait_until(lambda: set(old) <= set(slots(site, "old", "copy")), gateway.said)
        missed = gateway.metric("slots_(?:missed|backed_off)_total") + gateway.metric("polls_failed_total")
    assert "polling stopped" not in gateway.said()
    # Load can make it miss slots, but not without counting them.
    assert old[0] < slots(site, "new")[0] < returned < old[-1]
    assert old[-1] - old[0] + 1 - len(old) <= missed


def test_a_reload_of_an_empty_file_keeps_polling(site, devices, tmp_path):
    with Watched(tmp_path / "gateway.yaml", site, modbus=[bus(devices, "emptied")]) as gateway:
        gateway.path.write_text("")
        gateway.process.send_signal(signal.SIGHUP)
        gateway.wait_said("gateway.yaml is empty")
        assert gateway.metric("reload_failed") == 1
        gateway.wait_more("rows_stored_total", 2)


def test_a_stop_that_drops_rows_fails(site, devices, tmp_path):
    gateway = Watched(tmp_path / "g.yaml", site, modbus=[bus(devices, "d", database="dropped")])
    gateway.config["site"]["drain"] = "0s"
    must(site.run("db", "create", "dropped"))
    with pytest.raises(AssertionError, match=r"stopped, and lost \d+ rows"), gateway:
        gateway.reload()
        gateway.wait_more("rows_stored_total", 1)
        must(site.run("db", "drop", "dropped", "--yes"))
        gateway.wait_said("cannot store rows now")
    assert gateway.process.returncode == 1


def test_a_standby_says_so_and_counts_the_gap_of_its_takeover(site, devices, tmp_path):
    with Watched(tmp_path / "a.yaml", site, modbus=[bus(devices, "a")]) as first:
        first.wait_more("rows_stored_total", 1)
        with Watched(tmp_path / "b.yaml", site, modbus=[bus(devices, "b")]) as second:
            second.wait_said("is on standby")
            assert (first.metric("bus_polling"), second.metric("bus_polling")) == (1, 0)
            first.process.kill()
            second.wait_more("rows_stored_total", 2)
            assert second.metric("slots_missed_total") > 0 and "while no gateway polled it" in second.said()


def test_one_address_is_another_bus_for_each_database_and_machine(site, devices, tmp_path):
    here = bus(devices, "here", at=1, database="one", machine=socket.gethostname())
    with Watched(tmp_path / "a.yaml", site, modbus=[here, bus(devices, "far", at=1, machine="far")]) as first, \
            Watched(tmp_path / "b.yaml", site, modbus=[bus(devices, "two", at=1, database="two")]) as second:
        wait_until(lambda: slots(site, "here", "one") and slots(site, "two", "two"), first.said)
        assert "standby" not in first.said() + second.said() and not slots(site, "far")


def test_a_port_in_use_keeps_the_old_configuration_and_the_manual_lists_all_metrics(site, devices, tmp_path):
    port = reserve_ports(2)
    sections = dict(modbus=[bus(devices, "d", database='quo"ted')], coap={"allow": "127.0.0.1", "port": port},
                    opcua=[{"name": "plc", "url": f"opc.tcp://127.0.0.1:{port}", "security": "none", "paths": ["#"]}],
                    scrape=[{"job": "j", "targets": [f"127.0.0.1:{port}"]}],
                    uplinks=[{"name": "hq", "database": "none", "to": f"http://127.0.0.1:{port}/write"}])
    with Watched(tmp_path / "g.yaml", site, **sections) as gateway, contextlib.ExitStack() as stack:
        stack.callback(release_ports, port)
        stack.enter_context(socket.socket(type=socket.SOCK_DGRAM)).bind(("127.0.0.1", port + 1))
        assert "cannot bind" in gateway.reload(coap={"allow": "127.0.0.1", "port": port + 1}, modbus=[])
        assert "reloaded" in gateway.reload()
        for _ in range(20):  # Idle connections do not keep a scrape out.
            stack.enter_context(socket.create_connection(("127.0.0.1", gateway.port)))
        wait_until(lambda: gateway.metric("uplink_sending") and gateway.metric("polls_total"), gateway.get)
        with pytest.raises(urllib.error.HTTPError, match="404"):
            gateway.get("/metricsx")
        text = gateway.get()
    assert 'database="quo\\"ted"}' in text
    names = set(re.findall(r"# TYPE (\w+)", text))
    page = (ROOT / "docs/operate/gateway.md").read_text()
    assert names == set(re.findall(r"`(millrace_gateway_\w+)`", page))
    alerts = (ROOT / "ansible/roles/observe/files/alerts.yml").read_text()
    assert names > set(re.findall(r"millrace_gateway_\w+", alerts)) > set()


def renew(node, token, *leases):
    """The verdicts for leases, each a name and perhaps a database. None: the request is rejected."""
    def string(text):
        return bytes([len(text)]) + text.encode()

    payload = struct.pack("<QQH", 7, time.time_ns(), len(leases)) + b"".join(
        bytes([RENEW | SCOPED * bool(database)]) + string(name) + b"".join(b"\0" + string(it) for it in database)
        for name, *database in leases)
    with socket.create_connection(("127.0.0.1", node.native), TIMEOUT) as connection:
        exchange(connection, hello())
        assert exchange(connection, frame(AUTH, 1, token.encode()))[0] != ERROR
        kind, response = exchange(connection, frame(LEASE, 2, payload))
    return list(response[10:]) if kind == LEASE_OK else None


def test_a_lease_needs_the_permissions_of_its_work(make_cluster, tmp_path):
    site = make_cluster(nodes=1, shards=1, workers=1).start()
    node, tokens = site.nodes[0], {}
    for name, roles, database in ("right", "reader,writer", "d"), ("blind", "writer", "d"), ("other", "writer", "e"):
        must(site.run("role", "set", name, roles, "--db", database))
        tokens[name] = must(site.run("token", "add", name)).strip()
    node.stop()
    node.start("--set", "access.required=true")
    node.wait_ready()
    leases = ["tcp://a:502", "d"], ["uplink hq of d", "d"], ["uplink hq of d"], ["uplink hq of d", "e"]
    for name, verdicts in (("right", [GRANTED, GRANTED, GRANTED, DENIED]),
                           ("blind", [GRANTED, DENIED, NOT_HELD, DENIED]),
                           ("other", [DENIED, DENIED, NOT_HELD, DENIED])):
        assert wait_until(lambda name=name: renew(node, tokens[name], *leases), name) == verdicts
    (tmp_path / "token").write_text(tokens["other"])
    config = {"site": {"nodes": site.natives(), "token_file": "token"},
              "uplinks": [{"name": "hq", "database": "d", "to": site.natives()}]}
    with Gateway(tmp_path / "g.yaml", config) as gateway:
        gateway.wait_said("uplink=hq gets no lease: permission denied for the database d")
    assert "has the lease" not in gateway.said()
