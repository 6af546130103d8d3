"""MARK requests, as docs/internals/protocol.md describes them. Marks here have one range, and short texts."""
import collections
import socket
import struct

from .frames import ERROR, exchange, frame, hello
from .waiting import TIMEOUT, wait_until

MARK = 100
GET, LIST, SET, REMOVE, CLEAR, REPORT = range(1, 7)
POSITION, UPLINK, ROLLUP = 1, 2, 3
PASSING = {7, 8, 9, 10, 11}  # The codes for not leader, busy, timeout, canceled and unavailable.

Mark = collections.namedtuple("Mark", "applied conflict version since")


class MarkError(Exception):
    """The response was an ERROR frame."""


def text(value):
    return bytes([len(value)]) + value.encode()


def mark_frame(shard, op, kind=UPLINK, database="plant", name="hq", version=0, since=0, deletes=0, error="",
               wants_deletes=None):
    wants_deletes = kind != POSITION if wants_deletes is None else wants_deletes
    key = text(database) + bytes([kind]) + (b"" if op == LIST else text(name))
    rest = {SET: struct.pack("<QBBqQQ", version, wants_deletes, 1, -2**63, since, 0) + bytes(39),
            REMOVE: struct.pack("<Q", version),
            CLEAR: struct.pack("<QQ", deletes, 0),
            REPORT: text("gateway-1") + text("center") + text(error) + text("") + bytes(32)}
    return frame(MARK, 1, struct.pack("<IB", shard, op) + key + rest.get(op, b""))


def mark_call(node, shard, op, **options):
    """Retry until a leader responds. Without a mark in the response, its version is 0."""
    def attempt():
        with socket.create_connection(("127.0.0.1", node.native), TIMEOUT) as connection:
            exchange(connection, hello())
            kind, payload = exchange(connection, mark_frame(shard, op, **options))
        if kind == ERROR and payload[0] not in PASSING:
            raise MarkError(payload)
        return kind != ERROR and payload

    payload = wait_until(attempt, "no leader responds")
    applied, _, flags = struct.unpack_from("<QqB", payload)
    if len(payload) == 17:
        return Mark(applied, bool(flags & 1), 0, 0)
    kind_at = 18 + payload[17]
    version, _, _, _, since = struct.unpack_from("<QBBqQ", payload, kind_at + 2 + payload[kind_at + 1])
    return Mark(applied, bool(flags & 1), version, since)
