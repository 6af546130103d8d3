"""Assigns times to rows that have none, by the rules of client/common/formats/stamps.h.

A node cannot do that for this client: it would give a row another time at each retry, and so store it twice.
"""
import os
import re
import threading
import time

_TICK_NS = min(round(time.get_clock_info("time").resolution * 1e9), 20_000_000)
_HEAD = re.compile(rb"(?:\\[ ,=]|[^ ])*+")
_FIELD = re.compile(rb'[ \t,]*+((?:\\[ ,=]|[^=])*+)=(?:"(?:[^"\\]++|\\.)*+"|[^,]*+)', re.DOTALL)

_locks: dict[int, threading.Lock] = {}  # By process, because a child may inherit one that is held.
_free_ns = 0  # The time after the last one that was reserved.


def reserve(count: int) -> int:
    """The first of `count` nanoseconds that this process gives to no other row."""
    global _free_ns
    with _locks.setdefault(os.getpid(), threading.Lock()):
        first = time.time_ns()
        if _free_ns - 10**9 < first <= _free_ns:
            first = _free_ns
        elif half := max(_TICK_NS, 1 if first % 1000 else 1000 if first % 10**6 else 10**6) // 2:
            first += int.from_bytes(os.urandom(4), "little") % half
        _free_ns = first + count
        return first


def _names(fields: bytes) -> set[bytes]:
    return {name.replace(b"\\", b"") for name in _FIELD.findall(fields)}


class Batch:
    """The lines of one text. Names are compared without their backslashes, since a false match only splits a row."""

    def __init__(self, size: int) -> None:
        self._count = 1 + size // len(b"t v=1\n")
        self._common_ns = 0
        # For each series, its latest time and the fields that it has there. Those of a first line are not parsed yet.
        self._series: dict[bytes, tuple[int, bytes | set[bytes]]] = {}

    def take(self, row: bytes) -> int:
        """The time for a line that consists of a head and fields."""
        head, _, fields = row.partition(b" ")
        if b"\\" in head and (found := _HEAD.match(row)):
            head, fields = found[0].replace(b"\\", b""), row[found.end():]
        if head.count(b",") > 1:
            head = b",".join(sorted(head.split(b",")))
        if (known := self._series.get(head)) is None:
            self._common_ns = self._common_ns or reserve(self._count)
            self._series[head] = self._common_ns, fields
            return self._common_ns
        time_ns, taken = known
        names, taken = _names(fields), _names(taken) if isinstance(taken, bytes) else taken
        if not taken.isdisjoint(names):
            time_ns, taken = time_ns + 1, set()
        taken |= names
        self._series[head] = time_ns, taken
        return time_ns
