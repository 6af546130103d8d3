"""Wrong clocks and expired certificates: the status names the cause, and the site recovers without a restart."""
import re
import signal
import ssl
import time
import types

import pytest
from harness import must, wait_until
from harness.clocks import DAY, Clocks
from harness.tls import Pki, configure, settings

pytestmark = pytest.mark.default_election_timeout

PERIOD = r"it is valid from 2\S+Z to 2\S+Z"


class DatedSite:
    """Three nodes with clocks of their own, and certificates from yesterday that last 90 days."""

    def __init__(self, make_cluster, tmp_path):
        self.cluster = make_cluster(shards=1)
        self.nodes = self.cluster.nodes
        self.clocks, self.pki = Clocks(self.cluster), Pki(tmp_path / "pki")
        self.pki.run("ca", "ca", **self.on_day(-100))
        for node in self.nodes:
            self.issue(node, -1)
            configure(node, settings(self.pki, node, "demand"))
            node.context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # Reads the status whatever the dates are.
            node.context.check_hostname = False
            node.context.verify_mode = ssl.CERT_NONE

    def on_day(self, day):
        """The environment for openssl to run on that day."""
        issuer = types.SimpleNamespace(number=0)
        self.clocks.set(issuer, day * DAY)
        return self.clocks.environment(issuer)

    def issue(self, node, day):
        self.pki.node(node.number, DAYS="90", **self.on_day(day))

    def set_clocks(self, day, nodes=None):
        for node in nodes or self.nodes:
            self.clocks.set(node, day * DAY)

    def start(self):
        self.clocks.start(*self.nodes)
        self.wait_agreed()

    def wait_agreed(self):
        self.cluster.wait_ready()
        wait_until(self.is_agreed, "the nodes do not agree on the time")

    def is_agreed(self):
        return all(node.status()["clock"]["site_time"] == "agreed" for node in self.nodes)

    def wait_stopped(self):
        wait_until(lambda: all(node.get("/ready")[0] == 503 for node in self.nodes), "the site keeps running")


def admin(node, *words):
    done = node.run(*words)
    return done.stdout + done.stderr


def problems(node):
    return {(problem["server"], problem["reason"]) for problem in node.status()["tls"]["problems"]}


def test_a_site_recovers_from_clocks_that_were_ahead(make_cluster, tmp_path):
    site = DatedSite(make_cluster, tmp_path)
    first, second, _ = site.nodes
    site.start()
    site.set_clocks(200)
    site.wait_stopped()

    # The third clock stays ahead, as does the time that its node has saved.
    site.set_clocks(0, [first, second])
    wait_until(lambda: first.get("/ready")[0] == 200, "setting the clocks does not reconnect the nodes")

    def agrees_on_today(node):
        status = node.status()  # For a moment, it still reports the agreement on the wrong day.
        return status["clock"]["site_time"] == "agreed" and abs(status["tls"]["time_unix_s"] - time.time()) < 600

    # A confirmation reaches only the nodes that are connected, and one of the two links may still be down.
    wait_until(lambda: must(first.run("cluster", "confirm-clock")) and all(map(agrees_on_today, site.nodes)),
               "the clocks are not confirmed")
    site.wait_agreed()
    wait_until(lambda: not any(problems(node) for node in site.nodes), "the status still has a problem")


def test_expired_certificates_are_named_and_renewed_without_a_restart(make_cluster, tmp_path):
    site = DatedSite(make_cluster, tmp_path)
    site.start()
    for node in site.nodes:
        assert node.stop() == 0
    site.set_clocks(150)

    # The first node to learn the time rejects the others, so they may never learn it. Either of the two can be first.
    *early, late = site.nodes
    cause = rf"this node's certificate has expired: {PERIOD}, and the site's time is 2\S+Z"

    def informed():
        return [node for node in early if re.search(cause, admin(node, "node", "status"))]

    site.clocks.start(*early)
    wait_until(informed, "no node learns that its certificate has expired")
    first = informed()[0]
    site.clocks.start(late)
    wait_until(lambda: "TLS: node 3's certificate has expired" in admin(first, "node", "status"), "no cause is given")
    wait_until(lambda: "this node's certificate has expired" in admin(late, "node", "status"), "node 3 gives no cause")
    site.wait_stopped()
    for text in (first.get("/ready")[1], admin(first, "node", "status"), admin(first, "status")):
        assert re.search(cause, text), text
    assert "renew the certificate" in admin(first, "status")
    assert f'millrace_tls_problem{{server="{first.number}",reason="expired"}} 1' in first.get("/metrics")[1]

    for node in site.nodes:
        site.issue(node, 149)
    site.wait_agreed()


def test_nodes_connect_with_clocks_that_stood_still_or_fell_back(make_cluster, tmp_path):
    site = DatedSite(make_cluster, tmp_path)
    for node, day in zip(site.nodes, (-1, 30, 60)):
        site.issue(node, day)
    site.clocks.set(site.nodes[1], 100 - time.time())
    site.start()
    wait_until(lambda: all(peer["up"] for node in site.nodes for peer in node.status()["nodes"]), "a link is down")
    text = site.nodes[2].wait_ready()
    assert re.search(f"this node's certificate is not yet valid: {PERIOD}", text), text


def test_a_reload_keeps_a_valid_certificate(make_cluster, tmp_path):
    site = DatedSite(make_cluster, tmp_path)
    node = site.nodes[0]
    site.start()
    serial = node.status()["tls"]["serial"]
    for day, cause in ((-95, "has expired"), (10, "is not yet valid")):
        site.issue(node, day)
        node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: f"not in use: the new certificate {cause}" in node.get("/ready")[1], "no cause is given")
        assert node.status()["tls"]["serial"] == serial and problems(node) == {(1, "reload_failed")}
    site.set_clocks(11)
    wait_until(lambda: node.status()["tls"]["serial"] != serial, "it is not used once it is valid")
    assert not problems(node)

    assert node.stop() == 0
    site.issue(node, -85)  # Expired for the site, but not by this node's clock.
    site.set_clocks(0, [node])
    site.clocks.start(node)
    wait_until(lambda: "TLS: node 3 rejects our certificate as expired" in admin(node, "node", "status"),
               "the node does not say why it is rejected")
    wait_until(lambda: problems(site.nodes[1]) == {(1, "expired")}, "its peer does not name it")
