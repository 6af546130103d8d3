"""A client that can reach one node can do everything, whatever the addresses in the topology lead to.

The site lists a proxy as the native port of each node, and the client is given a real port.
"""
import contextlib
import json
import subprocess

import pytest
from harness.influxql import last_column
from harness.link import Link
from harness.modbus import Devices, Gateway
from harness.programs import BIN, Load, must, spawn, wait_success
from harness.waiting import TIMEOUT, wait_until
from operate.test_access import SecuredSite

SERIES = 40


def lines(table, time=1):
    return "".join(f"{table},id={i} v=1 {time}\n" for i in range(SERIES))


@contextlib.contextmanager
def behind_proxies(site):
    with contextlib.ExitStack() as stack:
        site.links = [stack.enter_context(Link(node.native)) for node in site.nodes]
        for node in site.nodes:
            text = node.config.read_text()
            for other, link in zip(site.nodes, site.links):
                text = text.replace(f"id: {other.number}, host: 127.0.0.1, native_port: {other.native}",
                                    f"id: {other.number}, host: 127.0.0.1, native_port: {link.port}")
            node.config.write_text(text)
        yield site


@pytest.fixture(scope="module")
def proxied(make_shared_cluster):
    with behind_proxies(make_shared_cluster(shards=3)) as site:
        yield site.start()


@pytest.fixture(scope="module")
def namesake(make_shared_cluster):
    """Another site with the same name, node IDs and number of shards."""
    return make_shared_cluster(shards=3).start()


@pytest.fixture
def site(proxied):
    for node, link in zip(proxied.nodes, proxied.links):
        link.cut()
        link.restore()
        link.ports = [node.native]
    proxied.lead(proxied.nodes[1])  # Clients are given node 1, which would have nothing to relay if it led.
    return proxied


def through(site, *arguments, **options):
    return site.run(*arguments, node=site.nodes[0], **options)


@pytest.mark.parametrize("fault", ["resets", "hangs", "leads to one node", "leads to another site"])
def test_every_command_works(site, fault, request):
    for at, link in enumerate(site.links):
        if fault == "resets":
            link.cut()
        elif fault == "hangs":
            link.black_hole()
        elif fault == "leads to one node":
            link.ports = [site.nodes[0].native]
        else:
            link.ports = [request.getfixturevalue("namesake").nodes[at].native]
    database = fault.replace(" ", "_")
    wait_success(lambda: through(site, "db", "create", database))
    must(through(site, "write", "--db", database, "-", data=lines("tank")))
    assert last_column(site.nodes[1], database, "SELECT count(v) FROM tank") == [SERIES]
    must(through(site, "cluster", "wait"))
    status = json.loads(wait_success(lambda: through(site, "status", "--json")))
    assert [node["server"] for node in status["nodes"]] == [1, 2, 3]
    assert {node["site"]["site_id"] for node in status["nodes"]} == {site.nodes[0].status()["site"]["site_id"]}
    passes = [node.status()["scrub"]["passes"] for node in site.nodes]
    must(through(site, "scrub"))
    wait_until(lambda: all(node.status()["scrub"]["passes"] > before for node, before in zip(site.nodes, passes)),
               "a node does not scrub")
    assert len(must(through(site, "tail", "--db", database, "--name", "all", "--all", "--once")).splitlines()) == SERIES
    must(through(site, "delete", "--db", database, "--table", "tank", "--where", "id=7"))
    assert str(SERIES - 1) in must(through(site, "query", "--db", database, "SELECT count(v) FROM tank"))


def test_writes_go_directly_again_when_that_works(site):
    for link in site.links:
        link.cut()
    with Load("--nodes", f"127.0.0.1:{site.nodes[0].native}", "--db", "returns", "--series", SERIES, "--rate", 400,
              "--duration", TIMEOUT, "--verify") as load:
        site.wait_rows(load)
        before = sum(link.up for link in site.links)
        for link in site.links:
            link.restore()
        wait_until(lambda: sum(link.up for link in site.links) > before + 10_000, "no rows go directly")
        load.stop().verified()


def test_a_balancer_is_used_again_when_its_connection_breaks(site):
    for link in site.links:
        link.cut()
    with Link([node.native for node in site.nodes]) as service:
        writer = spawn(BIN / "millrace", "write", "--node", service.address, "--db", "service", "-",
                       stdin=subprocess.PIPE, text=True)
        with writer:
            for turn in range(1, 4):
                writer.stdin.write(lines("tank", turn))
                writer.stdin.flush()
                wait_until(lambda: str(turn * SERIES) in through(
                    site, "query", "--db", "service", "SELECT count(v) FROM tank").stdout, "rows are missing")
                service.cut()
                service.restore()
        assert writer.returncode == 0


def test_loadgen_sends_messages_to_the_given_address(site):
    for link in site.links:
        link.cut()
    with Load("--nodes", f"127.0.0.1:{site.nodes[0].native}", "--db", "devices", "--protocol", "messages",
              "--connections", 3, "--series", 3, "--rate", 30, "--duration", 1, "--verify") as load:
        load.verified()


def test_the_gateway_gets_leases_and_writes(site, tmp_path):
    def count():
        return last_column(site.nodes[0], "default", "SELECT count(a) FROM small GROUP BY device")

    must(through(site, "write", "-", data=lines("tank")))
    for link in site.links:
        link.black_hole()
    with Devices(tmp_path / "devices", {1: {"holding": {0: 7}}}) as devices, Link(site.nodes[0].native) as forward:
        members = [{"name": f"d{i}", "profile": "small", "every": "100ms"} for i in range(6)]
        config = {"site": {"nodes": forward.address}, "modbus": [{"bus": devices.urls()[0], "devices": members}],
                  "profiles": {"small": {"fields": {"a": {"holding": 0}}}}}
        with Gateway(tmp_path / "gateway.yaml", config):
            wait_until(lambda: len(count()) == len(members), count)
            forward.cut()
            before = max(count())
            forward.restore()
            wait_until(lambda: min(count()) > before + 10, count)


def test_an_error_names_the_address_that_cannot_be_reached(site):
    must(through(site, "write", "--db", "limited", "-", data=lines("tank")))
    for link in site.links:
        link.cut()
    with Link(site.nodes[0].native) as forward:
        writer = spawn(BIN / "millrace", "write", "--node", forward.address, "--db", "limited", "--timeout", 3, "-",
                       stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        writer.stdin.write(lines("tank", 2))
        writer.stdin.flush()
        wait_until(lambda: last_column(site.nodes[0], "limited", "SELECT count(v) FROM tank") == [2 * SERIES],
                   "no rows")
        forward.cut()
        errors = writer.communicate(lines("tank", 3), TIMEOUT)[1]
    assert writer.returncode != 0
    assert "cannot be reached at 127.0.0.1:" in errors, errors


def test_a_relay_permits_only_what_the_role_does(make_cluster, tmp_path):
    def run(who, *arguments, data=None):
        return secured.command(*arguments, "--node", f"127.0.0.1:{node.native}", *secured.flags(who), data=data)

    with behind_proxies(make_cluster(shards=3, workers=1)) as site:
        secured, node = SecuredSite(site), site.nodes[0]
        secured.add("line", "writer", "--db", "plant")
        secured.admin("cluster", "set", "--replicas", 1, "--yes")
        secured.admin("cluster", "wait")
        for link in site.links:
            link.cut()
        must(run("line", "write", "--db", "plant", "-", data=lines("tank")))
        assert str(SERIES) in must(run("reader.crt", "query", "--db", "plant", "SELECT count(v) FROM tank"))
        assert len(json.loads(wait_success(lambda: run("reader", "status", "--json")))["nodes"]) == 3
        assert "no permission" in run("line", "write", "--db", "other", "-", data=lines("tank")).stderr
        assert "the writer role" in run("reader", "write", "--db", "plant", "-", data=lines("tank")).stderr
        assert "the admin role" in run("reader", "scrub").stderr
        assert "the admin role" in run("reader", "backup", node.dir, tmp_path / "backup").stderr
        assert ": 3 shards" in must(run("admin", "backup", node.dir, tmp_path / "backup"))
