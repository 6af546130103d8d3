"""The ways in which an operation reaches a site, each with the times that the manual gives for it."""
import abc
import enum
import http.client
import json
import socket
import subprocess
import urllib.parse
from typing import Any, NamedTuple, Optional, Self

from harness import BIN, mqtt

from . import library
from .ledger import Operation, Rows
from .site import DATABASE, HTTP_PORT, MQTT_PORT, Node, Site

TABLE = "pump"
NANOSECONDS = "123456789"  # With whole seconds, a node may move an MQTT message aside, for fear of replacing a row.
SLACK_S = 1  # For the network, and for the timers' granularity.
CONNECT_S = 5


class Outcome(enum.Enum):
    ACKNOWLEDGED = enum.auto()
    FAILED = enum.auto()  # The site or the library has reported a failure that may pass, or nothing was sent.
    REJECTED = enum.auto()  # It has called the request itself wrong.
    BROKEN = enum.auto()  # The connection has ended without a response.
    TIMED_OUT = enum.auto()  # The client has stopped waiting, shortly after the documented time.


class Result(NamedTuple):
    outcome: Outcome
    text: str


def lines_of(operation: Operation) -> str:
    fields = f"v={operation.value}i"
    fields += f",new{operation.value}=1" if operation.has_new_field else ""
    fields += f',padding="{operation.padding}"' if operation.padding else ""
    return "".join(f"{TABLE},id={operation.series} {fields} {time}{NANOSECONDS}\n" for time in operation.times)


def tags_of(delete: Operation) -> dict[str, str]:
    return {"id": delete.series} if delete.names_series else {}


class Client(abc.ABC):
    """One thread uses it, on the host that its connections come from."""
    name: str

    def __init__(self, site: Site, timeout_s: int = 30) -> None:
        self.site, self.timeout_s = site, timeout_s

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def connect(self, node: Node) -> None:
        """Prepare for send(), whose time is limited. It raises OSError if it fails."""

    @abc.abstractmethod
    def limit_s(self, operation: Operation) -> float:
        """The time within which the operation must have its result."""

    @abc.abstractmethod
    def send(self, operation: Operation, node: Node) -> Result:
        """Send the operation once, and wait for its result."""

    def close(self) -> None:
        """End all connections."""


class HttpClient(Client):
    name = "http"
    WRITE_S, QUERY_S, DELETE_S = 10, 30, 60

    def __init__(self, site: Site, timeout_s: int = 30) -> None:
        super().__init__(site, timeout_s)
        self.connections: dict[Node, http.client.HTTPSConnection] = {}

    def connect(self, node: Node) -> None:
        if node not in self.connections:
            self.connections[node] = http.client.HTTPSConnection(node.host.address, HTTP_PORT, timeout=CONNECT_S,
                                                                 context=node.site.tls)
        if self.connections[node].sock is None:
            try:
                self.connections[node].connect()
            except OSError:
                self.connections[node].close()
                raise

    def close(self) -> None:
        for connection in self.connections.values():
            connection.close()

    def limit_s(self, operation: Operation) -> float:
        return self.DELETE_S if operation.value is None else self.WRITE_S

    def post(self, node: Node, path: str, body: str, patience_s: float) -> Result:
        connection = self.connections[node]
        try:
            connection.sock.settimeout(patience_s)
            connection.request("POST", path, body.encode(), node.site.headers)
            response = connection.getresponse()
            text = response.read().decode()
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            return Result(Outcome.TIMED_OUT if isinstance(error, TimeoutError) else Outcome.BROKEN, repr(error))
        if response.status in (200, 204):
            return Result(Outcome.ACKNOWLEDGED, text or "204")
        return Result(Outcome.FAILED if response.status == 503 else Outcome.REJECTED, f"{response.status} {text}")

    def write(self, node: Node, lines: str, patience_s: float) -> Result:
        return self.post(node, f"/write?db={DATABASE}", lines, patience_s)

    def statement(self, node: Node, text: str, patience_s: float, consistency: str = "linearizable") -> Result:
        query = urllib.parse.urlencode({"db": DATABASE, "epoch": "s", "consistency": consistency, "q": text})
        result = self.post(node, f"/query?{query}", "", patience_s)
        if result.outcome is Outcome.ACKNOWLEDGED and "error" in json.loads(result.text)["results"][0]:
            return Result(Outcome.FAILED, result.text)
        return result

    def send(self, operation: Operation, node: Node) -> Result:
        patience_s = self.limit_s(operation) + SLACK_S
        if operation.value is not None:
            return self.write(node, lines_of(operation), patience_s)
        conditions = [f"time >= {operation.times.start}s", f"time < {operation.times.stop}s"]
        conditions += [f"{tag} = '{value}'" for tag, value in tags_of(operation).items()]
        return self.statement(node, f"DELETE FROM {TABLE} WHERE {' AND '.join(conditions)}", patience_s)

    def query(self, node: Node, text: str, consistency: str = "linearizable") -> Result:
        try:
            self.connect(node)
        except OSError as error:
            return Result(Outcome.FAILED, repr(error))
        return self.statement(node, text, self.QUERY_S + SLACK_S, consistency)


def select(series: Optional[str] = None) -> str:
    """The statement whose result rows_of() takes, for one series or for all."""
    return f"SELECT v FROM {TABLE} " + (f"WHERE id = '{series}' " if series else "") + "GROUP BY id"


def series_of(result: Result) -> list[dict[str, Any]]:
    return list(json.loads(result.text)["results"][0].get("series", []))


def rows_of(result: Result) -> dict[str, Rows]:
    return {series["tags"]["id"]: dict(series["values"]) for series in series_of(result)}


class MqttClient(Client):
    """A device with MQTT 5 and QoS 1, which has one message in flight. It cannot delete."""
    name = "mqtt"
    VERSION = 5
    NOT_STORED = 0x89  # The reason of a DISCONNECT.

    def __init__(self, site: Site, timeout_s: int = 30) -> None:
        super().__init__(site, timeout_s)
        self.connections: dict[Node, mqtt.Connection] = {}

    def connect(self, node: Node) -> None:
        if node in self.connections:
            return
        plain = socket.create_connection((node.host.address, MQTT_PORT), CONNECT_S)
        connection = mqtt.Connection(self.site.tls.wrap_socket(plain, server_hostname=node.host.address))
        try:
            connection.send(mqtt.connect(self.VERSION, client_id="", password=self.site.token))
            response = connection.read()
            if response is None or response.kind != mqtt.CONNACK or response.body[1] != 0:
                raise ConnectionRefusedError(response)
        except OSError:
            connection.close()
            raise
        self.connections[node] = connection

    def close(self) -> None:
        for connection in self.connections.values():
            connection.close()

    def limit_s(self, operation: Operation) -> float:
        return 20

    def publish(self, connection: mqtt.Connection, operation: Operation) -> Result:
        try:
            connection.socket.settimeout(self.limit_s(operation) + SLACK_S)
            connection.send(mqtt.publish(self.VERSION, TABLE, lines_of(operation)))
            response = connection.read()
        except OSError as error:
            return Result(Outcome.TIMED_OUT if isinstance(error, TimeoutError) else Outcome.BROKEN, repr(error))
        if response and response.kind == mqtt.PUBACK:
            is_rejected = len(response.body) > 2 and response.body[2] >= 0x80
            return Result(Outcome.REJECTED, str(response)) if is_rejected else Result(Outcome.ACKNOWLEDGED, "PUBACK")
        is_reported = response and response.kind == mqtt.DISCONNECT and response.body[0] == self.NOT_STORED
        return Result(Outcome.FAILED if is_reported else Outcome.BROKEN, str(response))

    def send(self, operation: Operation, node: Node) -> Result:
        result = self.publish(self.connections[node], operation)
        if result.outcome is not Outcome.ACKNOWLEDGED:
            self.connections.pop(node).close()
        return result


class LibraryClient(Client):
    """A program that keeps its connection to the site. The library itself chooses among the nodes."""
    name = "library"
    PASSING_CODES = (2, 3, 7, 8, 9, 10, 11, 15, 16)  # As in docs/reference/error-codes.md.

    def __init__(self, site: Site, timeout_s: int = 30) -> None:
        super().__init__(site, timeout_s)
        self.connection: Optional[library.Connection] = None
        self.knows_all_fields = False

    def connect(self, node: Node) -> None:
        try:
            self.connection = self.connection or library.Connection(self.site.connection_string(node, self.timeout_s))
        except library.LibraryError as error:
            raise ConnectionError(str(error)) from error

    def close(self) -> None:
        if self.connection:
            self.connection.close()

    def limit_s(self, operation: Operation) -> float:
        """A field that the library has not met waits for its type first, and a delete for the name of its policy."""
        waits_twice = operation.value is None or operation.has_new_field or not self.knows_all_fields
        return self.timeout_s * (2 if waits_twice else 1)

    def send(self, operation: Operation, node: Node) -> Result:
        assert self.connection
        try:
            if operation.value is None:
                self.connection.delete(TABLE, tags_of(operation), operation.times)
            else:
                try:
                    self.connection.write_lines(lines_of(operation))
                finally:  # Rows before the one that has failed are in flight.
                    self.connection.flush()
        except library.LibraryError as error:
            return Result(Outcome.FAILED if error.code in self.PASSING_CODES else Outcome.REJECTED, str(error))
        self.knows_all_fields |= bool(operation.padding)
        return Result(Outcome.ACKNOWLEDGED, "ok")


class CliClient(Client):
    name = "cli"

    def limit_s(self, operation: Operation) -> float:
        """The timeout applies to each response, and a command needs several, such as the count of rows to delete."""
        return CONNECT_S + self.timeout_s * (6 if operation.value is None else 3)

    def send(self, operation: Operation, node: Node) -> Result:
        if operation.value is None:
            lines = ""
            arguments = ["delete", "--table", TABLE, "--yes",
                         *(f"--where={tag}={value}" for tag, value in tags_of(operation).items()),
                         "--from", f"{operation.times.start}s", "--to", f"{operation.times.stop}s"]
        else:
            lines, arguments = lines_of(operation), ["write"]
        done = subprocess.run([BIN / "millrace", *arguments], input=lines, text=True, capture_output=True, check=False,
                              env={"MILLRACE_NODE": self.site.connection_string(node, self.timeout_s)})
        outcomes = {0: Outcome.ACKNOWLEDGED, 1: Outcome.FAILED, 3: Outcome.FAILED}
        return Result(outcomes.get(done.returncode, Outcome.REJECTED), f"exit {done.returncode} {done.stderr.strip()}")


CLIENTS: dict[str, type[Client]] = {"http": HttpClient, "mqtt": MqttClient, "library": LibraryClient, "cli": CliClient}
