"""SQL on Millrace beside a PostgreSQL table and DuckDB: bench_sql [--days N] [--duckdb PROGRAM] [--json FILE]

100 devices report four fields every 10 seconds: in six days, 5.2 million rows. Each figure is the least CPU time of
several runs in milliseconds, summed over the backend and the node. MILLRACE_BIN names the programs.
"""
import argparse
import json
import math
import pathlib
import random
import re
import tempfile
import time
from typing import Any

from harness import Cluster, must, output_of
from harness.postgresql import Postgresql, Session

START = 1767225600  # 2026-01-01
DAY = "time >= '2026-01-01' AND time < '2026-01-02'"
HOURLY = "SELECT date_trunc('hour', time), device, avg({}) FROM @ GROUP BY 1, 2"
QUERIES = {  # Each with its target for six days.
    "raw scan of all fields": ("SELECT count(*), sum(temp + pressure + rpm + energy) FROM @", 3000),
    "one sensor's day": (f"SELECT time, temp FROM @ WHERE device = 'd042' AND {DAY} ORDER BY time", 8),
    "hourly means by device": (HOURLY.format("temp"), 60),
    "hourly means of an integer": (HOURLY.format("rpm"), 60),
    "count(*)": ("SELECT count(*) FROM @", 15),
    "last row per device": ("SELECT DISTINCT ON (device) device, time, temp FROM @ ORDER BY device, time DESC", 5),
    "maximum by vendor": ("SELECT vendor, max(temp) FROM @ JOIN asset USING (device) GROUP BY 1", 40),
    "join with 200 batches": ("SELECT id, avg(temp) FROM batch b JOIN @ s ON s.device = b.device "
                              "AND s.time >= began AND s.time < ended GROUP BY 1", 300),
}
TABLES = """
CREATE TABLE plain (time timestamptz, device text, line text, temp float8, pressure float8, rpm int8, energy float8);
CREATE TABLE asset AS SELECT 'd' || lpad(i::text, 3, '0') AS device, 'v' || i % 20 AS vendor
    FROM generate_series(0, 99) s(i);
CREATE TABLE batch AS SELECT id, 'd' || lpad((id % 100)::text, 3, '0') AS device, began, began + interval '2h' AS ended
    FROM (SELECT id, timestamptz '2026-01-01' + id * interval '40 minutes' AS began
          FROM generate_series(1, 200) s(id)) b;
"""
RUNS_MAX, RUNS_MS = 7, 3000


def write_rows(path: pathlib.Path, days: float) -> None:
    noise, energy = random.Random(1).random, [0.0] * 100
    with path.open("w") as out:
        out.write("time,device:tag,line:tag,temp:float,pressure:float,rpm:integer,energy:float\n")
        for step in range(int(days * 8640)):
            stamp = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(START + 10 * step))
            wave = 60 + 10 * math.sin(step / 500)
            for i in range(100):
                energy[i] += noise()
                out.write(f"{stamp},d{i:03},l{i % 5},{wave + noise():.2f},{4 + noise() / 5:.3f},"
                          f"{1450 + int(noise() * 20)},{energy[i]:.1f}\n")


def cpu_ms(pid: int) -> float:
    return time.clock_gettime(~pid << 3 | 2) * 1000  # The clock ID that clock_getcpuclockid() would return.


def measure(sql: Session, query: str, pids: list[int]) -> list[float]:
    """The time of each process in the best run."""
    runs: list[list[float]] = []
    while len(runs) < RUNS_MAX and sum(sum(run) for run in runs) < RUNS_MS:
        before = [cpu_ms(pid) for pid in pids]
        sql.cursor.execute(query)
        runs.append([cpu_ms(pid) - start for pid, start in zip(pids, before)])
    return min(runs, key=math.fsum)


def measure_duckdb(program: str, rows: pathlib.Path) -> list[float]:
    """Its shell reports the time of each statement. Results go to a table, so that printing does not count."""
    script = (f"SET threads = 1; SET TimeZone = 'UTC'; {TABLES} COPY plain FROM '{rows}' (HEADER); CHECKPOINT;\n"
              ".timer on\n" + "".join(f"CREATE OR REPLACE TEMP TABLE result AS {query.replace('@', 'plain')};\n" * 3
                                      for query, _ in QUERIES.values()))
    report = output_of(program, "-bail", rows.with_suffix(".duckdb"), data=script)
    times = [(float(user) + float(system)) * 1000 for user, system in re.findall(r"user (\S+) sys (\S+)", report)]
    return [min(times[at:at + 3]) for at in range(0, len(times), 3)]


def load(sql: Session, site: Cluster, rows: pathlib.Path) -> None:
    must(site.run("import", "--db", "plant", "--table", "sensor", rows, timeout=1800))
    sql("CALL millrace.attach(%s, 'plant')", site.natives())
    sql(TABLES)
    with rows.open() as source:
        sql.cursor.copy_expert("COPY plain FROM STDIN (FORMAT csv, HEADER)", source)
    sql("CREATE INDEX ON plain (device, time)")
    sql("VACUUM ANALYZE plain, asset, batch")
    sql("SET max_parallel_workers_per_gather = 0; SET work_mem = '64MB'; SET random_page_cost = 1.1")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--days", type=float, default=6)
    parser.add_argument("--duckdb", help="DuckDB's shell; without it, that column is empty")
    parser.add_argument("--json", type=pathlib.Path)
    options = parser.parse_args()
    results: dict[str, Any] = {}
    with tempfile.TemporaryDirectory() as folder, Cluster(folder, nodes=1) as site, Postgresql() as server:
        rows, sql = pathlib.Path(folder, "rows.csv"), server.new_database()
        write_rows(rows, options.days)
        load(sql, site.start(), rows)
        duckdb = measure_duckdb(options.duckdb, rows) if options.duckdb else [math.nan] * len(QUERIES)
        pids = [sql.connection.get_backend_pid(), site.nodes[0].process.pid]
        print(f"{'ms of CPU':28}{'Millrace':>10}{'(node)':>10}{'target':>10}{'PostgreSQL':>12}{'DuckDB':>10}")
        for (name, (query, target)), duck in zip(QUERIES.items(), duckdb):
            backend, node = measure(sql, query.replace("@", "sensor"), pids)
            plain, = measure(sql, query.replace("@", "plain"), pids[:1])
            results[name] = {"millrace": backend + node, "node": node, "target": target, "postgresql": plain,
                             "duckdb": duck if options.duckdb else None}
            print(f"{name:28}{backend + node:10.1f}{node:10.1f}{target:10}{plain:12.1f}{duck:10.1f}", flush=True)
    if options.json:
        options.json.write_text(json.dumps(results, indent=1) + "\n")


if __name__ == "__main__":
    main()
