#!/usr/bin/python3
"""Real MQTT clients, unchanged, publish to a site of three nodes on loopback.

    MILLRACE_BIN=build/release/bin tests/clients/devices.py [--npm]

Each client publishes 100 messages at every protocol level, with and without TLS, with QoS 1 and 2. The rows are read as
soon as it has exited. Prints a table; the exit code is 0 only if each message was stored once.
"""
import argparse
import itertools
import pathlib
import subprocess
import sys
import tempfile
from typing import Callable, NamedTuple

from harness import ROOT, TIMEOUT, Cluster, must, output_of
from harness.tls import Pki, settings
from run import HOST, NPM

COUNT = 100
LEVELS = {3: "3.1", 4: "3.1.1", 5: "5"}
MQTT_JS = "5.14.1"


class Case(NamedTuple):
    port: int
    level: int
    qos: int
    topic: str
    ca: pathlib.Path
    tls: bool


def mosquitto_pub(case: Case) -> None:
    subprocess.run(["mosquitto_pub", "-h", HOST, "-p", str(case.port), "-V", LEVELS[case.level].replace(".", ""),
                    "-q", str(case.qos), "-t", case.topic, "-l", *(["--cafile", str(case.ca)] if case.tls else [])],
                   input="".join(f'{{"n": {n}}}\n' for n in range(COUNT)), text=True, check=True, timeout=TIMEOUT)


def paho(case: Case) -> None:
    from paho.mqtt.client import Client  # type: ignore[import]  # It is installed after this file is loaded.

    client = Client("paho", protocol=case.level)
    if case.tls:
        client.tls_set(str(case.ca))
    client.connect(HOST, case.port)
    client.loop_start()
    for message in [client.publish(case.topic, f'{{"n": {n}}}', case.qos) for n in range(COUNT)]:
        message.wait_for_publish(TIMEOUT)
    client.disconnect()
    client.loop_stop()


def mqtt_js(module: str) -> Callable[[Case], None]:
    def publish(case: Case) -> None:
        output_of("env", "NODE_PATH=/usr/share/nodejs:/usr/lib/nodejs", "node", ROOT / "tests/clients/publish.js",
                  module, f"{'mqtts' if case.tls else 'mqtt'}://{HOST}:{case.port}", case.level, case.qos, case.topic,
                  COUNT, case.ca)

    return publish


def debian(package: str) -> str:
    return f"{package} {output_of('dpkg-query', '-W', '-f', '${Version}', package).split('-')[0]}"


def main() -> int:
    parser = argparse.ArgumentParser(description=str(__doc__).splitlines()[0])
    parser.add_argument("--npm", action="store_true", help="also the current MQTT.js; needs Node.js 20 and npm")
    with_npm = parser.parse_args().npm
    subprocess.run([ROOT / "tests/support/install_deps.sh", "devices"], check=True, stdout=sys.stderr)
    clients = {debian("mosquitto-clients"): mosquitto_pub, debian("python3-paho-mqtt"): paho,
               debian("node-mqtt"): mqtt_js("mqtt")}
    if with_npm:
        output_of("npm", "install", "--ignore-scripts", "--prefix", NPM, f"mqtt@{MQTT_JS}")
        clients[f"mqtt {MQTT_JS} (npm)"] = mqtt_js(f"{NPM}/node_modules/mqtt")
    failures, numbers = 0, itertools.count()
    with tempfile.TemporaryDirectory() as folder, Cluster(folder) as site:
        pki = Pki(site.dir / "pki")
        for node in site.nodes:
            pki.node(node.number)
            node.configure(site.nodes, settings=f"mqtt: {{port: {node.native + 4}}}\n{settings(pki, node, 'accept')}")
        site.start()
        for (name, publish), level, tls, qos in itertools.product(clients.items(), LEVELS, (False, True), (1, 2)):
            number = next(numbers)
            publish(Case(site.nodes[number % 3].native + 4, level, qos, f"t{number}/device", pki.path("ca.crt"), tls))
            rows = must(site.run("query", "--table", f"t{number}", "--format", "csv")).splitlines()[1:]
            good = sorted(float(row.split(",")[-1]) for row in rows) == list(range(COUNT))
            failures += not good
            print(f"{name:28} MQTT {LEVELS[level]:6} {'TLS' if tls else 'plain':6} QoS {qos}  "
                  f"{len(rows)} rows {'ok' if good else 'FAILED'}", flush=True)
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
