#!/usr/bin/python
"""The clients of a managed site.

A client that the site lacks may be new in the inventory, or revoked by an admin. The controller tells them apart: it
has the token of each client that it has created, and in clients.json the permissions that it last gave to each.

Invariant: a run undoes nothing that an admin has revoked or restricted on the site.
"""
import json
import re
import subprocess
from typing import Any

from ansible.module_utils.basic import AnsibleModule  # type: ignore

DOCUMENTATION = """
module: millrace_access
short_description: Gives the clients of a managed site their roles, limits and tokens
description: >-
  Run it on one node of a site. New tokens are saved in C(folder), and appear in no output. A client that an admin has
  revoked or restricted stays so, with a warning.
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
  issued:
    description: The clients whose tokens are in the folder.
    type: list
    elements: str
    default: []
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
TOKENS_MAX = 2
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


class Access:
    def __init__(self, socket: str, issued: list[str], applied: dict[str, Grant], check_mode: bool = False) -> None:
        self.socket, self.issued, self.applied, self.check_mode = socket, set(issued), dict(applied), check_mode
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
            self.change("role", "set", name, ",".join(wanted["roles"]),
                        *(f"--db={database}" for database in wanted["databases"]),
                        *([f"--tag={wanted['tag']}"] if wanted["tag"] else []),
                        *(f"--{limit.replace('_', '-')}={value}" for limit, value in wanted["limits"].items()))
        self.applied[name] = wanted

    def provide(self, client: dict[str, Any]) -> None:
        name, has_token = client["name"], client.get("token") is not False
        tokens = self.known[name]["tokens"] if name in self.known else 0
        # A token's file is deleted to rotate it, so its absence does not show that the client is new.
        was_provided = name in self.applied or has_token and name in self.issued
        if was_provided and (not tokens if has_token else name not in self.known):
            self.warnings.append(f"The site has revoked the client {name}, or was restored without it. To admit it "
                                 "again, run the playbook once with 'roles: []' for it, and then with its roles.")
            return
        self.grant(name, grant_of(client))
        if has_token and name not in self.issued:
            if tokens >= TOKENS_MAX:
                raise Refusal(f"{name} has two tokens. End the older one first: millrace token drop {name}")
            self.files[f"{name}.token"] = self.change("token", "add", name)

    def run(self, clients: list[dict[str, Any]]) -> list[str]:
        """Returns the errors. One client's error does not keep another from being revoked."""
        self.known = {client["name"]: client for client in json.loads(self.admin("role", "list", "--json"))["clients"]}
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
        return errors


def main() -> None:
    module = AnsibleModule({"clients": {"type": "list", "elements": "dict", "required": True},
                            "issued": {"type": "list", "elements": "str", "default": []},
                            "applied": {"type": "dict", "default": {}},
                            "socket": {"type": "path", "default": "/run/millrace/admin.sock"}},
                           supports_check_mode=True)
    given = module.params
    access = Access(given["socket"], given["issued"], given["applied"], module.check_mode)
    try:
        errors = access.run(given["clients"])
    except (Refusal, OSError) as error:
        errors = [str(error)]
    result = {"changed": access.changed, "files": access.files, "warnings": access.warnings}
    if errors:
        module.fail_json(msg=" ".join(errors), **result)
    module.exit_json(**result)


if __name__ == "__main__":
    main()
