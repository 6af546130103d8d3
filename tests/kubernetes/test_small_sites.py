"""Releases with other numbers of founders and pods."""
import contextlib

from harness import must, run, wait_until
from release import CHART, Ledger, Release


def test_an_insecure_site_of_four_is_installed_again_with_tls(kubelet, tmp_path):
    name, values = "a-name-of-26-bytes-at-most", "image=any,replicas=4"
    with contextlib.closing(Release(name, kubelet, tmp_path)) as site:
        assert "anyone who can reach" in must(site.helm("install", "--set", f"{values},insecure=true"))
        with Ledger(site).writing():
            before = site.settle(4)
            must(run("helm", "uninstall", name, "--wait", "--cascade", "foreground"))
            site.make_secret()
            must(site.helm("install", "--set", values))
            after = site.settle(4)
        assert after["site_id"] == before["site_id"] and [node["id"] for node in after["nodes"]] == [1, 2, 3, 4]


def test_a_single_node_grows_and_is_rolled_back(kubelet, tmp_path):
    with contextlib.closing(Release("solo", kubelet, tmp_path)) as site:
        site.make_secret("-p", 2)
        must(site.helm("install", "--set", "image=any,founders=1,replicas=1"))
        with Ledger(site).writing():
            must(run("helm", "upgrade", "solo", CHART, "--reuse-values", "--set", "replicas=3"))
            log = kubelet.log("solo-3")
            wait_until(lambda: log.exists() and "has no node3.crt" in log.read_text(), "no word of the certificate")
            assert len(site.settle(2)["nodes"]) == 2
            site.make_secret()
            site_id = site.settle(3)["site_id"]

            site.lose_volumes(1)
            assert site.settle(3)["site_id"] == site_id
            must(run("helm", "rollback", "solo", 1, "--wait"))
            assert sorted(site.settle(1)["retired"]) == [2, 3]
