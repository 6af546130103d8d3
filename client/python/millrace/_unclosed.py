"""Clients that the program has not closed: their rows are still sent, and a failure sets the exit status.

Thread: any. A forked child inherits this state, so each entry names its process.
"""
import gc
import os
import sys
import threading
import weakref
from collections.abc import Callable
from typing import NoReturn

from ._errors import Error

_finalizers: dict["weakref.ref[object]", Callable[[], None]] = {}  # By client, until it is freed.
_failed: set[int] = set()  # The processes in which rows have failed.
_lock = threading.RLock()
_exit = os._exit


# ---- Closing --------------------------------------------------------------------------------------------------------

def watch(client: object, finalizer: Callable[[], None]) -> None:
    """Call the client's finalizer also at the end of a child of multiprocessing.

    A forked one leaves through os._exit(), which skips atexit. The finalizers of multiprocessing are no substitute:
    depending on the version, they run before the child's threads have ended, or cannot set its status.
    """
    _finalizers[weakref.ref(client, _finalizers.pop)] = finalizer
    process = sys.modules.get("multiprocessing.process")
    if process and process.parent_process() and os._exit is _exit:
        os._exit = _exit_child


def _exit_child(status: int) -> NoReturn:
    try:
        # The program's own call is meant to be immediate.
        if sys._getframe(1).f_globals.get("__package__") == "multiprocessing":
            status, earlier = status or 1, status  # In case closing is interrupted.
            for finalizer in _finalizers.copy().values():
                finalizer()
            status = earlier or int(os.getpid() in _failed)
    finally:
        _exit(status)


# ---- The exit status ------------------------------------------------------------------------------------------------

class _FailedExit:
    """Exits with 1. An atexit handler could do that only by skipping other handlers, and the closing of files. The
    attributes of `sys` are released after both. Python does not reveal the status that this replaces."""

    def __init__(self) -> None:
        self._process, self._getpid, self._collect, self._exit = os.getpid(), os.getpid, gc.collect, _exit

    def __del__(self) -> None:
        if self._process == self._getpid():
            self._collect()
            self._exit(1)


def report(error: Error) -> None:
    """Rows have failed, and no call is left to raise the error. So print it, and let the program fail."""
    error.__traceback__ = None  # Its frames would keep the files of the program open.
    with _lock:  # Replacing a _FailedExit would end the program at once.
        if os.getpid() not in _failed:
            _failed.add(os.getpid())
            native = sys.modules.get("millrace._native")
            if not (native and native.fail_at_exit()):
                setattr(sys, f"_millrace_failed_exit_{os.getpid()}", _FailedExit())
    print(f"millrace: a client was not closed, and its rows have failed: {error}", file=sys.stderr, flush=True)
