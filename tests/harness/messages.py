"""Writers of one-row messages: a device that has only docs/internals/protocol.md, and a program with the library."""
import collections
import signal
import socket
import struct
import tempfile

from .frames import AUTH, ERROR, HELLO_OK, ROW, ROW_OK, USE, frame, hello
from .programs import BIN, must, request_stop, spawn
from .waiting import TIMEOUT, wait_until

Answer = collections.namedtuple("Answer", "code retry_ms text")
CATCHING_UP = b"does not know the default retention policy yet"
STORED = Answer(0, 0, b"")


class Device:
    def __init__(self, node, context=None, token=None):
        self.socket = socket.create_connection(("127.0.0.1", node.native), timeout=TIMEOUT)
        if context:
            self.socket = context.wrap_socket(self.socket)
        self.file = self.socket.makefile("rb")
        self.socket.sendall(hello(b"device level 3"))
        assert self.read()[0] == HELLO_OK
        if token:
            assert self.ask(AUTH, token.encode()) == STORED

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.file.close()
        self.socket.close()

    def read(self):
        """Type, the numbers that it answers, and how."""
        header = self.file.read(24)
        if len(header) < 24:
            raise ConnectionResetError
        size, kind, _, number = struct.unpack("<IHHQ", header[8:])
        payload = self.file.read(size)
        if kind == ERROR:
            return kind, [number], Answer(*struct.unpack_from("<I8xI", payload), payload[24:])
        return kind, range(number, number + (struct.unpack("<I", payload)[0] if kind == ROW_OK else 1)), STORED

    def ask(self, kind, payload):
        """Like a device, it retries while the meta group changes its leader, which can happen at any time."""
        def final_answer():
            self.socket.sendall(frame(kind, 0, payload))
            answer = self.read()[2]
            return None if CATCHING_UP in answer.text else answer

        return wait_until(final_answer, "the node does not catch up")

    def use(self, database, precision="ns"):
        return self.ask(USE, b"".join(bytes([len(word)]) + word.encode() for word in (database, precision)))

    def send(self, rows):
        self.socket.sendall(b"".join(frame(ROW, number, line.encode()) for number, line in rows.items()))

    def answers(self, rows):
        """One for each of these numbers, and no other."""
        answers = {}
        while len(answers) < len(rows):
            _, numbers, answer = self.read()
            for number in numbers:
                assert number in rows and number not in answers, number
                answers[number] = answer
        return [answers[number] for number in rows]

    def write(self, *lines):
        """It retries as ask() does."""
        rows, answers = dict(enumerate(lines)), {}

        def are_final():
            self.send(rows)
            answers.update(zip(rows, self.answers(rows)))
            for number in [number for number in rows if CATCHING_UP not in answers[number].text]:
                del rows[number]
            return not rows

        wait_until(are_final, "the node does not catch up")
        return list(answers.values())


def applied(cluster):
    """Rows that the shards took. Unlike a query, this counts one that came twice as two."""
    return sum(shard["rows"] for shard in cluster.wait_equal())


def aggregate(cluster, database, what, table="load_rows"):
    return int(must(cluster.run("query", "--db", database, "--table", table, "--agg", what, "--field", "f0",
                                "--format", "csv", "--consistency", "linearizable")).split()[-1])


class Library:
    """tests/support/message_writer.c at work."""

    def __init__(self, cluster, database, series=2000, rows=10**9, pause_us=10000):
        self.cluster, self.database, self.before = cluster, database, applied(cluster)
        self.output = tempfile.TemporaryFile()
        self.process = spawn(BIN / "message_writer", cluster.natives(), database, series, rows, pause_us,
                             stdout=self.output)

    def verify(self, others=0):
        """Each row has one answer, and is stored once if that says so. Returns the codes by number."""
        assert self.process.wait(timeout=TIMEOUT) == 0
        with self.output:
            self.output.seek(0)
            *lines, count = self.output.read().splitlines()
        answers = sorted(tuple(map(int, line.split()[:2])) for line in lines)
        assert [number for number, _ in answers] == list(range(int(count)))
        stored = [number for number, code in answers if code == 0]
        assert aggregate(self.cluster, self.database, "count") == len(stored), "lost"
        assert aggregate(self.cluster, self.database, "sum") == sum(stored), "other rows"
        assert applied(self.cluster) - self.before - others == len(stored), "doubled"
        print(f"{len(answers)} messages, {len(stored)} acknowledged, each by its number: lost 0, doubled 0")
        return [code for _, code in answers]

    def finish(self, others=0):
        request_stop(self.process, signal.SIGINT)
        assert set(self.verify(others)) == {0}
