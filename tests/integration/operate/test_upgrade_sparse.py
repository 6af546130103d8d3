"""Sparse rows and many small tables across the upgrade to feature level 12, with kills during it."""
import random
import time

import pytest

from harness import BIN, TIMEOUT, must, releases, wait_success, wait_until

pytestmark = pytest.mark.default_election_timeout

PAST = (int(time.time()) // 86400 - 3) * 86400
PLCS, TAGS, METRICS = 10, 500, 40
NO_QUIET_MINUTE = {"MILLRACE_FAULT": "rule.quiet:broken:1"}  # Otherwise a conversion waits that long.


class Plant:
    """Writes rows of PLCs with their own tags, and samples of many metrics. It remembers every value."""

    def __init__(self):
        self.chance, self.second, self.values = random.Random(1), PAST, {}

    def line(self, series, fields):
        self.values |= {(series, name, f"{self.second}000000000"): value for name, value in fields.items()}
        return f"{series} {','.join(f'{name}={value}' for name, value in fields.items())} {self.second}\n"

    def write(self, node, seconds):
        lines = []
        for _ in range(seconds):
            self.second += 1
            for plc in range(PLCS):
                tags = self.chance.sample(range(plc * TAGS, (plc + 1) * TAGS), 3)
                lines.append(self.line(f"plant,plc={plc}", {f"t{tag}": self.value_of(tag) for tag in tags}))
            if self.second % 10 == 0:
                lines += [self.line(f"metric{metric},job=a", {"value": self.value_of(2)}) for metric in range(METRICS)]
        node.write("/write?db=plant&precision=s", "".join(lines))

    def value_of(self, tag):
        number = self.chance.randrange(10000)
        return [f"{number}i", f'"state {number % 7}"', f"{number}.5", "true"][tag % 4]


def exported(node):
    rows = (line.replace("state ", "state_").split() for line in wait_success(
        lambda: node.run("export", "--db", "plant")).splitlines())
    return {(series, name, time_ns): value.replace("state_", "state ") for series, fields, time_ns in rows
            for name, value in (field.split("=") for field in fields.split(","))}


def seal(node):
    wait_success(lambda: node.run("delete", "--db", "plant", "--table", "plant", "--where", "plc=none", "--yes"))


def segments(node):
    """The contents of the node's segments by their names. A file may vanish at any time."""
    try:
        return {path.name: path.read_bytes() for path in (node.dir / "shard-0").glob("*.mrs")}
    except FileNotFoundError:
        return segments(node)


def wait_identical(cluster, condition):
    """Wait until all replicas have the same segments, byte for byte, and those satisfy a condition."""
    def are_identical():
        first, *others = (segments(node) for node in cluster.nodes)
        return first and others == [first] * 2 and condition(first.values()) and first

    return wait_until(are_identical, lambda: [{name: (len(data), data[8]) for name, data in segments(node).items()}
                                              for node in cluster.nodes], 2 * TIMEOUT).values()


def restart(node, programs):
    node.kill()
    node.bin = programs
    node.start(environment=NO_QUIET_MINUTE)
    node.cluster.wait_ready()


@pytest.mark.long
@pytest.mark.parametrize("release", [releases.param("0.12.8")])
def test_values_stay_the_same_and_segments_shrink(make_cluster, release):
    cluster, plant = make_cluster(shards=1), Plant()
    for node in cluster.nodes:
        node.bin = releases.programs(release)
    cluster.start().finalize()
    plant.write(cluster.nodes[0], 400)
    for node in cluster.nodes:
        restart(node, BIN)
        plant.write(node, 20)
        plant.write(node, 20)
        seal(node)
    old = wait_identical(cluster, lambda files: any(len(data) > 2 << 20 for data in files))
    assert {data[8] for data in old} == {4}, "the site could not be rolled back"
    assert exported(cluster.nodes[0]) == plant.values

    cluster.finalize()
    for node in cluster.nodes:  # Each replays mixed sections from its log.
        plant.write(node, 20)
        plant.write(node, 20)
        restart(node, BIN)
    assert exported(cluster.nodes[1]) == plant.values
    seal(cluster.nodes[0])
    restart(cluster.wait_leader(), BIN)
    wait_identical(cluster, lambda files: sum(map(len, files)) < 30 * len(plant.values))
    cluster.wait_equal()
    assert exported(cluster.nodes[2]) == plant.values
    assert cluster.nodes[0].stop() == 0
    must(cluster.nodes[0].run("fsck", cluster.nodes[0].dir))
