"""A program that owns one series. It writes, overwrites and deletes rows, and reads them back."""
import base64
import contextlib
import math
import random
import threading

from . import operations
from .clients import CLIENTS, HttpClient
from .ledger import Operation
from .plan import Habits
from .running import sleep_until
from .site import Node
from .world import World

TIMES = 400  # Few enough that rows are often overwritten.
READ_SHARE = 0.08


def padding(rng: random.Random, size: int) -> str:
    """Text that hardly compresses."""
    return base64.b64encode(rng.randbytes(size * 3 // 4)).decode()


class Writer:
    def __init__(self, world: World, series: str, habits: Habits, seed: int) -> None:
        self.world, self.series, self.habits = world, series, habits
        self.rng = random.Random(f"{seed} {series}")
        self.client = CLIENTS[habits.client](world.site, habits.timeout_s)
        self.reader = self.client if isinstance(self.client, HttpClient) else HttpClient(world.site)
        self.first_time = next(world.own_first_times)
        self.written: list[range] = []

    def run(self, stop: threading.Event) -> None:
        with self.world.writers_host, self.client, self.reader:
            while not stop.wait(self.rng.expovariate(1 / self.habits.pause_s)):
                self.step()

    def prepare(self, node: Node) -> None:
        """Connect, and store rows that a delete can remove."""
        if not self.written:
            self.perform(node, operations.begin(self.world, self.series, self.new_times()))
        with contextlib.suppress(OSError):
            self.client.connect(node)

    def step(self) -> None:
        node = self.rng.choice(self.world.site.data_nodes)
        if self.rng.random() < READ_SHARE:
            operations.read(self.world, self.reader, node, self.series)
        else:
            self.change(node)

    def change(self, node: Node) -> None:
        is_delete = self.written and self.rng.random() < self.habits.delete_share
        self.perform(node, self.begin_delete() if is_delete else self.begin_write())

    def perform(self, node: Node, operation: Operation) -> None:
        operations.perform(self.world, self.client, node, operation)
        if operation.is_acknowledged and operation.value is not None:
            self.written.append(operation.times)
        elif operation.effective_until > -math.inf:
            self.correct(operation, node)

    def new_times(self) -> range:
        if self.habits.client == "mqtt":  # A device sends new readings.
            first = max(self.world.ledger.series[self.series], default=self.first_time) + 1
        else:
            first = self.first_time + self.rng.randrange(TIMES)
        return range(first, first + self.rng.choice([1, 1, 1, 5, 30]))

    def begin_write(self) -> Operation:
        return operations.begin(self.world, self.series, self.new_times(),
                                has_new_field=self.rng.random() < self.habits.new_field_share,
                                padding=padding(self.rng, self.rng.choice([0, 0, 0, 1500])))

    def begin_delete(self) -> Operation:
        operation = operations.begin(self.world, self.series, self.rng.choice(self.written), is_delete=True)
        operation.names_series = self.rng.random() < 0.3
        return operation

    def correct(self, earlier: Operation, node: Node) -> None:
        """Write the first row of a failed write or of a delete again, through another node, as soon as the manual
        allows. If the earlier operation takes effect too late, it replaces this value."""
        if earlier.effective_until < math.inf:
            sleep_until(earlier.effective_until)
        others = [each for each in self.world.site.data_nodes if each is not node]
        for other in self.rng.sample(others, len(others)):
            correction = operations.begin(self.world, self.series, earlier.times[:1])
            operations.perform(self.world, self.reader, other, correction)
            if correction.is_acknowledged:
                break
