"""Stress tests of the locks that only a whole program uses. The sweep `sanitizers` runs them under ThreadSanitizer.

Several threads of the test keep each program busy while its configuration changes. A program with a race exits with
code 99, which fails the test when that program is stopped.
"""
import concurrent.futures
import contextlib
import itertools
import json
import signal
import subprocess
import threading
import urllib.request

from harness import TIMEOUT, mqtt, must, release_ports, reserve_ports, spawn, wait_until
from harness.managed import ManagedSite, strict_context
from harness.modbus import Devices
from harness.mosquitto import Mosquitto
from harness.opcua import Server
from harness.stored_uplink import clusters, site_with_center
from integration.operate.test_stored_settings import store
from integration.write.test_coap import Device

CHANGES = 3


@contextlib.contextmanager
def repeating(*actions):
    """Repeat each action on a thread of its own until the context ends, and then raise what any has raised."""
    done = threading.Event()

    def repeat(action):
        action()
        while not done.wait(0.01):
            action()

    with concurrent.futures.ThreadPoolExecutor(len(actions)) as pool:
        futures = [pool.submit(repeat, action) for action in actions]
        try:
            yield
        finally:
            done.set()
        for future in futures:
            future.result()


@contextlib.contextmanager
def free_port():
    port = reserve_ports(1)
    yield port
    release_ports(port)


def test_a_node_stores_messages_and_serves_its_status_while_its_settings_change(tmp_path):
    numbers, sent = itertools.count(), []

    def publish():
        number = next(numbers)
        with mqtt.Client(port, context=node.context, client_id=f"d{number}", user="ops", password=token) as device:
            assert device.publish("oven", json.dumps({"n": number})) == 0
        sent.append(number)

    def read(path):
        code, body = node.request(node.admin, path, headers={"Authorization": f"Bearer {token}"})
        assert code == 200, body

    def stored():
        lines = site.admin("export", "--table", "oven").splitlines()
        return sorted(int(line.split("n=")[1].split()[0]) for line in lines if not line.startswith("#"))

    with ManagedSite(tmp_path / "site", shards=1, workers=4) as site, free_port() as port, \
            Mosquitto(tmp_path / "broker") as broker:
        node = site.found()
        site.join()
        node.context, token = strict_context(site.ca.read_text()), site.new_token("ops")
        hall = {"name": "hall", "url": f"mqtt://127.0.0.1:{broker.port}", "topics": ["hall"]}
        store(node, "set", f"mqtt.port={port}", f"mqtt.brokers={json.dumps([hall])}")
        with repeating(publish, publish, lambda: read("/status"), lambda: read("/metrics")):
            for change in range(CHANGES):
                store(node, "set", f"mqtt.rules=[{{topic: oven, table: oven}}, {{topic: t{change}, ignore: true}}]")
                node.process.send_signal(signal.SIGHUP)
                wait_until(lambda least=len(sent) + 10: len(sent) >= least, node.tail)
        assert stored() == sorted(sent)


def test_a_gateway_collects_and_sends_while_it_reloads(tmp_path, tmp_path_factory):
    numbers, sent = itertools.count(), []

    def metrics():
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=TIMEOUT) as response:
            assert b"millrace_gateway_reload_failed 0\n" in response.read()

    def post():
        number = next(numbers)
        if device.post(f"posted/{number}", "1").code == "2.04":
            sent.append(f"posted,topic=posted/{number}")

    def reload():
        count = gateway.said().count("reloaded")
        gateway.process.send_signal(signal.SIGHUP)
        wait_until(lambda: gateway.said().count("reloaded") > count, gateway.said)

    def series(table, database="plant"):
        return [line.split()[0] for line in site.export("--table", table, database=database) if line[0] != "#"]

    with clusters(tmp_path_factory) as new_cluster, free_port() as port, Server(tmp_path / "plc", open=1) as server, \
            Devices(tmp_path / "devices", {1: {"holding": {0: 7}}}) as meters, Device(port) as device:
        site = site_with_center(new_cluster)
        site.admin("db", "create", "metrics")  # Its many tables would keep the uplink busy.
        site.config.write_text(json.dumps({
            "metrics": {"port": port}, "profiles": {"meter": {"fields": {"a": {"holding": 0}}}},
            "coap": {"host": "127.0.0.1", "port": port, "allow": "127.0.0.1", "database": "plant"},
            "modbus": [{"bus": meters.urls()[0], "database": "plant",
                        "devices": [{"name": "m", "profile": "meter", "every": "500ms"}]}],
            "opcua": [{"name": "plc", "table": "plc", "url": server.url, "security": "none",
                       "paths": ["Plant/Line/#"], "database": "plant"}],
            "scrape": [{"job": "own", "targets": [f"127.0.0.1:{port}"], "database": "metrics", "every": "1s"}]}))
        with site.own as gateway:
            site.connect()
            with repeating(metrics, post):
                wait_until(lambda: series("meter") and series("plc") and series("up", "metrics"), gateway.said,
                           pause_max=0.5)
                for _ in range(CHANGES):
                    reload()
                    wait_until(lambda least=len(sent) + 10: len(sent) >= least, gateway.said)
            # On a busy machine, the uplink's queries would yield to the writes of the sources.
            site.config.write_text("log_level: info")
            reload()
            assert set(sent) <= set(series("posted"))
            rows = site.export("--table", "posted")
            wait_until(lambda: site.center.rows_of(site.name, "--table", "posted") == rows, site.status,
                       pause_max=0.5)


def test_the_tools_count_what_their_threads_have_written(make_cluster, tmp_path):
    site = make_cluster(nodes=1, shards=2).start()
    lines = [f"pump,id={i % 7} v={i}i {i + 1}" for i in range(2000)]
    (tmp_path / "rows").write_text("\n".join(lines))
    replay = "--connections", 4, "--batch", 10, "--json", "-", "--workload", "replay", tmp_path / "rows"
    assert site.load(*replay).summary()["acknowledged_points"] == len(lines)
    assert sorted(must(site.run("export", "--table", "pump")).splitlines()) == sorted(lines)

    result = site.load("--series", 4, "--rate", 2000, "--queries", 200, "--duration", 1, "--verify", "--json", "-")
    queries = result.summary()["queries"]
    assert queries["errors"] == queries["overdue"]

    (tmp_path / "rows").write_text("\n".join(line.replace("i ", ".5 ") for line in lines))
    assert site.load(*replay).summary(1)["errors"]
    must(site.run("db", "create", "recent", "--retention", "1d"))
    slowly = ["sh", "-c", 'for _ in $(seq 20); do cat "$0"; echo; sleep 0.05; done', tmp_path / "rows"]
    with spawn(*slowly, stdout=subprocess.PIPE) as source:  # Refusals arrive while the command is reading.
        result = site.run("write", "--db", "recent", "-", stdin=source.stdout)
    assert result.returncode == 1 and "40000 rows were not stored" in result.stderr, result
