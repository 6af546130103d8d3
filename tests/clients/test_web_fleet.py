"""The web UI's view of a fleet, in Chromium. The test leaves screenshots to look at in build/screenshots."""
import contextlib

from harness.reporting_site import ReportingSite, report, wait_site
from harness.uplink import Center
from .browser import MARKUP

PROBLEMS = [("node_down", 1, "node 2", "it is down or cannot be reached", "start it or check its network"),
            ("disk", 0, "node 1 disk", "at this rate, it is full in 4.2 days", "free some space"),
            ("flow_loss", 3, "", "", "")]


def test_the_fleet_is_listed_with_the_worst_sites_first(browser, make_cluster):
    center = Center(make_cluster(nodes=1, shards=1, settings="fleet: {patience_by_site: 'ship-*=1s'}\n"))
    node = center.cluster.nodes[0]
    browser.open(node)
    browser.see("#who", "node 1")
    assert not browser.texts("#show-fleet"), "a site that is no center has the tab"
    with ReportingSite(node) as gone:
        gone.claim("ship-7")
    with contextlib.ExitStack() as stack:
        for name, payload in [("plant-10", report()), ("plant-9", report(lag_s=340)),
                              ("plant-3", report(problems=PROBLEMS)), ("quarry", None),
                              (MARKUP, report("<i>", [("disk", 0, MARKUP, MARKUP, MARKUP)]))]:
            site = stack.enter_context(ReportingSite(node) if payload else
                                       ReportingSite(node, agent=b"libmillrace 0.14.0 level 13"))
            site.claim(name)
            assert not payload or site.send(payload) is None
            wait_site(center, name, lambda each: each["version"] and (not payload or each["problems"] is not None))
        wait_site(center, "ship-7", lambda each: each["state"] == "silent")
        browser.click("#show-fleet")
        browser.see("#sites", "it is full in 4.2 days")
        names = browser.texts("#sites td:first-child b")
        assert names == ["ship-7", "plant-3", MARKUP, "plant-9", "plant-10", "quarry"]
        assert browser.texts("#fleet-totals dd") == ["6", "5", "1", "2"]
        assert browser.value("document.querySelector('#sites :is(img, i)')") is None
        browser.shoot("fleet")
        browser.shoot("fleet-telephone", "dark", width=360)
        browser.type("fleet-filter", "0.14")
        assert browser.texts("#sites td:first-child b") == ["quarry"]
        browser.see("#sites", "not reported")
