"""A bad network link on loopback: a TCP proxy with a bandwidth limit, a delay, cuts and black holes.

    with Link(center_port, bytes_per_second=125_000, delay=0.3) as link:    # 1 Mbit/s, 600 ms round trip
        ... connect to link.address ...
        link.cut()          # resets all connections, and each new one, until link.restore()
        link.black_hole()   # passes nothing on and closes nothing, until link.restore()
        link.up, link.down  # bytes passed on toward the server, and toward its clients

With several ports it is a balancer: each connection goes to the next port that accepts it. The
bandwidth is shared by all connections, in each direction. Bytes that a black hole has held back
arrive after restore(), even if their sender has closed its socket since, as late packets do.
"""
from __future__ import annotations

import asyncio
import socket
import struct
import threading
import time
from collections.abc import Coroutine, Sequence
from typing import Any, TypeVar

T = TypeVar("T")
UP, DOWN = 0, 1
CHUNKS_MAX = 256  # In flight in one direction of one connection.


class Link:
    """`bytes_per_second` (0: no limit) and `delay` (seconds, one way) may be changed at any time."""

    def __init__(self, ports: int | Sequence[int], bytes_per_second: float = 0, delay: float = 0,
                 keep_history: bool = False, port: int = 0):
        self.ports = [ports] if isinstance(ports, int) else list(ports)
        self.bytes_per_second = bytes_per_second
        self.delay = delay
        self.connections = 0  # The bytes forwarded so far.
        self.history: list[tuple[float, int]] = []  # time.monotonic() and size of each piece toward the server.
        self.captured = bytearray()  # Those pieces. Both stay empty without `keep_history`.
        self._keep_history = keep_history
        self._bytes = [0, 0]
        self._free_at = [0.0, 0.0]
        self._turn = 0
        self._is_cut = False
        self._held: set[asyncio.Task[Any]] = set()
        self._holds_new = False
        self._tasks: set[asyncio.Task[Any]] = set()
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()
        self._server = self._run(asyncio.start_server(self._serve, "127.0.0.1", port))
        self.port: int = self._server.sockets[0].getsockname()[1]
        self.address = f"127.0.0.1:{self.port}"

    def __enter__(self) -> Link:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def up(self) -> int:
        return self._bytes[UP]

    @property
    def down(self) -> int:
        return self._bytes[DOWN]

    def cut(self) -> None:
        """Reset all connections, and drop the bytes in flight."""
        self._run(self._cut())

    def black_hole(self, new_connections: bool = True) -> None:
        """Hold back all bytes of the open connections, and of new ones unless that is False."""
        self._run(self._hold(new_connections))

    def restore(self) -> None:
        self._is_cut = self._holds_new = False
        self._held = set()

    def close(self) -> None:
        if self._loop.is_closed():
            return
        self._loop.call_soon_threadsafe(self._server.close)
        self.cut()
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    def _run(self, work: Coroutine[Any, Any, T]) -> T:
        return asyncio.run_coroutine_threadsafe(work, self._loop).result(30)

    async def _cut(self) -> None:
        self._is_cut = True
        tasks = list(self._tasks)
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        await asyncio.sleep(0)  # Transports close their sockets in the next turn.

    async def _hold(self, new_connections: bool) -> None:
        self._held = set(self._tasks)
        self._holds_new = new_connections

    async def _connect(self) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        for _ in self.ports:
            self._turn += 1
            try:
                return await asyncio.open_connection("127.0.0.1", self.ports[(self._turn - 1) % len(self.ports)])
            except OSError:
                continue
        raise ConnectionRefusedError

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = asyncio.current_task()
        assert task is not None
        self._tasks.add(task)
        writers = [writer]
        pumps: list[asyncio.Task[None]] = []
        try:
            if self._is_cut:
                raise ConnectionResetError
            if self._holds_new:
                self._held.add(task)
            queues: list[asyncio.Queue[tuple[float, bytes]]] = [asyncio.Queue(CHUNKS_MAX) for _ in (UP, DOWN)]
            # TCP's handshake: the client's bytes leave after a round trip, and the server accepts as they arrive.
            await asyncio.sleep(2 * self.delay)
            pumps.append(asyncio.create_task(self._take(UP, reader, queues[UP])))
            await asyncio.sleep(self.delay)
            far_reader, far_writer = await self._connect()
            writers.append(far_writer)
            self.connections += 1
            pumps.append(asyncio.create_task(self._take(DOWN, far_reader, queues[DOWN])))
            for way, sink in ((UP, far_writer), (DOWN, writer)):
                pumps.append(asyncio.create_task(self._deliver(way, queues[way], sink, task)))
            await asyncio.gather(*pumps)
        except (OSError, asyncio.CancelledError):
            for each in writers:
                _reset(each)
        finally:
            for pump in pumps:
                pump.cancel()
            await asyncio.gather(*pumps, return_exceptions=True)
            for each in writers:
                each.close()
            self._tasks.discard(task)

    async def _take(self, way: int, source: asyncio.StreamReader, chunks: asyncio.Queue[tuple[float, bytes]]) -> None:
        """Give each piece its time of arrival. An empty piece is the end."""
        while True:
            rate = self.bytes_per_second
            try:
                data = await source.read(min(max(int(rate / 100), 256), 65536) if rate else 65536)
            except OSError:
                data = b""
            now = time.monotonic()
            self._free_at[way] = max(self._free_at[way], now) + len(data) / rate if rate else now
            await chunks.put((self._free_at[way] + self.delay, data))
            if not data:
                return

    async def _deliver(self, way: int, chunks: asyncio.Queue[tuple[float, bytes]], sink: asyncio.StreamWriter,
                       connection: asyncio.Task[Any]) -> None:
        while True:
            due, data = await chunks.get()
            await asyncio.sleep(max(due - time.monotonic(), 0))
            while connection in self._held:
                await asyncio.sleep(0.02)
            if sink.is_closing():
                if not data:
                    return
                continue
            try:
                if not data:
                    sink.write_eof()
                    return
                sink.write(data)
                self._bytes[way] += len(data)
                if self._keep_history and way == UP:
                    self.history.append((time.monotonic(), len(data)))
                    self.captured += data
                await sink.drain()
            except OSError:  # The other direction may still have bytes to deliver.
                sink.close()
                if not data:
                    return


def _reset(writer: asyncio.StreamWriter) -> None:
    if not writer.is_closing():
        writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    writer.transport.abort()
