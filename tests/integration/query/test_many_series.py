"""A quiet shard indexes many new series, and lists of them are complete although they take many steps."""
import json

import pytest

from harness import wait_until

DEVICES = [f"{number * 2654435761 % 2**32:08x}{'x' * 120}" for number in range(9000)]  # Their keys take over 1 MiB.


@pytest.fixture(scope="module")
def node(make_shared_cluster):
    node = make_shared_cluster(nodes=1, shards=1).start().nodes[0]
    node.write("/write?db=d&precision=s", "".join(f"tracker,device={device} a=1,b=2 60\n" for device in DEVICES))
    return node


def test_a_quiet_shard_is_sealed_for_its_new_series(node):
    wait_until(lambda: node.metric("millrace_segment_sealed_total") > 0, "the series have no index")


@pytest.mark.parametrize("match", ["", "&match[]=tracker_a&match[]=tracker_b"])
def test_a_long_list_has_each_value_once(node, match):
    status, body = node.get(f"/prometheus/d/api/v1/label/device/values?start=0&end=120{match}", node.http)
    assert status == 200, body
    assert json.loads(body)["data"] == sorted(DEVICES)
