"""When each fault was active, and on which hosts. What the manual promises depends on that."""
import contextlib
import dataclasses
import math
from typing import Iterator

from .plan import Fault
from .running import now, say
from .site import Node

STOPPING = ("kill", "restart", "power cut", "failing syncs")
FREEZING = ("pause", "stalls")


@dataclasses.dataclass
class Episode:
    fault: Fault
    victims: list[Node]
    peers: list[Node]  # For a fault of links, the nodes at their other ends.
    began: float
    ended: float = math.inf

    def suspects(self) -> list[Node]:
        """The nodes that count as sick. A fault of one link makes both its ends so."""
        return self.victims + (self.peers if self.fault.reach == "one peer" else [])


class Timeline:
    def __init__(self) -> None:
        self.episodes: list[Episode] = []

    @contextlib.contextmanager
    def record(self, fault: Fault, victims: list[Node], peers: list[Node]) -> Iterator[Episode]:
        episode = Episode(fault, victims, peers, now())
        self.episodes.append(episode)
        say(f"begins on {[node.name for node in victims]}, with {[node.name for node in peers]}: {fault}")
        yield episode
        episode.ended = now()
        say(f"ends: {fault.kind}")

    def since(self, moment: float) -> list[Episode]:
        """The episodes that have been active at any time from then until now."""
        return [each for each in self.episodes if each.ended >= moment]

    def is_alone(self, episode: Episode, moment: float) -> bool:
        return all(each is episode for each in self.since(moment))

    def has_stopped(self, node: Node, moment: float) -> bool:
        return any(node in each.victims and each.fault.kind in STOPPING for each in self.since(moment))

    def was_sick(self, node: Node, moment: float) -> bool:
        return any(node in each.suspects() for each in self.since(moment))

    def may_have_read_late(self, node: Node, moment: float) -> bool:
        """Whether a request that a client has sent then may have waited before the node read it."""
        return any(node in each.victims and (each.fault.kind in FREEZING or each.fault.reach in ("clients", "all"))
                   for each in self.since(moment))
