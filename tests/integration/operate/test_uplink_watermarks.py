"""A center knows up to which time it has each site's rows, and lets no value hold beyond that."""
import json
import random
import time
import urllib.parse

import pytest

from harness import must, wait_until
from harness.link import Link
from harness.reporting_site import ReportingSite, report
from harness.uplink import Center, Site, watermarks, wait_watermark

S = 10**9
PLANT = "site=ship-7"


def small(make_cluster):
    return make_cluster(nodes=1, shards=2, workers=1)


def values(end, statement):
    """The rows of each series, with times in nanoseconds."""
    path = "/query?" + urllib.parse.urlencode({"db": end.database, "epoch": "ns", "q": statement})
    result = json.loads(end.cluster.nodes[0].post(path, b"")[1])["results"][0]
    assert "error" not in result, result
    return [series["values"] for series in result.get("series", [])]


def running_ns(end, start, where):
    """For how long the machine has run, as time_in_state() and run() agree."""
    rest = f"FROM machine WHERE {where} AND time >= {start}"
    [[[_, seconds]]] = values(end, f"SELECT time_in_state(state, 'run') {rest}")
    [[[_, _, duration]]] = values(end, f"SELECT duration() {rest} GROUP BY run(state)")
    assert abs(seconds - duration) < 1e-3
    return round(seconds * 1000) * 10**6


def freeze(center, tags):
    """Wait until the center has stored the watermark of a site that has stopped sending, and return it."""
    seen = []

    def is_steady():
        seen.append(watermarks(center)[tags]["watermark"])
        time.sleep(0.5)
        return len(seen) > 5 and len(set(seen[-6:])) == 1

    wait_until(is_steady, lambda: seen)
    return seen[-1]


@pytest.mark.simulated
def test_a_plant_that_is_offline_does_not_count_as_running(make_cluster):
    center = Center(small(make_cluster))
    site, start = Site(small(make_cluster), center), (time.time_ns() // S - 600) * S
    site.write(f'machine state="run" {start}')
    center.write(f'machine,site=local state="run" {start}')
    with Link(center.ports()) as link, site.gateway(to=link.address):
        # A plant that sends no rows still says that it has none.
        first = wait_watermark(center, PLANT, start + 600 * S)
        wait_watermark(center, PLANT, first + 1)
        link.cut()
        stopped = time.time_ns() // S * S + S
        end = freeze(center, PLANT)
        site.write(f'machine state="stop" {stopped}')
        assert end < stopped and running_ns(center, start, "site = 'ship-7'") == end - start
        [[[_, local]]] = values(center, "SELECT time_in_state(state, 'run') FROM machine WHERE site = 'local'")
        assert local * S > end - start + S
        for rest in ("site = 'ship-7' GROUP BY", "site != 'local' GROUP BY site,"):
            [windows] = values(center, f"SELECT last(state) FROM machine WHERE time >= {end // S * S - 2 * S} "
                                       f"AND {rest} time(1s) fill(previous, 1h)")
            assert len(windows) > 3 and all(state == ("run" if at < end else None) for at, state in windows)

        time.sleep(8)  # Until the center has stored it.
        assert center.cluster.nodes[0].stop() == 0
        center.start()
        assert wait_watermark(center, PLANT, 1) == end
        link.restore()
        wait_watermark(center, PLANT, stopped)
        assert values(center, "SELECT time_in_state(state, 'run') FROM machine WHERE site = 'ship-7'")[0][0][1] \
            == (stopped - start) / S

    # The values of a site that is gone end for good, but another writer may continue its series.
    end = freeze(center, PLANT)
    center.admin("uplink", "dismiss", center.sources()[0]["id"])
    wait_until(lambda: watermarks(center)[PLANT]["state"] == "closed", lambda: watermarks(center))
    center.write(f'machine,{PLANT} state="idle" {end + S}')
    runs = values(center, f"SELECT duration(1ms) FROM machine WHERE site = 'ship-7' AND time >= {start} "
                          f"AND time < {end + 2 * S} GROUP BY run(state)")
    assert runs[0][1:] == [[stopped, "stop", (end - stopped) / 10**6], [end + S, "idle", 1000]]


@pytest.mark.simulated
def test_new_rows_that_overtake_a_backlog_do_not_advance_the_watermark_even_across_a_failover(make_cluster):
    center = Center(make_cluster(shards=1, workers=1))
    site = Site(small(make_cluster), center)
    site.write("pump v=0")
    with site.gateway():
        wait_watermark(center, PLANT, time.time_ns())
    end, start, numbers = freeze(center, PLANT), time.time_ns(), random.Random(1)
    time.sleep(20)
    center.cluster.node(center.cluster.nodes[0].status()["meta_leader"]).kill()
    site.write("\n".join(f"pump,id={at % 10} v={numbers.random()} {start + at * 10**5}" for at in range(100_000)))
    assert wait_watermark(center, PLANT, 1) == end
    with site.gateway(bytes_per_second="20KB"):
        site.write(f"valve v=1 {(live := time.time_ns())}")
        wait_until(lambda: center.export("--table", "valve"), "the new row waits")
        time.sleep(5)
        assert watermarks(center)[PLANT]["watermark"] < start and len(center.export("--table", "pump")) < 100_000
        wait_watermark(center, PLANT, live)
        assert len(center.export("--table", "pump")) == 100_001


@pytest.mark.simulated
def test_a_center_of_centers_has_a_watermark_for_each_plant(make_cluster):
    top, region = Center(small(make_cluster)), Center(small(make_cluster))
    plant, start = Site(small(make_cluster), region), (time.time_ns() // S - 600) * S
    relay = Site(region.cluster, top, "north", "fleet")
    plant.write(f'machine state="run" {start}')
    behind = "site=north,site_=ship-7"
    with relay.gateway():
        with plant.gateway():
            wait_watermark(top, behind, start + 600 * S)
        end = freeze(region, PLANT)
        assert wait_watermark(top, behind, end) == end
        wait_watermark(top, "site=north", end + S)
        assert running_ns(top, start, "site_ = 'ship-7'") == end - start


@pytest.mark.simulated
def test_a_silent_alarm_waits_for_the_rows_of_an_offline_plant(make_cluster):
    center = Center(small(make_cluster))
    site, node = Site(small(make_cluster), center), center.cluster.nodes[0]

    def firing():
        alerts = json.loads(node.post("/api/v1/alerts?db=fleet", None)[1])["data"]["alerts"]
        return sorted(alert["labels"]["site"] for alert in alerts if alert["state"] == "firing")

    site.write("oven temp=1")
    with site.gateway():
        wait_watermark(center, PLANT, time.time_ns())
    center.write("oven,site=local temp=1")
    must(center.run("config", "put", "rules/quiet.yml", "-", data="""groups:
  - name: quiet
    database: fleet
    interval: 500ms
    rules:
      - {alert: Quiet, for: 30s, alarm: {table: oven, field: temp, silent: true}}
"""))
    wait_until(lambda: firing(), node.tail)
    assert firing() == ["local"]
    with site.gateway():
        wait_until(lambda: firing() == ["local", "ship-7"], firing)


def test_a_reader_sees_the_watermarks_of_its_databases(make_cluster):
    center = Center(small(make_cluster), tls=True)
    node, tokens = center.cluster.nodes[0], {}
    center.admin("db", "create", "other")
    for name, *role in (("fleet", "reader", "--db", "fleet"), ("other", "reader", "--db", "other"), ("w", "writer")):
        center.admin("role", "set", name, *role)
        tokens[name] = center.admin("token", "add", name).strip()

    def show(name, rest=""):
        path = "/query?" + urllib.parse.urlencode({"q": "SHOW WATERMARKS" + rest})
        status, body = node.post(path, b"", {"Authorization": f"Bearer {tokens[name]}"})
        return status, status == 200 and json.loads(body)["results"][0]["series"][0].get("values", [])

    site = Site(small(make_cluster), center)
    site.write("pump v=1 1")
    with site.gateway():
        wait_watermark(center, PLANT, 1)
    [[database, policy, tags, _, state]] = show("fleet")[1]
    assert (database, policy, tags, state) == ("fleet", "autogen", PLANT, "reported")
    assert show("other") == (200, []) and show("other", " ON fleet")[0] == show("w")[0] == 403


def test_a_gateway_that_reports_no_watermark_gets_its_last_contact(make_cluster):
    center = Center(small(make_cluster))
    with ReportingSite(center.cluster.nodes[0]) as old:
        old.claim("old")
        claimed = wait_until(lambda: watermarks(center).get("site=old"), "it is not listed")["watermark"]
        wait_until(lambda: old.send(report()) or watermarks(center)["site=old"]["watermark"] > claimed, "no estimate")
    assert watermarks(center)["site=old"]["state"] == "estimated"
