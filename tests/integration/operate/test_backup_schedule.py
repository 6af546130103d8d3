"""Scheduled backups, with the examples of docs/operate/backup.md. The tests do what the package's timer does."""
import json
import os
import pathlib
import re
import shutil
import tempfile
import time

import pytest
from harness import BIN, ROOT, cannot_run, millrace, must, run, wait_until
from harness.cluster import Cluster
from harness.disks import MIB, SMALL_LOG, SmallDisk
from harness.managed import ManagedSite
from harness.problems import listed, wait_healthy, wait_problem
from harness.programs import spawn, wait_success
from harness.rollups import do, values, wait_complete

pytestmark = pytest.mark.default_election_timeout

USER = 1234
ROWS = "".join(f"tank,id=t{i % 10} level={i},volume={i}i {1_700_000_000 + i}000000000\n" for i in range(1000))


def example(node, words, paths):
    """Run the example on the manual's page that has these words, with other paths. Returns its output."""
    page = (ROOT / "docs/operate/backup.md").read_text()
    code, = (code for code in re.findall(r"^ *```sh\n(.*?)^ *```$", page, re.DOTALL | re.MULTILINE) if words in code)
    for path, own in {"sudo ": "", "/var/lib/millrace": node.dir, **paths}.items():
        code = code.replace(path, str(own))
    return must(run("bash", "-euc", code, cwd=node.cluster.dir, environment={
        "PATH": f"{BIN.resolve()}:{os.environ['PATH']}", "MILLRACE_NODE": str(node.dir / "admin.sock")}))


def poll(node, *options):
    return millrace("backup", "--scheduled", *options, node.dir)


def names(folder):
    """The backups in a node's directory, without their times."""
    return sorted(re.sub(r"-\d{4}-.*Z", "", path.name).lstrip("0") for path in folder.glob("[0-9]*"))


def records(node):
    return json.loads(node.run("status", "--json").stdout)["nodes"][0]["backups"]["nodes"]


def backup_problems(node):
    return sorted((each["subject"], each["severity"]) for each in listed(node)[1] or [] if each["kind"] == "backup")


def wait_backup_problems(node, expected):
    wait_until(lambda: backup_problems(node) == expected, lambda: listed(node), pause_max=0.5)


@pytest.mark.simulated
def test_a_managed_site_is_backed_up_by_one_command_and_restored(tmp_path):
    to = tmp_path / "backups"
    with ManagedSite(tmp_path / "site", name="plant-7") as site:
        node = site.found()
        wait_success(lambda: node.run("write", "--db", "plant", "-", data=ROWS))
        site.new_token("leaver")
        assert must(poll(node)) == "" and "no schedule" in poll(node, "--now").stderr

        # The directory is missing, as it is if its disk is not mounted.
        example(node, "backup.every", {"/var/backups/millrace": to})
        assert poll(node).returncode == 1 and not to.exists()
        assert str(to) in wait_problem(node, "backup", "it failed")["cause"]
        wait_backup_problems(node, [("backups", "critical"), ("node 1 backup", "warning")])
        to.mkdir()
        assert must(poll(node)) == "", "a failure is retried only after a pause"
        assert example(node, "--now", {}).endswith("Z: good\n")
        folder, = to.glob("plant-7-*-node1")
        assert names(folder) == ["1"] and must(poll(node)) == ""
        wait_healthy(node)
        status, = wait_until(lambda: [each for each in records(node) if "path" in each], "no backup is listed")
        assert pathlib.Path(status["path"]) == (folder / "latest").resolve() and status["on_data_disk"]

        # A new token makes a backup due, and an extra one does not push out a regular one.
        token = site.new_token("stayer")
        must(poll(node))
        assert names(folder) == ["1", "2-extra"]
        site.admin("role", "drop", "leaver")
        assert must(poll(node)) == "", "the next one for clients waits for a pause"
        site.admin("ca", "rotate")
        (folder / ".new.partial/log").mkdir(parents=True)  # A power cut has left this.
        runs = [spawn(BIN / "millrace", "backup", "--scheduled", node.dir) for _ in range(2)]
        assert [each.wait() for each in runs] == [0, 0]
        assert names(folder) == ["1", "3-extra"] and not list(folder.glob(".*")) and must(poll(node)) == ""

        # The disk is swapped for an empty one.
        folder.rename(tmp_path / "swapped")
        must(poll(node))
        assert names(folder) == ["1"]

        site.admin("config", "set", "backup.every=1s", "backup.keep=2")
        for _ in range(2):
            wait_until(lambda: must(poll(node)), "no backup is due")
        assert names(folder) == ["2", "3"]

        rows, ca = must(node.run("export", "--db", "plant")), site.save_ca()
        site.admin("db", "drop", "plant", "--yes")
        example(node, "export --backup", {"/mnt/monday": folder / "latest"})
        assert sorted(must(node.run("export", "--db", "plant")).splitlines()) == sorted(rows.splitlines())
        site_key = shutil.copy(node.dir / "keys/site.key", tmp_path)

    with ManagedSite(tmp_path / "restored", name="plant-7b") as restored:
        example(restored.nodes[0], "millrace restore --id 1", {"/mnt/monday": folder / "latest", "1,2,3,4,5": 1})
        node = restored.found(site_key)
        assert restored.ca.read_text() == ca and "leaver" not in restored.admin("role", "list")
        assert rows == wait_success(lambda: millrace("export", "--db", "plant", "--node", f"127.0.0.1:{node.native}",
                                                     environment={"MILLRACE_TLS_CA": str(restored.ca),
                                                                  "MILLRACE_TOKEN": token}))
        # The schedule continues, and leaves the original's backups alone.
        restored.admin("config", "set", "backup.keep=1")
        for _ in range(2):
            wait_until(lambda: must(poll(node)), "no backup is due")
        assert names(folder) == ["2", "3"] and [names(new) for new in to.glob("plant-7b-*")] == [["2"]]


def test_a_dropped_database_comes_back_with_its_policies_and_rollups(make_cluster, tmp_path):
    cluster = make_cluster(nodes=1, shards=2, workers=1).start()
    node, now, day = cluster.nodes[0], int(time.time()), 86400
    # The retention ends in the middle of a window, whose first row expires.
    query = f"""CREATE CONTINUOUS QUERY sums ON mill RESAMPLE EVERY 1s BEGIN
        SELECT sum(v) AS v INTO year.pump FROM pump GROUP BY time(2d, {now % (2 * day)}s) END"""

    def column(source):
        return [*values(do(node, "mill", f"SELECT v FROM {source}")).values()]

    do(node, "", "CREATE DATABASE mill WITH NAME raw; CREATE RETENTION POLICY year ON mill DURATION 52w REPLICATION 1")
    do(node, "", query)
    node.write("/write?db=mill&precision=s", "".join(f"pump v=1 {now - day // 2 - age * day}\n" for age in range(10)))
    do(node, "", "ALTER RETENTION POLICY raw ON mill DURATION 7d")
    wait_until(lambda: len(column("pump")) == 7, "the old rows do not expire")
    assert column("year.pump") == [2] * 5
    must(node.run("backup", node.dir, tmp_path / "backup"))
    do(node, "", "DROP DATABASE mill")

    example(node, "for policy in", {"/mnt/monday": tmp_path / "backup"})
    do(node, "", query)
    node.write("/write?db=mill&precision=s", f"pump v=1 {now - 1}")
    wait_complete(cluster, time.time_ns(), "sums")
    assert (column("pump"), column("year.pump")) == ([1] * 8, [2, 2, 2, 2, 3])
    do(node, "", "DROP DATABASE mill")
    assert "mill" not in must(node.run("db", "list")), "the rollups came back as a separate database"


def test_a_backup_is_late_if_its_timer_never_runs_or_its_node_is_down(make_cluster, tmp_path):
    cluster = make_cluster(shards=2, workers=1).start()
    first, second, third = cluster.nodes
    fourth = cluster.add_node()
    first.write("/write", ROWS)
    must(first.run("config", "set", "backup.every=1s", f"backup.to={tmp_path}"))
    late = [(f"node {number} backup", "warning") for number in (1, 2, 3)]
    wait_backup_problems(fourth, [("backups", "critical"), *late])
    assert "timer" in wait_problem(fourth, "backup", "it is late")["remedy"]
    assert must(poll(fourth)) == "" and "takes no scheduled backups" in poll(fourth, "--now").stderr

    third.kill()
    wait_until(lambda: poll(first).returncode == 0 and list(tmp_path.glob("*-node1/latest")), "no backup")
    report = json.loads(must(millrace("fsck", "--json", *tmp_path.glob("*-node1/latest"))))
    assert (report["shard_ids"], report["rows"], report["values"], report["series"]) == ([0, 1], 1000, 2000, 10)
    assert "no good one" in wait_problem(second, "backup", "node 3 backup")["cause"]
    wait_until(lambda: "\nmillrace_backup_age_seconds " in second.get("/metrics")[1], "another node has no age")
    assert 0 <= second.metric("millrace_backup_age_seconds") < 600
    wait_until(lambda: "h ago on node 1, none on node 2, none on node 3\n" in second.run("status").stdout,
               lambda: second.run("status").stdout)
    cluster.retired.append(cluster.nodes.pop(2))


def test_a_late_backup_stays_listed_through_an_election(make_cluster, tmp_path):
    cluster = make_cluster(shards=1, workers=1).start()
    must(cluster.nodes[0].run("config", "set", "backup.every=2s", f"backup.to={tmp_path}"))
    late = [("backups", "critical")] + [(f"node {number} backup", "warning") for number in (1, 2, 3)]
    for node in cluster.nodes:
        wait_backup_problems(node, late)
    leader = cluster.node(wait_until(lambda: cluster.nodes[0].status()["meta_leader"], "no leader"))
    observer = next(node for node in cluster.nodes if node is not leader)
    leader.kill()
    end = time.monotonic() + 5  # The dead leader's last report has expired by then.
    while time.monotonic() < end:
        assert "backups" in {each["subject"] for each in observer.status()["problems"]}
        time.sleep(0.2)


def test_root_takes_the_backup_as_the_nodes_user_and_never_fills_the_disk():
    if os.geteuid() != 0:
        cannot_run("only root can mount a disk and change its user")
    with tempfile.TemporaryDirectory() as name:
        top = pathlib.Path(name)
        top.chmod(0o755)
        disks = [SmallDisk(top / "site", "512M"), SmallDisk(top / "usb", "512M")]
        try:
            if not all(disk.mounted for disk in disks):
                cannot_run("a tmpfs cannot be mounted here")
            with Cluster(top / "site", nodes=1, shards=1, workers=1, settings=SMALL_LOG) as cluster:
                node, = cluster.nodes
                program = shutil.copy(BIN / "millraced", top)  # The build may be out of that user's reach.
                with node.log.open("wb") as log:
                    node.process = spawn(program, "--config", node.config, user=USER, group=USER, cwd=cluster.dir,
                                         stdout=log, stderr=log)
                cluster.wait_ready()
                check_user_and_space(node, disks[1])
        finally:
            for disk in disks:
                run("umount", disk.directory)


def check_user_and_space(node, usb):
    def take():
        return poll(node, "--now")

    node.write("/write", ROWS)
    to = usb.directory / "millrace"
    to.mkdir(mode=0o755)
    must(node.run("config", "set", f"backup.to={to}", "backup.every=1h", "backup.keep=1"))
    assert "Permission denied" in take().stderr and not list(to.iterdir())
    os.chown(to, USER, USER)
    must(take())
    folder, = to.iterdir()
    assert {path.lstat().st_uid for path in to.rglob("*")} == {USER}

    usb.fill(leave=60 * MIB)
    assert "is too full" in take().stderr
    assert names(folder) == ["1"] and not list(folder.glob(".*"))
    wait_backup_problems(node, [("node 1 backup", "warning")])
    usb.free()
    must(take())
    wait_healthy(node)
