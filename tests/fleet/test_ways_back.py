"""Each way back, when it is needed. Each test continues from the previous one.

    s20   a managed center of two hosts      s21   a site of one host, which is not managed and sends to it
    s22   a site of one host, whose data has a disk of its own
"""
import concurrent.futures
import json
import re
import shutil
import subprocess

import pytest

from fleet import COMMANDS_MAX, DEVICE, Fleet, changes
from harness import wait_until
from releases import BROKEN, ROOT, TODAY, edit

pytestmark = pytest.mark.long
CENTER, SITE = "--limit=site_s20", "--limit=site_s21"
LOCK_OUT = {"millrace_firewall_admins": ["192.0.2.77"]}
ROW = "valve,id=1 open=0.75 1700000000000000000"


@pytest.fixture(scope="module")
def fleet(lab):
    hosts = lab.up([20], 2) + lab.up([21], 1)
    fleet = Fleet(lab, hosts)
    fleet.sites["s20"].update(millrace_managed=True, millrace_monitoring=True, millrace_backup_every="12h")
    fleet.sites["s21"]["millrace_uplinks"] = [{"name": "hq", "database": "plant", "center": "site_s20", "every": "1s"}]
    yield fleet
    for host in hosts:
        lab.crash(host)


def rules(fleet, host):
    return fleet.lab.ssh(host, "sudo nft list ruleset")


def serves_its_row(fleet, site):
    return ROW in fleet.command(site, "export", "--db", "plant")


def unsuccessful(output):
    return re.findall(r"(\w+) : ok=\d+ changed=\d+ (?!unreachable=0 failed=0)", output)


def test_gateways_take_turns_only_within_their_site(fleet):
    output = fleet.play("site")
    turns = re.findall(r"Reload or restart the gateway, and enable it\] \*+((?: changed: \[\w+\])+)", output)
    assert sorted(sorted(re.findall(r"s\d+n\d", turn)) for turn in turns) == [["s20n1", "s21n1"], ["s20n2"]]
    for site in fleet.sites:
        fleet.command(site, "write", "-", "--db", "plant", data=ROW)


def test_a_run_without_changes_needs_few_commands(fleet):
    output = fleet.play("site", CENTER, "-vvv")
    assert changes(output) == 0 and fleet.leaks(output) == []
    assert all(0 < fleet.commands(output, host) <= COMMANDS_MAX for host in fleet.hosts_of("s20"))


# ---- The firewall ----

def test_a_host_without_rules_gets_none_back_and_the_others_keep_their_new_ones(fleet):
    fleet.lab.ssh("s21n1", "sudo systemctl stop millrace-firewall")
    fleet.hosts["s21n1"].update(LOCK_OUT)
    output = fleet.play_firewall("--forks=1", fails=True, millrace_firewall_trial_s=40,
                                 millrace_firewall_rules=["tcp dport 4711 accept"])
    del fleet.hosts["s21n1"]["millrace_firewall_admins"]
    assert "cannot log in through the new firewall rules" in output and unsuccessful(output) == ["s21n1"]
    fleet.lab.wait("s21n1")
    assert rules(fleet, "s21n1") == "" and all("4711" in rules(fleet, host) for host in fleet.hosts_of("s20"))
    fleet.play_firewall()


def test_a_power_cut_during_the_trial_brings_the_former_rules_back(fleet):
    before = rules(fleet, "s21n1")
    assert "within 180 seconds" in fleet.play_firewall(SITE, fails=True, **LOCK_OUT)
    fleet.lab.crash("s21n1")
    fleet.lab.start("s21n1")
    fleet.lab.wait("s21n1", "sudo millrace node wait >/dev/null")
    assert rules(fleet, "s21n1") == before


def test_a_login_after_the_end_of_the_trial_confirms_nothing(fleet):
    before, saved = rules(fleet, "s21n1"), fleet.file("s21n1", "/etc/nftables-millrace.conf").read_text()
    slow = fleet.file("s21n1", "/etc/ssh/sshrc")
    slow.write_text("while systemctl is-active --quiet millrace-firewall-back.timer; do sleep 0.2; done\n")
    output = fleet.play_firewall(SITE, fails=True, millrace_firewall_trial_s=2,
                                 millrace_firewall_rules=["tcp dport 4711 accept"])
    slow.unlink()
    assert "ended before Ansible had logged in again" in output
    assert rules(fleet, "s21n1") == before and fleet.file("s21n1", "/etc/nftables-millrace.conf").read_text() == saved


# ---- Lost links ----

def test_a_host_that_falls_silent_during_a_task_holds_no_other_site(fleet):
    trap = fleet.file("s21n1", "/usr/local/bin/hostname")  # The look at a machine runs that program.
    trap.write_text("#!/bin/sh\ntouch /var/tmp/in-task\nsleep 50\n")
    trap.chmod(0o755)
    fleet.sites["s20"]["millrace_clients"] = [DEVICE, {**DEVICE, "name": "late"}]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        running = pool.submit(fleet.play, "millrace.edge.site", "--tags=clients", fails=True)
        wait_until(fleet.file("s21n1", "/var/tmp/in-task").exists, "the task does not begin")
        fleet.lab.set_link("s21n1", False)
        output = running.result()
    trap.unlink()
    fleet.lab.set_link("s21n1", True)
    assert unsuccessful(output) == ["s21n1"] and " unreachable=1 " in output and fleet.token("s20", "late")
    fleet.lab.wait("s21n1")


def test_verify_fails_for_an_uplink_that_has_stopped(fleet, tmp_path):
    for host in fleet.hosts_of("s20"):
        fleet.lab.ssh(host, "sudo systemctl stop millraced")
    fleet.command("s21", "write", "-", "--db", "plant", data="pump v=1")
    fleet.lab.wait("s21n1", "sleep 1; sudo millrace status | grep -q 'uplink.*hq' && ! sudo millrace status >/dev/null")
    fleet.play("verify", SITE, fails=True, millrace_report=str(tmp_path / "report"))
    for host in fleet.hosts_of("s20"):
        fleet.lab.ssh(host, "sudo systemctl start --no-block millraced")
    result = json.loads((tmp_path / "report").read_text())["s21n1"]
    assert any("uplink" in fault for fault in result["faults"])
    fleet.lab.wait("s20n1", "sudo millrace node wait --caught-up >/dev/null")


# ---- Upgrades and conversions ----

def test_an_upgrade_goes_back_with_the_package_that_only_the_host_has(fleet, tmp_path):
    shutil.copy(next((ROOT / "build/fleet/packages").glob(f"millrace_{BROKEN}_*.deb")), tmp_path)
    output = fleet.play("upgrade", SITE, fails=True, millrace_version=BROKEN, millrace_packages=str(tmp_path))
    assert f"s21n1 went back to {TODAY}" in output and serves_its_row(fleet, "s21")


def test_a_node_that_fails_on_its_way_back_is_reported_and_a_later_run_starts_it(fleet):
    obstacle = fleet.file("s21n1", "/etc/systemd/system/millraced.service.d/obstacle.conf")
    obstacle.write_text("[Service]\nExecStartPre=/bin/false\nRestart=no\n")
    fleet.lab.ssh("s21n1", "sudo systemctl daemon-reload")
    assert "s21n1 is down on its way back, too" in fleet.play("rolling_restart", SITE, fails=True)
    obstacle.unlink()
    fleet.lab.ssh("s21n1", "sudo systemctl daemon-reload")
    fleet.play("site", SITE, "--tags=node")
    assert serves_its_row(fleet, "s21")


def test_a_conversion_that_has_stopped_the_site_can_be_abandoned(fleet):
    fleet.play("convert", SITE, fails=True, millrace_managed=True, millrace_backup_to="/dev/null")
    assert fleet.lab.ssh("s21n1", "systemctl show --value -p ActiveState millraced") == "inactive\n"
    fleet.play("site", SITE)
    fleet.lab.ssh("s21n1", "for unit in millraced millrace-gateway; do systemctl is-enabled $unit || exit; done")
    assert serves_its_row(fleet, "s21")


# ---- Tokens and keys ----

def test_a_token_that_is_newer_than_the_backup_is_named_and_can_be_registered(fleet):
    fleet.play("backup", CENTER)
    archive, = fleet.inventory.glob(".backups/site_s20/*")
    (fleet.pki / "site_s20/device.token").unlink()
    fleet.play("site", CENTER, "--tags=clients")
    output = fleet.play("restore", CENTER, fails=True, millrace_restore_from=str(archive), millrace_restore_erase=True)
    assert "does not accept the token in device.token" in output and "late.token" not in output
    assert fleet.lab.ssh("s20n2", "sudo millrace status || true").count(" up ") == 2  # The site is complete even so.
    with pytest.raises(subprocess.CalledProcessError):
        serves_its_row(fleet, "s20")
    fleet.file("s20n1", "/root/FILE").write_text(f"name,token\ndevice,{fleet.token('s20')}\n")
    remedy = re.search(r"sudo (millrace role enroll FILE [^']+)'", output)[1]
    fleet.lab.ssh("s20n1", f"sudo sh -c 'cd /root && {remedy}'")
    fleet.play("site", CENTER, "--tags=clients")
    assert serves_its_row(fleet, "s20")


def test_a_controller_without_the_folder_of_a_site_needs_a_variable(fleet):
    fleet.lab.ssh("s20n1", "sudo millrace role drop late && sudo millrace token drop device")
    shutil.rmtree(fleet.pki / "site_s20")
    output = fleet.play("site", CENTER, fails=True)
    assert "clients.json is missing" in output and changes(output) == 0 and not (fleet.pki / "site_s20").exists()
    fleet.sites["s20"]["millrace_clients"] = [DEVICE]
    fleet.play("site", CENTER, "--tags=node,clients", millrace_pki_lost=True)
    assert serves_its_row(fleet, "s20") and "late" not in fleet.lab.ssh("s20n1", "sudo millrace role list")


def test_a_site_is_restored_although_its_key_is_lost(fleet):
    archive, = fleet.inventory.glob(".backups/site_s20/*")
    former_ca = fleet.ca("s20").read_text()
    shutil.rmtree(fleet.pki / "site_s20")
    fleet.lab.crash("s20n2")
    del fleet.hosts["s20n2"]
    fleet.lab.crash("s20n1")
    fleet.lab.wipe("s20n1")
    fleet.lab.start("s20n1")
    fleet.lab.wait("s20n1")
    assert "site.key is missing" in fleet.play("restore", CENTER, fails=True, millrace_restore_from=str(archive))
    fleet.play("restore", CENTER, millrace_restore_from=str(archive), millrace_restore_without_key=True)
    assert fleet.confirm_restore("s20n1")
    assert serves_its_row(fleet, "s20") and fleet.ca("s20").read_text() != former_ca


# ---- Disks ----

def test_a_host_whose_data_disk_is_missing_can_be_reached_and_starts_no_empty_node(lab):
    host, = lab.up([22], 1)
    fleet = Fleet(lab, [host])
    fleet.sites["s22"].update(millrace_managed=True, millrace_disk_device="/dev/vdb")
    lab.add_disk(host, 8 << 30)
    fleet.play("site")
    fleet.command("s22", "write", "-", "--db", "plant", data=ROW)

    def boots_without_its_node(reason):
        lab.start(host)
        lab.wait(host, f"sudo journalctl --boot --unit millraced | grep -q '{reason}'")
        assert lab.ssh(host, "sudo ls -A /var/lib/millrace") == ""

    # The host is a container, where systemd ignores the devices in /etc/fstab.
    lab.crash(host)
    boots_without_its_node("Assertion failed")
    lab.add_disk(host, 8 << 30)  # It is the same image.
    assert "mount it at /var/lib/millrace and start millraced" in fleet.play("site", fails=True)
    lab.ssh(host, "sudo mount /dev/vdb /var/lib/millrace && sudo systemctl start millraced")
    assert serves_its_row(fleet, "s22")

    # It does try to mount a missing file, which fails like the dead disk of any other machine.
    lab.crash(host)
    edit(fleet.file(host, "/etc/fstab"), r"^UUID=\S+", "/dead-disk")
    boots_without_its_node("Dependency failed")
    lab.crash(host)
