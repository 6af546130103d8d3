"""Sites that are upgraded node by node from an earlier release, under load: they work on, may go back
until the upgrade is ended, and then keep the old program out.
"""
import json
import pathlib
import re

import pytest

from harness import BIN, Load, mqtt, must, releases, run, wait_success

pytestmark = pytest.mark.default_election_timeout

REFUSED = 1  # Exit code of a program that cannot run with these files.
LEVEL = 13
# What it says then, by the level that it speaks.
# Releases that know the charter read it first. It has its new version once the node has the site map.
# If no version has changed since a release, it stops at the site's level.
REFUSAL = (r"(meta.mrc|charter): (written in version \d+, this program|unsupported format version \d+; this release) "
           rf"reads|meta.mrc: the site is at feature level {LEVEL}, but this release supports only")


def change(node, programs):
    """Stop a node, and start it with these programs."""
    assert node.stop() == 0, node.tail()
    node.bin = pathlib.Path(programs)
    node.start()
    node.cluster.wait_ready()


def expect_level(cluster, level):
    """The upgrade cannot be ended: a node does not speak more."""
    result = cluster.run("cluster", "finalize")
    # An old leader knows of no higher level, so it finds nothing left to do.
    assert (result.returncode == 1 and "upgrade" in result.stderr
            or level > 1 and result.stdout == f"the site speaks level {level}\n"), result
    assert f"nodes, level {level}" in cluster.run("status").stdout.splitlines()[0]
    assert cluster.run("role", "set", "early", "reader").returncode == (level == 1), "0.1.0 would stop at this entry"
    status = wait_success(lambda: cluster.nodes[0].run("status", "--json"))
    assert len(json.loads(status)["nodes"]) == 3, "old nodes are asked directly"


# Native clients find the leaders themselves; over HTTP the nodes forward rows.
@pytest.mark.parametrize("release, protocol", [
    releases.param(release, protocol) for release in releases.LEVELS for protocol in ("native", "http")])
def test_a_site_is_upgraded_goes_back_and_is_finalized_under_load(make_cluster, release, protocol):
    cluster = make_cluster()
    new, old = cluster.nodes[0].bin, releases.programs(release)
    for node in cluster.nodes:
        node.bin = old
    cluster.start()
    level = cluster.nodes[0].status().get("speaks", 1)
    assert level == releases.LEVELS[release]
    if level > 1:
        cluster.finalize()
    load = cluster.load("--protocol", protocol, "--duration", "3600", "--series", "500", "--batch", "100",
                        "--rate", "10000", "--verify")
    cluster.wait_rows(load)
    first, second, third = cluster.nodes
    change(first, new)
    expect_level(cluster, level)
    change(second, new)
    expect_level(cluster, level)
    change(second, old)
    change(first, old)
    for node in cluster.nodes:
        change(node, new)
    result = cluster.run("cluster", "finalize")
    assert result.returncode == 0, result
    assert [node.status()["level"] for node in cluster.nodes] == [LEVEL] * 3

    if level == LEVEL:  # Finalizing has changed nothing, so the node can still be rolled back.
        change(third, old)
        cluster.wait_rows(load)
        assert third.stop() == 0
    else:
        assert third.stop() == 0
        third.bin = old
        third.start()
        assert third.wait_exit() == REFUSED, third.tail()
        assert re.search(REFUSAL, third.tail())
    third.bin = new
    third.start()
    cluster.wait_ready()
    cluster.wait_rows(load)
    load.stop().verified()
    cluster.wait_equal()


@releases.needs("0.4.0")
@pytest.mark.parametrize("library", [releases.FIRST, "0.4.0"])
def test_an_upgraded_site_grows_while_an_old_library_writes(make_cluster, library):
    cluster = make_cluster(workers=1)
    new = cluster.nodes[0].bin
    for node in cluster.nodes:
        node.bin = releases.programs("0.4.0")
    cluster.start().finalize()
    load = Load("--nodes", cluster.natives(), "--rate", "500", "--batch", "50", "--series", "200", "--duration", "3600",
                "--verify", "--json", "-", programs=releases.programs(library))
    cluster.loads.append(load)
    cluster.wait_rows(load)
    for node in cluster.nodes:
        change(node, new)
    refused = cluster.run("cluster", "add", "4", "127.0.0.1")
    assert refused.returncode == 1 and "cluster finalize" in refused.stderr, refused
    cluster.finalize()
    added = cluster.add_node()
    cluster.remove_node(cluster.nodes[0])
    assert all(added.number in shard["voters"] for shard in cluster.site_map()["shards"])
    cluster.wait_rows(load)
    assert '"errors": {}' in load.stop().verified()


@pytest.mark.parametrize("release", [releases.PREVIOUS, releases.param("0.6.0")])
@pytest.mark.parametrize("nodes", ["previous", "current"])
def test_both_releases_accept_the_tokens_of_both(make_cluster, release, nodes):
    programs = {"previous": releases.programs(release), "current": BIN}
    site = make_cluster(nodes=1, programs=programs[nodes], settings="access: {required: true}\n")
    node = site.nodes[0]
    node.config.write_text(node.config.read_text() + f"mqtt: {{port: {node.native + 4}}}\n")
    node.start()
    admin = ("--node", node.dir / "admin.sock")
    wait_success(lambda: run(BIN / "millrace", "role", "set", "device", "admin", *admin))
    tokens = [must(run(each / "millrace", "token", "add", "device", *admin)).strip() for each in programs.values()]
    assert len(tokens[1]) == 30
    enrolled = run(BIN / "millrace", "role", "enroll", "-", "writer", *admin,
                   data="".join(f"meter-{number}\n" for number in range(1100)))
    has_many = nodes == "current" or releases.LEVELS[release] >= 9
    assert enrolled.returncode == 0 if has_many else not enrolled.stdout and "finalize" in enrolled.stderr, enrolled
    lists = [sorted(must(run(each / "millrace", "role", "list", *admin)).splitlines()) for each in programs.values()]
    assert lists[0] == lists[1] and len(lists[0]) == 2 + 1100 * has_many
    for token in tokens:
        for each in programs.values():
            address = f"millrace://127.0.0.1:{node.native}?token={token}"
            wait_success(lambda: run(each / "millrace", "db", "list", "--node", address))
            mistaken = run(each / "millrace", "db", "list", "--node", token)
            assert mistaken.returncode != 0 and token not in mistaken.stderr
        assert node.get("/query?q=SHOW+DATABASES&p=" + token + "&u=x", node.http)[0] == 200
        with mqtt.Client(node.native + 4, password=token) as client:
            assert client.reason == 0
