"""Writers of one-row messages: a device that has only docs/internals/protocol.md, and a program with the library."""
import collections
import re
import signal
import socket
import struct
import tempfile

from .frames import AUTH, ERROR, HELLO_OK, ROW, ROW_OK, USE, frame, hello
from .programs import BIN, must, request_stop, spawn
from .waiting import TIMEOUT, expects_elections, wait_until

Response = collections.namedtuple("Response", "code retry_ms text")
STORED = Response(0, 0, b"")
UNAVAILABLE = 11


def is_catching_up(response):
    """Without a meta leader, a node does not know yet what the site has decided, such as a client's rights."""
    return expects_elections() and response.code == UNAVAILABLE and re.search(rb"\byet\b", response.text) is not None


class Device:
    def __init__(self, node, context=None, token=None, agent=b"device level 3"):
        self.socket = socket.create_connection(("127.0.0.1", node.native), timeout=TIMEOUT)
        if context:
            self.socket = context.wrap_socket(self.socket)
        self.file = self.socket.makefile("rb")
        self.socket.sendall(hello(agent))
        assert self.read()[0] == HELLO_OK
        if token:
            assert self.request(AUTH, token.encode()) == STORED

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.file.close()
        self.socket.close()

    def read(self):
        """Read a response: its type, the request numbers that it covers, and their result."""
        header = self.file.read(24)
        if len(header) < 24:
            raise ConnectionResetError
        size, kind, _, number = struct.unpack("<IHHQ", header[8:])
        payload = self.file.read(size)
        if kind == ERROR:
            return kind, [number], Response(*struct.unpack_from("<I8xI", payload), payload[24:])
        return kind, range(number, number + (struct.unpack("<I", payload)[0] if kind == ROW_OK else 1)), STORED

    def request(self, kind, payload):
        """Like a device, it retries while the meta group changes its leader, if the test expects that."""
        def final_response():
            self.socket.sendall(frame(kind, 0, payload))
            response = self.read()[2]
            return None if is_catching_up(response) else response

        return wait_until(final_response, "the node does not catch up")

    def use(self, database, precision="ns"):
        return self.request(USE, b"".join(bytes([len(word)]) + word.encode() for word in (database, precision)))

    def send(self, rows):
        self.socket.sendall(b"".join(frame(ROW, number, line.encode()) for number, line in rows.items()))

    def responses(self, rows):
        """Read one response for each of these numbers, and no other."""
        responses = {}
        while len(responses) < len(rows):
            _, numbers, response = self.read()
            for number in numbers:
                assert number in rows and number not in responses, number
                responses[number] = response
        return [responses[number] for number in rows]

    def write(self, *lines):
        """Write the lines and return their responses, retrying as request() does."""
        rows, responses = dict(enumerate(lines)), {}

        def are_final():
            self.send(rows)
            responses.update(zip(rows, self.responses(rows)))
            for number in [number for number in rows if not is_catching_up(responses[number])]:
                del rows[number]
            return not rows

        wait_until(are_final, "the node does not catch up")
        return list(responses.values())


def applied(cluster):
    """The rows that the shards have applied. Unlike a query, this counts a duplicate twice."""
    return sum(shard["rows"] for shard in cluster.wait_equal())


def aggregate(cluster, database, what, table="load_rows"):
    return int(must(cluster.run("query", "--db", database, "--table", table, "--agg", what, "--field", "f0",
                                "--format", "csv", "--consistency", "linearizable")).split()[-1])


class Library:
    """A running tests/support/message_writer.c."""

    def __init__(self, cluster, database, series=2000, rows=10**9, pause_us=10000):
        self.cluster, self.database, self.before = cluster, database, applied(cluster)
        self.output = tempfile.TemporaryFile()
        self.process = spawn(BIN / "message_writer", cluster.natives(), database, series, rows, pause_us,
                             stdout=self.output)

    def verify(self, others=0):
        """Check that each row has one result, and is stored once if it succeeded. Returns the codes by number."""
        assert self.process.wait(timeout=TIMEOUT) == 0
        with self.output:
            self.output.seek(0)
            *lines, count = self.output.read().splitlines()
        responses = sorted(tuple(map(int, line.split()[:2])) for line in lines)
        assert [number for number, _ in responses] == list(range(int(count)))
        stored = [number for number, code in responses if code == 0]
        assert aggregate(self.cluster, self.database, "count") == len(stored), "lost"
        assert aggregate(self.cluster, self.database, "sum") == sum(stored), "other rows"
        assert applied(self.cluster) - self.before - others == len(stored), "doubled"
        print(f"{len(responses)} messages, {len(stored)} acknowledged, each by its number: lost 0, doubled 0")
        return [code for _, code in responses]

    def finish(self, others=0):
        request_stop(self.process, signal.SIGINT)
        assert set(self.verify(others)) == {0}
