"""The hosts and links of the simulation in which this process runs."""
import ctypes
import functools
import itertools
import os
import pathlib
import random
import threading
from typing import Any, Optional

from . import power

HOST_COUNT = 62
MS = 10 ** 6
SECOND = 10 ** 9


class Library(ctypes.PyDLL):
    def __getattr__(self, name: str) -> Any:
        try:
            return super().__getattr__(name)
        except AttributeError:
            raise AttributeError("this runs only in a simulation; give the test the marker `simulated`") from None


library = Library(None)


@functools.cache
def is_simulated() -> bool:
    return hasattr(library, "sitesim_get")


if is_simulated():
    library.sitesim_get.argtypes = [ctypes.c_char_p, ctypes.c_int, ctypes.c_int]
    library.sitesim_get.restype = ctypes.c_int64
    library.sitesim_set.argtypes = [*library.sitesim_get.argtypes, ctypes.c_int64]


def is_paused(pid: int) -> bool:
    """Whether a process has got SIGSTOP. The kernel does not know, because it only gets no turn."""
    return is_simulated() and bool(library.sitesim_is_paused(pid))


class Switch:
    """A number of a host or a link that the simulation holds. It is 0 at first, unless its comment says otherwise."""

    def __init__(self, least: int = 0, most: int = 10 ** 18) -> None:
        self.least, self.most = least, most

    def __set_name__(self, _: type, name: str) -> None:
        self.name = name.encode()

    def __get__(self, owner: Any, _: Optional[type] = None) -> int:
        return int(library.sitesim_get(self.name, *owner.keys[0]))

    def __set__(self, owner: Any, value: float) -> None:
        if not self.least <= value <= self.most or 0 < value < 1:
            raise ValueError(f"{self.name.decode()} must be a whole number from {self.least} to {self.most}, "
                             f"not {value}")
        for key in owner.keys:
            library.sitesim_set(self.name, *key, int(value))


class Host:
    """A machine with an address, clocks and a disk.

    Inside `with host:`, the calling thread is on that host. So are the sockets, threads and processes that it creates
    there, for all their lives.
    """
    __slots__ = ("number", "address", "keys")
    origins = threading.local()

    is_off = Switch()  # It takes no packets. cut_power() sets this.
    shares_loopback = Switch()  # All such hosts reach each other's ports at 127.0.0.1.

    clock_offset_ns = Switch(-4 * 10 ** 18, 4 * 10 ** 18)  # How far the wall clock is ahead.
    suspended_ns = Switch()  # How far the boot clock is ahead of the monotonic one.
    clock_is_synchronized = Switch()  # What adjtimex() reports; true at first.
    clock_is_coarse = Switch()  # The wall clock shows whole seconds.

    preempt_one_in = Switch()  # A thread lets others run at one in so many locks, sends and writes.
    stall_ns = Switch()  # One in twenty preemptions lasts for up to this time.

    sync_ns = Switch()  # What each sync takes in addition to about 1 ms. A change affects those in progress.
    disk_bytes_per_s = Switch()  # A sync waits until earlier writes have passed at this rate. 0 is no limit.
    read_ns = Switch()  # The same for each read of a segment.
    disk_is_full = Switch()  # The disk reports no free space, though writes still succeed.
    syncs_fail = Switch()
    seals_fail = Switch()  # A segment cannot be given its name, for lack of space.
    ignores_syncs = Switch()  # The sync of a file succeeds, but makes nothing durable.
    steps_until_power_cut = Switch()  # It goes off at this write, sync or rename. Then call cut_power().

    def __init__(self, number: int) -> None:
        if not 1 <= number <= HOST_COUNT + 1:
            raise ValueError(f"there is no host {number}; use a number from 1 to {HOST_COUNT}")
        self.number, self.address, self.keys = number, f"10.0.0.{number}", [(number, 0)]

    def __repr__(self) -> str:
        return f"host{self.number}"

    def __enter__(self) -> "Host":
        vars(self.origins).setdefault("stack", []).append(library.sitesim_move_to(self.number))
        return self

    def __exit__(self, *_: object) -> None:
        library.sitesim_move_to(self.origins.stack.pop())

    def cut_power(self, folder: "str | os.PathLike[str]") -> int:
        """Kill its processes without a word to their peers, and lose some of what they have not synced below `folder`.

        Returns the number of sectors that were lost.
        """
        if not os.path.isdir(folder):
            raise NotADirectoryError(f"{folder} is no folder, so a power cut could lose nothing in it")
        self.steps_until_power_cut = 0
        library.sitesim_power_off(self.number)
        return power.lose_unsynced(pathlib.Path(folder), random.Random(os.urandom(8)))

    def power_on(self) -> None:
        self.is_off = False


DRIVER = Host(HOST_COUNT + 1)  # The host of the first process. Its disk loses nothing.
loopback_numbers = itertools.count(1)
if is_simulated():
    DRIVER.shares_loopback = True  # A test may open its ports before it creates the first node.


def new_loopback_host() -> Host:
    """A further host, which the driver and the other such hosts reach at 127.0.0.1."""
    host = Host(next(loopback_numbers))
    host.shares_loopback = True
    return host


class Link:
    """The path between two hosts. Each direction has the whole rate."""
    __slots__ = ("keys",)

    delay_ns = Switch()  # One way; 0.1 ms at first. Each packet takes up to 0.2 ms more.
    bytes_per_s = Switch()  # 0 means no limit.
    loss_ppm = Switch(most=10 ** 6)  # How many of a million packets are lost.
    packet_size_max = Switch()  # Larger packets, with their headers, are lost. 0 means no limit.
    packets_left = Switch(least=-1)  # It is cut after so many. -1, as at first, means no limit.

    def __init__(self, one: Host, other: Host) -> None:
        self.keys = [(one.number, other.number), (other.number, one.number)]

    def cut(self) -> None:
        self.packets_left = 0

    def restore(self) -> None:
        """Undo cut() or `packets_left`. The other switches stay."""
        self.packets_left = -1
