"""Nodes are added and removed under verified load while others fail: nothing acknowledged is lost or stored twice.

Each change kills one party of a move at one of its stages, and the cases take turns. With CHAOS_MINUTES, a fault of
test_chaos.py or a lost disk follows while the remaining moves run. SEED repeats the choices of a run.
"""
import collections
import itertools
import shutil
import time

import pytest
from harness import SEED, must, wait_until
from concepts.test_chaos import MINUTES, RATE, SETTINGS, Chaos, Generator, count

pytestmark = pytest.mark.default_election_timeout

STAGES = ("planned", "learner", "promoted", "removed")
PARTIES = ("source", "destination", "shard leader", "meta leader")
WRITERS = ("native", "http", "messages")


def stage_of(shard, source, destination):
    if destination in shard["voters"]:
        return "promoted" if source in shard["voters"] else "removed"
    return "learner" if destination in shard["learners"] else "planned"


class Growth(Chaos):
    def __init__(self, cluster):
        super().__init__(cluster)
        cases = list(itertools.product(STAGES, PARTIES))
        self.cases = itertools.cycle(self.chance.sample(cases, len(cases)))
        self.kills = collections.Counter()  # By the stage that was seen last before the kill.

    def add(self):
        node = self.cluster.new_node()
        self.clocks.set(node, 0)
        self.disks.set(node)
        self.start(node)
        self.cluster.add_node(node=node, wait=False)

    def kill_during_move(self, before):
        """Kill a party of the first move since the map `before`, and start it again."""
        stage, party = next(self.cases)
        observer = self.cluster.nodes[0]

        def first_move():
            for was, now in zip(before["shards"], observer.status()["site"]["shards"]):
                if set(was["target"]) - set(now["target"]):
                    return (now["shard"], min(set(was["target"]) - set(now["target"])),
                            min(set(now["target"]) - set(was["target"])))
            return None

        def at_stage():
            site = observer.status()["site"]
            seen = stage_of(site["shards"][shard], source, destination)
            victim = {"source": source, "destination": destination, "shard leader": site["shards"][shard]["leader"],
                      "meta leader": site["meta"]["leader"]}[party]
            return (seen, victim) if victim and STAGES.index(seen) >= STAGES.index(stage) else None

        shard, source, destination = wait_until(first_move, self.cluster.site_map, pause_max=0.01)
        seen, victim = wait_until(at_stage, self.cluster.site_map, pause_max=0.01)
        node = self.cluster.node(victim)
        node.kill()
        print(time.strftime("%T"), f"shard {shard} from {source} to {destination}, {seen}: killed {party} {victim}")
        self.kills[seen, party] += 1
        self.hold()
        self.start(node)
        # The next fault is meant for a node that runs. One that was retired meanwhile exits.
        wait_until(lambda: not node.is_up() or node.run("cluster", "nodes").returncode == 0, node.tail)

    def lost_disk(self, node):
        node.kill()
        shutil.rmtree(node.dir)
        self.start(node)

    def change(self):
        cluster, before = self.cluster, self.cluster.wait_settled()
        leaving = []
        if len(cluster.nodes) == 3 or len(cluster.nodes) < 6 and self.chance.random() < 0.5:
            self.add()
        else:
            leaving = [self.chance.choice(cluster.nodes)]
            cluster.remove_node(*leaving, wait=False)
        self.kill_during_move(before)
        if MINUTES:
            trouble = self.chance.choice([Growth.suspend, Growth.kill_all, Growth.no_descriptors, Growth.slow_disk,
                                          Growth.full_disks, Growth.failing_seals, Growth.lost_disk])
            node = self.chance.choice(cluster.nodes)
            print(time.strftime("%T"), trouble.__name__, node.number, flush=True)
            trouble(self, node)
        cluster.wait_retired(*leaving)
        for node in leaving:
            shutil.rmtree(node.dir)
        wait_until(self.is_whole, self.said)


def test_members_change_while_nodes_fail_and_nothing_is_lost_or_duplicated(make_cluster):
    print(f"SEED={SEED}")
    cluster = make_cluster(shards=6 if MINUTES else 2, workers=2, settings=SETTINGS)
    chaos = Growth(cluster)
    for node in cluster.nodes:
        chaos.start(node)
    cluster.wait_ready()
    end, verified = time.monotonic() + MINUTES * 60, {}
    while not verified or time.monotonic() < end:
        database = f"round{len(verified)}"
        must(cluster.run("db", "create", database))
        load = Generator(cluster, database, WRITERS[len(verified) % len(WRITERS)], ("--rate", RATE, "--batch", "100"))
        cluster.wait_rows(load.process)
        try:
            chaos.change()
            chaos.change()
        except AssertionError:
            print("the load's exit code:", load.process.poll())
            print(*(node.get("/status")[1] for node in cluster.nodes + cluster.retired if node.is_up()), sep="\n")
            raise
        load.finish()
        verified[database] = count(cluster, database)
    cluster.wait_equal()
    for node in cluster.nodes:
        assert {database: count(cluster, database, node) for database in verified} == verified
    print(f"{2 * len(verified)} changes, {sum(verified.values())} rows; kills: {sorted(chaos.kills.items())}")
