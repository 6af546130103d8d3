"""Bytes per value on disk for recorded data.

Each folder is a data set, and each CSV file in it a series. The first column is the time in Unix seconds, without
repeats; the others are floats or empty. Only files with values are counted, without logs and the index of series.
Millrace and VictoriaMetrics are measured after their merges, and all their values are read back and compared.
"""
import concurrent.futures
import csv
import json
import pathlib
import time
from collections.abc import Iterator
from typing import Any

from queries.loads import Load, Query, batched
from queries.servers import DuckDB, Millrace, Request, Server, VictoriaMetrics
from report_disk import DISK_PEERS, RECORDINGS
from report_text import OWN

from .servers import Plan, new_server

Values = dict[tuple[str, str, int], float]  # By file, field and second.

COMPACTION_SECONDS = 140  # Millrace merges the segments of past days after at most two minutes without writes.
MERGES_MAX = 10


def rows(folder: pathlib.Path) -> Iterator[tuple[str, str, dict[str, str]]]:
    for file in sorted(folder.glob("*.csv")):
        names, *lines = csv.reader(file.read_text().splitlines())
        for seconds, *values in lines:
            yield file.stem, seconds, {name: value for name, value in zip(names[1:], values) if value}


def line_protocol(folder: pathlib.Path) -> Iterator[bytes]:
    for file, seconds, fields in rows(folder):
        yield f"data,file={file} {','.join(map('='.join, fields.items()))} {seconds}000000000\n".encode()


def read_millrace(server: Server) -> Values:
    text = server.send(server.required_request(Query("all", "SELECT * FROM data", csv=True))).decode()
    return {(row["file"], name, int(row["time"]) // 1000): float(value)
            for row in csv.DictReader(text.splitlines()) if row["time"] != "time"
            for name, value in row.items() if value and name not in ("name", "tags", "time", "file")}


def read_victoria(server: Server) -> Values:
    text = server.send(Request("/api/v1/export?match[]=%7Bfile!=%22%22%7D&start=0"))
    return {(one["metric"]["file"], one["metric"]["__name__"].removeprefix("data_"), ms // 1000): float(value)
            for one in map(json.loads, text.splitlines()) for ms, value in zip(one["timestamps"], one["values"])}


def changed_values(server: Server, folder: pathlib.Path) -> int:
    """How many values are missing or come back with other bits."""
    server.reconnect()
    found = read_millrace(server) if isinstance(server, Millrace) else read_victoria(server)
    return sum(found.get((file, name, int(seconds)), float("nan")).hex() != float(value).hex()
               for file, seconds, fields in rows(folder) for name, value in fields.items())


def merge_fully(server: VictoriaMetrics) -> None:
    """A forced merge skips the parts that are being merged already, so it is repeated until the size stays."""
    server.data_files = "data/[bs]*/**/*.bin"  # The folders big and small. The index of series lies beside them.
    for _ in range(MERGES_MAX):
        before = server.disk_bytes()
        server.send(Request("/internal/force_merge", b""))
        server.settle()
        time.sleep(5)  # It keeps new parts in memory for that long.
        server.reconnect()
        if server.disk_bytes() == before:
            return
    raise AssertionError(f"the size of VictoriaMetrics's files still changes after {MERGES_MAX} merges")


def measure_server(server: Server, folder: pathlib.Path) -> dict[str, int]:
    with server:
        server.write(Load([], lambda: batched(line_protocol(folder))))
        if isinstance(server, Millrace):  # A delete seals the rows that are still in memory.
            server.send(server.required_request(Query("seal", "DELETE FROM data WHERE time < 1s")))
            time.sleep(COMPACTION_SECONDS)
        server.settle()
        if isinstance(server, VictoriaMetrics):
            merge_fully(server)
        return {"changed": changed_values(server, folder), "bytes": server.disk_bytes()}


def measure_parquet(duckdb: DuckDB, folder: pathlib.Path) -> dict[str, int]:
    """The smaller of the two versions of the format."""
    with duckdb:
        for version in ("V1", "V2"):
            duckdb.execute(f"COPY (FROM read_csv('{folder}/*.csv', filename = true, union_by_name = true, "
                           "auto_type_candidates = ['DOUBLE'], types = {'time': 'BIGINT'}) ORDER BY filename, time) "
                           f"TO '{duckdb.folder}/{version}.parquet' (COMPRESSION zstd, PARQUET_VERSION {version})")
    return {"bytes": min(file.stat().st_size for file in duckdb.folder.glob("*.parquet"))}


def measure(programs: pathlib.Path, name: str, folder: pathlib.Path) -> dict[str, int]:
    values = sum(len(fields) for _, _, fields in rows(folder))
    assert values, f"{folder} has no CSV file with values"
    with new_server(name, programs) as server:
        found = measure_parquet(server, folder) if isinstance(server, DuckDB) else measure_server(server, folder)
    assert found["bytes"], f"{name} has no files for {folder.name}"
    assert name != OWN or not found["changed"], f"{found['changed']} values of {folder.name} are missing or changed"
    return {"values": values, **found}


def disk(plan: Plan) -> dict[str, Any]:
    """The figures by recording and server. Millrace mostly waits, so all run at once."""
    assert plan.recordings
    with concurrent.futures.ThreadPoolExecutor(len(RECORDINGS)) as own, \
            concurrent.futures.ThreadPoolExecutor(3) as peers:
        running = {recording: {name: (own if name == OWN else peers).submit(measure, plan.programs, name,
                                                                            plan.recordings / recording)
                               for name in (OWN, *DISK_PEERS)} for recording in RECORDINGS}
    return {recording: {name: future.result() for name, future in futures.items()}
            for recording, futures in running.items()}
