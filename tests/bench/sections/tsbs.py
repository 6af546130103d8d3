"""The Time Series Benchmark Suite, with its own programs from PATH. The servers run one after the other.

TSBS counts any response with the status 200 as a result, so this also checks the stored values and some responses.
"""
import contextlib
import dataclasses
import json
import math
import pathlib
import re
import shutil
import tempfile
import time
import urllib.parse
import urllib.request
from collections.abc import Callable, Iterator
from typing import Any

from harness import TIMEOUT, must, run, wait_until
from queries.servers import Digest, digest_of_influxql, digest_of_prometheus
from report_text import OWN, PEERS, SINGLE
from report_tsbs import BURN_IN, DATA, DAYS, LOAD, QUERIES, QUERY, TSBS_PEERS, WITHOUT_PROMQL, hosts

from .servers import Plan, get_from, managed_site, new_server

VALUES_OF_A_HOST = DAYS * 24 * 360 * 10
END = f"2016-01-{1 + DAYS:02}T00:00:00Z"
PERIOD = "--timestamp-start=2016-01-01T00:00:00Z", f"--timestamp-end={END}"


@dataclasses.dataclass
class Target:
    format: str  # That of TSBS, which is also the end of its programs' names.
    write_urls: list[str]
    query_url: str
    get: Callable[[str], bytes]
    cpu_seconds: Callable[[], float]
    settle: Callable[[], None]
    environment: dict[str, str] = dataclasses.field(default_factory=dict)


def build_setting(program: str, pattern: str) -> str:
    """The Go compiler records in each program how it was built."""
    if not (path := shutil.which(program)):
        raise SystemExit(f"{program} is not in PATH: put it into the folder of --peers.")
    found = re.search(pattern.encode(), pathlib.Path(path).read_bytes(), re.DOTALL)
    return found[1].decode() if found else "unknown"


def build_of(program: str) -> str:
    has_cgo = build_setting(program, r"\nbuild\tCGO_ENABLED=(\d)") == "1"
    return "compiled with Go " + build_setting(program, r"Go buildinf:.{0,32}?go(1[.\d]+\d)") + " and cgo" * has_cgo


@contextlib.contextmanager
def site_target(plan: Plan, nodes: int) -> Iterator[Target]:
    with managed_site(plan.programs, nodes) as site:
        token = must(site.cluster.nodes[0].run("token", "add", "tsbs", "--role", "admin")).strip()
        leader = site.shard_leader()
        ports = [node.http for node in sorted(site.cluster.nodes, key=lambda node: node is not leader)]

        def get(path: str) -> bytes:
            return get_from(site, ports[0], path, token)

        def settle() -> None:
            while True:
                before = site.cpu_seconds()
                time.sleep(1.5)
                if site.cpu_seconds() - before < 0.03 * nodes:
                    return

        urls = [f"https://tsbs:{token}@127.0.0.1:{port}" for port in ports]
        yield Target("influx", urls, urls[-1], get, site.cpu_seconds, settle, {"SSL_CERT_FILE": str(site.ca)})


@contextlib.contextmanager
def peer_target(plan: Plan, name: str) -> Iterator[Target]:
    with new_server(name, plan.programs) as server, server:
        url = f"http://127.0.0.1:{server.port}"

        def get(path: str) -> bytes:
            with urllib.request.urlopen(url + path, timeout=TIMEOUT) as body:
                return bytes(body.read())

        def settle() -> None:
            server.reconnect()
            server.settle()

        kind, path = ("victoriametrics", "/write") if name == "victoria" else ("influx", "")
        yield Target(kind, [url + path], url, get, server.cpu_seconds, settle)


def totals(target: Target, program: str, *options: str) -> dict[str, Any]:
    with tempfile.NamedTemporaryFile("r") as results:
        print(must(run(f"{program}_{target.format}", *options, f"--results-file={results.name}",
                       environment=target.environment, timeout=10 * TIMEOUT)))
        return dict(json.load(results)["Totals"])


def stored_values(target: Target) -> int:
    if target.format == "influx":
        query = urllib.parse.urlencode({"db": "benchmark", "q": "SELECT count(*) FROM cpu"})
        return int(digest_of_influxql(target.get(f"/query?{query}"))[1])
    query = urllib.parse.urlencode({"query": f'sum(count_over_time({{hostname!=""}}[{DAYS + 1}d]) keep_metric_names)',
                                    "time": END})
    return int(digest_of_prometheus("", target.get(f"/api/v1/query?{query}").replace(b"\n", b""))[1])


def load(target: Target, data: pathlib.Path, values: int) -> dict[str, Any]:
    cpu = target.cpu_seconds()
    found = totals(target, "tsbs_load", f"--file={data}", f"--urls={','.join(target.write_urls)}", *LOAD.split(),
                   *["--gzip=false"] * (target.format == "influx"))
    target.settle()
    cpu = target.cpu_seconds() - cpu
    wait_until(lambda: stored_values(target) == values,
               lambda: f"{stored_values(target)} of {values} values are stored", pause_max=1)
    return {"values_per_s": found["metricRate"], "cpu_ns": cpu / values * 1e9}


def first_response(target: Target, options: list[str]) -> Digest:
    result = run(f"tsbs_run_queries_{target.format}", *options, "--max-queries=1", "--print-responses",
                 environment=target.environment)
    must(result)
    text = (result.stdout if target.format == "influx" else result.stderr).replace("ID 0: ", "")
    response = json.JSONDecoder().raw_decode(text, text.index("{"))[0]
    if target.format == "influx":
        return digest_of_influxql(json.dumps(response["response"]).encode())
    return digest_of_prometheus("", json.dumps(response).encode())


def query_times(target: Target, folder: pathlib.Path, scale: int) -> dict[str, Any]:
    medians, digests = {}, {}
    for name, count in QUERIES.items():
        if target.format != "influx" and name in WITHOUT_PROMQL:
            continue
        file, count = folder / "queries", BURN_IN + (count if scale > 1 else 3)
        must(run("tsbs_generate_queries", *DATA.split(), f"--scale={hosts(scale)}", *PERIOD, f"--query-type={name}",
                 f"--format={target.format}", f"--queries={count}", f"--file={file}"))
        options = [f"--file={file}", f"--urls={target.query_url}", *QUERY.split(), "--print-interval=0"]
        digests[name] = first_response(target, options)
        found = totals(target, "tsbs_run_queries", *options, f"--burn-in={BURN_IN}", f"--max-queries={count}")
        medians[name] = found["overallQuantiles"]["all_queries"]["q50"]
    return {"queries": medians, "digests": digests}


def check_responses(servers: dict[str, Any]) -> None:
    wrong = []
    for server, found in servers.items():
        for name, digest in found["digests"].items():
            expected = servers[SINGLE]["digests"][name]
            is_right = digest[0] > 0 if server == "victoria" else all(map(math.isclose, digest, expected))
            wrong += [] if is_right else [f"{name}: {server} has {digest}, and one node of Millrace {expected}"]
    assert not wrong, "these responses are empty or differ:\n" + "\n".join(wrong)


def tsbs(plan: Plan) -> dict[str, Any]:
    version = build_setting("tsbs_generate_data", r"vcs\.revision=(\w{8})")
    targets = {SINGLE: site_target(plan, 1), OWN: site_target(plan, 3),
               **{name: peer_target(plan, name) for name in TSBS_PEERS}}
    servers = {}
    with tempfile.TemporaryDirectory(prefix="millrace-tsbs.") as name:
        folder, count = pathlib.Path(name), hosts(plan.scale)
        must(run("tsbs_generate_data", *DATA.split(), f"--scale={count}", *PERIOD, "--log-interval=10s",
                 "--format=influx", f"--file={folder}/data", timeout=10 * TIMEOUT))
        must(run("sync", folder / "data"))  # Otherwise, the first server's syncs would wait for this file.
        for server, started in targets.items():
            with started as target:
                servers[server] = {**load(target, folder / "data", count * VALUES_OF_A_HOST),
                                   **query_times(target, folder, plan.scale)}
            if server in PEERS:
                servers[server]["build"] = build_of(PEERS[server].program)
    check_responses(servers)
    return {"version": version, "servers": servers}
