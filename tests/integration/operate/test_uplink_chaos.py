"""An uplink between two sites of three nodes, under random faults: the sorted exports of both end up equal.

UPLINK_CHAOS_MINUTES sets the length of a run, and SEED repeats its choices. Live rows, late rows,
overwrites and deletes go on during the faults. Seals are small, so the logs are cut all the time. Halfway, a node is
replaced at each end, which moves its shards. A later overwrite or delete could hide a difference, so the ends are also
compared after each quarter.

A center keeps a deleted row if it has a version that the site has overwritten since it last saved its position
(docs/adr/uplinks.md). The position is certain to be saved only at the end of a quarter, so no delete takes a row
that its quarter has written twice.
"""
import collections
import concurrent.futures
import contextlib
import os
import random
import signal
import threading
import time

import pytest

from harness import SEED, total
from harness.link import Link
from harness.uplink import Center, Site

pytestmark = pytest.mark.default_election_timeout

MINUTES = float(os.environ.get("UPLINK_CHAOS_MINUTES", "1"))
SETTINGS = "storage: {seal_bytes: 64KiB, erase_after: 5s}\n"
TABLES, HOSTS = ("pump", "valve"), 20
S = 10**9
PAST_S = 2 * 86400  # The greatest age of a late row.


class Writer:
    """Changes the site's rows on a thread of its own."""

    def __init__(self, site):
        self.site, self.chance, self.counts = site, random.Random(SEED + 1), collections.Counter()
        self.written = collections.deque(maxlen=200)  # The table, first second and seconds of recent writes.
        self.versions = collections.Counter()  # The writes of this quarter, by table and second.

    def write(self, table, first, seconds, fields=("flow", "starts", "state")):
        values = {"flow": lambda: self.chance.randrange(10**6) / 10, "starts": lambda: f"{self.chance.randrange(100)}i",
                  "state": lambda: f'"s{self.chance.randrange(10**6)}"'}
        self.site.write("".join(
            f"{table},host=h{host} {','.join(f'{name}={values[name]()}' for name in fields)} {second * S}\n"
            for second in range(first, first + seconds) for host in range(HOSTS)))
        self.written.append((table, first, seconds))
        self.versions.update((table, second) for second in range(first, first + seconds))

    def live(self):
        self.write(self.chance.choice(TABLES), int(time.time()), 1)

    def late(self):
        self.write(self.chance.choice(TABLES), int(time.time()) - self.chance.randrange(60, PAST_S), 50)

    def overwrite(self):
        self.write(*self.chance.choice(self.written), self.chance.sample(("flow", "starts", "state"), 2))

    def delete(self):
        ranges = [(table, first, seconds) for table, first, seconds in self.written
                  if all(self.versions[table, second] <= 1 for second in range(first, first + seconds + 6))]
        if not ranges:
            self.late()
            return
        table, first, seconds = self.chance.choice(ranges)
        host = f"host=h{self.chance.randrange(HOSTS)}"
        which = self.chance.choice([[], ["--where", host], ["--field", "state"], ["--if", "starts>80"]])
        self.site.admin("delete", "--db", self.site.database, "--yes", "--table", table, *which,
                        "--from", f"{first * S}ns", "--to", f"{(first + seconds + 5) * S}ns")
        if self.chance.random() < 0.5:  # A delete that is merely replayed would take these rows.
            self.write(table, first, 1)

    def run(self, stop):
        self.live()
        while not stop.wait(0.2):
            change = self.chance.choices([self.live, self.late, self.overwrite, self.delete], [8, 5, 5, 2])[0]
            change()
            self.counts[change.__name__] += 1

    @contextlib.contextmanager
    def running(self):
        stop = threading.Event()
        self.versions.clear()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            work = pool.submit(self.run, stop)
            try:
                yield
            finally:
                stop.set()
            work.result()


class Faults:
    """Each is a context manager, during which the fault lasts."""

    def __init__(self, site, link, gateways):
        self.site, self.link, self.gateways = site, link, gateways
        self.chance, self.counts = random.Random(SEED), collections.Counter()

    def sender(self):
        """The gateway that seems to have the lease, or any."""
        return max(self.gateways, key=lambda gateway: (said := gateway.said()).rfind("has the lease")
                   > max(said.rfind("lost the lease"), said.rfind(" started\n")))

    @contextlib.contextmanager
    def killed(self, end):
        nodes = end.cluster.nodes
        assert all(node.is_up() for node in nodes), [node.tail() for node in nodes]
        victims = self.chance.sample(nodes, self.chance.choice([1, 1, 1, 2]))
        for node in victims:
            node.kill()
        yield
        for node in victims:
            node.start()

    def site_nodes(self):
        return self.killed(self.site)

    def center_nodes(self):
        return self.killed(self.site.center)

    @contextlib.contextmanager
    def gateway(self):
        gateway = self.sender()
        assert gateway.process.poll() is None, gateway.said()
        if self.chance.random() < 0.3:
            gateway.process.send_signal(signal.SIGSTOP)
            yield
            gateway.process.send_signal(signal.SIGCONT)
        else:
            gateway.process.kill()
            gateway.process.wait()
            yield
            gateway.start()

    @contextlib.contextmanager
    def bad_link(self):
        self.chance.choice([self.link.cut, self.link.cut, self.link.black_hole,
                            lambda: self.link.black_hole(new_connections=False)])()
        yield
        self.link.restore()

    def some(self):
        kinds = [self.site_nodes, self.center_nodes, self.gateway, self.bad_link]
        with contextlib.ExitStack() as stack:
            for fault in self.chance.sample(kinds, self.chance.choice([1, 1, 2, 3])):
                stack.enter_context(fault())
                self.counts[fault.__name__] += 1
                time.sleep(self.chance.uniform(0, 1))
            time.sleep(self.chance.choice([0.5, 1, 2, 4, 12]))  # The longest makes a backlog.
        time.sleep(self.chance.uniform(1, 6))

    def move(self):
        for end in (self.site, self.site.center):
            cluster = end.cluster
            cluster.wait_ready()
            new = cluster.new_node()
            if end is not self.site:
                end.secure(new)
            new.start()
            with self.bad_link():
                cluster.add_node(node=new, wait=False)
                time.sleep(2)
            cluster.wait_settled()
            cluster.remove_node(cluster.nodes[0])
        self.link.ports = self.site.center.ports()


@pytest.mark.extra
def test_both_ends_are_equal_after_random_faults(make_cluster):
    print(f"SEED={SEED}")
    center = Center(make_cluster(shards=7, settings=SETTINGS), tls=True)
    site = Site(make_cluster(shards=4, settings=SETTINGS), center)
    with Link(center.ports(), bytes_per_second=125_000, delay=0.05) as link, \
            site.gateway(1, to=link.address, every="500ms") as first, \
            site.gateway(2, to=link.address, every="500ms") as second:
        writer, faults = Writer(site), Faults(site, link, [first, second])
        for quarter in range(4):
            deadline = time.monotonic() + MINUTES * 15
            with writer.running():
                if quarter == 2:
                    faults.move()
                while time.monotonic() < deadline:
                    faults.some()
            site.wait_sent()
            site.wait_equal()
            print(f"{len(site.export())} equal rows after {dict(writer.counts)} and {dict(faults.counts)}", flush=True)
        status = site.wait_sent()
        assert site.difference() == ([], [])
        assert (status["lost"], status["refused"], status["deletes_skipped"]) == (None, None, None)
    for end in (site, center):
        end.cluster.wait_equal()
        assert min(total(end.cluster, "sealed")) > 0 or MINUTES < 2
