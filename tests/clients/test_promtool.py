"""Debian's promtool, which is built on the Go client of Prometheus, queries a site on loopback."""
import json
import subprocess
import time

import pytest

from harness import run
from .tools import require

pytestmark = pytest.mark.sweep
NOW = int(time.time()) // 60 * 60 - 60  # The tests may run hours after they were collected.
URL = "URL"  # Stands for that of the database.
# The arguments of `promtool query`, whether it succeeds, and lines that it prints.
COMMANDS = [
    (["instant", f"--time={NOW}", URL, "sum by (hall) (pump_flow)"], True,
     [f'{{hall="a"}} => 3 @[{NOW}]', f'{{hall="b"}} => 0.5 @[{NOW}]']),
    (["instant", URL, "count(last_over_time(pump_flow[1d]))"], True, ["{} => 3 @["]),
    (["instant", "--time=4", URL, "1 + 1"], True, ["scalar: 2 @[4]"]),
    (["instant", "-o", "json", f"--time={NOW}", URL, "max(pump_parts)"], True,
     [json.dumps([{"metric": {}, "value": [NOW, "600"]}], separators=(",", ":"))]),
    (["range", f"--start={NOW - 60}", f"--end={NOW}", "--step=1m", URL, 'irate(pump_parts{id="1"}[2m])'], True,
     ['{hall="a", id="1"} =>', f"1 @[{NOW - 60}]", f"1 @[{NOW}]"]),
    (["series", '--match=pump_flow{hall="b"}', URL], True, ['{__name__="pump_flow", hall="b", id="3"}']),
    (["labels", URL, "hall"], True, ["a\nb\n"]),
    (["labels", '--match=pump_flow{hall="a"}', URL, "id"], True, ["1\n2\n"]),
    (["labels", URL, "__name__"], True, ["pump_flow\npump_parts\n"]),
    (["instant", URL, "sum("], False, ["bad_data", "parse error"]),
    (["instant", f"--time={NOW}", URL, "pump_flow + on () pump_flow"], False, ["execution", "duplicate series"]),
]


@pytest.fixture(scope="module")
def url(make_shared_cluster):
    require("prometheus", "promtool")
    site = make_shared_cluster().start()
    site.nodes[0].write("/write?db=plant&precision=s", "\n".join(
        f"pump,{tags} flow={flow},parts={at}i {NOW - 600 + at}" for at in range(0, 601, 15)
        for tags, flow in (("hall=a,id=1", 1), ("hall=a,id=2", 2), ("hall=b,id=3", 0.5))))
    return f"http://127.0.0.1:{site.nodes[1].http}/prometheus/plant"


@pytest.mark.parametrize("words, succeeds, expected", COMMANDS, ids=[words[0] for words, _, _ in COMMANDS])
def test_query(url, words, succeeds, expected):
    done = run("promtool", "query", *(url if word == URL else word for word in words), stderr=subprocess.STDOUT)
    assert (done.returncode == 0) == succeeds, done.stdout
    for text in expected:
        assert text in done.stdout
