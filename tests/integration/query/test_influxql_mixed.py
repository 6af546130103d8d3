"""/query at a new node whose leaders run an earlier release: the response is correct, or says what to do.

EVERY=1 sends all statements, not each tenth.
"""
import concurrent.futures
import importlib
import os

from query import influxql_data
import pytest
from harness import BIN, must, releases, wait_until
from harness.influxql import Case, send, write
from query.influxql_topics import TOPICS, same

pytestmark = pytest.mark.default_election_timeout


def test_a_site_of_two_releases_responds_correctly_or_requires_the_upgrade(make_cluster):
    mixed, new = make_cluster(shards=3), make_cluster(nodes=1, shards=1)
    for node in mixed.nodes:
        node.bin = releases.programs(releases.FIRST)
    coordinator = mixed.nodes[2]
    coordinator.bin = BIN
    mixed.start()
    must(coordinator.run("node", "drain"))  # It would keep the shards if it won the first election.
    new.start()
    lines = [line for line in influxql_data.lines() if " 4102444800" not in line]  # 0.1.0 refuses the future.
    write(new.nodes[0].http, "d", lines)
    write(mixed.nodes[0].http, "d", lines)
    wait_until(lambda: any(mixed.leader(shard) in mixed.nodes[:2] for shard in range(3)), "no old node leads")
    for q in "DELETE FROM cpu WHERE time > 0", "DROP SERIES FROM cpu", "DROP MEASUREMENT cpu":
        wait_until(lambda: "millrace cluster finalize" in send(coordinator.http, Case(q, url="db=d")),
                   f"{q} is not refused")

    topics = [importlib.import_module(f"query.influxql_cases_{topic}") for topic in TOPICS if topic != "delete"]
    cases = [case._replace(url=f"{case.url}&db=d") for topic in topics for case in topic.CASES if "now()" not in case.q]

    def is_served(case):
        responses = []
        wait_until(lambda: responses.append(send(coordinator.http, case)) or responses[-1][:3] != "503",
                   f"503 for {case.q}")
        if "upgrade it first" in responses[-1]:
            return False
        assert same(responses[-1], send(new.nodes[0].http, case)), case
        return True

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        served = list(pool.map(is_served, cases[::int(os.environ.get("EVERY", "10"))]))
    print(f"{sum(served)} of {len(served)} are served")
    assert any(served)
