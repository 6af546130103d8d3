"""The lasting server for BI tools: Debian's cluster NN/millrace, with a read-only role for each database.

    /etc/millrace-sql/server.crt, server.key   the server's certificate
    /etc/millrace-sql/pg_hba.conf              TLS and SCRAM for all but the local user postgres
    /etc/millrace-sql/NAME.password            the password of the role NAME_reader
    /etc/millrace-sql/NAME.ca.crt              a copy of the site's CA, unless the server can read the original

The first three are written only if they are missing, so the operator can replace them. Each step first looks at what is
there, so a repetition completes an interrupted run. The server never gets the caller's own credentials.
"""
import base64
import dataclasses
import fcntl
import hashlib
import hmac
import ipaddress
import os
import pathlib
import re
import secrets
import socket
import time

import postgresql
from connection import Connection, digest
from postgresql import Failure, Server, as_server, attempt, identifier, literal, run, warn

CLUSTER = "millrace"
ETC = pathlib.Path("/etc/millrace-sql")
NODE_CA = "/etc/millrace/tls/ca.crt"
TIMER = "millrace-sql-refresh.timer"
TOKEN_WAIT_S = 10  # A new token reaches all nodes within a second.

HBA = """\
local    all  postgres       peer
hostssl  all  all       all  scram-sha-256
"""
# PostgreSQL does not start if its address is missing.
DROP_IN = """\
[Unit]
Wants=network-online.target
After=network-online.target
"""

changes: list[str] = []  # What this run has done, for the user.


def write(path: pathlib.Path, content: bytes, mode: int = 0o644, group: int = 0) -> None:
    """Replace a file atomically, unless it already has this content."""
    if path.exists() and path.read_bytes() == content:
        return
    path.parent.mkdir(exist_ok=True)
    new = path.with_name(path.name + ".new")
    with open(new, "wb", opener=lambda name, flags: os.open(name, flags, 0o600)) as file:
        os.fchown(file.fileno(), 0, group)
        os.fchmod(file.fileno(), mode)
        file.write(content)
        file.flush()
        os.fsync(file.fileno())
    new.rename(path)
    changes.append(f"wrote {path}")


def require_root(action: str) -> None:
    if os.geteuid() != 0:
        raise Failure(f"{action} manages a system service; run it with sudo")
    if not os.path.isdir("/run/systemd/system"):
        raise Failure(f"{action} needs systemd. Without it, run CREATE EXTENSION millrace and CALL millrace.attach() "
                      "in a server of your own")


# ---- The cluster ----

def find() -> Server | None:
    """pg_upgradecluster keeps the old cluster, so the newest is the one in use."""
    lines = run("pg_lsclusters", "--no-header").splitlines() if os.path.exists("/usr/bin/pg_lsclusters") else []
    found = [(int(words[0]), int(words[2])) for words in map(str.split, lines) if words[1] == CLUSTER]
    return Server(max(found)[0], "/var/run/postgresql", max(found)[1]) if found else None


def existing() -> Server:
    if server := find():
        return server
    raise Failure("nothing is served on this machine; see millrace sql serve")


def unit_of(server: Server) -> str:
    return f"postgresql@{server.version}-{CLUSTER}.service"


def is_active(unit: str) -> bool:
    return attempt("systemctl", "is-active", unit).returncode == 0


def configured(server: Server) -> dict[str, str]:
    text = run("pg_conftool", server.version, CLUSTER, "show", "all", **as_server())
    return {name: value.strip("'") for name, value in re.findall(r"^(\S+) = (.*)$", text, re.M)}


def configure(server: Server, settings: dict[str, str]) -> None:
    """`pg_conftool set` does not quote an IPv4 address, which then is a syntax error."""
    path = f"/etc/postgresql/{server.version}/{CLUSTER}/postgresql.conf"
    text = before = run("cat", path, **as_server())
    for name, value in settings.items():
        line = f"{name} = {value if value.isdecimal() else literal(value)}"
        text, count = re.subn(rf"^{name}\b.*", line, text, flags=re.M)
        text += "" if count else line + "\n"
    if text != before:
        run("sh", "-ec", 'cat >"$0.new"; sync "$0.new"; mv "$0.new" "$0"', path, data=text, **as_server())


def set_start_mode(server: Server, mode: str) -> None:
    """With "auto" the cluster starts at boot."""
    path = f"/etc/postgresql/{server.version}/{CLUSTER}/start.conf"
    if mode not in run("cat", path, **as_server()).splitlines():
        run("tee", path, data=mode + "\n", **as_server())
        run("systemctl", "daemon-reload")
        changes.append(f"set {path} to {mode}")


def check_address(listen: str, port: int) -> None:
    """A wrong address must not take down a server that is running. Port 0 checks only the address."""
    try:
        family, kind, _, _, address = socket.getaddrinfo(listen, port, type=socket.SOCK_STREAM)[0]
        with socket.socket(family, kind) as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            probe.bind(address)
    except (OSError, UnicodeError) as error:
        raise Failure(f"cannot listen on {listen}{f', port {port}' if port else ''}: {error}. --listen takes one "
                      "address of this machine, or 0.0.0.0 for all; --port takes a free port") from None


def is_address(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True


def make_certificate(host: str) -> None:
    """It is self-signed, and clients add it to their trusted roots. So it must not be able to sign for other names."""
    certificate = ETC / "server.crt"
    if certificate.exists():
        if "does match" not in run("openssl", "x509", "-in", certificate, "-noout",
                                   "-checkip" if is_address(host) else "-checkhost", host):
            warn(f"{certificate} is not valid for {host}. Replace it, or remove it and run this again")
        return
    names = dict.fromkeys([host, socket.gethostname(), "localhost", "127.0.0.1", *run("hostname", "-I").split()])
    key = run("openssl", "genpkey", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048")
    write(ETC / "server.key", key.encode(), 0o640, postgresql.server_user().pw_gid)
    write(certificate, run(
        "openssl", "req", "-config", "/dev/null", "-new", "-x509", "-days", 3650, "-key", ETC / "server.key",
        "-subj", f"/O=Millrace SQL/CN={host[:64]}", "-addext", "basicConstraints=critical,CA:FALSE",
        "-addext", "extendedKeyUsage=serverAuth",
        "-addext", "subjectAltName=" + ",".join(f"{'IP' if is_address(name) else 'DNS'}:{name}" for name in names)
    ).encode())


def runs_with(server: Server, settings: dict[str, str]) -> bool:
    try:
        return server.sql("template1", "".join(f"SHOW {name};" for name in settings)).split("\n") == [
            *settings.values()]
    except Failure:
        return False


def start(server: Server, listen: str) -> None:
    settings = {"listen_addresses": listen, "port": str(server.port), "hba_file": f"{ETC}/pg_hba.conf", "ssl": "on",
                "ssl_cert_file": f"{ETC}/server.crt", "ssl_key_file": f"{ETC}/server.key", "jit": "off"}
    if not (ETC / "pg_hba.conf").exists():
        write(ETC / "pg_hba.conf", HBA.encode())
    configure(server, settings)
    unit = unit_of(server)
    write(pathlib.Path(f"/etc/systemd/system/{unit}.d/millrace.conf"), DROP_IN.encode())
    set_start_mode(server, "auto")
    if runs_with(server, settings):
        run("systemctl", "reload", unit)  # The operator may have replaced the certificate.
        return
    run("systemctl", "daemon-reload")
    attempt("systemctl", "restart", unit)
    if not runs_with(server, settings):
        log = f"/var/log/postgresql/postgresql-{server.version}-{CLUSTER}.log"
        raise Failure(f"{unit} did not start with the settings in its postgresql.conf. {log} ends with:\n"
                      + attempt("tail", "-n", 8, log, **as_server()).stdout.rstrip())
    changes.append(f"started {unit}")


# ---- The site's reader ----

def network_connection(admin: Connection) -> Connection:
    """The way to the site for a reader, still without its token. An admin socket would make it an admin."""
    nodes, ca = admin.nodes, admin.tls_ca
    if admin.is_socket:
        nodes = ",".join((f"[{node['host']}]" if ":" in node["host"] else node["host"]) + f":{node['native_port']}"
                         for node in admin.report("cluster", "nodes")["nodes"] if not node["arbiter"])
        if all(node.get("tls", {}).get("mode", "off") == "off" for node in admin.report("status")["nodes"]):
            ca = ""
        elif not ca and not os.path.exists(ca := NODE_CA):
            raise Failure("the site uses TLS; name the file of its CA with --tls-ca")
    if not ca:
        warn("PostgreSQL connects to the site without TLS")
    return dataclasses.replace(admin, nodes=nodes, tls_ca=ca, tls_cert="", tls_key="", token="")


def with_lasting_ca(reader: Connection) -> Connection:
    """The original file follows a rotation of the CA, but only one in /etc is sure to last."""
    ca = reader.tls_ca
    if not ca or ca.startswith("/etc/") and attempt("test", "-r", ca, **as_server()).returncode == 0:
        return reader
    copy = ETC / f"{reader.name}.ca.crt"
    write(copy, pathlib.Path(ca).read_bytes())
    return dataclasses.replace(reader, tls_ca=str(copy))


def is_accepted(reader: Connection) -> bool:
    """Whether the site takes the credentials. Any other failure is raised."""
    try:
        reader.check()
    except Failure as failure:
        if not str(failure).startswith("denied"):
            raise
        return False
    return True


def enroll(admin: Connection, reader: Connection, server: Server, client: str) -> Connection:
    """Make `client` a reader of only this database. The token that the server has is kept if it is still valid."""
    database = admin.database.partition("/")[0]
    known = next((entry for entry in admin.report("role", "list")["clients"] if entry["name"] == client), None)
    if not known or (known["roles"], known["databases"]) != (["reader"], [database]):
        admin.command("role", "set", client, "reader", "--db", database)
        changes.append(f"made {client} a reader of the site")
    reader = dataclasses.replace(reader, token=server.sql(admin.name, """
        SELECT option_value FROM pg_user_mappings, pg_options_to_table(umoptions)
        WHERE srvname = 'millrace_public' AND usename = 'postgres' AND option_name = 'token'"""))
    tokens = known["tokens"] if known else 0
    if tokens and reader.token and is_accepted(reader):
        return reader
    for _ in range(tokens):
        admin.command("token", "drop", client)
    reader = dataclasses.replace(reader, token=admin.command("token", "add", client).strip())
    changes.append(f"made a token for {client}")
    deadline = time.monotonic() + TOKEN_WAIT_S
    while not is_accepted(reader) and time.monotonic() < deadline:
        time.sleep(0.2)
    return reader


# ---- The read-only role ----

def scram_verifier(password: str, salt: bytes) -> str:
    """What PostgreSQL stores for a password (RFC 5803). The password itself thus never reaches its log."""
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, 4096)
    keys = (salt, hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest(),
            hmac.digest(salted, b"Server Key", "sha256"))
    return "SCRAM-SHA-256$4096:{}${}:{}".format(*(base64.b64encode(key).decode() for key in keys))


def make_role(server: Server, role: str, password_file: pathlib.Path) -> None:
    if not password_file.exists():
        write(password_file, secrets.token_hex(16).encode() + b"\n", 0o600)
    password = password_file.read_text(encoding="latin-1").rstrip("\r\n")
    if not re.fullmatch(r"[ -~]{8,256}", password):  # Clients normalize other characters in different ways.
        raise Failure(f"{password_file} must hold 8 to 256 printable ASCII characters; correct or remove it")
    stored = server.sql("template1", f"SELECT '=' || coalesce(rolpassword, '') FROM pg_authid "
                        f"WHERE rolname = {literal(role)}")
    salt = re.match(r"=SCRAM-SHA-256\$4096:(.*?)\$", stored)
    if not salt or stored[1:] != scram_verifier(password, base64.b64decode(salt[1])):
        # Only CREATE USER implies LOGIN, so a role that the operator has shut out stays so.
        server.sql("template1", f"{'ALTER' if stored else 'CREATE'} USER {identifier(role)} "
                   f"PASSWORD {literal(scram_verifier(password, secrets.token_bytes(16)))}")
        changes.append(f"set the password of {role}")


def grant(server: Server, reader: Connection, role: str) -> None:
    """Privileges make the role read-only, since a session can change default_transaction_read_only."""
    database, role = identifier(reader.name), identifier(role)
    server.sql(reader.name, f"""
        BEGIN;
        REVOKE ALL ON DATABASE {database}, template1 FROM PUBLIC;
        SELECT 'REVOKE ALL ON DATABASE postgres FROM PUBLIC' FROM pg_database WHERE datname = 'postgres' \\gexec
        REVOKE ALL ON FUNCTION lo_creat, lo_create, lo_from_bytea FROM PUBLIC;
        GRANT CONNECT ON DATABASE {database} TO {role};
        GRANT USAGE ON SCHEMA public, millrace_public TO {role};
        GRANT SELECT ON ALL TABLES IN SCHEMA public, millrace_public TO {role};
        ALTER DEFAULT PRIVILEGES IN SCHEMA public, millrace_public GRANT SELECT ON TABLES TO {role};
        DROP USER MAPPING IF EXISTS FOR PUBLIC SERVER millrace_public;
        CREATE USER MAPPING FOR PUBLIC SERVER millrace_public OPTIONS (token {literal(reader.token)});
        COMMIT""", secret=reader.token)


# ---- Commands ----

def prepare(listen: str, port: int, version: int) -> tuple[Server, str]:
    """Create and start the cluster. Returns it, and the host name for its clients."""
    server = find()
    before = configured(server).get("listen_addresses", "localhost") if server else "localhost"
    if listen or port:
        keeps_port = server and port in (0, server.port) and is_active(unit_of(server))
        check_address(listen or before, 0 if keeps_port else port or (server.port if server else 0))
    listen = listen or before
    if not server:
        run("pg_createcluster", "--locale=C.UTF-8", "--encoding=UTF8", version, CLUSTER)
        changes.append(f"created the cluster {version}/{CLUSTER}")
        server = existing()
    server.port = port or server.port
    host = socket.gethostname() if listen in ("0.0.0.0", "::", "*") else listen.partition(",")[0]
    make_certificate(host)
    start(server, listen)
    return server, host


def serve(admin: Connection, listen: str, port: int) -> None:
    require_root("serve")
    server = find()
    version = server.version if server else postgresql.newest_version(installed_only=True)
    if not postgresql.is_usable(version, installed_only=True):
        raise Failure(f"the cluster {version}/{CLUSTER} needs the packages postgresql-{version} and "
                      f"postgresql-{version}-millrace, also for pg_upgradecluster. Nothing was changed")
    admin.check()
    try:
        admin.command("role", "list")
    except Failure as failure:
        raise Failure(f"{failure}\nserve creates a reader, so it needs an admin socket or an admin's credentials. "
                      "It does not store them.", failure.code) from None
    reader = network_connection(admin)
    is_accepted(reader)  # Fail before any change if the nodes cannot be reached this way.
    ETC.mkdir(exist_ok=True)
    with open(ETC / "lock", "w", encoding="ascii", opener=lambda name, flags: os.open(name, flags, 0o600)) as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        server, host = prepare(listen, port, version)
        if server.create_database(admin.name):
            changes.append(f"created the database {admin.name}")
        # Each server has a client of its own, so that a new token for one does not lock out another.
        system = server.sql("template1", "SELECT system_identifier FROM pg_control_system()")
        client = f"sql-{admin.name}-{digest(system.encode())[:8]}"
        reader = with_lasting_ca(enroll(admin, reader, server, client))
        reader.attach(server)
        role, password_file = f"{admin.name}_reader", ETC / f"{admin.name}.password"
        make_role(server, role, password_file)
        grant(server, reader, role)
        if not is_active(TIMER):
            changes.append(f"started {TIMER}")
        run("systemctl", "enable", "--now", TIMER)
    print("".join(f"Changed: {change}\n" for change in changes) + f"""
Settings for the PostgreSQL connector of a BI tool:

  Host       {host}
  Port       {server.port}
  Database   {admin.name}
  User       {role}
  Password   the content of {password_file}
  SSL mode   verify-full, with a copy of {ETC}/server.crt as the root certificate
  JDBC URL   jdbc:postgresql://{f'[{host}]' if ':' in host else host}:{server.port}/{admin.name}?sslmode=verify-full

The server reads the site as the client {client}. New tables and fields appear within a minute;
if they do not, see: systemctl status millrace-sql-refresh""")


def refresh() -> None:
    """A database that fails does not hold up the others."""
    server, failures = existing(), []
    if os.geteuid() not in (0, postgresql.server_user().pw_uid):
        raise Failure("refresh changes the server's tables; run it with sudo")
    names = server.sql("template1", "SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate")
    for name in names.splitlines():
        try:
            server.sql(name, "SELECT 'CALL millrace.refresh()' FROM pg_foreign_server "
                       "WHERE srvname = 'millrace_public' \\gexec")
        except Failure as failure:
            failures.append(f"{name} was not refreshed: {failure}")
    if failures:
        raise Failure("\n".join(failures) + "\nIf the site's addresses or CA have changed, or the token was revoked, "
                      "run millrace sql serve again.")


def stop() -> None:
    require_root("stop")
    server = existing()
    run("systemctl", "disable", "--now", TIMER)
    run("systemctl", "stop", "millrace-sql-refresh.service", unit_of(server))
    attempt("systemctl", "reset-failed", "millrace-sql-refresh.service")
    set_start_mode(server, "manual")
    print(f"The cluster {server.version}/{CLUSTER} is stopped, and stays so after a reboot. It keeps its tables, roles "
          "and tokens.\n`millrace sql serve` starts it again.")
