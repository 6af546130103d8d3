"""The few calls of libmillrace that the search makes."""
import ctypes
from ctypes import POINTER, byref, c_char_p, c_int64, c_size_t, c_uint32, c_uint64, c_void_p

from harness import BIN

FOREVER_MS = 2**32 - 1


class Counts(ctypes.Structure):
    _fields_ = [(name, c_uint64) for name in ("rows_written", "rows_acknowledged", "rows_failed", "points_acknowledged",
                                              "batches", "retries", "reconnects", "bytes_sent", "bytes_pending")]


class Condition(ctypes.Structure):
    _fields_ = [("tag", c_char_p), ("op", c_char_p), ("value", c_char_p)]


class LibraryError(Exception):
    def __init__(self, code: int, text: str) -> None:
        super().__init__(text)
        self.code = code


def load() -> ctypes.CDLL:
    library = ctypes.CDLL(str(BIN.parent / "lib/libmillrace.so"))
    library.millrace_connect.argtypes = [c_char_p, POINTER(c_void_p)]
    library.millrace_close.argtypes = [c_void_p]
    library.millrace_last_error.argtypes = [c_void_p]
    library.millrace_last_error.restype = c_char_p
    library.millrace_write_lines.argtypes = [c_void_p, c_char_p, c_size_t, c_int64, c_void_p, c_void_p]
    library.millrace_flush.argtypes = [c_void_p, c_uint32]
    library.millrace_counts.argtypes = [c_void_p, POINTER(Counts)]
    library.millrace_delete.argtypes = [c_void_p, c_char_p, POINTER(Condition), c_size_t, c_int64, c_int64]
    return library


class Connection:
    """A `struct millrace`. Calls that fail raise LibraryError."""

    def __init__(self, connection_string: str) -> None:
        self.library, self.handle = load(), c_void_p()
        self.check(self.library.millrace_connect(connection_string.encode(), byref(self.handle)))

    def check(self, code: int) -> None:
        if code != 0:
            raise LibraryError(code, self.library.millrace_last_error(self.handle).decode())

    def close(self) -> None:
        self.library.millrace_close(self.handle)

    def write_lines(self, lines: str) -> None:
        self.check(self.library.millrace_write_lines(self.handle, lines.encode(), len(lines), 1, None, None))

    def flush(self) -> None:
        self.check(self.library.millrace_flush(self.handle, FOREVER_MS))

    def counts(self) -> Counts:
        counts = Counts()
        self.library.millrace_counts(self.handle, byref(counts))
        return counts

    def delete(self, table: str, tags: dict[str, str], times: range) -> None:
        where = (Condition * len(tags))(*(Condition(tag.encode(), b"=", value.encode()) for tag, value in tags.items()))
        self.check(self.library.millrace_delete(self.handle, table.encode(), where, len(tags),
                                                times.start * 10**9, times.stop * 10**9))
