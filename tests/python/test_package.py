"""The package with NumPy and pandas alone, over either transport."""
import concurrent.futures
import contextlib
import datetime
import decimal
import importlib.util
import io
import math
import os
import pickle
import re
import signal
import sys
import threading
import warnings
import zoneinfo

import numpy as np
import pandas as pd
import pytest

import millrace
from harness import ROOT, Cluster, must, run, wait_until
from harness import millrace as cli
from harness.tls import Pki, configure, settings
from transports import IS_NATIVE, http_url, url

T = 1_700_000_000_123_456_789
S = 10**9
TOKEN = "mrt_" + "5e" * 32
strict = pytest.mark.filterwarnings("error::millrace.DataWarning")


def rows(db, query, *params):
    return list(db.query(query, *params))


def write_many(db, count):
    """Several batches, several parts, and tag values that only later batches have."""
    n = np.arange(count)
    return db.write_columns("many", T + n, {"n": n, "x": n / 2}, {"part": n // 30_000})


# ---- Values ----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("series", [3, 700])
def test_long_columns_of_every_type_come_back_exactly(db, series):
    """Over HTTP these travel as blocks, with few or many entries."""
    random, count = np.random.default_rng(series), 3000
    floats = random.choice([0.1, -0.0, math.inf, -math.inf, 1e308, math.nan], count)
    floats.view("u8")[7] = 0x7ff0000000000002  # This NaN would be stored as a staleness marker.
    fields = {"b": random.random(count) < 0.5, "f": floats, "f4": random.random(count).astype("f4"),
              "i": random.integers(-2**63, 2**63, count), "i1": random.integers(-128, 128, count, "i1"),
              "u": random.integers(0, 2**64, count, "u8"), "ü \\," * 40: random.random(count)}
    fields = {name: np.ma.masked_array(values, random.random(count) < 0.6) for name, values in fields.items()}
    texts = [[None, "", 'a"\\\n', f"größe {at}"][at % 4] for at in random.integers(0, 4000, count)]
    tags = [[None, "a b=\n\\", f"ü{at}"][min(at, 2)] for at in random.integers(0, series, count)]
    columns = [[None if value != value else value for value in values.tolist()] for values in fields.values()]
    expected = [(T + at, tag, *row) for at, (tag, *row) in enumerate(zip(tags, texts, *columns))
                if any(value is not None for value in row)]
    assert db.write_columns("#t", T + np.arange(count), {"s": texts, **fields}, {"k": tags}) == len(expected) < count
    assert db.counts == (len(expected), len(expected), 0)
    names = {f"n{at}": millrace.Identifier(name) for at, name in enumerate(fields)}
    for plain_tags in False, True:
        result = db.query(f'SELECT k, s, ${", $".join(names)} FROM "#t"', names, plain_tags=plain_tags)
        assert repr(list(result)) == repr(expected)
    frame = result.to_pandas()
    assert frame["s"].equals(pd.Series(np.array([row[2] for row in expected], object)))


def test_a_frame_may_have_more_fields_than_a_row(db):
    values = np.arange(5 * 1100.0).reshape(5, 1100)
    values[1, :1000], values[2] = math.nan, math.nan
    frame = pd.DataFrame(values, pd.to_datetime(T + np.arange(5)), [f"v{at:04}" for at in range(1100)])
    assert db.write_frame("t", frame) == 4 and db.counts == (7, 7, 0)
    found = db.query("SELECT * FROM t").to_pandas().drop(columns="time")
    assert np.array_equal(found.to_numpy(), np.delete(values, 2, 0), equal_nan=True)
    with pytest.raises(millrace.LimitError, match="8192 fields"):
        db.write_columns("t", [T], {f"v{at}": [1] for at in range(9000)})


@pytest.mark.parametrize("names", [300, 2040])
def test_a_sparse_table_comes_back_exactly(db, names):
    """Most columns of a block are empty, and the shards have different ones."""
    random, kinds = np.random.default_rng(names), [float, int, str, lambda number: number % 2 == 0]
    written = [{f"v{name:04}": kinds[name % 4](at + name) for name in random.choice(names, 3).tolist()}
               for at in range(1100)]
    for at, fields in enumerate(written):
        db.write("t", fields, {"plc": f"p{at % 7}"}, T + at, precision="ns")
    db.flush()
    result = db.query("SELECT * FROM t")
    assert [{name: value for name, value in zip(result.columns, row) if value is not None} for row in result] == [
        {"time": T + at, "plc": f"p{at % 7}", **fields} for at, fields in enumerate(written)]


def test_rows_come_back_exactly(db):
    db.write("t", {"f": 0.1, "i": -2**63, "u": millrace.Unsigned(2**64 - 1), "b": True, "s": "größe\0\n"},
             {"host": "a", "id": 7, "none": None}, T)
    db.write("t", {"i": np.int32(5), "u": np.uint64(1), "b": np.bool_(False), "f": math.nan, "s": b"\xe4"}, time=T + 1)
    db.write("t", {"s": "", "f": np.float32(0.5), "i": pd.NA}, {"host": ""}, T + 2)
    db.flush()
    result = db.query("SELECT * FROM t")
    assert result.columns == ["time", "b", "f", "host", "i", "id", "s", "u"]
    assert list(result) == list(result) == [(T, True, 0.1, "a", -2**63, "7", "größe\0\n", 2**64 - 1),
                                            (T + 1, False, None, None, 5, None, "ä", 1),
                                            (T + 2, None, 0.5, None, None, None, "", None)]
    assert db.counts == (3, 3, 0)
    frame = result.to_pandas()
    assert {name: str(frame[name].dtype) for name in ("time", "b", "f", "host", "i", "u")} == {
        "time": "datetime64[ns, UTC]", "b": "boolean", "f": "float64", "host": "category", "i": "Int64", "u": "UInt64"}
    assert (frame["time"][0].value, frame["i"][0], frame["u"][0]) == (T, -2**63, 2**64 - 1)
    assert frame.isna().sum().to_dict() == dict(time=0, b=1, f=1, host=2, i=1, id=2, s=0, u=1)


def test_infinities_come_back_also_from_aggregates(db):
    for at, (up, down) in enumerate([(1.0, -math.inf), (math.inf, 2.0)]):
        db.write("t", {"up": up, "down": down}, time=T + at)
    db.flush()
    assert list(db.query("SELECT up, down FROM t")) == [(T, 1.0, -math.inf), (T + 1, math.inf, 2.0)]
    row, = db.query("SELECT max(up), mean(up), sum(down), min(down), median(up), max(up) + min(down) FROM t")
    assert row[1:] == (math.inf, math.inf, -math.inf, -math.inf, math.inf, None)
    assert list(db.query("SELECT max(x) FROM (SELECT -1 * down AS x FROM t)")) == [(T, math.inf)]


@pytest.mark.filterwarnings("ignore::millrace.DataWarning")
def test_any_text_comes_back_from_names_tags_and_strings(db):
    texts = ["a b,c=d", "\\", "a\\ b\\,", '="', "#x", "\tx", "\ufeffx", "a\nb", "\r", "\\x41", "\\x0a\n", "%s 水😀"]
    for at, text in enumerate(texts):
        db.write(text, {text: text}, {"k" + text: text}, at)
        db.write_columns(text, [100, 101], {text: [text + '\0"\n', ""]}, {"k" + text: text})
    for at, text in enumerate(texts):
        result = db.query("SELECT * FROM $table", {"table": millrace.Identifier(text)})
        assert [dict(zip(result.columns, row)) for row in result] == [
            {"time": time, text: value, "k" + text: text}
            for time, value in ((at, text), (100, text + '\0"\n'), (101, ""))]
    db.write_columns("bytes", range(8), {"s": [b"\x80\x81\xff"] * 8})
    assert rows(db, "SELECT s FROM bytes") == [(at, "€\x81ÿ") for at in range(8)]


def test_every_bit_of_a_number_comes_back(db):
    bits = np.random.default_rng(1).integers(0, 2**64, 3000, "u8")
    floats = np.concatenate([[-0.0, 2.0, 1e22, 5e-324, math.inf, -math.inf, math.nan], bits.view("f8")[7:]])
    times = np.sort(bits.view("i8"))
    db.write_columns("t", times, {"f": floats, "i": bits.view("i8"), "u": bits}, precision="ns")
    expected = [(time, None if f != f else f, i, u)
                for time, f, i, u in zip(*(column.tolist() for column in (times, floats, bits.view("i8"), bits)))]
    assert repr(rows(db, "SELECT f, i, u FROM t")) == repr(rows(db, "SELECT f, i, u FROM t tz('Asia/Tokyo')"))
    assert repr(rows(db, "SELECT f, i, u FROM t")) == repr(expected)


def test_lines_of_every_form_are_counted_and_stamped(db):
    text = '# note\r\n\r\n  t,a=b\\ c s="1\n2 3",v=1 5 \r\nt\\ x s="\\" 7"\r\nt s="open\nt v=2 -1\nt v=true 9'
    with pytest.raises(millrace.InvalidError, match="^line 6") as caught:
        db.write_lines(text, precision="ms")
    db.flush()
    assert (caught.value.rows_taken, db.counts) == (3, (3, 3, 0))
    assert rows(db, "SELECT * FROM t") == [(-10**6, None, None, 2), (5 * 10**6, "b c", "1\n2 3", 1)]
    (time, value), = rows(db, 'SELECT s FROM "t x"')
    assert time > T and value == '" 7'


def test_a_retention_policy_is_never_confused_with_the_default(db, address):
    db.query(f"CREATE DATABASE {(name := address.rpartition('/')[2])}; "
             f"CREATE RETENTION POLICY raw ON {name} DURATION INF REPLICATION 1")
    with millrace.connect(address + "/raw") as raw:
        raw.write_lines("t v=1 1")
        assert rows(raw, "SELECT v FROM t") == rows(db, "SELECT v FROM raw.t") == [(1, 1)]
        assert len(raw.promql("t_v", 1, precision="s")) == 1
    with contextlib.suppress(millrace.NotFoundError), millrace.connect(address + "/typo") as typo:
        typo.write_lines("t v=2 2")
    assert not rows(db, "SELECT v FROM t")


def test_timestamps_of_every_kind(db):
    berlin = zoneinfo.ZoneInfo("Europe/Berlin")
    stamps = {
        -1: np.datetime64(-1, "ns"), 0: datetime.datetime(1970, 1, 1), 86400 * S: np.datetime64("1970-01-02"),
        1_698_539_400 * S: datetime.datetime(2023, 10, 29, 2, 30, tzinfo=berlin),
        1_698_543_000 * S: datetime.datetime(2023, 10, 29, 2, 30, fold=1, tzinfo=berlin),
        T: pd.Timestamp(T, tz="Asia/Tokyo"), T + 1: np.int64(T + 1)}
    for stamp in stamps.values():
        db.write("one", {"v": 1}, time=stamp)
    db.write_columns("list", list(stamps.values()), {"v": [1] * len(stamps)})
    assert rows(db, "SELECT v FROM one") == rows(db, "SELECT v FROM list") == [(time, 1) for time in stamps]
    for unit in "D", "s", "ms", "us", "ns":
        db.write_columns(unit, np.array(["2023-11-14"], f"datetime64[{unit}]"), {"v": [1]})
        assert rows(db, f'SELECT v FROM "{unit}"') == [(1_699_920_000 * S, 1)]


def test_columns_of_any_layout(db):
    grid = np.arange(9.0).reshape(3, 3)
    assert db.write_columns("t", np.arange(3), {
        "strided": grid[:, 1], "swapped": np.array([1, 2, 3], ">i2"), "half": np.array([1, np.nan, 3], "f2"),
        "masked": np.ma.array([7, 8, 9], mask=[0, 1, 0], dtype="u8"), "text": np.array(["a", "bb", ""]),
        "flags": [True, None, False], "mixed": [1, 2.5, None], "nothing": [None] * 3,
    }, {"site": "x", "id": np.array([1, 2, 1])}) == 3
    assert rows(db, "SELECT strided, swapped, half, masked, text, flags, mixed, site, id FROM t") == [
        (0, 1.0, 1, 1.0, 7, "a", True, 1.0, "x", "1"), (1, 4.0, 2, None, None, "bb", None, 2.5, "x", "2"),
        (2, 7.0, 3, 3.0, 9, "", False, None, "x", "1")]
    assert db.write_columns("t", [], {"v": []}) == db.write_columns("t", [1], {"v": [math.nan]}) == 0


@pytest.mark.filterwarnings("ignore:.*stored as a string field")
def test_frame_with_gaps_a_zone_and_categories_comes_back(db):
    frame = pd.DataFrame({
        "b": pd.array([True, None, False, None], "boolean"), "f": [1.5, np.nan, -0.0, 4],
        "host": pd.Categorical(["b", "a", None, "b"]), "i": pd.array([2**62 + 1, 2, None, None], "Int64"),
        "s": ["x", None, "ü", np.nan],
    }, pd.to_datetime(T + np.arange(4), utc=True).tz_convert("America/New_York"))
    assert db.write_frame("t", frame) == 4
    read = db.query("SELECT * FROM t").to_pandas()
    expected = frame.tz_convert("UTC").rename_axis("time").reset_index()
    pd.testing.assert_frame_equal(read.fillna({"s": "-"}), expected.fillna({"s": "-"}), check_exact=True)
    assert rows(db, "SHOW TAG KEYS") == [("t", "host")]

    db.write_frame("indexed", read.rename(columns={"time": "at"}).set_index(["s", "at"])[::-1], tags=["s"])
    assert rows(db, "SELECT s::tag, host::field FROM indexed") == [
        (T, "x", "b"), (T + 1, None, "a"), (T + 3, None, "b")]
    assert db.write_frame("copy", db.query("SELECT * FROM t")) == 4
    assert db.write_frame("live", db.stream("SELECT * FROM t")) == 4
    for table in "copy", "live":
        assert rows(db, f"SELECT * FROM {table} GROUP BY *") == rows(db, "SELECT * FROM t GROUP BY *")


@pytest.mark.parametrize("write, error, text", [
    (lambda db: db.write("t", {"v": 2**63}), millrace.InvalidError, "use millrace.Unsigned"),
    (lambda db: db.write("t", {"v": [1]}), TypeError, 'field "v" must be'),
    (lambda db: db.write("t", {"v": 1}, time=1.5e9), TypeError, "nanoseconds, not float"),
    (lambda db: db.write("t", {"v": 1}, time=np.datetime64("3000-01-01")), millrace.InvalidError, "outside the years"),
    (lambda db: db.write("t", {"v": None}), millrace.InvalidError, "a row of 0 values"),
    (lambda db: db.write_columns("t", [1, 2], {"v": [1]}), millrace.InvalidError, "1 rows, but the time has 2"),
    (lambda db: db.write_columns("t", [1, 2], {"v": [1, "a"]}), TypeError, "mixes values of the types int and str"),
    (lambda db: db.write_columns("t", [1], {"v": np.ones((1, 1))}), millrace.InvalidError, "2 dimensions"),
    (lambda db: db.write_columns("t", [1], {"v": np.ones(1, "m8[s]")}), TypeError, "timedelta64"),
    (lambda db: db.write_columns("t", np.ones(1), {"v": [1]}), millrace.InvalidError, "must be a timestamp"),
    (lambda db: db.write_columns("t", np.array(["NaT"], "M8[s]"), {"v": [1]}), millrace.InvalidError, "no timestamp"),
    (lambda db: db.write_columns("t", np.array(["3000"], "M8[s]"), {"v": [1]}), millrace.InvalidError, "outside"),
    (lambda db: db.write_columns("t", [1], {"v": np.ones(1, "M8[s]")}), millrace.InvalidError, "second timestamp"),
    (lambda db: db.write_columns("t", [1], {"v": [1]}, {"a": np.ones(1)}), millrace.InvalidError, "has floats"),
    (lambda db: db.write_columns("t", [1], {"v": [1]}, {"a": "x\0y"}), millrace.InvalidError, "NUL"),
    (lambda db: db.write_columns("t", [1], {"v": [1]}, {"a\0": "x"}), millrace.InvalidError, "NUL"),
    (lambda db: db.write_columns("t", [1], {"v\0": [1]}), millrace.InvalidError, "NUL"),
    (lambda db: db.write_columns("t\0", [1], {"v": [1]}), millrace.InvalidError, "NUL"),
    (lambda db: db.write("t\0", {"v": 1}), millrace.InvalidError, "NUL"),
    (lambda db: db.write("t", {"v\0": 1}), millrace.InvalidError, "NUL"),
    (lambda db: db.write("t", {"v": 1}, {"a\0": "x"}), millrace.InvalidError, "NUL"),
    (lambda db: db.write("t", {"v": 1}, {"a": "x\0"}), millrace.InvalidError, "NUL"),
    (lambda db: db.query("SELECT v FROM t\0"), millrace.InvalidError, "NUL"),
    (lambda db: db.write_columns("t", [1], {"v": [1]}, {"v": "x"}), millrace.InvalidError, "occurs twice"),
    (lambda db: db.write_columns("t", [1], {}), millrace.InvalidError, "no field"),
    (lambda db: db.write_frame("t", pd.DataFrame({"v": [1]})), millrace.InvalidError, '"time" is missing'),
    (lambda db: db.write_frame("t", pd.DataFrame({"time": [1]}), tags=["a"]), millrace.InvalidError, "as a tag"),
    (lambda db: db.write_frame("t", {"v": [1]}), TypeError, "not dict"),
])
def test_bad_input_is_rejected_before_a_row_is_taken(db, write, error, text):
    with pytest.raises(error, match=text):
        write(db)
    assert db.counts.written == 0


def test_an_oversized_tag_fails_its_own_call(site):
    with millrace.connect(url(site), database="k") as db:
        db.write("t", {"v": 1}, {"a": "x" * 16376}, 1)  # Its series key has exactly the maximum size.
        for size, error in (16377, millrace.InvalidError), (16385, millrace.LimitError):
            with pytest.raises(error, match="16384"):
                db.write("t", {"v": 1}, {"a": "x" * size})
            with pytest.raises(error, match="row 0: .*16384"):
                db.write_columns("t", [2], {"v": [1]}, {"a": "x" * size}, flush=False)
        db.flush()
        assert db.counts == (1, 1, 0)


def test_failed_write_says_how_far_it_got(db):
    db.write_lines("t v=1i 0")
    with pytest.raises(millrace.TypeConflictError, match='row 2: field "v"') as caught:
        db.write_columns("t", [1, 2, 3], {"w": [1, 2, 3], "v": [None, None, 0.5]})
    assert (caught.value.rows_taken, caught.value.code) == (2, "type conflict")
    assert pickle.loads(pickle.dumps(caught.value)).rows_taken == 2
    with pytest.raises(millrace.InvalidError, match="line 1") as caught:
        db.write_lines("t\nt v=4i 4", precision="s")
    assert caught.value.rows_taken == 1
    db.flush()
    assert [row[0] for row in rows(db, "SELECT * FROM t")] == [0, 1, 2, 4 * S]


def test_rows_that_the_site_rejects_fail_the_flush_or_the_close(site):
    with millrace.connect(url(site), database="brief") as db:
        db.query("CREATE DATABASE brief WITH DURATION 1h")
        with pytest.raises(millrace.TooOldError):
            wait_until(lambda: db.write_lines("t v=1 1") < 0, "old rows are still accepted")
        db.write("t", {"v": 1.0}, time=1)
        with pytest.raises(millrace.TooOldError):
            db.close()


# ---- The guards of `millrace import` ---------------------------------------------------------------------------------


def presses(**more):
    """Three machines for each of four timestamps."""
    return pd.DataFrame({"time": T + np.arange(12) // 3, "machine": ["a", "b", "c"] * 4, "temp": np.arange(12) + 0.5,
                         **more})


def check_guards(db, source):
    """`source` turns a pandas frame into what write_frame() gets."""
    if not IS_NATIVE:  # Over HTTP, only a row creates a database.
        db.query(f"CREATE DATABASE {db._address.rpartition('/')[2].rstrip('?')}")
    for frame, likely in (presses(), "machine"), (presses(machine=[1, 2, 3] * 4), "machine"):
        with pytest.raises(millrace.InvalidError, match=f'row 1: .* as row 0 .* tags .* such as "{likely}"') as caught:
            db.write_frame("press", source(frame))
        assert caught.value.rows_taken == db.counts.written == 0
        assert not rows(db, "SHOW FIELD KEYS") and not rows(db, "SELECT * FROM press")
    with pytest.raises(millrace.InvalidError, match="row 1: .* as row 0 .* or drop one of the two"):
        db.write_frame("press", source(presses()), tags=[])

    assert db.write_frame("press", source(presses()), tags=["machine"]) == 12
    assert db.write_frame("press", source(presses(temp=range(12)))) == 12  # The table's tag, and its type.
    assert rows(db, "SELECT count(temp), sum(temp) FROM press WHERE machine::tag = 'a'") == [(0, 4, 18.0)]
    with pytest.warns(millrace.DataWarning, match='"machine" is stored as a string field') as said:
        db.write_frame("one", source(presses()[:1]))
    assert len(said) == 1 and said[0].filename == __file__
    for temp in "20,5", ["---"] + ["20.5"] * 11:
        with pytest.warns(millrace.DataWarning, match='"temp" is stored as strings, not numbers'):
            db.write_frame("comma", source(presses(temp=temp)), tags=["machine"])

    seconds = pd.DataFrame({"time": [T // S], "v": [1.5]})
    with pytest.raises(millrace.InvalidError, match=r'row 0: column "time": .*1970.* the precision s\b'):
        db.write_frame("early", source(seconds))
    with pytest.raises(millrace.InvalidError, match="1970: .* their unit, probably s,"):
        db.write_frame("early", source(seconds.assign(time=pd.to_datetime(seconds["time"]))))
    assert not rows(db, "SELECT v FROM early")
    db.write_frame("early", source(seconds), precision="ns")
    assert rows(db, "SELECT v FROM early") == [(T // S, 1.5)]
    for kind in "int64", "int32", "float64":
        db.write_frame("epoch", source(seconds.astype({"time": kind})), precision="s")
    assert rows(db, "SELECT v FROM epoch") == [(T // S * S, 1.5)]
    db.write_frame("fraction", source(seconds.assign(time=1767600000.123)), precision="s")
    assert rows(db, "SELECT v FROM fraction") == [(1767600000_123_000_000, 1.5)]
    with pytest.raises((TypeError, millrace.InvalidError), match='column "time" .* parse'):
        db.write_frame("text", source(seconds.assign(time="2026-01-05 08:00")))
    for name in "Time (CET)", "Time, GMT+01:00":
        with pytest.raises(millrace.InvalidError, match="names a time zone"):
            db.write_frame("zone", source(pd.DataFrame({name: pd.to_datetime([T]), "v": [1.5]})), time=name)
        db.write_frame("zone", source(pd.DataFrame({name: pd.to_datetime([T], utc=True), "v": [1.5]})), time=name)

    db.write_frame("days", source(pd.DataFrame({"time": [datetime.date(1970, 1, 2)], "v": [decimal.Decimal("1.1")]})))
    assert rows(db, "SELECT v FROM days") == [(86400 * S, 1.1)]


@strict
def test_pandas_frames_have_the_guards(db):
    check_guards(db, lambda frame: frame)
    with pytest.raises(millrace.InvalidError, match='such as "machine"'):
        db.write_frame("grouped", presses().groupby(["machine", "time"]).mean())
    with pytest.raises(millrace.DataWarning, match="strings"):  # As an error, it comes before the first row.
        db.write_columns("none", [1, 2], {"v": ["1", "2"]})
    assert not rows(db, "SELECT * FROM none")


@strict
def test_rows_that_merge_without_a_loss_are_accepted(db):
    frame = pd.DataFrame({"time": [2, 1, 1, 2], "a": [1, 2, None, 1], "b": [None, None, 3, 4]})
    assert db.write_frame("t", frame) == 4
    assert rows(db, "SELECT a, b FROM t") == [(1, 2, 3), (2, 1, 4)]
    with pytest.raises(millrace.InvalidError, match="row 3: .* as row 0"):
        db.write_frame("t", frame.assign(a=[1, 2, None, 5]))


@strict
def test_a_field_with_the_name_of_a_tag_stays_a_field(db):
    db.write_lines("t,unit=a,size=b v=1 1\nt unit=1i 2")
    db.write_frame("t", pd.DataFrame({"time": [3], "unit": [2], "size": [0.5]}))
    assert rows(db, "SELECT unit::field, size::field FROM t WHERE time = 3") == [(3, 2, 0.5)]


@strict
def test_fractions_of_a_numeric_time_keep_their_digits(db):
    times = [1767600000.001, 1767600000.123456, decimal.Decimal("1767600000.123456789"), 1767600001]
    db.write_columns("list", times, {"v": [1] * 4}, precision="s")
    assert [time - 1767600000 * S for time, _ in rows(db, "SELECT v FROM list")] == [10**6, 123456000, 123456789, S]
    us = T // 1000 + np.arange(0, 10**6, 997)
    db.write_columns("array", us / 10**6, {"v": us}, precision="s")
    assert rows(db, "SELECT v FROM array") == [(n * 1000, n) for n in us]


def test_one_repeat_is_found_in_a_large_frame(db):
    n = np.arange(300_001)
    frame = pd.DataFrame({"time": T + n % 300_000, "v": n * 1.0, **{f"same{k}": 1.0 for k in range(7)}})
    with pytest.raises(millrace.InvalidError, match="row 300000: .* as row 0"):
        db.write_frame("t", frame)


def test_repeats_are_found_across_batches(db):
    n = np.arange(70_000)
    db.write_columns("t", T + n % 65_536, {"v": n}, {"id": n // 65_536})
    query = "SELECT v FROM t GROUP BY id"
    for source, taken in (db.query(query, plain_tags=True), 0), (db.stream(query, plain_tags=True), 65_536):
        with pytest.raises(millrace.InvalidError, match='row 65536: .* as row 0 .* "id"') as caught:
            with warnings.catch_warnings(action="ignore"):
                db.write_frame("copy", source)
        assert caught.value.rows_taken == taken


@strict
def test_numbers_take_the_type_of_their_field_if_it_is_exact(db):
    db.write_lines("t f=0.5,i=1i,u=1u 0")
    with millrace.connect(db._address) as other:
        other.write("t", {"f": 0, "i": -2.0, "u": 3, "new": decimal.Decimal("0.1")}, time=1)
    assert rows(db, "SELECT f, i, u, new FROM t WHERE time = 1") == [(1, 0.0, -2, 3, 0.1)]
    for fields in {"f": 2**53 + 1}, {"i": 0.5}, {"i": 2.0**53}, {"i": math.inf}, {"u": -1}, {"f": True}:
        with pytest.raises(millrace.TypeConflictError, match="^field"):
            db.write("t", fields)
        with pytest.raises(millrace.TypeConflictError):
            db.write_columns("t", [T], {name: [value] for name, value in fields.items()})
    db.write_columns("t", [T], {"f": [-7], "i": [-2.0], "u": [2**63 - 1]})
    assert rows(db, "SELECT f, i, u FROM t WHERE time > 1") == [(T, -7.0, -2, 2**63 - 1)]
    with pytest.raises(millrace.InvalidError, match="all digits"):
        db.write("t", {"f": decimal.Decimal(2**53 + 1)})


@pytest.mark.parametrize("write", [lambda db, rain, time: db.write("t", {"rain": rain}, time=time),
                                   lambda db, rain, time: db.write_columns("t", [time], {"rain": [rain]})])
def test_a_converted_number_does_not_declare_a_field_that_another_client_has_dropped(db, write):
    for number, rain in enumerate([0, 0.0]):
        write(db, rain, T + number)
    db.flush()
    with millrace.connect(db._address) as other:
        other.query("DROP MEASUREMENT t")
    for number, rain in enumerate([0.0, 0.3]):
        write(db, rain, T + number)
        db.flush()
    assert rows(db, "SELECT rain FROM t") == [(T, 0.0), (T + 1, 0.3)]


@strict
def test_every_call_with_a_numeric_time_refuses_another_unit_without_a_precision(db):
    ms = T // S * 1000
    for call in (lambda **unit: db.write("t", {"v": 1}, time=ms, **unit),
                 lambda **unit: db.write_lines(f"t v=1i {ms + 1}\n", **unit),
                 lambda **unit: db.write_columns("t", [ms + 2], {"v": [1]}, **unit),
                 lambda **unit: db.promql("t_v", ms, **unit),
                 lambda **unit: db.promql_range("t_v", ms, ms, 1, **unit)):
        with pytest.raises(millrace.InvalidError, match="1970.* precision.ms"):
            call()
        assert (result := call(precision="ms")) in (None, 1) or len(result) == 1
    db.write("t", {"v": 1}, time=ms / 1000 + 0.25, precision="s")
    db.write_columns("t", [ms / 1000 + 0.5], {"v": [1]}, precision="s")
    assert [time // 10**6 - ms for time, _ in rows(db, "SELECT v FROM t")] == [0, 1, 2, 250, 500]
    db.write_columns("relative", [S], {"v": [1]}, precision="ns")


# ---- Queries ---------------------------------------------------------------------------------------------------------


def test_shapes_of_results(db):
    db.write_lines(f"a,host=x v=1i,big={2**63 - 1}i 1\na,host=y v=2i,big={2**63 - 1}i 2\nb v=3i 3")
    grouped = db.query("SELECT v, host FROM a GROUP BY host")
    assert (grouped.columns, list(grouped)) == (["time", "host", "v", "host_1"], [(1, "x", 1, "x"), (2, "y", 2, "y")])
    assert rows(db, "SELECT v FROM /^[ab]$/ GROUP BY *") == [(1, "a", "x", 1), (2, "a", "y", 2), (3, "b", None, 3)]
    assert rows(db, "SELECT v FROM /^b$/") == [(3, "b", 3)]
    assert rows(db, "SELECT sum(big), count(v), mean(v) FROM a") == [(0, 2.0**64, 2, 1.5)]
    assert rows(db, "SELECT max(n) FROM (SELECT count(v) AS n FROM a GROUP BY host)") == [(0, 1)]
    assert rows(db, "SELECT v FROM a WHERE host = $host AND v > $v", {"host": "y", "v": np.int64(1)}) == [(2, 2)]
    assert db.query("SELECT host, v FROM a", plain_tags=True).to_pandas()["host"].dtype != "category"
    empty = db.query("SELECT * FROM a WHERE time > 9").to_pandas()
    assert list(map(str, empty.dtypes)) == ["datetime64[ns, UTC]", "int64", "category", "int64"] and empty.empty
    assert db.query("SELECT * FROM nothing").to_pandas().empty
    assert list(map(len, db.query_all("SELECT v FROM a; DROP MEASUREMENT a; SHOW MEASUREMENTS"))) == [2, 0, 1]
    for text, error in ("SELEC", "error parsing"), ("", "no statement"), ("SHOW DATABASES; SELECT f(v) FROM b", "f"):
        with pytest.raises(millrace.InvalidError, match=error):
            db.query(text)
    with pytest.raises(millrace.InvalidError, match="query_all"):
        list(db.stream("SELECT v FROM b; SELECT v FROM b"))


def test_a_field_named_time_is_not_the_timestamp(db):
    db.write_lines("t,host=a time=2.5 1")
    assert rows(db, "SELECT * FROM t GROUP BY host") == [(1, "a", 2.5)]
    assert rows(db, "SELECT * FROM /t/") == [(1, "t", "a", 2.5)]


def test_a_name_does_not_decide_the_class_of_an_error(db):
    with pytest.raises(millrace.InvalidError, match="rate_limit"):
        db.write_lines("t rate_limit=1x 1")


@pytest.mark.skipif(not IS_NATIVE, reason="it compares the two transports")
def test_both_transports_give_the_same_results(site, db, address, monkeypatch):
    n = np.arange(60)
    for table in "a", "b":
        db.write_columns(table, T + n * S, {"f": np.where(n % 7, n / 2, np.nan), "i": n - 9, "u": n.astype("u8"),
                                            table: n % 2 == 0, "s": [None, "x", ""] * 20},
                         {"host": ["h", "", "k"] * 20})
    monkeypatch.setenv("MILLRACE_NODE", http_url(site))
    with millrace.connect(database=address.rpartition("/")[2]) as http:
        assert (db.transport, http.transport) == ("native", "http")
        for text in ["SELECT * FROM a", "SELECT * FROM a, b GROUP BY *", "SELECT u - 70, i / 2, i, i, host FROM a",
                     f"SELECT mean(*), last(*) FROM /./ WHERE time > {T} AND time < {T + 90 * S} GROUP BY time(9s), *",
                     "SELECT top(f, host, 2) FROM a", "SELECT * FROM a WHERE time < 0", "SHOW SERIES", "SHOW TAG KEYS",
                     "SHOW FIELD KEYS", "SHOW RETENTION POLICIES", "SHOW TAG VALUES WITH KEY = host"]:
            ours, theirs = db.query(text), http.query(text)
            assert (ours._schema, repr(list(ours))) == (theirs._schema, repr(list(theirs))), text
        assert http.write_frame("copy", db.stream("SELECT * FROM a"), tags=["host"]) == 60
    assert rows(db, "SELECT * FROM copy") == rows(db, "SELECT * FROM a")


def test_parameters_of_every_kind(db):
    db.write_columns('a "b"', T + np.arange(4), {"x y": [1, 2, 3, 4]}, {"host": "Web/1"})
    names = {"table": millrace.Identifier('a "b"'), "field": {"identifier": "x y"}, "host": re.compile("^web/", re.I)}

    def values(condition, value):
        query = f"SELECT $field FROM $table WHERE host =~ $host AND time >= {condition}"
        return [row[1] for row in db.query(query, names | {"value": value})]

    for start in pd.Timestamp(T + 2), pd.Timestamp(T + 2, tz="Asia/Tokyo"), np.datetime64(T + 2, "ns"):
        assert values("$value", start) == values("$value + 1s - 1s", start) == [3, 4]
    assert len(values("$value", datetime.date(2023, 11, 14))) == 4
    assert values("$value", datetime.datetime(2023, 11, 14, 22, 13, 21)) == []
    for back in pd.Timedelta(-1), np.timedelta64(-1, "ns"), {"duration": "-1ns"}:
        assert values(f"{T + 3} + $value", back) == [3, 4]
    assert rows(db, "SELECT sum($field) FROM $table WHERE time < $end GROUP BY time($width)", names | {
        "end": pd.Timestamp(T + 4), "width": datetime.timedelta(days=1)}) == [(1_699_920_000 * S, 10)]
    for value, error in (pd.NaT, "missing"), (np.timedelta64(1, "M"), "fixed length"), ([1], 'parameter "value"'):
        with pytest.raises((millrace.InvalidError, TypeError), match=error):
            values("$value", value)


def test_large_result_streams_while_the_client_does_other_work(db):
    count = write_many(db, 140_000)
    db.write_columns("many", [T + count], {"late": ["only now"]})
    with db.stream("SELECT * FROM many") as stream:
        frames = []
        for batch in stream.batches():
            frames.append(batch.to_pandas())
            assert rows(db, "SELECT n FROM many LIMIT 1") == [(T, 0)]
    assert [len(frame) for frame in frames] == [65536, 65536, count + 1 - 2 * 65536]
    assert frames[-1]["late"].iloc[-1] == "only now"
    whole = db.query("SELECT n, part FROM many").to_pandas()
    assert (whole["n"] == np.arange(count)).all() and (whole["part"].astype(int) == whole["n"] // 30_000).all()

    with db.stream("SELECT * FROM many") as stream:
        assert next(iter(stream))[0] == T
        with pytest.raises(millrace.InvalidError, match="only once"):
            stream.__arrow_c_stream__()
    with pytest.raises(millrace.InvalidError, match="closed"):
        list(stream)


@pytest.mark.filterwarnings("ignore:PromQL info")
def test_promql_in_the_package_and_the_cli(site, db, address):
    start = 1_700_000_000
    db.write_columns("net", [(start + 10 * n) * S for n in range(7)], {"sent": np.arange(7) * 20.0}, {"host": "a"})
    db.write_lines(f"net,dc=x sent=1 {start}", precision="s")
    end = (start + 60) * S
    instant = db.promql("net_sent", end)
    assert instant.columns == ["time", "__name__", "dc", "host", "value"]
    assert list(instant) == [(end, "net_sent", "x", None, 1.0), (end, "net_sent", None, "a", 120.0)]
    assert list(db.promql_range("rate(net_sent[30s])", end - 20 * S, end, 20)) == [
        (end - 20 * S, "a", 2), (end, "a", 2)]
    assert [row[0] for row in db.promql('net_sent{host="a"}[15s]', end)] == [end - 10 * S, end]
    late, hour = end + 900 * S, datetime.timedelta(hours=1)
    assert [len(db.promql("net_sent", late, lookback=span)) for span in (None, 901, hour)] == [0, 1, 2]
    assert len(db.promql_range("net_sent", late, late + 60 * S, 60, lookback=hour)) == 4
    assert list(db.promql("1 / 0", end)) == [(end, math.inf)] and list(db.promql('"text"', end)) == [(end, "text")]
    assert list(db.promql("nothing").to_pandas()) == ["time", "value"]
    with pytest.warns(millrace.QueryWarning, match="quantile"):
        db.promql("quantile(2, net_sent)", end)
    with pytest.raises(millrace.InvalidError, match="parse error"):
        db.promql("sum(")

    def query(*options):
        return cli("query", "--node", f"millrace://{site.natives()}/{address.rpartition('/')[2]}", "--format", "csv",
                   "--promql", *options, "--to", f"{start + 60}s")

    assert must(query("sum(net_sent)")) == "time,value\n2023-11-14T22:14:20Z,121\n"
    assert must(query("rate(net_sent[30s])", "--from", f"{start + 40}s", "--every", "20s")).splitlines() == [
        "time,host,value", "2023-11-14T22:14:00Z,a,2", "2023-11-14T22:14:20Z,a,2"]
    assert must(query("0 / 0")).endswith("Z,nan\n")
    assert len(must(query("vector(1)", "--from", f"{start}s")).splitlines()) == 62
    assert query("1", "--table", "t").returncode == query("1", "--every", "1s").returncode == 2
    assert "at least a millisecond" in query("1", "--from", f"{start}s", "--every", "1us").stderr


# ---- Signals, threads and processes ----------------------------------------------------------------------------------


@contextlib.contextmanager
def ctrl_c_soon():
    """Interrupt the block once it stands still. The thread that does so can run only if the GIL is released."""
    entered, ended = [], threading.Event()

    def interrupt():
        before = None
        while not ended.wait(0.02):
            frame = sys._current_frames()[threading.main_thread().ident]
            is_inside = entered and frame.f_code.co_name not in ("ctrl_c_soon", "__enter__")
            if is_inside and before == (frame, frame.f_lasti):
                return os.kill(os.getpid(), signal.SIGINT)
            before = frame, frame.f_lasti

    handler = signal.signal(signal.SIGINT, signal.default_int_handler)
    threading.Thread(target=interrupt).start()
    try:
        with pytest.raises(KeyboardInterrupt):
            entered.append(True)
            yield
    finally:
        ended.set()
        signal.signal(signal.SIGINT, handler)


def test_ctrl_c_interrupts_every_wait_and_the_client_stays_usable(site, address):
    with millrace.connect(address + "?linger=1h", timeout=3600) as db:
        db.write_columns("t", [1], {"v": [1.0]})
        if IS_NATIVE:  # Over HTTP, lines are never left in the queue.
            db.write_lines("t v=2 2", flush=False)
        else:
            db.write("t", {"v": 2.0}, time=2)
        site.nodes[0].freeze()
        try:
            for wait in (lambda: db.query("SELECT * FROM t"), db.flush, lambda: db.write("t", {"new": 1}),
                         lambda: millrace.connect(address, connect_timeout=3600)):
                with ctrl_c_soon():
                    wait()
            with pytest.raises(millrace.TimedOutError):
                db.query("SELECT * FROM t", timeout=0.01)
            threading.Timer(0.05, site.nodes[0].thaw).start()  # It reads the next query with the abandoned ones.
            assert len(db.query("SELECT v FROM t LIMIT 1")) == 1
        finally:
            site.nodes[0].thaw()
        db.flush()
        assert rows(db, "SELECT v FROM t") == [(1, 1), (2, 2)]


def test_threads_share_a_client(db):
    def work(number):
        for time in range(20):
            db.write("t", {"v": 1}, {"thread": number}, time)
        db.flush()
        return rows(db, f"SELECT count(v) FROM t WHERE thread = '{number}'")

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        assert list(pool.map(work, range(8))) == [[(0, 20)]] * 8


def test_forked_child_is_told_to_connect_and_exit_flushes(db, address):
    script = """if True:
        import os, sys, millrace
        db = millrace.connect(sys.argv[1] + "?linger=1h")
        db.write("t", {"v": 1}, time=1)
        stream = db.stream("SHOW DATABASES")
        if os.fork() == 0:
            for use in db.flush, lambda: list(stream):
                try:
                    use()
                except millrace.InvalidError as error:
                    print(error)
            own = millrace.connect(sys.argv[1])
            own.write("t", {"v": 2}, time=2)
        else:
            sys.exit(os.wait()[1] != 0 or not list(stream))"""
    assert must(run(sys.executable, "-c", script, address)).count("parent process") == 2
    assert rows(db, "SELECT v FROM t") == [(1, 1), (2, 2)]


@pytest.mark.parametrize("end", ["pass", "del db", "sys.exit(0)", "sys.exit(5)"])
def test_a_script_whose_queued_rows_fail_exits_with_a_failure(db, address, tmp_path, end):
    db.query(f"CREATE DATABASE {address.rpartition('/')[2]} WITH DURATION 1d")
    script = f"""if True:
        import atexit, sys
        atexit.register(print, "handler")
        import millrace
        file = open(sys.argv[2], "w")
        file.write("unflushed")
        db = millrace.connect(sys.argv[1] + "?linger=1h")
        db.write("t", {{"v": 1}})
        db.write("t", {{"v": 2}}, time=1)
        {end}"""
    said = run(sys.executable, "-c", script, address, tmp_path / "file")
    assert said.returncode == (5 if IS_NATIVE and "5" in end else 1) and "was not closed" in said.stderr, said.stderr
    assert said.stdout == "handler\n" and (tmp_path / "file").read_text() == "unflushed"


@pytest.mark.parametrize("method", ["fork", "forkserver", "spawn"])
def test_a_child_of_multiprocessing_sends_its_queued_rows(db, address, tmp_path, method):
    db.query(f"CREATE DATABASE {address.rpartition('/')[2]} WITH DURATION 1d")
    (tmp_path / "script.py").write_text("""if True:
        import concurrent.futures, multiprocessing, sys, threading, millrace

        def connect():
            global db
            db = millrace.connect(sys.argv[1] + "?linger=1h")

        def write(value):
            db.write("t", {"v": value}, {"id": str(value)})

        def outlive():
            connect()
            threading.Thread(target=lambda: (threading.main_thread().join(), write(0))).start()

        def fail(status):
            connect()
            db.write("t", {"v": -1}, time=1)
            sys.exit(status)

        if __name__ == "__main__":
            context = multiprocessing.get_context(sys.argv[2])
            connect()
            write(1)
            for target, *arguments in [outlive], [fail, 0], [fail, 5]:
                child = context.Process(target=target, args=arguments)
                child.start()
                child.join()
                print(child.exitcode, flush=True)
            with concurrent.futures.ProcessPoolExecutor(2, context, connect) as pool:
                list(pool.map(write, range(2, 50)))""")
    said = run(sys.executable, tmp_path / "script.py", address, method)
    assert must(said).split() == ["0", "1", "5" if IS_NATIVE or method != "spawn" else "1"]
    assert said.stderr.count("was not closed") == 2, said.stderr
    assert sorted(value for _, value in rows(db, "SELECT v FROM t")) == list(range(50))


def test_rows_without_a_time_replace_no_value(db, monkeypatch):
    monkeypatch.setattr("time.time_ns", lambda: T)
    lines = 't,a=1,b=2 v=1i\nt,a=2 v=2i\nt,b=2,a=1 s="x,v=1 y"\nt,b=2,a=1 v=3i\nt,a=2 w=0,v=4i\n'
    assert db.write_lines(lines, precision="s") == 5
    (first, *_), *_ = found = rows(db, "SELECT v, s FROM t")
    assert sorted(found, key=lambda row: row[1]) == [
        (first, 1, "x,v=1 y"), (first, 2, None), (first + 1, 3, None), (first + 1, 4, None)]
    for number in range(0, 400, 2):
        db.write("u", {"v": number})
        db.write_lines(f"u v={number + 1}i", flush=False)
    db.flush()
    assert [value for _, value in rows(db, "SELECT v FROM u")] == list(range(400))


def test_result_outlives_its_client(db):
    db.write_lines("t v=1 1")
    result = db.query("SELECT v FROM t")
    with pytest.raises(TypeError, match="connect in each process"):
        pickle.dumps(db)
    db.close()
    assert list(result) == [(1, 1)]
    for use in db.query, db.stream:
        with pytest.raises(millrace.InvalidError, match="closed"):
            use("SHOW DATABASES")


# ---- Other sites -----------------------------------------------------------------------------------------------------


def test_connection_string_with_tls_and_a_token(tmp_path):
    pki, ca, file = Pki(tmp_path), tmp_path / "ca.crt", tmp_path / "my token"
    pki.node(1)
    with Cluster(tmp_path / "site", nodes=1, shards=1) as site:
        node = site.nodes[0]
        configure(node, "access: {required: true}\n" + settings(pki, node, "demand"))
        node.context = pki.context()
        site.start()
        must(node.run("role", "set", "analyst", "reader"))
        token = must(node.run("token", "add", "analyst")).strip()
        file.write_text(token + "\r\n")
        must(node.run("write", "-", "--db", "plant", data="t v=1 1\n"))
        url = f"millrace://{site.natives()}/plant?tls-ca={ca}"
        own = url if IS_NATIVE else f"{http_url(site)}/plant?tls-ca={ca}"
        with millrace.connect(own, token_file=file) as db:
            assert list(db.stream("SELECT v FROM t")) == [(1, 1)] and len(db.promql("t_v", 1, precision="s")) == 1
            for change in lambda: db.write_lines("t v=2 2"), lambda: db.query("DROP MEASUREMENT t"):
                with pytest.raises(millrace.DeniedError):
                    change()
        if IS_NATIVE:
            with millrace.connect(str(node.dir / "admin.sock"), database="plant") as db:
                assert len(db.query("SELECT v FROM t")) == 1
        with pytest.raises(millrace.DeniedError) as caught:
            millrace.connect(own, token=TOKEN)
        assert TOKEN not in str(caught.value)
        assert must(cli("export", "--table", "t", environment={"MILLRACE_NODE": f"{url}&token={token}"})) == must(
            node.run("export", "--table", "t", "--db", "plant"))
        for wrong, options in (f"{url}&token={token}", ["--token", token]), (f"{url};token={token}", []):
            said = cli("query", "SHOW DATABASES", "--node", wrong, *options)
            assert said.returncode == 2 and "connection string" in said.stderr and token not in said.stderr
        must(node.run("role", "set", "sensor", "writer"))
        with millrace.connect(own, token=must(node.run("token", "add", "sensor")).strip()) as db:
            with pytest.raises(millrace.DeniedError, match="cannot read the tag keys.*specify the tags"):
                db.write_frame("t", pd.DataFrame({"time": [2], "v": [2]}))
            db.write_frame("t", pd.DataFrame({"time": [2], "v": [2]}), tags=[])  # The field has floats.
        if not IS_NATIVE:
            with pytest.raises(millrace.UnavailableError, match="certificate is not trusted"):
                millrace.connect(http_url(site), token=token)
    with pytest.raises(millrace.UnavailableError if IS_NATIVE else millrace.InvalidError):
        millrace.connect(str(tmp_path / "no.sock"), connect_timeout=0.05)


# ---- The manual ------------------------------------------------------------------------------------------------------


def test_examples_of_the_manual(address, tmp_path, monkeypatch):
    """Those that import a library that is not installed are left to tests/clients/test_wheels.py."""
    page = (ROOT / "docs/query/python.md").read_text()
    examples = re.findall(r"^```python run\n(.*?)^```\n(?:\n```text\n(.*?)^```\n)?", page, re.DOTALL | re.M)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("MILLRACE_NODE", address)
    names = {}
    assert len(examples) > 5
    for code, promised in examples:
        if all(map(importlib.util.find_spec, re.findall(r"^import (\w+)", code, re.M))):
            with contextlib.redirect_stdout(io.StringIO()) as printed:
                exec(code, names)
            assert printed.getvalue().split() == promised.split(), code
    names["db"].close()
