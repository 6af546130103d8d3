"""The package with pyarrow, Polars and DuckDB, which Debian lacks. tests/clients/test_arrow.py runs this."""
import datetime
import gc

import duckdb
import pandas as pd
import polars as pl
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

import millrace
from test_package import T, check_guards, ctrl_c_soon, presses, rows, strict, write_many
from transports import IS_NATIVE

pytestmark = pytest.mark.filterwarnings("ignore:column \"s\" is stored as a string field")
TAG = pa.dictionary(pa.int32(), pa.string())
LONG = "a string that no view can hold inline"


def sample():
    return pa.table({
        "time": pa.array([T, T + 1, T + 2], pa.timestamp("ns", "UTC")), "b": [True, None, False], "f": [None, 1.5, 2.5],
        "host": pa.array(["a", None, LONG], TAG), "i": [2**63 - 1, None, -1], "s": [LONG, "ü", None],
        "u": pa.array([None, 2**64 - 1, 0], pa.uint64())})


@pytest.mark.parametrize("rows", [slice(3, 400), slice(2, 3), slice(1, 2)])
def test_pandas_strings_in_arrow_are_written_as_objects_are(db, rows):
    texts = pd.Series(["größe", "", None, 'a "b"\n'] * 100, dtype="string[pyarrow]")
    frame = pd.DataFrame({"time": range(400), "v": 1.5, "s": texts, "k": texts, "c": texts.astype("category")})
    frame = pd.concat([frame[:5], frame[5:]])[rows]  # It has several chunks, and an offset.
    for table, own in ("arrow", frame), ("objects", frame.astype(dict.fromkeys("skc", object))):
        assert db.write_frame(table, own, tags=["k", "c"]) == len(frame)
    assert list(db.query("SELECT * FROM arrow")) == list(db.query("SELECT * FROM objects"))


def test_each_library_writes_and_reads_every_type(db):
    table = sample()
    sources = {"arrow": table, "polars": pl.DataFrame(table), "duckdb": duckdb.from_arrow(table.set_column(
        0, "time", table["time"].cast(pa.int64()))), "pandas": table.to_pandas(types_mapper={
            pa.int64(): pd.ArrowDtype(pa.int64()), pa.uint64(): pd.UInt64Dtype(), pa.bool_(): pd.ArrowDtype(pa.bool_()),
            pa.string(): pd.ArrowDtype(pa.string()), table["time"].type: pd.ArrowDtype(table["time"].type)}.get)}
    for name, source in sources.items():
        assert db.write_frame(name, source, tags=["host"]) == 3
        result = db.query(f"SELECT * FROM {name}")
        read = pa.table(result)
        read.validate(full=True)
        assert read.equals(table), name
    assert pl.DataFrame(result).equals(pl.DataFrame(table))
    assert duckdb.sql("SELECT max(i), max(u), count(host), min(s) FROM result").fetchall() == [
        (2**63 - 1, 2**64 - 1, 2, LONG)]
    assert pa.table(db.query("SELECT * FROM arrow", plain_tags=True))["host"].type == pa.string()
    for empty in "SELECT * FROM arrow WHERE time < 0", "SELECT * FROM nothing":
        assert pa.table(db.query(empty)).num_rows == pl.DataFrame(db.query(empty)).height == 0


def test_slices_narrow_types_and_dates(db):
    assert db.write_frame("slice", sample().slice(1)) == 2
    assert pa.table(db.query("SELECT * FROM slice")).to_pylist() == sample().slice(1).to_pylist()
    db.write_frame("t", pa.table({
        "day": [datetime.date(1970, 1, 2)], "a": pa.array([-1], pa.int8()), "b": pa.array([2**32 - 1], pa.uint32()),
        "c": pa.array([0.5], pa.float32()), "d": pa.array([b"x"], pa.large_binary()), "e": pa.nulls(1), "id": [True],
    }), time="day", tags=["id"])
    assert rows(db, "SELECT * FROM t") == [(86400 * 10**9, -1, 2**32 - 1, 0.5, "x", "true")]
    with pytest.raises(millrace.InvalidError, match='"v" has the Arrow format "\\+l"'):
        db.write_frame("t", pa.table({"time": [1], "v": [[1]]}))


def arrow(frame):
    return pa.Table.from_pandas(frame, preserve_index=False)


@strict
@pytest.mark.parametrize("source", [
    arrow, lambda frame: pa.Table.from_batches(arrow(frame).to_batches(1)), lambda frame: arrow(frame).to_reader(),
    lambda frame: pl.DataFrame(arrow(frame)), lambda frame: duckdb.from_arrow(arrow(frame))])
def test_each_library_has_the_guards(db, source):
    check_guards(db, source)


def test_a_reader_is_checked_before_each_batch(db):
    with pytest.warns(millrace.DataWarning), pytest.raises(millrace.InvalidError, match="row 4: .* row 0") as caught:
        db.write_frame("t", arrow(presses().sort_values(["machine", "time"])).to_reader(4))
    assert caught.value.rows_taken == 4


def test_decimals_of_duckdb(db):
    db.write_frame("t", duckdb.sql(f"SELECT 1::BIGINT AS time, 1.5 AS f, sum(n) AS i FROM (SELECT {2**62 + 1} AS n)"))
    assert rows(db, "SELECT f, i FROM t") == [(1, 1.5, 2**62 + 1)]


def test_the_batches_of_a_result_share_their_dictionaries(db):
    count = write_many(db, 140_000)
    table = pa.table(db.query("SELECT * FROM many"))
    table.validate(full=True)
    assert table["part"].num_chunks == 3
    groups = table.group_by("part").aggregate([("n", "min")]).to_pydict()
    assert dict(zip(groups["part"], groups["n_min"])) == {str(n // 30_000): n for n in range(0, count, 30_000)}
    with pa.ipc.new_file(pa.BufferOutputStream(), table.schema) as writer:
        writer.write_table(table)


def test_error_of_a_producer_is_reported_with_the_rows_before_it(db):
    def batches():
        yield from sample().to_batches()
        raise RuntimeError("the sensor is on fire")

    with pytest.raises(millrace.Error, match="on fire") as caught:
        db.write_frame("t", pa.RecordBatchReader.from_batches(sample().schema, batches()))
    assert caught.value.rows_taken == 3


def test_streams_of_many_batches(site, db, tmp_path):
    count = write_many(db, 300_000)
    query = "SELECT * FROM many"
    reader = pa.RecordBatchReader.from_stream(db.stream(query))
    with pq.ParquetWriter(tmp_path / "many.parquet", reader.schema) as writer:
        for batch in reader:
            batch.validate(full=True)
            writer.write_batch(batch)
    assert pq.read_table(tmp_path / "many.parquet")["n"].to_pylist() == list(range(count))
    stream = db.stream(query)
    assert duckdb.sql("SELECT count(*), count(DISTINCT part) FROM stream").fetchall() == [(count, 10)]
    del stream
    assert pl.DataFrame(db.stream(query))["part"].n_unique() == 10

    column = pa.table(db.query(query))["n"]
    gc.collect()
    assert column[-1].as_py() == count - 1

    reader = pa.RecordBatchReader.from_stream(db.stream(query))
    site.nodes[0].freeze()
    try:
        if IS_NATIVE:
            with ctrl_c_soon(), pytest.raises(OSError):
                reader.read_all()
        else:
            with ctrl_c_soon():  # pyarrow has replaced the exception with its own.
                with pytest.raises(pa.ArrowInvalid, match="KeyboardInterrupt"):
                    reader.read_all()
                raise KeyboardInterrupt
    finally:
        site.nodes[0].thaw()
