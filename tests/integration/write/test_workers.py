"""Many workers: their rows share blocks, and the writes of devices share commits."""
import concurrent.futures
import contextlib
import pathlib
import socket
import subprocess
import threading
import time

import pytest

from harness import TIMEOUT, wait_until
from harness.messages import Device, aggregate
from harness.mqtt import Client
from harness.programs import ENVIRONMENT, ROOT

GATHERED = "millrace_ingest_gathered_rows_total"
DELAYED = "millrace_ingest_delayed_requests_total"


def connect(stack, node):
    device = stack.enter_context(Device(node))
    wait_until(lambda: device.use("plant").code == 0, "the database is not selected")
    return device


def response_of(node, path):
    with contextlib.suppress(OSError):  # The port may not be open yet.
        return node.get(path)


def store(device, *lines):
    wait_until(lambda: all(response.code == 0 for response in device.write(*lines)), "the rows are not stored")


@pytest.mark.parametrize("shards", [1, 6])  # One worker has the groups, or four have.
def test_sixteen_workers_keep_every_row_and_its_order_while_a_leader_is_killed(make_cluster, shards):
    cluster = make_cluster(shards=shards, workers=16).start()
    leader = cluster.wait_leader()
    others = [node for node in cluster.nodes if node is not leader]
    assert leader.status()["workers"] == 16
    rounds, stop = [0] * 12, threading.Event()

    def write(number, device):
        while not stop.is_set():  # All write the same series, and each row replaces the one before it.
            stamp = rounds[number] * len(rounds) + number
            store(device, *(f"load_rows,id={series} f0={value}i {stamp}"
                            for series in (*range(4), f"new{rounds[number] // 4}") for value in (7, 1)))
            rounds[number] += 1

    def wait_rounds():
        target = [each + 8 for each in rounds]
        wait_until(lambda: all(now >= then for now, then in zip(rounds, target)), "the writers are stuck")

    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(len(rounds)) as pool:
        try:
            writers = [pool.submit(write, n, connect(stack, others[n % 2])) for n in range(len(rounds))]
            wait_rounds()
            leader.kill()
            wait_rounds()
        finally:
            stop.set()
    for writer in writers:
        writer.result()
    assert sum(node.metric(GATHERED) for node in others) > 0
    leader.start()
    cluster.wait_ready()
    cluster.wait_equal()
    assert aggregate(cluster, "plant", "count") == aggregate(cluster, "plant", "sum") == 5 * sum(rounds)


@pytest.mark.parametrize("workers, listening", [(7, 7), (8, 7), (16, 15)])
def test_a_large_node_keeps_clients_away_from_the_owners_of_its_shards(make_cluster, workers, listening):
    site = make_cluster(nodes=1, workers=workers)
    node = site.nodes[0]
    mqtt, tcp = node.native + 4, node.native + 5
    node.config.write_text(node.config.read_text() + f"mqtt: {{port: {mqtt}, database: plant}}\n"
                                                     f"tcp: {{port: {tcp}, database: plant, allow: [127.0.0.1/32]}}\n")
    site.start()
    sockets = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()]
    ports = [int(fields[1].split(":")[1], 16) for fields in sockets if fields[3] == "0A"]
    assert [ports.count(port) for port in (node.native, node.http, mqtt, tcp)] == [listening] * 4

    node.write("/write?db=plant", "load_rows f0=1i 1")
    with Client(mqtt) as client, socket.create_connection(("127.0.0.1", tcp)) as stream:
        assert client.publish_all([("load_rows", '{"f0": 1}')], 1) == [0]
        stream.sendall(b"load_rows f0=1i 2\n")
        wait_until(lambda: aggregate(site, "plant", "count") == 3, "a row is missing")
    node.stop()


def test_a_node_is_ready_only_when_its_last_worker_listens(make_cluster):
    site = make_cluster(nodes=1, workers=8)
    node, library, hold = site.nodes[0], site.dir / "late_listen.so", site.dir / "hold"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, ROOT / "tests/support/late_listen.c"], check=True)
    hold.touch()
    node.start(environment={"LD_PRELOAD": str(library), "LATE_LISTEN_THREAD": "worker-7", "LATE_LISTEN_FILE": str(hold),
                            "ASAN_OPTIONS": ENVIRONMENT["ASAN_OPTIONS"] + ":verify_asan_link_order=0"})
    try:
        wait_until(lambda: "listens late" in node.log.read_text(), node.tail)
        assert wait_until(lambda: response_of(node, "/ready"), node.tail) == (
            503, '{"status":"not ready","reason":"the node is still starting its workers"}\n')
    finally:
        hold.unlink()
    node.wait_ready()


def test_the_workers_do_not_all_begin_a_handshake_with_a_slow_peer(make_cluster):
    def is_open(link):
        link.setblocking(False)
        with contextlib.suppress(BlockingIOError):
            while link.recv(4096):
                continue
            return False
        return True

    node, peer, _ = make_cluster(shards=1, workers=16).nodes  # Only the owners of shards do not take turns.
    with socket.create_server(("127.0.0.1", peer.peer)) as server, contextlib.ExitStack() as stack:
        server.settimeout(TIMEOUT)
        node.start()
        links = [stack.enter_context(server.accept()[0]) for _ in range(6)]  # The first ones time out.
        assert not all(map(is_open, links))


def test_quiet_devices_are_delayed_by_default_and_not_with_the_setting_off(make_cluster):
    default, off = clusters = [make_cluster(nodes=1, shards=1, settings=settings).start()
                               for settings in ("", "log: {commit_delay: 0}\n")]
    rows = []

    def report():
        time.sleep(0.3)
        for device in devices:
            rows.append(f"load_rows f0=1i {len(rows)}")
            device.send({0: rows[-1]})
        assert all(device.responses([0])[0].code == 0 for device in devices)
        return default.nodes[0].metric(DELAYED) > 2 * len(devices)

    with contextlib.ExitStack() as stack:
        devices = [connect(stack, cluster.nodes[0]) for cluster in clusters for _ in range(40)]
        for device in devices[0], devices[-1]:
            store(device, "load_rows f0=1i -1")
        wait_until(report, "no write is delayed")
    assert off.nodes[0].metric(DELAYED) == 0
    assert [aggregate(cluster, "plant", "count") for cluster in clusters] == [len(rows) // 2 + 1] * 2
