"""What the export to Parquet decides without pyarrow: names, retention and arguments."""
import random
import sys
import urllib.parse

import pytest

from harness import ROOT
from millrace import parquet
from millrace._parquet_layout import DAY_NS, FIELD, FLOAT, STRING, TAG, Column, ExportError, Partition, Span, State


def test_paths_are_safe_and_decode_to_their_text():
    rng, state, paths = random.Random(1), State("db", "site", []), {}
    for _ in range(500):
        table, value = ("".join(rng.choices("aA./\\=%_ 1*éÉ東", k=rng.choice((1, 2, 5, 200)))) for _ in range(2))
        partition = Partition(table.encode(), value.encode(), -1)
        state.learn(partition.table, [])
        folder, tag, date, _ = parts = [*state.folder(partition).split("/"), partition.new_name(Span(-1, -1))]
        assert all(part[0] not in "._" and len(part.encode()) <= 255 for part in parts) and date == "date=1969-12-31"
        assert len(value) == 200 or urllib.parse.unquote(tag) == f"site={value}"
        assert len(table) == 200 or urllib.parse.unquote(folder.partition("~")[0]) == table
        assert paths.setdefault("/".join(parts).lower().rpartition("-")[0], partition) == partition


def test_columns_keep_their_names_in_a_saved_state():
    state = State("db", "site", [])
    state.learn(b"\xe9", [Column(b"v", TAG, STRING), Column(b"v", FIELD, FLOAT), Column(b"site", TAG, STRING)])
    state = State.decode(state.encode())
    state.learn(b"\xe9", [Column(b"V", FIELD, FLOAT), Column(b"v", FIELD, STRING), Column(b"v", FIELD, FLOAT)])
    assert list(state.tables[b"\xe9"].columns.values()) == ["v", "site_tag", "v_tag", "V_field", "v_field2"]
    for data in b"", b"[]", b'{"format": 1}', b'{"format": 3}', state.encode().replace(b'"\\u00e9"', b'".."'):
        with pytest.raises(ExportError):
            State.decode(data)


def test_golden_states():
    old, new = ((ROOT / f"tests/golden/parquet_state_v{version}.json").read_bytes() for version in (1, 2))
    state, partition = State.decode(old), Partition(b"weather", b"", 1)
    assert state.has_nan_markers and state.tables[b"weather"].columns == {Column(b"v", FIELD, FLOAT): "v"}
    assert state.folder(partition) == "weather/site=__HIVE_DEFAULT_PARTITION__/date=1970-01-02"
    state = State.decode(new)
    assert state.encode() == new and state.uncompacted == {partition} and not state.has_nan_markers
    assert state.folder(partition) == "weather/date=1970-01-02"


def test_name_covers_the_times_of_its_rows():
    rng = random.Random(1)
    for day in -106752, -1, 0, 20_000, 106751:
        partition = Partition(b"t", b"a", day)
        span = Span(*sorted(rng.randint(*partition.span) for _ in range(2)))
        name = partition.new_name(span)
        first, last = partition.span_of(name)
        assert 0 <= span.first - first < 10**9 and 0 <= last - span.last < 10**9
        assert name != partition.new_name(span) and Partition(b"t", b"A", day).span_of(name) is None


def test_longer_retention_does_not_release_a_day():
    state = State("db", "", [])
    state.note_retention(100 * DAY_NS, 10 * DAY_NS, 0)
    state.note_retention(101 * DAY_NS, 50 * DAY_NS, 0)
    assert state.must_keep(90) and not state.must_keep(91)


@pytest.mark.parametrize("arguments", [
    "s3://key:hunter2@bucket", "s3://bucket/a?key=hunter2", "gs://hunter2", "out --token hunter2",
    "out --token=hunter2", "out --node millrace://h?token=hunter2", "s3://b --s3-endpoint http://a:hunter2@h",
    "out --every nan", "out --every 60 --rebuild"])
def test_wrong_arguments_do_not_show_secrets(arguments, capsys):
    with pytest.raises(SystemExit, match="2"):
        parquet._parse(["--db", "plant", *arguments.split()])
    assert "hunter2" not in capsys.readouterr().err


def test_missing_pyarrow_is_named(monkeypatch):
    monkeypatch.setitem(sys.modules, "pyarrow", None)
    with pytest.raises(ExportError, match="pip install 'pyarrow"):
        parquet._require_pyarrow()
