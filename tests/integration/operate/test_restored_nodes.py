"""A managed site is restored onto several machines (docs/operate/backup.md), each with only its own shards."""
import base64
import json
import os
import random
import shutil
import time

import pytest

from harness import BIN, SEED, millrace, must, wait_success, wait_until
from harness.disks import MIB, SMALL_LOG
from harness.machines import Machines, token_in
from harness.managed import ManagedSite
from harness.stored_uplink import Managed
from harness.uplink import End
from harness.waiting import COMMAND_PAUSE, TIMEOUT

ROWS = sorted(f"pump,id=d{number} v={number}i {number + 1}" for number in range(60))


def restore(machine, node, *backups, nodes="1,2,3", name="hq-b", options=()):
    """Replace whatever the machine's data directory has."""
    for path in machine.dir.glob("*"):
        shutil.rmtree(path) if path.is_dir() else path.unlink()
    result = millrace("restore", "--id", node, "--cluster", name, "--nodes", nodes, *options, "--json", *backups,
                      machine.dir, timeout=10 * TIMEOUT)
    return json.loads(must(result))


def refusal(result):
    assert result.returncode == 1, result
    return result.stderr


def rows(machine):
    return sorted(wait_success(lambda: machine.sudo("export", "--db", "plant")).splitlines())


def site_map(machine):
    return json.loads(must(machine.sudo("cluster", "nodes", "--json")))


def first_site(machines, shards):
    """A stopped site of one node. Returns its key, its CA, and backups from before and after a new database."""
    old = machines.add()
    old.complete("init", "--name", "hq", "--shards", shards)
    must(old.sudo("db", "create", "plant"))
    must(old.sudo("write", "-", "--db", "plant", data="\n".join(ROWS)))
    ca, backups = must(old.sudo("ca", "show")), [machines.dir / "backups" / day for day in ("monday", "tuesday")]
    backups[0].parent.mkdir()
    assert old.stop() == 0
    must(millrace("backup", old.dir, backups[0]))
    old.boot()
    wait_success(lambda: old.sudo("db", "create", "later"))
    assert old.stop() == 0
    must(millrace("backup", old.dir, backups[1]))
    return old.dir / "keys/site.key", ca, *backups


def test_each_machine_brings_its_own_shards_and_the_site_refuses_until_all_have(tmp_path):
    split = ("--split", 6)
    with Machines(tmp_path) as machines:
        key, ca, monday, tuesday = first_site(machines, shards=3)
        first, second, third = (machines.add() for _ in range(3))
        assert restore(first, 1, monday, options=split)["shard_ids"] == [0, 1]
        assert restore(third, 3, monday, options=split)["shard_ids"] == [4, 5]
        assert "init on node 1" in refusal(third.set_up("init", "--name", "hq-b", "--site-key", key))
        said = first.complete("init", "--name", "hq-b", "--site-key", key)
        assert "once nodes 2, 3 have joined" in said and "On 2 more machines" in said
        token = token_in(said)

        assert "restore --id 2" in refusal(second.set_up("join", token))
        assert "without --set-aside" in refusal(third.set_up("join", token, "--set-aside"))
        assert "has not joined" in refusal(first.sudo("cluster", "invite", "--replace", 2))
        for mistake in ({}, {"options": split, "nodes": "1,2"}, {"options": split, "name": "hq-c"}):
            restore(second, 2, monday, **mistake)
            assert "other options than node 1" in refusal(second.set_up("join", token))
        restore(second, 2, tuesday, options=split)
        assert "newer backup" in refusal(second.set_up("join", token))

        assert "once node 2 has joined" in third.complete("join", token)
        restore(second, 3, monday, options=split)
        assert "waits for node 2" in refusal(second.set_up("join", token))
        assert first.stop() == 0  # The site waits across a restart too.
        first.boot()
        for machine in (first, third):
            wait_until(lambda: "node 2 has not joined with shard 2" in machine.sudo("node", "status").stdout,
                       machine.tail, pause_max=COMMAND_PAUSE)
        answer = third.sudo("query", "--db", "plant", "--timeout", "1s", "SELECT count(v) FROM pump")
        assert answer.returncode != 0 and not answer.stdout
        waiting = site_map(first)
        assert {node["id"] for node in waiting["nodes"] if node["state"] == "awaited"} == {2}
        assert [shard["target"] for shard in waiting["shards"]] == [[1], [1], [2], [2], [3], [3]]

        restore(second, 2, monday, options=split)
        assert "Any one node can fail" in second.complete("join", token)
        assert rows(second) == ROWS and must(second.sudo("ca", "show")) == ca
        assert all(sorted(shard["voters"]) == [1, 2, 3] for shard in site_map(first)["shards"])


def test_a_machine_with_an_older_backup_is_refused(tmp_path):
    with Machines(tmp_path) as machines:
        key, _, monday, tuesday = first_site(machines, shards=2)
        first, second = machines.add(), machines.add()
        restore(first, 1, tuesday, nodes="1,2")
        token = token_in(first.complete("init", "--name", "hq-b", "--site-key", key))
        for options in ((), ("--own-shards",)):
            restore(second, 2, monday, nodes="1,2", options=options)
            assert "another backup than node 1" in refusal(second.set_up("join", token))
        said = wait_until(lambda: "node 2: it has not joined" in (text := first.sudo("status").stdout) and text,
                          first.tail, pause_max=COMMAND_PAUSE)
        assert "replace or remove" not in said


@pytest.mark.extra
def test_an_arbiter_and_a_node_without_a_shard_do_not_hold_up_the_rows(tmp_path):
    options = {"nodes": "4,5,7", "options": ("--arbiter", 4)}
    with Machines(tmp_path) as machines:
        key, _, monday, _ = first_site(machines, shards=1)
        arbiter, first, other = (machines.add() for _ in range(3))
        for machine, node in ((arbiter, 4), (first, 5), (other, 7)):
            restore(machine, node, monday, **options)
        token = token_in(first.complete("init", "--name", "hq-b", "--site-key", key))
        assert rows(first) == ROWS
        other.complete("join", token)
        assert "as its arbiter. Any one node can fail" in arbiter.complete("join", token)
        first.kill()
        assert rows(other) == ROWS


@pytest.mark.extra
def test_a_site_with_its_own_ca_becomes_managed_on_several_machines(make_cluster, tmp_path):
    old = End(make_cluster(nodes=1, shards=2), "plant")
    old.start()
    old.write("\n".join(ROWS))
    old.admin("backup", old.cluster.nodes[0].dir, tmp_path / "monday")
    with Machines(tmp_path / "new") as machines:
        first, second = machines.add(), machines.add()
        for node, machine in enumerate((first, second), 1):
            restore(machine, node, tmp_path / "monday", nodes="1,2")
        second.complete("join", token_in(first.complete("init", "--name", "hq-b", "--yes")))
        assert rows(second) == ROWS


@pytest.mark.extra
def test_a_machine_that_never_joins_is_given_up_like_a_lost_one(tmp_path):
    with Machines(tmp_path) as machines:
        key, _, monday, _ = first_site(machines, shards=2)
        first = machines.add()
        restore(first, 1, monday, nodes="1,2")
        first.complete("init", "--name", "hq-b", "--site-key", key)
        assert "shard 1 has no quorum" in refusal(first.sudo("cluster", "remove", 2, "--fewer-copies"))
        wait_until(lambda: "restore --shards 1" in (first.sudo("node", "recover", "--lost", 2).stdout
                                                    + first.sudo("status").stdout), first.tail, pause_max=COMMAND_PAUSE)
        assert first.sudo("export", "--db", "plant", "--timeout", "1s").returncode != 0
        assert first.stop() == 0
        must(millrace("restore", "--shards", 1, monday, first.dir))
        first.boot()
        assert rows(first) == ROWS


class Center:
    """What a site needs of its center, for one of several machines."""

    def __init__(self, machine):
        self.machine = machine

    def admin(self, *arguments):
        return wait_success(lambda: self.machine.sudo(*arguments))


def write_noise(site, size, first_second):
    """Rows that do not compress, from 500 series."""
    noise = random.Random(f"{SEED} {site.name} {first_second}")
    for begin in range(0, size // 1000, 10000):
        site.write("".join(f'press,id=p{n % 500} force={noise.random()},curve="'
                           f'{base64.b64encode(noise.randbytes(750)).decode()}" {(first_second + n // 500) * 10**9}\n'
                           for n in range(begin, begin + 10000)))


@pytest.mark.extra
@pytest.mark.parametrize("replicas", [1, 3])
def test_a_center_that_is_larger_than_a_disk_gets_twice_the_shards(make_disk, tmp_path, replicas):
    """The steps of the manual. All replicas together fill two disks."""
    if b"__asan_init" in (BIN / "millrace").read_bytes():
        pytest.skip("it takes too long with AddressSanitizer, so the sweep search runs it")
    disk = int(os.environ.get("DISK_MIB", 512)) * MIB
    size, nodes = disk * 2 // replicas, "1,2,3,4,5"
    backup, key, now = tmp_path / "share/monday", tmp_path / "site.key", int(time.time()) - 86400
    backup.parent.mkdir()

    def verify():
        for site in sites:
            wait_until(lambda: (status := site.status()) and not status["backlog_rows"]
                       and not status["shards_missing"] and site.run("uplink", "verify", "hq", "--config", site.config,
                                                                     timeout=10 * TIMEOUT).returncode == 0,
                       site.status, timeout=20 * TIMEOUT, pause_max=1)

    with Machines(tmp_path / "hq") as center, ManagedSite(tmp_path / "a") as a, ManagedSite(tmp_path / "b") as b:
        first, *others = machines = [center.add() for _ in range(5)]
        for machine in machines:
            make_disk(machine, disk)
            machine.config.write_text(machine.config.read_text() + SMALL_LOG)
        token = token_in(first.complete("init", "--name", "hq", "--nodes", 5, "--shards", 5))
        must(first.sudo("cluster", "set", "--replicas", replicas))
        for machine in others:
            machine.complete("join", token)
        sites = [Managed(cluster, Center(first), name) for cluster, name in ((a, "plant-a"), (b, "plant-b"))]
        with sites[0].own, sites[1].own:
            for site in sites:
                site.connect()
                write_noise(site, size // 2, now)
            verify()
            shutil.copy(first.dir / "keys/site.key", key)
            began = time.monotonic()
            saved = json.loads(must(first.sudo("backup", "--json", first.dir, backup, timeout=10 * TIMEOUT)))
            assert saved["segment_bytes"] > size * 0.9
            backed_up = time.monotonic()

            assert [machine.stop() for machine in machines] == [0] * 5
            for machine in machines:
                for folder in machine.dir.glob("shard-*"):
                    shutil.rmtree(folder)
                shutil.copytree(machine.dir, f"{machine.dir}.old", ignore=lambda *_: ["admin.sock"])
            shares = [restore(machine, node, backup, nodes=nodes, options=("--split", 10))
                      for node, machine in enumerate(machines, 1)]
            assert [share["shard_ids"] for share in shares] == [[shard, shard + 1] for shard in range(0, 10, 2)]
            assert sum(share["values"] for share in shares) == saved["values"]
            restored = time.monotonic()
            token = token_in(first.complete("init", "--name", "hq-b", "--site-key", key))
            for machine in others:
                machine.complete("join", token)
            joined = time.monotonic()

            assert [len(shard["voters"]) for shard in site_map(first)["shards"]] == [replicas] * 10
            for site in sites:
                write_noise(site, MIB, now + 3600)
            verify()
    print(f"disks of {disk // MIB} MiB, {saved['segment_bytes'] // MIB} MiB of segments: backup "
          f"{backed_up - began:.1f} s, restores {restored - backed_up:.1f} s, init and joins {joined - restored:.1f} s")
