#!/usr/bin/python
"""The clients of a managed site.

A client that the site lacks may be new in the inventory, or revoked by an admin. The controller tells them apart: it
has the token of each client that it has created, and in clients.json the permissions that it last gave to each.

A login shows whether the site accepts a token, but also counts as its use, and an operator who rotates a token relies
on that. So tokens.json has a *proof* for each token that is known to be right: a hash of the token and of its time of
creation. While the site lists a token of that time, no login is needed.

Invariant: a run undoes nothing that an admin has revoked or restricted on the site.
"""
import hashlib
import json
import os
import pathlib
import re
import subprocess
from typing import Any

from ansible.module_utils.basic import AnsibleModule  # type: ignore

DOCUMENTATION = """
module: millrace_access
short_description: Gives the clients of a managed site their roles, limits and tokens
description: >-
  Run it on one node of a site. New tokens are saved in C(folder), and appear in no output. A client that an admin has
  revoked or restricted stays so, with a warning. C(refused) in the result has a message for each token that the site
  does not accept.
author: The Millrace maintainers
options:
  folder:
    description: The site's folder on the controller.
    type: path
    required: true
  clients:
    description: As C(millrace_clients). The permissions of C(gateway) also limit the nodes' own gateways.
    type: list
    elements: dict
    required: true
  tokens:
    description: The tokens in the folder, by the name of their client.
    type: dict
    default: {}
  issued:
    description: Further clients whose tokens are in the folder. Those tokens are not checked.
    type: list
    elements: str
    default: []
  proofs:
    description: The contents of C(tokens.json) in the folder.
    type: dict
    default: {}
  only_checks:
    description: Checks the tokens and changes no client. This also works for a site that is not managed.
    type: bool
    default: false
  applied:
    description: The contents of C(clients.json) in the folder.
    type: dict
    default: {}
  socket:
    description: The node's admin socket.
    type: path
    default: /run/millrace/admin.sock
"""

EXAMPLES = """
- name: Create a writer
  millrace.edge.millrace_access:
    folder: /srv/inventory/.pki/site_harbour
    clients: [{name: telegraf, roles: [writer], databases: [plant]}]
"""

LIMITS = ("rows_per_second", "bytes_per_second", "series_per_minute", "connections")
LIFTS = {"databases": "--all-databases", "tag": "--no-tag"}
TOKENS_MAX = 2
ETC = pathlib.Path("/etc/millrace")
Grant = dict[str, Any]


class Refusal(Exception):
    """Its text tells the operator what is wrong."""


def grant_of(client: dict[str, Any]) -> Grant:
    return {"roles": sorted(client["roles"]), "databases": sorted(map(str, client.get("databases") or [])),
            "tag": client.get("tag") or "",
            "limits": {name: int((client.get("limits") or {}).get(name) or 0) for name in LIMITS}}


def covers(wide: Grant, narrow: Grant) -> bool:
    """Whether `wide` allows all that `narrow` does. No database, no tag and a limit of 0 restrict nothing."""
    roles = {*wide["roles"], "reader"} if "editor" in wide["roles"] else set(wide["roles"])
    return (("admin" in roles or set(narrow["roles"]) <= roles)
            and (not wide["databases"] or set() < set(narrow["databases"]) <= set(wide["databases"]))
            and wide["tag"] in ("", narrow["tag"])
            and all(not limit or 0 < narrow["limits"][name] <= limit for name, limit in wide["limits"].items()))


def proof_of(token: str, created: int) -> str:
    return hashlib.sha256(f"{token.strip()} {created}".encode()).hexdigest()


def refusal_of(client: dict[str, Any]) -> str:
    name = client["name"]
    options = [",".join(client["roles"]), *(f"--db {database}" for database in client.get("databases") or [])]
    return (f"The site does not accept the token in {name}.token. If the site was restored from an older backup, "
            f"or set up anew, write the lines 'name,token' and '{name},TOKEN' to a file, and run 'sudo millrace role "
            f"enroll FILE {' '.join(options)} --existing add' on a node. If the token was revoked or has expired, list "
            "the client with 'roles: []', which removes it. If a later run has its roles again, it gets a new token.")


class Access:
    def __init__(self, socket: str, tokens: dict[str, str | None], applied: dict[str, Grant],
                 proofs: dict[str, str], check_mode: bool = False) -> None:
        self.socket, self.tokens, self.applied, self.check_mode = socket, tokens, dict(applied), check_mode
        self.proofs = proofs
        self.issued: dict[str, str] = {}
        self.refused: list[str] = []
        self.known: dict[str, dict[str, Any]] = {}
        self.changed = False
        self.files: dict[str, str | None] = {}
        self.warnings: list[str] = []

    def admin(self, *words: str) -> str:
        done = subprocess.run(["millrace", *words, "--node", self.socket], capture_output=True, text=True, check=False)
        if done.returncode:
            raise Refusal(done.stderr.strip())
        return done.stdout

    def change(self, *words: str) -> str:
        self.changed = True
        return "" if self.check_mode else self.admin(*words)

    def drop(self, name: str) -> None:
        if name in self.known:
            self.change("role", "drop", name)
        self.files[f"{name}.token"] = None
        self.applied.pop(name, None)

    def grant(self, name: str, wanted: Grant) -> None:
        present = grant_of(self.known[name]) if name in self.known else None
        if present and present != self.applied.get(name) and not covers(present, wanted):
            if not covers(wanted, present):
                raise Refusal(f"The client {name} was changed on the site, and neither it nor the inventory is the "
                              "stricter one. Make them equal, in the inventory or with 'millrace role set'.")
            self.warnings.append(f"The client {name} may do less on the site than in the inventory, and stays so. "
                                 "Make them equal, in the inventory or with 'millrace role set'.")
            return
        if present != wanted:
            lifts = [option for key, option in LIFTS.items() if present and present[key] and not wanted[key]]
            # Release 0.14.0 lacks these options, and lifts whatever is not named.
            if lifts and lifts[0] not in self.admin("role", "--help"):
                lifts = []
            self.change("role", "set", name, ",".join(wanted["roles"]), *lifts,
                        *(f"--db={database}" for database in wanted["databases"]),
                        *([f"--tag={wanted['tag']}"] if wanted["tag"] else []),
                        *(f"--{limit.replace('_', '-')}={value}" for limit, value in wanted["limits"].items()))
        self.applied[name] = wanted

    def provide(self, client: dict[str, Any]) -> None:
        name, has_token = client["name"], client.get("token") is not False
        tokens = self.known[name]["tokens"] if name in self.known else 0
        # A token's file is deleted to rotate it, so its absence does not show that the client is new.
        was_provided = name in self.applied or has_token and name in self.tokens
        if was_provided and (not tokens if has_token else name not in self.known):
            if not has_token or self.tokens.get(name) is None:  # Otherwise check() reports its token.
                self.warnings.append(f"The site has revoked the client {name}, or was restored without it. To admit it "
                                     "again, run the playbook once with 'roles: []' for it, and then with its roles.")
            return
        self.grant(name, grant_of(client))
        if has_token and name not in self.tokens:
            if tokens >= TOKENS_MAX:
                raise Refusal(f"{name} has two tokens, and the controller has neither. Put the one that its devices "
                              f"use into {name}.token. If none uses the older one, you can end it instead: millrace "
                              f"token drop {name}")
            self.files[f"{name}.token"] = self.issued[name] = self.change("token", "add", name)

    def apply(self, clients: list[dict[str, Any]]) -> list[str]:
        """Returns the errors. One client's error does not keep another from being revoked."""
        retired = json.loads(self.admin("cluster", "nodes", "--json"))["retired"]
        # Before release 0.11.0, the gateway of a removed node kept its access.
        gone = [{"name": name, "roles": []} for number in retired if (name := f"gateway-{number}") in self.known]
        gateways = [{**client, "name": name, "token": False} for client in clients
                    if client["name"] == "gateway" and client["roles"]
                    for name in self.known if re.fullmatch(r"gateway-\d+", name)]
        errors = []
        for client in {client["name"]: client for client in gateways + gone + clients}.values():
            try:
                if client["roles"]:
                    self.provide(client)
                else:
                    self.drop(client["name"])
            except Refusal as refusal:
                errors.append(str(refusal))
        self.files["clients.json"] = json.dumps(self.applied, indent=2, sort_keys=True) + "\n"
        if not self.check_mode:
            (ETC / "clients-by-ansible").write_text("Ansible has set up clients, and keeps their record in .pki.\n")
        return errors

    def logs_in(self, token: str, node: dict[str, Any]) -> bool:
        own = next(other for other in node["nodes"] if other["server"] == node["server"])
        address = f"[{own['host']}]" if ":" in own["host"] else own["host"]
        done = subprocess.run(["millrace", "db", "list", f"--node={address}:{own['native_port']}",
                               f"--tls-ca={ETC}/tls/ca.crt"], capture_output=True, text=True, check=False,
                              env={**os.environ, "MILLRACE_CONFIG": "", "MILLRACE_TOKEN": token.strip() or "empty"})
        if done.returncode and "denied: " not in done.stderr:
            raise Refusal(f"The tokens cannot be checked: {done.stderr.strip()}")
        return "refused: " not in done.stderr  # A client that lacks the role reader is denied only after its login.

    def check(self, clients: list[dict[str, Any]]) -> None:
        status = subprocess.run(["millrace", "node", "status", "--json", "--socket", self.socket],
                                capture_output=True, text=True, check=False)
        node = json.loads(status.stdout)
        created: dict[str, list[int]] = {}
        for row in json.loads(self.admin("token", "list", "--json"))["tokens"]:
            if not row["expired"]:
                created.setdefault(row["client"], []).append(row["created_unix_s"] or 0)
        proofs = {name: proof_of(token, max(created[name])) for name, token in self.issued.items() if name in created}
        for client in clients:
            name = client["name"]
            token = self.tokens.get(name)
            if not client["roles"] or client.get("token") is False or token is None:
                continue
            possible = [proof_of(token, time) for time in created.get(name, [])]
            if self.proofs.get(name) in possible:
                proofs[name] = self.proofs[name]
            elif name in self.known and node["tls"]["mode"] == "off":
                # A run that turns on TLS restarts the nodes only later, and a token must not travel in plain text.
                self.warnings.append(f"The token of {name} is not checked, since the node has no TLS yet. The next "
                                     "run checks it.")
            elif name not in self.known or not self.logs_in(token, node):
                self.refused.append(refusal_of(client))
            elif len(possible) == 1:
                proofs[name] = possible[0]
        if not self.check_mode:
            self.files["tokens.json"] = json.dumps(proofs, indent=2, sort_keys=True) + "\n"

    def run(self, clients: list[dict[str, Any]], only_checks: bool = False) -> list[str]:
        """Returns the errors."""
        self.known = {client["name"]: client for client in json.loads(self.admin("role", "list", "--json"))["clients"]}
        unlisted = (self.applied.keys() | self.tokens.keys()) - {client["name"] for client in clients}
        self.warnings += [f"The inventory no longer has the client {name}, but the site still accepts it. To remove "
                          f"it, list it with 'roles: []' for one run." for name in sorted(unlisted & self.known.keys())
                          if not re.fullmatch(r"gateway-\d+", name)]
        errors = [] if only_checks else self.apply(clients)
        self.check(clients)
        return errors


def main() -> None:
    # The action plugin hides the tokens.
    module = AnsibleModule({"clients": {"type": "list", "elements": "dict", "required": True},
                            "tokens": {"type": "dict", "default": {}, "no_log": False},
                            "issued": {"type": "list", "elements": "str", "default": []},
                            "applied": {"type": "dict", "default": {}}, "proofs": {"type": "dict", "default": {}},
                            "only_checks": {"type": "bool", "default": False},
                            "socket": {"type": "path", "default": "/run/millrace/admin.sock"}},
                           supports_check_mode=True)
    given = module.params
    tokens = dict.fromkeys(given["issued"]) | given["tokens"]
    access = Access(given["socket"], tokens, given["applied"], given["proofs"], module.check_mode)
    try:
        errors = access.run(given["clients"], given["only_checks"])
    except (Refusal, OSError, ValueError) as error:
        errors = [str(error)]
    for warning in access.warnings + access.refused:
        module.warn(warning)
    result = {"changed": access.changed, "files": access.files, "refused": access.refused}
    if errors:
        module.fail_json(msg=" ".join(errors), **result)
    module.exit_json(**result)


if __name__ == "__main__":
    main()
