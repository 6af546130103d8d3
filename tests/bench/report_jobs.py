"""The jobs of jobs/run.py, and their passage in the benchmark page."""
from typing import NamedTuple

from report_text import Block, Passage, Table, caption, ms, number

JOBS_SECTION = "jobs"


class Job(NamedTuple):
    title: str
    yardstick: str


AS_CSV, AS_JSON, STORES = "DuckDB writes CSV", "DuckDB writes JSON", "DuckDB stores it"
FRAME, WINDOWS, COPY, NARROW = "pandas reads Parquet", "DuckDB's window functions", "a copy in C", "a narrow table"

# Those that only read come first, before a compaction of their site is due.
JOBS = {
    "export-csv": Job("`export` as CSV", AS_CSV),
    "export-lp": Job("`export` as line protocol", AS_JSON),
    "export-jsonl": Job("`export` as JSON", AS_JSON),
    "query-csv": Job("`query --format csv`", AS_CSV),
    "parquet": Job("Export to Parquet, with Python's start", "DuckDB writes Parquet"),
    "read-arrow": Job("Query to Arrow", "pyarrow reads Parquet"),
    "read-pandas": Job("Query to pandas", FRAME),
    "read-pandas-http": Job("The same over HTTP", FRAME),
    "increase": Job("`increase()` by hour", WINDOWS),
    "run": Job("`mean()` with `GROUP BY run()`", WINDOWS),
    "import-csv": Job("`import` of CSV", STORES),
    "import-jsonl": Job("`import` of JSON", STORES),
    "write-pandas": Job("Writing a pandas frame", STORES),
    "write-pandas-http": Job("The same over HTTP", STORES),
    "rewrite-move": Job("`rewrite --set-tag`", COPY),
    "rewrite-scale": Job("`rewrite --scale`", COPY),
    "sparse-export-new": Job("Sparse `export` of new rows", NARROW),
    "sparse-export": Job("Sparse `export`", NARROW),
    "sparse-tail": Job("Sparse `tail --all`", NARROW),
    "sparse-parquet": Job("Sparse export to Parquet, with Python's start", NARROW),
    "alarms": Job("Evaluating 1,000 alarms once", "Prometheus's rules"),
}


class Jobs(Passage):
    """`figures` has the versions of the Python packages, and by job its CPU time and that of its yardstick."""

    peers = ("prometheus",)

    def table(self) -> Table:
        rows = [["Job", "CPU time", "Yardstick", "Its CPU time", "Ratio"]]
        for name, found in self.figures["jobs"].items():
            ours, theirs = found["cpu_s"], found["yardstick_s"]
            rows.append([JOBS[name].title, ms(1e3 * ours), JOBS[name].yardstick, ms(1e3 * theirs),
                         number(float(f"{ours / theirs:.2g}"))])
        return rows

    def section(self) -> list[Block]:
        versions = self.figures["versions"]
        return [
            "## Imports, exports and other jobs",
            f"""Each job runs on one node, with 10 million numbers from 100 machines, and its result is checked. CPU
            time is that of the client and the node, including the seal after a write. The yardsticks are DuckDB
            {versions['duckdb']}, pandas {versions['pandas']} and pyarrow {versions['pyarrow']}, with one thread. A
            copy reads and writes the values through the library.""",
            self.table(), caption(self.setup),
            f"""The sparse table has 120,000 values in 5,000 fields, three in each row. The narrow one has their names
            in a tag. Each alarm watches one of 10,000 series that report every second. Its cost leaves out storing the
            rows, also in {self.versions()}."""]
