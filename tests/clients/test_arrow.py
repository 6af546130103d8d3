"""The Python package with pyarrow, Polars, DuckDB and Spark, and its export to Parquet."""
import pytest

from harness import ROOT
from harness.python_package import ARROW_PYTHON, built_package, run_tests
from .tools import require


@pytest.mark.long
@pytest.mark.parametrize("file", ["test_parquet.py", "test_parquet_model.py", "test_arrow_libraries.py",
                                  "test_types_model.py"])
def test_built_package(tmp_path, file):
    """The cases for S3 need a server, and are left to test_wheels.py."""
    require("arrow", ARROW_PYTHON)
    run_tests(ARROW_PYTHON, tmp_path, file, "-m", "not sweep", **built_package())


@pytest.mark.sweep
def test_spark(tmp_path):
    require("arrow", ARROW_PYTHON)
    require("spark", ROOT / "build/spark/bin/pyspark")
    run_tests(ARROW_PYTHON, tmp_path, "with_spark.py", **built_package())
