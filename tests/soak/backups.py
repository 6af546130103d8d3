"""Watches the scheduled backups appear, verifies them, and restores the site from one."""
import calendar
import time

from .comparing import summarize
from .site import GATEWAY, NAME, NODE, NODES, Site
from .timeline import Routine, Timeline

FOLDER = "/var/backups/millrace"
KEEP = 7  # The default.
LATE_SECONDS = 15 * 60  # The manual calls a backup late after this time. One that a fault ends is retried before that.
TIMER_SECONDS = 70  # The package's timer asks this often whether a backup is due.


def began(path: str) -> int:
    return calendar.timegm(time.strptime(path.rpartition("/")[2].partition("-")[2], "%Y-%m-%dT%H%M%SZ"))


class Backups:
    def __init__(self, site: Site, timeline: Timeline, every: int) -> None:
        self.site, self.timeline, self.every, self.since = site, timeline, every, time.time()
        self.seen: dict[str, dict[str, float]] = {host: {} for host in NODES}  # When each was first there.
        site.admin(f"config set backup.every={every}s")
        self.routine = Routine(timeline, self.look, 10)

    def kept(self, host: str) -> list[str]:
        """Their paths on the host, oldest first."""
        return sorted(f"{FOLDER}/{path.parent.name}/{path.name}"
                      for path in self.site.file(host, FOLDER).glob("*/[0-9]*Z"))

    def look(self) -> None:
        for host in NODES:
            for path in self.kept(host):
                self.seen[host].setdefault(path, time.time())

    def faults(self, host: str, ended: float) -> list[str]:
        """Only an outage may delay a backup by more than the timer does, and old ones are removed."""
        self.look()
        seen = self.seen[host]
        dues = [self.since, *(max(began(path) + self.every, finished) for path, finished in seen.items())]
        late = [self.timeline.clock(due) for due, actual in zip(dues, [*map(began, seen), ended])
                if actual - due > (LATE_SECONDS if self.timeline.excuses(due, actual) else 2 * TIMER_SECONDS)]
        kept, expected = len(self.kept(host)), min(KEEP, len(seen))
        return [*summarize(f"backups of {host} were late", late),
                *([] if 0 < kept == expected else [f"{host} keeps {kept} of {len(seen)} backups"])]

    def end_schedule(self) -> None:
        """Afterwards, no backup appears or disappears."""
        self.routine.stop()
        self.site.admin("config set backup.every=0")
        for host in NODES:
            self.site.retry(host, "! systemctl is-active millrace-scheduled-backup | grep -x activating")

    def restore(self, backup: str) -> None:
        """Replaces the site with one of a single node, as after a disaster."""
        for host in NODES:
            self.site.run(host, f"sudo systemctl stop {GATEWAY}")
        for host in NODES:
            self.site.run(host, f"sudo systemctl stop {NODE}")
        self.site.run(NODES[0], "sudo mv /var/lib/millrace /var/lib/millrace.old && "
                                "sudo install -d -o millrace -g millrace -m 700 /var/lib/millrace")
        self.site.admin(f"restore --id 1 --cluster {NAME}b --nodes 1 {backup} /var/lib/millrace")
        self.site.admin(f"init --name {NAME}b --site-key /var/lib/millrace.old/keys/site.key")
