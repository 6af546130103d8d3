"""Makes the faults of a plan happen, and repairs them."""
import contextlib
import random
import signal
import time
from typing import Any, Callable, Iterator

from sitesim import control

from . import progress
from .crowd import Crowd
from .loads import Burst, SteadyWriter
from .plan import Fault
from .running import comes_true, nanoseconds, now, say, sleep_until, threads
from .site import Node
from .timeline import FREEZING, STOPPING, Episode
from .world import World

STOP_SECONDS = 60


class Injector:
    def __init__(self, world: World) -> None:
        self.world = world
        self.claims: set[object] = set()
        self.crowds: dict[str, Crowd] = {}
        self.actions: dict[str, Callable[[Episode], None]] = {
            "kill": self.kill,
            "restart": self.restart,
            "power cut": self.cut_power,
            "pause": lambda episode: self.freeze(episode.victims[0], episode.fault.seconds),
            "stalls": self.stall,
            "slow disk": self.of_hosts("sync_ns", nanoseconds),
            "full disk": self.of_hosts("disk_is_full", lambda _: True),
            "failing syncs": self.fail_syncs,
            "wrong clock": self.of_hosts("clock_offset_ns", nanoseconds),
            "cut": self.of_links("packets_left", lambda _: 0),
            "loose cable": self.loosen_cable,
            "loss": self.of_links("loss_ppm", lambda percent: int(percent * 10_000)),
            "thin link": self.of_links("bytes_per_s", int),
            "slow link": self.of_links("delay_ns", nanoseconds),
            "lost large packets": self.of_links("packet_size_max", int),
            "steady writer": lambda episode: SteadyWriter(world, episode).run(),
            "burst": lambda episode: Burst(world, episode).run(),
        }

    def inject(self, fault: Fault) -> None:
        """Returns when the fault is repaired."""
        victims = self.victims_of(fault)
        with threads() as start, self.claim(fault, victims) as is_free:
            if not is_free:
                say(f"is left out: {fault}")
                return
            if fault.during:
                self.begin_requests(fault, victims, start)
            with self.world.timeline.record(fault, victims, self.peers_of(fault, victims)) as episode:
                start(progress.watch, self.world, episode)
                self.actions[fault.kind](episode)

    def begin_requests(self, fault: Fault, victims: list[Node], start: Callable[..., None]) -> None:
        """They go to the victim if there is one, and otherwise to any node."""
        if fault.during not in self.crowds:
            self.crowds[fault.during] = Crowd(self.world, fault.during, fault.choice)
        nodes = self.world.site.data_nodes
        node = victims[0] if len(victims) == 1 and victims[0] in nodes else nodes[fault.choice % len(nodes)]
        self.crowds[fault.during].begin_requests(node, start)

    # ---- Choosing the hosts ----

    def victims_of(self, fault: Fault) -> list[Node]:
        site, is_load = self.world.site, bool(fault.rate)
        if fault.victims == "all":
            return list(self.world.nodes)
        leader = site.leader() or site.nodes[0]
        followers = [node for node in (site.data_nodes if is_load else site.nodes) if node is not leader]
        if fault.victims == "followers":
            return followers
        if fault.victims == "leader" and not (is_load and leader.is_arbiter):
            return [leader]
        if self.world.center and not is_load:
            followers += self.world.center.nodes
        return [followers[fault.choice % len(followers)]]

    def peers_of(self, fault: Fault, victims: list[Node]) -> list[Node]:
        if fault.reach in ("", "clients"):
            return []
        peers = [node for node in victims[0].site.nodes if node not in victims]
        return random.Random(fault.choice).sample(peers, 1) if fault.reach == "one peer" and peers else peers

    def links_of(self, episode: Episode) -> list[control.Link]:
        hosts = [peer.host for peer in episode.peers]
        hosts += self.world.client_hosts if episode.fault.reach in ("clients", "all") else []
        return [self.world.link(victim.host, host) for victim in episode.victims for host in hosts]

    @contextlib.contextmanager
    def claim(self, fault: Fault, victims: list[Node]) -> Iterator[bool]:
        """A process has one fault at a time. So have the clocks, since most of them must be right."""
        wanted: set[object] = {fault.kind} if fault.kind == "wrong clock" else set()
        wanted |= set(victims) if fault.kind in STOPPING + FREEZING else set()
        if wanted & self.claims:
            yield False
            return
        self.claims |= wanted
        yield True
        self.claims -= wanted

    # ---- Hosts and links ----

    def hold(self, targets: list[Any], name: str, value: object, seconds: float) -> None:
        with self.world.setting(targets, name, value):
            time.sleep(seconds)

    def of_hosts(self, name: str, value_of: Callable[[float], object]) -> Callable[[Episode], None]:
        return lambda episode: self.hold([node.host for node in episode.victims], name, value_of(episode.fault.amount),
                                         episode.fault.seconds)

    def of_links(self, name: str, value_of: Callable[[float], object]) -> Callable[[Episode], None]:
        return lambda episode: self.hold(self.links_of(episode), name, value_of(episode.fault.amount),
                                         episode.fault.seconds)

    def loosen_cable(self, episode: Episode) -> None:
        """Outages, between which a few packets get through."""
        fault, links = episode.fault, self.links_of(episode)
        rng, end = random.Random(fault.choice), episode.began + fault.seconds
        packets = 0
        while now() < end:
            self.hold(links, "packets_left", packets, min(rng.uniform(1, 7), end - now()))
            packets = rng.randint(1, int(fault.amount))

    # ---- Processes ----

    def check_running(self, node: Node) -> None:
        if node.process.poll() is not None:
            self.world.findings.add("exit", f"{node.name} has ended with {node.process.returncode}: "
                                    + "\n".join(node.log_lines()[-8:]))

    def start_after(self, episode: Episode) -> None:
        """Start the victims at different times, the last one at the end of the fault."""
        for node in episode.victims:
            time.sleep(episode.fault.seconds / len(episode.victims))
            node.start()

    def kill(self, episode: Episode) -> None:
        for node in episode.victims:
            self.check_running(node)
            node.process.kill()
            node.process.wait()
        self.start_after(episode)

    def restart(self, episode: Episode) -> None:
        node, = episode.victims
        time.sleep(0.5)  # A node that has only just been started does not handle the signal yet.
        self.check_running(node)
        node.process.terminate()

        def is_overdue() -> bool:  # Another fault, such as a disk that hangs, may hold the node up.
            calm_since = now() - STOP_SECONDS
            return episode.began < calm_since and self.world.timeline.is_alone(episode, calm_since)

        while node.process.poll() is None and not is_overdue():
            time.sleep(0.1)
        if node.process.poll() is None:
            self.world.findings.add("exit", f"{node.name} does not stop: " + "\n".join(node.log_lines()[-8:]))
            node.process.kill()
            node.process.wait()
        self.start_after(episode)

    def cut_power(self, episode: Episode) -> None:
        """The power fails in the middle of one victim's work on its disk, or else in that of a request."""
        for node in episode.victims:
            self.check_running(node)
        first = episode.victims[episode.fault.choice % len(episode.victims)].host
        if not episode.fault.during:
            first.steps_until_power_cut = int(episode.fault.amount)
            comes_true(lambda: first.is_off, 2, 0.002)
        for node in episode.victims:
            say(f"{node.name} has lost {node.host.cut_power(node.data)} sectors")
            node.process.wait()
        for node in episode.victims:
            node.host.power_on()
        self.start_after(episode)

    def fail_syncs(self, episode: Episode) -> None:
        """The node exits at its next sync. It is started again once its disk works."""
        node, = episode.victims
        self.check_running(node)
        self.hold([node.host], "syncs_fail", True, episode.fault.seconds)
        node.process.kill()
        node.process.wait()
        node.start()

    def freeze(self, node: Node, seconds: float) -> None:
        node.process.send_signal(signal.SIGSTOP)
        time.sleep(seconds)
        node.process.send_signal(signal.SIGCONT)

    def stall(self, episode: Episode) -> None:
        """As in docs/operate/faults.md, the node either runs for 10 ms between its stalls, or for 4 s."""
        stall_s, end = episode.fault.amount, episode.began + episode.fault.seconds
        while now() < end:
            self.freeze(episode.victims[0], stall_s)
            sleep_until(min(end, now() + (4 if stall_s > 1 else 0.01)))
