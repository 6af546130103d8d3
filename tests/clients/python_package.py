#!/usr/bin/python3
"""The Python package as pip installs it, with Debian's pandas and with the current pyarrow, Polars, DuckDB and pandas.

    MILLRACE_BIN=build/release/bin tests/clients/python_package.py

pip builds the last commit from a git URL into a virtual environment. Then it builds a wheel of the working tree, for
another Python that has the Arrow libraries. That is $MILLRACE_ARROW_PYTHON, or else one that micromamba installs from
conda-forge into build/arrow-python. Both run tests/python, also with the pure wheel, which pip must build by itself
without a compiler. The export to Parquet is tested with SeaweedFS, which is $MILLRACE_WEED, or else installed
likewise into build/seaweedfs.
"""
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

from harness import ROOT

PIP = ["-m", "pip", "--quiet", "--disable-pip-version-check", "--no-cache-dir"]
OFFLINE = ["--no-build-isolation", "--no-index", "--no-deps"]
PYTEST = ["-B", "-m", "pytest", "-q", "-p", "no:cacheprovider"]


def call(*command: object, **environment: str) -> None:
    subprocess.run(list(map(str, command)), env=os.environ | {"PYTHONPATH": ""} | environment, check=True)


def conda_program(variable: str, folder: str, program: str, *packages: str) -> str:
    if variable in os.environ:
        return os.environ[variable]
    path = ROOT / "build" / folder / "bin" / program
    if not path.exists():
        if not shutil.which("micromamba"):
            sys.exit(f"install micromamba, or set {variable} to a `{program}` with {', '.join(packages)}")
        call("micromamba", "create", "--quiet", "--yes", "--prefix", path.parents[1], "--channel", "conda-forge",
             *packages)
    return str(path)


def test_pure_wheel(folder: pathlib.Path, other: str) -> None:
    said = subprocess.run([sys.executable, "-m", "pip", "install", "--verbose", "--no-cache-dir", *OFFLINE, "--target",
                           str(folder / "git"), f"git+file://{ROOT}#subdirectory=client/python"], check=True, text=True,
                          env=os.environ | {"CC": "no-compiler"}, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert "lacks no-compiler, so this is the pure wheel" in said.stdout and "py3-none-any" in said.stdout, said.stdout
    tests = [ROOT / f"tests/python/test_{name}.py" for name in ("package", "http", "arrow_libraries")]
    call(sys.executable, *PYTEST, *tests[:2], PYTHONPATH=str(folder / "git"))

    call(ROOT / "client/python/build_wheel.sh", folder)
    wheel, = folder.glob("millrace-*-py3-none-any.whl")
    call(sys.executable, *PIP, "install", *OFFLINE, "--target", folder / "pure", wheel)
    call(other, *PYTEST, *tests, PYTHONPATH=str(folder / "pure"))


def main() -> None:
    call(ROOT / "tests/support/install_deps.sh", "python")
    other = conda_program("MILLRACE_ARROW_PYTHON", "arrow-python", "python", "python=3.12", "pytest", "pandas",
                          "pyarrow", "polars", "python-duckdb")
    weed = conda_program("MILLRACE_WEED", "seaweedfs", "weed", "seaweedfs")
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        test_pure_wheel(folder, other)
        python = folder / "venv/bin/python"
        call(sys.executable, "-m", "venv", "--system-site-packages", "--without-pip", folder / "venv")
        call(python, *PIP, "install", *OFFLINE, f"git+file://{ROOT}#subdirectory=client/python",
             MILLRACE_WHEEL="native")
        call(python, *PYTEST, ROOT / "tests/python/test_package.py")

        call(python, *PIP, "wheel", *OFFLINE, "--wheel-dir", folder, ROOT / "client/python")
        wheel, = folder.glob("millrace-*-cp311-abi3-linux_*.whl")
        call(python, *PIP, "install", *OFFLINE, "--target", folder / "wheel", wheel)
        assert all((folder / "wheel/millrace" / file).exists() for file in ("py.typed", "_native.pyi"))
        call(other, *PYTEST, ROOT / "tests/python", PYTHONPATH=str(folder / "wheel"), MILLRACE_WEED=weed)


if __name__ == "__main__":
    main()
