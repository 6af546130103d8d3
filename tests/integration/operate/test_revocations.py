"""No command restores or widens what an admin has revoked or restricted.

A random sequence of commands runs on a managed site and on a model. After each one, every token that was ever valid
must be able to do exactly what the model allows, and the site must have the model's CA and uplink.
"""
import contextlib
import copy
import dataclasses
import http.client
import itertools
import json
import random
import re
import shutil
import ssl

import pytest

from harness import SEED, millrace, must, wait_success, wait_until
from harness.machines import Machine, Machines, token_in
from harness.problems import wait_problem

DATABASES = frozenset({"plant", "lab"})
ROLES = ["reader", "writer", "reader,writer", "admin"]
NAMES = ["ann", "bob", "cat"]
UNCHANGED = "Nothing was changed.\n"


@dataclasses.dataclass
class Client:
    roles: str
    databases: frozenset = DATABASES
    tokens: list = dataclasses.field(default_factory=list)

    def actions(self):
        return {"reader", "writer", "admin"} if self.roles == "admin" else set(self.roles.split(","))

    def rights(self):
        return {(role, database) for role in self.actions() - {"admin"} for database in self.databases}

    def within(self, later):
        """What is left of the client in a restore that knows of its later state; None if nothing is."""
        actions, databases = self.actions() & later.actions(), self.databases & later.databases
        tokens = [token for token in self.tokens if token in later.tokens]
        roles = "admin" if "admin" in actions else ",".join(sorted(actions))
        return Client(roles, databases, tokens) if actions and databases else None


@dataclasses.dataclass
class State:
    """What a backup contains."""
    clients: dict = dataclasses.field(default_factory=dict)
    ca: str = ""
    tables: str = ""  # Those of the uplink; empty if there is none.


@dataclasses.dataclass
class Invitation:
    text: str
    name: str
    roles: str
    before: tuple  # The permissions of its client when it was made.
    inviter: str
    inviter_tokens: list


def token_of(path):
    return re.search(r"mrt_\w+", path.read_text())[0]


def db_options(databases):
    return [] if databases == DATABASES else [word for name in databases for word in ("--db", name)]


class Trial:
    """Each method of COMMANDS runs a command and updates the model, or does nothing if it does not apply."""

    def __init__(self, machines, chance):
        self.machines, self.chance, self.state = machines, chance, State()
        self.seen, self.invitations, self.client_files, self.backups = set(), [], [], []
        self.name, self.second, self.serial = "site-0", None, 0
        self.first = self.new_machine()
        self.first.complete("init", "--name", self.name)
        self.note_gateway(self.first, 1)
        self.state.ca = self.sudo("ca", "show")
        for database in DATABASES:
            self.sudo("db", "create", database)

    def new_machine(self):
        machine = self.machines.add()
        (machine.etc / "gateway.yaml").write_text("log_level: info\n")
        return machine

    def new_path(self, kind):
        self.serial += 1
        return self.machines.dir / f"{kind}-{self.serial}"

    def sudo(self, *arguments, **options):
        return must(self.first.sudo(*arguments, **options))

    def any_client(self, condition=lambda _: True):
        names = sorted(name for name, client in self.state.clients.items() if condition(client))
        return self.chance.choice(names) if names else None

    def permissions(self, name):
        client = self.state.clients.get(name)
        return client and (client.roles, client.databases)

    def give(self, name, token):
        assert token not in self.seen, "a token has returned"
        self.seen.add(token)
        self.state.clients[name].tokens.append(token)

    # ---- Clients ----

    def set_role(self, name, roles, databases):
        self.sudo("role", "set", name, roles, *(db_options(databases) or ["--all-databases"]))
        client = self.state.clients.setdefault(name, Client(roles))
        client.roles, client.databases = roles, databases

    def role_set(self):
        roles = self.chance.choice(ROLES)
        databases = DATABASES if roles == "admin" else self.chance.choice([DATABASES, {"plant"}, {"lab"}])
        self.set_role(self.chance.choice(NAMES), roles, frozenset(databases))

    def restrict_gateway(self):
        if "gateway-1" in self.state.clients:
            self.set_role("gateway-1", self.chance.choice(["writer", "reader,writer"]), frozenset({"plant"}))

    def role_drop(self):
        if name := self.any_client():
            self.sudo("role", "drop", name)
            del self.state.clients[name]

    def token_add(self):
        if name := self.any_client(lambda client: len(client.tokens) < 2):
            self.give(name, self.sudo("token", "add", name).strip())

    def token_drop(self):
        if name := self.any_client(lambda client: client.tokens):
            self.sudo("token", "drop", name)
            self.state.clients[name].tokens.pop(0)

    # ---- Invitations ----

    def invite(self):
        inviter = self.any_client(lambda client: client.roles == "admin" and client.tokens)
        tokens = list(self.state.clients[inviter].tokens) if inviter else []
        login = ("--node", f"127.0.0.1:{self.first.native}", "--token", tokens[-1]) if inviter else ()
        name, roles = self.chance.choice(NAMES), self.chance.choice(ROLES)
        before = self.permissions(name)
        result = self.first.sudo("cluster", "invite", "--client", name, "--role", roles, "--replace", *login)
        if roles == "admin" and before and before[1] != DATABASES:
            assert result.returncode == 1 and "would lift" in result.stderr, result
        else:
            self.invitations.append(Invitation(token_in(must(result)), name, roles, before, inviter, tokens))

    def end_invitations(self):
        def has_inviter(invitation):
            inviter = self.state.clients.get(invitation.inviter)
            return inviter and inviter.roles == "admin" and set(invitation.inviter_tokens) <= set(inviter.tokens)

        for invitation in self.invitations:
            is_overtaken = not invitation.before and invitation.name in self.state.clients
            if is_overtaken or invitation.inviter and not has_inviter(invitation):
                invitation.roles = None

    def cancel_invitations(self):
        for invitation in self.invitations:
            invitation.roles = None

    def redeem(self):
        if not self.invitations:
            return
        invitation, file = self.invitations.pop(self.chance.randrange(len(self.invitations))), self.new_path("client")
        name, present = invitation.name, self.permissions(invitation.name)
        wanted = (invitation.roles, present[1] if present and invitation.roles != "admin" else DATABASES)
        result = millrace("join", invitation.text, "--config", file)
        assert (result.returncode == 0) == bool(invitation.roles and present in (invitation.before, wanted)), result
        if result.returncode == 0:
            self.state.clients[name] = Client(*wanted)
            self.give(name, token_of(file))
            self.client_files.append((invitation.text, file))

    def redeem_again(self):
        if self.client_files:
            text, file = self.chance.choice(self.client_files)
            result = millrace("join", text, "--config", file)
            assert result.returncode != 0 or result.stdout.endswith(UNCHANGED)

    # ---- Nodes ----

    def note_gateway(self, machine, number):
        """A gateway keeps a valid token, and otherwise gets a new one. Returns whether it has kept it."""
        name, token = f"gateway-{number}", token_of(machine.etc / "gateway-site.yaml")
        client = self.state.clients.setdefault(name, Client("reader,writer"))
        if token in client.tokens:
            return True
        client.tokens = []
        self.give(name, token)
        return False

    def repeat(self, *command):
        files = {path: path.read_bytes() for path in self.first.etc.rglob("*") if path.is_file()}
        output = must(self.first.set_up(*command))
        has_same_files = all(path.read_bytes() == text for path, text in files.items())
        assert output.endswith(UNCHANGED) == (self.note_gateway(self.first, 1) and has_same_files), output

    def init(self):
        self.repeat("init", "--name", self.name, "--shards", 1)

    def join(self):
        self.repeat("join")

    def grow(self):
        if not self.second:
            machine = self.new_machine()
            number = int(re.search(r"Node (\d+) has joined", machine.complete("join", self.first.invite()))[1])
            self.note_gateway(machine, number)
            self.second = machine, number

    def remove(self):
        if self.second:
            (machine, number), self.second = self.second, None
            self.sudo("cluster", "remove", number, "--fewer-copies")
            wait_until(lambda: f"gateway-{number}" not in self.sudo("role", "list") and len(self.first.members()) == 1,
                       self.first.tail)
            machine.kill()
            self.state.clients.pop(f"gateway-{number}", None)

    def note_new_ca(self, output):
        ca = self.sudo("ca", "show")
        assert ca != self.state.ca and "new backup" in output
        self.state.ca = ca
        self.cancel_invitations()

    def rotate(self):
        self.note_new_ca(self.sudo("ca", "rotate", "--yes"))
        self.join()

    def revoke(self):
        """The stolen node has not started yet, so the site keeps its quorum."""
        self.remove()
        number = re.search(r"Node (\d+) of", must(self.machines.add().set_up("join", self.first.invite())))[1]
        output = self.sudo("cluster", "revoke", number, "--timeout", "1m")
        self.state.clients.pop(f"gateway-{number}", None)
        assert all(name in output for name in self.state.clients), output
        self.note_new_ca(output)
        wait_until(lambda: len(self.first.members()) == 1, self.first.tail)

    # ---- Uplinks and backups ----

    def restrict_uplink(self):
        """No gateway runs, so nothing connects."""
        self.state.tables = f"tables: [t{self.chance.randrange(1000)}]"
        self.sudo("config", "put", "secrets/uplink-hq", "-", data="mrt_0123456789abcdef0123456789")
        self.sudo("config", "put", "uplinks/hq", "-",
                  data=f"database: plant\nto: 127.0.0.1:{self.first.admin + 1}\ncenter: spiffe://millrace/site/hq\n"
                       f"token: {{secret: uplink-hq}}\n{self.state.tables}\nca: {json.dumps(self.state.ca)}\n")

    def backup(self):
        path = self.new_path("backup")
        self.sudo("backup", self.first.dir, path)
        self.backups.append((path, copy.deepcopy(self.state)))

    def restore(self, ignores=False):
        """The former nodes' directories lie beside the backups."""
        if not self.backups:
            return
        (path, state), key = self.chance.choice(self.backups), self.first.dir / "keys/site.key"
        for machine in filter(Machine.is_up, self.machines.nodes):
            machine.kill()
        self.name, self.first, self.second, self.backups = self.new_path("site").name, self.new_machine(), None, []
        result = millrace("restore", "--id", 1, "--cluster", self.name, "--nodes", 1, *sorted(path.iterdir()),
                          self.first.dir, *["--ignore-revocations"] * ignores)
        must(result)
        admins = re.search(r"its admins are: (.*)", result.stderr)
        assert set(admins[1].split(", ") if admins else []) == {
            name for name, client in state.clients.items() if client.roles == "admin"}
        if not ignores:
            left = {name: client.within(self.state.clients[name]) for name, client in state.clients.items()
                    if name in self.state.clients}
            state = State({name: client for name, client in left.items() if client}, self.state.ca, self.state.tables)
        self.state = state
        for name, client in state.clients.items():
            client.tokens = [] if name.startswith("gateway-") else client.tokens
        self.cancel_invitations()
        self.first.complete("init", "--name", self.name, "--site-key", key)
        self.note_gateway(self.first, 1)
        assert "uplink-hq" not in self.sudo("config", "list")
        wait_problem(self.first, "recovery", "is valid again")

    def restore_as_it_was(self):
        self.restore(ignores=True)

    # ---- The property ----

    def rights_of(self, link, token):
        rights = set()
        for role, database in itertools.product(("reader", "writer"), DATABASES):
            path = f"/write?db={database}" if role == "writer" else f"/query?db={database}&q=SHOW+MEASUREMENTS"
            link.request("POST", path, "", {"Authorization": f"Bearer {token}"})
            response = link.getresponse()
            response.read()
            if response.status == 401:
                break
            if response.status != 403:
                rights.add((role, database) if response.status in (200, 204) else response.status)
        return rights

    def check(self):
        self.end_invitations()
        allowed = {token: set() for token in self.seen} | {
            token: client.rights() for client in self.state.clients.values() for token in client.tokens}
        context, found = ssl.create_default_context(cadata=self.state.ca), {}

        def agrees():
            with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", self.first.http, context=context)) as link:
                found.update({token: self.rights_of(link, token) for token in self.seen})
            return found == allowed

        wait_until(agrees, lambda: {token: (found[token], allowed[token]) for token in found
                                    if found[token] != allowed[token]})
        listed = json.loads(self.sudo("role", "list", "--json"))["clients"]
        assert {client["name"]: client["tokens"] for client in listed} == {
            name: len(client.tokens) for name, client in self.state.clients.items()}
        assert self.sudo("ca", "show") == self.state.ca
        uplink = self.first.sudo("config", "get", "uplinks/hq").stdout
        assert self.state.tables in uplink if self.state.tables else not uplink


COMMANDS = dict(role_set=5, role_drop=2, token_add=5, token_drop=2, restrict_gateway=1, invite=3, redeem=3,
                redeem_again=1, init=1, join=1, grow=1, remove=1, rotate=1, revoke=1, restrict_uplink=1, backup=1)


@pytest.mark.extra
def test_no_sequence_of_commands_gives_back_what_was_revoked(tmp_path):
    """Each round has a backup, all commands in a random order, and restores. A fresh seed gets more rounds."""
    print(f"SEED={SEED}")
    chance, deck = random.Random(SEED), [name for name, count in COMMANDS.items() for _ in range(count)]
    commands = ["role_set", "token_add"] * 4
    for _ in range(1 if SEED == 1 else 4):
        commands += ["backup", *chance.sample(deck, len(deck)), "restore"]
        commands += ["backup", "token_drop", "role_drop", "restore_as_it_was"]
    with Machines(tmp_path) as machines:
        trial = Trial(machines, chance)
        for command in commands:
            print(command)
            getattr(trial, command)()
            trial.check()


def test_a_restore_keeps_the_revocations_of_every_state_that_is_named(tmp_path):
    """Two copies of one site go separate ways, as a lost node and a recovered one do."""
    with Machines(tmp_path) as site:
        node = site.add()
        node.complete("init", "--name", "p", "--shards", 1, "--host", "127.0.0.1")
        for name in "first", "second", "kept":
            must(node.run("token", "add", name, "--role", "reader"))
        assert node.stop() == 0
        for name in "backup", "first", "second":
            (tmp_path / "apart" / name).mkdir(parents=True)
        backup, first, second = (tmp_path / "apart" / name / "data" for name in ("backup", "first", "second"))
        shutil.copytree(node.dir, backup, ignore=shutil.ignore_patterns("admin.sock"))
        for state in first, second:
            node.boot()
            wait_success(lambda: node.run("role", "drop", state.parent.name))
            assert node.stop() == 0
            node.dir.rename(state)
            shutil.copytree(backup, node.dir)
        (tmp_path / "apart/new").mkdir()
        result = millrace("restore", "--id", 1, "--cluster", "q", "--nodes", 1, "--revocations-from", first,
                          "--revocations-from", second, backup, tmp_path / "apart/new/data")
        must(result)
        assert set(re.search(r"dropped since: (.*)", result.stderr)[1].split(", ")) == {"first", "second"}
