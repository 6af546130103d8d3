"""Text queries and Arrow, from Python and from C.

tests/python/test_package.py runs in an interpreter of its own, which must load a sanitizer's runtime first.
"""

from harness import BIN, ROOT, cannot_run, must, run
from harness.python_package import built_package, run_tests

PYTHON = "/usr/bin/python3"  # It has Debian's NumPy and pandas.


def test_python_package(tmp_path):
    if run(PYTHON, "-c", "import importlib.util as u; assert u.find_spec('pandas')").returncode:
        cannot_run("the Python package needs libpython3-dev and python3-pandas")
    run_tests(PYTHON, tmp_path, "test_package.py", "test_parquet_layout.py", **built_package())


def test_python_package_without_its_extension_module(tmp_path):
    """Volume is slow in pure Python, so those tests are left to tests/clients/test_wheels.py."""
    if run(PYTHON, "-c", "import importlib.util as u; assert u.find_spec('pandas')").returncode:
        cannot_run("the tests of the Python package need python3-pandas")
    run_tests(PYTHON, tmp_path, "test_package.py", "test_http.py",
              "-k", "not (large or across_batches)", PYTHONPATH=str(ROOT / "client/python"))


def test_c_example_of_text_queries(make_cluster):
    cluster = make_cluster(nodes=1).start()
    cluster.nodes[0].write("/write?db=plant", "pump,id=7 a=1,b=2i 1\npump,id=7 a=2 2\n")
    address = f"millrace://{cluster.natives()}/plant"
    assert must(run(BIN / "example_arrow", address, "SELECT * FROM pump; SELECT count(a) FROM pump")).splitlines() == [
        "time (tsn:UTC): 2 values", "a (g): 2 values", "b (l): 1 values", "id (i): 2 values",
        "time (tsn:UTC): 1 values", "count (l): 1 values"]
    failed = run(BIN / "example_arrow", address, "SELEC")
    assert failed.returncode == 1 and "error parsing query" in failed.stderr
