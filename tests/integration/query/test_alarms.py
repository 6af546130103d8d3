"""Alarms on running sites. tests/unit/node/rules/evaluate/test_alarm_state.c has their semantics."""
import json
import ssl
import time

import pytest

from harness import Cluster, millrace, mqtt, must, wait_until
from harness.clocks import DAY, Clocks
from harness.managed import ManagedSite, wait_serving
from harness.problems import confirm_restore
from harness.rules import Receiver, seconds
from harness.webhooks import Hook, counts, put

PAGE = {"X-Requested-With": "millrace"}
HOT = {"name": "Oven hot", "database": "plant", "table": "oven", "field": "temp", "condition": "above", "limit": 250}
FIRING, BOTH = ["firing"], ["firing", "resolved"]


class Client:
    """What the web UI does, with a token or without."""

    def __init__(self, node, token=None):
        self.node, self.headers = node, {"Authorization": f"Bearer {token}"} if token else {}

    def call(self, path, body=None, headers=PAGE):
        text = body if body is None or isinstance(body, str) else json.dumps(body)
        status, response = self.node.post(path, text if text is None else text.encode(), {**self.headers, **headers})
        return status, json.loads(response)

    def ok(self, path, body=None):
        def response():
            status, result = self.call(path, body)
            assert status in (200, 503), result
            return status == 200 and result

        return wait_until(response, self.node.tail)

    def write(self, *lines, ago_s=0):
        now_ns = time.time_ns() - ago_s * 10**9
        body = "\n".join(f"{line} {now_ns + at}" for at, line in enumerate(lines)).encode()
        wait_until(lambda: self.node.post("/write?db=plant", body, self.headers)[0] == 204, self.node.tail)

    def find(self, name):
        return next(iter(self.ok(f"/page/alarms?id={name}")["alarms"]), None)

    def store(self, name, alarm):
        return self.ok(f"/page/alarms?id={name}&base={(self.find(name) or {'version': 0})['version']}", alarm)

    def hurry(self, name):
        """Shorten the interval by hand, as an admin can."""
        document = f"rules/{name}.alarm"
        text = must(self.node.run("config", "get", document)).replace("10s", "100ms")
        result = self.node.run("config", "put", document, "-", data=text)
        assert "stored as version" in result.stdout and "warning" not in result.stderr, result

    def wait_alerts(self, name, expected):
        """`expected` maps the tag `id` of each firing alert to whether its sensor is silent."""
        def has_them():
            found = self.find(name)
            return found["state"] != "unknown" and expected == {
                alert["labels"]["id"]: alert["silent"] for alert in found["alerts"] if alert["state"] == "firing"}

        wait_until(has_them, lambda: f"{self.find(name)}\n{self.node.tail()}")


def trust(site):
    for node in site.nodes:
        node.context = ssl.create_default_context(cafile=site.ca)


@pytest.fixture(name="page", scope="module")
def open_site(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("alarms"), nodes=1, shards=2, workers=1) as cluster:
        yield Client(cluster.start().nodes[0])


@pytest.mark.simulated
def test_an_alarm_outlasts_its_sensor_and_its_evaluator(tmp_path):
    with Hook() as hook, ManagedSite(tmp_path, shards=1) as site:
        first = site.found()
        site.join()
        site.join()
        site.wait_settled()
        trust(site)
        token = site.new_token("boss")
        admin = Client(first, token)
        put(first, "webhooks/phone", {"url": hook.url})
        admin.write("oven,id=old temp=281", ago_s=3 * DAY)
        admin.write("oven,id=gone temp=300", "oven,id=cool temp=20")
        assert admin.store("hot", HOT) == {"changed": True}
        wait_until(lambda: hook.told("old") == hook.told("gone") == FIRING, first.tail)
        alert = next(alert for message in hook.messages() for alert in message["alerts"]
                     if alert["labels"]["id"] == "gone")
        assert alert["annotations"]["summary"] == "temp of oven (id=gone) is 300, above 250."
        assert alert["labels"] == {"alertname": "Oven hot", "alarm": "hot", "id": "gone", "rule_database": "plant"}
        assert "by boss" in site.admin("config", "history", "rules/hot.alarm")
        assert admin.ok("/page/alarms")["receivers"] == 1
        assert len(admin.ok("/api/v1/query?db=plant&query=ALERTS")["data"]["result"]) == 2
        wait_until(lambda: "rules/hot.alarm" in site.admin("query", "--db", "_audit", "SELECT * FROM events"),
                   first.tail)

        admin.hurry("hot")
        site.admin("query", "--db", "plant", "DELETE FROM oven WHERE id = 'gone'")
        admin.wait_alerts("hot", {"old": True, "gone": True})
        leader = next(node for node in site.nodes if Client(node, token).ok("/page/status")["rules"]["evaluating"])
        leader.kill()
        admin = Client(next(node for node in site.nodes if node.is_up()), token)
        admin.write("oven,id=cool temp=400", "oven,id=cool temp=20")
        wait_until(lambda: hook.told("cool") == BOTH, admin.node.tail)
        admin.wait_alerts("hot", {"old": True, "gone": True})

        admin.store("hot", {**admin.find("hot")["alarm"], "limit": 260, "dismissed": [{"labels": {"id": "gone"}}]})
        admin.hurry("hot")
        wait_until(lambda: hook.told("gone") == BOTH, admin.node.tail)
        assert hook.told("old") == FIRING
        admin.ok(f"/page/alarms?id=hot&base={admin.find('hot')['version']}&drop=true", "")
        wait_until(lambda: hook.told("old") == BOTH, admin.node.tail)

        admin.store("hot", HOT)
        site.admin("role", "set", "clerk", "reader", "--db", "office")
        clerk = Client(admin.node, site.admin("token", "add", "clerk").strip())
        viewer = Client(admin.node, site.new_token("viewer", "reader"))
        assert clerk.ok("/page/alarms")["alarms"] == [] and not viewer.find("hot")["may_edit"]
        assert clerk.call("/page/alarms/preview?start=0&end=1", {**HOT, "field": "tmp"})[0] == 403
        assert viewer.call("/page/alarms?id=own&base=0", HOT)[0] == 403


def test_an_alarm_outlasts_days_without_power(tmp_path):
    with Hook() as hook, Cluster(tmp_path, nodes=1, shards=1, workers=1) as cluster:
        clocks, node = Clocks(cluster), cluster.nodes[0]
        clocks.start(node)
        node.wait_ready()
        page = Client(node)
        put(node, "webhooks/phone", {"url": hook.url})
        page.write('pump,id=a state="FAULT"')
        page.store("fault", {**HOT, "table": "pump", "field": "state", "condition": "equal", "limit": "FAULT"})
        page.hurry("fault")
        wait_until(lambda: hook.told("a") == FIRING, node.tail)
        must(node.run("query", "--db", "plant", "DROP MEASUREMENT pump"))
        node.kill()

        clocks.set(node, 3 * DAY, synchronized=True)
        clocks.start(node)
        wait_serving(node)
        page.wait_alerts("fault", {"a": True})
        page.write('pump,id=b state="FAULT"', ago_s=60 - 3 * DAY)
        wait_until(lambda: hook.told("b") == FIRING, node.tail)
        assert hook.told("a") == FIRING
        page.write('pump,id=a state="OK"', ago_s=60 - 3 * DAY)
        wait_until(lambda: hook.told("a") == BOTH, node.tail)


def test_a_restored_site_reports_only_what_nobody_has(tmp_path):
    rules = {"groups": [{"name": "g", "database": "plant", "interval": "100ms", "rules": [
        {"alert": "Hot", "alarm": {"table": "oven", "field": "temp", "above": 250}}]}]}
    with Hook() as hook, Cluster(tmp_path / "site", nodes=1, shards=1, workers=1) as cluster:
        node = cluster.start().nodes[0]
        page = Client(node)

        def wait_told(oven, statuses):
            wait_until(lambda: hook.told(oven) == statuses and counts(node, "phone")["waiting"] == 0, node.tail)

        put(node, "webhooks/phone", {"url": hook.url})
        page.write("oven,id=over temp=300", "oven,id=hot temp=300")
        put(node, "rules/oven.yml", rules)
        wait_told("over", FIRING)
        page.write("oven,id=over temp=20")
        wait_told("over", BOTH)
        # These rows wait for their time, and the restored site is the first whose clock reaches it.
        page.write("oven,id=unseen temp=300", "oven,id=unseen temp=20", ago_s=-300)
        must(node.run("backup", node.dir, tmp_path / "backup"))
        assert node.stop() == 0
        node.dir.rename(tmp_path / "before")
        must(millrace("restore", "--id", 1, "--cluster", "again", tmp_path / "backup", node.dir))
        node.config.write_text(node.config.read_text().replace("id: test", "id: again"))

        clocks = Clocks(cluster)
        clocks.set(node, 300, synchronized=True)
        for oven in "unseen", "later":  # By the second start, there is a newer resolution.
            clocks.start(node)
            wait_serving(node)
            if oven == "unseen":
                confirm_restore(node)
            else:
                page.write("oven,id=later temp=300", "oven,id=later temp=20", ago_s=-300)
            wait_told(oven, BOTH)
            assert (hook.told("over"), hook.told("hot"), hook.told("unseen")) == (BOTH, FIRING, BOTH)
            assert node.stop() == 0


@pytest.mark.simulated
def test_an_alarm_outlasts_its_database_and_ends_when_it_is_dropped(tmp_path):
    settings = "alertmanager: {{urls: [{}], resend: 1s}}\n"
    with Hook() as hook, Receiver() as manager, Cluster(tmp_path, nodes=1, shards=1, workers=1,
                                                        settings=settings.format(manager.url)) as cluster:
        node = cluster.start().nodes[0]
        page = Client(node)
        put(node, "webhooks/phone", {"url": hook.url})
        page.write("oven,id=a temp=300")
        page.store("hot", HOT)
        page.hurry("hot")
        wait_until(lambda: hook.told("a") == FIRING, node.tail)

        def ends():
            return [seconds(alert["endsAt"]) for alert in manager.alerts("Oven hot")]

        must(node.run("query", "DROP DATABASE plant"))
        node.stop()
        manager.requests.clear()
        node.start()
        node.wait_ready()
        wait_until(lambda: len(set(ends())) > 1, node.tail)
        assert "database not found" in page.find("hot")["error"]
        must(node.run("query", "CREATE DATABASE plant"))
        page.write("oven,id=b temp=300")
        wait_until(lambda: hook.told("b") == FIRING, node.tail)
        page.wait_alerts("hot", {"a": True, "b": False})
        assert hook.told("a") == FIRING

        page.write("oven,id=c temp=300", ago_s=-DAY)
        wait_until(lambda: "oven (id=c) has rows from the future" in page.find("hot").get("warning", ""), node.tail)
        wait_until(lambda: "has rows from the future" in json.dumps(page.ok("/page/status")["problems"]), node.tail)

        must(node.run("config", "drop", "rules/hot.alarm"))
        wait_until(lambda: any(len(body) == 2 and all(seconds(alert["endsAt"]) <= at for alert in body)
                               for at, *_, body in list(manager.requests)), node.tail)
        wait_until(lambda: hook.told("a") == BOTH, node.tail)


def test_an_ordinary_rule_file_may_have_the_name_of_an_alarm(tmp_path):
    def rules(name):
        return json.dumps({"groups": [{"name": name, "rules": [{"alert": "A", "expr": "vector(1)"}]}]})

    (tmp_path / "x.alarm").write_text(rules("local"))
    with Cluster(tmp_path / "site", nodes=1, shards=1, workers=1,
                 settings=f"rules: {{files: [{tmp_path}/x.alarm]}}\n") as cluster:
        page = Client(cluster.start().nodes[0])
        page.node.run("write", "-", data="t v=1\n")
        must(page.node.run("config", "put", "--force", "rules/x.alarm", "-", data=rules("stored")))
        wait_until(lambda: [group["name"] for group in page.ok("/api/v1/rules")["data"]["groups"]] == ["stored"],
                   page.node.tail)
        assert page.ok("/page/alarms")["alarms"] == []


def test_storing_an_alarm_warns_of_unknown_names(page):
    page.write("kiln temp=1")
    must(page.node.run("query", "CREATE RETENTION POLICY year ON plant DURATION 365d REPLICATION 1"))
    assert page.node.post("/write?db=plant&rp=year", b"yearly temp=1")[0] == 204
    alarms = [{"policy": "year", "table": "yearly"}, {"table": "kilns"}, {"field": "tmp"}, {}]
    rules = [{"alert": f"A{at}", "alarm": {"table": "kiln", "field": "temp", "above": 9, **alarm}}
             for at, alarm in enumerate(alarms)]
    result = page.node.run("config", "put", "rules/kiln.yml", "-",
                           data=json.dumps({"groups": [{"name": "g", "database": "plant", "rules": rules}]}))
    warnings = [line.split("warning: rule ")[1] for line in result.stderr.splitlines() if "warning: rule " in line]
    assert result.returncode == 0 and warnings == [
        'A1: there is no table "kilns"', 'A2: the table "kiln" has no field "tmp"; did you mean "temp"?'], result


def test_any_name_stays_text_up_to_the_alertmanager(page):
    odd = "{{ query \"up\" }}': #\\ \u0085🔥"
    table, tag = "t{{.}}\"'", odd.replace("\\ ", "")
    alarm = {"name": odd, "database": "plant", "policy": "autogen", "table": table, "field": "温度",
             "tags": {"if.name": tag}, "condition": "below", "limit": -0.5, "duration_ms": 1500, "dismissed": []}
    page.write(f"{table},id=a,if.name={tag.replace(' ', chr(92) + ' ')} 温度=\"-3\"", f'{table},id=b 温度="-3"', ago_s=60)
    with Receiver() as manager:
        must(page.node.run("config", "set", f"alertmanager.urls={manager.url}"))
        page.store("odd", alarm)
        assert page.find("odd")["alarm"] == alarm and not page.find("odd")["customized"]
        page.hurry("odd")
        assert page.find("odd")["customized"]
        alert = wait_until(lambda: manager.alerts(odd), page.node.tail)[0]
        must(page.node.run("config", "unset", "alertmanager.urls"))
    assert alert["annotations"]["summary"] == f"温度 of {table} (id=a, if_name={tag}) is -3, below -0.5 for 1s500ms."
    now_ms = int(time.time() * 1000)
    preview = page.ok(f"/page/alarms/preview?start={now_ms - 10**6}&end={now_ms + 10**6}", alarm)
    assert preview == {"series": 1, "truncated": False, "episodes": [
        {"labels": {"id": "a", "if_name": tag}, "start_ms": page.find("odd")["alerts"][0]["since_ms"] + 1500,
         "end_ms": None}]}
    rule, = page.ok("/api/v1/rules?db=plant&file[]=rules/odd.alarm")["data"]["groups"][0]["rules"]
    query = rule["query"].replace("$from", "0").replace("$to", "now()")
    assert "-3" in must(page.node.run("query", "--db", "plant", query))


def test_changes_need_the_version_and_can_be_undone(page):
    assert [page.call("/page/alarms?id=v&base=0", HOT) for _ in range(2)] == [
        (200, {"changed": True}), (200, {"changed": False})]
    assert page.call("/page/alarms?id=v&base=0", {**HOT, "limit": 1})[0] == 409
    assert page.call("/page/alarms?id=v&base=0&drop=true", "")[0] == 409
    page.store("v", {**HOT, "limit": 1})
    must(page.node.run("config", "undo"))
    assert page.find("v")["alarm"]["limit"] == 250


def test_no_edit_ends_a_firing_alert(page):
    alarm = {**HOT, "table": "dryer"}
    page.write("dryer,id=a temp=300")
    page.store("dry", alarm)
    page.hurry("dry")
    page.wait_alerts("dry", {"a": False})
    path = f"/page/alarms?id=dry&base={page.find('dry')['version']}"
    for edit in {"name": "B"}, {"field": "f"}, {"tags": {"id": "a"}}, {"condition": "below"}, {"database": "d"}:
        status, response = page.call(path, {**alarm, **edit})
        assert status == 400 and "the alarm is firing" in response["error"], (edit, response)
    assert page.call("/page/alarms?id=dry&base=0", {**alarm, "name": "B"})[0] == 409
    assert page.call(path, {**alarm, "limit": 260}) == (200, {"changed": True})
    page.write("dryer,id=a temp=20")
    page.hurry("dry")
    page.wait_alerts("dry", {})
    assert page.store("dry", {**alarm, "name": "B"}) == {"changed": True}


def test_an_alarm_follows_an_mqtt_device_through_other_types_and_its_will(tmp_path):
    with Cluster(tmp_path, nodes=1, shards=1, workers=1) as cluster:
        node = cluster.nodes[0]
        node.config.write_text(node.config.read_text() + f"mqtt: {{port: {node.native + 4}, database: plant}}\n")
        cluster.start()
        page = Client(node)
        page.write("other v=1")

        def wait_silent(name, expected):
            wait_until(lambda: [alert["silent"] for alert in page.find(name)["alerts"]] == [expected],
                       lambda: page.find(name))

        with mqtt.Client(node.native + 4, client_id="oven", will=("oven", '{"state":"offline"}')) as oven:
            assert oven.publish("oven", '{"temp":20,"state":"RUN"}') == 0
            page.store("hot", HOT)
            page.store("fault", {**HOT, "field": "state", "condition": "equal", "limit": "FAULT"})
            page.hurry("hot")
            page.hurry("fault")
            assert oven.publish("oven", '{"temp":"300","state":"FAULT "}') == 0
            wait_silent("hot", False)
            wait_silent("fault", False)
        wait_silent("fault", True)


def test_a_long_preview_says_that_it_is_cut_off(page):
    page.write(*(f"flap temp={300 * (at % 2)}" for at in range(2100)), ago_s=60)
    preview = page.ok(f"/page/alarms/preview?start=0&end={2**42}", {**HOT, "table": "flap"})
    assert preview["truncated"] and len(preview["episodes"]) == 1000


def test_a_faulty_request_is_refused_with_its_cause(page):
    for body, cause in [
            ("", "the alarm"), ("[]", "the alarm"), ("{} {}", "nothing after"), ({**HOT, "expr": "up"}, "expr: "),
            ({**HOT, "name": "a\nb"}, "name: "), ({**HOT, "database": ""}, "database: "),
            ({**HOT, "field": 1}, "field: "),
            ({**HOT, "limit": "250"}, "needs a number"), ({**HOT, "limit": float("nan")}, "limit: "),
            ({**HOT, "limit": {}}, "limit: "), ({**HOT, "condition": "silent"}, "only a duration"),
            ({**HOT, "duration_ms": -1}, "duration_ms: "), ({**HOT, "tags": {"a": None}}, "tags: "),
            ({**HOT, "table": "a\0"}, "NUL"), ({**HOT, "dismissed": [{"id": "a"}]}, "dismissed: ")]:
        for path in "/page/alarms?id=bad&base=0", "/page/alarms/preview?start=0&end=1":
            status, response = page.call(path, body)
            assert status == 400 and cause in response["error"], (body, response)
    for path in ["?id=a/b&base=0", "?id=&base=0", "?id=a", "?id=a&base=0&drop=true", "/preview",
                 "/preview?start=2&end=1"]:
        status, response = page.call(f"/page/alarms{path}", HOT)
        assert status == 400 and "parameter" in response["error"], (path, response)
    assert page.call("/page/alarms?id=bad&base=0", HOT, headers={})[0] == 403
    assert page.call("/page/alarms?id=bad&base=0", {**HOT, "name": "a" * 20000})[0] == 413
    assert page.find("bad") is None


def test_alerts_take_nothing_of_a_series_limit_and_give_nothing(page):
    def offer(*lines):
        return page.node.post("/write?db=meters", "\n".join(lines).encode())[0]

    must(page.node.run("db", "create", "meters", "--series-max", 200))
    assert offer(*(f"meter,id={n} volts=0" for n in range(120))) == 204
    assert offer("ALERTS_CHECKPOINT,alert=a,rule=b evaluated=1") == 204  # As the import of an export does.
    assert offer("ALERTS_CHECKPOINT,alert=a,rule=b,site=c evaluated=1", "meter,id=beside volts=230") == 204
    page.store("outage", {**HOT, "database": "meters", "table": "meter", "field": "volts", "condition": "below",
                          "limit": 200})
    page.hurry("outage")
    wait_until(lambda: len(page.ok("/api/v1/query?db=meters&query=ALERTS")["data"]["result"]) == 120, page.node.tail)
    assert offer("ALERTS,id=mine value=1") == offer("ALERTS_CHECKPOINT,alert=mine,rule=b evaluated=1") == 400
    assert sum(offer(f"meter,id=new{n} volts=230") == 204 for n in range(200)) == 200 - 122
    assert "error" not in page.find("outage")
    page.ok(f"/page/alarms?id=outage&base={page.find('outage')['version']}&drop=true", "")


def test_a_late_excursion_notifies_once_across_a_restart_and_a_resend(tmp_path):
    with Hook() as hook, Cluster(tmp_path, nodes=1, shards=2, workers=1) as cluster:
        node, now = cluster.start().nodes[0], int(time.time())
        client = Client(node)

        def write_backlog(name, hot):
            # It takes several pages, of which the first has only rows that are too old.
            ages = [*range(400 * DAY, 40 * DAY, -300), *range(80000, 0, -1)] if name == "a" else [hot, hot - 1]
            node.write("/write?db=plant&precision=s", "".join(
                f"oven,id={name} temp={300 if age in (hot, 50 * DAY) else 20} {now - age}\n" for age in ages))

        put(node, "webhooks/phone", {"url": hook.url})
        client.write("oven,id=a temp=20", "oven,id=b temp=20", "oven,id=c temp=20")
        client.store("hot", HOT)
        client.hurry("hot")
        client.wait_alerts("hot", {})
        write_backlog("a", 90)
        wait_until(lambda: hook.told("a") == BOTH, node.tail)
        alert = hook.messages()[0]["alerts"][0]
        assert alert["labels"]["rule_late"] == "true"
        assert time.strftime("at %Y-%m-%dT%H:%M:%SZ", time.gmtime(now - 90)) in alert["annotations"]["summary"]
        assert "were not checked" in client.find("hot")["warning"]
        node.kill()
        cluster.start()
        write_backlog("a", 90)
        for name in "bc":  # By the second of these, an alert for the resend would have been delivered.
            write_backlog(name, 7200)
            wait_until(lambda name=name: hook.told(name)[-1:] == ["resolved"], node.tail)
        assert [alert["startsAt"] for message in hook.messages() for alert in message["alerts"]
                if alert["labels"]["id"] == "a" and alert["status"] == "firing"] == [alert["startsAt"]]
