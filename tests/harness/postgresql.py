"""A PostgreSQL server that loads the extension from the build folder. It listens on a Unix socket only."""
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
from typing import Any, Optional

from .programs import BIN, SANITIZERS, cannot_run, output_of, spawn
from .waiting import TIMEOUT, wait_until

TREE = BIN.parent / "postgresql"
# The prefix of another server, in which the extension is installed. Only Debian's can load it from the build folder.
PREFIX = os.environ.get("MILLRACE_POSTGRESQL")
CRASH = re.compile(r"terminated by signal|exited with exit code 99|Sanitizer|runtime error:|TRAP:")


def sanitizer_environment(module: pathlib.Path, folder: pathlib.Path) -> dict[str, str]:
    """The variables with which an ordinary server can load a module that was built with AddressSanitizer."""
    runtime = re.search(r"=> (\S*/libasan\S*)", output_of("ldd", module))
    if runtime is None:
        return {}
    # Without this library, the runtime would start inside p11-kit's call of gettext, and corrupt its lock.
    early = folder / "early.so"
    output_of("cc", "-shared", "-fPIC", "-fsanitize=address", "-Wl,-z,initfirst", "-o", early, "-x", "c", "-",
              data="int early;")
    # PostgreSQL frees nothing when it exits.
    return {"LD_PRELOAD": f"{runtime[1]} {early}", "ASAN_OPTIONS": SANITIZERS["ASAN_OPTIONS"] + ":detect_leaks=0"}


def keep_coverage(prefix: pathlib.Path, name: str) -> None:
    """The server's account cannot write to the build folder, so gcov's counts are copied there, beside their notes."""
    for counts in prefix.rglob("*.gcda"):
        original = "/" / counts.relative_to(prefix)
        folder = original.parent / f"{name}.counts"
        folder.mkdir(exist_ok=True)
        shutil.copy(counts, folder)
        shutil.copy(original.with_suffix(".gcno"), folder)


class Session:
    """A connection in autocommit mode. Calling it runs SQL, and returns the rows."""

    def __init__(self, connection: Any) -> None:
        self.connection, self.cursor = connection, connection.cursor()
        connection.autocommit = True
        connection.set_client_encoding("UTF8")

    def __call__(self, text: str, *parameters: Any) -> list[Any]:
        self.cursor.execute(text, parameters or None)
        return self.cursor.fetchall() if self.cursor.description else []

    def value(self, text: str, *parameters: Any) -> Any:
        (value,), = self(text, *parameters)
        return value

    def error(self, text: str, *parameters: Any) -> str:
        """The whole report of a statement that has to fail, but must leave the session usable."""
        try:
            rows = self(text, *parameters)
        except self.connection.Error as error:
            assert self.value("SELECT 1") == 1
            return str(error.pgerror)
        raise AssertionError(f"{text} returned {rows[:5]}")

    def plan(self, text: str) -> str:
        return "\n".join(line for line, in self(f"EXPLAIN (ANALYZE, VERBOSE, COSTS OFF, TIMING OFF) {text}"))

    def warnings(self) -> str:
        """The warnings since the last call."""
        text = "".join(self.connection.notices)
        self.connection.notices.clear()
        return text

    def process(self) -> pathlib.Path:
        return pathlib.Path(f"/proc/{self.connection.get_backend_pid()}")


class Postgresql:
    """As a context manager it stops itself, and checks that no backend has crashed."""

    def __init__(self, environment: Optional[dict[str, str]] = None, tree: pathlib.Path = TREE,
                 is_stock: bool = False) -> None:
        modules = sorted(tree.glob("usr/lib/postgresql/*/lib/millrace.so"))
        programs = pathlib.Path("/", modules[-1].relative_to(tree)).parents[1] / "bin" if modules else tree
        if PREFIX:
            programs, modules = pathlib.Path(PREFIX, "bin"), [pathlib.Path(PREFIX, "lib/millrace.so")]
        if not (programs / "postgres").exists():
            cannot_run("it needs PostgreSQL and its headers: run tests/support/install_deps.sh test")
        self.sessions: list[Session] = []
        # PostgreSQL does not run as root, and its account can enter neither pytest's folders nor every checkout.
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="millrace-sql."))
        account: dict[str, Any] = {"user": "postgres", "group": "postgres"} if os.geteuid() == 0 else {}
        if account:
            shutil.chown(self.dir, **account)
        output_of(programs / "initdb", "--no-sync", "--encoding=UTF8", "--locale=C.UTF-8", "--username=postgres",
                  "--auth=trust", self.dir / "data", cwd=self.dir, **account)
        environment = sanitizer_environment(modules[-1], self.dir) | (environment or {})
        environment["GCOV_PREFIX"] = str(self.dir / "coverage")
        settings = {"listen_addresses": "", "unix_socket_directories": self.dir}
        if not is_stock:
            settings |= {"fsync": "off", "jit": "off", "timezone": "UTC"}
        if not PREFIX:
            settings["extension_destdir"] = shutil.copytree(tree, self.dir / "extension")
        self.log = self.dir / "log"
        with self.log.open("w") as log:
            self.process = spawn(programs / "postgres", "-D", self.dir / "data",
                                 *(f"--{name}={value}" for name, value in settings.items()), environment=environment,
                                 cwd=self.dir, stdout=log, stderr=subprocess.STDOUT, **account)
        try:
            wait_until(lambda: "ready to accept" in self.log.read_text(), self.log.read_text)
        except BaseException:
            self.process.kill()
            raise
        self.programs = programs

    def connect(self, database: str = "postgres", user: str = "postgres") -> Session:
        import psycopg2  # type: ignore[import]
        self.sessions.append(Session(psycopg2.connect(host=str(self.dir), dbname=database, user=user)))
        return self.sessions[-1]

    def new_database(self, options: str = "") -> Session:
        """A session in a new database that has the extension."""
        name = f"db{len(self.sessions)}"
        admin = self.connect()
        admin(f"CREATE DATABASE {name} TEMPLATE template0 {options}")
        admin.connection.close()
        sql = self.connect(name)
        sql("CREATE EXTENSION millrace")
        return sql

    def __enter__(self) -> "Postgresql":
        return self

    def __exit__(self, *_: Any) -> None:
        self.process.send_signal(signal.SIGINT)  # Open sessions end too, with whatever they hold.
        self.process.wait(TIMEOUT)
        log = self.log.read_text(errors="replace")
        keep_coverage(self.dir / "coverage", self.dir.name)
        shutil.rmtree(self.dir)
        crash = CRASH.search(log)
        assert not crash, log[max(crash.start() - 1000, 0):crash.start() + 5000]
