"""log.writes_per_day: small commits share their syncs when the bucket is empty, and nothing else waits for them."""
import concurrent.futures
import socket
import time

import pytest
from harness import wait_success, wait_until
from harness.clocks import YEAR, Clocks
from harness.messages import Device, aggregate

pytestmark = pytest.mark.default_election_timeout

PACED = "millrace_write_budget_paced_writes_total"
SYNCS = "millrace_log_syncs_total"


def budget(per_day, burst="0"):
    return f"log: {{writes_per_day: {per_day}, writes_burst: {burst}}}\n"


def line(series, number):
    return f"load_rows,id=d{series} f0=1i {1700000000000000000 + number}"


def post(node, lines):
    node.write("/write?db=plant", "\n".join(lines))


def metrics(cluster, name):
    return [node.metric(name) for node in cluster.nodes]


def count(cluster):
    return aggregate(cluster, "plant", "count")


def test_small_writers_of_all_protocols_share_their_syncs(make_cluster):
    writers, rows, interval_s = 12, 8, 0.096
    cluster = make_cluster(settings=budget("5GB"))
    first = cluster.nodes[0]
    tcp_port = first.admin + 1
    with open(first.config, "a") as config:
        config.write(f"tcp: {{port: {tcp_port}, allow: [127.0.0.1], database: plant}}\n")
    cluster.start()
    post(first, [line("first", 0)])

    def over_http(number):
        for row in range(rows):
            post(cluster.nodes[number % 3], [line(f"h{number}", row)])

    def as_messages(number):
        with Device(cluster.nodes[number % 3]) as device:
            wait_until(lambda: device.use("plant").code == 0, "the database is not selected")
            for row in range(rows):
                wait_until(lambda: device.write(line(f"m{number}", row))[0].code == 0, "the message is not stored")

    def over_tcp(number):
        with socket.create_connection(("127.0.0.1", tcp_port)) as connection:
            for row in range(rows):
                connection.sendall(f"{line(f't{number}', row)}\n".encode())
                time.sleep(0.01)

    began, elections = time.monotonic(), sum(metrics(cluster, "millrace_raft_elections_total"))
    before = metrics(cluster, SYNCS)
    load = cluster.load("--db", "native", "--duration", "1", "--rate", "60", "--batch", "1", "--series", "20")
    with concurrent.futures.ThreadPoolExecutor(3 * writers) as pool:
        for done in [pool.submit(write, n) for write in (over_http, as_messages, over_tcp) for n in range(writers)]:
            done.result()
    load.output()
    wait_until(lambda: count(cluster) == 3 * writers * rows + 1, "rows are missing")
    syncs = [now - then for now, then in zip(metrics(cluster, SYNCS), before)]
    elections = sum(metrics(cluster, "millrace_raft_elections_total")) - elections
    # An interval has a write and possibly a late one. New databases, fields and producers are written at once.
    assert max(syncs) <= 2 * (time.monotonic() - began) / interval_s + 40 + 10 * elections
    assert aggregate(cluster, "native", "count") > 0

    status = first.status()
    assert status["write_budget"] | {"interval_ms": 0} == {
        "bytes_per_day": 5 * 10**9, "burst_bytes": 0, "left_bytes": 0, "paced": True, "interval_ms": 0}
    assert status["write_budget"]["interval_ms"] in (96, 192, 384)
    assert "write budget: used up" in wait_success(lambda: cluster.run("status"))
    assert first.log.read_text().count("the write budget is used up") == 1


def test_bulk_loads_are_not_paced(make_cluster):
    posts = 20
    cluster = make_cluster(settings=budget("1GB")).start()
    post(cluster.nodes[0], [line(series, 0) for series in range(1000)])
    before = metrics(cluster, PACED)
    for number in range(1, posts + 1):
        post(cluster.nodes[0], [line(series, number) for series in range(1000)])
    assert max(now - then for now, then in zip(metrics(cluster, PACED), before)) < posts / 2
    assert count(cluster) == 1000 * (posts + 1)


def test_a_bucket_delays_nothing_until_it_is_empty_and_a_restart_does_not_fill_it(make_cluster):
    cluster = make_cluster(nodes=1, settings=budget("1GB", burst="100MiB")).start()
    node = cluster.nodes[0]
    for number in range(50):
        post(node, [line(0, number)])
    assert node.metric(PACED) == 0
    assert 90 * 2**20 < node.metric("millrace_write_budget_left_bytes") <= 100 * 2**20
    assert "left before commits are paced" in wait_success(lambda: cluster.run("status"))

    assert node.stop() == 0
    cluster.start()
    assert 0 < node.metric("millrace_write_budget_left_bytes") < 10 * 2**20
    load = cluster.load("--db", "burst", "--duration", "3600", "--batch", "1", "--series", "1", "--protocol", "http")
    wait_until(lambda: node.metric(PACED) > 0, "the bucket does not run empty")
    load.stop()
    assert count(cluster) == 50


def test_a_budget_on_some_nodes_survives_clock_jumps_and_a_stop(make_cluster):
    cluster = make_cluster()
    clocks = Clocks(cluster)
    for node, per_day in zip(cluster.nodes, ("3GB", "7GB")):
        with open(node.config, "a") as config:
            config.write(budget(per_day))
    clocks.start(*cluster.nodes)
    cluster.wait_ready()
    rows = 0
    for ahead_s in (0, YEAR, -YEAR):
        clocks.set(cluster.nodes[0], ahead_s)
        for node in cluster.nodes:
            post(node, [line(series, rows) for series in range(8)])
            rows += 8
            assert count(cluster) == rows
    assert [paced > 0 for paced in metrics(cluster, PACED)] == [True, True, False]
    assert cluster.nodes[2].status()["write_budget"]["bytes_per_day"] == 0
    assert cluster.nodes[0].stop() == 0
    post(cluster.nodes[1], [line(0, rows)])
    assert count(cluster) == rows + 1
