"""Lets a server that runs as `postgres` reach a socket that only root may open.

The relay listens in a folder that only root and the group `postgres` can enter. All sessions share it, so it is a
process of its own, which ends within a second of the server.
"""
import contextlib
import os
import pathlib
import socket
import threading
from typing import Callable

from postgresql import server_user


def copy(source: socket.socket, target: socket.socket) -> None:
    """When either side closes, end both directions. The node then cancels the query in flight."""
    with contextlib.suppress(OSError):
        while data := source.recv(256 * 1024):
            target.sendall(data)
    for side in (source, target):
        with contextlib.suppress(OSError):
            side.shutdown(socket.SHUT_RDWR)


def forward(client: socket.socket, target: str) -> None:
    with client, socket.socket(socket.AF_UNIX) as node:
        if node.connect_ex(target) != 0:
            return  # The client sees a closed connection, and retries.
        requests = threading.Thread(target=copy, args=(client, node), daemon=True)
        requests.start()
        copy(node, client)
        requests.join()


def accept(listener: socket.socket, target: str, is_needed: Callable[[], bool]) -> None:
    # The locks, the terminal and the pipes of the session must not outlive it.
    os.setsid()
    os.chdir("/")
    null = os.open(os.devnull, os.O_RDWR)
    for descriptor in (0, 1, 2):
        os.dup2(null, descriptor)
    os.closerange(3, listener.fileno())
    os.closerange(listener.fileno() + 1, max(map(int, os.listdir("/proc/self/fd"))) + 1)
    listener.settimeout(1)
    while is_needed():
        with contextlib.suppress(TimeoutError):
            threading.Thread(target=forward, args=(listener.accept()[0], target), daemon=True).start()


def start(path: pathlib.Path, target: str, is_needed: Callable[[], bool]) -> None:
    """Relay connections from `path` to `target` while `is_needed`, unless a process already does."""
    with socket.socket(socket.AF_UNIX) as probe:
        if probe.connect_ex(str(path)) == 0:
            return
    path.unlink(missing_ok=True)
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(path))
        os.chown(path, 0, server_user().pw_gid)
        path.chmod(0o660)
        listener.listen()
        if os.fork() == 0:
            try:
                accept(listener, target, is_needed)
            finally:
                os._exit(0)
