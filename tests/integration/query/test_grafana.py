"""What users see: Grafana's requests, the manual's dashboard, the web UI, and InfluxQL in the CLI."""
import base64
import concurrent.futures
import contextlib
import gzip
import hashlib
import http.client
import json
import re
import socket
import subprocess
import threading
import time
import urllib.request

import pytest

from query import grafana
from harness import BIN, ROOT, TIMEOUT, spawn, wait_until
from harness.frames import exchange, frame, hello

DASHBOARD = ROOT / "docs/grafana-dashboard.json"
METHODS = ("GET", "POST")
LONG_ROWS = 30000  # More than the command prints at a time.


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    cluster = make_shared_cluster(shards=3)
    odd = ('a,table=x v=1.5,big=18446744073709551615u 1\nb v="x,\x1b" 2\nselect v=true 3\n'
           + "".join(f"long v={n}i {n}\n" for n in range(LONG_ROWS))).encode()
    cluster.start()
    wait_until(lambda: grafana.write(cluster.nodes[0].http), "rows are refused")
    wait_until(lambda: cluster.nodes[0].post("/write?precision=s", odd)[0] == 204, "rows are refused")
    return cluster


# ---- The page; tests/clients/test_web_ui.py shows it in a browser ---------------------------------------


def test_the_page_is_small_allows_only_itself_and_is_not_for_programs(site):
    node = site.nodes[0]

    def load(coding):
        headers = {"Accept": "text/html,*/*;q=0.8", "Accept-Encoding": coding}
        with urllib.request.urlopen(urllib.request.Request(f"http://127.0.0.1:{node.http}/", None,
                                                           headers)) as response:
            return response.read(), response.headers["Content-Security-Policy"]

    (packed, policy), (page, _) = load("gzip, deflate"), load("gzip;q=0")
    assert len(packed) < 112000
    assert gzip.decompress(packed) == page
    assert policy.startswith("default-src 'none';") and "unsafe" not in policy
    for kind in ("style", "script"):
        text = re.search(f"<{kind}.*?>(.*)</{kind}>".encode(), page, re.DOTALL)[1]
        assert f"{kind}-src 'sha256-{base64.b64encode(hashlib.sha256(text).digest()).decode()}';" in policy
    assert node.get("/", node.http)[0] == 404
    assert len(json.loads(node.get("/page/status", node.http)[1])["nodes"]) == 3
    # So does a foreign page whose name was made to point at the node.
    own_name = {"Origin": "http://page.example", "Host": "page.example"}
    assert node.post("/query", b"q=SHOW+DATABASES", own_name)[0] == 403


# ---- The command ---------------------------------------------------------------------------------


def printed(site, q, form, *more):
    done = site.run("query", q, "--format", form, *more)
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_the_command_prints_statements_in_every_format(site):
    assert printed(site, "SELECT * FROM a; SHOW MEASUREMENTS LIMIT 1; SELECT v FROM b", "csv") == (
        "time,table::tag,big,table,v\n1970-01-01T00:00:01Z,a,18446744073709551615,x,1.5\n\nname\na\n\n"
        'time,table,v\n1970-01-01T00:00:02Z,b,"x,\x1b"\n')
    assert printed(site, "SELECT v FROM b", "table", "--zone", "+02:00").splitlines() == [
        "time                       table  v", "1970-01-01T02:00:02+02:00  b      x,?", "(1 row)"]
    assert json.loads(printed(site, "SELECT v FROM \"select\" tz('Asia/Tokyo')", "json")) == [
        {"time": "1970-01-01T09:00:03+09:00", "table": "select", "v": True}]
    assert printed(site, "SELECT v FROM a WHERE time < 0", "json") == "[]\n"
    assert printed(site, "CREATE DATABASE made", "table") == ""
    assert "made" in printed(site, "SHOW DATABASES", "csv").split()
    assert printed(site, "--table=select", "csv") == "time,v\n1970-01-01T00:00:03Z,true\n"
    assert (printed(site, "SELECT rx FROM net GROUP BY * ORDER BY time DESC", "plot", "--db", "plant")
            == printed(site, "--table=net", "plot", "--db", "plant"))


def test_the_command_says_what_is_wrong(site):
    for arguments, code, said in [
            (["SELECT FROM"], 1, "error parsing query"), (["SELECT v FROM a", "--db", "none"], 1, "not found"),
            (["SELECT v FROM a", "--limit", "1"], 2, "--limit"), (["SHOW", "DATABASES"], 2, "in quotes"),
            ([" "], 1, "no statement"), (["SELECT v FROM a", "--consistency", "some"], 1, "expected leader"),
            (['SELECT rx FROM plant..net WHERE host = "a"'], 1, "single quotes"),
            (["SELECT typo FROM plant..net"], 0, "warning: ")]:
        done = site.run("query", *arguments)
        assert done.returncode == code and said in done.stderr, done


def test_a_long_result_is_complete_and_a_reader_may_leave(site):
    with spawn(BIN / "millrace", "query", "SELECT v FROM long", "--node", site.natives(),
               stdout=subprocess.PIPE) as leaver:
        assert leaver.stdout.readline().split() == [b"time", b"table", b"v"]
        leaver.kill()
    assert [row["v"] for row in json.loads(printed(site, "SELECT v FROM long", "json"))] == list(range(LONG_ROWS))


def test_statements_change_nothing_unless_the_frame_allows_it(site):
    error, influxql, part, more = 3, 64, 65, 66
    rest = b"\1\0" + bytes(33)  # The language, no parameters, PromQL's times and lookback, and no place.
    with socket.create_connection(("127.0.0.1", site.nodes[0].native), timeout=TIMEOUT) as connection:
        exchange(connection, hello())
        assert exchange(connection, frame(more))[0] == error
        assert exchange(connection, frame(influxql, 0, b"\x09"))[0] == error
        assert exchange(connection, frame(influxql, 0, b"\0\0\0\x13DROP DATABASE plant" + rest)) == (part, b"\3")
        kind, items = exchange(connection, frame(influxql, 0, b"\0\0\0\x0eSHOW DATABASES" + rest))
        assert kind == part and items.startswith(b"\1\x10\x09databases\x12\4name") and b"\5\5plant" in items


# ---- Grafana -------------------------------------------------------------------------------------


def go_through(node, method):
    for q, line in zip(grafana.STATEMENTS, grafana.GOLDEN.read_text().splitlines(), strict=True):
        assert grafana.run_query(node.http, method, q) == json.loads(line), q[:300]


def test_grafana_reads_at_each_node_what_influxdb_returns(site):
    for node in site.nodes:
        for method in METHODS:
            go_through(node, method)
        assert (grafana.run_query(node.http, "GET", 'SELECT count("rx") FROM "default"."net"')
                == grafana.run_query(node.http, "GET", 'SELECT count("rx") FROM "net"') != [])


def test_each_panel_of_the_dashboard_shows_what_collect_writes(site):
    dashboard, start_ms = json.loads(DASHBOARD.read_text()), int(time.time() * 1000)
    for _ in range(2):  # A rate needs two samples, however slow the machine is.
        done = site.run("collect", "--db", "machines", "--host", "press.7", "--every", "100ms", "--duration", "200ms")
        assert done.returncode == 0, done

    def run_query(q):
        return grafana.run_query(site.nodes[1].http, "POST", q, "machines")

    # A container may show no disk, no network or no pressure.
    tables = {name for name, in run_query("SHOW MEASUREMENTS")[0]["values"]}
    (_, host), = run_query(dashboard["templating"]["list"][1]["query"])[0]["values"]
    variables = {"host": re.escape(host), "__interval": "100ms",
                 "timeFilter": f"time >= {start_ms}ms and time <= {int(time.time() * 1000)}ms"}
    assert tables >= {"cpu", "mem", "system"}
    for target in (target for panel in dashboard["panels"] for target in panel["targets"]):
        found = run_query(re.sub(r"\$(\w+)", lambda name: variables[name[1]], target["query"]))
        assert bool(found) == (re.search(r'FROM "(\w+)"', target["query"])[1] in tables), target
        for series in found:
            assert set(re.findall(r"\$tag_(\w+)", target["alias"])) == set(series["tags"]), target
            assert any(None not in row for row in series["values"]), target


@pytest.mark.simulated
def test_a_connection_stays_for_as_long_as_grafana_keeps_it(make_cluster):
    """Grafana does not repeat a POST that meets the close."""
    node = make_cluster(nodes=1, shards=1, workers=1).start().nodes[0]
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.http, timeout=TIMEOUT)) as connection:
        for pause_s in 0, 95:
            time.sleep(pause_s)
            connection.request("POST", "/query?q=SHOW+DATABASES")
            assert b"databases" in connection.getresponse().read()


def test_no_request_fails_while_a_leader_is_killed(site):
    victim, dead = site.wait_leader(), threading.Event()
    callers = [(node, method) for node in site.nodes if node is not victim for method in METHODS]
    begun = threading.Barrier(len(callers) + 1)

    def keep_querying(node, method):
        begun.wait()
        while not dead.is_set():
            go_through(node, method)
        go_through(node, method)

    with concurrent.futures.ThreadPoolExecutor(len(callers)) as pool:
        work = [pool.submit(keep_querying, *caller) for caller in callers]
        begun.wait()
        try:
            go_through(victim, "GET")
            victim.kill()
        finally:
            dead.set()
        for one in work:
            one.result()
    victim.start()
    site.wait_ready()
    go_through(victim, "POST")
