"""Time, threads and the log of a run, inside the simulation."""
import contextlib
import threading
import time
from typing import Any, Callable, Iterator

START = time.monotonic()


def now() -> float:
    return time.monotonic() - START


def sleep_until(moment: float) -> None:
    time.sleep(max(0, moment - now()))


def nanoseconds(seconds: float) -> int:
    return round(seconds * 1e9)


def say(text: str) -> None:
    print(f"{now():8.3f} {text}")


def require(condition: object, detail: object) -> None:
    """For what a run needs before it can check anything."""
    if not condition:
        raise RuntimeError(detail)


def comes_true(condition: Callable[[], object], seconds: float, every: float) -> bool:
    deadline = now() + seconds
    while not condition():
        if now() >= deadline:
            return False
        time.sleep(every)
    return True


def start_thread(function: Callable[..., object], *arguments: Any) -> threading.Thread:
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread


@contextlib.contextmanager
def threads() -> Iterator[Callable[..., None]]:
    """A function like start_thread(). The context ends when all of its threads have."""
    started: list[threading.Thread] = []
    yield lambda *call: started.append(start_thread(*call))
    for thread in started:
        thread.join()
