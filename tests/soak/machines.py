"""Machines that publish a reading each second with MQTT over TLS, and the ledger of those messages.

A line of machines shares one connection and one thread. Like a device with a buffer, it keeps measuring while it has no
connection, and resends what was not acknowledged to the next node. The ledger only grows, so any thread may read it.
"""
import dataclasses
import json
import random
import socket
import time
from typing import Any, Iterable, Iterator

from harness import SEED, mqtt, wait_until

from .comparing import differences
from .site import DATABASE, NODES, PATIENCE, Row, Site
from .timeline import Routine, Timeline

LINES, MACHINES_PER_LINE = 10, 5
NAMES = [f"m{number:02}" for number in range(LINES * MACHINES_PER_LINE)]
TABLE, PORT = "machines", 8883
SILENCE_SECONDS = 20  # A line then tries the next node.
CHECK_SECONDS = 5  # The manual lets a row be stored twice if its shard cannot check the timestamp within this time.
MS = 10**6


@dataclasses.dataclass(slots=True)
class Message:
    machine: str
    time: int
    seq: int
    temp: float
    bar: float
    sends: int = 0
    first_sent: float = 0
    acknowledged: float = 0

    def reading(self) -> tuple[Any, ...]:
        return self.machine, self.time, self.seq, self.temp, self.bar

    def was_slow(self) -> bool:
        return self.acknowledged - self.first_sent >= CHECK_SECONDS


class Line:
    def __init__(self, machines: "Machines", number: int) -> None:
        self.machines, self.number, self.attempts = machines, number, number
        self.names = NAMES[number * MACHINES_PER_LINE:][:MACHINES_PER_LINE]
        self.random = random.Random(f"{SEED} {number}")
        self.first_ms = int(time.time() * 1000) + number * 1000 // LINES
        self.messages: list[Message] = []
        self.done = 0  # So many of the messages are acknowledged.
        self.connection: Any = None

    def work(self) -> None:
        self.measure()
        try:
            self.publish()
        except (OSError, AssertionError) as error:
            if self.connection:
                self.connection.close()
            self.connection = None
            time.sleep(0.5)
            if isinstance(error, AssertionError):
                raise
        time.sleep(max(0, min(1, self.due_ms() / 1000 - time.time())))

    def due_ms(self) -> int:
        return self.first_ms + 1000 * (len(self.messages) // MACHINES_PER_LINE)

    def measure(self) -> None:
        while self.machines.is_measuring and (due := self.due_ms()) <= time.time() * 1000:
            for name in self.names:
                values = {"temp": round(self.random.gauss(60, 5), 2), "bar": self.random.uniform(3, 5)}
                values |= self.machines.overrides.get(name, {})
                self.messages.append(Message(name, due * MS, (due - self.first_ms) // 1000, values["temp"],
                                             values["bar"]))

    def connect(self) -> None:
        site = self.machines.site
        self.attempts += 1
        address = site.addresses[NODES[self.attempts % len(NODES)]]
        self.connection = mqtt.Connection(site.trust(NODES[0]).wrap_socket(
            socket.create_connection((address, PORT), SILENCE_SECONDS), server_hostname=address))
        self.connection.send(mqtt.connect(client_id=f"line-{self.number}", password=self.machines.token))
        if self.expect(mqtt.CONNACK)[1] != 0:
            raise ConnectionRefusedError

    def expect(self, kind: int) -> bytes:
        packet = self.connection.read()
        if packet is None or packet.kind == mqtt.DISCONNECT:
            raise ConnectionResetError
        assert packet.kind == kind, packet
        return bytes(packet.body)

    def publish(self) -> None:
        while batch := self.messages[self.done:self.done + 100]:
            if not self.connection:
                self.connect()
            packets = []
            for number, message in enumerate(batch, 1):
                payload = {"ts": message.time // MS, "seq": message.seq, "temp": message.temp, "bar": message.bar}
                packets.append(mqtt.publish(5, f"plant/{message.machine}", json.dumps(payload), number=number,
                                            duplicate=message.sends > 0))
                message.sends += 1
                message.first_sent = message.first_sent or time.time()
            self.connection.send(*packets)
            for number, message in enumerate(batch, 1):
                body = self.expect(mqtt.PUBACK)
                message.acknowledged = time.time()
                self.done += 1
                assert int.from_bytes(body[:2], "big") == number and not any(body[2:3]), f"{message} got {body!r}"


class Machines:
    def __init__(self, site: Site, timeline: Timeline) -> None:
        self.site, self.is_measuring = site, True
        self.overrides: dict[str, dict[str, float]] = {}  # What a machine reports instead of its usual values.
        settings = {"port": PORT, "database": DATABASE, "rules": [{"topic": "plant/{machine}", "table": TABLE}]}
        site.admin("config set --file /dev/stdin", json.dumps({"mqtt": settings}))
        self.token = site.admin("token add machines --role writer").strip()
        self.lines = [Line(self, number) for number in range(LINES)]
        self.routines = [Routine(timeline, line.work, 0) for line in self.lines]

    def stop(self) -> None:
        """Returns when every message is acknowledged."""
        self.is_measuring = False
        try:
            wait_until(lambda: all(line.done == len(line.messages) for line in self.lines),
                       "some messages are not acknowledged", PATIENCE)
        finally:
            for routine in self.routines:
                routine.stop()

    def messages(self) -> Iterator[Message]:
        return (message for line in self.lines for message in line.messages)

    def acknowledged_of(self, name: str) -> list[Message]:
        """They are the machine's first messages, without a gap."""
        number, place = divmod(NAMES.index(name), MACHINES_PER_LINE)
        line = self.lines[number]
        return line.messages[place:line.done:MACHINES_PER_LINE]


def reading_of(row: Row) -> tuple[Any, ...]:
    assert row.fields.keys() == {"seq", "temp", "bar"}, row
    return row.tags["machine"], row.time, row.fields["seq"], row.fields["temp"], row.fields["bar"]


def faults(messages: Iterable[Message], readings: Iterable[tuple[Any, ...]]) -> list[str]:
    """Each message must be one row, with its timestamp and its values.

    The manual has one exception. If a shard cannot check a timestamp in time, the row is stored some microseconds
    later, so a message that was resent can have two rows. That is accepted only where the device has seen the delay.
    """
    sent = {message.reading(): message for message in messages}
    stored, copies = [], dict.fromkeys((key for key, message in sent.items() if message.was_slow()), 0)
    for machine, moment, *values in readings:
        key = (machine, moment // MS * MS, *values)
        if key not in copies:
            stored.append((machine, moment, *values))
            continue
        copies[key] += 1
        if copies[key] == 1 or copies[key] > sent[key].sends:
            stored.append(key)
    return differences(sent, stored)
