"""What a server's process has used so far, as Linux reports it."""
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


def cpu_seconds(pid: int) -> float:
    """Of all its threads, and finer than the ticks in /proc. The clock's ID is that of clock_getcpuclockid(3)."""
    return time.clock_gettime(~pid << 3 | 2)


def usage_of(pid: int) -> Usage:
    process = pathlib.Path(f"/proc/{pid}")
    return Usage(time.monotonic(), cpu_seconds(pid), number_in(process / "io", "write_bytes"),
                 sum(number_in(status, "voluntary_ctxt_switches") for status in process.glob("task/*/status")))


def memory_mib(pid: int) -> float:
    return number_in(pathlib.Path(f"/proc/{pid}/status"), "VmRSS") / 1024


def peak_memory_mib(pid: int) -> float:
    return number_in(pathlib.Path(f"/proc/{pid}/status"), "VmHWM") / 1024


def reset_peak_memory(pid: int) -> None:
    pathlib.Path(f"/proc/{pid}/clear_refs").write_text("5")
