"""Programs before release 0.14.0 are refused with the step to take, but devices are served at any level."""
import concurrent.futures
import contextlib
import socket
import struct

import pytest

from harness import TIMEOUT, millrace, must, release_ports, reserve_ports, wait_until
from harness.frames import ERROR, HELLO, HELLO_OK, exchange, frame, hello, read_frame
from harness.messages import STORED, Device

VERSION, PEER = 17, 2  # An error code, and a role in HELLO.
OLD_NODE = b"millraced 0.13.0 level 12"


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    return make_shared_cluster(nodes=1, shards=1, workers=1).start()


def connect(port):
    return socket.create_connection(("127.0.0.1", port), TIMEOUT)


@contextlib.contextmanager
def old_node(port, number):
    """Responds to each HELLO as a node of release 0.13.0 does. Yields the cluster IDs that it has been greeted with."""
    def serve():
        while True:
            with listener.accept()[0] as connection, contextlib.suppress(ConnectionError):
                connection.settimeout(TIMEOUT)
                _, request, payload = read_frame(connection)
                cluster, = struct.unpack_from("<Q", payload, 5)
                greeting = struct.pack("<IQQIIB", 1, cluster, number, 1, 1 << 20, len(OLD_NODE)) + OLD_NODE
                clusters.append(cluster)
                connection.sendall(frame(HELLO_OK, request, greeting))
                while connection.recv(4096):
                    pass

    clusters = []
    with socket.create_server(("127.0.0.1", port)) as listener, concurrent.futures.ThreadPoolExecutor() as pool:
        pool.submit(serve)
        try:
            yield clusters
        finally:
            listener.shutdown(socket.SHUT_RDWR)


@pytest.mark.parametrize("agent", [b"libmillrace 0.1.0", b"libmillrace 0.13.0 level 12"])
def test_a_node_refuses_an_old_library(site, agent):
    with connect(site.nodes[0].native) as connection:
        kind, payload = exchange(connection, hello(agent))
    assert (kind, payload[0]) == (ERROR, VERSION) and b"0.14.0" in payload and b"upgrade" in payload, payload


def test_an_old_program_that_keeps_trying_is_a_problem(site):
    def is_listed():
        with connect(node.native) as connection:
            exchange(connection, hello(b"libmillrace 0.13.0 level 12"))
        return "upgrade the gateway or the program" in str(node.status()["problems"])

    node, = site.nodes
    wait_until(is_listed, node.tail)


@pytest.mark.parametrize("agent", [b"outbox level 6", b"pump level 3", b"libmillrace 0.14.0 level 13"])
def test_a_node_serves_devices_and_the_oldest_library(site, agent):
    database = agent.split()[0].decode()
    with Device(site.nodes[0], agent=agent) as device:
        assert device.use(database) == STORED and device.write("m v=1i 1") == [STORED]
    assert must(site.run("export", "--db", database)) == "m v=1i 1\n"


def test_the_library_refuses_an_old_node(request):
    port = reserve_ports(1)
    request.addfinalizer(lambda: release_ports(port))
    with old_node(port, 1):
        result = millrace("db", "list", "--node", f"127.0.0.1:{port}")
    assert result.returncode != 0 and "before 0.14.0; upgrade" in result.stderr and "local up" not in result.stderr


def test_no_link_comes_up_with_an_old_peer_in_either_direction(make_cluster):
    node, old, other = make_cluster(shards=1, workers=1).nodes
    with old_node(old.peer, old.number) as clusters, old_node(other.peer, other.number):
        node.start()
        wait_until(lambda: clusters, node.tail)
        wait_until(lambda: "runs a release before 0.14.0, and must be upgraded" in node.get("/ready")[1], node.tail)
        wait_until(lambda: "install the former release on node 1 again" in str(node.status()["problems"]), node.tail)
        assert "must be upgraded" in node.get("/query?db=plant&q=SELECT+v+FROM+m", node.http)[1]

        with connect(node.peer) as connection:
            greeting = struct.pack("<IBQQIB", 1, PEER, clusters[0], old.number, 0, len(OLD_NODE)) + OLD_NODE
            kind, payload = exchange(connection, frame(HELLO, 0, greeting))
        assert kind == ERROR and b"upgrade node 2" in payload, payload
        assert "link to node 2 is up" not in node.log.read_text()
        assert node.stop() == 0


def test_an_old_peer_and_an_absent_one_call_for_an_upgrade_and_no_recovery(make_cluster):
    site = make_cluster(shards=1, workers=1).start()
    node, old, absent = site.nodes
    assert old.stop() == 0 and absent.stop() == 0
    wait_until(lambda: "millrace node recover" in str(node.status()["history"]["notes"]), node.tail)
    with old_node(old.peer, old.number):
        wait_until(lambda: "runs a release before 0.14.0, and must be upgraded" in node.get("/ready")[1], node.tail)
        status = node.status()
        assert status["history"]["stuck"] and not status["history"]["notes"], status["history"]
        remedies = {each["server"]: each["remedy"] for each in status["problems"] if each["kind"] == "node_down"}
        assert remedies[old.number] == "upgrade it" != remedies[absent.number]
        for options in [], ["--force"], ["--lost", "2,3"]:
            assert "could split the site" in node.run("node", "recover", *options).stderr
        assert node.stop() == 0
