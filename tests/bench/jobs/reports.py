"""A plant's reports, beside DuckDB's window functions. Both must give the same rows."""
from collections.abc import Callable
from typing import Any

import numpy
import pyarrow

from .bench import Bench, Costs, measured, quoted
from .shapes import START_MS, Table


def range_of(table: Table) -> str:
    return f"time >= {START_MS}ms AND time <= {table.rows['time'][-1].value}u"


def by_series(table: Table) -> str:
    return f"OVER (PARTITION BY {quoted(*table.tags())} ORDER BY time)"


def increase(table: Table) -> tuple[str, str]:
    """The InfluxQL and the SQL."""
    name, tags, counter = quoted(table.name), quoted(*table.tags()), quoted(table.counter)
    statement = f"SELECT increase({counter}) AS result FROM {name} WHERE {range_of(table)}"
    return f"{statement} GROUP BY time(1h), * fill(none)", f"""
        SELECT date_trunc('hour', time) AS time, {tags}, sum(if(now < before, now, now - before))::DOUBLE AS result
        FROM (SELECT time, {tags}, {counter} AS now, lag(now) {by_series(table)} AS before
              FROM {name} WHERE now IS NOT NULL)
        GROUP BY ALL"""


def runs(table: Table) -> tuple[str, str]:
    name, tags, state, gauge = quoted(table.name), quoted(*table.tags()), quoted(table.state), quoted(table.gauge)
    return f"SELECT mean({gauge}) AS result FROM {name} WHERE {range_of(table)} GROUP BY run({state}), *", f"""
        SELECT min(time) AS time, {tags}, avg({gauge}) AS result
        FROM (SELECT *, sum(begins) {by_series(table)} AS run
              FROM (SELECT time, {tags}, {gauge},
                           ({state} IS DISTINCT FROM lag({state}) {by_series(table)})::INT AS begins FROM {name}))
        GROUP BY {tags}, run"""


def comparable(bench: Bench, table: Table, rows: Any) -> Any:
    """An hour that has only a counter's first reading is null in SQL, and 0 in InfluxQL."""
    series = f"md5_number_lower(concat_ws(',', {quoted(*table.tags())}))"
    return bench.duckdb.from_arrow(rows).filter("result != 0").project(
        f"{series} AS series, epoch_us(time) AS us, result::DOUBLE AS result").order("series, us").fetchnumpy()


def report(bench: Bench, statements_of: Callable[[Table], tuple[str, str]]) -> Costs:
    influxql, sql = zip(*map(statements_of, bench.tables))
    connection = bench.duckdb
    with bench.database.connect() as client:
        ours, results = bench.database.measured(lambda: [pyarrow.table(client.query(text)) for text in influxql])
    theirs, expected = measured(lambda: [connection.sql(text).to_arrow_table() for text in sql])
    for table, *both in zip(bench.tables, results, expected):
        found, wanted = (comparable(bench, table, rows) for rows in both)
        assert len(wanted["result"]), f"the report of {table.name} is empty"
        for key in "series", "us":
            numpy.testing.assert_array_equal(found[key], wanted[key], table.name)
        numpy.testing.assert_allclose(found["result"], wanted["result"], rtol=1e-6, err_msg=table.name)
    return ours, theirs
