"""Query results: as rows, as pandas frames, and as Arrow streams for other libraries."""
import itertools
import sys
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any, NamedTuple

from ._errors import warn_query
from ._transport import Transport

if TYPE_CHECKING:
    import pandas

# By the first letter of an Arrow format. "t" is a timestamp, and "i" an index into a dictionary.
_CODES = {"g": "d", "l": "q", "L": "Q", "t": "q", "i": "i"}


class _Chunk(NamedTuple):
    """One column of one batch. Its memory belongs to the result, and must not be handed out.

    The batches of a result share the dictionary of a tag.
    """

    rows: int
    valid: Any
    values: Any
    offsets: Any
    text: Any

    def strings(self) -> list[Any]:
        text, bounds = bytes(self.text), itertools.pairwise(self.offsets.cast("i"))
        if text.isascii():
            decoded = text.decode()
            return [decoded[start:end] for start, end in bounds]
        return [text[start:end].decode() for start, end in bounds]

    def bits(self, bitmap: Any) -> list[bool]:
        digits = format(int.from_bytes(bitmap, "little"), f"0{self.rows}b")
        return [digit == "1" for digit in digits[::-1]]

    def to_list(self, kind: str, entries: list[Any] | None = None) -> list[Any]:
        values: list[Any]
        if kind == "u":
            values = self.strings()
        elif kind == "b":
            values = self.bits(self.values)
        else:
            values = self.values.cast(_CODES[kind]).tolist()
        if kind == "i":
            entries = entries or [None]
            values = [entries[at] for at in values]
        if self.valid is None:
            return values
        return [value if valid else None for value, valid in zip(values, self.bits(self.valid))]


def _to_strings(chunks: list[_Chunk]) -> Any:
    """Where pandas would keep the strings in Arrow's layout, they never become objects."""
    import numpy
    import pandas

    dtype = pandas.Series(["text"]).dtype
    if getattr(dtype, "storage", None) == "pyarrow":
        import pyarrow as pa

        copies = [pa.Array.from_buffers(pa.string(), rows, [None if part is None else pa.py_buffer(bytes(part))
                                                            for part in (valid, offsets, text)])
                  for rows, valid, _, offsets, text in chunks]
        if any(copy.null_count < len(copy) for copy in copies):  # Otherwise, pandas infers no type.
            return dtype.__from_arrow__(pa.chunked_array(copies))
    return numpy.array([value for chunk in chunks for value in chunk.to_list("u")], object)


def _to_series(kind: str, chunks: list[_Chunk]) -> Any:
    import numpy
    import pandas

    def join(parts: list[Any], dtype: Any) -> Any:
        return numpy.concatenate([numpy.empty(0, dtype), *parts])

    def flags(bitmap: Any, rows: int) -> Any:
        if bitmap is None:
            return numpy.ones(rows, bool)
        return numpy.unpackbits(numpy.frombuffer(bitmap, "u1"), count=rows, bitorder="little").view(bool)

    if kind == "u":
        return _to_strings(chunks)
    missing = None
    if any(chunk.valid is not None for chunk in chunks):
        missing = ~join([flags(chunk.valid, chunk.rows) for chunk in chunks], bool)
    if kind == "i":
        entries = chunks[0].strings() if chunks else []
        code_of = {entry: code for code, entry in enumerate(sorted(entries))}
        codes = numpy.array([code_of[entry] for entry in entries] or [-1], "i")
        values = join([codes[numpy.frombuffer(chunk.values, "i")] for chunk in chunks], "i")
        if missing is not None:
            values[missing] = -1
        return pandas.Categorical.from_codes(values, list(code_of))
    if kind == "b":
        values = join([flags(chunk.values, chunk.rows) for chunk in chunks], bool)
        return values if missing is None else pandas.arrays.BooleanArray(values, missing)
    dtype = {"g": "float64", "l": "int64", "L": "uint64", "t": "datetime64[ns]"}[kind]
    values = join([numpy.frombuffer(chunk.values, dtype) for chunk in chunks], dtype)
    if missing is not None:
        if kind in "lL":
            return pandas.arrays.IntegerArray(values, missing)
        values[missing] = numpy.nan if kind == "g" else numpy.datetime64("NaT")
    return pandas.DatetimeIndex(values).tz_localize("UTC").array if kind == "t" else values


class _Rows:
    def __init__(self, transport: Transport, handle: object) -> None:
        self._transport, self._handle = transport, handle
        self._schema = self._transport.schema(handle)

    @property
    def columns(self) -> list[str]:
        """The names of the columns."""
        return [name for name, _ in self._schema]

    def __arrow_c_stream__(self, requested_schema: object = None) -> object:
        """The rows as an Arrow stream, without a copy. The reader casts them if it wants another schema."""
        return self._transport.export(self._handle)


class Result(_Rows):
    """The rows of one statement, in memory. It can be read any number of times, and outlives its client."""

    def __init__(self, transport: Transport, handle: object) -> None:
        super().__init__(transport, handle)
        self._batches = self._transport.batches(handle)

    def __len__(self) -> int:
        return sum(rows for rows, _ in self._batches)

    def __repr__(self) -> str:
        return f"<millrace.Result of {len(self)} rows: {', '.join(self.columns)}>"

    def __iter__(self) -> Iterator[tuple[Any, ...]]:
        """A tuple for each row. A timestamp is an int of nanoseconds since 1970, and a missing value is None."""
        kinds = [form[0] for _, form in self._schema]
        entries: list[Any] = []
        for rows, columns in self._batches:
            chunks = [_Chunk(rows, *views) for views in columns]
            entries = entries or [chunk.strings() if kind == "i" else None for chunk, kind in zip(chunks, kinds)]
            yield from zip(*map(_Chunk.to_list, chunks, kinds, entries))

    def to_pandas(self) -> "pandas.DataFrame":
        """A new frame. This needs pandas, but not pyarrow.

        Timestamps are datetime64[ns, UTC], and tags are categoricals. Missing floats are NaN. Integers and booleans
        with missing values have pandas' nullable types, so they stay exact.
        """
        import pandas

        return pandas.DataFrame(
            {name: _to_series(form[0], [_Chunk(rows, *columns[at]) for rows, columns in self._batches])
             for at, (name, form) in enumerate(self._schema)}, copy=False)


class Stream(_Rows):
    """The rows of one statement, fetched as they are read. It can be read once, by one thread at a time.

    It has a connection of its own, which closes after the last row, with close(), or when the stream is freed.
    """

    def __enter__(self) -> "Stream":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<millrace.Stream: {', '.join(self.columns)}>"

    def __iter__(self) -> Iterator[tuple[Any, ...]]:
        """The remaining rows, as those of a Result."""
        for batch in self.batches():
            yield from batch

    def batches(self) -> Iterator[Result]:
        """The remaining rows, in pieces of up to 65,536."""
        while batch := Result(self._transport, self._transport.read(self._handle, 1)):
            yield batch
        warn_query(self._transport.warnings(self._handle))

    def to_pandas(self) -> "pandas.DataFrame":
        """The remaining rows, as Result.to_pandas() returns them."""
        result = Result(self._transport, self._transport.read(self._handle, sys.maxsize))
        warn_query(self._transport.warnings(self._handle))
        return result.to_pandas()

    def close(self) -> None:
        """Cancel the query."""
        self._transport.close_stream(self._handle)
