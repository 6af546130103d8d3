"""The hosts themselves: are they whole, have they no way out, and does each fault do what it says?"""
import subprocess

import pytest

pytestmark = pytest.mark.usefixtures("hosts")


def reaches(lab, source, target):
    """Whether one host can connect to the other's sshd. The controller's own way to them takes no part in it."""
    return subprocess.run(["ip", "netns", "exec", source, "timeout", "1", "bash", "-c",
                           f"</dev/tcp/{lab.addresses()[target]}/22"], check=False, capture_output=True).returncode == 0


def test_hosts_run_systemd_without_a_failed_unit(lab, hosts):
    for host in hosts:
        assert lab.ssh(host, "systemctl is-system-running --wait") == "running\n"


def test_hosts_have_no_way_out(lab):
    routes = subprocess.run(["ip", "route"], check=True, capture_output=True, text=True).stdout.splitlines()
    assert routes and all(route.startswith("198.18.") for route in routes)


def test_a_power_cut_keeps_the_disk_and_a_new_machine_has_none(lab):
    lab.ssh("s1n3", "echo kept >note; sync")
    assert reaches(lab, "s1n1", "s1n3")
    lab.crash("s1n3")
    assert not reaches(lab, "s1n1", "s1n3")
    lab.start("s1n3")
    lab.wait("s1n3")
    assert lab.ssh("s1n3", "cat note") == "kept\n"
    lab.crash("s1n3")
    lab.wipe("s1n3")
    lab.start("s1n3")
    lab.wait("s1n3")
    assert lab.ssh("s1n3", "ls") == ""


def test_a_host_reboots(lab):
    lab.ssh("s1n1", "touch /dev/shm/gone; sudo systemd-run --quiet --on-active=0.1 systemctl reboot")
    lab.wait("s1n1", "test ! -e /dev/shm/gone")
