"""Dashboards, time zones, devices and alerts in Chromium."""
import datetime
import json
import math
import random
import re
import time
import zoneinfo
from typing import Any

import pytest

from harness import SEED, mqtt, must, wait_until
from harness.tls import configure
from .browser import MARKUP, Browser
from .panels import IN_RANGE, chart, past_alert, settle, store, stored, value


@pytest.fixture
def node(make_cluster):
    site = make_cluster(nodes=1, shards=2, name="bakery")
    configure(site.nodes[0], f"mqtt: {{port: {site.nodes[0].native + 4}}}\n")
    return site.start().nodes[0]


def shoot_all(browser: Browser, name: str) -> None:
    for width in 390, 1280:
        for scheme in "dark", "light":
            browser.shoot(f"{name}-{width}-{scheme}", scheme, width)


def test_first_dashboard(browser, node):
    browser.open(node)
    browser.see("#result", "no data yet")
    with mqtt.Client(node.native + 4) as device:
        device.publish_all([("sensors/kitchen", '{"temp": 21.5}')])
    browser.see("#result td", "21.5")
    browser.click("#add-panel")
    browser.click("#panel-form .primary")
    browser.see(".panel .u-legend", "sensors/kitchen")
    assert stored(node, "overview")["panels"][0]["title"] == "sensors · temp"

    browser.click("#show-explore")
    browser.see("#result td", "21.5")
    browser.open(node)
    browser.see("#result td", "21.5")
    browser.click("#add-panel")
    browser.click("#kinds label", "Current value")
    browser.find("[name=unit]").send_keys("°C")
    shoot_all(browser, "add")
    browser.click("#panel-form .primary")
    browser.see(".tile", "21.5°C")
    browser.see(".age", " ago")


@pytest.fixture
def plant(node):
    """Three hours of a bakery. The north line has stopped once, and one silo has stopped reporting."""
    now, noise, lines = int(time.time()), random.Random(SEED), []
    for age in range(0, 3 * 3600, 20):
        for n, line in enumerate(("north", "south")):
            stop = math.exp(-((age - 2100) / 330) ** 4) * (n == 0)
            lines += [f"oven,line={line} temp={228 + 9 * n + 2 * math.sin(age / 170 + n) - 31 * stop + noise.random()}"
                      f" {now - age}",
                      f"packer,line={line} rate={round((1180 - 170 * n + 45 * noise.random()) * (1 - stop))}i"
                      f" {now - age}"]
        lines += [f"mains kw={312 + 14 * math.sin(age / 400) - 70 * math.exp(-((age - 2100) / 400) ** 2)}"
                  f" {now - age}", f"air bar={6.4 + (age + 90) % 420 / 600 + noise.random() / 30} {now - age}"]
        lines += [f"silo,flour={flour} level={level + age / 400} {now - age}"
                  for flour, level, since in (("rye", 41, 1500), ("wheat", 58, 0)) if age >= since]
    lines += [f'stops,line={line} cause="{cause}",minutes={minutes}i {now - age}' for line, cause, minutes, age in [
        ("south", "Label roll changed", 1, 600), ("north", "Belt jam at the packer", 11, 2430),
        ("south", "Metal detector test", 1, 3100)]]
    node.write("/write?db=mill&precision=s", "\n".join(lines))
    store(node, "bakery", {"title": "Bakery, hall 2", "range": "1h", "panels": [
        value("Ovens", "oven", "temp", unit="°C", decimals=0),
        value("Flour silos", "silo", "level", unit="%", decimals=0),
        value("Power", "mains", "kw", unit="kW", decimals=0),
        {"kind": "value", "title": "Compressed air", "db": "mill", "language": "promql", "query": "air_bar",
         "unit": "bar", "decimals": 1},
        chart("Oven temperature", "oven", "temp", unit="°C"),
        {"kind": "chart", "title": "Output", "db": "mill", "language": "promql", "unit": "loaves/h",
         "query": "last_over_time(packer_rate[$interval])"},
        chart("Power", "mains", "kw", unit="kW"),
        {"kind": "table", "title": "Stops", "db": "mill",
         "query": f"SELECT line, cause, minutes FROM stops WHERE {IN_RANGE} ORDER BY time DESC"}]})


@pytest.mark.sweep
def test_plant_dashboard(browser, node, plant):
    browser.open(node, "/#dashboard=bakery")
    settle(browser)
    silent, = browser.texts(".silent")
    assert len(browser.texts(".tile")) == 6 and re.fullmatch(r"rye45%stale, 2\d min", silent)
    assert not any("unknown" in text for text in browser.texts(".age"))
    browser.click("#edit")
    browser.click("#settings")
    browser.click("#filters label", "line")
    browser.shoot("settings")
    browser.click("#settings-form .primary")
    browser.see("#variables option, #variables", "south")
    browser.shoot("editing", width=390)
    browser.click("#edit")
    settle(browser)
    shoot_all(browser, "dashboard")
    browser.point(-40)
    assert len([text for text in browser.texts(".u-value") if text]) == 5 and len(browser.texts(".tooltip")) == 1
    browser.screenshot("dashboard")
    browser.find(".chart").send_keys(browser.keys.LEFT)
    assert browser.texts(".tooltip")
    browser.press(browser.keys.TAB)
    for hidden in ["temp · north"], []:
        browser.press(browser.keys.ENTER)
        assert browser.texts(".u-off th") == hidden

    browser.select("variables", "south")
    wait_until(lambda: browser.texts(".u-legend th") == ["temp · south", "packer_rate · south", "kw"],
               "the filter is not applied")
    settle(browser)
    assert "north" not in browser.texts("#panels")[0] and len(browser.texts(".remark")) == 4
    browser.click("#earlier")
    browser.see("#not-live", "not the present")
    browser.see(".age", "at 20")
    browser.click("#later")
    wait_until(lambda: not browser.texts("#not-live"), "a step forward does not return to the present")
    settle(browser)
    browser.shoot("filtered", width=390)
    browser.swipe(".u-over", 100)
    browser.see("#not-live", "not the present")
    browser.shoot("swiped", "dark", 390)
    browser.open(node, "/#dashboard=bakery&wall=1")
    settle(browser)
    browser.shoot("wall", "dark", 1920)
    browser.shoot("wall")


@pytest.mark.sweep
def test_misleading_values(browser, node, plant):
    node.write("/write?db=mill", "odd small=-0.04,large=9007199254740993i")
    filled = f"SELECT last(level) FROM silo WHERE flour = 'rye' AND {IN_RANGE} GROUP BY time(10s) fill"
    store(node, "odd", {"panels": [
        value("held", "", "", query=filled + "(previous)"), value("constant", "", "", query=filled + "(0)"),
        value("small", "odd", "small", decimals=1), value("large", "odd", "large")]})
    browser.open(node, "/#dashboard=odd")
    settle(browser)
    ages, figures = browser.texts(".age"), browser.texts(".tile data")
    assert ages[0].startswith("stale") and ages[1] == "computed, age unknown", ages
    assert figures[1:] == ["0", "0.0", "9007199254740993"], figures
    for width in 390, 1280:
        browser.shoot(f"values-{width}", width=width)
        assert browser.value("[...document.querySelectorAll('.tile data')].at(-1).getClientRects().length") == 1


@pytest.mark.sweep
def test_ages_of_fields(browser, node, plant):
    """The fields of a series can fall silent one by one, so each tile has the age of its own field."""
    now = int(time.time())
    node.write("/write?db=mill&precision=s", f'half,id=1 b=7,c\\,\\ from=8 {now - 7200}\nhalf,id=1 a=10 {now}')
    new, old, unknown = "ago", "stale, 2 h", "computed, age unknown"
    cases = {
        "SELECT last(a), last(b) FROM half GROUP BY *": [("a10", new), ("b7", old)],
        "SELECT last(*) FROM half WHERE time < $to": [("last_a10", new), ("last_b7", old), ("last_c, from8", old)],
        'select LAST("c, from") -- x, y\n, last(/^(a|b),?$/) AS x, mean(a) from half where time > now() - 1d fill(0)':
            [("c, from8", old), ("x_a10", new), ("x_b7", old), ("mean10", unknown)],
        "SELECT last(a) - last(b) FROM half": [("3", old)],
        "SELECT mean(a) FROM half WHERE time > now() - 1d": [("10", unknown)],
        "SELECT last(b), id FROM half": [("last7", old), ("id1", old)],
        "last_over_time(half_b[1d])": [("7", old)],
        '{__name__=~"half_[ab]"}': [("half_a10", new), ("half_b7", old)]}
    store(node, "ages", {"panels": [
        value("", "", "", query=q, stale_after="1h", language="influxql" if " " in q else "instant") for q in cases]})
    browser.open(node, "/#dashboard=ages")
    settle(browser)
    for number, (q, wanted) in enumerate(cases.items(), 1):
        tiles = browser.texts(f".panel:nth-child({number}) :is(.tile, .error:not(:empty))")
        assert len(tiles) == len(wanted), (q, tiles)
        assert all(tile.startswith(start) and tile.endswith(end) for tile, (start, end) in zip(tiles, wanted)), tiles
    browser.shoot("ages")


@pytest.mark.sweep
def test_two_editors(browser, node, plant):
    mine, other = value(MARKUP, "mains", "kw", unit="<b>"), value("other", "air", "bar")
    store(node, "shared", {"title": MARKUP, "refresh": "1m", "panels": [mine, other]})
    browser.open(node, "/#dashboard=shared")
    settle(browser)
    assert browser.texts("#board-title, .head a")[:2] == [MARKUP] * 2 and not browser.texts("img, .tile b")
    browser.click("#edit")

    def rename(title: str, meanwhile: list[dict[str, Any]]) -> None:
        browser.click(".tools button", "Edit")
        store(node, "shared", {"refresh": "1m", "panels": meanwhile})
        browser.find("#panel-form [name=title]").send_keys(browser.keys.CONTROL, "a", browser.keys.NULL, title,
                                                           browser.keys.ENTER)

    rename("mine", [mine, {**other, "title": "theirs"}])
    wait_until(lambda: browser.texts(".head a") == ["mine", "theirs"], "edits of different panels do not merge")
    assert browser.value("document.activeElement.textContent") == "mine"
    rename("lost", [{**mine, "title": "first"}])
    browser.see("#panel-form .error", "someone else")
    assert [panel["title"] for panel in stored(node, "shared")["panels"]] == ["first"]
    browser.click("#panel-form .cancel")
    browser.click("#settings")
    browser.find("#delete-dashboard").click()
    browser.driver.switch_to.alert.accept()
    browser.see("#dashboard-list", "Bakery")
    assert "shared" not in browser.texts("#dashboard-list")[0]
    browser.shoot("list")


@pytest.mark.sweep
def test_zones(browser, node, plant):
    node.write("/write?db=mill&precision=h", "".join(f"hours v=1 {480480 + n}\n" for n in range(200)))
    browser.driver.execute_cdp_cmd("Emulation.setTimezoneOverride", {"timezoneId": "Europe/Berlin"})
    browser.open(node, "/#db=mill&from=2024-10-28&to=2024-10-29&q=SHOW+DATABASES")
    browser.see("#result td", "mill")
    browser.run(f"SELECT count(v) FROM hours WHERE {IN_RANGE} GROUP BY time(1d)")
    browser.click("#earlier")
    assert browser.texts("#result td") == ["2024-10-27 00:00:00+02:00", "25"], browser.texts("#result td")
    browser.run(f"SELECT v FROM hours WHERE {IN_RANGE}")
    cells = browser.texts("#result time")
    assert cells[2:4] == ["2024-10-27 02:00:00+02:00", "2024-10-27 02:00:00+01:00"], cells
    browser.shoot("clock-change")
    browser.select("zone", "Asia/Kolkata")
    browser.see("#result td", "2024-10-27 03:30:00")
    browser.select("range", "today")
    today = datetime.datetime.now(zoneinfo.ZoneInfo("Asia/Kolkata")).date()
    assert browser.value("from.value") in (f"{day} 00:00:00" for day in (today, today - datetime.timedelta(1)))
    browser.select("zone", "")
    browser.open(node, "/#db=mill&language=promql&from=2024-02-01&to=2024-12-01&q=count_over_time(hours_v[$interval])")
    browser.see("#result td", "2024-10-28 00:00:00")
    cells = browser.texts("#result td")
    midnights = "2024-10-27 00:00:00+02:00", "2024-10-28 00:00:00+01:00", "2024-10-29 00:00:00+01:00"
    days = [cells[cells.index(midnight) + 1] for midnight in midnights]
    assert days == ["24", "25", "24"], cells
    browser.run("count_over_time(hours_v[$interval]) + count_over_time(hours_v[60d] @ end())")
    cells = browser.texts("#result td")
    assert [cells[cells.index(midnight) + 1] for midnight in midnights] == ["224", "225", "224"], cells
    browser.run("count_over_time(hours_v[1d])")
    browser.see("#result p", "[1d] keeps its length")


def test_silent_devices(browser, node, plant):
    now = int(time.time())
    node.write("/write?db=mill&precision=s", "".join(
        f"meters,id={n} kwh=1 {now - 1800 - 3600 * hour - 86400 * (n == 999)}\n"
        for n in range(1100) for hour in range(4)))
    with mqtt.Client(node.native + 4) as device:
        device.publish_all([("sensors/<b>", '{"temp": <b>')] * 2)
    browser.open(node, "/#devices")
    browser.see("#series td", "meters id=999")
    silent = browser.texts("#series a")
    assert "silo flour=rye" in silent and sum(name.startswith("meters") for name in silent) == 1, silent
    assert int(browser.texts("#series-summary")[0].split()[2]) > 1100
    browser.click("#rejected button")
    browser.see("#rejected code", '{"temp": <b>')
    assert browser.texts("#rejected td")[0:4:3] == ["sensors/<b>", "2"]
    shoot_all(browser, "devices")
    browser.click("#series a", "rye")
    browser.see("#result td", "rye")
    browser.click("#show-health")
    browser.see("dt", "Disk lasts")
    shoot_all(browser, "health")


def test_alerts(browser, node, plant):
    now = int(time.time())
    node.write("/write?db=mill", past_alert(now - 2300, now - 1900, alertname="OvenCold", line="north"))
    must(node.run("config", "put", "rules/mill.yml", "-", data=json.dumps({"groups": [
        {"name": "bakery", "database": "mill", "interval": "1s", "rules": [
            {"alert": "OvenCold", "expr": "oven_temp < 205", "for": "1m"},
            {"record": "hall:packer_rate:sum", "expr": "sum(packer_rate)"},
            {"alert": "Blind", "expr": "oven_tmp > 250"},
            {"alert": "SiloLow", "expr": "last_over_time(silo_level[1h]) < 50", "annotations": {
                "summary": "<b>{{ $labels.flour }}</b> is low", "runbook_url": "https://wiki.example/silo",
                "other": "javascript:alert(1)"}}]}]})))
    browser.open(node, "/#alerts")
    browser.see(".rule summary", "<b>rye</b> is low")
    browser.see(".rule summary", "no data")
    browser.see(".rule summary", 'did you mean "oven_temp"?')
    browser.click(".rule summary", "OvenCold")
    browser.see(".rule td", "line=north")
    assert set(browser.texts(".rule a")) == {"Show chart", "https://wiki.example/silo"}
    shoot_all(browser, "alerts")
    browser.click(".rule a", "Show chart")
    browser.see(".u-legend th", "flour=wheat")
    store(node, "hall", {"panels": [value("Level", "silo", "level")]})
    browser.open(node, "/#dashboard=hall&wall=1")
    browser.see("#wall-alerts", "Firing: SiloLow")


@pytest.mark.sweep
def test_alert_history(browser, node, plant):
    """An alert fires twice in the hour that is repeated, two seconds apart. Another site's alert is left out."""
    change = 1729990800  # At this moment, the clocks of Berlin go from 03:00 back to 02:00.
    rows = [(-600, -600, -600, 0), (-300, -600, -600, 0), (301, None, -600, 301), (303, 303, 303, 0),
            (1200, None, 303, 1200), (1300, 1300, None, 0), (1360, None, None, 0)]

    def line(tags: str, *seconds: int | None) -> str:
        evaluated, active, fired, resolved = ((change + each) * 1000 if each else 0 for each in seconds)
        return (f"ALERTS_CHECKPOINT,alert=9:alertname\\,4:Slow\\,4:hall\\,4:ä\\,b\\,,rule=1{tags} "
                f"evaluated={evaluated},active={active},fired={fired},resolved={resolved} {evaluated}\n")

    node.write("/write?db=mill&precision=ms", "".join(line("", *row) for row in rows) + line(",site=b", 9, 9, 9, 0))
    must(node.run("config", "put", "rules/slow.yml", "-", data=json.dumps({"groups": [
        {"name": "slow", "database": "mill", "interval": "1m", "rules": [{"alert": "Slow", "expr": "nothing > 1"}]},
        {"name": "fast", "database": "mill", "interval": "1s", "rules": [
            {"alert": "SiloLow", "expr": "last_over_time(silo_level[1h]) < 50"}]}]})))

    def history(span: str) -> list[str]:
        browser.open(node, f"/#alerts=1&zone=Europe/Berlin&{span}")
        browser.click(".rule summary", "Slow")
        return browser.value("[...arguments[0].querySelectorAll('td:nth-child(n+3)')].map(cell => cell.textContent)",
                             browser.find(".rule", "Slow"))

    times = [text[11:] for text in history("from=2024-10-27T00:30Z&to=2024-10-27T01:30Z")]
    assert times == ["02:21:40+01:00", "02:22:40+01:00", "02:05:03+01:00", "02:20:00+01:00", "02:50:00+02:00",
                     "02:05:01+01:00"], times
    browser.see(".rule td", "hall=ä,b")
    browser.shoot("alert-history")
    times = [text[11:] for text in history("from=2024-10-27T00:52Z&to=2024-10-27T00:58Z")]
    assert times == ["02:50:00+02:00", "02:55:00+02:00 or later"], times
    browser.open(node, "/#alerts=1&last=30d")
    browser.see(".rule[open]", "ongoing")
