"""Uplinks whose ends are reinstalled, restored or cloned, or that form a cycle. The simulation has the combinations."""
import json
import shutil
import time

import pytest

from harness import millrace, must, wait_until
from harness.modbus import Gateway
from harness.problems import confirm_restore
from harness.uplink import Center, End, Site
from harness.waiting import COMMAND_PAUSE

DAY = 86400 * 10**9
TODAY = time.time_ns() // DAY * DAY


def small(make_cluster, **options):
    return make_cluster(nodes=1, shards=2, workers=1, **options)


@pytest.fixture(scope="module")
def center(make_shared_cluster):
    return Center(small(make_shared_cluster), tls=True)


def replace_disk(end, fill=lambda directory: None):
    node = end.cluster.nodes[0]
    assert node.stop() == 0
    shutil.rmtree(node.dir)
    fill(node.dir)
    end.start()


def sources(end, tag=None):
    listed = json.loads(end.run("uplink", "status", "--json").stdout).get("sources", [])
    return [source for source in listed if tag in (None, source["tag"])]


def wait_rows(center, name, *lines):
    wait_until(lambda: center.rows_of(name) == sorted(lines), lambda: center.rows_of(name), pause_max=COMMAND_PAUSE)


def wait_error(site, text):
    status = site.wait_status(lambda status: text in status["error"])
    assert status["state"] == "failing" and site.run("uplink", "status").returncode == 1
    return status["error"]


def test_a_reinstalled_site_fills_gaps_and_overwrites_only_on_request(center, make_cluster):
    site = Site(small(make_cluster), center, "ship-1")
    kept = [f'sums,id=1 kwh=1000,note="a" {TODAY - DAY}', f"sums,id=1 kwh=7 {TODAY - 3 * DAY}"]
    site.write("\n".join(kept))
    with site.gateway(deletes="ignore") as gateway:
        site.wait_equal()
        replace_disk(site)
    added = [f"sums,id=1 kwh=2 {TODAY - 2 * DAY}", f"sums,id=1 kwh=3 {TODAY}"]
    site.write("\n".join([f'sums,id=1 kwh=1,note="a" {TODAY - DAY}', *added]))
    with gateway:
        wait_rows(center, "ship-1", *kept, *added)
        status = site.wait_status(lambda status: status["refused"] and status["state"] == "sending")
        assert status["refused"] == {"count": 1, "first_ns": TODAY - DAY, "last_ns": TODAY - DAY}
        assert "--repair" in status["refusal"]
    assert sorted(source["state"] for source in sources(center, "site=ship-1")) == ["active", "superseded"]

    # The guard outlives the gateway, and leaves later timestamps alone.
    added[1] = f"sums,id=1 kwh=4 {TODAY}"
    site.write(f"sums,id=1 kwh=1.5 {TODAY - DAY}\n{added[1]}")
    with gateway:
        wait_rows(center, "ship-1", *kept, *added)
        site.wait_sent()
        site.run("uplink", "verify", "hq", "--config", gateway.path, "--repair")
        wait_rows(center, "ship-1", kept[0].replace("1000", "1.5"), kept[1], *added)


def test_a_restored_site_does_not_undo_a_correction(center, make_cluster, tmp_path):
    site = Site(small(make_cluster), center, "ship-2")
    node = site.cluster.nodes[0]
    site.write(f"meter kwh=999 {TODAY}")
    must(millrace("backup", "--node", site.cluster.natives(), node.dir, tmp_path / "backup"))
    site.write(f"meter kwh=5 {TODAY}")
    with site.gateway():
        site.wait_equal()
    node.config.write_text(node.config.read_text().replace("id: test", "id: again"))
    replace_disk(site, lambda to: must(millrace("restore", "--id", 1, "--cluster", "again", tmp_path / "backup", to)))
    confirm_restore(node)
    with site.gateway():
        site.wait_status(lambda status: status["refused"])
        assert center.rows_of("ship-2") == [f"meter kwh=5 {TODAY}"]
        site.admin("uplink", "resend", "hq", "--all", "--repair")
        site.wait_equal()


def test_a_clone_is_refused_at_both_ends_until_it_is_accepted(center, make_cluster):
    site = Site(small(make_cluster), center, "ship-3")
    clone = Site(small(make_cluster), center, "ship-3")
    site.write("pump v=1 1")
    with site.gateway():
        site.wait_equal()
    assert site.cluster.nodes[0].stop() == 0
    replace_disk(clone, lambda to: shutil.copytree(site.cluster.nodes[0].dir, to, ignore=lambda *_: ["admin.sock"]))
    site.start()
    site.write("pump v=2 2")
    clone.write("pump v=20 2\npump v=30 3")
    with site.gateway():
        site.wait_equal()
        with clone.gateway():
            command = wait_error(clone, "a clone").split("millrace ")[-1].split()
            shown = center.run("uplink", "status")
            assert shown.returncode == 1 and f"accept {command[-1]}" in shown.stdout
            assert center.rows_of("ship-3") == ["pump v=1 1", "pump v=2 2"]

            center.admin(*command)
            wait_rows(center, "ship-3", "pump v=1 1", "pump v=2 2", "pump v=30 3")
            site.write("pump v=4 4")
            loser = wait_error(site, "another installation").split()[-1]
    center.admin("uplink", "dismiss", loser)
    assert center.run("uplink", "status").returncode == 0 and "pump v=4 4" not in center.rows_of("ship-3")


def test_a_site_without_the_database_does_not_take_the_tag(center, make_cluster):
    site, spare = Site(small(make_cluster), center, "ship-9"), Site(small(make_cluster), center, "spare", "other")
    site.write("pump v=1 1")
    with site.gateway():
        wait_rows(center, "ship-9", "pump v=1 1")
    with spare.gateway(**site.keys) as gateway:
        gateway.wait_said("plant does not exist")
        assert [source["state"] for source in sources(center, "site=ship-9")] == ["active"]
        spare.write("pump v=2 2", "plant")
        wait_rows(center, "ship-9", "pump v=1 1", "pump v=2 2")


def test_names_that_match_nothing_a_renamed_field_and_a_lost_tag_are_reported(center, make_cluster):
    site = Site(small(make_cluster), center, "ship-4")
    center.write("typed,site=other v=1.5 1")
    site.write("typed v=2i 1")
    with site.gateway(database="plnat"):
        wait_until(lambda: "plnat does not exist" in site.run("uplink", "status").stdout, "it is not reported")
        assert site.run("uplink", "status").returncode == 1
    site.admin("uplink", "forget", "hq")
    with site.gateway(tables=["tpyed"]):
        wait_error(site, "such as tpyed")
    with site.gateway(tables=["typed", "later"]):
        site.wait_status(lambda status: "such as later" in status["notice"] and "v_integer" in status["notice"]
                         and status["state"] == "sending")
    assert sources(center, "site=ship-4")[-1]["renamed"] == {"table": "typed", "field": "v_integer"}
    assert "stored as v_integer" in center.run("uplink", "status").stdout

    center.admin("role", "set", "ship-4", "writer", "--no-tag")
    site.write("typed v=3i 2")
    with site.gateway():
        wait_error(site, "have the tag site=ship-4")
        assert "v_integer" in site.status()["notice"] and len(center.export("--table", "typed")) == 2
        center.admin("role", "set", "ship-4", "writer", "--db", "fleet", "--tag", "site=ship-4")
        wait_rows(center, "ship-4", "typed v_integer=2i 1", "typed v_integer=3i 2")


def test_a_center_that_is_reinstalled_or_rolled_back_is_refilled(make_cluster, tmp_path):
    center = Center(small(make_cluster))
    site, node = Site(small(make_cluster), center), center.cluster.nodes[0]
    site.write("pump v=1 1")
    with site.gateway(tag="site=ship-7", token_file=None):
        site.wait_equal()
        site.wait_sent()
        replace_disk(center)
        site.wait_equal()
        assert node.stop() == 0
        shutil.copytree(node.dir, tmp_path / "snapshot", ignore=lambda *_: ["admin.sock"])
        center.start()
        site.write("pump v=2 2")
        site.wait_equal()
        site.wait_sent()
        replace_disk(center, lambda to: shutil.copytree(tmp_path / "snapshot", to))
        site.wait_equal()


@pytest.mark.simulated
def test_a_database_is_dropped_and_recreated_at_either_end(make_cluster):
    center = Center(small(make_cluster))
    site = Site(small(make_cluster), center)
    site.write("pump v=1 1")
    with site.gateway():
        site.wait_equal()
        site.wait_sent()
        center.admin("db", "drop", "fleet", "--yes")
        center.start()
        site.write("pump v=2 2")
        site.wait_equal()
        site.wait_sent()
        site.admin("db", "drop", "plant", "--yes")
        site.start()
        site.write("pump v=20 2\npump v=3 3")
        wait_rows(center, "ship-7", "pump v=1 1", "pump v=2 2", "pump v=3 3")
        site.wait_status(lambda status: status["refused"])


def test_a_client_that_may_only_write_reports_what_it_cannot_compare(center, make_cluster):
    site = Site(small(make_cluster), center, "ship-5")
    center.admin("role", "set", "ship-5", "writer", "--no-tag")
    site.write("pump v=1 1")
    with site.gateway(tag="site=ship-5") as gateway:
        site.wait_equal()
    assert "denied" not in gateway.said()
    replace_disk(site)
    later = f"pump v=2 {TODAY + 2 * DAY}"
    site.write(f"pump v=10 1\n{later}")
    with gateway:
        wait_rows(center, "ship-5", "pump v=1 1", later)
        site.wait_status(lambda status: "reader role" in status["refusal"])


def test_one_uplink_of_a_cycle_is_refused_and_other_databases_flow(make_cluster):
    ends = [End(small(make_cluster), "plant") for _ in range(3)]
    for number, end in enumerate(ends):
        end.start()
        end.write(f"pump,id={number} v=1 1")
    ends[1].write("valve v=1 1", "other")

    def gateway(number, *more):
        ahead = {"name": "ahead", "database": "plant", "to": ends[(number + 1) % 3].cluster.natives()}
        return Gateway(ends[number].cluster.dir / "gateway.yaml",
                       {"site": {"nodes": ends[number].cluster.natives()},
                        "uplinks": [{**each, "every": "200ms"} for each in (ahead, *more)]})

    def wait_count(end, count, database="plant"):
        wait_until(lambda: end.run("export", "--db", database).stdout.count("\n") == count, "rows are missing",
                   pause_max=COMMAND_PAUSE)

    with gateway(1, {"name": "back", "database": "other", "to": ends[0].cluster.natives()}):
        with gateway(0):
            wait_count(ends[2], 3)
            wait_count(ends[0], 1, "other")
            with gateway(2):
                wait_until(lambda: "error: cannot send: it closes a cycle" in ends[2].run("uplink", "status").stdout,
                           "the cycle is not reported", pause_max=COMMAND_PAUSE)
                assert sorted(source["state"] for source in sources(ends[0])) == ["active", "cycle"]
                assert ends[0].export() == ["pump,id=0 v=1 1"]
        ends[1].admin("uplink", "dismiss", sources(ends[1])[0]["id"])
        with gateway(2):
            wait_count(ends[0], 3)
