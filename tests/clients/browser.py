"""Chromium, driven through Selenium, for the tests of the web UI."""
import contextlib
import os
import pathlib
import sys
import tempfile
from typing import Any

from harness import ROOT, TIMEOUT, Node, output_of, wait_until
from .tools import HOST, require

SCREENSHOTS = ROOT / "build/screenshots"
MARKUP = "<img/src/onerror=\"document.title='hit'\"></script><b>&amp;"


def trust(home: pathlib.Path, ca: pathlib.Path) -> None:
    """Add a CA to the NSS database in which Chromium looks, as docs/query/web-ui.md does."""
    require("browser", "certutil")
    (home / ".pki/nssdb").mkdir(parents=True)
    output_of("certutil", "-d", f"sql:{home}/.pki/nssdb", "-N", "--empty-password")
    output_of("certutil", "-d", f"sql:{home}/.pki/nssdb", "-A", "-t", "C,,", "-n", "site", "-i", ca)


class Browser:
    """It checks certificates, and trusts `ca` in a home directory of its own. All names in .test lead to HOST."""

    def __init__(self, profile: pathlib.Path | None = None, ca: pathlib.Path | None = None) -> None:
        require("browser", "chromium", "/usr/bin/chromedriver", modules=("selenium",))
        from selenium import webdriver
        options = webdriver.ChromeOptions()
        flags = ["--headless", "--no-proxy-server", "--disable-component-update", "--disable-dev-shm-usage",
                 "--window-size=1280,1200",
                 f"--host-resolver-rules=MAP *.test {HOST}, MAP * ~NOTFOUND, EXCLUDE {HOST}"]
        flags += [f"--user-data-dir={profile}"] if profile else []
        for flag in flags + ["--no-sandbox"] * (os.getuid() == 0):  # Chromium has none for root.
            options.add_argument(flag)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        self.home = tempfile.TemporaryDirectory(ignore_cleanup_errors=True) if ca else None
        if self.home and ca:
            trust(pathlib.Path(self.home.name), ca)
        environment = os.environ | ({"HOME": self.home.name} if self.home else {})
        service = webdriver.chrome.service.Service("/usr/bin/chromedriver", env=environment)
        self.driver: Any = webdriver.Chrome(service=service, options=options)
        self.keys, self.actions = webdriver.Keys, webdriver.ActionChains
        self.driver.set_script_timeout(TIMEOUT)
        self.driver.execute_cdp_cmd("Emulation.setTimezoneOverride", {"timezoneId": "UTC"})

    def close(self) -> None:
        self.driver.quit()
        if self.home:
            self.home.cleanup()

    def reset(self) -> "Browser":
        """Undo what an earlier test of a shared browser has done to its screen."""
        self.driver.get("about:blank")
        self.driver.execute_cdp_cmd("Emulation.clearDeviceMetricsOverride", {})
        self.driver.get_log("browser")
        return self

    def open(self, node: Node, path: str = "/") -> None:
        self.driver.get("about:blank")  # Otherwise an address that differs after its # does not load the page.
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

    def find(self, selector: str, text: str = "") -> Any:
        """The first visible element with this text."""
        self.see(selector, text)
        return self.value("[...document.querySelectorAll(arguments[0])]"
                          ".find(e => e.checkVisibility() && e.textContent.includes(arguments[1]))", selector, text)

    def wait_idle(self) -> None:
        wait_until(lambda: self.value("took.textContent") != "Running…", "the query does not end")

    def tap(self, selector: str, text: str = "") -> None:
        """Click an element, which a refresh may replace at any time."""
        from selenium.common.exceptions import StaleElementReferenceException

        def is_clicked() -> bool:
            with contextlib.suppress(StaleElementReferenceException):
                if element := self.find(selector, text):
                    element.click()
                    return True
            return False

        wait_until(is_clicked, f"{selector} is replaced before each click")

    def click(self, selector: str, text: str = "") -> None:
        self.tap(selector, text)
        self.wait_idle()

    def select(self, name: str, value: str) -> None:
        self.driver.find_element("css selector", f"#{name} [value='{value}']").click()
        self.wait_idle()

    def type(self, name: str, *keys: str) -> None:
        """Replace the text of a box."""
        self.driver.find_element("id", name).send_keys(self.keys.CONTROL, "a", self.keys.NULL, self.keys.DELETE, *keys)

    def run(self, q: str) -> None:
        self.type("q", q, self.keys.CONTROL, self.keys.ENTER)
        self.wait_idle()

    def point(self, start: int, end: int | None = None) -> None:
        """Move the pointer to so many pixels from the chart's center, and drag it to `end`."""
        actions = self.actions(self.driver, duration=0).move_to_element_with_offset(self.find(".u-over"), start, 0)
        if end is not None:
            actions.click_and_hold().move_by_offset(end - start, 0).release()
        actions.perform()
        self.wait_idle()

    def swipe(self, selector: str, pixels: int) -> None:
        """Drag a finger to the right, from near the left edge of an element."""
        self.value("arguments[0].scrollIntoView({block: 'center'})", element := self.find(selector))
        box = self.value("arguments[0].getBoundingClientRect().toJSON()", element)
        for kind, x in ("touchStart", 0), ("touchMove", pixels / 2), ("touchMove", pixels), ("touchEnd", None):
            points = [] if x is None else [{"x": box["left"] + 20 + x, "y": box["top"] + 40}]
            self.driver.execute_cdp_cmd("Input.dispatchTouchEvent", {"type": kind, "touchPoints": points})

    def drawn(self) -> list[tuple[int, int] | None]:
        """For each column of pixels from the first to the last colored one, its highest and lowest colored pixel."""
        self.value("new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))")
        columns = self.value("""(({width, height}, context) => {
            const {data} = context.getImageData(0, 0, width, height), columns = Array(width).fill(null);
            for (let at = 0; at < width * height; at++) {
                const [r, g, b, a] = data.subarray(4 * at, 4 * at + 4), y = Math.floor(at / width);
                if (a > 64 && Math.max(r, g, b) - Math.min(r, g, b) > 70) (columns[at % width] ??= [y, y])[1] = y;
            }
            return columns;
        })(document.querySelector('canvas'), document.querySelector('canvas').getContext('2d'))""")
        used = [at for at, column in enumerate(columns) if column]
        return columns[used[0]:used[-1] + 1]

    def download(self, folder: pathlib.Path, button: str = "#download") -> pathlib.Path:
        self.driver.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": str(folder)})
        self.click(button)
        wait_until(lambda: any(folder.glob("*.csv")), "nothing is downloaded")
        return next(folder.glob("*.csv"))

    def screenshot(self, name: str) -> None:
        SCREENSHOTS.mkdir(parents=True, exist_ok=True)
        self.driver.save_screenshot(str(SCREENSHOTS / f"{name}.png"))

    def shoot(self, name: str, scheme: str = "light", width: int = 1280) -> None:
        order = self.driver.execute_cdp_cmd
        order("Emulation.setEmulatedMedia", {"features": [{"name": "prefers-color-scheme", "value": scheme}]})
        height = max(800, width * 9 // 16)
        for _ in range(2):  # The height follows from the width.
            order("Emulation.setDeviceMetricsOverride",
                  {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600})
            self.value("new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))")
            height = self.value("document.documentElement.scrollHeight")
        self.screenshot(name)
        assert self.value("document.documentElement.scrollWidth") <= width, f"{name} is wider than the screen"
        assert self.value("performance.getEntriesByType('resource').every(e => e.name.startsWith(origin))")
        # Errors of the script and breaches of the policy, but not the refusals of the node, or advice on how
        # the tests read a canvas.
        assert not (said := [line for line in self.driver.get_log("browser")
                             if line["source"] != "network" and "willReadFrequently" not in line["message"]]), said
