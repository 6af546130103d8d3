"""States, second axes, many lines, prefixes, and a build without uPlot, in Chromium."""
import contextlib
import http.client
import http.server
import math
import re
import time
from typing import Any
from urllib.parse import urlencode

import pytest

from harness import ROOT, TIMEOUT, Cluster, Node, output_of, wait_until
from .browser import MARKUP, Browser
from .panels import IN_RANGE, chart, settle, store, value
from .tools import HOST, serving

pytestmark = pytest.mark.sweep
LEGEND, STATES, LANES = ".u-legend th", ".states span", ".lanes span"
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


def write(node: Node, now: int, rows: list[tuple[str, int]]) -> None:
    """Each row is line protocol without a time, and its age in seconds."""
    node.write("/write?db=mill&precision=s", "".join(f"{line} {now - age}\n" for line, age in rows))


def explore(browser: Browser, node: Node, now: int, q: str, ages: tuple[int, int] = (3600, 0), **more: str) -> None:
    start, end = (time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(now - age)) for age in ages)
    browser.open(node, "/#" + urlencode({"db": "mill", "from": start, "to": end, "q": q, **more}))
    wait_until(lambda: " ms" in "".join(browser.texts("#took")) or browser.texts("#error"), "the query does not end")
    assert not browser.texts("#error")


def shoot(browser: Browser, name: str) -> None:
    browser.shoot(f"{name}-390", "dark", 390)
    browser.shoot(f"{name}-1280")


def hover(browser: Browser, share: float, selector: str = ".u-over", text: str = "", down: float = 0.5) -> list[str]:
    """Move the pointer to these shares of an element's width and height, and return the lines of the tooltip."""
    box = browser.value("arguments[0].getBoundingClientRect().toJSON()", browser.find(selector, text))
    browser.driver.execute_cdp_cmd("Input.dispatchMouseEvent", {
        "type": "mouseMoved", "x": box["left"] + share * box["width"], "y": box["top"] + down * box["height"]})
    browser.value("new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))")
    return browser.texts(".tooltip > *")[1:]


def state_colors(browser: Browser) -> dict[str, str]:
    return dict(browser.value("[...document.querySelectorAll('.states span')]"
                              ".map(e => [e.textContent, e.firstChild.style.background])"))


def painted(browser: Browser, lane: str, *shares: float) -> list[str | None]:
    """The states whose colors the canvas has at the top of a lane's bands."""
    browser.value("new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))")
    names = {color: name for name, color in state_colors(browser).items()}
    return [names.get(color) for color in browser.value("""arguments[1].map(share => {
        const canvas = document.querySelector('canvas'), all = canvas.getBoundingClientRect();
        const lane = arguments[0].getBoundingClientRect();
        const {data} = canvas.getContext('2d').getImageData(lane.left + share * lane.width - all.left,
            lane.top + 19 - all.top, 1, 1);
        return `rgb(${data.slice(0, 3).join(', ')})`;
    })""", browser.find(".lanes div", lane), shares)]


def test_states_are_bands_with_gaps_and_stable_colors(browser, node, now):
    """The first filler repeats its state, and has an outage. The others report only changes."""
    odd = MARKUP.replace('"', '\\"') + " 清洗'"
    write(node, now, [
        *((f'filler,id=a state="{"RUN" if age > 900 else "CLEAN"}",rate={900 + age % 70}', age)
          for age in range(0, 3600, 10) if not 1500 < age < 2100),
        ('filler,id=b state="STOP"', 90000), ('filler,id=b state="RUN"', 2700), (f'filler,id=b state="{odd}"', 1000),
        ('filler,id=c state="STOP"', 200000)])
    odd = odd.replace("\\", "")
    for columns, rest in [("state, id", ""), ("*", "GROUP BY *"), ("last(state)", "GROUP BY time($interval), id"),
                          ("mean(rate), last(state)", "GROUP BY time($interval), * fill(none)"),
                          ("state, rate", "GROUP BY id")]:
        explore(browser, node, now, f"SELECT {columns} FROM filler WHERE {IN_RANGE} {rest}")
        assert painted(browser, "id=a", 0.1, 0.5, 0.7, 0.9) == ["RUN", None, "RUN", "CLEAN"], columns
        assert len(browser.texts(LEGEND)) == ("rate" in columns or "*" in columns)
        if columns != "*":
            assert painted(browser, "id=b", 0.1, 0.5, 0.99) == ["STOP", "RUN", odd], columns
        if columns == "state, id":
            assert painted(browser, "id=c", 0.01, 0.99) == ["STOP", "STOP"]
            assert hover(browser, 0.9, ".lanes div", "id=b") == ["filler.state id=b", odd]
            assert browser.texts(".lanes b") == ["CLEAN", odd, "STOP"] and not browser.texts("img")
            assert not hover(browser, 0.5, ".lanes div", "id=a")
            shoot(browser, "states")
    assert hover(browser, 0.1, ".lanes div", "id=b") == ["filler.state id=b", "STOP"]
    assert hover(browser, 0.1)[0] == "filler.rate id=a"
    shoot(browser, "states-and-lines")
    colors = state_colors(browser)
    assert len(set(colors.values())) == 4
    browser.point(300, 400)
    wait_until(lambda: "RUN" not in state_colors(browser), "the chart does not zoom")
    assert state_colors(browser).items() <= colors.items() and "CLEAN" in state_colors(browser)

    write(node, now, [('mixer phase="KNEAD"', 600)])
    browser.open(node, "/#db=mill")
    browser.click("#schema summary", "mixer")
    browser.click("#schema .item", "phase")
    browser.click("#add-panel")
    browser.click("#panel-form .primary")
    browser.see(f".panel {STATES}", "KNEAD")


def test_messages_are_no_states(browser, node, now):
    write(node, now, [*((f'log,id=1 message="job {age} done",level="info",load={age % 9}', age) for age in range(3000)),
                      *((f'trace text="{"long " * 30}"', age) for age in (5, 9)),
                      *((f'valve,id={n:03} position="open"', age) for n in range(300) for age in (10, 20))])
    explore(browser, node, now, f"SELECT * FROM log WHERE {IN_RANGE}")
    browser.see("#result p", "log.message is not drawn as a state, since it has more than 20 different texts")
    assert browser.texts(STATES) == ["info"] and browser.texts(LEGEND) == ["log.load id=1"]
    explore(browser, node, now, f"SELECT message FROM log WHERE {IN_RANGE}", (-60, -120))
    assert not browser.texts(".chart"), "the last message is held like a state"
    explore(browser, node, now, f"SELECT * FROM valve WHERE {IN_RANGE} GROUP BY *")
    browser.see("#result", "the first 20 of 300 series")
    assert len(browser.texts(LANES)) == 20
    store(node, "texts", {"panels": [
        *(chart(table, "", "", query=f"SELECT {field} FROM {table} WHERE {IN_RANGE}")
          for table, field in [("log", "message"), ("trace", "text")]),
        chart("One row", "", "", query="SELECT load, id FROM log LIMIT 1"),
        chart("Infinite", "", "", language="promql", query="log_load / 0")]})
    browser.open(node, "/#dashboard=texts")
    settle(browser)
    assert "job 2999 done" in browser.texts(".panel td") and not browser.texts(LANES)
    browser.see(".remark", "more than 80 characters")
    shoot(browser, "messages")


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
