"""What a node in a pod relies on. `./check.sh kubernetes` tests the chart itself."""
import json
import os
import re

from harness import BIN, ROOT, must, run, wait_until
from harness.tls import Pki, configure, settings


def test_the_chart_and_its_manual_have_the_version_of_the_project():
    version, = re.findall(r"^project\(millrace VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text(), re.MULTILINE)
    chart = (ROOT / "node/package/helm/Chart.yaml").read_text()
    assert re.findall(r"^(?:version|appVersion): (.*)", chart, re.MULTILINE) == [version, version]
    assert set(re.findall(r"/millrace:(\S+)", (ROOT / "docs/start/containers.md").read_text())) == {version}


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


def test_rows_survive_crashes_between_which_the_number_of_workers_changes(make_cluster):
    node = make_cluster(nodes=1, shards=4).nodes[0]
    for starts, workers in enumerate((5, 1, 3), 1):
        node.start("--set", f"workers={workers}")
        node.wait_ready()
        node.write("/write", "".join(f"room,series={series} n=1i {starts}\n" for series in range(50)))
        counted = must(node.run("query", "SELECT count(n) FROM room", "--format", "csv"))
        assert (node.status()["workers"], counted.split(",")[-1]) == (workers, f"{50 * starts}\n")
        node.kill()


def test_the_status_of_an_idle_node_shows_a_renewed_certificate(make_cluster, tmp_path):
    node, pki = make_cluster(nodes=1, shards=1, workers=1).nodes[0], Pki(tmp_path / "pki")
    pki.node(1, DAYS="10")
    configure(node, settings(pki, node, "accept"))  # The test's own requests do not use TLS.
    node.start()
    node.wait_ready()
    expires = node.status()["tls"]["expires_unix_s"]
    pki.node(1, DAYS="20")
    wait_until(lambda: node.metric("millrace_tls_certificate_expires_seconds") > expires, "the old certificate")
