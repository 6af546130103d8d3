"""`millrace uplink verify` between sites with different numbers of shards. The unit tests cover the comparison."""
import json
import shutil
import time

import pytest

from harness import BIN, millrace, must, wait_until
from harness.problems import listed, wait_problem
from harness.terminal import run_on_terminal
from harness.uplink import Center, Site

HOUR = 3600 * 10**9
START = 1_700_002_800 * 10**9  # 2023-11-14T23:00:00Z


def test_verify_finds_and_repairs_what_differs_and_leaves_other_sites_alone(make_cluster):
    center = Center(make_cluster(nodes=1, shards=3), tls=True)
    site = Site(make_cluster(nodes=1, shards=2), center)
    other = f"pump,site=ship-8 temp=1.5 {START + HOUR}"  # The site's integer becomes temp_integer.
    center.write(other)
    site.write("".join(f'pump,id={n},site=aft,site_=x temp={n}i,note="n{n}" {START + hour * HOUR + n}\n'
                       for hour in range(30) for n in range(5)))
    config = site.cluster.dir / "gateway-ship-7-1.yaml"

    def verify(*options):
        done = site.run("uplink", "verify", "hq", "--config", config, "--json", *options)
        assert done.stdout, done.stderr
        ranges = json.loads(done.stdout)["ranges"]
        assert done.returncode == any(each["state"] == "different" for each in ranges), done.stderr
        return [(each["table"], (each["from_ns"] - START) // HOUR, (each["to_ns"] - START) // HOUR, each["state"])
                for each in ranges]

    with site.gateway():
        site.wait_sent()
    assert "compared 300 values in 1 table: equal" in must(site.run("uplink", "verify", "hq", "--config", config))

    site.write(f"pump,id=0 temp=7i {START + 9 * HOUR}")
    center.write(f'pump,id=0,site=ship-7,site_=aft,site__=x note="changed" {START + 3 * HOUR}\n'
                 f"pump,id=8,site=ship-7 temp_integer=1i {START + HOUR}\n"
                 f"ghost,site=ship-7 v=1 {START}")
    surplus = [("ghost", 0, 1, "different"), ("pump", 1, 2, "different")]
    assert verify() == [*surplus, ("pump", 3, 4, "different"), ("pump", 9, 10, "pending")]
    assert verify("--from", "2023-11-15T04:00:00Z") == [("pump", 9, 10, "pending")]
    text = site.run("uplink", "verify", "hq", "--config", config).stdout
    assert "different  pump  2023-11-15T02:00:00Z to 2023-11-15T03:00:00Z  values: 10 here, 10 at the center" in text

    before = center.export()
    refused = site.run("uplink", "verify", "hq", "--config", config, "--repair", "--exact", data="y\n")
    assert refused.returncode == 1 and "requires --yes" in refused.stderr and center.export() == before

    with site.gateway():
        verify("--repair")
        site.wait_sent()
        assert verify() == surplus
        verify("--repair", "--exact", "--yes")
        wait_until(lambda: verify() == [], verify)
    assert center.export("--where", "site=ship-8") == [other]

    site.gateway(deletes="ignore")
    refused = site.run("uplink", "verify", "hq", "--config", config, "--repair", "--exact", "--yes")
    assert refused.returncode == 2 and "archive" in refused.stderr


def test_rows_that_a_center_has_again_are_a_warning_whose_repair_keeps_what_the_site_has_lost(make_cluster, tmp_path):
    center = Center(make_cluster(nodes=1, shards=1), tls=True)
    site = Site(make_cluster(nodes=1, shards=1), center)
    node, gateway = center.cluster.nodes[0], site.gateway()

    def verify(*options):
        done = site.run("uplink", "verify", "hq", "--config", gateway.path, *options)
        return done.stdout + done.stderr

    def people():
        return sorted(row.split("person=")[1].split(",")[0] for row in center.export())

    center.write(f"badge,person=lost,site=ship-7 seen=1 {START}")  # An earlier installation has sent it.
    site.write("".join(f"badge,person={name} seen=1 {START + HOUR}\n" for name in ("kept", "erased")))
    with gateway:
        wait_until(lambda: people() == ["erased", "kept", "lost"], people)
        assert node.stop() == 0
        shutil.copytree(node.dir, tmp_path / "monday", ignore=shutil.ignore_patterns("admin.sock"))
        center.start()
        site.delete("--table", "badge", "--where", "person=erased")
        wait_until(lambda: people() == ["kept", "lost"], people)
        site.wait_sent()
        assert node.stop() == 0
        shutil.rmtree(node.dir)
        (tmp_path / "monday").rename(node.dir)
        center.start()
        assert "uplink verify hq" in wait_problem(site.cluster.nodes[0], "flow_warning", "differs in 2 hours")["remedy"]
        site.wait_sent()
        assert "may have the\nonly copy" in verify() and "--repair --exact removes them" in verify()
        verify("--repair")  # It lifts the guard, but must not expose the lost row.
        site.wait_sent()
        assert "It keeps them" in verify("--repair", "--exact", "--yes")
        wait_until(lambda: people() == ["kept", "lost"], people)
        site.wait_sent()
        day = "--from", "2023-11-14", "--to", "2023-11-15"
        assert "This deletes them" in verify("--repair", "--exact", "--yes", *day)
        wait_until(lambda: people() == ["kept"] and ": equal" in verify(), verify)
        wait_until(lambda: "differs" not in str(listed(site.cluster.nodes[0])[1]), "the warning stays")


@pytest.mark.long
def test_exact_prompts_makes_up_for_skipped_deletes_and_spares_what_is_about_to_expire(make_cluster):
    center = Center(make_cluster(nodes=1, shards=1), tls=True)
    site = Site(make_cluster(nodes=1, shards=1), center, retention="100h")
    now, ids = time.time_ns(), [f"id={n:03}{'x' * 16000}" for n in range(150)]
    site.write(f"pump,{ids[-1]} v=1 {now - 5 * HOUR}\npump,id=2 v=2 {now - 5 * HOUR}\npump,id=3 v=3 {now - 95 * HOUR}")
    with site.gateway() as gateway:
        site.wait_sent()
    site.write("\n".join(f"pump,{series} v=1 {now - 5 * HOUR}" for series in ids[:-1]))
    for condition in ids:  # The mark has no space for the last ones.
        site.delete("--table", "pump", "--where", condition)

    def exact(response):
        return run_on_terminal(BIN / "millrace", "uplink", "verify", "hq", "--config", gateway.path, "--repair",
                               "--exact", "--node", site.cluster.natives(), typed=response)[1]

    with gateway:
        assert site.wait_sent()["deletes_skipped"]
        assert "nothing was changed" in exact("n\n") and len(center.export()) == 3
        assert "This deletes up to 2 values" in exact("y\n")
        site.wait_equal()
        assert not site.wait_sent()["deletes_skipped"]
        center.write(f"pump,id=4,site=ship-7 v=4 {now - 95 * HOUR}")
        assert "about to expire" in exact("y\n") and len(center.export()) == 3


def test_wrong_options_are_refused(tmp_path):
    config = tmp_path / "gateway.yaml"
    config.write_text("uplinks: [{name: web, database: d, to: 'http://127.0.0.1:1/write?db=d'}]\n")
    for arguments, code, reason in [(["web"], 1, "cannot be verified"), (["hq"], 1, "no uplink named hq"),
                                    (["web", "--exact"], 2, "requires --repair"), ([], 2, "expected verify NAME")]:
        done = millrace("uplink", "verify", "--config", config, *arguments)
        assert done.returncode == code and reason in done.stderr, done.stderr
