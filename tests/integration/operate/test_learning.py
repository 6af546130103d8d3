"""Uplinks, gateways and the CLI learn their site's members and CA (client/common/net/site_directory.h)."""
import json
import re

import pytest

from harness import BIN, millrace, must, run, wait_success, wait_until
from harness.stored_uplink import Managed, clusters, site_with_center
from harness.waiting import COMMAND_PAUSE


@pytest.fixture(name="new_cluster")
def make_clusters(tmp_path_factory):
    with clusters(tmp_path_factory) as new_cluster:
        yield new_cluster


def eventually(condition, why):
    wait_until(condition, why, pause_max=COMMAND_PAUSE)


class Laptop:
    def __init__(self, cluster):
        self.file = cluster.dir / "laptop" / "client.conf"
        self.learned = self.file.with_name("client.conf.learned")
        token = cluster.admin("cluster", "invite", "--client", "laptop", "--role", "admin").strip()
        must(millrace("join", token, "--config", self.file))

    def run(self, *arguments, programs=BIN):
        return run(programs / "millrace", *arguments, environment={"MILLRACE_CONFIG": str(self.file)})


def text_of(path):
    return path.read_text() if path.exists() else ""


def has_saved_center(site, text):
    """Whether the site's log has it. No command shows the site's own documents."""
    return any(text.encode() in path.read_bytes() for path in site.node.dir.rglob("*.log") if path.is_file())


def problems(end):
    return json.dumps(json.loads(end.run("status", "--json").stdout)["problems"])


def test_a_center_grows_rotates_its_ca_and_loses_its_first_node_to_a_thief(new_cluster):
    site = site_with_center(new_cluster)
    hq, first = site.center.cluster, site.center.node
    laptop = Laptop(hq)
    invited = {path: path.read_text() for path in laptop.file.parent.iterdir()}
    with site.own:
        site.connect()
        site.wait_equal()
        history = site.admin("config", "history")
        second, third = hq.join(), hq.join()
        hq.admin("cluster", "wait")
        for _ in range(5):
            wait_success(lambda: first.run("ca", "rotate", "--yes"))
        rotated = hq.admin("ca", "show")
        eventually(lambda: laptop.run("db", "list").returncode == 0 and rotated in text_of(laptop.learned),
                   "the laptop has not caught up")

        assert first.stop() == 0
        wait_success(lambda: laptop.run("cluster", "revoke", 1, "--timeout", "1m"))
        present = wait_success(lambda: second.run("ca", "show"))
        eventually(lambda: laptop.run("db", "list").returncode == 0 and present in laptop.learned.read_text(),
                   "the laptop has not learned the new CA")
        assert f":{first.native}" not in laptop.learned.read_text()
        site.write("pump v=2 2")
        eventually(lambda: has_saved_center(site, present), "the site has not saved the center's CA")

    # The first node still has the revoked CA, and the only address that the invitations gave.
    second.kill()
    third.kill()
    first.start()
    eventually(lambda: "certificate" in laptop.run("db", "list").stderr, "the laptop accepts the stolen CA")
    with site.own:
        site.wait_failing("certificate")
        first.kill()
        second.start()
        third.start()
        site.write("pump v=3 3")
        eventually(lambda: laptop.run("export", "--db", "fleet").stdout.count("pump") == 3, "rows are missing")
    sources = json.loads(laptop.run("uplink", "status", "--json").stdout)["sources"]
    assert [source["state"] for source in sources] == ["active"]
    assert site.admin("config", "history") == history
    assert all(path.read_text() == text for path, text in invited.items())


def test_a_gateway_follows_its_site_and_reports_what_it_cannot_save(new_cluster):
    site = site_with_center(new_cluster)
    cluster, learned = site.cluster, site.config.with_name("gateway-site.learned")
    invited = site.config.with_name("gateway-site.yaml").read_text()
    with site.own:
        site.connect()
        eventually(lambda: f":{site.node.native}" in text_of(learned), "the gateway has saved nothing")
        obstacle = learned.with_name(learned.name + ".tmp")
        parked = learned.with_name("obstacle")  # The gateway removes an empty folder, so move a full one.
        (parked / "full").mkdir(parents=True)
        parked.rename(obstacle)
        site.admin("ca", "rotate")
        eventually(lambda: "its old one is still trusted" in problems(site), lambda: problems(site))
        obstacle.rename(parked)
        eventually(lambda: "cannot save" not in problems(site), lambda: problems(site))
        assert site.admin("ca", "show") in learned.read_text()
        second, third = cluster.join(), cluster.join()
        cluster.admin("cluster", "wait")
        eventually(lambda: f":{third.native}" in learned.read_text(), learned.read_text)

    # While the gateway is off, the only node that it was told of stops, and the CA rotates five times.
    assert site.node.stop() == 0
    for _ in range(5):
        wait_success(lambda: second.run("ca", "rotate", "--yes"))
    wait_success(lambda: second.run("write", "-", "--db", "plant", data="pump v=2 2"))
    with site.own:
        site.center.wait_rows("pump v=1 1", "pump v=2 2")
        present = wait_success(lambda: second.run("ca", "show"))
        eventually(lambda: present in learned.read_text(), learned.read_text)
    assert site.config.with_name("gateway-site.yaml").read_text() == invited


def test_the_gateway_of_a_node_tries_loopback(new_cluster):
    site = Managed(new_cluster(), center=True)
    joined = site.config.with_name("gateway-site.yaml")
    joined.write_text(re.sub(r", invitation \w+", ", node 1", joined.read_text()).replace("127.0.0.1", "127.0.0.2"))
    assert "refused" in millrace("status", "--node", f"127.0.0.2:{site.node.native}").stderr
    with site.own:
        eventually(lambda: f"127.0.0.1:{site.node.native}" in text_of(joined.with_suffix(".learned")),
                   "the gateway has not reached its node")
