"""Processes of millrace.parquet that start quickly.

Importing pyarrow and pandas takes longer than most exports. So a server imports them once, and forks each exporter.
"""
import multiprocessing
import os
import sys
import tempfile

from millrace import parquet

SERVER = multiprocessing.get_context("forkserver")
SERVER.set_forkserver_preload(["millrace.parquet", "pandas", "pyarrow.compute", "pyarrow.parquet"])


def run_main(arguments: list[str], output: str) -> None:
    for stream in sys.stdout, sys.stderr:
        os.dup2(os.open(output, os.O_WRONLY | os.O_APPEND), stream.fileno())
    sys.exit(parquet.main(arguments))


def export(arguments: list[str], timeout: float) -> tuple[int, str]:
    """The exit code, and both streams of output."""
    with tempfile.NamedTemporaryFile("r") as output:
        process = SERVER.Process(target=run_main, args=(arguments, output.name))
        process.start()
        process.join(timeout)
        process.kill()
        process.join()
        assert process.exitcode is not None
        return process.exitcode, output.read()
