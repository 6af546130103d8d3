"""Samples of the memory and the descriptors of each node and gateway, as the kernel counts them."""
import contextlib
import csv
import os
import pathlib
import re
import time
from typing import NamedTuple

from .site import CENTER, GATEWAY, NODE, NODES, Site
from .timeline import Routine, Timeline

WATCHED = [*((host, unit) for unit in (NODE, GATEWAY) for host in NODES), (CENTER, NODE)]
# These grow with the rows and the series until a seal or a budget bounds them, which can take longer than a run.
FILLING = ('millrace_memory_used_bytes{budget="heads"}', 'millrace_memory_used_bytes{budget="series_cache"}',
           "millrace_memory_repacked_bytes")


class Sample(NamedTuple):
    time: float
    host: str
    unit: str
    pid: int
    resident: int
    anonymous: int  # The rest of the resident memory is mapped files, which the kernel takes back as it likes.
    filling: int  # What the node reports for its heads and caches.
    data_files: int  # A node keeps its log files open, and the segments that it has read.
    descriptors: int  # All others, also a second one for a data file, and one for a file that is deleted.
    cpu_seconds: float


def process_of(host: str, unit: str) -> int | None:
    """The controller sees the processes of all hosts. The main one of a unit is the oldest that runs its program."""
    for pid in sorted(int(name) for name in os.listdir("/proc") if name.isdigit()):
        with contextlib.suppress(OSError):
            if (os.readlink(f"/proc/{pid}/exe").removesuffix(" (deleted)").endswith(f"/{unit}") and
                    re.search(f"/{host}/.*/{unit}.service", pathlib.Path(f"/proc/{pid}/cgroup").read_text())):
                return pid
    return None


def open_files(process: pathlib.Path) -> list[str]:
    names = []
    for link in (process / "fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            names.append(os.readlink(link))
    return sorted(names)


class Resources:
    def __init__(self, site: Site, timeline: Timeline, pause: float) -> None:
        self.site = site
        self.samples: list[Sample] = []
        self.open_files: dict[tuple[str, str], list[str]] = {}  # Those of the last sample, to explain a leak.
        self.routine = Routine(timeline, self.sample_all, pause)

    def sample_all(self) -> None:
        for host, unit in WATCHED:
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # It has just been killed.
                self.sample(host, unit)

    def sample(self, host: str, unit: str) -> None:
        pid = process_of(host, unit)
        metrics = self.site.metrics(host, unit) if pid else {}
        if not pid or not metrics:
            return
        folder = pathlib.Path(f"/proc/{pid}")
        sizes = {name: 1024 * int(size) for name, size in re.findall(r"(\w+):\s+(\d+) kB",
                                                                     (folder / "status").read_text())}
        if "VmRSS" not in sizes:
            return
        filling = sum(value for name, value in metrics.items() if name.startswith(FILLING))
        ticks = sum(map(int, (folder / "stat").read_text().rpartition(")")[2].split()[11:13]))
        self.open_files[host, unit] = files = open_files(folder)
        data = len({name for name in files if name.endswith((".mrs", ".log"))})
        self.samples.append(Sample(time.time(), host, unit, pid, sizes["VmRSS"], sizes["RssAnon"] + sizes["VmSwap"],
                                   int(filling), data, len(files) - data, ticks / os.sysconf("SC_CLK_TCK")))

    def last_life(self, host: str, unit: str) -> list[Sample]:
        own = [sample for sample in self.samples if (sample.host, sample.unit) == (host, unit)]
        return [sample for sample in own if sample.pid == own[-1].pid]

    def save(self, folder: pathlib.Path) -> None:
        for (host, unit), names in self.open_files.items():
            (folder / f"{host}-{unit}.files").write_text("".join(f"{name}\n" for name in names))
        with (folder / "samples.csv").open("w", newline="") as file:
            csv.writer(file).writerows([Sample._fields, *self.samples])
