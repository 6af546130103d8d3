#!/usr/bin/python
"""The databases, retention policies and continuous queries of a site.

A run first makes a plan from what the site has, and check mode returns just that plan. Its order is: create and
extend, then define the queries, then shorten. Rows are thus rolled up before a shorter retention erases them.

Invariants: no database or policy is dropped, and no default policy is changed. Without `force`, no step erases a row or
replaces a query. Each step is safe to repeat after an interruption.
"""
import json
import os
import re
import subprocess
from typing import Any, NamedTuple

from ansible.module_utils.basic import AnsibleModule  # type: ignore

DOCUMENTATION = """
module: millrace_database
short_description: Creates databases, retention policies and continuous queries
description: >-
  Run it on one node of a site. What it does not name stays as it is. A change that it refuses becomes a warning, and
  does not stop the others. Check mode does not validate the text of a query.
author: The Millrace maintainers
options:
  databases:
    description: As C(millrace_databases).
    type: list
    elements: dict
    default: []
  targets:
    description: Further names C(DATABASE) or C(DATABASE/POLICY). Missing ones get the site's default retention.
    type: list
    elements: str
    default: []
  force:
    description: Allow a shorter retention, a lower size limit, and the replacement of a continuous query.
    type: bool
    default: false
  socket:
    description: The node's admin socket.
    type: path
    default: /run/millrace/admin.sock
"""

EXAMPLES = """
- name: Keep raw rows for a month, and their means for good
  millrace.edge.millrace_database:
    databases:
      - name: plant
        retention: 30d
        policies: [{name: means, retention: forever}]
        continuous_queries:
          - {name: hourly, query: "SELECT mean(*) INTO means.:MEASUREMENT FROM /.*/ GROUP BY time(1h), *"}
"""

RETURN = """
changes:
  description: A sentence for each change that was made, or would be in check mode.
  returned: always
  type: list
refused:
  description: A message for each change that was not made.
  returned: always
  type: list
"""

MINUTE_NS = 60 * 10**9
HOUR_NS = 60 * MINUTE_NS  # InfluxQL takes no shorter retention.
TIME_UNITS = {"w": 168 * HOUR_NS, "d": 24 * HOUR_NS, "h": HOUR_NS, "min": MINUTE_NS}
SIZE_UNITS = {"TiB": 1 << 40, "GiB": 1 << 30, "MiB": 1 << 20, "KiB": 1 << 10,
              "TB": 10**12, "GB": 10**9, "MB": 10**6, "kB": 10**3, "": 1}
# The keys of `millrace db list --json`, and their names in the inventory and as options.
LIMITS = {"retention_ns": "retention", "retention_bytes": "retention_bytes", "series_max": "series_max"}
TOKEN = re.compile(r""""(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\w+|\S""")
FORCE = "To allow that, run the playbook once with -e millrace_databases_force=true."
Limits = dict[str, int]  # By the keys of LIMITS. 0 is no limit.


class Refusal(Exception):
    """Its text tells the operator what is wrong."""


class Step(NamedTuple):
    text: str
    commands: list[list[str]]
    undo: list[str] | None = None  # The command to run if one of them fails.


# ---- The inventory ----

def amount_of(value: Any, units: dict[str, int]) -> int | None:
    match = re.fullmatch(r"(\d+) ?([A-Za-z]*)", str(value))
    return int(match[1]) * units[match[2]] if match and match[2] in units else None


def limits_of(entry: dict[str, Any], name: str) -> Limits:
    """Only those that the entry has. A unit is required, and `m` is none, since it may be meant as months."""
    is_forever = str(entry["retention"]) in ("forever", "0")
    retention = amount_of(entry["retention"], TIME_UNITS) or 0
    if not is_forever and not 0 < retention < 1 << 63:
        raise Refusal(f"The retention of {name} is invalid: write it like 30min, 12h, 30d or 52w, or as forever.")
    limits = {"retention_ns": retention}
    for key, units, example in ("retention_bytes", SIZE_UNITS, "10GiB"), ("series_max", {"": 1}, "100000"):
        if entry.get(key) is not None:
            if (amount := amount_of(entry[key], units)) is None:
                raise Refusal(f"The {key} of {name} is invalid: write a whole number like {example}, or 0 for none.")
            limits[key] = amount
    return limits


def check_names(entries: list[dict[str, Any]], kind: str) -> None:
    names = [entry["name"] for entry in entries]
    for name in names:
        if not name or "/" in name:
            raise Refusal(f"The {kind} '{name}' needs a name without a slash. List a policy under `policies`.")
        if names.count(name) > 1:
            raise Refusal(f"The {kind} {name} is listed twice. Merge its entries.")


def shown(key: str, amount: int) -> str:
    if amount == 0:
        return "forever" if key == "retention_ns" else "no limit"
    units = {"retention_ns": {"d": 24 * HOUR_NS, "h": HOUR_NS, "min": MINUTE_NS, "s": 10**9, "ns": 1},
             "retention_bytes": SIZE_UNITS}.get(key, {"": 1})
    return next(f"{amount // size}{unit}" for unit, size in units.items() if amount % size == 0)


# ---- Commands ----

def quoted(name: str) -> str:
    return '"' + name.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n") + '"'


def unquoted(token: str) -> str:
    return re.sub(r"\\(.)", lambda match: match[1].replace("n", "\n"), token[1:-1]) if token[0] == '"' else token


def db_command(verb: str, name: str, limits: Limits) -> list[str]:
    """It has no --yes, so a shorter retention fails rather than discard rows that a stalled uplink has to send."""
    options = [f"--{LIMITS[key].replace('_', '-')}={shown(key, amount) if amount else 0}"
               for key, amount in limits.items()]
    return ["db", verb, *options, "--", name]


def creation(database: str, policy: str | None, is_default: bool, limits: Limits) -> list[list[str]]:
    """Only InfluxQL names a policy, and only `millrace db` sets the other limits."""
    if policy is None:
        return [db_command("create", database, limits)]
    retention = limits["retention_ns"]
    duration = f"DURATION {max(retention, HOUR_NS)}ns" if retention else "DURATION INF"
    statement = (f"CREATE DATABASE {quoted(database)} WITH {duration} NAME {quoted(policy)}" if is_default else
                 f"CREATE RETENTION POLICY {quoted(policy)} ON {quoted(database)} {duration} REPLICATION 1")
    rest = {key: amount for key, amount in limits.items() if amount and (key != "retention_ns" or amount < HOUR_NS)}
    return [["query", statement], *[db_command("alter", f"{database}/{policy}", rest)] * bool(rest)]


# ---- The plan ----

class Plan:
    def __init__(self, policies: list[dict[str, Any]], queries: list[str], force: bool) -> None:
        """`policies` is the output of `millrace db list`, which names a default policy by its database alone."""
        self.known = {row["name"]: row for row in policies}
        self.queries = {(unquoted(words[5]), unquoted(words[3])): text
                        for text in queries if len(words := TOKEN.findall(text)) > 5}
        self.force = force
        self.first: list[Step] = []
        self.defining: list[Step] = []
        self.last: list[Step] = []
        self.refused: list[str] = []

    def default_of(self, database: str) -> str | None:
        return str(self.known[database].get("policy", "autogen")) if database in self.known else None

    def create(self, database: str, policy: str | None, is_default: bool, limits: Limits) -> None:
        name = database if is_default else f"{database}/{policy}"
        settings = ", ".join(f"{LIMITS[key]} {shown(key, amount)}" for key, amount in limits.items())
        self.first.append(Step(f"Create {name} with {settings or 'the default retention'}.",
                               creation(database, policy, is_default, limits)))
        self.known[name] = {"policy": policy or "autogen"}

    def alter(self, name: str, limits: Limits) -> None:
        for key, amount in limits.items():
            before = self.known[name][key]
            if amount == before:
                continue
            change = f"the {LIMITS[key]} of {name} from {shown(key, before)} to {shown(key, amount)}"
            erases = key != "series_max" and amount != 0 and (before == 0 or amount < before)
            if erases and not self.force:
                self.refused.append(f"The inventory lowers {change}, which erases its oldest rows. {FORCE}")
            else:
                step = Step(f"Change {change}.", [db_command("alter", name, {key: amount})])
                (self.last if erases else self.first).append(step)

    def define(self, database: str, query: dict[str, Any]) -> None:
        """The node's own comparison would also tell a quoted name from a bare one."""
        name = f"{quoted(query['name'])} ON {quoted(database)}"
        every = f"RESAMPLE EVERY {query['every']} " if query.get("every") else ""
        body = f"{every}BEGIN {query['query'].strip().rstrip(';')}"
        body += "\nEND" if "--" in body else " END"  # A comment would hide it.
        create = ["query", f"CREATE CONTINUOUS QUERY {name} {body}"]
        title = f"the continuous query {query['name']} of {database}"
        old = self.queries.get((database, query["name"]))
        if old is None:
            self.defining.append(Step(f"Create {title}.", [create]))
        elif TOKEN.findall(old)[6:] == TOKEN.findall(body):
            return
        elif self.force:
            self.defining.append(Step(f"Replace {title}.", [["query", f"DROP CONTINUOUS QUERY {name}"], create],
                                      ["query", old]))
        else:
            self.refused.append(f"The inventory replaces {title}, which computes its results anew. The site has: "
                                f"{' '.join(old.split())}. {FORCE}")

    def conflict_of(self, entry: dict[str, Any]) -> str:
        """Another default policy would redirect the writers and uplinks, and hide the rows from the readers."""
        name, default = entry["name"], self.default_of(entry["name"])
        if default is None and any(other.startswith(f"{name}/") for other in self.known):
            return f"The database {name} has retention policies, but no default one"
        if default is not None and entry.get("policy") not in (None, default):
            return f"The default policy of {name} is {default}, but the inventory names {entry['policy']}"
        default = default or entry.get("policy") or "autogen"
        if any(policy["name"] == default for policy in entry.get("policies") or []):
            return f"The inventory lists {default}, the default policy of {name}, among its further policies"
        return ""

    def add_database(self, entry: dict[str, Any]) -> None:
        name, policies = entry["name"], entry.get("policies") or []
        check_names(policies, "policy")
        check_names(entry.get("continuous_queries") or [], "continuous query")
        wanted = [(name, entry.get("policy"), limits_of(entry, name))]
        wanted += [(full := f"{name}/{policy['name']}", policy["name"], limits_of(policy, full)) for policy in policies]
        if conflict := self.conflict_of(entry):
            self.refused.append(f"{conflict}, so that database stays as it is. Correct the inventory, or choose the "
                                "default with ALTER RETENTION POLICY.")
            return
        for full, policy, limits in wanted:
            if full in self.known:
                self.alter(full, limits)
            else:
                self.create(name, policy, full == name, limits)
        for query in entry.get("continuous_queries") or []:
            self.define(name, query)

    def add_target(self, target: str, retention: str) -> None:
        """`retention` is the site's default, which InfluxQL does not apply to a policy."""
        database, _, policy = target.partition("/")
        if not any(name.partition("/")[0] == database for name in self.known):
            self.create(database, None, True, {})
        if policy and target not in self.known and policy != self.default_of(database):
            commands = [*creation(database, policy, False, {"retention_ns": 0}),
                        ["db", "alter", f"--retention={retention}", "--", target]]
            self.first.append(Step(f"Create {target} with the default retention.", commands))


def plan_for(params: dict[str, Any], policies: list[dict[str, Any]], queries: list[str], retention: str) -> Plan:
    plan = Plan(policies, queries, params["force"])
    check_names(params["databases"], "database")
    for entry in params["databases"]:
        plan.add_database(entry)
    for target in dict.fromkeys(params["targets"]):
        plan.add_target(target, retention)
    return plan


# ---- The site ----

def admin(socket: str, command: list[str]) -> str:
    done = subprocess.run(["millrace", command[0], "--node", socket, *command[1:]], stdin=subprocess.DEVNULL,
                          capture_output=True, encoding="utf-8", errors="replace", check=False)
    if done.returncode:
        raise Refusal(done.stderr.strip())
    return done.stdout


def carry_out(socket: str, step: Step) -> None:
    try:
        for command in step.commands:
            admin(socket, command)
    except Refusal as refusal:
        if step.undo:
            admin(socket, step.undo)
        raise Refusal(f"This step has failed: {step.text} {refusal}") from refusal


def run(params: dict[str, Any], check_mode: bool, result: dict[str, Any]) -> None:
    """`result` is complete even after a Refusal."""
    socket, policies, queries, retention = params["socket"], [], [], "0"
    if os.path.exists(socket) or not check_mode:  # Otherwise the same run would start the node.
        policies = json.loads(admin(socket, ["db", "list", "--json"]))
        if any("/" in target for target in params["targets"]):
            report = json.loads(admin(socket, ["config", "show", "--json", "databases.retention"]))
            retention = report["settings"][0]["value"]
    if policies and any(entry.get("continuous_queries") for entry in params["databases"]):
        rows = json.loads(admin(socket, ["query", "--json", "SHOW CONTINUOUS QUERIES"]) or "[]")
        queries = [row["query"] for row in rows]
    plan = plan_for(params, policies, queries, retention)
    result["refused"] = plan.refused
    for step in plan.first + plan.defining + plan.last:
        if not check_mode:
            carry_out(socket, step)
        result["changes"].append(step.text)


def main() -> None:
    name = {"name": {"type": "str", "required": True}}
    limits = {**name, "retention": {"type": "raw", "required": True}, "retention_bytes": {"type": "raw"},
              "series_max": {"type": "int"}}
    query = {**name, "query": {"type": "str", "required": True}, "every": {"type": "str"}}
    database = {**limits, "policy": {"type": "str"},
                "policies": {"type": "list", "elements": "dict", "options": limits},
                "continuous_queries": {"type": "list", "elements": "dict", "options": query}}
    module = AnsibleModule({"databases": {"type": "list", "elements": "dict", "default": [], "options": database},
                            "targets": {"type": "list", "elements": "str", "default": []},
                            "force": {"type": "bool", "default": False},
                            "socket": {"type": "path", "default": "/run/millrace/admin.sock"}},
                           supports_check_mode=True)
    result: dict[str, Any] = {"changes": [], "refused": []}
    try:
        run(module.params, module.check_mode, result)
    except (Refusal, OSError, ValueError) as error:
        module.fail_json(msg=str(error), changed=bool(result["changes"]), **result)
    for message in result["refused"]:
        module.warn(message)
    module.exit_json(changed=bool(result["changes"]), diff={"prepared": "\n".join(result["changes"])}, **result)


if __name__ == "__main__":
    main()
