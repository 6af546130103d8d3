"""The folder or S3 prefix of an export: files that never change, and one writer at a time.

Readers take every file in a folder, and neither S3 nor a file system can exchange several names at once. So a file is
published in these steps, which the next exporter completes if this one dies:

    1. Write it to _millrace/ID.tmp, and check the owner.
    2. Write the intent _millrace/ID.intent, which has its path and those of the files it replaces. Check the owner.
    3. If it replaces files, write a guard into their folder, and then delete them. The guard is named like a Parquet
       file, but is none.
    4. Move the file to its path.
    5. Delete the guard, and then the intent.

The old files are gone before the new one appears, so no row is ever there twice. While rows are absent, the guard makes
readers fail. A reader that has listed the folder earlier gets the old rows, or fails on a file that is gone. Each step
is durable before the next begins, and can be repeated.

A lock refuses a second exporter on the same machine. S3 has no locks that pyarrow can use, so across machines the
later exporter takes over: it writes its token to _millrace/owner, completes the intents, and deletes the other staged
files. So the earlier one either stops at a check of the owner, or repeats steps that are done. An intent without its
staged file deletes nothing.
"""
import contextlib
import errno
import fcntl
import json
import os
import re
import secrets
import socket
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

import pyarrow.fs

from ._parquet_layout import FILE_NAME, ExportError, digest

_OWN = "_millrace"
_UNFINISHED = re.compile(r"([0-9a-f]{32})\.(tmp|intent)")
_GUARD = (b"Files of this folder are being replaced, so rows are missing. If this file stays, run the export again.\n"
          b"Delete it only if it outlasts a complete export.\n")
_S3_COPY_BYTES = 5 << 30
STATE = f"{_OWN}/state.json"
COMMIT = f"{_OWN}/commit.json"


class InUseError(ExportError):
    exit_code = 4


class File(NamedTuple):
    path: str
    size: int


def _sync(path: str) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def _guard_name(key: str) -> str:
    return f"millrace-export-is-unfinished-{key}.parquet"


def is_new_folder(name: str) -> bool:
    """Whether opening this target would create it."""
    return not name.startswith("s3://") and not os.path.isdir(f"{name}/{_OWN}")


class Target:
    """Paths are relative to the target. Failures of the storage raise OSError. The lock lasts as long as the process.

    `location` identifies the target, however its name was spelled.
    """

    def __init__(self, name: str, endpoint: str | None, region: str | None) -> None:
        self._is_local = not name.startswith("s3://")
        self._token = secrets.token_hex(16)
        self._fs: Any
        if self._is_local:
            self.location = self._root = os.path.realpath(name)
            self._fs = pyarrow.fs.LocalFileSystem()
            os.makedirs(f"{self._root}/{_OWN}", exist_ok=True)
            _sync(os.path.dirname(self._root))
        else:
            self._root = name.removeprefix("s3://").rstrip("/")
            self.location = f"s3://{self._root}"
            self._fs = pyarrow.fs.S3FileSystem(endpoint_override=endpoint, region=region, connect_timeout=10,
                                               request_timeout=60)
        try:
            if self._is_local:
                fcntl.flock(os.open(f"{self._root}/{_OWN}/lock", os.O_RDWR | os.O_CREAT, 0o666),
                            fcntl.LOCK_EX | fcntl.LOCK_NB)
            else:  # The kernel releases an abstract socket's name when the process ends.
                self._lock = socket.socket(socket.AF_UNIX)
                self._lock.bind("\0millrace-parquet-" + digest(os.fsencode(f"{endpoint} {self.location}")))
        except OSError as error:
            if error.errno not in (errno.EAGAIN, errno.EADDRINUSE):
                raise
            raise InUseError(f"another exporter is writing to {self.location}: stop it, or let it finish") from None

    def take_over(self) -> None:
        """Become the only writer."""
        self._put(f"{_OWN}/owner", self._token.encode())
        self.recover()

    def has_intents(self) -> bool:
        return any(info.extension == "intent" for info in self._list(_OWN))

    def recover(self) -> None:
        """Complete or remove what was left unfinished."""
        infos = self._list(_OWN)
        self.check_owner()  # After the listing, so that it has nothing of a successor.
        for key in {match[1] for info in infos if (match := _UNFINISHED.fullmatch(info.base_name))}:
            if intent := self._read_intent(key):
                self._sync(f"{_OWN}/{key}.intent")  # Its writer may have died before it did this.
                self._sync(_OWN)
                self._complete(key, *intent)
            elif any(info.base_name == _guard_name(key) for info in self._list("")):
                raise ExportError(f"{self.location}/{_OWN}/{key}.intent is missing or corrupt, and {key}.tmp may have "
                                  f"the only copy of rows in the folder of {_guard_name(key)}: restore the intent, or "
                                  "move both files away and pass --rebuild once to get what the site still has")
            self.discard(key)
            self._delete(f"{_OWN}/{key}.intent")

    def _read_intent(self, key: str) -> tuple[str, list[str]] | None:
        try:
            path, *replaced = paths = json.loads(self.read(f"{_OWN}/{key}.intent") or b"")
        except ValueError:  # It is missing or partly written, so no later step has begun.
            return None
        if not all(isinstance(name, str) and ".." not in name.split("/") and FILE_NAME.fullmatch(os.path.basename(name))
                   for name in paths):
            raise ExportError(f"{self.location}/{_OWN}/{key}.intent is corrupt: restore it, or use a new target")
        return path, replaced

    def check_owner(self) -> None:
        owner = self.read(f"{_OWN}/owner")
        if owner is None:
            raise ExportError(f"{self.location}/{_OWN} has disappeared: check the storage, and start again")
        if owner != self._token.encode():
            raise InUseError(f"another exporter has taken over {self.location}: run only one for each target")

    def open(self, path: str) -> Any:
        """Open a file for reading, or return None if it does not exist."""
        try:
            return self._fs.open_input_file(f"{self._root}/{path}")
        except FileNotFoundError:
            return None

    def read(self, path: str) -> bytes | None:
        if (file := self.open(path)) is None:
            return None
        with file:
            return bytes(file.read())

    def files(self, folder: str = "") -> list[File]:
        """List the files below a folder that are named like those of an export."""
        return sorted(File(info.path[len(self._root) + 1:], info.size) for info in self._list(folder)
                      if FILE_NAME.fullmatch(info.base_name))

    def folders_without_files(self, folder: str) -> list[str]:
        """List the innermost folders below one that have no file of an export. S3 has no real folders."""
        walk = os.walk(f"{self._root}/{folder}") if self._is_local else ()
        return sorted(path[len(self._root) + 1:] for path, folders, names in walk
                      if not folders and not any(map(FILE_NAME.fullmatch, names)))

    def _list(self, folder: str) -> list[Any]:
        selector = pyarrow.fs.FileSelector(f"{self._root}/{folder}".rstrip("/"), allow_not_found=True, recursive=True)
        return [info for info in self._fs.get_file_info(selector) if info.is_file]

    @contextlib.contextmanager
    def stage(self) -> Iterator[tuple[str, Any]]:
        """Open a new staged file, and yield its key and its stream."""
        key = secrets.token_hex(16)
        try:
            with self._fs.open_output_stream(f"{self._root}/{_OWN}/{key}.tmp") as stream:
                yield key, stream
                if not self._is_local and stream.tell() > _S3_COPY_BYTES:
                    raise ExportError("a file would exceed the 5 GB that S3 can copy: use a new target, with a "
                                      "--partition-by that divides the table further")
        except BaseException:
            with contextlib.suppress(OSError):
                self.discard(key)
            raise
        self._sync(f"{_OWN}/{key}.tmp")

    def discard(self, key: str) -> None:
        self._delete(f"{_OWN}/{key}.tmp")

    def publish(self, key: str, path: str, replaced: Sequence[str] = ()) -> None:
        """Give a staged file a new path, and delete the files in that folder which it replaces."""
        self.check_owner()
        self._put(f"{_OWN}/{key}.intent", json.dumps([path, *replaced]).encode())
        self.check_owner()
        try:
            self._complete(key, path, replaced)
        except KeyboardInterrupt:  # A service that is stopped must not leave a guard behind.
            self._complete(key, path, replaced)
            raise

    def _complete(self, key: str, path: str, replaced: Sequence[str]) -> None:
        staged, folder = f"{_OWN}/{key}.tmp", os.path.dirname(path)
        guard = f"{folder}/{_guard_name(key)}"
        if self._exists(staged):
            if self._is_local:
                os.makedirs(f"{self._root}/{folder}", exist_ok=True)
            if replaced:
                # Writing it again would empty it for a moment, or until a full disk has space. Spark skips empty files.
                if self.read(guard) != _GUARD:
                    self._put(guard, _GUARD)
                self._sync(guard)
                self._sync(folder)
                for old in replaced:
                    self._delete(old)
                self._sync(folder)
            try:
                self._move(staged, path)
            except OSError:
                if self._is_local or self._exists(staged):  # Otherwise, another exporter has moved it.
                    raise
        elif replaced and self._exists(guard) and not self._exists(path):
            raise ExportError(f"{self.location}/{staged} has disappeared, and {folder} may lack its rows: restore it, "
                              f"or delete {guard} and pass --rebuild once to get what the site still has")
        elif self._exists(path):  # Whoever has moved it may have died before that was durable.
            self._sync_parents(path)
        if replaced:
            self._delete(guard)
            self._sync(folder)
        self._delete(f"{_OWN}/{key}.intent")

    def write(self, path: str, data: bytes) -> None:
        """Replace a file that readers do not use, atomically."""
        with self.stage() as (key, stream):
            stream.write(data)
        self.check_owner()
        self._move(f"{_OWN}/{key}.tmp", path)

    def remove(self, path: str) -> None:
        """Delete a file, and the local folders that this leaves empty."""
        self.check_owner()
        self._delete(path)
        while self._is_local and (path := os.path.dirname(path)):
            self._sync(path)
            if os.listdir(f"{self._root}/{path}"):
                break
            os.rmdir(f"{self._root}/{path}")

    def _exists(self, path: str) -> bool:
        return bool(self._fs.get_file_info(f"{self._root}/{path}").is_file)

    def _put(self, path: str, data: bytes) -> None:
        with self._fs.open_output_stream(f"{self._root}/{path}") as stream:
            stream.write(data)
        self._sync(path)
        self._sync(os.path.dirname(path))

    def _move(self, source: str, path: str) -> None:
        self._fs.move(f"{self._root}/{source}", f"{self._root}/{path}")
        self._sync_parents(path)

    def _sync_parents(self, path: str) -> None:
        while path:
            path = os.path.dirname(path)
            self._sync(path)

    def _delete(self, path: str) -> None:
        with contextlib.suppress(FileNotFoundError):
            self._fs.delete_file(f"{self._root}/{path}")

    def _sync(self, path: str) -> None:
        if self._is_local:
            _sync(f"{self._root}/{path}")
