"""Writers make progress behind long and thin links, and under overload. Each test prints its figure."""
import contextlib
import itertools
import json
import random
import signal
import subprocess
import sys
import threading
import time

import pytest

from harness import BIN, mqtt
from harness.python_package import built_package
from sitesim.search import library, operations
from sitesim.search.clients import CLIENTS, NANOSECONDS, HttpClient, MqttClient, Outcome, series_of
from sitesim.search.faults import Injector
from sitesim.search.gateway import Gateway
from sitesim.search.plan import Fault, Habits, Layout
from sitesim.search.running import nanoseconds, now, sleep_until, start_thread, threads
from sitesim.search.world import GATEWAY_HOST, World
from sitesim.search.writer import Writer, padding

pytestmark = pytest.mark.simulated


def in_sweep(*values):
    return pytest.param(*values, marks=pytest.mark.sweep)


def new_world(**layout):
    world = World(Layout(**layout))
    operations.declare_fields(world)
    return world


@pytest.mark.parametrize("round_trip_s", [in_sweep(0.001), in_sweep(0.03), 0.1, in_sweep(0.3), in_sweep(1)])
def test_the_wait_of_a_steady_writer_is_a_few_round_trips(round_trip_s):
    world, rate, seconds = new_world(shards=4), 2000, 6 + 10 * round_trip_s
    for node in world.site.nodes:
        world.link(world.writers_host, node.host).delay_ns = nanoseconds(round_trip_s / 2)
    with world.writers_host:
        connection = library.Connection(world.site.connection_string(world.site.nodes[0], 30))
        connection.write_lines("".join(f"pump,id={at} v=0i 1\n" for at in range(50)))
        connection.flush()
        began, longest = now(), 0
        for count in range(0, round(rate * seconds), 4):
            sleep_until(began + count / rate)
            for at in range(count, count + 4):
                connection.write_lines(f"pump,id={at % 50} v=1i {at + 2}\n")
            counts = connection.counts()
            longest = max(longest, counts.rows_written - counts.rows_acknowledged)
        connection.flush()
        assert connection.counts().rows_failed == 0
        connection.close()
    print(f"figure: the backlog was at most the rows of {longest / rate:.3f} s")
    assert longest / rate <= 4 * round_trip_s + 0.05


class Overload:
    """Clients that each send one large request after another, through links or disks that cannot take them all."""
    BYTES_PER_S, REQUEST_BYTES = 250_000, 64_000
    FITTING = 10 * BYTES_PER_S // REQUEST_BYTES  # So many requests get through within their time.
    SETTLE_S, MEASURE_S = 20, 60
    LIBRARY_DEPTH = 10  # A program that uses the library has so many rows in flight.

    def __init__(self, port, bottleneck):
        self.world, self.port = new_world(shards=2, seal_bytes="64MiB"), port
        site = self.world.site
        self.node = next(node for node in site.nodes if node is not site.leader())
        for one, other in itertools.combinations(site.nodes, 2):
            if bottleneck == "disks":
                one.host.disk_bytes_per_s = other.host.disk_bytes_per_s = self.BYTES_PER_S
            elif bottleneck == "links" or self.node in (one, other):
                self.world.link(one.host, other.host).bytes_per_s = self.BYTES_PER_S

    def send(self, number, end, acknowledged):
        rng, times = random.Random(number), range(self.world.first_time, self.world.first_time + 1)
        with self.world.writers_host, CLIENTS[self.port](self.world.site) as client:
            while now() < end:
                operation = operations.begin(self.world, f"s{number}", times, padding=padding(rng, self.REQUEST_BYTES))
                try:
                    client.connect(self.node)
                except OSError:
                    time.sleep(1)
                    continue
                if client.send(operation, self.node).outcome is Outcome.ACKNOWLEDGED:
                    acknowledged.append(now())
                else:
                    time.sleep(2 + rng.random())

    def stream(self, number, end, connection):
        rng, times = random.Random(number), itertools.count(self.world.first_time)
        while now() < end:
            with contextlib.suppress(library.LibraryError):
                for time_s in itertools.islice(times, self.LIBRARY_DEPTH):
                    text = padding(rng, self.REQUEST_BYTES)
                    connection.write_lines(f'pump,id=s{number} padding="{text}" {time_s}{NANOSECONDS}\n')
                connection.flush()

    def goodput(self, requests):
        """The acknowledged bytes with so many requests in flight, as a share of what one link or disk takes."""
        end, acknowledged, connections = now() + self.SETTLE_S + self.MEASURE_S, [], []

        def count_after(seconds):
            time.sleep(seconds)
            return len(acknowledged) + sum(each.counts().rows_acknowledged for each in connections)

        with self.world.writers_host:
            if self.port == "library":
                address = self.world.site.connection_string(self.node, 30)
                connections += [library.Connection(address) for _ in range(-(-requests // self.LIBRARY_DEPTH))]
        with threads() as start:
            for number, connection in enumerate(connections):
                start(self.stream, number, end, connection)
            for number in range(0 if connections else requests):
                start(self.send, number, end, acknowledged)
            before = count_after(self.SETTLE_S)
            count = count_after(self.MEASURE_S) - before
        for connection in connections:
            with contextlib.suppress(library.LibraryError):
                connection.close()
        for node in self.world.site.nodes:
            assert node.process.poll() is None, "\n".join(node.log_lines()[-30:])
        return count * self.REQUEST_BYTES / (self.MEASURE_S * self.BYTES_PER_S)


@pytest.mark.sweep
@pytest.mark.parametrize("factor", [3, 10])
@pytest.mark.parametrize("port, bottleneck", [
    *itertools.product(("http", "mqtt"), ("follower", "links", "disks")), ("library", "links"), ("library", "disks")])
def test_overload_does_not_lower_the_rate(port, bottleneck, factor):
    share = Overload(port, bottleneck).goodput(factor * Overload.FITTING)
    print(f"figure: acknowledged rows have used {share:.0%} of the rate")
    assert share >= 0.8


def publish_until(end, world, node, number, in_flight, acknowledged):
    """Like a stock MQTT client, it keeps messages of 1 kB in flight, and connects again after a failure."""
    rng, times = random.Random(number), itertools.count(1)

    def publish(connection):
        time_s = next(times)
        line = f'pump,id=d{number} padding="{padding(rng, 1000)}" {world.first_time + time_s}{NANOSECONDS}'
        connection.send(mqtt.publish(MqttClient.VERSION, "pump", line, number=time_s))

    while now() < end:
        with world.writers_host, MqttClient(world.site) as client, contextlib.suppress(OSError):
            client.connect(node)
            connection = client.connections[node]
            connection.socket.settimeout(30)
            for _ in range(in_flight):
                publish(connection)
            while now() < end and (response := connection.read()) and response.kind == mqtt.PUBACK:
                if response.body[2:3] in (b"", b"\0"):
                    acknowledged.append(now())
                publish(connection)
        time.sleep(1)


@pytest.mark.parametrize("clients", [10, in_sweep(100)])
def test_devices_with_many_messages_in_flight_do_not_lower_the_rate(clients):
    """Both followers have 256 kbit/s. The rate of devices with few messages in flight shows what fits."""
    world = new_world(shards=4, seal_bytes="64MiB")
    leader = world.site.leader()
    for node in world.site.nodes:
        if node is not leader:
            world.link(leader.host, node.host).bytes_per_s = 32_000

    def rate(count, in_flight, settle_s, measure_s):
        settled, acknowledged = now() + settle_s, []
        with threads() as start:
            for number in range(count):
                start(publish_until, settled + measure_s, world, leader, number, in_flight, acknowledged)
        return sum(settled <= moment < settled + measure_s for moment in acknowledged) / measure_s

    fitting, overloaded = rate(10, 3, 5, 10), rate(clients, 20, 15, 30)
    print(f"figure: {overloaded:.1f} messages a second were acknowledged, and {fitting:.1f} fit")
    assert fitting >= 18 and overloaded >= 0.8 * fitting


@pytest.mark.parametrize("rows, row_bytes, is_sudden", [(600, 200, False), (600, 200, True), (1, 60_000, False)])
def test_a_batch_that_needs_longer_than_its_timeout_is_stored_once_and_in_order(rows, row_bytes, is_sudden):
    """Each row is corrected later in its batch. A link that turns thin suddenly gets the whole batch first."""
    world, rng, timeout_s = new_world(data_nodes=1, shards=1), random.Random(1), 4
    node = world.site.nodes[0]
    link = world.link(world.writers_host, node.host)
    texts = [padding(rng, row_bytes) for _ in range(2 * rows)]
    if not is_sudden:
        link.delay_ns, link.bytes_per_s = nanoseconds(0.05), 8000
    with world.writers_host:
        connection = library.Connection(world.site.connection_string(node, timeout_s))
        connection.write_lines('pump,id=0 v=0i,padding="" 1\n')
        connection.flush()
        link.delay_ns, link.bytes_per_s = nanoseconds(0.05), 8000
        began = now()
        connection.write_lines("".join(f'pump,id={at % rows % 7} v={at // rows}i,padding="{text}" {at % rows + 1}\n'
                                       for at, text in enumerate(texts)))
        connection.flush()
        counts, took_s = connection.counts(), now() - began
        connection.close()
    crossings = counts.bytes_sent / (2 * rows * row_bytes)
    print(f"figure: stored after {took_s:.0f} s, in {counts.batches} batches, with {crossings:.2f} times its bytes")
    assert took_s > 2 * timeout_s and (counts.rows_acknowledged, counts.rows_failed) == (2 * rows + 1, 0)
    assert crossings < (2.3 if is_sudden or rows == 1 else 1.2)
    with HttpClient(world.site) as client:
        stored, = series_of(client.query(node, "SELECT padding FROM pump WHERE time < 1s"))
    assert [text for _, text in stored["values"]] == texts[rows:]


class BusyGateway(Gateway):
    """It scrapes 3,000 series with long keys, which take about half of 64 kbit/s once the site knows them."""
    EVERY_S, SERIES = 5, 3000
    IDS = [random.Random(at).randbytes(32).hex() for at in range(75)]

    def samples(self):
        rng = random.Random(self.scrapes)
        return "".join(f'box_{table}{{id="/docker/{id}",name="line-{at}"}} {rng.randrange(1000)}\n'
                       for table in range(self.SERIES // len(self.IDS)) for at, id in enumerate(self.IDS))

    def backlog(self, site):
        """In scrapes."""
        with HttpClient(site) as client:
            counts = series_of(client.query(site.nodes[0], "SELECT count(*) FROM /box_/"))
        return self.scrapes - sum(each["values"][0][1] for each in counts) / self.SERIES


def test_a_gateway_on_a_thin_link_catches_up_after_an_outage():
    world = new_world(data_nodes=1, shards=4)
    gateway = BusyGateway(GATEWAY_HOST, world.site, None)
    link = world.link(gateway.host, world.site.nodes[0].host)
    time.sleep(15)
    link.delay_ns, link.bytes_per_s = nanoseconds(0.05), 8000
    time.sleep(15)
    assert gateway.backlog(world.site) <= 1
    with world.setting([link], "packets_left", 0):
        time.sleep(8)
    repaired = now()
    while (backlog := gateway.backlog(world.site)) > 1 and now() < repaired + 120:
        time.sleep(3)
    print(f"figure: the backlog is {backlog:.1f} scrapes after {now() - repaired:.0f} s")
    assert backlog <= 1


@pytest.mark.sweep
def test_a_gateway_misses_no_scrape_behind_a_slow_link():
    world = new_world(data_nodes=1, shards=1)
    gateway = Gateway(GATEWAY_HOST, world.site, None)
    time.sleep(10)
    for round_trip_s in (0.5, 1, 1.3, 1.8):
        world.link(gateway.host, world.site.nodes[0].host).delay_ns = nanoseconds(round_trip_s / 2)
        before = gateway.scrapes
        time.sleep(10 * gateway.EVERY_S)
        assert gateway.scrapes - before >= 10, f"with a round trip of {round_trip_s} s"
    gateway.process.terminate()
    gateway.process.wait()
    gateway.start()
    before = gateway.scrapes
    time.sleep(60)
    assert gateway.scrapes - before >= 15, "after a start behind that link"


@pytest.mark.sweep
def test_steady_writers_keep_up_under_a_write_budget():
    """The budget is that of an SD card whose burst is spent. `millrace write` and a gateway write side by side."""
    world, rate, seconds = new_world(shards=4, has_write_budget=True), 2000, 60
    first = world.site.nodes[0]
    gateway = BusyGateway(GATEWAY_HOST, world.site, None)
    with world.writers_host:
        writer = subprocess.Popen([BIN / "millrace", "write"], stdin=subprocess.PIPE, bufsize=0,
                                  env={"MILLRACE_NODE": world.site.connection_string(first, 30)})
    began = now()
    for count in range(0, rate * seconds, 20):
        sleep_until(began + count / rate)
        writer.stdin.write("".join(f"pump,id={at % 50} v=1i {at + 1}\n" for at in range(count, count + 20)).encode())
    writer.stdin.close()
    assert writer.wait() == 0
    print(f"figure: all rows were stored {now() - began - seconds:.1f} s after the last was written")
    assert now() - began < seconds + 5
    assert gateway.backlog(world.site) <= 1


PYTHON_WRITER = """
import millrace, sys, time
with millrace.connect(sys.argv[1]) as client:
    began = time.monotonic()
    for at in range(int(sys.argv[2]) * int(sys.argv[3])):
        if at % 20 == 0:
            time.sleep(max(0, began + at / int(sys.argv[2]) - time.monotonic()))
        client.write("pump", {"v": 1}, {"id": str(at % 50)}, at + 1)
"""


@pytest.mark.sweep
@pytest.mark.parametrize("has_module", [True, False])
def test_python_keeps_up_under_a_write_budget(has_module):
    world, rate, seconds = new_world(shards=4, has_write_budget=True), 2000, 60
    first, began = world.site.nodes[0], now()
    with world.writers_host:
        subprocess.run([sys.executable, "-B", "-c", PYTHON_WRITER, world.site.connection_string(first, 30), str(rate),
                        str(seconds)], env=built_package() if has_module else {"PYTHONPATH": "client/python"},
                       check=True)
    print(f"figure: all rows were stored {now() - began - seconds:.1f} s after the last was due")
    assert now() - began < seconds + 5
    with HttpClient(world.site) as client:
        counts, = series_of(client.query(first, "SELECT count(v) FROM pump WHERE time < 1s"))
    assert counts["values"][0][1] == rate * seconds


@pytest.mark.parametrize("victim, placement", [("leader", "leader"), ("leader", "spread"), ("follower", "spread")])
def test_the_generator_leaves_a_frozen_node_as_quickly_as_the_library(victim, placement):
    """The library needs no follower, so it is compared by the freeze of the leader."""
    world = new_world(shards=2)

    def longest_wait_s(victim, *options):
        leader = world.site.leader()
        node = next(node for node in world.site.nodes if (node is leader) == (victim == "leader"))
        with world.writers_host:
            load = subprocess.Popen([BIN / "millrace-loadgen", "--nodes", world.site.connection_string(leader, 30),
                                     *"--workload sensors --series 60 --rate 300 --batch 1 --duration 4".split(),
                                     "--quiet", "--max-failed", "0", "--json", "-", *options],
                                    stdout=subprocess.PIPE, text=True, env={})
        time.sleep(2)
        node.process.send_signal(signal.SIGSTOP)
        output = load.communicate()[0]
        node.process.send_signal(signal.SIGCONT)
        assert load.returncode == 0, output
        return json.loads(output[output.index("\n{"):])["latency_us"]["max"] / 1e6

    library_s = longest_wait_s("leader", "--protocol", "library-messages")
    time.sleep(10)
    own_s = longest_wait_s(victim, "--protocol", "messages", "--connections", "6", "--in-flight", "100",
                           "--placement", placement)
    print(f"figure: the longest wait was {own_s:.2f} s, and {library_s:.2f} s with the library")
    assert own_s <= library_s + 0.3  # An election timeout has a random part of this length.


FAULTS = {"cut": dict(reach="one peer"), "loss": dict(amount=15, reach="peers"), "stalls": dict(amount=0.19),
          "thin link": dict(amount=16_000, reach="peers"), "slow link": dict(amount=0.1, reach="peers"),
          "lost large packets": dict(amount=1000, reach="peers"), "slow disk": dict(amount=0.2), "kill": {},
          "pause": {}, "failing syncs": {}, "full disk": {}, "wrong clock": dict(amount=86400)}


@pytest.mark.sweep
@pytest.mark.parametrize("first, second", itertools.product(FAULTS, repeat=2))
def test_the_healthy_nodes_go_on_after_an_earlier_fault(first, second):
    """Each fault hits the leader of the moment, and one node is 30 ms away. The injector checks the progress."""
    world = new_world(shards=2, far_s=0.015)
    injector, habits = Injector(world), Habits("http", pause_s=0.7, delete_share=0, new_field_share=0, timeout_s=30)
    start_thread(Writer(world, "a", habits, 1).run, threading.Event())
    injector.inject(Fault(first, 0, 7, "leader", **FAULTS[first]))
    time.sleep(3)
    injector.inject(Fault(second, 0, 16, "leader", **FAULTS[second]))
    assert not world.findings.violations


@pytest.mark.parametrize("every_s", [*map(in_sweep, (6, 9, 11, 14, 20)), 17])
def test_a_writer_on_a_thin_link_outlasts_many_changes_of_the_leader(every_s):
    world, rng, rows = new_world(shards=4), random.Random(1), 1500
    for node in world.site.nodes:
        link = world.link(world.writers_host, node.host)
        link.delay_ns, link.bytes_per_s = nanoseconds(0.5), 4000
    with world.writers_host:
        writer = subprocess.Popen([BIN / "millrace", "write"], stdin=subprocess.PIPE,
                                  env={"MILLRACE_NODE": world.site.connection_string(world.site.nodes[0], 30)})
    lines = "".join(f'pump,id={at % 50} v=1i,padding="{padding(rng, 200)}" {at + 1}\n' for at in range(rows))
    began = now()
    with threads() as start:
        start(writer.communicate, lines.encode())
        time.sleep(8)
        for _ in range(8):
            leader = world.site.leader()
            time.sleep(every_s - 3)
            leader.run("node", "drain")
            time.sleep(3)
            leader.run("node", "undrain")
    print(f"figure: stored after {now() - began:.0f} s")
    assert writer.returncode == 0
