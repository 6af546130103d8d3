"""The bands of states, with their durations and colors, in Chromium."""
import random
import re
import time

import pytest

from harness import Cluster, wait_until
from .browser import MARKUP
from .drawing import LEGEND, explore, hover, painted, shoot, state_colors, write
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


def test_states_are_bands_with_gaps_and_stable_colors(browser, node, now):
    """The first filler repeats its state, and has an outage that only a maximum age reveals. The others report only
    changes."""
    odd = MARKUP.replace('"', '\\"') + " 清洗'"
    write(node, now, [
        *((f'filler,id=a state="{"RUN" if age > 900 else "CLEAN"}",rate={900 + age % 70}', age)
          for age in range(0, 3600, 10) if not 1500 < age < 2100),
        ('filler,id=b state="STOP"', 90000), ('filler,id=b state="RUN"', 2700), (f'filler,id=b state="{odd}"', 1000),
        ('filler,id=c state="STOP"', 200000)])
    odd = odd.replace("\\", "")
    for columns, rest in [("duration()", "GROUP BY run(state), *"), ("state, id", ""), ("*", "GROUP BY *"),
                          ("last(state)", "GROUP BY time($interval), id"),
                          ("mean(rate), last(state)", "GROUP BY time($interval), * fill(none)"),
                          ("state, rate", "GROUP BY id")]:
        explore(browser, node, now, f"SELECT {columns} FROM filler WHERE {IN_RANGE} {rest}")
        assert painted(browser, "id=a", 0.1, 0.7, 0.9) == ["RUN", "RUN", "CLEAN"], columns
        assert len(browser.texts(LEGEND)) == (3 if "duration" in columns else "rate" in columns or "*" in columns)
        assert painted(browser, "id=b", 0.1, 0.5, 0.99) == ["STOP", "RUN", odd], columns
        if columns == "state, id":
            assert painted(browser, "id=c", 0.01, 0.99) == ["STOP", "STOP"]
            name, state, report = hover(browser, 0.9, ".lanes div", "id=b")
            assert (name, state) == ("filler.state id=b", odd)
            assert time.strftime("%H:%M:%S", time.gmtime(now - 1000)) in report
            assert browser.texts(".lanes b") == ["CLEAN", odd, "STOP"] and not browser.texts("img")
            assert hover(browser, 0.5, ".lanes div", "id=c")[2].startswith("Last reported at")
            shoot(browser, "states")
    assert hover(browser, 0.1, ".lanes div", "id=b") == ["filler.state id=b", "STOP"]
    assert hover(browser, 0.1)[0] == "filler.rate id=a"
    shoot(browser, "states-and-lines")
    colors = state_colors(browser)
    assert len(set(colors.values())) == 4
    browser.point(300, 400)
    wait_until(lambda: "RUN" not in state_colors(browser), "the chart does not zoom")
    assert state_colors(browser).items() <= colors.items() and "CLEAN" in state_colors(browser)

    explore(browser, node, now, f"SELECT state FROM filler WHERE {IN_RANGE} GROUP BY run(state, 1m), *")
    assert painted(browser, "id=a", 0.1, 0.5, 0.7) == ["RUN", None, "RUN"]
    assert not hover(browser, 0.5, ".lanes div", "id=a")
    explore(browser, node, now, RAW.format("filler"), (3600, 2000))
    assert hover(browser, 0.9, ".lanes div", "id=b") == ["filler.state id=b", "RUN"], "it has reported since"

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
    explore(browser, node, now, f"SELECT * FROM valve WHERE {IN_RANGE} GROUP BY *")
    browser.see("#result", "100 of 300 series")
    assert len(browser.texts(LANES)) == 100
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


def test_w4_a_state_lasts_until_the_next_however_it_is_reported(browser, node, now):
    """The machines cycle steadily before their fault. One sends each state again after reconnects, and one
    keeps repeating its fault for a while."""
    chance, rows = random.Random(1), []
    for jitter in 0, 5, 50:
        ages = [3 * HOUR + 300 * n + chance.randint(-jitter, jitter) * 3 // 2 for n in range(1, 60)]
        rows += [(f'cycle,m=j{jitter:02} state="{("RUN", "IDLE")[n % 2]}",mode={n % 2}', age)
                 for n, age in enumerate(ages)] + [(f'cycle,m=j{jitter:02} state="FAULT",mode=9', 3 * HOUR)]
    rows += changes("cycle,m=burst", (350, "RUN"), (200, "STOP"))
    rows += [('cycle,m=burst state="FAULT"', 3000 - n) for n in range(15)]
    write(node, now, rows + changes("cycle,m=resent", *(
        (start - n, state) for start, state in ((340, "RUN"), (200, "STOP"), (90, "RUN")) for n in range(4))))
    for q in RAW, WINDOWS, WINDOWS + " fill(none)":
        for hours in 1, 6:
            explore(browser, node, now, q.format("cycle"), (hours * HOUR, 0))
            for lane in "j00", "j05", "j50":
                assert painted(browser, lane, 0.55, 0.99) == ["FAULT", "FAULT"], (q, hours, lane)
        assert painted(browser, "resent", 0.03, 0.3, 0.6, 0.99) == [None, "RUN", "STOP", "RUN"], q
        assert painted(browser, "burst", 0.1, 0.4, 0.5, 0.8, 0.99) == ["RUN", "RUN", "STOP", "STOP", "FAULT"], q
    shoot(browser, "states-cycle")
    explore(browser, node, now, f"SELECT mode FROM cycle WHERE m = 'j05' AND {IN_RANGE}", (6 * HOUR, 0))
    assert hover(browser, 0.99)[1] == "9" and all(line := browser.drawn())
    assert len(line) > 0.95 * browser.find(".u-over").size["width"]


def test_conditions_invent_no_durations(browser, node, now):
    write(node, now, changes("line,m=a", (500, "RUN"), (300, "STOP"), (270, "RUN"), (130, "CLEAN"), (100, "RUN"),
                             (47, "FAULT")) + changes("line,m=b", (200, "IDLE")))
    rows, shares = f"SELECT state FROM line WHERE m = 'a' AND {IN_RANGE}", (0.1, 0.2, 0.3, 0.5, 0.68, 0.99)
    date = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(now - 4 * HOUR))
    for q, expected in [
            *((f"{rows} AND {bound}", ["RUN", "STOP", "RUN", None, None, None])
              for bound in ("time < now()-4h", f"(time <= '{date}')", "time < $from + 1h60m")),
            (f"{rows} AND time > {now - 4 * HOUR}s", [None, None, None, "RUN", "CLEAN", "FAULT"])]:
        explore(browser, node, now, q, (6 * HOUR, 0))
        assert painted(browser, "state", *shares) == expected and NO_DURATION not in browser.texts("#result")[0], q
    for q, reason in [(f"{rows} LIMIT 3", "LIMIT"),
                      (f"SELECT state FROM ({rows} AND state != 'RUN')", "not a simple one"),
                      (f"{rows} AND state = 'STOP'", "conditions"),
                      (rows.replace("state", "last(state)") + " AND state != 'RUN' GROUP BY time(10s)", "conditions"),
                      (f"{rows} AND (m = 'b' OR \"state\" != 'RUN')", "conditions")]:
        explore(browser, node, now, q, (6 * HOUR, 0))
        assert painted(browser, "state", *shares) == [None] * 6, q
        assert re.search(f"{NO_DURATION}.*, because .*{reason}", browser.texts("#result")[0]), q
        assert hover(browser, 1 / 6 + 0.002, ".lanes div")[1:] == ["STOP"], q
    shoot(browser, "states-filtered")


def test_a_table_in_the_tree_has_all_its_lanes(browser, node, now):
    write(node, now, changes("hall,m=a", (50, "RUN"), (40, "STOP"), (10, "FAULT")) + changes("hall,m=b", (5, "RUN"))
          + changes("hall,m=c", (2 * 24 * 60, "STOP"))
          + [row for n in range(105)
             for row in changes(f"park,m=m{n}", (40 - n % 30, "FAULT" if n == 104 else "RUN"))])
    browser.open(node, "/#db=mill")
    browser.wait_idle()
    browser.click("#schema summary", "hall")
    browser.see(LANES, "hall.state m=c")
    browser.select("range", "1h")
    assert [painted(browser, f"m={name}", 0.97) for name in "abc"] == [["FAULT"], ["RUN"], ["STOP"]]
    browser.click("#schema summary", "park")
    browser.see("#result", "100 of 105 series")
    assert painted(browser, "m104", 0.99) == ["FAULT"], "the only fault is hidden"
    shoot(browser, "states-tree")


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
