"""Charts of several fields, downloads of readings, staleness markers and the list of devices, in Chromium."""
import csv
import json
import math
import time
from urllib.parse import unquote_plus, urlencode

import pytest

from harness import Cluster, must, prometheus_wire as wire, wait_until
from .browser import MARKUP, Browser
from .panels import IN_RANGE, chart, settle, store, stored, value

pytestmark = pytest.mark.sweep
LEGEND = ".u-legend th"
ODD = "a'b\"c|d.* OR (e)"


def temp(line: int, age: int) -> float:
    return 228 + 9 * line + 4 * math.sin(age / 170 + line)


@pytest.fixture(scope="module")
def now():
    return int(time.time())


@pytest.fixture(scope="module")
def node(tmp_path_factory, now):
    with Cluster(tmp_path_factory.mktemp("site"), nodes=1, shards=1) as site:
        node = site.start().nodes[0]
        names = ["north", "south", ODD.replace(" ", "\\ ")]
        node.write("/write?db=mill", "".join(
            f"oven,line={name} temp={temp(n, age)!r}{f',setpoint={230 + 10 * n + age // 1800 * 5}' * (age % 600 == 0)}"
            f" {(now - age) * 10**9 + 7}\n" for n, name in enumerate(names) for age in range(0, 3000, 2)))
        yield node


@pytest.fixture
def browser(shared_browser):
    return shared_browser.reset()


def box(browser: Browser, name: str):
    browser.see("#schema .item", name)
    return browser.value("[...schema.querySelectorAll('input')].find(e => e.ariaLabel == arguments[0])",
                         f"Show {name} in the chart")


def ticked(browser: Browser) -> list[str]:
    return browser.value("[...schema.querySelectorAll(':checked')].map(e => e.ariaLabel.slice(5, -13))")


def see_legend(browser: Browser, *names: str) -> None:
    wait_until(lambda: sorted(browser.texts(LEGEND)) == sorted(names), lambda: browser.texts(f"{LEGEND}, .error"))


@pytest.mark.parametrize("language, join", [("influxql", "."), ("promql", "_")])
def test_ticks_add_fields_and_series_that_survive_links_and_dashboards(browser, node, language, join):
    browser.open(node, f"/#db=mill&language={language}")
    browser.click("#schema .item", "temp")
    browser.select("range", "6h")
    browser.click("#schema summary", "line")
    box(browser, "north").click()
    see_legend(browser, f"oven{join}temp line=north")
    box(browser, "setpoint").send_keys(" ")
    browser.wait_idle()
    assert browser.value("document.activeElement.ariaLabel") == "Show setpoint in the chart"
    box(browser, ODD).click()
    lines = [(field, line) for field in ("temp", "setpoint") for line in ("north", ODD)]
    see_legend(browser, *(f"oven{join}{field} line={line}" for field, line in lines))
    assert browser.value("range.value") == "6h"

    browser.open(node, "/" + browser.value("location.hash"))
    wait_until(lambda: ticked(browser) == ["setpoint", "temp", ODD, "north"], lambda: ticked(browser))
    browser.select("range", "1h")
    for width in 390, 1280:
        browser.shoot(f"fields-{language}-{width}", width=width)
    browser.click("#add-panel")
    browser.find("#panel-form [name=target]").send_keys("New")
    browser.find("#panel-form [name=heading]").send_keys(browser.keys.CONTROL, "a", browser.keys.NULL, language)
    browser.click("#panel-form .primary")
    prefix = "oven_" * (language == "promql")
    see_legend(browser, *(f"{prefix}{field} · {line}" for field, line in lines))
    assert stored(node, language)["panels"][0]["title"] == f"oven · temp, setpoint · north, {ODD}"
    browser.click("#edit")
    browser.click("#settings")
    browser.click("#filters label", "line")
    browser.click("#settings-form .primary")
    browser.see("#variables", "north")
    browser.select("variables", "north")
    see_legend(browser, f"{prefix}temp", f"{prefix}setpoint")


def test_explore_opens_a_database_that_has_data(browser, node):
    must(node.run("query", "CREATE DATABASE empty"))
    browser.open(node)
    browser.see(LEGEND, "oven.")
    assert browser.texts("#db option")[:1] != ["mill"] and browser.value("db.value") == "mill"
    browser.select("db", "empty")
    browser.see("#result", 'The database "empty" has no data yet')
    browser.value("(document.activeElement.blur(), document.dispatchEvent(new Event('visibilitychange')))")
    browser.wait_idle()
    assert browser.value("db.value") == "empty"


def test_legends_name_the_fields_of_typed_queries(browser, node, now):
    browser.open(node, "/#db=mill")
    browser.see(LEGEND, "oven.temp")
    for columns, *names in [("mean(temp), mean(setpoint)", "oven.temp", "oven.setpoint"),
                            ("max(temp), count(temp) /* , */", "oven.max", "oven.count"),
                            ("max(temp), count(temp)", "oven.temp (max)", "oven.temp (count)"),
                            ("mean(temp) AS t", "oven.t"), ("mean(temp) - mean(setpoint)", "oven.mean_mean")]:
        browser.run(f"SELECT {columns} FROM oven WHERE time >= $from AND time < $to GROUP BY time($interval)")
        see_legend(browser, *names)
    assert browser.value("document.getElementById('download-readings').disabled")
    browser.run(f"SELECT mean(temp), last(setpoint) FROM oven WHERE time > {now - 300}s AND time < {now}s "
                "GROUP BY time(10s)")
    browser.see("#result", "This time range has no value of setpoint")


@pytest.mark.parametrize("language", ["influxql", "promql"])
def test_a_download_has_every_reading_exactly(browser, node, now, tmp_path, language):
    browser.open(node, f"/#db=mill&language={language}")
    browser.click("#schema .item", "temp")
    browser.select("range", "24h")
    browser.click("#schema summary", "line")
    for name in "setpoint", "south":
        box(browser, name).click()
        browser.wait_idle()
    with browser.download(tmp_path, "#download-readings").open(encoding="utf-8-sig") as file:
        rows = list(csv.DictReader(file))
    assert list(rows[0]) == ["time", "line", "temp", "setpoint"]
    assert [(row["time"], row["line"], float(row["temp"])) for row in rows] == [
        (time.strftime("%Y-%m-%dT%H:%M:%S.000000007Z", time.gmtime(now - age)), "south", temp(1, age))
        for age in reversed(range(0, 3000, 2))]
    assert [row["setpoint"] for row in rows if row["setpoint"]] == ["245", "245", "240", "240", "240"]
    browser.see("#took", "Saved 1500 rows")


def gaps(browser: Browser) -> float:
    """The share of the chart's width, between its first and last pixel, that has no line."""
    return (line := browser.drawn()).count(None) / len(line)


def test_a_marker_ends_a_value_and_breaks_a_line(browser, node):
    """Both valves report only changes. Only the first has had bad samples."""
    now, samples = int(time.time()), [(3000, 1), (2400, 2), (1800, None), (1200, 1), (600, 3), (300, None)]
    body = wire.write_message([
        (wire.labels("valve_state", id=name), [((now - age) * 1000, wire.bits(float(state)) if state else wire.STALE)
                                               for age, state in samples if state or name == "bad"])
        for name in ("bad", "good")])
    assert wire.send(node.http, "/api/v1/write?db=valves", wire.pack(body)).status == 204
    store(node, "valves", {"panels": [
        value("", "", "", db="valves", query=f"SELECT {columns} FROM valve_state WHERE time < $to GROUP BY {rest}")
        for columns, rest in [("last(value)", "*"), ("value", "id ORDER BY time DESC LIMIT 1"),
                              ("*", "id ORDER BY time DESC LIMIT 1"), ("last(value) AS a, count(value)", "id")]] + [
        value("", "", "", db="valves", query="SELECT last(value) FROM valve_state WHERE time >= $from AND time < $to "
              "GROUP BY time(1m), id fill(previous)")] + [
        value("", "", "", db="valves", language="instant", query=q)
        for q in ("valve_state", "last_over_time(valve_state[1h])", 'last_over_time({__table__="valve_state"}[1h])')]})
    browser.open(node, "/#dashboard=valves")
    settle(browser)
    assert [sorted(browser.texts(f".panel:nth-child({n}) data")) for n in (1, 2, 3, 5, 6, 7, 8, 4)] == [
        *[["3", "unknown"]] * 7, ["3", "4", "4", "unknown"]]
    for name in "bad", "good":
        rows = f"FROM valve_state WHERE id = '{name}' AND time >= $from"
        for language, q in [("influxql", f"SELECT value AS state {rows}"),
                            ("influxql", f"SELECT last(value) AS state {rows} GROUP BY time($interval) fill(none)"),
                            ("promql", f'last_over_time(valve_state{{id="{name}"}}[$interval])')]:
            browser.open(node, "/#" + urlencode({"db": "valves", "language": language, "q": q}))
            browser.see("#result", "Rows 1 to 4 of 4")
            assert (gaps(browser) > 0.1) == (name == "bad"), q


def test_a_panel_costs_one_request(browser, node):
    store(node, "many", {"refresh": "1m", "panels": [
        value("Both", "oven", "temp), last(setpoint"),
        *[value("Now", "oven", "temp"), chart("Past", "oven", "temp")] * 3]})
    browser.open(node, "/#dashboard=many&refresh=off")
    settle(browser)
    assert browser.texts(".panel:first-child .name")[2:4] == ["temp · north", "setpoint · north"]
    browser.value("performance.clearResourceTimings()")
    browser.click("#refresh-now")
    settle(browser)
    sent = [unquote_plus(url) for url in browser.value("performance.getEntriesByType('resource').map(e => e.name)")
            if "q=SELECT" in url and "modbus_status" not in url]  # The health view polls that table meanwhile.
    # Looking for the last marker would read the whole history of a field that has none.
    assert len(sent) == 7 and all("stale(" in q and ("$from" in q or "DESC LIMIT 1" in q) for q in sent), sent


def test_a_setpoint_from_before_the_range_has_a_line(browser, node, now):
    node.write("/write?db=dry&precision=s", "".join([
        f"dryer,id=1 setpoint=70 {now - 9 * 86400}\ndryer,id=1 setpoint=80,door=true {now - 3 * 86400}\n",
        *(f"dryer,id=1 temp={78 + math.sin(age / 99)} {now - age}\n" for age in range(0, 1500, 10))]))
    browser.open(node, "/#db=dry")
    browser.click("#schema .item", "temp")
    browser.select("range", "1h")
    for name in "setpoint", "door":
        box(browser, name).click()
        browser.wait_idle()
    see_legend(browser, "dryer.temp id=1", "dryer.setpoint id=1", "dryer.door id=1")
    assert "no value" not in browser.texts("#result")[0]
    for name in "temp", "door":
        box(browser, name).click()
        browser.wait_idle()
    browser.see("#result", "the last change before this time range")
    assert gaps(browser) == 0 and len(browser.drawn()) > 0.95 * browser.find(".u-over").size["width"]
    browser.point(-400)
    browser.see(".tooltip", "80")

    must(node.run("import", "--db", "dry", "--format", "jsonl", "-", data=json.dumps({
        "table": "dryer", "tags": {"id": "1"}, "time": (now - 1800) * 10**9,
        "fields": {"setpoint": {"float": hex(wire.STALE)}}})))
    browser.select("range", "6h")
    browser.select("range", "1h")
    assert 0.1 < len(browser.drawn()) / browser.find(".u-over").size["width"] < 0.55, "it must end at its marker"
    browser.run(f"SELECT last(setpoint) FROM dryer WHERE {IN_RANGE} GROUP BY time($interval), * fill(none)")
    browser.select("range", "7d")
    assert len(browser.drawn()) > 0.95 * browser.find(".u-over").size["width"]


def test_devices_wrap_long_names_and_set_history_apart(browser, node, now):
    node.write("/write?db=works&precision=s", "".join(
        f"meter,id={name} kwh=1 {now - since - 60 * n}\n" for n in range(5)
        for name, since in (("long" * 50 + MARKUP.replace("=", "\\="), 7200), ("imported", 90 * 86400))))
    browser.open(node, "/#devices")
    browser.see("#device-db", "works")
    browser.select("device-db", "works")
    browser.see("#series-summary", "1 of 2 series was silent")
    assert browser.texts("#series h3 ~ .cards a") == ["meter id=imported"] and len(browser.texts("#series a")) == 2
    for width in 390, 1280:
        browser.shoot(f"long-name-{width}", width=width)
        assert browser.value("series.firstChild.scrollWidth <= series.firstChild.clientWidth")
