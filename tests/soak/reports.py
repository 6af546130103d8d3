"""A BI tool that queries `millrace sql serve` throughout, and compares each result with the ledger.

A query may fail during an outage of the site. It may never return anything but what was acknowledged before it.
"""
import random
import time
from typing import Any

import psycopg2  # type: ignore[import]

from harness import SEED

from . import machines
from .machines import MS, NAMES, TABLE, Machines
from .site import DATABASE, OFFICE, PATIENCE, Site
from .timeline import Routine, Timeline

PORT, PAUSE_SECONDS, RECENT = 5433, 3, 120
QUERIES_PER_SESSION = 50


class Reports:
    def __init__(self, site: Site, ledger: Machines, timeline: Timeline) -> None:
        self.ledger, self.timeline, self.random = ledger, timeline, random.Random(SEED)
        self.equal, self.excused = 0, 0
        self.faults: list[str] = []
        self.session: Any = None
        site.admin(f"join {site.admin('cluster invite --client office --role admin').strip()}", host=OFFICE)
        site.admin(f"sql serve --db {DATABASE} --listen {site.addresses[OFFICE]} --port {PORT}", host=OFFICE)
        folder = site.file(OFFICE, "/etc/millrace-sql")
        self.login = {"host": site.addresses[OFFICE], "port": PORT, "dbname": DATABASE, "user": f"{DATABASE}_reader",
                      "password": (folder / f"{DATABASE}.password").read_text().strip(), "sslmode": "verify-full",
                      "sslrootcert": folder / "server.crt", "connect_timeout": PATIENCE}
        self.routine = Routine(timeline, self.check_one, PAUSE_SECONDS)

    def query(self, statement: str, *parameters: object) -> list[tuple[Any, ...]]:
        if self.session and self.equal % QUERIES_PER_SESSION == 0:
            self.session.close()
        if not self.session or self.session.closed:
            self.session = psycopg2.connect(**self.login)
            self.session.autocommit = True
        with self.session.cursor() as cursor:
            cursor.execute(statement, parameters)
            return list(cursor)

    def check_one(self) -> None:
        began = time.time()
        try:
            found = self.random.choice([self.check_rows, self.check_totals])()
        except psycopg2.Error as error:
            if self.timeline.excuses(began, time.time()):
                self.excused += 1
                return
            found = [str(error)]
        self.equal += not found
        self.faults += [f"{self.timeline.clock(began)} {fault}" for fault in found]

    def check_rows(self) -> list[str]:
        """The latest readings of a machine."""
        name = self.random.choice(NAMES)
        messages = self.ledger.acknowledged_of(name)[-RECENT:]
        return machines.faults(messages, self.readings("machine = %s AND time_ns >= %s AND time_ns < %s", name,
                                                       messages[0].time, messages[-1].time + MS))

    def readings(self, condition: str = "true", *parameters: object) -> list[tuple[Any, ...]]:
        return self.query(f"SELECT machine, time_ns, seq, temp, bar FROM millrace_public.{TABLE} WHERE {condition}",
                          *parameters)

    def check_totals(self) -> list[str]:
        """Aggregates of five machines since the start, which the site computes."""
        ledger = {name: self.ledger.acknowledged_of(name) for name in self.random.sample(NAMES, 5)}
        end = min(messages[-1].time for messages in ledger.values()) + MS
        found = {name: totals for name, *totals in self.query(
            f"SELECT machine, count(seq), sum(seq), min(bar), max(temp) FROM {TABLE} WHERE machine IN %s AND "
            "time < timestamptz 'epoch' + %s * interval '1 ms' GROUP BY machine", tuple(ledger), end // MS)}
        faults = []
        for name, messages in ledger.items():
            once = [message for message in messages if message.time < end]
            copies = [message for message in once if message.was_slow() for _ in range(message.sends - 1)]
            least, most = ([len(each), sum(one.seq for one in each), min(one.bar for one in each),
                            max(one.temp for one in each)] for each in (once, once + copies))
            if name not in found or not all(a <= b <= c for a, b, c in zip(least, found[name], most)):
                faults.append(f"the totals of {name} are {found.get(name)} instead of {least}")
        return faults
