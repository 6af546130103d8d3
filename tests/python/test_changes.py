"""Client.changes(). tests/clients/test_inference.py kills a program that uses it."""
import json
import math

import numpy as np
import pytest

import millrace
from harness import must, wait_until
from millrace import Change
from transports import http_url


def read(db, name="reader", **options):
    changes = [change for part in db.changes(name, once=True, **options) for change in part]
    return sorted(changes, key=lambda change: (change.table, change.time))


def test_values_keep_their_types_and_missing_ones_are_left_out(db):
    fields = {"f": -math.inf, "i": -2**63, "yes": True, "no": False, "s": "Grüße", "empty": ""}
    db.write("t", fields | {"u": millrace.Unsigned(2**64 - 1), "raw": b"\xe4"}, {"id": "ü"}, -5, precision="ns")
    db.write_columns("t", np.arange(20), {"n": np.arange(20)}, precision="ns")
    assert repr([change._replace(fields=sorted(change.fields.items())) for change in read(db)]) == repr([
        Change("t", sorted((fields | {"u": 2**64 - 1, "raw": "ä"}).items()), {"id": "ü"}, -5),
        *(Change("t", [("n", n)], {}, n) for n in range(20))])


def test_position_resumes_with_the_late_rows_of_its_table(db):
    db.write_lines("a v=1 10\nb v=2 10", precision="ns")
    assert read(db, table="a") == [Change("a", {"v": 1}, {}, 10)]
    assert read(db, table="a") == []
    db.write_lines("a v=3 5\nb v=4 5", precision="ns")
    assert read(db, table="a") == [Change("a", {"v": 3}, {}, 5)]
    assert len(read(db, "all")) == 4
    with pytest.raises(millrace.InvalidError, match="table"):
        db.changes("reader", table="b")


def test_an_unknown_table_gives_a_warning_and_its_later_rows(db):
    db.write_lines("pump v=1 1", precision="ns")
    with pytest.warns(millrace.QueryWarning, match="Pump"):
        changes = db.changes("reader", table="Pump")
    db.write_lines("Pump v=2 2", precision="ns", flush=True)
    assert next(changes) == [Change("Pump", {"v": 2}, {}, 2)]


def test_iterator_waits_for_rows_and_a_loop_that_is_left_gets_them_again(db):
    db.write_lines("t v=1 1", precision="ns")
    changes = db.changes("reader")
    assert next(changes) == [Change("t", {"v": 1}, {}, 1)]
    db.write("t", {"v": 2.0}, time=2, precision="ns")
    last = Change("t", {"v": 2}, {}, 2)
    assert last in next(changes)
    del changes
    assert last in read(db)


def test_position_is_not_saved_if_a_write_of_the_loop_fails(site, address, db):
    db.write_lines("t v=1")
    must(site.run("db", "alter", address.rpartition("/")[2], "--retention", "1d", "--yes"))
    changes = db.changes("reader", once=True)
    first = next(changes)
    db.write("t", {"v": 2.0}, time=10**18)
    with pytest.raises(millrace.TooOldError, match="older"):
        next(changes)
    assert read(db) == first


def test_rows_that_expired_unread_are_an_error(site, address, db):
    database = address.rpartition("/")[2]
    db.write_lines("t v=1")
    read(db)
    db.write_lines("t v=2 1000000000", precision="s")
    must(site.run("db", "alter", database, "--retention", "1d", "--yes"))
    wait_until(lambda: json.loads(must(site.run("tail", "--db", database, "--list", "--json")))[0]["lost"],
               "nothing expires")
    with pytest.raises(millrace.TooOldError, match='removed before position "reader"'):
        read(db)
    assert read(db) == []


def test_wrong_calls_are_refused_at_once(site, db):
    db.write_lines("t v=1")
    for name, table in (("", None), ("a\0", None), ("n" * 256, None), ("reader", "")):
        with pytest.raises(millrace.InvalidError):
            db.changes(name, table=table)
    with millrace.connect(http_url(site)) as http, pytest.raises(millrace.InvalidError, match="over HTTP"):
        http.changes("reader")
    changes = db.changes("reader")
    db.close()
    with pytest.raises(millrace.InvalidError, match="closed"):
        next(changes)
