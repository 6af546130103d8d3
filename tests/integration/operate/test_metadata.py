"""A node whose replica of the meta group disagrees with the others is a problem, and the remedy repairs it."""
import itertools

from harness import wait_until
from harness.problems import listed, wait_healthy, wait_problem


def store(node, database):
    """The exit code 5 says that the change is stored, but that a node has not applied it."""
    done = node.run("config", "set", f"mqtt.database={database}", "--timeout", "1s")
    assert done.returncode == 5, done


def make_diverge(cluster):
    """The last node skips one change to the documents, and so all later ones."""
    first, last = cluster.nodes[0], cluster.nodes[-1]
    assert last.stop() == 0
    last.start(environment={"MILLRACE_FAULT": "meta.skip_change:fail:1"})
    cluster.lead(first)
    store(first, "skipped")
    store(first, "later")
    return first, last


def disagreeing(node):
    return [each["server"] for each in node.status()["problems"] if each["kind"] == "metadata"]


def follow_remedy(node):
    assert node.stop() == 0
    for name in "meta.mrc", "meta.mrc.copy":
        (node.dir / name).write_bytes(b"")
    node.start()
    node.wait_ready()


def test_the_node_that_disagrees_is_named_and_gets_the_state_of_the_others(make_cluster):
    cluster = make_cluster(shards=1, workers=1).start()
    first, last = make_diverge(cluster)
    problem = wait_problem(first, "metadata", "differ from those of nodes 1, 2")
    assert (problem["server"], problem["severity"], listed(first)[0]) == (3, "critical", 1)
    assert "empty meta.mrc and meta.mrc.copy" in problem["remedy"]
    # The command asks every node, whereas one node's list follows the reports of the others.
    assert wait_until(lambda: disagreeing(first), lambda: listed(first)) == [3]
    assert "the meta group skipped entry" in last.log.read_text()

    follow_remedy(last)
    wait_until(lambda: last.status()["documents"]["version"] == first.status()["documents"]["version"], last.tail)
    wait_healthy(first)
    assert not list(last.dir.glob("log.damaged*")), "it has kept its shards"


def test_it_is_found_while_the_log_keeps_advancing(make_cluster):
    cluster = make_cluster(shards=1, workers=1).start()
    first, _ = make_diverge(cluster)
    tables = itertools.count()

    def is_found():
        first.write("/write?db=plant", f"table{next(tables)} v=1 1")
        return disagreeing(first) == [3]

    wait_until(is_found, lambda: listed(first))
