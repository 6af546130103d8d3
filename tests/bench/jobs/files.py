"""Rows to files and from files, beside DuckDB."""
import pathlib
from typing import Any

from .bench import SQL_TYPES, Bench, Costs, measured, quoted
from .shapes import Table


def copy_all(bench: Bench, folder: pathlib.Path, extension: str, columns: str = "*", options: str = "") -> None:
    for table in bench.tables:
        bench.duckdb.execute(
            f"COPY (SELECT {columns} FROM {quoted(table.name)}) TO '{folder / table.name}.{extension}' {options}")


def check_csv(bench: Bench, table: Table, file: pathlib.Path) -> None:
    rows = bench.duckdb.read_csv(str(file), header=True, sep=",", quotechar='"', escapechar='"', all_varchar=True)
    titles = {title.partition(":")[0]: title for title in rows.columns}  # An export adds the type.
    bench.check(table, rows, lambda name: quoted(titles[name]))


def check_json(bench: Bench, table: Table, file: pathlib.Path) -> None:
    def struct(names: list[str]) -> str:
        types = (SQL_TYPES.get(str(table.rows[name].type), "VARCHAR") for name in names)
        return f"STRUCT({', '.join(f'{quoted(name)} {kind}' for name, kind in zip(names, types))})"

    rows = bench.duckdb.read_json(str(file), columns={"time": "VARCHAR", "tags": struct(table.tags()),
                                                      "fields": struct(table.fields())})
    bench.check(table, rows, lambda name: name if name == "time" else
                f"{'tags' if name in table.tags() else 'fields'}.{quoted(name)}")


def check_lines(bench: Bench, table: Table, file: pathlib.Path) -> None:
    """DuckDB cannot read line protocol, so a new site does."""
    with bench.new_database() as database:
        database.cli("write", file)
        bench.check(table, database.read(table.name))


def prints(bench: Bench, form: str, is_query: bool = False) -> Costs:
    def print_all() -> None:
        for table in bench.tables:
            words = ("query", f"SELECT * FROM {quoted(table.name)}") if is_query else ("export", "--table", table.name)
            database.print_to(folder / table.name, *words, "--format", form)

    database = bench.database
    with bench.scratch() as folder:
        ours, _ = database.measured(print_all)
        for table in bench.tables:
            {"csv": check_csv, "jsonl": check_json, "lp": check_lines}[form](bench, table, folder / table.name)
        return ours, measured(lambda: copy_all(bench, folder, "csv" if form == "csv" else "json"))[0]


def parquet(bench: Bench) -> Costs:
    database = bench.database
    with bench.scratch() as folder:
        ours, _ = database.measured(lambda: database.export_parquet(folder / "lake"))
        for table in bench.tables:
            files = [str(file) for file in (folder / "lake" / table.name).rglob("*.parquet")]
            bench.check(table, bench.duckdb.read_parquet(files, union_by_name=True))
        return ours, measured(lambda: copy_all(bench, folder, "parquet", "*, time::DATE AS date",
                                               "(FORMAT parquet, COMPRESSION zstd, PARTITION_BY date)"))[0]


def imports(bench: Bench, extension: str) -> Costs:
    def import_all() -> None:
        for table in bench.tables:
            database.cli("import", "--table", table.name, "--tags", ",".join(table.tags()), file_of(table))

    def file_of(table: Table) -> str:
        return f"{folder / table.name}.{extension}"

    def source_of(connection: Any, table: Table) -> Any:
        return connection.sql(f"FROM '{file_of(table)}'")

    with bench.scratch() as folder, bench.new_database() as database:
        copy_all(bench, folder, extension, "* REPLACE (replace(time::VARCHAR, ' ', 'T') || 'Z' AS time)")
        ours, _ = database.measured(import_all, seals=True)
        bench.check_stored(database)
        return ours, bench.duckdb_stores(source_of)
