"""Compares the members of a site with its inventory. The module of the same name documents the result.

Everything here is a pure function of the inventory and of what millrace_info has reported, so all hosts of a site get
the same plan. Three sources tell who the members are, and the first that exists is used:

    the newest site map of a running node
    cluster.nodes in the files of stopped nodes that have cluster.join, which is set only once a site has a map
    the charter, for a site without a map, whose members are fixed

A site with data is of the kind that its hosts have. Only for a new one does the inventory decide whether it is managed.
"""
import hashlib
import pathlib
import re
from typing import Any

from ansible.plugins.action import ActionBase  # type: ignore

Host = dict[str, Any]  # An element of millrace_nodes, with `look`: the result of millrace_info, or {} without one.

FOUNDING_SIZES = (1, 3, 5, 7, 9)
DEFAULT_REPLICAS = 3
NODES_MAX = 32
RELEASE_MIN = [0, 14]
SITE_VARIABLES = ("millrace_replicas", "millrace_dead_after", "millrace_balance", "millrace_move_rate",
                  "millrace_managed")


def names(hosts: list[Host]) -> list[str]:
    return [host["name"] for host in hosts]


def listed(values: Any) -> str:
    return ", ".join(map(str, values))


def seen(host: Host, part: str) -> dict[str, Any]:
    return dict(host["look"].get(part, {}))


def has_data(host: Host) -> bool:
    return bool(seen(host, "machine").get("has_data"))


def is_down(host: Host) -> bool:
    return bool(host["look"].get("unreachable"))


def key_of(host: Host) -> str:
    return str(seen(host, "machine").get("site_key", ""))


def has_node(host: Host) -> bool:
    """Files that were set aside, or are left of an interrupted join, are no node."""
    return bool(key_of(host) or seen(host, "stored") or seen(host, "machine").get("restoring"))


def was_managed(host: Host) -> bool:
    return bool(key_of(host) or seen(host, "machine").get("is_managed"))


class Site:
    """A site whose certificates come from the controller, or that has none."""

    def __init__(self, name: str, hosts: list[Host], restores: str = "") -> None:
        """With `restores`, it is the site that a backup will make, whatever the hosts have now."""
        hosts = [{**host, "look": {}} for host in hosts] if restores else hosts
        self.name, self.hosts, self.restores = name, hosts, restores
        self.present = [host for host in hosts if not host["absent"]]
        maps = [seen(host, "site") for host in hosts] or [{}]
        self.map = max(maps, key=lambda site: site.get("version", 0))
        self.nodes = {node["id"]: node for node in self.map.get("nodes", [])}
        self.has_map = bool(self.map) or restores == "map" or any(seen(host, "stored").get("join") for host in hosts)
        self.is_new = not self.has_map and not any(map(has_data, hosts))
        self.member_ids = self._member_ids()
        self.members = [host for host in hosts if host["id"] in self.member_ids]
        self.joining = [host for host in self.present if host not in self.members]
        self.leaving = [host for host in self.members if host["absent"]]
        # A leaving node is never started, so one that cannot start does not block its own removal.
        self.active = self.present + [host for host in self.leaving if seen(host, "node")]

    def _founders(self) -> set[int]:
        """A site keeps as many replicas as it has founders, so one that must grow anyway begins with at most three."""
        ids = sorted(host["id"] for host in self.present if not host["arbiter"])
        if len(ids) in FOUNDING_SIZES or self.restores == "map":
            return set(ids)
        return set(ids[:DEFAULT_REPLICAS if len(ids) > DEFAULT_REPLICAS else 1])

    def _member_ids(self) -> set[int]:
        if self.map:
            return set(self.nodes)
        # The file of a removed node is out of date.
        sources = [host for host in self.present if has_data(host)] or self.hosts
        ids = {number for host in sources for number in seen(host, "stored").get("node_ids", [])}
        return ids or self._founders()

    # ---- What cannot be done ----

    def errors(self) -> list[str]:
        errors = self._inventory_errors()
        if self.restores == "map":
            return errors
        if self.has_map:
            return errors + self._member_errors()
        return errors + (self._founding_errors() if self.is_new else self._fixed_site_errors())

    def _inventory_errors(self) -> list[str]:
        errors = []
        arbiters = [host for host in self.present if host["arbiter"]]
        data_nodes = len(self.present) - len(arbiters)
        if data_nodes == 0 or len(self.present) > NODES_MAX:
            errors.append(f"Site {self.name} needs 1 to {NODES_MAX} hosts that are not marked absent, and at least one "
                          "that is not an arbiter.")
        elif len(arbiters) > 1 or data_nodes != 2 and any(host in self.joining for host in arbiters):
            errors.append(f"A site can add one arbiter, beside exactly two data nodes. Site {self.name} lists "
                          f"{data_nodes} data nodes, and millrace_arbiter is set for {listed(names(arbiters))}.")
        for variable in SITE_VARIABLES:
            if len({str(host["site_variables"].get(variable)) for host in self.present}) > 1:
                errors.append(f"The hosts of site {self.name} disagree on {variable}. Set it for the site's group.")
        return errors

    def _founding_errors(self) -> list[str]:
        if down := [host for host in self.hosts if is_down(host)]:
            return [f"No host of site {self.name} that responds has data, and {listed(names(down))} cannot be reached. "
                    "A site is founded only if all its hosts respond, since one of them might have its data."]
        return []

    def _fixed_site_errors(self) -> list[str]:
        arbiters = [host for host in self.present if host["arbiter"]]
        if self.member_ids == {host["id"] for host in self.present} and not arbiters:
            return []
        serves = any(seen(host, "node").get("state", "waiting") != "waiting" for host in self.hosts)
        if not serves and self.member_ids == self._founders():  # An interrupted first run.
            return []
        return [f"Site {self.name} was created with the node ids {listed(sorted(self.member_ids))}, but the inventory "
                f"lists {listed(sorted(host['id'] for host in self.present))}{' with an arbiter' if arbiters else ''}. "
                "Changing the nodes needs a site map. Start all nodes, finalize any upgrade with 'millrace cluster "
                "finalize', and run this again."]

    def _cannot_join(self, host: Host) -> bool:
        return has_data(host) and not seen(host, "stored").get("join")

    def _member_errors(self) -> list[str]:
        errors = []
        for number in sorted(self.member_ids - {host["id"] for host in self.hosts}):
            address = f" at {self.nodes[number]['host']}" if self.map else ""
            errors.append(f"Node {number}{address} is a member of site {self.name}, but is not in the inventory. List "
                          "its host again. To remove it, also give it 'millrace_state: absent'.")
        for host in self.present:
            node, own_site = self.nodes.get(host["id"]), seen(host, "site").get("site_id")
            if host["id"] in self.map.get("retired", []):
                errors.append(f"{host['name']} has the id {host['id']}, which was removed from site {self.name}, and "
                              "ids are never reused. Give it 'millrace_state: absent', or a new millrace_node_id and "
                              "an empty data directory.")
            elif own_site not in (None, self.map.get("site_id")) or host in self.joining and self._cannot_join(host):
                errors.append(f"{host['name']} has data that does not belong to the other nodes of site {self.name}. A "
                              "new node needs an empty /var/lib/millrace.")
            elif node and node["arbiter"] != host["arbiter"]:
                errors.append(f"{host['name']} is {'an arbiter' if node['arbiter'] else 'a data node'}, and cannot "
                              "change its kind. Set millrace_arbiter back, or remove it and add it with a new id.")
        if not errors and self.joining and not any(has_data(host) for host in self.members if host in self.active):
            errors.append(f"No member of site {self.name} responds and can run, so no node can join it. A node that "
                          "is marked absent must be started by hand.")
        return errors

    # ---- What has to be done ----

    def _differs(self, host: Host) -> bool:
        node = self.nodes.get(host["id"])
        return node is not None and (node["host"].lower() != host["host"].lower() or node["state"] == "leaving"
                                     or host["zone"] not in (None, node["zone"]))

    def plan(self) -> dict[str, Any]:
        def add(host: Host) -> list[str]:
            zone = [] if host["zone"] is None else [f"--zone={host['zone']}"]
            return ["add", str(host["id"]), host["host"], *zone, *["--arbiter"] * host["arbiter"]]

        def first(hosts: list[Host]) -> str:
            return next((host["name"] for host in hosts if host in self.active and not is_down(host)), "")

        staying = [host for host in self.members if not host["absent"]]
        return {
            "errors": self.errors(), "is_new": self.is_new, "has_map": self.has_map,
            "is_managed": False, "cluster": self.name, "empty": [],
            "founders": [] if self.has_map else sorted(self.member_ids),
            "hosts": names([host for host in self.hosts if host in self.active]),
            "members": names(self.members), "joining": names(self.joining), "leaving": names(self.leaving),
            "retired": names([host for host in self.hosts if host["id"] in self.map.get("retired", [])]),
            "down": names([host for host in self.present if is_down(host)]),
            "first": first(staying + self.leaving),
            "first_staying": first(staying + [host for host in self.joining if not host["arbiter"]]),
            "updates": [add(host) for host in staying if self._differs(host)],
            "additions": [add(host) for host in self.joining if not host["arbiter"]],
            "arbiters": [add(host) for host in self.joining if host["arbiter"]],
            "removals": [["remove", *(str(host["id"]) for host in self.leaving)]] if self.leaving else [],
            "is_moving": bool(self.map.get("moves")),
            "backup_parts": self._backup_parts()}

    def _backup_parts(self) -> list[dict[str, Any]]:
        """As few nodes as a greedy choice finds, preferring those that lead least. Empty if a shard has no source."""
        fit = sorted((host for host in self.members if seen(host, "node").get("caught_up") and not host["arbiter"]),
                     key=lambda host: (host["look"]["node"]["leads"], host["id"]))
        # A replica that is about to move away might be gone before it is copied.
        shards = self.map.get("shards", [])
        held = {host["name"]: {shard["shard"] for shard in shards if host["id"] in shard["voters"]
                               and (host["id"] in shard["target"] or not set(shard["voters"]) & set(shard["target"]))}
                for host in fit}
        missing, parts = {shard["shard"] for shard in shards}, []
        if whole := [name for name in held if held[name] == missing]:
            return [{"host": whole[0], "shards": sorted(missing)}]
        while missing:
            best = max(held, key=lambda name: len(held[name] & missing), default="")
            if not best or not held[best] & missing:
                return []
            parts.append({"host": best, "shards": sorted(held[best] & missing)})
            missing -= held[best]
        return parts


class ManagedSite(Site):
    """A site that its lowest ID founds, and that the others join in the order of their IDs.

    `kept_key` is the SHA-256 of the site.key on the controller, or empty. It proves that the site was founded, even if
    all its hosts are wiped.
    """

    def __init__(self, name: str, hosts: list[Host], kept_key: str, restores: str = "") -> None:
        self.kept_key = kept_key
        self.keys = {key_of(host) for host in hosts if not host["absent"]} - {""} or {kept_key} - {""}
        self.found = [host for host in hosts if not host["absent"]]  # With what they have before a restore.
        # A removed machine may run another site by now.
        hosts = [{**host, "look": {}} if host["absent"] and self.keys and key_of(host) not in self.keys | {""} else host
                 for host in hosts]
        # A node that was not converted has the site ID of the new site, and perhaps a newer map.
        hosts = [host if key_of(host) else {**host, "look": {**host["look"], "site": {}}} for host in hosts]
        self.is_blank = bool(restores) or not any(has_node(host) or was_managed(host) for host in hosts
                                                  if not host["absent"] or key_of(host))
        super().__init__(name, hosts, restores)
        self.is_new, self.has_map = self.is_blank, not self.is_blank

    def _member_ids(self) -> set[int]:
        if self.is_blank:
            return set(sorted(host["id"] for host in self.present if not host["arbiter"])[:1])
        # Until a node runs, any host that does not respond may be a member.
        return set(self.nodes) or {host["id"] for host in self.hosts if was_managed(host) or is_down(host)}

    def errors(self) -> list[str]:
        errors = self._inventory_errors()
        if self.restores == "conversion":
            errors += self._conversion_errors()
        elif not self.restores:
            errors += self._founding_errors() if self.is_new else self._key_errors() or self._member_errors()
        return errors or self._id_errors()

    def _founding_errors(self) -> list[str]:
        if self.kept_key:
            return [f"No host of site {self.name} that responds has data, but the controller has its site.key, so it "
                    "was founded before. Start its hosts, or run the playbook restore. To found a new site instead, "
                    "move its folder in millrace_pki_dir to a safe place."]
        return super()._founding_errors()

    def _cannot_join(self, host: Host) -> bool:
        return has_node(host)

    def _key_errors(self) -> list[str]:
        errors = []
        for host in self.present:
            own_id = seen(host, "machine").get("member", {}).get("id", host["id"])
            if seen(host, "machine").get("restoring"):
                errors.append(f"The playbook restore or convert was interrupted on {host['name']}. Run it again.")
            elif has_node(host) and not was_managed(host):
                errors.append(f"{host['name']} has data of a site that is not managed. To finish a conversion, run the "
                              "playbook convert again. A new node needs an empty /var/lib/millrace.")
            elif key_of(host) and own_id != host["id"]:
                errors.append(f"{host['name']} is node {own_id} of its site. Give it that millrace_node_id.")
        if len(self.keys) > 1:
            errors.append(f"The hosts of site {self.name} belong to different sites, since their site.key differs.")
        elif self.kept_key and self.keys != {self.kept_key}:
            errors.append(f"The site.key that the controller has for site {self.name} is not that of its hosts. Check "
                          "their addresses. If the site was founded again, move its folder in millrace_pki_dir to a "
                          "safe place, since older backups need that key.")
        return errors

    def _id_errors(self) -> list[str]:
        """The site gives each new node the ID after its highest one."""
        if not self.map and not self.is_new:
            return []
        first = max([*self.member_ids, *self.map.get("retired", [])]) + 1
        in_order = sorted(self.joining, key=lambda host: (host["arbiter"], host["id"]))
        wrong = [f"{number} for {host['name']}" for number, host in enumerate(in_order, first) if host["id"] != number]
        return [f"A managed site numbers its new nodes consecutively, and an arbiter last. In site {self.name}, set "
                f"millrace_node_id to {listed(wrong)}."] if wrong else []

    def _is_converted(self) -> bool:
        return any(was_managed(host) or seen(host, "machine").get("restoring") for host in self.found)

    def _conversion_errors(self) -> list[str]:
        old = [host for host in self.found if seen(host, "stored") and not was_managed(host)
               and not seen(host, "machine").get("restoring")]
        if down := [host for host in self.found if is_down(host)]:
            return [f"A conversion needs all hosts of site {self.name}, but {listed(names(down))} cannot be reached."]
        if self._is_converted():
            founder = next(host for host in self.found if host["id"] in self.member_ids)
            if old and not was_managed(founder) and not seen(founder, "machine").get("restoring"):
                return [f"Site {self.name} has a managed node, but it is not {founder['name']}, which a conversion "
                        "begins with. Check the hosts of the site."]
            return [f"{host['name']} runs the former site again, and may have rows that the converted one lacks. "
                    "Export those, stop the node, and run this again." for host in old if seen(host, "node")]
        if self.kept_key:
            return [f"The controller has a site.key of an earlier site {self.name}. Move it to a safe place."]
        # The inventory may have renumbered the hosts, so their own IDs count.
        ids = sorted(seen(host, "stored")["node_id"] for host in old)
        maps = sorted((seen(host, "site") for host in old), key=lambda site: site.get("version", 0))
        members = sorted([node["id"] for node in maps[-1].get("nodes", [])]
                         or seen(old[0], "stored")["node_ids"]) if old else []
        if len(old) != len(self.found) or ids != members or len({seen(host, "stored")["site"] for host in old}) > 1:
            return [f"A conversion needs each member of site {self.name}, and no other host. Its members are "
                    f"{listed(members) or 'unknown'}, and the hosts with data are {listed(ids) or 'none'}. First run "
                    "the playbook site without millrace_managed."]
        if not all(seen(host, "stored")["join"] and seen(host, "stored")["tls_mode"] == "demand" for host in old):
            return [f"Before its conversion, site {self.name} must require TLS and tokens, and have a site map. "
                    "Finalize its upgrade, and run the playbook site without millrace_managed and millrace_tls_mode."]
        return []

    def plan(self) -> dict[str, Any]:
        empty = [host for host in self.members if host in self.present and host["look"].get("machine")
                 and not key_of(host) and not self.is_new]
        serving = [host for host in self.members if not host["absent"] and seen(host, "node").get("state") == "serving"]
        clusters = [seen(host, "machine").get("member", {}).get("cluster") for host in self.members]
        plan = super().plan()
        return plan | {"is_managed": True, "empty": names(empty), "is_converted": self._is_converted(),
                       "cluster": next(filter(None, clusters), self.name),
                       "first": serving[0]["name"] if serving else plan["first"]}


def outdated(name: str, hosts: list[Host]) -> str:
    """The package, the program and the running node can differ, since a package restarts nothing."""
    found = sorted({f"{host['name']} has {release}" for host in hosts if not host["absent"] or seen(host, "node")
                    for release in (*map(seen(host, "machine").get, ("installed", "program")),
                                    seen(host, "node").get("version"))
                    if release and [int(part) for part in re.findall(r"\d+", release)] < RELEASE_MIN})
    if not found:
        return ""
    return (f"Site {name} stays as it is, because this collection needs release 0.14.0 or later, and {listed(found)}. "
            "Take a backup, stop all nodes, install the new packages on each, and start them. To avoid the downtime, "
            "first upgrade to 0.14.0 with the collection 2.8.0. See docs/operate/upgrading.md.")


def plan_of(name: str, hosts: list[Host], restores: str = "", wants_managed: bool = False,
            kept_key: str = "") -> dict[str, Any]:
    def has_any(host: Host) -> bool:
        return has_node(host) or was_managed(host)

    deciding = [host for host in hosts if has_any(host) and not host["absent"]] or list(filter(has_any, hosts))
    if any(was_managed(host) or seen(host, "machine").get("restoring") for host in deciding):
        return ManagedSite(name, hosts, kept_key, restores).plan()
    if (wants_managed or kept_key) and (restores or not deciding):
        return ManagedSite(name, hosts, kept_key, restores).plan()
    plan = Site(name, hosts, restores).plan()
    if wants_managed:
        plan["errors"].append(f"Site {name} has millrace_managed, but its nodes are not managed. Run the playbook "
                              "convert, or remove the variable.")
    return plan


class ActionModule(ActionBase):  # type: ignore
    def run(self, tmp: None = None, task_vars: Any = None) -> dict[str, Any]:
        _, given = self.validate_argument_spec({
            "site": {"type": "str", "required": True},
            "hosts": {"type": "list", "elements": "dict", "required": True},
            "restores": {"type": "str", "default": "", "choices": ["", "charter", "map", "conversion"]},
            "managed": {"type": "bool", "default": False}, "key_file": {"type": "path", "default": ""}})
        key_file = pathlib.Path(given["key_file"])
        kept_key = hashlib.sha256(key_file.read_bytes().strip()).hexdigest() if key_file.is_file() else ""
        hosts = []
        for host in given["hosts"]:
            variables = task_vars["hostvars"][host["name"]]
            hosts.append({**host, "look": variables.get("millrace_common_look", {}),
                          "site_variables": {name: variables.get(name) for name in SITE_VARIABLES}})
        return {"changed": False, "outdated": outdated(given["site"], hosts),
                **plan_of(given["site"], hosts, given["restores"], given["managed"], kept_key)}
