"""Run a program on a pseudo-terminal, and respond to its prompts."""
import contextlib
import fcntl
import os
import pty
import select
import struct
import termios
from typing import Any

from .programs import spawn
from .waiting import TIMEOUT

PROMPT = "Continue? [y/N]"


def run_on_terminal(*command: Any, typed: str = "\n", **options: Any) -> tuple[int, str]:
    """Return the exit code and the screen of a program on 80 columns. The options are those of spawn().

    The kernel delivers a terminal's output in the background, so one read can miss some even after the program has
    exited. The screen is complete only when a read fails because the program's side is closed.
    """
    ours, theirs = pty.openpty()
    fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("4H", 24, 80, 0, 0))
    streams: dict[str, Any] = dict(stdin=theirs, stdout=theirs, stderr=theirs)
    process = spawn(*command, **streams | options)
    os.close(theirs)
    screen = b""
    with contextlib.suppress(OSError):
        while select.select([ours], [], [], TIMEOUT)[0] and (more := os.read(ours, 65536)):
            screen += more
            if screen.endswith(PROMPT.encode() + b" "):
                os.write(ours, typed.encode())
    os.close(ours)
    return process.wait(timeout=TIMEOUT), screen.decode().replace("\r\n", "\n")
