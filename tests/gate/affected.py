"""Which cluster tests a changed file can affect, for `./check.sh changed`.

Most of the product runs in every cluster test. So the table names those whose subject is a folder, and the gate runs
the rest. test_changed.py checks that each folder has a row, and that each file of the gate is in some row.
"""
import fnmatch
import functools
import re

from harness import ROOT

# The longest folder that contains a file decides. A test file is named by its folder and its name without "test_".
SUBJECTS = {
    "storage": "concepts/aging concepts/compaction concepts/kill_points concepts/retention concepts/spans "
               "concepts/forgetting concepts/partial_site operate/damage operate/drop_numbers query/delete_fields "
               "query/marks",
    "storage/aggregate": "query/influxql* query/counters query/plant_model query/random_queries query/sql_aggregates",
    "storage/base": "clients/huge_pages concepts/faults operate/descriptors operate/memory operate/probes "
                    "operate/threads start/footprint start/idle start/program",
    "storage/block": "concepts/types concepts/text write/binary_rows write/many_tables operate/stored_sites",
    "storage/catalog": "concepts/catalog_size concepts/forgetting concepts/long_tags concepts/names concepts/series "
                       "query/many_series query/patterns",
    "storage/codec": "concepts/compaction concepts/types concepts/text operate/stored_sites",
    "storage/compaction": "concepts/aging concepts/compaction concepts/kill_points concepts/spans "
                          "query/delete_fields",
    "storage/disk": "concepts/faults concepts/kill_points operate/damage operate/disks operate/write_budget",
    "storage/last_values": "query/influxql_rows query/influxql_select query/random_queries query/grafana",
    "storage/query": "query/influxql* query/patterns query/promql query/random_queries",
    "storage/range": "query/promql* query/prometheus_api query/rules",
    "storage/scan": "query/influxql* query/counters query/plant_model query/many_series query/marks query/promql "
                    "query/random_queries query/resume query/subscriptions write/export",
    "storage/segment": "concepts/compaction concepts/spans operate/damage operate/repair "
                       "operate/stored_sites query/random_queries",
    "storage/snapshot": "concepts/snapshots operate/backup* operate/rejoin",
    "storage/split": "operate/split",
    "storage/text": "concepts/text start/duration_options write/import write/mqtt_times write/payload_types",
    "storage/verify": "operate/damage operate/repair operate/tools",
    "replication": "concepts/faults concepts/leaders concepts/sick_hosts concepts/snapshots operate/arbiter "
                   "operate/upgrade",
    "replication/log": "concepts/faults concepts/kill_points operate/disks operate/stored_sites operate/repair_log "
                       "operate/write_budget",
    "replication/restart": "concepts/lost_state operate/copies operate/rejoin",
    "client": "start/install start/manual start/other_builds write/messages",
    "client/cli": "start/duration_options start/program start/reference operate/command_safety operate/tools",
    "client/cli/admin": "operate/cluster_command operate/command_safety operate/doctor operate/enroll "
                        "operate/status_shape operate/tools operate/uplink_verify start/local_site write/mqtt_try",
    "client/cli/data": "operate/tools query/command query/subscriptions write/export write/import",
    "client/cli/offline": "operate/backup* operate/damage operate/restored_* operate/split operate/tools",
    "client/cli/output": "query/command write/export",
    "client/cli/read": "write/import",
    "client/cli/rewrite": "operate/rewrite*",
    "client/cli/setup": "start/one_address start/orchestrated start/setup* operate/addresses operate/restored_nodes",
    "client/cli/site": "operate/config operate/credentials operate/monitor operate/safe_changes "
                       "operate/stored_settings query/webhooks",
    "client/cli/sql": "query/sql_command query/sql_refresh",
    "client/common": "operate/config operate/problems write/import write/line_ports write/prometheus",
    "client/common/meta": "concepts/names concepts/policies concepts/types operate/backup operate/drop_numbers "
                          "query/rollups",
    "client/common/monitoring": "clients/problem_readers operate/gateway_flows operate/monitor operate/outages "
                                "operate/problems operate/week",
    "client/common/net": "operate/certificates operate/managed operate/revocations operate/tls* start/one_address "
                         "operate/slow_networks operate/uplink_proxy",
    "client/common/payload": "write/coap write/mqtt_lists write/mqtt_times write/mqtt_try write/payload_types "
                             "write/sparkplug",
    "client/common/protocol": "operate/access operate/first_release operate/oldest_level operate/upgrade "
                              "write/binary_rows write/messages",
    "client/common/uplink": "operate/uplink operate/uplink_center operate/uplink_stored",
    "client/embedded": "concepts/lost_state_devices write/messages",
    "client/gateway": "operate/gateway* operate/leases operate/outages operate/restored_gateway write/coap "
                      "write/modbus",
    "client/gateway/opcua": "write/opcua*",
    "client/gateway/scrape": "write/scrape",
    "client/lib": "concepts/lost_state* operate/first_release query/c_library query/python query/resume "
                  "query/subscriptions start/one_address write/binary_rows write/leader_hint write/messages "
                  "clients/rust clients/small_requests",
    "client/postgresql": "query/sql*",
    "client/python": "clients/arrow query/python",
    "client/uplink": "operate/uplink* operate/upgrade_uplink",
    "loadgen": "operate/loadgen*",
    "node": "operate/life operate/threads start/exposure start/idle start/new_site start/program write/workers",
    "node/api/http": "clients/foreign_page clients/manual_agents operate/access operate/editor query/grafana "
                     "query/prometheus_api query/query_http write/opentelemetry write/prometheus write/reasons",
    "node/api/http/page": "clients/browser_trust clients/dashboards clients/markers clients/web_* "
                          "operate/page_webhooks query/dashboards",
    "node/api/ports": "operate/access operate/descriptors write/binary_rows write/leader_hint write/line_ports "
                      "write/messages",
    "node/api/status": "operate/fleet_view operate/metadata operate/problems operate/senders operate/shared_settings "
                       "operate/sick_parts operate/status_shape operate/task_status operate/week",
    "node/cluster": "concepts/chaos concepts/faults concepts/leaders concepts/snapshots operate/copies "
                    "operate/identity operate/upgrade",
    "node/cluster/health": "concepts/sick_hosts operate/addresses operate/clocks operate/sick_parts",
    "node/cluster/membership": "operate/arbiter operate/chaos_members operate/cluster_command operate/joining "
                               "operate/learning operate/moves",
    "node/cluster/meta": "concepts/names concepts/policies concepts/types operate/drop_numbers operate/leases "
                         "operate/metadata operate/quotas operate/stored_sites operate/upgrade",
    "node/cluster/repair": "concepts/partial_site operate/damage operate/recovery operate/rejoin operate/repair*",
    "node/cluster/routing": "concepts/leaders query/cancel query/follower_scans query/query_hops write/workers",
    "node/cluster/shard": "concepts/aging concepts/compaction concepts/kill_points concepts/model concepts/retention "
                          "concepts/snapshots query/influxql_delete",
    "node/deliveries": "operate/senders operate/week",
    "node/package": "operate/certificates start/install start/orchestrated",
    "node/query": "query/cancel query/follower_scans query/influxql query/many_series query/promql query/query_* "
                  "query/latest_values query/unknown_names",
    "node/query/influxql": "query/command query/grafana query/influxql* query/counters query/plant_model "
                           "query/field_types query/patterns query/random_queries query/slips query/unknown_names",
    "node/query/metric_names": "query/promql_names query/prometheus_api write/prometheus",
    "node/query/promql": "query/promql* query/prometheus_api query/rules",
    "node/query/remote_storage": "query/prometheus_api write/prometheus",
    "node/query/table": "concepts/long_tags operate/tools query/cancel query/command query/slips",
    "node/rollups": "concepts/model operate/task_status query/rollups*",
    "node/rules": "operate/monitor operate/page_webhooks query/alarms query/paging query/rules query/webhooks",
    "node/settings": "operate/config operate/shared_settings operate/stored_settings start/program start/reference",
    "node/site": "operate/config operate/editor operate/fleet_view operate/invitations operate/safe_changes "
                 "operate/stored_settings operate/token_dates query/dashboards",
    "node/site/audit": "operate/audit",
    "node/site/authority": "operate/enroll operate/managed operate/revocations operate/tls_dates",
    "node/worker": "operate/crowds operate/descriptors operate/memory operate/quotas operate/threads "
                   "operate/write_budget query/query_crowd write/workers",
    "node/write": "concepts/types write/line_ports write/many_tables write/opentelemetry write/prometheus "
                  "write/reasons write/times write/workers",
    "node/write/mqtt": "clients/crowd write/mqtt_* write/sparkplug",
    "tests/bench": "clients/benchmark_jobs clients/small_requests start/benchmark_page",
    "tests/gate": "gate/*",
    "tests/golden/sites": "operate/stored_sites",
    "tests/harness": "start/harness",
    "tests/sitesim": "sitesim/*",
    "tests/support": "gate/* start/dependencies start/quickstart_build",
}

# What only test hosts, emulators or other builds can check.
STAGES = {
    "ansible": "fleet", "client/embedded": "embedded", "client/gateway/opcua": "opcua", "client/postgresql": "sql",
    "node/api/http/page": "clients", "node/package": "package", "node/package/helm": "kubernetes",
    "replication": "sim", "storage/codec": "cross", "Containerfile": "debian",
    "tests/bi": "sql", "tests/cross": "cross",
    "tests/embedded": "embedded", "tests/faults": "faults", "tests/fleet": "fleet", "tests/fuzz": "fuzz",
    "tests/kubernetes": "kubernetes", "tests/opcua": "opcua", "tests/package": "debian", "tests/sim": "sim",
    "tests/soak": "soak", "tests/sql": "sql", "tests/stock": "stock:1", "tests/stress": "stress",
}

EXAMPLES = "tests/integration/start/test_manual.py::test_manual_examples_do_what_the_page_says"


@functools.cache
def test_files() -> dict[str, str]:
    """The text of each file of tests that needs no test hosts."""
    patterns = [f"tests/{folder}/test_*.py" for folder in ("integration/*", "clients", "gate", "sitesim")]
    return {str(path.relative_to(ROOT)): path.read_text() for pattern in patterns for path in ROOT.glob(pattern)}


def row_of(table: dict[str, str], path: str) -> str:
    folders = [folder for folder in table if f"{path}/".startswith(f"{folder}/")]
    return table[max(folders, key=len)] if folders else ""


def files_named(names: str) -> set[str]:
    return {file for name in names.split()
            for file in fnmatch.filter(test_files(), "tests*/{}/test_{}.py".format(*name.split("/")))}


def users_of(path: str) -> set[str]:
    """The test files that name this file, or import it. Those of the gate itself name files only as examples."""
    pattern = rf"(?<![\w.-]){re.escape(path)}"
    if module := re.fullmatch(r"tests/(?:harness|clients|integration/\w+)/(\w+)\.py", path):
        pattern += rf"|^(from|import) .*\b{module[1]}\b"
    return {file for file, text in test_files().items()
            if not file.startswith("tests/gate/") and re.search(pattern, text, re.MULTILINE)}


def tests_of(path: str) -> set[str]:
    """Arguments for pytest. A page of the manual affects its examples, and the tests that read it."""
    if not path.endswith(".md"):
        return users_of(path) | files_named(row_of(SUBJECTS, path))
    page = ROOT / path
    has_examples = re.fullmatch(r"docs/\w+/[^/]+", path) and page.exists() and "```sh run\n" in page.read_text()
    return users_of(path) | ({f"{EXAMPLES}[{page.stem}]"} if has_examples else set())
