"""What a node in a pod relies on. `./check.sh kubernetes` tests the chart itself."""
import json
import os

from harness import BIN, must, run, wait_until
from harness.tls import Pki, configure, settings


def test_a_host_keeps_its_id_until_it_is_removed(make_cluster):
    cluster = make_cluster(shards=1, workers=1).start()
    first = cluster.nodes[0]

    def add(*options):  # Nothing runs at this address.
        return must(cluster.run("cluster", "add", "--step", 100, 4, "127.0.0.4", "--peer-port", 1, *options))

    def remove(*hosts):
        return must(cluster.run("cluster", "remove", "--hosts", *hosts))

    def site():
        return json.loads(must(cluster.run("cluster", "nodes", "--json")))

    assert (add("--dry-run"), len(site()["nodes"])) == ("4\n", 3)
    assert (add(), add()) == ("4\n", "4\n")
    assert remove("127.0.0.5") == "nothing to change\n"
    assert remove("127.0.0.5", "127.0.0.4").startswith("node 4 is leaving the site\n")
    wait_until(lambda: site()["retired"] == [4], "node 4 is still a member")
    assert (add(), add()) == ("104\n", "104\n")
    assert must(cluster.run("cluster", "add", "--step", 100, 7, "127.0.0.1", "--peer-port", first.peer)) == "1\n"
    exhausted = cluster.run("cluster", "add", "--step", 65535, 4, "127.0.0.6")
    assert exhausted.returncode == 1 and "start with another ID" in exhausted.stderr


def test_the_default_of_workers_follows_the_affinity_mask(tmp_path):
    core = min(os.sched_getaffinity(0))
    printed = must(run("taskset", "-c", core, BIN / "millraced", "--dev", tmp_path, "--print-config"))
    assert "\nworkers: 1\n" in printed


def test_the_status_of_an_idle_node_shows_a_renewed_certificate(make_cluster, tmp_path):
    node, pki = make_cluster(nodes=1, shards=1, workers=1).nodes[0], Pki(tmp_path / "pki")
    pki.node(1, DAYS="10")
    configure(node, settings(pki, node, "accept"))  # The test's own requests do not use TLS.
    node.start()
    node.wait_ready()
    expires = node.status()["tls"]["expires_unix_s"]
    pki.node(1, DAYS="20")
    wait_until(lambda: node.metric("millrace_tls_certificate_expires_seconds") > expires, "the old certificate")
