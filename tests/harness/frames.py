"""Frames of the native protocol, as docs/internals/protocol.md describes them."""
import socket
import struct
from typing import Optional

HELLO, HELLO_OK, ERROR, PING, PONG, WRITE, STATUS, STATUS_OK, AUTH = 1, 2, 3, 4, 5, 10, 15, 16, 30
FORGET, USE, ROW, ROW_OK, ROWS, LEASE, LEASE_OK = 56, 58, 60, 61, 62, 98, 99


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def frame(kind: int, request: int = 0, payload: bytes = b"", size: Optional[int] = None) -> bytes:
    """With `size`, the header announces that many bytes instead of the length of the payload."""
    rest = struct.pack("<IHHQ", len(payload) if size is None else size, kind, 0, request) + payload
    return b"MRF1" + struct.pack("<I", crc32c(rest)) + rest


def hello(agent: bytes = b"test level 13") -> bytes:
    """A client's first frame. Every native or peer port responds to it, if only with an error."""
    return frame(HELLO, 0, struct.pack("<IBQQIB", 1, 1, 0, 0, 0, len(agent)) + agent)


def read_frame(connection: socket.socket) -> tuple[int, int, bytes]:
    """The type, request number and payload of the next frame."""
    def read(size: int) -> bytes:
        data = b""
        while len(data) < size:
            if not (more := connection.recv(size - len(data))):
                raise ConnectionResetError("the connection was closed")
            data += more
        return data

    size, kind, _, request = struct.unpack("<IHHQ", read(24)[8:])
    return kind, request, read(size)


def exchange(connection: socket.socket, request: bytes) -> tuple[int, bytes]:
    """Send a frame, and return the type and payload of the response."""
    connection.sendall(request)
    kind, _, payload = read_frame(connection)
    return kind, payload
