"""Stored uplinks through kills, new CAs and reinstallations. They run on loopback, and need no host."""
import contextlib
import re
import shutil
import subprocess

import pytest

from harness import BIN, must
from harness.problems import confirm_restore
from harness.programs import millrace, spawn
from harness.stored_uplink import Managed, ManagedCenter, clusters, refusal, site_with_center
from harness.uplink import Center, End
from harness.waiting import COMMAND_PAUSE, wait_until

pytestmark = pytest.mark.long


@pytest.fixture(name="new_cluster")
def make_clusters(tmp_path_factory):
    with clusters(tmp_path_factory) as new_cluster:
        yield new_cluster


@pytest.fixture(name="site")
def make_site(new_cluster):
    return site_with_center(new_cluster)


def test_join_checks_first_and_survives_kills(site):
    center, token = site.center, site.invitation()
    assert "--db" in refusal(site.run("join", token))
    assert "is the center" in refusal(center.join(token, database="fleet"))
    assert "no database plnat" in refusal(site.join(token, database="plnat"))
    assert "no gateway runs" in refusal(site.join(token, "--timeout", "1s"))
    assert " 0/1" in center.admin("cluster", "invite", "--list")
    with site.own:
        for milliseconds in range(0, 200, 4):
            process = spawn(BIN / "millrace", "join", token, "--db", "plant", environment=site.environment)
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(milliseconds / 1000)
            process.kill()
            process.wait()
            if "uplinks/hq" in site.admin("config", "list"):
                break
        assert "Uplink hq is sending" in must(site.join(token))
        center.wait_rows("pump v=1 1")
        assert center.states() == ["active"] and not list(site.cluster.dir.glob(".config/millrace/*.joining"))
        assert "--replace" in refusal(center.run("uplink", "invite", "plant-7", "--into", "typo"))
        assert "typo" not in center.admin("db", "list")

        # This refusal comes after JOIN, so the repeat has to present the same token.
        site.admin("db", "create", "other")
        second = center.admin("uplink", "invite", "annex", "--into", "fleet").strip()
        assert "another --name" in refusal(site.join(second, database="other"))
        assert "tag site=annex" in must(site.join(second, "--name", "annex", database="other"))


def test_an_uplink_outlives_new_cas_and_a_center_that_is_rolled_back(site, tmp_path):
    center = site.center
    with site.own:
        site.connect()
        site.wait_equal()
    center.snapshot(tmp_path / "snapshot")
    site.write("pump v=2 2")
    with site.own:
        site.wait_equal()
    center.roll_back(tmp_path / "snapshot")
    for end in site, center:
        end.admin("ca", "rotate")
    with site.own:
        center.wait_rows("pump v=1 1", "pump v=2 2")
    assert center.states() == ["active"]


def test_a_reinstalled_center_needs_a_new_invitation_and_gets_everything(site, new_cluster):
    with site.own:
        site.connect()
        site.wait_equal()
        old, site.center = site.center, ManagedCenter(new_cluster())
        site.edit(lambda text: text.replace(old.cluster.natives(), site.center.cluster.natives()))
        site.wait_failing("join again if the center has a new CA")
        must(site.join(site.invitation()))
        site.wait_equal()
        assert "every: 200ms" in site.admin("config", "get", "uplinks/hq")


def test_a_reinstalled_site_replaces_the_old_one_at_a_center_with_its_own_ca(new_cluster):
    open_center = End(new_cluster(), "fleet")
    open_center.start()
    assert re.search("authentication|TLS", refusal(open_center.run("uplink", "invite", "x", "--into", "fleet")))
    center = Center(new_cluster(), tls=True)  # Nothing founds it, so it is not managed.
    old, new = Managed(new_cluster(), center), Managed(new_cluster(), center)
    old.write("pump v=1 1\npump v=2 2")
    new.write("pump v=0 2\npump v=3 3")
    with old.own, new.own:
        old.connect()
        old.wait_equal()
        document = old.admin("config", "get", "uplinks/hq")
        old.edit(lambda text: re.sub(r"/site/[\w-]+", "/site/other", text))
        old.wait_failing("is not a node of")
        old.edit(lambda _: document)
        new.connect("--replace")
        ManagedCenter.wait_rows(center, "pump v=1 1", "pump v=2 2", "pump v=3 3")
        old.write("pump v=4 4")
        old.wait_failing("invite --replace")
    assert ManagedCenter.states(center) == ["active", "superseded"]


def test_of_two_running_copies_the_second_is_refused_until_replace_chooses_it(site, new_cluster):
    center = site.center
    with site.own:
        site.connect()
        site.wait_equal()
    clone = Managed(new_cluster(), center)
    site.snapshot(site.cluster.dir / "image")
    clone.roll_back(site.cluster.dir / "image")
    shutil.copytree(site.config.parent, clone.config.parent, dirs_exist_ok=True)
    joined = clone.config.with_name("gateway-site.yaml")
    joined.write_text(joined.read_text().replace(site.cluster.natives(), clone.cluster.natives()))
    site.write("pump v=2 2")
    clone.write("pump v=20 2\npump v=30 3")
    with site.own:
        site.wait_equal()
        with clone.own:
            clone.wait_failing("a clone")
            assert center.states() == ["active", "clone"] and center.run("uplink", "status").returncode == 1
            assert "invite --replace" in center.run("uplink", "status").stdout
            must(clone.join(clone.invitation("--replace")))
            center.wait_rows("pump v=1 1", "pump v=2 2", "pump v=30 3")
            site.write("pump v=4 4")
            site.wait_failing("invite --replace")
    assert center.states() == ["active", "superseded", "superseded"]


def test_a_new_invitation_keeps_the_retention_policy_at_the_center(site):
    center = site.center
    with site.own:
        site.connect()
        site.wait_equal()
        center.admin("query", "CREATE RETENTION POLICY raw ON fleet DURATION INF REPLICATION 1")
        site.edit(lambda text: re.sub(r"(?m)^into: .*", "into: fleet/raw", text))
        assert "to fleet/raw," in must(site.join(site.invitation("--replace")))
        site.write("pump v=2 2")
        wait_until(lambda: "pump v=2 2" in center.rows_of("plant-7", database="fleet/raw"), site.status,
                   pause_max=COMMAND_PAUSE)
    assert center.rows_of("plant-7") == ["pump v=1 1"]


def test_an_invitation_into_another_database_replaces_no_uplink_unasked(site):
    with site.own:
        site.connect()
        second = site.center.admin("uplink", "invite", "annex", "--into", "archive").strip()
        assert "another --name to keep both" in refusal(site.join(second))
        assert "to archive," in must(site.join(second, "--name", "archive"))
        site.write("pump v=2 2")
        site.wait_equal()


def restore(end, name, keeps_key=True):
    """Back up a site, and restore it at the same address under a new name, as the manual does."""
    cluster, node = end.cluster, end.node
    backup, former = cluster.dir / f"backup-{name}", cluster.dir / f"former-{name}"
    assert node.stop() == 0
    must(millrace("backup", node.dir, backup))
    node.dir.rename(former)
    must(millrace("restore", "--id", 1, "--cluster", name, "--nodes", 1, backup, node.dir))
    cluster.name = name
    cluster.found(former / "keys/site.key" if keeps_key else None)


def test_a_restored_center_keeps_its_uplinks_and_a_new_invitation_adds_no_second_one(site):
    center = site.center
    with site.own:
        site.connect()
        site.wait_equal()
    restore(center, "hq-b")
    site.write("pump v=2 2")
    with site.own:
        center.wait_rows("pump v=1 1", "pump v=2 2")
        restore(center, "hq-c", keeps_key=False)
        site.write("pump v=3 3")
        site.wait_failing("join again if the center has a new CA")
        assert "Uplink hq is sending" in must(site.join(site.invitation("--replace")))
        center.wait_rows("pump v=1 1", "pump v=2 2", "pump v=3 3")
        assert "hq-c" not in site.admin("config", "list")


def test_a_restored_uplink_needs_a_new_invitation_and_keeps_its_tables(site):
    with site.own:
        site.connect()
        site.edit(lambda text: text + "tables: [pump]\n")
        site.wait_equal()
        site.wait_sent()
    restore(site, "plant-7b")
    assert "no admin has confirmed" in refusal(site.join(site.invitation("--replace")))
    confirm_restore(site.node)
    shown = site.run("uplink", "status")
    assert shown.returncode == 1 and "invite --replace" in shown.stdout
    assert "dropping the token of uplinks/hq" in site.node.log.read_text()
    site.write("recipe sugar=3 2")
    site.write("pump v=2 2")
    with site.own:
        token = site.invitation("--replace")
        assert [must(site.join(token)).endswith("Nothing was changed.\n") for _ in range(2)] == [False, True]
        assert "under another name" in refusal(site.join(token, "--name", "other"))
        site.center.wait_rows("pump v=1 1", "pump v=2 2")
        site.admin("uplink", "status")


def test_replace_takes_over_no_client_but_the_uplink_of_that_name(new_cluster):
    center = ManagedCenter(new_cluster())
    early = center.admin("uplink", "invite", "boss", "--into", "fleet", "--replace").strip()
    for name, *rights in ("boss", "admin"), ("meter", "writer"), ("ship", "writer", "--tag", "site=boat"):
        center.admin("role", "set", name, *rights)
        for options in [], ["--replace"]:
            said = refusal(center.run("uplink", "invite", name, "--into", "fleet", *options))
            assert "is no uplink" in said and "--replace" not in said
    site = Managed(new_cluster(), center)
    with site.own:
        assert "canceled" in refusal(site.join(early))
    assert "site=boss" not in center.admin("role", "list")
