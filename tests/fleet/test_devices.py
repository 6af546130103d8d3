"""Site s4, of one host, takes MQTT and CoAP messages and polls a Modbus device. Each test goes on from the last."""
import socket
import socketserver
import ssl
import struct
import threading

import pytest

from fleet import Fleet, changes, warnings
from harness import TIMEOUT, mqtt, wait_until
from lab import NETWORK
from releases import NEXT

pytestmark = pytest.mark.long
HOST, CONTROLLER = "s4n1", f"{NETWORK}.4.1"
PASSWORD = "three-eels-under-the-wheel"


class Meter(socketserver.StreamRequestHandler):
    """Responds to each request for one register with 42."""

    def handle(self):
        while len(request := self.rfile.read(12)) == 12:
            self.wfile.write(request[:4] + struct.pack(">H2sBH", 5, request[6:8], 2, 42))


@pytest.fixture(scope="module")
def fleet(lab):
    fleet = Fleet(lab, lab.up([4], 1))
    with socketserver.ThreadingTCPServer((CONTROLLER, 502), Meter) as meter:
        meter.daemon_threads = True
        threading.Thread(target=meter.serve_forever, daemon=True).start()
        yield fleet
        meter.shutdown()
    lab.crash(HOST)


def polls(fleet):
    return fleet.lab.ssh(HOST, "sudo millrace query --table meter --format csv || true").count(",42")


def gateway(fleet, name):
    return fleet.lab.ssh(HOST, f"systemctl show --value -p {name} millrace-gateway").strip()


def test_devices_publish_and_are_polled(fleet):
    fleet.sites["s4"].update(
        millrace_mqtt_port=8883, millrace_mqtt_database="plant",
        millrace_mqtt_rules=[{"topic": "hall/{machine}/{_field}", "table": "machines"}],
        millrace_mqtt_brokers=[{"name": "hall", "url": f"mqtt://{CONTROLLER}", "topics": ["#"], "user": "millrace",
                                "password": PASSWORD}],
        millrace_gateway={
            "coap": {"allow": [CONTROLLER]}, "profiles": {"meter": {"fields": {"volts": {"holding": 0}}}},
            "modbus": [{"bus": f"tcp://{CONTROLLER}:502", "devices": [{"name": "press", "profile": "meter"}]}]})
    output = fleet.play("site", "--diff")
    assert not warnings(output) and PASSWORD not in output and fleet.token("s4", "gateway") not in output
    assert fleet.lab.ssh(HOST, "sudo -u millrace cat /etc/millrace/mqtt/hall.password") == PASSWORD + "\n"
    assert "mqtt" in fleet.lab.ssh(HOST, "sudo millrace role list")

    address = fleet.lab.addresses()[HOST]
    context = ssl.create_default_context(cafile=fleet.pki / "trusted.crt")
    with mqtt.Connection(context.wrap_socket(socket.create_connection((address, 8883), TIMEOUT),
                                             server_hostname=address)) as device:
        device.send(mqtt.connect(password=fleet.token("s4")), mqtt.publish(5, "hall/press/bar", "4.25"))
        assert [device.read().kind for _ in range(2)] == [mqtt.CONNACK, mqtt.PUBACK]
    assert "machines,machine=press bar=4.25" in fleet.command("s4", "export", "--db", "plant")
    wait_until(lambda: polls(fleet), "the gateway stores nothing")
    with socket.socket(type=socket.SOCK_DGRAM) as sensor:
        sensor.sendto(b"\x50\x02\x00\x01\xb4tank\xff7.5", (address, 5683))  # POST /tank, not confirmable.
    wait_until(lambda: "value=7.5" in fleet.command("s4", "export"), "the CoAP message is not stored")
    assert changes(fleet.play("site")) == 0


def test_the_gateway_is_upgraded_with_its_site(fleet):
    before = gateway(fleet, "MainPID")
    fleet.sites["s4"]["millrace_version"] = NEXT
    fleet.play("upgrade")
    assert NEXT in fleet.lab.ssh(HOST, "dpkg-query --show millrace-gateway") and gateway(fleet, "MainPID") != before
    count = polls(fleet)
    wait_until(lambda: polls(fleet) > count, "the gateway stores nothing")


def test_an_invalid_configuration_changes_nothing_and_an_empty_one_stops_the_gateway(fleet):
    before = gateway(fleet, "MainPID")
    assert "modbuss" in fleet.play("site", "--tags=gateway", fails=True, millrace_gateway={"modbuss": []})
    assert gateway(fleet, "MainPID") == before
    assert changes(fleet.play("site", "--tags=gateway", millrace_gateway={})) == 1
    assert (gateway(fleet, "MainPID"), gateway(fleet, "UnitFileState")) == ("0", "disabled")
