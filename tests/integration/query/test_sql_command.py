"""`millrace sql` and its private server. tests/bi has `serve`, and tests/package the installed command."""
import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile

import pytest

from harness import BIN, ROOT, TIMEOUT, Cluster, cannot_run, millrace, must, run, spawn, wait_success, wait_until
from harness.tls import Pki, configure, settings, uri

SUM = "SELECT sum(temp) FROM sensor"


class Site:
    """A node that demands TLS and identity, and a folder with a short path that the user postgres can enter."""

    def __init__(self, cluster, folder):
        self.node, self.pki, self.folder = cluster.nodes[0], Pki(cluster.dir / "pki"), folder
        self.pki.node(1)
        self.pki.leaf("analyst", uri("client/analyst"))
        configure(self.node, "access: {required: true}\n" + settings(self.pki, self.node, "demand"))
        self.node.start()
        self.socket = ("--node", self.node.dir / "admin.sock")
        wait_success(lambda: millrace("role", "set", "analyst", "reader", "--db", "plant", *self.socket))
        self.token = must(millrace("token", "add", "analyst", *self.socket)).strip()
        must(millrace("write", "--db", "plant", *self.socket,
                      data="sensor,device=a temp=1.5 1\nsensor,device=b temp=2 2\n"))
        self.network = ("--node", f"127.0.0.1:{self.node.native}")
        self.state = folder / "my state"
        self.environment = {"MILLRACE_CONFIG": "", "MILLRACE_SQL_DESTDIR": str(folder / "extension"),
                            "PSQLRC": os.devnull, "PGHOST": "/nowhere"}

    def words(self, *arguments):
        defaults = [word for pair in (("--db", "plant"), ("--dir", self.state)) if pair[0] not in arguments
                    for word in pair]
        return BIN / "millrace", "sql", *defaults, *arguments, "--", "-Atq"

    def sql(self, *arguments, environment=None, **options):
        return run(*self.words(*arguments), environment=self.environment | (environment or {}), **options)

    def session(self, *arguments):
        return spawn(*self.words(*arguments), environment=self.environment, stdin=subprocess.PIPE,
                     stdout=subprocess.PIPE, text=True, start_new_session=True)

    def processes(self):
        """The command lines of the server, the sessions and the relays, by process."""
        found = {}
        for path in pathlib.Path("/proc").glob("[0-9]*/cmdline"):
            try:
                if bytes(self.state) in (words := path.read_bytes()):
                    found[int(path.parent.name)] = words
            except OSError:
                pass
        return found


def ask(session, statement):
    print(statement + ";", file=session.stdin, flush=True)
    return session.stdout.readline().strip()


@pytest.fixture(name="site", scope="module")
def start_site(tmp_path_factory):
    if not list((BIN.parent / "postgresql").rglob("millrace.so")):
        cannot_run("the PostgreSQL extension was not built")
    if b"__asan_init" in (BIN / "millrace").read_bytes():
        pytest.skip("an ordinary server cannot load a sanitized extension")
    with tempfile.TemporaryDirectory() as name, Cluster(tmp_path_factory.mktemp("site"), nodes=1, shards=1) as cluster:
        os.chmod(name, 0o755)
        shutil.copytree(BIN.parent / "postgresql", f"{name}/extension")
        site = Site(cluster, pathlib.Path(name))
        yield site
        wait_until(lambda: not site.processes(), site.processes)


def test_the_example_of_the_manual(site):
    script, promised = re.findall(r"```sh\n(.*?)```\n\n```text\n(.*?)```", (ROOT / "docs/query/sql.md").read_text(),
                                  re.DOTALL)[0]
    wrapper = """millrace() { if [ "$1" = sql ]; then set -- "$@" --dir "$STATE"; fi; "$PROGRAM" "$@"; }\n"""
    printed = must(run("bash", "-ec", wrapper + script.replace("plant", "manual"), cwd=site.folder,
                       environment=site.environment | {"STATE": str(site.state), "PROGRAM": str(BIN / "millrace"),
                                                       "MILLRACE_NODE": str(site.socket[1])}))
    assert printed.split()[-len(promised.split()):] == promised.split()


def test_input_and_exit_code_are_those_of_psql(site):
    (site.folder / "a.sql").write_text("SELECT 2;")
    assert must(site.sql(*site.socket, "-c", "SHOW listen_addresses", "-f", "a.sql", "-c", SUM,
                         cwd=site.folder)) == "\n2\n3.5\n"
    done = site.sql(*site.socket, data=f"{SUM};\n\\set ON_ERROR_STOP on\nSELECT 1 / 0;")
    assert (done.returncode, done.stdout) == (3, "3.5\n") and "division by zero" in done.stderr
    assert not (site.state / "data/postmaster.pid").exists()


def test_credentials_come_from_the_client_file_or_options(site):
    config = site.folder / "client.conf"
    config.write_text(f"node = {site.network[1]}\ntls-ca = {site.pki.path('ca.crt')}\ntoken = {site.token}\n")
    assert must(site.sql("-c", SUM, environment={"MILLRACE_CONFIG": str(config)})) == "3.5\n"
    assert must(site.sql(*site.network, *site.pki.flags("analyst"), "-c", SUM)) == "3.5\n"


def test_sessions_share_the_server_and_show_no_token(site):
    login = (*site.network, "--tls-ca", site.pki.path("ca.crt"), "--token", site.token)
    with site.session(*login) as first, site.session(*login) as second:
        assert ask(first, SUM) == ask(second, SUM) == "3.5"
        assert not any(site.token.encode() in words for words in site.processes().values())
        assert ask(first, "\\! env | grep -c MILLRACE_TOKEN") == "0"
        refused = site.sql(*site.socket, "-c", SUM)
        assert refused.returncode == 1 and "other nodes or credentials" in refused.stderr
        first.communicate(timeout=TIMEOUT)
        assert ask(second, SUM) == "3.5"
    assert (first.returncode, second.returncode) == (0, 0) and not (site.state / "data/postmaster.pid").exists()
    assert site.token not in (site.state / "data/server.log").read_text()


def test_own_tables_survive_kill_9_and_a_reused_process_number(site):
    with site.session(*site.socket) as session:
        assert ask(session, "CREATE TABLE kept AS SELECT 7 AS n; TABLE kept") == "7"
        os.killpg(session.pid, signal.SIGKILL)
    with site.session(*site.socket) as session:  # It finds the server running.
        assert ask(session, f"INSERT INTO kept VALUES (8); {SUM}") == "3.5"
        pid_file = site.state / "data/postmaster.pid"
        pid, rest = pid_file.read_text().split("\n", 1)
        children = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
        os.killpg(session.pid, signal.SIGKILL)
        for process in (pid, *children):
            with contextlib.suppress(ProcessLookupError):  # The session's backend exits by itself.
                os.kill(int(process), signal.SIGKILL)
    wait_until(lambda: not any(run("grep", "-q", "postgres", f"/proc/{child}/cmdline").returncode == 0
                               for child in (pid, *children)), "the server survives")
    with spawn("sleep", "600", **({"user": "postgres"} if os.geteuid() == 0 else {})) as other:
        try:
            pid_file.write_text(f"{other.pid}\n{rest}")
            assert must(site.sql(*site.socket, "-c", "SELECT sum(n) FROM kept")) == "15\n"
            assert other.poll() is None
        finally:
            other.kill()


def test_a_cluster_of_another_major_version_is_left_alone(site):
    old = site.folder / "old"
    (old / "data").mkdir(parents=True)
    (old / "data/PG_VERSION").write_text("11\n")
    done = site.sql(*site.socket, "--dir", old)
    assert done.returncode == 1 and "install postgresql-11 and postgresql-11-millrace" in done.stderr
    assert [path.name for path in old.rglob("*")] == ["data", "PG_VERSION"]


def test_mistakes_are_explained(site):
    for arguments, code, message in (
            ((*site.socket, "--db", "plnat"), 1, r'no database "plnat".*--db: .*plant'),
            ((*site.socket, "--db", "plant/tpyo"), 1, "not found: plant/tpyo"),
            ((*site.network, "--tls-ca", site.pki.path("ca.crt")), 1, "denied"),
            ((*site.socket, "--dir", site.folder), 1, "has other files"),
            ((*site.socket, "--dir", site.folder / ("x" * 80)), 1, "cannot hold a socket"),
            ((*site.socket, SUM), 2, "needs -c"),
            ((*site.socket, "--port", "5433"), 2, "belong to millrace sql serve")):
        done = site.sql(*arguments)
        assert done.returncode == code and re.search(message, done.stderr), done
    assert not list(site.state.glob("*tpyo*"))


def test_a_reader_of_one_database_learns_how_to_list_it(site):
    login = (*site.network, *site.pki.flags("analyst"))
    assert "limited to some databases; the query SHOW DATABASES" in millrace("db", "list", *login).stderr
    assert "plant" in must(millrace("query", *login, "SHOW DATABASES"))


def test_the_reader_of_serve_gets_a_database_of_any_name(site):
    """The rest of `serve` needs systemd. The server here has no token yet."""
    database = "Süd, 'a\\b'"
    must(millrace("write", "--db", database, *site.socket, data="sensor temp=1 1\n"))
    must(run("/usr/bin/python3", "-Bc", """if True:
        import sys, types, connection, serve
        admin = connection.Connection(sys.argv[1], sys.argv[2], 30000, sys.argv[3], sys.argv[4], "", "", "")
        server = types.SimpleNamespace(sql=lambda *_: "")
        serve.enroll(admin, serve.network_connection(admin), server, "bi").check()""",
             BIN / "millrace", database, site.socket[1], site.pki.path("ca.crt"), cwd=ROOT / "client/cli/sql"))


def test_without_the_extension_it_names_the_package(site):
    if list(pathlib.Path("/usr/lib/postgresql").glob("*/lib/millrace.so")):
        pytest.skip("the extension is installed")
    done = site.sql(*site.socket, "--dir", site.folder / "new", environment={"MILLRACE_SQL_DESTDIR": "/nowhere"})
    assert done.returncode == 1 and re.search(r"apt install ./postgresql-\d+-millrace", done.stderr)
    assert not (site.folder / "new").exists()
