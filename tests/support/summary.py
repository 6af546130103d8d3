#!/usr/bin/env python3
"""Add up what check.sh has run: the JUnit files of CTest and pytest, and steps that failed.

A unit test program counts as the Criterion tests in it, a pytest file as its test functions,
everything else as one. A step that failed without a failed test counts as one failure; a linter or
an inspection that passed, as one test. Skipped tests and steps are named and counted. With CI=true, a
skipped test has failed, unless MAY_SKIP lists it.

    summary.py LOGS             prints what was skipped, the last lines of each failure, the names of
                                the failures, and then "N passed, N failed" and, if there are any,
                                ", N skipped"; exits 1 if any failed
    summary.py --self-test      shows that failures of every kind are counted
"""
import os
import pathlib
import re
import sys
import tempfile
import xml.etree.ElementTree as tree

CRITERION = re.compile(
    r"Synthesis: Tested: (\d+) \| Passing: (\d+) \| Failing: (\d+) \| Crashing: (\d+)")

TELLING = re.compile(
    r"SEED=|^\[----\] +\S|^\[FAIL\]|^\[CRASH|ERROR: |WARNING: Thread|runtime error:")
TELLING_LINES = 20
LAST_LINES = 12
CAUSE_COLUMNS = 200

# Tests that CI may skip, as "STEP CLASS.NAME". A skip goes unnoticed, so any other would end as a test that never runs.
MAY_SKIP = re.compile("|".join((
    r"(asan|coverage)-clusters.*\btest_install\.",  # What is shipped is not instrumented.
    r"asan-clusters.*\btest_sql_command\.",  # An ordinary PostgreSQL cannot load a sanitized extension.
    r"\btest_doctor\.",  # One needs a block device, which a container does not have.
    r"-clusters.*\btest_rust\.",  # The gate installs no Rust. The step rust does, and must not skip.
    r"debian .*\.TestArm64\.",  # Only amd64 has a cross build.
)))


def text_of(case):
    """What it printed. Criterion colours its output even into a file."""
    return re.sub(r"\x1b\[[0-9;]*m", "", "".join(case.itertext()))


def quote(text):
    """What matters of a failure, wherever it stands (seeds, assertions: a list of leaks may follow),
    and the last lines: the log of a node."""
    lines = [line for line in text.splitlines() if line.strip()]
    told = [line for line in lines[:-LAST_LINES] if TELLING.search(line)]
    return ["    " + line for line in told[:TELLING_LINES] + lines[-LAST_LINES:]]


def cause(case):
    """The first line of a failure's message, after a colon. CTest gives no message."""
    lines = "".join(child.get("message", "") for child in case if child.tag in ("failure", "error")).splitlines()
    return f": {lines[0][:CAUSE_COLUMNS]}" if lines else ""


def outcome(case):
    """(passed, failed) of one <testcase>."""
    bad = case.find("failure") is not None or case.find("error") is not None
    if case.find("skipped") is not None and not bad:  # A module's teardown can fail after a skipped test.
        # CTest also calls a program "skipped" that is missing or could not be started.
        on_purpose = case.get("status") is None or \
            case.find("skipped").get("message", "").startswith("SKIP_")
        return (0, 0) if on_purpose else (0, 1)
    counted = CRITERION.search(text_of(case))
    if counted:
        tested, passing = int(counted[1]), int(counted[2])
        failed = tested - passing
        return passing, max(failed, 1) if bad else failed
    return (0, 1) if bad else (1, 0)


def add_up(logs, may_skip_any=True):
    """(passed, failed, lines to print). Failures come last, because a CI system may show only the end."""
    passed, failed, skips, quotes, failures = 0, 0, [], [], []
    steps = logs / "failed-steps"
    failed_steps = steps.read_text().split() if steps.exists() else []
    if (logs / "passed-steps").exists():
        passed += len(re.findall(r"^lint-|^style-|-inspect|-readme|^compilers$|^faults-",
                                 (logs / "passed-steps").read_text(), re.MULTILINE))
    for path in sorted(logs.glob("*.xml")):
        bad_here = 0
        for case in tree.parse(path).iter("testcase"):
            good, bad = outcome(case)
            passed += good
            bad_here += bad
            if bad:
                quotes += [f"{case.get('name')} ({path.stem}):", *quote(text_of(case))]
                failures.append(f"FAILED {case.get('name')} ({path.stem}), see {path.with_suffix('.log')}{cause(case)}")
            elif not good:
                skip = f"{case.get('name')} ({path.stem}): {case.find('skipped').get('message')}"
                if may_skip_any or MAY_SKIP.search(f"{path.stem} {case.get('classname')}.{case.get('name')}"):
                    skips.append(f"skipped {skip}")
                else:
                    failed += 1
                    failures.append(f"FAILED because CI must not skip {skip}")
        failed += bad_here
        if bad_here and path.stem in failed_steps:
            failed_steps.remove(path.stem)
    for step in failed_steps:
        failed += 1
        log = logs / f"{step}.log"
        if log.exists():
            quotes += [f"{step}:", *quote(log.read_text(errors="replace"))]
        failures.append(f"FAILED {step}, see {log}")
    if (logs / "skipped-steps").exists():
        skips += [f"skipped {step}: {(logs / f'{step}.log').read_text().strip()}"
                  for step in (logs / "skipped-steps").read_text().split()]
    return passed, failed, skips + quotes + failures


def totals(passed: int, failed: int, lines: list[str]) -> str:
    skipped = sum(line.startswith("skipped ") for line in lines)
    return f"{passed} passed, {failed} failed" + (f", {skipped} skipped" if skipped else "")


def self_test():
    cases = [
        ('<testcase name="a" status="run"/>', "", (1, 0)),
        ('<testcase name="a" status="fail"><failure message=""/></testcase>', "x", (0, 1)),
        ('<testcase name="a" status="notrun"><skipped message="SKIP_RETURN_CODE=77"/></testcase>',
         "", (0, 0)),
        ('<testcase name="a" status="notrun"><skipped message="Unable to find executable"/>'
         "</testcase>", "", (0, 1)),
        ('<testcase name="a"><skipped type="pytest.skip"/></testcase>', "", (0, 0)),
        ('<testcase name="a"><skipped type="pytest.skip"/><error message="teardown">SEED=7</error></testcase>',
         "x", (0, 1)),
        ('<testcase name="a"><error message="setup"/></testcase>', "", (0, 1)),
        ('<testcase name="a" status="run"><system-out>Synthesis: Tested: 7 | Passing: 7 | '
         "Failing: 0 | Crashing: 0</system-out></testcase>", "", (7, 0)),
        ('<testcase name="a" status="fail"><failure/><system-out>Synthesis: Tested: 7 | '
         "Passing: 4 | Failing: 2 | Crashing: 1</system-out></testcase>", "", (4, 3)),
        ('<testcase name="a" status="fail"><failure/><system-out>SEED=7\nSynthesis: Tested: 7 | '
         "Passing: 7 | Failing: 0 | Crashing: 0</system-out></testcase>", "", (7, 1)),
        ('<testcase name="a" status="fail"><failure/><system-out>SEED=7\n' + "#1 leak\n" * 200 +
         "</system-out></testcase>", "x", (0, 1)),
        ('<testcase name="a" status="run"/>', "x", (1, 1)),
        ('<testcase name="a" status="run"/>', "dev-build", (1, 1)),
    ]
    failures = 0
    for xml, steps, expected in cases:
        with tempfile.TemporaryDirectory() as scratch:
            logs = pathlib.Path(scratch)
            (logs / "x.xml").write_text(f"<testsuite>{xml}</testsuite>")
            (logs / "failed-steps").write_text(steps)
            *found, lines = add_up(logs)
            if tuple(found) != expected or ("SEED=7" in xml) != ("    SEED=7" in lines):
                failures += 1
                print(f"{xml} {steps}: expected {expected}, found {found}, {lines}")
    with tempfile.TemporaryDirectory() as scratch:
        pathlib.Path(scratch, "passed-steps").write_text("dev-build-all\nlint-mypy\npackage-inspect\n")
        if add_up(pathlib.Path(scratch)) != (2, 0, []):
            failures += 1
            print("linters and inspections count as tests, builds do not")
        pathlib.Path(scratch, "skipped-steps").write_text("fleet\n")
        pathlib.Path(scratch, "fleet.log").write_text("no root\n")
        if totals(*add_up(pathlib.Path(scratch))) != "2 passed, 0 failed, 1 skipped":
            failures += 1
            print("a skipped step is counted")
        pathlib.Path(scratch, "failed-steps").write_text("build\n")
        pathlib.Path(scratch, "build.log").write_text("no compiler\n")
        if add_up(pathlib.Path(scratch))[2][-2:] != ["    no compiler", f"FAILED build, see {scratch}/build.log"]:
            failures += 1
            print("the output ends with the log and the name of a failed step")
    with tempfile.TemporaryDirectory() as scratch:
        pathlib.Path(scratch, "asan-clusters-1.xml").write_text("<testsuite>" + "".join(
            f'<testcase classname="{module}" name="a"><skipped/></testcase>'
            for module in ("test_install", "test_recovery")) + "</testsuite>")
        if totals(*add_up(pathlib.Path(scratch), may_skip_any=False)) != "0 passed, 1 failed, 1 skipped":
            failures += 1
            print("in CI, only the listed tests may be skipped")
    print(f"self-test: {len(cases) + 4} cases, {failures} failures")
    return 1 if failures else 0


def report(logs: pathlib.Path) -> int:
    passed, failed, lines = add_up(logs, may_skip_any=os.environ.get("CI") != "true")
    print(*lines, sep="\n", end="\n" if lines else "")
    print(totals(passed, failed, lines))
    return 1 if failed or not passed else 0


if __name__ == "__main__":
    sys.exit(self_test() if sys.argv[1:] == ["--self-test"] else report(pathlib.Path(sys.argv[1])))
