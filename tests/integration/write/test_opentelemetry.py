"""OTLP and native histograms on one small site. tests/clients/test_opentelemetry.py has a real SDK."""
import collections
import gzip
import json
import math
import random
import socket
import struct
import time
import urllib.parse

import pytest

from harness import TIMEOUT, must, otlp_wire as otlp, prometheus_wire as wire, wait_until
from harness.otlp_wire import metric, point, request
from harness.prometheus_wire import STALE, bits, field, labels
from harness.rules import api

NOW = int(time.time()) * 1000
OVEN = {"service.namespace": "north", "service.name": "oven", "service.instance.id": "7"}
both = pytest.mark.parametrize("encoding", otlp.TYPES)


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    return make_shared_cluster(nodes=1, shards=2, settings=(
        "limits: {body_bytes: 4MiB, future: 1h}\notlp: {promote: [hall.name, k8s.pod]}\n")).start()


def send(site, path, body, encoding="protobuf", **headers):
    """Send like an exporter, which retries after a 503."""
    def attempt():
        response = wire.send(site.nodes[0].http, path, body, {
            "Content-Type": otlp.TYPES.get(encoding, encoding), "Content-Encoding": "identity",
            **{name.replace("_", "-"): value for name, value in headers.items()}})
        return response.status != 503 and response

    return wait_until(attempt, site.nodes[0].tail)


def export(site, db, message, encoding="protobuf"):
    """The number of rejected points, and the reason."""
    response = send(site, f"/v1/metrics?db={db}", otlp.encode(message, encoding), encoding)
    assert (response.status, response.headers["Content-Type"]) == (200, otlp.TYPES[encoding]), response
    if encoding == "json":
        partial = json.loads(response.body).get("partialSuccess", {})
        return int(partial.get("rejectedDataPoints", 0)), partial.get("errorMessage", "")
    partials = wire.Message(response.body).inner(1)
    return next(((each.numbers[1], each.parts[2][0].decode()) for each in partials), (0, ""))


def reason(response):
    if response.headers["Content-Type"] == otlp.TYPES["json"]:
        return json.loads(response.body)["message"]
    return wire.Message(response.body).parts[2][0].decode()


def read(site, db):
    body = wire.pack(wire.read_message([[("__name__", "=~", ".+")]], False))
    return dict(wire.results(wire.send(site.nodes[0].http, f"/api/v1/read?db={db}", body))[0])


def query(site, db, expression):
    form = urllib.parse.urlencode({"db": db, "query": expression, "time": NOW // 1000})
    return json.loads(wire.send(site.nodes[0].http, "/api/v1/query?" + form).body)["data"]["result"]


def remote_write(site, db, version, name, histograms, samples=(), **tags):
    more = b"".join(field(5 - version, each) for each in histograms)
    response = send(site, f"/api/v1/write?db={db}",
                    wire.pack(wire.write_message([(labels(name, **tags), list(samples))], version, more)),
                    wire.TYPES[version], Content_Encoding="snappy")
    counts = [int(response.headers[f"X-Prometheus-Remote-Write-{what}-Written"]) for what in ("Samples", "Histograms")]
    return response.status, *counts, response.body.decode()


@both
def test_each_type_becomes_the_series_of_prometheus_and_a_repeat_changes_nothing(site, encoding):
    odd = {"a_b": "y", "a.b": "x", "2nd": True, "_own": 2.5, "n": -7, "list": ["p\"", 1, {"z": 1, "a": False}],
           "empty": "", "job": "mine", "__name__": "no", "größe": "泵\n", "k8s.pod": "own"}
    message = request([
        metric("labels", "gauge", [{**point(0, odd, asDouble=-0.0), "timeUnixNano": str(NOW * 10**6 + 999_999)}]),
        metric("oven.energy", "sum", [point(NOW - 1, asInt="5"), point(NOW, flags=1)], "J", isMonotonic=True),
        metric("loaves", "sum", [point(NOW, asInt=-2**53)], "{loaf}", isMonotonic=True, aggregationTemporality=1),
        metric("温度", "gauge", [point(NOW, asDouble="-Infinity")], "Cel"),
        metric("bake", "histogram", [point(NOW, {"le": "x"}, count="6", sum=2.5, explicitBounds=[0.005, 1],
                                           bucketCounts=[1, 2, 3])], "s"),
        metric("plain", "histogram", [point(NOW, count=4)]),
        metric("wait", "summary", [point(NOW, count=2, quantileValues=[{"value": 1}, {"quantile": 0.5, "value": 3}])]),
    ], {**OVEN, "host.name": "panel", "hall.name": "A", "k8s.pod": "p"})

    def series(name, value, **more):
        usual = {"job": "north/oven", "instance": "7", "hall_name": "A", "k8s_pod": "p"}
        return labels(name, **{**usual, **more}), value if isinstance(value, list) else [(NOW, bits(value))]

    expected = dict([
        series("labels", -0.0, a_b="x;y", key_2nd="true", key_own="2.5", n="-7", list='["p\\"",1,{"a":false,"z":1}]',
               exported_job="mine", exported___name__="no", größe="泵\n", k8s_pod="own"),
        series("oven_energy_joules_total", [(NOW - 1, bits(5)), (NOW, STALE)]),
        series("loaves", -2**53, temporality="delta"), series("温度_celsius", -math.inf),
        *(series("bake_seconds_bucket", count, le=le, exported_le="x")
          for le, count in [("0.005", 1), ("1", 3), ("+Inf", 6)]),
        series("bake_seconds_count", 6, exported_le="x"), series("bake_seconds_sum", 2.5, exported_le="x"),
        series("plain_bucket", 4, le="+Inf"), series("plain_count", 4),
        series("wait", 1, quantile="0"), series("wait", 3, quantile="0.5"), series("wait_count", 2),
        series("wait_sum", 0),
        series("target_info", [(NOW - 1, bits(1)), (NOW, bits(1))], host_name="panel")])
    for _ in range(2):
        assert export(site, encoding, message, encoding) == (0, "")
        assert read(site, encoding) == expected
    (joined,) = query(site, encoding, "plain_count * on (job, instance) group_left (host_name) target_info")
    assert joined["metric"]["host_name"] == "panel" and joined["value"][1] == "4"


def test_target_info_covers_each_point_of_a_long_batch(site):
    start = (NOW // 60000 - 1000) * 60000
    edges = [start + minute * 60000 + ms for minute in range(0, 1000, 7) for ms in (10, 50000)]
    times = [*edges, start + 20, start + 49999]
    random.Random(1).shuffle(times)
    late = point(NOW + 10**7, asInt=1)
    for db, batch in [("long", times), ("short", [start + 20, *edges[:4]])]:
        points = [point(ms, asInt=1) for ms in batch]
        assert export(site, db, request([metric("m", "gauge", [*points, late])], {**OVEN, "os": "x"}))[0] == 1
    found = {db: {ms for ms, _ in read(site, db)[labels("target_info", job="north/oven", instance="7", os="x")]}
             for db in ("long", "short")}
    assert set(edges) <= found["long"] <= set(times) and found["short"] == set(edges[:4])


def test_machines_without_an_instance_id_do_not_share_a_series(site):
    resources = [request([metric("m", "gauge", [point(NOW, asInt=value)])], {"service.name": "s", **more})
                 for value, more in enumerate([{"host.name": "a"}, {"host.name": "b"}, {}])]
    assert export(site, "hosts", {"resourceMetrics": [each["resourceMetrics"][0] for each in resources]}) == (0, "")
    assert set(read(site, "hosts")) == {
        labels("m", job="s"), *(labels("m", job="s", instance=host) for host in "ab"),
        *(labels("target_info", job="s", instance=host, host_name=host) for host in "ab")}


@both
def test_different_points_of_a_request_do_not_overwrite_each_other(site, encoding):
    db = f"conflict-{encoding}"
    first = point(NOW, {"a": 1, "b": 2}, asInt=1)
    later = {**first, "timeUnixNano": str(NOW * 10**6 + 1)}
    for pid, other, count in [(1, first, 0), (1, point(NOW, {"b": 2, "a": 1}, asInt=2), 1), (1, later, 1),
                              (2, first, 1), (2, point(NOW - 1, {"a": 1, "b": 2}, asInt=3), 0)]:
        parts = [request([metric("m", "gauge", [each])], {"pid": own}) for own, each in [(1, first), (pid, other)]]
        rejected, why = export(site, db, {"resourceMetrics": [each["resourceMetrics"][0] for each in parts]}, encoding)
        assert (rejected, "otlp.promote" in why) == (count, count == 1), (pid, other, why)
    assert read(site, db) == {labels("m", a="1", b="2"): [(NOW - 1, bits(3)), (NOW, bits(1))]}


def test_streams_that_share_a_series_across_requests_are_rejected(site):
    node = site.nodes[0]
    before = node.metric("millrace_otlp_conflicts_total")

    def rejections(name, kind, steps, **members):
        """Each step has a second, a value, a start time, resource attributes and the name of a scope."""
        found = []
        for second, value, start, resource, scope in steps:
            message = request([metric(name, kind, [point(NOW + second * 1000, asInt=value, startTimeUnixNano=start)],
                                      **members)], {**resource, **OVEN})
            message["resourceMetrics"][0]["scopeMetrics"][0]["scope"] = {"name": scope}
            rejected, why = export(site, "streams", message, "json")
            assert rejected == bool(why) and (not why or f'"{name}": several streams' in why), why
            found += [second] * bool(why)
        return found

    forks = [(i, i, 1 + i % 2, {}, "s") for i in range(9)]
    assert rejections("forks", "sum", forks) == [7]
    assert rejections("pids", "gauge", [(i, i, 0, {"pid": i % 2}, "s") for i in range(9)]) == [7]
    assert rejections("scopes", "gauge", [(i, i, 0, {}, "st"[i % 2]) for i in range(9)]) == [7]
    assert rejections("clones", "gauge", [(0, 1, 0, {}, "s"), (0, 2, 0, {}, "s")]) == [0]
    assert rejections("equal", "sum", [(0, 1, start, {}, "s") for start in (1, 1, 2)], aggregationTemporality=1) == [0]
    assert rejections("deltas", "sum", forks, aggregationTemporality=1) == rejections("starts", "gauge", forks) == []
    orders = [{"a": 1, "b": 2}, {"b": 2, "a": 1}]
    assert rejections("order", "sum", [(i, i, 1, orders[i % 2], "s") for i in range(9)]) == []
    stored = read(site, "streams")
    assert stored[labels("forks", job="north/oven", instance="7")] == [
        (NOW + i * 1000, bits(i)) for i in range(9) if i != 7]
    assert stored[labels("clones", job="north/oven", instance="7")] == [(NOW, bits(1))]
    assert node.metric("millrace_otlp_conflicts_total") == before + 5
    assert 'database "streams", job "north/oven", instance "7", metric "forks": several' in node.log.read_text()
    wait_until(lambda: "its own service.instance.id" in site.run("status").stdout, "the status is silent")


@both
def test_a_bad_point_is_reported_and_loses_nothing_else(site, encoding):
    db, node = f"bad-{encoding}", site.nodes[0]
    node.write(f"/write?db={db}", 'taken value="text" 1')
    good = [point(NOW, {"id": i}, asInt=i) for i in range(999)]
    nested = [[[[[[[[[[1]]]]]]]]]]
    cases = [
        ("gauge", point(NOW), "no value"), ("gauge", point(0, asInt=1), "no timestamp"),
        ("gauge", point(NOW // 1000, asInt=1), "in nanoseconds"),
        ("gauge", point(NOW + 10**7, asInt=1), "limits.future"), ("gauge", point(10**13, asInt=1), "2262"),
        ("gauge", point(NOW, {"..": 1}, asInt=1), "no letter"), ("gauge", point(NOW, {"a": nested}, asInt=1), "nested"),
        ("gauge", point(NOW, {"a": "x" * 20000}, asInt=1), "in total"),
        ("gauge", point(NOW, {"a" * 1025: 1}, asInt=1), "exceeds 1024"),
        ("histogram", point(NOW, {f"l{i}": i for i in range(62)}), "more than 64"),
        ("histogram", point(NOW, explicitBounds=[2, 1], bucketCounts=[1, 1, 1]), "ascend"),
        ("histogram", point(NOW, explicitBounds=[1, 2], bucketCounts=[1, 1]), "needs 3 counts"),
        ("histogram", point(NOW, count=2, explicitBounds=[1], bucketCounts=[1, 2]), "the count is 2"),
        ("histogram", point(NOW, explicitBounds=[*range(513)], bucketCounts=[0] * 514), "more than 512"),
        ("exponentialHistogram", point(NOW, scale=-11), "scale -11"),
        ("exponentialHistogram", point(NOW, count=1, positive={"bucketCounts": [2]}), "the count is 1")]
    bad = [(metric("bad", kind, [each]), word) for kind, each, word in cases] + [
        (metric("bad", "sum", good[:1], aggregationTemporality=0), "aggregationTemporality"),
        (metric("", "gauge", good[:1], "s"), "no letter"), (metric("taken", "gauge", good[:1]), "type conflict")]
    before = node.metric("millrace_otlp_rejected_points_total")
    for each, word in bad:
        points = good if word == "limits.future" else good[:2]
        message = request([metric("good", "gauge", points[:1]), each, metric("good", "gauge", points[1:])],
                          {**OVEN, "os": "linux"})
        rejected, why = export(site, db, message, encoding)
        assert rejected == 1 and word in why and f'"{each["name"]}"' in why and "relabel" not in why, (word, why)
    assert collections.Counter(dict(pairs)["__name__"] for pairs in read(site, db)) == {"good": 999, "target_info": 1}
    assert node.metric("millrace_otlp_rejected_points_total") == before + len(bad)
    wait_until(lambda: any(each["subject"].endswith("port otlp") and each["database"] == db
                           for each in node.status()["problems"]), lambda: node.status()["problems"])
    wait_until(lambda: any((each["kind"], each["database"]) == ("otlp", db) for each in node.status()["task_problems"]),
               "the task problems lack it")
    assert "otlp: rejected 1 of " in node.log.read_text()


def test_json_whose_points_are_under_an_unknown_name_gets_a_warning(site):
    good = request([metric("m", "gauge", [point(NOW, asInt=1, exemplars=[point(NOW, asInt=1)], novel=1)])])
    assert export(site, "typo", {"novel": 1, **good, "later": 1}, "json") == (0, "")
    before = site.nodes[0].metric("millrace_otlp_rejected_points_total")
    names = ["resourceMetrics", "scopeMetrics", "metrics", "gauge", "dataPoints"]
    bad = {name.upper(): json.loads(json.dumps(good).replace(name, name.upper())) for name in names}
    for name, message in {**bad, "temperature": {"temperature": 21}}.items():
        assert export(site, "typo", message, "json")[1].startswith(f'JSON: "{name}" before byte ')
    assert site.nodes[0].metric("millrace_otlp_rejected_points_total") == before + len(bad) + 1
    assert send(site, "/v1/metrics/try", b'{"temperature":21}', "json").status == 400


def test_a_string_that_javascript_cut_within_a_character_loses_only_its_point(site):
    points = [point(NOW, {"a": text}, asInt=1) for text in ("\ud83d", "\ud83d\u00e4", "\ude00", "\U0001f600")]
    rejected, why = export(site, "cut", request([metric("m", "gauge", points)]), "json")
    assert rejected == 3 and "UTF-8" in why
    assert list(read(site, "cut")) == [labels("m", a="\U0001f600")]


def test_an_oversized_target_info_and_a_rounded_integer_are_counted(site):
    rejected, why = export(site, "info", request([metric("m", "gauge", [point(NOW, asInt=2**53 + 1)])],
                                                 {**OVEN, "args": ["x" * 20000]}))
    assert rejected == 0 and "target_info" in why
    assert list(read(site, "info").values()) == [[(NOW, bits(2**53))]]
    assert site.nodes[0].metric("millrace_otlp_rounded_points_total") == 1


def test_paths_gzip_and_chunks(site):
    paths = ["/prometheus/paths/v1/metrics", "/api/v1/otlp/v1/metrics?db=paths", "/opentelemetry/v1/metrics?db=paths"]
    for at, path in enumerate(paths):
        # This JSON takes several turns.
        message = request([metric("m", "gauge", [point(NOW - at, {"a": "\\" * 9000}, asInt=1)] * 40)])
        for encoding in otlp.TYPES:
            body = gzip.compress(otlp.encode(message, encoding))
            response = send(site, path, iter([body[:9], body[9:]]), encoding, Content_Encoding="gzip")
            assert (response.status, response.body) == (200, b"{}\n" if encoding == "json" else b"")
    assert read(site, "paths") == {labels("m", a="\\" * 9000): [(NOW - at, bits(1)) for at in (2, 1, 0)]}


def test_a_bad_request_gets_a_status_in_its_own_encoding_and_stores_nothing(site):
    message = request([metric("m", "gauge", [point(NOW, asInt=1)])])
    binary, text = (otlp.encode(message, encoding) for encoding in otlp.TYPES)
    for path, body, encoding, headers, status, word in [
            ("metrics", binary + field(1, field(2, b"\x12\x05")), "protobuf", {}, 400, "truncated"),
            ("metrics", text, "protobuf", {}, 400, "protobuf"), ("metrics", text[:-1], "json", {}, 400, "JSON"),
            ("metrics", text.replace(b":1}", b":1.5}"), "json", {}, 400, "asInt must be an integer"),
            ("metrics", b'{"resourceLogs":[]}', "json", {}, 400, "only metrics"),
            ("metrics", binary, "application/grpc", {}, 415, "gRPC"),
            ("metrics", text, "json", {"Content_Encoding": "zstd"}, 415, "gzip"),
            ("metrics", gzip.compress(bytes(5 << 20)), "json", {"Content_Encoding": "gzip"}, 413, "exceeds"),
            ("metrics", None, "json", {}, 405, "POST"), ("logs", text, "json", {}, 404, "OTEL_LOGS_EXPORTER=none"),
            ("traces", binary, "protobuf", {}, 404, "only metrics")]:
        response = send(site, f"/v1/{path}?db=never", body, encoding, **headers)
        assert response.status == status and word in reason(response), (word, response)
    assert send(site, "/v1/metrics?db=never", b"").status == 200
    assert "never" not in site.run("db", "list").stdout


def test_an_exporter_with_a_wrong_path_counts_as_a_failure(site):
    before = site.nodes[0].metric("millrace_otlp_failed_requests_total")
    for path, agent in [("/", "OTel-OTLP-Exporter-Python/1"), ("/prometheus/d", "OTel OTLP Exporter Go/1"),
                        ("/v1/metrics/v1/metrics", "Collector")]:
        response = send(site, path, b"", User_Agent=agent)
        assert response.status == 404 and "/prometheus/DATABASE/v1/metrics" in reason(response)
    assert send(site, "/other", b"").status == 404
    assert site.nodes[0].metric("millrace_otlp_failed_requests_total") == before + 3


def test_a_grpc_client_gets_no_frame_that_would_reset_its_backoff(site):
    with socket.create_connection(("127.0.0.1", site.nodes[0].http), TIMEOUT) as connection:
        connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0")
        with connection.makefile("rb") as stream:
            assert stream.read().startswith(b"HTTP/1.1 505 ")
    assert "OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf" in site.nodes[0].log.read_text()


def test_try_lists_rows_and_reasons_and_leaves_no_trace(site):
    node = site.nodes[0]
    node.write("/write?db=other", 'taken value="text" 1')
    counters = ["millrace_ingest_rejected_rows_total", "millrace_otlp_rejected_points_total",
                "millrace_otlp_points_total", "millrace_otlp_failed_requests_total"]
    before = list(map(node.metric, counters))
    body = otlp.protobuf(request([metric("taken", "gauge", [point(NOW, {"a.b": 'x"'}, asDouble=0.5)])], OVEN))
    response = send(site, "/v1/metrics/try?db=tried", body)
    assert (response.status, response.body.decode()) == (200, (
        f'taken{{a_b="x\\"",job="north/oven",instance="7"}} 0.5 {NOW}\n'
        "# data points: 1, rejected: 0, rows: 1; nothing was stored\n"))
    response = send(site, "/v1/metrics/try?db=other", body)
    assert response.status == 400 and response.body.startswith(b'# rejected: metric "taken": type conflict')
    assert send(site, "/v1/metrics/try", b"\n").status == 400
    assert "tried" not in site.run("db", "list").stdout and list(map(node.metric, counters)) == before


def test_exponential_histograms_give_equal_rows_and_close_quantiles_by_every_protocol(site):
    generator, scale, everything = random.Random(142), 3, []
    for instance, median in enumerate((0.002, 0.03, 0.9)):
        values = [generator.lognormvariate(math.log(median), 0.5) for _ in range(1000)]
        everything += values
        found = collections.Counter(math.ceil(math.log2(value) * 2**scale) for value in values)
        first, total = min(found), sum(values)
        counts = [found[index] for index in range(first, max(found) + 1)]
        message = request([metric("bake", "exponentialHistogram", [point(
            NOW, {"id": instance}, count=1000, sum=total, scale=scale,
            positive={"offset": first - 1, "bucketCounts": counts})], "s")])
        for encoding in otlp.TYPES:
            assert export(site, f"q-{encoding}", message, encoding) == (0, "")
        for version in 1, 2:
            spans = [(first, counts[:3]), (0, []), (0, counts[3:])]
            histogram = otlp.native(NOW, 1000, total, scale, spans, as_floats=version == 2)
            assert remote_write(site, f"q-{version}", version, "bake_seconds", [histogram], id=str(instance)) == (
                204, 0, 1, "")
    rows = read(site, "q-json")
    assert len(rows) == 3 * 65 and all(read(site, f"q-{other}") == rows for other in ("protobuf", 1, 2))
    for pairs, samples in rows.items():  # Each bound that is stored has its exact count.
        if (tags := dict(pairs)).get("le"):
            own = everything[int(tags["id"]) * 1000:][:1000]
            assert samples == [(NOW, bits(sum(value <= float(tags["le"]) for value in own)))]
    for rank in 0.1, 0.5, 0.9, 0.99:
        (result,) = query(site, "q-1", f"histogram_quantile({rank}, sum by (le) (bake_seconds_bucket))")
        assert float(result["value"][1]) == pytest.approx(sorted(everything)[int(rank * 3000)], rel=0.15)


@pytest.mark.parametrize("version", [1, 2])
def test_native_histograms_that_are_custom_negative_stale_or_bad(site, version):
    db = f"native{version}"
    custom = otlp.native(1, 9, 4.5, -53, [(0, [2]), (1, [3, 4])], more=field(16, struct.pack("<3d", -1, 0.25, 2**20)))
    assert remote_write(site, db, version, "c", [custom], [(1, bits(7))]) == (204, 1, 1, "")
    assert read(site, db) == {pairs: [(1, bits(value))] for pairs, value in [
        (labels("c"), 7), (labels("c_count"), 9), (labels("c_sum"), 4.5), (labels("c_bucket", le="-1.0"), 2),
        (labels("c_bucket", le="0.25"), 2), (labels("c_bucket", le="1.048576e+06"), 5),
        (labels("c_bucket", le="+Inf"), 9)]}
    below_zero = field(6, 1) + field(8, field(2, 2)) + field(9, b"\4\2")  # Five negative values, and one 0.
    status, *written, text = remote_write(site, db, version, "n", [otlp.native(1, 10, -1, 0, [(1, [4])],
                                                                               more=below_zero)])
    assert (status, written) == (400, [0, 0]) and "buckets are rejected" in text and "add n=-" in text, text
    assert {pairs: samples for pairs, samples in read(site, db).items() if pairs[0][1].startswith("n_")} == {
        labels("n_count"): [(1, bits(10))], labels("n_sum"): [(1, bits(-1))]}
    low = otlp.native(1, 1000, -1, 0, [(1, [994])], more=below_zero)
    stale = b"\x19" + struct.pack("<Q", STALE) + field(15, 2)
    assert remote_write(site, db, version, "e", [low, stale]) == (204, 0, 2, "")
    rows = {pairs: samples for pairs, samples in read(site, db).items() if pairs[0][1].startswith("e_")}
    assert len(rows) == 95 and all(samples[1] == (2, STALE) for samples in rows.values())
    assert [rows[labels("e_bucket", le=le)][0][1] for le in ("0.0", "1.4142135623730951", "2.0")] == [
        bits(6), bits(6), bits(1000)]
    for bad, word in [(otlp.native(1, 1, 1, 0, [(0, [-1])]), "count -1"), (otlp.native(1, 1, 1, 99, []), "scale 99"),
                      (otlp.native(1, 1, 1, 0, [(0, [1])], more=field(12, 0)), "differ in length"),
                      (otlp.native(1, 1, 1, -53, [(1, [1])]), "without a bound"), (b"\x0a", "protobuf"),
                      (otlp.native(1, 1, 1, -53, [(0, [2])]), "the count is 1"),
                      (otlp.native(1, 1, 1, -53, [], more=field(6, 1)), "zero bucket"),
                      (otlp.native(1, 1, 1, -53, [], more=field(8, field(2, 1)) + field(9, b"\2")), "negative"),
                      (otlp.native(2**62, 0, 0, 0, []), "milliseconds")]:
        status, *written, text = remote_write(site, db, version, "e", [bad, low])
        assert (status, written) == (400, [0, 1]) and text.startswith('series 1 "e"') and word in text, text


def test_a_point_counts_once_however_many_of_its_series_the_shards_refuse(make_cluster):
    site = make_cluster(nodes=1, shards=2, settings="storage: {series_max: 1000}\n").start()
    points = [point(NOW, {"id": i}) for i in range(40)]
    rejected, why = export(site, "full", request([metric("h", "exponentialHistogram", points)]))
    rows = collections.Counter(dict(pairs)["id"] for pairs in read(site, "full"))
    assert 0 < rejected == 40 - sum(count == 94 for count in rows.values()) and "series" in why


def test_a_stored_setting_promotes_attributes_without_a_restart(make_cluster):
    site = make_cluster(nodes=1, shards=1).start()
    must(site.nodes[0].run("config", "set", "otlp.promote=os.type"))
    message = request([metric("m", "gauge", [point(NOW, asInt=1)])], {"os.type": "linux", "pid": 1})
    wait_until(lambda: export(site, "d", message) and labels("m", os_type="linux") in read(site, "d"), "no label")


def test_stored_settings_separate_scopes_and_fit_histograms(make_cluster):
    site = make_cluster(nodes=1, shards=1).start()
    node = site.nodes[0]
    scopes = {"resourceMetrics": [{"scopeMetrics": [
        {"scope": {"name": name, "version": "1"}, "metrics": [metric("m", "gauge", [point(NOW, asInt=value)])]}
        for value, name in enumerate("ab")]}]}
    rejected, why = export(site, "shared", scopes)
    assert rejected == 1 and "otlp.promote (otel.scope.name" in why, why

    # 100 batches of 21,250 to 22,190 seconds.
    batches = request([metric("batch", "exponentialHistogram", [point(
        NOW, count=100, sum=2172000.0, scale=5, positive={"offset": 460, "bucketCounts": [50, 50]})], unit="s")])
    rejected, why = export(site, "coarse", batches)
    assert rejected == 1 and "add batch_seconds=19000..25000 to prometheus.histogram_ranges" in why, why
    assert read(site, "coarse") == {labels("batch_seconds_count"): [(NOW, bits(100))],
                                    labels("batch_seconds_sum"): [(NOW, bits(2172000))]}
    assert node.metric("millrace_ingest_inexact_histograms_total") == 1

    assert "LOW..HIGH" in node.run("config", "set", "prometheus.histogram_ranges=batch_seconds=9..1").stderr
    must(node.run("config", "set", "otlp.promote=otel.scope.name",
                  "prometheus.histogram_ranges=batch_seconds=19000..25000"))
    wait_until(lambda: export(site, "fine", batches) == (0, ""), node.tail)
    median = api(node, "query", db="fine", query="histogram_quantile(0.5, batch_seconds_bucket)", time=NOW / 1000)
    assert float(median["result"][0]["value"][1]) == pytest.approx(21720, rel=0.01)
    assert export(site, "apart", scopes) == (0, "")
    assert read(site, "apart") == {labels("m", otel_scope_name=name): [(NOW, bits(value))]
                                   for value, name in enumerate("ab")}


def test_counter_functions_refuse_deltas_wherever_they_are_computed(site):
    def loaves(oven, kind, values, **more):
        points = [point(NOW - 60_000 * age, {"oven": oven, **more}, asInt=value)
                  for age, value in zip((2, 1, 0), values)]
        return metric("loaves", "sum", points, aggregationTemporality=kind)

    def responses(expression):
        end = NOW // 1000
        for path, times in (("query", {"time": end}), ("query_range", {"start": end - 60, "end": end, "step": 60})):
            form = urllib.parse.urlencode({"db": "increments", "query": expression, **times})
            yield json.loads(wire.send(site.nodes[0].http, f"/api/v1/{path}?{form}").body)

    def values(expression):
        return [(each["metric"], float(each["value"][1])) for each in query(site, "increments", expression)]

    assert export(site, "increments", request([
        loaves("a", 1, (5, 3, 4)), loaves("b", 2, (0, 600, 1200)),
        loaves("c", 2, (0, 1200, 2400), temporality="cumulative")], OVEN)) == (0, "")
    many = ", ".join(f"l{n}" for n in range(32))
    for function in ("rate", "irate", "increase", "resets"):
        for shape in ("F(loaves[5m])", "sum(F(loaves[5m]))", "max by (job) (F(loaves[5m]))", "topk(1, F(loaves[5m]))",
                      "sum by (temporality) (F(loaves[5m]))", "sum without (oven, temporality) (F(loaves[5m]))",
                      f"sum by ({many}) (F(loaves[5m]))", "F(loaves[5m] @ end())", "F((loaves)[5m:1m])",
                      'sum(F({__name__=~"loaves|target_info"}[5m]))', "max_over_time(F(loaves[5m])[1h:100ms])"):
            for response in responses(shape.replace("F", function)):
                error = response.get("error", "")
                assert f'{function} needs a counter, but "loaves"' in error and "sum_over_time" in error, shape

    counters = 'irate(loaves{temporality!="delta"}[5m])'
    assert values(f"sum({counters})") == [({}, 30)]
    assert values(f"sum without (oven, temporality, job, instance) ({counters})") == [({}, 30)]
    assert values(f"sum by (temporality) ({counters})") == [({}, 10), ({"temporality": "cumulative"}, 20)]
    assert [value for _, value in values(f"topk(1, {counters})")] == [20]
    assert values('sum(sum_over_time(loaves{oven="a"}[5m]))') == [({}, 12)]
    assert len(values("rate(sum_over_time(loaves[5m])[5m:1m])")) == 3
