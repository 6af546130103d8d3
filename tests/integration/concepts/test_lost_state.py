"""Writers that keep running through an interruption: no row lands in another series, or returns after it has failed."""
import contextlib
import signal
import subprocess
import threading
import time

import pytest

from harness import BIN, TIMEOUT, influxql, millrace, mqtt, must, releases, spawn, total, wait_until
from harness.history import KINDS, Past
from harness.link import Link
from harness.programs import Load

pytestmark = pytest.mark.default_election_timeout

EXTRA = pytest.mark.extra


class Writer:
    """`millrace write` on a pipe, which keeps one client of the library open."""

    def __init__(self, address, programs=BIN, timeout=f"{TIMEOUT}s"):
        self.process = spawn(programs / "millrace", "write", "--node", address, "--db", "plant", "--timeout", timeout,
                             text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with self.process:
            self.process.kill()

    def send(self, lines):
        print(*lines, sep="\n", file=self.process.stdin, flush=True)

    def store(self, cluster, lines):
        self.send(lines)
        wait_until(lambda: set(lines) <= rows(cluster), lambda: f"{lines} are missing in {rows(cluster)}")

    def close(self):
        output = self.process.communicate(timeout=TIMEOUT)[0]
        return self.process.returncode, output


def rows(cluster):
    node = next(node for node in cluster.nodes if node.is_up())
    lines = cluster.run("export", "--db", "plant", node=node).stdout.splitlines()
    return {line for line in lines if not line.startswith("#")}


def boilers(name, temperature, time_ns, count=8):
    return [f"boiler,id={name}{number} temp={temperature} {time_ns}" for number in range(count)]


def programs_of(release):
    return BIN if release is None else releases.programs(release)


def post(node, lines):
    node.write("/write?db=plant", "\n".join(lines))


# ---- Series IDs ----

@pytest.mark.parametrize("release, kind", [
    (None, "rolled back"), pytest.param(None, "made anew", marks=EXTRA),
    (releases.PREVIOUS, "rolled back"), pytest.param(releases.PREVIOUS, "made anew", marks=EXTRA)])
def test_a_running_writer_continues_in_its_own_series(make_cluster, release, kind):
    cluster = make_cluster(nodes=1, shards=2).start()
    with Writer(cluster.natives(), programs_of(release)) as writer:
        early = boilers("early", 20, 1)
        writer.store(cluster, early)
        past = Past(cluster, kind)
        for time_ns in 1, 2:
            writer.store(cluster, boilers("hot", 90, time_ns))
        past.restore()
        expected = boilers("cold", 5, 3, 60)
        post(cluster.nodes[0], expected)

        # The new series would get the IDs that the writer still has for the hot boilers.
        for lines in boilers("new", 1, 3), boilers("new", 2, 4) + boilers("hot", 90, 3), boilers("hot", 90, 4):
            writer.store(cluster, lines)
            expected += lines
        code, output = writer.close()
    assert code == 0, output
    assert rows(cluster) == set(expected + (early if kind == "rolled back" else []))


@pytest.mark.parametrize("kind", [KINDS[0], pytest.param(KINDS[1], marks=EXTRA)])
def test_a_batch_in_flight_is_stored_by_the_site_that_has_gone_back(make_cluster, kind):
    cluster = make_cluster(nodes=1, shards=1).start()
    past = Past(cluster, kind)  # This freezes the node, which a writer must not meet while it connects.
    with Writer(cluster.natives()) as writer:
        for time_ns in 1, 2:
            writer.store(cluster, boilers("hot", 90, time_ns))
        cluster.nodes[0].freeze()
        writer.send(boilers("hot", 90, 3))
        time.sleep(0.3)
        writer.process.send_signal(signal.SIGSTOP)
        past.restore()
        post(cluster.nodes[0], boilers("cold", 5, 3, 60))
        writer.process.send_signal(signal.SIGCONT)
        code, output = writer.close()
    assert code == 0, output
    assert rows(cluster) == set(boilers("cold", 5, 3, 60) + boilers("hot", 90, 3))


@EXTRA
def test_a_running_writer_follows_a_restored_site_but_never_a_neighbor(make_cluster, tmp_path):
    cluster, neighbor = make_cluster(nodes=1, shards=2).start(), make_cluster(nodes=1, shards=2, name="other")
    node = cluster.nodes[0]
    with Writer(f"{cluster.natives()},{neighbor.natives()}") as writer:
        writer.store(cluster, boilers("early", 20, 1))
        must(node.run("backup", node.dir, tmp_path / "backup"))
        for time_ns in 1, 2:
            writer.store(cluster, boilers("hot", 90, time_ns))
        neighbor.start()
        Past(cluster, "made anew").put_back()
        writer.send(boilers("hot", 90, 3))
        time.sleep(2)  # Only the neighbor responds.

        writer.process.send_signal(signal.SIGSTOP)
        must(millrace("restore", "--id", 1, "--cluster", "restored", "--nodes", 1, tmp_path / "backup", node.dir))
        cluster.name = "restored"
        node.configure([node])
        cluster.start()
        post(node, boilers("cold", 5, 3, 60))
        writer.process.send_signal(signal.SIGCONT)
        code, output = writer.close()
    assert code == 0, output
    assert rows(cluster) == set(boilers("early", 20, 1) + boilers("cold", 5, 3, 60) + boilers("hot", 90, 3))
    assert not rows(neighbor)


@EXTRA
@pytest.mark.parametrize("release", [None, releases.PREVIOUS])
def test_a_writer_continues_through_a_failover(cluster, release):
    with Writer(cluster.natives(), programs_of(release)) as writer:
        for time_ns in 1, 2:
            writer.store(cluster, boilers("hot", 90, time_ns))
        cluster.wait_leader().kill()
        writer.store(cluster, boilers("hot", 90, 3))
        code, output = writer.close()
    assert code == 0, output
    assert rows(cluster) == {line for time_ns in (1, 2, 3) for line in boilers("hot", 90, time_ns)}


# ---- Failed writes ----

def test_a_batch_that_waits_in_the_network_past_its_timeout_is_never_stored(make_cluster):
    cluster = make_cluster(nodes=1, shards=1).start()
    node = cluster.nodes[0]
    with Link(node.native) as link:
        with Writer(link.address, timeout="3s") as writer:
            writer.store(cluster, ["meter,id=0 kwh=1 1"])
            link.black_hole()
            writer.send(["meter,id=1 kwh=10 2", "meter,id=2 kwh=10 2"])
            code, output = writer.close()
        assert code != 0 and "may or may not be stored" in output, output
        post(node, ["meter,id=1 kwh=20 2"])
        influxql.last_column(node, "plant", "DELETE FROM meter WHERE id = '2'")

        held = link.up
        link.restore()
        wait_until(lambda: link.up > held, "the batch does not arrive")
        time.sleep(0.5)
    assert rows(cluster) == {"meter,id=0 kwh=1 1", "meter,id=1 kwh=20 2"}


@EXTRA
def test_a_writer_on_a_slow_link_goes_on_after_its_batches_were_late(make_cluster):
    """If it always sent its oldest batch first, each of them would miss its deadline."""
    cluster = make_cluster(nodes=1, shards=1).start()

    def count():
        return sum(total(cluster, "rows"))

    with Link(cluster.nodes[0].native) as link, Load("--nodes", f"millrace://{link.address}?timeout=2s", "--rate", 50,
                                                     "--batch", 1, "--connections", 1, "--duration", "1h") as load:
        try:
            wait_until(lambda: count() > 20, "the load writes no rows")
            link.delay = 0.3
            link.black_hole()
            time.sleep(2.5)
            link.restore()
            before = count()
            wait_until(lambda: count() > before + 50, "no later row is stored")
        finally:
            load.kill()


def fail_over_http(node):
    assert node.request(node.http, "/write?db=plant", b"meter,id=1 kwh=10 2")[0] == 503


def fail_over_mqtt(node):
    with mqtt.Client(node.native + 4) as client:
        client.send(mqtt.publish(5, "a", "meter,id=1 kwh=10"))
        assert [kind for kind, *_ in client.read_to_end()] == [mqtt.DISCONNECT]


@EXTRA
@pytest.mark.parametrize("fail", [fail_over_http, fail_over_mqtt])
def test_a_node_never_stores_the_rows_of_a_write_after_it_has_failed(make_cluster, fail):
    cluster = make_cluster(shards=1, workers=1)
    for node in cluster.nodes:
        node.config.write_text(node.config.read_text() + f"mqtt: {{port: {node.native + 4}, database: plant}}\n")
    cluster.start()
    leader = cluster.wait_leader()
    other, third = (node for node in cluster.nodes if node is not leader)
    third.kill()
    post(other, ["meter,id=1 kwh=1 1"])
    leader.freeze()
    try:
        fail(other)
    finally:
        leader.thaw()
    post(other, ["meter,id=1 kwh=3 3"])
    assert rows(cluster) == {"meter,id=1 kwh=1 1", "meter,id=1 kwh=3 3"}


# ---- Types ----

def field_type(node, table):
    return influxql.last_column(node, "plant", f"SHOW FIELD KEYS FROM {table}")


def test_a_value_that_the_library_has_converted_declares_no_field(make_cluster):
    cluster = make_cluster(nodes=1, shards=1).start()
    node = cluster.nodes[0]
    post(node, ["weather rain=0i 1", "pump starts=0i 1"])
    with Link(node.native) as link, Writer(link.address) as writer:
        writer.send(["weather rain=0.0 2", "pump starts=1.0 2"] * 2)  # It checks a type again only after a second.
        wait_until(lambda: influxql.last_column(node, "plant", "SELECT * FROM pump") == [0, 1], "no row is stored")
        link.black_hole()
        writer.send(["weather rain=0.0 3", "pump starts=2.0 3"])
        influxql.last_column(node, "plant", "DROP MEASUREMENT weather")
        link.restore()
        wait_until(lambda: influxql.last_column(node, "plant", "SELECT * FROM pump") == [0, 1, 2], "no row is stored")
        writer.send(["weather rain=0.3 4"])
        code, output = writer.close()
    assert code == 0, output
    assert rows(cluster) == {"weather rain=0 3", "weather rain=0.3 4",
                             "pump starts=0i 1", "pump starts=1i 2", "pump starts=2i 3"}
    assert "rejected" not in node.log.read_text() + node.run("status").stdout


@contextlib.contextmanager
def stations(node, table):
    """Agents that keep posting a whole float."""
    def run(number):
        while not stop.is_set():
            statuses.add(node.request(node.http, "/write?db=plant", f"{table},id={number} rain=0.0".encode())[0])

    stop, statuses = threading.Event(), set()
    threads = [threading.Thread(target=run, args=(number,)) for number in range(6)]
    for thread in threads:
        thread.start()
    try:
        wait_until(lambda: 204 in statuses, "no station writes")
        yield
    finally:
        stop.set()
        for thread in threads:
            thread.join()
    assert statuses <= {204, 503}


@EXTRA
def test_a_drop_resets_a_type_while_agents_write(make_cluster):
    node = make_cluster(nodes=1).start().nodes[0]
    for table in (f"weather{number}" for number in range(40)):
        post(node, [f"{table} rain=0i 1"])
        with stations(node, table):
            influxql.last_column(node, "plant", f"DROP MEASUREMENT {table}")
        post(node, [f"{table} rain=0.3 2"])
        assert field_type(node, table) == ["float"]
