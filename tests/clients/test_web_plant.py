"""Charts of a day of 50 machines that report every second, in Chromium."""
import time
from urllib.parse import urlencode

import pytest

from harness import Cluster, wait_until
from . import plant
from .browser import Browser
from .drawing import LEGEND, explore, hover, line_colors, painted_runs, shoot, write
from .panels import IN_RANGE, chart, settle, store, value

pytestmark = pytest.mark.sweep
LANES, HOUR = ".lanes span", 3600
NAMES = [f"press-{n + 1}" for n in range(plant.MACHINES)]


@pytest.fixture(scope="module")
def now():
    return int(time.time())


@pytest.fixture(scope="module")
def node(tmp_path_factory, now):
    with Cluster(tmp_path_factory.mktemp("site"), nodes=1, shards=2) as site:
        plant.load(site.start().nodes[0], now)
        yield site.nodes[0]


@pytest.fixture
def browser(shared_browser):
    return shared_browser.reset()


def tick(browser: Browser, name: str) -> None:
    browser.click(f"#schema [aria-label='Show {name} in the chart']")


def open_tree(browser: Browser, node, field: str, last: str) -> None:
    browser.open(node, "/#db=mill")
    browser.click("#schema .item", field)
    browser.select("range", last)


def show_panel(browser: Browser, node, now: int, seconds: int, **panel) -> None:
    start, end = (time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(now - age)) for age in (seconds, 0))
    store(node, "plant", {"panels": [chart("Plant", "", "", **panel)]})
    browser.open(node, "/#" + urlencode({"dashboard": "plant", "refresh": "off", "from": start, "to": end}))
    settle(browser)
    assert not any(browser.texts(".panel .error"))


def assert_all_faults(browser: Browser) -> None:
    assert browser.texts(LANES) == NAMES and not any(browser.texts(".error"))
    assert [painted_runs(browser, machine).count("FAULT") for machine in (6, 7, 37)] == [0, 6, 1]


def test_w1_a_day_of_numbers_and_states_is_one_chart(browser, node):
    open_tree(browser, node, "temp", "24h")
    for field in "power", "state":
        tick(browser, field)
    shoot(browser, "plant-day")
    assert_all_faults(browser)
    assert None not in painted_runs(browser, 50) and len(browser.texts(LEGEND)) == 6
    browser.select("range", "30d")
    assert "FAULT" in painted_runs(browser, 37), "a second of a month has vanished"


def test_w2_a_panel_shows_what_explore_showed(browser, node):
    open_tree(browser, node, "state", "24h")
    assert_all_faults(browser)
    browser.click("#add-panel")
    browser.find("#panel-form [name=target]").send_keys("New")
    browser.click("#panel-form .primary")
    browser.see(f".panel {LANES}", NAMES[-1])
    shoot(browser, "plant-panel")
    assert_all_faults(browser)
    assert not any(browser.texts(".remark"))


@pytest.mark.parametrize("query", [
    f'SELECT last("state") AS "state (last)" FROM "press" WHERE {IN_RANGE}\nGROUP BY time($interval), * fill(none)',
    f'SELECT "temp", "state", "machine"::tag FROM "press" WHERE {IN_RANGE}\nORDER BY time DESC'],
    ids=["windows", "rows"])
def test_w3_the_panels_of_an_older_release_show_each_fault(browser, node, now, query):
    show_panel(browser, node, now, plant.DAY, query=query, width=4)
    browser.shoot("plant-older-" + ("rows" if "temp" in query else "windows"))
    assert_all_faults(browser)
    assert bool(browser.texts(LEGEND)) == ("temp" in query) and not any("field" in s for s in browser.texts(".remark"))


def test_a_state_that_keeps_changing_is_striped(browser, node, now):
    explore(browser, node, now, f"SELECT phase FROM press WHERE {IN_RANGE}", (3 * HOUR, 0))
    browser.shoot("plant-phases")
    assert browser.texts(LANES) == NAMES and not browser.texts("#result .error")
    assert hover(browser, 0.5, ".lanes div") == ["press.phase machine=press-1", "close, hold, open"]
    explore(browser, node, now, f"SELECT phase FROM press WHERE {IN_RANGE}", (18, 12))
    assert painted_runs(browser, 1) == ["open", "hold", "close", "open"]


@pytest.mark.parametrize("language", ["influxql", "promql"])
def test_a_large_choice_gets_wider_windows(browser, node, now, language):
    calls = ", ".join(f"{call}({field})" for field in ("temp", "power", "kwh") for call in ("min", "mean", "max"))
    query = {"promql": 'last_over_time({__table__="press", __field__=~"temp|power|kwh|state"}[$interval])',
             "influxql": f"SELECT {calls}, last(state) FROM press WHERE {IN_RANGE} "
                         "GROUP BY time($interval), * fill(none)"}[language]
    show_panel(browser, node, now, HOUR, query=query, language=language, width=1)
    shoot(browser, f"plant-wide-{language}")
    assert len(browser.texts(LEGEND)) == 22
    assert browser.value("(e => e.scrollHeight <= e.clientHeight)(document.querySelector('.legend'))")
    remark, = browser.texts(".remark")
    assert "Each point covers 1m." in remark
    assert ("PromQL has no texts. To see state, choose InfluxQL." in remark) == (language == "promql")


def test_a_counter_is_charted_as_its_increase(browser, node):
    open_tree(browser, node, "temp", "24h")
    tick(browser, "kwh")
    assert browser.texts("#result button") == ["Chart the increase of kwh"]
    browser.click("#result button")
    browser.see("#result", "Each point covers 5m")
    shoot(browser, "plant-increase")
    hover(browser, 0.5)
    assert browser.texts(".u-value")[-1] == str(30 * plant.MACHINES)
    browser.click("#schema summary", "machine")
    tick(browser, "press-3")
    hover(browser, 0.5)
    assert (browser.texts(LEGEND)[-1], browser.texts(".u-value")[-1]) == ("press.kwh (increase) machine=press-3", "30")
    browser.click("#result button", "Chart the readings of kwh")
    assert browser.texts(LEGEND)[-1] == "press.kwh machine=press-3"


def test_w8_a_series_keeps_its_color_and_is_hidden_in_one_chart(browser, node, now):
    def run(machines: str, fields: str = "temp, power") -> dict[str, str]:
        browser.run(f"SELECT {fields}, machine FROM press WHERE machine =~ /-({machines})$/ AND {IN_RANGE} "
                    "ORDER BY time DESC")
        return line_colors(browser)

    explore(browser, node, now, f"SELECT count(temp) FROM press WHERE {IN_RANGE}", (300, -60))
    colors = run("2|3|4|5|6")
    shoot(browser, "plant-colors")
    assert len(set(colors.values())) == 10
    browser.click(LEGEND, "temp machine=press-2")
    write(node, now, [("press,machine=press-3 temp=50,power=40000i", 0)])
    assert list(run("2|3|4|5|6").items()) == list(colors.items()) and len(browser.texts(".u-off")) == 1
    assert run("4|5", "power").items() < colors.items()
    assert colors.items() < run("[1-9]|10").items() and not browser.texts(".u-off")
    assert len(set(line_colors(browser).values())) == 20


def test_a_wall_for_all_machines_fits_its_screen(browser, node):
    browser.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride",
                                   {"width": 1920, "height": 1080, "deviceScaleFactor": 1, "mobile": False})
    store(node, "wall", {"refresh": "1m", "panels": [
        value("Power", "press", "power", unit="W"), chart("Temperature", "press", "temp", width=3),
        chart("States", "", "", query=f"SELECT last(state) FROM press WHERE {IN_RANGE} GROUP BY time($interval)",
              width=4)]})
    browser.open(node, "/#dashboard=wall&wall=1")
    settle(browser)
    wait_until(lambda: browser.value("document.documentElement.scrollHeight") <= 1080, "the wall is too high")
    browser.screenshot("plant-wall")
    assert browser.texts(LANES) == NAMES
