"""`millrace init` and `millrace join` from the packages: site s8 follows the transcript of the manual, and s9 begins
as a single node. Each test continues from the previous one."""
import concurrent.futures
import json
import re
import shutil
import subprocess
import time

import pytest

from harness import TIMEOUT, wait_until
from lab import run
from releases import ROOT, TODAY

PACKAGES = ROOT / "build/fleet/packages"
APT = "sudo DEBIAN_FRONTEND=noninteractive apt-get -qq -y -o Dpkg::Options::=--force-unsafe-io --no-install-recommends"
COMMANDS_MAX = 6


def file(lab, host, path):
    return lab.folder / host / "root" / path.lstrip("/")


def package(name):
    return next(PACKAGES.glob(f"{name}_{TODAY}_*.deb"))


def install(lab, host, *packages, bundles=PACKAGES):
    """Debian's packages come from the bundle, since a host has no way out."""
    folder = file(lab, host, "/srv/packages")
    if not folder.exists():
        folder.mkdir()
        run("tar", "-xf", next(bundles.glob("*.tar")), "-C", folder)
        file(lab, host, "/etc/apt/sources.list").write_text("deb [trusted=yes] file:/srv/packages ./\n")
        lab.ssh(host, f"{APT} update")
    for path in packages:
        shutil.copy(path, folder)
    lab.ssh(host, f"{APT} install " + " ".join(f"/srv/packages/{path.name}" for path in packages))


def attempt(lab, host, command):
    return subprocess.run(["ssh", "-F", lab.folder / "ssh_config", host, command], input="", text=True,
                          capture_output=True, timeout=2 * TIMEOUT, check=False)


def must(lab, host, command):
    result = attempt(lab, host, command)
    assert result.returncode == 0, f"{host}$ {command}\n{result.stdout}{result.stderr}"
    return result.stdout


def refusal(lab, host, command):
    result = attempt(lab, host, command)
    assert result.returncode == 1, result
    return result.stderr


def invite(lab, host, options=""):
    return must(lab, host, f"sudo millrace cluster invite {options}").strip()


def owners(lab, host, *paths):
    return must(lab, host, f"sudo stat -c '%U:%G %a' {' '.join(paths)}").splitlines()


def boot(lab, site, count):
    hosts = lab.up([site], count)
    yield hosts
    for host in hosts:
        lab.crash(host)


@pytest.fixture(name="three", scope="module")
def boot_three(lab):
    yield from boot(lab, 8, 3)


@pytest.fixture(name="two", scope="module")
def boot_two(lab):
    yield from boot(lab, 9, 2)


def test_the_transcript_of_the_manual_ends_with_a_stored_mqtt_message(lab, three):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda host: install(lab, host, package("millrace")), three))
    page = (ROOT / "docs/start/installation.md").read_text().replace("10.0.0.1", lab.addresses()[three[0]])
    steps = re.findall(r"^([abc])\$ (.*)\n((?:(?![abc]\$ |```).*\n)*)", page.replace("\\\n", ""), re.M)
    count = 1 + next(at for at, step in enumerate(steps) if "mosquitto_pub" in step[1])
    tokens, started = {}, time.monotonic()
    for at, (name, command, promised) in enumerate(steps):
        host = three["abc".index(name)]
        command = re.sub(r"(mr[jt]_)\w*\.\.\.", lambda match: tokens[match[1]], command)
        if "mosquitto_pub" in command:  # The controller stands in for the device.
            run("sh", "-c", command.replace("/etc/", f"{file(lab, host, '/etc')}/"))
            print(f"\n  {count} commands, {time.monotonic() - started:.1f} s", end=" ")
            continue
        said = must(lab, host, command)
        tokens |= {token[:4]: token for token in re.findall(r"mr[jt]_\S+", said)}
        pattern = ".*".join(map(re.escape, promised.split("...")))
        assert re.fullmatch(pattern, said, re.S), f"{command}\nprinted\n{said}"
    assert count <= COMMANDS_MAX and at == count and "21.5" in said
    for host in three:
        assert must(lab, host, "systemctl is-enabled millraced") == "enabled\n"
        assert "/etc/" not in attempt(lab, host, "sudo dpkg --verify millrace").stdout
        assert owners(lab, host, "/var/lib/millrace/keys", "/etc/millrace/member.yaml", "/etc/millrace/tls/ca.crt",
                      "/root/.config/millrace/client.conf") == [
            "millrace:millrace 700", "root:millrace 640", "root:root 644", "root:root 600"]
        assert must(lab, host, "sudo find /var/lib/millrace ! -user millrace") == ""
    assert "run it with sudo" in refusal(lab, three[0], "millrace init --name plant-7")


@pytest.mark.long
def test_a_repeat_restarts_nothing_and_connects_a_new_gateway(lab, three):
    show_start = "systemctl show --value -p ExecMainStartTimestampMonotonic millraced"
    before = must(lab, "s8n2", show_start)
    install(lab, "s8n2", package("millrace-gateway"))
    assert "Any one node can fail" in must(lab, "s8n2", "sudo millrace join")
    assert must(lab, "s8n2", show_start) == before
    assert must(lab, "s8n2", "systemctl is-active millrace-gateway") == "active\n"
    assert owners(lab, "s8n2", "/etc/millrace/gateway-site.yaml") == ["root:millrace-gateway 640"]
    assert "gateway-2" in must(lab, "s8n1", "sudo millrace role list")


@pytest.mark.long
def test_a_node_in_an_lxc_container_sizes_itself_for_the_container(lab, three):
    """lxcfs mounts a file over /proc/meminfo, which the unit's own /proc must not hide."""
    must(lab, three[0], "sed 's/^MemTotal:.*/MemTotal: 524288 kB/' /proc/meminfo | sudo tee /run/meminfo && "
         "sudo mount --bind /run/meminfo /proc/meminfo && sudo systemctl restart millraced && sudo millrace node wait")
    nodes = json.loads(attempt(lab, three[0], "sudo millrace status --json").stdout)["nodes"]
    must(lab, three[0], "sudo umount /proc/meminfo && sudo systemctl restart millraced && sudo millrace node wait")
    assert [node["server"] for node in nodes if node["memory_limit_bytes"] == 384 << 20] == [1]


@pytest.mark.long
def test_a_purged_node_returns_with_its_data(lab, three):
    must(lab, "s8n3", f"{APT} purge millrace")
    assert not file(lab, "s8n3", "/etc/millrace").exists()
    assert not file(lab, "s8n3", "/root/.config/millrace/client.conf").exists()
    install(lab, "s8n3", package("millrace"))
    assert "Node 3 has joined" in must(lab, "s8n3", "sudo millrace join")


@pytest.mark.long
def test_a_new_machine_replaces_a_node_once_its_firewall_is_open(lab, three):
    lab.crash("s8n3")
    lab.wipe("s8n3")
    lab.start("s8n3")
    lab.wait("s8n3")
    install(lab, "s8n3", package("millrace"))
    must(lab, "s8n3", f"{APT} install nftables")
    must(lab, "s8n3", "sudo nft 'add table ip t; add chain ip t c { type filter hook input priority 0; }; "
                      "add rule ip t c tcp dport 7402 drop'")
    command = f"sudo millrace join {invite(lab, 's8n1', '--replace 3')}"
    assert f"must reach this one at {lab.addresses()['s8n3']}, TCP port 7402" in refusal(
        lab, "s8n3", f"{command} --timeout 5s")
    must(lab, "s8n1", "echo 'pump v=1' | sudo millrace write -")
    must(lab, "s8n3", "sudo nft delete table ip t")
    assert "Node 3 has joined plant-7, and has its replicas. Any one node can fail." in must(lab, "s8n3", command)


@pytest.mark.long
def test_a_node_moves_to_another_address(lab, three):
    def has_moved_to(address):
        nodes = json.loads(attempt(lab, "s8n1", "sudo millrace cluster nodes --json").stdout or "{}").get("nodes")
        return nodes and nodes[2]["host"] == address

    first = lab.addresses()["s8n3"]
    for old, new in (first, f"{first}0"), (f"{first}0", first):  # ssh knows only the first address.
        run("ip", "-n", "s8n3", "address", "del", f"{old}/24", "dev", "eth0")
        run("ip", "-n", "s8n3", "address", "add", f"{new}/24", "dev", "eth0")
        wait_until(lambda: has_moved_to(new), f"the site map lacks {new}")
        wait_until(lambda: attempt(lab, "s8n1", "sudo millrace cluster check").returncode == 0, "node 3 stays out")


@pytest.mark.long
def test_a_packaged_node_keeps_its_rows_and_grows(lab, two):
    install(lab, "s9n1", package("millrace"))
    must(lab, "s9n1", "sudo systemctl enable --now millraced && echo 'pump v=4.25 1' | millrace write -")
    token = must(lab, "s9n1", "sudo millrace init --name old --nodes 2 --yes").split()[-1]
    assert attempt(lab, "s9n1", "millrace export").returncode != 0

    install(lab, "s9n2", package("millrace"))
    must(lab, "s9n2", "sudo systemctl enable --now millraced && sudo millrace node wait")
    said = must(lab, "s9n2", f"echo {token} | sudo millrace join -")
    assert "former-1" in said and "Node 2 has joined old" in said
    assert "pump v=4.25 1" in must(lab, "s9n2", "sudo millrace export")


@pytest.mark.long
def test_a_gateway_machine_joins_without_a_node(lab, two):
    lab.crash("s9n2")
    lab.wipe("s9n2")
    lab.start("s9n2")
    lab.wait("s9n2")
    must(lab, "s9n1", "sudo millrace init --name new --set-aside")
    install(lab, "s9n2", package("millrace"))
    command = f"sudo millrace join {invite(lab, 's9n1', '--gateway')}"
    assert "install the package millrace-gateway" in refusal(lab, "s9n2", command)
    install(lab, "s9n2", package("millrace-gateway"))
    with file(lab, "s9n2", "/etc/millrace/gateway.yaml").open("a") as config:
        config.write("coap: {host: 127.0.0.1, allow: [127.0.0.0/8]}\n")
    assert "joined as the gateway" in must(lab, "s9n2", command)
    assert attempt(lab, "s9n2", "systemctl is-active millraced millrace-gateway").stdout == "inactive\nactive\n"

    def is_stored():
        must(lab, "s9n2", r"""printf '\x50\x02\x00\x01\xb4pump\xff{"v": 7}' >/dev/udp/127.0.0.1/5683""")
        return "pump," in attempt(lab, "s9n1", "sudo millrace export").stdout

    wait_until(is_stored, "the gateway stores nothing")
