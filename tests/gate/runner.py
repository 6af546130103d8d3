"""Runs steps, each into a log of its own, and records their results for support/summary.py.

Invariants  A step runs at most once, and only if all steps that it needs have passed. Two steps of one lane, or with
            one build folder, never run at the same time. Each step ends with a recorded result.
Limits      A step that takes longer than its timeout fails.
Processes   One thread starts each step in a process group of its own, and signals only those groups.
"""
import contextlib
import dataclasses
import enum
import os
import pathlib
import signal
import subprocess
import time
from collections.abc import Iterable

TIME_SCALE = int(os.environ.get("TIME_SCALE", "1"))
GRACE = 30  # Seconds from SIGINT, at which pytest stops its clusters, to SIGKILL.
CANNOT_RUN = 77  # The exit code of a step that this machine cannot run. Its last line says why.


class Lane(enum.Enum):
    """Clusters and test hosts wait much of the time, so the lanes run side by side."""
    MAIN = enum.auto()
    HOSTS = enum.auto()
    IDLE = enum.auto()  # Only computes, at the lowest priority.


@dataclasses.dataclass(frozen=True)
class Step:
    name: str
    command: str  # For the shell.
    needs: tuple["Step", ...] = ()
    wants: tuple["Step", ...] = ()  # Like `needs`, but they only have to end.
    purposes: str = ""  # For install_deps.sh.
    lane: Lane = Lane.MAIN
    folder: str = ""  # The build folder in which it changes the state of Ninja or CTest.
    is_fatal: bool = False  # If it fails, no further step starts.
    timeout: float = 3000  # Seconds, which TIME_SCALE multiplies.


@dataclasses.dataclass
class Job:
    step: Step
    process: "subprocess.Popen[bytes]"
    started: float
    interrupted: float | None = None

    def signal(self, number: int) -> None:
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.killpg(self.process.pid, number)

    def stop(self) -> None:
        """Call this until the process has ended."""
        if self.interrupted is None:
            self.interrupted = time.monotonic()
            self.signal(signal.SIGINT)
        elif time.monotonic() > self.interrupted + GRACE:
            self.signal(signal.SIGKILL)


def with_dependencies(steps: Iterable[Step]) -> list[Step]:
    """Each step once, after those that it needs or wants."""
    found: dict[str, Step] = {}
    for step in steps:
        for each in (*with_dependencies(step.needs + step.wants), step):
            first = found.setdefault(each.name, each)
            assert first.command == each.command, f"two different steps are named {each.name}"
    return list(found.values())


class Runner:
    def __init__(self, logs: pathlib.Path, may_skip: bool) -> None:
        self.logs, self.may_skip = logs, may_skip
        self.results: dict[str, str] = {}
        self.jobs: list[Job] = []
        self.has_fatal_failure = False
        self.is_interrupted = False

    def run(self, steps: Iterable[Step]) -> None:
        waiting = [step for step in with_dependencies(steps) if step.name not in self.results]
        while waiting or self.jobs:
            waiting = [step for step in waiting if not self.try_start(step)]
            time.sleep(0.05)
            self.jobs = [job for job in self.jobs if not self.try_finish(job)]

    def try_start(self, step: Step) -> bool:
        if any(other.name not in self.results for other in step.needs + step.wants):
            return False
        if missing := [other.name for other in step.needs if self.results[other.name] != "passed"]:
            self.leave_out(step, "skipped", f"it needs {missing[0]}")
        elif self.is_interrupted:
            self.leave_out(step, "failed", "the run was interrupted")
        elif self.has_fatal_failure:
            self.leave_out(step, "skipped", "an earlier step failed")
        elif any(job.step.lane == step.lane or job.step.folder == step.folder != "" for job in self.jobs):
            return False
        else:
            command = ["nice", "-n", "19" if step.lane == Lane.IDLE else "0", "sh", "-ec", step.command]
            with self.log_of(step).open("wb") as log:
                process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, process_group=0)
            self.jobs.append(Job(step, process, time.monotonic()))
        return True

    def try_finish(self, job: Job) -> bool:
        seconds, log = time.monotonic() - job.started, self.log_of(job.step)
        pid, status, usage = os.wait4(job.process.pid, os.WNOHANG)
        if pid == 0:
            if self.is_interrupted or seconds > job.step.timeout * TIME_SCALE:
                job.stop()
            return False
        code = job.process.returncode = os.waitstatus_to_exitcode(status)
        if job.interrupted is not None:
            job.signal(signal.SIGKILL)
            with log.open("a") as text:
                print(f"\nThe step was stopped after {seconds:.0f} s.", file=text)
            result = "failed"
        else:
            result = "passed" if code == 0 else "skipped" if code == CANNOT_RUN and self.may_skip else "failed"
        self.has_fatal_failure |= job.step.is_fatal and result == "failed"
        self.record(job.step, result, f"{seconds:4.0f} s {usage.ru_utime + usage.ru_stime:5.0f} CPU s   {log}")
        return True

    def log_of(self, step: Step) -> pathlib.Path:
        return self.logs / f"{step.name}.log"

    def leave_out(self, step: Step, result: str, reason: str) -> None:
        self.log_of(step).write_text(reason + "\n")
        self.record(step, result, reason)

    def record(self, step: Step, result: str, detail: str) -> None:
        assert step.name not in self.results
        self.results[step.name] = result
        with (self.logs / f"{result}-steps").open("a") as names:
            print(step.name, file=names)
        word = {"passed": "ok", "failed": "FAILED"}.get(result, result)
        print(f"{step.name:28} {word:7} {detail}", flush=True)
