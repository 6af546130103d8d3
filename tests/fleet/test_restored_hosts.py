"""A managed site is restored onto hosts that each read only their own shards. Each test continues from the last one."""
import json

import pytest

from fleet import Fleet, changes
from lab import run

pytestmark = pytest.mark.long
SITE, HOSTS = "s24", ["s24n1", "s24n2", "s24n3"]
SOCKET = "--node /run/millrace/admin.sock"
ROWS = sorted(f"pump,id=d{number} v={number}i {1700000000000000000 + number}" for number in range(200))


@pytest.fixture(scope="module")
def fleet(lab):
    fleet = Fleet(lab, lab.up([24], 3))
    fleet.sites[SITE].update(millrace_managed=True, millrace_backup_every="12h")
    fleet.play("site")
    for host in HOSTS:
        lab.ssh(host, "sudo systemctl disable --now millrace-scheduled-backup.timer")
    lab.ssh("s24n1", f"sudo millrace db create plant {SOCKET}")
    fleet.command(SITE, "write", "-", "--db", "plant", data="\n".join(ROWS))
    yield fleet
    for host in HOSTS:
        lab.crash(host)


def restore(fleet, source, *options, **variables):
    return fleet.play("restore", *options, millrace_restore_from=source, millrace_restore_erase=True, **variables)


def back_up(fleet, host):
    """Take an extra scheduled backup, and return its path on the host."""
    fleet.lab.ssh(host, f"sudo millrace backup --scheduled --now {SOCKET} /var/lib/millrace")
    return fleet.lab.ssh(host, "sudo sh -c 'realpath $(ls -dt /var/backups/millrace/*/latest | head -1)'").strip()


def expect_whole(fleet, shards):
    assert [len(shard["voters"]) for shard in fleet.site_map(SITE)["shards"]] == [3] * shards
    assert sorted(fleet.command(SITE, "export", "--db", "plant").splitlines()) == ROWS


def test_a_scheduled_backup_is_split_by_the_hosts_that_can_read_it(fleet):
    path = back_up(fleet, "s24n1")
    shared = fleet.file("s24n2", path)
    shared.parent.mkdir(parents=True)
    run("cp", "-a", fleet.file("s24n1", path), shared)
    output = restore(fleet, "scheduled", "-vvv", millrace_restore_split=8)
    assert "is restored onto s24n1, s24n2." in output and fleet.leaks(output) == []
    assert not fleet.confirm_restore("s24n1")
    assert not (fleet.inventory / ".backups").exists()
    expect_whole(fleet, 8)


def test_parts_on_the_hosts_are_restored_although_the_run_is_interrupted(fleet):
    for number, host in reversed(list(enumerate(HOSTS))):
        shards = ",".join(map(str, range(number, 8, 3)))
        said = fleet.lab.ssh(host, f"sudo mkdir /srv/monday && sudo millrace backup --json --shards {shards} {SOCKET} "
                                   "/var/lib/millrace /srv/monday/part")
        assert json.loads(said)["shards"] < 8
        fleet.lab.ssh(host, "sudo chown -R millrace: /srv/monday")
    obstacle = fleet.file("s24n3", "/etc/systemd/system/millraced.service.d/obstacle.conf")
    obstacle.parent.mkdir(exist_ok=True)
    obstacle.write_text("[Service]\nExecStartPre=/bin/false\n")
    fleet.lab.ssh("s24n3", "sudo systemctl daemon-reload")
    restore(fleet, "hosts:/srv/monday", fails=True)
    assert "was interrupted" in fleet.play("site", fails=True)
    obstacle.unlink()
    fleet.lab.ssh("s24n3", "sudo systemctl daemon-reload && sudo systemctl reset-failed")
    assert "is restored onto s24n1, s24n2, s24n3." in restore(fleet, "hosts:/srv/monday")
    assert fleet.confirm_restore("s24n1")  # This run has not seen the original site.
    assert not (fleet.inventory / ".backups").exists()
    expect_whole(fleet, 8)
    assert changes(fleet.play("site")) == 0


def test_archives_on_the_controller_go_to_the_hosts_that_need_them(fleet, tmp_path):
    for number, host in enumerate(reversed(HOSTS), 1):
        run("tar", "-czf", tmp_path / f"part-{number:02}.tar.gz", "-C", fleet.file(host, "/srv/monday/part"), ".")
    assert "is restored onto s24n1, s24n2, s24n3." in restore(fleet, str(tmp_path))
    expect_whole(fleet, 8)


def test_a_backup_passes_through_the_controller_only_on_request(fleet):
    fleet.lab.ssh("s24n1", "sudo systemctl stop millrace-scheduled-backup.timer millrace-scheduled-backup.service && "
                           "sudo find /var/backups/millrace -mindepth 1 -delete")
    back_up(fleet, "s24n3")
    assert "millrace_restore_via_controller=true" in restore(fleet, "scheduled", fails=True)
    assert not (fleet.inventory / ".backups").exists()
    assert "is restored onto s24n1." in restore(fleet, "scheduled", millrace_restore_via_controller=True)
    expect_whole(fleet, 8)
