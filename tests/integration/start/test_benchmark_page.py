"""New figures of one section replace its passages in the benchmark page and the README, and nothing else."""
import importlib
import re

import pytest

import check_figures
from harness import BIN, ROOT, output_of

SETUP = {"commit": "0123abcd", "release": "9.9.9", "date": "2030-01-01", "cores": "7 cores", "scale": 3,
         "processor": "Chip 3000, model 9", "seconds": 10, "warmup": 2, "memory": "3 GiB", "system": "Linux 8",
         "file_system": "xfs", "peers": {"victoria": "1.2.3", "influxdb": "2.3", "mosquitto": "3.4",
                                         "prometheus": "4.4", "duckdb": "5.6"}}
SUMMARY = {"acknowledged_rows_per_s": 1_234_567, "slowest_second_rows_per_s": 777_000, "target_rows_per_s": 1_200_000,
           "acknowledged_points_per_s": 2_469_134, "latency_us": {"p99": 55_000, "max": 99_000}}


@pytest.fixture
def passages(monkeypatch):
    monkeypatch.syspath_prepend(ROOT / "tests/bench")
    page = importlib.import_module("report_writes")
    sites = {page.OWN: SUMMARY, page.SINGLE: {"acknowledged_rows_per_s": 3e6}}
    return page.Transactions(SETUP, {title: sites for title, _ in page.WRITES[page.TRANSACTIONS][1]})


def test_the_headline_has_both_sustained_rates(passages, tmp_path):
    module = importlib.import_module("report_lasting")
    found = SUMMARY | {"verify": {"read": 740_740_200}, "sealed": 1234, "compacted": 56}
    lasting = module.Lasting(SETUP, {module.GENERATOR: found, module.LIBRARY: found | {"acknowledged_rows_per_s": 2e6}})
    old_page, old_readme = (ROOT / check_figures.PAGE).read_text(), (ROOT / "README.md").read_text()
    page, readme = lasting.page(old_page), lasting.readme(old_readme)
    assert (lasting.page(page), lasting.readme(readme)) == (page, readme)
    for old, new, start, end in ((old_page, page, "\n## ", "## Transactions"),
                                 (old_readme, readme, "\n- **", "- **In [TSBS]")):
        assert (old.split(start)[0], old.split(end)[1]) == (new.split(start)[0], new.split(end)[1])
    assert "| `millrace_messages_send()` | 2 M/s | 777 k/s | 55 ms | 99 ms | 740,740,200 | 1,234 | 56 |" in page
    for words in ("**1.23 million transactions a second for 10 minutes**", "2 million through the C library",
                  "7 cores (Chip 3000)"):
        assert words in " ".join(readme.split())
    (tmp_path / check_figures.PAGE).parent.mkdir(parents=True)
    (tmp_path / check_figures.PAGE).write_text(page)
    (tmp_path / "README.md").write_text(readme)
    assert check_figures.check(tmp_path, tmp_path) == (2, [])


@pytest.mark.extra
def test_a_trial_measures_the_headline(tmp_path):
    output_of(ROOT / "tests/bench/report.py", "lasting", "--trial", BIN, tmp_path)
    page = (tmp_path / "benchmarks.md").read_text()
    assert len(re.findall(r" ms \| [1-9][\d,]+ \| \d+ \| \d+ \|$", page, re.MULTILINE)) == 2
    assert "a second for 0.1 minutes**" in (tmp_path / "README.md").read_text()


def test_only_the_passage_on_transactions_changes(passages):
    old = (ROOT / check_figures.PAGE).read_text()
    new = passages.page(old)
    start, end = "## Transactions", "## TSBS"
    assert (old.split(start)[0], old.split(end)[1]) == (new.split(start)[0], new.split(end)[1])
    assert "| `millrace_messages_send()` | 1.23 M/s | 2.47 M/s | 777 k/s | 55 ms | 99 ms | 3 M/s | `--benchmark" in new
    assert "lasts 20 s, after a warm-up of 12 s" in " ".join(new.split())
    assert "*7 cores (Chip 3000, model 9), 3 GiB, Linux 8, xfs; 9.9.9 at 0123abcd, 2030-01-01.*" in new


def test_only_the_passage_on_many_tables_changes(passages):
    page = importlib.import_module("report_writes")
    servers = {name: {**SUMMARY, "acknowledged_points_per_s": rate}
               for name, rate in ((page.OWN, 2e6), (page.SINGLE, 9e6), ("victoria", 4e6))}
    shapes = page.Shapes(SETUP, {"rates": {title: servers for title, _ in page.WRITES[page.SHAPES][1]},
                                 "sparse": {title: {"bytes": 5.5, "cpu_ns": 2500} for title, _ in page.SPARSE}})
    old = (ROOT / check_figures.PAGE).read_text()
    new = shapes.page(old)
    start, end = "## Many tables", "## Failover"
    assert (old.split(start)[0], old.split(end)[1]) == (new.split(start)[0], new.split(end)[1])
    assert ("| 500 metrics, 4 connections | Millrace, three nodes | 1.23 M/s | 2 M/s | 55 ms |\n"
            "|  | Millrace, one node | 1.23 M/s | 9 M/s | 55 ms |\n"  # It must not hide the loss.
            "|  | VictoriaMetrics | 1.23 M/s | **4 M/s** | 55 ms |\n") in new
    assert "| 500 metrics, 4 connections | `--protocol remote-write " in new
    assert "| One of 5,000 fields | 5.5 | 2.5 µs |" in new


def test_the_passages_on_tsbs_name_each_loss(passages):
    page = importlib.import_module("report_tsbs")

    def server(rate, times, queries=page.QUERIES):
        return {"values_per_s": rate, "cpu_ns": 50, "build": "built", "queries": dict.fromkeys(queries, 2) | times}

    promql = [query for query in page.QUERIES if query not in page.WITHOUT_PROMQL]
    tsbs = page.Tsbs(SETUP, {"version": "abcd0123", "servers": {
        page.SINGLE: server(6e6, {"cpu-max-all-1": 1, "cpu-max-all-8": 3}), page.OWN: server(2e6, {}),
        "victoria": server(4e6, {}, promql), "influxdb": server(1e6, {})}})
    text = " ".join(tsbs.page((ROOT / check_figures.PAGE).read_text()).split())
    assert "| `cpu-max-all-8` | 200 | 3 ms | 2 ms | 2 ms | 2 ms |" in text
    assert "| `lastpoint` | 10 | 2 ms | 2 ms | | 2 ms |" in text
    assert "| `cpu-max-all-1` | 500 | **1 ms** | 2 ms | 2 ms | 2 ms |" in text
    assert "One node wins 1 of the queries, with 10 tied and 1 lost: `cpu-max-all-8`." in text
    readme = " ".join(tsbs.readme((ROOT / "README.md").read_text()).split())
    assert "1.5 times as fast as VictoriaMetrics**, and three nodes 0.5 times" in readme
    assert "Of the 12 queries that both run, one node wins 1 and loses 1; three nodes win 0 and lose 0." in readme


def test_only_the_passage_on_jobs_changes(passages):
    page = importlib.import_module("report_jobs")
    figures = {"versions": {"duckdb": "1.1", "pandas": "2.2", "pyarrow": "3.3"},
               "jobs": dict.fromkeys(page.JOBS, {"cpu_s": 1.2345, "yardstick_s": 0.5})}
    old = (ROOT / check_figures.PAGE).read_text()
    new = page.Jobs(SETUP, figures).page(old)
    start, end = "## Imports, exports", "## Disk space"
    assert (old.split(start)[0], old.split(end)[1]) == (new.split(start)[0], new.split(end)[1])
    assert "| `export` as CSV | 1,230 ms | DuckDB writes CSV | 500 ms | 2.5 |" in new
    assert "DuckDB 1.1, pandas 2.2 and pyarrow 3.3" in " ".join(new.split())
    assert "Prometheus 4.4" in " ".join(new.split())


def test_the_passage_on_latency_is_replaced(passages):
    page = importlib.import_module("report_latency")

    def with_echo(text, echo_us):
        found = dict.fromkeys(page.REQUESTS, {"p50_us": 120, "p99_us": 1234}) | {
            "echo": {"p50_us": echo_us, "p99_us": 50}, "sync": {"p50_us": 40, "p99_us": 90}}
        return page.Latency(SETUP, {page.PLAIN: found, page.TLS: found}).page(text)

    rest = "\n## Queries under write load\n\nText.\n"
    old = "# Benchmarks\n\n## Small requests\n" + rest
    new = with_echo(old, 10)
    assert with_echo(with_echo(old, 20), 10) == new
    assert new.startswith("# Benchmarks\n\n## Small requests\n") and new.endswith(rest)
    assert "| The same by a PromQL selector | 120 µs | 1,230 µs | 12.0 | 120 µs |" in new
    assert "| A row over HTTP, to three nodes | 120 µs | 1,230 µs | 2.0 | 120 µs |" in new
    assert with_echo((ROOT / check_figures.PAGE).read_text(), 10).count("## Small requests") == 1


def changed_lines(passage):
    """Those of the README, which keeps its length."""
    old = (ROOT / "README.md").read_text()
    return [new for old, new in zip(old.splitlines(), passage.readme(old).splitlines(), strict=True) if new != old]


def test_the_readme_gets_the_best_and_the_worst_write_load_of_each_protocol(passages):
    page = importlib.import_module("report_writes")

    def loads(protocol, peer):
        return {title: {page.OWN: SUMMARY, peer: {**SUMMARY, "acknowledged_points_per_s": rate}}
                for (title, _), rate in zip(page.WRITES[protocol][1], (2e6, 7e6, 1e6), strict=True)}

    compared = page.Compared(SETUP, {"http": loads("http", "victoria"), "mqtt": loads("mqtt", "mosquitto")})
    assert changed_lines(compared) == ["| HTTP, single lines | **2.47 M/s** | VictoriaMetrics 1 M/s |",
                                       "| HTTP, one-field batches | 2.47 M/s | VictoriaMetrics **7 M/s** |",
                                       "| MQTT devices, one in flight | **2.47 M/s** | mosquitto 1 M/s |",
                                       "| MQTT devices, 20 in flight | 2.47 M/s | mosquitto **7 M/s** |"]
    text = " ".join(compared.page((ROOT / check_figures.PAGE).read_text()).split())
    assert "The peers are VictoriaMetrics 1.2.3, InfluxDB 2.3 and mosquitto 3.4." in text
    assert text.count("### MQTT") == 1


def test_the_readme_gets_the_worst_query(passages):
    page = importlib.import_module("report_queries")

    def times(own, peer):
        return {name: {"runs": 3, "elapsed_ms": ms, "cpu_ms": 1} for name, ms in ((page.OWN, own), ("duckdb", peer))}

    queries = page.Queries(SETUP, dict.fromkeys(page.LOADS, {}) | {
        "iot": {"won": times(1, 2), "tied": times(4, 4), "lost": times(9, 3)}})
    assert changed_lines(queries) == ["| 3 queries, one node | faster in 1 | faster in 1 |",
                                      "| The query with the worst ratio | 9 ms | DuckDB **3 ms** |"]
    assert "| DuckDB | 1 | 1 | 1 | 0 | 3 | 0 |" in queries.page((ROOT / check_figures.PAGE).read_text())
    assert "\niot,lost,Millrace,3,9.000,1.000\n" in queries.files()[page.QUERIES_CSV]


def test_the_last_passage_of_the_page_is_replaced(passages):
    page = importlib.import_module("report_disk")
    disk = page.Disk(SETUP, {recording: {name: {"values": 100, "bytes": size * times, "changed": times - 1}
                                         for times, name in enumerate((page.OWN, *page.DISK_PEERS), 1)}
                             for recording, size in (("gas", 150), ("room", 50))})
    assert changed_lines(disk) == ["| Bytes per recorded value | 0.50 to 1.50 | VictoriaMetrics 1.00 to 3.00 |"]
    old = (ROOT / check_figures.PAGE).read_text()
    kept, new = disk.page(old).split("## Disk space")
    assert old.startswith(kept) and "Road traffic" not in new
    assert "| 100 | **1.50** | 3.00 | 4.50 |" in new


def test_a_page_without_the_passage_is_an_error(passages):
    with pytest.raises(SystemExit, match="has 0 passages"):
        passages.page("# Benchmarks\n")
