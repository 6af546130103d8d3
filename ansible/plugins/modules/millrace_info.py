#!/usr/bin/python
"""What the roles need to know of a machine and its node, in one round trip."""
import contextlib
import hashlib
import json
import os
import pathlib
import platform
import re
import shutil
import stat
import subprocess
import time
from typing import Any

from ansible.module_utils.basic import AnsibleModule  # type: ignore

DOCUMENTATION = """
module: millrace_info
short_description: Looks at a machine and at the node that runs on it
description: Changes nothing. It works on a bare machine too.
author: The Millrace maintainers
options:
  controller_time:
    description: The controller's clock, in seconds since 1970.
    type: int
    default: 0
  data_device:
    description: The block device that holds or will hold the data. By default, the one below /var/lib/millrace.
    type: str
    default: ""
  folder:
    description: A folder that C(files) also describes.
    type: str
    default: ""
  whole_within:
    description: Waits up to so many seconds until the site is whole and can spare a node. Fails if it does not.
    type: int
  map_within:
    description: Waits up to so many seconds until the node has a site map. Fails if it does not.
    type: int
"""

EXAMPLES = """
- name: The site can spare a node
  millrace.edge.millrace_info:
    whole_within: 30
"""

RETURN = """
machine:
  description: >-
    The installed release, system, architecture, memory and free space; whether it is a container, has data, and is
    noted for a restart; how many seconds its clock is ahead of the controller's, with the way to the host; its
    IP addresses; whether its firewall admits any client network; in C(flash), C(SD) or C(eMMC) if the data is on such a
    device, and otherwise an empty string; in C(program), the release of the millraced in the PATH. For a managed
    site, C(site_key) is the SHA-256 of its key, C(member) is the node's keys/member.json, and C(restoring) says that
    a restore is unfinished. C(edited) lists the configuration files that are neither the package's nor Ansible's.
    C(has_given_tokens) says that a controller has set up the site's clients through this machine.
  returned: success
  type: dict
files:
  description: >-
    For each file that the roles write in every run, its owner, group, mode and SHA-256, separated by blanks. Tokens and
    passwords are left out.
  returned: success
  type: dict
packages:
  description: The version of each package that the roles install, if it is installed.
  returned: success
  type: dict
units:
  description: The units of the roles that are C(enabled), and those of them that are also active, as C(running).
  returned: success
  type: dict
stored:
  description: >-
    What the files of a node with data say, whether or not it is running: the name of its C(site), its C(node_id),
    whether it has cluster.join in C(join), the C(node_ids) in its charter or with C(join) in cluster.nodes,
    C(tls_mode), and with TLS the C(identity) in its certificate, the CAs in C(trusted) and the C(issuer) among them. A
    CA is given as the base64 text of its certificate without white space. Empty if the machine has no node with data.
  returned: success
  type: dict
node:
  description: What C(millrace node status --json) says. Empty if no node answers.
  returned: success
  type: dict
site:
  description: What C(millrace cluster nodes --json) says. Empty if no node answers, or if it has no site map.
  returned: success
  type: dict
"""

DATA = "/var/lib/millrace"
CONFIG = "/etc/millrace/millraced.yaml"
GATEWAY_CONFIG = "/etc/millrace/gateway.yaml"
MEMBER = "/etc/millrace/member.yaml"
FIREWALL = "/etc/nftables-millrace.conf"
SOCKET = "/run/millrace/admin.sock"
GIVEN_TOKENS = "/etc/millrace/clients-by-ansible"
FILES = (CONFIG, GATEWAY_CONFIG, FIREWALL, "/etc/millrace/client.conf", "/etc/millrace/tls/ca.crt",
         "/etc/millrace/tls/deny", "/etc/chrony/chrony.conf", "/etc/sysctl.d/60-millrace.conf",
         "/etc/systemd/system/millrace-firewall.service",
         "/etc/systemd/system/millraced.service.d", "/etc/systemd/system/millraced.service.d/site.conf",
         "/etc/systemd/system/millraced.service.d/disk.conf", "/usr/local/sbin/millrace-backup",
         "/etc/systemd/system/millrace-backup.service", "/etc/systemd/system/millrace-backup.timer")
PACKAGES = ("millrace*", "postgresql-*-millrace", "chrony", "nftables", "openssl")
UNITS = ("millraced.service", "millrace-gateway.service", "millrace-firewall.service", "millrace-backup.timer",
         "chrony.service")
MIB = 1 << 20
FLASH_OF_CARD_TYPE = {"SD": "SD", "SDcombo": "SD", "MMC": "eMMC"}  # As the kernel's MMC bus names them.


def output(*command: str, stdin: str = "") -> str:
    """Empty if there is no such program."""
    if not shutil.which(command[0]):
        return ""
    return subprocess.run(command, input=stdin, capture_output=True, text=True, check=False, timeout=60).stdout.strip()


def read(path: str) -> str:
    """Empty if there is no such file."""
    return pathlib.Path(path).read_text(errors="replace") if os.path.isfile(path) else ""


def flash_below(device: pathlib.Path) -> str:
    """The kind of card below a block device, which is given as its directory in sysfs. Empty if there is none."""
    disk = device.resolve().parent if (device / "partition").exists() else device
    card = FLASH_OF_CARD_TYPE.get(read(f"{disk}/device/type").strip(), "")
    return card or next(filter(None, map(flash_below, sorted(disk.glob("slaves/*")))), "")


def flash_of(device: str, sysfs: str = "/sys") -> str:
    """A name such as /dev/mapper/data is a link to the kernel's name of the device."""
    name = os.path.basename(os.path.realpath(device))
    return flash_below(pathlib.Path(sysfs, "class/block", name)) if device.startswith("/") else ""


def device_of(path: str) -> str:
    """The source of the mount that holds the path. Unlike the device number, it identifies a device on Btrfs too."""
    return output("findmnt", "--noheadings", "--nofsroot", "--output", "SOURCE", "--target", path).rpartition("\n")[2]


def memory_mib() -> int:
    """In an LXC container, sysconf() reports the memory of the host. Only /proc/meminfo has the container's."""
    host = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") // MIB
    total = re.search(r"^MemTotal:\s*([1-9]\d*) kB", read("/proc/meminfo"), re.M)
    return min(host, int(total[1]) // 1024) if total else host


def edited_files() -> list[str]:
    packaged = output("dpkg-query", "-Wf", "${Conffiles}\n", "millrace", "millrace-gateway")
    return [path for path in (CONFIG, GATEWAY_CONFIG)
            if (text := read(path)) and not text.startswith("# Written by Ansible")
            and f"{path} {hashlib.md5(text.encode(), usedforsecurity=False).hexdigest()}" not in packaged]


def describe_files(paths: list[str]) -> dict[str, str]:
    files = {}
    for path in map(pathlib.Path, paths):
        with contextlib.suppress(OSError, KeyError):  # It is missing, or its owner has no name.
            digest = [] if path.is_dir() else [hashlib.sha256(path.read_bytes()).hexdigest()]
            files[str(path)] = " ".join([path.owner(), path.group(), f"{stat.S_IMODE(path.stat().st_mode):04o}",
                                         *digest])
    return files


def look_at_packages() -> dict[str, str]:
    lines = output("dpkg-query", "-Wf", "${db:Status-Status} ${Package} ${Version}\n", *PACKAGES).splitlines()
    return {words[1]: words[2] for words in map(str.split, lines) if words[0] == "installed"}


def look_at_units() -> dict[str, list[str]]:
    blocks = output("systemctl", "show", "--property=Id,UnitFileState,ActiveState", *UNITS).split("\n\n")
    units = [dict(re.findall(r"(\w+)=(.*)", block)) for block in blocks]
    enabled = [unit for unit in units if unit.get("UnitFileState") == "enabled"]
    return {"enabled": [unit["Id"] for unit in enabled],
            "running": [unit["Id"] for unit in enabled if unit["ActiveState"] == "active"]}


def look_at_keys(data: str) -> dict[str, Any]:
    key = read(f"{data}/keys/site.key")
    try:
        member = json.loads(read(f"{data}/keys/member.json"))
    except ValueError:
        member = {}
    return {"site_key": hashlib.sha256(key.strip().encode()).hexdigest() if key else "", "member": member,
            "founding": os.path.exists(f"{data}/keys/founder"), "restoring": os.path.exists(f"{data}/.restoring")}


def look_at_machine(controller_time: int, data_device: str, version: str) -> dict[str, Any]:
    data = DATA if os.path.isdir(DATA) else "/var/lib"
    system = platform.freedesktop_os_release()
    return {
        "installed": version.partition("-")[0],
        "program": output("millraced", "--version").rpartition(" ")[2],
        "system": f"{system['ID']} {system.get('VERSION_ID', 0)}",
        "arch": output("dpkg", "--print-architecture"),
        "container": output("systemd-detect-virt", "--container") not in ("", "none"),
        "memory_mib": memory_mib(),
        "free_mib": shutil.disk_usage(data).free // MIB,
        "flash": flash_of(data_device or device_of(data)),
        "has_data": os.path.isdir(DATA) and bool(set(os.listdir(DATA)) - {"lost+found"}),
        "is_managed": os.path.exists(MEMBER),
        **look_at_keys(DATA),
        "has_limits": os.path.exists("/etc/systemd/system/millraced.service.d/site.conf"),
        "edited": edited_files(),
        "is_provisioned": read(CONFIG).startswith("# Written by Ansible"),
        "has_given_tokens": os.path.exists(GIVEN_TOKENS),
        "restart_noted": os.path.exists("/run/millrace/restart"),
        "lead_s": int(time.time()) - controller_time,
        "addresses": output("hostname", "--all-ip-addresses").split(),
        "admits_clients": bool(re.search(r"set clients[46] \{[^}]*elements", read(FIREWALL))),
    }


def look_at_certificate(certificate: str, authorities: str) -> dict[str, Any]:
    names = output("openssl", "x509", "-noout", "-ext", "subjectAltName", "-in", certificate)
    trusted, issuer = [], ""
    for pem, body in re.findall(r"(-+BEGIN CERTIFICATE-+([^-]+)-+END CERTIFICATE-+)", read(authorities)):
        trusted.append("".join(body.split()))
        if output("openssl", "verify", "-no_check_time", "-partial_chain", "-trusted", "/dev/stdin", certificate,
                  stdin=pem + "\n").endswith(": OK"):
            issuer = trusted[-1]
    return {"identity": "".join(re.findall(r"URI:([^,\s]+)", names)), "trusted": trusted, "issuer": issuer}


def section_of(settings: str, name: str) -> str:
    """Of what `millraced --print-config` prints."""
    return "".join(re.findall(rf"^{name}:\n(?: .*\n|\n)*", settings + "\n", re.M))


def values_of(section: str) -> dict[str, str]:
    return dict(re.findall(r'^  (\w+): "?([^"\n]*)', section, re.M))


def look_at_files(data: str, config: str) -> dict[str, Any]:
    if not os.path.isdir(f"{data}/log"):
        return {}
    settings = output("millraced", "--config", config, "--print-config")
    node, cluster, tls = (values_of(section_of(settings, name)) for name in ("node", "cluster", "tls"))
    joins = cluster.get("join") == "true"
    ids = (re.findall(r"^ +- \{?id: (\d+)", section_of(settings, "cluster"), re.M) if joins else
           re.findall(r"\d+", "".join(re.findall(r" nodes=([\d,]+) ", read(f"{data}/charter")))))
    stored: dict[str, Any] = {"site": cluster.get("id", ""), "node_id": int(node.get("id", 0)), "join": joins,
                              "node_ids": [int(number) for number in ids]}
    if tls.get("cert"):
        stored.update(look_at_certificate(tls["cert"], tls["ca"]), tls_mode=tls["mode"])
    elif settings:
        stored["tls_mode"] = "off"
    return stored


def look_at_node() -> dict[str, Any]:
    text = output("millrace", "node", "status", "--json", "--socket", SOCKET) if os.path.exists(SOCKET) else ""
    return dict(json.loads(text)) if text else {}


def look_at_site(node: dict[str, Any]) -> dict[str, Any]:
    if not node:
        return {}
    site = json.loads(output("millrace", "cluster", "nodes", "--json", "--node", SOCKET) or "null")
    return dict(site) if site and site["version"] else {}


def troubles_of(node: dict[str, Any], site: dict[str, Any]) -> list[str]:
    """Why the site is not whole, as this node sees it."""
    if not node:
        return ["its node does not run"]
    troubles = [f"node {other['server']} at {other['host']} is down" for other in node["nodes"] if not other["up"]]
    if node["state"] not in ("serving", "drained"):
        troubles.append(f"its node is {node['state']}: {node['ready_detail']}")
    if troubles or len(node["nodes"]) == 1:
        return troubles
    # Like a single node, a site with one or two voters in a shard can never spare one. Its writes pause in a restart.
    if any(len(shard["target"]) < 3 for shard in site.get("shards", [])):
        return [] if site["settled"] else [site["waits_for"]]
    text = output("millrace", "cluster", "check", "--json", "--node", SOCKET)
    return list(json.loads(text)["reasons"]) if text else ["'millrace cluster check' gives no answer"]


def main() -> None:
    module = AnsibleModule({"controller_time": {"type": "int", "default": 0}, "whole_within": {"type": "int"},
                            "map_within": {"type": "int"}, "data_device": {"type": "str", "default": ""},
                            "folder": {"type": "str", "default": ""}},
                           supports_check_mode=True, mutually_exclusive=[("whole_within", "map_within")])
    given = module.params
    packages = look_at_packages()
    machine = look_at_machine(given["controller_time"], given["data_device"], packages.get("millrace", ""))
    deadline = time.monotonic() + (given["whole_within"] or given["map_within"] or 0)
    while True:
        node = look_at_node()
        site = look_at_site(node)
        if given["whole_within"] is not None and (troubles := troubles_of(node, site)):
            fault = f"The site is not whole, says {platform.node()}: {'; '.join(troubles)}."
        elif given["map_within"] is not None and not site:
            fault = (f"{platform.node()} has no site map. Check that all nodes run, and finalize any upgrade with "
                     "'millrace cluster finalize'.")
        else:
            break
        if time.monotonic() > deadline:
            module.fail_json(msg=fault)
        time.sleep(0.2)
    module.exit_json(changed=False, machine=machine, node=node, site=site, stored=look_at_files(DATA, CONFIG),
                     files=describe_files([*FILES, *filter(None, [given["folder"]])]), packages=packages,
                     units=look_at_units())


if __name__ == "__main__":
    main()
