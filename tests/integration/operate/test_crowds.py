"""Connections take the memory that they need, and the status warns before it runs out."""
import contextlib
import socket

from harness import wait_until
from harness.problems import listed, wait_healthy, wait_problem

from .test_access import SecuredSite


def test_connections_exceed_their_budget_and_the_status_warns_in_time(make_cluster):
    """The budget of 64 MiB is enough for 240 connections. Each node admits 350 devices."""
    cluster = make_cluster(shards=1, workers=1,
                           settings="memory: {limit: 64MiB}\nlimits: {connections: 400, idle: 1h}\n").start()
    first, second, third = cluster.nodes
    with contextlib.ExitStack() as stack:
        for node, count in (first, 330), (second, 290), (third, 150):
            for _ in range(count):
                client = stack.enter_context(socket.create_connection(("127.0.0.1", node.http)))
                client.sendall(b"GET /ping HTTP/1.1\r\nHost: a\r\n\r\n")
                assert client.recv(1000).startswith(b"HTTP/1.1 204")
        assert wait_problem(third, "limit", "devices are refused beyond 350")["server"] == first.number
        wait_problem(third, "limit", "the others could take only")
        first.write("/write?db=plant", "pump v=1")
        assert second.stop() == 0
        wait_until(lambda: "could take only" not in str(listed(third)), "the figures of a stopped node still count")
        second.start()
    wait_healthy(third)


def test_a_change_of_tokens_spares_a_device_that_has_not_begun_its_handshake(make_cluster):
    site = SecuredSite(make_cluster(nodes=1, shards=1, workers=1))
    with socket.create_connection(("127.0.0.1", site.node.native + 4)) as slow:
        for name in "a", "b", "c":
            site.add(name, "writer")
        site.pki.context().wrap_socket(slow, server_hostname="127.0.0.1").close()
