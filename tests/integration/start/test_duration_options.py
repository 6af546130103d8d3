"""Every duration option accepts a number with a unit, and most also a number alone.

Each command line ends with --help, so the option is parsed but the command does not run.
"""
import re
import subprocess

import pytest

from harness import BIN

OPTIONS = [
    "millrace cluster set --dead-after",
    "millrace cluster wait --timeout",
    "millrace collect --duration",
    "millrace collect --every",
    "millrace config --timeout",
    "millrace export --again",
    "millrace export --timeout",
    "millrace import --timeout",
    "millrace init --timeout",
    "millrace join --timeout",
    "millrace local up --timeout",
    "millrace monitor --every",
    "millrace node wait --timeout",
    "millrace query --every",
    "millrace query --offset",
    "millrace query --timeout",
    "millrace tail --every",
    "millrace write --timeout",
    "millrace-loadgen --duration",
    "millrace-loadgen --find-max",
    "millrace-loadgen --warmup",
]
RETENTION = "millrace db set d --retention"
LIFETIMES = ["millrace role --expires", "millrace token --expires", "millrace-loadgen --retention"]


def parse(line):
    program, *arguments = line.split()
    return subprocess.run([BIN / program, *arguments, "--help"], capture_output=True, text=True, timeout=60)


@pytest.mark.parametrize("option", OPTIONS)
def test_both_forms_are_accepted(option):
    for value in ("30", "1.5", "30s", "1m", "1500ms"):
        done = parse(f"{option} {value}")
        assert done.returncode == 0, done.stderr
    for value in ("30x", "1m30", "-1", "1.5.5", "3M"):
        done = parse(f"{option} {value}")
        assert done.returncode == 2 and value in done.stderr, (value, done.stderr)


def test_a_retention_needs_a_unit_because_a_wrong_guess_would_erase_data():
    assert [parse(f"{RETENTION} {value}").returncode for value in ("30d", "0", "90")] == [0, 0, 2]


@pytest.mark.parametrize("option", LIFETIMES)
def test_a_lifetime_needs_a_unit_because_a_wrong_guess_would_lock_devices_out(option):
    assert [parse(f"{option} {value}").returncode for value in ("90d", "30s", "90")] == [0, 0, 2]


def test_no_option_is_missing_from_the_list():
    commands = re.findall(r"^  millrace ([a-z]+)  ", parse("millrace").stdout, re.M)
    found = set()
    for command in ["millraced", "millrace-gateway", "millrace-loadgen", *(f"millrace {name}" for name in commands)]:
        names = re.findall(r"^ +(--[a-z-]+) (?:DURATION|SECONDS|MS)\b", parse(command).stdout, re.M)
        found |= {f"{command} {name}" for name in names}
    assert found == {re.sub(r" (set d|set|wait|up) ", " ", option) for option in [*OPTIONS, *LIFETIMES, RETENTION]}
