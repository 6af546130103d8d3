#!/usr/bin/env python3
"""Real Debian hosts on one machine, without a container engine: each has its own systemd, sshd and network.

    lab.py run COMMAND...        a lab for one command, which is the controller of all hosts that it boots
    lab.py hold SITES NODES      hosts for work by hand, until this is ended
    lab.py in COMMAND...         a command at the controller of the lab that is held
    lab.py start|crash|wipe HOST a fault by hand; hosts are called s1n1, s1n2, ... s2n1

A lab lives in its own pid, mount and network namespace. So it has no way out, two labs never meet, and the kernel
removes hosts, mounts and links when the first process ends, however it ends. What stays after a SIGKILL are files and
empty control groups, which the next lab removes.

        controller 198.18.1.1 --- bridge br1 --- s1n1 198.18.1.11, s1n2 198.18.1.12, ...
                   198.18.2.1 --- bridge br2 --- s2n1 198.18.2.11, ...

A host is an overlay on one tree, which is made once (40 s, 270 MB). It answers ssh some 3 s after its start and takes
25 MiB of memory. In FOLDER (the variable MILLRACE_LAB), ssh_config knows all hosts. Needs root.
"""
import fcntl
import hashlib
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from typing import Sequence

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))  # This runs under sudo, which drops PYTHONPATH.
from harness import wait_until  # noqa: E402

CACHE = pathlib.Path(os.environ.get("MILLRACE_LAB_CACHE", "/var/tmp/millrace-lab"))
NETWORK = "198.18"  # RFC 2544 sets it aside for tests.
# As Debian's installer leaves a machine: chrony has to displace systemd-timesyncd. Prometheus is there, but off.
PACKAGES = ("systemd,systemd-sysv,systemd-timesyncd,dbus,udev,e2fsprogs,python3,python3-apt,openssh-server,sudo,"
            "iproute2,prometheus")

# Nothing asks a network that is not there, and no timers that wake up in the middle of a test.
SET_UP = """
set -eu
systemctl disable -q prometheus.service
systemctl mask -q apt-daily.timer apt-daily-upgrade.timer e2scrub_all.timer fstrim.timer dpkg-db-backup.timer \
    console-getty.service getty.target systemd-networkd.service systemd-resolved.service
useradd -m -s /bin/bash deploy
echo 'deploy ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/deploy
printf 'UseDNS no\\nPasswordAuthentication no\\nMaxStartups 100\\n' >/etc/ssh/sshd_config.d/lab.conf
install -d -m 700 -o deploy -g deploy /home/deploy/.ssh
rm -rf /var/cache/apt/archives/*.deb /etc/ssh/ssh_host_* /etc/apt/sources.list.d/* /var/lib/apt/lists/*
: >/etc/apt/sources.list
: >/etc/machine-id
"""

# The power supply of a host: nspawn ends with 133 where the host reboots. Each host needs a control group of its own
# before that: nspawn makes its groups beside its own process, and hosts that share one remove each other's.
POWER = """
for group in $GROUPS; do echo 0 >"$group/cgroup.procs"; done
while "$@"; [ $? = 133 ]; do :; done
"""


def run(*command: str | pathlib.Path, **options: object) -> str:
    """Returns its output. Raises CalledProcessError if it fails, with what it said on standard error."""
    done = subprocess.run([str(word) for word in command], text=True, capture_output=True, **options)  # type: ignore
    if done.returncode:
        error = subprocess.CalledProcessError(done.returncode, done.args, done.stdout, done.stderr)
        error.add_note(done.stderr)
        raise error
    return str(done.stdout)


def groups_of(name: str) -> list[pathlib.Path]:
    """The control groups of a lab or host: version 1 where it is mounted too, then version 2."""
    root = pathlib.Path("/sys/fs/cgroup")
    return [folder / name for folder in (root, root / "systemd", root / "unified")
            if (folder / "cgroup.procs").exists()]


# ---- The tree that all hosts stand on ----

def base_tree() -> pathlib.Path:
    """Makes it if it is not there. It has the machine's own release and package sources, but keeps no sources."""
    release = run("sh", "-c", ". /etc/os-release; echo $VERSION_CODENAME").strip()
    recipe = hashlib.sha256((release + PACKAGES + SET_UP).encode()).hexdigest()[:12]
    tree = CACHE / f"base-{recipe}"
    with open(CACHE / "base.lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not tree.exists():
            for old in CACHE.glob("base-*"):
                shutil.rmtree(old)
            print("lab: making the tree of the hosts", file=sys.stderr)
            making = CACHE / "making"
            shutil.rmtree(making, ignore_errors=True)
            sources = pathlib.Path("/etc/apt/sources.list.d/debian.sources")
            run("mmdebstrap", "--quiet", "--variant=apt", f"--include={PACKAGES}",
                *(f"--dpkgopt=path-exclude=/usr/share/{name}/*" for name in ("doc", "man", "locale")),
                release, making, sources if sources.exists() else "/etc/apt/sources.list")
            run("chroot", making, "sh", "-c", SET_UP)
            making.rename(tree)
    return tree


# ---- A lab ----

def sweep() -> None:
    """Removes what labs left that were killed: nobody holds their lock any more."""
    for folder in CACHE.glob("lab-*"):
        with open(folder / "lock", "a", encoding="ascii") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                continue
            remove(folder)


def kill_group(group: pathlib.Path) -> None:
    """Ends every process of a control group (version 2) and returns when none is left."""
    (group / "cgroup.kill").write_text("1")
    while "populated 1" in (group / "cgroup.events").read_text():
        time.sleep(0.01)


def remove(folder: pathlib.Path) -> None:
    groups = [group for group in groups_of(folder.name) if group.exists()]
    if groups:
        kill_group(groups[-1])
    for group in groups:
        for path, _, _ in os.walk(group, topdown=False):
            os.rmdir(path)
    shutil.rmtree(folder)


def run_lab(command: list[str]) -> int:
    """Runs a command as the first process of a new lab; everything ends with it."""
    CACHE.mkdir(parents=True, exist_ok=True)
    sweep()
    tree = base_tree()
    folder = pathlib.Path(tempfile.mkdtemp(prefix="lab-", dir=CACHE))
    folder.chmod(0o755)
    with open(folder / "lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        (folder / "base").symlink_to(tree)
        enter = 'mount -t tmpfs -o mode=755 run /run && mkdir /run/netns && ip link set lo up && exec "$@"'
        with subprocess.Popen(["setpriv", "--pdeathsig", "KILL", "unshare", "--mount", "--net", "--pid",
                               "--kill-child", "--mount-proc", "sh", "-c", enter, "sh", *command],
                              env={**os.environ, "MILLRACE_LAB": str(folder)}) as lab:
            (folder / "pid").write_text(str(lab.pid))
            for number in (signal.SIGINT, signal.SIGTERM):
                signal.signal(number, lambda *_: lab.kill())
            code = lab.wait()
        remove(folder)
    return code


def enter_lab(command: list[str]) -> None:
    """Becomes a command at the controller of the newest lab."""
    labs = sorted(CACHE.glob("lab-*/pid"), key=lambda path: path.stat().st_mtime)
    if not labs:
        sys.exit("lab: none is held; start one with: lab.py hold SITES NODES")
    outside = labs[-1].read_text()
    first = pathlib.Path(f"/proc/{outside}/task/{outside}/children").read_text().split()[0]
    os.environ["MILLRACE_LAB"] = str(labs[-1].parent)
    os.execvp("nsenter", ["nsenter", "--target", first, "--mount", "--net", "--pid", f"--wdns={os.getcwd()}", *command])


class Lab:
    """The hosts, seen by a process inside of the lab. It keeps nothing in memory: any process there may use it."""

    def __init__(self) -> None:
        self.folder = pathlib.Path(os.environ["MILLRACE_LAB"])

    def up(self, sites: Sequence[int], nodes: int) -> list[str]:
        """Boots the hosts of the sites with these numbers, and returns their names when each answers ssh."""
        if not (self.folder / "key").exists():
            run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.folder / "key")
        pathlib.Path("/proc/sys/net/ipv4/ip_forward").write_text("1")  # Of the lab: its sites reach each other.
        for site in sites:
            run("ip", "link", "add", f"br{site}", "type", "bridge")
            run("ip", "addr", "add", f"{NETWORK}.{site}.1/24", "dev", f"br{site}")
            run("ip", "link", "set", f"br{site}", "up")
        hosts = [(f"s{site}n{node}", site, node) for site in sites for node in range(1, nodes + 1)]
        with open(self.folder / "hosts", "a", encoding="ascii") as file:
            file.writelines(f"{NETWORK}.{site}.{10 + node} {name}\n" for name, site, node in hosts)
        self._write_ssh_config()
        for name, site, _ in hosts:
            self._connect(name, site)
            self.start(name)
        for name, _, _ in hosts:
            self.wait(name)
        return [name for name, _, _ in hosts]

    def addresses(self) -> dict[str, str]:
        """Of all hosts, by name."""
        lines = (self.folder / "hosts").read_text().splitlines()
        return {name: address for address, name in (line.split() for line in lines)}

    def ssh(self, host: str, command: str) -> str:
        """Runs a command as the operator, who may use sudo."""
        return run("ssh", "-F", self.folder / "ssh_config", host, command)

    def start(self, host: str) -> None:
        """Power on. Returns at once."""
        tree = self._mount(host)
        groups = groups_of(f"{self.folder.name}/{host}")
        for group in groups:
            group.mkdir(parents=True, exist_ok=True)
        machine = f"{self.folder.name}-{host}".replace("_", "-")  # mkdtemp() may use what no host name has.
        # There is no systemd and no machined outside. 'network' makes /proc/sys/net of the host writable.
        with open(self.folder / f"{host}.console", "ab") as console:
            subprocess.Popen(
                ["sh", "-c", POWER, "power", "systemd-nspawn", "--quiet", "--boot", "--directory", tree,
                 f"--machine={machine}", f"--hostname={host}", "--register=no", "--keep-unit",
                 "--link-journal=no", "--console=read-only", "--timezone=off", "--resolv-conf=off",
                 "--capability=CAP_NET_ADMIN,CAP_SYS_RESOURCE,CAP_IPC_LOCK",
                 f"--network-namespace-path=/run/netns/{host}"],
                env={**os.environ, "GROUPS": " ".join(map(str, groups)),
                     "SYSTEMD_NSPAWN_API_VFS_WRITABLE": "network"},
                stdin=subprocess.DEVNULL, stdout=console, stderr=console, start_new_session=True)

    def wait(self, host: str, command: str = "true") -> None:
        """Returns when a command succeeds on the host, over ssh."""
        def succeeds() -> bool:
            return subprocess.run(["ssh", "-q", "-F", self.folder / "ssh_config", host, command], check=False,
                                  stdin=subprocess.DEVNULL).returncode == 0

        console = self.folder / f"{host}.console"
        wait_until(succeeds, lambda: f"{host}: '{command}' fails:\n{console.read_text(errors='replace')[-2000:]}")

    def add_disk(self, host: str, size: int) -> None:
        """A blank disk as /dev/vdb, until the host or this process ends."""
        image = self.folder / f"{host}.disk"
        run("truncate", "--size", str(size), image)
        device = run("losetup", "--find", "--show", image).strip()
        number = os.fstat(os.open(device, os.O_RDONLY)).st_rdev
        run("losetup", "--detach", device)  # It is open, so the kernel does that when its last user is gone.
        self.ssh(host, f"sudo mknod /dev/vdb b {os.major(number)} {os.minor(number)}")

    # ---- Faults ----

    def crash(self, host: str) -> None:
        """Cuts the power: every process of the host is gone at once. What it wrote stays in the machine's cache."""
        kill_group(groups_of(f"{self.folder.name}/{host}")[-1])

    def set_link(self, host: str, is_up: bool) -> None:
        """Plugs or pulls the cable of a host. No connection is reset."""
        run("ip", "link", "set", host, "up" if is_up else "down")

    def wipe(self, host: str) -> None:
        """Puts a new machine in the place of one that is off: same name and address, bare disk, other ssh key."""
        run("umount", self.folder / host / "root")
        shutil.rmtree(self.folder / host)
        self._mount(host)

    def move(self, host: str, address: str) -> None:
        """Gives a host that is off another address in its network. The old one is gone."""
        old = self.addresses()[host]
        run("ip", "-n", host, "addr", "del", f"{old}/24", "dev", "eth0")
        run("ip", "-n", host, "addr", "add", f"{address}/24", "dev", "eth0")
        run("ip", "-n", host, "route", "replace", "default", "via", f"{address.rpartition('.')[0]}.1")
        for name in ("hosts", "known_hosts"):
            path = self.folder / name
            path.write_text(path.read_text().replace(f"{old} ", f"{address} "))
        self._write_ssh_config()

    # ---- Parts of a host ----

    def _connect(self, host: str, site: int) -> None:
        """A cable from the site's bridge to eth0 of the host's own network."""
        run("ip", "netns", "add", host)
        run("ip", "link", "add", host, "type", "veth", "peer", "name", "eth0", "netns", host)
        run("ip", "link", "set", host, "master", f"br{site}", "up")
        run("ip", "-n", host, "link", "set", "lo", "up")
        run("ip", "-n", host, "addr", "add", f"{self.addresses()[host]}/24", "dev", "eth0")
        run("ip", "-n", host, "link", "set", "eth0", "up")
        run("ip", "-n", host, "route", "add", "default", "via", f"{NETWORK}.{site}.1")

    def _mount(self, host: str) -> pathlib.Path:
        """The host's disk; a new one gets its name, keys and the controller's trust."""
        disk = self.folder / host
        root = disk / "root"
        if root.is_mount():
            return root
        for name in ("upper", "work", "root"):
            (disk / name).mkdir(parents=True)
        run("mount", "-t", "overlay", host, "-o",
            f"lowerdir={(self.folder / 'base').resolve()},upperdir={disk}/upper,workdir={disk}/work", root)
        key = root / "etc/ssh/ssh_host_ed25519_key"
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", host, "-f", key)
        (root / "etc/hostname").write_text(host + "\n")
        (root / "etc/hosts").write_text("127.0.0.1 localhost\n" + (self.folder / "hosts").read_text())
        for python in root.glob("etc/python3.*"):
            shutil.copy(pathlib.Path(__file__).with_name("host_python.py"), python / "sitecustomize.py")
        trusted = root / "home/deploy/.ssh/authorized_keys"
        shutil.copy(self.folder / "key.pub", trusted)
        shutil.chown(trusted, 1000, 1000)
        known = self.folder / "known_hosts"
        others = [line for line in (known.read_text().splitlines() if known.exists() else [])
                  if not line.startswith(host + ",")]
        own = " ".join(key.with_suffix(".pub").read_text().split()[:2])
        known.write_text("\n".join([*others, f"{host},{self.addresses()[host]} {own}"]) + "\n")
        return root

    def _write_ssh_config(self) -> None:
        common = (f"Host *\n  User deploy\n  IdentityFile {self.folder}/key\n"
                  f"  UserKnownHostsFile {self.folder}/known_hosts\n  StrictHostKeyChecking yes\n  ConnectTimeout 5\n")
        (self.folder / "ssh_config").write_text(
            common + "".join(f"Host {name}\n  HostName {address}\n" for name, address in self.addresses().items()))


def main() -> int:
    match sys.argv[1:]:
        case ["run", _, *_]:
            return run_lab(sys.argv[2:])
        case ["hold", sites, nodes]:
            return run_lab([sys.executable, __file__, "up", sites, nodes])
        case ["in", _, *_]:
            enter_lab(sys.argv[2:])
        case ["up", sites, nodes]:
            Lab().up(range(1, int(sites) + 1), int(nodes))
            print("lab: up; reach it with: lab.py in COMMAND", file=sys.stderr)
            signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # The first process inherits what others leave.
            while True:
                signal.pause()
        case ["start" | "crash" | "wipe" as fault, host]:
            if "MILLRACE_LAB" not in os.environ:
                enter_lab([sys.executable, os.path.abspath(__file__), fault, host])
            getattr(Lab(), fault)(host)
        case _:
            print(__doc__, file=sys.stderr)
            return 2
    return 0


if __name__ == "__main__":
    sys.exit(main())
