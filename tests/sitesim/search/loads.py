"""Loads that come and go like faults. If nothing else disturbs the site, they check the progress that it makes."""
import math
import random
import time

from . import library, operations
from .clients import HttpClient, lines_of
from .ledger import Operation
from .plan import CALM_S
from .running import nanoseconds, now, sleep_until, threads
from .timeline import Episode
from .world import World
from .writer import padding


class SteadyWriter:
    """A program that gives the library rows at an even rate, at some distance from the site.

    It writes each time twice, without waiting in between, so the ledger also checks the order of its batches.
    """
    WAIT_MAX_S = 1  # Besides some round trips.
    ROUND_TRIPS_MAX = 4

    def __init__(self, world: World, episode: Episode) -> None:
        self.world, self.episode, self.fault = world, episode, episode.fault
        self.series = f"steady{self.fault.choice}"
        self.sent: list[Operation] = []
        self.acknowledged = 0

    def run(self) -> None:
        host = next(self.world.spare_hosts)
        for node in self.world.site.nodes:
            self.world.link(host, node.host).delay_ns = nanoseconds(self.fault.amount)
        address = self.world.site.connection_string(self.episode.victims[0], 30) + "&connect-timeout=15s"
        with host:
            try:
                connection = library.Connection(address)
            except library.LibraryError as error:
                self.complain(f"it cannot connect: {error}")
                return
            try:
                self.write(connection)
            except library.LibraryError as error:
                self.complain(f"it fails: {error}")
            finally:
                connection.close()

    def write(self, connection: library.Connection) -> None:
        self.send(connection)
        connection.flush()  # The first row waits for connections, and for the types of its fields.
        began, longest_s = now(), 0.0
        for count in range(round(self.fault.seconds * self.fault.rate)):
            sleep_until(began + count / self.fault.rate)
            self.send(connection)
            self.collect(connection)
            longest_s = max(longest_s, now() - self.sent[min(self.acknowledged, len(self.sent) - 1)].began)
        if longest_s > self.WAIT_MAX_S + self.ROUND_TRIPS_MAX * 2 * self.fault.amount:
            self.complain(f"a row has waited for {longest_s:.1f} s")
        connection.flush()
        self.collect(connection)

    def send(self, connection: library.Connection) -> None:
        row_time = self.world.first_time + len(self.sent) // 2
        operation = operations.begin(self.world, self.series, range(row_time, row_time + 1))
        operation.client = "steady library"
        self.sent.append(operation)
        connection.write_lines(lines_of(operation))

    def collect(self, connection: library.Connection) -> None:
        """The rows of one series are applied in order. Until one fails, the count thus says which are acknowledged."""
        counts = connection.counts()
        while counts.rows_failed == 0 and self.acknowledged < counts.rows_acknowledged:
            operation = self.sent[self.acknowledged]
            operation.ended, operation.result, operation.is_acknowledged = now(), "ok", True
            operation.effective_until = math.nextafter(operation.began, math.inf)
            self.acknowledged += 1

    def complain(self, text: str) -> None:
        if self.world.timeline.is_alone(self.episode, self.episode.began - CALM_S):
            self.world.findings.add("steady writer", f"{self.fault}: {text}")


class Burst:
    """Agents that each have one large post for the same node, and retry it until it is acknowledged.

    The node's links to its peers may be thin. However long its queue is, it must make good use of them.
    """
    POST_BYTES = 24_000
    SETTLE_S = 15  # The first posts meet an empty queue.
    GOODPUT_SHARE_MIN = 0.3  # The lead may still be moving. test_progress.py measures the lasting rate.

    def __init__(self, world: World, episode: Episode) -> None:
        self.world, self.episode, self.fault = world, episode, episode.fault
        self.node = episode.victims[0]
        self.end = episode.began + self.fault.seconds
        self.acknowledged: list[float] = []

    def run(self) -> None:
        links = [self.world.link(self.node.host, peer.host) for peer in self.world.site.nodes if peer is not self.node]
        with self.world.setting(links, "bytes_per_s", int(self.fault.amount)), threads() as start:
            for number in range(self.fault.rate):
                start(self.post, number)
        if self.world.timeline.is_alone(self.episode, self.episode.began - CALM_S):
            self.check_goodput()

    def post(self, number: int) -> None:
        rng = random.Random(self.fault.choice + number)
        times = range(self.world.first_time, self.world.first_time + 1)
        with self.world.writers_host, HttpClient(self.world.site) as client:
            while now() < self.end:
                operation = operations.begin(self.world, f"burst{self.fault.choice}-{number}", times,
                                             padding=padding(rng, self.POST_BYTES))
                operations.perform(self.world, client, self.node, operation)
                if operation.is_acknowledged:
                    self.acknowledged.append(operation.ended)
                    break
                time.sleep(1 + rng.random())

    def check_goodput(self) -> None:
        waiting = self.fault.rate - len(self.acknowledged)
        post_s = self.POST_BYTES / self.fault.amount if self.fault.amount else 0
        settled = self.episode.began + self.SETTLE_S
        useful_s = post_s * sum(moment > settled for moment in self.acknowledged)
        if waiting and useful_s < self.GOODPUT_SHARE_MIN * (self.end - settled):
            self.world.findings.add(
                "low goodput", f"{self.fault}: {waiting} posts still wait, and in the last {self.end - settled:.0f} s "
                f"the link was of use for {useful_s:.1f} s")
