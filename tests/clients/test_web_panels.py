"""Current values, variables and the search in Chromium, for a hall of 50 machines, and what a user does by mistake."""
import time
from typing import Any
from urllib.parse import urlencode

import pytest

from harness import Cluster, Node, wait_until
from .browser import Browser
from .panels import IN_RANGE, chart, settle, store, stored, value

PRESSES = [f"press-{n}" for n in range(1, 51)]
NORTH = PRESSES[:10]
SENSORS = [f"s{n}" for n in range(1, 351)]
LATEST = "39.91"
# What release 0.14.0 has saved for a chart of one machine.
OLD_CHART = ('SELECT min("kw") AS "kw (min)", mean("kw") AS "kw (mean)", max("kw") AS "kw (max)"\nFROM "press" '
             f"WHERE \"machine\" = 'press-3' AND {IN_RANGE}\nGROUP BY time($interval), * fill(none)")

# The node gets the next change of a dashboard, but the page does not get the response.
LOSE_RESPONSE = """(plain => window.fetch = async (url, options) => {
    const response = await plain(url, options);
    if (options.method != 'POST') return response;
    window.fetch = plain;
    throw TypeError();
})(window.fetch)"""


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    """Each press reports every 2 s for an hour. Its latest power is far from the mean of any window."""
    now = int(time.time())
    with Cluster(tmp_path_factory.mktemp("site"), nodes=1, shards=1) as site:
        node = site.start().nodes[0]
        for n, name in enumerate(PRESSES, 1):
            node.write("/write?db=mill&precision=s", "".join(
                f"press,machine={name},line={'north' if name in NORTH else 'south'} "
                f'kw={10 + age % 7 if age else LATEST},temp={100 + n},state="{"RUN" if age else "STOP"}" {now - age}\n'
                for age in range(0, 3600, 2)))
        node.write("/write?db=mill&precision=s", "".join([
            *(f"welder,machine=welder-{n} amps=1 {now}\n" for n in range(23)),
            *(f"room,sensor={name} temp=20 {now}\n" for name in SENSORS),
            *(f"parts,serial={n} grams=1 {now}\n" for n in range(5001)), f"room,sensor=Hall/A.1 temp=21 {now}"]))
        yield node


@pytest.fixture
def browser(shared_browser):
    return shared_browser.reset()


def open_board(browser: Browser, node: Node, name: str, **dashboard: Any) -> None:
    store(node, name, dashboard)
    browser.open(node, f"/#dashboard={name}")
    settle(browser)


def see_all(browser: Browser, selector: str, texts: list[str]) -> None:
    wait_until(lambda: browser.texts(selector) == texts, lambda: browser.texts(f"{selector}, .error"))


def save(browser: Browser, form: str = "#panel-form") -> None:
    browser.click(f"{form} .primary")
    wait_until(lambda: not browser.texts("dialog"), lambda: browser.texts("dialog .error"))


def options(browser: Browser, number: int = 0) -> list[str]:
    return browser.value("[...variables.elements[arguments[0]]?.options ?? []].map(option => option.text)", number)


@pytest.mark.sweep
def test_a_change_of_kind_gives_stored_values_and_whole_lines(browser, node):
    open_board(browser, node, "kinds", range="24h", panels=[chart("Power", "", "", query=OLD_CHART)])
    browser.click("#edit")
    for kind in "Current value", "Chart", "Table", "Current value":
        browser.click(".tools button", "Edit")
        browser.click("#kinds label", kind)
        save(browser)
        if kind == "Chart":
            browser.see(".u-legend th", "kw")
            assert len(browser.drawn()) > 10 and "mean(" in stored(node, "kinds")["panels"][0]["query"]
        elif kind == "Current value":
            see_all(browser, ".tile data", [LATEST])
            assert "mean(" not in stored(node, "kinds")["panels"][0]["query"]


def test_a_current_value_is_a_stored_value_however_it_was_saved(browser, node):
    one, windows = "machine = 'press-3'", f"{IN_RANGE} GROUP BY time($interval)"
    cases = {
        OLD_CHART: [LATEST],
        f"SELECT mean(temp) FROM press WHERE line = 'north' AND {windows}": [str(n) for n in range(101, 111)],
        f"SELECT max(kw), last(state) FROM press WHERE {one} AND {windows} fill(0)": [LATEST, "STOP"],
        f"SELECT increase(temp) FROM press WHERE {one} AND {windows}": ["103"],
        f"SELECT min(temp) FROM press WHERE machine =~ /-2$/ AND (temp > 0 OR kw > 0) AND {windows}": ["102"],
        f"SELECT temp, machine::tag FROM press WHERE line = 'north' AND {IN_RANGE} ORDER BY time DESC LIMIT 3":
            [str(n) for n in range(101, 111)],
        'avg_over_time(press_kw{machine="press-3"}[$interval])': [LATEST]}
    open_board(browser, node, "saved", range="24h", panels=[
        *(value("Stored", "", "", query=q, language="influxql" if " " in q else "promql", stale_after="1h")
          for q in cases),
        value("Computed", "", "", stale_after="2h",
              query=f"SELECT mean(kw) FROM press WHERE {one} AND {IN_RANGE} GROUP BY time(15m)"),
        chart("Line", "", "", query=f"SELECT last(kw) FROM press WHERE {one} AND time < $to GROUP BY *")])
    browser.shoot("stored-values")
    for number, (q, wanted) in enumerate(cases.items(), 1):
        assert browser.texts(f".panel:nth-child({number}) :is(data, .error)") == wanted, q
    *ages, computed = browser.texts(".age")
    assert all(age[0].isdigit() for age in ages) and computed.startswith("computed, "), (ages, computed)
    assert len(browser.drawn()) > 10


def test_a_variable_offers_the_values_of_its_panels_and_replaces_their_own(browser, node):
    open_board(browser, node, "filters", panels=[
        chart("press · kw · press-3", "", "", query=OLD_CHART),
        value("Heat", "", "", query="SELECT last(temp) FROM press WHERE (machine = 'press-1' OR machine = 'press-2') "
              "AND time < $to GROUP BY *"),
        value("Heat", "", "", language="promql", query='press_temp{machine="press-4"}'),
        value("Rooms", "room", "temp"), value("Parts", "parts", "grams")])
    browser.click("#edit")
    browser.click("#settings")
    for tag in "machine", "sensor", "serial":
        browser.click("#filters label", tag)
    save(browser, "#settings-form")
    wait_until(lambda: options(browser) == ["Default", *PRESSES], lambda: options(browser))
    assert options(browser, 1) == ["All", "Hall/A.1", *SENSORS]
    assert browser.texts("#variables span") == ["Only 5000 of its values are listed."]
    own = ".panel:nth-child(-n+3)"
    see_all(browser, f"{own} data", ["101", "102", "104"])
    browser.select("variables", "press-37")
    see_all(browser, f"{own} data", ["137", "137"])
    settle(browser)
    assert browser.texts(f"{own} .head a") == ["press · kw · press-37", "Heat · press-37", "Heat · press-37"]
    assert len(browser.drawn()) > 100
    browser.shoot("variables")


@pytest.mark.sweep
@pytest.mark.parametrize("language, query", [
    ("influxql", "SELECT last(kw) * 2 FROM press WHERE line != 'south' AND kw > 0 AND machine =~ $m AND time < $to"),
    ("promql", 'press_kw{line="north", machine=~"$m"}')])
def test_a_variable_heeds_the_other_conditions_of_a_panel(browser, node, language, query):
    open_board(browser, node, language, variables=[{"name": "m", "db": "mill", "tag": "machine"}],
               panels=[value("", "", "", language=language, query=query), value("", "welder", "amps")])
    wait_until(lambda: options(browser) == ["All", *NORTH], lambda: options(browser))


def test_the_search_leads_to_the_latest_values_on_a_phone(browser, node):
    browser.open(node, "/#" + urlencode({"db": "mill", "q": "SHOW DATABASES"}))
    browser.see("#result td", "mill")
    browser.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride",
                                   {"width": 390, "height": 700, "deviceScaleFactor": 1, "mobile": True})
    for text, found in [("a.1", ["Hall/A.1"]), ("l/a", ["Hall/A.1"]), ("PRESS-", PRESSES), ("press-37 ", ["press-37"])]:
        browser.type("filter", text)
        see_all(browser, ".found .item div", found)
    browser.screenshot("search-phone")
    browser.click(".found .item")
    assert browser.texts("#latest :is(h3, .name, data)") == [
        "Latest values of press-37", "kw", LATEST, "state", "STOP", "temp", "137"]
    assert browser.value("(({top, bottom}) => top > -1 && bottom < innerHeight)(latest.getBoundingClientRect())")
    browser.screenshot("latest-phone")
    browser.shoot("latest")
    browser.type("filter", "no such thing")
    browser.see(".found", "No table or tag value")
    browser.type("filter")
    browser.click("#schema summary", "room")
    assert not browser.texts("#latest .tile")
    browser.click("#schema summary", "sensor")
    see_all(browser, "#schema details details .item div", ["Hall/A.1", *SENSORS[:199]])


@pytest.mark.sweep
def test_explore_keeps_what_is_typed_and_lists_what_is_new(browser, node):
    browser.open(node, "/#" + urlencode({"db": "mill", "q": "SELECT amps FROM welder", "zone": "UTC"}))
    browser.see("#schema .item", "amps")
    browser.type("q", "SELECT half ")
    browser.select("zone", "Asia/Kolkata")
    browser.see("#result td", "+05:30")
    browser.click("#show-health")
    browser.click("#show-explore")
    for db in "mill", "yard":
        node.write(f"/write?db={db}", "crane tons=1")
    browser.see("#schema summary", "crane")
    browser.see("#db", "yard")
    assert browser.value("[q.value, db.value]") == ["SELECT half ", "mill"] and browser.texts("#schema .item")


@pytest.mark.sweep
def test_a_date_must_exist(browser, node):
    browser.open(node, "/#db=mill&from=2024-01-01&to=2025-01-01&q=SHOW+DATABASES")
    browser.see("#result td", "mill")
    dates = {"2024-02-31": False, "2024-02-29": True, "2023-02-29 10:00Z": False, "2024-13-01": False}
    for date, is_valid in dates.items():
        browser.type("from", date, browser.keys.TAB)
        assert any("is invalid" in text for text in browser.texts("#time-error")) != is_valid, date


@pytest.mark.sweep
def test_saving_again_after_a_lost_response_changes_nothing_twice(browser, node):
    def save_twice(form: str) -> None:
        browser.value(LOSE_RESPONSE)
        browser.click(f"{form} .primary")
        browser.see(f"{form} .error", "may not have been saved")
        browser.find(f"{form} [name=title]").send_keys("!")
        save(browser, form)

    for target in "New", "Lost":
        browser.open(node, "/#" + urlencode({"db": "mill", "q": f"SELECT amps AS {target} FROM welder"}))
        browser.see("#result th", target)
        browser.click("#add-panel")
        browser.find("#panel-form [name=target]").send_keys(target)
        if target == "New":
            browser.find("#panel-form [name=heading]").send_keys(browser.keys.CONTROL, "a", browser.keys.NULL, "Lost")
        save_twice("#panel-form")
    settle(browser)
    browser.click("#edit")
    browser.click(".tools button", "Edit")
    browser.find("#panel-form [name=title]").send_keys("?")
    save_twice("#panel-form")
    browser.click("#settings")
    browser.find("#settings-form [name=title]").send_keys("?")
    save_twice("#settings-form")
    dashboard = stored(node, "lost")
    assert [dashboard["title"], *(panel["title"] for panel in dashboard["panels"])] == [
        "Lost?!", "SELECT amps AS New FROM welder!?!", "SELECT amps AS Lost FROM welder!"]
    assert node.run("config", "get", "dashboards/lost-2").returncode != 0
