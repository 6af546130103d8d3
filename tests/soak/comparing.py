"""Compares what is stored with the record of what was sent."""
import collections
from typing import Hashable, Iterable

EXAMPLES = 5


def summarize(what: str, items: Iterable[object]) -> list[str]:
    """One line with their number and the first few, or no line if there are none."""
    found = list(items)
    return [f"{len(found)} {what}: {found[:EXAMPLES]}"] if found else []


def differences(sent: Iterable[Hashable], stored: Iterable[Hashable]) -> list[str]:
    """There are none if each item that was sent is stored exactly once, and nothing else is."""
    expected, found = dict.fromkeys(sent), collections.Counter(stored)
    return [*([] if expected else ["nothing was sent"]),
            *summarize("missing", (item for item in expected if item not in found)),
            *summarize("never sent", (item for item in found if item not in expected)),
            *summarize("stored more than once", (item for item, count in found.items() if count > 1))]
