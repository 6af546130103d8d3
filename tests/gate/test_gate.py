"""The gate must be able to fail, and must leave no test out."""
import shutil

import pytest

from gate import coverage, runner
from gate.runner import Lane, Runner, Step, with_dependencies
from gate.stages import FRESH_SEED, QUICK_ALONE, STAGES, SWEEPS
from harness import ROOT, must, run
from support import checks, summary


def results(logs, *steps, may_skip=True):
    machine = Runner(logs, may_skip)
    machine.run(steps)
    return machine.results


def commands(*stages):
    return " ".join(step.command for stage in stages for step in with_dependencies(STAGES[stage][1]))


@pytest.mark.parametrize("command", ["false", "false; true", "kill -9 $$", "no-such-program"])
def test_a_failure_stops_only_the_steps_that_need_it(tmp_path, command):
    broken = Step("broken", command)
    assert results(tmp_path, Step("needs", "true", (broken,)), Step("lint-wants", "true", wants=(broken,))) == {
        "broken": "failed", "needs": "skipped", "lint-wants": "passed"}
    assert summary.add_up(tmp_path)[:2] == (1, 1)


def test_nothing_starts_after_a_fatal_failure(tmp_path):
    assert results(tmp_path, Step("a", "false", is_fatal=True), Step("b", "true")) == {"a": "failed", "b": "skipped"}


@pytest.mark.parametrize("may_skip, result", [(True, "skipped"), (False, "failed")])
def test_a_step_that_cannot_run_fails_in_ci(tmp_path, may_skip, result):
    assert results(tmp_path, Step("a", "exit 77"), may_skip=may_skip) == {"a": result}


def test_a_step_that_hangs_is_killed(tmp_path, monkeypatch):
    monkeypatch.setattr(runner, "GRACE", 0)
    assert results(tmp_path, Step("a", "trap '' INT; sleep 100", timeout=0.3)) == {"a": "failed"}


def test_lanes_overlap_but_not_in_one_build_folder(tmp_path):
    alone = f"mkdir {tmp_path}/lock; sleep 0.2; rmdir {tmp_path}/lock; touch {tmp_path}/done"
    found = results(tmp_path, Step("waits", f"timeout 100 sh -c 'until [ -e {tmp_path}/done ]; do sleep 0.1; done'"),
                    Step("a", alone, lane=Lane.HOSTS, folder="x"), Step("b", alone, lane=Lane.IDLE, folder="x"))
    assert set(found.values()) == {"passed"}


def test_the_stages_of_earlier_releases_remain_and_can_be_combined():
    assert set("quick all rest style lint unit stress fuzz sim integration long compilers package fleet-short fleet "
               "debian cross clients extra kubernetes opcua embedded sql".split()) <= set(STAGES)
    assert with_dependencies([*QUICK_ALONE, *(step for _, steps in STAGES.values() for step in steps)])


def test_each_folder_of_python_tests_is_in_the_gate_or_a_sweep():
    folders = {path.relative_to(ROOT).parts[1] for path in ROOT.glob("tests/*/**/test_*.py")}
    # Tests of `integration` and `clients` run those of `python`, each with another installation of the package.
    assert {folder for folder in folders if f"tests/{folder}" not in commands("all", *SWEEPS)} == {"python"}


def test_the_soak_test_is_the_last_part_of_deploy_and_has_time_for_its_hour():
    last = f"deploy:{len(SWEEPS['deploy'])}"
    assert {name for name in STAGES if "tests/soak" in commands(name)} == {"soak", "deploy", last}
    assert all(step.timeout > 3600 for step in STAGES[last][1])


def test_only_the_search_draws_a_seed():
    assert {name.split(":")[0] for name in STAGES if FRESH_SEED in commands(name)} == {"search"}


def test_the_parts_have_each_test_once():
    def collected(*options):
        output = must(run("/usr/bin/python3", "-m", "pytest", "--collect-only", "-q", ROOT / "tests/integration/start",
                          *options))
        return [line for line in output.splitlines() if "::" in line]

    first, second = collected("--part", "1/2"), collected("--part", "2/2")
    assert first and second and sorted(first + second) == sorted(collected())


def test_clang_tidy_sees_new_and_changed_files_also_of_tests(tmp_path):
    fault = "int same(int a);\nint same(int a)\n{\n    return a == a;\n}\n"
    checks.plant(tmp_path, {"node/old.c": fault, "node/changed.c": "", "tests/older_files.txt": "tests/older.c\n"})
    for name in ("tests/lint.sh", ".clang-tidy", "CMakeLists.txt"):
        shutil.copy(ROOT / name, tmp_path / name)
    commit = must(run("sh", "-ec", "git init -q; git add .; git write-tree", cwd=tmp_path)).strip()
    new = ("node/changed.c", "node/new.h", "tests/new.c", "tests/new.h")
    checks.plant(tmp_path, dict.fromkeys((*new, "tests/older.c"), fault) | {"tests/releases.txt": f"0.1 {commit}\n"})
    for linter, expected in (("clang-tidy", new), ("clang-tidy-all", (*new, "node/old.c"))):
        result = run(tmp_path / "tests/lint.sh", linter, environment={"SINCE": ""})
        found = {line.split(":")[0] for line in result.stdout.splitlines() if "misc-redundant-expression" in line}
        assert result.returncode == 1 and found == {str(tmp_path / name) for name in expected}


def test_coverage_counts_branches_and_lists_the_functions_that_never_ran(tmp_path, capsys):
    checks.plant(tmp_path, {"node/a.c": "void spare(void) {}\nint main(int n, char **w) { if (n > 1) spare(); }\n",
                            "storage/b.c": "void unlinked(void) {}\n"})
    must(run("sh", "-ec", "gcc --coverage node/a.c -o a; gcc --coverage -c storage/b.c", cwd=tmp_path))
    assert coverage.main(tmp_path, tmp_path) == 1
    must(run(tmp_path / "a"))
    assert coverage.main(tmp_path, tmp_path) == 0
    assert "node 50.0% of 2 50.0% of 2 50.0% of 2" in " ".join(capsys.readouterr().out.split())
    assert (tmp_path / "never-run.txt").read_text() == "node/a.c:1: spare\nstorage/b.c:1: unlinked\n"
