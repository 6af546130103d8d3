"""Files of one node are damaged, while it runs and while it is stopped: every damage is found, no
reader sees it, and the node mends itself from the others."""
import hashlib
import itertools
import json
import os
import random
import time

import pytest

from harness import SEED, TIME_SCALE, repetitions, shard_files, wait_until
from harness.faults import flip

pytestmark = pytest.mark.default_election_timeout

# Damages of each kind of file: few for each change, 1000 by hand.
COUNT = repetitions("DAMAGES", 4)
NOW = time.time_ns()  # In a window that is not over: its few segments stay as they are.
SETTINGS = "storage: {seal_bytes: 64KiB}\n"
KINDS = {"segment": "shard-*/*.mrs", "catalog": "shard-*/*.mrc", "manifest": "shard-*/manifest.mrm*",
         "meta": "meta.mrc*"}
KINDS = {kind: KINDS[kind] for kind in os.environ.get("KINDS", ",".join(KINDS)).split(",")}
LEVELS = ("leader", "linearizable", "any")


class SealedSite:
    """Three nodes with sealed rows, at rest, and what they answer."""

    def __init__(self, make_cluster, **options):
        self.cluster = make_cluster(shards=2, workers=2, settings=SETTINGS, **options)
        self.cluster.start()
        self.nodes = self.cluster.nodes
        self.chance = random.Random(SEED)
        turns = itertools.count()
        wait_until(lambda: all(s["segments"] >= 2 for s in self.nodes[0].status()["shards"]) or self.write(next(turns)),
                   "nothing was sealed")
        for node in self.nodes:
            node.wait_schema_saved(b"d")
        self.settle()
        self.whole = self.read(self.nodes[0], "leader")
        assert len(self.whole.splitlines()) > 1000

    def write(self, turn):
        # Random numbers fill a segment with few rows. The tests read all of them often, and integers print fastest.
        def fields():
            return f"v={self.chance.random()}" + "".join(f",{name}={self.chance.getrandbits(63)}i" for name in "wxyz")

        text = "".join(f"d,k=k{i % 97},t={turn % 7} {fields()} {NOW + turn * 1000 + i}\n" for i in range(1000))
        self.nodes[turn % 3].write("/write", text)

    def settle(self):
        """Until replicas are equal and no seal runs."""
        def is_settled():
            self.cluster.wait_equal()
            shards = [s for n in self.nodes for s in n.status()["shards"]]
            return not any(s["sealing"] for s in shards) and self.is_equal()

        wait_until(is_settled, "the replicas' files do not become equal")

    def digests(self, node):
        """Of all files that replicas have in common."""
        return {name: hashlib.sha256(contents).hexdigest()
                for name, contents in sorted(shard_files(node).items())}

    def is_equal(self):
        return len({json.dumps(self.digests(node)) for node in self.nodes}) == 1

    def ask(self, node, level):
        return self.cluster.run("query", "--table", "d", "--format", "csv", "--consistency", level,
                                node=node)

    def read(self, node, level):
        result = self.ask(node, level)
        assert result.returncode == 0, (node.number, level, result.stderr)
        return "\n".join(sorted(result.stdout.splitlines()))

    def files(self, node, kind):
        return [path for path in sorted(node.dir.glob(KINDS[kind])) if path.suffix != ".tmp"]

    def numbers(self, node, kind):
        """Each file's number on the disk: one that is written anew has another one."""
        return {path.name: path.stat().st_ino for path in self.files(node, kind)}

    def scrub(self, node):
        result = self.cluster.run("scrub")
        assert result.returncode == 0, (result.stdout, result.stderr, node.tail())


def expect_all_good(site, good):
    """Every node answers right at every level, and has the files that it had."""
    for node in site.nodes:
        for level in LEVELS:
            assert site.read(node, level) == site.whole, (node.number, level)
        assert site.digests(node) == good, node.number


def is_restored(site, node, kind, path, before, numbers):
    """As it was; meta.mrc is written anew at its owner's next tick, and the copy behind it, perhaps
    with a later index of the log. (Times of files say little: the clock for them may be behind.)
    One that is still to be written would take the next flip with it."""
    if kind != "meta":
        return path.read_bytes() == before
    now = site.numbers(node, kind)
    return all(now[name] != number for name, number in numbers.items()) and \
        len({copy.read_bytes() for copy in site.files(node, kind)}) == 1


def damage_running(site, kind, count, chance):
    took, reads = [], 0
    for turn in range(count):
        node = chance.choice(site.nodes)
        path = chance.choice(site.files(node, kind))
        found = node.status()["scrub"]["found"]
        before, numbers = path.read_bytes(), site.numbers(node, kind)
        at = chance.randrange(path.stat().st_size)
        flip(path, at, chance)
        start = time.monotonic()
        if kind == "segment" and turn % 2:  # A reader may be the first to meet it.
            level = chance.choice(LEVELS)
            assert site.read(node, level) == site.whole, (path, at, level)
            reads += 1
        site.scrub(node)
        took.append(time.monotonic() - start)
        assert node.status()["scrub"]["found"] > found, (path, at)
        wait_until(lambda: is_restored(site, node, kind, path, before, numbers), (path, at))
        if turn % 10 == 0 or count < 50:
            for level in LEVELS:
                reader = chance.choice(site.nodes)
                assert site.read(reader, level) == site.whole, (path, at, level)
                reads += 1
    took.sort()
    print(f"{kind}: {count} flips while it runs, all found and mended; {reads} reads, 0 wrong; "
          f"flip to mended: median {took[len(took) // 2]:.2f} s, longest {took[-1]:.2f} s")


def test_damage_while_it_runs(make_cluster):
    """Found by the scrub or by a reader; mended; nobody sees it."""
    chance = random.Random(SEED)
    print(f"SEED={SEED} DAMAGES={COUNT}")
    site = SealedSite(make_cluster)
    good = site.digests(site.nodes[0])
    for kind in KINDS:
        damage_running(site, kind, COUNT, chance)
        expect_all_good(site, good)


def damage_stopped(site, kind, count, chance):
    """All of `count` bits in files of a kind, no two copies of one thing, on one node."""
    node = chance.choice(site.nodes)
    site.cluster.wait_ready()
    assert node.stop() == 0
    files = site.files(node, kind)
    if kind in ("manifest", "meta"):
        copies = chance.choice((True, False))
        files = [path for path in files if path.name.endswith(".copy") == copies]
    hit = chance.sample(files, min(count, len(files)))
    for path in hit:
        flip(path, chance.randrange(path.stat().st_size), chance)
    node.start()
    start = time.monotonic()
    site.cluster.wait_ready()
    for level in LEVELS:
        assert site.read(node, level) == site.whole, (kind, level, node.tail())
    site.scrub(node)
    took = time.monotonic() - start
    assert node.log.read_text(errors="replace").count("corrupt") > 0
    return len(hit), took


def test_damage_while_it_is_stopped(make_cluster):
    """It starts all the same, and mends itself."""
    chance = random.Random(SEED)
    print(f"SEED={SEED} DAMAGES={COUNT}")
    site = SealedSite(make_cluster)
    good = site.digests(site.nodes[0])
    for kind in KINDS:
        flips, took = 0, []
        while flips < max(COUNT // 10, 2):
            hit, seconds = damage_stopped(site, kind, max(1, COUNT // 10), chance)
            flips += hit
            took.append(seconds)
        site.settle()
        expect_all_good(site, good)
        print(f"{kind}: {flips} flips in {len(took)} stops, all mended; start to mended: longest "
              f"{max(took):.2f} s")


@pytest.mark.parametrize("place", ("mend.piece", "mend.install"))
def test_a_node_that_dies_while_it_mends_goes_on_when_it_starts(make_cluster, place):
    site = SealedSite(make_cluster)
    good = site.digests(site.nodes[0])
    node = site.nodes[2]
    for kind in ("segment", "catalog"):
        assert node.stop() == 0
        path = max(site.files(node, kind), key=lambda path: path.stat().st_size)
        os.truncate(path, path.stat().st_size - 1)
        node.start(environment={"MILLRACE_FAULT": f"{place}:kill:1"})
        node.wait_exit()
        node.start()
        site.cluster.wait_ready()
        site.scrub(node)
        site.settle()
        expect_all_good(site, good)


def test_a_leader_that_cannot_mend_hands_over_and_does_not_take_it_back(make_cluster):
    site = SealedSite(make_cluster)
    leader = site.cluster.wait_leader(0)
    assert leader.stop() == 0
    leader.start(environment={"MILLRACE_FAULT": "mend.piece:broken:1"})
    site.cluster.lead(leader)
    path = max(leader.dir.glob("shard-0/*.mrs"), key=lambda path: path.stat().st_size)
    before = path.read_bytes()
    with open(path, "r+b") as file:
        file.seek(100)
        file.write(bytes(byte ^ 255 for byte in before[100:110]))
    assert site.cluster.run("scrub", "--no-wait").returncode == 0
    wait_until(lambda: leader.status()["damaged"], "the damage is not found")
    assert "millrace_damaged_files 1" in leader.get("/metrics")[1]
    wait_until(lambda: leader.status()["shards"][0]["leader"] != leader.number, "it still leads")
    for _ in range(20):  # Longer than a leader waits to give it back.
        assert leader.status()["shards"][0]["leader"] != leader.number
        for level in LEVELS:
            assert site.read(leader, level) == site.whole, level
        time.sleep(0.3)
    text = site.cluster.run("status").stdout
    assert f"shard-0/{path.name}" in text, text
    assert leader.stop() == 0
    assert path.read_bytes() != before, "it is kept until there is a good one"
    leader.start()
    site.cluster.wait_ready()
    assert site.cluster.run("scrub").returncode == 0
    assert path.read_bytes() == before


def test_what_is_damaged_everywhere_is_refused_by_name_and_comes_back(make_cluster):
    site = SealedSite(make_cluster)
    good = site.digests(site.nodes[0])
    name = sorted(site.nodes[0].dir.glob("shard-1/*.mrs"))[0].relative_to(site.nodes[0].dir)
    before = (site.nodes[0].dir / name).read_bytes()
    for node in site.nodes:
        with open(node.dir / name, "r+b") as file:
            file.seek(100)
            file.write(bytes(byte ^ 255 for byte in before[100:110]))
    for level in LEVELS:
        result = site.cluster.run("query", "--table", "d", "--consistency", level, "--timeout", 4 * TIME_SCALE)
        assert result.returncode != 0 and str(name) in result.stderr, (level, result)
    for node in site.nodes:
        assert [d["file"] for d in node.status()["damaged"]] == [name.name], node.status()
        assert (node.dir / name).exists()
    # An operator has a copy of it.
    (site.nodes[1].dir / name).write_bytes(before)
    site.scrub(site.nodes[1])
    expect_all_good(site, good)
