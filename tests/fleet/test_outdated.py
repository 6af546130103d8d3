"""The packages and the playbooks meet a running node before 0.14.0, on the host s23n1. That node is today's daemon
under an old number, so no old release has to be built. Each test continues from the previous one."""
import shutil

import pytest

from fleet import Fleet, changes
from releases import TODAY, renumber, repack
from test_setup import APT, attempt, file, install, must, package

pytestmark = pytest.mark.sweep
HOST, OUTDATED, BRIDGE = "s23n1", "0.9.0", "0.14.0"
NAMES = ("millrace", "millrace-gateway", "millrace-loadgen")
UPGRADE = f"{APT} install /srv/packages/millrace*_{TODAY}_*.deb"
STATE = "dpkg-query -Wf '${db:Status-Abbrev}${Version}\\n' " + " ".join(NAMES)


def install_as(lab, version, folder):
    def change(tree):
        (tree / "DEBIAN/preinst").unlink()
        if (tree / "usr/bin/millraced").exists():
            renumber(tree, version)

    for name in NAMES:
        repack(folder / shutil.copy(package(name), folder), version, change)
    install(lab, HOST, *folder.glob(f"*_{version}_*.deb"))


@pytest.fixture(scope="module")
def fleet(lab, tmp_path_factory):
    hosts = lab.up([23], 1)
    install_as(lab, OUTDATED, tmp_path_factory.mktemp("outdated"))
    for name in NAMES:
        shutil.copy(package(name), file(lab, HOST, "/srv/packages"))
    must(lab, HOST, "sudo systemctl enable --now millraced && echo 'pump v=4.25 1' | millrace write -")
    yield Fleet(lab, hosts)
    lab.crash(HOST)


def test_the_playbooks_change_nothing_and_name_the_steps(fleet):
    for name in "upgrade", "site", "verify":
        output = fleet.play(name, "--skip-tags=observe", fails=True)
        assert f"{HOST} has {OUTDATED}. Take a backup, stop all nodes" in output and changes(output) == 0


@pytest.mark.parametrize("installed", [OUTDATED, BRIDGE])
def test_no_package_is_replaced_while_the_node_runs(lab, fleet, installed, tmp_path):
    starts = fleet.starts()
    if installed == BRIDGE:  # An unattended upgrade has installed it, and restarted nothing.
        install_as(lab, BRIDGE, tmp_path)
    done = attempt(lab, HOST, UPGRADE)
    assert done.returncode != 0 and (done.stdout + done.stderr).count(f"runs millraced {OUTDATED}") == len(NAMES)
    assert must(lab, HOST, STATE).splitlines() == [f"ii {installed}"] * len(NAMES)
    assert must(lab, HOST, "sudo dpkg --audit") == "" and fleet.starts() == starts


def test_the_packages_are_replaced_once_the_node_is_stopped(lab, fleet):
    must(lab, HOST, f"sudo systemctl stop millraced && {UPGRADE} && sudo systemctl start millraced")
    assert must(lab, HOST, STATE).splitlines() == [f"ii {TODAY}"] * len(NAMES)
    assert "pump v=4.25 1" in must(lab, HOST, "millrace export")
