"""Alarms reach a person through a model of an Alertmanager with its default times.

tests/clients/test_defaults.py has the real one.
"""
import email.utils
import http.server
import json
import re
import threading
import time

import pytest

from harness import must, wait_success, wait_until
from harness.rules import active, seconds
from harness.webhooks import put

pytestmark = pytest.mark.simulated
GROUP_WAIT_S, GROUP_INTERVAL_S, HOLD_S = 30, 300, 420
WARM = {"groups": [{"name": "plant", "database": "default", "interval": "10s", "rules": [
    {"alert": "Warm", "alarm": {"table": "freezer", "field": "temp", "above": -15}}]}]}


class Alertmanager(http.server.BaseHTTPRequestHandler):
    def date_time_string(self, timestamp=None):
        return email.utils.formatdate(self.server.now(), usegmt=True)

    def do_GET(self):
        self.respond(200)

    def do_POST(self):
        alerts = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        valid = [alert for alert in alerts if not self.server.is_classic or all(
            re.fullmatch(r"[a-zA-Z_][a-zA-Z0-9_]*", name) for name in [*alert["labels"], *alert["annotations"]])]
        for alert in valid * self.server.is_up:
            self.server.put(alert)
        self.respond(200 if valid == alerts else 400, b"" if valid == alerts else b'"invalid label set: invalid name"')

    def respond(self, status, body=b""):
        if self.server.is_up:
            self.send_response(status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    def log_message(self, *_):
        pass


class Office(http.server.HTTPServer):
    """It has one group. `told` has what a person gets, as (status, id), and `labels` those of each id."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Alertmanager)
        self.url, self.is_up, self.is_classic, self.ahead_s = f"http://127.0.0.1:{self.server_port}", True, False, 0
        self.ends, self.labels, self.firing, self.told, self.flush_at = {}, {}, set(), [], None
        threading.Thread(target=self.serve_forever, args=(1,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def now(self):
        return time.time() + self.ahead_s

    def put(self, alert):
        key, end = alert["labels"]["id"], seconds(alert["endsAt"]) if "endsAt" in alert else self.now() + 300
        self.ends[key] = end if end <= self.now() else max(end, self.ends.get(key, 0))
        self.labels[key] = alert["labels"]
        self.flush_at = self.flush_at or time.monotonic() + GROUP_WAIT_S

    def service_actions(self):
        if self.flush_at is not None and time.monotonic() >= self.flush_at:
            self.ends = {key: end for key, end in self.ends.items() if end > self.now()}
            self.told += [("resolved", key) for key in sorted(self.firing - set(self.ends))]
            self.told += [("firing", key) for key in sorted(set(self.ends) - self.firing)]
            self.firing = set(self.ends)
            self.flush_at = self.flush_at + GROUP_INTERVAL_S if self.ends else None

    def expect(self, *told):
        wait_until(lambda: len(self.told) >= len(told), lambda: self.told, HOLD_S + 2 * GROUP_INTERVAL_S, pause_max=5)
        assert self.told == list(told)


def start(make_cluster, *offices):
    site = make_cluster(nodes=1, shards=1, workers=1,
                        settings=f"alertmanager: {{urls: {json.dumps([each.url for each in offices])}}}\n").start()
    site.nodes[0].write("/write", "freezer,id=cold temp=-20")
    put(site.nodes[0], "rules/plant.yml", WARM)
    return site.nodes[0]


def spike(node, tags, ahead_s=0):
    """It fires for one interval."""
    now_ns = time.time_ns() + ahead_s * 10**9
    node.write("/write", f"freezer,{tags} temp=-4 {now_ns - 1}\nfreezer,{tags} temp=-20 {now_ns}")
    wait_until(lambda: active(node, "Warm"), node.tail, pause_max=2)
    wait_until(lambda: not active(node, "Warm"), node.tail, pause_max=2)


def warnings(node):
    return [each["cause"] for each in node.status()["problems"] if "clock" in each["cause"]]


def test_a_short_alarm_is_seen_by_a_new_group_and_by_one_that_was_just_flushed(make_cluster):
    with Office() as office:
        node = start(make_cluster, office)
        spike(node, "id=a")
        office.expect(("firing", "a"))
        spike(node, "id=b")
        office.expect(("firing", "a"), ("firing", "b"), ("resolved", "a"), ("resolved", "b"))
        assert not warnings(node)


def test_an_alarm_that_came_and_went_in_an_outage_is_told_once_by_the_next_leader(make_cluster):
    both = ("firing", "a"), ("resolved", "a")
    with Office() as near, Office() as far:
        far.is_up = False
        node = start(make_cluster, near, far)
        spike(node, "id=a")
        time.sleep(17 * 60)  # Other resolved alerts are forgotten by now.
        node.kill()
        node.start()
        time.sleep(60)
        far.is_up = True
        far.expect(*both)
        node.kill()
        node.start()
        time.sleep(90)
        assert near.told == far.told == list(both)


def test_an_alarm_that_an_alertmanager_forgets_in_a_power_cut_is_sent_again(make_cluster):
    with Office() as office:
        spike(start(make_cluster, office), "id=a")
        assert office.ends and not office.told
        office.is_up, office.ends, office.flush_at = False, {}, None
        time.sleep(HOLD_S + 20)
        office.is_up = True
        office.expect(("firing", "a"))


@pytest.mark.extra
def test_an_unsent_alarm_of_a_clock_that_is_then_set_back_fires_when_its_time_comes(make_cluster):
    with Office() as office:
        office.is_up = False
        node = start(make_cluster, office)
        node.stop()
        node.host.clock_offset_ns = 600 * 10**9
        node.start()
        node.wait_ready()
        node.run("cluster", "confirm-clock")
        spike(node, "id=a", ahead_s=600)
        node.stop()
        node.host.clock_offset_ns, office.is_up = 0, True
        node.start()
        wait_success(lambda: node.run("cluster", "confirm-clock"))
        office.expect(("firing", "a"))


def test_an_alarm_that_is_dropped_in_an_outage_is_still_told(make_cluster):
    with Office() as office:
        office.is_up = False
        node = start(make_cluster, office)
        spike(node, "id=a")
        must(node.run("config", "drop", "rules/plant.yml"))
        time.sleep(60)
        office.is_up = True
        office.expect(("firing", "a"))


@pytest.mark.parametrize("ahead_s, words", [(600, "s behind"),
                                            pytest.param(-86400, "s ahead of", marks=pytest.mark.extra)])
def test_a_clock_that_is_off_mutes_and_delays_nothing_and_is_reported(make_cluster, ahead_s, words):
    with Office() as office:
        office.ahead_s = ahead_s
        node = start(make_cluster, office)
        node.write("/write", "freezer,id=a temp=-4")
        office.expect(("firing", "a"))
        warning, = warnings(node)
        assert abs(int(re.search(rf"clock is (\d+) {words}", warning)[1]) - abs(ahead_s)) <= 2
        time.sleep(HOLD_S)
        node.write("/write", "freezer,id=a temp=-20")
        wait_until(lambda: office.ends["a"] <= office.now(), "the resolution is late", 15)
        office.expect(("firing", "a"), ("resolved", "a"))
        office.ahead_s = 0
        wait_until(lambda: not warnings(node), node.tail, 90, pause_max=5)


def test_own_tag_names_are_escaped_only_for_an_alertmanager_that_rejects_them(make_cluster):
    with Office() as new, Office() as old:
        old.is_classic = True
        node = start(make_cluster, new, old)
        spike(node, "id=a,цех=1,if.name=x")
        old.expect(("firing", "a"))
        common = {"alertname": "Warm", "id": "a", "if_name": "x", "rule_database": "default"}
        assert new.labels["a"] == {**common, "цех": "1"} and old.labels["a"] == {**common, "U___446__435__445_": "1"}
        assert not node.status()["problems"]
