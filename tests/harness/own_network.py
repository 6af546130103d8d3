"""Tests with a network and a resolv.conf of their own, in which other programs keep their default ports and times."""
from __future__ import annotations

import contextlib
import os
import socket
import struct
import subprocess
import sys
import threading
from collections.abc import Iterator

import pytest

INSIDE = "MILLRACE_TEST_OWN_NETWORK"
FIRST_DNS, SECOND_DNS = "127.0.0.53", "127.0.0.54"
TIMEOUT_S = 900


def is_inside(request: pytest.FixtureRequest) -> bool:
    """Outside, run the calling test again in new namespaces, and return False once it has passed there."""
    if INSIDE in os.environ:
        return True
    folder = request.getfixturevalue("tmp_path")
    (folder / "resolv.conf").write_text(f"nameserver {FIRST_DNS}\nnameserver {SECOND_DNS}\n")
    script = 'ip link set lo up && mount --bind "$0" /etc/resolv.conf && exec "$@"'
    done = subprocess.run(
        ["unshare", "--net", "--mount", "--pid", "--kill-child", "--mount-proc", "sh", "-c", script,
         folder / "resolv.conf", sys.executable, "-m", "pytest", f"{request.path}::{request.node.name}", "-m", "stock"],
        env={**os.environ, INSIDE: "1"}, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
        timeout=TIMEOUT_S, check=False)
    assert done.returncode == 0, done.stdout[-8000:]
    return False


def _respond(server: socket.socket) -> None:
    while True:
        query, client = server.recvfrom(512)
        end = query.index(b"\0", 12) + 5
        is_known = query[:end - 5].endswith(b"\4test")
        has_address = is_known and query[end - 4:end - 2] == b"\0\1"
        record = struct.pack(">HHHIH4B", 0xc00c, 1, 1, 60, 4, 127, 0, 0, 1) if has_address else b""
        head = struct.pack(">5H", 0x8180 if is_known else 0x8183, 1, has_address, 0, 0)
        server.sendto(query[:2] + head + query[12:end] + record, client)


@contextlib.contextmanager
def dead_first_dns_server() -> Iterator[None]:
    """The first server is silent. At the second, each name under .test has the address 127.0.0.1."""
    assert INSIDE in os.environ
    with socket.socket(type=socket.SOCK_DGRAM) as first, socket.socket(type=socket.SOCK_DGRAM) as second:
        first.bind((FIRST_DNS, 53))
        second.bind((SECOND_DNS, 53))
        threading.Thread(target=_respond, args=(second.dup(),), daemon=True).start()
        yield
