#!/usr/bin/python3
"""Debian's promtool, which is built on the Go client of Prometheus, queries a site on loopback.

    MILLRACE_BIN=build/release/bin tests/clients/promtool.py

Prints a line for each command; the exit code is 0 only if all printed what was expected.
"""
import json
import subprocess
import sys
import tempfile
import time

from harness import ROOT, TIMEOUT, Cluster

NOW = int(time.time()) // 60 * 60 - 60
URL = "URL"  # Stands for that of the database.
# The arguments of `promtool query`, whether it succeeds, and lines that it prints.
COMMANDS = [
    (["instant", f"--time={NOW}", URL, "sum by (hall) (pump_flow)"], True,
     [f'{{hall="a"}} => 3 @[{NOW}]', f'{{hall="b"}} => 0.5 @[{NOW}]']),
    (["instant", URL, "count(pump_flow)"], True, ["{} => 3 @["]),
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
    (["instant", URL, "pump_flow + on () pump_flow"], False, ["execution", "duplicate series"]),
]


def main() -> int:
    subprocess.run([ROOT / "tests/support/install_deps.sh", "prometheus"], check=True, stdout=sys.stderr)
    failures = 0
    with tempfile.TemporaryDirectory() as folder, Cluster(folder) as site:
        site.start().nodes[0].write("/write?db=plant&precision=s", "\n".join(
            f"pump,{tags} flow={flow},parts={at}i {NOW - 600 + at}" for at in range(0, 601, 15)
            for tags, flow in (("hall=a,id=1", 1), ("hall=a,id=2", 2), ("hall=b,id=3", 0.5))))
        url = f"http://127.0.0.1:{site.nodes[1].http}/prometheus/plant"
        for words, succeeds, expected in COMMANDS:
            done = subprocess.run(["promtool", "query", *(url if word == URL else word for word in words)], text=True,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=TIMEOUT, check=False)
            good = (done.returncode == 0) == succeeds and all(text in done.stdout for text in expected)
            print("ok    " if good else "FAILED", *words, *([] if good else ["\n" + done.stdout]))
            failures += not good
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
