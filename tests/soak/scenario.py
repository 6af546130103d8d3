"""The order of events. The times are shares of the run's length, and a slow machine makes the run longer.

    0      All sources run on the previous release, with rollups, a rule, SQL, the uplink and the site's own monitoring.
    1/9    The rolling upgrade begins. After it, the site gets an alarm and scheduled backups.
    1/6    The faults begin.
    3/5    The quiet stretch begins, which is never shortened.
"""
import contextlib
import pathlib
import ssl
import time

from harness import output_of, wait_until
from harness.webhooks import Hook
from lab import Lab
from releases import TODAY

from . import journals, packages, plcs, rollups
from .alarms import BURST, HOT, Alarms
from .backups import Backups
from .exporter import Exporter
from .faults import Faults
from .machines import NAMES, Machines
from .reports import Reports
from .resources import Resources
from .site import CONTROLLER, GATEWAY, NODE, NODES, PATIENCE, Site
from .timeline import Timeline

LOGS = packages.FOLDER.with_name("logs")
SECONDS_PER_ROUND = 25 * 60  # Each round has every kind of fault.


def make_certificate(folder: pathlib.Path) -> tuple[ssl.SSLContext, str]:
    """For the controller's servers, with the certificate that their clients must trust."""
    output_of("openssl", "req", "-x509", "-newkey", "rsa:2048", "-noenc", "-subj", "/CN=controller", "-addext",
              f"subjectAltName=IP:{CONTROLLER}", "-keyout", "controller.key", "-out", "controller.crt", cwd=folder)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "controller.crt", folder / "controller.key")
    return context, (folder / "controller.crt").read_text()


class Scenario:
    """The gateways, the OPC UA servers and the exporter keep running after run(), until `stack` is closed."""

    def __init__(self, seconds: float, stack: contextlib.ExitStack) -> None:
        self.seconds, self.timeline = seconds, Timeline()
        LOGS.mkdir(exist_ok=True)
        self.timeline.say("boot the hosts, and set up the site and the center")
        self.site = site = Site(Lab())
        stack.callback(journals.save, site, LOGS)
        site.create()

        context, ca = make_certificate(site.lab.folder)
        self.plcs, self.exporter = plcs.Plcs(site, site.lab.folder, stack), Exporter(context)
        site.configure_gateways({"opcua": self.plcs.sections(), "scrape": self.exporter.section("exporter.crt")},
                                plcs.FILES | {"exporter.crt": ca})
        self.machines = Machines(site, self.timeline)
        wait_until(lambda: all(map(self.machines.acknowledged_of, NAMES)), "MQTT stores nothing", PATIENCE)
        rollups.create(site)
        site.connect_uplink()
        site.admin("monitor on")
        self.alarms = Alarms(site, self.machines, self.timeline, stack.enter_context(Hook(context, CONTROLLER)), ca)
        self.alarms.watch(HOT)
        self.reports = Reports(site, self.machines, self.timeline)
        self.faults = Faults(site, self.plcs, self.timeline, cut_seconds_max=min(seconds / 30, 120))
        self.faults.recover()
        self.resources = Resources(site, self.timeline, pause=min(seconds / 150, 10))
        stack.callback(self.resources.save, LOGS)
        self.timeline.say("everything runs, and the clock starts")
        self.timeline.began = self.ended = time.time()

    def run(self) -> None:
        self.timeline.sleep_until(self.seconds / 9)
        self.upgrade()
        self.alarms.watch(BURST)
        self.backups = Backups(self.site, self.timeline, every=max(60, int(self.seconds / 15)))

        plan = self.faults.plan(rounds=max(1, round(self.seconds / SECONDS_PER_ROUND)))
        for number, fault in enumerate(plan):
            share = (number + self.faults.random.random() / 2) / len(plan)
            self.timeline.sleep_until(self.seconds * (1 / 6 + share * (3 / 5 - 1 / 6)))
            with self.timeline.surviving(fault.__name__):
                fault()

        self.timeline.sleep_until(self.seconds * 3 / 5)
        self.timeline.say("the quiet stretch begins")
        time.sleep(self.seconds * 2 / 5)
        self.resources.routine.stop()
        self.reports.routine.stop()
        self.alarms.stop()
        self.ended = time.time()
        time.sleep(2)  # The last excursion needs a good reading to end.
        with self.timeline.surviving("stopping the machines"):
            self.machines.stop()
        self.timeline.say("the machines have stopped")

    def upgrade(self) -> None:
        for host in NODES:
            self.site.install(host, TODAY, *packages.OF_NODES)
            for unit in NODE, GATEWAY:
                with self.timeline.outage(f"restart {unit} on {host} with {TODAY}"), self.faults.replacing(host, unit):
                    self.site.run(host, f"sudo systemctl restart {unit}")
        self.timeline.say(self.site.admin("cluster finalize").strip())  # It succeeds without a new level too.
