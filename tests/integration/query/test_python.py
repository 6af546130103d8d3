"""Text queries and Arrow, from Python.

tests/python/test_package.py runs in an interpreter of its own, which must load a sanitizer's runtime first.
"""
import pytest

from harness import ROOT, cannot_run, run
from harness.python_package import built_package, run_tests

PYTHON = "/usr/bin/python3"  # It has Debian's NumPy and pandas.


def test_python_package(tmp_path):
    if run(PYTHON, "-c", "import importlib.util as u; assert u.find_spec('pandas')").returncode:
        cannot_run("the Python package needs libpython3-dev and python3-pandas")
    run_tests(PYTHON, tmp_path, "test_package.py", "test_changes.py", "test_parquet_layout.py", **built_package())


@pytest.mark.extra
def test_python_package_without_its_extension_module(tmp_path):
    """Volume is slow in pure Python, so those tests are left to tests/clients/test_wheels.py."""
    if run(PYTHON, "-c", "import importlib.util as u; assert u.find_spec('pandas')").returncode:
        cannot_run("the tests of the Python package need python3-pandas")
    run_tests(PYTHON, tmp_path, "test_package.py", "test_http.py",
              "-k", "not (large or across_batches)", PYTHONPATH=str(ROOT / "client/python"))
