"""The routes and the validation of dashboards. tests/clients/test_dashboards.py uses them in a browser."""
import concurrent.futures
import json
import urllib.parse

import pytest

from harness import ROOT, Cluster, must

GOLDEN = (ROOT / "tests/golden/dashboard_v1.json").read_text()
PAGE = {"X-Requested-With": "millrace"}
PANEL = {"kind": "chart", "db": "plant", "query": "SELECT v FROM pump"}
VARIABLE = {"name": "line", "db": "plant", "tag": "line"}


@pytest.fixture(name="site", scope="module")
def open_site(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("dashboards"), shards=1, workers=1) as cluster:
        yield cluster.start()


def read(node, name="", headers=None):
    status, text = node.post(f"/page/dashboards?name={name}", None, headers)
    assert status == 200, text
    return json.loads(text)


def save(node, name, body, base=0, headers=None, more=""):
    """Returns the status, and the error or whether something has changed."""
    text = body if isinstance(body, str) else json.dumps(body)
    status, response = node.post(f"/page/dashboards?name={name}&base={base}{more}", text.encode(),
                                 PAGE if headers is None else headers)
    return status, json.loads(response).get("error", json.loads(response).get("changed"))


def version_of(node, name):
    return read(node, name)["dashboards"][0]["version"]


def test_every_node_serves_what_one_has_saved_and_config_moves_it(site):
    first, second, third = site.nodes
    assert save(first, "hall", GOLDEN) == (200, True)
    assert save(second, "hall", GOLDEN) == (200, False)  # This is the retry after a lost response.
    exported = third.run("config", "get", "dashboards/hall").stdout
    assert exported == GOLDEN and "by the web UI" in third.run("config", "history", "dashboards/hall").stdout
    must(third.run("config", "put", "dashboards/hall-2", "-", data=exported))
    for node in site.nodes:
        assert [(one["name"], one["dashboard"]) for one in read(node, "hall")["dashboards"]] == [
            ("hall", json.loads(GOLDEN))]
    assert read(first)["may_edit"] and {"hall", "hall-2"} <= {one["name"] for one in read(first)["dashboards"]}
    assert save(first, "hall", "", version_of(first, "hall"), more="&drop=true") == (200, True)
    assert read(second, "hall")["dashboards"] == []


def test_one_of_several_concurrent_editors_wins_and_the_others_are_told(site):
    save(site.nodes[0], "shared", {})
    base = version_of(site.nodes[0], "shared")
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        statuses = list(pool.map(lambda n: save(site.nodes[n % 3], "shared", {"title": str(n)}, base)[0], range(6)))
    assert sorted(statuses) == [200] + [409] * 5
    assert save(site.nodes[0], "shared", "", base, more="&drop=true")[0] == save(site.nodes[0], "shared", {})[0] == 409
    assert read(site.nodes[1], "shared")["dashboards"][0]["dashboard"] == {"title": str(statuses.index(200))}


def test_an_invalid_dashboard_is_refused_with_the_place_and_the_cause(site):
    def panel(**members):
        return {"panels": [PANEL, {**PANEL, **members}]}

    for body, cause in [
            ("", "invalid JSON"), ("[]", "expected a JSON object"), ("{} {}", "invalid JSON"), ("{}\0", "invalid JSON"),
            ("[" * 60000, "invalid JSON"), ('{"title": "a", "title": "b"}', "duplicate"),
            ({"titel": "a"}, 'unknown member "titel"; expected title, range'),
            ({"title": 1}, "title: expected a string"),
            ({"range": "2h"}, "range: expected one of 5m"), ({"refresh": ""}, "refresh: expected one of"),
            ({"panels": [PANEL] * 51}, "at most 50"), ({"panels": [7]}, "panel 1: expected a JSON object"),
            ({"panels": [{"kind": "chart", "db": "a"}]}, '"query" is missing'),
            (panel(kind="chart, value"), "panel 2: kind:"), (panel(width=5), "from 1 to 4"),
            (panel(decimals=1.5), "an integer"), (panel(stale_after="0s"), "a duration"),
            (panel(query="SELECT v FROM"), "panel 2: query: "), (panel(query=";"), "one statement"),
            (panel(query="SELECT v FROM a; SELECT v FROM b"), "one statement"),
            (panel(query="SELECT v FROM a WHERE line =~ $line"), "line"),
            *((panel(query=query), "can only read") for query in (
                "DROP DATABASE plant", "SELECT v INTO b FROM a", "SHOW DATABASES; DELETE FROM a", "KILL QUERY 1")),
            *(({"variables": [{**VARIABLE, "name": name}]}, "variable 1: name") for name in ("to", "1a", 'a"', "")),
            ({"variables": [VARIABLE] * 2}, "also that of variable 1")]:
        status, error = save(site.nodes[0], "bad", body)
        assert status == 400 and cause in error, (body, error)
    assert save(site.nodes[0], "bad", " " * 65536 + "{}")[0] == 413
    assert "64 KiB" in site.nodes[0].run("config", "put", "dashboards/bad", "-", data=" " * 65536 + "{}").stderr
    for name, base, more in [("", 0, ""), ("../settings", 0, ""), ("a/b", 0, ""), ("a" * 117, 0, ""), ("%", 0, ""),
                             ("bad", "", ""), ("bad", -1, ""), ("bad", 2**64 - 1, ""), ("bad", 0, "&drop=true")]:
        assert save(site.nodes[0], name, {}, base, more=more)[0] == 400, (name, base, more)
    assert read(site.nodes[0], "bad")["dashboards"] == []


def test_dashboards_leave_space_for_other_documents(site):
    node, large = site.nodes[0], " " * 65000 + "{}"
    assert [save(node, f"large{n}", large)[0] for n in range(16)] == [200] * 16
    assert "1 MiB in all" in save(node, "large16", large)[1]
    assert sum(one["name"].startswith("large") for one in read(site.nodes[1])["dashboards"]) == 16
    must(node.run("config", "put", "rules/a", "-", data="groups: []\n# " + "x" * 500000))
    must(node.run("config", "drop", *(f"dashboards/large{n}" for n in range(16))))


def test_only_the_nodes_own_page_can_save_without_authentication(site):
    node = site.nodes[0]
    assert save(node, "foreign", {}, headers={"Origin": "http://10.0.0.9"})[0] == 403
    for host in "page.example", "10.0.0.1.example:7401", "a.local.example":
        assert save(node, "foreign", {}, headers={**PAGE, "Origin": f"http://{host}", "Host": host})[0] == 403, host
    for host in "10.0.0.1:7401", "[::1]:7401", "edge1", "edge1.local:7401":
        assert save(node, "foreign", {}, headers={**PAGE, "Origin": f"http://{host}"})[0] == 403, host
        assert save(node, "own", {}, headers={**PAGE, "Origin": f"http://{host}", "Host": host})[0] == 200, host


def test_the_zone_of_the_page_applies_to_days_across_a_clock_change(site):
    def days(zone, clause=""):
        q = f"SELECT count(v) FROM hours WHERE time >= '2024-03-30' AND time < '2024-04-02' GROUP BY time(1d) {clause}"
        form = urllib.parse.urlencode({"db": "plant", "q": q, "tz": zone})
        result, = json.loads(site.nodes[0].post(f"/query?{form}", None, PAGE)[1])["results"]
        return result.get("error") or [count for _, count in result["series"][0]["values"]]

    site.nodes[0].write("/write?db=plant&precision=h", "".join(f"hours v=1 {475400 + n}\n" for n in range(200)))
    assert days("Europe/Berlin") == [24, 23, 24] and days("Europe/Berlin", "tz('UTC')") == days("") == [24] * 3
    assert "unable to find time zone" in days("Europe/Nowhere")


def test_readers_view_admins_edit_and_nobody_changes_data_from_the_page(tmp_path):
    with Cluster(tmp_path, nodes=1, shards=1, workers=1, settings="access: {required: true}\n") as site:
        node, keys = site.start().nodes[0], {"nobody": PAGE}
        for role in "reader", "writer", "admin":
            must(node.run("role", "set", role, role))
            keys[role] = {**PAGE, "Authorization": "Token " + node.run("token", "add", role).stdout.strip()}
        keys["admin"]["Origin"] = "https://millrace.example"
        assert [save(node, "a", GOLDEN, headers=key)[0] for key in keys.values()] == [401, 403, 403, 200]
        assert [node.post("/page/dashboards", None, key)[0] for key in keys.values()] == [401, 200, 403, 200]
        assert [read(node, "a", keys[role])["may_edit"] for role in ("reader", "admin")] == [False, True]
        assert "by admin" in node.run("config", "history", "dashboards/a").stdout

        must(node.run("write", "-", "--db", "plant", data="pump v=1 1\n"))
        for q in "DROP DATABASE plant", "SELECT v FROM pump; DELETE FROM pump", "SELECT v INTO copy FROM pump":
            form = urllib.parse.urlencode({"db": "plant", "q": q})
            for path, body in (f"/query?{form}", None), ("/query", form.encode()):
                status, text = node.post(path, body, keys["admin"])
                assert status == 403 and "the web UI is read-only" in text, text
        assert node.run("export", "--db", "plant").stdout == "pump v=1 1\n"
