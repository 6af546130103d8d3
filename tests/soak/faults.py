"""The faults of a run. One begins only when the site has recovered from the previous one.

The first half strikes the processes that do the most work: the meta leader, the gateways that hold leases, and the
center. The second half spares those that have taken over, so that they live long enough to show a leak.
"""
import collections
import contextlib
import pathlib
import random
import time
from typing import Callable, Iterator

from harness import SEED, wait_until

from .plcs import Plcs
from .resources import process_of
from .site import CENTER, GATEWAY, NODE, NODES, PATIENCE, UPLINK, Site
from .timeline import Timeline

FORWARDING = pathlib.Path("/proc/sys/net/ipv4/ip_forward")  # That of the lab, whose controller routes between sites.


class Faults:
    def __init__(self, site: Site, plcs: Plcs, timeline: Timeline, cut_seconds_max: float) -> None:
        self.site, self.plcs, self.timeline, self.cut_seconds_max = site, plcs, timeline, cut_seconds_max
        self.random = random.Random(SEED)
        self.kills: collections.Counter[tuple[str, str]] = collections.Counter()  # By host and unit.
        self.spared: dict[str, str] = {}  # The host for each unit.

    def plan(self, rounds: int) -> list[Callable[[], None]]:
        first = rounds * [self.kill_meta_leader, self.kill_collector, self.kill_historian, self.kill_sender_in_a_cut,
                          self.cut_leaders_power, self.kill_center]
        second = rounds * [self.kill_other_node, self.kill_other_gateway, self.reboot_other_host, self.cut_uplink]
        return [*self.random.sample(first, len(first)), *self.random.sample(second, len(second))]

    # ---- The first half ----

    def kill_meta_leader(self) -> None:
        self.kill(self.site.meta_leader(), NODE, "the meta leader")

    def kill_collector(self) -> None:
        self.kill(self.plcs.collector("presses"), GATEWAY, "which collects with a standby")

    def kill_historian(self) -> None:
        self.kill(self.plcs.collector("line"), GATEWAY, "which collects from the server with a history")

    def kill_sender_in_a_cut(self) -> None:
        sender = wait_until(lambda: self.site.gateways_with("uplink_sending", UPLINK), "no gateway runs the uplink",
                            PATIENCE, pause_max=1)[0]
        with self.link_down():
            self.kill(sender, GATEWAY, "which ran the uplink")

    def cut_leaders_power(self) -> None:
        host = self.site.meta_leader()
        with self.timeline.outage(f"cut the power of {host}, the meta leader's host"):
            self.site.lab.crash(host)
            time.sleep(self.random.uniform(5, 15))
            self.site.lab.start(host)
            self.recover()

    def kill_center(self) -> None:
        self.kill(CENTER, NODE, "the center")

    # ---- The second half ----

    def other_host(self, *units: str) -> str:
        self.spared = self.spared or {NODE: self.site.meta_leader(), GATEWAY: self.plcs.collector("presses")}
        return self.random.choice([host for host in NODES if all(self.spared[unit] != host for unit in units)])

    def kill_other_node(self) -> None:
        self.kill(self.other_host(NODE), NODE, "another node")

    def kill_other_gateway(self) -> None:
        self.kill(self.other_host(GATEWAY), GATEWAY, "another gateway")

    def reboot_other_host(self) -> None:
        host = self.other_host(NODE, GATEWAY)
        with self.timeline.outage(f"reboot {host}"), self.replacing(host, NODE):
            self.site.run(host, "sudo systemd-run --quiet --on-active=1 systemctl reboot")

    def cut_uplink(self) -> None:
        with self.link_down():
            pass

    # ---- Causing and recovering ----

    def kill(self, host: str, unit: str, role: str) -> None:
        """systemd starts it again."""
        with self.timeline.outage(f"kill {unit} on {host}, {role}", host != CENTER), self.replacing(host, unit):
            self.site.run(host, f"sudo systemctl kill --signal=KILL --kill-whom=main {unit}")
            self.kills[host, unit] += 1

    @contextlib.contextmanager
    def link_down(self) -> Iterator[None]:
        seconds = self.random.uniform(0.3, 1) * self.cut_seconds_max
        with self.timeline.outage(f"cut the uplink for at least {seconds:.0f} s", is_at_site=False):
            FORWARDING.write_text("0")
            try:
                time.sleep(seconds)
                yield
            finally:
                FORWARDING.write_text("1")

    @contextlib.contextmanager
    def replacing(self, host: str, unit: str) -> Iterator[None]:
        """Waits afterwards for a new process, and for the recovery."""
        old = process_of(host, unit)
        yield
        wait_until(lambda: process_of(host, unit) not in (None, old), f"{unit} does not return on {host}", PATIENCE,
                   pause_max=1)
        if host == CENTER:
            self.site.retry(CENTER, "sudo millrace node wait")
        else:
            self.recover()

    def recover(self) -> None:
        self.site.wait_nodes()
        wait_until(lambda: all(self.site.metrics(host, GATEWAY) for host in NODES), "a gateway is down", PATIENCE,
                   pause_max=1)
        self.plcs.wait_protected()
