"""Many readers at once with little memory: some leave or stall, while nodes stop and die.

CYCLES makes the mix longer, and SEED repeats its choices.
"""
import collections
import concurrent.futures
import contextlib
import http.client
import json
import os
import random
import socket
import struct
import threading
import time
import urllib.parse

import pytest

from harness import SEED
from harness import TIMEOUT, prometheus_wire as wire, wait_until

HOSTS, MINUTES = 300, 240
PANEL = f"SELECT mean(v) FROM cpu WHERE time >= 0 AND time < {MINUTES}m GROUP BY time(1m), host"
STATEMENTS = [PANEL, "SELECT * FROM cpu", "SELECT v FROM cpu ORDER BY time DESC LIMIT 9",
              "SELECT last(v) FROM cpu GROUP BY *", "SELECT median(v) FROM cpu WHERE host =~ /7/ GROUP BY host",
              f"SELECT max(mean) FROM ({PANEL})", "SHOW TAG VALUES FROM cpu WITH KEY = host; SHOW FIELD KEYS FROM cpu",
              "SELECT count(v) FROM cpu WHERE v > 50", "DELETE FROM up WHERE time < 5ms"]


def query(q):
    return "/query?db=d&epoch=m", urllib.parse.urlencode({"q": q}).encode()


REQUESTS = [*map(query, STATEMENTS), ("/federate?db=d", b"match[]=cpu_v"), ("/write?db=d", b"up value=1 1"),
            ("/api/v1/write?db=d", wire.pack(wire.write_message([(wire.labels("up", id="a"), [(1, 0)])]))),
            *(("/api/v1/read?db=d", wire.pack(wire.read_message([[("__name__", "=", "cpu_v")]], streamed)))
              for streamed in (False, True))]


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    cluster = make_shared_cluster(settings="memory: {limit: 64MiB}\nlimits: {query_time: 2m}\n").start()
    for first in range(0, HOSTS, 25):
        lines = "".join(f"cpu,host=h{host} v={host + minute} {minute}\n"
                        for host in range(first, first + 25) for minute in range(MINUTES)).encode()
        wait_until(lambda: cluster.nodes[0].post("/write?db=d&precision=m", lines)[0] == 204, "rows are refused")
    return cluster


@contextlib.contextmanager
def connect(node):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.http, timeout=TIMEOUT)) as connection:
        yield connection


def response_to(node, request):
    with connect(node) as connection:
        connection.request("POST", *request)
        response = connection.getresponse()
        return response.status, response.read()


def test_twenty_panels_that_do_not_fit_together_are_all_served(site):
    with concurrent.futures.ThreadPoolExecutor(26) as pool:
        # These hold all of their inner result, so that some have to restart.
        outer = pool.map(response_to, site.nodes[:1] * 6, [query(f"SELECT count(mean) FROM ({PANEL})")] * 6)
        responses = set(pool.map(response_to, site.nodes[:1] * 20, [query(PANEL)] * 20))
    assert not [body for _, body in outer if b"[[0,%d]]" % (HOSTS * MINUTES) not in body]
    assert len(responses) == 1, [body[-200:] for _, body in responses]
    found = {each["tags"]["host"]: each["values"] for each in json.loads(responses.pop()[1])["results"][0]["series"]}
    assert found == {f"h{host}": [[minute, host + minute] for minute in range(MINUTES)] for host in range(HOSTS)}


def test_queries_that_each_need_all_of_the_smallest_budget_take_turns(make_cluster):
    settings = "memory: {limit: 48MiB}\nlimits: {query_time: 2m}\n"
    node = make_cluster(nodes=1, shards=4, settings=settings).start().nodes[0]
    dice = random.Random(1)
    for first in range(0, 3000, 50):
        lines = "".join(f"cpu,host=h{host} v={dice.randrange(4000) / 4} {minute}\n"
                        for minute in range(first, first + 50) for host in range(200)).encode()
        wait_until(lambda: node.post("/write?db=d&precision=m", lines)[0] == 204, "rows are refused")
    request = query("SELECT percentile(v, 90) FROM cpu GROUP BY host")
    alone = response_to(node, request)
    assert alone[0] == 200 and alone[1].count(b'"values"') == 200
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        assert list(pool.map(response_to, [node] * 4, [request] * 4)) == [alone] * 4


def test_remote_reads_do_not_wait_for_each_others_memory(site):
    reads = REQUESTS[-2:]
    alone = [response_to(site.nodes[0], request) for request in reads]
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        responses = list(pool.map(response_to, site.nodes[:1] * 6, reads * 3))
    assert [(response[0], response == right) for response, right in zip(responses, alone * 3)] == [(200, True)] * 6


def misbehave(node, request, dice):
    """Sends all or a part, reads some of the response or none, stalls, and leaves."""
    path, body = request
    text = f"POST {path} HTTP/1.{dice.randrange(2)}\r\nHost: x\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body
    with socket.socket() as client:
        client.settimeout(1)
        client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", dice.randrange(2), 0))
        client.connect(("127.0.0.1", node.http))
        client.sendall(dice.choice([text, text, text * 2, text[:-dice.randrange(1, 40)]]))
        if dice.random() < 0.3:
            client.shutdown(socket.SHUT_WR)
        for _ in range(dice.choice([0, 0, 1, 30])):
            client.recv(1 << 16)
        time.sleep(dice.random() ** 6)


def test_nodes_end_cleanly_amid_clients_that_leave_and_no_truncated_response_looks_complete(site):
    print(f"SEED={SEED}")
    right = {request: response_to(site.nodes[0], request) for request in REQUESTS}
    assert not [body[-200:] for status, body in right.values() if status > 204 or b'"error"' in body]
    over, outcomes = threading.Event(), []

    def visit(dice):
        node, request = dice.choice(site.nodes), dice.choice(REQUESTS)
        if dice.random() < 0.1:
            result = site.run("query", "--db", "d", "--timeout", "1s", dice.choice(STATEMENTS), node=node)
            assert result.returncode >= 0 and "Sanitizer" not in result.stderr, result.stderr
            return "command"
        if dice.random() < 0.7:
            misbehave(node, request, dice)
            return "left"
        status, body = response_to(node, request)
        if status == 503 or b'"error"' in body:
            return body[-100:]
        same = (status, body) == right[request]
        assert same, (request, status, body[-200:])
        return "whole"

    def client(dice):
        while not over.is_set():
            try:
                outcomes.append(visit(dice))
            except (OSError, http.client.HTTPException):
                time.sleep(0.02)

    with concurrent.futures.ThreadPoolExecutor(12) as pool:
        clients = [pool.submit(client, random.Random(SEED + i)) for i in range(12)]
        try:
            for cycle in range(int(os.environ.get("CYCLES", 2))):
                node, enough = site.nodes[(SEED + cycle) % 3], len(outcomes) + 25
                wait_until(lambda: len(outcomes) >= enough, "clients get nowhere")
                if cycle % 4 == 1:
                    node.kill()
                else:
                    assert node.stop() == 0, node.tail(60)
                node.start()
                site.wait_ready()
        finally:
            over.set()
    for each in clients:
        each.result()
    print(collections.Counter(outcomes))
    wait_until(lambda: not any(node.metric(f"millrace_{name}") for node in site.nodes
                               for name in ("query_open", "query_waiting", "scan_open")), "queries stay")
