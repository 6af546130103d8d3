"""A node with few file descriptors or none keeps running, reports no corruption, and loses nothing."""
import contextlib
import http.client
import json
import random
import resource
import socket
import subprocess
import time

from harness import BIN, ENVIRONMENT, TIMEOUT, must, run, wait_until

DAY_NS = 86400 * 10**9
NOW = time.time_ns()
LIMIT = 160
SETTINGS = "pool_threads: 2\nstorage: {seal_bytes: 64KiB}\nlog: {file_bytes: 32MiB, bytes_max: 128MiB}\n"
KEEP_DAYS = {"MILLRACE_FAULT": "rule.spans:broken:1"}  # Small days keep their own segments.


def start(cluster, soft, hard):
    node = cluster.nodes[0]
    with open(node.log, "ab") as log:
        node.process = subprocess.Popen(
            ["prlimit", f"--nofile={soft}:{hard}", BIN / "millraced", "--config", node.config],
            stdout=log, stderr=log, stdin=subprocess.DEVNULL, env=ENVIRONMENT | KEEP_DAYS)
    cluster.wait_ready()
    return node


def lines(days, size=4000):
    """A row for each day. Thirty of them are enough for a seal."""
    return "".join(f'm v=1,s="{random.Random(day).randbytes(size // 2).hex()}" {NOW - int(day * DAY_NS)}\n'
                   for day in days).encode()


def connect(node, port=None):
    """A connection that the node has accepted."""
    connection = http.client.HTTPConnection("127.0.0.1", port or node.http, timeout=TIMEOUT)
    connection.request("GET", "/ping")
    connection.getresponse().read()
    return contextlib.closing(connection)


def post(connection, body):
    connection.request("POST", "/write", body)
    response = connection.getresponse()
    response.read()
    return response.status


def get_status(connection):
    connection.request("GET", "/status")
    return json.load(connection.getresponse())


def write_days(cluster, first, count, writer=None):
    """Write until each day has a segment. A seal during the request may leave too few rows for the next one."""
    node = cluster.nodes[0]

    def write(days):
        assert (post(writer, lines(days)) if writer else node.post("/write", lines(days))[0]) == 204

    def sealed():
        shard = node.status()["shards"][0]
        if not shard["sealing"] and 0 < shard["head_bytes"] < 65536:
            write(range(first, first + count))
        return shard["segments"] >= first + count

    write(range(first, first + count))
    wait_until(sealed, "they are not sealed")


def expect_rows(cluster, count):
    result = cluster.run("query", "--table", "m", "--field", "v", "--agg", "count", "--format", "csv")
    assert result.stdout.split()[-1:] == [str(count)], result
    assert "corrupt" not in cluster.nodes[0].log.read_text()


def test_more_segments_and_more_idle_clients_than_descriptors(make_cluster):
    cluster = make_cluster(nodes=1, shards=1, workers=1, settings=SETTINGS)
    node = start(cluster, 64, LIMIT)
    assert resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE) == (LIMIT, LIMIT)
    for first in range(0, 240, 60):
        write_days(cluster, first, 60)
    node.kill()
    start(cluster, LIMIT, LIMIT)
    expect_rows(cluster, 240)
    most = node.status()["connections_max"]
    with contextlib.ExitStack() as stack:
        writer = stack.enter_context(connect(node))
        for port in [node.http, node.native] * LIMIT:
            stack.enter_context(socket.create_connection(("127.0.0.1", port)))
        wait_until(lambda: node.status()["connections"] >= most, "the admin port does not answer")
        write_days(cluster, 240, 60, writer)
    wait_until(lambda: node.status()["connections"] < 5, "they stay")
    expect_rows(cluster, 300)
    assert "millrace_descriptors_lacked_total 0\n" in node.get("/metrics")[1]


def test_by_default_a_node_takes_as_many_clients_as_its_descriptors_allow(make_cluster):
    cluster = make_cluster(nodes=1, shards=1, workers=1, settings="memory: {limit: 1GiB}\n")
    node = start(cluster, 1024, 4096)
    most = node.status()["connections_max"]
    assert 2500 < most < 3072
    assert "LimitNOFILE" not in node.log.read_text()
    printed = must(run("prlimit", "--nofile=1024:4096", BIN / "millraced", "--config", node.config, "--print-config"))
    assert f"  connections: {most}\n" in printed


def test_a_node_without_any_descriptor_waits_and_goes_on(make_cluster):
    cluster = make_cluster(nodes=1, shards=1, workers=1, settings=SETTINGS.replace("64KiB", "64MiB"))
    node = start(cluster, LIMIT, LIMIT)
    assert node.post("/write", lines(range(30)))[0] == 204
    wait_until(lambda: len(list(node.dir.glob("log/*.log"))) >= 2, "the log prepares no file")
    with connect(node) as writer, connect(node, node.admin) as admin:
        resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (3, LIMIT))
        try:
            late = socket.create_connection(("127.0.0.1", node.http), timeout=TIMEOUT)
            # More than the first file of the log takes, so that it wants a third one.
            assert post(writer, lines([i / 1e6 for i in range(1, 601)])) == 204
            wait_until(lambda: "Too many open files" in node.tail(), "nothing lacks a descriptor")
            wait_until(lambda: get_status(admin)["lacks_descriptors"], "status does not tell")
            assert len(list(node.dir.glob("log/*.log"))) == 2
        finally:
            resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (LIMIT, LIMIT))
    with late:
        late.sendall(b"GET /ping HTTP/1.1\r\n\r\n")
        assert late.recv(100).startswith(b"HTTP/1.1 204")
    wait_until((node.dir / "log/00000003.log").exists, "the log does not go on")
    expect_rows(cluster, 630)


def test_a_start_waits_for_descriptors(make_cluster):
    cluster = make_cluster(nodes=1, shards=1, workers=1, settings=SETTINGS)
    node = start(cluster, LIMIT, LIMIT)
    write_days(cluster, 0, 30)
    for nth in range(2, 100, 14):  # The first one is the configuration.
        node.kill()
        node.start(environment={"MILLRACE_FAULT": f"disk.open:fail:{nth}"})
        cluster.wait_ready()
        expect_rows(cluster, 30)
