"""What the tests of the export to Parquet share."""
import contextlib
import ctypes
import os
import pathlib
import re
import shutil
import subprocess
import sys
from typing import Any, Iterator, Optional

import duckdb
import pyarrow.fs

import exporters
import millrace
from harness import BIN, ROOT, TIMEOUT, cannot_run, releases, run
from millrace._parquet_layout import DAY_NS as DAY

T = 20_000 * DAY
MARKER, NAN = 0x7ff0000000000002, 0x7ff8000000000000
MANUAL = ROOT / "docs/query/parquet.md"
AWS = {"AWS_ACCESS_KEY_ID": "exporter", "AWS_SECRET_ACCESS_KEY": "not-for-logs", "AWS_EC2_METADATA_DISABLED": "true",
       "AWS_CONFIG_FILE": os.devnull, "AWS_SHARED_CREDENTIALS_FILE": os.devnull}
os.environ.update(AWS)


class Lake:
    """A target, and the command that exports to it."""

    def __init__(self, address: str, folder: pathlib.Path, endpoint: Optional[str] = None) -> None:
        self.nodes, self.database = address.removeprefix("millrace://").split("/")
        self.folder, self.endpoint = folder, endpoint
        self.name = f"s3://lake/{self.database}" if endpoint else str(folder)

    def command(self, *options: Any) -> list[Any]:
        s3 = ["--s3-endpoint", self.endpoint, "--s3-region", "us-east-1"] if self.endpoint else []
        defaults = {"--node": self.nodes, "--db": self.database, "--partition-by": "site"}
        kept = [word for option, value in defaults.items() if option not in options for word in (option, value)]
        return [sys.executable, "-m", "millrace.parquet", self.name, *kept, *s3, *options]

    def export(self, *options: Any, code: int = 0, **environment: str) -> str:
        if environment:
            done = subprocess.run(self.command(*options), capture_output=True, text=True, timeout=4 * TIMEOUT,
                                  env=os.environ | environment)
            found, output = done.returncode, done.stdout + done.stderr
        else:
            found, output = exporters.export([str(word) for word in self.command(*options)[3:]], 4 * TIMEOUT)
        assert found == code and "Traceback" not in output, output
        return output

    @contextlib.contextmanager
    def running(self, *options: Any) -> Iterator[Any]:
        with subprocess.Popen(self.command("--every", "0.05", *options), stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, text=True) as process:
            try:
                yield process
            finally:
                process.kill()

    @property
    def s3(self) -> Any:
        return pyarrow.fs.S3FileSystem(endpoint_override=self.endpoint, region="us-east-1")

    def rows(self, columns: str = "time_ns, site, v", table: str = "t") -> Any:
        """DuckDB would have to download an extension for S3, so it reads a copy."""
        if self.endpoint:
            shutil.rmtree(self.folder, ignore_errors=True)
            for info in self.s3.get_file_info(pyarrow.fs.FileSelector(self.name[5:], recursive=True)):
                if info.is_file and info.extension == "parquet":
                    copy = self.folder / info.path.split("/", 2)[2]
                    copy.parent.mkdir(parents=True, exist_ok=True)
                    copy.write_bytes(self.s3.open_input_file(info.path).read())
        return duckdb.execute(f"SELECT {columns} FROM read_parquet(?, union_by_name = true) ORDER BY time_ns",
                              [f"{self.folder}/{table}/**/*.parquet"]).fetchall()


def write_bits(address: str, time_ns: int, bits: int) -> None:
    """Write a float to the field v of t. The package writes NaN as a missing value, but the C library stores it."""
    class Value(ctypes.Structure):
        _fields_ = [("name", ctypes.c_char_p), ("type", ctypes.c_int), ("number", ctypes.c_uint64 * 2)]

    library, client, series = ctypes.CDLL(f"{BIN.parent}/lib/libmillrace.so"), ctypes.c_void_p(), ctypes.c_uint32()
    value = Value(b"v", 1, (bits,))
    assert library.millrace_connect(address.encode(), ctypes.byref(client)) == 0
    assert library.millrace_series(client, b"t", None, ctypes.c_size_t(0), ctypes.byref(series)) == 0
    assert library.millrace_write(client, series, ctypes.c_int64(time_ns), ctypes.byref(value), ctypes.c_size_t(1)) == 0
    assert library.millrace_flush(client, int(TIMEOUT * 1000)) == 0
    library.millrace_close(client)


def older_exporter(version: str, folder: pathlib.Path) -> dict[str, str]:
    """Return the environment for the exporter of a release, from the git history, in today's package."""
    shutil.copytree(os.path.dirname(millrace.__file__), folder / "millrace",
                    ignore=shutil.ignore_patterns("*parquet*", "__pycache__"))
    for name in "parquet", "_parquet_export", "_parquet_file", "_parquet_layout", "_parquet_target":
        shown = run("git", "-C", ROOT, "show", f"{releases.COMMITS[version]}:client/python/millrace/{name}.py")
        if shown.returncode:
            cannot_run(f"the git history lacks release {version}: fetch all of it")
        (folder / f"millrace/{name}.py").write_text(shown.stdout)
    return {"PYTHONPATH": str(folder)}


def reader_calls() -> dict[str, str]:
    """The manual's code for each reader, which leaves the table pump in `rows`."""
    return dict(re.findall(r"^```python (\w+)\n(.*?)^```", MANUAL.read_text(), re.DOTALL | re.MULTILINE))


def export_awkward_table(db: Any, lake: Lake) -> list[list[Any]]:
    """Export tags that look like numbers, and a field that the first file lacks. Return site, bar and n of pump."""
    rows: list[list[Any]] = [["007", 1.0, None], ["7", 2.0, 2**53 + 1], [None, 3.0, None], ["2024-01-01", 4.0, 4],
                             ["Köln/a", 5.0, 5]]
    for some in rows[:1], rows[1:]:
        for site, bar, n in some:
            db.write("pump", {"bar": bar, "n": n}, {"site": site}, T + int(bar) * DAY, precision="ns")
        db.flush()
        lake.export()
    return rows
