"""Rows to and from Python. Reads stand beside reading Parquet, and writes beside DuckDB."""
from typing import Any

import pandas
import pyarrow
import pyarrow.parquet

from .bench import Bench, Costs, measured, quoted

NULLABLE = {pyarrow.int64(): pandas.Int64Dtype(), pyarrow.bool_(): pandas.BooleanDtype()}


def reads(bench: Bench, transport: str, as_frame: bool) -> Costs:
    def query(name: str) -> Any:
        result = client.query(f"SELECT * FROM {quoted(name)}", timeout=600)
        return result.to_pandas() if as_frame else pyarrow.table(result)

    def read_files() -> list[Any]:
        read = pandas.read_parquet if as_frame else pyarrow.parquet.read_table
        return [read(folder / table.name, use_threads=False) for table in bench.tables]

    with bench.scratch() as folder, bench.database.connect(transport) as client:
        ours, results = bench.database.measured(lambda: [query(table.name) for table in bench.tables])
        for table in bench.tables:
            bench.check(table, pyarrow.table(results.pop(0)))
            pyarrow.parquet.write_table(table.rows, folder / table.name, compression="zstd")
        read_files()  # The first call loads modules.
        return ours, measured(read_files)[0]


def writes(bench: Bench, transport: str) -> Costs:
    def write_all() -> None:
        for table in bench.tables:
            client.write_frame(table.name, frames[table.name], tags=table.tags())

    frames = {table.name: table.rows.to_pandas(
        types_mapper=NULLABLE.get if any(column.null_count for column in table.rows) else None)
        for table in bench.tables}
    with bench.new_database() as database, database.connect(transport) as client:
        ours, _ = database.measured(write_all, seals=True)
        bench.check_stored(database)
    return ours, bench.duckdb_stores(lambda connection, table: connection.from_df(frames[table.name]))
