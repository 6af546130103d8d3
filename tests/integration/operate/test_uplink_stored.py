"""Stored uplinks (docs/operate/uplinks.md). tests/fleet/test_stored_uplinks.py has the slower cases."""
import re
import shlex
import shutil

import pytest

from harness import ROOT, must
from harness.modbus import Gateway
from harness.stored_uplink import clusters, refusal, site_with_center


@pytest.fixture(name="site")
def make_site(tmp_path_factory):
    with clusters(tmp_path_factory) as new_cluster:
        yield site_with_center(new_cluster)


def test_the_transcript_of_the_manual_connects_a_site(site):
    page = (ROOT / "docs/operate/uplinks.md").read_text().replace("hq.example.com", "127.0.0.1")
    steps = re.findall(r"^(hq|a)\$ sudo millrace (.*)\n((?:(?!\w+\$ |```).*\n)*)", page, re.M)
    assert [command.split()[0] for _, command, _ in steps[:2]] == ["uplink", "join"]
    token = ""
    with site.own:
        for host, command, promised in steps:
            words = [token if word.startswith("mrj_") else word for word in shlex.split(command)]
            if "verify" in words:
                site.wait_equal()
                site.wait_sent()
                words += ["--config", site.config]
            result = (site.center if host == "hq" else site).run(*words)
            said = "".join(line for line in result.stderr.splitlines(True) if "warning" not in line) + must(result)
            assert re.fullmatch(".*".join(map(re.escape, promised.split("..."))), said, re.S), said
            token = result.stdout.strip()
        assert site.center.rows_of("plant-7") == ["pump v=1 1"]
        assert "no uplinks" in site.admin("uplink", "status") and "uplink" not in site.admin("config", "list")


def test_a_repair_counts_once_at_the_center_after_a_join_and_without_the_key_deletes(site):
    with site.own:
        site.connect()
        for wrong, right in ("a", "b"), ("c", "d"):
            site.write(f"meter,id={wrong} kwh=1 1")
            site.wait_equal()
            site.write(f"meter,id={right} kwh=1 1")
            site.delete("--table", "meter", "--where", f"id={wrong}")
            site.wait_equal()
            site.edit(lambda text: text.replace("deletes: forward-except-pruning\n", ""))


def test_only_a_gateway_gets_a_token_and_status_names_remedies(site):
    with site.own:
        site.connect()
        assert "cannot be read back" in refusal(site.run("config", "get", "secrets/uplink-hq"))
        document = site.admin("config", "get", "uplinks/hq")
        for old, new, cause in [("deletes: forward-except-pruning", "token_file: /x", "token_file"),
                                ("uplink-hq", "hall", "begins with"),
                                ("127.0.0.1", "/run/admin.sock", "HOST:PORT"), ("  MII", "  AAA", "not a PEM")]:
            assert cause in refusal(site.run("config", "put", "uplinks/hq", "-", data=document.replace(old, new)))

        joined = site.config.with_name("gateway-site.yaml").read_text()
        as_admin = shutil.copytree(site.config.parent, site.cluster.dir / "admin")
        (as_admin / "gateway-site.yaml").write_text(re.sub(r"mrt_\w+", site.cluster.new_token("gateway-9"), joined))
        assert "only the client of a gateway" in refusal(
            site.run("uplink", "verify", "hq", "--config", as_admin / "gateway.yaml"))

        site.edit(lambda text: text.replace("//millrace/", "//other/"))
        site.wait_failing("is not a node of spiffe://other/site/hq")
        site.edit(lambda _: document.replace("uplink-hq", "uplink-none"))
        site.wait_failing("its secret is missing")
    site.edit(lambda _: document, "idle")
    shown = site.run("uplink", "status", "idle")
    assert shown.returncode == 1 and "no gateway is sending: start millrace-gateway" in shown.stdout
    site.admin("config", "drop", "uplinks/idle")
    with Gateway(site.config, {"uplinks": [{"name": "hq", "database": "plant",
                                            "to": site.center.cluster.natives()}]}) as gateway:
        site.wait_failing("gateway.yaml has an uplink of the same name")
    assert "mrt_" not in gateway.said()


def test_a_site_that_is_rolled_back_waits_like_a_clone_for_replace(site, tmp_path):
    center = site.center
    with site.own:
        site.connect()
        site.wait_equal()
    site.snapshot(tmp_path / "snapshot")
    site.write("pump v=2 2")
    with site.own:
        site.wait_equal()
    site.roll_back(tmp_path / "snapshot")
    site.write("pump v=20 2\npump v=3 3")
    with site.own:
        site.wait_failing("a clone or a later state of this site")
        assert center.states() == ["active", "clone"] and center.run("uplink", "status").returncode == 1
        assert center.rows_of("plant-7") == ["pump v=1 1", "pump v=2 2"]
        must(site.join(site.invitation("--replace")))
        center.wait_rows("pump v=1 1", "pump v=2 2", "pump v=3 3")
        assert center.states() == ["active", "superseded", "superseded"]
        site.admin("uplink", "resend", "hq", "--all", "--repair")
        site.wait_equal()
