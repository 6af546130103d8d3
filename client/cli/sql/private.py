"""A user's own PostgreSQL server, which runs while at least one `millrace sql` does.

    DIR/data/          the cluster, with the user's tables, the server's log and its socket
    DIR/run/           only for root: relays and copies of TLS files, which the server could not open otherwise
    DIR/control.lock   exclusive while a session begins or ends
    DIR/sessions.lock  shared by all sessions; the one that can make it exclusive stops the server
    DIR/NAME.database  shared by the sessions of one database; it holds a hash of their connection

The server has no TCP port, and trusts whoever can enter DIR/data. The kernel releases the locks of a killed session, so
the next one finds a consistent state. Nothing here removes a cluster that has ever been started.
"""
import contextlib
import dataclasses
import fcntl
import os
import pathlib
import shlex
import shutil
import signal
import subprocess
import time
from typing import IO, Iterator

import postgresql
import relay
from connection import Connection, digest
from postgresql import Failure, Server, as_server, attempt, program, run

PORT = 5432  # It is only part of the socket's name.
FOLDER_MAX = 80  # Bytes. The path of a socket has at most 107.


def default_folder() -> str:
    if os.geteuid() == 0:
        return "/var/lib/millrace-sql"  # The server cannot enter root's home.
    state = os.environ.get("XDG_STATE_HOME", "")
    return os.path.join(state if os.path.isabs(state) else os.path.expanduser("~/.local/state"), "millrace/sql")


def is_alone(lock: IO[str]) -> bool:
    """Try to make a lock exclusive. If that fails, a shared lock on this file is lost."""
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


class Cluster:
    """The caller holds control() while it starts, joins or stops the server."""

    def __init__(self, folder: str) -> None:
        self.folder = pathlib.Path(os.path.realpath(folder))
        self.data = self.folder / "data"
        if len(os.fsencode(self.folder)) > FOLDER_MAX or set(',"$`\\\n') & set(str(self.folder)):
            raise Failure(f'{self.folder} cannot hold a socket: the path has more than {FOLDER_MAX} bytes, or one of '
                          ', " $ ` \\. Choose another with --dir')
        self.version = self.choose_version()
        self.server = Server(self.version, str(self.data), PORT)

    def choose_version(self) -> int:
        """The files of a cluster can be read only by the major version that made them."""
        if not self.data.exists():
            return postgresql.newest_version()
        text = attempt("cat", self.data / "PG_VERSION", **as_server()).stdout.strip()
        if not text.isdecimal():
            raise Failure(f"{self.data} is not a PostgreSQL cluster that you can open; choose another --dir")
        if not postgresql.is_usable(int(text)):
            raise Failure(f"{self.data} was made by PostgreSQL {text}, and nothing in it was changed. To use your own "
                          f"tables in it or to dump them, install postgresql-{text} and postgresql-{text}-millrace. "
                          f"To start without them, rename {self.folder} or choose another --dir")
        return int(text)

    def make_folder(self) -> None:
        self.folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        status = self.folder.stat()
        if status.st_uid != os.geteuid() or status.st_mode & 0o022:
            raise Failure(f"{self.folder} must belong to you, and nobody else may write to it; choose another --dir")
        if os.listdir(self.folder) and not (self.folder / "sessions.lock").exists():
            raise Failure(f"{self.folder} has other files; name a new or empty folder with --dir")
        if os.geteuid() == 0:
            os.chown(self.folder, 0, postgresql.server_user().pw_gid)
            self.folder.chmod(0o750)
            if attempt("test", "-x", self.folder, **as_server()).returncode != 0:
                raise Failure(f"root's server runs as the user postgres, who cannot enter {self.folder}; "
                              "choose another --dir")

    def open_lock(self, name: str) -> IO[str]:
        return open(self.folder / name, "a+", encoding="ascii", opener=lambda path, flags: os.open(path, flags, 0o600))

    @contextlib.contextmanager
    def control(self) -> Iterator[None]:
        with self.open_lock("control.lock") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            yield

    # ---- The server ----

    def create(self) -> None:
        """The cluster gets its name only when it is complete."""
        for abandoned in self.folder.glob("new-*"):
            shutil.rmtree(abandoned, ignore_errors=True)  # Its initdb may still be running.
        new = self.folder / f"new-{os.getpid()}"
        new.mkdir(mode=0o700)
        if options := as_server():
            os.chown(new, options["user"], options["group"])
        run(program(self.version, "initdb"), "-D", new, "-U", "postgres", "-E", "UTF8", "--locale=C.UTF-8",
            "--auth-local=trust", "--auth-host=reject", **options)
        new.rename(self.data)
        run("sync", self.folder)

    def is_server(self, pid: str) -> bool:
        """After a reboot, another process can have the number in postmaster.pid."""
        try:
            return b"\0-D\0%s\0" % os.fsencode(self.data) in pathlib.Path(f"/proc/{int(pid)}/cmdline").read_bytes()
        except (OSError, ValueError):
            return False

    def running_pid(self) -> str:
        """The server's process, or "". A killed session can leave one that is still starting or stopping."""
        deadline = time.monotonic() + postgresql.TIMEOUT_S
        while time.monotonic() < deadline:
            words = attempt("cat", self.data / "postmaster.pid", **as_server()).stdout.split()
            if not words or not self.is_server(words[0]):
                return ""
            if words[-1] == "ready":
                return words[0]
            time.sleep(0.1)
        raise Failure(f"PostgreSQL neither starts nor stops; see {self.data}/server.log")

    def start(self) -> str:
        """Returns the server's process."""
        if not self.data.exists():
            self.create()
        if pid := self.running_pid():
            return pid
        # PostgreSQL would take a reused process number for a running server. It detects the surviving processes of a
        # killed server by their shared memory, so it does not need these files for that.
        run("rm", "-f", self.data / "postmaster.pid", self.data / f".s.PGSQL.{PORT}.lock", **as_server())
        log = self.data / "server.log"
        attempt("mv", log, self.data / "server.log.1", **as_server())
        options = ["-h", "", "-p", str(PORT), "-k", f'"{self.data}"', "-c", "jit=off",
                   "-c", f"max_locks_per_transaction={postgresql.LOCKS_PER_TRANSACTION}"]
        if postgresql.is_in_destdir(self.version):
            if attempt("test", "-x", postgresql.DESTDIR, **as_server()).returncode == 0:
                options += ["-c", f"extension_destdir={postgresql.DESTDIR}"]
            elif not postgresql.is_usable(self.version, installed_only=True):
                raise Failure(f"the user postgres cannot read the extension in {postgresql.DESTDIR}; install the "
                              f"package postgresql-{self.version}-millrace, or run this as another user than root")
        done = attempt(program(self.version, "pg_ctl"), "start", "-D", self.data, "-l", log,
                       "-o", shlex.join(options), "-t", postgresql.TIMEOUT_S - 10, **as_server())
        if done.returncode != 0:
            raise Failure(f"PostgreSQL did not start, and nothing was erased. Remove the cause and try again, or "
                          f"choose another --dir. {log} ends with:\n"
                          + (attempt("tail", "-n", 8, log, **as_server()).stdout or done.stderr).rstrip())
        return self.running_pid()

    def stop(self) -> None:
        if self.running_pid():
            run(program(self.version, "pg_ctl"), "stop", "-D", self.data, "-m", "fast", **as_server())
        shutil.rmtree(self.folder / "run", ignore_errors=True)

    # ---- Sessions ----

    def lend(self, site: Connection, pid: str) -> Connection:
        """The same connection, through files that the server may open."""
        if os.geteuid() != 0:
            return site
        folder = self.folder / "run"
        folder.mkdir(exist_ok=True)
        if site.is_socket:
            path = folder / digest(os.fsencode(f"{pid} {site.nodes}"))
            relay.start(path, site.nodes, lambda: self.is_server(pid))
            return dataclasses.replace(site, nodes=str(path))

        def copy(source: str) -> str:
            content = pathlib.Path(source).read_bytes()
            new = folder / "new"
            new.write_bytes(content)
            os.chown(new, 0, postgresql.server_user().pw_gid)
            new.chmod(0o640)
            return str(new.rename(folder / f"{digest(content)}.pem"))

        ca, cert, key = (path and copy(path) for path in (site.tls_ca, site.tls_cert, site.tls_key))
        return dataclasses.replace(site, tls_ca=ca, tls_cert=cert, tls_key=key)

    def join(self, site: Connection, lock: IO[str]) -> None:
        """A database has one connection, so another one would redirect the sessions that are open."""
        fingerprint = digest(ascii((site.nodes, site.tls_cert, site.token)).encode())
        lock.seek(0)
        if is_alone(lock):
            lock.truncate()
            print(fingerprint, file=lock, flush=True)
        elif lock.read().strip() != fingerprint:
            raise Failure(f'another `millrace sql` is using "{site.database}" with other nodes or credentials; '
                          "end it, or choose another --dir")
        fcntl.flock(lock, fcntl.LOCK_SH)
        lent = self.lend(site, self.start())
        self.server.create_database(site.name)
        lent.attach(self.server)


def psql(server: Server, database: str, arguments: list[str], locks: list[int]) -> int:
    """It inherits the locks, so its server stays up even if this process is killed."""
    redirecting = ("PGHOSTADDR", "PGSERVICE", "PGREQUIREPEER", "PGREQUIREAUTH", "PGCHANNELBINDING", "PGGSSENCMODE")
    environment = {name: value for name, value in os.environ.items() if name not in redirecting}
    with subprocess.Popen([program(server.version, "psql"), *arguments], pass_fds=locks,
                          env=environment | server.variables(database)) as process:
        signal.signal(signal.SIGINT, signal.SIG_IGN)  # The terminal sends it to psql too, which cancels its query.
        for number in (signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, lambda received, _: process.send_signal(received))
    return process.returncode if process.returncode >= 0 else 128 - process.returncode


def run_psql(site: Connection, folder: str, arguments: list[str]) -> int:
    """Returns psql's exit code."""
    cluster = Cluster(folder or default_folder())
    site.check()
    umask = os.umask(0o022)  # The server has to enter the folders that root makes for it.
    cluster.make_folder()
    with cluster.open_lock("sessions.lock") as sessions, cluster.open_lock(f"{site.name}.database") as database:
        try:
            with cluster.control():
                fcntl.flock(sessions, fcntl.LOCK_SH)
                cluster.join(site, database)
            os.umask(umask)
            return psql(cluster.server, site.name, arguments, [sessions.fileno(), database.fileno()])
        finally:
            with cluster.control():
                fcntl.flock(database, fcntl.LOCK_UN)
                if is_alone(sessions):
                    cluster.stop()
                fcntl.flock(sessions, fcntl.LOCK_UN)
