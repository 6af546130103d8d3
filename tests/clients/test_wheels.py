"""The Python package as pip installs it, with Debian's pandas and with the current pyarrow, Polars, DuckDB and pandas.

pip builds the last commit from a git URL, and a wheel of the working tree for the Python that has the Arrow libraries.
Both run tests/python, also with the pure wheel, which pip must build by itself without a compiler. The export to
Parquet is tested with SeaweedFS, which is $MILLRACE_WEED, or else installed from conda-forge.
"""
import os
import subprocess
import sys

import pytest

from harness import ROOT, output_of
from harness.python_package import ARROW_PYTHON, run_tests
from harness.upgrade_in_place import VERSION, clone_with_a_fix
from .tools import download, locked, require

pytestmark = pytest.mark.sweep
GIT_URL = f"git+file://{ROOT}#subdirectory=client/python"


def pip(*arguments, python=sys.executable, **environment):
    require("python", "git", "make", modules=("pip", "setuptools", "wheel", "pandas"))
    return output_of(python, "-m", "pip", "--disable-pip-version-check", "--no-cache-dir", *arguments,
                     "--no-build-isolation", "--no-index", "--no-deps", stderr=subprocess.STDOUT,
                     environment={"PYTHONPATH": ""} | environment)


@pytest.fixture
def weed():
    return os.environ.get("MILLRACE_WEED") or str(download(
        "seaweedfs", "micromamba", "create", "--quiet", "--yes", "seaweedfs", "--channel", "conda-forge") / "bin/weed")


def test_git_url_without_a_compiler(tmp_path):
    said = pip("install", "--verbose", "--target", tmp_path / "git", GIT_URL, CC="no-compiler")
    assert "lacks no-compiler, so this is the pure wheel" in said and "py3-none-any" in said
    run_tests(sys.executable, tmp_path, "test_package.py", "test_http.py",
              PYTHONPATH=str(tmp_path / "git"))


def test_git_url_in_a_virtual_environment_follows_the_commit(tmp_path):
    """The first installation is the pure wheel, which saves a build of the library."""
    python = tmp_path / "venv/bin/python"
    output_of(sys.executable, "-m", "venv", "--system-site-packages", "--without-pip", tmp_path / "venv")
    commits = clone_with_a_fix(tmp_path / "clone")
    for commit, wheel, version in zip(commits, ("pure", "native"), (VERSION, "fixed")):
        pip("install", f"git+file://{tmp_path}/clone@{commit}#subdirectory=client/python", python=python,
            MILLRACE_WHEEL=wheel)
        assert output_of(python, "-Ic", "import millrace; print(millrace.__version__)") == f"{version}\n"
    run_tests(python, tmp_path, "test_package.py", PYTHONPATH="")


def test_pure_wheel(tmp_path):
    require("arrow", ARROW_PYTHON)
    with locked("wheel"):  # setuptools builds in the source folder.
        output_of(ROOT / "client/python/build_wheel.sh", tmp_path)
    wheel = tmp_path / f"millrace-{VERSION}-py3-none-any.whl"
    pip("install", "--target", tmp_path / "pure", wheel)
    run_tests(ARROW_PYTHON, tmp_path, "test_package.py", "test_http.py", "test_arrow_libraries.py",
              PYTHONPATH=str(tmp_path / "pure"))


def test_native_wheel(tmp_path, weed):
    require("arrow", ARROW_PYTHON)
    with locked("wheel"):
        pip("wheel", "--wheel-dir", tmp_path, ROOT / "client/python")
    wheel, = tmp_path.glob("millrace-*-cp311-abi3-linux_*.whl")
    pip("install", "--target", tmp_path / "wheel", wheel)
    assert all((tmp_path / "wheel/millrace" / file).exists() for file in ("py.typed", "_native.pyi"))
    run_tests(ARROW_PYTHON, tmp_path, ".", PYTHONPATH=str(tmp_path / "wheel"), MILLRACE_WEED=weed)
