"""One site gets every kind of problem, and every reader must show each: docs/operate/monitoring.md."""
import contextlib
import json
import re
import signal
import threading
import time

import pytest
from harness import ROOT, must, total, wait_success, wait_until
from harness.clocks import DAY, YEAR, Clocks
from harness.disks import SMALL_LOG, Disks
from harness.link import Link
from harness.preloading import environment_of
from harness.problems import add_udp_port, listed, lose_a_row, wait_healthy, wait_problem
from harness.reporting_site import ReportingSite
from harness.tls import Pki, configure, settings

pytestmark = pytest.mark.default_election_timeout


class TroubledSite:
    def __init__(self, cluster, browser, directory):
        self.cluster, self.browser, self.kinds = cluster, browser, set()
        self.disks, self.clocks, self.pki = Disks(cluster), Clocks(cluster), Pki(directory / "pki")
        self.node, self.headers = cluster.nodes[0], {}
        for node in cluster.nodes:
            self.pki.node(node.number)
            configure(node, settings(self.pki, node, "accept"))
            add_udp_port(node)

    def start(self, *nodes, fault="mend.piece:broken:1"):
        for node in nodes:
            node.start(environment=environment_of(node, self.disks, self.clocks) | {"MILLRACE_FAULT": fault})

    def get(self, path):
        return self.node.request(self.node.admin, path, headers=self.headers)[1]

    def require_a_token(self, *options):
        """From now on, all readers over HTTP use a new token of an admin."""
        token = wait_success(lambda: self.node.run("token", "add", "operator", "--role", "admin", *options)).strip()
        wait_success(lambda: self.node.run("config", "set", "--force", "access.required=true"))
        self.headers = {"Authorization": f"Bearer {token}"}
        self.browser.open(self.node, "/#health")
        self.browser.see("#login", "Authentication required")
        self.browser.press(token, self.browser.keys.ENTER)

    def check(self, kind, text, severity, code):
        """All readers show the problem, and the status has this exit code."""
        node, problem = self.node, wait_problem(self.node, kind, text)
        name, subject = problem["id"], problem["subject"]
        assert problem["severity"] == severity and problem["cause"] and problem["remedy"]
        assert abs(problem["since_unix_s"] - time.time()) < 3600

        def status_shows():
            done = node.run("status")
            return done.returncode == code and re.search(rf"{name} {severity} +{kind} .*\n +{subject}: ", done.stdout)

        def doctor_results():
            done = node.run("doctor", "--json", "--node", node.dir / "admin.sock", node.dir / "none")
            return {each["result"] for each in json.loads(done.stdout)
                    if each["detail"].startswith(f"{subject}: ") and problem["remedy"] in each["detail"]}

        wait_until(status_shows, lambda: node.run("status"))
        wait_until(lambda: name in [each["id"] for each in json.loads(self.get("/status"))["problems"]],
                   "the node's status lacks it")
        sample = f'millrace_problem{{id="{name}",kind="{kind}",severity="{severity}",subject="{subject}",'
        wait_until(lambda: sample in self.get("/metrics"), f"no {sample}")
        self.browser.see("#problems .error" if severity == "critical" else "#problems .warn", f"ID {name}")
        blocks = kind in ("not_ready", "corrupt_file") or severity == "critical" and not kind.startswith("flow_")
        assert wait_until(doctor_results, "the doctor lacks it") == {"fail" if blocks else "warn"}
        self.kinds.add(kind)
        return problem


def seal_future_rows(cluster):
    node, today = cluster.nodes[0], int(time.time()) // DAY
    node.write("/write?db=ahead&precision=s", "".join(
        f"d v={day * i % 977 / 7} {day * DAY + i}\n" for day in range(today + 365, today + 375) for i in range(100)))
    assert node.post("/query?db=ahead&q=DELETE+FROM+d+WHERE+time+%3D+1", b"")[0] == 200
    wait_until(lambda: min(total(cluster, "segment_rows")) >= 1000, "the rows are not sealed")


def corrupt(node):
    path = max(node.dir.glob("shard-0/*.mrs"), key=lambda path: path.stat().st_size)
    with path.open("r+b") as file:
        file.seek(100)
        file.write(bytes(byte ^ 255 for byte in path.read_bytes()[100:110]))


@contextlib.contextmanager
def stalling(node):
    def stall():
        while not is_over.wait(0.4):
            node.freeze()
            is_over.wait(1.2)
            node.thaw()

    is_over, thread = threading.Event(), threading.Thread(target=stall)
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()


def test_every_reader_shows_every_kind(make_cluster, browser, tmp_path, request):
    rules = tmp_path / "rules.yml"
    rules.write_text("groups: []")
    cluster = make_cluster(shards=1, workers=1, settings=f"{SMALL_LOG}rules: {{files: [{rules}], interval: 7s}}\n")
    site = TroubledSite(cluster, browser, tmp_path)
    first, second, third = cluster.nodes
    link = Link(third.peer)
    request.addfinalizer(link.close)
    second.config.write_text(second.config.read_text().replace(f"peer_port: {third.peer}}}",
                                                               f"peer_port: {link.port}}}"))

    site.start(first)
    wait_until(lambda: listed(first)[1], first.tail)
    browser.open(first, "/#health")
    site.check("node_down", "node 3", "critical", 1)
    site.check("no_leader", "shards", "critical", 1)
    site.check("recovery", "is not started", "warning", 1)
    site.start(second, third)
    cluster.wait_ready()
    wait_healthy(first)
    wait_until(lambda: not browser.texts("#problems p"), lambda: browser.texts("#problems p"))

    # Warnings leave the exit code at 0.
    assert second.post("/write?db=plant", b"tank level=")[0] == 400
    site.check("flow_warning", "node 2 port http", "warning", 0)
    wait_success(lambda: first.run("config", "set", "--force", "rules.interval=5s"))
    site.check("settings", "node 3 settings", "warning", 0)
    site.pki.path("node2.crt").write_text("not a certificate")
    site.check("certificate", "node 2 TLS", "warning", 0)
    seal_future_rows(cluster)
    limit = max(total(cluster, "segment_bytes")) * 9 // 10
    must(cluster.run("db", "alter", "ahead", "--retention-bytes", limit, "--yes"))
    site.check("limit", "future timestamps", "warning", 0)
    site.clocks.set(third, YEAR)
    site.check("clock", "node 3 clock", "warning", 0)
    site.clocks.set(third, 0)

    wait_success(lambda: first.run("db", "create", "fleet", "--if-not-exists"))
    with ReportingSite(first) as gone:
        gone.claim("ship-7")
    wait_success(lambda: first.run("config", "set", "fleet.patience=1s", "backup.every=1s", f"backup.to={tmp_path}"))
    site.check("site_silent", "ship-7", "critical", 1)
    site.check("backup", "no node has a backup", "critical", 1)
    rules.write_text("groups: [")
    second.process.send_signal(signal.SIGHUP)
    site.check("flow_stopped", "node 2 rules", "critical", 1)
    lose_a_row(third)
    site.check("flow_loss", "node 3 port udp", "critical", 1)
    corrupt(second)
    must(cluster.run("scrub", "--no-wait"))
    site.check("corrupt_file", "node 2", "warning", 1)

    for node in cluster.nodes:
        site.disks.set(node, full=True)
    wait_until(lambda: first.post("/write?db=plant", b"tank level=2")[0] == 503, "writes go on")
    site.check("writes_stopped", "", "critical", 1)
    site.check("disk", "it is full", "warning", 1)
    site.check("not_ready", "", "warning", 1)
    for node in cluster.nodes:
        site.disks.set(node)
    cluster.wait_ready()
    site.require_a_token("--expires", "7d")
    site.check("token", "client operator", "warning", 1)
    link.cut()
    site.check("link", "between nodes 2 and 3", "critical", 1)
    link.restore()
    with stalling(third):
        site.check("stalls", "node 3", "warning", 1)
    rules.write_text("groups: []")
    assert third.stop() == 0
    site.start(third, fault="meta.skip_change:broken:1")
    change = "config", "set", "--force", "mqtt.database=other", "--timeout", "1s"  # It fails, since node 3 skips it.
    wait_until(lambda: first.run(*change) and "other" in first.run("config", "show").stdout, first.tail)
    site.check("metadata", "node 3", "critical", 1)

    source = (ROOT / "client/common/monitoring/problem.c").read_text()
    assert site.kinds == set(re.findall(r'\[PROBLEM_\w+\] = "(\w+)"', source))
    pages = "".join((ROOT / "docs" / page).read_text() for page in ("operate/monitoring.md", "reference/status.md"))
    assert all(f"| `{kind}` |" in pages for kind in site.kinds)
