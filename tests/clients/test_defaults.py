"""Other programs with their own defaults, where other tests shorten a time or lift a limit.

Only addresses, paths and credentials are set.
"""
import grp
import json
import os
import pwd
import subprocess
import time
import urllib.parse

import pytest

from harness import ROOT, TIMEOUT, mqtt, must, prometheus_wire as wire, wait_until
from harness.clocks import Clocks
from harness.modbus import Gateway
from harness.mosquitto import Mosquitto, section, wait_subscriber
from harness.nodejs import require_nodejs
from harness.rules import Receiver, active, api, evaluator
from harness.webhooks import put
from .prometheus import BASE, prometheus
from .tools import HOST, daemon, require

pytestmark = [pytest.mark.stock, pytest.mark.default_election_timeout]
OBSERVE = ROOT / "ansible/roles/observe/files"
MINUTE = 60


@pytest.fixture
def node(make_cluster):
    return make_cluster(nodes=1, shards=1).start().nodes[0]


def rows(node, table, database="default"):
    done = node.run("query", "--db", database, "--table", table, "--format", "json")
    return json.loads(done.stdout) if done.returncode == 0 else []


def wait_slowly(condition, complaint, minutes):
    return wait_until(condition, complaint, minutes * MINUTE + TIMEOUT, pause_max=5)


def test_alertmanager_tells_of_spikes_after_an_outage_and_a_failover_at_a_site_with_a_slow_clock(
        make_cluster, tmp_path, port):
    def spike(node, tags):
        now_ns = time.time_ns() - 600 * 10**9
        node.write("/write", f"freezer,{tags} temp=-4 {now_ns - 1}\nfreezer,{tags} temp=-20 {now_ns}")
        wait_until(lambda: active(node, "Warm"), node.tail, pause_max=1)
        wait_until(lambda: not active(node, "Warm"), node.tail, pause_max=1)

    def told(status):
        return {alert["annotations"]["summary"] for *_, body in list(person.requests) for alert in body["alerts"]
                if alert["status"] == status}

    require("prometheus", "prometheus-alertmanager")
    site = make_cluster(shards=1, workers=1, settings=f"alertmanager: {{urls: 'http://{HOST}:{port}'}}\n")
    clocks = Clocks(site)
    for node in site.nodes:
        clocks.set(node, ahead_s=-600)
        clocks.start(node)
    site.wait_ready()
    site.nodes[0].write("/write", "freezer,id=cold temp=-20")
    put(site.nodes[0], "rules/plant.yml", {"groups": [{"name": "plant", "interval": "10s", "rules": [
        {"alert": "Warm", "alarm": {"table": "freezer", "field": "temp", "above": -15}}]}]})
    spike(site.nodes[0], "цех=1")
    evaluator(site.nodes).kill()
    leader = evaluator(site.nodes)
    first, second = (f"temp of freezer ({tags}) is -4, above -15." for tags in ("цех=1", "зал=1"))
    with Receiver() as person:
        (tmp_path / "route.yml").write_text(
            f"route: {{receiver: a}}\nreceivers: [{{name: a, webhook_configs: [{{url: '{person.url}'}}]}}]\n")
        with daemon("prometheus-alertmanager", f"--config.file={tmp_path}/route.yml",
                    f"--storage.path={tmp_path}/state", f"--web.listen-address={HOST}:{port}",
                    f"--cluster.listen-address={HOST}:{port + 1}"):
            wait_slowly(lambda: told("firing") == {first}, lambda: person.requests, 1)
            assert "s behind this Alertmanager's" in json.dumps(leader.status()["problems"])
            spike(leader, "зал=1")
            wait_slowly(lambda: told("firing") == {first, second}, lambda: person.requests, 5)
            wait_slowly(lambda: told("resolved") == {first, second}, lambda: person.requests, 5)


def instant(port, expression, base="", **parameters):
    response = wire.send(port, f"{base}/api/v1/query?" + urllib.parse.urlencode({"query": expression, **parameters}))
    return json.loads(response.body)["data"]["result"] if response.status == 200 else []


def test_prometheus_scrapes_writes_reads_and_federates_through_a_failover(make_cluster, port):
    def job(name, ports, **more):
        return {"job_name": name, **more, "static_configs": [
            {"targets": [f"{HOST}:{each}"], "labels": {"site": "a", "node": str(each)}} for each in ports]}

    site = make_cluster().start()
    victim, target, _ = site.nodes
    url, writer, reader = f"http://{HOST}:{target.http}{BASE}/api/v1", port, port + 1
    with prometheus(site.dir / "writer", writer, scrape_configs=[job("millrace", [n.http for n in site.nodes])],
                    rule_files=[str(OBSERVE / "alerts.yml")], remote_write=[{"url": url + "/write"}]), \
            prometheus(site.dir / "reader", reader, remote_read=[{"url": url + "/read"}], scrape_configs=[job(
                "site", [target.http], metrics_path=BASE + "/federate", params={"match[]": ["millrace_ready"]})]):
        wait_slowly(lambda: len(instant(writer, "count_over_time(up[1h]) >= 4")) == 3, "scrapes are missing", 4)
        assert not instant(writer, "min_over_time(up[1h]) == 0") and not instant(writer, 'ALERTS{alertstate="firing"}')
        for panel in json.loads((OBSERVE / "dashboard.json").read_text())["panels"]:
            for each in panel.get("targets", []):
                assert instant(writer, each["expr"].replace("$__rate_interval", "4m").replace("$site", "a")), each
        assert len(instant(reader, 'millrace_ready{job="site"}')) == 3

        victim.kill()
        wait_slowly(lambda: instant(writer, 'ALERTS{alertname="MillraceNodeDown", alertstate="firing"}'), "no alert", 6)
        end = time.time() - 10
        everything = '{__name__=~"up|millrace_raft_.+"}[1h]'
        wait_until(lambda: instant(target.http, everything, BASE, time=end) == instant(writer, everything, time=end),
                   "the site differs from Prometheus's own storage", pause_max=5)
        assert instant(reader, 'up{job="millrace"}', time=end - 120) == instant(writer, "up", time=end - 120) != []


def test_a_gateway_takes_all_collectors_of_the_node_exporter(node, port):
    def names(database):
        return {each["metric"]["__name__"] for each in api(node, "query", db=database, query='{job="node"}')["result"]}

    require("prometheus", "prometheus-node-exporter")
    target, folder, url = f"{HOST}:{port}", node.cluster.dir, f"http://{HOST}:{node.http}{BASE}/api/v1/write"
    for database in "ours", "metrics":
        must(node.run("db", "create", database))
    with daemon("prometheus-node-exporter", f"--web.listen-address={target}"), \
            prometheus(folder / "prometheus", port + 1, remote_write=[{"url": url}],
                       scrape_configs=[{"job_name": "node", "static_configs": [{"targets": [target]}]}]), \
            Gateway(folder / "gateway.yaml", {"site": {"nodes": node.cluster.natives()},
                                              "scrape": [{"job": "node", "targets": [target], "database": "ours"}]}):
        wait_slowly(lambda: len(names("ours")) > 100 and names("ours") == names("metrics"),
                    lambda: names("ours") ^ names("metrics"), 2)
    assert node.metric("millrace_ingest_rejected_rows_total") == 0


def test_mosquitto_loses_nothing_of_a_stream_a_burst_or_a_short_failover(make_cluster, tmp_path):
    def publish(numbers):
        assert not any(device.publish_all(("load", f"load value={n} {began_ns + n}") for n in numbers))

    def expect(count):
        wait_until(lambda: len(rows(wait_subscriber(site, "hall"), "load")) == count,
                   lambda: (len(rows(wait_subscriber(site, "hall"), "load")), broker.log()[-500:]), pause_max=2)

    began_ns = time.time_ns()
    with Mosquitto(tmp_path / "broker", is_stock=True) as broker, mqtt.Client(broker.port) as device:
        site = make_cluster(settings=section(
            {"name": "hall", "url": f"mqtt://{HOST}:{broker.port}", "topics": ["load"]})).start()
        victim = wait_subscriber(site, "hall")
        for first in range(0, 10000, 100):
            publish(range(first, first + 100))
            time.sleep(0.1)
        publish(range(10000, 20000))
        expect(20000)
        victim.kill()
        publish(range(20000, 20900))
        expect(20900)


def test_devices_stay_connected_while_silent_and_return_after_a_restart(make_cluster, port):
    script = """const client = require("mqtt").connect(process.argv[1]);
        client.on("connect", () => console.log("connected"));
        process.stdin.on("data", n => client.publish("js/a", `{"n": ${n}}`, {qos: 1})).on("end", () => client.end());"""

    def publish(number):
        paho.publish("paho/a", f'{{"n": {number}}}', qos=1)
        js.stdin.write(b"%d" % number)
        wait_until(lambda: len(rows(node, "paho")) == len(rows(node, "js")) == number or not node.is_up(), node.tail)

    require("devices", modules=("paho",))
    require_nodejs()
    from paho.mqtt.client import Client
    node = make_cluster(nodes=1, shards=1, settings=f"mqtt: {{port: {port}}}\n").start().nodes[0]
    paho, connections = Client(), []
    paho.on_connect = lambda *_: connections.append(time.time())
    paho.connect(HOST, port)
    paho.loop_start()
    with subprocess.Popen(["node", "-e", script, f"mqtt://{HOST}:{port}"], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, bufsize=0,
                          env=os.environ | {"NODE_PATH": "/usr/share/nodejs:/usr/lib/nodejs"}) as js:
        try:
            publish(1)
            time.sleep(3 * MINUTE + 10)  # Longer than the keep-alive and limits.idle.
            publish(2)
            node.kill()
            publish(3)
            node.start()
            wait_until(lambda: len(rows(node, "paho")) == len(rows(node, "js")) == 3, node.tail)
            assert len(connections) == js.communicate(timeout=TIMEOUT)[0].count(b"connected") == 2
        finally:
            js.kill()
            paho.loop_stop()


def test_collectd_and_icinga_deliver_at_their_own_pace(make_cluster, tmp_path, port):
    require("clients", "/usr/sbin/collectd", "/usr/sbin/icinga2")
    node = make_cluster(nodes=1, shards=1, settings=f"udp: {{port: {port}, database: default, allow: {HOST}}}\n"
                        ).start().nodes[0]
    plugins = "cpu df disk interface load memory processes swap".split()
    (tmp_path / "collectd.conf").write_text(
        f'Hostname "press"\nBaseDir "{tmp_path}"\n' + "".join(f"LoadPlugin {name}\n" for name in plugins)
        + f'LoadPlugin write_influxdb_udp\n<Plugin write_influxdb_udp>\nServer "{HOST}" "{port}"\n</Plugin>\n')
    (tmp_path / "icinga2.conf").write_text(f'''include <itl>
        object CheckerComponent "checker" {{}}
        object Host "press" {{ check_command = "dummy"; vars.dummy_text = "fine | oil=42.5%" }}
        object InfluxdbWriter "site" {{ host = "{HOST}"; port = {node.http}; database = "default" }}
        ''')
    with daemon("/usr/sbin/collectd", "-f", "-C", tmp_path / "collectd.conf"), daemon(
            "/usr/sbin/icinga2", "daemon", "-c", tmp_path / "icinga2.conf", "-DNodeName=press",
            *(f"-D{name}Dir={tmp_path}" for name in ("Data", "Log", "Cache", "Spool", "InitRun", "Zones")),
            f"-DRunAsUser={pwd.getpwuid(os.getuid()).pw_name}", f"-DRunAsGroup={grp.getgrgid(os.getgid()).gr_name}"):
        wait_slowly(lambda: len(rows(node, "load")) >= 3 and rows(node, "dummy"), node.tail, 5)
    assert rows(node, "dummy")[0]["value"] == 42.5 and rows(node, "cpu") and rows(node, "interface")
    assert node.metric("millrace_ingest_rejected_rows_total") == 0 and not node.status()["problems"], node.tail()
