"""Running the programs under test. MILLRACE_BIN names their folder; the default is that of the preset dev."""
import json
import os
import pathlib
import re
import signal
import subprocess
from typing import Any, Callable, Optional

from .applied import is_change, wait_applied
from .waiting import COMMAND_PAUSE, TIMEOUT, wait_until

ROOT = pathlib.Path(__file__).resolve().parents[2]
BIN = pathlib.Path(os.environ.get("MILLRACE_BIN", ROOT / "build/dev/bin")).resolve()

# A commit must not pass once and fail later by chance, so all random choices of the tests derive from this number.
# The sweep `search` runs each test file that mentions it with a new value below 2^31.
SEED = int(os.environ.get("SEED") or 1)

# A sanitizer's report must fail the test that provoked it.
SANITIZERS = {"UBSAN_OPTIONS": "halt_on_error=1:exitcode=99",
              "TSAN_OPTIONS": f"halt_on_error=1:exitcode=99:suppressions='{ROOT}/tests/support/tsan_suppressions.txt'",
              "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":exitcode=99"}
os.environ["TZ"] = "UTC"  # Elsewhere, an import of times without an offset needs --zone.
ENVIRONMENT = os.environ | SANITIZERS


def repetitions(variable: str, usual: int) -> int:
    """How often a test repeats one random step: this environment variable, else `usual`.

    With AddressSanitizer it is half of that, rounded up. The steps cost several times as much there, and run the
    same code each time.
    """
    if variable in os.environ:
        return int(os.environ[variable])
    daemon = BIN / "millraced"
    return (usual + 1) // 2 if daemon.exists() and b"__asan_init" in daemon.read_bytes() else usual


def words_of(command: tuple[Any, ...]) -> list[str | bytes]:
    return [word if isinstance(word, bytes) else str(word) for word in command]


def overridden(*words: Any) -> list[Any]:
    """The arguments, with only the last occurrence of each option. An option has at most one value."""
    groups: dict[object, list[Any]] = {}
    option = None
    for at, word in enumerate(words):
        if str(word).startswith("--"):
            groups[option := word] = [word]
        else:
            groups.setdefault(option or at, []).append(word)
            option = None
    return [word for group in groups.values() for word in group]


def extended(environment: Optional[dict[str, str]]) -> dict[str, str]:
    return os.environ | SANITIZERS | (environment or {})


def spawn(*command: Any, environment: Optional[dict[str, str]] = None, **options: Any) -> "subprocess.Popen[Any]":
    """Start a program with `environment` added to that of the tests. The options are those of subprocess.Popen."""
    return subprocess.Popen(words_of(command), env=extended(environment), **options)


def request_stop(process: "subprocess.Popen[Any]", number: int = signal.SIGTERM) -> None:
    """Send a signal as soon as the program handles it. Sent earlier, it would kill a program that is still loading.

    A node blocks SIGTERM instead of catching it, and then ignores SIGPIPE. Only the latter is a reliable sign: the
    allocator's threads block signals before main(), and a thread in sigwait() shows none as blocked.
    """
    def has(mask: str, wanted: int) -> bool:
        status = pathlib.Path(f"/proc/{process.pid}/status").read_text()
        return bool(int(status.split(f"{mask}:")[1].split()[0], 16) >> (wanted - 1) & 1)

    def is_handled() -> bool:
        return (process.poll() is not None or has("SigCgt", number)
                or number == signal.SIGTERM and has("SigIgn", signal.SIGPIPE))

    wait_until(is_handled, f"{process.args!r} does not handle signal {number}")
    process.send_signal(number)


def run(*command: Any, data: Any = None, environment: Optional[dict[str, str]] = None,
        **options: Any) -> "subprocess.CompletedProcess[Any]":
    """Run a program with `data` as its input, and capture its output as text, unless the options say otherwise.

    After a `millrace` command that has changed a site, it returns only once all nodes have applied the change.
    """
    defaults: dict[str, Any] = dict(stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=TIMEOUT)
    words = words_of(command)
    result = subprocess.run(words, input=data, env=extended(environment), check=False, **defaults | options)
    program, *arguments = map(os.fsdecode, words)
    if result.returncode == 0 and program.endswith("/millrace") and is_change(arguments):
        wait_applied()
    return result


def millrace(*arguments: Any, **options: Any) -> "subprocess.CompletedProcess[Any]":
    """Run the command-line tool. Cluster.run() and Node.run() add an address."""
    return run(BIN / "millrace", *arguments, **options)


def must(result: "subprocess.CompletedProcess[Any]") -> Any:
    """The standard output of a program that has to succeed."""
    assert result.returncode == 0, f"{result.args} exited with {result.returncode}\n{result.stdout}\n{result.stderr}"
    return result.stdout


def wait_success(command: Callable[[], "subprocess.CompletedProcess[Any]"]) -> Any:
    """The output of a command such as `millrace status`, which fails for as long as an election takes."""
    results = []

    def succeeds() -> bool:
        results.append(command())
        return results[-1].returncode == 0

    wait_until(succeeds, lambda: results[-1], pause_max=COMMAND_PAUSE)
    return results[-1].stdout


def output_of(*command: Any, **options: Any) -> str:
    """Run a tool that has to succeed and may take minutes, such as a compiler or a package manager."""
    options.setdefault("data", "")
    return str(must(run(*command, timeout=10 * TIMEOUT, **options)))


SURPLUS = "or else rows were applied twice"  # From a note of the load generator.


class Load(subprocess.Popen):
    """A running load generator. Unless it `is_guarded`, it shares the database "default" with the test's own rows."""

    def __init__(self, *arguments: Any, programs: pathlib.Path = BIN,
                 environment: Optional[dict[str, str]] = None, is_guarded: bool = False) -> None:
        if not is_guarded:
            arguments = ("--db", "default", "--quiet", *arguments)
            environment = {"MILLRACE_FAULT": "loadgen.any_database:broken:1", **(environment or {})}
        super().__init__(words_of((programs / "millrace-loadgen", *overridden("--quiet", *arguments))),
                         text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=extended(environment))

    def stop(self) -> "Load":
        """End the writes early. The generator still awaits its responses, verifies and reports."""
        request_stop(self, signal.SIGINT)
        return self

    def output(self, code: int = 0, alone: bool = True) -> str:
        """Wait for it to exit with this code, and return what it printed.

        If it was the only writer, a surplus of applied rows means that rows were applied twice.
        """
        try:
            text = self.communicate(timeout=2 * TIMEOUT)[0]
        finally:
            self.kill()
        assert self.returncode == code, text
        assert not (alone and code == 0 and SURPLUS in text), text
        return str(text)

    def verified(self) -> str:
        """The output of a run with --verify, in which every acknowledged row must be stored exactly once."""
        text = self.output()
        print(text)
        assert "lost 0, doubled 0, invented 0" in text, text
        return text

    def summary(self, code: int = 0) -> dict[str, Any]:
        """The summary of a run with --json -.

        The errors of its queries include those that were overdue, as on a starved machine. "overdue" is their number.
        """
        text = self.output(code)
        summary = dict(json.JSONDecoder().raw_decode(text, text.index("\n{") + 1)[0])
        if "queries" in summary:
            summary["queries"]["overdue"] = sum(map(int, re.findall(r"(\d+) queries were overdue", text)))
        return summary


def cannot_run(reason: str) -> None:
    """Skip a test that this machine cannot run. In CI that is a failure."""
    import pytest  # Scripts use this module too.
    if os.environ.get("CI") == "true":
        pytest.fail(reason)
    pytest.skip(reason)
