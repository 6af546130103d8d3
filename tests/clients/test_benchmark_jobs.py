"""The jobs of the benchmark page pass their own checks, on a hundredth of their data. Their times are ignored."""
import importlib

import pytest

from harness import BIN, ROOT, output_of
from harness.python_package import ARROW_PYTHON, built_package
from .tools import require


def finished_jobs(*names):
    require("arrow", ARROW_PYTHON)
    output = output_of(ROOT / "tests/bench/run", "jobs.run", BIN, "--shape=plant", "--scale=0.01", "--interval=1",
                       *names, environment=built_package())
    return [line.split()[0] for line in output.splitlines()[1:]]


@pytest.fixture
def jobs(monkeypatch):
    require("arrow", ARROW_PYTHON)
    require("agents", "prometheus")
    monkeypatch.syspath_prepend(ROOT / "tests/bench")
    return importlib.import_module("report_jobs").JOBS


@pytest.mark.long
def test_some_jobs_that_share_a_site():
    """The others take most of a minute to start their sites, and are left to the sweep."""
    names = ["export-csv", "export-jsonl", "read-pandas-http", "increase", "run"]
    assert finished_jobs(*names) == names


@pytest.mark.sweep
def test_all_jobs_on_the_plant(jobs):
    assert finished_jobs() == list(jobs)


@pytest.mark.sweep
def test_a_trial_writes_a_row_for_each_job(jobs, tmp_path):
    output_of(ROOT / "tests/bench/report.py", "jobs", "--trial", BIN, tmp_path)
    page = (tmp_path / "benchmarks.md").read_text()
    assert all(f"| {job.title} | " in page for job in jobs.values())
