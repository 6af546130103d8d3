"""The Prometheus query API on one small site: Grafana's requests, parameters, errors and limits."""
import gzip
import json
import time
import urllib.parse

import pytest

from harness import prometheus_wire as wire, wait_until

START = 1_700_000_040  # A multiple of a minute.
END = START + 600
BASE = "/prometheus/plant/api/v1/"
FORM = {"Content-Type": "application/x-www-form-urlencoded", "Content-Encoding": "identity"}


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    cluster = make_shared_cluster(shards=3, settings=(
        "storage: {seal_bytes: 64KiB}\nlimits: {query_bytes: 4MiB}\nprometheus: {lookback: 10m}\n")).start()
    counters = [(wire.labels("parts_total", job=f"line{i % 2}", instance=f"m{i}"),
                 [(1000 * at, wire.bits((i + 1) * (at - START + 3600))) for at in range(START - 300, END + 1, 15)])
                for i in range(6)]
    gone = (wire.labels("gone"), [(1000 * START, wire.bits(1)), (1000 * START + 60_000, wire.STALE)])
    body = wire.pack(wire.write_message([*counters, gone]))
    wait_until(lambda: wire.send(cluster.nodes[0].http, BASE + "write", body).status == 204, "remote write fails")
    rows = [f"pump,hall-id={hall} flow={flow}i,on=true,note=\"x\" {START}" for hall, flow in (("a", 3), ("b", 4))]
    rows += [f"pump,hall-id=closed flow=1i {START - 86400}", *(f"many,id={i} value={i} {START}" for i in range(500))]
    cluster.nodes[0].write("/write?db=plant&precision=s", "\n".join(rows))
    return cluster


def request(site, endpoint, method="POST", base=BASE, headers=None, **parameters):
    form = urllib.parse.urlencode({name.replace("match", "match[]"): value for name, value in parameters.items()}, True)
    port = site.nodes[1].http
    if method == "GET":
        return wire.send(port, f"{base}{endpoint}?{form}", None, headers)
    return wire.send(port, base + endpoint, form.encode(), {**FORM, **(headers or {})})


def data(site, endpoint, method="POST", **parameters):
    response = request(site, endpoint, method, **parameters)
    assert (response.status, response.headers["Content-Type"]) == (200, "application/json"), response.body
    document = json.loads(response.body)
    assert document["status"] == "success" and "warnings" not in document
    return document["data"]


def values(site, query, **parameters):
    return [series["value"][1] for series in data(site, "query", query=query, **parameters)["result"]]


def run_grafana_session(site, method):
    def call_api(endpoint, **parameters):
        return data(site, endpoint, method, **parameters)

    span = {"start": START, "end": END}
    # Save & test.
    assert call_api("query", query="1+1", time=4) == {"resultType": "scalar", "result": [4, "2"]}
    build = data(site, "status/buildinfo", "GET")
    assert build["version"].startswith("3.") and "features" not in build
    # The editor.
    assert call_api("label/__name__/values", limit=40000, **span) == [
        "gone", "many", "parts_total", "pump_flow", "pump_on"]
    assert call_api("metadata")["pump_flow"] == [{"type": "unknown", "help": "Field flow of table pump.", "unit": ""}]
    assert {"__name__", "hall_id", "instance", "job"} <= set(call_api("labels", **span))
    assert call_api("labels", match='{__name__="parts_total"}', **span) == ["__name__", "instance", "job"]
    assert call_api("series", match=["pump_flow", "gone"], **span) == [
        {"__name__": "gone"}, {"__name__": "pump_flow", "hall_id": "a"}, {"__name__": "pump_flow", "hall_id": "b"}]
    # Variables, of which the second depends on the first.
    assert call_api("label/job/values", **span) == ["line0", "line1"]
    assert call_api("label/instance/values", match='parts_total{job=~"(line1)"}', **span) == ["m1", "m3", "m5"]
    assert call_api("label/hall_id/values", match="pump_flow", **span) == ["a", "b"]
    assert call_api("label/U__hall_5f_id/values") == ["a", "b", "closed"]
    # A graph, a stat panel and a table.
    graph = call_api("query_range", query='sum by (job) (rate(parts_total{instance=~"(m0|m1|m2)"}[1m0s]))',
                     step=60, **span)
    assert graph["resultType"] == "matrix"
    assert [(series["metric"], [(at, round(float(value), 9)) for at, value in series["values"]])
            for series in graph["result"]] == [({"job": job}, [(at, rate) for at in range(START, END + 1, 60)])
                                               for job, rate in (("line0", 4), ("line1", 2))]
    assert call_api("query_exemplars", query="parts_total", **span) == []
    assert call_api("query", query="topk(1, pump_flow)", time=f"{START}.25") == {"resultType": "vector", "result": [
        {"metric": {"__name__": "pump_flow", "hall_id": "b"}, "value": [START + 0.25, "4"]}]}
    assert call_api("query", query='parts_total{instance="m0"}[30s]', time=START)["result"][0]["values"] == [
        [START - 15, "3585"], [START, "3600"]]
    assert call_api("query_range", query="gone", step=30, **span)["result"] == [
        {"metric": {"__name__": "gone"}, "values": [[START, "1"], [START + 30, "1"]]}]


@pytest.mark.parametrize("method", ["POST", "GET"])
def test_grafana_gets_its_responses_and_the_shards_evaluate_its_queries(site, method):
    def counts():
        return [site.nodes[1].metric(f"millrace_promql_{name}_total") for name in ("pushdowns", "raw_loads")]

    pushdowns, raw_loads = counts()
    run_grafana_session(site, method)
    assert counts()[0] > pushdowns and counts()[1] == raw_loads + 1  # Only the range selector loads raw samples.


def test_parameters_and_number_formats(site):
    assert values(site, "sum(pump_on)", time=START + 599) == ["2"]  # By prometheus.lookback.
    assert values(site, "sum(pump_on)", time=START + 600) == []
    assert values(site, "sum(pump_on)", time=START + 600, lookback_delta="11m", consistency="linearizable") == ["2"]
    assert values(site, "sum(pump_on)", time="2023-11-14T23:14:00+01:00") == ["2"]
    assert data(site, "query?db=plant&rp=autogen", base="/api/v1/", query="count(many)", time=START)["result"] != []
    assert data(site, "query", base="/api/v1/", query="absent(many)", time=START)["result"] != []
    assert abs(float(data(site, "query", query="time()")["result"][1]) - time.time()) < 600
    assert data(site, "query", query='"a\\n"', time=-1.5) == {"resultType": "string", "result": [-1.5, "a\n"]}
    for text in "0.1", "1e-07", "1e+21", "100000000000000000000", "NaN", "+Inf", "-Inf":
        assert values(site, f"vector({text})") == [text]
    limited = json.loads(request(site, "query", query="many", time=START, limit=2).body)
    assert len(limited["data"]["result"]) == 2 and limited["warnings"] == ["results truncated due to limit"]


def test_a_long_response_is_streamed_with_or_without_gzip(site):
    parameters = {"query": '(many{id=~"1?.."} + 0.1) * time()', "start": START, "end": START + 199, "step": 1}
    plain = request(site, "query_range", **parameters)
    packed = request(site, "query_range", headers={"Accept-Encoding": "gzip"}, **parameters)
    assert plain.headers["Transfer-Encoding"] == packed.headers["Transfer-Encoding"] == "chunked"
    assert packed.headers["Content-Encoding"] == "gzip" and gzip.decompress(packed.body) == plain.body
    assert [len(series["values"]) for series in json.loads(plain.body)["data"]["result"]] == [200] * 190
    short = request(site, "labels", headers={"Accept-Encoding": "gzip"})
    assert gzip.decompress(short.body) == request(site, "labels").body


def test_errors_have_their_status_and_name_the_limit(site):
    span = {"start": START, "end": START + 500, "step": "0.1"}
    slow = "max_over_time(quantile_over_time(0.5, vector(time())[6h:1s])[6h:1s])"
    for endpoint, parameters, status, kind, words in [
            ("query", {}, 400, "bad_data", '"query"'), ("query", {"query": "sum("}, 400, "bad_data", "parse error"),
            ("query", {"query": "1", "time": "noon"}, 400, "bad_data", "valid timestamp"),
            ("query", {"query": "1", "limit": -1}, 400, "bad_data", '"limit"'),
            ("query", {"query": "1", "timeout": -1}, 400, "bad_data", '"timeout"'),
            ("query", {"query": "1", "consistency": "all"}, 400, "bad_data", '"consistency"'),
            ("query_range", {"query": "1", **span, "step": 0}, 400, "bad_data", '"step"'),
            ("query_range", {"query": "1", **span, "end": 0}, 400, "bad_data", "before start"),
            ("query_range", {"query": "1", **span, "start": 0}, 400, "bad_data", "11"),
            ("query_range", {"query": "many[1m]", **span}, 400, "bad_data", "range vector"),
            ("series", {}, 400, "bad_data", "match[]"), ("labels", {"match": "a{"}, 400, "bad_data", "match[]"),
            ("label//values", {}, 400, "bad_data", "label name"),
            ("query?rp=typo", {"query": "many"}, 404, "not_found", "typo"),
            ("targets", {}, 404, "not_found", "targets"),
            ("query", {"query": "many + on () many", "time": START}, 422, "execution", "duplicate series"),
            ("query_range", {"query": "many", **span}, 422, "execution", "limits.query_bytes"),
            ("query_range", {"query": "sum by (id) (many)", **span}, 422, "execution", "limits.query_bytes"),
            ("query", {"query": slow, "timeout": "100ms"}, 503, "timeout", "its timeout (100 ms)")]:
        response = request(site, endpoint, headers={"Accept-Encoding": "gzip"}, **parameters)
        document = json.loads(response.body)
        assert (response.status, document["status"], document["errorType"]) == (status, "error", kind), document
        assert words in document["error"]
    assert request(site, "labels", base="/prometheus/typo/api/v1/").status == 404
    # The series that did not fit are no problem if the shards aggregate them.
    assert data(site, "query_range", query="sum(many)", **span)["result"][0]["values"][5000] == [START + 500, "124750"]
    assert site.nodes[1].metric("millrace_promql_failed_total") >= 20
