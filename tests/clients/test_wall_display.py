"""A wall display in Chromium, which nobody attends. REFRESHES sets the length of the soak."""
import contextlib
import http.client
import http.server
import os
import random
import socket
import time
from typing import Any

import pytest

from harness import BIN, SEED, Node, must, releases, wait_until
from harness.history import KINDS, Past
from harness.webhooks import put
from .browser import Browser
from .panels import IN_RANGE, chart, settle, store, value
from .tools import HOST, serving

pytestmark = [pytest.mark.default_election_timeout, pytest.mark.sweep]
REFRESHES = int(os.environ.get("REFRESHES", 1000))


class Proxy(http.server.ThreadingHTTPServer):
    """Stands between the browser and a node. `mode` is "pass", "stall", "login page", "no alarms" or
    "upgraded"."""

    def __init__(self, node: Node) -> None:
        super().__init__((HOST, 0), Relay)
        self.node, self.mode = node, "pass"

    def handle_error(self, request: Any, client_address: Any) -> None:
        """The browser closes the connections of requests that it has given up."""


class Relay(http.server.BaseHTTPRequestHandler):
    server: Proxy

    def do_GET(self) -> None:
        status, headers, body = 200, [("Content-Type", "text/html")], b"<h1>Sign in to the guest network</h1>"
        if self.server.mode == "stall":
            self.rfile.read()
            return
        if self.server.mode != "login page":
            with contextlib.closing(http.client.HTTPConnection(HOST, self.server.node.http)) as connection:
                connection.request("GET", self.path, headers=dict(self.headers))
                response = connection.getresponse()
                status, headers, body = response.status, response.getheaders(), response.read()
        if self.server.mode == "no alarms" and self.path.startswith("/page/alarms"):
            status, body = 503, b'{"error": "the alarms are out of reach"}'
        if self.server.mode == "upgraded" and self.path.startswith("/page/status"):
            body = body.replace(b'"version":"', b'"version":"9').replace(b'"version": "', b'"version": "9')
        self.send_response_only(status)
        for name, text in headers:
            if name not in ("Content-Length", "Transfer-Encoding", "Connection"):
                self.send_header(name, text)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: Any) -> None:
        pass


@pytest.fixture
def proxy(make_cluster):
    server = Proxy(make_cluster(nodes=1, shards=1, settings="access: {required: true}\n").start().nodes[0])
    with serving(server):
        yield server


def test_unattended(proxy, tmp_path):
    """A display keeps its sign-in, and recovers from each fault by itself."""
    node = proxy.node
    must(node.run("role", "set", "wall", "reader"))
    token = node.run("token", "add", "wall").stdout.strip()
    store(node, "hall", {"refresh": "2s", "panels": [value("Power", "mains", "kw"), chart("Power", "mains", "kw")]})
    address = f"http://{HOST}:{proxy.server_port}/#dashboard=hall&wall=1"

    def shows(display: Browser, kw: int) -> None:
        must(node.run("write", "-", "--db", "mill", data=f"mains kw={kw}\n"))
        display.see(".panel:not(.stale, .loading) .tile:not(.silent) data", str(kw))
        wait_until(lambda: not display.texts("#stale"), "the dashboard stays stale")

    with contextlib.closing(Browser(tmp_path / "profile")) as display:
        display.driver.get(address)
        display.click("#stay")
        display.type("token", token, display.keys.ENTER)
        shows(display, 101)
    with contextlib.closing(Browser(tmp_path / "profile")) as display:
        display.driver.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument", {
            "source": "{const real = Date.now; window.skew = -1e12; Date.now = () => real() + skew}"})
        display.driver.get(address)
        shows(display, 102)
        assert display.value("edit.hidden")
        for kw, (mode, said) in enumerate([("stall", "not responding"), ("login page", "a login page")], 103):
            proxy.mode = mode
            display.see("#stale", said)
            assert len(display.texts(".stale")) == 2
            display.see("#wall-unknown", "Alarms and problems are unknown since")
            display.shoot(f"stale-{kw}", "dark")
            display.value("skew = -skew")
            proxy.mode = "pass"
            shows(display, kw)
        proxy.mode = "no alarms"
        display.see("#wall-unknown", "the alarms are out of reach")
        shows(display, 100)
        proxy.mode = "pass"
        wait_until(lambda: not display.texts("#wall-unknown"), "the alarms stay unknown")
        put(node, "rules/broken.yml", {"groups": [
            {"name": "a", "database": "nowhere", "interval": "1s", "rules": [{"alert": "Lost", "expr": "a > 1"}]}]})
        display.see("#wall-problems", "Site problem: ")
        display.shoot("wall-problem")
        with socket.create_server((HOST, 0)) as taken:
            done = node.run("config", "set", "--force", f"mqtt.port={taken.getsockname()[1]}")
            assert "already in use" in done.stdout
            display.see("#wall-problems", "node 1 settings: some are not in effect. Only admins can see the details")
        proxy.mode = "upgraded"
        wait_until(lambda: display.value("performance.getEntriesByType('navigation')[0].type") == "reload",
                   "the page is not reloaded")
        shows(display, 105)
        store(node, "hall", {"title": "Edited elsewhere", "panels": [value("Power", "mains", "kw")]})
        display.see("#board-title", "Edited elsewhere")
        must(node.run("role", "set", "wall", "writer"))
        display.see("#login", "Authentication required")
        must(node.run("role", "set", "wall", "reader"))
        shows(display, 106)


@pytest.mark.parametrize("kind", KINDS)
def test_a_display_follows_a_site_that_uses_the_version_of_its_dashboard_again(make_cluster, browser, kind):
    site = make_cluster(nodes=1, shards=1).start()
    node, past = site.nodes[0], Past(site, kind)

    def publish(table: str, kw: int) -> None:
        store(node, "hall", {"title": table, "refresh": "2s", "panels": [value("Power", table, "kw")]})
        node.write("/write?db=mill", f"{table} kw={kw} {time.time_ns()}")

    def set_offline(offline: bool) -> None:
        browser.driver.set_network_conditions(offline=offline, latency=0, throughput=0)

    publish("mains", 101)
    browser.driver.get(f"http://{HOST}:{node.http}/#dashboard=hall&wall=1")
    browser.see(".panel:not(.stale, .loading) .tile data", "101")
    set_offline(True)
    past.restore()
    publish("solar", 102)
    set_offline(False)
    browser.see("#board-title", "solar")
    browser.see(".panel:not(.stale, .loading) .tile data", "102")


# What a passer-by sees: whether the page has been reloaded, and for each panel its state, its text and its error.
WALL = """[performance.getEntriesByType('navigation')[0].type == 'reload',
  [...document.querySelectorAll('.panel')].map(panel => [
    ['stale', 'failed', 'loading'].find(name => panel.classList.contains(name)) ?? 'current',
    panel.querySelector('.tile data, .states')?.textContent, panel.querySelector('.error').textContent])]"""


@pytest.mark.parametrize("turn", [0, 2])
def test_a_display_follows_a_rolling_upgrade(make_cluster, browser, turn):
    """Its node is the first or the last to be upgraded. Nobody touches it, so each value arrives by its own refresh."""
    site = make_cluster(shards=2, workers=1, programs=releases.programs(releases.PREVIOUS)).start()
    own, now, written = site.nodes[turn], int(time.time()), [100]
    own.write("/write?db=mill&precision=s", "".join(
        f'press,machine=press-{n} kw=100,state="{"FAULT" if 600 < age < 720 else "RUN"}" {now - age}\n'
        for n in range(1, 6) for age in range(10, 3600, 10)))
    store(own, "hall", {"refresh": "2s", "panels": [
        value("Power", "", "", query="SELECT last(kw) FROM press WHERE machine = 'press-1' AND time < $to"),
        chart("State", "", "",
              query=f"SELECT last(state) FROM press WHERE {IN_RANGE} GROUP BY time($interval), * fill(none)"),
        chart("Power", "press", "kw")]})
    browser.open(own, "/#dashboard=hall&wall=1")

    def shows_new_value(may_refuse: bool = False) -> None:
        written.append(written[-1] + 1)
        next(node for node in site.nodes if node.is_up()).write(
            "/write?db=mill", f"press,machine=press-1 kw={written[-1]} {time.time_ns()}")

        def is_shown() -> bool:
            is_reloaded, panels = browser.value(WALL)
            if len(panels) < 3 or any(state == "loading" for state, *_ in panels):
                return False
            (state, figure, _), (bands, states, _), _ = panels
            assert state != "current" or int(figure) in written[-2:], panels
            assert bands != "current" or "FAULT" in states and "RUN" in states, panels
            return is_reloaded == (own.bin == BIN) and (state, figure) == ("current", str(written[-1])) and all(
                state == "current" or may_refuse and error for state, _, error in panels)

        wait_until(is_shown, lambda: browser.value(WALL))

    shows_new_value()
    for node in site.nodes:
        assert node.stop() == 0
        if node is own:
            browser.see("#stale", "This dashboard is stale")
        else:
            shows_new_value(may_refuse=True)
        node.bin = BIN
        node.start()
        site.wait_ready()
        shows_new_value(may_refuse=True)
        browser.screenshot(f"upgrade-{turn}-{node.number}")
    site.finalize()
    shows_new_value()
    assert browser.value("fetch('/', {cache: 'no-store', headers: {Accept: 'text/html'}}).then(page => page.text())"
                         ".then(text => text.includes(document.scripts[0].text))"), "the display runs the old page"


# Refreshes once. Returns how many panels do not look current, and the numbers in the others.
REFRESH = """(async () => {
    document.getElementById('refresh-now').click();
    await new Promise(done => {
        const observer = new MutationObserver(() => panels.ariaBusy == 'true' || done(observer.disconnect()));
        observer.observe(panels, {attributeFilter: ['aria-busy']});
    });
    const current = '.panel:not(.stale, .failed, .loading)';
    const numbers = [...document.querySelectorAll(`${current} :is(.tile data, td.number)`)].map(e => +e.textContent);
    return [20 - document.querySelectorAll(current).length, numbers];
})()"""


def test_soak(browser, make_cluster):
    """A counter is written before each refresh. After it, a panel has that number, or does not look current."""
    def memory() -> tuple[int, int, int]:
        order = browser.driver.execute_cdp_cmd
        order("HeapProfiler.collectGarbage", {})
        counters = order("Memory.getDOMCounters", {})
        return order("Runtime.getHeapUsage", {})["usedSize"], counters["nodes"], counters["jsEventListeners"]

    site = make_cluster(shards=2, workers=1).start()
    site.nodes[0].write("/write?db=mill&precision=s", "".join(
        f"oven,id={n} temp={n + age % 7} {int(time.time()) - age}\n" for n in (1, 2) for age in range(0, 600, 10)))
    table = {"kind": "table", "db": "mill",
             "query": f"SELECT n FROM counter WHERE {IN_RANGE} ORDER BY time DESC LIMIT 1"}
    store(site.nodes[0], "soak", {"range": "24h", "refresh": "1m", "panels": [
        *(value(str(n), "counter", "n", stale_after="1h") for n in range(10)),
        *(chart(str(n), "oven", "temp") for n in range(8)), table, {**table, "title": "b"}]})
    browser.open(site.nodes[0], "/#dashboard=soak")
    settle(browser)
    victims, down, samples, flagged, kills = random.Random(SEED).sample(site.nodes, 3), None, [], 0, 0
    period, start_ms = REFRESHES // 5, int(time.time() - 3600) * 1000
    for n in range(REFRESHES):
        if n % period == period // 4 and n > period:
            down, kills = victims[kills % 3], kills + 1
            down.kill()
        writer = next(node for node in reversed(site.nodes) if node is not down)
        writer.write("/write?db=mill&precision=ms", f"counter n={n} {start_ms + n}")
        not_current, numbers = browser.value(REFRESH)
        assert set(numbers) <= {n}, f"seed {SEED}: refresh {n} shows {numbers} as current"
        assert not_current == 20 or down is not site.nodes[0]
        flagged += not_current > 0
        if down and n % period == period // 2:
            down.start()
            down.wait_ready()
            down = None
        if n % period == period - 1:
            wait_until(lambda: browser.value(REFRESH)[0] == 0, "the dashboard does not recover")
            samples.append(memory())
    print(f"{REFRESHES} refreshes of 20 panels, {kills} nodes killed, {flagged} refreshes marked stale, "
          f"seed {SEED}. Heap bytes, DOM nodes and listeners after each {period}: {samples}")
    assert flagged and all(last <= 1.15 * first for first, last in zip(samples[1], samples[-1]))
