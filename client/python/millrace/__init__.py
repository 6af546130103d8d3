"""Client for the Millrace time-series database.

    with millrace.connect("millrace://10.0.0.1,10.0.0.2/plant") as db:
        db.write("pump", {"rpm": 1480.5}, tags={"line": "a"})
        db.flush()
        frame = db.query("SELECT * FROM pump WHERE time > now() - 1h").to_pandas()

Results are Arrow record batches, which pyarrow, Polars and DuckDB read without a copy. NumPy and pandas are optional.
Without its extension module, or with an http:// or https:// address, the package uses HTTP in pure Python.
`python3 -m millrace.parquet` exports a database to Parquet files.
"""
from . import _transport
from ._changes import Change
from ._client import Client, Counts, connect
from ._errors import (DataWarning, DeniedError, Error, InvalidError, LimitError, NotFoundError, QueryWarning,
                      TimedOutError, TooOldError, TypeConflictError, UnavailableError, VersionError)
from ._params import Identifier
from ._results import Result, Stream
from ._values import Unsigned

__version__: str = (_transport.NATIVE or _transport.HTTP).version()
__all__ = [
    "Change", "Client", "Counts", "DataWarning", "DeniedError", "Error", "Identifier", "InvalidError", "LimitError",
    "NotFoundError", "QueryWarning", "Result", "Stream", "TimedOutError", "TooOldError", "TypeConflictError",
    "UnavailableError", "Unsigned", "VersionError", "connect"]

for _name in __all__:  # Tracebacks and help() show the public names.
    globals()[_name].__module__ = __name__
