"""The time scale of all tests.

A test waits for a state, not for a duration. A deadline only ends a test that would otherwise hang, so there is one
for everything, and it is generous. TIME_SCALE in the environment multiplies it, for emulators and crowded machines.
"""
import os
import re
import time
from typing import Any, Callable, Optional, TypeVar

from sitesim import control

TIME_SCALE = int(os.environ.get("TIME_SCALE", "1"))
TIMEOUT = 120 * TIME_SCALE

# The programs have time limits too, which a busy machine would exceed. Those of 30 s must stay below TIMEOUT, so that
# a program reports its own error. Benchmarks set this to 1, and then get the defaults.
PROGRAM_TIME_SCALE = int(os.environ.get("PROGRAM_TIME_SCALE", 3 * TIME_SCALE))

# For a socket that the node is expected to close. This one cannot be scaled: after 2 min (limits.idle) the node closes
# any silent connection, and the test would pass for the wrong reason.
CLOSE_TIMEOUT = 50

# The longest pause between checks that each start a program, which takes tens of milliseconds with a sanitizer.
COMMAND_PAUSE = 0.3

# In a simulation, only the checks take real time. So a pause may last for this share of the wait so far, up to a limit.
SIMULATED_PAUSE_SHARE = 0.1
SIMULATED_PAUSE_MAX = 1.0

# What a node responds while it has no leader, or has only just found one.
ELECTION = r"leader|\byet\b|has not caught up"

# For each open site, whether it has a long election timeout.
open_sites: dict[Any, bool] = {}

Result = TypeVar("Result")


def wait_until(condition: Callable[[], Optional[Result]], what: object, timeout: float = TIMEOUT,
               pause_max: float = 0.1) -> Result:
    """Return the first true result of `condition`. At the deadline, fail with `what`, which may be a function."""
    start, pause = time.monotonic(), 0.01
    while not (result := condition()):
        waited = time.monotonic() - start
        if waited > timeout:
            raise AssertionError(f"after {timeout:.0f} s: {what() if callable(what) else what}")
        pause_min = min(waited * SIMULATED_PAUSE_SHARE, SIMULATED_PAUSE_MAX) if control.is_simulated() else 0
        time.sleep(max(pause, pause_min))
        pause = min(pause * 1.5, pause_max)
    return result


def expects_elections() -> bool:
    """With the default timeout, an election can begin at any time on a busy machine. With a long one, it is a fault."""
    return not (open_sites and all(open_sites.values()))


def past_elections(request: Callable[[], tuple[int, str]]) -> tuple[int, str]:
    """Repeat an HTTP request while its 503 reports an election that the test expects; return status and body.

    Any other response, including any other 503, is final.
    """
    responses = []

    def is_final() -> bool:
        responses.append(request())
        status, body = responses[-1]
        return not (status == 503 and expects_elections() and re.search(ELECTION, body))

    wait_until(is_final, lambda: responses[-1])
    return responses[-1]
