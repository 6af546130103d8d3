"""What a server's process has used so far, as Linux reports it in /proc."""
import os
import pathlib
import time
from typing import NamedTuple


class Usage(NamedTuple):
    seconds: float
    cpu_seconds: float
    written_bytes: int  # Sent to the block layer.
    wake_ups: int  # Voluntary context switches of all threads.

    def since(self, earlier: "Usage") -> "Usage":
        return Usage(self.seconds - earlier.seconds, self.cpu_seconds - earlier.cpu_seconds,
                     self.written_bytes - earlier.written_bytes, self.wake_ups - earlier.wake_ups)

    def gb_per_day(self) -> float:
        return self.written_bytes / self.seconds * 86400 / 1e9


def number_in(file: pathlib.Path, name: str) -> int:
    return int(file.read_text().split(f"\n{name}:")[1].split()[0])


def usage_of(pid: int) -> Usage:
    process = pathlib.Path(f"/proc/{pid}")
    ticks = (process / "stat").read_text().rsplit(")")[-1].split()[11:13]
    return Usage(time.monotonic(), sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK"),
                 number_in(process / "io", "write_bytes"),
                 sum(number_in(status, "voluntary_ctxt_switches") for status in process.glob("task/*/status")))


def memory_mib(pid: int) -> float:
    return number_in(pathlib.Path(f"/proc/{pid}/status"), "VmRSS") / 1024


def peak_memory_mib(pid: int) -> float:
    return number_in(pathlib.Path(f"/proc/{pid}/status"), "VmHWM") / 1024


def reset_peak_memory(pid: int) -> None:
    pathlib.Path(f"/proc/{pid}/clear_refs").write_text("5")
