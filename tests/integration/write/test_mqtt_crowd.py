"""Many clients that connect at once: slow ones get in, silent ones make way, and returning ones resume TLS."""
import contextlib
import re
import socket
import ssl
import time

import pytest

from harness import TIMEOUT, mqtt, must, wait_until
from harness.frames import hello
from harness.tls import Pki, configure, settings, uri

CONNECTIONS = 600
CONNACK = mqtt.packet(mqtt.CONNACK, bytes(2))


@pytest.fixture(scope="module")
def node(make_shared_cluster, tmp_path_factory):
    pki = Pki(tmp_path_factory.mktemp("pki"))
    pki.node(1)
    pki.leaf("reader", uri("client/reader"))
    cluster = make_shared_cluster(nodes=1, shards=1, workers=1,
                                  settings=f"access: {{required: true}}\nlimits: {{connections: {CONNECTIONS}}}\n")
    node = cluster.nodes[0]
    node.pki, node.context, node.mqtt = pki, pki.context("reader"), node.native + 4
    configure(node, f"mqtt: {{port: {node.mqtt}}}\n" + settings(pki, node, "demand"))
    cluster.start()
    must(node.run("role", "set", "reader", "reader"))
    node.token = re.search(r"mrt_\S+", must(node.run("token", "add", "devices", "--role", "writer")))[0]
    return node


def open_socket(port):
    return socket.create_connection(("127.0.0.1", port), TIMEOUT)


def exchange(context, plain, request, session=None):
    """The response, the session, and whether that was resumed."""
    with context.wrap_socket(plain, session=session) as secure:
        secure.sendall(request)
        return secure.recv(4096), secure.session, secure.session_reused


def dialogs(node):
    """Each port, with a request and a part of its response."""
    return [(node.mqtt, mqtt.connect(4, password=node.token), CONNACK), (node.native, hello(), b"millraced"),
            (node.http, b"GET /ping HTTP/1.0\r\n\r\n", b" 204 ")]


def test_slow_clients_in_a_crowd_get_in_on_every_port(node):
    with contextlib.ExitStack() as stack:
        slow = [stack.enter_context(open_socket(port)) for port, _, _ in dialogs(node)]
        for _ in range(300):
            stack.enter_context(open_socket(node.mqtt))
        time.sleep(6.5)  # A full node would allow 5 s.
        for plain, (_, request, response) in zip(slow, dialogs(node)):
            assert response in exchange(node.context, plain, request)[0]


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
def test_a_session_is_resumed_and_its_token_still_checked(node, version):
    context, sessions = node.pki.context(), {}
    context.maximum_version = version
    for port, request, response in dialogs(node):
        if port != node.native or version == ssl.TLSVersion.TLSv1_3:
            _, sessions[port], _ = exchange(context, open_socket(port), request)
            received, _, resumed = exchange(context, open_socket(port), request, sessions[port])
            assert resumed and response in received
    received, _, resumed = exchange(context, open_socket(node.mqtt), mqtt.connect(4), sessions[node.mqtt])
    assert resumed and received[:3] == CONNACK[:3] and received != CONNACK


@pytest.mark.parametrize("port", ["mqtt", "native", "http"])
def test_silent_connections_that_fill_a_node_make_way(node, port):
    def gets_in():
        with contextlib.suppress(OSError):
            return exchange(node.context, open_socket(node.mqtt), mqtt.connect(4, password=node.token))[0] == CONNACK

    wait_until(lambda: node.status()["connections"] < 10, "others stay")
    with contextlib.ExitStack() as stack:
        silent = [stack.enter_context(open_socket(getattr(node, port))) for _ in range(CONNECTIONS)]
        assert silent[0].recv(1) == b""
        wait_until(gets_in, "the device is locked out")


def test_a_device_displaces_a_silent_connection_and_the_status_warns(make_cluster):
    cluster = make_cluster(nodes=1, shards=1, workers=1, settings="limits: {connections: 40}\n")
    node = cluster.nodes[0]
    port = node.native + 4
    node.configure(cluster.nodes, settings=f"{cluster.settings}mqtt: {{port: {port}}}\n")
    cluster.start()
    with contextlib.ExitStack() as stack:
        for _ in range(40):
            stack.enter_context(open_socket(port))
        wait_until(lambda: "limits.connections was reached" in node.run("status", "--json").stdout, "no warning")
        time.sleep(0.5)
        device = stack.enter_context(open_socket(port))
        device.sendall(mqtt.connect(4))
        assert device.recv(4) == CONNACK
