"""Faults that the product is known to have, and the narrow signs by which a violation is put down to one of them.

Each has a test in test_known_faults.py that is expected to fail. Remove a fault from this file when it is fixed.
"""
from typing import Optional

from .ledger import Operation, WrongRow
from .plan import Fault
from .site import Node
from .timeline import FREEZING, Episode, Timeline

DESCRIPTIONS = {
    "repeated-delete": "a delete that the library has sent twice, or has reported as failed, runs later",
    "steady-writer": "the library cuts batches while its window is full, so a steady writer falls behind",
    "endless-burst": "a node sends blocks that expire on their way, so a long queue stores almost nothing",
    "probation": "after trouble on a link, no node takes over from a sick leader",
    "leader-never-expires": "a new field or a delete has no deadline on the node that leads",
    "new-field-expires-late": "each stage of a write with a new field has a timeout of its own",
    "torn-log": "the scrub takes the remains of a torn record for corruption",
}

LIBRARY_WINDOW = 8  # Batches in flight for each shard.
LIBRARY_SILENCE_S = 4  # After this, the library sends its open requests to another node.
WRITE_SECONDS = 10


def of_overdue(operation: Operation) -> Optional[str]:
    if operation.client not in ("http", "mqtt"):
        return None
    if operation.has_new_field:
        return "leader-never-expires" if operation.waited_on_meta_leader else "new-field-expires-late"
    return "leader-never-expires" if operation.value is None else None


def of_late_effect(operation: Operation) -> Optional[str]:
    if operation.value is None and operation.client in ("library", "cli"):
        may_be_repeated = operation.ended - operation.began >= LIBRARY_SILENCE_S
        return "repeated-delete" if may_be_repeated or not operation.is_acknowledged else None
    return None if operation.is_reported else of_overdue(operation)


def of_wrong_row(row: WrongRow) -> Optional[str]:
    return next(filter(None, map(of_late_effect, row.superseded)), None)


def of_growing_wait(fault: Fault, commit_s: float) -> Optional[str]:
    """Each row is a batch of its own, so the window limits the rate."""
    return "steady-writer" if fault.rate * (2 * fault.amount + commit_s) > LIBRARY_WINDOW else None


def of_low_goodput(queued_s: float) -> Optional[str]:
    """A queue that takes over half the time of a write is enough."""
    return "endless-burst" if queued_s > WRITE_SECONDS / 2 else None


def of_slow_site(episode: Episode, timeline: Timeline, still_leads: bool) -> Optional[str]:
    """A node that has missed a peer, or was slow, is on probation."""
    others = [each.fault for each in timeline.episodes if each is not episode]
    had_trouble = any(fault.reach not in ("", "clients") or fault.kind in (*FREEZING, "burst") for fault in others)
    return "probation" if still_leads and had_trouble else None


def of_corruption(line: str, node: Node, timeline: Timeline) -> Optional[str]:
    lost_power = any(node in each.victims and each.fault.kind == "power cut" for each in timeline.episodes)
    return "torn-log" if lost_power and "the padding between two records is not zero" in line else None
