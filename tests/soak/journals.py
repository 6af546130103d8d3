"""What the hosts have logged: units that have failed, and server processes of PostgreSQL that have crashed."""
import collections
import json
import pathlib
import re

from lab import run

from .site import OFFICE, Site
from .timeline import Timeline

UNIT_FAILED = "MESSAGE_ID=d9b373ed55a64feb8242e02dbe79a49c"
PROCESS_EXITED = "MESSAGE_ID=98e322203f7a4ed290d09fe03c09fe15"
TIMED_JOBS = ("millrace-scheduled-backup", "millrace-sql-refresh")


def journal(site: Site, host: str, *options: str) -> str:
    return run("journalctl", "--directory", site.file(host, "/var/log/journal"), "--all", "--utc", *options)


def postgresql_log(site: Site) -> str:
    return "".join(path.read_text(errors="replace") for path in site.file(OFFICE, "/var/log/postgresql").glob("*.log"))


def save(site: Site, folder: pathlib.Path) -> None:
    for host in site.addresses:
        (folder / f"{host}.journal").write_text(journal(site, host, "--output=short-iso-precise"))
    (folder / "postgresql.log").write_text(postgresql_log(site))


def faults(site: Site, timeline: Timeline, kills: "collections.Counter[tuple[str, str]]") -> list[str]:
    """Each of our kills must be in the journals, which proves that a crash would be there too.

    A timer's job may exit with an error while the site has an outage.
    """
    killed: collections.Counter[tuple[str, str]] = collections.Counter()
    found = re.findall(r".*terminated by signal.*", postgresql_log(site))
    for host in site.addresses:
        for entry in map(json.loads, journal(site, host, "--output=json", UNIT_FAILED, PROCESS_EXITED).splitlines()):
            unit, moment = entry["UNIT"].removesuffix(".service"), int(entry["__REALTIME_TIMESTAMP"]) / 10**6
            result = entry.get("UNIT_RESULT") or (entry["EXIT_CODE"], entry["EXIT_STATUS"])
            if not unit.startswith(("millrace", "postgresql")) or result in ("signal", "exit-code"):
                continue  # The entry of the process has the details of these two results.
            is_error = result[0] == "exited"
            if result == ("killed", "9"):
                killed[host, unit] += 1
            elif not (is_error and result[1] == "0") and not (
                    unit in TIMED_JOBS and (is_error or result[1] == "15") and timeline.excuses(moment - 1, moment)):
                found.append(f"{timeline.clock(moment)} {host}: {entry['MESSAGE']}")
    return found + ([] if killed == kills else [f"the journals have the kills {killed} instead of {kills}"])
