"""The queue of rows, and the thread that sends them.

One request is in flight at a time, so rows arrive in the order in which they were written. Only a node's 204, or its
count of accepted lines, acknowledges a row. Every line has a timestamp, so a request that is repeated overwrites
itself. A node does not recognize a repeat, however, so a copy that a silent node still holds can undo a later change;
flush() warns of that. Each row ends up acknowledged or failed, and a failure is kept until flush() raises it.

Memory: the `buffer` of the settings, and one batch.
Thread: one caller at a time, and the sender's own.
"""
import collections
import dataclasses
import threading
import time
import urllib.parse
from collections.abc import Callable
from typing import Any

from .. import _unclosed
from .._errors import Error, TypeConflictError, make, warn_data
from .blocks import Block
from .nodes import Failure, Nodes

BATCH_BYTES = 512 * 1024
EXTENDED, _BLOCKS = "/api/v3/write_lp?encoding=extended&precision=ns", "/api/v3/write_lp?encoding=blocks&precision=ns"
LINES, BARE_LINES = "/write?precision=ns", "/write?precision="  # Of the second, the node checks the unit.

_WAIT_MAX_S = 0.25  # On Windows, Ctrl-C does not interrupt the wait for a lock.


@dataclasses.dataclass
class Outcome:
    """What has become of a batch: an error for all its rows, or the numbers and errors of the first rejected lines."""

    accepted: int
    failed: int
    error: Error | None = None
    lines: list[tuple[int, Error]] = dataclasses.field(default_factory=list)
    first: dict[str, Any] = dataclasses.field(default_factory=dict)  # The first of those, as the node has listed it.


@dataclasses.dataclass
class _Batch:
    path: str
    is_awaited: bool  # The caller takes the outcome, and its rows are not counted until then.
    lines: list[bytes] = dataclasses.field(default_factory=list)
    rows: int = 0
    blocks: list[Block] = dataclasses.field(default_factory=list)  # A batch has either these or lines.
    size: int = 0
    since: float = dataclasses.field(default_factory=time.monotonic)
    outcome: Outcome | None = None


class _NeedsLines(Exception):
    """The node is of 0.14.0, which knows no blocks, or its limits.body_bytes is too low for them."""


def _rejection(reason: str, text: str) -> Error:
    return make("limit" if reason == "capacity" else reason, text)


class Sender:
    def __init__(self, nodes: Nodes) -> None:
        self.nodes = nodes
        self.has_conflict = False  # The node has rejected the type of a queued row. The writer resets this.
        self._changed = threading.Condition()
        self._thread: threading.Thread | None = None
        self._outage = float("-inf")  # When a batch has last run out of time. Only the thread uses it.
        self._sends_blocks = True  # No node has refused them. Only the thread uses it.

        # The condition guards the following members.
        self._queue: collections.deque[_Batch] = collections.deque()  # The first one may be in flight.
        self._open: _Batch | None = None  # The last batch, while rows may be added to it.
        self._size = self._written = self._acknowledged = self._failed = 0
        self._error: Error | None = None
        self._silence = ""  # The last request that was given up without a response.
        self._is_closed = self._is_abandoned = False

    # ---- The caller's thread ----------------------------------------------------------------------------------------

    def _wait(self, is_done: Callable[[], object], timeout_s: float = float("inf")) -> bool:
        deadline = time.monotonic() + timeout_s
        while not is_done() and (left_s := deadline - time.monotonic()) > 0:
            self._open = None
            self._changed.notify_all()
            self._changed.wait(min(left_s, _WAIT_MAX_S))
        return bool(is_done())

    def _start(self) -> None:
        if self._thread is None:
            thread = threading.Thread(target=self._run, name="millrace", daemon=True)
            thread.start()
            self._thread = thread

    def _admit(self, path: str, rows: int, size: int) -> _Batch:
        """Count rows in the batch that is to get them. This waits while the buffer is full."""
        if self._size >= self.nodes.settings.buffer_bytes:
            self._wait(lambda: self._size < self.nodes.settings.buffer_bytes)
        batch = self._open
        if batch is None or batch.path != path or batch.size + size > BATCH_BYTES:
            self._queue.append(batch := _Batch(path, False))
            self._open = batch
            self._changed.notify_all()
        batch.rows += rows
        batch.size += size
        self._size += size
        self._written += rows
        return batch

    def add(self, lines: list[bytes]) -> None:
        self._start()
        with self._changed:
            for line in lines:
                self._admit(EXTENDED, 1, len(line)).lines.append(line)

    def add_block(self, block: Block, rows: int, size: int) -> None:
        """Queue a block, of which so many rows have a value. `size` is the share of BATCH_BYTES that it takes."""
        self._start()
        with self._changed:
            self._admit(_BLOCKS, rows, size).blocks.append(block)

    def exchange(self, lines: list[bytes], path: str) -> Outcome:
        """Send rows after those that are queued, and wait. The caller passes what it takes of them to count()."""
        self._start()
        batch = _Batch(path, True, lines, len(lines))
        with self._changed:
            self._open = None
            try:
                self._queue.append(batch)
                self._wait(lambda: batch.outcome)
            except BaseException:  # After Ctrl-C, they are queued rows like any others.
                batch.is_awaited = False
                self._written += len(lines)
                if batch.outcome:
                    self._settle(batch.outcome)
                raise
        assert batch.outcome
        return batch.outcome

    def count(self, outcome: Outcome) -> None:
        with self._changed:
            self._written += outcome.accepted + outcome.failed
            self._settle(outcome)

    def counts(self) -> tuple[int, int, int]:
        with self._changed:
            return self._written, self._acknowledged, self._failed

    def flush(self, timeout_s: float) -> None:
        with self._changed:
            if not self._wait(lambda: not self._queue, timeout_s):
                raise make("timeout", f"{self._written - self._acknowledged - self._failed} rows are not acknowledged "
                                      "yet, and are still being sent")
            error, silence, self._error, self._silence = self._error, self._silence, None, ""
        if error:
            raise error
        if silence:
            warn_data(f"rows were sent twice ({silence}). They are stored, but if the first copy still arrives, it "
                      "undoes later overwrites and deletes of these rows")

    def close(self) -> None:
        try:
            # The garbage collector may free a client on any thread, and this one cannot wait for itself.
            self._is_abandoned = threading.current_thread() is self._thread
            if not self._is_abandoned:
                self.flush(float("inf"))
        finally:
            with self._changed:
                self._is_closed, self._open = True, None
                self._changed.notify_all()

    # ---- The sender's thread ----------------------------------------------------------------------------------------

    def _settle(self, outcome: Outcome) -> None:
        self._acknowledged += outcome.accepted
        self._failed += outcome.failed
        if any(isinstance(error, TypeConflictError) for _, error in outcome.lines):
            self.has_conflict = True
        if outcome.failed and not self._error:
            self._error = outcome.error or outcome.lines[0][1]

    def _next(self) -> _Batch | None:
        with self._changed:
            while self._queue or not self._is_closed:
                left_s = self._queue[0].since + self.nodes.settings.linger_s - time.monotonic() if self._queue else 60
                if self._queue and self._queue[0] is not self._open:
                    return self._queue[0]
                if left_s > 0:
                    self._changed.wait(left_s)
                else:
                    self._open = None
        return None

    def _replace_with_lines(self, first: _Batch) -> None:
        batches: list[_Batch] = []
        for line in (line for block in first.blocks for line in block.lines()):
            if not batches or batches[-1].size + len(line) > BATCH_BYTES:
                batches.append(_Batch(EXTENDED, False, since=first.since))
            batches[-1].lines.append(line)
            batches[-1].rows += 1
            batches[-1].size += len(line)
        with self._changed:
            self._size += sum(batch.size for batch in batches) - self._queue.popleft().size
            self._queue.extendleft(reversed(batches))

    def _run(self) -> None:
        while batch := self._next():
            try:
                if batch.blocks and not self._sends_blocks:
                    self._replace_with_lines(batch)
                    continue
                outcome = self._send(batch)
            except _NeedsLines:
                self._sends_blocks = False
                continue
            except Exception as error:  # Whatever it is, the caller must not wait for these rows forever.
                outcome = Outcome(0, batch.rows, error if isinstance(error, Error) else make("i/o", repr(error)))
            with self._changed:
                batch.outcome = outcome
                if not batch.is_awaited:
                    self._settle(outcome)
                self._size -= self._queue.popleft().size
                self._changed.notify_all()
        self.nodes.disconnect()
        if self._is_abandoned and self._error:
            _unclosed.report(self._error)

    def _note_silence(self, failure: Failure) -> bool:
        if failure.is_timeout and failure.was_sent:
            with self._changed:
                self._silence = str(failure)
        return True

    def _post(self, batch: _Batch) -> Outcome:
        settings = self.nodes.settings
        response = self.nodes.post(f"{batch.path}&db={urllib.parse.quote(settings.database, safe='')}",
                                   b"".join(batch.lines or map(Block.encode, batch.blocks)),
                                   {"Content-Type": "application/octet-stream" if batch.blocks else "text/plain"},
                                   settings.timeout_s / min(len(settings.nodes), 3))
        if response.status == 204:
            response.read()
            return Outcome(batch.rows, 0)
        said = response.json()
        if batch.blocks and (response.status == 413 or str(said.get("error")).startswith("invalid encoding")):
            raise _NeedsLines
        if response.status not in (400, 422):
            raise response.error(said)
        listed = sorted(said.get("data") or said.get("lines") or [], key=lambda line: line["line_number"])
        if not listed or said["accepted"] + said["rejected"] < batch.rows:
            raise _rejection(response.reason, said["error"]) if response.reason else response.error(said)
        return Outcome(said["accepted"], said["rejected"], None, [
            (line["line_number"], _rejection(line["reason"], line["error_message"])) for line in listed], listed[0])

    def _send(self, batch: _Batch) -> Outcome:
        settings, rows = self.nodes.settings, batch.rows
        # A slow link is no failure, so the time in the queue counts only if it was spent waiting for an outage to end.
        deadline = (batch.since if batch.since < self._outage else time.monotonic()) + settings.timeout_s
        if time.monotonic() >= deadline:
            raise make("unavailable", "the rows were not sent, because no node has acknowledged the earlier ones")
        try:
            return self.nodes.retry(lambda: self._post(batch), deadline, self._note_silence)
        except Failure as failure:
            self._outage = time.monotonic()
            if failure.was_sent:
                raise make("timeout", f"{rows} rows are not acknowledged, and may or may not be stored: "
                                      f"{failure}") from None
            raise make("unavailable", f"{rows} rows are not stored: {failure}") from None
