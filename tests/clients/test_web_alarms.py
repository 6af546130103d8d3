"""Alarms that are set with clicks, in Chromium."""
import contextlib
import json
import math
import time

import pytest

from harness import Cluster, mqtt, must, wait_until
from harness.machines import Machines
from harness.managed import strict_context
from harness.webhooks import Hook
from .browser import MARKUP, Browser
from .panels import chart, past_alert, settle, store, value


def enter(browser: Browser, name: str, text: str) -> None:
    """Replace the text of a field of the open dialog."""
    browser.find(f"dialog [name={name}]").send_keys(browser.keys.CONTROL, "a", browser.keys.NULL, text)


def confirm(browser: Browser, text: str) -> None:
    browser.tap(".rule button", text)
    browser.driver.switch_to.alert.accept()


def shoot(browser: Browser, name: str) -> None:
    browser.shoot(f"{name}-390", "dark", 390)
    browser.shoot(f"{name}-1280")


def test_from_a_first_message_to_a_notification(tmp_path):
    """On a managed site, with certificate checks on, and without a query."""
    with Machines(tmp_path) as machines, Hook() as phone:
        node = machines.add()
        node.complete("init", "--name", "plant-7")
        must(node.run("config", "set", "tls.browser_names=127.0.0.0/24", f"mqtt.port={node.native + 4}"))
        (tmp_path / "browser.crt").write_text(must(node.run("ca", "show", "--browser")))
        token = {role: must(node.run("token", "add", role, "--role", role)).strip()
                 for role in ("writer", "editor", "admin")}

        def publish(temp: float) -> None:
            with mqtt.Client(node.native + 4, context=strict_context(must(node.run("ca", "show"))),
                             password=token["writer"]) as oven:
                oven.publish_all([("ovens/1", json.dumps({"temp": temp, "setpoint": 230}))])

        def sign_in(role: str) -> None:
            browser.see("#login", "--role editor")
            browser.type("token", token[role], browser.keys.ENTER)

        for temp in 180, 215, 240:
            publish(temp)
        with contextlib.closing(Browser(ca=tmp_path / "browser.crt")) as browser:
            browser.driver.get(f"https://127.0.0.1:{node.http}/")
            sign_in("editor")
            browser.click("#schema .item", "temp")
            browser.click("#add-alarm")
            enter(browser, "limit", "250,5")
            browser.see("#preview-text", "would not have fired")
            browser.see("#alarm-receivers", "Nobody will be notified")
            browser.click("#alarm-form .primary")
            browser.see("#alarm-saved", "ovens temp too high")
            browser.see("#result .limit", "Alarm: temp above 250.5")
            browser.click("#add-panel")
            browser.click("#panel-form .primary")
            browser.see(".panel .limit", "Alarm: temp above 250.5")

            browser.find("#leave").click()
            sign_in("admin")
            browser.click("#show-alerts")
            browser.see("#rules", "Nobody will be notified")
            browser.click("#add-webhook")
            enter(browser, "name", "phone")
            enter(browser, "url", phone.url)
            browser.click("#webhook-form .primary")
            browser.click("#webhooks button", "Test")
            browser.see("#webhooks", "Delivered")
            publish(274)
            wait_until(lambda: any(b"274" in body for *_, body in phone.accepted), lambda: phone.accepted)
            browser.see(".rule summary", "firing")
            assert "Nobody" not in browser.texts("#rules")[0]
            shoot(browser, "first-alarm")


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("site"), nodes=1, shards=1) as site:
        yield site.start().nodes[0]


@pytest.fixture
def browser(shared_browser):
    return shared_browser.reset()


def alarms(node, db: str) -> list[dict]:
    listed = json.loads(node.request(node.http, "/page/alarms")[1])["alarms"]
    return [each["alarm"] for each in listed if each["alarm"]["database"] == db]


@pytest.mark.sweep
def test_a_limit_is_previewed_drawn_changed_and_removed(browser, node):
    now = int(time.time())
    node.write("/write?db=mill&precision=s", "".join(
        f"oven,line={line} temp={230 + 3 * math.sin(age / 90) + 30 * (n == 0) * (600 < age % 1500 < 900 or age < 20)}"
        f" {now - age}\n" for n, line in enumerate(("north", "south")) for age in range(0, 3400, 10)))
    store(node, "hall", {"title": "Hall 2", "refresh": "2s", "panels": [
        value("Ovens", "oven", "temp", unit="°C", decimals=0, width=2), chart("Ovens", "oven", "temp", unit="°C"),
        chart("Count", "", "", query="SELECT count(temp) FROM oven WHERE time >= $from GROUP BY time(5m)"),
        chart("PromQL", "", "", language="promql", query="last_over_time(oven_temp[$interval])")]})
    browser.open(node, "/#db=mill")
    browser.see(".u-legend", "oven.temp")
    browser.click("#add-alarm")
    for text, said in [("1,250", "Write 1250 or 1.250"), ("2 5", "must be a number"), ("1e999", "must be a number"),
                       ("−5,5", "It would be firing now"), ("250", "It would have fired 3 times")]:
        enter(browser, "limit", text)
        browser.see("#preview-text", said)
    wait_until(lambda: len(browser.texts("#preview .period")) == 3, "the preview lacks its periods")
    shoot(browser, "alarm-dialog")
    enter(browser, "duration", "4,5")
    browser.see("#preview-text", "It would have fired 2 times")
    enter(browser, "duration", "0")
    enter(browser, "name", MARKUP)
    browser.press(browser.keys.ENTER)
    browser.see("#alarm-saved", MARKUP)
    shoot(browser, "alarm-explore")

    browser.open(node, "/#dashboard=hall&wall=1")
    browser.see("#wall-alerts", f"Firing: {MARKUP} (north)")
    browser.see(".tile", "Alarm: above 250")
    settle(browser)
    assert ["Alarm" in text for text in browser.texts(".tile")] == [True, False]
    assert ["Alarm: temp above 250" in text for text in browser.texts(".chart-panel")] == [True, False, True]
    shoot(browser, "alarm-wall")

    browser.open(node, "/#alerts")
    browser.click(".rule[open] button", "Edit alarm")
    enter(browser, "limit", "255")
    browser.find("dialog [name=series]").send_keys("line=n")
    browser.click("#alarm-form .primary")
    browser.see("#alarm-form .error", "would report it as resolved")
    node.write("/write?db=mill", "oven,line=north temp=230\n")
    wait_until(lambda: '"firing"' not in node.request(node.http, "/api/v1/alerts?db=mill")[1], "it still fires")
    browser.click("#alarm-form .primary")
    browser.see(".rule", "It fires when temp of oven line=north is above 255")
    stored, = alarms(node, "mill")
    assert (stored["name"], stored["limit"], stored["tags"]) == (MARKUP, 255, {"line": "north"})
    wait_until(lambda: browser.texts(".rule[open]") or browser.tap(".rule summary"), "it does not open")
    shoot(browser, "alarm-list")
    assert not browser.texts("img")
    confirm(browser, "Remove alarm")
    wait_until(lambda: not alarms(node, "mill") and not browser.texts(".rule"), "the alarm stays")


@pytest.mark.sweep
def test_a_text_state_fires_on_while_its_sensor_is_silent(browser, node):
    """A JAM is older than the newest thousand rows. The last that the press has sent is a FAULT."""
    now, rare = int(time.time()), {1800: "JAM", 400: "FAULT"}
    node.write("/write?db=press&precision=s", "".join(
        f'press,id=1 state="{rare.get(age, "RUN")}" {now - age}\n' for age in range(400, 1900)))
    browser.open(node, "/#db=press")
    browser.see("#result td", "RUN")
    browser.click("#add-alarm")
    browser.click("#alarm-states button", "JAM")
    assert browser.texts("#alarm-states button") == ["FAULT", "JAM", "RUN"]
    browser.click("#conditions label", "Silent")
    enter(browser, "duration", "2")
    browser.see("#preview-text", "It would be firing now")
    browser.click("#conditions label", "Equal to")
    enter(browser, "duration", "0")
    browser.click("#alarm-states button", "FAULT")
    browser.see("#preview-text", "It would have fired once")
    shoot(browser, "alarm-state")
    browser.click("#alarm-form .primary")
    browser.see("#alarm-saved", "press state is FAULT")

    store(node, "press", {"panels": [value("Press", "press", "state", db="press")]})
    browser.open(node, "/#dashboard=press&wall=1")
    browser.see(".tile", "Alarm: equal to FAULT, sensor silent")
    browser.see("#wall-alerts", "press state is FAULT (1: sensor silent)")
    browser.open(node, "/#alerts")
    browser.see(".rule summary", "sensor silent")
    shoot(browser, "alarm-silent")
    confirm(browser, "Dismiss")
    wait_until(lambda: browser.texts(".rule summary > .badge") in (["ok"], ["no data"]), lambda: browser.texts(".rule"))
    assert alarms(node, "press")[0]["dismissed"][0]["labels"] == {"id": "1"}


@pytest.mark.sweep
def test_an_alarm_that_fires_for_minutes_has_one_period(browser, node):
    """It keeps that period although it has had another name."""
    node.write("/write?db=doors", "door open=false\n")
    browser.open(node, "/#db=doors")
    browser.click("#schema .item", "open")
    browser.click("#add-alarm")
    browser.click("#alarm-states button", "true")
    browser.click("#alarm-form .primary")
    browser.see("#alarm-saved", "door open is true")
    assert alarms(node, "doors")[0]["limit"] is True
    now = int(time.time()) + 1
    node.write("/write?db=doors", past_alert(now - 700, now, alertname="Earlier", alarm="door-open-is-true"))
    wait_until(lambda: time.time() > now, "the clock stands still")
    browser.open(node, "/#alerts=1&last=1h")
    wait_until(lambda: "okdoor open is true" in "".join(browser.texts(".rule summary")), "it is not evaluated")
    browser.click(".rule summary", "door open")
    assert browser.value("arguments[0].querySelectorAll('.strip i').length", browser.find(".rule", "door open")) == 1


@pytest.mark.sweep
def test_only_those_who_may_edit_are_offered_it(browser, make_cluster):
    node = make_cluster(nodes=1, shards=1, settings="access: {required: true}\n").start().nodes[0]
    for db in "mill", "lab":
        must(node.run("write", "-", "--db", db, data="oven temp=20\n"))
        store(node, db, {"panels": [value("Oven", "oven", "temp", db=db)]})
    must(node.run("role", "set", "viewer", "reader"))
    must(node.run("role", "set", "miller", "editor", "--db", "mill"))

    def sign_in(name: str) -> None:
        browser.see("#login", "Authentication required")
        browser.type("token", must(node.run("token", "add", name)).strip(), browser.keys.ENTER)

    browser.open(node, "/#db=mill")
    sign_in("miller")
    browser.see("#result td", "20")
    browser.click("#add-panel")
    assert browser.find("#panel-form [name=target]").text.split() == ["mill", "New", "dashboard"]
    browser.click("#panel-form .cancel")
    browser.click("#add-alarm")
    enter(browser, "limit", "30" + browser.keys.ENTER)
    browser.click("#alarm-saved a")
    browser.click(".rule summary", "too high")
    browser.see(".rule button", "Edit alarm")
    for name, is_hidden in ("mill", False), ("lab", True):
        browser.open(node, f"/#dashboard={name}")
        settle(browser)
        assert browser.value("edit.hidden") == is_hidden

    browser.find("#leave").click()
    sign_in("viewer")
    browser.see("#result td", "20")
    browser.click("#add-alarm")
    browser.see("#error", "Only an editor or an admin")
    browser.click("#show-alerts")
    browser.click(".rule summary", "too high")
    browser.see(".rule", "It fires when")
    assert not browser.texts(".rule button")


def test_a_deadband_and_a_late_excursion_in_another_zone(tmp_path):
    with Cluster(tmp_path, nodes=1, shards=2, workers=1) as cluster, contextlib.closing(Browser()) as browser:
        node, now = cluster.start().nodes[0], int(time.time())

        def india(second: int, separator: str = " ", fraction: str = "") -> str:
            return time.strftime(f"%Y-%m-%d{separator}%H:%M:%S{fraction}+05:30", time.gmtime(second + 19800))

        def write(*rows: tuple[int, float]) -> None:
            node.write("/write?db=default", "".join(f"oven temp={temp} {now - ago}000000007\n" for ago, temp in rows))

        write(*((900 - 60 * at, temp) for at, temp in enumerate((240, 250.3, 249.8, 250.1, 249.9, 250.4, 240))))
        browser.open(node, "/#db=default&zone=Asia/Kolkata")
        browser.click("#schema .item", "temp")
        assert browser.download(tmp_path / "csv", "#download-readings").read_text().splitlines()[1] == (
            india(now - 900, "T", ".000000007") + ",240")
        browser.click("#add-alarm")
        enter(browser, "limit", "250")
        browser.see("#preview-text", "fired 3 times")
        enter(browser, "deadband", "2")
        browser.see("#preview-text", f"fired once, at {india(now - 840)}")
        shoot(browser, "alarm-deadband")
        browser.click("#alarm-form .primary")
        browser.see("#alarm-saved", "is saved")
        name = "rules/oven-temp-too-high.alarm"
        must(node.run("config", "put", name, "-", data=must(node.run("config", "get", name)).replace("10s", "1s")))
        wait_until(lambda: "__shard__" in must(node.run("query", "SELECT * FROM ALERTS_CHECKPOINT")), node.tail)
        write((3000, 300), (2900, 249), (2800, 240))
        resolved = "SELECT * FROM ALERTS_CHECKPOINT WHERE resolved > 0"
        wait_until(lambda: "rule_late" in must(node.run("query", resolved)), node.tail)
        browser.open(node, "/#alerts=1&zone=Asia/Kolkata")
        browser.click(".rule summary", "ok")
        browser.see(".rule p", "with a deadband of 2")
        browser.see(".rule td", india(now - 3000))
        browser.see(".rule td", india(now - 2900))
        shoot(browser, "alarm-late")
