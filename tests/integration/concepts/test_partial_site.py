"""Any node takes any request, although it stores only some shards, or none."""
import concurrent.futures
import socket
import struct
import time

import pytest

from harness import TIMEOUT, must, wait_until
from harness import influxql
from harness.cluster import LONG_ELECTION
from harness.frames import AUTH, ERROR, WRITE, crc32c, exchange, frame, hello
from harness.rows import count_rows, post_times

pytestmark = pytest.mark.default_election_timeout

SMALL = "log: {file_bytes: 32MiB}\n"
WRITE_VIA = 152
NOT_LEADER, BUSY, DENIED = 7, 8, 19
ROWS, SERIES = 400, 20


def grow(cluster, count):
    for node in [cluster.start_new_node(seeds=cluster.nodes[:1]) for _ in range(count)]:
        cluster.add_node(node=node, wait=False)
    cluster.wait_ready()
    wait_until(lambda: len(cluster.site_map()["nodes"]) == len(cluster.nodes), "a node is not listed")
    return cluster.wait_settled()


def voters(cluster, shard):
    return [cluster.node(number) for number in cluster.site_map()["shards"][shard]["voters"]]


def check_queries(cluster, node, rows, series):
    for level in ("leader", "linearizable"):
        assert count_rows(cluster, "--db", "plant", "--consistency", level, node=node) == rows
    wait_until(lambda: count_rows(cluster, "--db", "plant", "--consistency", "any", node=node) == rows,
               "a replica lacks rows")
    last = must(cluster.run("query", "--db", "plant", "--table", "d", "--last", "--format", "csv", node=node))
    assert len(last.splitlines()) == 1 + series
    assert len(influxql.last_column(node, "plant", "SELECT v FROM d")) == rows
    assert len(influxql.last_column(node, "plant", "SHOW TAG VALUES WITH KEY = k")) == series
    status, text = node.get('/prometheus/plant/federate?match[]={k=~".%2B"}', port=node.http)
    assert status == 200 and text.count('k="k') == series, text


def test_a_node_without_replicas_serves_everything_while_they_move(make_cluster):
    cluster = make_cluster(shards=2, settings=SMALL).start()
    now = time.time_ns()
    for database in ("plant", "gone"):
        assert post_times(cluster.nodes[0], database, range(now - ROWS, now))[0] == 204
    must(cluster.run("db", "create", "lines"))
    must(cluster.run("db", "drop", "gone"))
    cluster.cluster_command("set", "--balance", "off")
    empty = cluster.new_node()
    with empty.config.open("a") as config:
        config.write(f"tcp: {{port: {empty.native + 4}, database: lines, allow: [127.0.0.1]}}\n")
    empty.start()
    cluster.add_node(node=empty)
    assert not list(empty.dir.glob("shard-*/*"))
    check_queries(cluster, empty, ROWS, SERIES)

    must(cluster.run("delete", "--db", "plant", "--table", "d", "--where", "k=k0", node=empty))
    influxql.last_column(empty, "plant", "DELETE FROM d WHERE k = 'k1'")
    rows = ROWS - 2 * ROWS // SERIES
    assert count_rows(cluster, "--db", "plant", node=empty) == rows
    wait_until(lambda: count_rows(cluster, "--db", "plant", "--consistency", "any", node=empty) == rows,
               "a replica keeps deleted rows")

    # The leaders fail over, and the node learns of it only from their reports.
    leader = cluster.wait_leader()
    leader.kill()
    empty.write("/write?db=plant", "".join(f"d,k=k{i} v=1i {now}\n" for i in range(2, SERIES)))
    rows += SERIES - 2
    leader.start()
    cluster.wait_ready()

    # No request is retried while all replicas of a node move to the one that serves the requests.
    cluster.remove_node(leader, wait=False)
    lines = 0
    with concurrent.futures.ThreadPoolExecutor() as pool, \
            socket.create_connection(("127.0.0.1", empty.native + 4), TIMEOUT) as stream:
        moved = pool.submit(cluster.wait_retired, leader)
        while not moved.done():
            now += 1
            text = "".join(f"d,k=k{i} v=1i {now}\n" for i in range(2, SERIES))
            assert empty.request(empty.http, "/write?db=plant", text.encode()) == (204, "")
            stream.sendall(text.encode())
            rows += SERIES - 2
            lines += SERIES - 2
            assert count_rows(cluster, "--db", "plant", node=empty) == rows
        moved.result()
    wait_until(lambda: count_rows(cluster, "--db", "lines", node=empty) == lines, "a line was lost")
    assert empty in voters(cluster, 0) and empty in voters(cluster, 1)

    cluster.cluster_command("set", "--replicas", "1")
    cluster.wait_settled()
    empty = next(node for node in cluster.nodes if node not in voters(cluster, 0) + voters(cluster, 1))
    check_queries(cluster, empty, rows, SERIES - 2)
    must(cluster.run("db", "create", "gone", node=empty))
    # A shard's leader that has not heard of it yet causes a 503.
    empty.write("/write?db=gone", "".join(f"d,k=k{i} v=1i {now}\n" for i in range(SERIES)))
    assert count_rows(cluster, "--db", "gone", node=empty) == SERIES


# ---- Writes through other nodes ----


def last_entry(node):
    """The last block in the node's log, as the payload of a WRITE without a producer."""
    log = b"".join(path.read_bytes() for path in sorted(node.dir.glob("log/*.log")))
    at = len(log)
    while log[(at := log.rindex(b"MRE1", 0, at)) + 12] != 1:
        pass
    size, shard = struct.unpack_from("<I16xI", log, at + 8)
    header = struct.pack("<IBBHQIIQ24x", size, 1, 1, 0, 0, 0, shard, 0)
    return b"MRE1" + struct.pack("<I", crc32c(header)) + header + log[at + 64:at + size]


def send_entry(node, token, kind, entry):
    """The error code; 0: the entry is stored."""
    with socket.create_connection(("127.0.0.1", node.native), TIMEOUT) as connection:
        exchange(connection, hello())
        assert exchange(connection, frame(AUTH, 0, token.encode()))[0] != ERROR
        kind, payload = exchange(connection, frame(kind, 0, entry))
    return payload[0] if kind == ERROR else 0


def test_writes_that_are_forwarded_keep_permissions_and_limits(make_cluster):
    cluster = make_cluster(nodes=1, shards=1, workers=1, settings=SMALL + "access: {required: true}\n").start()
    first = cluster.nodes[0]
    entries = {}
    for database in ("other", "plant"):
        must(first.run("write", "-", "--db", database, data=f"d,k={database} v=1i 1\nd,k={database} v=2i 2\n"))
        entries[database] = last_entry(first)
    tokens = {}
    for name, limits in (("press", ()), ("slow", ("--bytes-per-second", "1"))):
        must(first.run("role", "set", name, "writer", "--db", "plant", *limits))
        tokens[name] = must(first.run("token", "add", name)).strip()
    cluster.cluster_command("set", "--replicas", "1")
    grow(cluster, 1)
    empty, = set(cluster.nodes) - set(voters(cluster, 0))

    wait_until(lambda: send_entry(empty, tokens["press"], WRITE_VIA, entries["plant"]) == 0, "nothing is forwarded")
    assert send_entry(empty, tokens["press"], WRITE, entries["plant"]) == NOT_LEADER
    assert send_entry(empty, tokens["press"], WRITE_VIA, entries["other"]) == DENIED
    wait_until(lambda: send_entry(empty, tokens["slow"], WRITE_VIA, entries["plant"]) == 0, "nothing is forwarded")
    assert send_entry(empty, tokens["slow"], WRITE_VIA, entries["plant"]) == BUSY


@pytest.mark.extra
def test_a_library_writes_while_a_site_grows_to_twelve_nodes_and_loses_its_founders(make_cluster):
    # Twelve nodes share one machine. If they wait longer for a core than the election timeout, no leader lasts.
    cluster = make_cluster(shards=12, workers=1, settings=SMALL, election=LONG_ELECTION).start()
    load = cluster.load("--rate", "500", "--batch", "50", "--series", "200", "--duration", "600", "--verify",
                        "--json", "-")
    site = grow(cluster, 9)
    assert max(shard["preferred_leader"] for shard in site["shards"]) > 9
    cluster.remove_node(*cluster.nodes[:3])  # The generator verifies with a client that is idle until then.
    cluster.remove_node(*cluster.nodes[:6])
    assert '"errors": {}' in load.stop().verified()
