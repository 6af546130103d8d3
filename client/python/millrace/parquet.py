"""Keep a folder or an S3 prefix of Parquet files up to date with a database, for DuckDB, Spark and Trino."""
import argparse
import functools
import math
import re
import signal
import sys
import time
from collections.abc import Callable
from typing import TYPE_CHECKING, TypeVar

from . import Client, DeniedError, Error, TimedOutError, UnavailableError, _transport, connect
from ._parquet_layout import ExportError, State

if TYPE_CHECKING:
    from ._parquet_target import Target

_T = TypeVar("_T")
_PYARROW = 17  # The first release that can add to a footer after the rows are written.
_VERIFY_SECONDS = 24 * 3600
_CREDENTIALS = re.compile(r"token-file|tls|certificate|\.(crt|key|pem)\b", re.IGNORECASE)
_EPILOG = """Credentials come from the environment: MILLRACE_TOKEN or client.conf, and AWS_ACCESS_KEY_ID with
AWS_SECRET_ACCESS_KEY or another source of the AWS SDK. Exit codes: 0 up to date, 1 failed, 2 wrong usage,
3 the files lack rows that the site no longer has, 4 another exporter uses the target."""


def _say(text: str) -> None:
    print("millrace.parquet: " + "".join(char if char.isprintable() else "?" for char in text), file=sys.stderr,
          flush=True)


class _Once(argparse.Action):
    """Store the value of an option, unless it has been given before."""

    has_value = False

    def __call__(self, parser: argparse.ArgumentParser, namespace: argparse.Namespace, values: object,
                 option_string: str | None = None) -> None:
        if self.has_value:
            parser.error(f"{option_string} may be given only once")
        self.has_value = True
        setattr(namespace, self.dest, values)


def _parse(arguments: list[str] | None) -> argparse.Namespace:
    """No message repeats an argument that could be a secret."""
    parser = argparse.ArgumentParser("python3 -m millrace.parquet", description=__doc__, epilog=_EPILOG,
                                     allow_abbrev=False)
    parser.register("action", None, _Once)
    add = parser.add_argument
    add("target", metavar="DIR_OR_S3_URL", help="a folder, or s3://BUCKET/PREFIX")
    add("--db", required=True, help="the database, or DATABASE/POLICY if it has several retention policies")
    add("--table", action="append", default=[], help="export only this table; may be repeated")
    add("--partition-by", metavar="TAG", default="", help="write separate files for each value of this tag")
    add("--every", metavar="SECONDS", type=float, help="keep running, and pause so long between passes")
    add("--verify", action="store_true",
        help="also erase the rows that were deleted in the site, except pruned ones, replace missing files and detect "
             "corrupt ones; with --every, once a day")
    add("--rebuild", action="store_true",
        help="export all rows again; if the database was restored or created again, also erase the rows that it lacks")
    add("--node", help="addresses or a connection string; default: $MILLRACE_NODE or client.conf")
    add("--token-file", metavar="FILE", help="a file with the token for the site")
    add("--s3-endpoint", metavar="URL", help="the server, if it is not AWS")
    add("--s3-region", metavar="REGION", help="the bucket's region; default: that of the AWS configuration")
    options, unknown = parser.parse_known_args(arguments)
    if unknown:
        name = re.match(r"--[a-z0-9-]+", unknown[0])
        parser.error(f"unknown option {name[0]}" if name else "too many arguments: name one target")
    if re.search(r"[?&;]token=|@", options.node or ""):
        parser.error("other users can see --node: pass the token with --token-file or $MILLRACE_TOKEN")
    is_s3 = options.target.startswith("s3://")
    if is_s3 and not re.fullmatch(r"s3://[\w.-]+(/[^/?@]+)*/?", options.target):
        parser.error("an S3 target is s3://BUCKET/PREFIX; credentials belong in $AWS_ACCESS_KEY_ID and "
                     "$AWS_SECRET_ACCESS_KEY")
    if not is_s3 and (not options.target or re.match(r"\w+:/", options.target)):
        parser.error("the target must be a folder, or start with s3://")
    if not is_s3 and (options.s3_endpoint or options.s3_region):
        parser.error("--s3-endpoint and --s3-region require a target that starts with s3://")
    if options.s3_endpoint is not None and not re.fullmatch(r"https?://[^/?@]+/?", options.s3_endpoint):
        parser.error("--s3-endpoint must be http://HOST[:PORT] or https://HOST[:PORT], without credentials")
    if options.every is not None and not 0 < options.every <= _VERIFY_SECONDS:
        parser.error(f"--every must be more than 0 and at most {_VERIFY_SECONDS} seconds")
    if options.rebuild and options.every is not None:
        parser.error("with --every, each restart would rebuild, and erase the rows that a restored site lacks: run "
                     "--rebuild once by itself")
    return options


def _require_pyarrow() -> None:
    remedy = f"run `pip install 'pyarrow>={_PYARROW}'`, on Debian in a virtual environment with --system-site-packages"
    try:
        import pyarrow
        import pyarrow.compute
        import pyarrow.parquet
    except ImportError as error:
        raise ExportError(f"this command needs pyarrow ({error}): {remedy}") from None
    if int(pyarrow.__version__.partition(".")[0]) < _PYARROW:
        raise ExportError(f"pyarrow {pyarrow.__version__} is too old: {remedy}")


def _connect(options: argparse.Namespace) -> Client:
    client = connect(options.node, database=options.db, token_file=options.token_file)
    if client.transport != "native":
        raise ExportError("this command cannot use HTTP: pass the native addresses of the nodes")
    return client


def _run_pass(options: argparse.Namespace, target: "Target", verify: bool) -> int:
    from ._parquet_export import Pass, check_policies

    target.recover()
    with _connect(options) as client:
        check_policies(client, options.db, options.table)
        report = Pass(client, target).run(verify)
    for text in [*report.failures.values(), *report.warnings, *report.notes]:
        _say(text)
    if report.written or report.removed or options.every is None:
        print(f"files written: {report.written}, removed: {report.removed}; values written: {report.values}",
              flush=True)
    return 1 if report.failures else 3 if report.warnings else 0


def _persist(options: argparse.Namespace, work: Callable[[], _T], has_logged_in: bool = True) -> _T:
    """With --every, repeat the work until the site and the storage are available.

    Credentials that have worked once may fail for a moment while they are renewed.
    """
    while True:
        try:
            return work()
        except (Error, OSError) as error:
            # A position that is out of sequence is opened again, which either succeeds or names the cause.
            may_pass = (not isinstance(error, Error) or isinstance(error, UnavailableError | TimedOutError)
                        or error.code == "sequence"
                        or has_logged_in and (isinstance(error, DeniedError) or _CREDENTIALS.search(str(error))))
            if options.every is None or not may_pass:
                raise
            _say(f"{error}; trying again in {options.every:g} s")
        time.sleep(options.every)


def _check_database(options: argparse.Namespace) -> None:
    from ._parquet_export import check_policies, read_retention

    with _connect(options) as client:
        read_retention(client, options.db)
        check_policies(client, options.db, options.table)


def _claim(options: argparse.Namespace, target: "Target") -> None:
    from ._parquet_export import claim

    with _connect(options) as client:
        claim(client, target, State(options.db, options.partition_by, sorted(set(options.table))), options.rebuild)


def _finish(target: "Target") -> None:
    """Complete the files of an exporter that has died. That comes first, because the site may be gone for good."""
    from ._parquet_target import STATE

    if target.has_intents() and (data := target.read(STATE)) is not None:
        State.decode(data)  # It refuses the target of a later release.
        target.take_over()
        _say("completed the files of an interrupted export")


def _export(options: argparse.Namespace) -> int:
    from ._parquet_target import Target, is_new_folder

    open_target = functools.cache(lambda: Target(options.target, options.s3_endpoint, options.s3_region))
    if not is_new_folder(options.target):
        target = open_target()
        _persist(options, lambda: _finish(target))
    # A mistyped database must not end up in the state of a new target.
    _persist(options, lambda: _check_database(options), has_logged_in=False)
    target = open_target()
    _persist(options, lambda: _claim(options, target))
    verified = -math.inf
    while True:
        verify = options.verify and time.monotonic() - verified >= _VERIFY_SECONDS
        code = _persist(options, lambda: _run_pass(options, target, verify))
        if options.every is None:
            return code
        verified = time.monotonic() if verify else verified
        time.sleep(options.every)


def main(arguments: list[str] | None = None) -> int:
    """Run the command, and return its exit code."""
    options = _parse(arguments)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        if _transport.NATIVE is None:
            raise ExportError("this command needs the extension module, which the pure wheel lacks: install "
                              "python3-millrace, or build the package on Linux with a compiler")
        _require_pyarrow()
        return _export(options)
    except ExportError as error:
        _say(str(error))
        return error.exit_code
    except Error as error:
        _say(str(error))
    except OSError as error:
        _say(f"cannot update {options.target}: {error}")
    except KeyboardInterrupt:
        if options.every is not None:
            return 0
        _say("interrupted; the next run completes the export")
    return 1


if __name__ == "__main__":
    sys.exit(main())
