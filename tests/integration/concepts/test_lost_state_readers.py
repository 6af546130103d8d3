"""Readers that keep running while their site, or the center of their uplink, loses its state.

A reader is frozen until other writers have used its log indexes and series IDs again. tests/python/test_parquet.py has
the cases of the export to Parquet.
"""
import contextlib
import json
import signal
import subprocess
import time

import pytest

from harness import BIN, TIMEOUT, must, spawn, wait_until
from harness.history import KINDS, Past
from harness.uplink import Center, Site

pytestmark = pytest.mark.default_election_timeout

extra = pytest.mark.extra
NEW = [f"pump,id=new{n} v={n}i {n}" for n in range(40)]


def small(make_cluster):
    return make_cluster(nodes=1, shards=1, workers=1)


def write_each(cluster, database, lines):
    """Give each line a log index of its own."""
    for line in lines:
        next(node for node in cluster.nodes if node.is_up()).write(f"/write?db={database}", line)


def write_elsewhere(cluster):
    """Advance the log without rows of "plant". Its readers pass these indexes, but have no reason to save that."""
    write_each(cluster, "other", [f"fan v=1i {n}" for n in range(20)])
    time.sleep(1)  # Several rounds, of which nothing shows.


@contextlib.contextmanager
def frozen(process):
    process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        process.send_signal(signal.SIGCONT)


# ---- Subscriptions --------------------------------------------------------------------------------------------------

class Tail:
    """A running `millrace tail` of "plant", which has printed a first row."""

    def __init__(self, cluster, *options):
        self.cluster, self.out, self.err = cluster, cluster.dir / "tail.out", cluster.dir / "tail.err"
        write_each(cluster, "plant", ["pump,id=first v=0i 0"])
        with self.out.open("w") as out, self.err.open("w") as err:
            self.process = spawn(BIN / "millrace", "tail", "--node", cluster.natives(), "--db", "plant", "--all",
                                 *options, stdout=out, stderr=err)

    def __enter__(self):
        self.wait_rows(["pump,id=first v=0i 0"])
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def wait_rows(self, lines):
        def lacking():
            return set(lines) - set(self.out.read_text().splitlines())

        wait_until(lambda: not lacking(), lambda: f"it lacks {len(lacking())} rows: {self.err.read_text()}")

    def wait_saved(self):
        def positions():
            return json.loads(must(self.cluster.run("tail", "--db", "plant", "--list", "--json")))

        wait_until(lambda: positions()[0]["backlog_rows"] == 0, positions)

    def wait_failure(self, text):
        assert self.process.wait(TIMEOUT) == 1 and text in self.err.read_text(), self.err.read_text()

    def lose_state(self, past):
        with frozen(self.process):
            past.restore()
            write_each(self.cluster, "plant", NEW)


def test_a_named_feed_continues_from_the_position_that_the_site_has(make_cluster):
    site = small(make_cluster).start()
    with Tail(site, "--name", "copy") as tail:
        tail.wait_saved()
        past = Past(site, "rolled back")
        write_elsewhere(site)
        tail.lose_state(past)
        tail.wait_rows(NEW)


@extra
def test_a_named_feed_fails_if_its_position_went_back(make_cluster):
    site = small(make_cluster).start()
    with Tail(site, "--name", "copy") as tail:
        tail.wait_saved()
        past = Past(site, "rolled back")
        write_each(site, "plant", [f"pump,id=lost v=1i {n}" for n in range(20)])
        tail.wait_saved()
        tail.lose_state(past)
        tail.wait_failure("went back")
    assert sorted(must(site.run("tail", "--db", "plant", "--name", "copy", "--once")).splitlines()) == sorted(NEW)


@extra
@pytest.mark.parametrize("options", [(), ("--name", "copy")], ids=["unnamed", "named"])
def test_a_feed_fails_on_a_site_that_was_made_anew(make_cluster, options):
    site = small(make_cluster).start()
    with Tail(site, *options) as tail:
        write_elsewhere(site)
        tail.lose_state(Past(site, "made anew"))
        tail.wait_failure("another site")


@extra
@pytest.mark.long
def test_a_feed_says_why_it_cannot_use_a_site_with_a_new_name(make_cluster):
    site = small(make_cluster).start()
    with Tail(site) as tail:
        with frozen(tail.process):
            node = site.nodes[0]
            node.config.write_text(node.config.read_text().replace("id: test", "id: again"))
            Past(site, "made anew").restore()
        tail.wait_failure("another site")


@extra
def test_a_feed_without_a_name_says_that_it_may_have_missed_rows(make_cluster):
    site = small(make_cluster).start()
    with Tail(site) as tail:
        past = Past(site, "rolled back")
        write_elsewhere(site)
        tail.lose_state(past)
        tail.wait_rows(NEW[-1:])
        wait_until(lambda: "rows may be missing" in tail.err.read_text(), tail.err.read_text)


@extra
def test_a_failover_does_not_interrupt_a_feed(make_cluster):
    site = make_cluster(shards=1, workers=1).start()
    with Tail(site) as tail:
        leader = site.wait_leader()
        leader.kill()
        write_each(site, "plant", NEW[:20])
        tail.wait_rows(NEW[:20])
        leader.start()
        site.wait_ready()
        write_each(site, "plant", NEW[20:])
        tail.wait_rows(NEW)
        assert "rows may be missing" not in tail.err.read_text()


# ---- Reads in pages -------------------------------------------------------------------------------------------------

@extra
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("command", [("export",), ("query", "--format", "csv", "SELECT s FROM note GROUP BY id")],
                         ids=["export", "query"])
def test_a_long_read_has_each_surviving_row_once_or_fails(make_cluster, command, kind):
    def write_notes(name, count):
        lines = [f'note,id={name}{n} s="{name}{n:04}{"x" * 10000}" 1' for n in range(count)]
        write_each(site, "plant", ["\n".join(lines[at:at + 500]) for at in range(0, count, 500)])

    site = small(make_cluster).start()
    write_notes("kept", 2500)  # A page has up to 16 MiB.
    past = Past(site, kind)
    write_notes("lost", 100)
    with spawn(BIN / "millrace", *command, "--db", "plant", "--node", site.natives(), stdout=subprocess.PIPE,
               stderr=subprocess.PIPE, bufsize=0) as reader:
        try:
            output = reader.stdout.read(1)  # It now waits for the pipe.
            past.restore()
            write_notes("new", 2500)
            rest, errors = reader.communicate(timeout=TIMEOUT)
        finally:
            reader.kill()
    if kind == "made anew":
        assert reader.returncode == 1 and b"another site" in errors, errors
    else:
        assert reader.returncode == 0, errors
        rows = [line for line in (output + rest).splitlines() if b"kept" in line and b"xxx" in line]
        assert len(rows) == len(set(rows)) == 2500


# ---- Uplinks --------------------------------------------------------------------------------------------------------

@contextlib.contextmanager
def uplink(make_cluster, **keys):
    """Yield a site and its gateway, which has claimed the center and has sent nothing since."""
    site = Site(small(make_cluster), Center(small(make_cluster)))
    with site.gateway(tag="site=ship-7", token_file=None, **keys) as gateway:
        site.wait_status(lambda status: status["state"] == "sending")
        wait_until(lambda: json.loads(site.center.run("uplink", "status", "--json").stdout).get("sources"),
                   gateway.said)
        yield site, gateway


@extra
@pytest.mark.parametrize("kind", KINDS)
def test_an_uplink_sends_the_rows_whose_log_indexes_it_has_passed_before(make_cluster, kind):
    with uplink(make_cluster) as (site, gateway):
        past = Past(site.cluster, kind)
        write_elsewhere(site.cluster)
        with frozen(gateway.process):
            past.restore()
            site.start()
            write_each(site.cluster, "plant", NEW)
        site.wait_equal()


@extra
def test_an_uplink_whose_site_went_back_before_a_claim_is_refused_and_says_so(make_cluster):
    with uplink(make_cluster) as (site, gateway):
        site.write("meter kwh=999 1")
        past = Past(site.cluster, "rolled back")
        gateway.process.terminate()
        assert gateway.process.wait(TIMEOUT) == 0
        site.write("meter kwh=5 1")
        gateway.start()
        site.wait_equal()
        with frozen(gateway.process):
            past.restore()
            write_each(site.cluster, "plant", NEW)
        site.wait_status(lambda status: "a clone or a later state of this site" in status["error"])
        assert site.center.rows_of("ship-7") == ["meter kwh=5 1"]


@extra
@pytest.mark.parametrize("kind", KINDS)
def test_a_center_gets_its_lost_rows_again_and_each_in_its_own_series(make_cluster, kind):
    """The snapshot is newer than the last claim, so the center's registry shows no loss."""
    with uplink(make_cluster, every="1s") as (site, gateway):
        center, others = site.center, [f"meter,id={n},site=other kwh=-1 2" for n in range(5)]
        site.write("meter,id=first kwh=0 1")
        site.wait_equal()
        past = Past(center.cluster, kind)
        site.write("\n".join(f"meter,id={n} kwh=1 1" for n in range(5)))
        site.wait_equal()
        site.wait_sent()
        with frozen(gateway.process):
            past.restore()
            center.start()
            write_each(center.cluster, "fleet", others)
        site.write("\n".join(f"meter,id={n} kwh=2 2" for n in range(5)))
        site.wait_equal()
        assert center.export("--where", "site=other") == others
