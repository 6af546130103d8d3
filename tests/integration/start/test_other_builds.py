"""Nodes whose builds compress differently have segments of other sizes, and can still repair each other."""
import time

import pytest
from harness import total, wait_until

pytestmark = pytest.mark.default_election_timeout


def test_a_segment_is_repaired_with_one_of_another_size(make_cluster):
    cluster = make_cluster(shards=1, workers=1, settings="storage: {seal_bytes: 64KiB}\n")
    node, *others = cluster.nodes
    node.start(environment={"MILLRACE_FAULT": "segment.lz4:broken:1"})
    for other in others:
        other.start()
    cluster.wait_ready()
    now = time.time_ns()
    text = "".join(f'm s="{"x" * 50}{i * 7919 ** 9 % 10 ** 30}" {now + i}\n' for i in range(5000))
    wait_until(lambda: node.post("/write", text.encode())[0] == 204, "not written")
    wait_until(lambda: min(total(cluster, "segments")) > 0, "nothing was sealed")
    ours, theirs = (n.dir / "shard-0/00000001.mrs" for n in (node, others[0]))
    own = ours.read_bytes()
    assert len(own) > theirs.stat().st_size

    def start_with(contents):
        assert node.stop() == 0
        ours.write_bytes(contents)
        node.start()
        cluster.wait_ready()

    def repaired():
        status = node.status()
        return status["scrub"]["mended"] == 1 and not status["damaged"]

    start_with(own[:-1])
    wait_until(repaired, "it is not mended")
    assert ours.read_bytes() == theirs.read_bytes()

    # As after a crash between the good file and the manifest: nothing has to be fetched.
    start_with(own)
    wait_until(repaired, "the good file is not taken")
    assert ours.read_bytes() == own
    result = cluster.run("query", "--table", "m", "--format", "csv", "--consistency", "any", node=node)
    assert len(result.stdout.splitlines()) == 5001, result.stderr
