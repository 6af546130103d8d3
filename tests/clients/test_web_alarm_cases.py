"""Alarms in the web UI with odd names, values and timing, in Chromium."""
import json
import time
import urllib.parse

import pytest

from harness import Cluster, must, wait_until
from .browser import Browser
from .panels import IN_RANGE, chart, settle, store, value
from .test_web_alarms import alarms, confirm, enter, shoot

pytestmark = pytest.mark.sweep
# Requests whose URL has the first argument wait for `release()`, and then fail. Others pass.
HOLD = """((part, plain) => {
    window.fetch = (url, ...more) => !url.includes(part) ? plain(url, ...more)
        : new Promise((_, fail) => window.release = fail);
})(arguments[0], window.plainFetch ??= fetch)"""


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("site"), nodes=1, shards=1) as site:
        yield site.start().nodes[0]


@pytest.fixture
def browser(shared_browser):
    return shared_browser.reset()


def put_alarm(node, name: str, **alarm) -> None:
    body = {"name": name, "table": "oven", "field": "temp", "condition": "above", "duration_ms": 0, **alarm}
    status, text = node.post(f"/page/alarms?id={name}&base=0", json.dumps(body).encode(),
                             {"X-Requested-With": "millrace"})
    assert status == 200, text


def add_alarm(browser: Browser, node, db: str, field: str) -> None:
    browser.open(node, f"/#db={db}")
    browser.click("#schema .item", field)
    browser.click("#add-alarm")


def click_in_alarm(browser: Browser, node, name: str, text: str) -> None:
    """Click a button of one alarm, whether that is open or not, and agree to any question."""
    browser.open(node, "/#alerts")
    browser.value("(window.confirm = () => true) && "
                  "[...arguments[0].querySelectorAll('button')].find(e => e.textContent == arguments[1]).click()",
                  browser.find(".rule", name), text)


def edit_alarm(browser: Browser, node, name: str) -> None:
    click_in_alarm(browser, node, name, "Edit alarm")


def save(browser: Browser) -> None:
    browser.click("#alarm-form .primary")
    wait_until(lambda: not browser.texts("#alarm-dialog"), lambda: browser.texts("#alarm-form .error"))


def test_limits_and_states_appear_only_where_they_belong(browser, node):
    """The labels of an alert spell the tags line-id and alarm differently."""
    now = int(time.time())
    must(node.run("query", "CREATE DATABASE mill; CREATE RETENTION POLICY other ON mill DURATION INF REPLICATION 1"))
    rows = "".join(f"oven{tags} temp={temp} {now - age}\ntemp value=1 {now - age}\n" for age in (0, 20, 40)
                   for tags, temp in [(",line-id=a,alarm=x,__proto__=p", 300), (",line-id=b,alarm=x,__proto__=p", 200),
                                      (",line-id=a,alarm=y,__proto__=p", 200), (",line-id=a", 200),
                                      (",line-id=a,alarm=x,__proto__=p,more=1", 200)])
    for target in "db=mill", "db=mill&rp=other", "db=lab":
        node.write(f"/write?{target}&precision=s", rows)
    put_alarm(node, "hot", database="mill", limit=250, tags={"line-id": "a"})
    put_alarm(node, "rollup", database="mill", policy="other", limit=400)

    def typed(title: str, column: str, condition: str = "") -> dict:
        return chart(title, "", "", query=f"SELECT {column} FROM oven WHERE {condition}{IN_RANGE} GROUP BY time(10s)")

    panels = [(chart("default", "oven", "temp"), "250"), (chart("named", "oven", "temp", policy="autogen"), "250"),
              (chart("other", "oven", "temp", policy="other"), "400"), (chart("lab", "oven", "temp", db="lab"), ""),
              (typed("sum", "sum(temp)"), ""), (typed("slope", "derivative(mean(temp))"), ""),
              (typed("not a", "mean(temp)", "\"line-id\" != 'a' AND "), ""),
              (typed("variable", "mean(temp)", '"line-id" =~ $line AND '), "250"),
              (chart("metric", "", "", language="promql", query="oven_temp"), "250"),
              (chart("table temp", "", "", language="promql", query="temp"), "")]
    store(node, "limits", {"refresh": "1m", "variables": [{"name": "line", "db": "mill", "tag": "line-id"}], "panels": [
        value("Now", "oven", "temp"), value("Now", "", "", language="instant", query="oven_temp"),
        *(panel for panel, _ in panels)]})
    browser.open(node, "/#dashboard=limits")
    browser.see(".tile", "Alarm: above 250")
    settle(browser)
    assert browser.texts(".tile[data-alarm=bad] data") == ["300", "300"]

    def limits() -> list[str]:
        return browser.value("[...document.querySelectorAll('.chart-panel')].map(panel => "
                             "[...panel.querySelectorAll('.limit')].map(e => e.textContent.slice(-3)).join())")

    wait_until(lambda: limits() == [limit for _, limit in panels], limits)
    browser.select("variables", "b")
    wait_until(lambda: limits()[7] == "", limits)


def test_a_limit_is_stored_exactly(browser, node):
    word = 2**53 + 1
    node.write("/write?db=plc", f'plc word={word}i,state="FAULT\r\n"\n')
    add_alarm(browser, node, "plc", "word")
    browser.click("#conditions label", "Equal to")
    browser.click("#alarm-states button", str(word))
    browser.see("#preview-text", "It would be firing now")
    save(browser)
    add_alarm(browser, node, "plc", "state")
    browser.click("#alarm-states button", "FAULT")
    save(browser)
    for name in "plc word", "plc state":
        edit_alarm(browser, node, name)
        enter(browser, "duration", "1")
        save(browser)
    stored = {each["limit"]: each["duration_ms"] for each in alarms(node, "plc")}
    assert stored == {word: 60000, "FAULT\r\n": 60000}


def test_the_dialog_refuses_what_would_mislead(browser, node):
    assert node.post("/write?db=kiln&encoding=bytes", b'kiln temp=20,state="ST\xd6RUNG"\n')[0] == 204
    add_alarm(browser, node, "kiln", "state")
    browser.click("#alarm-states button", "RUNG")
    browser.see("#preview-text", "not UTF-8")

    put_alarm(node, "taken", database="kiln", table="kiln", limit=1)
    browser.open(node, "/#db=kiln&q=SELECT+sum(temp)+FROM+kiln")
    browser.see("#result td", "20")
    browser.click("#add-alarm")
    browser.see("#alarm-warning", "not the result of sum()")
    enter(browser, "limit", "30")
    enter(browser, "name", "taken")
    browser.find("#alarm-form .primary").send_keys(browser.keys.ENTER)
    browser.see("#alarm-form .error", 'The alarm "taken" exists')
    assert browser.value("document.activeElement.textContent") == "Save"


def test_alarms_of_one_field_get_names_and_labels_of_their_own(browser, node):
    node.write("/write?db=twins&precision=s", "".join(
        f"oven,line={line} temp=20,setpoint=30 {int(time.time()) - age}\n" for line in "ab" for age in (10, 20, 30)))
    add_alarm(browser, node, "twins", "temp")
    enter(browser, "limit", "250")
    save(browser)
    browser.click("#add-alarm")
    enter(browser, "limit", "260")
    save(browser)
    put_alarm(node, "set", database="twins", field="setpoint", limit=250, tags={"line": "b"})
    browser.open(node, "/#db=twins&q=SELECT+temp,setpoint+FROM+oven+GROUP+BY+*")
    for text in "temp above 250", "temp above 260", "setpoint line=b above 250":
        browser.see("#result .limit", f"Alarm: {text}")
    browser.shoot("close-limits", width=390)

    edit_alarm(browser, node, "oven temp too high (2)")
    enter(browser, "limit", "270")
    save(browser)
    assert {each["name"]: each["limit"] for each in alarms(node, "twins")} == {
        "oven temp too high": 250, "oven temp too high (2)": 270, "set": 250}


@pytest.mark.parametrize("locale, decimal, thousands", [("de-DE", "1,234", "1.234"), ("en-US", "1.234", "1,234")])
def test_thousands_are_not_taken_for_decimals_unseen(browser, node, request, locale, decimal, thousands):
    db = locale[:2]
    node.write(f"/write?db={db}", f"{db} bar=1\n")
    browser.driver.execute_cdp_cmd("Emulation.setLocaleOverride", {"locale": locale})
    request.addfinalizer(lambda: browser.driver.execute_cdp_cmd("Emulation.setLocaleOverride", {}))
    add_alarm(browser, node, db, "bar")
    enter(browser, "limit", thousands + browser.keys.ENTER)
    browser.see("#alarm-form .error", f"Write 1234 or {decimal}.")
    enter(browser, "limit", decimal)
    browser.see("#alarm-decimal", f"{decimal} is read as a decimal number near 1. If you mean thousands, write 1234.")
    save(browser)
    edit_alarm(browser, node, f"{db} bar too high")
    enter(browser, "duration", "1")
    save(browser)
    assert [(each["limit"], each["duration_ms"]) for each in alarms(node, db)] == [(1.234, 60000)]


def test_a_series_whose_tag_is_not_utf8_can_be_dismissed(browser, make_cluster):
    node = make_cluster(nodes=1, shards=1).start().nodes[0]
    rows = b"".join(b"oven,hall=%s temp=300 %d\n" % (hall, time.time() - 900) for hall in (b"S\xfcd", b"West"))
    assert node.post("/write?db=mill&precision=s&encoding=bytes", rows)[0] == 204
    put_alarm(node, "quiet", database="mill", condition="silent", duration_ms=60000)
    browser.open(node, "/#alerts")
    browser.see(".rule summary", "and 1 more")
    confirm(browser, "Dismiss")
    assert wait_until(lambda: alarms(node, "mill")[0]["dismissed"], "it is not saved")[0]["labels"] == {
        "hall": "S\ufffdd"}

    def firing() -> list[dict]:
        entry, = json.loads(node.request(node.http, "/page/alarms")[1])["alarms"]
        return [alert["labels"] for alert in entry["alerts"]]

    wait_until(lambda: firing() == [{"hall": "West"}], firing)
    # A new alarm has no state, so it meets the series only after its dismissal.
    stored, = alarms(node, "mill")
    must(node.run("config", "drop", "rules/quiet.alarm"))
    put_alarm(node, **{**stored, "name": "again"})
    wait_until(lambda: firing() == [{"hall": "West"}], firing)


def hurry(node, name: str) -> None:
    """Let an alarm be evaluated five times a second."""
    path = f"rules/{name}.alarm"
    must(node.run("config", "put", path, "-", data=must(node.run("config", "get", path)).replace("10s", "200ms")))


def entry_of(node, name: str) -> dict:
    return next(each for each in json.loads(node.request(node.http, "/page/alarms")[1])["alarms"] if each["id"] == name)


def wait_state(node, name: str, state: str) -> None:
    wait_until(lambda: entry_of(node, name)["state"] == state, lambda: entry_of(node, name))


def rows_of(browser: Browser, node, name: str, state: str) -> list[list[str]]:
    """The cells of the active alerts and of the history of an alarm."""
    browser.open(node, "/#alerts")
    browser.see(".rule summary", state + name)
    return browser.value("[...arguments[0].querySelectorAll('tr:has(td)')].map(row => [...row.cells]"
                         ".map(cell => cell.textContent))", browser.find(".rule", name))


def test_an_alarm_covers_exactly_the_series_that_are_shown(browser, node):
    node.write("/write?db=hall", "".join(f"press,hall={'ab'[n % 2]},machine=m{n} bar=300,mode=1i\n" for n in range(50)))
    browser.open(node, "/#db=hall")
    browser.click("#schema .item", "bar")
    browser.click("#schema summary", "machine")
    for machine in "m1", "m4":
        browser.click(f"#schema [aria-label='Show {machine} in the chart']")
    browser.click("#add-alarm")
    enter(browser, "limit", "250")
    browser.see("#preview-text", "It watches 2 series")
    shoot(browser, "alarm-ticked")
    save(browser)
    browser.see("#alarm-saved", "press m1 m4 bar too high")
    hurry(node, "press-m1-m4-bar-too-high")
    wait_state(node, "press-m1-m4-bar-too-high", "firing")
    assert sorted(each["labels"]["machine"] for each in entry_of(node, "press-m1-m4-bar-too-high")["alerts"]) == [
        "m1", "m4"]
    edit_alarm(browser, node, "press m1 m4")
    enter(browser, "limit", "260")
    save(browser)
    assert alarms(node, "hall")[0]["tags"] == {"machine": ["m1", "m4"]}

    def add_for(q: str, **more: str) -> None:
        browser.open(node, "/#" + urllib.parse.urlencode({"db": "hall", "q": q, **more}))
        browser.see("#result", "300")
        browser.click("#add-alarm")

    add_for('press_bar{machine!="m1"}', language="instant")
    browser.see("#error", "cannot follow this query")
    for condition in "machine =~ /m1/", "(hall = 'a' OR machine = 'm1')", "mode = 1", "machine != 'm1'":
        add_for(f"SELECT bar FROM press WHERE time > now() - 1h AND {condition}")
        enter(browser, "limit", "250" + browser.keys.ENTER)
        browser.see("#alarm-form .error", f"cannot follow {condition}. Choose the series")
    shoot(browser, "alarm-unmet")
    browser.find("dialog [name=series]").send_keys("hall=a")
    browser.see("#preview-text", "It watches 25 series")
    save(browser)
    assert [each["tags"] for each in alarms(node, "hall")] == [{"hall": "a"}, {"machine": ["m1", "m4"]}]


@pytest.mark.parametrize("tool", ["page", "cli"])
def test_a_removed_alarm_leaves_no_history_to_its_successor(browser, node, tool):
    name, path = f"{tool} temp too high", f"rules/{tool}-temp-too-high.alarm"
    key = name.replace(" ", "-")

    def add() -> None:
        add_alarm(browser, node, tool, "temp")
        enter(browser, "limit", "250")
        save(browser)
        hurry(node, key)

    def excursion() -> None:
        for temp, state in (300, "firing"), (20, "inactive"):
            node.write(f"/write?db={tool}", f"{tool} temp={temp}\n")
            wait_state(node, key, state)

    node.write(f"/write?db={tool}", f"{tool} temp=20\n")
    add()
    excursion()
    assert len(rows_of(browser, node, name, "ok")) == 1
    if tool == "cli":
        text = must(node.run("config", "get", path))
        must(node.run("config", "drop", path))
        must(node.run("config", "put", path, "-", data=text))
    else:
        click_in_alarm(browser, node, name, "Remove alarm")
        wait_until(lambda: not alarms(node, tool), "the alarm stays")
        add()
    wait_state(node, key, "inactive")
    assert rows_of(browser, node, name, "ok") == []
    excursion()
    assert len(rows_of(browser, node, name, "ok")) == 1
    browser.click(".rule summary", name)
    browser.shoot("alarm-successor")


def test_an_alarm_in_a_new_file_has_no_history(browser, node):
    text = ("groups: [{name: g, database: own, interval: 200ms,"
            " rules: [{alert: Mine, alarm: {table: own, field: temp, above: %d}}]}]")
    node.write("/write?db=own", "own temp=300\n")
    for limit, state, rows in (250, "firing", 2), (900, "ok", 1):
        must(node.run("config", "put", "rules/own.yml", "-", data=text % limit))
        assert len(rows_of(browser, node, "Mine", state)) == rows
    must(node.run("config", "drop", "rules/own.yml"))
    must(node.run("config", "put", "rules/own.yml", "-", data=text % 900))
    assert rows_of(browser, node, "Mine", "ok") == []


def test_a_firing_alert_has_one_start_and_its_present_value(browser, node):
    node.write("/write?db=bath&precision=s", f"bath temp=300 {int(time.time()) - 120}\n")
    put_alarm(node, "boils", database="bath", table="bath", limit=250, deadband=5, duration_ms=60000)
    hurry(node, "boils")
    wait_state(node, "boils", "firing")
    node.write("/write?db=bath", "bath temp=248\n")
    wait_until(lambda: "248" in entry_of(node, "boils")["alerts"][0]["summary"], "the summary keeps its value")
    active, past = rows_of(browser, node, "boils", "firing")
    assert past[1:] == ["firing", active[2], "ongoing"]
    browser.see(".rule summary", "is 248, within the deadband after it was above 250")


def test_a_duration_stays_with_its_kind_of_condition(browser, node):
    node.write("/write?db=tank", "tank level=1\n")
    add_alarm(browser, node, "tank", "level")
    for condition, shown, entered in [("Silent", "10", "7"), ("Above", "0", "2"), ("Below", "2", "3"),
                                      ("Silent", "7", "7"), ("Above", "3", "3")]:
        browser.click("#conditions label", condition)
        assert browser.find("dialog [name=duration]").get_property("value") == shown
        enter(browser, "duration", entered)


def test_health_does_not_blame_the_rule_for_a_dismissed_sensor(browser, node):
    node.write("/write?db=gone", "gone temp=300\n")
    put_alarm(node, "lost", database="gone", table="gone", limit=250)
    hurry(node, "lost")
    wait_state(node, "lost", "firing")
    node.write("/write?db=gone", 'gone temp_string="unavailable"\n')
    wait_until(lambda: entry_of(node, "lost")["alerts"][0]["silent"], "the sensor is not silent")
    click_in_alarm(browser, node, "temp of gone", "Dismiss")
    wait_until(lambda: alarms(node, "gone")[0]["dismissed"], "it is not saved")
    hurry(node, "lost")
    browser.click("#show-health")
    browser.see("#problems", "resumes when a dismissed sensor reports again")


def test_a_slow_save_neither_fails_unseen_nor_disturbs_the_next(browser, node):
    node.write("/write?db=slow", "oven temp=20\n")
    add_alarm(browser, node, "slow", "temp")
    browser.value(HOLD, "base=0")
    enter(browser, "limit", "30" + browser.keys.ENTER)
    browser.click("#alarm-form .cancel")
    browser.click("#add-alarm")
    enter(browser, "limit", "40")
    browser.value("(window.alert = text => window.said = text) && release()")
    wait_until(lambda: "may not have been saved" in (browser.value("window.said") or ""), "the failure is not reported")
    assert browser.texts("#alarm-form .error") in ([], [""])

    # The second half of a double click on a slow link, and then a double click on Save.
    browser.value(HOLD, "no such part")
    browser.value("document.getElementById('add-alarm').onclick()")
    browser.value("[arguments[0].click(), arguments[0].click()]", browser.find("#alarm-form .primary"))
    browser.see("#alarm-saved", "is saved")
    assert [each["limit"] for each in alarms(node, "slow")] == [40]


def test_a_value_does_not_look_fine_if_the_alarms_were_never_read(browser, node):
    node.write("/write?db=blind", "oven temp=20\n")
    store(node, "blind", {"panels": [value("Now", "oven", "temp", db="blind")]})
    script = browser.driver.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument", {
        "source": HOLD.replace("arguments[0]", "'page/alarms'")})
    browser.open(node, "/#dashboard=blind")
    browser.driver.execute_cdp_cmd("Page.removeScriptToEvaluateOnNewDocument", script)
    browser.see(".tile", "20")
    browser.value("(plain => Date.now = () => plain() + 30000)(Date.now)")
    browser.see(".tile", "Alarm state unknown")
