"""The lab as an operator and the devices see it: an inventory, playbooks, and clients at the controller."""
import contextlib
import datetime
import json
import os
import pathlib
import re
import signal
import socket
import ssl
import subprocess
import time
from typing import Any, Iterator

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from harness import BIN, TIMEOUT
from lab import NETWORK, Lab, run
from releases import ROOT, TODAY

LOGS = ROOT / "build/fleet/logs"
PASSPHRASE = "seven-herons-at-the-weir"
LOAD_SECONDS_MAX = 3600  # The test ends the load. This only bounds one that is left behind.
COMMANDS_MAX = 13  # On each host, in a run without changes.
DEVICE = {"name": "device", "roles": ["reader", "writer"]}


def changes(output: str) -> int:
    """How many tasks have changed something, on the host with most."""
    return max(map(int, re.findall(r" changed=(\d+) ", output)))


def warnings(output: str) -> list[str]:
    """Without the one that ansible-core 2.14 prints for any collection, and 2.19's notice for ansible.posix.mount."""
    return re.findall(r"\[WARNING\]: (?!running playbook inside collection|Deprecation warnings can).{0,80}", output)


def site_of(host: str) -> str:
    return host.partition("n")[0]


class Fleet:
    """Sites are called s1, s2 and so on. What `sites` and `hosts` hold is the inventory of the next playbook."""

    def __init__(self, lab: Lab, hosts: list[str]) -> None:
        self.lab = lab
        self.inventory = lab.folder / f"inventory-{hosts[0]}"
        self.pki = self.inventory / ".pki"
        self.hosts: dict[str, dict[str, Any]] = {}
        for name in hosts:
            self.list_host(name)
        self.sites: dict[str, dict[str, Any]] = {site_of(name): {"millrace_version": TODAY} for name in self.hosts}
        self.watchers = self.hosts_of("s1n1")  # The hosts that run Prometheus.
        self.inventory.mkdir()
        LOGS.mkdir(exist_ok=True)
        if not (lab.folder / "ansible/collections").exists():
            self._install_collection()

    def list_host(self, name: str, **variables: object) -> None:
        self.hosts[name] = {"ansible_host": self.lab.addresses()[name], "millrace_node_id": int(name[-1]), **variables}

    def _install_collection(self) -> None:
        """From its archive and without a network, as docs/operate/ansible.md describes."""
        run("ansible-galaxy", "collection", "build", ROOT / "ansible", cwd=self.lab.folder, input="")
        run("ansible-galaxy", "collection", "install", "--no-deps", *self.lab.folder.glob("millrace-edge-*.tar.gz"),
            env={**os.environ, "ANSIBLE_HOME": str(self.lab.folder / "ansible")}, input="")

    def hosts_of(self, site: str) -> list[str]:
        return [name for name in self.hosts if name.startswith(site)]

    # ---- The operator ----

    def play(self, name: str, *options: str, fails: bool = False, **variables: object) -> str:
        """Runs a playbook, and returns what it printed, with single blanks between the words. A name with dots is one
        of the installed collection."""
        self._write_inventory()
        log = LOGS / f"{len(os.listdir(LOGS)) + 1:02}-{os.path.basename(name)}.log"
        started = time.monotonic()
        with open(log, "w", encoding="utf-8") as output:
            code = subprocess.run(
                ["ansible-playbook", "-i", self.inventory, name if "." in name else f"playbooks/{name}.yml", *options,
                 "-e", json.dumps(variables)],
                env={**os.environ, "ANSIBLE_HOME": str(self.lab.folder / "ansible"), "LC_ALL": "C.UTF-8",
                     "ANSIBLE_SSH_CONTROL_PATH_DIR": "/run/ansible", "ANSIBLE_PIPELINING": "1",
                     "ANSIBLE_WORKER_SHUTDOWN_POLL_COUNT": "100"},  # See docs/operate/ansible.md.
                cwd=self.lab.folder if "." in name else ROOT / "ansible",
                stdin=subprocess.DEVNULL, stdout=output, stderr=output, timeout=10 * TIMEOUT, check=False).returncode
        print(f"\n  {log.name} {' '.join(options)}: {time.monotonic() - started:.0f} s", end=" ")
        text = log.read_text()
        assert (code != 0) == fails, "".join(re.findall(r"^(?:fatal|failed|ERROR).*\n(?: .*\n)*", text, re.M)[:3])
        return " ".join(text.split())

    def _write_inventory(self) -> None:
        sites = {f"site_{site}": {"vars": variables, "hosts": {name: self.hosts[name] for name in self.hosts_of(site)}}
                 for site, variables in self.sites.items()}
        (self.inventory / "fleet.json").write_text(json.dumps({
            "all": {"vars": {"ansible_ssh_common_args": f"-F {self.lab.folder}/ssh_config",
                             "millrace_packages": str(ROOT / "build/fleet/packages"),
                             "millrace_domain": "example.org",
                             "millrace_pki_passphrase": PASSPHRASE,
                             "millrace_firewall_clients": [f"{NETWORK}.0.0/16"],
                             "millrace_clients": [DEVICE]}},
            "millrace": {"children": sites},
            "prometheus": {"hosts": {name: {} for name in self.watchers}}}))

    def play_firewall(self, *options: str, fails: bool = False, **variables: object) -> str:
        """Only that role, from the installed collection."""
        path = self.lab.folder / "firewall.json"
        path.write_text(json.dumps([{"hosts": "millrace", "become": True, "gather_facts": False,
                                     "roles": ["millrace.edge.firewall"]}]))
        return self.play(str(path), *options, fails=fails, **variables)

    def commands(self, output: str, host: str) -> int:
        """How many remote commands a run with -vvv has needed."""
        return output.count(f"<{self.lab.addresses()[host]}> SSH: EXEC ")

    def file(self, host: str, path: str) -> pathlib.Path:
        return self.lab.folder / host / "root" / path.lstrip("/")

    def starts(self, site: str = "s") -> dict[str, int]:
        """When each daemon was started, by a clock that all hosts share."""
        return {host: int(self.lab.ssh(host, "systemctl show --value -p ExecMainStartTimestampMonotonic millraced"))
                for host in self.hosts_of(site)}

    def leaks(self, output: str) -> list[str]:
        """Which of a playbook's output and the journals of the running hosts have a key, a token or an invitation."""
        keys = [path.read_text().strip() for path in self.pki.glob("*/site.key")]
        secret = re.compile("|".join([*keys, PASSPHRASE, "PRIVATE KEY", r"mr[tj]_\w{16}"]))
        texts = {host: self.lab.ssh(host, "sudo journalctl --all") for host, variables in self.hosts.items()
                 if "millrace_state" not in variables}
        return [name for name, text in {"output": output, **texts}.items() if secret.search(text)]

    def expire_certificate(self, host: str) -> None:
        """Replaces the node's certificate with one that differs only in having expired an hour ago."""
        path = self.file(host, "/etc/millrace/tls/node.crt")
        old = x509.load_pem_x509_certificate(path.read_bytes())
        key: Any = serialization.load_pem_private_key((self.pki / "ca.key").read_bytes(), PASSPHRASE.encode())
        now = datetime.datetime.now(datetime.timezone.utc)
        builder = (x509.CertificateBuilder(old.issuer, old.subject, old.public_key(), old.serial_number,
                                           extensions=list(old.extensions))
                   .not_valid_before(now - datetime.timedelta(days=1))
                   .not_valid_after(now - datetime.timedelta(hours=1)))
        path.write_bytes(builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM))

    # ---- Clients ----

    def token(self, site: str, client: str = "device") -> str:
        return (self.pki / f"site_{site}/{client}.token").read_text().strip()

    def ca(self, site: str) -> pathlib.Path:
        """What the clients of a site trust."""
        own = self.pki / f"site_{site}/ca.crt"
        return own if own.exists() else self.pki / "trusted.crt"

    def _login(self, site: str) -> dict[str, str]:
        """The environment of a device. It speaks TLS as soon as it has a token."""
        login = {"MILLRACE_CONFIG": "",
                 "MILLRACE_NODE": ",".join(f"{self.lab.addresses()[host]}:7400" for host in self.hosts_of(site))}
        if (self.pki / f"site_{site}/device.token").exists():
            login.update(MILLRACE_TLS_CA=str(self.ca(site)), MILLRACE_TOKEN=self.token(site))
        return login

    def command(self, site: str, *arguments: str, data: str = "") -> str:
        return run(BIN / "millrace", *arguments, env=self._login(site), input=data, timeout=TIMEOUT)

    def confirm_restore(self, host: str) -> bool:
        """Confirm a restored site by hand. False: it did not wait for that."""
        socket = "/run/millrace/admin.sock"
        status = json.loads(self.lab.ssh(host, f"sudo millrace status --json --node {socket} || true"))
        ids = [problem["id"] for problem in status["problems"] if problem["subject"] == "restored site"
               and not problem["acknowledged"]]
        for each in ids:
            self.lab.ssh(host, f"sudo millrace acknowledge {each} --node {socket}")
        return bool(ids)

    def nodes(self, site: str) -> list[dict[str, Any]]:
        return list(json.loads(self.command(site, "status", "--json"))["nodes"])

    def site_map(self, site: str) -> dict[str, Any]:
        return dict(json.loads(self.command(site, "cluster", "nodes", "--json")))

    def versions(self, site: str) -> list[str]:
        return [node["version"] for node in self.nodes(site)]

    def certificate(self, host: str, trusted: str = "") -> dict[str, Any]:
        """What the node shows on the wire. It has to be valid for its address, by `trusted` or its site's CA."""
        address = self.lab.addresses()[host]
        context = ssl.create_default_context(cadata=trusted or self.ca(site_of(host)).read_text())
        with context.wrap_socket(socket.create_connection((address, 7401), TIMEOUT),
                                 server_hostname=address) as connection:
            return dict(connection.getpeercert() or {})

    @contextlib.contextmanager
    def load(self, *sites: str, protocol: str = "native") -> Iterator[None]:
        """Devices write meanwhile. No request may fail, and each row has to be there once."""
        with contextlib.ExitStack() as stack:
            loads = {}
            for site in sites:
                loads[site] = stack.enter_context(subprocess.Popen(
                    [BIN / "millrace-loadgen", "--db", "load", "--duration", str(LOAD_SECONDS_MAX), "--rate", "100",
                     "--batch", "1", "--series", "100", "--fields", "2", "--connections", "1", "--protocol", protocol,
                     "--verify", "--quiet", "--json", "-"], env=self._login(site), stdout=subprocess.PIPE, text=True))
                stack.callback(loads[site].kill)
            yield
            for site, process in loads.items():
                assert process.poll() is None, "the load has ended early"
                process.send_signal(signal.SIGINT)
                output = process.communicate(timeout=TIMEOUT)[0]
                assert process.returncode == 0, output
                result = json.loads(output[output.index("\n{"):])
                assert result["errors"] == {} and result["verify"]["surplus"] == 0, output
                assert result["verify"]["read"] == result["verify"]["acknowledged"] > 0, output
                print(f"\n  {site}, {protocol}: {result['verify']['read']} rows, none failed or lost; longest wait "
                      f"{result['latency_us']['max'] / 1000:.0f} ms at load {os.getloadavg()[0]:.1f}", end=" ")
