"""Devices that write numbered values to the sites of a fleet, and note which of them were acknowledged."""
import collections
import contextlib
import http.client
import itertools
import re
import ssl
import subprocess
import threading
from typing import Iterator

from fleet import Fleet
from harness import wait_until

BATCH = 20
PAUSE_SECONDS = 0.25
REQUEST_SECONDS = 5


class Ledger:
    def __init__(self, fleet: Fleet) -> None:
        self.fleet = fleet
        self.acknowledged: dict[str, set[int]] = collections.defaultdict(set)
        self.batches = itertools.count(1)

    def write(self, site: str) -> bool:
        """One batch, to the nodes in turn. It uses the addresses and the CA that the controller has at the moment."""
        number = next(self.batches)
        values = range(number * BATCH, (number + 1) * BATCH)
        hosts = [host for host in self.fleet.hosts_of(site) if "millrace_state" not in self.fleet.hosts[host]]
        connection = http.client.HTTPSConnection(self.fleet.hosts[hosts[number % len(hosts)]]["ansible_host"], 7401,
                                                 timeout=REQUEST_SECONDS,
                                                 context=ssl.create_default_context(cafile=self.fleet.ca(site)))
        with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
            connection.request("POST", "/write?db=plant", "".join(f"ledger,id={n % 7} v={n}i {n}\n" for n in values),
                               {"Authorization": f"Token {self.fleet.token(site)}"})
            if connection.getresponse().status == 204:
                self.acknowledged[site] |= set(values)
                return True
        return False

    @contextlib.contextmanager
    def load(self, *sites: str) -> Iterator[None]:
        """Requests may fail meanwhile, but each site takes writes at the beginning and at the end."""
        def keep_writing(site: str) -> None:
            while not done.wait(PAUSE_SECONDS):
                self.write(site)

        def expect_writes() -> None:
            for site in sites:
                wait_until(lambda: self.write(site), f"{site} takes no writes")

        done = threading.Event()
        threads = [threading.Thread(target=keep_writing, args=(site,)) for site in sites]
        expect_writes()
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            done.set()
            for thread in threads:
                thread.join()
        expect_writes()

    def stored(self, site: str, database: str = "plant", *options: str) -> set[int]:
        """Each value has to be at its own timestamp."""
        try:
            text = self.fleet.command(site, "export", "--db", database, "--consistency", "linearizable", *options)
        except subprocess.CalledProcessError:
            return set()
        rows = re.findall(r"^ledger,\S* v=(\d+)i (\d+)$", text, re.M)
        assert all(value == time for value, time in rows)
        return {int(value) for value, _ in rows}

    def expect_kept(self, site: str, center: str = "") -> None:
        """All acknowledged values are at the site, or with `center` arrive there."""
        def missing() -> set[int]:
            found = self.stored(center, "fleet", "--where", f"site={site}") if center else self.stored(site)
            return self.acknowledged[site] - found

        assert self.acknowledged[site]
        wait_until(lambda: not missing(), lambda: f"{center or site} lacks {len(missing())} values of {site}",
                   pause_max=2)
        print(f"\n  {center or site} has all {len(self.acknowledged[site])} values of {site}", end=" ")
