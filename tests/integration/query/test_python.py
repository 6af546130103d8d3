"""Text queries and Arrow, from Python and from C.

tests/python/test_package.py runs in an interpreter of its own, which must load a sanitizer's runtime first.
"""
import re

import pytest

from harness import BIN, ROOT, TIMEOUT, cannot_run, must, releases, run

PYTHON = "/usr/bin/python3"  # It has Debian's NumPy and pandas.


def selection(release):
    """The options that select the tests of this release, or those of an older one.

    A skipped test does not show in the exit status of the other interpreter, so a missing build is detected here.
    """
    if release == "this release":
        return "-m", "not older_release"
    releases.programs(release)
    return "-m", "older_release"


@pytest.mark.parametrize("release", ["this release", releases.param("0.4.0")])
def test_python_package(tmp_path, release):
    module = BIN.parent / "python/millrace/_native.abi3.so"
    if not module.exists() or run(PYTHON, "-c", "import importlib.util as u; assert u.find_spec('pandas')").returncode:
        cannot_run("the Python package needs libpython3-dev and python3-pandas")
    environment = {"PYTHONPATH": str(BIN.parent / "python"), "MILLRACE_BIN": str(BIN)}
    if b"__asan_init" in module.read_bytes():
        runtime = re.search(r"libasan\S* => (\S+)", must(run("ldd", module)))
        if not runtime:
            cannot_run("only gcc links the shared runtime of AddressSanitizer, which Python must preload")
        # The interpreter does not free everything at exit. The unit tests of client/lib/arrow look for leaks.
        environment |= {"LD_PRELOAD": runtime[1], "ASAN_OPTIONS": "detect_leaks=0:quarantine_size_mb=16:exitcode=99"}
    must(run(PYTHON, "-B", "-m", "pytest", "-q", "--capture=sys", "-p", "no:cacheprovider", *selection(release),
             "--basetemp", tmp_path / "run", ROOT / "tests/python/test_package.py",
             ROOT / "tests/python/test_parquet_layout.py", environment=environment, timeout=10 * TIMEOUT))


@pytest.mark.parametrize("release", ["this release", releases.param("0.7.0")])
def test_python_package_without_its_extension_module(tmp_path, release):
    """Volume is slow in pure Python, so those tests are left to tests/clients/test_wheels.py."""
    if run(PYTHON, "-c", "import importlib.util as u; assert u.find_spec('pandas')").returncode:
        cannot_run("the tests of the Python package need python3-pandas")
    must(run(PYTHON, "-B", "-m", "pytest", "-q", "--capture=sys", "-p", "no:cacheprovider", *selection(release),
             "--basetemp", tmp_path / "run", ROOT / "tests/python/test_package.py", ROOT / "tests/python/test_http.py",
             "-k", "not (large or across_batches)",
             environment={"PYTHONPATH": str(ROOT / "client/python"), "MILLRACE_BIN": str(BIN)}, timeout=10 * TIMEOUT))


def test_c_example_of_text_queries(make_cluster):
    cluster = make_cluster(nodes=1).start()
    cluster.nodes[0].write("/write?db=plant", "pump,id=7 a=1,b=2i 1\npump,id=7 a=2 2\n")
    address = f"millrace://{cluster.natives()}/plant"
    assert must(run(BIN / "example_arrow", address, "SELECT * FROM pump; SELECT count(a) FROM pump")).splitlines() == [
        "time (tsn:UTC): 2 values", "a (g): 2 values", "b (l): 1 values", "id (i): 2 values",
        "time (tsn:UTC): 1 values", "count (l): 1 values"]
    failed = run(BIN / "example_arrow", address, "SELEC")
    assert failed.returncode == 1 and "error parsing query" in failed.stderr
