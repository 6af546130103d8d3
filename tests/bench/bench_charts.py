"""How long the web UI takes to draw a day of 50 machines: bench_charts BIN [--rounds N] [--json FILE]

One node holds the plant of the tests, whose machines report every second. Chromium runs the query that the tree makes,
from the click on Run until the frame with the chart is painted. Medians are shown, with the CPU time of both programs.
"""
import argparse
import contextlib
import json
import os
import pathlib
import statistics
import tempfile
import time
from typing import Any

from clients import plant
from clients.browser import Browser
from harness import Cluster, Node

# The fields that are ticked in addition, one case after the other.
CASES = {"numbers": "power", "numbers and states": "state", "also a state that changes every 2 s": "phase"}
REDRAW = """new Promise(done => {
    const start = performance.now(), painted = () => setTimeout(() => done(performance.now() - start));
    new MutationObserver(() => took.textContent == 'Running…' || requestAnimationFrame(painted))
        .observe(took, {childList: true});
    editor.requestSubmit();
})"""


def cpu_ms(root: int) -> float:
    """Of a process and its descendants."""
    stats = {}
    for path in pathlib.Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            stats[int(path.parent.name)] = path.read_text().rpartition(")")[2].split()

    def ticks(pid: int) -> int:
        children = (child for child, stat in stats.items() if int(stat[1]) == pid)
        return int(stats[pid][11]) + int(stats[pid][12]) + sum(map(ticks, children))

    return 1000 * ticks(root) / os.sysconf("SC_CLK_TCK")


def redraw(browser: Browser, node: Node) -> dict[str, float]:
    pids = node.process.pid, browser.driver.service.process.pid
    before = [cpu_ms(pid) for pid in pids]
    elapsed = browser.value(REDRAW)
    node_ms, browser_ms = (cpu_ms(pid) - then for pid, then in zip(pids, before))
    assert not browser.texts("#error") and "is not drawn" not in browser.texts("#result")[0]
    return {"ms": elapsed, "node_cpu_ms": node_ms, "browser_cpu_ms": browser_ms}


def measure(browser: Browser, node: Node, rounds: int) -> dict[str, dict[str, float]]:
    browser.open(node, "/#db=mill")
    browser.click("#schema .item", "temp")
    browser.select("range", "24h")
    medians = {}
    for name, field in CASES.items():
        browser.click(f"#schema [aria-label='Show {field} in the chart']")
        runs = [redraw(browser, node) for _ in range(rounds)]
        medians[name] = {key: statistics.median(one[key] for one in runs) for key in runs[0]}
        print(f"| {name} | {len(browser.texts('.lanes span'))} | "
              + " | ".join(f"{figure:.0f}" for figure in medians[name].values()) + " |", flush=True)
    return medians


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("bin", help="directory with the programs")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--json", help="file for the figures")
    arguments = parser.parse_args()

    print("| chart | lanes | ms until it is drawn | CPU ms of the node | CPU ms of the browser |")
    print("|---" * 5 + "|")
    with (tempfile.TemporaryDirectory(prefix="millrace-charts.") as directory,
          contextlib.closing(Cluster(directory, nodes=1, programs=arguments.bin)) as site):
        node = site.start().nodes[0]
        plant.load(node, int(time.time()))
        with contextlib.closing(Browser()) as browser:
            result: dict[str, Any] = {"bench": "charts", **measure(browser, node, arguments.rounds)}
    result["load_average"] = os.getloadavg()[0]
    print(f"load average {result['load_average']:.1f}")
    if arguments.json:
        pathlib.Path(arguments.json).write_text(json.dumps(result, indent=2) + "\n")


if __name__ == "__main__":
    main()
