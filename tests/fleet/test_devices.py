"""Site s4, of one host, takes MQTT and CoAP messages, polls a Modbus device and sends alerts. Each test continues from
the previous one."""
import base64
import http.server
import json
import socket
import socketserver
import ssl
import struct
import threading
import urllib.request

import pytest

from fleet import Fleet, changes, warnings
from harness import TIMEOUT, mqtt, wait_until
from lab import NETWORK
from releases import NEXT

pytestmark = pytest.mark.long
HOST, CONTROLLER = "s4n1", f"{NETWORK}.4.1"
PASSWORD = "three-eels-under-the-wheel"
RULES = """groups:
  - name: presses
    rules:
      - {alert: %s, expr: vector(7), annotations: {summary: "at {{ $value }} bar"}}
"""


class Meter(socketserver.StreamRequestHandler):
    """Responds to each request for one register with 42."""

    def handle(self):
        while len(request := self.rfile.read(12)) == 12:
            self.wfile.write(request[:4] + struct.pack(">H2sBH", 5, request[6:8], 2, 42))


class Alertmanager(http.server.BaseHTTPRequestHandler):
    """Keeps the credentials and the content of each alert in its server, by the alert's name."""

    def do_POST(self):
        for alert in json.loads(self.rfile.read(int(self.headers["Content-Length"]))):
            self.server.alerts[alert["labels"]["alertname"]] = (self.headers["Authorization"], alert)
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


@pytest.fixture
def alerts(lab):
    with http.server.ThreadingHTTPServer((CONTROLLER, 9093), Alertmanager) as server:
        server.alerts = {}
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server.alerts
        server.shutdown()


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


def test_rule_files_follow_the_inventory_and_alerts_are_sent(fleet, alerts, tmp_path):
    def installed():
        return sorted(path.name for path in fleet.file(HOST, "/etc/millrace/rules").iterdir())

    kept, dropped = tmp_path / "hall[1].yml", tmp_path / "old.yml"  # A name is not a pattern.
    kept.write_text(RULES % "High")
    dropped.write_text(RULES % "Old")
    fleet.sites["s4"].update(
        millrace_rule_files=[str(kept), str(dropped)],
        millrace_rules={"database": "plant", "interval": "1s", "external_labels": {"site": "s4"}},
        millrace_alertmanager={"urls": [f"http://{CONTROLLER}:9093"], "user": "millrace", "password": PASSWORD})
    output = fleet.play("site", "--diff")
    assert not warnings(output) and PASSWORD not in output
    assert fleet.file(HOST, "/etc/millrace/alertmanager/password").stat().st_mode & 0o777 == 0o640
    wait_until(lambda: {"High", "Old"} <= set(alerts), "no alert arrives")
    login, alert = alerts["High"]
    assert login == "Basic " + base64.b64encode(f"millrace:{PASSWORD}".encode()).decode()
    assert (alert["labels"]["site"], alert["annotations"]["summary"]) == ("s4", "at 7 bar")
    assert changes(fleet.play("site", "--tags=node")) == 0

    starts = fleet.starts()
    kept.write_text(RULES % "Higher")
    fleet.sites["s4"]["millrace_rule_files"] = [str(kept)]
    fleet.play("site", "--tags=node")
    wait_until(lambda: "Higher" in alerts, "the rule files are not reloaded")
    assert installed() == [kept.name] and fleet.starts() == starts

    kept.write_text("groupps: []\n")
    assert "groupps" in fleet.play("site", "--tags=node", fails=True)
    assert "Higher" in fleet.file(HOST, f"/etc/millrace/rules/{kept.name}").read_text()

    # The operator may keep the files by other means, and leave only the Alertmanager to the role.
    fleet.sites["s4"].update(millrace_rule_files=[], millrace_settings={"rules": {"files": ["/etc/millrace/rules/*"]}})
    fleet.play("site", "--tags=node")
    assert installed() == [kept.name]


def test_a_changed_gateway_is_reloaded_and_serves_metrics(fleet):
    before = gateway(fleet, "MainPID")
    fleet.sites["s4"]["millrace_gateway_metrics_port"] = 7404
    fleet.play("site", "--tags=machine,gateway")
    with urllib.request.urlopen(f"http://{fleet.lab.addresses()[HOST]}:7404/metrics", timeout=TIMEOUT) as response:
        assert b"millrace_gateway_rows_dropped_total 0\n" in response.read()
    assert gateway(fleet, "MainPID") == before


def test_an_opcua_server_gets_a_lasting_identity_and_a_secret_password(fleet):
    server = {"name": "line-1", "url": f"opc.tcp://{CONTROLLER}:4840", "server_sha256": "ab" * 32, "paths": ["#"],
              "user": "historian", "password": PASSWORD}
    fleet.sites["s4"]["millrace_gateway"]["opcua"] = [server]
    output = fleet.play("site", "--diff", "--tags=clients,gateway")
    assert not warnings(output) and "PRIVATE KEY" not in output
    assert PASSWORD not in output + fleet.file(HOST, "/etc/millrace/gateway.yaml").read_text()
    assert fleet.file(HOST, "/etc/millrace/opcua-line-1.password").read_text() == PASSWORD + "\n"
    for name in "opcua.key", "opcua-line-1.password":
        assert fleet.file(HOST, f"/etc/millrace/{name}").stat().st_mode & 0o777 == 0o640
    wait_until(lambda: 'state="unreachable"' in fleet.command("s4", "export"), "the gateway reports no status")
    assert changes(fleet.play("site", "--tags=clients,gateway")) == 0

    kept = fleet.pki / "site_s4/opcua.der"
    certificate = kept.read_bytes()
    kept.unlink()
    server["password"] += "!"
    assert "reload" in fleet.play("site", "--tags=gateway", "--verbose")
    assert kept.read_bytes() == fleet.file(HOST, "/etc/millrace/opcua.der").read_bytes() == certificate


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
