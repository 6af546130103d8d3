"""No sequence of ordinary operations erases a value, or a rollup of it, that no command covered (harness/model.py).

SEED chooses the first seed, MODEL_SEEDS their number, and MODEL_STEPS the length of each run.
"""
import os
import re
import shutil

import pytest

from harness import SEED
from harness.ledger import Violation
from harness.model import Model

SEEDS = int(os.environ.get("MODEL_SEEDS", "3"))
STEPS = int(os.environ.get("MODEL_STEPS", "60"))

# The center's rows are read before its rollups, so a loss may first show in either.
CENTER_LOSES = r"(at the center, .* of north|at hq, the rollup .*'north'.*) went from \d+"
ROLLUP_FALLS = r"at north, the rollup .* went from \d+"
# For each rule: the steps that need it, and what the ledger finds without it.
RULES = {
    "removed_rows": ([Model.reinstall_site, Model.write, Model.settle, Model.drop_table], CENTER_LOSES),
    "delete_once": ([Model.stop_gateway, Model.delete_series, Model.write_at_center], CENTER_LOSES),
    "pruning": ([Model.prune] * 2, f"{CENTER_LOSES}|{ROLLUP_FALLS}"),
    "local": ([Model.delete_locally] * 2, f"{CENTER_LOSES}|{ROLLUP_FALLS}"),
    "rollup_windows": ([Model.delete_series] * 2, ROLLUP_FALLS),
    "rollup_first": ([Model.write_and_prune] * 5, r"at north, the rollup .* but had rows of \d+"),
    "cycles": ([Model.close_cycle], r"north lacks \[\], and should not have \[\(Key\(site='\w+'"),
    "history": ([Model.stop_gateway, Model.write, Model.restore_site, Model.overwrite, Model.settle,
                 Model.restore_site], CENTER_LOSES + r" to \d+"),
}
ATTEMPTS = 5


def run(directory, seed, steps, script=(), **options):
    model = Model(directory, seed, **options)
    try:
        model.run(steps, script)
    finally:
        print(f"SEED={seed}", *model.history, sep="\n")
    shutil.rmtree(directory)


@pytest.mark.parametrize("seed", [SEED, *(pytest.param(SEED + n, marks=pytest.mark.extra) for n in range(1, SEEDS))])
def test_only_what_a_command_covered_disappears(tmp_path, seed):
    run(tmp_path / "model", seed, STEPS)


@pytest.mark.long
@pytest.mark.parametrize("rule", RULES)
def test_the_model_fails_without_a_rule_and_passes_with_it(tmp_path, rule):
    script, symptom = RULES[rule]
    options = {"steps": len(script), "script": script, "modes": ["forward-except-pruning"]}
    # Timing can hide a fault from one run.
    for seed in range(1, 1 + ATTEMPTS):
        try:
            run(tmp_path / f"off-{seed}", seed, environment={"MILLRACE_FAULT": f"rule.{rule}:broken:1"}, **options)
        except Violation as violation:
            assert re.match(symptom, str(violation)), violation
            break
    else:
        pytest.fail(f"{ATTEMPTS} seeds have passed without the rule")
    run(tmp_path / "on", seed, **options)
