"""/query under strain: limits, queues, readers that stall or leave, nodes that lag or die."""
import contextlib
import http.client
import json
import select
import shutil
import socket
import time
import urllib.parse

import pytest

from harness import TIMEOUT, Cluster, wait_until

ROWS = 24000
# Some 13 MB of CSV, since each line has the name of the table: more than sockets take.
WIDE = "w" * 500
STREAM = f"SELECT v FROM {WIDE}"
# It takes minutes: the expression backtracks in each row, just below its limit.
SLOW = f"SELECT count(v) FROM {WIDE} WHERE " + " OR ".join(f"s =~ /^(a+)+(?=[b-{c}])/" for c in "cdefghijklmnopqr")


def write(node, lines):
    wait_until(lambda: node.post("/write?db=d", lines.encode())[0] == 204, "the rows are refused")


@contextlib.contextmanager
def loaded(folder, **options):
    with Cluster(folder, **options) as cluster:
        cluster.start()
        for first in range(0, ROWS, 2000):
            write(cluster.nodes[0], "".join(f'{WIDE},h={i % 12} v={i}i,s="{"a" * 13}{i}" {i}\n'
                                            for i in range(first, first + 2000)))
        yield cluster
    shutil.rmtree(folder)


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with loaded(tmp_path_factory.mktemp("query_http"), shards=3,
                settings="limits: {queries: 1, query_bytes: 1MiB}\n") as cluster:
        yield cluster


@pytest.fixture
def send():
    """Sends a query, and returns its connection. The connection buffers little of the response until it is read."""
    with contextlib.ExitStack() as stack:
        def sent(node, q, accept="*/*", **parameters):
            connection = http.client.HTTPConnection("127.0.0.1", node.http, timeout=TIMEOUT)
            stack.callback(connection.close)
            connection.connect()
            connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 17)
            connection.request("POST", "/query?db=d&epoch=ns", urllib.parse.urlencode({"q": q, **parameters}),
                               {"Accept": accept})
            return connection
        yield sent


def result(connection):
    response = json.load(connection.getresponse())
    return response.get("results", [response])[0]


def values(connection):
    found = result(connection)
    assert "series" in found, found
    return found["series"][0]["values"]


def assert_whole(body):
    assert [int(line.rsplit(b",", 1)[1]) for line in body.splitlines()[1:]] == list(range(ROWS))


def test_a_multipart_form_counts_before_the_url(site):
    parts = [('filename="q"; name="qq"', "x"), ('name="q"; filename="db"', f"{STREAM}\r\n-- 5%\r\nWHERE v = 1+$n"),
             ("name=db", "d"), ('name="params"', '{"n": 6}')]
    body = "".join(f"--b\r\nContent-Disposition: form-data; {name}\r\n\r\n{value}\r\n" for name, value in parts)
    assert "[[7,7]]" in site.nodes[0].post("/query?db=other&epoch=ns", f"{body}--b--\r\n".encode(),
                                           {"Content-Type": "multipart/form-data; boundary=b"})[1]


def test_hostile_queries_end_at_a_limit_that_is_named(site, send):
    for q, limit in [
            (f"SELECT mean(v) FROM {WIDE} WHERE time >= 0 AND time < 1s GROUP BY time(1ns)", "limit"),
            (f"SELECT mean(v) FROM {WIDE} GROUP BY time(1ns), h", "limit"),
            (f"SELECT {'(' * 20000}v{')' * 20000} FROM m", "100 levels"),
            (f"SELECT v{'+v' * 20000} FROM m", "100 levels"),
            (f"{'SELECT v FROM (' * 2000}SELECT v FROM m{')' * 2000}", "8 levels"),
            ("SELECT v FROM /^(w+)+(?=[ab])/", "100000 steps"),
            (f"{STREAM} WHERE s =~ /^((a*)*(a*)*)*(?=[bc])/", "100000 steps"),
            (f"{STREAM} WHERE h =~ /((a{{999}}){{999}}){{999}}/", "invalid repetition size"),
            (f"{STREAM} WHERE " + " OR ".join(["h =~ /a/"] * 999), "regular expressions in a query")]:
        found = result(send(site.nodes[0], q))
        assert limit in found.get("error", "") and "series" not in found, (q[:60], found)


def test_an_error_takes_the_rows_before_it_back_or_aborts_the_response(site, send):
    node, q = site.nodes[2], f"{STREAM}, z WHERE s !~ /^(x+)+(?=[bc])/"
    write(node, f'z v=1i,s="{"x" * 60}" 1')
    assert result(send(node, q + " LIMIT 5")).keys() == {"statement_id", "error"}
    for chunked in "true", "false":
        with pytest.raises(http.client.IncompleteRead) as cut:
            send(node, q, chunked=chunked).getresponse().read()
        assert "steps" in json.loads(cut.value.partial.splitlines()[-1])["results"][0]["error"]


def test_a_small_query_passes_any_number_of_endless_ones(site, send):
    node = site.nodes[0]
    write(node, "passing v=7i 1")
    clients = [send(node, SLOW) for _ in range(80)]
    wait_until(lambda: node.metric("millrace_query_open") >= len(clients), "they do not start")
    # In a build with a sanitizer, memory counts as tight, and a scan that the worker does not finish has to wait.
    wait_until(lambda: select.select([send(node, "SELECT sum(v) FROM passing").sock], [], [], 0.5)[0], "it waits", 20)
    assert not select.select([client.sock for client in clients], [], [], 0)[0]
    for client in clients:
        client.close()
    wait_until(lambda: not any(other.metric("millrace_scan_open") for other in site.nodes), "they go on")
    assert values(send(node, "SELECT sum(v) FROM passing"))[0][1] == 7


def test_too_many_queries_are_refused_and_end_everywhere_when_their_clients_leave(site, send):
    node = site.nodes[1]
    clients = [send(node, SLOW) for _ in range(140)]
    wait_until(lambda: node.metric("millrace_query_refused_total") > 0, "none is refused")
    refused = select.select([client.sock for client in clients], [], [], TIMEOUT)[0][0]
    response = next(client for client in clients if client.sock is refused).getresponse()
    assert (response.status, response.headers["Retry-After"]) == (503, "1") and b"limits.queries" in response.read()
    assert values(send(node, "SHOW DATABASES")) == [["d"]]
    for client in clients:
        client.close()
    wait_until(lambda: not any(other.metric(f"millrace_{name}") for other in site.nodes
                               for name in ("query_open", "query_waiting", "scan_open")), "they go on",
               20)  # Not scaled: after 30 s (limits.query_time) they would end anyway.
    assert node.metric("millrace_query_canceled_total") > 0


def test_a_node_sees_what_another_has_just_acknowledged_and_mostly_needs_no_round(site, send):
    late = next(node for node in site.nodes if node.status()["meta_leader"] != node.number)
    for i, q in enumerate(["SELECT f0 FROM new", "SELECT f1 FROM new", "SELECT * FROM new WHERE time = 2"]):
        write(site.nodes[late.number % 3], f"new f{i}=7 {i}")
        assert values(send(late, q))[0][-1] == 7

    def needs_no_round():
        before = late.metric("millrace_query_schema_rounds_total")
        assert values(send(late, "SELECT sum(f0) FROM autogen.new WHERE host = ''")) == [[0, 7]]
        return late.metric("millrace_query_schema_rounds_total") == before
    wait_until(needs_no_round, "each SELECT asks the meta group")


def test_a_stream_blocks_nobody_and_outlives_a_leader_and_the_last_node_responds_if_any_will_do(site, send):
    leader = site.wait_leader()
    node, third = (other for other in site.nodes if other is not leader)
    stream = send(node, STREAM, "text/csv").getresponse()
    count = f"SELECT count(v) FROM {WIDE}"
    assert values(send(node, count)) == [[0, ROWS]]
    leader.kill()
    assert_whole(stream.read())
    third.kill()
    assert values(send(node, count, consistency="any")) == [[0, ROWS]]
    wait_until(lambda: "may be missing" in str(result(send(node, count, consistency="any"))), "no warning")
    leader.start()
    third.start()
    site.wait_ready()


def test_the_time_limit_ends_work_but_no_stream_and_a_reader_that_stalls_is_cut_off(tmp_path, send):
    limits = "limits: {query_time: 1s, query_bytes: 1MiB, idle: 2s}\n"
    with loaded(tmp_path / "site", nodes=1, shards=1, settings=limits) as site:
        node, body = site.nodes[0], b""
        stalled, slow = (send(node, STREAM, "text/csv").getresponse() for _ in range(2))
        while part := slow.read(2 << 20):
            body += part
            time.sleep(0.3)
        assert_whole(body)
        wait_until(lambda: node.metric("millrace_query_stalled_total") == 1, "the reader stays")
        with pytest.raises((http.client.IncompleteRead, ConnectionError)):
            stalled.read()
        assert "limits.query_time" in result(send(node, SLOW))["error"]
