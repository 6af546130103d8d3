"""A raw read gives every row once, although its reader pauses or its node dies."""
import contextlib
import subprocess

import pytest
from harness.influxql import write
from harness.programs import spawn
from harness.waiting import TIMEOUT, wait_until

ROWS, SERIES = 2500, 8
TEXT = "x" * 200  # The response has many parts, of which the pipe and the node buffer only a few.


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    site = make_shared_cluster(shards=3, workers=1, settings="limits: {idle: 2s}\n").start()
    write(site.nodes[0].http, "plant",
          [f'm,id={i} v={row}i,s="{i}{TEXT}{row}" {row}' for row in range(ROWS) for i in range(SERIES)])
    return site


@contextlib.contextmanager
def reading(site, query):
    """Start a query, and leave it unread until the block ends. The list then has its rows."""
    rows = []
    with spawn(site.bin / "millrace", "query", "--db", "plant", "--format", "csv", "--node", site.natives(), query,
               stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0) as process:
        try:
            assert process.stdout.readline().startswith(b"time,")
            yield rows
            output, errors = process.communicate(timeout=2 * TIMEOUT)
        finally:
            process.kill()
    assert process.returncode == 0, errors
    rows += [tuple(map(int, line.split(",")[2:4])) for line in output.decode().splitlines()]


def test_a_reader_may_pause_for_longer_than_the_node_waits(site):
    with reading(site, "SELECT v, s FROM m GROUP BY id") as rows:
        wait_until(lambda: any(node.metric("millrace_query_stalled_total") for node in site.nodes), "no node gave up")
    assert rows == [(i, row) for i in range(SERIES) for row in range(ROWS)]


def test_the_node_that_serves_a_read_may_die(site):
    wait_until(lambda: not any(node.metric("millrace_query_open") for node in site.nodes), "a query is still open")
    with reading(site, "SELECT id::tag, v, s FROM m ORDER BY time DESC") as rows:
        # If the test is slow, the query may have ended already. Any node will do then.
        max(site.nodes, key=lambda node: node.metric("millrace_query_open")).kill()
    assert rows == [(i, row) for row in reversed(range(ROWS)) for i in reversed(range(SERIES))]
