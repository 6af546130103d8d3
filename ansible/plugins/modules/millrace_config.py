#!/usr/bin/python
"""The settings, documents and secrets that a site stores for all its nodes."""
import json
import os
import subprocess
from typing import Any, Iterator

from ansible.module_utils.basic import AnsibleModule  # type: ignore

DOCUMENTATION = """
module: millrace_config
short_description: Stores settings and documents with millrace config
description: >-
  Run it on one node of a site. What it does not name stays as it is, and a value of C(null) removes one. It fails if a
  running node cannot apply a change, and warns of a node that is down.
author: The Millrace maintainers
options:
  settings:
    description: Settings in the shape of C(millraced.yaml).
    type: dict
    default: {}
  documents:
    description: From the name of each document to its text, or to data that is stored as JSON.
    type: dict
    default: {}
  secrets:
    description: From the name of each secret, without C(secrets/), to its text.
    type: dict
    default: {}
  force:
    description: Allow the changes for which C(millrace config) needs C(--force).
    type: bool
    default: false
  socket:
    description: The node's admin socket.
    type: path
    default: /run/millrace/admin.sock
"""

EXAMPLES = """
- name: Store the retention and a rule file
  millrace.edge.millrace_config:
    settings: {databases: {retention: 90d}}
    documents: {rules/pumps.yml: "{{ lookup('ansible.builtin.file', 'pumps.yml') }}"}
"""

RETURN = """
changes:
  description: What has changed, or would in check mode, as in the output of C(millrace config set --json).
  returned: always
  type: list
"""

INCOMPLETE = 5  # The exit code for a change that is stored, but is not in effect on every node.
Step = tuple[list[str], str]  # The arguments of `millrace config`, and its input.


def text_of(value: Any) -> str:
    """YAML reads JSON, but not its escapes for characters beyond U+FFFF."""
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False, indent=2) + "\n"


def flatten(settings: dict[str, Any]) -> Iterator[tuple[str, Any]]:
    for name, value in settings.items():
        if isinstance(value, dict) and "." not in name:
            yield from ((f"{name}.{key}", inner) for key, inner in value.items())
        else:
            yield name, value


def steps(params: dict[str, Any]) -> Iterator[Step]:
    """Secrets are stored before the settings that use them, and rule files after the settings that name their database.

    No value is an argument.
    """
    if misplaced := [name for name in params["documents"] if name.startswith("secrets/")]:
        raise ValueError(f"{misplaced[0]} belongs among the secrets, which are kept out of logs")
    if unquoted := [name for name, text in params["secrets"].items() if not isinstance(text, (str, type(None)))]:
        raise ValueError(f"the secret {unquoted[0]} is not a string: put it in quotes")
    documents = {f"secrets/{name}": text for name, text in params["secrets"].items()} | params["documents"]
    settings = dict(flatten(params["settings"]))
    puts = {name: (["put", "--", name, "-"], text_of(value)) for name, value in documents.items() if value is not None}
    yield from (step for name, step in puts.items() if not name.startswith("rules/"))
    if unset := [path for path, value in settings.items() if value is None]:
        yield ["unset", "--", *unset], ""
    if values := {path: value for path, value in settings.items() if value is not None}:
        yield ["set", "--file", "-"], text_of(values)
    yield from (step for name, step in puts.items() if name.startswith("rules/"))
    if dropped := [name for name, value in documents.items() if value is None]:
        yield ["drop", "--", *dropped], ""


def subjects_of(step: Step) -> set[str]:
    """A node reports the problems of all settings and secrets together, and those of all rule files."""
    subcommand, *operands = step[0]
    names = ["settings"] if subcommand in ("set", "unset") else [name for name in operands if name[0] != "-"]
    return {name.split("/")[0].replace("secrets", "settings") for name in names}


def run_step(step: Step, params: dict[str, Any], check_mode: bool, result: dict[str, Any]) -> None:
    (subcommand, *operands), text = step
    # A dry run of `drop` still sees the settings that the earlier steps would have changed.
    force = params["force"] or (check_mode and subcommand == "drop" and bool(params["settings"]))
    done = subprocess.run(["millrace", "config", subcommand, "--json", "--node", params["socket"],
                           *["--force"] * force, *["--dry-run"] * check_mode, *operands],
                          input=text, capture_output=True, encoding="utf-8", errors="replace", check=False)
    if done.returncode not in (0, INCOMPLETE):
        raise ValueError(done.stderr.strip())
    report = json.loads(done.stdout)
    result["changed"] |= report["changed"]
    result["changes"] += report["changes"]
    if done.returncode == INCOMPLETE and "nodes" not in report:
        raise ValueError(done.stderr.strip())
    # A later step may correct what an earlier one finds, such as a port in use, so only the last report counts.
    problems: list[str] = []
    result["problems"].update(dict.fromkeys(subjects_of(step), problems))
    for node in report.get("nodes", []):
        if node["state"] == "unreachable":
            result["down"].add(node["server"])
        elif node["state"] != "applied":
            problems.append(f"the change is stored, but node {node['server']} has not applied it: "
                            f"{'; '.join(node['errors']) or node['state']}")


def main() -> None:
    module = AnsibleModule({"settings": {"type": "dict", "default": {}},
                            "documents": {"type": "dict", "default": {}},
                            "secrets": {"type": "dict", "default": {}, "no_log": True},
                            "force": {"type": "bool", "default": False},
                            "socket": {"type": "path", "default": "/run/millrace/admin.sock"}},
                           supports_check_mode=True)
    result: dict[str, Any] = {"changed": False, "changes": [], "down": set(), "problems": {}}
    if module.check_mode and not os.path.exists(module.params["socket"]):  # The same run would start the node.
        module.exit_json(changed=True, changes=[])
    try:
        for step in steps(module.params):
            run_step(step, module.params, module.check_mode, result)
        if problems := {text for texts in result.pop("problems").values() for text in texts}:
            raise ValueError("\n".join(sorted(problems)))
    except (OSError, ValueError) as error:
        module.fail_json(msg=str(error), changed=result["changed"], changes=result["changes"])
    for server in sorted(result.pop("down")):
        module.warn(f"Node {server} is unreachable. It applies the stored settings and documents when it returns.")
    module.exit_json(**result)


if __name__ == "__main__":
    main()
