"""Containerfile and compose.yaml without a container engine. `./check.sh debian` runs this, as root.

The recipe's instructions run in a bootstrapped Debian 13 tree. Each service then runs as process 1 in a copy of the
image, with its own network namespace. An instruction or a key that this file cannot interpret fails the test.
"""
import json
import os
import pathlib
import re
import shutil
import signal

import pytest
import yaml

from harness import ROOT, TIMEOUT, cannot_run, must, output_of, run, spawn, wait_until

SERVICES = yaml.safe_load((ROOT / "compose.yaml").read_text())["services"]
ADDRESSES = {name: f"192.0.2.{number}" for number, name in enumerate(SERVICES, 1)}
PATH = "PATH=/usr/local/bin:/usr/sbin:/usr/bin"
UPLOT = "/usr/local/share/javascript/uplot"
ISOLATED = ["unshare", "--pid", "--mount", "--kill-child", "sh", "-ec"]
MOUNTS = 'mount -t proc proc "$0/proc"; mount --rbind /dev "$0/dev"; '


def run_in(tree, command, folder="/"):
    return must(run(*ISOLATED, MOUNTS + 'exec chroot "$0" "$@"', tree, "env", "-i", "-C", folder, PATH,
                    "sh", "-c", command, data="", timeout=3600))


def copy(source, tree, target):
    """COPY: the contents of a folder, or a file. A target that ends with a slash is a folder."""
    path = pathlib.Path(f"{tree}/{target}")
    (path if source.is_dir() or target.endswith("/") else path.parent).mkdir(parents=True, exist_ok=True)
    if source.is_dir():
        ignored = (ROOT / ".dockerignore").read_text().split() if source == ROOT else []
        shutil.copytree(source, path, symlinks=True, dirs_exist_ok=True,
                        ignore=lambda folder, _: ignored if folder == str(source) else [])
    else:
        shutil.copy(source, path)


@pytest.fixture(name="stages", scope="module")
def build_image(tmp_path_factory):
    """Each stage's tree and settings, by name. The last stage is "image"."""
    work = tmp_path_factory.mktemp("container")
    server = output_of("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").split()[0]
    output_of("mmdebstrap", "--variant=minbase", "--dpkgopt=force-unsafe-io", "trixie", work / "base",
              f"deb {server} trixie main")
    # The tree lacks this machine's configuration of npm, so it gets the package that was downloaded with it.
    copy(pathlib.Path(UPLOT), work / "base", UPLOT)
    stages = {}
    recipe = (ROOT / "Containerfile").read_text().replace("\\\n", "")
    for instruction, text in re.findall(r"^([^#\s]+) (.*)$", recipe, re.MULTILINE):
        words = text.split()
        if instruction == "FROM":
            assert words[0] == "debian:13-slim"
            name = words[2] if len(words) > 1 else "image"
            stage = stages[name] = {"tree": work / name, "WORKDIR": "/"}
            output_of("cp", "-a", work / "base", stage["tree"])
        elif instruction == "RUN":
            assert not {"USER", "ENV"} & set(stage)
            run_in(stage["tree"], text, stage["WORKDIR"])
        elif instruction == "COPY":
            origin = stages[words.pop(0).removeprefix("--from=")]["tree"] if len(words) == 3 else ROOT
            copy(origin / words[0].lstrip("/"), stage["tree"], os.path.join(stage["WORKDIR"], words[1]))
        else:
            assert instruction in ("WORKDIR", "ENV", "USER", "VOLUME", "EXPOSE", "HEALTHCHECK", "STOPSIGNAL", "CMD")
            stage[instruction] = text
    yield stages
    shutil.rmtree(work)


class Container:
    def __init__(self, image, name, network, folder):
        self.image, self.service, self.network = image, SERVICES[name], f"{network}-{name}"
        assert set(self.service) == {"build", "restart", "stop_grace_period", "environment", "ports", "volumes"}
        self.tree, self.mounts, self.process = folder / name, MOUNTS, None
        self.url = f"http://{ADDRESSES[name]}:{self.service['ports'][0].split(':')[-1]}"
        output_of("cp", "-a", image["tree"], self.tree)
        (self.tree / "etc/hosts").write_text("".join(f"{address} {host}\n" for host, address in ADDRESSES.items()))
        (self.tree / "etc/resolv.conf").write_text("")
        for volume in self.service["volumes"]:
            source, target, *options = volume.split(":")
            source = (ROOT if source.startswith("./") else folder) / source
            if not source.exists():  # A new volume starts as a copy of the image's folder.
                assert target == image["VOLUME"]
                output_of("cp", "-a", f"{self.tree}{target}", source)
            self.mounts += f'mount -o {",".join(["bind", *options])} "{source}" "$0{target}"; '
        output_of("ip", "netns", "add", self.network)
        output_of("ip", "-n", network, "link", "add", name, "up", "master", "bridge0", "type", "veth",
                  "peer", "eth0", "netns", self.network)
        output_of("ip", "-n", self.network, "-batch", "-",
                  data=f"link set lo up\nlink set eth0 up\naddress add {ADDRESSES[name]}/24 dev eth0\n")

    def command(self, words):
        variables = [f"{name}={value}" for name, value in self.service["environment"].items()]
        return ["ip", "netns", "exec", self.network, *ISOLATED,
                f'{self.mounts} exec chroot --userspec={self.image["USER"]} "$0" "$@"', self.tree,
                "env", "-i", PATH, self.image["ENV"], *variables, *words]

    def start(self):
        self.process = spawn(*self.command(json.loads(self.image["CMD"])))

    def is_healthy(self):
        return run(*self.command(json.loads(self.image["HEALTHCHECK"].split(" CMD ")[1]))).returncode == 0

    def stop(self):
        """Returns the exit code. Process 1 of the container is the only child of unshare."""
        first = pathlib.Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text()
        os.kill(int(first), signal.Signals[self.image["STOPSIGNAL"]])
        return self.process.wait(TIMEOUT)


@pytest.fixture(name="site")
def compose_up(stages, tmp_path):
    """The containers, and a curl that runs on their network."""
    network, nodes = f"millrace-{os.getpid()}", []
    output_of("ip", "netns", "add", network)
    try:
        output_of("ip", "-n", network, "-batch", "-",
                  data="link add bridge0 up type bridge\naddress add 192.0.2.254/24 dev bridge0\n")
        for name in SERVICES:
            nodes.append(Container(stages["image"], name, network, tmp_path))
        yield nodes, lambda *words: output_of("ip", "netns", "exec", network, "curl", "-sS", "--fail-with-body",
                                              "--noproxy", "*", "--retry", "10", *words)
    finally:
        for node in nodes:
            if node.process:
                node.process.kill()
                node.process.wait()
        for name in [network, *(f"{network}-{name}" for name in SERVICES)]:
            run("ip", "netns", "delete", name)
        shutil.rmtree(tmp_path)


def start(nodes):
    for node in nodes:
        node.start()
    wait_until(lambda: all(node.is_healthy() for node in nodes), "healthy containers")


def test_three_nodes_keep_their_rows_through_a_restart(site):
    nodes, curl = site
    assert not nodes[0].is_healthy()
    start(nodes)
    curl(f"{nodes[0].url}/write", "--data-binary", "room temp=21.5")
    assert nodes[0].stop() == 0
    curl(f"{nodes[1].url}/write", "--data-binary", "room temp=22.5")
    assert [node.stop() for node in nodes[1:]] == [0, 0]
    start(nodes)
    rows = output_of(*nodes[2].command(["millrace", "query", "--table", "room"]))
    assert "21.5" in rows and "22.5" in rows
    assert output_of(*nodes[0].command(["id", "-un"])) == "millrace\n"
    assert "millrace-gateway" in output_of(*nodes[0].command(["millrace-gateway", "--version"]))


def test_compose_accepts_the_file():
    if not shutil.which("docker-compose"):
        cannot_run("docker-compose is not installed")
    assert set(output_of("docker-compose", "-f", ROOT / "compose.yaml", "config", "--services").split()) == {*SERVICES}


def test_dependencies_install_on_a_system_that_claims_to_be_ubuntu(stages):
    """Debian 13 with Ubuntu's os-release, and without a package of libraft.

    Its node-llhttp has no C sources, so libllhttp-dev stays. Every build on Debian 12 compiles those sources.
    """
    tree = stages["build"]["tree"]
    said = run_in(tree, """set -e
        apt-get -y purge libraft-dev
        printf 'Package: libraft-dev\\nPin: version *\\nPin-Priority: -1\\n' >/etc/apt/preferences.d/raft
        printf 'ID=ubuntu\\nVERSION_ID=24.04\\nVERSION_CODENAME=noble\\n' >/usr/lib/os-release
        tests/support/install_deps.sh build
        cmake --preset dev -DBUILD_TESTING=OFF
        dpkg --status node-llhttp
        grep RAFT_STATIC: build/dev/CMakeCache.txt""", "/src")
    assert said.endswith("=/usr/local/lib/libraft.a\n")
