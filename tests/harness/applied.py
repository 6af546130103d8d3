"""Waiting until all nodes have applied a change.

A command returns once a quorum has stored its change, and the other nodes apply it a moment later. A test that goes on
to one of those would fail on a busy machine. So run() and the functions that send statements call wait_applied().

The status is read at the admin socket, which needs no token, leaves no audit event, and counts as no refused sender.
"""
import json
import os
import pathlib
import re
import socket
import time
from typing import Any, Optional

from .frames import STATUS, STATUS_OK, exchange, frame, hello
from .waiting import TIMEOUT, open_sites, wait_until

Status = dict[str, Any]

# `millrace config` waits for all nodes itself.
CHANGING_COMMAND = re.compile(r"(acknowledge|ca|db|monitor|role|token|uplink|cluster (set|revoke|confirm-clock))\b"
                              r"(?! (list|show|status|verify))")
CHANGING_STATEMENT = re.compile(r"(^|;)\s*(ALTER|CREATE|DROP|GRANT|REVOKE)\s", re.IGNORECASE)


def is_change(arguments: list[str]) -> bool:
    """Whether `millrace` with these arguments changes what the meta group stores."""
    if arguments[:1] == ["query"]:
        return any(map(CHANGING_STATEMENT.search, arguments))
    return bool(CHANGING_COMMAND.match(" ".join(arguments)))


def local_status(folder: pathlib.Path) -> Optional[Status]:
    """None if no node listens in this data directory."""
    try:
        directory = os.open(folder, os.O_PATH)  # The whole path may be too long for a socket.
    except OSError:
        return None
    try:
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(TIMEOUT)
            connection.connect(f"/proc/self/fd/{directory}/admin.sock")
            exchange(connection, hello())
            kind, payload = exchange(connection, frame(STATUS))
            return dict(json.loads(payload)) if kind == STATUS_OK else None
    except (ConnectionError, FileNotFoundError):
        return None
    finally:
        os.close(directory)


def lagging(statuses: list[Status], index: int) -> list[int]:
    """The nodes that follow a meta leader, and have not applied this entry. One that is cut off soon has no leader."""
    return [status["server"] for status in statuses if status["meta_leader"] and status["meta_applied"] < index]


def wait_site(site: Any) -> None:
    start = time.monotonic()

    def statuses() -> list[Status]:
        return [status for node in site.nodes if node.responds() and (status := local_status(node.dir))]

    def leader_index() -> Optional[list[int]]:
        """A node publishes its figures ten times a second, so they may be older than the change."""
        age_max_ms = (time.monotonic() - start) * 1000 - 1
        leaders = [status for status in statuses() if status["meta_leader"] == status["server"]]
        if any(status["shards"][0]["age_ms"] >= age_max_ms for status in leaders):
            return None
        return [min((status["meta_applied"] for status in leaders), default=0)]

    (index,) = wait_until(leader_index, "the status of the meta leader stays old", pause_max=0.03)
    wait_until(lambda: not lagging(statuses(), index),
               lambda: f"the nodes {lagging(statuses(), index)} do not apply entry {index}", pause_max=0.03)


def wait_applied() -> None:
    """Wait until the nodes of each open site have applied all that its meta leader has."""
    for site in list(open_sites):
        if len(site.nodes) > 1:
            wait_site(site)
