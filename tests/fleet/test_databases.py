"""The module millrace_database, on a real node. It needs root, but no host."""
import copy
import json
import re
import time

import pytest
import yaml

from releases import ROOT
from harness import wait_until
from test_modules import load, node, programs, settings_of  # noqa: F401

module = load("database")
DAY = 86400 * 10**9
PAGE = (ROOT / "docs/operate/ansible.md").read_text()
MANUAL = yaml.safe_load(re.search(r"```yaml\nmillrace_databases:(.*?)```", PAGE, re.S)[1])


class Site:
    def __init__(self, cli, socket):
        self.cli, self.socket = cli, socket

    def limits(self):
        return {row["name"]: (row.get("policy"), row["retention_ns"], row["retention_bytes"], row["series_max"])
                for row in json.loads(self.cli("db", "list", "--json"))}

    def state(self):
        return self.limits(), self.cli("query", "SHOW CONTINUOUS QUERIES")

    def run(self, databases, targets=(), force=False, check_mode=False):
        result = {"changes": [], "refused": []}
        module.run({"databases": databases, "targets": targets, "force": force, "socket": self.socket}, check_mode,
                   result)
        return result

    def apply(self, *arguments, **options):
        """Check mode must change nothing and predict the run, after which nothing must be left to change."""
        before = self.state()
        predicted = self.run(*arguments, **options, check_mode=True)
        assert self.state() == before
        assert self.run(*arguments, **options) == predicted
        assert bool(predicted["changes"]) == (self.state() != before)
        assert self.run(*arguments, **options) == {"changes": [], "refused": predicted["refused"]}
        return predicted


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("site")
    with node(settings_of(folder / "data", shards=1), folder) as cli:
        cli("config", "set", "databases.retention=365d")
        yield Site(cli, str(folder / "socket"))


def test_a_new_site_gets_what_is_declared_and_the_targets_of_uplinks(site):
    odd = {"name": '-it\'s "odd"', "policy": "raw n", "retention": "30min", "retention_bytes": "1GB", "series_max": 500,
           "policies": [{"name": "a\\b", "retention": "2w", "series_max": 9}],
           "continuous_queries": [{"name": "n\"", "every": "1m",
                                   "query": 'SELECT max(v) INTO "a\\\\b".t FROM t GROUP BY time(1m) -- peaks'}]}
    wanted = [*MANUAL, odd], ["plant", "plant/autogen", "plant/means", "fleet/means"]
    blank = Site(None, "/nonexistent").run(*wanted, check_mode=True)
    assert site.apply(*wanted) == blank and not blank["refused"]
    assert site.limits() == {
        "plant": (None, 30 * DAY, 20 << 30, 0), "plant/means": (None, 0, 0, 0),
        odd["name"]: ("raw n", DAY // 48, 10**9, 500), odd["name"] + "/a\\b": (None, 14 * DAY, 0, 9),
        "fleet": (None, 365 * DAY, 0, 0), "fleet/means": (None, 365 * DAY, 0, 0)}
    assert "means" not in site.cli("query", "SHOW DATABASES")
    before = site.state()
    assert not site.apply([{"name": "plant", "retention": "720h"}])["changes"] and site.state() == before


def test_only_a_forced_run_erases_rows_and_it_rolls_them_up_first(site):
    site.cli("db", "create", "old", "--retention", "0")
    site.cli("write", "--db", "old", "-", input=f"t v=1 {time.time_ns() - 100 * DAY}")
    entry = {"name": "old", "retention": "30d", "retention_bytes": "1GiB", "series_max": 10}
    result = site.apply([entry])
    assert result["changes"] == ["Change the series_max of old from no limit to 10."]
    assert "retention of old from forever to 30d" in result["refused"][0] and "to 1GiB" in result["refused"][1]
    assert site.limits()["old"] == (None, 0, 0, 10)

    entry.update(policies=[{"name": "sums", "retention": 0}], continuous_queries=[
        {"name": "q", "every": "1s", "query": "SELECT sum(v) INTO sums.t FROM t GROUP BY time(1d);"}])
    changes = site.apply([entry], force=True)["changes"]
    assert [change.split()[0] for change in changes] == ["Create", "Create", "Change", "Change"]
    assert site.limits()["old"] == (None, 30 * DAY, 1 << 30, 10)
    wait_until(lambda: json.loads(site.cli("query", "--db", "old", "--json", "SELECT sum FROM sums.t") or "[]"),
               "the expired row has no rollup")
    assert not site.apply([{"name": "old", "retention": "31d", "retention_bytes": 0}])["refused"]
    assert site.limits()["old"] == (None, 31 * DAY, 0, 10)


def test_a_query_is_replaced_only_by_force_and_stays_if_its_successor_is_invalid(site):
    site.cli("query", "CREATE DATABASE mill; CREATE CONTINUOUS QUERY q ON mill BEGIN\n"
                      "SELECT sum(v) INTO s FROM t GROUP BY time(1h) END")
    entry = {"name": "mill", "retention": "365d",
             "continuous_queries": [{"name": "q", "query": "SELECT sum( v ) INTO s FROM t GROUP BY time(1h)"}]}
    assert site.apply([entry]) == {"changes": [], "refused": []}
    invalid, before = copy.deepcopy(entry), site.state()
    invalid.update(retention="1d", continuous_queries=[{"name": "q", "query": "SELECT v INTO s FROM t"}])
    with pytest.raises(module.Refusal, match="Replace the continuous query q of mill"):
        site.run([invalid], force=True)
    assert site.limits() == before[0] and sorted(site.state()[1].split()) == sorted(before[1].split())
    entry["continuous_queries"][0]["query"] = "SELECT max(v) INTO s FROM t GROUP BY time(1h)"
    assert "The site has: CREATE CONTINUOUS QUERY q ON mill" in site.apply([entry])["refused"][0]
    assert site.apply([entry], force=True)["changes"] and "max(v) INTO s" in site.state()[1]


def test_no_run_moves_the_default_policy(site):
    site.cli("query", "CREATE DATABASE moved; CREATE RETENTION POLICY week ON moved DURATION 7d DEFAULT")
    for keys in {"policy": "autogen"}, {"policies": [{"name": "week", "retention": "8d"}]}:
        result = site.apply([{"name": "moved", "retention": "9d", **keys}], force=True)
        assert not result["changes"] and "stays as it is" in result["refused"][0]
    site.apply([{"name": "moved", "retention": "8d", "policies": [{"name": "autogen", "retention": "forever"}]}])
    assert (site.limits()["moved"][:2], site.limits()["moved/autogen"][1]) == (("week", 8 * DAY), 0)


@pytest.mark.parametrize("keys", [{"retention": "6m"}, {"retention": 30}, {"retention": "0d"}, {"retention": "99999w"},
                                  {"retention_bytes": "10G"}, {"series_max": -1}, {"name": "a/b"}, {"name": "fine"}])
def test_an_invalid_entry_stops_the_run_before_any_change(site, keys):
    with pytest.raises(module.Refusal, match="is invalid|without a slash|listed twice"):
        site.run([{"name": "fine", "retention": "1d"}, {"name": "wrong", "retention": "1d", **keys}], force=True)
    assert "fine" not in site.limits()
