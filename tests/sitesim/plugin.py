"""The marker `simulated`: pytest runs such a test with a second pytest, in a simulation of its own.

The outer pytest applies the test's other markers, such as xfail. So the inner one reports how the test has ended,
through its exit code.
"""
import enum
import os
import pathlib
import shlex
import shutil
import sys
from typing import Any, Iterator

import pytest

from harness.programs import BIN, ROOT, SEED

from . import launch


TEMPORARY = pathlib.Path("/tmp/pytest")


class Outcome(enum.IntEnum):
    PASSED = 0
    ASSERTION_FAILED = 1
    OTHER_ERROR = 3
    SKIPPED = 76


class SimulatedTest(pytest.Item):
    """Stands in for a marked test outside the simulation."""

    def command(self) -> list[str]:
        names = [name for marker in self.iter_markers("simulated") for name in marker.args]
        variables = [f"{name}={os.environ[name]}" for name in names if name in os.environ]
        test = f"{self.path.relative_to(ROOT)}::{self.nodeid.partition('::')[2]}"
        return ["env", *variables, sys.executable, "-m", "pytest", "-q", "-rsP", "--runxfail",
                "--basetemp", str(TEMPORARY), test]

    def runtest(self) -> None:
        if not self.path.is_relative_to(ROOT):
            pytest.fail(f"a simulated test must be in a file below {ROOT}")
        if reason := launch.obstacle():
            pytest.skip(reason)
        result = launch.run(SEED, self.command())
        replay = f"PYTHONPATH=tests MILLRACE_BIN={BIN} python3 -m sitesim --seed {SEED} {shlex.join(self.command())}"
        print(f"{result.output}{result.simulated_s} s were simulated in {result.cpu_s} s of CPU time. Replay it with:")
        print(replay)
        if result.code == Outcome.SKIPPED:
            pytest.skip(result.output)
        if result.code != Outcome.PASSED:
            causes = [line for line in result.output.splitlines() if line.startswith(("E  ", "sitesim: "))]
            kind = AssertionError if result.code == Outcome.ASSERTION_FAILED else RuntimeError
            raise kind("\n".join([*causes, replay]))

    def repr_failure(self, excinfo: Any, style: Any = None) -> str:
        return f"{excinfo.typename}: {excinfo.value}"

    def reportinfo(self) -> tuple[Any, None, str]:
        return self.path, None, self.name


def stand_in_for(test: pytest.Item) -> SimulatedTest:
    assert test.parent is not None
    stand_in: SimulatedTest = SimulatedTest.from_parent(test.parent, name=test.name)
    for marker in test.own_markers:
        stand_in.add_marker(getattr(pytest.mark, marker.name).with_args(*marker.args, **marker.kwargs))
    return stand_in


class Outside:
    @pytest.hookimpl(tryfirst=True)
    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        items[:] = [stand_in_for(test) if test.get_closest_marker("simulated") else test for test in items]


class Inside:
    def __init__(self) -> None:
        self.outcome = Outcome.PASSED

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_makereport(self, call: Any) -> Iterator[None]:
        yield
        if call.excinfo is None:
            return
        if call.excinfo.errisinstance(pytest.skip.Exception):
            self.outcome = self.outcome or Outcome.SKIPPED
        elif call.when == "call" and call.excinfo.errisinstance(AssertionError):
            self.outcome = Outcome.ASSERTION_FAILED
        else:
            self.outcome = Outcome.OTHER_ERROR

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        session.exitstatus = self.outcome or session.exitstatus
        # Only now, since a test that wrote to the real folder itself would be another run.
        for log in TEMPORARY.rglob("*.log") if launch.KEEP.is_dir() else ():
            if log.parent.name != "log":  # Those are a node's Raft log.
                kept = launch.KEEP / log.relative_to(TEMPORARY)
                kept.parent.mkdir(parents=True, exist_ok=True)
                shutil.copyfile(log, kept)
