"""The bands of states, with their durations and colors, in Chromium."""
import random
import re
import time

import pytest

from harness import Cluster, wait_until
from .browser import MARKUP, Browser
from .drawing import LEGEND, explore, hover, shoot, write
from .panels import IN_RANGE, chart, settle, store

pytestmark = pytest.mark.sweep
STATES, LANES = ".states span", ".lanes span"
HOUR, DAY = 3600, 86400
RAW = f"SELECT state FROM {{}} WHERE {IN_RANGE} GROUP BY *"
WINDOWS = f"SELECT last(state) FROM {{}} WHERE {IN_RANGE} GROUP BY time($interval), *"
NO_DURATION = "marks without a duration"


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
    browser.see("#result", "20 of 300 series")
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


def changes(series: str, *states: tuple[int, str]) -> list[tuple[str, int]]:
    """Rows for pairs of an age in minutes and a state."""
    return [(f'{series} state="{state}"', 60 * minutes) for minutes, state in states]


def test_a_state_that_never_repeats_lasts_until_now(browser, node, now):
    """The machines cycle steadily before their fault. The last one sends each state again after reconnects."""
    chance, rows = random.Random(1), []
    for jitter in 0, 5, 50:
        ages = [3 * HOUR + 300 * n + chance.randint(-jitter, jitter) * 3 // 2 for n in range(1, 60)]
        rows += [(f'cycle,m=j{jitter:02} state="{("RUN", "IDLE")[n % 2]}",mode={n % 2}', age)
                 for n, age in enumerate(ages)] + [(f'cycle,m=j{jitter:02} state="FAULT",mode=9', 3 * HOUR)]
    write(node, now, rows + changes("cycle,m=resent", *(
        (start - n, state) for start, state in ((340, "RUN"), (200, "STOP"), (90, "RUN")) for n in range(4))))
    for q in RAW, WINDOWS, WINDOWS + " fill(none)":
        for hours in 1, 6:
            explore(browser, node, now, q.format("cycle"), (hours * HOUR, 0))
            for lane in "j00", "j05", "j50":
                assert painted(browser, lane, 0.55, 0.99) == ["FAULT", "FAULT"], (q, hours, lane)
        assert painted(browser, "resent", 0.03, 0.3, 0.6, 0.99) == [None, "RUN", "STOP", "RUN"], q
    shoot(browser, "states-cycle")
    explore(browser, node, now, f"SELECT mode FROM cycle WHERE m = 'j05' AND {IN_RANGE}", (6 * HOUR, 0))
    assert hover(browser, 0.99)[1] == "9" and all(line := browser.drawn())
    assert len(line) > 0.95 * browser.find(".u-over").size["width"]


def test_a_state_that_repeats_ends_when_its_device_is_silent(browser, node, now):
    """All rows of a visit are in one window. A number that keeps changing is measured, whatever its name."""
    visits = {"once": [20], "twice": [20, 10]}
    write(node, now, [(f'dead,m={name} state="RUN",mode=1,error={age}', day * DAY + age)
                      for name, days in visits.items() for day in days for age in range(0, 1800, 10)])
    for q in RAW, WINDOWS, WINDOWS + " fill(none)":
        explore(browser, node, now, q.format("dead"), (30 * DAY, 0))
        assert browser.texts(STATES) == ["RUN"]
        assert [painted(browser, name, 0.36, 0.5, 0.7, 0.99) for name in visits] == [[None] * 4] * 2, q
    shoot(browser, "states-dead")
    for field in "mode", "error":
        explore(browser, node, now, WINDOWS.replace("state", field).format("dead") + " fill(none)", (30 * DAY, 0))
        assert len([column for column in browser.drawn() if column]) < 40, field


def test_a_regular_state_covers_the_edges_of_the_range(browser, node, now):
    write(node, now, changes("hourly", *((60 * n + 30, "RUN" if n % 4 else "IDLE") for n in range(2, 30))))
    for q in RAW, WINDOWS:
        explore(browser, node, now, q.format("hourly"), (6 * HOUR, 0))
        assert painted(browser, "state", 0.01, 0.3, 0.7, 0.8) == ["RUN", "IDLE", "RUN", None], q
        explore(browser, node, now, q.format("hourly"), (260 * 60, 220 * 60))
        assert painted(browser, "state", 0.01, 0.99) == ["IDLE", "IDLE"], q


def test_conditions_invent_no_durations(browser, node, now):
    write(node, now, changes("line,m=a", (500, "RUN"), (300, "STOP"), (270, "RUN"), (130, "CLEAN"), (100, "RUN"),
                             (47, "FAULT")) + changes("line,m=b", (200, "IDLE")))
    rows, shares = f"SELECT state FROM line WHERE m = 'a' AND {IN_RANGE}", (0.1, 0.2, 0.3, 0.5, 0.68, 0.99)
    date = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(now - 4 * HOUR))
    for q, expected in [
            *((f"{rows} AND {bound}", ["RUN", "STOP", "RUN", None, None, None])
              for bound in ("time < now()-4h", f"(time <= '{date}')", "time < $from + 1h60m")),
            (f"{rows} AND time > {now - 4 * HOUR}s", [None, None, None, "RUN", "CLEAN", "FAULT"]),
            (f"{rows} LIMIT 3", [None, "STOP", "RUN", "RUN", None, None]),
            (f"{rows} ORDER BY time DESC LIMIT 3", [None, None, None, None, "CLEAN", "FAULT"])]:
        explore(browser, node, now, q, (6 * HOUR, 0))
        assert painted(browser, "state", *shares) == expected and NO_DURATION not in browser.texts("#result")[0], q
    for q, reason in [(rows.replace("m = 'a' AND", ""), "several series"),
                      (f"SELECT state FROM ({rows} AND state != 'RUN')", "not a simple one"),
                      (f"{rows} AND state = 'STOP'", "conditions"),
                      (rows.replace("state", "last(state)") + " AND state != 'RUN' GROUP BY time(10s)", "conditions"),
                      (f"{rows} AND (m = 'b' OR \"state\" != 'RUN')", "conditions")]:
        explore(browser, node, now, q, (6 * HOUR, 0))
        assert painted(browser, "state", *shares) == [None] * 6, q
        assert re.search(f"{NO_DURATION}, because .*{reason}", browser.texts("#result")[0]), q
        assert hover(browser, 1 / 6 + 0.002, ".lanes div")[1:] == ["STOP"], q
    shoot(browser, "states-filtered")


def test_a_table_in_the_tree_has_all_its_lanes(browser, node, now):
    write(node, now, changes("hall,m=a", (50, "RUN"), (40, "STOP"), (10, "FAULT")) + changes("hall,m=b", (5, "RUN"))
          + changes("hall,m=c", (2 * 24 * 60, "STOP"))
          + [row for n in range(25) for row in changes(f"park,m=m{n:02}", (40 - n, "FAULT" if n == 24 else "RUN"))])
    browser.open(node, "/#db=mill")
    browser.wait_idle()
    browser.click("#schema summary", "hall")
    browser.see(LANES, "hall.state m=c")
    browser.select("range", "1h")
    assert [painted(browser, f"m={name}", 0.97) for name in "abc"] == [["FAULT"], ["RUN"], ["STOP"]]
    browser.click("#schema summary", "park")
    browser.see("#result", "20 of 25 series")
    assert painted(browser, "m=m24", 0.99) == ["FAULT"], "the only fault is hidden"
    shoot(browser, "states-tree")


def test_a_panel_of_states_costs_two_requests(browser, node, now):
    write(node, now, [(f'cell,m={n} state="RUN",job="J{n % 3}",door=true', 2 * DAY) for n in range(9)])
    store(node, "cells", {"panels": [chart("Cells", "", "", query=f"SELECT * FROM cell WHERE {IN_RANGE}")]})
    browser.open(node, "/#dashboard=cells&refresh=off")
    settle(browser)
    assert len(browser.texts(LANES)) == 18 and len(browser.texts(LEGEND)) == 9
    browser.value("performance.clearResourceTimings()")
    browser.click("#refresh-now")
    settle(browser)
    sent = browser.value("performance.getEntriesByType('resource').map(e => new URL(e.name).searchParams.get('q'))")
    _, edges = [q for q in sent if q and q.startswith("SELECT") and "cell" in q]
    assert all(" LIMIT " in statement and " SLIMIT " in statement for statement in edges.split(";"))


def test_colors_keep_their_meaning(browser, node, now):
    words = ["ALARM", "ERROR", "FAULT", "OK", "RUN", "run", "IDLE", "offline", "", " ", *(f"R{n}" for n in range(10))]
    write(node, now, changes("words", *((58 - 2 * n, word) for n, word in enumerate(words))))
    explore(browser, node, now, RAW.format("words"))
    colors = {word: [int(part) for part in re.findall(r"\d+", color)] for word, color in state_colors(browser).items()}
    assert len({tuple(color) for color in colors.values()}) == len(words) and {"(empty)", "(blank)"} < set(colors)
    assert {word for word, (r, g, b) in colors.items() if g > max(r, b) + 10} == {"OK", "RUN", "run"}
    assert all(r > max(g, b) + 30 for r, g, b in (colors[word] for word in words[:3]))
    assert max(colors["offline"]) - min(colors["offline"]) < 30
    shoot(browser, "states-colors")
    write(node, now, changes("other,m=a", (50, "OFF"), (40, "IDLE")) + changes("other,m=b", (50, "IDLE")))
    seen = []
    for name in "ab":
        browser.run(f"SELECT state FROM other WHERE m = '{name}' AND {IN_RANGE}")
        seen.append(state_colors(browser)["IDLE"])
    assert seen == ["rgb({}, {}, {})".format(*colors["IDLE"])] * 2
