"""Machines on loopback that a test can switch off, and on again at the same address."""
import contextlib
import socket
import struct
import threading

from .ports import release_ports, reserve_ports


class Switched:
    """A context manager. It responds to each read with `respond(request)`, which a test may replace."""

    def __init__(self, respond):
        self.respond, self.sockets, self.port = respond, [], reserve_ports(1)
        self.address = f"127.0.0.1:{self.port}"

    def __enter__(self):
        self.on()
        return self

    def __exit__(self, *_):
        self.off()
        release_ports(self.port)

    def on(self):
        self.sockets = [socket.create_server(("127.0.0.1", self.port))]
        self.acceptor = threading.Thread(target=self.accept, args=(self.sockets[0],), daemon=True)
        self.acceptor.start()

    def off(self):
        for each in self.sockets:
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
            self.acceptor.join()  # The listener comes first, so the list is complete from here on.

    def accept(self, listener):
        with listener, contextlib.suppress(OSError):
            while True:
                self.sockets.append(listener.accept()[0])
                threading.Thread(target=self.serve, args=(self.sockets[-1],), daemon=True).start()

    def serve(self, connection):
        with connection, contextlib.suppress(OSError):
            while request := connection.recv(65536):
                connection.sendall(self.respond(request))


def exporter(status=200, body=b"strokes 7\n"):
    return lambda _: b"HTTP/1.1 %d X\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body)


def meter(exception=0):
    """A Modbus device that responds to any request with one register, or with the exception."""
    def respond(request):
        body = request[6:7] + (bytes([request[7] | 128, exception]) if exception else request[7:8] + b"\2\0\7")
        return request[:4] + struct.pack(">H", len(body)) + body

    return respond
