"""Devices that each post one line a second on a connection of their own, evenly spread over the second.

millrace-loadgen has such devices only for MQTT, which the peers lack.
"""
import asyncio
import random
import time
from typing import Sequence

DEVICES = 200


def line_of(device: int, tenths: int) -> str:
    return f"live,id=d{device} v={tenths / 10}"


async def run_device(port: int, device: int, start: float, seconds: int, latencies: list[float]) -> None:
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    chance, tenths = random.Random(device), 200
    for second in range(seconds):
        await asyncio.sleep(start + second + device / DEVICES - time.monotonic())
        tenths += chance.randint(-2, 2)
        line = line_of(device, tenths)
        sent = time.monotonic()
        writer.write(f"POST /write?db=default HTTP/1.1\r\nHost: site\r\nContent-Length: {len(line)}\r\n\r\n{line}"
                     .encode())
        response = await reader.readuntil(b"\r\n\r\n")
        if not response.startswith(b"HTTP/1.1 204"):
            raise RuntimeError(f"device {device}: {response!r}")
        latencies.append(time.monotonic() - sent)
    writer.close()


def run_devices(port: int, seconds: int, latencies: list[float]) -> None:
    """Appends the latency of each post in seconds. Any response other than 204 raises an error."""
    async def run_all() -> None:
        start = time.monotonic()
        await asyncio.gather(*(run_device(port, device, start, seconds, latencies) for device in range(DEVICES)))

    asyncio.run(run_all())


def percentile_ms(latencies: Sequence[float], percent: int) -> float:
    return sorted(latencies)[len(latencies) * percent // 100] * 1e3
