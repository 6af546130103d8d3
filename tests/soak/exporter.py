"""A Prometheus exporter with HTTPS, which notes when it has served each response."""
import collections
import http.server
import itertools
import ssl
import threading
import time
from typing import Any, Iterable

from .comparing import summarize
from .site import CONTROLLER, DATABASE, Row
from .timeline import Timeline

TABLE, COUNTERS, PORT = "parts_total", 100, 9100
EVERY = 15  # The default interval, in seconds.


class Exporter(http.server.ThreadingHTTPServer):
    """In response number N, the counter with the label station=S is N times S."""

    def __init__(self, context: ssl.SSLContext) -> None:
        super().__init__((CONTROLLER, PORT), Handler)
        self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.numbers = itertools.count(1)
        self.served: dict[float, float] = {}
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, *_: Any) -> None:
        """Gateways are killed in the middle of their requests."""

    def section(self, ca_file: str) -> list[dict[str, Any]]:
        return [{"job": "stations", "targets": [f"{CONTROLLER}:{PORT}"], "database": DATABASE, "tls_ca": ca_file}]


class Handler(http.server.BaseHTTPRequestHandler):
    server: Exporter

    def do_GET(self) -> None:
        number = next(self.server.numbers)
        self.server.served[number] = time.time()
        body = "".join(f'{TABLE}{{station="{n}"}} {number * n}\n' for n in range(1, COUNTERS + 1)).encode()
        self.send_response(200)
        self.send_header("Content-Type", "text/plain; version=0.0.4")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: Any) -> None:
        pass


def faults(served: dict[float, float], rows: Iterable[Row], timeline: Timeline, began: float,
           ended: float) -> list[str]:
    """Each sample is from a response that was served in its slot. Only an outage of the site excuses a missing one."""
    slots: dict[float, int] = collections.Counter()
    wrong = []
    for row in rows:
        slot, value = row.time / 10**9, row.fields.get("value")
        number = value / int(row.tags["station"]) if isinstance(value, (int, float)) else 0
        if slot % EVERY == 0 and -1 <= served.get(number, 0) - slot <= EVERY:
            slots[slot] += 1
        else:
            wrong.append(row)
    due = range((int(began) // EVERY + 1) * EVERY, int(ended), EVERY)
    gaps = (timeline.clock(slot) for slot in due
            if slots[slot] != COUNTERS and not timeline.excuses(slot, slot + EVERY / 3))
    return [*([] if slots else ["no sample is stored"]), *summarize("samples were not served in their slot", wrong),
            *summarize("slots lack samples outside the outages", gaps)]
