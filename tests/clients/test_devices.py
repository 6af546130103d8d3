"""Real MQTT clients, unchanged, publish to a site of three nodes on loopback.

Each client publishes 100 messages at every protocol level, with and without TLS, with QoS 1 and 2. The rows are read as
soon as it has exited.
"""
import itertools
import pathlib
import subprocess
from typing import NamedTuple

import pytest

from harness import ROOT, TIMEOUT, cannot_run, must, output_of
from harness.nodejs import require_nodejs
from harness.tls import Pki, settings
from .tools import HOST, node_modules, require

pytestmark = pytest.mark.sweep
COUNT = 100
LEVELS = {3: "3.1", 4: "3.1.1", 5: "5"}
NUMBERS = itertools.count()


class Case(NamedTuple):
    port: int
    level: int
    qos: int
    topic: str
    ca: pathlib.Path
    tls: bool


def mosquitto_pub(case: Case) -> None:
    require("devices", "mosquitto_pub")
    subprocess.run(["mosquitto_pub", "-h", HOST, "-p", str(case.port), "-V", LEVELS[case.level].replace(".", ""),
                    "-q", str(case.qos), "-t", case.topic, "-l", *(["--cafile", str(case.ca)] if case.tls else [])],
                   input="".join(f'{{"n": {n}}}\n' for n in range(COUNT)), text=True, check=True, timeout=TIMEOUT)


def paho(case: Case) -> None:
    require("devices", modules=("paho",))
    from paho.mqtt.client import Client

    client = Client("paho", protocol=case.level)
    if case.tls:
        client.tls_set(str(case.ca))
    client.connect(HOST, case.port)
    client.loop_start()
    for message in [client.publish(case.topic, f'{{"n": {n}}}', case.qos) for n in range(COUNT)]:
        message.wait_for_publish(TIMEOUT)
    client.disconnect()
    client.loop_stop()


def mqtt_js(case: Case, module: pathlib.Path) -> None:
    output_of("env", "NODE_PATH=/usr/share/nodejs:/usr/lib/nodejs", "node", ROOT / "tests/clients/publish.js",
              module, f"{'mqtts' if case.tls else 'mqtt'}://{HOST}:{case.port}", case.level, case.qos, case.topic,
              COUNT, case.ca)


def debian_mqtt_js(case: Case) -> None:
    require_nodejs()
    if not (module := pathlib.Path("/usr/share/nodejs/mqtt")).exists():
        cannot_run("node-mqtt is missing: run tests/support/install_deps.sh devices")
    mqtt_js(case, module)


def npm_mqtt_js(case: Case) -> None:
    mqtt_js(case, node_modules("mqtt", "mqtt@5.18.1") / "mqtt")


@pytest.fixture(scope="module")
def pki(tmp_path_factory):
    return Pki(tmp_path_factory.mktemp("devices") / "pki")


@pytest.fixture(scope="module")
def site(make_shared_cluster, pki):
    site = make_shared_cluster()
    for node in site.nodes:
        pki.node(node.number)
        node.configure(site.nodes, settings=f"mqtt: {{port: {node.native + 4}}}\n{settings(pki, node, 'accept')}")
    return site.start()


@pytest.mark.parametrize("qos", [1, 2])
@pytest.mark.parametrize("tls", [False, True], ids=["plain", "tls"])
@pytest.mark.parametrize("level", LEVELS, ids=LEVELS.get)
@pytest.mark.parametrize("publish", [mosquitto_pub, paho, debian_mqtt_js, npm_mqtt_js])
def test_each_message_is_stored_once(site, pki, publish, level, tls, qos):
    number = next(NUMBERS)
    publish(Case(site.nodes[number % 3].native + 4, level, qos, f"t{number}/device", pki.path("ca.crt"), tls))
    rows = must(site.run("query", "--table", f"t{number}", "--format", "csv")).splitlines()[1:]
    assert sorted(float(row.split(",")[-1]) for row in rows) == list(range(COUNT))
