#!/usr/bin/python
"""A stored uplink of a managed site.

An admin may have restricted or removed the uplink on the site. So a run applies only what has changed in the inventory
since the last one, which the controller remembers, and warns of other differences.
"""
import json
import re
import subprocess
from typing import Any

from ansible.module_utils.basic import AnsibleModule  # type: ignore

DOCUMENTATION = """
module: millrace_uplink
short_description: Stores an uplink and its token in a managed site
description: >-
  Run it on one node of a site. It does not connect to the center. An uplink that C(millrace join) has made keeps its
  center and its token.
author: The Millrace maintainers
options:
  folder:
    description: The site's folder on the controller, which gets the file C(uplink-NAME.json).
    type: path
    required: true
  applied:
    description: The contents of that file, which are the settings of the last run.
    type: dict
    default: {}
  name:
    description: The name of the uplink.
    type: str
    required: true
  state:
    description: With C(absent), the uplink and its position are removed.
    type: str
    default: present
    choices: [present, absent]
  settings:
    description: Keys of the document, such as C(database) and C(tables). A value of C(null) removes one.
    type: dict
    default: {}
  center:
    description: The keys C(to), C(center), C(ca) and C(tag) of the document.
    type: dict
    default: {}
  token:
    description: The token of the site's client at the center.
    type: str
    default: ""
  socket:
    description: The node's admin socket.
    type: path
    default: /run/millrace/admin.sock
"""

EXAMPLES = """
- name: Remove an uplink
  millrace.edge.millrace_uplink:
    folder: /srv/inventory/.pki/site_harbour
    name: hq
    state: absent
"""

# The default is spelled out, as `millrace join` does, since a gateway of release 0.14.0 has another one.
DEFAULTS = {"deletes": "forward-except-pruning"}


class Refusal(Exception):
    """Its text tells the operator what is wrong."""


def split_keys(document: str) -> dict[str, str]:
    """The text of each top-level key, with its continuation lines. Hosts need not have a YAML parser."""
    before, *blocks = re.split(r"^(?=\w+:)", document, flags=re.M)
    if re.search(r"^(?!#|---)\s*[^#\s]", before, re.M):
        raise Refusal("The stored uplink does not have each key on a line of its own. Store it in that form.")
    return {block.partition(":")[0]: block.rstrip("\n") + "\n" for block in blocks}


def merge(document: str, values: dict[str, Any]) -> str:
    blocks = split_keys(document)
    for key, value in values.items():
        blocks[key] = "" if value is None else f"{key}: {json.dumps(value, ensure_ascii=False)}\n"
    return "".join(blocks.values())


class Uplink:
    def __init__(self, name: str, socket: str, applied: dict[str, Any], check_mode: bool = False) -> None:
        self.name, self.socket, self.applied, self.check_mode = name, socket, applied, check_mode
        self.record = f"uplink-{name}.json"
        self.files: dict[str, str | None] = {}
        self.warnings: list[str] = []
        self.document, self.secret = f"uplinks/{name}", f"uplink-{name}"
        self.versions = {words[0]: words[1] for line in self.admin("config", "list").splitlines()
                         if len(words := line.split()) > 1}

    def admin(self, *words: str, stdin: str = "") -> str:
        done = subprocess.run(["millrace", *words, "--node", self.socket], input=stdin, capture_output=True,
                              encoding="utf-8", check=False)
        if done.returncode:
            raise Refusal(done.stderr.strip())
        return done.stdout

    def put(self, name: str, text: str, *options: str) -> bool:
        report = self.admin("config", "put", name, "-", "--json", *options, *["--dry-run"] * self.check_mode,
                            stdin=text)
        return bool(json.loads(report)["changed"])

    def provide_database(self, target: str) -> bool:
        """An uplink without its database is a problem of the site. Names with an underscore are the site's own."""
        name = target.partition("/")[0]
        if name.startswith("_") or name in (row["name"] for row in json.loads(self.admin("db", "list", "--json"))):
            return False
        if not self.check_mode:
            self.admin("db", "create", name, "--if-not-exists")
        return True

    def edited_keys(self, document: str, settings: dict[str, Any]) -> list[str]:
        """The keys whose values have changed on the site, but not in the inventory."""
        return [key for key, value in settings.items() if key in self.applied and self.applied[key] == value
                and split_keys(merge(document, {key: value})) != split_keys(document)]

    def store(self, settings: dict[str, Any], center: dict[str, Any], token: str) -> bool:
        exists, has_secret = self.document in self.versions, f"secrets/{self.secret}" in self.versions
        if self.applied and not exists:
            self.warnings.append(f"The site has removed the uplink {self.name}, or was restored without it. To store "
                                 "it again, run the playbook once with 'state: absent' for it, and then without.")
            return False
        old = self.admin("config", "get", self.document) if exists else ""
        edited = self.edited_keys(old, settings)
        if edited:
            text = (f"The uplink {self.name} has other values on the site than in the inventory: {', '.join(edited)}. "
                    f"Make them equal, in the inventory or with 'millrace config put {self.document}'.")
            if not has_secret:  # The document of a restored site may predate a restriction, so it must not send yet.
                raise Refusal(text)
            self.warnings.append(text)
        changed = self.apply(old, {key: value for key, value in settings.items() if key not in edited}, center, token)
        self.files[self.record] = json.dumps(settings, indent=2, sort_keys=True) + "\n"
        return changed

    def apply(self, old: str, settings: dict[str, Any], center: dict[str, Any], token: str) -> bool:
        has_secret = f"secrets/{self.secret}" in self.versions
        values = dict(settings) if old else DEFAULTS | settings
        changed = "database" in settings and self.provide_database(str(settings["database"]))
        if not ("invitation" in split_keys(old) and has_secret):
            if self.check_mode and not has_secret:
                return True
            if not token:
                raise Refusal(f"The center has not issued a token for the uplink {self.name}. Run the playbook site "
                              "for the center, and then for this site again.")
            changed |= self.put(f"secrets/{self.secret}", token)
            values |= center | {"token": {"secret": self.secret}, "invitation": None}
        if split_keys(new := merge(old, values)) == split_keys(old):
            return changed
        return self.put(self.document, new, f"--base={self.versions.get(self.document, 0)}") or changed

    def remove(self) -> bool:
        if self.document in self.versions and not self.check_mode:
            self.admin("uplink", "remove", self.name)
        self.files[self.record] = None
        return self.document in self.versions


def main() -> None:
    module = AnsibleModule({"name": {"type": "str", "required": True},
                            "state": {"type": "str", "default": "present", "choices": ["present", "absent"]},
                            "settings": {"type": "dict", "default": {}}, "center": {"type": "dict", "default": {}},
                            "applied": {"type": "dict", "default": {}},
                            "token": {"type": "str", "default": "", "no_log": True},
                            "socket": {"type": "path", "default": "/run/millrace/admin.sock"}},
                           supports_check_mode=True)
    given = module.params
    try:
        uplink = Uplink(given["name"], given["socket"], given["applied"], module.check_mode)
        changed = (uplink.remove() if given["state"] == "absent"
                   else uplink.store(given["settings"], given["center"], given["token"]))
    except (Refusal, OSError) as error:
        module.fail_json(msg=str(error))
    for warning in uplink.warnings:
        module.warn(warning)
    module.exit_json(changed=changed, files=uplink.files)


if __name__ == "__main__":
    main()
