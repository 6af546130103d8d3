"""What the playbooks decide from an inventory and the state of its hosts. No host is needed."""
import importlib.util
import itertools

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


def plan(site, restores=""):
    result = membership.Site("harbour", site, restores).plan()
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
    ([*hosts(without_map(1, 2, 3), 1, 2, 3), host(4)], "needs a site map"),
    ([host(1, stopped(1)), *hosts(EMPTY, 2, 3)], "needs a site map. Start all nodes"),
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
    error, = membership.Site("harbour", site).errors()
    assert message in error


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


# ---- Managed sites ----

KEY = "5e1f"


def member(number, *ids, key=KEY, **site):
    """Without `ids`, its node is stopped."""
    look = with_map(*ids, **site) if ids else stopped(1)
    return {**look, "node": look["node"] if ids else {},
            "machine": {"has_data": True, "is_managed": True, "site_key": key,
                        "member": {"id": number, "cluster": "c"}}}


def managed(site, kept_key="", restores="", wanted=True):
    return membership.plan_of("harbour", site, restores, wanted, kept_key)


def refusal(site, **options):
    return " ".join(managed(site, **options)["errors"])


def test_only_a_new_site_takes_its_kind_from_the_inventory():
    old, made_by_hand = hosts(THREE, 1, 2, 3), [host(1, member(1, 1))]
    assert managed(hosts(EMPTY, 1))["is_managed"] and not managed(hosts(EMPTY, 1), wanted=False)["is_managed"]
    assert managed(made_by_hand, wanted=False)["is_managed"] and refusal(made_by_hand, wanted=False) == ""
    assert not managed(old)["is_managed"] and "Run the playbook convert" in refusal(old)
    assert managed(hosts(EMPTY, 1), KEY, "map", wanted=False)["is_managed"]


def test_the_lowest_id_founds_a_managed_site_and_the_others_join():
    result = managed([*hosts(EMPTY, 4, 5), host(6, arbiter=True)])
    assert result["is_new"] and (result["errors"], result["members"], result["joining"]) == ([], ["n4"], ["n5", "n6"])


@pytest.mark.parametrize("looks", itertools.product(["empty", "down", "stopped", "running"], repeat=3), ids="-".join)
@pytest.mark.parametrize("kept_key", ["", KEY])
def test_a_site_is_founded_only_if_nothing_can_know_an_earlier_one(looks, kept_key):
    site = [host(number, {"empty": EMPTY, "down": DOWN, "stopped": member(number),
                          "running": member(number, 1, 2, 3)}[look])
            for number, look in enumerate(looks, 1)]
    result = managed(site, kept_key)
    assert (result["is_new"] and not result["errors"]) == (set(looks) == {"empty"} and not kept_key)
    if "running" in looks:
        assert result["joining"] == [] and result["first"] == f"n{looks.index('running') + 1}"
        assert result["empty"] == [f"n{number}" for number, look in enumerate(looks, 1) if look == "empty"]


@pytest.mark.parametrize("site, kept_key, error", [
    ([host(1, member(1, 1))], "other", "is not that of its hosts"),
    ([host(1, member(1, 1)), host(2, member(2, key="other"))], "", "belong to different sites"),
    ([host(1, member(2, 1, 2)), host(2, member(1, 1, 2))], KEY, "n1 is node 2 of its site"),
    ([host(1, member(1, 1)), host(2, THREE)], KEY, "n2 has data of a site that is not managed"),
    ([host(1, member(1, 1, retired=[2])), host(4)], KEY, "set millrace_node_id to 3 for n4"),
    ([host(1), host(2, arbiter=True), host(3)], "", "2 for n3, 3 for n2"),
    ([host(1, {"machine": {"restoring": True}})], "", "was interrupted on n1")])
def test_hosts_that_do_not_fit_a_managed_site_are_refused(site, kept_key, error):
    assert error in refusal(site, kept_key=kept_key)


def test_a_host_whose_files_were_set_aside_joins():
    result = managed([host(1, member(1, 1)), host(2, {"machine": {"has_data": True}})], KEY)
    assert (result["errors"], result["joining"]) == ([], ["n2"])


def test_a_conversion_needs_every_old_node_and_resumes_only_while_they_are_stopped():
    def old(number, runs=False):
        look = with_map(1, 2, 4) if runs else stopped(1, 2, 4, join=True)
        return {**look, "stored": {**look["stored"], "node_id": number, "site": "harbour", "tls_mode": "demand"}}

    def error(*looks, kept_key=""):
        return refusal([host(number, look) for number, look in enumerate(looks, 1)], kept_key=kept_key,
                       restores="conversion")

    assert error(old(1, True), old(2, True), old(4, True)) == error(old(1), old(2), old(4)) == ""
    assert "needs each member" in error(old(1), old(2)) and "needs each member" in error(old(1), old(2), EMPTY)
    assert "n3 cannot be reached" in error(old(1), old(2), DOWN)
    assert "of an earlier site" in error(old(1), old(2), old(4), kept_key=KEY)
    assert error(member(1, 1), old(2), EMPTY, kept_key=KEY) == ""
    assert "n2 runs the former site again" in error(member(1, 1), old(2, True), old(4))
    assert "it is not n1" in error(old(1), member(2), old(4))
