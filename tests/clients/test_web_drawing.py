"""Second axes, many lines, prefixes, and a build without uPlot, in Chromium."""
import contextlib
import http.client
import http.server
import math
import re
import time
from typing import Any
from urllib.parse import urlencode

import pytest

from harness import ROOT, TIMEOUT, Cluster, Node, output_of
from .browser import Browser
from .drawing import LEGEND, explore, hover, shoot, write
from .panels import IN_RANGE, chart, settle, store, value
from .tools import HOST, serving

pytestmark = pytest.mark.sweep
NO_LIBRARY = "lacks the chart library uPlot. Install npm and build"


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("site"), nodes=1, shards=1) as site:
        yield site.start().nodes[0]


@pytest.fixture
def browser(shared_browser):
    return shared_browser.reset()


@pytest.fixture
def now():
    return int(time.time())


def heights(browser: Browser) -> int:
    """How many pixels the colored lines span, away from the axes."""
    columns = [column for column in browser.drawn()[100:-100] if column]
    return max(bottom for _, bottom in columns) - min(top for top, _ in columns)


def test_another_magnitude_has_a_second_axis(browser, node, now):
    write(node, now, [(f"press,id={name} power={load * (4000 + 900 * math.sin(age / 300)):.1f},"
                       f"temp={70 + load + 5 * math.cos(age / 500) + 14 * (age == 1804):.2f},setpoint=75", age)
                      for name, load in (("busy", 1), ("idle", 0.001)) for age in range(0, 3600, 4)])
    windows = f"FROM press WHERE {IN_RANGE} GROUP BY time($interval), * fill(none)"
    for columns in "mean(power)", "mean(temp), last(setpoint)", "min(power), max(power)":
        explore(browser, node, now, f"SELECT {columns} {windows}")
        assert browser.texts(LEGEND) and not browser.texts(".u-series.right"), columns
    explore(browser, node, now, f"SELECT mean(temp) {windows}")
    browser.click("#add-alarm")
    browser.find("dialog [name=limit]").send_keys("95")
    browser.click("#alarm-form .primary")
    browser.see("#result .limit", "above 95")

    explore(browser, node, now, f"SELECT mean(power), min(temp), mean(temp), max(temp) {windows}")
    assert browser.texts(".u-series.right th") == ["press.temp id=busy", "press.temp id=idle"]
    browser.see(".limit.right", "above 95")
    limit, plot = (browser.find(selector).rect for selector in (".limit", ".u-over"))
    assert 0 < limit["y"] - plot["y"] < plot["height"] / 5, "the limit is not on the axis of its line"
    name, figure = hover(browser, 0.5, down=0.99)
    assert name == "press.power id=idle" and 3 < float(figure) < 5
    assert hover(browser, 0.12, down=0.62)[0].startswith("press.temp")
    shoot(browser, "two-axes")
    for name in "power id=busy", "power id=idle":
        browser.click(LEGEND, name)
    assert 0.38 < heights(browser) / plot["height"] < 0.6, "the temperature or its peak is flat"
    for name in "power id=busy", "temp id=busy", "temp id=idle":
        browser.click(LEGEND, name)
    assert heights(browser) / plot["height"] > 0.7 and not browser.texts(".limit")
    shoot(browser, "two-axes-hidden")


def test_a_unit_stays_with_its_field(browser, node, now):
    write(node, now, [("stove temp=220", 9000), *((f"stove power={40000 + age},bar=2.{age}", age) for age in (5, 900))])
    windows = f"FROM stove WHERE {IN_RANGE} GROUP BY time($interval) fill(none)"
    queries = [(f"SELECT mean(temp), mean(power), mean(bar) {windows}", "influxql", False),
               (f"SELECT mean(temp), mean(power) {windows}", "influxql", False),
               (f"SELECT mean(temp) * 2, mean(power) {windows}", "influxql", False),
               ('{__name__=~"stove_(power|bar)"}', "promql", False),
               ('{__name__=~"stove_(temp|bar)"}', "promql", False),
               (f"SELECT mean(power), mean(temp), mean(bar) {windows}", "influxql", True),
               ('{__table__="stove", __field__=~"power|bar"}', "promql", True), ("stove_power", "promql", True)]
    store(node, "stove", {"panels": [chart("Stove", "", "", query=q, language=language, unit="W")
                                     for q, language, _ in queries]})
    browser.open(node, "/#dashboard=stove&refresh=off")
    settle(browser)
    shoot(browser, "unit-of-a-field")
    assert browser.texts(".panel h2") == ["Stove" + "W" * has_unit for *_, has_unit in queries]
    assert browser.texts(".panel:nth-child(7) .u-series.right th") == ["stove_bar"]
    assert "W" not in hover(browser, 0.99, ".panel:nth-child(2) .u-over")[1]


def test_w5_no_other_field_has_the_unit(browser, node, now):
    """The power of an idle machine is so small that it shares the axis of the temperature."""
    write(node, now, [('idle power=0,temp=55.85,state="RUN"', age) for age in range(0, 3600, 10)])
    store(node, "idle", {"panels": [
        chart("Chart", "idle", "power), mean(temp", unit="W"),
        value("Values", "idle", "state), last(temp), last(power", unit="°C"),
        chart("All", "", "", query=f"SELECT * FROM idle WHERE {IN_RANGE}", unit="W"),
        value("State", "idle", "state", unit="°C")]})
    browser.open(node, "/#dashboard=idle&refresh=off")
    settle(browser)
    shoot(browser, "unit-of-one-line")
    assert browser.texts(".panel h2") == ["Chartpower in W", "Values", "All", "State"]
    assert browser.texts(".tile div") == ["RUN", "55.85°C", "0", "RUN"]
    assert [hover(browser, 0.5, down=down) for down in (0.1, 0.95)] == [["temp", "55.85"], ["power", "0 W"]]
    assert [text for text in browser.texts(".panel:first-child .u-value") if text] == ["0 W", "55.85"]
    assert hover(browser, 0.5, ".panel:nth-child(3) .u-over", down=0.1) == ["temp", "55.85"]


def test_only_a_counter_is_offered_as_its_increase(browser, node, now):
    write(node, now, [(f"pump bar={37 + n % 10 / 10},daily={n % 100}", 3600 - 10 * n) for n in range(360)])
    explore(browser, node, now, f"SELECT bar, daily FROM pump WHERE {IN_RANGE}")
    assert browser.texts("#result button") == ["Chart the increase of daily"]


def test_limits_have_their_own_labels_and_hide_no_peak(browser, node, now):
    write(node, now, [(f"boiler temp={220 + 10 * math.sin(age / 200):.2f},bar={2.2 + 0.1 * math.cos(age / 150):.4f}",
                       age) for age in range(0, 3600, 10)])
    for field, limit in ("temp", "228"), ("bar", "2.28"):
        explore(browser, node, now, f"SELECT {field} FROM boiler WHERE {IN_RANGE}")
        browser.click("#add-alarm")
        browser.find("dialog [name=limit]").send_keys(limit)
        browser.click("#alarm-form .primary")
        browser.see("#result .limit", limit)
    explore(browser, node, now, f"SELECT temp, bar FROM boiler WHERE {IN_RANGE}")
    browser.see(".limit.right", "2.28")
    shoot(browser, "two-limits")
    assert ["228" in text for text in browser.texts(".limit:not(.right) span")] == [True]
    assert browser.value("getComputedStyle(document.querySelector('.limit span')).backgroundColor").endswith(", 0)")


def widest_gap(browser: Browser) -> float:
    """The largest share of the lines' height that is empty but for the grid, near the middle of the chart."""
    browser.value("new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))")
    rows = browser.value("""(canvas => {
        const {data} = canvas.getContext('2d').getImageData(canvas.width / 2, 0, 9, canvas.height - 42);
        return [...data].flatMap((alpha, at) => at % 4 == 3 && alpha > 20 && Math.min(...data.slice(at - 3, at)) < 200
            ? Math.floor(at / 36) : []);
    })(document.querySelector('canvas'))""")
    return max(b - a for a, b in zip(rows, rows[1:])) / (rows[-1] - rows[0])


def test_many_lines_leave_no_false_gap(browser, node, now):
    write(node, now, [(f"{table},host=h{n:04} load={10 + 80 * n / count + math.sin(age / 200 + n):.2f}", age)
                      for table, count, step in (("hosts", 40, 60), ("fleet", 3000, 300))
                      for n in range(count) for age in range(0, 3600, step)])
    explore(browser, node, now, "last_over_time(hosts_load[$interval])", language="promql")
    browser.see("#result", "20 of 40 lines have a color, including the highest and the lowest. The others are gray.")
    shoot(browser, "forty-lines")
    assert widest_gap(browser) < 0.1
    assert re.fullmatch(r"hosts_load host=h00[23]\d", hover(browser, 0.5, down=0.3)[0])
    browser.click(LEGEND, "20 more")
    assert widest_gap(browser) > 0.4
    explore(browser, node, now, f"SELECT load FROM fleet WHERE {IN_RANGE} GROUP BY *")
    browser.see("#result", "20 of 3000 lines have a color, including the highest and the lowest. Of the others, 300")
    assert widest_gap(browser) < 0.05
    shoot(browser, "thousands-of-lines")


def test_gray_points_between_empty_windows_have_a_tooltip(browser, node, now):
    write(node, now, [(f"slow,id={n} load={n}", age) for n in range(41) for age in range(0, 3600, 60)])
    explore(browser, node, now, f"SELECT mean(load) FROM slow WHERE {IN_RANGE} GROUP BY time($interval), *")
    assert re.fullmatch(r"slow.load id=3\d", hover(browser, 0.507, down=0.25)[0])


def test_many_lines_keep_their_spikes(browser, node, now):
    """The outliers have ordinary means, and none of them is among the first lines."""
    spikes = {(300 + n, 300 + 300 * n): 99 - n if n % 2 else n - 50 for n in range(10)}
    write(node, now, [(f"rack,host=h{n:03} load={spikes.get((n, age), 20 + n * 37 % 600 / 15):.2f}", age)
                      for n in range(600) for age in range(0, 3600, 300)])
    explore(browser, node, now, f"SELECT load FROM rack WHERE {IN_RANGE} GROUP BY *")
    for (n, age), load in spikes.items():
        assert hover(browser, 1 - age / 3600, down=0.02 if load > 0 else 0.98)[0] == f"rack.load host=h{n}"
    shoot(browser, "spikes")
    store(node, "rack", {"panels": [chart("", "", "", language="promql", query="last_over_time(rack_load[1h])")]})
    browser.open(node, "/#dashboard=rack")
    browser.see(".panel .error", "too large for a panel. Select fewer series")


def test_values_have_the_prefixes_of_their_axis(browser, node, now):
    write(node, now, [(f"box used={2123589043 if age < 2000 else 56 * 10**9}i,meter={1000001.5 + (age > 2000) * -0.25},"
                       f"count={5 * 10**9 - age // 600}i,kw={25000 + 9000 * (age > 2000)},edge=999999i", age)
                      for age in range(0, 3600, 10)])
    charts = [("used", "B", "2.124 GB", "2.124 GB"), ("used", "", "2.124G", "2.124G"),
              ("kw", "kW", "25000", "25000 kW"), ("meter", "Wh", "1000001.5", "1000001.5 Wh"),
              ("count", "B", "4999999999", "4999999999 B")]
    tiles = [("used", {"unit": "B"}, "2.124GB"), ("used", {"unit": "B", "decimals": 0}, "2.12GB"),
             ("meter", {"unit": "kWh"}, "1000001.5kWh"), ("count", {}, "5000000000"), ("kw", {"unit": "kW"}, "25000kW"),
             ("kw", {"unit": "°C"}, "25000°C"), ("edge", {"unit": "W"}, "1MW"), ("kw", {"unit": "W"}, "25kW")]
    store(node, "units", {"panels": [
        *(value(field, "box", field, **more) for field, more, _ in tiles),
        *(chart(field, "box", field, width=1, **{"unit": unit} if unit else {}) for field, unit, *_ in charts),
        {"kind": "table", "db": "mill", "query": "SELECT last(used), last(meter) FROM box"}]})
    browser.open(node, "/#dashboard=units&refresh=off")
    settle(browser)
    assert browser.texts(".tile div") == [text for *_, text in tiles]
    assert browser.texts(".table-panel td")[1:] == ["2123589043", "1000001.5"]
    shoot(browser, "units")
    tooltips = [hover(browser, 0.75, f".panel:nth-child({len(tiles) + 1 + n}) .u-over")[1:] for n in range(len(charts))]
    assert [lines[0] for lines in tooltips] == [text for *_, text in charts] and tooltips[0][1] == "2123589043 B"
    assert [text for text in browser.texts(".u-value") if text] == [legend for _, _, legend, _ in charts]


def proxy(page: bytes, policy: str, node: Node) -> http.server.HTTPServer:
    """A server on loopback that has this page, and passes all other requests to the node."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            status, headers, body = 200, [("Content-Type", "text/html; charset=utf-8"),
                                          ("Content-Security-Policy", policy)], page
            if self.path != "/":
                with contextlib.closing(http.client.HTTPConnection(HOST, node.http, timeout=TIMEOUT)) as link:
                    link.request(self.command, self.path, self.rfile.read(int(self.headers["Content-Length"] or 0))
                                 or None, dict(self.headers))
                    response = link.getresponse()
                    status, headers, body = response.status, response.getheaders(), response.read()
            with contextlib.suppress(ConnectionError):
                self.send_response(status)
                for name, text in headers:
                    if name.lower() not in ("transfer-encoding", "connection"):
                        self.send_header(name, text)
                self.end_headers()
                self.wfile.write(body)

        do_POST = do_GET

        def log_message(self, *_: Any) -> None:
            pass

    return http.server.ThreadingHTTPServer((HOST, 0), Handler)


def test_a_build_without_uplot_says_what_to_install(browser, node, now, tmp_path):
    output_of("cmake", f"-DOUT={tmp_path}/page", "-DUPLOT_DIR=", "-P", ROOT / "node/api/http/page/embed.cmake")
    hashes, = re.findall(r'"(style-src .*)"', (tmp_path / "page").read_text())
    policy = f"default-src 'none'; {hashes}; connect-src 'self'; img-src data:; require-trusted-types-for 'script'"
    write(node, now, [(f'kiln temp={230 + 30 * (600 < age < 900)},state="RUN"', age) for age in range(0, 3000, 10)])
    store(node, "kiln", {"panels": [value("Now", "kiln", "temp"), chart("Past", "kiln", "temp"),
                                    chart("State", "", "", query=f"SELECT state FROM kiln WHERE {IN_RANGE}")]})
    with serving(proxy((tmp_path / "page.html").read_bytes(), policy, node)) as port:
        browser.driver.get(f"http://{HOST}:{port}/#" + urlencode({
            "db": "mill", "q": f"SELECT temp FROM kiln WHERE {IN_RANGE}"}))
        browser.see("#result .notice", NO_LIBRARY)
        browser.see("#result td", "230")
        shoot(browser, "no-uplot-explore")
        browser.click("#add-alarm")
        browser.find("dialog [name=limit]").send_keys("250")
        browser.see("#preview-text", "It would have fired once")
        browser.see("#preview .notice", NO_LIBRARY)
        assert browser.texts("#preview .strip")
        shoot(browser, "no-uplot-alarm")
        browser.click("#alarm-form .primary")
        browser.see("#alarm-saved", "kiln temp too high")
        browser.value("location.hash = 'dashboard=kiln'")
        settle(browser)
        browser.click("#refresh-now")
        settle(browser)
        assert [NO_LIBRARY in text for text in browser.texts(".panel")] == [False, True, True]
        assert browser.texts(".tile data") == ["230"] and not browser.texts(".error")
        shoot(browser, "no-uplot-dashboard")
        for view in "devices", "alerts", "health":
            browser.click(f"#show-{view}")
            browser.see(f"#{view}", "")
        shoot(browser, "no-uplot-health")
