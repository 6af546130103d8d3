"""A site notifies Debian's Alertmanager, which calls a webhook. The evaluating node is killed while the alert is
pending, and its successor while it fires."""
import time

import pytest

from harness import Cluster, wait_until
from harness.rules import Receiver, active, evaluator, seconds
from .tools import daemon, require

pytestmark = [pytest.mark.default_election_timeout, pytest.mark.sweep]
FOR_S, INTERVAL_S = 10, 1
RULES = f"""groups:
  - name: ovens
    interval: {INTERVAL_S}s
    rules:
      - alert: OvenHot
        expr: oven_temp > 250
        for: {FOR_S}s
        annotations: {{summary: 'Oven {{{{ $labels.id }}}} has {{{{ $value }}}} degrees'}}
"""
ROUTE = """route: {receiver: hook, group_wait: 0s, group_interval: 1s, repeat_interval: 1h}
receivers: [{name: hook, webhook_configs: [{url: "%s", send_resolved: true}]}]
"""


def kill_evaluator(site: Cluster, when: str) -> None:
    """It is started again once its successor has evaluated the rule."""
    victim = evaluator(site.nodes)
    counts = {node: node.metric("millrace_rules_evaluations_total") for node in site.nodes if node is not victim}
    began = time.monotonic()
    victim.kill()
    wait_until(lambda: any(node.metric("millrace_rules_evaluations_total") > count for node, count in counts.items()),
               "no node has taken over", pause_max=0.02)
    print(f"killed node {victim.number} {when}; a successor had evaluated {time.monotonic() - began:.2f} s later")
    victim.start()
    site.wait_ready()


@pytest.fixture
def hook(tmp_path, port):
    """The receiver of an Alertmanager that listens at `port`."""
    require("prometheus", "prometheus-alertmanager")
    with Receiver() as receiver:
        (tmp_path / "route.yml").write_text(ROUTE % receiver.url)
        with daemon("prometheus-alertmanager", f"--config.file={tmp_path}/route.yml", "--log.level=warn",
                    f"--storage.path={tmp_path}/state", f"--web.listen-address=127.0.0.1:{port}",
                    "--cluster.listen-address="):
            yield receiver


@pytest.fixture
def site(make_shared_cluster, tmp_path, port):
    (tmp_path / "rules.yml").write_text(RULES)
    return make_shared_cluster(settings=(
        f"rules: {{files: {tmp_path}/rules.yml, external_labels: site=north, external_url: 'http://localhost'}}\n"
        f"alertmanager: {{urls: 'http://127.0.0.1:{port}', resend: 2s}}\n")).start()


def test_alert_fires_once_and_is_resolved_once(hook, site):
    site.nodes[0].write("/write", f"oven,id=7 temp=261.5 {time.time_ns()}")
    wait_until(lambda: active(site.nodes[0], "OvenHot"), "the alert is not pending")
    since = seconds(active(site.nodes[0], "OvenHot")[0]["activeAt"])
    time.sleep(max(0.0, since + FOR_S / 2 - time.time()))
    kill_evaluator(site, "halfway through `for`")
    wait_until(lambda: hook.requests, "the webhook is not called")
    arrived, _, _, firing = hook.requests[0]
    starts = firing["alerts"][0]["startsAt"]
    print(f"for: {FOR_S} s; startsAt is {seconds(starts) - since:.3f} s after activeAt, and the webhook was called "
          f"{arrived - since:.2f} s after it")
    kill_evaluator(site, "while the alert fired")
    time.sleep(10)  # Without resends, the alert would expire meanwhile.
    assert len(hook.requests) == 1, hook.requests
    site.nodes[0].write("/write", f"oven,id=7 temp=20 {time.time_ns()}")
    wait_until(lambda: len(hook.requests) > 1, "the alert is not resolved")
    time.sleep(3)
    calls = [(alert["status"], alert["startsAt"]) for *_, body in hook.requests for alert in body["alerts"]]
    print(f"webhook calls: {calls}")
    assert calls == [("firing", starts), ("resolved", starts)]
    assert FOR_S - 0.001 < seconds(starts) - since < FOR_S * 1.5, "the timer began anew"
    assert firing["alerts"][0]["annotations"] == {"summary": "Oven 7 has 261.5 degrees"}
    assert firing["alerts"][0]["labels"] == {"alertname": "OvenHot", "id": "7", "site": "north"}
