"""The change feed of libmillrace, through `millrace tail`."""
import json
import signal
import subprocess
import time

import pytest

from harness import BIN, TIMEOUT, millrace, must, spawn, wait_until


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    return make_shared_cluster(shards=2).start()


def write(site, database, lines):
    next(node for node in site.nodes if node.is_up()).write(f"/write?db={database}", "\n".join(lines))


def tail(site, database, *arguments):
    return sorted(must(site.run("tail", "--db", database, "--once", *arguments)).splitlines())


def positions(site, database):
    return {item["name"]: item for item in json.loads(must(site.run("tail", "--db", database, "--list", "--json")))}


def follow(site, database, *arguments, **options):
    return spawn(BIN / "millrace", "tail", "--node", site.natives(), "--db", database, *arguments,
                 stderr=subprocess.PIPE, text=True, **options)


def test_a_position_resumes_with_late_rows_and_overwrites_and_without_repeats(site):
    first = [f"{table},id={n} a=1i,b=2i 100" for table in ("fan", "pump") for n in range(4)]
    write(site, "plant", first)
    assert tail(site, "plant", "--name", "old", "--all") == first
    assert tail(site, "plant", "--name", "new") == []
    only = ("--name", "one", "--table", "pump", "--where", "id=~[01]")
    assert tail(site, "plant", *only, "--all") == first[4:6]

    later = ["fan,id=0 a=3i 5", "pump,id=1 b=4i 100", "pump,id=9 a=5i 200"]
    write(site, "plant", later)
    write(site, "other", ["pump,id=1 a=6i 100"])
    assert positions(site, "plant")["old"]["backlog_rows"] >= 3
    assert tail(site, "plant", "--name", "old", "--all") == later
    assert positions(site, "plant")["old"] == {"name": "old", "backlog_rows": 0, "lag_seconds": 0, "lost": False}
    assert tail(site, "plant", *only, "--format", "csv")[0] == "1970-01-01T00:00:00.0000001Z,1,4"
    assert [json.loads(line)["table"] for line in tail(site, "plant", "--name", "new", "--format", "jsonl")] == [
        "fan", "pump", "pump"]

    def applied():
        site.wait_equal()
        return [shard["applied"] for shard in site.nodes[0].status()["shards"]]

    # An election also adds an entry, so this may take several attempts.
    wait_until(lambda: (applied(), tail(site, "plant", "--name", "old")) == (applied(), []), "an idle feed writes")

    refused = site.run("tail", "--db", "plant", "--once", "--name", "one")
    assert refused.returncode == 1 and "another table or other conditions" in refused.stderr
    must(site.run("tail", "--db", "plant", "--drop", "one"))
    assert list(positions(site, "plant")) == ["new", "old"]
    assert "has no position" in site.run("tail", "--db", "plant", "--drop", "one").stderr


def test_a_feed_that_stops_within_a_pass_goes_on_where_it_was(site):
    lines = [f'note,id=1 text="{n:05}{"x" * 20000}" {n}' for n in range(300)]
    write(site, "long", lines)
    with follow(site, "long", "--name", "copy", "--all", stdout=subprocess.PIPE) as reader:
        begun = reader.stdout.readline()  # It now waits for the pipe, in its first call.
        reader.send_signal(signal.SIGTERM)
        before = (begun + reader.stdout.read()).splitlines()
    assert reader.returncode == 0 and 0 < len(before) < len(lines)
    assert before + tail(site, "long", "--name", "copy") == lines


def test_output_that_fails_does_not_advance_the_position(site):
    write(site, "full", ["pump a=1i 1"])
    with open("/dev/full", "w") as full, follow(site, "full", "--name", "n", "--all", "--once", stdout=full) as reader:
        assert "cannot be written" in reader.stderr.read()
    assert reader.returncode == 1
    assert tail(site, "full", "--name", "n") == ["pump a=1i 1"]


def test_rows_that_expire_unread_fail_one_run(site):
    recent = f"pump a=3i {time.time_ns()}"
    write(site, "aged", ["pump a=1i 1"])
    tail(site, "aged", "--name", "n", "--all")
    write(site, "aged", ["pump a=2i 2", recent])
    must(site.run("db", "alter", "aged", "--retention", "1d", "--yes"))
    wait_until(lambda: positions(site, "aged")["n"]["lost"], "nothing expires")
    result = site.run("tail", "--db", "aged", "--name", "n", "--once")
    assert (result.returncode, result.stdout) == (1, recent + "\n") and "may lack the rows" in result.stderr
    assert tail(site, "aged", "--name", "n") == []


def test_wrong_options_are_refused():
    for arguments, reason in [(["--once"], "requires --name or --all"), (["--format", "csv"], "only one table"),
                              (["--list", "--name", "n"], "cannot be combined"), (["--json"], "requires --list")]:
        done = millrace("tail", *arguments)
        assert done.returncode == 2 and reason in done.stderr, done.stderr


def test_a_live_feed_survives_its_leader_and_yields_to_another_reader(site, tmp_path):
    rows = [f"pump,id={n} a={n}i {n}" for n in range(20)]
    write(site, "live", ["pump,id=0 a=-1i 0"])
    tail(site, "live", "--name", "screen")
    output = tmp_path / "rows"
    with output.open("w") as file, follow(site, "live", "--name", "screen", stdout=file) as reader:
        try:
            write(site, "live", rows[:10])
            leader = site.wait_leader()
            leader.kill()
            write(site, "live", rows[10:])
            wait_until(lambda: set(output.read_text().splitlines()) == set(rows), output.read_text)
            wait_until(lambda: positions(site, "live")["screen"]["backlog_rows"] == 0, "it does not commit")

            reader.send_signal(signal.SIGSTOP)
            write(site, "live", ["pump,id=0 a=7i 0"])
            tail(site, "live", "--name", "screen")
            write(site, "live", ["pump,id=0 a=8i 0"])
            reader.send_signal(signal.SIGCONT)
            assert reader.wait(timeout=TIMEOUT) == 1 and "saved by another reader" in reader.stderr.read()
        finally:
            reader.kill()
    leader.start()
    site.wait_ready()


def test_an_unknown_table_gives_a_warning_and_its_later_rows(site, tmp_path):
    write(site, "typo", ["pump a=1i 1"])
    known = site.run("tail", "--db", "typo", "--table", "pump", "--all", "--once")
    assert (must(known), known.stderr) == ("pump a=1i 1\n", "")
    unknown = site.run("tail", "--db", "typo", "--table", "Pump", "--all", "--once")
    assert must(unknown) == "" and unknown.stderr.startswith("millrace tail: warning: ")
    assert '"Pump"' in unknown.stderr and '"pump"' in unknown.stderr
    output = tmp_path / "rows"
    with output.open("w") as file, follow(site, "typo", "--table", "Pump", stdout=file) as reader:
        try:
            assert reader.stderr.readline() == unknown.stderr
            write(site, "typo", ["Pump a=2i 2"])
            wait_until(lambda: output.read_text() == "Pump a=2i 2\n", output.read_text)
        finally:
            reader.kill()


def test_a_position_that_went_with_its_database_says_that_it_is_new(site):
    def run(*arguments):
        result = site.run("tail", "--db", "again", "--name", "archive", "--once", *arguments)
        return must(result).splitlines(), result.stderr

    write(site, "again", ["pump a=1i 1"])
    assert run("--all") == (["pump a=1i 1"], 'millrace tail: position "archive" is new, and skips no stored rows\n')
    assert run() == ([], "")
    must(site.run("db", "drop", "again", "--yes"))
    must(site.run("db", "create", "again"))
    must(site.run("write", "-", "--db", "again", data="pump a=2i 2\n"))
    rows, message = run()
    assert rows == [] and 'position "archive" is new, and skips about 1 stored value;' in message
    must(site.run("tail", "--db", "again", "--drop", "archive"))
    assert run("--all")[0] == ["pump a=2i 2"]


def test_a_restore_takes_the_position_back_with_the_rows(make_cluster, tmp_path):
    site = make_cluster(nodes=1, shards=2).start()
    write(site, "plant", ["pump a=1i 1"])
    assert tail(site, "plant", "--name", "n", "--all") == ["pump a=1i 1"]
    write(site, "plant", ["pump a=2i 2"])
    must(millrace("backup", "--node", site.natives(), site.nodes[0].dir, tmp_path / "copy"))
    for n in range(3, 9):
        write(site, "plant", [f"pump a={n}i {n}"])
    assert len(tail(site, "plant", "--name", "n")) == 7

    again = make_cluster(nodes=1, shards=2)
    node = again.nodes[0]
    node.config.write_text(node.config.read_text().replace("id: test", "id: again"))
    must(millrace("restore", "--id", 1, "--cluster", "again", "--nodes", 1, tmp_path / "copy", node.dir))
    again.start()
    write(again, "plant", ["pump a=9i 9"])
    assert tail(again, "plant", "--name", "n") == ["pump a=2i 2", "pump a=9i 9"]


@pytest.mark.long
def test_an_open_feed_fails_after_a_recovery_instead_of_skipping_rows(make_cluster):
    site = make_cluster(shards=1).start()
    write(site, "plant", ["pump a=1i 1"])
    site.wait_equal()
    with follow(site, "plant", "--all", stdout=subprocess.PIPE) as reader:
        try:
            assert reader.stdout.readline() == "pump a=1i 1\n"
            survivor, *lost = site.nodes
            for node in lost:
                node.kill()
            wait_until(lambda: millrace("node", "recover", "--socket", survivor.dir / "admin.sock").returncode == 0,
                       survivor.tail)
            if not survivor.is_up():
                survivor.start()
            assert reader.wait(timeout=TIMEOUT) == 1 and "restored or recovered" in reader.stderr.read()
        finally:
            reader.kill()
