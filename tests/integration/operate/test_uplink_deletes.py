"""A center loses only the rows that its site has sent and then deleted."""
import random
import re
import subprocess
import time

import pytest

from harness import must, wait_until
from harness.uplink import Center, Site

pytestmark = pytest.mark.default_election_timeout

S = 10**9
DAY = 86400 * S
NOW = int(time.time()) * S


def days(*ago, value=1, series="pump,id=1"):
    return sorted(f"{series} v={value} {NOW - day * DAY}" for day in ago)


def write(end, lines):
    end.write("\n".join(lines) + "\n")


def tagged(lines, site):
    return [line.replace(" ", f",site={site.name} ", 1) for line in lines]


@pytest.fixture(scope="module")
def ends(make_shared_cluster):
    return make_shared_cluster(nodes=1, shards=2).start(), Center(make_shared_cluster(nodes=1, shards=3), tls=True)


def new_site(ends, name):
    """A site of its own database and tag, on the shared cluster."""
    return Site(*ends, name=name, database=name)


def test_a_drop_spares_the_rows_between_and_those_that_the_center_has_changed(ends):
    site, center = new_site(ends, "reinstalled"), ends[1]
    earlier = days(*range(2, 100))
    write(site, days(0, 1, 100))
    with site.gateway():
        site.wait_equal()
        site.wait_sent()
    write(center, tagged(earlier + days(1, value=7), site))
    write(site, days(0, 50, value=2))  # These are never sent.
    site.admin("query", "--db", site.database, "DROP MEASUREMENT pump")
    with site.gateway():
        status = site.wait_sent()
    assert center.rows_of(site.name) == sorted(earlier + days(1, value=7))
    assert "repeat the delete at the center" in status["refusal"] and status["lost"] is None


def test_rows_that_return_after_a_delete_stay_and_nothing_is_refilled(ends):
    site, center = new_site(ends, "rewritten"), ends[1]
    write(site, days(1, 2, 3))
    with site.gateway():
        site.wait_equal()
        site.wait_sent()
    for _ in range(2):
        site.delete("--table", "pump", "--all")
        write(site, days(1, 2))
    with site.gateway():
        status = site.wait_status(lambda s: not (s["backlog_rows"] or s["deletes_waiting"]) and s["sent_rows"])
    assert center.rows_of(site.name) == days(1, 2) and status["refused"] is None


def test_pruning_and_local_deletes_stay_at_the_site_and_count_unsent_rows(ends):
    site, center = new_site(ends, "pruned"), ends[1]
    sent = days(1, 2, 3, 40, 50)
    write(site, sent)
    with site.gateway() as gateway:
        site.wait_equal()
        site.wait_sent()
        site.delete("--table", "pump", "--to", "-45d")
        assert site.wait_sent()["lost"] is None
        assert "archived" in must(site.run("uplink", "verify", "hq", "--config", gateway.path))
        site.delete("--table", "pump", "--from", f"{NOW - DAY}ns", "--local")
        site.delete("--table", "pump", "--from", f"{NOW - 2 * DAY}ns", "--if", "v=1", "--local")
        assert site.wait_sent()["lost"] is None
    write(site, days(35))
    site.admin("query", "--db", site.database, "DELETE WHERE time < now() - 30d")
    lost = site.wait_status(lambda status: status["lost"])["lost"]
    assert (lost["first_ns"], lost["last_ns"]) == (NOW - 35 * DAY, NOW - 35 * DAY)
    assert site.export() == days(3)

    with site.gateway(deletes="forward"):
        write(site, days(0))
        wait_until(lambda: center.rows_of(site.name) == sorted(sent + days(0)), lambda: center.rows_of(site.name))
        site.delete("--table", "pump", "--to", "-1d")
        site.wait_sent()
    assert center.rows_of(site.name) == days(0, 1, 2, 40, 50)


def test_an_archive_counts_deleted_rows_that_it_never_got(ends):
    site = new_site(ends, "archived")
    write(site, days(1))
    with site.gateway(deletes="ignore"):
        site.wait_equal()
        site.wait_sent()
    write(site, days(2))
    site.delete("--table", "pump", "--where", "id=1")
    lost = site.wait_status(lambda status: status["lost"])["lost"]
    assert (lost["count"], lost["first_ns"], lost["last_ns"]) == (1, NOW - 2 * DAY, NOW - 2 * DAY)


@pytest.mark.parametrize("uplink", ["new", "stopped"])
def test_rows_that_were_deleted_unread_are_no_backlog(ends, uplink):
    site = new_site(ends, f"emptied-{uplink}")
    if uplink == "stopped":
        write(site, days(1))
        with site.gateway():
            site.wait_equal()
            site.wait_sent()
    write(site, days(2, 3, 40))
    site.delete("--table", "pump", "--to", "-30d")  # This seals the rows, so they outlast the next delete on disk.
    site.delete("--table", "pump", "--all", "--local")
    with site.gateway():
        site.wait_sent()
        site.wait_status(lambda status: status["lag_s"] == 0)  # The sender's last report may be older.


def test_a_large_table_with_irregular_times_is_dropped_at_the_center_too(ends):
    site, center = new_site(ends, "large"), ends[1]
    chance = random.Random(1)
    write(site, [f'pump,id={n % 50} v={n},s="x{n % 7}" {NOW - DAY + n * 10**6 + chance.randrange(10**5)}'
                 for n in range(100_000)])
    with site.gateway():
        site.wait_sent()
        write(center, tagged(days(9), site))
        site.delete("--table", "pump", "--field", "s", "--all")
        site.delete("--table", "pump", "--all")
        assert site.wait_sent()["refused"] is None
    assert center.rows_of(site.name) == days(9)


def test_thousands_of_scattered_rows_are_deleted_at_the_center_too(ends):
    site, chance = new_site(ends, "spikes"), random.Random(1)
    write(site, [f"pump v={chance.choice((1, 1, 9999))} {NOW - DAY + n * 10**6 + chance.randrange(10**5)}"
                 for n in range(30_000)])
    with site.gateway():
        site.wait_sent()
        site.delete("--table", "pump", "--if", "v>1000")
        assert site.wait_sent()["refused"] is None
    assert site.difference() == ([], [])


def test_the_rollups_of_thousands_of_sparse_rows_are_cleared_at_both_ends(ends):
    site, chance = new_site(ends, "sparse"), random.Random(1)
    write(site, [f"pump,id={n % 40},kind={n % 4} v=1 {NOW - 20 * DAY + n * 60 * S + chance.randrange(60 * S)}"
                 for n in range(16_000)])
    site.admin("query", "--db", "sparse", "CREATE CONTINUOUS QUERY q ON sparse RESAMPLE EVERY 1s BEGIN "
               "SELECT sum(v) INTO sums FROM pump GROUP BY time(5m), * END")

    def wait_sums(count):
        wait_until(lambda: len(site.export("--table", "sums")) == count, "the rollups differ")
        assert site.wait_sent()["refused"] is None
        site.wait_equal("--table", "sums")

    with site.gateway():
        wait_sums(16_000)
        site.admin("query", "--db", "sparse", "DELETE FROM pump WHERE kind != '0'")
        wait_sums(4000)


def test_a_new_leader_records_the_rows_and_a_site_without_a_record_says_so(make_cluster, ends):
    site, center = Site(make_cluster(shards=1), ends[1], name="failover"), ends[1]
    cluster = site.cluster

    def restart(node, fault):
        assert not node.is_up() or node.stop() == 0
        node.start(environment={"MILLRACE_FAULT": fault})
        cluster.wait_ready()

    def delete(day):
        """It may fail when the leader dies, and is then repeated, which removes nothing."""
        site.admin("delete", "--db", "plant", "--yes", "--table", "pump", "--from", f"{NOW - day * DAY}ns")

    write(site, days(1, 2, 3))
    with site.gateway():
        site.wait_equal()
        site.wait_sent()
        doomed = cluster.wait_leader()
        restart(doomed, "removal.scan:kill:1")
        for node in cluster.nodes:
            if node is not doomed:  # Otherwise a slow disk could make it hand over before the delete.
                must(node.run("node", "drain"))
        cluster.wait_leaders(lambda meta, shards, _: {meta, *shards} == {doomed.number})
        delete(1)
        doomed.wait_exit()
        assert site.wait_sent()["refused"] is None and center.rows_of(site.name) == days(2, 3)

        for node in (doomed, *(node for node in cluster.nodes if node is not doomed)):
            restart(node, "removal.snapshot:broken:1")
        delete(2)
        assert "could not record" in site.wait_status(lambda status: status["refused"])["refusal"]
    assert center.rows_of(site.name) == days(2, 3)


def finish(center, said):
    """Run the commands that were printed for the center in a shell, as an operator would."""
    commands = re.findall(r'to finish, run at the center of uplink "hq": (.*)', said)
    assert len(commands) == 1, said
    words = subprocess.run(["sh", "-c", f'millrace() {{ printf "%s\\0" "$@"; }}; {commands[0]}'], capture_output=True,
                           text=True, check=True).stdout
    center.admin(*words.split("\0")[:-1])


def test_the_printed_command_removes_what_has_expired_at_the_site_and_nothing_else(ends):
    site, center = new_site(ends, "sold"), ends[1]
    odd = """it's"$(x)"!"""
    machines = {name: days(1, 2, 30, 40, series=f"temp,machine={name},site=aft") for name in ("m1", "m2", "m3", odd)}
    everything = sorted(line for lines in machines.values() for line in lines)
    write(center, [line.replace("site=aft", "site=neighbor,site_=aft") for line in everything])
    write(site, everything)
    with site.gateway():
        site.wait_equal()
        site.wait_sent()
        site.admin("db", "alter", site.database, "--retention", "7d", "--yes")
        wait_until(lambda: len(site.export()) == 8, "the rows do not expire")
    # The gateway is down, and only the center knew the tag. The last delete leaves the site no series.
    delete = "delete", "--db", site.database, "--table", "temp", "--where"
    for words in (("query", "--db", site.database, "DROP SERIES WHERE machine = 'm1'"),
                  (*delete, f"machine={odd},site=aft"), (*delete, "machine=m2", "--if", "v>0.5"),
                  (*delete, "machine!=m1")):
        done = site.run(*words)
        assert done.returncode == 0 and done.stderr.count("but the center keeps any rows before") == 1, done.stderr
        before = len(center.rows_of(site.name))
        finish(center, done.stderr)
        assert len(center.rows_of(site.name)) == before - 2
    with site.gateway():
        site.wait_sent()
    assert center.rows_of(site.name) == [] and center.rows_of("neighbor") == everything


def test_the_printed_command_does_what_an_archive_ignores_and_what_a_drop_leaves(ends):
    site, center = new_site(ends, "retagged"), ends[1]
    right = days(1, 2, series="meter,id=9")
    write(site, days(1, 2, series="meter,id=7") + right)
    with site.gateway(deletes="ignore"):
        site.wait_equal()
        site.wait_sent()
    done = site.run("delete", "--db", site.database, "--table", "meter", "--where", "id=7")
    assert 'uplink "hq" ignores deletes, so the center keeps all of these rows' in done.stderr
    finish(center, done.stderr)
    assert center.rows_of(site.name) == right
    finish(center, site.run("db", "drop", site.database, "--yes").stderr)
    assert center.rows_of(site.name) == []


def test_the_printed_rewrite_converts_each_row_at_the_center_once(ends):
    site, center = new_site(ends, "converted"), ends[1]
    write(site, days(1, 2, 30, 40, series="meter,id=7,site=aft"))
    with site.gateway():
        site.wait_equal()
        site.wait_sent()
        site.admin("db", "alter", site.database, "--retention", "7d", "--yes")
        wait_until(lambda: len(site.export()) == 2, "the rows do not expire")
        for change, number in (("--scale", "v=4"), 7), (("--set-tag", "id=9"), 9):
            done = site.run("rewrite", "--db", site.database, "--table", "meter", "--where", "site=aft,id=7", *change)
            assert done.returncode == 0, done.stderr
            site.wait_sent()
            finish(center, done.stderr)
            assert center.rows_of(site.name) == days(1, 2, 30, 40, value=4, series=f"meter,id={number},site=aft")


def test_a_late_row_before_pruned_ones_leaves_no_gap_in_the_printed_rewrite(ends):
    site, center = new_site(ends, "late"), ends[1]
    write(site, days(1, 2, 10, 11))
    with site.gateway():
        site.wait_equal()
        site.wait_sent()
        site.delete("--table", "pump", "--to", "-5d")
        write(site, days(12))
        wait_until(lambda: len(center.rows_of(site.name)) == 5, "the late row does not arrive")
        rewrite = "rewrite", "--db", site.database, "--table", "pump"
        refused = site.run(*rewrite, "--scale", "v=2")
        assert refused.returncode == 1 and site.export() == days(1, 2, 12), refused.stderr
        bound = re.search(r"--rename-field, or leave those out with --from (\S+)$", refused.stderr)[1]
        must(site.run(*rewrite, "--scale", "v=2", "--from", bound, "--dry-run"))
        for change in ("--scale", "v=2", "--rename-field", "v=w"), ("--rename-field", "w=v"):
            done = site.run(*rewrite, *change)
            assert done.returncode == 0, done.stderr
            site.wait_sent()
            finish(center, done.stderr)
    assert center.rows_of(site.name) == days(1, 2, 10, 11, 12, value=2)
