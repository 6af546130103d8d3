"""Scraping many targets: bench_scrape BIN [--targets N] [--samples N] [--rounds N] [--json FILE]

One node and one gateway, both with their default settings, scrape targets that have 200 metric names. It reports the
scrapes that were stored, the most rows that waited, and the gateway's processor time. It fails if any sample was lost.
"""
import argparse
import contextlib
import http.server
import json
import os
import pathlib
import re
import sys
import tempfile
import threading
import time
import urllib.request

from bench_modbus import processor_seconds
from harness import Cluster, release_ports, reserve_ports, wait_until
from harness.modbus import Gateway

EVERY_S, NAMES = 15, 200


def serve(body):
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    class Server(http.server.ThreadingHTTPServer):
        request_queue_size = 1024

    server = Server(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server


def counters(port):
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=60) as response:
        return {name: int(value)
                for name, value in re.findall(r"^millrace_gateway_(\w+)\S* (\d+)$", response.read().decode(), re.M)}


def measure(gateway, port, arguments):
    wait_until(lambda: counters(port)["scrapes_total"], gateway.said)
    first, cpu_s, waiting = counters(port), processor_seconds(gateway), 0
    end = time.monotonic() + arguments.rounds * EVERY_S
    while time.monotonic() < end:
        time.sleep(0.5)
        last = counters(port)
        waiting = max(waiting, last["rows_waiting"])
    return {"bench": "scrape", "due": arguments.rounds * arguments.targets,
            "scrapes": last["scrapes_total"] - first["scrapes_total"], "failed": last["scrapes_failed_total"],
            "rows_stored": last["rows_stored_total"], "rows_waiting_max": waiting,
            "rows_lost": last["rows_dropped_total"] + last["rows_rejected_total"],
            "cores": (processor_seconds(gateway) - cpu_s) / (arguments.rounds * EVERY_S),
            "load_average": os.getloadavg()[0]}


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("bin", help="directory with the programs")
    parser.add_argument("--targets", type=int, default=300)
    parser.add_argument("--samples", type=int, default=2000, help="of each target")
    parser.add_argument("--rounds", type=int, default=4, help=f"intervals of {EVERY_S} s")
    parser.add_argument("--json", help="file for the figures")
    arguments = parser.parse_args()

    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="millrace-scrape.")))
        server = serve("".join(f'metric_{n % NAMES}{{part="{n // NAMES}"}} {n}.5\n'
                               for n in range(arguments.samples)).encode())
        cluster = stack.enter_context(Cluster(folder / "site", nodes=1, programs=arguments.bin)).start()
        port = reserve_ports(1)
        stack.callback(release_ports, port)
        targets = [{"address": f"127.0.0.1:{server.server_port}", "labels": {"instance": f"host-{n}"}}
                   for n in range(arguments.targets)]
        config = {"site": {"nodes": cluster.natives()}, "metrics": {"port": port},
                  "scrape": [{"job": "bench", "targets": targets}]}
        gateway = stack.enter_context(Gateway(folder / "gateway.yaml", config, arguments.bin))
        result = measure(gateway, port, arguments)
        gateway.process.kill()
    print("{scrapes} scrapes of {due}, of which {failed} failed or were discarded; {rows_stored} rows stored, "
          "{rows_lost} lost, at most {rows_waiting_max} waiting; {cores:.0%} of a core; "
          "load average {load_average:.1f}".format(**result))
    if arguments.json:
        pathlib.Path(arguments.json).write_text(json.dumps(result) + "\n")
    # The measurement begins and ends in the middle of a round, and the first scrapes make up for 5 s.
    sys.exit(result["failed"] > 0 or result["rows_lost"] > 0 or result["scrapes"] < 0.98 * result["due"])


if __name__ == "__main__":
    main()
