"""Containerfile and compose.yaml in Debian's Podman. `./check.sh debian` runs this, as root.

The base image is a bootstrapped Debian 13, so no registry is needed. $MILLRACE_IMAGE names an image that Podman has
already, which saves the build. Each container has an address of its own on a bridge, and stands for a machine.
"""
import os
import re
import resource
import shutil

import pytest
import yaml

from harness import ROOT, TIMEOUT, cannot_run, must, output_of, run, wait_until
from harness.machines import token_in

UPLOT = "build/deps/share/uplot"
NETWORK = f"millrace-{os.getpid()}"
STRICT = ["--user", "1234:1234", "--read-only", "--read-only-tmpfs=false", "--cap-drop", "ALL"]


class Podman:
    def __init__(self, folder):
        self.image = os.environ.get("MILLRACE_IMAGE", "millrace")
        own = ["--root", folder / "root", "--runroot", folder / "run"]
        self.storage = [] if "MILLRACE_IMAGE" in os.environ else own
        files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        # crun refuses hybrid control groups, and Podman's default limits exceed those of a sandbox.
        (folder / "containers.conf").write_text(
            f'[containers]\ndefault_ulimits = ["nofile={files}:{files}", "nproc=4096:4096"]\n'
            '[engine]\nruntime = "runc"\n')
        self.environment = {"CONTAINERS_CONF": str(folder / "containers.conf")}

    def run(self, *words, timeout=2 * TIMEOUT):
        return run("podman", *self.storage, *words, environment=self.environment, data="", timeout=timeout)

    def __call__(self, *words, **options):
        return must(self.run(*words, **options))

    def build(self, folder):
        server = output_of("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").split()[0]
        # The image lacks this machine's configuration of npm, so it gets the package that was downloaded with it.
        output_of("mmdebstrap", "--variant=minbase", "--dpkgopt=force-unsafe-io",
                  f'--customize-hook=mkdir -p "$1/src/{UPLOT}" && cp -a "{ROOT}/{UPLOT}/." "$1/src/{UPLOT}"',
                  "trixie", folder / "base.tar", f"deb {server} trixie main")
        self("import", "--change", "ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin", folder / "base.tar",
             "docker.io/library/debian:13-slim")
        for target in ["--target", "build", "--tag", "build"], ["--tag", self.image]:
            self("build", "--pull-never", "--format", "docker", "--network", "host", *target, ROOT, timeout=3600)


@pytest.fixture(scope="module")
def podman(tmp_path_factory):
    if not shutil.which("podman"):
        cannot_run("podman is not installed")
    folder = tmp_path_factory.mktemp("podman")
    engine = Podman(folder)
    if engine.storage:
        engine.build(folder)
    engine("network", "create", "--subnet", "198.51.100.0/24", NETWORK)
    yield engine
    engine("network", "rm", "--force", NETWORK)
    if engine.storage:
        engine("rmi", "--all", "--force")


class Container:
    """Only its volume outlasts start(), as in an upgrade."""

    def __init__(self, podman, number, options):
        self.podman, self.name, self.address = podman, f"{NETWORK}-{number}", f"198.51.100.{10 + number}"
        self.options = ["--network", NETWORK, "--ip", self.address, "--volume", f"{self.name}:/var/lib/millrace",
                        *options]

    def start(self, *command):
        self.podman("rm", "--force", "--ignore", self.name)
        self.podman("run", "--detach", "--name", self.name, *self.options, self.podman.image, *command)
        return self

    def log(self):
        result = self.podman.run("logs", self.name)
        return result.stdout + result.stderr

    def wait_log(self, text):
        def has_said():
            is_running = "true" in self.podman("inspect", "--format", "{{.State.Running}}", self.name)
            assert is_running or text in self.log(), self.log()
            return text in self.log()

        wait_until(has_said, self.log)
        return self.log()

    def wait_healthy(self):
        wait_until(lambda: self.podman.run("healthcheck", "run", self.name).returncode == 0, self.log)

    def millrace(self, *words):
        return self.podman("exec", self.name, "millrace", *words)

    def stop(self):
        self.podman("stop", "--time", "30", self.name)
        return int(self.podman("wait", self.name))


@pytest.fixture
def machine(podman):
    made = []

    def make(*options):
        made.append(Container(podman, len(made) + 1, options))
        return made[-1]

    yield make
    for container in made:
        podman("rm", "--force", "--ignore", "--time", "0", container.name)
        podman("volume", "rm", "--force", container.name)


def curl(*words):
    return run("curl", "-sS", "--fail-with-body", "--noproxy", "*", "--retry", "10", *words)


def test_the_nodes_of_compose_keep_their_rows_when_they_are_replaced(machine):
    services = yaml.safe_load((ROOT / "compose.yaml").read_text())["services"]
    hosts = [f"--add-host={name}:198.51.100.{10 + number}" for number, name in enumerate(services, 1)]
    nodes = [machine(*hosts, *(f"--env={name}={value}" for name, value in service["environment"].items()),
                     *(f"--volume={ROOT}/{volume}" for volume in service["volumes"] if volume.startswith("./")))
             for service in services.values()]
    for node in [node.start() for node in nodes]:
        node.wait_healthy()
    must(curl(f"http://{nodes[0].address}:7401/write", "--data-binary", "room temp=21.5"))
    assert nodes[0].stop() == 0
    must(curl(f"http://{nodes[1].address}:7401/write", "--data-binary", "room temp=22.5"))
    assert [node.stop() for node in nodes[1:]] == [0, 0]
    for node in [node.start() for node in nodes]:
        node.wait_healthy()
    assert re.findall(r"2\d\.5\b", nodes[2].millrace("query", "--table", "room"))[-1] == "22.5"


def test_one_command_on_each_machine_makes_a_secure_site_that_outlasts_its_containers(machine, tmp_path):
    (backups := tmp_path / "backups").mkdir()
    os.chown(backups, 1234, 1234)
    first = machine(*STRICT, f"--volume={backups}:/backups")
    nodes, gateway = [first, machine(*STRICT), machine()], machine(*STRICT)
    commands = [["init", "--name", "plant-7", "--nodes", "3", "--shards", "1", "--host", first.address]]
    token = token_in(first.start(*commands[0]).wait_log("mrj_"))
    for node in nodes[1:]:
        commands.append(["join", token, "--host", node.address])
        node.start(*commands[-1]).wait_log("has joined")
    commands.append(["join", token_in(first.millrace("cluster", "invite", "--gateway", "--client", "hall"))])
    gateway.start(*commands[-1]).wait_log("has joined")
    (tmp_path / "ca.crt").write_text(first.millrace("ca", "show"))
    write = ["--cacert", tmp_path / "ca.crt", f"https://{nodes[1].address}:7401/write", "--data-binary"]
    login = ["-H", "Authorization: Token " + first.millrace("token", "add", "meter", "--role", "writer").split()[0]]
    must(curl(*login, *write, "room temp=21.5"))

    assert [each.stop() for each in [gateway, *nodes]] == [0] * 4
    for each, command in reversed(list(zip([*nodes, gateway], commands))):  # The gateway starts without its site.
        each.start(*command)
    for node in nodes:
        node.wait_healthy()
    must(curl(*login, *write, "room temp=22.5"))
    assert "401" in curl(*write, "room temp=0").stderr
    assert nodes[2].millrace("export").count("temp=2") == 2
    first.millrace("status")
    assert "mrj_" not in first.log()

    first.millrace("config", "set", "backup.every=24h", "backup.to=/backups")
    first.millrace("monitor", "on")
    wait_until(lambda: "millrace_disk_free_bytes" in first.millrace("query", "--db", "monitoring", "SHOW MEASUREMENTS"),
               gateway.log)
    wait_until(lambda: list(backups.glob("*/latest")), first.log)


def test_the_image_without_a_command_makes_a_secure_site(machine, tmp_path):
    node = machine(*STRICT).start()
    node.wait_log("with TLS and authentication")
    (tmp_path / "ca.crt").write_text(node.millrace("ca", "show"))
    login = ["-H", "Authorization: Token " + node.millrace("token", "add", "meter", "--role", "writer").split()[0]]
    assert node.stop() == 0
    node.start().wait_healthy()
    write = ["--cacert", tmp_path / "ca.crt", "--connect-to", f"::{node.address}:", "https://localhost:7401/write",
             "--data-binary", "room temp=21.5"]
    assert "401" in curl(*write).stderr
    must(curl(*login, *write))


def test_a_token_outlasts_a_restart_and_wrong_addresses_are_corrected(machine):
    first, second = machine(), machine()
    init = ["init", "--name", "plant-7", "--nodes", "2", "--shards", "1", "--host"]
    first.start(*init, "198.51.100.98").wait_log("mrj_")
    token = token_in(first.start(*init, first.address).wait_log("mrj_"))
    is_done = "exec", first.name, "test", "-s", "/var/lib/millrace/setup-done"
    wait_until(lambda: first.podman.run(*is_done).returncode == 0, first.log)
    first.start(*init, first.address).wait_healthy()
    second.start("join", token, "--host", "198.51.100.99").wait_log("started: node 2")
    second.start("join", token, "--host", second.address).wait_log("has joined")


def test_programs_stop_as_process_1_and_know_their_container(podman, machine):
    node = machine("--memory", "200m").start()
    node.wait_healthy()
    said = podman.run("exec", node.name, "millrace", "doctor").stdout
    assert "200.0 MiB, by the limit" in said and "already in use" not in said, said
    waiter = machine().start("millrace", "node", "wait", "--timeout", "10m")
    wait_until(lambda: podman("top", waiter.name, "comm").split()[1:] == ["millrace"], waiter.log)
    assert waiter.stop() == 143
    assert podman("run", "--rm", podman.image, "--version").startswith("millrace ")
    assert "millrace-loadgen" in podman("run", "--rm", podman.image, "millrace-loadgen", "--version")
    assert "add --host" in podman.run("run", "--rm", podman.image, "init", "--name", "x").stderr
    podman("run", "--rm", podman.image, "test", "-e", "/usr/share/zoneinfo/US/Eastern")


def test_compose_accepts_the_file():
    if not shutil.which("docker-compose"):
        cannot_run("docker-compose is not installed")
    assert len(output_of("docker-compose", "-f", ROOT / "compose.yaml", "config", "--services").split()) == 3


def test_dependencies_install_on_a_system_that_claims_to_be_ubuntu(podman):
    """Debian 13 with Ubuntu's os-release, and without a package of libraft.

    Its node-llhttp has no C sources, so libllhttp-dev stays. Every build on Debian 12 compiles those sources.
    """
    if not podman.storage:
        cannot_run("it needs the first stage of the image")
    said = podman("run", "--rm", "--network", "host", "build", "sh", "-ec", """
        apt-get -y purge libraft-dev
        printf 'Package: libraft-dev\\nPin: version *\\nPin-Priority: -1\\n' >/etc/apt/preferences.d/raft
        printf 'ID=ubuntu\\nVERSION_ID=24.04\\nVERSION_CODENAME=noble\\n' >/usr/lib/os-release
        tests/support/install_deps.sh build
        cmake --preset dev -DBUILD_TESTING=OFF
        dpkg --status node-llhttp
        grep RAFT_STATIC: build/dev/CMakeCache.txt""", timeout=3600)
    assert said.endswith("=/src/build/deps/lib/libraft.a\n")
