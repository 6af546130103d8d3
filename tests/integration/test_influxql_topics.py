"""/query: statements about rows get the answers that influxql_topics.py has kept from InfluxDB."""
import json
import shutil

import pytest

from influxql_topics import TOPICS, answers, golden, loaded_site, same


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with loaded_site(tmp_path_factory.mktemp("topics")) as cluster:
        yield cluster
    shutil.rmtree(cluster.dir)


@pytest.mark.parametrize("topic", TOPICS)
def test_answers_are_those_of_influxdb_or_differ_for_a_reason(site, topic):
    rows = map(json.loads, golden(topic).read_text().splitlines())
    for row, (case, ours) in zip(rows, answers(topic, site), strict=True):
        assert row["q"] == case.q
        assert same(ours, row["millrace" if case.why else "influxdb"]), (ours, row)
