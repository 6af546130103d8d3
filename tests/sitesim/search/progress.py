"""The promise of docs/operate/faults.md: while one host is sick, the healthy nodes serve as usual within 10 s."""
import time
from typing import Optional

from . import operations
from .clients import HttpClient, Outcome, lines_of
from .plan import CALM_S
from .running import now, sleep_until
from .site import Node
from .timeline import Episode
from .world import World

USUAL_S = 0.1
HANDOVER_S = 3  # As docs/concepts/leadership.md promises for a slow leader.
PROBES = 4  # A node is slow if that many writes in a row are.
PROBE_SERIES = 8  # Enough to reach most shards.


def is_promised(episode: Episode) -> bool:
    fault = episode.fault
    if len(episode.victims) != 1 or fault.kind in ("loose cable", "steady writer", "burst"):
        return False
    if fault.kind == "loss" and fault.amount < 15:  # The leader may stay, and then a few writes wait.
        return False
    return fault.reach != "one peer" or fault.kind == "cut"


def write_is_usual(world: World, client: HttpClient, node: Node) -> bool:
    """These rows are in the ledger as unacknowledged, since a probe does not wait long enough for a result."""
    times = range(world.first_time, world.first_time + 1)
    lines = "".join(lines_of(operations.begin(world, f"probe{number}", times)) for number in range(PROBE_SERIES))
    try:
        client.connect(node)
    except OSError:
        return False
    return client.write(node, lines, USUAL_S + world.commit_s()).outcome is Outcome.ACKNOWLEDGED


def serves_as_usual(world: World, client: HttpClient, node: Node) -> bool:
    for _ in range(PROBES):
        if write_is_usual(world, client, node):
            return True
        time.sleep(0.3)
    return False


def slow_node(world: World, client: HttpClient, suspects: list[Node]) -> Optional[Node]:
    """A node that must go on, but does not. Of two suspects, which are the ends of a cut link, one must."""
    for node in world.site.data_nodes:
        if node not in suspects and not serves_as_usual(world, client, node):
            return node
    ends = [node for node in suspects if node in world.site.data_nodes]
    return ends[0] if len(ends) == 2 and not any(serves_as_usual(world, client, node) for node in ends) else None


def watch(world: World, episode: Episode) -> None:
    """Check the site once the episode has been the only one for CALM_S, if that happens while it lasts."""
    if not is_promised(episode) or episode.fault.seconds <= CALM_S:
        return
    sleep_until(episode.began + CALM_S)
    while episode.ended > now() and not world.timeline.is_alone(episode, now() - CALM_S):
        time.sleep(1)
    if episode.ended <= now():
        return
    suspects = episode.suspects()
    began = now()
    with HttpClient(world.site) as client:
        node = slow_node(world, client, suspects)
        if node and episode.fault.kind == "thin link":  # It shows only under a load, which may have just begun.
            time.sleep(HANDOVER_S)
            node = slow_node(world, client, suspects)
    if node and episode.ended > now() and world.timeline.is_alone(episode, began):
        world.findings.add("slow site", f"writes to {node.name} are slow or fail, {CALM_S} s into: {episode.fault}")
