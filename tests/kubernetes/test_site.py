"""One release with TLS and authentication, installed as the manual says. The tests run in order, under a writer."""
import json
import re
import socket
import ssl
import time
import urllib.error

import pytest

import plane
from harness import ROOT, TIMEOUT, millrace, must, output_of, run, spawn, wait_success, wait_until
from harness.mqtt import Client
from release import CHART, Ledger, Release, repeating

EXAMPLES = re.findall(r"^```sh kubernetes\n(.*?)^```\n", (ROOT / "docs/start/containers.md").read_text(),
                      re.DOTALL | re.MULTILINE)
# Release forwards the ports already.
PRELUDE = 'kubectl() { [ "$1" = port-forward ] || command kubectl "$@"; }\n'


def follow_manual(site, words):
    """Run the one example that has these words, and return what it prints."""
    script, = (example for example in EXAMPLES if words in example)
    config = site.tls / "client.conf"
    return output_of("bash", "-euo", "pipefail", "-c", PRELUDE + script, cwd=site.folder,
                     environment={"MILLRACE_CONFIG": str(config)})


@pytest.fixture(name="site", scope="module")
def install(kubelet, tmp_path_factory):
    site = Release("plant", kubelet, tmp_path_factory.mktemp("plant"))
    (site.folder / "node").symlink_to(ROOT / "node")
    assert "the Secret plant-tls does not exist" in site.helm("install", "--set", "image=any").stderr
    started = time.monotonic()
    follow_manual(site, "helm install")
    print(f"\nthe Secret and the installation took {time.monotonic() - started:.0f} s")
    site.wait_ready(3)
    yield site
    site.close()


@pytest.fixture(name="ledger", scope="module")
def make_ledger(site):
    return Ledger(site)


@pytest.fixture(autouse=True)
def under_a_writer(ledger):
    with ledger.writing():
        yield


def ids(site_map):
    return sorted(node["id"] for node in site_map["nodes"])


def test_the_tests_run_every_example_of_the_manual():
    used = re.findall(r'follow_manual\(site, "(.*?)"\)', (ROOT / "tests/kubernetes/test_site.py").read_text())
    assert [example for example in EXAMPLES if not any(words in example for words in used)] == []


def test_the_cli_and_a_gateway_work_through_one_forwarded_port(site):
    with pytest.raises(socket.gaierror):
        socket.getaddrinfo("plant-1.plant-peers", 7400)
    assert "21.5" in follow_manual(site, "port-forward")
    must(site.run("write", data="".join(f"cli,series={number} n={number}i\n" for number in range(20))))
    assert site.column("SELECT count(n) FROM cli") == ["20"]
    must(site.run("cluster", "wait"))
    assert "cluster plant, 3 nodes" in site.kubelet.exec("plant-1", "millrace", "status")

    config = site.folder / "gateway.yaml"
    config.write_text("coap: {host: 127.0.0.1, allow: [127.0.0.0/8]}\n")
    with spawn("millrace-gateway", "--config", config,
               environment={"MILLRACE_CONFIG": str(site.tls / "client.conf")}) as gateway:
        try:
            for number in range(8):
                post_coap("127.0.0.1", f"outside/{number}")
        finally:
            gateway.terminate()
    assert site.column("SELECT last(temp) FROM outside GROUP BY *") == ["3"] * 8


def post_coap(address, path):
    def is_stored():
        done = run("coap-client-notls", "-v", 6, "-B", 2, "-m", "post", "-e", '{"temp": 3}', f"coap://{address}/{path}")
        return "c:2.04" in done.stdout + done.stderr

    wait_until(is_stored, f"{address} stores no CoAP request")


def test_clients_need_tls_and_credentials(site):
    assert millrace("write", "--timeout", "2s", data="room temp=1\n").returncode != 0
    anonymous = millrace("query", "--table", "ledger", "--tls-ca", site.tls / "ca.crt")
    assert anonymous.returncode != 0 and "denied" in anonymous.stderr

    token = follow_manual(site, "token add").split()[-1]
    context = ssl.create_default_context(cafile=site.tls / "ca.crt")
    context.check_hostname = False
    with Client(1883, context=context) as refused:
        assert refused.reason != 0
    time.sleep(1)  # A new token takes effect within this time.
    with Client(1883, context=context, user=token) as device:
        assert device.publish("sensors/kitchen", '{"temp": 19.5}') == 0
    assert site.column("SELECT temp FROM sensors") == ["19.5"]


def test_new_values_restart_one_node_at_a_time_and_start_the_gateway(site):
    before, ready = {pod["metadata"]["uid"] for pod in site.pods().values()}, []
    with repeating(lambda: ready.append(len(plane.endpoints("plant", 7401))), 0.2):
        follow_manual(site, "plant.yaml")
    assert min(ready) == 2 and not before & {pod["metadata"]["uid"] for pod in site.pods().values()}
    site.wait_ready(3)
    wait_until(lambda: "RoomIsHot" in site.request("/api/v1/rules")[1], "the rule is not loaded")

    gateways = wait_until(lambda: len(found := plane.endpoints("plant-gateway", 5683)) == 2 and found, "two gateways")
    for number, address in enumerate(gateways):
        post_coap(address, f"inside/{number}")
    assert site.column("SELECT last(temp) FROM inside GROUP BY *") == ["3"] * 2


def uids(site):
    return {name: pod["metadata"]["uid"] for name, pod in site.pods().items()}


@pytest.mark.parametrize("values, job, said", [
    ("settings.log_levle=warn", "preflight", "log_levle"), ("rules.bad=groups: 3", "preflight", "millrace-rules/bad"),
    ("settings.cluster.shards=9", "preflight", "cannot change once"),
    ("gateway.config.coap.prot=1", "preflight-gateway", "prot")])
def test_an_upgrade_with_bad_settings_changes_nothing(site, values, job, said):
    before, config = uids(site), plane.api("configmaps/plant")["data"]
    result = site.helm("upgrade", "--reuse-values", "--set", values)
    assert result.returncode != 0 and "pre-upgrade" in result.stderr
    assert said in site.kubelet.log(f"plant-{job}").read_text()
    assert uids(site) == before and plane.api("configmaps/plant")["data"] == config


def test_a_rollout_is_refused_while_a_lower_pod_is_down_unless_it_is_forced(site):
    def upgrade(*values):
        return run("helm", "upgrade", "plant", CHART, "--reuse-values", *(f"--set={value}" for value in values))

    site.kubelet.down.add("plant-1")
    site.wait_ready(2)
    before = uids(site)
    must(upgrade("service.annotations.note=restarts nothing"))
    assert "pre-upgrade" in upgrade("settings.log_level=warn").stderr and uids(site) == before
    log = site.kubelet.log("plant-preflight").read_text()
    assert "pod 1 is down" in log

    must(upgrade("settings.log_level=warn", re.findall(r"forceRevision=\d+", log)[-1]))
    wait_until(lambda: not set(before.values()) & set(uids(site).values()), "the rollout does not end", pause_max=1)
    site.wait_ready(2)
    assert "pre-upgrade" in upgrade("settings.log_level=info").stderr, "the override is for one revision"
    site.kubelet.down.clear()
    site.settle(3)


def test_a_rollout_pauses_if_a_lower_pod_fails_during_it(site, ledger):
    before = uids(site)
    site.kubelet.down.add("plant-3")  # The rollout begins with the highest pod, so that one may be down.
    site.wait_ready(2)
    must(run("helm", "upgrade", "plant", CHART, "--reuse-values", "--set", "settings.log_level=info"))
    wait_until(lambda: uids(site).get("plant-3") not in (None, before["plant-3"]), "pod 3 is not replaced")
    site.kubelet.down.add("plant-1")
    site.wait_ready(0)  # Pod 2 has lost its quorum, so it stays ready only until its next probe.
    site.kubelet.down.remove("plant-3")
    wait_until(lambda: site.request("/ready", address=site.address(3))[0] == 200, "pod 3 does not serve")
    site.kubelet.exec("plant-3", "millrace", "node", "wait", "--caught-up")
    time.sleep(10)  # Several periods of the probe, after which Kubernetes would stop pod 2.
    ledger.wait_written()
    assert uids(site)["plant-2"] == before["plant-2"]

    site.kubelet.down.clear()
    wait_until(lambda: not set(before.values()) & set(uids(site).values()), "the rollout does not end", pause_max=1)
    site.settle(3)


def test_all_pods_are_killed_at_once(site):
    plane.kubectl("delete", "pod", "--force", "--grace-period=0", *site.pods())
    site.settle(3)


def test_a_node_rejoins_without_its_volume(site):
    site.lose_volumes(2)
    assert ids(site.settle(3)) == [1, 2, 3]


def test_the_budget_refuses_a_second_eviction(site):
    def evict(name):
        try:
            plane.api(f"pods/{name}/eviction", "POST", {"apiVersion": "policy/v1", "kind": "Eviction",
                                                        "metadata": {"name": name}})
        except urllib.error.HTTPError as error:
            return error.code
        return 201

    wait_until(lambda: evict("plant-1") == 201, "the first eviction is refused")
    assert evict("plant-2") == 429
    site.settle(3)


def test_scaling_in_both_directions_keeps_three_copies(site):
    copies = []

    def count_copies():
        pods = site.pods()
        site_map = json.loads(must(site.run("cluster", "nodes", "--json", "--node", site.address(1))))
        pods |= site.pods()  # A pod may have been created meanwhile.
        present = {node["id"] for node in site_map["nodes"] if node["host"].split(".")[0] in pods}
        copies.extend(len(present & set(shard["voters"])) for shard in site_map["shards"])

    with repeating(count_copies, 0.2):
        follow_manual(site, "replicas=5")
        assert ids(site.settle(5)) == [1, 2, 3, 4, 5]
        assert "delete pvc data-plant-4 data-plant-5\n" in follow_manual(site, "replicas=3")
        assert ids(site.settle(3)) == [1, 2, 3]
        must(site.scale(5))
        site_map = site.settle(5)
    assert ids(site_map) == [1, 2, 3, 104, 105] and all(node["replicas"] > 0 for node in site_map["nodes"])
    assert min(copies) == 3


def test_an_added_node_keeps_its_id_without_its_volume(site):
    site.lose_volumes(4)
    assert ids(site.settle(5)) == [1, 2, 3, 104, 105]


def test_a_scale_down_removes_no_pod_while_another_node_is_down(site):
    site.kubelet.down.add("plant-2")
    site.wait_ready(4)
    wait_until(lambda: "warning: node 2 is down" in site.run("cluster", "wait").stderr, "node 2 is up", pause_max=1)
    result = site.scale(3)
    assert "node 2 does not respond" in site.kubelet.log("plant-scale-down").read_text()
    assert result.returncode != 0 and "pre-upgrade" in result.stderr and len(site.pods()) == 5
    site.kubelet.down.clear()
    site.wait_ready(5)
    must(site.scale(3))
    assert ids(site.settle(3)) == [1, 2, 3]


def test_upgrades_that_would_break_the_site_are_refused(site):
    for values, said in (("founders=1", "founders cannot change"), ("insecure=true", "insecure cannot change"),
                         ("replicas=2", "lower than founders"), ("storage.size=20Gi", "storage cannot change")):
        assert said in site.helm("upgrade", "--reuse-values", "--set", values).stderr


def test_two_empty_founders_wait_for_the_third(site, ledger):
    def replicas_are_equal():
        nodes = json.loads(wait_success(lambda: site.run("status", "--json")))["nodes"]
        return len(nodes) == 3 and len({tuple(shard["applied"] for shard in node["shards"]) for node in nodes}) == 1

    site_id = site.settle(3)["site_id"]
    with ledger.pause:  # Rows that only these two volumes have would be lost with them.
        wait_until(replicas_are_equal, "a replica lags")
        site.kubelet.down.add("plant-3")
        site.wait_ready(2)
        site.lose_volumes(1, 2)

    def waits(ordinal):
        return (address := site.address(ordinal)) and "ran before, from node 3; a new site" in site.request(
            "/ready", address=address)[1]

    wait_until(lambda: waits(1) and waits(2), "the pods do not say what they wait for", pause_max=0.5)
    time.sleep(5)  # Without the setting, they would found a site after 1.6 s.
    assert waits(1) and waits(2)
    site.kubelet.down.clear()
    wait_until(lambda: all("see millrace node recover" in site.kubelet.log(name).read_text()
                           for name in ("plant-1", "plant-2")), "the pods do not say that the quorum is lost")
    site.kubelet.exec("plant-3", "millrace", "node", "recover")
    assert site.settle(3)["site_id"] == site_id


def test_all_rows_survive_scaling_to_zero(site):
    plane.kubectl("scale", "statefulset", "plant", "--replicas=0")
    plane.kubectl("wait", "--for=delete", f"--timeout={TIMEOUT}s", "pod/plant-1", "pod/plant-2", "pod/plant-3")
    plane.kubectl("scale", "statefulset", "plant", "--replicas=3")
    site.settle(3)

    plane.kubectl("delete", "pvc", "--ignore-not-found", "data-plant-4")
    must(site.scale(4))  # Helm can still change the field that kubectl has written.
    assert len(ids(site.settle(4))) == 4


def test_an_upgrade_removes_the_nodes_that_kubectl_has_added(site):
    count = len(site.pods())
    plane.kubectl("delete", "pvc", "--ignore-not-found", f"data-plant-{count + 1}")
    plane.kubectl("scale", "statefulset", "plant", f"--replicas={count + 1}")
    site.settle(count + 1)
    assert f"delete pvc data-plant-{count + 1}\n" in must(site.helm("upgrade", "--reuse-values", "--force-conflicts"))
    assert len(ids(site.settle(count))) == count


def test_a_renewed_secret_needs_no_restart(site):
    def certificates():
        return {ssl.get_server_certificate((site.address(ordinal), 7401)) for ordinal in (1, 2, 3)}

    before, starts = certificates(), len(site.kubelet.starts)
    site.make_secret("-n", "default")
    wait_until(lambda: not before & certificates(), "a node has its old certificate", pause_max=0.5)
    assert len(site.kubelet.starts) == starts
