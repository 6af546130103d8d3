"""Blocks of loopback ports that no other test uses, in this process or another.

A block is reserved by a socket that stays bound to one of its ports, which no node uses. The reservation therefore
holds while nodes are starting or dead, and ends with the process.
"""
import contextlib
import os
import pathlib
import socket

BLOCK = 64
GUARD = 9  # The offset of the port that holds the reservation.

# Blocks lie below the ephemeral ports, which the kernel may assign to a connection at any time.
EPHEMERAL = int(pathlib.Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()[0])
BASES = range(10000, (EPHEMERAL if EPHEMERAL > 16384 else 32768) - BLOCK, BLOCK)

guards: dict[int, socket.socket] = {}


def try_reserve(base: int, count: int, may_linger: bool = False) -> bool:
    """Reserve the block at `base`, if it is free. With `may_linger`, closed connections do not count as a use."""
    guard = socket.socket()
    with contextlib.suppress(OSError):
        guard.bind(("127.0.0.1", base + GUARD))
        for offset in set(range(count)) - {GUARD}:
            with socket.socket() as probe:
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, may_linger)
                probe.bind(("127.0.0.1", base + offset))
        guards[base] = guard
        return True
    guard.close()
    return False


def reserve_ports(count: int) -> int:
    """Return a base such that the `count` ports from there on, except base + GUARD, are free until release_ports()."""
    # Parallel tests start their search in different places.
    worker = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0")[2:])
    first = worker * len(BASES) // 4 + os.getpid() % (len(BASES) // 4)
    for at in range(len(BASES)):
        if try_reserve(base := BASES[(first + at) % len(BASES)], count):
            return base
    raise RuntimeError("no free ports")


def release_ports(base: int) -> None:
    guards.pop(base).close()
