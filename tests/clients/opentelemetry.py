#!/usr/bin/python3
"""OpenTelemetry's JavaScript SDK exports to sites on loopback. It needs Node.js 20 and npm.

    MILLRACE_BIN=build/release/bin tests/clients/opentelemetry.py

Debian's Prometheus has no OTLP receiver, so opentelemetry_names.txt has the expected names. Prints a line for each
check, and stops at the first that fails.
"""
import concurrent.futures
import os
import pathlib
import subprocess
import tempfile
import time

from harness import ROOT, Cluster, must, otlp_wire as otlp, output_of, prometheus_wire as wire, wait_until
from harness.prometheus_wire import bits, field, labels

HERE, NPM = pathlib.Path(__file__).parent, ROOT / "build/clients"
PACKAGES = ["api@1.9.1", "resources@2.12.2", "sdk-metrics@2.12.2",
            *(f"exporter-metrics-otlp-{flavor}@0.223.3" for flavor in ("proto", "http", "grpc"))]
OVEN = {"job": "north/oven", "instance": "7"}


def export(port: int, path: str, flavor: str, **settings: str) -> str:
    """What the SDK complains about."""
    variables = {"ENDPOINT": f"http://127.0.0.1:{port}{path}", "TIMEOUT": "60000", **settings}
    done = subprocess.run(["node", HERE / "export.js", flavor], capture_output=True, text=True, check=False, env={
        **os.environ, "NODE_PATH": str(NPM / "node_modules"),
        **{f"OTEL_EXPORTER_OTLP_{name}": value for name, value in variables.items()}})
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


def check_encodings(folder: pathlib.Path) -> None:
    with Cluster(folder, nodes=1, settings="access: {required: true}\n") as site:
        node, found = site.start().nodes[0], []
        must(node.run("role", "set", "oven", "reader,writer"))
        token = must(node.run("token", "add", "oven")).strip()
        for flavor, compression in ("proto", "none"), ("proto", "gzip"), ("http", "gzip"):
            assert not export(node.http, f"/prometheus/{flavor}{compression}", flavor, COMPRESSION=compression,
                              HEADERS=f"Authorization=Bearer%20{token}")
            found.append(read(node.http, flavor + compression, token))
            check_series(found[-1])
            assert found[-1] == found[0]
            print(f"{flavor}, compression {compression}, with a token: {len(found[-1])} series as expected")
        assert "Unauthorized" in export(node.http, "", "proto")
        export(node.http, "", "grpc", TIMEOUT="1000")
        assert "neither gRPC" in node.log.read_text()
        print("without a token, and with gRPC: refused")


def check_no_quorum(folder: pathlib.Path) -> None:
    with Cluster(folder) as site, concurrent.futures.ThreadPoolExecutor() as pool:
        first, *others = site.start().nodes
        for node in others:
            node.kill()
        exported = pool.submit(export, first.http, "", "proto")
        wait_until(lambda: first.metric("millrace_write_seconds_count") > 0, "no request has failed")
        assert first.metric("millrace_otlp_points_total") == 0
        for node in others:
            node.start()
        assert not exported.result()
        check_series(read(first.http, "default"))
        print("without a quorum: the SDK retried, and lost nothing")


def check_large_request(folder: pathlib.Path) -> None:
    """A full body of histograms, while another client writes single rows to the same worker."""
    point = otlp.point(10**12, {"id": 1}, count=160 * 2**40, positive={"bucketCounts": [2**40] * 160})
    one = field(2, otlp.protobuf(otlp.metric("h", "exponentialHistogram", [point]), "metric"))
    count, limit_mib = (2**25 - 16) // len(one), 768  # With much less memory, limits.body_bytes is lowered.
    with Cluster(folder, nodes=1, workers=1, settings=f"memory: {{limit: {limit_mib}MiB}}\n") as site, \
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


if __name__ == "__main__":
    output_of("npm", "install", "--ignore-scripts", "--prefix", NPM, *(f"@opentelemetry/{each}" for each in PACKAGES))
    for check in check_encodings, check_large_request, check_no_quorum:
        with tempfile.TemporaryDirectory() as directory:
            check(pathlib.Path(directory))
