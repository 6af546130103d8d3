"""Nodes come and go under a verified load: bench_growth BIN [--only SCENARIO...] [--protocol NAME]

Each scenario runs on a site of its own, with one worker per node, while millrace-loadgen writes 50,000 rows/s and reads
them all back afterward. It prints its own figures, the failed writes and the longest wait of any write. The program
fails if a row is lost, duplicated or invented.
"""
import argparse
import contextlib
import pathlib
import shutil
import tempfile
import time
from typing import Any, Callable, Iterator

from harness import Cluster, must, shard_files, wait_until
from peers.usage import peak_memory_mib

LOAD = ("--rate", "50000", "--series", "10000", "--batch", "1000", "--duration", "3600", "--verify", "--json", "-")


class Run:
    """One scenario: its sites, its load and its figures."""

    def __init__(self, stack: contextlib.ExitStack, programs: str, protocol: str) -> None:
        self.stack, self.programs, self.protocol = stack, programs, protocol
        self.figures: list[str] = []

    def site(self, **options: Any) -> Any:
        directory = self.stack.enter_context(tempfile.TemporaryDirectory(prefix="millrace-growth."))
        cluster = Cluster(directory, workers=1, programs=self.programs, **options)
        self.stack.callback(cluster.close)
        return cluster.start()

    @contextlib.contextmanager
    def load(self, cluster: Any) -> Iterator[None]:
        load = cluster.load("--protocol", self.protocol, *LOAD)
        time.sleep(2)
        yield
        time.sleep(1)
        summary = load.stop().summary()
        self.figures.append(
            "{acknowledged} rows: lost {lost}, duplicated {doubled}, invented {invented}".format(**summary["verify"])
            + f"; failed writes {summary['errors'] or 0}; longest wait {summary['latency_us']['max'] / 1e3:.0f} ms")

    @contextlib.contextmanager
    def timed(self, what: str) -> Iterator[None]:
        start = time.monotonic()
        yield
        self.figures.append(f"{what}: {time.monotonic() - start:.1f} s")


def resize(cluster: Any, count: int) -> None:
    for _ in range(count - len(cluster.nodes)):
        cluster.add_node(wait=False)
    if count < len(cluster.nodes):
        cluster.remove_node(*cluster.nodes[count:], fewer_copies=count < 3)
    must(cluster.nodes[0].run("cluster", "wait"))


def largest_share(cluster: Any) -> str:
    """The most rows that one node stores, as a share of the site's rows."""
    stored: dict[int, dict[int, int]] = {}
    for node in cluster.nodes:
        status = node.status()
        stored[node.number] = {shard["shard"]: shard["rows"]
                               for shard, placed in zip(status["shards"], status["site"]["shards"])
                               if node.number in placed["voters"]}
    whole = {shard: rows for shards in stored.values() for shard, rows in shards.items()}
    most = max(sum(shards.values()) for shards in stored.values()) / sum(whole.values())
    return f"of {len(cluster.nodes)} nodes, the fullest has {most:.1%} of the rows"


def wipe(*nodes: Any) -> None:
    for node in nodes:
        node.kill()
        shutil.rmtree(node.dir)
    for node in nodes:
        node.start()


def wait_rebuilt(cluster: Any, *nodes: Any) -> None:
    wait_until(lambda: all(node.readiness() and node.status()["caught_up"] and not node.status()["rejoining"]
                           for node in nodes), "the nodes are not rebuilt")
    must(cluster.nodes[0].run("cluster", "wait"))


def lost_disk(run: Run) -> None:
    """Step 1: a node gets 256 MB back, without a restart."""
    cluster = run.site()
    lost = cluster.nodes[2]
    while sum(shard["segment_bytes"] for shard in lost.status()["shards"]) < 256e6:
        cluster.load("--db", "old", "--duration", "2").output()
    megabytes = sum(shard["segment_bytes"] for shard in lost.status()["shards"]) / 1e6
    with run.load(cluster), run.timed(f"{megabytes:.0f} MB came back"):
        wipe(lost)
        wait_rebuilt(cluster, lost)
    assert shard_files(lost)
    run.figures.append(f"starts of the node: {(lost.dir / 'epoch').read_text().strip()}")


def full_copies(run: Run) -> None:
    """Step 2: a site grows from one node, and shrinks again."""
    cluster = run.site(nodes=1)
    with run.load(cluster), run.timed("1, 2, 3, 5, 3, 2, 1 nodes"):
        for count in (2, 3, 5, 3, 2, 1):
            resize(cluster, count)


def two_lost_disks(run: Run) -> None:
    """Step 2: two of five nodes lose their disks at once."""
    cluster = run.site(nodes=5)
    with run.load(cluster), run.timed("both are rebuilt"):
        wipe(*cluster.nodes[3:])
        wait_rebuilt(cluster, *cluster.nodes[3:])


def twelve_nodes(run: Run) -> None:
    """Steps 3 and 4: each of more nodes stores less."""
    cluster = run.site(shards=12)
    with run.load(cluster), run.timed("3, 6, 12, 3 nodes"):
        for count in (6, 12):
            resize(cluster, count)
            run.figures.append(largest_share(cluster))
        resize(cluster, 3)


def zones(run: Run) -> None:
    """Step 4: three equal zones are balanced and at rest, and one of them fails."""
    cluster = run.site(shards=12)
    for node, zone in zip(cluster.nodes[:], "abc"):
        cluster.add_node(zone, node=node)
        cluster.add_node(zone)
    must(cluster.nodes[0].run("cluster", "wait"))
    before = cluster.site_map()
    time.sleep(60)
    after = cluster.site_map()
    run.figures.append(f"replicas {[node['replicas'] for node in after['nodes']]}, leaders "
                       f"{[node['leaders'] for node in after['nodes']]}; "
                       f"{after['version'] - before['version']} changes in a minute")
    with run.load(cluster):
        for node in after["nodes"]:
            if node["zone"] == "c":
                cluster.node(node["id"]).kill()
        time.sleep(3)


def dead_node(run: Run) -> None:
    """Step 4: the replicas of a dead node are replaced."""
    cluster = run.site(shards=12)
    resize(cluster, 4)
    must(cluster.run("cluster", "set", "--dead-after", "5s"))
    with run.load(cluster), run.timed("with --dead-after 5s, all copies are back"):
        cluster.nodes[2].kill()
        wait_until(lambda: all(sorted(shard["voters"]) == [1, 2, 4] for shard in cluster.site_map()["shards"]),
                   cluster.site_map)


def arbiter(run: Run) -> None:
    """Step 5: each node of two and an arbiter is killed in turn."""
    cluster = run.site(nodes=1)
    cluster.add_node()
    third = cluster.add_node(arbiter=True)
    with run.load(cluster):
        for node in cluster.nodes:
            if node is third:
                run.figures.append(f"the arbiter's peak memory: {peak_memory_mib(node.process.pid):.0f} MiB")
            node.kill()
            time.sleep(3)
            node.start()
            wait_until(lambda: cluster.run("cluster", "check").returncode == 0, "the node does not catch up")
            time.sleep(2)


SCENARIOS: dict[str, Callable[[Run], None]] = {
    scenario.__name__: scenario
    for scenario in (lost_disk, full_copies, two_lost_disks, twelve_nodes, zones, dead_node, arbiter)}


def main() -> None:
    parser = argparse.ArgumentParser(description=str(__doc__).splitlines()[0])
    parser.add_argument("bin", type=pathlib.Path, help="directory with the programs")
    parser.add_argument("--only", nargs="+", choices=SCENARIOS, default=list(SCENARIOS))
    parser.add_argument("--protocol", default="native", choices=("native", "http"))
    arguments = parser.parse_args()
    for name in arguments.only:
        with contextlib.ExitStack() as stack:
            run = Run(stack, arguments.bin, arguments.protocol)
            SCENARIOS[name](run)
        print(name, *run.figures, sep="\n    ", flush=True)


if __name__ == "__main__":
    main()
