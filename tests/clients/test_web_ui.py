"""The web UI in Chromium. The tests leave screenshots to look at in build/screenshots."""
import contextlib
import csv
import math
import re
import time
import urllib.parse

import pytest

from harness import BIN, Node, mqtt, output_of, wait_until
from harness.link import Link
from harness.tls import Pki, configure, settings
from harness.uplink import Center, Site
from .browser import MARKUP, Browser
from .tools import HOST

pytestmark = pytest.mark.default_election_timeout

LEGEND = ".u-legend th"


def write(node: Node, lines: str, token: str = "", db: str = "plant") -> None:
    wait_until(lambda: node.post(f"/write?db={db}&precision=s&p={token}", lines.encode())[0] == 204, "no write")


def waves() -> str:
    now = int(time.time())
    return "".join(f"cpu,host=press-{n} usage_user={20 + 12 * n + 9 * math.sin(s / (150 + 70 * n)) + s * s % 7 / 3:.2f}"
                   f" {now - s}\n" for n in range(4) for s in range(0, 3600, 10))


def link(browser: Browser) -> dict[str, str]:
    return dict(urllib.parse.parse_qsl(browser.value("location.hash")[1:]))


def open_waves(browser: Browser, node: Node) -> None:
    browser.open(node)
    browser.see(LEGEND, "cpu.usage_user host=press-3")


@pytest.fixture
def site(cluster):
    write(cluster.nodes[0], waves())
    return cluster


def test_first_visit(browser, cluster):
    browser.open(cluster.nodes[0])
    browser.see("#result", "no data yet")
    browser.shoot("empty")
    write(cluster.nodes[0], waves())
    for node in reversed(cluster.nodes):
        open_waves(browser, node)
        browser.see("#who", f"node {node.number}")
    browser.shoot("dark", "dark")
    browser.shoot("telephone", width=360)
    assert browser.value("range.offsetWidth") > 170, "the unit of the range is cut off"
    browser.shoot("light")
    browser.click("#show-health")
    browser.see("#nodes", "this node")
    assert (len(browser.texts("#nodes tr")), len(browser.texts("#shards tr"))) == (4, 5)

    def shows_rate() -> bool:
        write(cluster.nodes[0], waves())
        return browser.texts("dd")[1] not in ("0", "…")

    wait_until(shows_rate, "no rate of rows")
    wait_until(lambda: not browser.texts("#problems p"), lambda: browser.texts("#problems p"))


@pytest.mark.sweep
def test_tree(browser, site):
    write(site.nodes[0], "".join(f'oven,line=a temp={n},door="open" {1700000000 + n}\n' for n in range(30)))
    open_waves(browser, site.nodes[0])
    browser.click("#schema summary", "host")
    browser.click("#schema .item", "press-2")
    assert "\"host\" = 'press-2'" in link(browser)["q"] and len(browser.texts(LEGEND)) == 1
    browser.type("filter", "OV")
    assert browser.texts("#schema > details > summary") == ["oven"]
    browser.click("#schema summary", "oven")  # Its rows are old, so the range moves to them.
    browser.see(LEGEND, "oven.temp line=a")
    assert link(browser)["to"] == "2023-11-14T22:13:50.000Z"
    browser.click("#schema .item", "door")
    assert browser.texts("#result td").count("open") == 30
    browser.shoot("tree")


@pytest.mark.sweep
def test_time_range(browser, site):
    open_waves(browser, site.nodes[0])
    browser.shoot("range")
    browser.point(100)
    shown_time, name, value = browser.texts(".tooltip > *")
    assert shown_time.endswith("+00:00")
    at = shown_time.replace(" ", "T").replace("+00:00", "Z")
    stored = site.run("query", f"SELECT mean(usage_user) FROM cpu WHERE host = '{name.split('=')[1]}' AND time >= "
                      f"'{at}' AND time < '{at}' + 10s", "--db", "plant", "--format", "csv").stdout
    assert math.isclose(float(stored.split(",")[-1]), float(value), rel_tol=1e-5), (stored, value)
    browser.screenshot("pointer")
    browser.click(LEGEND, "press-1")
    browser.point(-100, 50)
    zoomed = link(browser)
    assert "last" not in zoomed and zoomed["from"] < at, zoomed
    assert browser.texts(".u-off th") == ["cpu.usage_user host=press-1"]
    browser.shoot("zoom")
    browser.click("#zoom-out")
    assert link(browser)["from"] < zoomed["from"] < zoomed["to"] < link(browser)["to"]
    browser.driver.back()
    wait_until(lambda: browser.value("from.value").replace(" ", "T") in zoomed["from"], "Back does not zoom in")
    for start, error in (("yesterday", "is invalid"), ("2200-01-01", "is empty")):
        browser.type("from", start, browser.keys.ENTER)
        browser.see("#time-error", error)

    browser.select("range", "5m")
    browser.run("SELECT * FROM live WHERE time >= $from AND time < $to")
    browser.see("#result", "No rows")
    browser.select("refresh", "2s")
    browser.type("q", "SELECT half")
    write(site.nodes[0], "live v=4711")
    browser.see("#result td", "4711")
    assert browser.value("q.value") == "SELECT half"


@pytest.mark.sweep
def test_links_and_history(browser, site):
    q = "SELECT max(usage_user) FROM cpu WHERE host != 'a&b=c #%+' AND time >= $from GROUP BY time($interval)"
    open_waves(browser, site.nodes[0])
    browser.select("range", "15m")
    browser.run(q)
    browser.run("SELECT broken(")
    browser.run(q)
    browser.click("#copy-link")
    address = browser.find("#link").get_property("value")
    browser.open(site.nodes[1], "/#" + address.partition("#")[2])
    browser.see(LEGEND, "cpu.usage_user (max)")
    assert browser.value("[q.value, range.value, db.value]") == [q, "15m", "plant"]
    browser.open(site.nodes[0], "/#db=nowhere&last=__proto__&from=x&language=sql&refresh=0s&q=SELECT+*+FROM+cpu")
    browser.see("#error", "nowhere")
    assert browser.value("[range.value, language.value, refresh.value]") == ["1h", "influxql", ""]
    browser.click("#history-card summary")
    entries = browser.texts("#history code")
    assert entries[0] == q and entries.count(q) == 1 and "SELECT broken(" not in entries
    browser.click("#history .item")
    browser.see(LEGEND, "cpu.usage_user (max)")
    browser.shoot("history")
    browser.click("#clear-history")
    assert not browser.texts("#history-card") and browser.value("localStorage.history") == "[]"
    browser.value("(q.value = 'SHOW DATABASES', editor.requestSubmit(), q.value = 'typed while it runs')")
    wait_until(lambda: browser.value("localStorage.history") != "[]", "the query is not remembered")
    assert browser.value("JSON.parse(localStorage.history)[0].q") == "SHOW DATABASES"


def complete(browser: Browser, *steps: tuple[str, str]) -> str:
    """Type each text, wait for the entry, and take it. Returns the query."""
    browser.type("q")
    for text, entry in steps:
        browser.press(text)
        wait_until(lambda: browser.texts("[role=option] div")[:1] == [entry], f"{text} does not offer {entry}")
        browser.press(browser.keys.TAB)
    return browser.value("q.value")


def completed_functions(browser: Browser, constant: str) -> list[str]:
    """The names in a list of completion.js."""
    definition = browser.value("document.scripts[0].text").partition(f"{constant} = words(")[2].partition(";")[0]
    assert definition
    return re.findall(r"\w+", definition)


@pytest.mark.sweep
def test_completion(browser, site):
    open_waves(browser, site.nodes[0])
    assert complete(browser, ("sel", "SELECT"), ("me", "mean"), ("usage_user) FROM c", "cpu"), (" WHERE ho", "host"),
                    (" = '-2", "press-2"), (" AND time > $f", "$from")) == (
        "SELECT mean(usage_user) FROM \"cpu\" WHERE \"host\" = 'press-2' AND time > $from")
    browser.press(" AND ", browser.keys.CONTROL, " ")
    browser.see("[role=option]", "usage_user")
    browser.shoot("completion")
    browser.press(browser.keys.DOWN, browser.keys.ENTER)
    assert browser.value("q.value").endswith(' AND "usage_user"')
    for name in completed_functions(browser, "INFLUXQL_FUNCTIONS"):
        call = "count(stale(usage_user)),count(usage_user)" if name == "stale" else f"{name}()"
        response = site.nodes[0].post("/query?db=plant", f"q=SELECT+{call}+FROM+cpu".encode())[1]
        expected = {"row": "series", "stale": "series", "duration": "GROUP BY run()"}.get(name, "number of arguments")
        assert expected in str(response), (name, response)


@pytest.mark.sweep
def test_promql(browser, site):
    open_waves(browser, site.nodes[0])
    browser.select("language", "promql")
    browser.see(LEGEND, "cpu_usage_user host=press-3")
    assert complete(browser, ("avg_o", "avg_over_time"), ("usage", "cpu_usage_user"), ("{h", "host"),
                    ('!="-1', "press-1")) == 'avg_over_time(cpu_usage_user{host!="press-1"'
    browser.press("}[5m])", browser.keys.CONTROL, browser.keys.ENTER)
    wait_until(lambda: browser.texts(LEGEND) == [f"host=press-{n}" for n in (0, 2, 3)], "not three lines")
    browser.run("cpu_usage_user > 45")
    browser.shoot("promql", "dark")
    now = int(time.time())
    write(site.nodes[0], "".join(f"gaps,line={line} value=1 {now - age}\n" for line, ages in
                                 (("a", (3000, 2700, 900, 600)), ("b", range(0, 3600, 10))) for age in ages))
    browser.run("last_over_time(gaps[10s])")
    browser.click(LEGEND, "line=b")
    assert (line := browser.drawn())[len(line) // 2] is None, "the line is drawn where only the hidden one has values"
    browser.select("language", "instant")
    for q, cell in (("count(cpu_usage_user)", "4"), ("1 / 0", "+Inf"), ('"text"', "text")):
        browser.run(q)
        assert browser.texts("#result td")[1:] == [cell]
    browser.run("rate(cpu_usage_user")
    browser.see("#error", "parse error")
    for name in completed_functions(browser, "PROMQL_FUNCTIONS"):
        response = str(site.nodes[0].get(f"/api/v1/query?query={name}(1,1,1,1,1,1)", site.nodes[0].http)[1])
        assert "unknown function" not in response and "experimental" not in response, (name, response)
    assert "unknown function" in str(site.nodes[0].get("/api/v1/query?query=nope(1)", site.nodes[0].http)[1])


@pytest.mark.sweep
def test_plant_charts(browser, site):
    """Outages, slow sensors, peaks, booleans, events and names in another alphabet."""
    now = int(time.time())
    lines = [f"kiln,hall=a,id={n} temp={200 + 10 * n + age % 7},on={age % 50 > 0} {now - age}"
             for n in range(3) for age in range(0, 3600, 10) if not 1200 < age < 2400]
    lines += [f"tank,id=1 level={333 if n == 301 else 50 + n % 40},in_total={9000 - n} {now - 420 - 900 * n}"
              for n in range(672)]
    lines += [f"door,id=1 open={n % 2 == 0} {now - n ** 3}" for n in range(15)]
    lines += [f'events,id=1 code={n},text="jam" {now - n}' for n in range(216)]
    lines += [f"炉,车间=东 温度=250,湿度=40 {now - n}" for n in range(20)]
    lines += [f"fleet,id={n} temp={333 if (n, age) == (9, 600) else 20} {now - age}"
              for n in range(30) for age in range(0, 1800, 60)]
    lines += [f"a_b c=1 {now}", f"a b_c=2 {now}", f"ALERTS value=1 {now}"]
    write(site.nodes[0], "\n".join(lines), db="works")

    def click(table: str, field: str = "") -> None:
        browser.type("filter", table)
        browser.click("#schema summary", table)
        if field:
            browser.click("#schema .item", field)
        assert not any(browser.texts("#error"))

    for language in "influxql", "promql":
        browser.open(site.nodes[0], f"/#db=works&language={language}")
        browser.see("#result td", "2")
        assert browser.texts("#schema > details > summary")[-1] == "ALERTS"
        click("kiln")
        assert len(browser.texts(LEGEND)) == 3 and 0.3 < (line := browser.drawn()).count(None) / len(line) < 0.36
        browser.shoot(f"outage-{language}")
        browser.click("#schema .item", "on")
        assert all(browser.drawn()), "a boolean holds until its next value"
        click("door")
        assert all(line := browser.drawn()), "a state that is reported on change has a gap"
        assert sum(bottom - top < 6 and 60 < top < 200 for top, bottom in filter(None, line)) == 0, "a slope"
        browser.shoot(f"boolean-{language}")
        click("tank", "level")
        for span in "7d", "30d", "365d":
            browser.select("range", span)
            assert "333" in browser.texts("#result td") and all(line := browser.drawn())
            assert min(top for top, _ in filter(None, line)) < 60, "the peak is not drawn"
            browser.shoot(f"peak-{language}-{span}")
        click("炉", "湿度")
        assert "40" in browser.texts("#result td") and "250" not in browser.texts("#result td")

    assert '{"炉_湿度"}' in link(browser)["q"]
    assert complete(browser, ('{"炉_温', "炉_温度"), (", 车", "车间"), ('="', "东")) == '{"炉_温度", "车间"="东"'
    click("fleet")
    browser.see(LEGEND, "id=9")  # It is the last of 30 lines, but has the peak.
    click("a_b")
    assert set(browser.texts("#result td")) & {"1", "2"} == {"1"}
    click("tank", "in_total")
    assert link(browser)["q"] == "rate(tank_in_total[$interval + 30m])" and all(browser.drawn())
    browser.select("language", "instant")
    browser.run("tank_level")
    browser.see("#result", "older than the lookback")
    click("tank", "level")
    assert browser.texts("#result td")[-1] == "50"

    browser.select("language", "influxql")
    click("events")
    browser.see("#result", "Rows 1 to 216 of 216")
    browser.click("#schema .item", "text")
    assert browser.texts(".states span") == ["jam"]
    browser.run("SELECT temp, id FROM kiln")
    assert len(browser.texts(LEGEND)) == 3 and None in browser.drawn()
    browser.run("SELECT temp FROM kiln")
    browser.see("#result", "Rows may differ in id.")


@pytest.mark.sweep
def test_odd_results(browser, site):
    name, text = "m" + MARKUP.replace("=", "\\="), MARKUP.replace('"', '\\"')
    write(site.nodes[0], "".join(f'm{MARKUP},t{name}={name} {name}={n % 5},s="{text}",z=9007199254740993i '
                                 f"{1700000000 + 86400 * n}\n" for n in range(40)))
    write(site.nodes[0], "".join(f"wide a=1,b=1,c=1,d=1,e=1,f=1,g=1,h=1,i=1 {n}\n" for n in range(25000)))
    write(site.nodes[0], "".join(f"pumps,id={n % 50} bar=0.{n % 77:04} {1700000000 + n // 50}\n" for n in range(2000)))
    open_waves(browser, site.nodes[0])
    browser.click("#schema summary", MARKUP)
    browser.see(LEGEND, f"m{MARKUP}.m{MARKUP} tm{MARKUP}=m{MARKUP}")
    browser.point(0)
    browser.see(".tooltip", MARKUP)
    browser.shoot("markup")
    browser.click("#schema summary", "pumps")
    browser.see(LEGEND, "pumps.bar (max)")
    browser.run("SELECT bar FROM pumps GROUP BY id")
    browser.see("#result", "20 of 50 lines")
    browser.shoot("many-series", width=700)
    browser.run("SELECT * FROM /^m/ LIMIT 3")
    assert {MARKUP, "9007199254740993"} <= set(browser.texts("td")) and not browser.texts("img, #editor b")
    browser.shoot("markup-telephone", "dark", 360)
    for q, selector, said in [("SELECT * FROM wide", "#result", "too large for the web UI"),
                              ("SELECT * FROM nothing", "#result", "No rows"),
                              ("DROP MEASUREMENT cpu", "#error", "is read-only"),
                              ("SELECT * INTO copy FROM cpu", "#error", "is read-only"),
                              ("SHOW DATABASES; SHOW MEASUREMENTS", "td", "cpu"),
                              ('SELECT * FROM "<b>"..cpu', "#error", "<b>"),
                              ("SELECT mean(usage_user FROM cpu", "#error", "error parsing query")]:
        browser.run(q)
        browser.see(selector, said)
    browser.shoot("error")


@pytest.mark.sweep
def test_downloads(browser, site):
    write(site.nodes[0], 'notes,who=@me s="=1+1",v=-2,z=9007199254740993i 1\nnotes,who=Zoë s="a,\\"b\\"",v=0.1 2\n'
          'notes s="[12345678901234567]",v=-0.0,z=-9223372036854775807i 3')
    write(site.nodes[0], "".join(f"wide a=1,b=1,c=1,d=1,e=1,f=1,g=1,h=1,i=1 {n}\n" for n in range(25000)))
    open_waves(browser, site.nodes[0])
    browser.run("SELECT * FROM notes")
    printed = site.run("query", "SELECT * FROM notes", "--db", "plant", "--format", "csv").stdout
    assert browser.download(site.dir / "notes").read_text() == (
        "\ufeff" + printed.replace("table,", "").replace("notes,", ""))
    browser.run("SELECT * FROM wide")  # More than the page shows.
    with browser.download(site.dir / "wide").open() as file:
        assert len(list(csv.DictReader(file))) == 25000


@pytest.mark.sweep
def test_devices(browser, site):
    write(site.nodes[0], "".join(
        f'modbus_status,bus=tcp://10.0.0.7:502,device={device} state="{state}",error="{error}",machine="gw-1",'
        f"failed={len(error)}i {int(time.time()) - seconds}\n"
        for device, state, error, seconds in [
            ("press-1", "timeout", "no response in 500 ms", 70), ("press-1", "ok", "", 9),
            ("meter", "timeout", "no response in 500 ms", 20), ("oven", "ok", "", 7200)]))
    browser.open(site.nodes[0], "/#health")
    browser.see("#modbus", "not reported")
    assert (states := browser.texts("#modbus td:nth-child(3)")) == ["timeout", "not reported", "ok"], states
    browser.shoot("modbus")


@pytest.mark.sweep
def test_tasks(browser, make_cluster):
    """A site of one node, with MQTT, a broker that is down, an uplink, a continuous query and an alert."""
    far, near = make_cluster(nodes=1), make_cluster(nodes=1)
    node = near.nodes[0]
    (near.dir / "rules.yml").write_text(
        "groups: [{name: ship, interval: 1s, rules: [{alert: TankFull, expr: tank > 7,"
        " annotations: {summary: '<b>{{ $value }}</b> m'}}]}]")
    configure(node, f"mqtt: {{port: {node.native + 4}, database: plant, brokers: [{{name: hall, topics: ['#'], "
                    f"url: 'mqtt://{HOST}:{node.native + 5}'}}]}}\n"
                    f"rules: {{files: [{near.dir}/rules.yml], database: plant}}\n")
    site = Site(near, Center(far))
    write(node, waves() + "tank value=7.5")
    site.admin("query", "--db", "plant", "CREATE CONTINUOUS QUERY means ON plant RESAMPLE EVERY 1s BEGIN "
               "SELECT mean(usage_user) INTO cpu_5m FROM cpu GROUP BY time(5m), * END")
    with mqtt.Client(node.native + 4) as device, Link(far.nodes[0].native) as wire, site.gateway(to=wire.address):
        device.publish_all([("sensors/kitchen", '{"temp": 21.5}')])
        browser.open(node, "/#health")
        for selector, text in [("#mqtt", "1 connection, 1 message stored"), ("#problems", "broker hall: "),
                               ("#uplinks", "sending"), ("#rollups td", "means"), ("#alert-count", "1"),
                               ("#problems", "Alert TankFull is firing")]:
            browser.see(selector, text)
        wire.cut()
        write(node, "tank value=8")
        browser.see("#problems", "uplink hq: cannot send")
        browser.shoot("tasks")
        browser.shoot("tasks-telephone", "dark", 360)


@pytest.mark.sweep
def test_foreign_page(browser, site):
    def fetch(path: str) -> str:
        return browser.value("fetch(arguments[0]).then(answer => answer.status, () => 'hidden').then(String)",
                             f"http://{HOST}:{site.nodes[0].http}{path}")

    browser.open(site.nodes[1], "/health")  # Another port is another origin.
    assert {fetch(path) for path in ("/ping", "/query?q=SHOW+DATABASES", "/page/status")} == {"hidden"}


@pytest.mark.sweep
def test_failures(browser, site):
    browser.open(site.nodes[0], "/#health")
    site.nodes[2].kill()
    browser.see("#nodes", "down")
    browser.see("#problems", "node 3: it is down")
    site.nodes[1].kill()
    wait_until(lambda: not any(shard["leader"] for shard in site.nodes[0].status()["shards"]), "a leader is left")
    browser.open(site.nodes[0])
    browser.see("#state", "waiting")
    browser.see(LEGEND, "press")
    assert browser.download(site.dir / "lagging").name.endswith("-incomplete.csv")
    browser.see("#took", "may lack recent rows")
    browser.click("#show-health")
    site.nodes[0].kill()
    browser.see("#trouble", "is not responding")
    browser.shoot("down", "dark")
    site.start()
    browser.see("#state", "serving")


@pytest.mark.sweep
def test_moves(browser, site):
    browser.open(site.nodes[0], "/#health")
    output_of(BIN / "millrace", "cluster", "set", "--move-rate", "1MiB", "--node", site.natives())
    site.load("--duration", "4", "--rate", "100000", "--series", "1000").output()
    site.add_node(zone="hall-b", wait=False)
    browser.see("#nodes", "hall-b")
    browser.see("#waits", "node 4 is joining")
    browser.see("#moves", " of ")
    browser.shoot("move")
    browser.shoot("move-telephone", "dark", 360)
    site.wait_settled()
    browser.see("dt", "Series here")
    wait_until(lambda: not browser.texts("#placement"), "the panel of moves stays")
    browser.shoot("partial")


@pytest.fixture
def pki(tmp_path):
    return Pki(tmp_path / "pki")


@pytest.fixture
def trusting_browser(pki):
    with contextlib.closing(Browser(ca=pki.path("ca.crt"))) as chromium:
        yield chromium


def test_tokens(trusting_browser, pki, make_cluster):
    site = make_cluster(nodes=1, shards=1)
    node, browser = site.nodes[0], trusting_browser
    socket = ("--node", node.dir / "admin.sock")
    pki.node(1)
    configure(node, "access: {required: true}\n" + settings(pki, node, "demand"))
    node.context = pki.context()
    site.start()
    token, rules = {}, site.dir / "other.yml"
    rules.write_text("groups: [{name: other, database: payroll, rules: [{alert: Late, expr: late > 0}]}]")
    for role in ("reader", "writer"):
        output_of(BIN / "millrace", "role", "set", role, role, *socket)
        token[role] = output_of(BIN / "millrace", "token", "add", role, *socket).strip()
    write(node, waves(), token["writer"])
    browser.open(node)
    browser.see("#login", "Authentication required")
    browser.shoot("token")
    for wrong, said in (("wrong", "token"), (token["writer"], "reader")):
        browser.press(wrong, browser.keys.ENTER)
        browser.see("#trouble", said)
    browser.shoot("token-refused", "dark", 360)
    browser.press(f' {token["reader"]}\u00a0', browser.keys.ENTER)
    browser.see(LEGEND, "press")
    assert token["reader"] not in browser.value("JSON.stringify([performance.getEntries(), localStorage, location])")
    output_of(BIN / "millrace", "config", "put", "rules/other.yml", rules, *socket)
    output_of(BIN / "millrace", "role", "set", "reader", "reader", "--db", "plant", *socket)
    browser.click("#show-alerts")
    browser.see("#rules", "are left out")
    assert "payroll" not in browser.value("document.body.innerText")
    browser.driver.find_element("id", "leave").click()
    browser.see("#login", "Authentication required")
