"""The lasting server for BI tools: Debian's cluster NN/millrace, with a read-only role for each database.

    /etc/millrace-sql/server.crt, server.key   the server's certificate
    /etc/millrace-sql/pg_hba.conf              TLS and SCRAM for all but the local user postgres
    /etc/millrace-sql/NAME.password            the password of the role NAME_reader
    /etc/millrace-sql/NAME.ca.crt              a copy of the site's CA, unless the server can read the original

The first three are written only if they are missing, so the operator can replace them. Each step first looks at what is
there, so a repetition completes an interrupted run. The server never gets the caller's own credentials.

PostgreSQL ignores an invalid file when it reloads, and then fails at its next start. So the operator's files and the
port are checked first, and a running server that does not start with new settings gets its old ones back.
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
import ssl
import time

import postgresql
import roles
from cluster import CLUSTER, ETC, clusters, existing, find, how_to_start, is_active, owner_command, runs_with, unit_of
from connection import Connection, digest
from postgresql import UNTRUSTED, Failure, Server, as_server, attempt, identifier, literal, run, warn

NODE_CA = "/etc/millrace/tls/ca.crt"
TIMER = "millrace-sql-refresh.timer"
TOKEN_WAIT_S = 10  # A new token reaches all nodes within a second.
RELOAD_WAIT_S = 2  # A reload is only a signal.

HBA = """\
local    all  postgres       peer
hostssl  all  all       all  scram-sha-256
"""
# PostgreSQL does not start if its address is missing. It recovers by itself when the kernel kills a session.
DROP_IN = """\
[Unit]
Wants=network-online.target
After=network-online.target

[Service]
OOMPolicy=continue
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


def check_port(server: Server | None, port: int) -> None:
    """Clusters share the folder of their Unix sockets, so two cannot have one port even on different addresses."""
    own = (str(server.version), CLUSTER) if server else None
    is_new = not server or port != server.port
    for version, name, used, status in clusters():
        if (version, name) != own and used == str(port) and (is_new or status.startswith("online")):
            raise Failure(f"port {port} is in use by the PostgreSQL cluster {version}/{name}; choose another with "
                          "--port. Nothing was changed")


def check_key() -> None:
    """Apply PostgreSQL's rules to a certificate and key that the operator may have replaced."""
    certificate, key = ETC / "server.crt", ETC / "server.key"
    if not certificate.exists():
        return
    try:
        ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(certificate, key, password="")
    except OSError as error:
        raise Failure(f"{key} is not the unencrypted PEM key of {certificate}: {error}. Install a matching pair, or "
                      "remove both to get a new one, and run this again. Nothing was changed") from None
    status = key.stat()
    forbidden = {0: 0o037, postgresql.server_user().pw_uid: 0o077}.get(status.st_uid)
    if forbidden is None or status.st_mode & forbidden or attempt(
            "test", "-r", key, "-a", "-r", certificate, **as_server()).returncode != 0:
        raise Failure("PostgreSQL does not accept the owner or mode of its key or certificate. Nothing was changed. "
                      f"Run this again after:\n  sudo chown root:postgres {key} && sudo chmod 640 {key} && "
                      f"sudo chmod 644 {certificate}")


def check_hba(server: Server) -> None:
    """The running server parses the file as it is now, without applying it."""
    path = ETC / "pg_hba.conf"
    if not path.exists() or not runs_with(server, {"hba_file": str(path)}):
        return
    faults = server.sql("template1", """
        SELECT format('line %s: %s', line_number, coalesce(error, 'invalid rule')) FROM pg_hba_file_rules
        WHERE error IS NOT NULL OR type IS NULL ORDER BY line_number""")
    if not faults and server.sql("template1", """
            SELECT auth_method FROM pg_hba_file_rules
            WHERE type = 'local' AND database && '{all,template1}' AND user_name && '{all,postgres}'
            ORDER BY line_number LIMIT 1""") not in ("peer", "trust"):
        faults = "serve and refresh need `local all postgres peer` as the first rule"
    if faults:
        raise Failure(f"{path}: {faults}\nThe server keeps its old rules, but a restart would fail or lock you out. "
                      "Correct the file, and run this again. Nothing was changed")


def check_running(server: Server) -> None:
    """A server whose rules cannot be checked is not restarted. The operator may just have undone a lock-out."""
    if not runs_with(server, {"port": str(server.port)}):
        attempt("systemctl", "reload", unit_of(server))
        time.sleep(RELOAD_WAIT_S)
        try:
            server.sql("template1", "SELECT")
        except Failure as failure:
            raise Failure(f"{failure}\n{ETC}/pg_hba.conf must be valid, and begin with `local all postgres peer`. If "
                          "it is and does, run sudo millrace sql stop, and then this again") from None
    check_hba(server)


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


def restart(server: Server, settings: dict[str, str]) -> bool:
    run("systemctl", "daemon-reload")
    attempt("systemctl", "reset-failed", unit_of(server))  # Otherwise systemd limits the rate of starts.
    attempt("systemctl", "restart", unit_of(server))
    return runs_with(server, settings)


def start(server: Server, listen: str, running: Server | None) -> None:
    """`running` is the server as it runs now, if it does."""
    settings = {"listen_addresses": listen, "port": str(server.port), "hba_file": f"{ETC}/pg_hba.conf", "ssl": "on",
                "ssl_cert_file": f"{ETC}/server.crt", "ssl_key_file": f"{ETC}/server.key", "jit": "off"}
    if not (ETC / "pg_hba.conf").exists():
        write(ETC / "pg_hba.conf", HBA.encode())
    old = {name: running.sql("template1", f"SHOW {name}") for name in settings} if running else {}
    # The operator's value comes first, and this one is not worth a restart.
    if "max_locks_per_transaction" not in configured(server):
        configure(server, {"max_locks_per_transaction": str(postgresql.LOCKS_PER_TRANSACTION)})
    configure(server, settings)
    unit = unit_of(server)
    write(pathlib.Path(f"/etc/systemd/system/{unit}.d/millrace.conf"), DROP_IN.encode())
    if run("systemctl", "show", "--value", "--property=OOMPolicy", unit).strip() != "continue":
        run("systemctl", "daemon-reload")
    set_start_mode(server, "auto")
    if runs_with(server, settings):
        run("systemctl", "reload", unit)  # The operator may have replaced the certificate.
        return
    if not restart(server, settings):
        log = f"/var/log/postgresql/postgresql-{server.version}-{CLUSTER}.log"
        reason = attempt("tail", "-n", 8, log, **as_server()).stdout.rstrip()
        outcome = "It is down. Correct the cause, and run this again."
        if running:
            configure(running, old)
            if restart(running, old):
                outcome = f"It runs as before, on {old['listen_addresses']}, port {running.port}."
        elif is_active(unit):
            outcome = f"It runs, but check that {ETC}/pg_hba.conf begins with `local all postgres peer`."
        raise Failure(f"{unit} did not start on {listen}, port {server.port}. {log} ends with:\n{reason}\n{outcome}")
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


def check_network(reader: Connection) -> None:
    """The general advice for an unreachable site does not help if the CA file is out of date."""
    try:
        is_accepted(reader)
    except Failure as failure:
        if reader.tls_ca != NODE_CA or UNTRUSTED not in str(failure):
            raise
        reason = str(failure).partition("\n")[0]
        raise Failure(f"{reason}\nIf the site's CA was rotated, {NODE_CA} is out of date. Run sudo millrace join to "
                      "renew it, and then this again.", failure.code) from None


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


def set_password(server: Server, role: str, password_file: pathlib.Path) -> None:
    if not password_file.exists():
        write(password_file, secrets.token_hex(16).encode() + b"\n", 0o600)
    password = password_file.read_text(encoding="latin-1").rstrip("\r\n")
    if not re.fullmatch(r"[ -~]{8,256}", password):  # Clients normalize other characters in different ways.
        raise Failure(f"{password_file} must hold 8 to 256 printable ASCII characters; correct or remove it")
    stored = server.sql("template1", f"SELECT rolpassword FROM pg_authid WHERE rolname = {literal(role)}")
    salt = re.match(r"SCRAM-SHA-256\$4096:(.*?)\$", stored)
    if not salt or stored != scram_verifier(password, base64.b64decode(salt[1])):
        server.sql("template1", f"ALTER ROLE {identifier(role)} "
                   f"PASSWORD {literal(scram_verifier(password, secrets.token_bytes(16)))}")
        changes.append(f"set the password of {role}")
    if server.sql("template1", f"SELECT rolcanlogin FROM pg_roles WHERE rolname = {literal(role)}") != "t":
        warn(f"{role} may not log in, so the settings below do not work until you run:\n  "
             + owner_command(server, f"ALTER ROLE {identifier(role)} LOGIN"))


def admit(server: Server, reader: Connection, password_file: pathlib.Path) -> None:
    """A new role gets its password last, so it cannot log in without its limits."""
    role = roles.name_for(reader.name)
    if roles.grant(server, reader.name, reader.token):
        changes.append(f"let {role} read {reader.name}")
    if roles.limit(server, reader.name):
        changes.append(f"set the limits of {role}")
    set_password(server, role, password_file)


# ---- Commands ----

def prepare(listen: str, port: int, version: int) -> tuple[Server, str]:
    """Create and start the cluster. Returns it, and the host name for its clients."""
    server = find()
    before = configured(server).get("listen_addresses", "localhost") if server else "localhost"
    running = dataclasses.replace(server) if server and is_active(unit_of(server)) else None
    check_port(server, port or (server.port if server else 0))
    if listen or port:
        keeps_port = running and port in (0, running.port)
        check_address(listen or before, 0 if keeps_port else port or (server.port if server else 0))
    check_key()
    if running:
        check_running(running)
    listen = listen or before
    if not server:
        run("pg_createcluster", "--locale=C.UTF-8", "--encoding=UTF8", version, CLUSTER)
        changes.append(f"created the cluster {version}/{CLUSTER}")
        server = existing()
    server.port = port or server.port
    host = socket.gethostname() if listen in ("0.0.0.0", "::", "*") else listen.partition(",")[0]
    make_certificate(host)
    start(server, listen, running)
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
    check_network(reader)  # Fail before any change if the nodes cannot be reached this way.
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
        role, password_file = roles.name_for(admin.name), ETC / f"{admin.name}.password"
        admit(server, reader, password_file)
        if not is_active(TIMER):
            changes.append(f"started {TIMER}")
        run("systemctl", "enable", "--now", TIMER)
        roles.check_hidden_tables(server, reader.name)
    url = f"jdbc:postgresql://{f'[{host}]' if ':' in host else host}:{server.port}/{admin.name}"
    print("".join(f"Changed: {change}\n" for change in changes) + f"""
Settings for the PostgreSQL connector of a BI tool:

  Host       {host}
  Port       {server.port}
  Database   {admin.name}
  User       {role}
  Password   the content of {password_file}
  SSL mode   verify-full, with a copy of {ETC}/server.crt as the root certificate
  JDBC URL   {url}?sslmode=verify-full&sslrootcert={ETC}/server.crt
             (on another machine, sslrootcert is the path of the copy)

The server reads the site as the client {client}. New tables and fields appear within a minute;
if they do not, see: systemctl status millrace-sql-refresh""")


def stop() -> None:
    require_root("stop")
    server = existing()
    run("systemctl", "disable", "--now", TIMER)
    run("systemctl", "stop", "millrace-sql-refresh.service", unit_of(server))
    attempt("systemctl", "reset-failed", "millrace-sql-refresh.service")
    set_start_mode(server, "manual")
    print(f"The cluster {server.version}/{CLUSTER} is stopped, and stays so after a reboot. It keeps its tables, roles "
          f"and tokens.\n{how_to_start()}")
