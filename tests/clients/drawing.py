"""Writing rows by their age, charting them, and pointing at the chart."""
import itertools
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


def state_colors(browser: Browser) -> dict[str, str]:
    return dict(browser.value("[...document.querySelectorAll('.states span')]"
                              ".map(e => [e.textContent, e.firstChild.style.background])"))


def painted(browser: Browser, lane: str | int, *shares: float) -> list[str | None]:
    """The states whose colors the canvas has at the top of a lane's bands. A lane has a name or a position."""
    element = browser.find(".lanes div", lane) if isinstance(lane, str) else browser.find(
        f".lanes div:nth-child({lane})")
    browser.value("new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))")
    names = {color: name for name, color in state_colors(browser).items()}
    return [names.get(color) for color in browser.value("""arguments[1].map(share => {
        const canvas = arguments[0].closest('.uplot').querySelector('canvas'), all = canvas.getBoundingClientRect();
        const lane = arguments[0].getBoundingClientRect();
        const {data} = canvas.getContext('2d').getImageData(lane.left + share * lane.width - all.left,
            lane.top + (arguments[0].closest('.slim') ? 2 : 19) - all.top, 1, 1);
        return `rgb(${data.slice(0, 3).join(', ')})`;
    })""", element, shares)]


def painted_runs(browser: Browser, lane: int) -> list[str | None]:
    """The states along the top of a lane, from left to right, with one entry for each stretch of pixels."""
    width = int(browser.find(".lanes div").size["width"])
    states = painted(browser, lane, *((x + 0.5) / width for x in range(1, width - 1)))
    return [state for state, _ in itertools.groupby(states)]


def line_colors(browser: Browser) -> dict[str, str]:
    return dict(browser.value("[...document.querySelectorAll('.u-legend th')].slice(1)"
                              ".map(e => [e.textContent, e.firstChild.style.background])"))
