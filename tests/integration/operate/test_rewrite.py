"""millrace rewrite: what it changes, what it refuses, and what it says."""
import shlex
import time

import pytest

from harness import must, wait_until
from harness.uplink import Center, End, Site

S = 10**9
HOUR = 3600 * S
NOW = int(time.time()) // 3600 * HOUR


@pytest.fixture(scope="module")
def cluster(make_shared_cluster):
    return make_shared_cluster(nodes=1, shards=3).start()


@pytest.fixture(scope="module")
def center(make_shared_cluster):
    return Center(make_shared_cluster(nodes=1, shards=2), tls=True)


@pytest.fixture
def db(cluster, request):
    end = End(cluster, f"d{abs(hash(request.node.name))}")
    end.start()
    return end


def write(end, *lines, database=None):
    end.write("\n".join(lines) + "\n", database)


def rewrite(end, options, table="m"):
    return end.run("rewrite", "--db", end.database, "--table", table, *shlex.split(options))


def query(end, text):
    return end.admin("query", "--db", end.database, "--format", "csv", text)


ROWS = ['m,id=7 e=1009i,s="a b",t=20 1', "m,id=7 e=5400i,ok=true 2", "m,id=7 t=-40 5", "m,id=8 e=6650i 3",
        "m,hall=a\\,b,id=7 u=3u 2"]


@pytest.mark.parametrize("options, changed", [
    ("--where id=7,hall= --from 2ns --set-tag id=9", {1: ["m,id=9 e=5400i,ok=true 2"], 2: ["m,id=9 t=-40 5"]}),
    ("--drop-tag hall", {4: ["m,id=7 e=5400i,ok=true,u=3u 2"], 1: []}),
    ("--where id=8 --set-tag site=a", {3: ["m,id=8,site=a e=6650i 3"]}),
    ("--set-tag id=7", {3: ["m,id=7 e=6650i 3"]}),
    ("--where 'hall=a\\,b' --drop-tag hall --set-tag 'room=a\\,b|.'", {4: ["m,id=7,room=a\\,b|. u=3u 2"]}),
    ("--to 2ns --rename-table n --scale t=1.8,32 --rename-field s=z", {0: ['n,id=7 e=1009i,t=68,z="a b" 1']}),
    ("--scale e=0.001 --rename-field e=k", {0: ['m,id=7 k=1.009,s="a b",t=20 1'], 1: ["m,id=7 k=5.4,ok=true 2"],
                                            3: ["m,id=8 k=6.65 3"]}),
    ("--from 2ns --scale e=0.1 --scale t=1.8,32", {1: ["m,id=7 e=540i,ok=true 2"], 3: ["m,id=8 e=665i 3"]}),
    ("--if 'e>6000' --rename-table n", {3: ["n,id=8 e=6650i 3"]}),
    ("--if ok=true --scale e=2", {1: ["m,id=7 e=10800i,ok=true 2"]}),
    ("--field ok --rename-table n", {1: ["m,id=7 e=5400i 2", "n,id=7 ok=true 2"]}),
])
def test_a_rewrite_changes_its_selection_once(db, options, changed):
    write(db, *ROWS)
    assert "dry run" in rewrite(db, options + " --dry-run").stderr and db.export() == sorted(ROWS)
    must(rewrite(db, options))
    assert "has finished" in must(rewrite(db, options))
    assert db.export() == sorted(line for at, row in enumerate(ROWS) for line in changed.get(at, [row]))


@pytest.mark.parametrize("more, options, code, message", [
    ("m,id=9 e=1i 3", "--where id=8 --set-tag id=9", 1, "would replace m,id=9 e=1"),
    ("m,id=9 e=6650i 3", "--where id=8 --set-tag id=9", 1, "add --again"),
    ("m,id=9 e=6650i 3", "--drop-tag id", 1, "would both become m e"),
    ("m,id=8 k=1i 3", "--rename-field e=k", 1, "would replace m,id=8 k=1"),
    ("m,id=8 k=1i 3", "--rename-table n --rename-field e=k", 1, "would both become"),
    ("", "--scale e=0.001", 1, 'does not fit the integer field "e"'),
    ("m,id=8 t=1e308 4", "--scale t=10", 1, "does not fit the float field"),
    ("m,id=8 e=9007199254740993i 4", "--scale e=0.5 --rename-field e=k", 1, "does not fit the float field"),
    ("m,id=8 e=-9223372036854775807i 4", "--scale e=2", 1, "does not fit the integer field"),
    ("", "--scale u=-1", 1, "does not fit the unsigned field"),
    ("", "--scale s=2", 1, "is no number"),
    ('n e="x" 9', "--rename-table n", 1, "does not fit the string field"),
    ("", "--scale e=2 --scale x=2", 1, 'no field "x"'),
    ("m,id=8 e_float=1.5 4", "--scale e=2", 1, "further values"),
    ("", "--where ix=7 --set-tag id=9", 1, 'did you mean "id"'),
    ("", "--where ix!=7 --set-tag id=9", 1, '"ix"'),
    ("", "", 2, "say what to change"),
    ("", "--set-tag id=9 --scale e=2", 2, "converted twice"),
    ("", "--rename-field e=t --rename-field t=x", 2, "both an old and a new name"),
    ("", "--rename-field e=k --scale t=2", 2, "one command for each"),
    ("", "--scale e=0,5", 2, "a factor of 0"),
    ("", "--set-tag id=9 --drop-tag id", 2, "changed twice"),
])
def test_a_refusal_changes_nothing(db, more, options, code, message):
    write(db, *ROWS, more)
    before = db.export()
    result = rewrite(db, options + " --yes")
    assert (result.returncode, message in result.stderr) == (code, True), result.stderr
    assert db.export() == before


def test_only_again_repeats_a_rewrite(db):
    write(db, "m,id=1 v=1 1", "m,id=2 v=1 1")
    must(rewrite(db, "--where id=1 --scale v=10"))
    assert "converted twice" in rewrite(db, "--scale v=1e1").stderr
    write(db, "m,id=1 v=2 2")
    must(rewrite(db, "--where id=1 --from 2ns --scale v=10"))
    must(rewrite(db, "--where id=2 --scale v=10"))
    must(rewrite(db, "--scale v=10 --again --where id=2"))
    must(rewrite(db, "--where id=2 --set-tag id=3"))
    write(db, "m,id=2 v=100 1", "m,id=2 v=5 2")
    assert "the old name has 2 values" in rewrite(db, "--set-tag id=3 --where id=2").stderr
    must(rewrite(db, "--where id=2 --set-tag id=3 --again"))
    assert db.export() == ["m,id=1 v=10 1", "m,id=1 v=20 2", "m,id=3 v=100 1", "m,id=3 v=5 2"]


def test_replace_lets_a_later_correction_under_the_old_name_win(db):
    write(db, "m,id=7 v=2,w=2 1", "m,id=9 v=1,x=1 1")
    must(rewrite(db, "--where id=7 --set-tag id=9 --replace"))
    assert db.export() == ["m,id=9 v=2,w=2,x=1 1"]


def test_a_row_that_is_read_in_pieces_moves_only_by_field(db):
    write(db, *("m " + ",".join(f"f{n}={n}" for n in range(first, first + 700)) + " 1" for first in (0, 700)))
    before = db.export()
    assert "thousand fields" in rewrite(db, "--rename-table n").stderr and db.export() == before
    must(rewrite(db, "--rename-table n --field f7"))
    assert db.export("--table", "n") == ["n f7=7 1"]


@pytest.mark.parametrize("field_of, renamed", [
    (lambda n: f"f{n}={n}", ""), (lambda n: f"{'ab'[n % 2]}={n}", "--rename-field a=b"),
    (lambda n: f's="{str(n) * (n % 50 * 100)}"', "")], ids=["many fields", "two into one", "long texts"])
def test_rows_that_fill_blocks_in_other_ways(db, field_of, renamed):
    write(db, *(f"m {field_of(n)} {n}" for n in range(1, 1200)))
    must(rewrite(db, f"--rename-table n {renamed}"))
    assert db.export() == sorted(f"n {field_of(n).replace('a=', 'b=')} {n}" for n in range(1, 1200))


def test_a_condition_spares_the_rows_between_its_matches(db):
    rows = {time_ns: time_ns % 3 for time_ns in range(1, 400) if time_ns % 7}
    write(db, *(f"m v={value} {time_ns}" for time_ns, value in rows.items()))
    must(rewrite(db, "--if 'v>0' --rename-table n"))
    assert db.export() == sorted(f"{'n' if value else 'm'} v={value} {time_ns}" for time_ns, value in rows.items())


def test_more_series_than_one_delete_holds(db):
    write(db, *(f"m,id=a.{n},kind={n % 3} v={n} {1 + n % 5}" for n in range(15000)))
    must(rewrite(db, "--drop-tag kind"))
    assert db.export() == sorted(f"m,id=a.{n} v={n} {1 + n % 5}" for n in range(15000))


def test_a_move_finds_tag_values_with_any_characters(db):
    """A lookup lists them in a pattern, and these fill several. Had it missed a value, a target would be replaced."""
    texts = [f"{text}{n}" for n in range(300) for text in ("^(a|b)$", "[x].*+?{2}", "\\d", "Hall\\ 1\\,", "电表№é" * 9)]
    rows = [f"m,id={text} v={n} 1" for n, text in enumerate(texts)]
    write(db, *rows)
    for n in range(700, 705):
        write(db, f"n{n},id={texts[n]} v=-1 1")
        assert "would replace" in rewrite(db, f"--rename-table n{n}").stderr
    before = db.export("--table", "m")
    must(rewrite(db, "--rename-table n"))
    assert len(before) == len(rows) and db.export("--table", "n") == [f"n{row[1:]}" for row in before]


def test_the_report_names_policies_rollups_and_alarms(db):
    query(db, f"CREATE RETENTION POLICY year ON {db.database} DURATION 52w REPLICATION 1;"
              f"CREATE CONTINUOUS QUERY q ON {db.database} RESAMPLE EVERY 1s BEGIN "
              "SELECT sum(wh) INTO year.hours FROM meter GROUP BY time(1h), * END")
    db.admin("config", "put", "rules/high.yml", "-", data="groups: [{name: g, database: %s, rules: [{alert: High, "
             "alarm: {table: meter, field: wh, above: 9}}]}]" % db.database)
    write(db, f"meter wh=1,v=1 {NOW}")
    write(db, f"meter wh=2 {NOW}", database=f"{db.database}/year")
    wait_until(lambda: "hours" in query(db, "SELECT * FROM year.hours"), "the rollup is empty")
    said = db.cluster.run("rewrite", "--db", db.database, "--table", "meter", "--rename-field", "wh=w",
                          "--dry-run").stderr
    for part in (f"millrace rewrite --db {db.database}/year --table meter --rename-field wh=w", 'rollup "hours"',
                 'query "q" names "wh"', "rules/high.yml"):
        assert part in said
    assert "rules/" not in rewrite(db, "--scale v=2 --dry-run", "meter").stderr


def test_the_trail_has_each_rewrite(center):
    write(center, "audited v=1 1")
    must(rewrite(center, "--scale v=2", "audited"))
    events = center.admin("query", "--db", "_audit", "--format", "csv", "SELECT action, object, detail FROM events")
    assert [line.split(",", 2)[2] for line in events.splitlines() if "audited" in line] == [
        f"rewrite,fleet: audited,{event}: --scale v=2" for event in ("begin", "finish")]


def finish_at_center(center, result):
    command = shlex.split(result.stderr.split('at the center of uplink "hq": ')[1].splitlines()[0])
    must(center.run(*command[1:]))


@pytest.mark.parametrize("name, options, row", [("moved", "--where id=7 --set-tag id=9", "m,id=9 v=1"),
                                                ("scaled", "--scale v=10", "m,id=7 v=10")])
def test_the_printed_command_covers_exactly_the_rows_that_expire(cluster, center, name, options, row):
    site = Site(cluster, center, name=name, database=name, retention="48h")
    times = [NOW - hours * HOUR for hours in range(60)]
    write(site, *(f"m,id=7 v=1 {time_ns}" for time_ns in times[:47]))
    write(center, *(f"m,id=7,site={name} v=1 {time_ns}" for time_ns in times[47:]))
    with site.gateway():
        wait_until(lambda: len(center.rows_of(name)) == 60, "the rows do not arrive")
        site.wait_sent()
        write(site, f"m,id=7 v=1 {(time.time_ns() - 47 * HOUR) // S * S + 1}")
        assert "add --yes" in rewrite(site, options).stderr
        site.delete("--table", "m", "--from", f"{(time.time_ns() - 47 * HOUR) - 100 * S}ns", "--to", "-47h")
        result = rewrite(site, options + " --yes")
        must(result)
        site.wait_sent()
    finish_at_center(center, result)
    assert [line for line in center.rows_of(name) if line.endswith("0")] == sorted(f"{row} {t}" for t in times)


def test_a_center_that_ignores_deletes_gets_no_duplicates_unasked(cluster, center):
    site = Site(cluster, center, name="archived", database="archived")
    write(site, f"m,id=7 v=1 {NOW}")
    with site.gateway(deletes="ignore"):
        site.wait_equal()
        site.wait_sent()
        assert "count these rows twice" in rewrite(site, "--set-tag id=9 --yes").stderr
        must(rewrite(site, "--scale v=2"))
        result = rewrite(site, "--set-tag id=9 --allow-duplicates")
        wait_until(lambda: len(center.rows_of(site.name)) == 2, "the copy does not arrive")
        site.wait_sent()
    finish_at_center(center, result)
    assert center.rows_of(site.name) == site.export() == [f"m,id=9 v=2 {NOW}"]
