"""A stand-in for an uplink, which claims a source at a center and reports what a test chooses."""
import json
import random
import socket
import struct

from . import frames
from .mqtt import as_bytes, varint
from .waiting import COMMAND_PAUSE, TIMEOUT, wait_until

REGISTRY, FLEET, SITE_REPORT, PROGRESS, CONTACTS = 128, 202, 204, 205, 206


def string(text):
    return varint(len(as_bytes(text))) + as_bytes(text)


def report(version="0.15.0", problems=(), lag_s=0):
    """Each problem is (kind, flags, subject, cause, remedy); the flags are 1 for critical and 2 for acknowledged."""
    return varint(lag_s) + varint(0) + string(version) + bytes([0, len(problems)]) + b"".join(
        string(kind) + bytes([flags, 0, 1]) + b"".join(map(string, texts)) for kind, flags, *texts in problems)


class ReportingSite:
    def __init__(self, node, token=None, agent=b"libmillrace 0.15.0 level 13"):
        self.socket = socket.create_connection(("127.0.0.1", node.native), timeout=TIMEOUT)
        assert self.call(frames.hello(agent))[0] == frames.HELLO_OK
        assert not token or self.call(frames.frame(frames.AUTH, 1, token.encode()))[0] == frames.AUTH + 1

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def call(self, request):
        """The type and the payload of the response. Topologies that the node pushes are skipped."""
        self.socket.sendall(request)
        while (response := frames.read_frame(self.socket))[0] == 7:
            pass
        return response[0], response[2]

    def claim(self, name, host="edge"):
        """Claim the tag site=NAME in the database "fleet"."""
        number = random.getrandbits(60) + 1
        texts = "fleet", b"site=" + as_bytes(name), "hq", "plant", host, "", "", "", ""
        source = b"".join(map(string, texts)) + b"".join(map(varint, [number, 0, 1, number] + [0] * 7)) + b"\0\0"
        return self.call(frames.frame(REGISTRY, 2, b"\3" + source + b"\0"))

    def send(self, payload, frame=SITE_REPORT):
        """Send a report. Returns the error, if it is refused."""
        kind, error = self.call(frames.frame(frame, 3, payload) + frames.frame(frames.PING, 4))
        return self.call(b"") and error if kind == frames.ERROR else None

    def send_watermark(self, time_ms):
        assert self.send(varint(time_ms), PROGRESS) is None

    def list_fleet(self):
        return self.call(frames.frame(FLEET, 5, struct.pack("<Q", 0)))


def fleet(end):
    """The sites of `millrace fleet --json` by their names; {} while the center does not respond."""
    return {site["site"]: site for site in json.loads(end.run("fleet", "--json").stdout or '{"sites": []}')["sites"]}


def wait_site(end, name, condition):
    return wait_until(lambda: (site := fleet(end).get(name)) and condition(site) and site, lambda: fleet(end),
                      pause_max=COMMAND_PAUSE)
