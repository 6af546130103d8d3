"""Remote write, remote read and /federate on one small site. tests/clients/test_prometheus.py has the real one."""
import itertools
import json
import random
import time
import urllib.parse

import pytest

from harness import prometheus_wire as wire, wait_until
from harness.prometheus_wire import STALE, bits, field, labels

ONE = [(1, bits(1))]
SPECIAL = [STALE, 0x7ff8000000000001, 0xfff0000000000123, 2**64 - 1, 1, *map(bits, (1e999, -1e999, -0.0, 0, 0.1))]
ALL = ("__name__", "=~", ".+")


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    cluster = make_shared_cluster(shards=2, settings=(
        "storage: {seal_bytes: 64KiB}\nlimits: {query_bytes: 4MiB, body_bytes: 4MiB}\n"
        "prometheus: {plain_tables: [prometheus, scraped]}\n")).start()
    return cluster


def send(node, *request):
    """Send like Prometheus, which retries after a 503."""
    def attempt():
        response = wire.send(node.http, *request)
        return response.status != 503 and response

    return wait_until(attempt, node.tail)


def write(site, db, series, version=1, more=b""):
    return send(site.nodes[0], f"/prometheus/{db}/api/v1/write", wire.pack(wire.write_message(series, version, more)),
                {"Content-Type": wire.TYPES[version]})


def written(response):
    return [response.status] + [int(response.headers[f"X-Prometheus-Remote-Write-{what}-Written"])
                                for what in ("Samples", "Histograms", "Exemplars")]


def remote_read(site, db, queries, streamed, headers=None, **times):
    body = wire.pack(wire.read_message(queries, streamed, **times))
    return send(site.nodes[1], f"/api/v1/read?db={db}", body, headers)


def read(site, db, *matchers, **options):
    """In both forms, which have to agree."""
    samples, chunks = (wire.results(remote_read(site, db, [matchers], form, **options))[0] for form in (False, True))
    assert samples == chunks
    return samples


def named(name):
    return "__name__", "=", name


def federate(site, db, *selectors):
    return send(site.nodes[2], f"/prometheus/{db}/federate?" + urllib.parse.urlencode({"match[]": selectors}, True))


@pytest.mark.parametrize("version", [1, 2])
def test_odd_series_come_back_and_bad_ones_harm_nobody(site, version):
    db = f"odd{version}"
    good = sorted((labels(name, **tags), list(enumerate(SPECIAL, -3))) for name, tags in [
        ("a:b", {}), ("a:b", {"table": "t", "time": "1", "value": 'x,y= "\\\n\0泵'}), ("a:b", {"long": "x" * 16000}),
        ("a:b", {f"l{i}": "v" for i in range(64)}), ("http.größe", {"service.name": "s"})])
    assert site.nodes[0].post(f"/write?db={db}", b'taken value="text" 1')[0] == 204
    for bad, word in [
            ((labels("m", **{"x" * 1025: "v"}), ONE), "exceeds 1024"), (((("a", "b"),), ONE), "missing"),
            ((labels("m", **{f"l{i}": "v" for i in range(65)}), ONE), "more than 64"), ((labels("m\0"), ONE), "NUL"),
            ((labels("m", **{f"l{i}": "v" * 1000 for i in range(20)}), ONE), "in total"), (((), ONE), "missing"),
            ((labels("m", a="\udce4"), ONE), "UTF-8"), ((labels("m", a="1") + (("a", "2"),), ONE), "duplicate tag"),
            ((labels("m"), [(2**62, 0)]), "milliseconds"), ((labels("taken"), ONE), "type conflict")]:
        response = write(site, db, [good[0], bad, *good[1:]], version)
        assert written(response) == [400, 50, 0, 0]
        assert response.body.startswith(b"series 2 ") and word in response.body.decode()
    # The same series: in another order, with an empty label and an exemplar.
    again = [(pairs[::-1] + (("none", ""),), samples) for pairs, samples in good]
    exemplar = field(2 + version, b"")
    response = write(site, db, again, version, exemplar)
    assert written(response) == [204 if version == 1 else 400, 50, 0, 0]
    assert (b"send_exemplars" in response.body) == (version == 2)
    assert b"missing" in write(site, db, [*again, ((), ONE)], version, exemplar).body
    assert written(write(site, db, again, version, field(5, field(1, 1)) + field(6, 1))) == [204, 50, 0, 0]  # Metadata.
    assert read(site, db, ALL) == good
    assert read(site, db, ("table", "=", "t"), ("value", "=~", r"x.*\x00.")) == [good[3]]
    classic = [(labels("http_gr__e", service_name="s"), good[4][1])]
    assert read(site, db, named("http_gr__e")) == classic
    assert read(site, db, ("service_name", "=", "s"), headers={"User-Agent": "Prometheus/2.42.0"}) == classic


def test_what_cannot_get_better_is_no_5xx(site):
    message = wire.write_message([(labels("m"), ONE)])
    body = wire.pack(message)
    for path, sent, headers, status, word in [
            ("write", wire.pack(b""), {}, 204, ""), ("write", b"", {}, 400, "Snappy"),
            ("write", message, {}, 400, "Snappy"), ("write", wire.pack(message + b"\x0a\x05"), {}, 400, "protobuf"),
            ("write", b"\x80\x80\x80\x03" + bytes(300_000), {}, 413, "limits.body_bytes"),
            ("write", body, {"Content-Type": wire.TYPES[2]}, 400, "Content-Type specifies 2.0"),
            ("write", body, {"Content-Type": wire.TYPES[1] + ";proto=v3"}, 415, "proto="),
            ("write", body, {"Content-Encoding": "zstd"}, 415, "snappy"), ("write", None, {}, 405, "POST"),
            ("write?db=%0a", body, {}, 400, "control"), ("read", b"\5", {}, 400, "Snappy"),
            ("read", wire.pack(field(2, 7)), {}, 400, "SAMPLES"),
            ("read", wire.pack(wire.read_message([[("a", "=~", "a.)|(b")]], True)), {}, 400, "regular expression"),
            ("read?db=typo", wire.pack(wire.read_message([[ALL]], True)), {}, 404, "typo"),
            ("targets", None, {}, 404, "not supported")]:
        response = send(site.nodes[0], "/api/v1/" + path, sent, headers)
        assert response.status == status and word in response.body.decode(), (path, response)
    assert read(site, "default", ALL) == []


def test_hundreds_of_new_metrics_in_one_request(site):
    series = [(labels(f"m{i:04}", job=str(i % 100)), ONE) for i in range(600)]
    assert written(write(site, "a+b%2Fc", series, 2)) == [204, 600, 0, 0]
    assert read(site, "a%2Bb/c", ("job", "=", "7")) == series[7::100]
    assert read(site, "a%2Bb/c", ("job", "!=", "7"), ("__name__", "=~", "m00.*")) == series[:7] + series[8:100]


def test_the_paths_of_influxdb_take_a_database_and_a_policy(site):
    def store(parameters, name):
        body = wire.pack(wire.write_message([(labels(name), now)]))
        assert send(site.nodes[0], "/api/v1/prom/write?db=moved&u=any&p=any" + parameters, body).status == 204

    def fetch(parameters):
        body = wire.pack(wire.read_message([[ALL]], False))
        return wire.results(send(site.nodes[1], "/api/v1/prom/read?db=moved&u=any&p=any" + parameters, body))[0]

    now = [(int(time.time()) * 1000, bits(1))]
    store("", "kept")
    statement = urllib.parse.quote("CREATE RETENTION POLICY week ON moved DURATION 7d REPLICATION 1")
    assert "error" not in site.nodes[0].post("/query?q=" + statement, b"")[1]
    store("&rp=week", "expiring")
    assert fetch("") == [(labels("kept"), now)]
    assert fetch("&rp=week") == read(site, "moved/week", ALL) == [(labels("expiring"), now)]
    assert send(site.nodes[0], "/prometheus/other/api/v1/prom/write", wire.pack(b"")).status == 404


def test_series_come_in_the_order_of_prometheus(site):
    series = sorted((labels(name, **{tag: value for tag, value in zip(("A", "B", "a", "ab"), values) if value}), ONE)
                    for name in ("m", "m2") for values in itertools.product(("", "1", "12"), repeat=4))
    assert write(site, "order", series[::-1]).status == 204
    assert read(site, "order", ALL) == series
    queries = [[named("m2"), ("A", "=", ""), ("a", "!~", "1|")], [named("none")], [ALL]]
    some = [one for one in series if {"A": "", **dict(one[0])}.items() >= {("__name__", "m2"), ("A", ""), ("a", "12")}]
    for streamed in (False, True):
        assert wire.results(remote_read(site, "order", queries, streamed), 3) == [some, [], series]


def test_lines_appear_as_metrics(site):
    assert site.nodes[0].post("/write?db=lines&encoding=bytes", "\n".join([
        'cpu,host-name=a load.1=-2i,on=true,big=18446744073709551615u,text="x" 1000000', "2°C,a.b=1,a_b=2 x=1 1000000",
        "scraped,at=\udce4 go_threads=1 1000000", "fast value=1 -1", "fast value=2 1000000", "fast value=3 1999999",
        "fast value=4 2000000", "a,s=1 b=2 1000000", "a,s=2 b=1 1000000", "a_b,s=1,__name__=a_b value=1 1000000",
    ]).encode(errors="surrogateescape"))[0] == 204
    assert read(site, "lines", ("host_name", "=", "a")) == [
        (labels("cpu_" + name, host_name="a"), [(1, bits(value))])
        for name, value in (("big", 2**64), ("load_1", -2), ("on", 1))]
    assert read(site, "lines", named("_2_C_x")) == [(labels("_2_C_x", a_b="2", a_b_="1"), ONE)]
    assert read(site, "lines", named("go_threads")) == [(labels("go_threads", at="ä"), ONE)]
    assert read(site, "lines", named("fast"), start=-1, end=1) == [(labels("fast"), [(-1, bits(1)), (1, bits(3))])]
    assert read(site, "lines", named("fast"), start=2, end=1) == []
    assert read(site, "lines", named("a_b"), ("s", "=", "2")) == [(labels("a_b", s="2"), ONE)]
    with pytest.raises(AssertionError, match="several fields have one metric name"):
        read(site, "lines", named("a_b"))
    assert read(site, "lines", ("__table__", "=", "a"), ("__field__", "=", "b"))[0][1] == [(1, bits(2))]


def test_a_series_that_has_changed_its_protocol_is_read_as_one(site):
    now = int(time.time()) * 1000 - 10_000
    assert write(site, "moved", [(labels("mem_used", host="a"), [(now, bits(1)), (now + 1, bits(2))])]).status == 204
    site.nodes[0].write("/write?db=moved&precision=ms", f"mem,host=a used=2i {now + 1}\nmem,host=a used=3i {now + 2}")
    assert read(site, "moved", named("mem_used")) == [
        (labels("mem_used", host="a"), [(now + at, bits(at + 1)) for at in range(3)])]
    assert federate(site, "moved", "mem_used").body.decode().splitlines()[1:] == [
        f'mem_used{{host="a",instance=""}} 3 {now + 2}']


def test_federate_gives_each_live_series_once(site):
    now = int(time.time()) * 1000 - 10_000
    assert write(site, "live", [
        (labels("up", instance="a", job="j"), [(now - 1, STALE), (now, bits(0.1)), (now + 3_600_000, 0)]),
        (labels("up", instance="gone"), [(now - 1, 0), (now, STALE)]), (labels("up"), [(now - 300_000, 0)]),
        (labels("a.b", **{"c.d": '"\\\n'}), [(now, bits(1e999))]), (labels("other"), [(now, 0)])]).status == 204
    response = federate(site, "live", "up", '{job=~"j|%s"}' % ("x" * 3000), '{"a.b"}')
    assert response.headers["Content-Type"].startswith("text/plain; version=0.0.4")
    assert response.body.decode() == (f'# TYPE a_b untyped\na_b{{c_d="\\"\\\\\\n",instance=""}} +Inf {now}\n'
                                      f'# TYPE up untyped\nup{{instance="a",job="j"}} 0.1 {now}\n')
    assert [federate(site, "live", *texts).status for texts in ([], ["rate(up[1m])"], ["none"])] == [400, 400, 200]


def test_influxql_skips_stale_markers(site):
    assert write(site, "both", [(labels("m"), [(1, bits(1)), (2, STALE), (3, bits(3)), (4, STALE)])]).status == 204
    text = "SELECT count(value), mean(value), last(value) FROM m; SELECT value FROM m; SELECT difference(value) FROM m"
    response = json.loads(send(site.nodes[1], "/query?db=both&epoch=ms&q=" + urllib.parse.quote(text)).body)
    assert [one["series"][0]["values"] for one in response["results"]] == [[[0, 2, 2, 3]], [[1, 1], [3, 3]], [[3, 2]]]


@pytest.mark.parametrize("db, fields, rows, value", [("wide", 100, 3000, "{}i"), ("texts", 8, 1000, '"{:0400}"')])
def test_pages_of_an_export_fit_a_small_query_limit(site, db, fields, rows, value):
    lines = ["m " + ",".join(f"f{i:02}={value.format(row)}" for i in range(fields)) + f" {row}" for row in range(rows)]
    assert site.nodes[0].post(f"/write?db={db}", "\n".join(lines).encode())[0] == 204
    exported = site.run("export", "--db", db, "--format", "jsonl")
    assert exported.returncode == 0, exported.stderr
    assert len(exported.stdout.splitlines()) == rows


def test_bits_outlast_compaction_and_export_and_a_long_series_is_one_frame(site):
    def compacted():
        return [next(line for line in node.get("/metrics")[1].splitlines()
                     if line.startswith("millrace_segment_compacted_total")) for node in site.nodes]

    def write_part():
        assert send(site.nodes[0], "/api/v1/write?db=bits", part).status == 204
        return all(now != then for now, then in zip(compacted(), before))

    rand, before = random.Random(1), compacted()
    times = itertools.accumulate(rand.choice((1, 1, 1, 2)) for _ in range(75_000))
    # Decimals and noise have different codecs. The noise makes a frame of over half a megabyte.
    samples = [(1_700_000_000_000 + ms, rand.choice(SPECIAL) if ms % 50 == 0 else
                rand.getrandbits(64) if ms > 7000 else bits(ms // 100 / 10)) for ms in times]
    assert written(write(site, "bits", [(labels("m"), samples)])) == [204, len(samples), 0, 0]
    part = wire.pack(wire.write_message([(labels("m"), samples[:20_000])]))
    wait_until(write_part, "nothing was compacted")
    exported = site.run("export", "--db", "bits", "--format", "jsonl")
    assert exported.returncode == 0, exported.stderr
    assert site.run("import", "--db", "copy", "--format", "jsonl", "-", data=exported.stdout).returncode == 0
    assert wire.results(remote_read(site, "copy", [[ALL]], True)) == [[(labels("m"), samples)]]
    response = remote_read(site, "copy", [[ALL]] * 4, False)
    assert response.status == 400 and b"limits.query_bytes" in response.body and b"STREAMED" in response.body


def test_a_series_that_fits_no_frame_is_refused(site):
    rand = random.Random(2)
    for start in range(0, 600_000, 50_000):
        lines = "".join(f"m value={rand.random() * 10.0 ** rand.randint(-99, 99)} {ms}\n"
                        for ms in range(start, start + 50_000))
        assert send(site.nodes[0], "/write?db=long&precision=ms", lines.encode(),
                    {"Content-Encoding": "identity"}).status == 204
    response = remote_read(site, "long", [[ALL]], True)
    assert response.status == 400 and b"too long for one frame" in response.body
    assert b"limits.query_bytes" in response.body
    assert len(read(site, "long", ALL, start=0, end=999)[0][1]) == 1000
