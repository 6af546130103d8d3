"""All that the threads of a run share: the hosts, their links, and the records of what has happened."""
import collections
import contextlib
import itertools
import time
from typing import Any, Iterator, Optional

from sitesim import control

from .findings import Findings
from .gateway import Gateway
from .ledger import Ledger
from .plan import Layout
from .running import nanoseconds
from .site import Node, Site
from .timeline import Timeline

CENTER_HOST, GATEWAY_HOST, WRITERS_HOST, FIRST_SPARE_HOST = 6, 7, 8, 9
OWN_SECONDS = 10_000
SHORTEST_SYNC_S = 0.001


class World:
    def __init__(self, layout: Layout) -> None:
        self.layout = layout
        self.ledger, self.timeline, self.findings = Ledger(), Timeline(), Findings()
        self.first_time = int(time.time()) - 50_000  # Of the rows, in seconds.
        self.own_first_times = itertools.count(self.first_time - OWN_SECONDS, -OWN_SECONDS)  # One for each writer.
        self.held: dict[tuple[object, str], list[tuple[object, Any]]] = collections.defaultdict(list)
        self.links: dict[frozenset[str], control.Link] = {}
        self.spare_hosts = map(control.Host, itertools.count(FIRST_SPARE_HOST))

        self.site = Site(layout)
        self.center: Optional[Site] = Site(Layout(data_nodes=1), "center", CENTER_HOST) if layout.has_center else None
        self.gateway = Gateway(GATEWAY_HOST, self.site, self.center) if layout.has_gateway else None
        self.nodes: list[Node] = self.site.nodes + (self.center.nodes if self.center else [])
        self.writers_host = control.Host(WRITERS_HOST)
        self.client_hosts = [self.writers_host, *([self.gateway.host] if self.gateway else [])]
        self.set_conditions()

    def set_conditions(self) -> None:
        for one, other in itertools.combinations([node.host for node in self.nodes] + self.client_hosts, 2):
            is_far = self.layout.far_s and self.site.nodes[-1].host in (one, other)
            self.link(one, other).delay_ns = nanoseconds(self.layout.far_s if is_far else self.layout.delay_s)
        for node in self.nodes:
            node.host.sync_ns = nanoseconds(self.layout.sync_s)
            node.host.preempt_one_in = self.layout.preempt_one_in
            node.host.stall_ns = nanoseconds(self.layout.stall_s)

    def sync_s(self) -> float:
        return self.layout.sync_s + SHORTEST_SYNC_S

    def commit_s(self) -> float:
        """A generous time for a write to a healthy site, which is forwarded once."""
        return max(6 * self.layout.delay_s, 10 * self.layout.far_s) + 3 * self.sync_s() + 10 * self.layout.stall_s

    def link(self, one: control.Host, other: control.Host) -> control.Link:
        return self.links.setdefault(frozenset((one.address, other.address)), control.Link(one, other))

    @contextlib.contextmanager
    def setting(self, targets: list[Any], name: str, value: object) -> Iterator[None]:
        """Set an attribute of hosts or links for a while. Where faults overlap, the latest that is active applies."""
        owner = object()
        for target in targets:
            values = self.held[id(target), name]
            if not values:
                values.append((None, getattr(target, name)))
            values.append((owner, value))
            setattr(target, name, value)
        yield
        for target in targets:
            values = self.held[id(target), name]
            values.remove((owner, value))
            setattr(target, name, values[-1][1])
