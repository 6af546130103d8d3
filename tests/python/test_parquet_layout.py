"""What the export to Parquet decides without pyarrow: names, retention and arguments."""
import random
import sys
import urllib.parse

import pytest

from millrace import parquet
from millrace._parquet_layout import DAY_NS, FIELD, FLOAT, STRING, TAG, Column, ExportError, Partition, State


def test_paths_are_safe_and_decode_to_their_text():
    rng, state, paths = random.Random(1), State("db", "site", []), {}
    for _ in range(500):
        table, value = ("".join(rng.choices("aA./\\=%_ 1*éÉ東", k=rng.choice((1, 2, 5, 200)))) for _ in range(2))
        partition = Partition(table.encode(), value.encode(), -1)
        state.learn(partition.table, [])
        folder, tag, date, _ = parts = state.path(partition).split("/")
        assert all(part[0] not in "._" and len(part.encode()) <= 255 for part in parts) and date == "date=1969-12-31"
        assert len(value) == 200 or urllib.parse.unquote(tag) == f"site={value}"
        assert len(table) == 200 or urllib.parse.unquote(folder.partition("~")[0]) == table
        assert paths.setdefault("/".join(parts).lower(), partition) == partition


def test_columns_keep_their_names_in_a_saved_state():
    state = State("db", "site", [])
    state.learn(b"\xe9", [Column(b"v", TAG, STRING), Column(b"v", FIELD, FLOAT), Column(b"site", TAG, STRING)])
    state = State.decode(state.encode())
    state.learn(b"\xe9", [Column(b"V", FIELD, FLOAT), Column(b"v", FIELD, STRING), Column(b"v", FIELD, FLOAT)])
    assert list(state.tables[b"\xe9"].columns.values()) == ["v", "site_tag", "v_tag", "V_field", "v_field2"]
    for data in b"", b"[]", b'{"format": 1}', b'{"format": 2}', state.encode().replace(b'"\\u00e9"', b'".."'):
        with pytest.raises(ExportError):
            State.decode(data)


def test_longer_retention_does_not_release_a_day():
    state = State("db", "", [])
    state.note_retention(100 * DAY_NS, 10 * DAY_NS, 0)
    state.note_retention(101 * DAY_NS, 50 * DAY_NS, 0)
    assert state.must_keep(90, shrinks=False) and not state.must_keep(91, shrinks=True)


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
