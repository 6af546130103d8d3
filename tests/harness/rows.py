"""Sample rows in the table d, for tests that are about something else: writing, reading back and counting them."""
import random

from .cluster import total
from .programs import must
from .waiting import wait_until

START = 1_700_000_000_000_000_000


def write_rows(node, turn, count=500):
    text = "".join(f"d,k=k{i % 50} v={turn},w={i} {START + turn * count + i}\n"
                   for i in range(count))
    node.write("/write", text)


def read(cluster, node, level="leader"):
    result = cluster.run("query", "--table", "d", "--format", "csv", "--consistency", level,
                         node=node)
    assert result.returncode == 0, (node.number, level, result.stderr, node.tail())
    return sorted(result.stdout.splitlines())


def numbered_rows(first, count):
    return "".join(f"d,k=k{i % 20} v={i}i {START + i}\n" for i in range(first, first + count)).encode()


def post_rows(node, first, count):
    return node.post("/write", numbered_rows(first, count))


def post_times(node, database, times, series=20):
    text = "".join(f"d,k=k{i % series} v={i}i {at}\n" for i, at in enumerate(times))
    return node.post(f"/write?db={database}&precision=ns", text.encode())


def fill(cluster, turns=4, count=5000):
    """Write incompressible rows, so that the shards seal, and return all of them."""
    chance = random.Random(1)
    for turn in range(turns):
        text = "".join(f"d,k=k{i % 50} v={chance.random()},w={chance.random()} "
                       f"{START + turn * count + i}\n" for i in range(count))
        cluster.nodes[turn % 3].write("/write", text)
    wait_until(lambda: min(total(cluster, "segments")) > 0, "nothing was sealed")
    cluster.wait_equal()
    whole = read(cluster, cluster.nodes[0])
    assert len(whole) - 1 == turns * count
    return whole


def count_rows(cluster, *options, node=None):
    """The number of rows that a query finds, through all nodes or one alone."""
    lines = must(cluster.run("query", "--table", "d", "--agg", "count", "--field", "v", "--format", "csv", *options,
                             node=node)).split()
    return int(lines[1].split(",")[-1]) if len(lines) > 1 else 0  # The first line is the header.
