"""CoAP in millrace-gateway, datagram by datagram. The manual's examples use libcoap's own client."""
import collections
import contextlib
import itertools
import signal
import socket
import struct

import pytest

from harness import TIMEOUT, must, wait_until
from harness.modbus import Gateway

CON, NON, ACK, RESET = range(4)
GET, POST, PUT, DELETE, PATCH = 1, 2, 3, 4, 6
IF_MATCH, IF_NONE_MATCH = 1, 5
PATH, FORMAT, MAX_AGE, QUERY, BLOCK1, NO_RESPONSE = 11, 12, 14, 15, 27, 258

Message = collections.namedtuple("Message", "kind code id token rest")


def option(delta, value):
    nibbles = [min(number, 13) for number in (delta, len(value))]
    more = bytes(number - 13 for number in (delta, len(value)) if number >= 13)
    return bytes([nibbles[0] << 4 | nibbles[1]]) + more + value


class Device(contextlib.closing):
    def __init__(self, port, host="127.0.0.1"):
        self.socket = socket.socket(type=socket.SOCK_DGRAM)
        super().__init__(self.socket)
        self.socket.settimeout(TIMEOUT)
        self.socket.bind((host, 0))
        self.socket.connect(("127.0.0.1", port))
        self.ids, self.seen = itertools.count(1), set()

    def __enter__(self):
        return self

    def request(self, path, body, kind=CON, method=POST, options=(), number=None, token=b"tk"):
        data, last = struct.pack(">BBH", 64 | kind << 4 | len(token), method, number or next(self.ids)) + token, 0
        levels = [(PATH, level.encode()) for level in path.split("/") if path]
        for name, value in sorted([*levels, *options], key=lambda pair: pair[0]):
            data, last = data + option(name - last, value), name
        return data + (b"\xff" + body.encode() if body else b"")

    def read(self):
        """The next message that is not a retransmission. A confirmable one is acknowledged."""
        data = self.socket.recv(2000)
        end = 4 + (data[0] & 15)
        found = Message(data[0] >> 4 & 3, f"{data[1] >> 5}.{data[1] & 31:02}", data[2:4], data[4:end], data[end:])
        if found.kind == CON:
            self.socket.send(b"\x60\0" + found.id)
            if data in self.seen:
                return self.read()
            self.seen.add(data)
        return found

    def exchange(self, request):
        """The response, whether it is separate or not."""
        self.socket.send(request)
        found = self.read()
        return self.read() if found[:2] == (ACK, "0.00") else found

    def post(self, *arguments, **keys):
        return self.exchange(self.request(*arguments, **keys))


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    return make_shared_cluster(nodes=1, shards=1, workers=1).start()


@contextlib.contextmanager
def running(site, tmp_path, **keys):
    port = site.nodes[0].native  # UDP, so it is free.
    config = {"site": {"nodes": site.natives()},
              "coap": {"host": "127.0.0.1", "port": port, "allow": "127.0.0.1", **keys}}
    with Gateway(tmp_path / "gateway.yaml", config) as gateway, Device(port) as device:
        wait_until(lambda: device.post("ready", "1").code == "2.04", gateway.said)
        yield gateway, device


def rows(site, table, database="default"):
    lines = must(site.run("export", "--db", database, "--table", table)).splitlines()
    return sorted(line.rsplit(" ", 1)[0] for line in lines if not line.startswith("#"))


@contextlib.contextmanager
def frozen(site):
    site.nodes[0].freeze()
    try:
        yield
    finally:
        site.nodes[0].thaw()


def test_the_response_follows_the_commit_and_repeats_are_stored_once(site, tmp_path):
    with running(site, tmp_path) as (gateway, device):
        request = device.request("once/a", "1", number=9000)
        with frozen(site):
            for _ in range(2):
                device.socket.send(request)
                assert device.read()[:2] == (ACK, "0.00")
            assert device.post("once", "", method=DELETE).code == "4.05"  # No 2.04 has come before it.
        found = device.read()
        assert (found.kind, found.code, found.token) == (CON, "2.04", b"tk")
        device.socket.send(request)  # After an empty ACK, no ACK may carry the response.
        assert {device.read()[:2] for _ in range(2)} == {(ACK, "0.00"), (CON, "2.04")}
        assert device.post("once/a", "2", number=9000, method=PUT).code == "2.04"  # As after a restart.

        with frozen(site):  # Without tokens, requests differ only in their ids.
            for _ in range(2):
                device.socket.send(device.request("once/b", "3", NON, token=b""))
            device.socket.send(device.request("once/c", "4", NON, options=[(NO_RESPONSE, b"\2")]))
            assert device.post("once", "", method=DELETE).code == "4.05"
            gateway.process.send_signal(signal.SIGUSR1)
            gateway.wait_said("repeated=2 rejected=2")
            gateway.process.terminate()
        assert [device.read()[:2] for _ in range(2)] == [(NON, "2.04")] * 2
        assert gateway.process.wait(TIMEOUT) == 0
        device.socket.setblocking(False)
        with pytest.raises(BlockingIOError):
            device.read()
    assert rows(site, "once") == [f"once,topic=once/{path} value={n}" for path, n in zip("aabbc", "12334")]


def test_the_ack_carries_the_response_unless_the_commit_is_slow(site, tmp_path):
    with running(site, tmp_path) as (_, device):
        def is_piggybacked():
            request = device.request("acked", "1")
            found = device.exchange(request)
            assert (found.code, found.token) == ("2.04", b"tk")
            return (found.kind, found.id) == (ACK, request[2:4]) and device.exchange(request) == found

        wait_until(is_piggybacked, "every response is separate")
        declining = device.request("acked/quiet", "2", options=[(NO_RESPONSE, b"\2")])
        device.socket.send(declining)
        assert device.read() == (ACK, "0.00", declining[2:4], b"", b"")
        with frozen(site):
            request = device.request("acked/slow", "3")
            device.socket.send(request)
            assert device.read() == (ACK, "0.00", request[2:4], b"", b"")
        assert device.read()[:2] == (CON, "2.04")
    assert rows(site, "acked")[-2:] == ["acked,topic=acked/quiet value=2", "acked,topic=acked/slow value=3"]


def test_each_fault_has_its_code(site, tmp_path):
    must(site.run("db", "create", "week", "--retention", "7d"))
    rules = [{"topic": "week/{meter}", "database": "week", "time": "time"}, {"topic": "debug/#", "ignore": True}]
    with running(site, tmp_path, rules=rules) as (gateway, device):
        old = '{"v":1,"time":"2001-01-01T00:00:00Z"}'
        assert device.post("week/m", old).code == "4.00"
        for code, path, body, keys in [
                ("2.04", "kept", '{"temp":21}', dict(options=[(FORMAT, b"\x32"), (QUERY, b"a=b")])),
                ("2.04", "kept", '{"temp":"?"}', dict(options=[(BLOCK1, b"\6")])),
                ("2.04", "kept", "", {}),
                ("2.04", "debug/x", "1", {}),
                ("2.04", "kept", "5".ljust(1024), {}),
                ("4.00", "kept", "{broken", {}),
                ("4.00", "", "1", {}),
                ("4.00", "week/m", f'[{old},{{"v":2}}]', {}),
                ("4.02", "kept", "1" * 16, dict(options=[(BLOCK1, b"\x08")])),
                ("4.02", "kept", "1", dict(options=[(BLOCK1, b"\x10")])),
                ("4.02", "kept/" + "/".join(["x" * 200] * 2), "1", {}),
                ("4.00", "kept", "hello", dict(options=[(FORMAT, b"\x32")])),
                ("4.00", "kept", '{"temp":1}', dict(options=[(FORMAT, b"\x6e")])),
                ("4.02", "kept", "1", dict(options=[(IF_MATCH, b"tag")])),
                ("4.02", "kept", "1", dict(options=[(IF_NONE_MATCH, b"")])),
                ("4.05", "kept", "1", dict(method=DELETE)),
                ("4.05", "kept", "1", dict(method=PATCH)),
                ("2.04", "debug/x", "1", dict(options=[(FORMAT, b"\x32"), (FORMAT, b"\x3c")])),
                ("4.04", "kept", "", dict(method=GET)),
                ("4.13", "kept", "1".ljust(1025), {}),
                ("4.15", "kept", "1", dict(options=[(FORMAT, b"\x3c")]))]:
            found = device.post(path, body, **keys)
            assert found.code == code, (path, body[:40], keys, found)
        found = device.post("kept", "1".ljust(3000))
        assert found.kind == RESET or found.code == "4.13"
        with Device(site.nodes[0].native, "127.0.0.2") as other:
            assert other.post("kept", "9")[1::3] == ("4.03", b"")
        second = gateway.run()
        assert second.returncode == 1 and "cannot bind UDP port" in second.stderr
    assert rows(site, "kept") == [f"kept,topic=kept {field}" for field in ("temp=21", 'temp_string="?"', "value=5")]
    assert "week,meter=m v=2" in rows(site, "week", "week")


def test_the_query_names_the_sender_and_the_content_format_the_decoder(site, tmp_path):
    with running(site, tmp_path, client_parameter="i", rules=[{"topic": "fleet", "client_tag": "id"}]) as (_, device):
        for value, query in enumerate([[b"k=secret", b"i=pump-7"], [b"i=\xff\0"], [b"id=other", b"i"],
                                       [b"i=\1\n"]]):
            assert device.post("fleet", str(value), options=[(QUERY, part) for part in query]).code == "2.04"
        for content, body in [(110, '[{"bver":10},{"n":"b","v":2}]'), (50, '"quoted"'), (50, '[{"n":"c","v":3}]'),
                              (0, '{"d":4}')]:
            assert device.post("labeled", body, options=[(FORMAT, bytes([content]))]).code == "2.04", body
    assert rows(site, "fleet") == ["fleet,id=010a,topic=fleet value=3", "fleet,id=ff00,topic=fleet value=1",
                                   "fleet,id=pump-7,topic=fleet value=0", "fleet,topic=fleet value=2"]
    assert [row.split(" ")[1] for row in rows(site, "labeled")] == ["b=2", "c=3", "d=4", 'value_string="quoted"']


def test_pending_requests_are_bounded_and_a_refused_one_can_be_retried(site, tmp_path):
    with running(site, tmp_path) as (_, device), Device(site.nodes[0].native) as busy:
        request = device.request("later", "1")
        with frozen(site):
            # Few round trips, because the gateway's requests to the site time out after 5 s.
            for _ in range(1024 // 64):
                for _ in range(64):
                    busy.socket.send(busy.request("busy", "1", options=[(NO_RESPONSE, b"\x1a")]))
                assert [busy.read()[:2] for _ in range(64)] == [(ACK, "0.00")] * 64
            found = device.exchange(request)
            assert found.code == "5.03" and found.rest.startswith(option(MAX_AGE, b"\5") + b"\xfftoo many")
        wait_until(lambda: device.exchange(request).code == "2.04", "the request is not stored")
    assert rows(site, "later") == ["later,topic=later value=1"]


def test_a_lost_site_gives_service_unavailable(make_cluster, tmp_path):
    site = make_cluster(nodes=1, shards=1, workers=1).start()
    with running(site, tmp_path, rules=[{"topic": "other", "database": "other"}]) as (_, device):
        site.nodes[0].kill()
        assert device.post("other", "1").code == "5.03"


def test_responses_that_await_their_ack_are_bounded(site, tmp_path):
    with running(site, tmp_path) as (_, device), Device(site.nodes[0].native) as other:
        kinds = {}

        def receive():
            data = device.socket.recv(2000)
            if data[0] >> 4 & 3 != ACK:
                kinds[data[2:4]] = data[0] >> 4 & 3

        def send(count):
            """A retransmission before the commit makes the response separate."""
            with frozen(site):
                for _ in range(count):
                    request = device.request("asleep", "1")
                    device.socket.send(request)
                    device.socket.send(request)
                # Another socket shows that all have arrived: retransmitted responses may fill the first.
                assert other.post("asleep", "", method=DELETE).code == "4.05"

        for sent in range(64, 4096 + 1, 64):
            send(64)
            while len(kinds) < min(sent, 4095):
                receive()
        while NON not in kinds.values():  # It is sent only once, and retransmissions may have filled the socket.
            send(1)
            receive()
            assert len(kinds) < 8192
        assert 4000 < list(kinds.values()).count(CON) <= 4096
