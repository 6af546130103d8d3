"""A center shows its fleet. The unit tests of node/site/fleet have the long silences and the large fleets."""
import json
import time

import pytest
from harness import frames, must, wait_until
from harness.problems import add_udp_port, listed, lose_a_row, wait_healthy, wait_problem
from harness.reporting_site import CONTACTS, REGISTRY, ReportingSite, fleet, report, wait_site
from harness.uplink import Center, Site

pytestmark = pytest.mark.default_election_timeout


def silent(node):
    return [problem for problem in listed(node)[1] or [] if problem["kind"] == "site_silent"]


def kill_meta_leader(cluster):
    """Returns the node that was killed, and one that runs."""
    number = wait_until(lambda: cluster.nodes[0].status()["meta_leader"], "the meta group has no leader")
    cluster.node(number).kill()
    return cluster.node(number), next(node for node in cluster.nodes if node.is_up())


def test_a_site_reports_its_problems_and_is_missed_across_failovers(make_cluster):
    center = Center(make_cluster(shards=1), tls=True)
    edge = make_cluster(nodes=1, shards=1, workers=1)
    add_udp_port(edge.nodes[0])
    site = Site(edge, center)
    lose_a_row(edge.nodes[0])
    loss = wait_problem(edge.nodes[0], "flow_loss")
    assert "never heard" in center.admin("fleet")
    with site.gateway():
        shown = wait_site(center, "ship-7", lambda each: each["problems"] and len(each["problems"]) == 1)
        assert (shown["state"], shown["version"]) == ("connected", edge.nodes[0].status()["version"])
        assert (shown["problems"][0]["cause"], shown["problems"][0]["severity"]) == (loss["cause"], "critical")
        assert shown["lag_s"] is not None and abs(shown["last_contact_unix_s"] - time.time()) < 300
        table = center.run("fleet")
        assert table.returncode == 1 and loss["cause"] in table.stdout and shown["id"] in table.stdout

        # Whether or not its own node was the leader, the new one learns the report.
        killed, other = kill_meta_leader(center.cluster)
        wait_site(center, "ship-7", lambda each: each["state"] == "connected" and each["problems"])
        assert not silent(other)
        killed.start()
    center.admin("config", "set", "fleet.patience=1s")
    problem = wait_problem(other, "site_silent", "site ship-7 is silent")
    assert problem["severity"] == "critical" and f"uplink dismiss {shown['id']}" in problem["remedy"]
    center.admin("acknowledge", problem["id"])
    center.admin("config", "set", "fleet.patience_by_site=ship-*=14d")
    wait_site(center, "ship-7", lambda each: each["state"] == "disconnected")
    center.admin("config", "unset", "fleet.patience_by_site")
    contact = wait_site(center, "ship-7", lambda each: each["state"] == "silent")["last_contact_unix_s"]

    for node in center.cluster.nodes:
        assert node.stop() == 0
    center.cluster.start()
    assert wait_problem(other, "site_silent")["acknowledged"]
    after = fleet(center)["ship-7"]
    assert (after["state"], after["version"], after["problems"]) == ("silent", shown["version"], None)
    assert contact - 3600 <= after["last_contact_unix_s"] <= contact
    center.admin("uplink", "dismiss", shown["id"])
    wait_healthy(other)
    assert json.loads(center.admin("fleet", "--json")) == {"sites": []}


def test_an_uplink_that_fails_right_after_each_claim_says_so(make_cluster):
    center = Center(make_cluster(nodes=1, shards=1, workers=1))
    site = Site(make_cluster(nodes=1, shards=1, workers=1), center)
    site.write("pump v=1 1")
    center.admin("db", "drop", "fleet", "--yes")
    with site.gateway():
        wait_site(center, "ship-7", lambda each: any("dropped" in one["cause"] for one in each["problems"] or []))


def test_a_site_speaks_only_for_itself_and_its_text_stays_text(make_cluster):
    cluster = make_cluster(nodes=1, shards=1, settings="access: {required: true}\n")
    node = cluster.nodes[0]
    node.start()
    center = Center(cluster)
    tokens = {name: center.admit(name, cluster.dir / name) and (cluster.dir / name).read_text().strip()
              for name in ("ship-1", "ship-2")}
    reader, admin = (center.admin("token", "add", role, "--role", role).strip() for role in ("reader", "admin"))
    text = b'<b>"\x1b]0;x\x07\n\xc2\x9b\xff\0 \xc3\xa4'
    with ReportingSite(node, tokens["ship-1"]) as one, ReportingSite(node, tokens["ship-2"]) as two:
        assert b"whose claim was granted" in one.send(report())
        assert b"may only claim" in one.claim("ship-2")[1]
        assert one.claim("ship-1", host=b"\x1b[2J")[0] == two.claim("ship-2")[0] == REGISTRY + 1
        assert b"too large" in one.send(report(problems=[("disk", 0, "", "x" * 320, "")] * 13))
        assert b"malformed" in one.send(report(problems=[("disk", 0, "", "x" * 321, "")]))
        assert one.send(report(text, [(text, 0, text, text, text)], lag_s=90)) is None
        shown = wait_site(center, "ship-1", lambda each: each["problems"])
        assert shown["problems"][0]["cause"] == shown["version"] == '<b>"?]0;x????? ä'
        assert (shown["sender"], shown["lag_s"]) == ("?[2J", 90)
        assert fleet(center)["ship-2"]["problems"] is None
        assert all(line.isprintable() for line in must(center.run("fleet")).split("\n"))
        assert b"may only run an uplink" in one.list_fleet()[1]

    with ReportingSite(node, reader) as connection:
        assert b"admin role" in connection.list_fleet()[1]
    with ReportingSite(node, admin) as connection:
        assert b"not for this port" in connection.call(frames.frame(CONTACTS, 1))[1]
        assert b"only the nodes" in connection.call(frames.frame(28, 1, b"\x0b" + bytes(36)))[1]

    def get(path, token):
        return node.request(node.http, path, headers={"Authorization": f"Token {token}"})

    assert [get("/page/fleet", token)[0] for token in (reader, tokens["ship-1"], admin)] == [403, 403, 200]
    assert len(json.loads(get("/page/fleet", admin)[1])["sites"]) == 2
    assert get("/page/fleet?after=x", admin)[0] == 400
    center.admin("config", "set", "fleet.patience=1s")
    trail = wait_until(lambda: "fleet.patience" in "".join(rows := center.export(database="_audit")) and rows,
                       "the change is not audited")
    assert not [row for row in trail if "request 202" in row and "denied" not in row], "a view is audited"
    wait_until(lambda: len(silent(node)) == 2, lambda: listed(node))
    for path in "/page/status", "/metrics":
        assert "site_silent" in get(path, reader)[1] and "ship-" not in get(path, reader)[1]
    assert "millrace_fleet_sites_silent 2" in get("/metrics", reader)[1]


def test_a_site_that_was_never_heard_is_listed_and_missed_until_its_client_is_dropped(make_cluster):
    center = Center(make_cluster(nodes=1, shards=1), tls=True)
    center.admin("config", "set", "fleet.patience=1s")
    for name, tag in ("uplink-7", "site=ship-7"), ("press", "line=3"):
        center.admin("role", "set", name, "writer", "--tag", tag)
        center.admin("token", "add", name)
    wait_problem(center.cluster.nodes[0], "site_silent", "site ship-7 was never heard")
    assert [(name, each["expected_client"]) for name, each in fleet(center).items()] == [("ship-7", "uplink-7")]
    table = center.run("fleet")
    assert table.returncode == 1 and "never heard" in table.stdout
    center.admin("role", "drop", "uplink-7")
    wait_healthy(center.cluster.nodes[0])
