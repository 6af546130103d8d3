"""What millrace-gateway stores from open62541's server, and whom it refuses. tests/opcua has the slow tests."""
import collections
import contextlib
import select
import socket
import socketserver
import threading

import pytest

from harness import must, wait_until
from harness.opcua import CONSTANTS, Collection, Server


@pytest.fixture(scope="module")
def line(make_shared_cluster, tmp_path_factory):
    site = make_shared_cluster(nodes=1, shards=1, workers=1).start()
    with Server(tmp_path_factory.mktemp("opcua") / "server") as server:
        yield Collection(site, server, "line", paths=["Plant/#"], exclude=["Plant/Line/#"])


def test_types_shapes_and_qualities_are_exact(line):
    with line.gateway():
        assert line.wait_constants() == CONSTANTS


def test_try_refuses_an_unknown_certificate_and_shows_its_fingerprint(line):
    tried = line.gateway(server_sha256="ab" * 32).run("try", line.name)
    assert (tried.returncode, tried.stdout) == (1, "") and line.server.sha256 in tried.stderr


def test_try_reports_a_wrong_password_without_showing_it(line):
    (line.folder / "wrong").write_text("three-eels\n")
    tried = line.gateway(password_file="wrong").run("try", line.name)
    assert (tried.returncode, tried.stdout) == (1, "")
    assert "password_file" in tried.stderr and "three-eels" not in tried.stderr


@pytest.mark.extra
@pytest.mark.parametrize("policy", [128, 256])
def test_a_password_may_have_an_older_policy_than_the_channel(line, tmp_path, policy):
    with Server(tmp_path / "server", sha1=policy) as server:
        assert "value=4.5" in must(line.gateway(url=server.url, server_sha256=server.sha256).run("try", line.name))


@contextlib.contextmanager
def relay(port, change, passes=lambda number, message: True):
    """Yields the URL of a proxy. `change` gets the number of the connection and a message of the server, and returns
    the message to pass on, or None to hang up. It also hangs up unless a message of the client `passes`."""
    def receive(source):
        head = source.recv(8, socket.MSG_WAITALL)
        return head and head + source.recv(int.from_bytes(head[4:], "little") - 8, socket.MSG_WAITALL)

    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            proxy.connections += 1
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)) as server:
                while True:
                    if self.request in select.select([self.request, server], [], [])[0]:
                        sink, data = server, receive(self.request)
                        data = data and passes(proxy.connections, data) and data
                    else:
                        sink, data = self.request, receive(server)
                        data = data and change(proxy.connections, data)
                    if not data:
                        return
                    sink.sendall(data)

    with socketserver.TCPServer(("127.0.0.1", 0), Handler) as proxy:
        proxy.connections = 0
        threading.Thread(target=proxy.serve_forever, args=[0.01], daemon=True).start()
        try:
            yield f"opc.tcp://127.0.0.1:{proxy.server_address[1]}"
        finally:
            proxy.shutdown()


def test_a_server_may_advertise_another_address(line):
    with relay(line.server.port, lambda _, message: message.replace(b"//127.0.0.1:", b"//a.invalid:")) as url:
        assert "value=4.5" in must(line.gateway(url=url).run("try", line.name))


def test_limits_that_a_server_does_not_state_are_found_by_trial(line, tmp_path):
    too_many_operations, refusals = (0x80100000).to_bytes(4, "little"), []

    def hide_limits(_, message):
        refusals.append(message[40:44] == too_many_operations)
        limits = [b"\x07" + limit.to_bytes(4, "little") for limit in (50, 100, 500)]  # Variants of type UInt32.
        if all(limit in message for limit in limits):
            for limit in limits:
                message = message.replace(limit, b"\x07" + bytes(4))
        return message

    with Server(tmp_path / "server", open=1, sensors=200) as server, relay(server.port, hide_limits) as url:
        rows = must(line.gateway(url=url, security="none", server_sha256=None, user=None, password_file=None,
                                 paths=["Plant/#"]).run("try", line.name))
    assert any(refusals) and len({row.split()[0] for row in rows.splitlines() if "Sensor" in row}) == 200


# The first connection lists the endpoints, and the second has the session.
@pytest.mark.parametrize("is_cut, kind, advice", [
    (lambda number: number >= 2, b"OPN", "no connection to"),
    (lambda number: number >= 2, b"MSG", "no connection to"),
    (lambda number: number % 2 == 0, b"OPN", "trust the gateway's certificate")])
def test_a_failing_link_is_told_from_a_server_that_hangs_up(line, is_cut, kind, advice):
    with relay(line.server.port, lambda number, message: None if is_cut(number) and message[:3] == kind
               else message) as url:
        assert advice in line.gateway(url=url).run("try", line.name).stderr


class Cutter:
    """For relay(): cuts a connection at its message number `plan[0]`, counting both directions, or at once if that is
    0 or has passed. Then the next number applies, to the next connection. It spares those before `first`."""

    def __init__(self):
        self.plan, self.first, self.counts = [], 0, collections.Counter()

    def passes(self, connection, message):
        self.counts[connection] += 1
        if self.plan and connection >= self.first and self.counts[connection] >= self.plan[0]:
            del self.plan[0]
            return None
        return message


# Hello, OpenSecureChannel, FindServers, ActivateSession and the first request, and their responses.
HANDSHAKE = range(1, 11)


def test_a_cut_at_each_message_of_the_handshake_loses_nothing(line, tmp_path):
    cutter = Cutter()
    with Server(tmp_path / "server") as server, relay(server.port, cutter.passes, cutter.passes) as url:
        flapping = Collection(line.site, server, "flapping", url=url)
        with flapping.gateway() as gateway:
            first = flapping.wait_next_tick()
            for number in HANDSHAKE:
                cutter.plan = [0, number]
                wait_until(lambda: not cutter.plan, gateway.said)
                flapping.wait_next_tick()
            flapping.wait_exact(first)
            assert "may lack" not in gateway.said()


@pytest.mark.extra
def test_a_cut_at_each_message_of_the_first_handshake_is_no_refusal(line, tmp_path):
    cutter = Cutter()
    with Server(tmp_path / "server") as server, relay(server.port, cutter.passes, cutter.passes) as url:
        gateway = Collection(line.site, server, "first", url=url).gateway()
        # GetEndpoints has a connection of its own, and a new session has two more messages.
        for connection, count in ((1, 8), (2, 12)):
            for number in range(1, count + 1):
                cutter.plan, cutter.first = [number], max(cutter.counts, default=0) + connection
                tried = gateway.run("try", "first")
                assert "Plant/Line/Tick" in tried.stdout or "no connection to" in tried.stderr, (number, tried.stderr)
