"""The slow and exhaustive tests of the PostgreSQL extension, for ./check.sh sql."""
import concurrent.futures
import re
import shutil
import threading
import time

import pytest

from harness import SEED, Cluster, must, output_of, repetitions, tls, wait_success, wait_until
from harness.postgresql import Postgresql
from harness.sql_copy import Copy

SERIES, STEPS = 20, 15000  # More than the first batch of a scan.
ROWS = SERIES * STEPS


@pytest.fixture(scope="module")
def server():
    with Postgresql() as server:
        yield server


@pytest.fixture
def site(tmp_path):
    with Cluster(tmp_path, nodes=1, shards=2) as cluster:
        yield cluster.start()


def attach(server, site, lines):
    must(site.run("write", "--db", "plant", "--precision", "s", data=lines))
    sql = server.new_database()
    sql("CALL millrace.attach(%s, 'plant')", site.natives())
    return sql


def numbered_rows():
    return "".join(f"t,d=d{n % SERIES} n={n}i {n // SERIES}\n" for n in range(ROWS))


def open_cursor(sql):
    sql("BEGIN; DECLARE numbers CURSOR FOR SELECT n FROM t")
    return sql("FETCH 10 FROM numbers")


def read_cursor(sql, first):
    rows = first + sql("FETCH ALL FROM numbers")
    sql("COMMIT")
    return sorted(n for n, in rows)


@pytest.mark.parametrize("part", range(4))
def test_random_queries_equal_those_on_a_local_copy(server, site, part):
    copy = Copy(server.new_database(), site, 100 * SEED + part, 300)
    if part % 2:
        copy.sql(f"ANALYZE {copy.remote}")  # The statistics lead to other plans.
    differences = list(copy.differences(repetitions("MILLRACE_SQL_QUERIES", 10000) // 4))
    assert not differences, f"{len(differences)} differ:\n" + "\n".join(differences[:10])


def test_timeout_ends_the_query_here_and_on_the_node(server, site):
    sql = attach(server, site, numbered_rows())
    node = site.nodes[0]
    node.freeze()
    started = time.monotonic()
    try:
        assert "statement timeout" in sql.error("SET statement_timeout = '1s'; SELECT * FROM t")
    finally:
        node.thaw()
    print(f"a timeout of 1 s ended the wait for a node after {time.monotonic() - started:.2f} s")

    def wait_open(count):
        wait_until(lambda: node.metric("millrace_query_open") == count, f"the node does not have {count} queries")

    wait_open(0)
    open_cursor(sql)
    wait_open(1)
    with pytest.raises(sql.connection.OperationalError, match="statement timeout"):
        sql("SET statement_timeout = 100; SELECT pg_sleep(10)")
    sql("ROLLBACK")
    wait_open(0)
    assert node.metric("millrace_query_stalled_total") == 0


def test_failures_and_rescans_leak_nothing(server, site):
    sql = attach(server, site, "".join(f"t,d=d{n % 10} n={n}i {n}\n" for n in range(300)))

    def work(failures, rescans):
        for _ in range(failures // 2):
            assert "division by zero" in sql.error("SELECT 1 / n FROM t")
            assert "error parsing" in sql.error("SELECT * FROM millrace.influxql('SELEC') AS (n int8)")
        assert sql.value("SELECT count(n) FROM generate_series(1, %s) i, LATERAL (SELECT n FROM t "
                         "WHERE d = 'd' || i %% 10 ORDER BY time DESC LIMIT 1) last", rescans) == rescans
        status = (sql.process() / "status").read_text()
        return [int(re.search(rf"{name}:\s*(\d+)", status)[1]) for name in ("Threads", "RssAnon")] + [
            len(list(sql.process().glob("fd/*")))]

    # The first round is as long, since a scan keeps results up to work_mem, which malloc() does not return.
    (threads, kib, files), after = work(100, 20000), work(1000, 20000)
    print(f"threads, KiB and files: {[threads, kib, files]}, and then {after}")
    assert after[0] == threads and after[1] < kib + 512 and after[2] == files


def test_cursor_survives_a_long_pause(server, site):
    sql = attach(server, site, numbered_rows())
    first = open_cursor(sql)
    time.sleep(65)  # The node drops an idle query after 60 s.
    assert read_cursor(sql, first) == list(range(ROWS))


def test_scan_survives_the_death_of_any_node(server, tmp_path):
    with Cluster(tmp_path) as site:
        sql = attach(server, site.start(), numbered_rows())
        for node in site.nodes:
            first = open_cursor(sql)
            node.kill()
            assert read_cursor(sql, first) == list(range(ROWS))
            node.start()
            site.wait_ready()


def test_mean_of_a_constant_is_exact_during_writes(server, site):
    sql = attach(server, site, "t n=10i 0\n")
    done = threading.Event()

    def write():
        step = 0
        while not done.wait(0.002):
            step += 1
            site.nodes[0].write("/write?db=plant", "".join(f"t,d=d{d} n=10i {step}\n" for d in range(8)))

    with concurrent.futures.ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            results = [sql("SELECT avg(n), count(*) FROM t")[0] for _ in range(1500)]
        finally:
            done.set()
        writer.result()
    assert {mean for mean, _ in results} == {10} and len({count for _, count in results}) > 50


def test_dump_and_restore_keep_the_setup(server, site):
    sql = attach(server, site, "t,d=a n=1i 1\n")
    sql("CREATE VIEW mine AS SELECT sum(n) FROM t; GRANT SELECT ON t TO pg_monitor")
    sql("CREATE DATABASE restored")
    login = ["--host", server.dir, "--username", "postgres"]
    dump = output_of(server.programs / "pg_dump", *login, sql.value("SELECT current_database()"))
    output_of(server.programs / "psql", *login, "--set", "ON_ERROR_STOP=1", "restored", data=dump)
    restored = server.connect("restored")
    must(site.run("write", "--db", "plant", data="t,d=a n=2i,added=5\n"))
    restored("CALL millrace.refresh()")
    assert restored("SELECT sum, (SELECT max(added) FROM t), has_table_privilege('pg_monitor', 't', 'SELECT') "
                    "FROM mine") == [(3, 5, True)]


def test_role_logs_in_with_a_certificate(server, tmp_path):
    pki = tls.Pki(tmp_path / "pki")
    pki.node(1)
    pki.leaf("sql", tls.uri("client/sql"))
    files = server.dir / "pki"
    files.mkdir()
    for name in "ca.crt", "sql.crt", "sql.key":
        shutil.copyfile(pki.path(name), files / name)  # Without its mode, so that the server's account can read it.
    with Cluster(tmp_path / "site", nodes=1, settings="access: {required: true}\n") as site:
        node = site.nodes[0]
        tls.configure(node, tls.settings(pki, node, "demand"))
        node.start()
        wait_success(lambda: node.run("write", "--db", "plant", data="t n=1i 1\n"))
        must(node.run("role", "set", "sql", "reader"))
        sql, address = server.new_database(), f"millrace://{site.natives()}/plant?tls-ca={files}/ca.crt"
        assert 'server "millrace_public"' in sql.error("CALL millrace.attach(%s)", address)
        sql("CALL millrace.attach(%s)", f"{address}&tls-cert={files}/sql.crt&tls-key={files}/sql.key")
        assert sql("SELECT n FROM t") == [(1,)]
