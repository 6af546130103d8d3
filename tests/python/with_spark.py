"""The export to Parquet, read by Spark. tests/clients/test_arrow.py runs it, with build/spark.

Spark starts slowly, so one session serves the whole test. It runs Python statements that it gets one to a line.
"""
import json
import os
import pathlib
import subprocess
from typing import Any

from harness import ROOT
from lakes import MARKER, T, Lake, export_awkward_table, reader_calls, write_bits
from millrace._parquet_target import _GUARD

SPARK = (ROOT / "build/spark").resolve()
SESSION = """
import json, sys
from pyspark.sql import SparkSession

spark = SparkSession.builder.master("local[1]").config(map={
    "spark.driver.host": "127.0.0.1", "spark.driver.bindAddress": "127.0.0.1", "spark.ui.enabled": False,
    "spark.sql.shuffle.partitions": 1}).getOrCreate()
for line in sys.stdin:
    code, expression = json.loads(line)
    try:
        exec(code)
        result = eval(expression).collect()
    except Exception as error:
        result = str(error)
    print("result", json.dumps(result), flush=True)
spark.stop()
"""


def test_spark_gets_every_row_once_or_fails(address: str, db: Any, tmp_path: pathlib.Path) -> None:
    def collect(expression: str, code: str = "") -> Any:
        assert spark.stdin and spark.stdout
        print(json.dumps([code, expression]), file=spark.stdin, flush=True)
        return json.loads(next(line for line in spark.stdout if line.startswith("result ")).partition(" ")[2])

    def sql(statement: str) -> Any:
        return collect(f"spark.sql({statement!r})")

    def append(first: int, end: int) -> None:
        db.write_columns("t", [T + n * 10**9 for n in range(first, end)], {"v": [1.0] * (end - first)})
        db.flush()
        lake.export()

    lake, totals = Lake(address, tmp_path / "lake"), "SELECT count(*), max(v) FROM t"
    expected = export_awkward_table(db, lake)
    write_bits(address, T + 1, MARKER)
    append(0, 1799)
    environment = os.environ | {"JAVA_HOME": str(SPARK / "lib/jvm"), "SPARK_LOCAL_IP": "127.0.0.1", "PYTHONPATH": "",
                                "PATH": f"{SPARK}/bin:{os.environ['PATH']}", "SPARK_LOCAL_DIRS": str(tmp_path),
                                "JAVA_TOOL_OPTIONS": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"}
    with subprocess.Popen([SPARK / "bin/python", "-c", SESSION], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          cwd=tmp_path, env=environment, text=True) as spark:
        assert collect("rows.select('site_tag', 'bar', 'n').orderBy('bar')", reader_calls()["spark"]) == expected
        assert sql(f"CREATE TEMPORARY VIEW t USING parquet OPTIONS (path '{lake.folder}/t')") == []
        assert sql(totals) == [[1800, 1]]
        append(1799, 7199)  # Spark remembers the size of each file, and found no row in one that had grown like this.
        assert sql(totals) == [[1800, 1]]
        assert sql("REFRESH TABLE t") == [] and sql(totals) == [[7200, 1]]

        db.write_lines(f"t v=2 {T}")
        lake.export()
        assert "FILE_NOT_EXIST" in sql(totals)
        assert sql("REFRESH TABLE t") == [] and sql(totals) == [[7200, 2]]

        (lake.folder / "t/date=2024-10-04/millrace-export-is-unfinished-0.parquet").write_bytes(_GUARD)
        assert sql("REFRESH TABLE t") == [] and "export-is-unfinished" in sql(totals)
        assert "export-is-unfinished" in sql("SELECT count(*) FROM t")
        assert "export-is-unfinished" in collect("rows.groupBy().count()", reader_calls()["spark"].replace("pump", "t"))
