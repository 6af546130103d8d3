"""Writing rows by their age, charting them, and pointing at the chart."""
import time
from urllib.parse import urlencode

from harness import Node, wait_until
from .browser import Browser

LEGEND = ".u-legend th"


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
