"""The search's seeds for the gate, a control that must fail, its shrinking, and the rules of its ledger."""
import math

import pytest

from harness import SEED
from sitesim import launch
from sitesim.search import runner
from sitesim.search.case import Case
from sitesim.search.findings import Violation
from sitesim.search.ledger import Ledger, Operation

GROUPS, SEEDS_IN_GROUP = 4, 5


@pytest.fixture
def simulation():
    if reason := launch.obstacle():
        pytest.skip(reason)


@pytest.mark.parametrize("group", range(GROUPS))
def test_seeds_break_no_promise(simulation, group):
    first = SEED + group * SEEDS_IN_GROUP
    for seed in range(first, first + SEEDS_IN_GROUP):
        report = runner.run(Case(seed))
        print(f"seed {seed}: {report.counts}")
        assert not report.violations, runner.explain_shrunk(report)
        assert report.counts["writes acknowledged"] > 0


def test_disks_that_ignore_syncs_are_found(simulation):
    """A power cut can spare the sectors that matter, so this takes the first of several seeds that fails."""
    reports = (runner.run_once(Case(seed, kept_faults=(), disks_ignore_syncs=True)) for seed in range(SEED, SEED + 10))
    report = next(each for each in reports if each.violations)
    assert report.violations[0].check != "no report", runner.explain(report)
    assert f"--seeds {report.case.seed} 1 --ignore-syncs --faults" in runner.explain(report)


def test_shrinking_keeps_the_faults_that_a_violation_needs(monkeypatch):
    wrong, other = Violation("wrong row", ""), Violation("status", "")

    def run_once(case):
        return runner.Report(case, [wrong if {1, 3} <= set(case.kept_faults) else other], {}, None)

    monkeypatch.setattr(runner, "run_once", run_once)
    report = runner.shrink(run_once(Case(1, kept_faults=(0, 1, 2, 3, 4))), wrong)
    assert report.case.kept_faults == (1, 3)


def ledger_of(*operations):
    """Each operation on one row is its value, its start, the last moment of its effect, and whether it succeeded."""
    ledger = Ledger()
    for value, began, effective_until, is_acknowledged in operations:
        ledger.add(Operation("a", range(1), value, began, effective_until=effective_until,
                             is_acknowledged=is_acknowledged))
    return ledger


def accepts(ledger, value):
    return not list(ledger.wrong_rows("a", {} if value is None else {0: value}))


@pytest.mark.parametrize("operations, allowed", [
    pytest.param([], {None}, id="no value is invented"),
    pytest.param([(1, 0, 1, True)], {1}, id="an acknowledged value stays"),
    pytest.param([(1, 0, 1, False)], {None, 1}, id="a failed write may be stored"),
    pytest.param([(1, 0, -math.inf, False)], {None}, id="a write that was not sent is not"),
    pytest.param([(1, 0, 1, False), (2, 2, 3, True)], {2}, id="a failed write replaces no later one"),
    pytest.param([(1, 0, 10, False), (2, 2, 3, True)], {1, 2}, id="unless it has not expired"),
    pytest.param([(1, 0, 1, True), (None, 2, 3, True)], {None}, id="a deleted row stays away"),
    pytest.param([(1, 0, 1, True), (None, 2, 3, False)], {None, 1}, id="a failed delete may be applied"),
    pytest.param([(None, 0, 1, True), (2, 2, 3, True)], {2}, id="a delete removes no later row"),
])
def test_the_ledger_allows_what_the_manual_does(operations, allowed):
    assert {value for value in (None, 1, 2) if accepts(ledger_of(*operations), value)} == allowed


def test_a_value_that_was_read_does_not_go_back():
    ledger = ledger_of((1, 0, 1, True), (2, 2, 3, False))
    assert accepts(ledger, 1)
    assert accepts(ledger, 2)
    assert not accepts(ledger, 1)
