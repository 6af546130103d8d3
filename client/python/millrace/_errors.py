"""The exceptions for the error codes of libmillrace, and the warnings."""
import sys
import warnings


class Error(Exception):
    """The base class of all errors that the library or the site reports."""

    code: str = "invalid"
    """The name of the error code, such as "not found"."""
    rows_taken: int = 0
    """How many rows a bulk write had accepted before it failed. Those are still sent."""


class InvalidError(Error, ValueError):
    """A query, a row, a connection string or a call is wrong."""


class UnavailableError(Error, ConnectionError):
    """No node can be reached, or the site has no quorum or is overloaded. A retry may succeed."""


class TimedOutError(Error, TimeoutError):
    """There was no response in time. A write or a change may or may not have happened."""


class DeniedError(Error, PermissionError):
    """The token or the certificate is unknown, or lacks a permission."""


class NotFoundError(Error, LookupError):
    """The database or the retention policy does not exist."""


class TypeConflictError(Error, TypeError):
    """A value has another type than its field or column."""


class LimitError(Error):
    """A limit is exceeded. The message names it."""


class TooOldError(Error):
    """Rows are older than their database keeps."""


class VersionError(Error):
    """The site's release is too old, or its feature level lacks this feature."""


class QueryWarning(UserWarning):
    """The site has attached a warning to a result, for example that a replica is lagging."""


class DataWarning(UserWarning):
    """Values are stored as they were given, but may be meant otherwise, for example strings as numbers."""


def _warn(text: str, category: type[Warning]) -> None:
    """Issue a warning for the line that has called the package."""
    level, frame = 1, sys._getframe()
    while frame.f_back and (frame.f_globals.get("__package__") or "").partition(".")[0] == __package__:
        level, frame = level + 1, frame.f_back
    warnings.warn(text, category, stacklevel=level)


def warn_data(text: str) -> None:
    _warn(text, DataWarning)


def warn_query(text: str) -> None:
    """Issue each line as a warning."""
    for line in text.splitlines():
        _warn(line, QueryWarning)


_CLASSES: dict[str, type[Error]] = {
    "invalid": InvalidError, "unavailable": UnavailableError, "not leader": UnavailableError, "busy": UnavailableError,
    "timeout": TimedOutError, "denied": DeniedError, "not found": NotFoundError, "type conflict": TypeConflictError,
    "limit": LimitError, "too large": LimitError, "too old": TooOldError, "version": VersionError}


def make(code: str, text: str | bytes, rows_taken: int = 0) -> Error:
    """The exception for an error code. The extension module cuts a long text, possibly inside a character."""
    error = _CLASSES.get(code, Error)((text if isinstance(text, str) else text.decode(errors="replace")) or code)
    error.code, error.rows_taken = code, rows_taken
    return error
