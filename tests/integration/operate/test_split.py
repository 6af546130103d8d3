"""`millrace restore --split` (docs/operate/scaling.md): a site continues with more shards, and with all that it had."""
import hashlib
import itertools
import json
import os
import re
import shutil
import signal
import struct
import subprocess
import time

import pytest

from harness import BIN, ENVIRONMENT, ROOT, SEED, millrace, must, spawn, total, wait_success, wait_until
from harness.ledger import DAY, Key, RollupLedger, UplinkLedger
from harness.machines import Machines
from harness.managed import ManagedSite
from harness.problems import confirm_restore
from harness.stored_uplink import Managed, ManagedCenter
from harness.uplink import Center, End, Site
from harness.waiting import COMMAND_PAUSE

pytestmark = pytest.mark.default_election_timeout

SMALL = "storage: {seal_bytes: 64KiB, head_bytes_max: 8MiB}\n"
FIRST_DAY = int(time.time()) // DAY * DAY - 10 * DAY


def digest(folder):
    return {path: (hashlib.sha256(path.read_bytes()).digest(), path.stat().st_mtime_ns)
            for path in folder.rglob("*") if path.is_file()}


def restore(backups, to, shards, *options, node=1, nodes="1", name="again", **more):
    return millrace("restore", "--id", node, "--cluster", name, "--nodes", nodes, *["--split", shards] * (shards != 0),
                    *options, *backups, to, **more)


def mixed_rows(first, count):
    """Rows of all types in two tables, over several days. Some lack fields."""
    return "".join(f'{("fan", "pump")[n % 2]},id=d{n % 61} f={n * 0.37!r},i={n * 7919 % 1000003}i'
                   + f',on={n % 3 == 0},note="n {n}"' * (n % 5 == 0) + f" {(FIRST_DAY + n * 97) * 10**9}\n"
                   for n in range(first, first + count))


def values_of(lines, site):
    """The lines of the table pump or daily, for a ledger."""
    found = (re.fullmatch(r"(pump|daily),id=(\w+)\S* v=(\d+)i (\d+)0{9}", line) for line in lines)
    return {Key(site, match[1], match[2], "v", int(match[4])): int(match[3]) for match in found if match}


def split_in_place(end, shards):
    """Back up a managed site of one node, and found it again on the same machine, with its key."""
    cluster, node = end.cluster, end.node
    backup, former = cluster.dir / "backup", cluster.dir / "former"
    end.admin("backup", node.dir, backup)
    assert node.stop() == 0
    node.dir.rename(former)
    cluster.name, cluster.shards = cluster.name + "-b", shards
    must(restore([backup], node.dir, shards, name=cluster.name))
    cluster.found(former / "keys/site.key")
    confirm_restore(node)
    assert len(json.loads(end.admin("cluster", "nodes", "--json"))["shards"]) == shards


def test_a_center_and_its_site_keep_tokens_documents_rollups_uplinks_and_subscriptions(tmp_path):
    numbers, sums, sent = itertools.count(1), RollupLedger("the center"), UplinkLedger("plant-7")

    def write(days):
        site.write("".join(f"pump,id=d{device} v={next(numbers)}i {(FIRST_DAY + day * DAY + second) * 10**9}\n"
                           for day in days for device in range(24) for second in range(3)))

    def missing():
        at_center = center.export()
        sent.observe(values_of([line for line in at_center if line.startswith("pump")], "plant-7"))
        sums.observe(values_of([line for line in at_center if line.startswith("daily")], "plant-7"))
        return sent.missing(values_of(site.export(), "plant-7"), None, None) + sums.missing(sent.seen, None)

    def settle():
        wait_until(lambda: not missing(), lambda: missing()[:3], pause_max=COMMAND_PAUSE)
        site.wait_sent()
        must(site.run("uplink", "verify", "hq", "--config", site.config))

    def tail():
        return sorted(site.admin("tail", "--db", "plant", "--once", "--all", "--name", "copy").splitlines())

    with ManagedSite(tmp_path / "center", shards=2) as hq, ManagedSite(tmp_path / "site", shards=1) as plant:
        center = ManagedCenter(hq)
        site = Managed(plant, center)
        token, ca = hq.new_token("reader-1", "reader"), hq.save_ca()
        center.admin("config", "set", "site.name=Headquarters")
        with site.own:
            site.connect()
            center.admin("query", "--db", "fleet", "CREATE CONTINUOUS QUERY daily ON fleet RESAMPLE EVERY 1s BEGIN "
                         "SELECT sum(v) AS v INTO daily FROM pump GROUP BY time(1d), id END")
            write(range(3))
            settle()
            before, documents = center.export(), center.admin("config", "get", "site.name")
            split_in_place(center, 6)
            assert center.export() == before and center.admin("config", "get", "site.name") == documents
            assert hq.save_ca() == ca
            assert must(millrace("export", "--db", "fleet", "--node", hq.natives(), "--tls-ca", hq.ca,
                                 "--token", token)).count("\n") == len(before)
            write([1, 3])  # The running gateway finds the new center, and the rollup sees the overwritten day.
            settle()
            assert center.states() == ["active"]

        assert tail() == site.export()
        before = site.export()
        write([4])  # Neither the uplink nor the subscription has these rows at the time of the backup.
        unread = sorted(set(site.export()) - set(before))
        split_in_place(site, 4)
        assert site.export() == sorted(before + unread) and tail() == unread and tail() == []
        with site.own:
            site.wait_failing("its secret is missing")  # Every restore drops it, since the original may still run.
            site.connect("--replace")
            write([5])
            settle()
        status = site.status()
        assert not status["lost"] and not status["refused"]


@pytest.fixture(name="kill_at")
def kill_at_library(tmp_path):
    """A function that returns the environment in which a command is killed at its Nth change of a file."""
    library, trigger = tmp_path / "kill_at.so", tmp_path / "trigger"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, ROOT / "tests/support/kill_at.c"], check=True)

    def arm(point):
        trigger.write_bytes(struct.pack("=ii", point, 0))
        return {"LD_PRELOAD": str(library), "KILL_AT_FILE": str(trigger),
                "ASAN_OPTIONS": ENVIRONMENT["ASAN_OPTIONS"] + ":verify_asan_link_order=0"}

    arm.calls_since = lambda point: point - struct.unpack("=ii", trigger.read_bytes())[0]
    return arm


def test_a_killed_restore_is_repeated_and_init_founds_the_site_with_the_new_number(tmp_path, kill_at):
    with Machines(tmp_path / "machines") as machines:
        a, b, backup = machines.add(), machines.add(), tmp_path / "backup"
        a.config.write_text(a.config.read_text() + SMALL)
        a.complete("init", "--name", "p", "--shards", 2)
        for first in range(0, 9000, 3000):
            must(a.sudo("write", "-", data=mixed_rows(first, 3000)))
        must(a.sudo("delete", "--table", "pump", "--where", "id=d3", "--yes"))
        must(a.sudo("query", f"DELETE FROM fan WHERE i < 200000 AND time < {FIRST_DAY + DAY}s"))
        must(a.sudo("write", "-", data=mixed_rows(8000, 1500)))
        rows = sorted(must(a.sudo("export")).splitlines())
        must(a.sudo("backup", a.dir, backup))
        assert a.stop() == 0 and 8000 < len(rows) < 9500
        former, files = a.dir.rename(tmp_path / "former"), digest(backup)

        must(restore([backup], tmp_path / "whole", 8, name="q", environment=kill_at(10**6)))
        calls = kill_at.calls_since(10**6)
        a.dir.mkdir()
        step = 1 if os.environ.get("KILL_POINTS") else calls // 6
        for point in *range(1 + SEED % step, calls, step), calls - 5:
            killed = restore([backup], a.dir, 8, name="q", environment=kill_at(point), start_new_session=True)
            assert killed.returncode == -signal.SIGKILL, killed
            is_moving = (a.dir / "log").exists()  # The finished files go to their place, and the log is first.
            assert is_moving or [path.name for path in a.dir.iterdir()] in ([], ["partial"])
            if any(a.dir.iterdir()):
                reason = "expected a new or an empty" if is_moving else "left over from an interrupted copy"
                assert reason in restore([backup], a.dir, 8, name="q").stderr
            shutil.rmtree(a.dir)
            a.dir.mkdir()
        assert "8 shards" in must(restore([backup], a.dir, 8, name="q"))
        assert "expected a new or an empty directory" in restore([backup], a.dir, 8, name="q").stderr
        assert digest(backup) == files
        for path in a.dir.glob("shard-*/*"):
            assert path.read_bytes() == (tmp_path / "whole" / path.relative_to(a.dir)).read_bytes()

        assert "the data has 8 shards" in a.set_up("init", "--name", "q", "--shards", 2).stderr
        a.complete("init", "--name", "q", "--site-key", former / "keys/site.key")
        assert sorted(must(a.sudo("export")).splitlines()) == rows
        b.complete("join", a.invite())
        must(a.sudo("cluster", "wait"))
        must(b.sudo("write", "-", data=mixed_rows(0, 9500)))
        assert must(b.sudo("export")).count("\n") == 9500


def renamed(cluster, shards, name="again"):
    """Give a stopped cluster another name and number of shards, and empty its data directories."""
    cluster.name, cluster.shards = name, shards
    for node in cluster.nodes:
        node.configure(cluster.nodes)
        shutil.rmtree(node.dir, ignore_errors=True)
    return cluster


def test_nodes_split_their_own_parts_and_refuse_another_number(make_cluster, tmp_path):
    cluster = make_cluster(shards=3, workers=1, settings=SMALL).start()
    site, parts = End(cluster, "default"), [tmp_path / f"part{shard}" for shard in range(3)]
    site.admin("db", "create", "default", "--series-max", 300)
    site.write(mixed_rows(0, 4000))
    rows = site.export()
    for shard, node in enumerate(cluster.nodes):
        wait_success(lambda node=node, shard=shard: node.run("backup", "--shards", shard, node.dir, parts[shard]))
    assert [node.stop() for node in cluster.nodes] == [0] * 3
    first, second, third = renamed(cluster, 6).nodes

    def share(node, shards, *options):
        return restore([parts[node.number - 1]], node.dir, shards, "--own-shards", *options, node=node.number,
                       nodes="1,2,3")

    for wrong in 2, 4:
        assert "must be a multiple of 3" in share(first, wrong).stderr and not first.dir.exists()
    assert share(first, 1025).returncode == 2
    assert "needs --nodes" in millrace("restore", "--id", 1, "--cluster", "q", "--split", 6, parts[0], first.dir).stderr
    assert "no backup has shard 1" in restore(parts[:1], first.dir, 6, nodes="1,2,3").stderr
    assert 'raised --series-max of database "default" from 300 to 600' in share(first, 6).stderr
    assert json.loads(must(share(second, 6, "--json")))["shard_ids"] == [2, 3]
    must(share(third, 9))
    third.start()
    assert third.wait_exit() == 1 and "cluster.shards is 6 here, but 9 in the data directory. Set it" in third.tail()
    third.config.write_text(third.config.read_text().replace("shards: 6", "shards: 9"))
    for node in cluster.nodes:
        node.start()
    wait_until(lambda: "cluster.shards is 9 here, but 6" in third.log.read_text(), third.tail)
    assert third.stop() == 0
    shutil.rmtree(third.dir)
    third.configure(cluster.nodes)
    must(share(third, 6))
    third.start()
    cluster.wait_ready()
    assert site.export() == rows
    wait_until(lambda: all(len(shard["voters"]) == 3 for shard in cluster.site_map()["shards"]), cluster.site_map)
    site.write(mixed_rows(4000, 500))
    cluster.wait_equal()
    assert len(site.export()) == 4500 and total(cluster, "rows") == [4500] * 3

    assert first.stop() == 0
    mixed = millrace("restore", "--shards", 1, parts[1], first.dir)
    assert mixed.returncode == 1 and "has 3 shards, but the site has 6" in mixed.stderr


def test_limits_neither_evict_nor_refuse_and_a_position_within_a_pass_misses_nothing(make_cluster, tmp_path):
    cluster = make_cluster(nodes=1, shards=1, workers=1, settings=SMALL).start()
    site, node = End(cluster, "sized"), cluster.nodes[0]
    site.admin("db", "create", "sized", "--retention-bytes", "1MiB", "--series-max", 3)
    for day in range(8):  # One series has all rows, which take more than a quarter of the limit.
        site.write("".join(f'log,id=1 text="{os.urandom(50).hex()}" {(FIRST_DAY + day * DAY + n) * 10**9}\n'
                           for n in range(800)))
    notes = [f'note,id={n % 9} text="{n:05}{"x" * 20000}" {n}' for n in range(300)]
    site.write("\n".join(notes), "long")
    with spawn(BIN / "millrace", "tail", "--node", cluster.natives(), "--db", "long", "--name", "copy", "--all",
               stdout=subprocess.PIPE, text=True) as reader:
        begun = reader.stdout.readline()
        reader.send_signal(signal.SIGTERM)
        read = (begun + reader.stdout.read()).splitlines()
    rows = site.export()
    assert len(rows) == 6400 and 0 < len(read) < len(notes)
    site.admin("backup", node.dir, tmp_path / "backup")
    assert node.stop() == 0

    said = restore([tmp_path / "backup"], renamed(cluster, 8).nodes[0].dir, 8).stderr
    assert 'raised --retention-bytes of database "sized" from 1048576 to 8388608' in said
    cluster.start()
    assert set(read + site.admin("tail", "--db", "long", "--once", "--name", "copy").splitlines()) == set(notes)
    added = [f"log,id={n} v=1 {FIRST_DAY * 10**9}" for n in (2, 3)]
    site.write("\n".join(added))
    assert site.export() == sorted(rows + added)
    site.admin("db", "alter", "sized", "--retention-bytes", "1MiB", "--yes")  # The old limit would have evicted rows.
    wait_until(lambda: len(site.export()) < len(rows), "no rows are evicted", pause_max=COMMAND_PAUSE)


def test_an_uplink_that_stopped_within_a_pass_sends_the_rest(make_cluster, tmp_path):
    center = Center(make_cluster(nodes=1, shards=1, workers=1), tls=True)
    site = Site(make_cluster(nodes=1, shards=1, workers=1), center)
    node = site.cluster.nodes[0]
    site.write("".join(f'log,id={n % 40} text="{os.urandom(500).hex()}" {n}\n' for n in range(2000)))
    with site.gateway(bytes_per_second="200kB"):
        wait_until(lambda: len(center.rows_of(site.name)) > 500, "nothing is sent", pause_max=COMMAND_PAUSE)
    site.admin("backup", node.dir, tmp_path / "backup")
    assert node.stop() == 0
    must(restore([tmp_path / "backup"], renamed(site.cluster, 4).nodes[0].dir, 4))
    site.start()
    confirm_restore(node)
    with site.gateway(every="5s"):  # On a busy machine, five rounds a second leave little time for these pages.
        site.wait_equal()
        assert not site.wait_sent()["refused"]


def test_a_full_disk_leaves_nothing_behind(make_disk, make_cluster, tmp_path):
    cluster = make_cluster(nodes=1, shards=1, workers=1).start()
    node = cluster.nodes[0]
    End(cluster, "default").write("".join(f'log,id={n % 9} text="{os.urandom(500).hex()}" {n}\n' for n in range(6000)))
    assert node.stop() == 0
    must(millrace("backup", node.dir, tmp_path / "backup"))
    shutil.rmtree(node.dir)
    make_disk(node, 8 << 20)
    failed = restore([tmp_path / "backup"], node.dir, 4)
    assert failed.returncode == 1 and "disk full" in failed.stderr
    assert [path for path in node.dir.iterdir() if path.name != "lost+found"] == []
