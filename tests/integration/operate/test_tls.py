"""A site changes over to TLS and renews its keys under load. test_tls_matrix.py has who is not let in."""
import time

import pytest

from harness import wait_until
from harness.frames import hello
from harness.tls import Pki, ask, configure, connect, settings, uri

pytestmark = pytest.mark.default_election_timeout

CLIENT_RELOAD_S = 7  # Over twice TLS_LOOK_MS. The load generator does not tell when it has reloaded its files.


@pytest.fixture
def pki(tmp_path):
    pki = Pki(tmp_path / "pki")
    for number in (1, 2, 3):
        pki.node(number)
    pki.leaf("client", uri("client/press-3"))
    return pki


def check(cluster, load):
    """End a load. Every request worked, and every row is there once."""
    cluster.wait_rows(load)
    result = load.stop().summary()
    assert result["errors"] == {}, result
    assert result["verify"]["acknowledged"] == result["verify"]["read"] > 0


def start_load(cluster, *flags):
    load = cluster.load("--verify", "--duration", "3600", "--rate", "2000", "--batch", "100", "--json", "-", *flags)
    cluster.wait_rows(load)
    return load


def restart(cluster, node):
    assert node.stop() == 0
    node.start()
    cluster.wait_ready()


def test_a_site_changes_over_under_load(make_cluster, pki):
    """Plain, accept, demand, node by node. Clients follow when all nodes accept."""
    cluster = make_cluster()
    cluster.start()
    load = start_load(cluster)
    for node in cluster.nodes:
        configure(node, settings(pki, node, "accept"))
        restart(cluster, node)
    check(cluster, load)
    load = start_load(cluster, *pki.flags("client"))
    for node in cluster.nodes:
        configure(node, settings(pki, node, "demand"))
        node.context = pki.context("client")
        restart(cluster, node)
    check(cluster, load)
    assert cluster.run("status").returncode == 3, "without TLS nobody is let in"
    for node in cluster.nodes:
        assert node.status()["tls"]["identity"] == uri(f"node/{node.number}")


def is_let_in(cluster, context):
    return [bool(ask(node.native, context)) for node in cluster.nodes]


def expect_cut(cluster, context, path, text):
    """Connections that are open end when this file is written."""
    node = cluster.nodes[0]
    with connect(node.native, context) as native, connect(node.http, context) as web:
        native.sendall(hello())
        web.sendall(b"GET /ping HTTP/1.1\r\n\r\n")
        assert native.recv(4096) and web.recv(4096)
        began = time.monotonic()
        path.write_text(text)
        assert native.recv(4096) == web.recv(4096) == b""
        print(f"{path.name}: cut after {time.monotonic() - began:.1f} s")
    wait_until(lambda: not any(is_let_in(cluster, context)), "it is let in again")


def test_certificates_and_cas_change_under_load(make_cluster, pki):
    """No process restarts, and no request fails. Open connections end with their certificate or its CA."""
    cluster = make_cluster()
    pki.leaf("stolen", uri("client/stolen"))
    pki.path("deny").write_text("")
    for node in cluster.nodes:
        configure(node, settings(pki, node, "demand", deny=True))
        node.context = pki.context("client")
    cluster.start()
    pki.leaf("old", uri("client/old"))
    load = start_load(cluster, *pki.flags("client"))

    expect_cut(cluster, pki.context("stolen"), pki.path("deny"), uri("client/stolen") + "\n")

    before = pki.path("ca.crt").read_text()
    pki.ca("next")
    after = pki.path("next.crt").read_text()
    pki.path("ca.crt").write_text(before + after)
    pki.leaf("probe", uri("client/probe"), ca="next")
    wait_until(lambda: all(is_let_in(cluster, pki.context("probe"))), "a node does not trust the new CA")
    time.sleep(CLIENT_RELOAD_S)
    serials = [node.status()["tls"]["serial"] for node in cluster.nodes]
    for number in (1, 2, 3):
        pki.node(number, ca="next")
    pki.leaf("client", uri("client/press-3"), ca="next")
    new = pki.context("client")
    wait_until(lambda: all(is_let_in(cluster, new)), "the new certificate is refused")
    for node in cluster.nodes:
        node.context = new
    wait_until(lambda: all(node.status()["tls"]["serial"] not in serials for node in cluster.nodes),
               "a node keeps its old certificate")
    time.sleep(CLIENT_RELOAD_S)
    expect_cut(cluster, pki.context("old"), pki.path("ca.crt"), after)
    check(cluster, load)


def test_a_client_that_waits_for_100_continue_gets_it_over_tls(make_cluster, pki):
    cluster = make_cluster(nodes=1, shards=1)
    node = cluster.nodes[0]
    configure(node, settings(pki, node, "demand"))
    node.context = pki.context(None)
    cluster.start()
    with connect(node.http, node.context) as stream, stream.makefile("rb") as responses:
        stream.sendall(b"POST /write?db=plant HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 5\r\n\r\n")
        assert responses.read(25) == b"HTTP/1.1 100 Continue\r\n\r\n"
        stream.sendall(b"t v=1")
        assert responses.readline().startswith(b"HTTP/1.1 204 ")
