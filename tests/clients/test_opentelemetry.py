"""OpenTelemetry's JavaScript SDK exports to sites on loopback.

Debian's Prometheus has no OTLP receiver, so opentelemetry_names.txt has the expected names.
"""
import concurrent.futures
import pathlib
import time

import pytest

from harness import Cluster, must, otlp_wire as otlp, prometheus_wire as wire, run, wait_until
from harness.prometheus_wire import bits, field, labels
from .tools import node_modules

pytestmark = pytest.mark.sweep
HERE = pathlib.Path(__file__).parent
PACKAGES = ["api@1.10.0", "resources@3.2.0", "sdk-metrics@3.2.0",
            *(f"exporter-metrics-otlp-{flavor}@0.303.0" for flavor in ("proto", "http", "grpc"))]
OVEN = {"job": "north/oven", "instance": "7"}


@pytest.fixture
def sdk(monkeypatch):
    modules = node_modules("opentelemetry", *(f"@opentelemetry/{each}" for each in PACKAGES))
    monkeypatch.setenv("NODE_PATH", str(modules))


def export(port: int, path: str, flavor: str, **settings: str) -> str:
    """What the SDK complains about."""
    variables = {"ENDPOINT": f"http://127.0.0.1:{port}{path}", "TIMEOUT": "60000", **settings}
    done = run("node", HERE / "export.js", flavor,
               environment={f"OTEL_EXPORTER_OTLP_{name}": value for name, value in variables.items()})
    return done.stdout + done.stderr


def read(port: int, database: str, token: str = "") -> dict[wire.Labels, int]:
    body = wire.pack(wire.read_message([[("job", "=", OVEN["job"])]], False))
    headers = {"Authorization": f"Bearer {token}"} if token else {}
    response = wait_until(lambda: (got := wire.send(port, f"/api/v1/read?db={database}", body, headers)).status != 503
                          and got or None, "the site does not read")
    return {pairs: samples[0][1] for pairs, samples in wire.results(response)[0]}


def check_series(found: dict[wire.Labels, int]) -> None:
    series = [dict(pairs) for pairs in found]
    names = sorted(f"{tags['case']} {tags['__name__']}" for tags in series if "case" in tags)
    assert names == (HERE / "opentelemetry_names.txt").read_text().splitlines()
    expected: list[tuple[str, dict[str, str], int]] = [
            ("labels", {"a_b": "x;y", "key_2nd": "true", "key_own": "2.5", "list": '["p","q"]'}, 1),
            ("target_info", {"host_name": "panel-3", "process_command_args": '["oven","-v"]', "process_pid": "41"}, 1),
            ("request_duration_seconds_bucket", {"http_route": "/bake", "le": "1"}, 401),
            ("bake_duration_seconds_bucket", {"le": "0.0"}, 1), ("bake_duration_seconds_count", {}, 1001),
            ("bake_duration_seconds_bucket", {"le": "1.4142135623730951"}, 566)]
    for name, tags, value in expected:
        assert found[labels(name, **OVEN, **tags)] == bits(value), name
    assert len(found) == len(names) + 2 + 6 + 65


@pytest.fixture(scope="module")
def node(make_shared_cluster):
    return make_shared_cluster(nodes=1, settings="access: {required: true}\n").start().nodes[0]


def test_all_encodings_give_the_same_series(sdk, node):
    found = []
    must(node.run("role", "set", "oven", "reader,writer"))
    token = must(node.run("token", "add", "oven")).strip()
    for flavor, compression in ("proto", "none"), ("proto", "gzip"), ("http", "gzip"):
        assert not export(node.http, f"/prometheus/{flavor}{compression}", flavor, COMPRESSION=compression,
                          HEADERS=f"Authorization=Bearer%20{token}")
        found.append(read(node.http, flavor + compression, token))
        check_series(found[-1])
        assert found[-1] == found[0]


def test_export_without_a_token_is_refused(sdk, node):
    assert "Unauthorized" in export(node.http, "", "proto")


def test_grpc_is_refused(sdk, node):
    export(node.http, "", "grpc", TIMEOUT="1000")
    assert "neither gRPC" in node.log.read_text()


def test_sdk_retries_without_a_quorum(sdk, tmp_path, monkeypatch):
    (log := tmp_path / "sdk.log").touch()
    monkeypatch.setenv("VERBOSE_LOG", str(log))
    with Cluster(tmp_path) as site, concurrent.futures.ThreadPoolExecutor() as pool:
        first, *others = site.start().nodes
        for node in others:
            node.kill()
        exported = pool.submit(export, first.http, "", "proto")
        wait_until(lambda: "Scheduling export retry" in log.read_text(), "no request has failed")
        assert first.metric("millrace_otlp_points_total") == 0
        for node in others:
            node.start()
        assert not exported.result()
        check_series(read(first.http, "default"))


@pytest.mark.stock
def test_the_default_timeouts_outlast_a_leader_that_hangs(sdk, tmp_path):
    with Cluster(tmp_path) as site:
        leader, other, _ = site.start().nodes
        leader.freeze()
        try:
            assert not export(other.http, "", "proto", TIMEOUT="")
        finally:
            leader.thaw()
        check_series(read(other.http, "default"))


def test_large_request(tmp_path):
    """A full body of histograms, while another client writes single rows to the same worker."""
    point = otlp.point(10**12, {"id": 1}, count=160 * 2**40, scale=3, positive={"bucketCounts": [2**40] * 160})
    one = field(2, otlp.protobuf(otlp.metric("h", "exponentialHistogram", [point]), "metric"))
    count, limit_mib = (2**25 - 16) // len(one), 768  # With much less memory, limits.body_bytes is lowered.
    with Cluster(tmp_path, nodes=1, workers=1, settings=f"memory: {{limit: {limit_mib}MiB}}\n") as site, \
            concurrent.futures.ThreadPoolExecutor() as pool:
        node, waits = site.start().nodes[0], []
        sent = pool.submit(wire.send, node.http, "/v1/metrics", field(1, field(2, one * count)),
                           {"Content-Encoding": "identity"})
        while not sent.done():
            began = time.monotonic()
            node.write("/write", "other v=1 1")
            waits.append(time.monotonic() - began)
        assert sent.result().status == 200 and node.metric("millrace_otlp_points_total") == count, sent.result()
        peak_mib = int(pathlib.Path(f"/proc/{node.process.pid}/status").read_text().split("VmHWM:")[1].split()[0]) >> 10
        print(f"32 MiB, {count * 94} rows: {peak_mib} of {limit_mib} MiB; "
              f"the slowest of {len(waits)} other writes took {max(waits) * 1000:.0f} ms")
        assert peak_mib <= limit_mib
