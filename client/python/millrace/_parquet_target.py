"""The folder or S3 prefix of an export: atomic replacement of files, and one writer at a time.

A file is staged in _millrace/ and then moved, so readers see all of it or none, whenever the process dies.

A lock refuses a second exporter on the same machine. S3 has no locks that pyarrow can use, so across machines the
later exporter takes over: it writes its token to _millrace/owner, and then deletes the staged files. The earlier one
checks the token between staging and moving a file, so either it sees the new token or its staged file is gone.
"""
import contextlib
import errno
import fcntl
import os
import re
import secrets
import socket
from collections.abc import Iterator
from typing import Any

import pyarrow.fs

from ._parquet_layout import FILE_NAME, ExportError, digest

_OWN = "_millrace"
_STAGED = re.compile(r"[0-9a-f]{32}\.tmp")
STATE = f"{_OWN}/state.json"


class InUseError(ExportError):
    exit_code = 4


def _sync(path: str) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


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
        """Become the only writer, and remove what earlier ones have left unfinished."""
        with self._fs.open_output_stream(f"{self._root}/{_OWN}/owner") as stream:
            stream.write(self._token.encode())
        for info in self._fs.get_file_info(pyarrow.fs.FileSelector(f"{self._root}/{_OWN}")):
            if _STAGED.fullmatch(info.base_name):
                with contextlib.suppress(FileNotFoundError):
                    self._fs.delete_file(info.path)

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

    def files(self, folder: str = "") -> list[str]:
        """List the files below a folder that are named like those of an export."""
        selector = pyarrow.fs.FileSelector(f"{self._root}/{folder}".rstrip("/"), allow_not_found=True, recursive=True)
        return [info.path[len(self._root) + 1:] for info in self._fs.get_file_info(selector)
                if info.is_file and FILE_NAME.fullmatch(info.base_name)]

    @property
    def _staged(self) -> str:
        return f"{self._root}/{_OWN}/{self._token}.tmp"

    @contextlib.contextmanager
    def stage(self) -> Iterator[Any]:
        """Open the staged file, which replaces any earlier one."""
        with self._fs.open_output_stream(self._staged) as stream:
            yield stream

    def discard(self) -> None:
        with contextlib.suppress(FileNotFoundError):
            self._fs.delete_file(self._staged)

    def publish(self, path: str) -> None:
        """Move the staged file to `path`, durably."""
        self.check_owner()
        if self._is_local:
            _sync(self._staged)
            os.makedirs(os.path.dirname(f"{self._root}/{path}"), exist_ok=True)
        self._fs.move(self._staged, f"{self._root}/{path}")
        while self._is_local and path:
            path = os.path.dirname(path)
            _sync(f"{self._root}/{path}")

    def write(self, path: str, data: bytes) -> None:
        with self.stage() as stream:
            stream.write(data)
        self.publish(path)

    def remove(self, path: str) -> None:
        """Delete a file, and the local folders that this leaves empty."""
        self.check_owner()
        self._fs.delete_file(f"{self._root}/{path}")
        while self._is_local and (path := os.path.dirname(path)):
            _sync(f"{self._root}/{path}")
            if os.listdir(f"{self._root}/{path}"):
                break
            os.rmdir(f"{self._root}/{path}")
