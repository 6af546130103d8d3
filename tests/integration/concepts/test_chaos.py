"""Injects one fault after the other under verified load. No acknowledged row may be lost or stored twice.

Each round injects every fault once, each at a random node. CHAOS_MINUTES and SEED in the environment lengthen or repeat
a run. Rounds take turns with CHAOS_WRITERS: protocols of the load generator, and "library" for single rows through
millrace_messages.h.

A second test does the same with small writers whose commits an empty write budget paces. Without CHAOS_MINUTES it has
only the faults that interact most with the budget.
"""
import collections
import os
import random
import resource
import shutil
import time

import pytest
from harness import SEED, must, wait_until
from harness.clocks import DAY, YEAR, Clocks
from harness.disks import HANGS, Disks
from harness.faults import put_back, snapshot
from harness.messages import Library
from harness.preloading import environment_of

pytestmark = pytest.mark.default_election_timeout

MINUTES = float(os.environ.get("CHAOS_MINUTES", "0"))
GIVE_UP_S = 10  # TIME_LIMIT_REQUEST_MS
WRITERS = os.environ.get("CHAOS_WRITERS", "native,http,messages,library").split(",")
HOLD_S = 4 if MINUTES else 1  # The longest that a fault lasts.
RATE = "5000" if MINUTES else "1000"  # Rows a second. Followers have to keep up, also beside other tests.
SETTINGS = "storage: {seal_bytes: 256KiB}\nlog:\n  file_bytes: 32MiB\n  bytes_max: 256MiB\n"
# The interval of 160 ms does not divide a second, so a clock that jumps also leaves the schedule of the others.
EMPTY_BUDGET = "  writes_per_day: 3GB\n  writes_burst: 0\n"


class Chaos:
    def __init__(self, cluster):
        self.cluster, self.clocks, self.disks = cluster, Clocks(cluster), Disks(cluster)
        self.chance = random.Random(SEED)
        self.said = []  # By the last check of the site.
        self.slept_s = collections.Counter()

    def start(self, node, **settings):
        node.start(environment=environment_of(node, self.clocks, self.disks) | settings)

    def hold(self):
        time.sleep(self.chance.uniform(0.3, HOLD_S))

    def is_whole(self):
        for node in self.cluster.nodes:
            assert node.is_up(), node.tail()
        result = self.cluster.run("cluster", "check", "--json")
        self.said[:] = [result.stdout, result.stderr]
        return result.returncode == 0

    def wrong_clock(self, node):
        """It stays wrong through the faults that follow."""
        for other in self.cluster.nodes:
            self.clocks.set(other, 0, self.slept_s[other])
        wait_until(lambda: all(n.status()["clock"]["trusted"] for n in self.cluster.nodes), "clocks are not right")
        ahead_s = self.chance.choice([node.number * YEAR, -3 * DAY, 100 - time.time()])
        self.clocks.set(node, ahead_s, self.slept_s[node])
        self.hold()

    def suspend(self, node):
        node.freeze()
        self.hold()
        self.slept_s[node] += 3600
        self.clocks.set(node, 0, self.slept_s[node])
        node.thaw()

    def kill_leader(self, _):
        leader = self.cluster.wait_leader(self.chance.randrange(4))
        leader.kill()
        self.hold()
        self.start(leader)

    def kill_all(self, _):
        for node in self.cluster.nodes:
            node.kill()
        for node in self.cluster.nodes:
            self.start(node)

    def no_descriptors(self, node):
        limits = resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (3, limits[1]))
        self.hold()
        resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, limits)

    def disk(self, nodes, **trouble):
        for node in nodes:
            self.disks.set(node, **trouble)
        self.hold()
        for node in nodes:
            self.disks.set(node)

    def slow_disk(self, node):
        self.disk([node], sync_ms=self.chance.choice([HANGS, 300]))

    def full_disks(self, node):
        self.disk(self.chance.choice([[node], self.cluster.nodes]), full=True)

    def failing_seals(self, node):
        self.disk([node], seals_fail=True)

    def other_settings(self, node):
        node.kill()
        self.start(node, **self.chance.choice([{"MILLRACE_CLUSTER_SHARDS": "8"},
                                               {"MILLRACE_STORAGE_PRODUCERS_MAX": "64"}]))
        assert node.wait_exit() != 0 and "in the data directory" in node.tail(1), node.tail()
        self.start(node)

    def stale_directory(self, node):
        copy = snapshot(node)
        self.hold()
        node.kill()
        put_back(node, copy)
        for aside in node.dir.glob("log.damaged-*"):
            shutil.rmtree(aside)
        self.start(node)

    TROUBLES = (wrong_clock, suspend, kill_all, no_descriptors, slow_disk, full_disks, failing_seals, other_settings,
                stale_directory, kill_leader)


class Generator:
    def __init__(self, cluster, database, protocol, shape):
        self.process = cluster.load("--db", database, "--duration", "3600", "--series", "2000", *shape,
                                    "--verify", "--protocol", protocol)

    def finish(self):
        output = self.process.stop().verified()
        if "over HTTP" in output:  # Rows that got 503 may arrive until their block times out in the node.
            time.sleep(GIVE_UP_S)


def count(cluster, database, node=None):
    where = ("--consistency", "any" if node else "linearizable")
    result = cluster.run("query", "--db", database, "--table", "load_rows", "--agg", "count", "--field", "f0",
                         "--format", "csv", *where, node=node)
    return int(must(result).split()[-1])


def wait_paced(cluster):
    """Wait until every node has delayed more writes of its log. Returns each node's share of such writes, as text."""
    def paced_writes():
        return [node.metric("millrace_write_budget_paced_writes_total") for node in cluster.nodes]

    before = paced_writes()
    wait_until(lambda: all(now > then for now, then in zip(paced_writes(), before)), "commits are not paced")
    return [f"{node.metric('millrace_write_budget_paced_writes_total'):.0f} of "
            f"{node.metric('millrace_log_syncs_total'):.0f}" for node in cluster.nodes]


def run_rounds(cluster, troubles, paced=False):
    print(f"SEED={SEED}")
    # A paced connection completes only a few requests per interval, so there are many of them.
    shape = ("--rate", "200", "--batch", "4", "--connections", "20") if paced else ("--rate", RATE, "--batch", "100")
    chaos = Chaos(cluster)
    for node in cluster.nodes:
        chaos.start(node)
    cluster.wait_ready()
    end, verified = time.monotonic() + MINUTES * 60, {}
    while not verified or time.monotonic() < end:
        database = f"round{len(verified)}"
        must(cluster.run("db", "create", database, "--retention", "30d"))
        writer = WRITERS[len(verified) % len(WRITERS)]
        load = Library(cluster, database) if writer == "library" else Generator(cluster, database, writer, shape)
        try:
            wait_until(lambda: cluster.run("query", "--db", database, "--table", "load_rows", "--agg", "count",
                                           "--format", "csv").stdout.count("\n") > 1, "the load does not begin")
            for trouble in chaos.chance.sample(troubles, len(troubles)):
                node = chaos.chance.choice(cluster.nodes)
                print(time.strftime("%T"), database, trouble.__name__, node.number, flush=True)
                trouble(chaos, node)
                wait_until(chaos.is_whole, (trouble.__name__, chaos.said))
                if paced:
                    print("paced writes since each node started:", ", ".join(wait_paced(cluster)))
            load.finish()
        finally:
            load.process.kill()
        verified[database] = count(cluster, database)
    cluster.wait_equal()
    for node in cluster.nodes:  # Later faults must not have lost rows of earlier rounds.
        assert {database: count(cluster, database, node) for database in verified} == verified
    print(f"{len(verified) * len(troubles)} troubles, {sum(verified.values())} rows")


def test_troubles_under_load_lose_and_double_nothing(make_cluster):
    run_rounds(make_cluster(settings=SETTINGS), Chaos.TROUBLES)


def test_troubles_with_an_empty_write_budget_lose_and_double_nothing(make_cluster):
    troubles = Chaos.TROUBLES if MINUTES else (Chaos.wrong_clock, Chaos.full_disks, Chaos.kill_leader)
    run_rounds(make_cluster(settings=SETTINGS + EMPTY_BUDGET), troubles, paced=True)
