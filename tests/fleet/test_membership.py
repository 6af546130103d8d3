"""What the playbooks decide from an inventory and the state of its hosts. No host is needed."""
import importlib.util

import pytest

from releases import ROOT

spec = importlib.util.spec_from_file_location("membership", ROOT / "ansible/plugins/action/millrace_membership.py")
membership = importlib.util.module_from_spec(spec)
spec.loader.exec_module(membership)

EMPTY = {"machine": {"has_data": False}}
DOWN = {"unreachable": True}


def host(number, look=EMPTY, **variables):
    return {"name": f"n{number}", "id": number, "host": f"192.0.2.{number}", "zone": None, "arbiter": False,
            "absent": False, "site_variables": {}, "look": look, **variables}


def stopped(*ids, join=False):
    return {"machine": {"has_data": True}, "stored": {"node_ids": list(ids), "join": join}}


def without_map(*ids, state="serving"):
    return {**stopped(*ids), "node": {"state": state, "caught_up": True, "leads": 0}}


def with_map(*ids, leads=0, changed=(), **site):
    """`changed` has what is special about some of the nodes."""
    nodes = [{"id": number, "host": f"192.0.2.{number}", "zone": "", "arbiter": False, "state": "active",
              **dict(changed).get(number, {})} for number in ids]
    return {**stopped(*ids, join=True), "node": {"state": "serving", "caught_up": True, "leads": leads},
            "site": {"site_id": "a1", "version": 5, "nodes": nodes, "retired": [], "shards": [], **site}}


def hosts(look, *ids):
    return [host(number, look) for number in ids]


def plan(site, can_grow=True, restores=""):
    result = membership.Site("harbour", site, can_grow, restores).plan()
    assert result["errors"] == []
    return result


THREE = with_map(1, 2, 3)


@pytest.mark.parametrize("count, founders", [(1, 1), (2, 1), (3, 3), (4, 3), (5, 5), (8, 3), (9, 9), (11, 3), (32, 3)])
def test_a_new_site_is_founded_on_its_lowest_ids(count, founders):
    result = plan(hosts(EMPTY, *range(count, 0, -1)))
    assert result["founders"] == list(range(1, founders + 1))
    assert len(result["additions"]) == count - founders


def test_an_arbiter_founds_nothing():
    result = plan([host(1, arbiter=True), host(2), host(3, zone="b")])
    assert (result["founders"], result["first"]) == ([2], "n2")
    assert result["additions"] == [["add", "3", "192.0.2.3", "--zone=b"]]
    assert result["arbiters"] == [["add", "1", "192.0.2.1", "--arbiter"]]


def test_an_interrupted_first_run_keeps_its_founders():
    result = plan([host(1, without_map(1, 2, 3, state="waiting")), *hosts(EMPTY, 2, 3, 4)])
    assert result["founders"] == [1, 2, 3] and result["joining"] == ["n4"]


@pytest.mark.parametrize("look", [with_map(1), stopped(1, join=True)])
def test_new_hosts_never_found_a_site_beside_an_old_one(look):
    result = plan([host(1, look), *hosts(EMPTY, 2, 3)])
    assert result["has_map"] and result["founders"] == [] and result["joining"] == ["n2", "n3"]


def test_only_what_differs_is_requested():
    look = with_map(1, 2, 3, 4, changed={1: {"zone": "a"}, 2: {"zone": "a"}, 4: {"state": "leaving"}})
    result = plan([host(1, look), host(2, look, zone=""), host(3, look, host="192.0.2.9"), host(4, look)])
    assert result["updates"] == [["add", "2", "192.0.2.2", "--zone="], ["add", "3", "192.0.2.9"],
                                 ["add", "4", "192.0.2.4"]]
    assert result["additions"] == result["removals"] == []


def test_a_leaving_host_takes_part_only_if_its_node_runs():
    look = with_map(1, 2, 3, 4, 5)
    result = plan([host(1, look, absent=True), host(2, DOWN, absent=True), host(3, stopped(3), absent=True),
                   host(4, DOWN), host(5, look)])
    assert result["removals"] == [["remove", "1", "2", "3"]]
    assert (result["hosts"], result["down"], result["first"]) == (["n1", "n4", "n5"], ["n4"], "n5")


def test_a_site_can_move_to_other_hosts():
    result = plan([host(1, with_map(1), absent=True), host(2)])
    assert (result["first"], result["first_staying"]) == ("n1", "n2")


def test_the_newest_map_counts():
    result = plan([host(1, with_map(1, 2, version=4), absent=True), host(2, with_map(2, retired=[1]))])
    assert (result["hosts"], result["retired"], result["removals"]) == (["n2"], ["n1"], [])


@pytest.mark.parametrize("site, message", [
    (hosts(THREE, 1, 2), "Node 3 at 192.0.2.3 is a member of site harbour, but is not in the inventory"),
    (hosts(stopped(1, 2, 3, join=True), 1, 2), "Node 3 is a member"),
    ([host(1), host(2), host(3, DOWN)], "founded only if all its hosts respond"),
    ([host(1, DOWN, absent=True), host(2)], "founded only if all its hosts respond"),
    ([*hosts(without_map(1, 2, 3), 1, 2, 3), host(4)], "needs feature level 6. Run the playbook upgrade"),
    ([host(1, stopped(1)), *hosts(EMPTY, 2, 3)], "needs feature level 6. Start its nodes"),
    ([*hosts(without_map(1, 2, 3), 1, 2), host(3, without_map(1, 2, 3), arbiter=True)], "1, 2, 3 with an arbiter"),
    ([host(1, with_map(1, retired=[2])), host(2)], "ids are never reused"),
    ([*hosts(THREE, 1, 2, 3), host(4, stopped(4))], "n4 has data that does not belong"),
    ([*hosts(THREE, 1, 2), host(3, with_map(3, site_id="b2", version=1))], "n3 has data that does not belong"),
    ([*hosts(THREE, 1, 2), host(3, THREE, arbiter=True)], "n3 is a data node, and cannot change its kind"),
    ([*hosts(THREE, 1, 2, 3), host(4, arbiter=True)], "beside exactly two data nodes"),
    ([host(1, DOWN), host(2, with_map(1))], "No member of site harbour responds"),
    ([host(1, with_map(1), absent=True)], "needs 1 to 32 hosts"),
    (hosts(EMPTY, *range(1, 34)), "needs 1 to 32 hosts"),
    ([host(1, site_variables={"millrace_replicas": 1}), host(2)], "disagree on millrace_replicas")])
def test_what_cannot_be_done_is_explained(site, message):
    error, = membership.Site("harbour", site, True).errors()
    assert message in error


def test_an_old_release_keeps_its_sizes():
    assert plan(hosts(EMPTY, 1, 2, 3), can_grow=False)["founders"] == [1, 2, 3]
    error, = membership.Site("harbour", hosts(EMPTY, 1, 2), False).errors()
    assert "Before release 0.6.0" in error


def test_a_restore_ignores_the_old_site():
    site = [*hosts(THREE, 1, 7), host(3, THREE, absent=True), host(8, arbiter=True)]
    result = plan(site, restores="map")
    assert (result["members"], result["joining"], result["hosts"]) == (["n1", "n7"], ["n8"], ["n1", "n7", "n8"])


def test_a_backup_has_each_shard_once():
    def parts(placement, down=()):
        shards = [{"shard": at, "voters": voters, "target": voters} for at, voters in enumerate(placement)]
        return [(part["host"], part["shards"]) for part in plan(
            [host(number, DOWN if number in down else with_map(1, 2, 3, 4, leads=-number, shards=shards))
             for number in (1, 2, 3, 4)])["backup_parts"]]

    assert parts([[1, 2, 3], [1, 2, 4]]) == [("n2", [0, 1])]
    assert parts([[1, 2, 3], [1, 2, 4], [1, 3, 4], [2, 3, 4]]) == [("n4", [1, 2, 3]), ("n3", [0])]
    assert parts([[1, 2, 3], [1, 2, 4]], down=(1, 2)) == [("n4", [1]), ("n3", [0])]
    assert parts([[1], [2]], down=(2,)) == []
    assert plan(hosts(without_map(1, 2, 3), 1, 2, 3))["backup_parts"] == [{"host": "n1", "shards": []}]
