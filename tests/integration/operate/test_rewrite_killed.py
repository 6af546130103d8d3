"""Rewrites that are killed, stopped and repeated beside other writers.

REWRITES sets the number of random ones, and REWRITE_NODES the size of the site.
"""
import collections
import concurrent.futures
import csv
import os
import random
import signal
import subprocess
import threading
import time

import pytest

from harness import BIN, SEED, TIMEOUT, must, wait_until
from harness.programs import repetitions, spawn
from harness.uplink import Center, End, Site

S = 10**9
HOUR = 3600 * S
START = (int(time.time()) // 3600 - 6) * HOUR
SMALL = "rewrite.small_pages:broken:1"
MERGED = "rewrite.merged:broken:1"  # As if a compaction had merged the rows on both sides of the mark.


@pytest.fixture(scope="module")
def cluster(make_shared_cluster):
    return make_shared_cluster(nodes=int(os.environ.get("REWRITE_NODES", 1)), shards=2).start()


def start(end, options, *faults):
    return spawn(BIN / "millrace", "rewrite", "--node", end.cluster.natives(), "--db", end.database, *options,
                 environment={"MILLRACE_FAULT": ",".join(faults)}, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                 stderr=subprocess.STDOUT, text=True)


def has_stopped(process):
    """Wait until the process stops or ends."""
    return os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT).si_code == os.CLD_STOPPED


def finish(process):
    process.send_signal(signal.SIGCONT)
    return process.communicate(timeout=TIMEOUT)[0]


# A model maps (table, tags, field, time) to a whole number. Tags are sorted pairs.

def store(end, values):
    end.cluster.nodes[0].write(f"/write?db={end.database}", "\n".join(
        f"{table}{''.join(f',{k}={v}' for k, v in tags)} {field}={value}{'i' if field == 'n' else ''} {time_ns}"
        for (table, tags, field, time_ns), value in values.items()))


def model_of(lines):
    model = {}
    for series, fields, time_ns in map(str.split, lines):
        table, *tags = series.split(",")
        for field, value in (pair.split("=") for pair in fields.split(",")):
            model[table, tuple(tuple(tag.split("=")) for tag in tags), field, int(time_ns)] = float(value.rstrip("i"))
    return model


def sums_of(model):
    sums = collections.Counter()
    for (table, tags, field, time_ns), value in model.items():
        sums[table, tags, "sum_" + field, time_ns // HOUR * HOUR] += value
    return dict(sums)


class Rewrite:
    """A random command, and what it does to one value."""

    def __init__(self, rng, table, in_place):
        self.table, self.in_place = table, in_place
        changes = {"scale"} if in_place else set(rng.sample(["set", "drop", "table", "field"], rng.randint(1, 2)))
        changes |= {"scale"} if "field" in changes and rng.random() < 0.5 else set()
        self.changes, self.field, self.factor = changes, rng.choice("vn"), rng.choice([-3, 2, 10])
        self.hall = rng.choice(["a", "b"] + [None] * (not changes & {"set", "drop"}))
        self.first, self.end = START + rng.choice([0, rng.randrange(2 * HOUR)]), START + 4 * HOUR
        self.options = ["--table", table, "--from", f"{self.first}ns", "--to", f"{self.end}ns"]
        self.options += ["--where", f"hall={self.hall}"] * bool(self.hall)
        for change, option in [("set", ["--set-tag", "hall=z" if "drop" not in changes else "room=1"]),
                               ("drop", ["--drop-tag", "hall"]), ("table", ["--rename-table", table + "_new"]),
                               ("field", ["--rename-field", f"{self.field}=w"]),
                               ("scale", ["--scale", f"{self.field}={self.factor},1"])]:
            self.options += option * (change in changes)

    def selects(self, key):
        table, tags, field, time_ns = key
        return (table == self.table and self.hall in (None, dict(tags).get("hall")) and self.first <= time_ns < self.end
                and (field == self.field or bool(self.changes & {"set", "drop", "table"})))

    def convert(self, key, value):
        table, tags, field, time_ns = key
        tags = {name: text for name, text in tags if name != "hall" or "drop" not in self.changes}
        if "set" in self.changes:
            tags.update({"room": "1"} if "drop" in self.changes else {"hall": "z"})
        if field == self.field:
            value = value * self.factor + 1 if "scale" in self.changes else value
            field = "w" if "field" in self.changes else field
        return (table + "_new" * ("table" in self.changes), tuple(sorted(tags.items())), field, time_ns), value

    def apply(self, model):
        return dict(self.convert(key, value) if self.selects(key) else (key, value) for key, value in model.items())


def random_rows(rng, table, times):
    series = [(("hall", hall), ("id", str(number))) for hall in "ab" for number in range(3)]
    return {(table, tags, field, time_ns): rng.randrange(1, 1000) for tags in series for time_ns in times
            for field in "vn" if rng.random() < 0.8}


def write_live(site, rewrite, rng, done):
    """New rows in the same series. A move also gets late ones, which it has to take along.

    Their number is limited, or a slow machine would give each pass of tiny pages more to do than the one before.
    """
    written = {}
    for number in range(200):
        times = [rewrite.end + number] + [START + number * 100 * S % (4 * HOUR) + number + 1] * (not rewrite.in_place)
        rows = random_rows(rng, rewrite.table, times)
        store(site, rows)
        written |= rows
        if done.wait(0.03):
            break
    return written


def overwrite(site, rewrite, rng, model):
    """Correct some values that are still under the old name. Returns them."""
    stored = model_of(site.export("--table", rewrite.table))
    keys = [key for key in model if rewrite.selects(key) and key in stored]
    corrected = {key: rng.randrange(10**5, 10**6) for key in rng.sample(keys, min(len(keys), 4))}
    if corrected:
        store(site, corrected)
    return corrected


def interrupt(site, rewrite, rng, model):
    """Run the command until it has finished. Returns the corrections that it must not convert."""
    faults = [SMALL] + [MERGED] * (rewrite.in_place and rng.random() < 0.5)
    spared = {}
    # From its sixth step on, a rewrite in place has begun, and spares later writes.
    for step in rng.randint(6 if rewrite.in_place else 1, 24), rng.randint(1, 16):
        process = start(site, rewrite.options, *faults, f"rewrite.step:stop:{step}")
        stopped = has_stopped(process)
        if stopped and rng.random() < 0.6:
            process.kill()
            process.wait()
        if stopped and MERGED not in faults:
            (spared if rewrite.in_place else model).update(overwrite(site, rewrite, rng, model))
        said = finish(process)
        assert process.returncode in (0, -signal.SIGKILL), said
    process = start(site, rewrite.options, *faults)
    said = finish(process)
    assert process.returncode == 0, said
    return spared


def test_site_rollup_and_center_equal_a_model(cluster, make_shared_cluster):
    rng = random.Random(SEED)
    site = Site(cluster, Center(make_shared_cluster(nodes=1, shards=3), tls=True))
    site.admin("query", "CREATE RETENTION POLICY sums ON plant DURATION INF REPLICATION 1; CREATE CONTINUOUS QUERY q "
               "ON plant RESAMPLE EVERY 1s BEGIN SELECT sum(*) INTO sums.:MEASUREMENT FROM /.*/ "
               "GROUP BY time(1h), * END")
    expected = {}
    with site.gateway(), concurrent.futures.ThreadPoolExecutor() as pool:
        site.wait_sent()
        for number in range(repetitions("REWRITES", 2)):
            rewrite = Rewrite(rng, f"t{number}", in_place=number % 2 == 1)
            print("seed", SEED, *rewrite.options)
            model = random_rows(rng, rewrite.table, [START + 10**6 * at for at in rng.sample(range(14400000), 30)])
            store(site, model)
            done = threading.Event()
            live = pool.submit(write_live, site, rewrite, random.Random(rng.random()), done)
            try:
                spared = interrupt(site, rewrite, rng, model)
            finally:
                done.set()
            model |= live.result()
            if not rewrite.in_place:
                must(site.run("rewrite", "--db", "plant", *rewrite.options, "--again"))
            expected |= rewrite.apply(model) | spared
            assert model_of(site.export()) == expected
        for read, model in ((lambda: site.center.rows_of(site.name), expected),
                            (lambda: site.export(database="plant/sums"), sums_of(expected))):
            wait_until(lambda: model_of(read()) == model,
                       lambda: sorted(model_of(read()).items() ^ model.items())[:10])


@pytest.fixture
def db(cluster, request):
    end = End(cluster, request.node.name[5:25])
    end.start()
    end.write("".join(f"m,id=1 v={time_ns} {time_ns}\n" for time_ns in range(1, 201)))
    return end


def stop_after(db, options, is_reached, *faults):
    """Start the command again and again, and return it stopped at a step at which the condition holds."""
    for step in [1] if is_reached() else range(9, 30):
        process = start(db, options, *faults, f"rewrite.step:stop:{step}")
        assert has_stopped(process)
        if is_reached():
            return process
        process.kill()
        finish(process)
    raise AssertionError("the condition never holds")


def values(db, table="m"):
    return [row["v"] for row in csv.DictReader(db.admin("query", "--db", db.database, "--table", table, "--format",
                                                        "csv").splitlines())]


def test_a_second_process_takes_over_and_another_rewrite_waits(db):
    options = ["--table", "m", "--scale", "v=2"]
    first = stop_after(db, options, lambda: values(db)[0] == "2", SMALL, MERGED)
    other = db.run("rewrite", "--db", db.database, "--table", "m", "--set-tag", "id=2")
    assert other.returncode == 1 and f"--db {db.database} --table m --scale v=2" in other.stderr
    db.write("m,id=1 v=7 500\nm,id=1 v=9 0\n")
    said = db.run("rewrite", "--db", db.database, *options).stderr
    assert "a device still writes" in said and "at least 1 value was written among" in said
    assert "has taken over" in finish(first) and first.returncode == 1
    assert values(db) == ["9"] + [str(2 * value) for value in range(1, 201)] + ["7"]


def test_a_rewrite_that_has_finished_since_the_check_does_not_begin(db):
    options = ["--table", "m", "--scale", "v=2"]
    first = stop_after(db, options, lambda: True)
    must(db.run("rewrite", "--db", db.database, *options))
    assert "has taken over" in finish(first) and values(db)[0] == "2"


def test_a_rewrite_in_place_that_has_no_marks_yet_begins_anew(db):
    options = ["--table", "m", "--scale", "v=2"]
    finish(start(db, options, "rewrite.step:kill:3"))
    db.write("m,id=1 v=7 500\n")
    said = db.run("rewrite", "--db", db.database, *options).stderr
    assert "selects the rows anew" in said and "201 values will be converted" in said


def test_a_value_that_reaches_the_target_first_is_kept(db):
    process = start(db, ["--table", "m", "--rename-table", "n"], "rewrite.step:stop:2")
    assert has_stopped(process)
    db.write("n,id=1 v=-1 100\n")
    assert "v=100 at 1970-01-01T00:00:00.0000001Z would replace n,id=1 v=-1" in finish(process)
    assert process.returncode == 1 and values(db) == ["100"] and values(db, "n")[98:101] == ["99", "-1", "101"]


@pytest.mark.parametrize("options, table", [(["--scale", "v=2"], "m"), (["--rename-table", "n"], "n")])
def test_no_write_is_lost_between_a_check_and_the_write_that_follows(cluster, options, table):
    """At each step of one process, the value that it is to write next is overwritten or deleted."""
    db = End(cluster, f"guarded_{table}")
    db.write("".join(f"m,id=1 v={time_ns} {time_ns}\n" for time_ns in range(1, 201)))
    steps = range(8, 15)
    process = start(db, ["--table", "m", *options], SMALL, *(f"rewrite.step:stop:{step}" for step in steps))
    expected = {time_ns: time_ns * (2 if table == "m" else 1) for time_ns in range(1, 201)}
    for step in steps:
        assert has_stopped(process)
        stored = {key[3]: value for key, value in model_of(db.export("--table", table)).items()}
        time_ns = min(time_ns for time_ns in expected if stored.get(time_ns) != expected[time_ns])
        if step % 3 == 0 and table == "m":
            must(db.run("delete", "--db", db.database, "--table", "m", "--from", f"{time_ns}ns", "--to",
                        f"{time_ns + 1}ns"))
            del expected[time_ns]
        else:
            db.write(f"{table},id=1 v={-step} {time_ns}\n")
            expected[time_ns] = -step
        process.send_signal(signal.SIGCONT)
    said = finish(process)
    assert {key[3]: value for key, value in model_of(db.export("--table", table)).items()} == expected, said
    assert ("stayed as written" if table == "m" else "--replace") in said


def test_a_page_in_doubt_is_left_and_reported_after_any_repeat(db):
    options = ["--table", "m", "--scale", "v=2"]
    stop_after(db, options, lambda: values(db)[0] == "2", SMALL, MERGED).kill()
    db.write("m,id=1 v=-1 2\n")
    before = values(db)
    assert "later changes hide which" in finish(start(db, options, SMALL, MERGED, "rewrite.step:kill:8"))
    result = db.run("rewrite", "--db", db.database, *options)
    assert result.returncode == 1 and "were left before the interruption" in result.stderr
    assert values(db)[:10] == before[:10]


def test_a_rewrite_in_place_is_not_resumed_without_its_marks(db):
    options = ["--table", "m", "--scale", "v=2"]
    stop_after(db, options, lambda: values(db)[0] == "2", SMALL).kill()
    must(db.run("db", "drop", db.database, "--yes"))
    assert db.run("rewrite", "--db", db.database, *options).returncode == 1
    must(db.run("rewrite", "--abandon"))


def test_an_abandoned_rewrite_in_place_is_not_begun_again(db):
    options = ["--table", "m", "--scale", "v=2"]
    first = stop_after(db, options, lambda: values(db)[0] == "2", SMALL)
    must(db.run("rewrite", "--abandon"))
    assert "has taken over" in finish(first)
    assert "abandoned" in db.run("rewrite", "--db", db.database, *options).stderr
    must(db.run("rewrite", "--db", db.database, "--table", "m", "--set-tag", "id=2"))
