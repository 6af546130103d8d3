"""Finding and running the third-party programs. tests/support/install_deps.sh installs Debian's."""
import contextlib
import fcntl
import http.server
import importlib.util
import pathlib
import shutil
import subprocess
import threading
from typing import Any, Iterator

from harness import ROOT, TIMEOUT, cannot_run, output_of, spawn
from harness.nodejs import require_nodejs

HOST = "127.0.0.1"
DOWNLOADS = ROOT / "build/clients"


def require(purpose: str, *programs: str | pathlib.Path, modules: tuple[str, ...] = ()) -> None:
    """The test cannot run without these programs and Python modules, which this purpose of install_deps.sh has."""
    missing = [name for name in programs if not shutil.which(name)]
    missing += [name for name in modules if not importlib.util.find_spec(name)]
    if missing:
        cannot_run(f"{missing[0]} is missing: run tests/support/install_deps.sh {purpose}")


@contextlib.contextmanager
def locked(name: str) -> Iterator[None]:
    """Parallel tests take turns at a folder that they share."""
    DOWNLOADS.mkdir(parents=True, exist_ok=True)
    with open(DOWNLOADS / f"{name}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def download(name: str, *command: str) -> pathlib.Path:
    """Let a package manager fill build/clients/NAME, unless it has done so."""
    folder = DOWNLOADS / name
    record = folder / "command.txt"
    with locked(name):
        if not record.exists() or record.read_text() != " ".join(command):
            if not shutil.which(command[0]):
                cannot_run(f"{name} cannot be installed: put {command[0]} on the PATH")
            shutil.rmtree(folder, ignore_errors=True)
            output_of(*command, "--prefix", folder)
            record.write_text(" ".join(command))
    return folder


def node_modules(name: str, *packages: str) -> pathlib.Path:
    """The folder that has these packages from npm. None of their scripts is executed."""
    require_nodejs()
    return download(name, "npm", "install", "--ignore-scripts", "--no-audit", "--no-fund", *packages) / "node_modules"


@contextlib.contextmanager
def daemon(*command: Any) -> Iterator[None]:
    with spawn(*command, stdin=subprocess.DEVNULL) as process:
        try:
            yield
        finally:
            process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(TIMEOUT)
            process.kill()


@contextlib.contextmanager
def serving(server: http.server.HTTPServer) -> Iterator[int]:
    """Run a server in a thread, and yield its port."""
    with server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server.server_port
        finally:
            server.shutdown()
