#!/usr/bin/python
"""The steps of a restore on one host. They work in BACKUP_DIR/.millrace-restore:

    backup/   the unpacked parts that this node needs, in folders 00, 01, ...
    trial/    the node's new data directory, until a node has started with it
    ready/    the same directory afterwards

The step erase needs ready/. BACKUP_DIR is never erased, even if it is inside the data directory.

In a managed site nothing is erased: the old files of each host move to former-N in its data directory. From the first
move until the host is a member again, the file .restoring there says how far it has got. A backup that the host can
read itself is not copied into backup/.
"""
import itertools
import json
import os
import pathlib
import pwd
import re
import shutil
import subprocess
import tempfile
import time
from typing import Any

from ansible.module_utils.basic import AnsibleModule  # type: ignore

DOCUMENTATION = """
module: millrace_restore
short_description: Replaces the data of a node with a backup that is proven to start
description: >-
  Only the steps C(erase), C(install) and C(discard) change the data directory. The first two require a successful
  C(prepare).
author: The Millrace maintainers
options:
  step:
    description: >-
      C(begin) checks the space and creates a folder for each part. C(prepare) verifies the backup,
      builds the new data directory, and starts a node with it in a network namespace of its own. C(cancel) removes the
      work of both. C(erase) removes the old data, and C(install) moves the new data into its place. C(discard)
      removes the old data of a node that gets no new data. A managed site has C(prepare) without the trial node,
      C(set_aside) and C(place) instead of C(erase) and C(install), and C(finish) after C(millrace init) or
      C(millrace join). Before the old site is stopped, C(identify) returns its ID if it is an original that serves.
      Once the new site runs, C(confirm) confirms the restore if the site has the ID in C(original).
    type: str
    required: true
    choices: [begin, prepare, cancel, erase, install, discard, set_aside, place, finish, identify, confirm]
  managed:
    description: Whether the restored site is a managed one.
    type: bool
    default: false
  prepared:
    description: For C(set_aside), whether this host has prepared new data.
    type: bool
    default: false
  site_key:
    description: For C(prepare) on the first host of a managed site, the text of its site.key.
    type: str
    default: ""
  source:
    description: >-
      For C(begin) and C(prepare) of a managed site, a backup or a folder of parts on the host, in place of archives.
    type: str
    default: ""
  original:
    description: For C(confirm), the results of C(identify) on the hosts of the old site.
    type: list
    elements: str
    default: []
  backup_dir:
    description: The folder in which the new data is prepared.
    type: path
    required: true
  archive_bytes:
    description: For C(begin), the size of the largest archive.
    type: int
    default: 0
  data_bytes:
    description: For C(begin), the size of the files in the archives.
    type: int
    default: 0
  parts:
    description: For C(begin), the number of archives.
    type: int
    default: 1
  reserve_mib:
    description: For C(begin), the space that must remain free.
    type: int
  settings:
    description: For C(prepare), and C(begin) with C(source), the configuration of the new node.
    type: dict
  node_ids:
    description: Likewise, if the backup has a site map, the nodes among which its shards are divided.
    type: list
    elements: int
  split:
    description: For C(prepare), the number of shards of the new site, a multiple of the backup's. 0 keeps that number.
    type: int
    default: 0
"""

EXAMPLES = """
- name: Remove what was prepared
  millrace.edge.millrace_restore:
    step: cancel
    backup_dir: /var/backups/millrace
"""

RETURN = """
unpack_to:
  description: The folders into which the parts must be unpacked between C(begin) and C(prepare).
  returned: success
  type: list
cluster:
  description: The cluster.id of a restored managed site, from C(place).
  returned: success
  type: str
original:
  description: From C(identify), the ID of the site. It is empty if the node does not serve, or is an unconfirmed copy.
  returned: success
  type: str
"""

DATA = pathlib.Path("/var/lib/millrace")
MEMBERSHIP_FILES = (pathlib.Path("/etc/millrace/member.yaml"), pathlib.Path("/var/lib/millrace-membership/site"))
CONFIG = pathlib.Path("/etc/millrace/millraced.yaml")
FILES_OF_A_NODE = {"charter", "meta.mrc", "shard-0"}
DEFAULT_SHARDS = 4
MIB = 1 << 20
START_SECONDS_MAX = 1800
STOP_SECONDS_MAX = 300
SOCKET = "/run/millrace/admin.sock"
LISTED_SECONDS_MAX = 10
SEARCH_SECONDS = 1  # How often a node searches for problems.


class Refusal(Exception):
    """Its text tells the operator what is wrong."""


def run(*command: str | pathlib.Path, **options: Any) -> str:
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False, **options)
    if done.returncode:
        raise Refusal(f"'{command[0]} {command[1]}' failed: {done.stdout[-2000:].strip()}")
    return str(done.stdout)


def split_options(split: int) -> list[str]:
    return ["--split", str(split)] if split else []


def nearest_existing(path: pathlib.Path) -> pathlib.Path:
    return next(folder for folder in (path, *path.parents) if folder.exists())


def bytes_freed_by(path: pathlib.Path) -> int:
    """A file with another hard link, as in a local backup, keeps its space."""
    try:
        if path.is_dir() and not path.is_symlink():
            return sum(map(bytes_freed_by, path.iterdir()))
        status = path.lstat()
    except FileNotFoundError:  # The running node has removed it.
        return 0
    return status.st_blocks * 512 if status.st_nlink == 1 else 0


def start_isolated(settings: dict[str, Any], data: pathlib.Path) -> None:
    """Starts and stops a node that can reach no other. If memory runs out, the kernel ends it and not the old node."""
    with tempfile.TemporaryDirectory() as folder:
        config, log, socket = (pathlib.Path(folder, name) for name in ("config", "log", "socket"))
        # The credentials for brokers and Alertmanagers may not be on the machine yet, and rules would write rows.
        trial = {name: section for name, section in settings.items() if name not in ("rules", "alertmanager")}
        if trial.get("mqtt"):
            trial["mqtt"] = {key: value for key, value in trial["mqtt"].items() if key not in ("brokers", "host")}
        config.write_text(json.dumps(trial))
        # The certificate for the new site name does not exist yet, and the namespace has no address.
        overrides = [f"node.data_dir={data}", f"listen.admin_socket={socket}", "listen.host=0.0.0.0",
                     "listen.admin_host=0.0.0.0", "tls.cert=", "tls.key=", "tls.ca=", "tls.deny=", "tls.mode=accept",
                     "log_level=error"]
        with open(log, "wb") as output, subprocess.Popen(
                ["unshare", "--net", "choom", "-n", "1000", "--", "setpriv", "--pdeathsig", "KILL", "millraced",
                 "--config", str(config), "--skip-documents",  # A backup has stored rules too.
                 *(f"--set={override}" for override in overrides)],
                stdin=subprocess.DEVNULL, stdout=output, stderr=output, umask=0o077) as node:
            deadline, started = time.monotonic() + START_SECONDS_MAX, False
            while not started and node.poll() is None and time.monotonic() < deadline:
                time.sleep(0.1)
                started = subprocess.run(["millrace", "node", "status", "--socket", str(socket)], capture_output=True,
                                         check=False).returncode == 0
            node.terminate()
            try:
                node.wait(STOP_SECONDS_MAX)
            except subprocess.TimeoutExpired:
                node.kill()
        if not started or node.returncode != 0:
            reason = log.read_text(errors="replace")[-2000:].strip() or (
                "it ran out of memory or time. Stop the old node to free its memory, and retry.")
            raise Refusal(f"A trial node did not start with the backup and the settings of the inventory: {reason}")


class Restore:
    def __init__(self, data: pathlib.Path, backup_dir: pathlib.Path) -> None:
        self.data, self.backup_dir = data.resolve(), backup_dir.resolve()
        self.work = self.backup_dir / ".millrace-restore"
        self.backup, self.trial, self.ready = (self.work / name for name in ("backup", "trial", "ready"))
        self.warnings: list[str] = []

    def old_data(self) -> list[pathlib.Path]:
        return [path for path in (self.data.iterdir() if self.data.exists() else [])
                if path.name != "lost+found" and not self.backup_dir.is_relative_to(path)]

    def check_erasable(self) -> None:
        if self.backup_dir == self.data:
            raise Refusal(f"millrace_backup_dir must not be the data directory {self.data} itself.")
        old = self.old_data()
        if old and not FILES_OF_A_NODE & {path.name for path in old}:
            raise Refusal(f"{self.data} holds files that are not from a node, such as {old[0].name}. Move them away.")
        for mount in (folder for path in old if not path.is_symlink()
                      for folder, _, _ in os.walk(path) if os.path.ismount(folder)):
            raise Refusal(f"Another file system is mounted at {mount}, and would be erased. Unmount it.")

    def bytes_freed(self) -> int:
        return sum(map(bytes_freed_by, self.old_data()))

    def check_space(self, archive_bytes: int, data_bytes: int, reserve_mib: int, copies: int) -> None:
        work, data = nearest_existing(self.backup_dir), nearest_existing(self.data)
        # Ansible uploads the archive into the home folder of the user who logs in, and removes it after unpacking.
        home = nearest_existing(pathlib.Path(os.path.expanduser("~" + os.environ.get("SUDO_USER", ""))))
        needs = [(work, copies * data_bytes, "Free some space, or set millrace_backup_dir to another disk.")]
        if home.stat().st_dev != work.stat().st_dev:
            needs.append((home, archive_bytes - reserve_mib * MIB, "Free some space."))
        if data.stat().st_dev != work.stat().st_dev:
            needs.append((data, data_bytes - self.bytes_freed(), "Use a larger disk."))
        for folder, size, advice in needs:
            needed, free = -(-size // MIB) + reserve_mib, shutil.disk_usage(folder).free // MIB
            if free < needed:
                raise Refusal(f"The restore needs {needed} MiB free in {folder}, which has {free} MiB. {advice}")

    def begin(self, archive_bytes: int, data_bytes: int, reserve_mib: int, parts: int = 1) -> None:
        """Without parts to unpack, the restored data is the only copy."""
        self.check_erasable()
        self.cancel()
        self.check_space(archive_bytes, data_bytes, reserve_mib, copies=2 if parts else 1)
        self.work.mkdir(mode=0o700, parents=True)
        for number in range(parts):
            (self.backup / f"{number:02}").mkdir(parents=True)

    def parts(self) -> list[pathlib.Path]:
        return sorted(self.backup.glob("*"))

    def prepare(self, settings: dict[str, Any], node_ids: list[int] | None = None, split: int = 0) -> None:
        if pathlib.Path(settings["node"]["data_dir"]).resolve() != self.data:
            raise Refusal(f"The playbooks keep the data in {self.data}. Remove node.data_dir from millrace_settings.")
        if split and int(settings["cluster"].get("shards", DEFAULT_SHARDS)) != split:
            raise Refusal(f"Set cluster.shards to {split} in millrace_settings, like millrace_restore_split.")
        if split and not node_ids:
            raise Refusal("The backup is too old to be split. Restore it without millrace_restore_split, and split a "
                          "new backup.")
        for part in self.parts():
            run("millrace", "fsck", part)
        placement = ["--nodes", ",".join(map(str, node_ids)), "--own-shards"] if node_ids else []
        said = run("millrace", "restore", "--id", str(settings["node"]["id"]),
                   "--cluster", str(settings["cluster"]["id"]), *placement, *split_options(split), *self.parts(),
                   self.trial)
        self.warnings += [line for line in said.splitlines() if "warning: raised" in line]
        shutil.rmtree(self.backup)
        start_isolated(settings, self.trial)
        self.trial.rename(self.ready)

    def cancel(self) -> None:
        if self.work.exists():
            shutil.rmtree(self.work)

    def check_ready(self) -> None:
        if not self.ready.is_dir():
            raise Refusal(f"There is no prepared data in {self.ready}. Run the playbook restore again.")

    def erase(self) -> None:
        self.check_ready()
        self.discard()

    def discard(self) -> None:
        self.check_erasable()
        # The files that identify a node go last, so that an interrupted run can be repeated.
        run("rm", "-rf", "--one-file-system", "--",
            *sorted(self.old_data(), key=lambda path: path.name in FILES_OF_A_NODE | {"log"}))

    def install(self, owner: str) -> None:
        self.check_ready()
        if self.old_data():
            raise Refusal(f"{self.data} is not empty.")
        run("install", "-d", "-m", "0700", "-o", owner, "-g", owner, self.data)
        run("chown", "-R", f"{owner}:{owner}", self.ready)
        partial = self.data / "partial"
        run("mv", "-T", self.ready, partial)
        run("sync", "--file-system", self.data)
        # The log goes first: a node that finds it without the other files does not consider itself new.
        for path in sorted(partial.iterdir(), key=lambda path: path.name != "log"):
            path.rename(self.data / path.name)
        partial.rmdir()
        run("sync", self.data)
        self.cancel()


def site_id_of(data: pathlib.Path) -> list[str]:
    charter = data / "charter"
    return re.findall(r" site_id=(\w+)", charter.read_text(errors="replace")) if charter.is_file() else []


def size_of(folder: pathlib.Path) -> int:
    return sum(path.lstat().st_size for path in folder.glob("*"))


def share_bytes(parts: list[pathlib.Path], node_id: int, node_ids: list[int]) -> int:
    """At most how much a node restores. `millrace restore` deals the shards out in the order of the IDs."""
    sizes: dict[int, int] = {}
    for folder in (folder for part in parts for folder in part.glob("shard-*") if folder.name[6:].isdigit()):
        shard = int(folder.name[6:])
        if sorted(node_ids)[shard % len(node_ids)] == node_id:
            sizes[shard] = max(sizes.get(shard, 0), size_of(folder))
    return sum(sizes.values()) + sum(size_of(part / "log") for part in parts)


class ManagedRestore(Restore):
    """The phases in .restoring are: moving (the old files), copying, placing, founding (or joining)."""

    def __init__(self, data: pathlib.Path, backup_dir: pathlib.Path, source: str = "") -> None:
        super().__init__(data, backup_dir)
        self.note, self.cluster = self.data / ".restoring", self.work / "cluster"
        self.source = pathlib.Path(source) if source else None

    def parts(self) -> list[pathlib.Path]:
        if self.source is None:
            return super().parts()
        found = [self.source] if (self.source / "log").is_dir() else sorted(
            log.parent for log in self.source.glob("*/log") if not log.parent.name.endswith("partial"))
        if not found:
            raise Refusal(f"{self.source} is neither a backup nor a folder of parts.")
        if any(part.resolve().is_relative_to(old) for part in found for old in [*self.old_data(), self.work]):
            raise Refusal(f"{self.source} is among the files that a restore moves. Move it out of {self.data}.")
        return found

    def old_data(self) -> list[pathlib.Path]:
        return [path for path in super().old_data() if not path.name.startswith((".", "former"))]

    def check_erasable(self) -> None:
        if self.backup_dir == self.data:
            raise Refusal(f"millrace_backup_dir must not be the data directory {self.data} itself.")

    def bytes_freed(self) -> int:
        return 0

    def phase(self) -> str:
        return self.note.read_text() if self.note.exists() else ""

    def enter(self, phase: str) -> None:
        run("sync", "--file-system", self.data)
        new = self.note.with_suffix(".new")
        new.unlink(missing_ok=True)
        with open(new, "x", encoding="ascii") as file:
            file.write(phase)
        run("sync", new)
        new.replace(self.note)
        run("sync", self.data)

    def reader(self, owner: str) -> dict[str, Any]:
        """How to run the restore. Root must not follow the links that the node's user may have put into its backups."""
        users = {part.stat().st_uid for part in self.parts()} - {0}
        if self.source is None or not users or users != {(user := pwd.getpwnam(owner)).pw_uid}:
            return {}
        self.work.chmod(0o755)
        self.trial.mkdir(mode=0o700)
        os.chown(self.trial, user.pw_uid, user.pw_gid)
        return {"user": user.pw_uid, "group": user.pw_gid, "extra_groups": []}

    def later_states(self) -> list[pathlib.Path]:
        """Where the host may have later revocations. An interrupted restore has moved them to former-N."""
        return [folder for folder in (self.data, *sorted(self.data.glob("former-*")))
                if site_id_of(folder) == site_id_of(self.parts()[0]) != [] and (folder / "keys").exists()]

    def restore_share(self, options: list[str], states: list[pathlib.Path], owner: str) -> str:
        """A site keeps its ID in a restore, so only the command can tell which states are of the backup's site."""
        reader = self.reader(owner)
        for state in states if reader else []:  # Its files are the node's, but root has made the folder.
            os.lchown(state, reader["user"], reader["group"])
        while True:
            try:
                return run("millrace", "restore", *options, *(f"--revocations-from={state}" for state in states),
                           *self.parts(), self.trial.name, cwd=self.work, **reader)
            except Refusal as refusal:
                own = [state for state in states if f"{state} is not of the same site" not in str(refusal)]
                if own == states:
                    raise
                states = own

    def prepare_managed(self, node_id: int, cluster: str, site_key: str, split: int = 0,
                        node_ids: list[int] | None = None, owner: str = "millrace") -> None:
        """A backup on the host is not verified as a whole, since every host would read all of it. The command verifies
        what it has restored."""
        node_ids = node_ids or [node_id]
        is_first = node_id == min(node_ids)
        for part in self.parts() if self.source is None else []:
            run("millrace", "fsck", part)
        said = self.restore_share(["--id", str(node_id), "--cluster", cluster, "--nodes", ",".join(map(str, node_ids)),
                                   "--own-shards", *split_options(split)], self.later_states() * is_first, owner)
        self.work.chmod(0o700)
        run("chown", "-R", f"{os.geteuid()}:{os.getegid()}", self.trial)
        if is_first:
            self.warnings.append(" ".join(re.sub(r"millrace restore: next, .*", "", said).split()))
        shutil.rmtree(self.backup, ignore_errors=True)
        if site_key and is_first:
            self.check_key(cluster, site_key)
        self.cluster.write_text(cluster)
        self.trial.rename(self.ready)
        run("sync", "--file-system", self.work)
        self.note.unlink(missing_ok=True)  # What an interrupted restore has placed is old data now.

    def check_key(self, cluster: str, site_key: str) -> None:
        """`millrace init` refuses a wrong key. The old node still has the ports, so this needs its own network."""
        with tempfile.TemporaryDirectory(dir="/run") as name:
            config, key = pathlib.Path(name, "millraced.yaml"), pathlib.Path(name, "site.key")
            config.write_text(json.dumps({"node": {"data_dir": str(self.trial)},
                                          "listen": {"admin_host": "0.0.0.0", "admin_socket": f"{name}/socket"}}))
            key.write_text(site_key.strip() + "\n")
            run("unshare", "--net", "millrace", "init", "--name", cluster, "--host", "127.0.0.1", "--site-key", key,
                "--config", config, "--no-start")
        shutil.rmtree(self.trial / "keys")

    def set_aside(self, prepared: bool) -> None:
        """The node must be stopped."""
        if prepared:
            self.check_ready()
            if self.phase() not in ("", "moving"):
                return
            self.data.mkdir(mode=0o700, exist_ok=True)
            self.enter("moving")
        partial = self.data / "former.partial"
        if self.old_data() or partial.exists() or any(path.exists() for path in MEMBERSHIP_FILES):
            folders = (self.data / f"former-{number}" for number in itertools.count(1))
            former = next(folder for folder in folders if not folder.exists())
            partial.mkdir(mode=0o700, parents=True, exist_ok=True)
            for path in self.old_data():
                path.rename(partial / path.name)
            if CONFIG.exists():
                shutil.copy2(CONFIG, f"{CONFIG}.{former.name}")
            for path in filter(pathlib.Path.exists, MEMBERSHIP_FILES):
                path.rename(f"{path}.{former.name}")
            partial.rename(former)
            run("sync", "--file-system", self.data)
            self.warnings.append(f"The earlier files of the node are in {former}. Delete them when you are sure.")
        if prepared:
            self.enter("copying")

    def place(self, owner: str) -> str:
        partial = self.data / "partial"
        if self.phase() == "copying":
            self.check_ready()
            run("rm", "-rf", "--one-file-system", partial)
            run("chown", "-R", f"{owner}:{owner}", self.ready)
            run("chown", f"{owner}:{owner}", self.data)
            links = ["--link"] if self.ready.stat().st_dev == self.data.stat().st_dev else []
            run("cp", "--archive", *links, "-T", self.ready, partial)
            self.enter("placing")
        if self.phase() == "placing":
            for path in sorted(partial.glob("*"), key=lambda path: path.name != "log"):
                path.rename(self.data / path.name)
            run("rm", "-df", partial)
            self.enter("founding")
        if self.phase() != "founding":
            raise Refusal(f"The old files in {self.data} have not been set aside. Run the playbook again.")
        return self.cluster.read_text()

    def finish(self) -> None:
        self.note.unlink(missing_ok=True)
        run("sync", self.data)
        self.cancel()


def site_status(socket: str) -> dict[str, Any]:
    """Empty if no node responds."""
    done = subprocess.run(["millrace", "status", "--json", "--node", socket], capture_output=True, text=True,
                          check=False) if os.path.exists(socket) else None
    return dict(json.loads(done.stdout)) if done and done.stdout else {}


def unconfirmed(status: dict[str, Any]) -> list[str]:
    return [problem["id"] for problem in status.get("problems", [])
            if problem["subject"] == "restored site" and not problem["acknowledged"]]


def running_id(status: dict[str, Any]) -> str:
    return next((str(node["site"]["site_id"]) for node in status["nodes"] if node.get("site")), "")


def identify(socket: str = SOCKET) -> str:
    """A site keeps its ID in a restore. A copy lists itself as one only at a node's first search for problems after
    that node has become ready."""
    if not any(node["ready"] for node in site_status(socket).get("nodes", [])):
        return ""
    time.sleep(2 * SEARCH_SECONDS)
    status = site_status(socket)
    return running_id(status) if status.get("nodes") and not unconfirmed(status) else ""


def confirm(original: list[str], socket: str = SOCKET) -> list[str]:
    """Returns the warnings. A node looks for problems once a second, and the one of a repeated run may be gone."""
    deadline = time.monotonic() + LISTED_SECONDS_MAX
    while not unconfirmed(status := site_status(socket)) and time.monotonic() < deadline:
        time.sleep(0.2)
    for problem in unconfirmed(status):
        if running_id(status) not in filter(None, original):
            return ["The restored site contacts no broker, webhook, Alertmanager, center or device, since this run has "
                    "not stopped the original. If it replaces that site, and is no rehearsal, run "
                    f"'sudo millrace acknowledge {problem}' on one of its hosts."]
        run("millrace", "acknowledge", problem, "--node", socket)
    return []


def main() -> None:
    module = AnsibleModule(
        {"step": {"type": "str", "required": True,
                  "choices": ["begin", "prepare", "cancel", "erase", "install", "discard", "set_aside", "place",
                              "finish", "identify", "confirm"]},
         "original": {"type": "list", "elements": "str", "default": []},
         "managed": {"type": "bool", "default": False}, "prepared": {"type": "bool", "default": False},
         "site_key": {"type": "str", "default": "", "no_log": True}, "source": {"type": "str", "default": ""},
         "parts": {"type": "int", "default": 1}, "node_ids": {"type": "list", "elements": "int"},
         "split": {"type": "int", "default": 0},
         "backup_dir": {"type": "path", "required": True}, "archive_bytes": {"type": "int", "default": 0},
         "data_bytes": {"type": "int", "default": 0}, "reserve_mib": {"type": "int"}, "settings": {"type": "dict"}},
        required_if=[("step", "begin", ["reserve_mib"]), ("step", "prepare", ["settings"])])
    given = module.params
    managed, cluster = ManagedRestore(DATA, pathlib.Path(given["backup_dir"]), given["source"]), ""
    restore = managed if given["managed"] else Restore(DATA, managed.backup_dir)
    try:
        match given["step"]:
            case "begin" if given["source"]:
                size = share_bytes(managed.parts(), int(given["settings"]["node"]["id"]), given["node_ids"])
                managed.begin(0, size, given["reserve_mib"], parts=0)
            case "begin":
                restore.begin(given["archive_bytes"], given["data_bytes"], given["reserve_mib"], given["parts"])
            case "prepare" if given["managed"]:
                settings = given["settings"]
                managed.prepare_managed(int(settings["node"]["id"]), settings["cluster"]["id"], given["site_key"],
                                        given["split"], given["node_ids"])
            case "prepare":
                restore.prepare(given["settings"], given["node_ids"], given["split"])
            case "cancel":
                restore.cancel()
            case "erase":
                restore.erase()
            case "discard":
                restore.discard()
            case "install":
                restore.install("millrace")
            case "set_aside":
                managed.set_aside(given["prepared"])
            case "place":
                cluster = managed.place("millrace")
            case "finish":
                managed.finish()
            case "identify":
                module.exit_json(changed=False, original=identify())
            case "confirm":
                managed.warnings += confirm(given["original"])
    except (Refusal, OSError) as error:
        module.fail_json(msg=str(error))
    for warning in managed.warnings if restore is managed else managed.warnings + restore.warnings:
        module.warn(warning)
    module.exit_json(changed=True, unpack_to=list(map(str, sorted(restore.backup.glob("*")))), cluster=cluster)


if __name__ == "__main__":
    main()
