"""The simulated TCP and UDP. The first tests run twice, so that the kernel confirms what they expect."""
import contextlib
import errno
import fcntl
import os
import select
import socket
import struct
import termios
import threading
import time

import pytest

from sitesim import control
from sitesim.control import MS, Host, Link

on_both = pytest.mark.parametrize("stack", ["kernel", pytest.param("simulated", marks=pytest.mark.simulated)])
PATIENCE_MS = 120_000


@contextlib.contextmanager
def fails_with(number):
    with pytest.raises(OSError) as failure:
        yield
    assert failure.value.errno == number


def await_events(end, wanted):
    """All events of a socket, once it has one of those wanted."""
    poll = select.poll()
    poll.register(end, wanted)
    assert poll.poll(PATIENCE_MS)
    poll.modify(end, select.POLLIN | select.POLLOUT | select.POLLRDHUP)
    return poll.poll(0)[0][1]


def count_of(end, request):
    return struct.unpack("i", fcntl.ioctl(end, request, bytes(4)))[0]


def receive_all(end):
    return b"".join(iter(lambda: end.recv(1 << 16), b""))


@pytest.fixture
def pair(stack):
    assert control.is_simulated() == (stack == "simulated")
    with socket.create_server(("127.0.0.1", 0)) as listener, socket.create_connection(listener.getsockname()) as client:
        with listener.accept()[0] as server:
            yield client, server


@on_both
class TestLikeTheKernel:
    def test_the_ends_know_each_other(self, pair):
        client, server = pair
        assert (client.getsockname(), client.getpeername()) == (server.getpeername(), server.getsockname())

    def test_bytes_can_be_counted_and_peeked_at(self, pair):
        client, server = pair
        with fails_with(errno.EAGAIN):
            server.recv(1, socket.MSG_DONTWAIT)
        client.sendmsg([b"ab", b"", b"cde"])
        assert await_events(server, select.POLLIN) == select.POLLIN | select.POLLOUT
        assert count_of(server, termios.FIONREAD) == 5
        assert [server.recv(2, socket.MSG_PEEK), server.recv(3), server.recv(9)] == [b"ab", b"abc", b"de"]

    def test_a_blocking_send_passes_more_than_the_buffers_hold(self, pair):
        client, server = pair
        data = os.urandom(20 << 20)
        sender = threading.Thread(target=lambda: (os.write(client.fileno(), data), client.shutdown(socket.SHUT_WR)))
        sender.start()
        assert receive_all(server) == data
        sender.join()

    def test_a_reader_that_stops_blocks_the_sender(self, pair):
        client, server = pair
        sent = 0
        with fails_with(errno.EAGAIN):
            while True:
                sent += client.send(bytes(1 << 16), socket.MSG_DONTWAIT)
        assert count_of(client, termios.TIOCOUTQ) > 0
        client.close()
        assert len(receive_all(server)) == sent

    def test_a_half_closed_connection_works_the_other_way(self, pair):
        client, server = pair
        client.shutdown(socket.SHUT_WR)
        assert await_events(server, select.POLLIN) == select.POLLIN | select.POLLOUT | select.POLLRDHUP
        with fails_with(errno.EPIPE):
            client.send(b"late")
        server.sendall(b"reply")
        server.close()
        assert await_events(client, select.POLLRDHUP) & select.POLLHUP
        assert receive_all(client) == b"reply"

    def test_a_closed_peer_resets_after_the_first_send(self, pair):
        client, server = pair
        server.close()
        assert client.recv(1) == b""
        assert client.send(b"x") == 1
        assert await_events(client, select.POLLHUP) & select.POLLERR
        with fails_with(errno.EPIPE):
            client.send(b"y")

    @pytest.mark.parametrize("cause", ["unread", "linger"])
    def test_a_reset_is_reported_once(self, pair, cause):
        client, server = pair
        if cause == "unread":
            client.send(b"x")
            await_events(server, select.POLLIN)
        else:
            server.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        server.close()
        with fails_with(errno.ECONNRESET):
            client.recv(1)
        assert client.recv(1) == b""
        with fails_with(errno.EPIPE):
            client.send(b"y")

    def test_a_duplicate_keeps_the_connection_open(self, pair):
        client, server = pair
        with server.dup() as duplicate:
            server.close()
            duplicate.sendall(b"still")
        assert receive_all(client) == b"still"

    def test_a_port_without_a_listener_refuses(self, stack):
        with socket.socket() as bound, socket.socket() as client:
            bound.bind(("127.0.0.1", 0))
            client.setblocking(False)
            assert client.connect_ex(bound.getsockname()) == errno.EINPROGRESS
            assert await_events(client, select.POLLOUT) & select.POLLERR
            errors = [client.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) for _ in range(2)]
            assert errors == [errno.ECONNREFUSED, 0]

    def test_a_listener_holds_its_port_and_resets_its_backlog(self, stack):
        with socket.create_server(("127.0.0.1", 0)) as listener:
            with fails_with(errno.EADDRINUSE):
                socket.create_server(listener.getsockname())
            client = socket.create_connection(listener.getsockname())
            await_events(listener, select.POLLIN)
        with client, fails_with(errno.ECONNRESET):
            client.recv(1)

    def test_a_shutdown_ends_the_wait_for_a_connection(self, stack):
        with socket.create_server(("127.0.0.1", 0)) as listener:
            address = listener.getsockname()
            threading.Timer(0.1, listener.shutdown, [socket.SHUT_RDWR]).start()
            with fails_with(errno.EINVAL):
                listener.accept()
            with fails_with(errno.ECONNREFUSED):
                socket.create_connection(address)

    def test_datagrams_keep_their_bounds(self, stack):
        with socket.socket(type=socket.SOCK_DGRAM) as sender, socket.socket(type=socket.SOCK_DGRAM) as receiver:
            receiver.bind(("127.0.0.1", 0))
            for data in (b"first", b"", b"third"):
                sender.sendto(data, receiver.getsockname())
            data, _, flags, source = receiver.recvmsg(3)
            assert (data, flags, source) == (b"fir", socket.MSG_TRUNC, ("127.0.0.1", sender.getsockname()[1]))
            assert [receiver.recv(9), receiver.recv(9)] == [b"", b"third"]
            with fails_with(errno.EMSGSIZE):
                sender.sendto(bytes(65508), receiver.getsockname())


@pytest.mark.simulated
def test_two_hosts_share_a_number_on_the_loopback_for_tcp_and_udp():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        address = listener.getsockname()
        with control.new_loopback_host():
            receiver = socket.socket(type=socket.SOCK_DGRAM)
            receiver.bind(address)
        with receiver, socket.socket(type=socket.SOCK_DGRAM) as sender, socket.create_connection(address):
            sender.sendto(b"x", address)
            assert receiver.recv(1) == b"x"


@pytest.mark.simulated
class TestLinks:
    """All durations here are simulated."""
    near, far = Host(1), Host(2)
    link = Link(near, far)

    def connect(self):
        with self.far:
            listener = socket.create_server((self.far.address, 0))
        with listener, self.near:
            return socket.create_connection(listener.getsockname()), listener.accept()[0]

    @staticmethod
    def seconds_to_pass(size, client, server):
        start, data = time.monotonic(), os.urandom(size)
        threading.Thread(target=client.sendall, args=[data]).start()
        assert server.recv(size, socket.MSG_WAITALL) == data
        return time.monotonic() - start

    def test_a_link_has_its_delay(self):
        self.link.delay_ns = 300 * MS
        start = time.monotonic()
        client, server = self.connect()
        assert time.monotonic() - start == pytest.approx(0.6, abs=0.01)
        assert self.seconds_to_pass(1, client, server) == pytest.approx(0.3, abs=0.01)

    def test_a_thin_link_has_its_rate_and_is_shared_fairly(self):
        self.link.bytes_per_s = 8000
        bulk, small = self.connect(), self.connect()
        assert self.seconds_to_pass(400_000, *bulk) == pytest.approx(52, abs=1)
        bulk[0].sendall(bytes(100_000))
        assert self.seconds_to_pass(100, *small) < 0.4

    def test_losses_delay_a_stream_but_do_not_change_it(self):
        ends = self.connect()
        self.link.delay_ns = 10 * MS
        clean = self.seconds_to_pass(1 << 20, *ends)
        self.link.loss_ppm = 50_000
        assert self.seconds_to_pass(1 << 20, *ends) > 5 * clean

    def test_retransmissions_back_off(self):
        ends = self.connect()
        self.link.cut()
        threading.Timer(7, self.link.restore).start()
        assert self.seconds_to_pass(1, *ends) == pytest.approx(0.2 * (2 ** 6 - 1), abs=0.1)

    def test_large_packets_can_vanish(self):
        client, server = self.connect()
        self.link.packet_size_max = 500
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 5000)
        assert self.seconds_to_pass(100, client, server) < 0.01
        start = time.monotonic()
        client.sendall(bytes(1000))
        with fails_with(errno.ETIMEDOUT):
            client.recv(1)
        assert time.monotonic() - start == pytest.approx(5, abs=0.01)

    def test_keepalive_notices_a_host_that_is_off(self):
        client, _ = self.connect()
        for option, value in {socket.TCP_KEEPIDLE: 10, socket.TCP_KEEPINTVL: 2, socket.TCP_KEEPCNT: 3}.items():
            client.setsockopt(socket.IPPROTO_TCP, option, value)
        client.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        self.far.is_off, start = True, time.monotonic()
        with fails_with(errno.ETIMEDOUT):
            client.recv(1)
        assert time.monotonic() - start == pytest.approx(16, abs=0.01)

    def test_a_host_that_has_rebooted_resets_its_old_connections(self):
        client, server = self.connect()
        self.far.is_off = True
        server.close()
        client.send(b"x")
        assert select.select([client], [], [], 3) == ([], [], [])
        self.far.power_on()
        with fails_with(errno.ECONNRESET):
            client.recv(1)
