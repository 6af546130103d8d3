#!/usr/bin/python3
"""Uses the page at / in Chromium, with sites on loopback, and leaves screenshots to look at.

    MILLRACE_BIN=build/release/bin tests/clients/page.py [FOLDER]        default: build/screenshots
"""
import contextlib
import math
import os
import pathlib
import subprocess
import sys
import tempfile
import time
from typing import Any

from harness import BIN, ROOT, Cluster, Node, output_of, wait_until
from harness.tls import Pki, configure, settings
from run import HOST

MARKUP = "<img/src/onerror=\"document.title='hit'\"></script><b>&amp;"


class Browser:
    def __init__(self, shots: pathlib.Path) -> None:
        from selenium import webdriver
        options = webdriver.ChromeOptions()
        flags = ["--headless", "--no-proxy-server", "--disable-component-update", "--disable-dev-shm-usage",
                 f"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE {HOST}"]
        for flag in flags + ["--no-sandbox"] * (os.getuid() == 0):  # Chromium has none for root.
            options.add_argument(flag)
        options.accept_insecure_certs = True  # The CA is the test's own.
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        service = webdriver.chrome.service.Service("/usr/bin/chromedriver")
        self.driver: Any = webdriver.Chrome(service=service, options=options)
        self.keys, self.shots = webdriver.Keys, shots

    def close(self) -> None:
        self.driver.quit()

    def open(self, node: Node, path: str = "/") -> None:
        self.driver.get(f"{node.scheme()}://{HOST}:{node.http}{path}")

    def value(self, expression: str, *arguments: Any) -> Any:
        return self.driver.execute_script(f"return {expression}", *arguments)

    def texts(self, selector: str) -> list[str]:
        return self.value("[...document.querySelectorAll(arguments[0])].filter(e => e.checkVisibility())"
                          ".map(e => e.textContent)", selector)

    def see(self, selector: str, text: str) -> None:
        try:
            wait_until(lambda: any(text in found for found in self.texts(selector)), f"{selector} lacks {text}")
        except AssertionError:
            print(self.value("document.body.innerText")[:2000], self.driver.get_log("browser"), file=sys.stderr)
            raise

    def press(self, *keys: str) -> None:
        self.driver.switch_to.active_element.send_keys(*keys)

    def ask(self, q: str) -> None:
        box = self.driver.find_element("id", "q")
        box.clear()
        box.send_keys(q, self.keys.CONTROL, self.keys.ENTER)
        wait_until(lambda: self.texts("#took") != ["Running…"], f"{q} does not end")

    def shoot(self, name: str, scheme: str = "light", width: int = 1200) -> None:
        order = self.driver.execute_cdp_cmd
        order("Emulation.setEmulatedMedia", {"features": [{"name": "prefers-color-scheme", "value": scheme}]})
        height = 600
        for _ in range(2):  # The height follows from the width.
            order("Emulation.setDeviceMetricsOverride",
                  {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600})
            self.value("new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))")
            height = self.value("document.documentElement.scrollHeight")
        self.driver.save_screenshot(str(self.shots / f"{name}.png"))
        assert self.value("document.documentElement.scrollWidth") <= width, f"{name} is wider than the screen"
        assert self.value("performance.getEntriesByType('resource').every(e => e.name.startsWith(origin))")
        # Errors of the script and breaches of the policy, but not the refusals of the node.
        assert not (said := [line for line in self.driver.get_log("browser") if line["source"] != "network"]), said


def write(node: Node, lines: str, token: str = "") -> None:
    wait_until(lambda: node.post(f"/write?db=plant&precision=s&p={token}", lines.encode())[0] == 204, "no write")


def waves() -> str:
    now = int(time.time())
    return "".join(f"cpu,host=press-{n} usage_user={20 + 12 * n + 9 * math.sin(s / (150 + 70 * n)) + s * s % 7 / 3:.2f}"
                   f" {now - s}\n" for n in range(4) for s in range(0, 3600, 10))


def first_visit(browser: Browser, site: Cluster) -> None:
    browser.open(site.nodes[0])
    browser.see("#answer", "no data yet")
    browser.shoot("empty")
    write(site.nodes[0], waves())
    for node in reversed(site.nodes):
        browser.open(node)
        browser.see("#who", f"node {node.number}")
        browser.see("li", "cpu.mean host=press-3")
    assert (len(browser.texts("#nodes tr")), len(browser.texts("#shards tr"))) == (4, 5)
    write(site.nodes[0], waves())
    wait_until(lambda: browser.texts("dd")[1] not in ("0", "…"), "no rate of rows")
    browser.shoot("light")
    browser.shoot("dark", "dark")
    browser.shoot("telephone", width=360)
    assert browser.value("[...document.querySelectorAll('path')].map(e => e.getBBox().width > 200 && "
                         "e.getBBox().width < 360)") == [True] * 4


def odd_answers(browser: Browser, site: Cluster) -> None:
    name, text = "m" + MARKUP.replace("=", "\\="), MARKUP.replace('"', '\\"')
    write(site.nodes[0], "".join(f'm{MARKUP},t{name}={name} {name}={n % 5},s="{text}",z=9007199254740993i '
                                 f"{1700000000 + 86400 * n}\n" for n in range(40)))
    write(site.nodes[0], "".join(f"wide a=1,b=1,c=1,d=1,e=1,f=1,g=1,h=1,i=1 {n}\n" for n in range(25000)))
    write(site.nodes[0], "".join(f"pumps,id={n % 50} bar=0.{n % 77:04} {1700000000 + n // 50}\n" for n in range(2000)))
    browser.open(site.nodes[0])
    browser.see("li", "press")
    for key in (browser.keys.TAB, browser.keys.TAB, browser.keys.DOWN):
        browser.press(key)
    browser.see("li", f"m{MARKUP}.mean tm{MARKUP}=m{MARKUP}")
    browser.shoot("markup")
    browser.press(browser.keys.DOWN)
    browser.see("li", "pumps.max")
    browser.shoot("many-series", width=700)
    browser.ask("SELECT * FROM /^m/ LIMIT 3")
    assert {MARKUP, "9007199254740993"} <= set(browser.texts("td")) and not browser.texts("img, #ask b")
    browser.shoot("markup-telephone", "dark", 360)
    for q, selector, said in [("SELECT * FROM wide", "#answer", "too large for the web UI"),
                              ("SELECT * FROM nothing", "#answer", "No rows"),
                              ("DROP MEASUREMENT cpu", "#error", "is read-only"),
                              ("SHOW DATABASES; SHOW MEASUREMENTS", "td", "cpu"),
                              ('SELECT * FROM "<b>"..cpu', "#error", "<b>"),
                              ("SELECT mean(usage_user FROM cpu", "#error", "error parsing query")]:
        browser.ask(q)
        browser.see(selector, said)
    browser.shoot("error")


def foreign_page(browser: Browser, site: Cluster) -> None:
    def fetch(path: str) -> str:
        return browser.value("fetch(arguments[0]).then(answer => answer.status, () => 'hidden').then(String)",
                             f"http://{HOST}:{site.nodes[0].http}{path}")

    browser.open(site.nodes[1], "/health")  # Another port is another origin.
    assert [fetch(path) for path in ("/ping", "/query?q=SHOW+DATABASES", "/page/status")] == ["204", "403", "hidden"]
    browser.driver.get_log("browser")


def failures(browser: Browser, site: Cluster) -> None:
    browser.open(site.nodes[0])
    browser.see("li", "press")
    site.nodes[2].kill()
    browser.see("#nodes", "down")
    site.nodes[1].kill()
    wait_until(lambda: not any(shard["leader"] for shard in site.nodes[0].status()["shards"]), "a leader is left")
    browser.open(site.nodes[0])
    browser.see("#state", "waiting")
    browser.see("li", "press")
    site.nodes[0].kill()
    browser.see("#trouble", "is not responding")
    browser.shoot("down", "dark")
    site.start()
    browser.see("#state", "serving")


def moves(browser: Browser, site: Cluster) -> None:
    browser.open(site.nodes[0])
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


def tokens(browser: Browser, site: Cluster) -> None:
    node, pki = site.nodes[0], Pki(site.dir / "pki")
    socket = ("--node", node.dir / "admin.sock")
    pki.node(1)
    configure(node, "access: {required: true}\n" + settings(pki, node, "demand"))
    node.context = pki.context()
    site.start()
    output_of(BIN / "millrace", "cluster", "finalize", *socket)
    token = {}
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
    browser.press(token["reader"], browser.keys.ENTER)
    browser.see("li", "press")
    assert token["reader"] not in browser.value("JSON.stringify([performance.getEntries(), localStorage])")
    browser.driver.find_element("id", "leave").click()
    browser.see("#login", "Authentication required")


def main() -> None:
    shots = pathlib.Path(sys.argv[1] if len(sys.argv) > 1 else ROOT / "build/screenshots")
    shots.mkdir(parents=True, exist_ok=True)
    subprocess.run([ROOT / "tests/support/install_deps.sh", "browser"], check=True, stdout=sys.stderr)
    os.environ["no_proxy"] = os.environ["NO_PROXY"] = f"{HOST},localhost"
    with tempfile.TemporaryDirectory() as folder, contextlib.closing(Browser(shots)) as browser:
        with contextlib.closing(Cluster(f"{folder}/open")) as site:
            site.start()
            for part in (first_visit, odd_answers, foreign_page, failures, moves):
                part(browser, site)
        with contextlib.closing(Cluster(f"{folder}/closed", nodes=1, shards=1)) as site:
            tokens(browser, site)
    print(f"The page works. Screenshots are in {shots}.")


if __name__ == "__main__":
    main()
