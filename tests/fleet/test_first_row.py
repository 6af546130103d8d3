"""Site s29 needs no tokens, and its devices already try to write while it is being set up."""
import contextlib
import json
import socket
import threading
import urllib.request

import pytest

from fleet import Fleet, changes, warnings
from harness import mqtt, wait_until

pytestmark = pytest.mark.long
HOST = "s29n1"
PLANT = {"name": "plant", "retention": "30d", "policies": [{"name": "means", "retention": "forever"}],
         "continuous_queries": [{"name": "means", "every": "1s", "query":
                                 "SELECT mean(*) INTO means.:MEASUREMENT FROM /.*/ GROUP BY time(1h), *"}]}


@pytest.fixture(scope="module")
def fleet(lab):
    yield Fleet(lab, lab.up([29], 1))
    lab.crash(HOST)


@contextlib.contextmanager
def eager_devices(address):
    def write():
        while not stop.wait(0.1):
            with contextlib.suppress(OSError), socket.create_connection((address, 1883), 1) as device:
                device.sendall(mqtt.connect() + mqtt.publish(5, "press/bar", "4.25"))
                device.recv(64)
            with contextlib.suppress(OSError):
                urllib.request.urlopen(f"http://{address}:7401/write?db=plant", b"valve open=1", timeout=1).close()

    stop, thread = threading.Event(), threading.Thread(target=write)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


def retentions(fleet):
    rows = json.loads(fleet.lab.ssh(HOST, "sudo millrace db list --json"))
    return {row["name"]: row["retention_ns"] // (86400 * 10**9) for row in rows}


def test_the_first_row_has_its_retention_and_only_a_forced_run_shortens_it(fleet):
    site = fleet.sites["s29"]
    site.update(millrace_tls_mode="none", millrace_mqtt_port=1883, millrace_mqtt_database="plant",
                millrace_mqtt_rules=[{"topic": "press/{_field}", "table": "press"}], millrace_databases=[PLANT])
    assert "Create plant with retention 30d." in fleet.play("site", "--check", "--diff")
    with eager_devices(fleet.lab.addresses()[HOST]):
        assert not warnings(fleet.play("site"))
        wait_until(lambda: all(table in fleet.command("s29", "query", "--db", "plant", "SELECT * FROM means./.*/")
                               for table in ("press", "valve")), "a device's rows have no means")
    fleet.command("s29", "write", "-", "--db", "other", data="t v=1\n")
    assert (retentions(fleet)["plant"], retentions(fleet)["plant/means"]) == (30, 0)
    assert changes(fleet.play("site")) == 0

    site["millrace_databases"] = [{**PLANT, "retention": "7d"}, {"name": "new", "retention": "1d"}]
    for options in ["--check"], []:
        assert "from 30d to 7d" in fleet.play("site", "--tags=databases", *options, fails=True)
    assert (retentions(fleet)["plant"], retentions(fleet)["new"]) == (30, 1)
    assert changes(fleet.play("site", "--tags=databases", millrace_databases_force=True)) == 1
    assert retentions(fleet)["plant"] == 7
