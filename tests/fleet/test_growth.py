"""Site s3 gains and loses hosts while a device writes. Each test continues from the previous one."""
import re

import pytest

from fleet import DEVICE, Fleet, changes, warnings

pytestmark = pytest.mark.long
NODE = "--tags=node"
CONFIG = "/etc/millrace/millraced.yaml"


@pytest.fixture(scope="module")
def fleet(lab):
    hosts = lab.up([3], 4)
    yield Fleet(lab, hosts[:1])
    for host in hosts:
        lab.crash(host)


def members(fleet, field="state"):
    return {node["id"]: node[field] for node in fleet.site_map("s3")["nodes"]}


def voters(fleet):
    return [sorted(shard["voters"]) for shard in fleet.site_map("s3")["shards"]]


def rows(fleet):
    return sorted(fleet.command("s3", "export", "--db", "load").splitlines())


def test_one_host_grows_to_three_without_a_restart(fleet):
    fleet.play("site")
    before = fleet.starts()
    fleet.list_host("s3n2")
    fleet.list_host("s3n3", millrace_zone="b")
    assert changes(fleet.play("site", "--check")) > 0
    assert members(fleet) == {1: "active"} and not fleet.file("s3n2", CONFIG).exists()
    with fleet.load("s3"):
        assert not warnings(fleet.play("millrace.edge.site"))
    assert voters(fleet) == [[1, 2, 3]] * 4 and members(fleet, "zone") == {1: "", 2: "", 3: "b"}
    assert fleet.starts("s3n1") == before


def test_a_member_that_is_missing_from_the_inventory_stops_the_run(fleet):
    listed = fleet.hosts.pop("s3n3")
    output = fleet.play("site", fails=True)
    fleet.hosts["s3n3"] = listed
    assert "is a member of site s3, but is not in the inventory" in output and changes(output) == 0


def test_with_a_host_down_the_others_get_what_needs_no_restart(fleet):
    before, serial = fleet.starts(), fleet.certificate("s3n2")["serialNumber"]
    fleet.list_host("s3n4")
    with fleet.load("s3"):
        fleet.lab.crash("s3n1")
        output = fleet.play("site", fails=True, millrace_clients=[DEVICE, {**DEVICE, "name": "late"}],
                            millrace_pki_renew=True, millrace_pki_deny=["0BAD"], millrace_dead_after="2h",
                            millrace_settings={"workers": 1})
    assert output.count(" failed=0 ") == 4 and output.count(" unreachable=1 ") == 1
    assert "needs a restart, and is postponed" in output and "Postponed until s3n1 can be reached" in output
    assert fleet.certificate("s3n2")["serialNumber"] != serial and fleet.token("s3", "late")
    assert fleet.site_map("s3")["dead_after_ms"] == 2 * 3600 * 1000 and set(members(fleet)) == {1, 2, 3}
    for host in ("s3n2", "s3n3"):
        assert "0BAD" in fleet.file(host, "/etc/millrace/tls/deny").read_text()
        assert "workers" not in fleet.file(host, CONFIG).read_text() and fleet.starts(host)[host] == before[host]
    fleet.lab.start("s3n1")
    fleet.lab.wait("s3n1", "sudo millrace node wait --caught-up >/dev/null")


def test_a_fourth_host_takes_its_share_and_a_second_run_changes_nothing(fleet):
    before = {host: start for host, start in fleet.starts().items() if host != "s3n4"}
    fleet.sites["s3"].update(millrace_replicas=3, millrace_move_rate="16MiB", millrace_balance=True)
    fleet.hosts["s3n3"]["millrace_zone"] = ""
    with fleet.load("s3"):
        fleet.play("site")
    assert members(fleet, "replicas") == {1: 3, 2: 3, 3: 3, 4: 3} and fleet.site_map("s3")["move_rate"] == 16 << 20
    assert changes(fleet.play("site")) == 0
    assert before.items() < fleet.starts().items()


def test_partial_nodes_restart_one_at_a_time(fleet):
    before = fleet.starts()
    with fleet.load("s3"):
        fleet.play("rolling_restart")
    assert all(start > before[host] for host, start in fleet.starts().items())


def test_partial_nodes_are_backed_up_in_parts(fleet):
    fleet.play("backup")
    fleet.backed_up = rows(fleet)
    assert sorted(path.name for path in fleet.inventory.glob(".backups/site_s3/*/*")) == [
        "part-01.tar.gz", "part-02.tar.gz"]


def test_the_founder_is_removed_and_keeps_its_data_until_it_is_erased(fleet):
    before, serial = fleet.starts(), fleet.certificate("s3n1")["serialNumber"]
    fleet.hosts["s3n1"]["millrace_state"] = "absent"
    assert changes(fleet.play("site", NODE, "--check")) > 0 and members(fleet)[1] == "active"
    with fleet.load("s3"):
        fleet.play("site")
    assert voters(fleet) == [[2, 3, 4]] * 4 and fleet.site_map("s3")["retired"] == [1]
    assert all(fleet.starts(host)[host] == before[host] for host in ("s3n2", "s3n3", "s3n4"))
    assert fleet.lab.ssh("s3n1", "systemctl is-enabled millraced; systemctl show --value -p MainPID millraced") == (
        "disabled\n0\n")
    assert serial in fleet.file("s3n2", "/etc/millrace/tls/deny").read_text()
    assert changes(fleet.play("site")) == 0 and fleet.file("s3n1", "/var/lib/millrace/log").exists()
    assert changes(fleet.play("site", NODE, millrace_remove_erase=True)) == 1
    assert not list(fleet.file("s3n1", "/var/lib/millrace").iterdir())
    assert all(fleet.file(host, "/var/lib/millrace/log").exists() for host in ("s3n2", "s3n3", "s3n4"))


def test_a_dead_host_gives_way_to_an_arbiter_only_if_fewer_copies_are_allowed(fleet):
    fleet.list_host("s3n1", millrace_node_id=5, millrace_arbiter=True)
    fleet.hosts["s3n4"]["millrace_state"] = "absent"
    with fleet.load("s3"):
        fleet.lab.crash("s3n4")
        assert "2 copies instead of 3" in fleet.play("site", fails=True)
        fleet.play("site", NODE, millrace_remove_fewer_copies=True)
    assert members(fleet, "arbiter") == {2: False, 3: False, 5: True} and voters(fleet) == [[2, 3, 5]] * 4


def test_a_backup_in_parts_is_restored_to_other_nodes(fleet):
    backup, = fleet.inventory.glob(".backups/site_s3/*")
    del fleet.hosts["s3n4"]
    fleet.sites["s3"]["millrace_site"] = "s3-b"
    output = fleet.play("restore", fails=True, millrace_restore_from=f"{backup}/part-01.tar.gz",
                        millrace_restore_erase=True)
    assert "is missing. For a backup in parts, name the folder" in output
    fleet.play("restore", millrace_restore_from=str(backup), millrace_restore_erase=True)
    same = rows(fleet) == fleet.backed_up
    assert same and fleet.backed_up and voters(fleet) == [[2, 3, 5]] * 4


def test_a_new_site_of_two_hosts_is_founded_on_one_and_can_restart(fleet):
    for host in fleet.hosts:
        fleet.lab.ssh(host, "sudo systemctl stop millraced && sudo find /var/lib/millrace -mindepth 1 -delete")
    del fleet.hosts["s3n1"]
    output = fleet.play("site", "--tags=node,clients", fails=True)
    assert "writes stop while either is down" in output and "does not accept the token in device.token" in output

    # The devices still have the token of the former site, so the operator follows the remedy that the run names.
    enroll = re.findall(r"'(sudo millrace role enroll FILE [^']+)'", output)[0].replace("FILE", "/root/tokens.csv")
    fleet.file("s3n2", "/root/tokens.csv").write_text(f"name,token\ndevice,{fleet.token('s3')}\n")
    fleet.lab.ssh("s3n2", enroll)
    assert voters(fleet) == [[2, 3]] * 4
    before = fleet.starts()
    fleet.play("site", NODE, millrace_settings={"workers": 1})
    assert all(start > before[host] for host, start in fleet.starts().items())
