#!/usr/bin/python
"""Makes a machine a member of a managed site, with `millrace init` and `millrace join`.

Each step can be repeated, and runs a command only if the machine needs it. No token or key is an argument of a command.
"""
import json
import pathlib
import re
import shutil
import subprocess
import tempfile
from typing import Any

from ansible.module_utils.basic import AnsibleModule  # type: ignore

DOCUMENTATION = """
module: millrace_member
short_description: Founds a managed site, joins it, and keeps its key and CA on the controller
description: >-
  The keys and tokens that a step produces are saved in C(folder), and appear in no output. The module decides nothing
  about the site as a whole; the role C(managed) does that first.
author: The Millrace maintainers
options:
  step:
    description: >-
      C(found) runs C(millrace init). C(invite) saves an invitation as the file C(invitation), and C(join) uses it on
      another machine. C(refresh) completes an interrupted setup, and follows a new address, CA or gateway package.
      C(export) saves C(site.key), and from a running node also C(ca.crt), C(identity) and C(browser-ca.crt).
      C(rotate) replaces the CA, and takes a scheduled backup.
    type: str
    required: true
    choices: [found, invite, join, refresh, export, rotate]
  folder:
    description: The site's folder on the controller.
    type: path
    required: true
  name:
    description: For C(found), the site's cluster.id.
    type: str
  shards:
    description: For C(found), the number of shards, unless the machine has data already.
    type: int
  host:
    description: For C(found), C(join) and C(refresh), the machine's address.
    type: str
  peers:
    description: For C(refresh), the addresses of the other nodes.
    type: list
    elements: str
    default: []
  node_id:
    description: For C(invite), the ID that the new node must get.
    type: int
  kind:
    description: For C(invite), what the new node is.
    type: str
    default: node
    choices: [node, arbiter, replacement]
  secret:
    description: For C(join), the invitation. For C(found), the site.key of a restored site.
    type: str
    default: ""
  force:
    description: For C(rotate), accept that clients of the oldest CA can no longer connect.
    type: bool
    default: false
  timeout:
    description: How many seconds a command waits while nothing advances.
    type: int
    default: 120
"""

EXAMPLES = """
- name: Keep the site's key
  millrace.edge.millrace_member:
    step: export
    folder: /srv/inventory/.pki/site_harbour
"""

ETC = pathlib.Path("/etc/millrace")
KEYS = pathlib.Path("/var/lib/millrace/keys")
SOCKET = "/run/millrace/admin.sock"
INVITATION_PERIOD = "15m"  # An unused invitation gives full control of the site.
BUDGET = re.compile(r"^[^#\n]*writes_per_day", re.M)
UNCHANGED = "Nothing was changed."


class Refusal(Exception):
    """Its text tells the operator what is wrong."""


def millrace(*words: str, stdin: str = "") -> str:
    done = subprocess.run(["millrace", *words], input=stdin, capture_output=True, text=True, check=False)
    if done.returncode:
        raise Refusal(done.stderr[-2000:].strip() or f"'millrace {words[0]}' has exited with {done.returncode}.")
    return done.stdout


def admin(*words: str) -> str:
    return millrace(*words, "--node", SOCKET)


def read(path: pathlib.Path) -> str:
    return path.read_text(errors="replace") if path.is_file() else ""


def node_status() -> dict[str, Any]:
    """Empty if the node does not respond."""
    done = subprocess.run(["millrace", "node", "status", "--json", "--socket", SOCKET], capture_output=True, text=True,
                          check=False)
    status = dict(json.loads(done.stdout or "{}"))
    return status and status | {"ready": status["state"] in ("serving", "drained")}


def next_id(site: dict[str, Any]) -> int:
    return int(max([node["id"] for node in site["nodes"]] + site["retired"])) + 1


class Member:
    def __init__(self, given: dict[str, Any]) -> None:
        self.given = given
        self.timeout = f"--timeout={given['timeout']}s"
        self.changed = False
        self.files: dict[str, str | None] = {}
        self.warnings: list[str] = []

    def found(self) -> None:
        if (ETC / "member.yaml").exists() and (KEYS / "site.key").exists() and not (KEYS / "founder").exists():
            self.refresh()
        else:
            self.changed = True
            shards = None if any(KEYS.parent.glob("shard-*")) else self.given["shards"]
            with tempfile.NamedTemporaryFile("w", dir="/run") as key:
                key.write(self.given["secret"].strip() + "\n")
                key.flush()
                millrace("init", "--name", self.given["name"], "--host", self.given["host"], "--yes", self.timeout,
                         *([f"--shards={shards}"] if shards else []),
                         *([f"--site-key={key.name}"] if self.given["secret"] else []))
        self.export()

    def invite(self) -> None:
        number, kind = self.given["node_id"], self.given["kind"]
        if kind != "replacement" and (wanted := next_id(json.loads(admin("cluster", "nodes", "--json")))) != number:
            raise Refusal(f"The site would give this host the ID {wanted}, not {number}. Look for a host that has "
                          "failed to join before it.")
        options = {"arbiter": ["--arbiter"], "replacement": ["--replace", str(number)]}.get(kind, [])
        self.files["invitation"] = admin("cluster", "invite", f"--expires={INVITATION_PERIOD}", *options)

    def join(self) -> None:
        self.changed = True
        self.files["invitation"] = None
        self.run_join("-", f"--host={self.given['host']}", stdin=self.given["secret"])

    def run_join(self, *options: str, stdin: str = "") -> None:
        """The command also waits for all replicas, which a dead member prevents until the playbook has removed it."""
        try:
            self.changed |= UNCHANGED not in millrace("join", *options, self.timeout, stdin=stdin).splitlines()
        except Refusal as refusal:
            self.changed = True
            status = node_status()
            if not (status.get("ready") and status["tls"].get("managed")) or self.reasons_to_join(status):
                raise
            self.warnings.append(f"Node {status['server']} serves, but its site is not complete yet: {refusal}")

    def has_moved(self, status: dict[str, Any]) -> bool:
        """A node follows its machine by itself, but only the site map shows that its peers have learned of that."""
        listed = [node["host"] for node in status.get("nodes", []) if node["server"] == status["server"]]
        known = [status["address"]["mapped"]] if status.get("address") else listed
        return any(host and host.lower() != self.given["host"].lower() for host in known)

    def reasons_to_join(self, status: dict[str, Any]) -> list[str]:
        reasons = {
            "member.yaml is missing": not (ETC / "member.yaml").exists(),
            "the node does not run": not status,
            "it has a new address": self.has_moved(status),
            "the site has a new CA": status.get("ready") and admin("ca", "show") not in read(ETC / "tls/ca.crt"),
            "its gateway is new": shutil.which("millrace-gateway") and not (ETC / "gateway-site.yaml").exists()}
        return [reason for reason, holds in reasons.items() if holds]

    def gateway_is_revoked(self, status: dict[str, Any]) -> bool:
        """Whether an admin has revoked the gateway, which `millrace join` would undo."""
        if not (ETC / "gateway-site.yaml").exists() or not status.get("ready"):
            return False
        clients = json.loads(admin("role", "list", "--json"))["clients"]
        own = next((client for client in clients if client["name"] == f"gateway-{status['server']}"), None)
        return own is None or own["tokens"] == 0

    def refresh(self) -> None:
        if (ETC / "member.yaml").exists() and not node_status():
            subprocess.run(["systemctl", "enable", "--now", "millraced"], capture_output=True, check=False)
            self.changed = True
        # A node without a quorum cannot tell whether its gateway was revoked.
        if (status := node_status()) and not status["ready"] and not self.has_moved(status):
            millrace("node", "wait", "--socket", SOCKET, self.timeout)
            status = node_status()
        if all(BUDGET.search(read(ETC / f"{name}.yaml")) for name in ("member", "millraced")):
            self.warnings.append("The write budget in member.yaml overrides that of the inventory. Run 'sudo millrace "
                                 "join' on one node at a time, which restarts it.")
        if not (reasons := self.reasons_to_join(status)):
            return
        if self.gateway_is_revoked(status):
            self.warnings.append(f"Node {status['server']} needs 'sudo millrace join', since {' and '.join(reasons)}. "
                                 f"That was left to you, because it would renew the client gateway-{status['server']}, "
                                 "which an admin has revoked.")
            return
        options = [f"--host={self.given['host']}"] if self.has_moved(status) else []
        if options and self.given["peers"] and not status["ready"]:
            options.append(f"--peer={','.join(self.given['peers'])}")
        self.run_join(*options)

    def export(self) -> None:
        copies = {read(path) for path in KEYS.glob("site.key*")}
        if len(copies) != 1 or not re.fullmatch(r"[0-9a-f ]+\n", key := copies.pop()):
            raise Refusal(f"{KEYS}/site.key is missing or corrupt. Restart the node, which repairs it from its copy.")
        self.files["site.key"] = key
        if not (status := node_status()).get("ready"):
            return
        self.files["ca.crt"] = admin("ca", "show")
        self.files["identity"] = f"spiffe://millrace/site/{status['cluster']}\n"
        if self.has_browser_names():
            self.files["browser-ca.crt"] = admin("ca", "show", "--browser")

    @staticmethod
    def has_browser_names() -> bool:
        return bool(re.search(r"^settings\s", admin("config", "list"), re.M)
                    and re.search(r"^[^#\n]*\bbrowser_names\b", admin("config", "get", "settings"), re.M))

    def rotate(self) -> None:
        try:
            admin("ca", "rotate", *["--yes"] * self.given["force"])
        except Refusal as refusal:
            raise Refusal(str(refusal).replace("--yes", "-e millrace_rotate_force=true")) from refusal
        self.changed = True
        # A client that has learned the new CA would reject a site that is restored with the old one.
        try:
            admin("backup", "--scheduled", "--now", str(KEYS.parent))
        except Refusal:
            self.warnings.append("The backups of this site have its former CA. Run the playbook backup.")


def main() -> None:
    module = AnsibleModule(
        {"step": {"type": "str", "required": True,
                  "choices": ["found", "invite", "join", "refresh", "export", "rotate"]},
         "name": {"type": "str"}, "host": {"type": "str"}, "node_id": {"type": "int"}, "shards": {"type": "int"},
         "peers": {"type": "list", "elements": "str", "default": []},
         "kind": {"type": "str", "default": "node", "choices": ["node", "arbiter", "replacement"]},
         # The action plugin hides it. With no_log here, Ansible would also mask the key in the result.
         "secret": {"type": "str", "default": "", "no_log": False},
         "force": {"type": "bool", "default": False}, "timeout": {"type": "int", "default": 120}},
        required_if=[("step", "found", ["name", "host"]), ("step", "invite", ["node_id"]),
                     ("step", "join", ["host"]), ("step", "refresh", ["host"])], supports_check_mode=True)
    member, step = Member(module.params), module.params["step"]
    failure = ""
    try:
        if not module.check_mode or step == "export":
            getattr(member, step)()
        else:
            member.changed = step != "refresh" or bool(member.reasons_to_join(node_status()))
    except (Refusal, OSError) as error:
        failure = str(error)
    for warning in member.warnings:
        module.warn(warning)
    if failure:
        module.fail_json(msg=failure, changed=member.changed, files=member.files)
    module.exit_json(changed=member.changed, files=member.files)


if __name__ == "__main__":
    main()
