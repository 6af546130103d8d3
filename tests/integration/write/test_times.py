"""Assigned times replace no value, timestamps in another unit are refused, and wrong clocks hide no reading."""
import concurrent.futures
import json
import socket
import time
import urllib.parse

import pytest
from harness import must, wait_until
from harness.clocks import DAY, YEAR, Clocks

NOW = int(time.time())


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    """One node whose clock shows only whole seconds."""
    cluster = make_shared_cluster(nodes=1, shards=2)
    node, = cluster.nodes
    with node.config.open("a") as config:
        for name in "udp", "tcp":
            config.write(f"{name}: {{port: {node.native + 4}, database: default, precision: s, allow: [127.0.0.1]}}\n")
    cluster.clocks = Clocks(cluster)
    cluster.clocks.set(node, 0, coarse=True)
    cluster.clocks.start(node)
    cluster.wait_ready()
    node.write("/write", "ready v=1")
    return cluster


def rows(site, statement):
    code, body = site.nodes[0].post("/query?db=default&epoch=ns", urllib.parse.urlencode({"q": statement}).encode(),
                                    {"Content-Type": "application/x-www-form-urlencoded"})
    result, = json.loads(body)["results"]
    assert code == 200 and "error" not in result, body
    return [tuple(row) for series in result.get("series", []) for row in series["values"]]


def values(site, statement):
    return [row[1] for row in rows(site, statement)]


def put(site, *lines):
    """Store each line with a request of its own."""
    for line in lines:
        site.nodes[0].write("/write?precision=s", line)


# ---- Assigned times -------------------------------------------------------------------------------------------------

def send(site, way, text):
    node = site.nodes[0]
    if way == "cli":
        must(node.run("write", data=text))
    elif way == "load":
        must(node.run("import", "--format", "lp", "-", data=text))
    elif way in ("udp", "tcp"):
        with socket.socket(type=socket.SOCK_DGRAM if way == "udp" else socket.SOCK_STREAM) as sender:
            sender.connect(("127.0.0.1", node.native + 4))
            sender.sendall(text.encode())
    else:
        path = {"v1": "/write?precision=s", "v2": "/api/v2/write?bucket=default",
                "v3": "/api/v3/write_lp?db=default&accept_partial=false"}[way]
        assert node.post(path, text.encode())[0] == 204


@pytest.mark.parametrize("way", ["v1", "v2", "v3", "udp", "tcp", "cli", "load"])
def test_concurrent_undated_lines_are_all_stored(site, way):
    def write(first):
        send(site, way, "".join(f"{way},id={n % 2} v={n}i\n" for n in range(first, first + 200)))

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(write, range(0, 1600, 200)))
    wait_until(lambda: sorted(values(site, f"SELECT v FROM {way}")) == list(range(1600)), "values are missing")


@pytest.mark.parametrize("way", ["v1", "udp", "cli", "load"])
def test_other_fields_and_series_keep_their_common_time(site, way):
    table = f"common_{way}"
    wide = "".join(f"{table},a=1,b=2 f{n}=1\n" for n in range(300))
    for turn in 1, 2:  # The second time, the node knows the series and their fields.
        send(site, way, f'{wide}{table},a=1,b=2 v=1\n{table},a=2 v=2\n{table},b=2,a=1 s="x"\n'
                        f'{table},b=2,a=1 v=3\n{table},a=2 f0=1,v=4\n{table},a=1,b=2 f299=5\n{table},a=1,b=2 f299=6\n')
        wait_until(lambda: values(site, f"SELECT count(f299) FROM {table}") == [3 * turn]
                   and values(site, f"SELECT count(v) FROM {table}") == [4 * turn], "values are missing")
    found = rows(site, f"SELECT v, s, f299 FROM {table} WHERE a = '1'")
    other = rows(site, f"SELECT v FROM {table} WHERE a = '2'")
    for (first, *_), at in (found[0], 0), (found[3], 1):
        assert found[3 * at:][:3] == [(first, 1, "x", 1), (first + 1, 3, None, 5), (first + 2, None, None, 6)]
        assert other[2 * at:][:2] == [(first, 2), (first + 1, 4)]


def test_a_long_input_has_no_repeat_between_its_pieces(site):
    for way in "v1", "cli":
        send(site, way, "long v=1i\n" * 150_000)
    assert values(site, "SELECT count(v) FROM long") == [300_000]


# ---- Units ----------------------------------------------------------------------------------------------------------

def test_another_unit_is_refused_unless_a_precision_is_named(site):
    node = site.nodes[0]
    put(site, f"unit v=0 {NOW}")  # A known series takes another path through the decoder.
    for path in "/write?", "/api/v2/write?bucket=default&":
        for unit, number in ("s", NOW), ("ms", NOW * 10**3), ("us", NOW * 10**6):
            code, body = node.post(path, f"unit v=1 {number}".encode())
            assert code == 400 and f"specify precision={unit} for 20" in body, body
    for command in ["write"], ["import", "--format", "lp", "-"]:
        said = node.run(*command, data=f"unit v=2 5\nunit v=1 {NOW}\n")
        assert said.returncode == 1 and "line 2" in said.stderr and "specify --precision s for 20" in said.stderr
    assert rows(site, "SELECT v FROM unit") == [(5, 2), (NOW * 10**9, 0)]

    assert node.post("/write?precision=ns", f"unit v=3 {NOW}".encode())[0] == 204
    must(node.run("write", "--precision", "ns", data=f"unit v=4 {NOW + 1}\n"))
    assert rows(site, "SELECT v FROM unit")[1:3] == [(NOW, 3), (NOW + 1, 4)]


# ---- Last values ----------------------------------------------------------------------------------------------------

def last(site, table):
    """It is the same in each kind of query, and from the cache."""
    found = {value for _ in range(2) for value in values(site, f"SELECT last(v) FROM {table}")}
    found.update(values(site, f"SELECT last(v), * FROM {table}"))
    for how in ["--last"], ["--agg", "last"]:
        said = must(site.run("query", "--table", table, "--field", "v", "--format", "csv", *how))
        found.add(float(said.split()[-1].split(",")[-1]))
    assert len(found) == 1, found
    return found.pop()


def test_a_row_that_is_years_ahead_hides_no_later_reading(site):
    put(site, f"boiler v=10 {NOW - 9 * DAY}")
    assert last(site, "boiler") == 10
    put(site, f'boiler v=20,s="a",firmware=7 {NOW + 10 * YEAR}')
    assert last(site, "boiler") == 20
    put(site, f"boiler v=60 {NOW - 8 * DAY}", f'boiler v=95,s="b" {NOW - 7 * DAY}')
    assert last(site, "boiler") == 95
    assert rows(site, "SELECT last(s), last(firmware), last_time(v) FROM boiler") == [
        (0, "b", 7, (NOW - 7 * DAY) * 10**9)]
    for end in "'2200-01-01'", 2**63 - 1:
        for columns in "last(v)", "last(v), s":
            assert values(site, f"SELECT {columns} FROM boiler WHERE time < {end}") == [20]
    said = must(site.run("query", "--table", "boiler", "--last", "--format", "csv"))
    assert time.strftime("%Y-%m-%d", time.gmtime(NOW - 7 * DAY)) in said, said


def test_columns_beside_last_are_those_of_the_later_reading(site):
    ahead = NOW + 5 * YEAR
    for table in "pump1", "pump2":
        put(site, f'{table},d=a v=9,s="wrong" {ahead}', f'{table},d=a v=1,s="a" {NOW - 5}',
            f'{table},d=b v=2,s="b" {NOW - 4}',
            f'{table},d=c v=3,s="old" {NOW - 6}', f'{table},d=c v=8,s="c" {ahead + 1}',
            f'{table},d=d v=7,s="wrong" {ahead}', f"{table},d=d v=4 {NOW - 9}")
    each = [((NOW - 5) * 10**9, 1, "a", "a"), ((NOW - 4) * 10**9, 2, "b", "b"), ((ahead + 1) * 10**9, 8, "c", "c"),
            ((NOW - 9) * 10**9, 4, None, "d")]
    for rest, expected in (("pump1 WHERE d = 'a'", each[:1]), ("pump1 WHERE d = 'c'", each[2:3]), ("pump1", each[1:2]),
                           ("pump1 GROUP BY d", each), ("/^pump/ GROUP BY *", each * 2)):
        assert rows(site, f"SELECT last(v), s, d FROM {rest}") == expected, rest
        assert rows(site, f"SELECT last(v) FROM {rest}") == [row[:2] for row in expected], rest
    assert values(site, "SELECT v FROM (SELECT last(v) AS v, s FROM pump1 WHERE d = 'a')") == [1]
    for source in "(SELECT v, s FROM pump1 WHERE d = 'a')", "pump1 WHERE d = 'a' AND v > 0":
        for columns in "last(v)", "last(v), s":
            assert values(site, f"SELECT {columns} FROM {source}") == [9]


def test_a_series_that_is_years_ahead_hides_no_current_one(site):
    put(site, *(f"fleet,id={n} v={n} {NOW + 10 * YEAR + n}" for n in range(8)), f"fleet,id=8 v=8 {NOW - 2 * DAY}")
    assert values(site, "SELECT last(v) FROM fleet") == [7]
    put(site, f"fleet,id=9 v=9 {NOW}")
    assert values(site, "SELECT last(v) FROM fleet") == [9]
    assert values(site, "SELECT last(v) FROM fleet GROUP BY id") == list(range(10))


def test_a_forecast_keeps_its_last_value(site):
    put(site, *(f"plan v={month} {NOW + month * 31 * DAY}" for month in range(12, -1, -1)))
    assert last(site, "plan") == 12


def test_a_site_whose_clock_is_wrong_stores_and_shows_all_rows(make_cluster):
    cluster = make_cluster(nodes=1, shards=1, settings="storage: {seal_bytes: 64KiB}\n")
    clocks, node = Clocks(cluster), cluster.nodes[0]
    clocks.set(node, -YEAR)
    clocks.start(node)
    cluster.wait_ready()

    def seal():
        before = node.metric("millrace_segment_sealed_total")

        def fill():  # Once their series are known, these rows may not fill the head.
            node.write("/write?precision=s", "".join(f"filler,id={n} v={n / 7} {NOW}\n" for n in range(5000)))
            return node.metric("millrace_segment_sealed_total") > before

        wait_until(fill, "the shard does not seal")

    put(cluster, f"stopped v=1 {NOW - YEAR}", f"wrong v=1 {NOW + 10 * YEAR}", f"wrong v=2 {NOW - YEAR}")
    seal()
    put(cluster, f"stopped v=2 {NOW}")
    assert (last(cluster, "stopped"), last(cluster, "wrong")) == (2, 2)
    seal()
    assert (last(cluster, "stopped"), last(cluster, "wrong")) == (2, 2)

    for number, ahead_s in enumerate((5 * YEAR, -10 * YEAR, 1200 - time.time()), 3):
        clocks.set(node, ahead_s)
        put(cluster, f"stopped v={number} {NOW + number}")
        assert last(cluster, "stopped") == number
    # A writer on this machine sends nanoseconds that look like milliseconds.
    assert node.post("/write", b"uptime v=1 1200000000000")[0] == 204
    assert values(cluster, "SELECT v FROM stopped") == [1, 2, 3, 4, 5]


def test_rows_without_timestamps_leave_nothing_in_flight(make_cluster):
    settings = "limits: {inflight_bytes: 4MiB, body_bytes: 1MiB}\n"
    node, = make_cluster(nodes=1, shards=1, workers=1, settings=settings).start().nodes
    body = "".join(f"tank,id={number} level=1\n" for number in range(5000)).encode()
    assert {node.post("/write", body)[0] for _ in range(40)} == {204}
