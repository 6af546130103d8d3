"""An ordinary week in fast motion: nothing is broken, so nobody is alerted and nothing has to be acknowledged."""
import concurrent.futures
import contextlib
import json
import threading

import pytest

from harness import BIN, mqtt, must, releases, wait_until
from harness.managed import ManagedSite, strict_context, wait_serving
from harness.modbus import Gateway
from harness.opcua import Server
from harness.problems import listed, wait_healthy, wait_problem
from harness.programs import run, wait_success
from harness.switched import Switched, exporter, meter
from harness.webhooks import Hook, put

ALARM = {"groups": [{"name": "freezer", "interval": "1s", "rules": [
    {"alert": "FreezerWarm", "alarm": {"table": "freezer", "field": "temp", "above": -10}}]}]}
TRIAL = """CREATE DATABASE trial;
CREATE CONTINUOUS QUERY means ON trial RESAMPLE EVERY 1h BEGIN
    SELECT mean(v) INTO means FROM probe GROUP BY time(1s)
END"""


def is_of_absent_machine(problem):
    """The status must say that a node is down while it is, since it is not safe to stop another."""
    return problem["kind"] == "node_down" or (problem["kind"], problem["subject"]) == (
        "flow_stopped", "scrape monitoring-nodes") or "does not hear from it" in problem["cause"]


class Plant:
    """Three nodes of the previous release and a gateway, a press with its panel and meter, and a freezer."""

    def __init__(self, stack, folder):
        self.stack, self.folder, old = stack, folder, releases.programs(releases.PREVIOUS)
        self.hook = stack.enter_context(Hook())
        self.press = stack.enter_context(Server(folder / "press", open=1, history=1))  # For the first restart.
        self.panel, self.meter = stack.enter_context(Switched(exporter())), stack.enter_context(Switched(meter()))
        self.site = site = stack.enter_context(ManagedSite(folder / "site", shards=1, programs=old))
        site.found()
        site.join()
        site.join()
        site.wait_settled()
        for node in site.nodes:
            with node.config.open("a") as file:
                file.write(f"mqtt: {{host: 127.0.0.1, port: {node.native + 4}}}\n")
        self.token = site.new_token("freezer", "writer")
        wait_success(lambda: site.nodes[0].run("db", "create", "default"))  # An alarm fails without its database.
        put(site.nodes[0], "webhooks/phone", {"url": self.hook.url})
        put(site.nodes[0], "rules/freezer.yml", ALARM)
        self.gateways = [self.add_gateway("first", old)]
        self.is_in_maintenance, self.failures = False, []

    def configuration(self, name, **keys):
        """Each gateway scrapes a loopback address itself, and needs a label since all have one host name."""
        return {"opcua": [{"name": "press", "url": self.press.url, "security": "none", "paths": ["Plant/Line/#"],
                           "standby": True, **keys}],
                "scrape": [{"job": "panel", "targets": [self.panel.address], "every": "2s",
                            "labels": {"machine": name}, **keys}],
                "profiles": {"meter": {"fields": {"power": {"holding": 0}}}},
                "modbus": [{"bus": f"tcp://{self.meter.address}", "devices": [{"name": "meter", "profile": "meter"}],
                            **keys}]}

    def add_gateway(self, name, programs=BIN, **keys):
        (self.folder / name).mkdir()
        gateway = Gateway(self.folder / name / "gateway.yaml", self.configuration(name, **keys), programs)
        invitation = self.site.admin("cluster", "invite", "--gateway").strip()
        must(run(programs / "millrace", "join", invitation, "--config", gateway.path, "--no-start"))
        return self.stack.enter_context(gateway)

    def node(self):
        return next(node for node in self.site.nodes if node.is_up())

    def watch(self, is_over):
        """Keep each critical problem that the status lists, until the event is set."""
        while not is_over.wait(0.5):
            is_excused = self.is_in_maintenance
            for problem in listed(self.node())[1] or []:
                if problem["severity"] != "warning" and not (
                        (is_excused or self.is_in_maintenance) and is_of_absent_machine(problem)):
                    self.failures.append(problem)

    def wait_success(self):
        def succeeds():
            assert not self.failures
            return all(listed(node)[0] == 0 for node in self.site.nodes)

        wait_until(succeeds, lambda: listed(self.node()), pause_max=1)

    def wait_rows(self, table, text, count=1):
        """Wait until a table has this many more rows with the text."""
        def found():
            assert not self.failures
            return self.node().run("export", "--table", table).stdout.count(text)

        least = found() + count
        wait_until(lambda: found() >= least, lambda: f"{table} lacks {text}: {self.gateways[0].said()}", pause_max=0.5)

    def publish(self, temperature):
        def is_stored():
            with contextlib.suppress(OSError), mqtt.Client(
                    self.node().native + 4, context=strict_context(self.site.ca.read_text()), client_id="freezer",
                    password=self.token) as freezer:
                return freezer.publish("freezer", json.dumps({"temp": temperature})) == 0

        wait_until(is_stored, self.node().tail, pause_max=1)

    def wait_collected(self):
        self.wait_rows("opcua", "Line/Tick", 3)
        self.wait_rows("strokes", "value=7")
        self.wait_rows("meter", "power=7")
        self.wait_success()

    def night(self, scrapes=2):
        """It lasts until the gateway has found the press off. A mere restart of its server would be a real gap."""
        self.press.kill()
        self.panel.off()
        self.meter.off()
        self.wait_rows("up", "value=0", scrapes * len(self.gateways))
        self.publish(-18)
        self.wait_success()
        self.press.start()
        self.panel.on()
        self.meter.on()
        self.wait_collected()

    @contextlib.contextmanager
    def maintenance(self):
        self.is_in_maintenance = True
        yield
        self.wait_collected()
        self.is_in_maintenance = False

    def restart(self, node, gateway=None):
        """Stop the programs of a machine as systemd does, and start those of this release."""
        if gateway:
            gateway.process.terminate()
            assert gateway.process.wait() == 0, gateway.said()
        assert node.stop() == 0, node.tail()
        node.bin = BIN
        node.start()
        wait_serving(node)
        if gateway:
            gateway.program = BIN / "millrace-gateway"
            gateway.path.write_text(json.dumps(self.configuration(gateway.path.parent.name, may_be_off=True)))
            gateway.start()
        wait_success(lambda: node.run("node", "wait", "--caught-up"))

    def try_a_rollup(self):
        """The database goes with a row that its continuous query has not read."""
        def export():
            return self.node().run("export", "--db", "trial", "--table", "means").stdout

        wait_success(lambda: self.node().run("db", "create", "trial"))
        wait_success(lambda: self.node().run("write", "--db", "trial", "--precision", "s", data="probe v=1 1\n"))
        wait_success(lambda: self.node().run("query", TRIAL))
        wait_until(lambda: "mean=1" in export(), export, pause_max=0.5)
        wait_success(lambda: self.node().run("write", "--db", "trial", "--precision", "s", data="probe v=2 2\n"))
        wait_success(lambda: self.node().run("db", "drop", "trial", "--yes"))

    def play_week(self):
        nodes = self.site.nodes
        with self.maintenance():
            self.restart(nodes[0])
            self.restart(nodes[1])
            self.restart(nodes[2], self.gateways[0])
            self.site.bin = BIN
            wait_success(lambda: nodes[0].run("cluster", "finalize"))
        wait_success(lambda: nodes[0].run("monitor", "on", "--every", "5s"))
        self.night()
        self.try_a_rollup()
        self.night()
        with self.maintenance():  # A gateway is also absent between its join and its first start.
            self.gateways.append(self.add_gateway("second", may_be_off=True))
            self.gateways[1].wait_said("is ready as the standby")  # Until then, a restart leaves a real gap.
            self.restart(nodes[0], self.gateways[0])
        self.night(scrapes=9)  # The weekend outlasts the 14 s for which any source may fail, and the leases rotate.


@pytest.mark.long
@pytest.mark.simulated
def test_a_week_raises_no_alarm_and_then_each_real_fault_does(tmp_path):
    with contextlib.ExitStack() as stack:
        plant, is_over = Plant(stack, tmp_path), threading.Event()
        plant.wait_collected()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            watcher = pool.submit(plant.watch, is_over)
            try:
                plant.play_week()
            finally:
                is_over.set()
            watcher.result()
        assert not plant.failures and not plant.hook.messages()
        # In a real week, a warning that lasts would notify too.
        wait_healthy(plant.node())

        plant.press.kill()
        plant.press.start(open=0)
        plant.panel.respond, plant.meter.respond = exporter(401), meter(exception=4)
        plant.publish(5)
        for text in ("opcua press: the server has no endpoint", "HTTP status 401", "meter: exception 4"):
            assert wait_problem(plant.node(), "flow_stopped", text)["severity"] == "critical"
        assert listed(plant.node())[0] == 1
        wait_until(lambda: "FreezerWarm" in json.dumps(plant.hook.messages()), plant.node().tail)
