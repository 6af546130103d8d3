"""The load generator: each workload is verified, faults of a server are found, and the page keeps text as text."""
import concurrent.futures
import html.parser
import json
import pathlib
import re
import shlex
import socket
import struct
import time

import pytest

from harness import Load, must, total, wait_until
from harness.frames import ERROR, HELLO, ROW_OK, USE, frame
from harness.managed import ManagedSite, wait_serving
from harness.programs import SURPLUS

NAME = "<script>'&\"</script>"


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    cluster = make_shared_cluster(shards=2, workers=1)
    for node in cluster.nodes:
        node.configure(cluster.nodes, settings=f"mqtt: {{port: {node.native + 4}}}\n")
    return cluster.start()


@pytest.mark.parametrize("workload, protocol", [
    ("sensors", "messages"), ("single", "native"), ("late", "http"), ("bursts", "http"), ("new-series", "native"),
    ("rows", "mqtt"), ("tsbs", "mqtt"), ("tsbs", "library-messages"), ("late", "library-messages"),
    ("new-series", "library-messages")])
def test_workloads_are_verified(site, workload, protocol):
    before = sum(shard["series"] for shard in site.wait_equal())
    result = site.load("--workload", workload, "--protocol", protocol, "--series", "301", "--verify",
                       "--duration", "60" if workload == "new-series" else "0.3", "--json", "-",
                       *(("--batch", "100") if protocol == "http" else ())).summary()
    assert result["verify"]["read"] >= result["verify"]["acknowledged"] > 0
    assert result["loadgen_share"] > 0
    if workload == "single":
        assert result["requests_per_s"] == result["acknowledged_rows_per_s"] == result["acknowledged_points_per_s"]
    if workload == "new-series":
        assert sum(shard["series"] for shard in site.wait_equal()) - before == result["verify"]["read"] == 301


@pytest.mark.parametrize("protocol", ["remote-write", "http"])
def test_each_metric_is_a_table_and_is_verified(site, protocol):
    result = site.load("--workload", "metrics", "--protocol", protocol, "--metrics", "7", "--series", "1003",
                       "--connections", "3", "--batch", "300", "--rate", "9000", "--duration", "0.5", "--db", protocol,
                       "--verify", "--json", "-").summary()
    assert result["errors"] == {} and result["verify"]["read"] == result["acknowledged_points"] > 0
    lines = site.run("export", "--db", protocol).stdout.splitlines()
    assert len(lines) == result["verify"]["read"] and all(line.endswith("000000") for line in lines)
    assert {line.split()[0] for line in lines} <= {
        f"load_metric_{series % 7:05},device=d{series // 7:08},job=load" for series in range(1003)}
    assert len({line.split(",")[0] for line in lines}) == result["metrics"] == 7


@pytest.mark.parametrize("workload, shared", [("sparse", False), ("sparse-shared", True)])
def test_sparse_rows_are_verified(site, workload, shared):
    result = site.load("--workload", workload, "--protocol", "http", "--rate", "2000",
                       "--duration", "0.5", "--db", workload, "--verify", "--json", "-").summary()
    assert result["errors"] == {} and 3 * result["verify"]["read"] == result["acknowledged_points"] > 0
    values = [(int(device), int(field)) for line in site.run("export", "--db", workload).stdout.splitlines()
              for device in re.findall(r"device=d(\d+)", line) for field in re.findall(r"\bm(\d+)=", line)]
    assert len(values) == result["acknowledged_points"]
    assert all(field // 500 == (0 if shared else device) for device, field in values)


@pytest.mark.parametrize("flags, database", [
    ("--protocol remote-write --workload metrics --series 100", "lost_table"),
    ("--protocol http --workload sparse-shared --metrics 512 --fields 2", "lost_field")])
def test_a_lost_table_or_field_is_a_fault(site, flags, database):
    def exported():
        return site.run("export", "--db", database).stdout

    load = site.load(*flags.split(), "--db", database, "--batch", "50", "--rate", "500", "--duration", "600",
                     "--verify", "--json", "-")
    try:
        wait_until(lambda: exported().count("\n") > 200, "no rows come")
        if database == "lost_table":
            must(site.run("delete", "--db", database, "--table", "load_metric_00049", "--all", "--yes"))
        else:  # Such a field is never the first of its row, and is alone in the second pass.
            field = re.search(r"\bm[34]\d\d\b", exported())[0]
            must(site.run("delete", "--db", database, "--table", "load_sparse_shared", "--field", field, "--all",
                          "--yes"))
    finally:
        load.stop()
    assert load.summary(1)["verify"]["lost"] > 0


@pytest.mark.parametrize("protocol", ["messages", "mqtt", "library-messages"])
def test_the_benchmark_reports_transactions_beside_the_target(site, tmp_path, protocol):
    text = site.load("--benchmark", "--protocol", protocol, "--warmup", "0", "--duration", "1.2", "--rate", "5000",
                     "--verify", "--json", tmp_path / "summary").verified()
    result = json.loads((tmp_path / "summary").read_text())
    assert result["errors"] == {} and 0 < result["messages"]["acknowledged"] == result["verify"]["read"] <= 6000
    assert result["target_rows_per_s"] == 1_200_000 and result["latency_us"]["p50"] > 0
    assert f"slowest second {result['slowest_second_rows_per_s']:.0f} rows/s, longest wait" in text
    assert "transactions  0.00 million a second, 0 % of the target of 1.2 million\n  stored  " in text


@pytest.mark.parametrize("protocol", ["messages", "mqtt", "library-messages"])
def test_a_write_may_have_more_messages_than_are_made_together(site, protocol):
    result = site.load("--protocol", protocol, "--workload", "new-series", "--series", "1500", "--connections", "1",
                       "--batch", "700", "--duration", "60", "--verify", "--json", "-").summary()
    assert result["errors"] == {} and result["verify"]["acknowledged"] == result["verify"]["read"] == 1500


@pytest.mark.parametrize("flags, used", [
    ("--workload tsbs", "binary_rows"), ("--workload late --fields 255", "binary_rows"), ("--fields 256", "text_rows"),
    ("--text-rows", "text_rows")])
def test_messages_are_binary_rows_where_a_frame_can_hold_them(site, flags, used):
    result = site.load("--protocol", "messages", *flags.split(), "--series", "50", "--batch", "20", "--duration", "0.3",
                       "--verify", "--json", "-").summary()
    assert result["errors"] == {} and result["verify"]["read"] == result["messages"]["sent"] > 0
    assert result["frames"] == {"binary_rows": 0, "text_rows": 0, used: result["messages"]["sent"]}


def test_the_library_stops_at_rows_that_the_site_rejects(site):
    site.run("write", "--db", "conflict", "-", data='load_sensors,device=d0 value="text"\n')
    result = site.load("--protocol", "library-messages", "--workload", "sensors", "--db", "conflict",
                       "--duration", "600", "--json", "-").summary(1)
    assert list(result["errors"]) == ["type conflict"] and result["messages"]["acknowledged"] == 0


@pytest.mark.parametrize("protocol", ["native", "http"])
def test_a_replay_stores_every_line_of_its_file(site, tmp_path, protocol):
    lines = [f"replay_{protocol},id={i % 3} a={i}i,b=0.5 {1_700_000_000 * 10**9 + i}" for i in range(25)]
    (tmp_path / "rows").write_text("# A comment.\n\n" + "\n".join(lines))
    result = site.load("--protocol", protocol, "--batch", "4", "--db", "replay", "--json", "-",
                       "--workload", "replay", tmp_path / "rows").summary()
    assert result["errors"] == {} and result["acknowledged_points"] == 2 * len(lines)
    stored = site.run("export", "--db", "replay", "--table", f"replay_{protocol}").stdout
    assert sorted(stored.splitlines()) == sorted(lines)


@pytest.mark.parametrize("protocol", ["native", "http"])
def test_a_replay_sends_no_row_before_it_is_due(site, tmp_path, protocol):
    (tmp_path / "rows").write_text("".join(f"paced_{protocol} a={i} {1_700_000_000 * 10**9 + i}\n" for i in range(100)))
    flags = "--protocol", protocol, "--db", "replay", "--json", "-", "--workload", "replay", tmp_path / "rows"
    cut = site.load(*flags, "--rate", "20", "--duration", "0.5").summary()
    assert 0 < cut["acknowledged_points"] <= 10 and cut["replay_bytes_left"] > 0
    whole = site.load(*flags, "--rate", "500").summary()
    assert (whole["acknowledged_points"], whole["replay_bytes_left"]) == (100, 0)


def test_a_row_that_is_applied_twice_is_a_fault_where_no_other_table_can_hold_it(make_cluster):
    site = make_cluster(nodes=1, shards=2, workers=1).start()
    load = site.load("--rate", "500", "--series", "10", "--duration", "600", "--verify", "--json", "-")
    try:
        line = wait_until(lambda: site.run("export", "--table", "load_rows").stdout, "no rows come").splitlines()[0]
        site.run("write", "-", data=line + "\n")
    finally:
        load.stop()
    assert load.summary(1)["verify"]["doubled"] == 1


def test_rows_of_another_client_are_a_note(site, tmp_path):
    before = max(total(site, "rows"))
    load = site.load("--rate", "500", "--series", "10", "--duration", "600", "--verify", "--html", tmp_path / "page")
    try:
        wait_until(lambda: min(total(site, "rows")) > before, "no rows come")
        site.run("write", "--db", "other", "-", data="pump a=1 1\npump a=2 2\npump a=3 3\n")
    finally:
        load.stop()
    text = load.output(alone=False)
    assert "lost 0, doubled 0, invented 0\n  note          the shards applied 3 more rows: other clients" in text
    assert SURPLUS in text and "Verified." in Page(tmp_path / "page").texts


@pytest.mark.parametrize("flags", ["--workload tsbs", "--workload late", "--protocol mqtt --workload devices"])
def test_queries_beside_the_writes_find_their_rows(site, tmp_path, flags):
    result = site.load(*flags.split(), "--series", "4", "--rate", "2000", "--queries", "60", "--duration", "1.5",
                       "--verify", "--json", "-", "--html", tmp_path / "page").summary()
    queries = result["queries"]
    assert queries["errors"] == queries["overdue"] and {"Queries", "overview"} <= set(Page(tmp_path / "page").texts)
    for kind in "latest", "chart", "overview":
        assert 0 < queries[kind]["count"] <= 30 and queries[kind]["rows"] > 0 and queries[kind]["latency_us"]["p50"] > 0


def test_queries_that_are_overdue_count_as_failed_and_have_no_latency(site):
    """No machine runs 100,000 queries a second, so those that are due after the warm-up are never sent."""
    flags = "--series", "4", "--rate", "100", "--queries", "100000", "--warmup", "1.5", "--duration", "0.5"
    queries = site.load(*flags, "--json", "-").summary()["queries"]
    assert queries["errors"] == queries["overdue"] > 0
    assert queries["chart"] == {"count": 0, "rows": 0, "latency_us": {"p50": None, "p99": None, "max": None}}
    text = site.load(*flags).output()
    assert "0 x chart: no response to measure" in text and "queries were overdue" in text


def test_no_protocol_writes_into_a_database_that_is_in_use(make_cluster):
    cluster = make_cluster(nodes=1, shards=1, workers=1)
    node, = cluster.nodes
    node.configure(cluster.nodes, settings=f"mqtt: {{port: {node.native + 4}, database: plant, "
                                           "rules: [{topic: '#', database: plant, table: all}]}\n")
    cluster.start()
    must(cluster.run("write", "--db", "plant", "-", data="cpu,host=a v=1 1"))

    def load(protocol, *flags, code=0):
        return cluster.load("--protocol", protocol, "--series", "5", "--rate", "100", "--duration", "0.1", "--verify",
                            *flags, is_guarded=True).output(code)

    for protocol in "native", "http", "messages", "mqtt", "library-messages":
        assert 'the database "plant" has the table "cpu"' in load(protocol, "--db", "plant", code=3)
    assert "another retention policy" in load("http", "--db", "plant/other", code=3)
    Load("--target", f"127.0.0.1:{node.native + 4}", "--protocol", "mqtt", "--rate", "100", "--duration", "0.1",
         is_guarded=True).output()
    assert 'must contain "load"' in load("mqtt", "--db", "other", code=3)
    for workload in "tsbs", "devices":
        assert "lost 0, doubled 0" in load("mqtt", "--workload", workload)
    assert must(cluster.run("export", "--db", "plant")).splitlines() == ["cpu,host=a v=1 1"]
    assert {each["name"] for each in json.loads(must(cluster.run("db", "list", "--json")))} == {"plant", "load"}

    with socket.create_connection(("127.0.0.1", node.native + 4)) as device:
        body = b"\0\4MQTT\4\2\0\0\0\x17millrace-load-1/payroll"
        device.sendall(bytes([0x10, len(body)]) + body)
        assert device.recv(4) == b"\x20\2\0\5"


def test_the_report_ends_with_what_a_node_needs(tmp_path):
    """The client has only the permissions that the manual gives it, and the database has existed before."""
    with ManagedSite(tmp_path / "site", shards=1, settings="storage: {seal_bytes: 64KiB}\n") as site:
        node = site.found()
        assert "millrace role set load reader,writer --db load" in site.load(is_guarded=True).output(3)
        for command in "db create load", "db drop load --yes", "db create load", \
                "role set load reader,writer --db load":
            site.admin(*command.split())
        text = site.load("--tls-ca", site.ca, "--token", site.admin("token", "add", "load").strip(), "--series", "10",
                         "--rate", "20000", "--batch", "1000", "--duration", "0.5", "--retention", "90d", "--json",
                         tmp_path / "load.json", "--html", tmp_path / "load.html", is_guarded=True).output()
        summary = json.loads((tmp_path / "load.json").read_text())
        capacity = summary["capacity"]
        needs, = capacity["nodes"]
        assert re.search(r"peak memory \d+ MiB, .* cores, writes .* a day, stores .*B in 90d$", text), text
        assert "bytes stored in 90d" in (tmp_path / "load.html").read_text().rpartition("<section")[2]
        kernel = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
        assert 0.5 < needs["peak_memory_bytes"] / 1024 / int(re.search(r"VmHWM:\s+(\d+)", kernel)[1]) < 1.1
        assert needs["cores"] > 0 and needs["written_bytes_per_day"] > 0
        assert capacity["bytes_per_value_measured"] and 0.2 < capacity["bytes_per_value"] < 8
        assert needs["disk_bytes"] == pytest.approx(
            summary["acknowledged_points_per_s"] * 90 * 86400 * capacity["bytes_per_value"])


def test_the_node_the_ca_and_the_token_come_from_client_conf(tmp_path):
    with ManagedSite(tmp_path / "site", settings="access: {required: true}\n") as site:
        node = site.prepare()
        node.start()
        wait_serving(node)
        site.save_ca()
        (tmp_path / "client.conf").write_text(
            f"node = 127.0.0.1:{node.native}\ntls-ca = {site.ca}\ntoken = {site.new_token('load', 'reader,writer')}\n")
        for protocol in "native", "messages", "library-messages":
            result = Load("--protocol", protocol, "--workload", "single", "--duration", "0.3", "--queries", "1",
                          "--json", "-", environment={"MILLRACE_CONFIG": str(tmp_path / "client.conf")}).summary()
            assert result["errors"] == {} and result["queries"]["errors"] == 0


class Page(html.parser.HTMLParser):
    def __init__(self, path):
        super().__init__()
        self.names, self.texts = set(), []
        self.feed(path.read_text())

    def handle_starttag(self, tag, attrs):
        self.names |= {tag, *dict(attrs)}

    def handle_data(self, data):
        self.texts.append(data.strip())


def test_messages_go_on_without_a_node_and_the_page_shows_each_node(site, tmp_path):
    def wait_for_rows():
        before = max(total(site, "rows"))
        wait_until(lambda: min(total(site, "rows")) > before + 300, "no rows come")

    load = site.load("--protocol", "messages", "--workload", "random", "--connections", "31", "--threads", "2",
                     "--in-flight", "4", "--duration", "600", "--verify", "--json", "-", "--html", tmp_path / "page")
    try:
        wait_for_rows()
        site.wait_leader().kill()
        wait_for_rows()
    finally:
        load.stop()
    result = load.summary()
    assert result["messages"]["connected"] == 31 and result["messages"]["dropped"] >= 10
    assert result["messages"]["sent"] == result["messages"]["acknowledged"] == result["verify"]["read"]
    assert {"Verified.", "Rate", "Latency", "Percentiles", "CPU", "Memory", "Errors", "Machine", "node1", "node2",
            "node3"} <= set(Page(tmp_path / "page").texts)


# ---- Against a mock server ------------------------------------------------------------------------------------------


def stored(number, count=1):
    return frame(ROW_OK, number, struct.pack("<I", count))


def refused(number, retry_ms):
    return frame(ERROR, number, struct.pack("<IQIqB", 8, 0, retry_ms, 0, len(NAME)) + NAME.encode() + bytes(4))


def against(first_response, *flags, code=0):
    """Three rows are written, and all but the first are stored. The summary, and the frames that came."""
    lines = []

    def serve():
        while True:  # Until the listener is shut down.
            with listener.accept()[0] as client, client.makefile("rb") as stream:
                while head := stream.read(24):
                    size, kind, _, number = struct.unpack("<IHHQ", head[8:])
                    payload = stream.read(size)
                    if kind in (HELLO, USE):
                        client.sendall(frame(kind + 1, number))
                        continue
                    lines.append((kind, payload))
                    if (response := (first_response if len(lines) == 1 else stored)(number)) is None:
                        break
                    client.sendall(response)

    with socket.create_server(("127.0.0.1", 0)) as listener, concurrent.futures.ThreadPoolExecutor() as pool:
        pool.submit(serve)
        try:
            return Load("--target", f"127.0.0.1:{listener.getsockname()[1]}", "--protocol", "messages", "--workload",
                        "new-series", "--series", "3", "--connections", "1", "--json", "-", *flags).summary(code), lines
        finally:
            listener.shutdown(socket.SHUT_RDWR)


@pytest.mark.parametrize("response", [lambda n: stored(n) * 2, lambda n: stored(n + 1), lambda n: stored(n, 2**32 - 1)],
                         ids=["twice", "another", "too many"])
def test_a_response_with_a_wrong_number_is_a_fault(response):
    assert against(response, code=1)[0]["messages"]["misnumbered"] == 1


@pytest.mark.parametrize("response", [lambda n: None, lambda n: refused(n, 1)], ids=["cut off", "busy"])
def test_a_message_is_sent_again(response):
    result, lines = against(response)
    assert (result["messages"]["acknowledged"], result["messages"]["sent_again"]) == (3, 1)
    assert len(lines) == 4 and lines[0] == lines[1]


@pytest.mark.parametrize("flags, code", [((), 0), (("--max-failed", "1"), 0), (("--max-failed", "0"), 1)])
def test_a_failed_row_fails_the_run_unless_it_is_tolerated(flags, code):
    result = against(lambda n: refused(n, 0), *flags, code=code)[0]
    assert (result["failed_rows"], result["messages"]["acknowledged"]) == (1, 2)


def test_the_benchmark_tolerates_no_failed_row():
    assert against(lambda n: refused(n, 0), "--benchmark", "--warmup", "0", code=1)[0]["failed_rows"] == 1


def test_the_longest_wait_includes_a_row_that_failed():
    def refuse_late(number):
        time.sleep(0.2)
        return refused(number, 0)

    result = against(refuse_late, "--series", "1", code=1)[0]
    assert result["messages"]["acknowledged"] == 0 and result["latency_us"]["max"] >= 200_000


def test_text_stays_text_and_the_token_stays_here(tmp_path):
    result, lines = against(lambda n: refused(n, 0), "--db", NAME, "--tok=secret", "--html", tmp_path / "page")
    assert result["errors"] == {"busy": 1} and len(lines) == 3
    page = Page(tmp_path / "page")
    assert not page.names & {"script", "src", "href"} and "secret" not in (tmp_path / "page").read_text()
    assert NAME in page.texts and NAME in shlex.split(next(text for text in page.texts if "--db" in text))


def test_the_headline_of_a_paced_run_names_the_requested_rate(tmp_path):
    against(stored, "--rate", "500", "--html", tmp_path / "page")
    assert any(text.endswith("at a requested rate of 500") for text in Page(tmp_path / "page").texts)


def test_find_max_names_a_rate_or_fails():
    assert against(stored, "--find-max", "60000", "--rate", "400000000")[0]["find_max"]["rate"] == 10**9
    found = against(stored, "--find-max", "0.00001", "--rate", "1", "--series", "1", code=1)[0]["find_max"]
    assert found["rate"] == 0 and [trial["outcome"] for trial in found["trials"]] == ["too slow"]
