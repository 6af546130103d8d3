"""The log of a run, the outages that it has caused, and the threads that run beside it."""
import contextlib
import dataclasses
import math
import threading
import time
import traceback
from typing import Callable, Iterator


@dataclasses.dataclass
class Outage:
    """It lasts from just before the fault until everything has recovered, in seconds of the wall clock."""
    what: str
    is_at_site: bool  # If not, it concerns only the center or the link, and excuses nothing at the site.
    began: float
    ended: float = math.inf


class Timeline:
    def __init__(self) -> None:
        self.began = time.time()
        self.outages: list[Outage] = []
        self.errors: list[str] = []

    def clock(self, moment: float) -> str:
        return "{:2}:{:02}".format(*divmod(max(0, int(moment - self.began)), 60))

    def say(self, text: str) -> None:
        print(f"{self.clock(time.time())}  {text}", flush=True)

    def sleep_until(self, seconds: float) -> None:
        time.sleep(max(0, self.began + seconds - time.time()))

    @contextlib.contextmanager
    def outage(self, what: str, is_at_site: bool = True) -> Iterator[None]:
        self.say(what)
        self.outages.append(outage := Outage(what, is_at_site, time.time()))
        try:
            yield
        finally:
            outage.ended = time.time()

    def excuses(self, began: float, ended: float) -> bool:
        """Whether this period overlaps an outage of the site."""
        return any(each.is_at_site and each.began <= ended and began <= each.ended for each in self.outages)

    @contextlib.contextmanager
    def surviving(self, what: str) -> Iterator[None]:
        """A run is too long to end at its first error, so that is noted for a check."""
        try:
            yield
        except Exception as error:
            self.errors.append(f"{self.clock(time.time())} {what}: {error} {getattr(error, 'stderr', '')}")
            self.say(f"ERROR {self.errors[-1]}\n{traceback.format_exc()}")


class Routine:
    """Calls a function in a thread of its own, with a pause before each call, until stop()."""

    def __init__(self, timeline: Timeline, function: Callable[[], None], pause: float) -> None:
        def repeat() -> None:
            while not self.is_stopping.wait(pause):
                with timeline.surviving(function.__qualname__):
                    function()

        self.is_stopping = threading.Event()
        self.thread = threading.Thread(target=repeat, daemon=True)
        self.thread.start()

    def stop(self) -> None:
        self.is_stopping.set()
        self.thread.join()
