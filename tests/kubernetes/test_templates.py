"""What the chart renders and refuses, without a control plane."""
import pytest
import yaml

from harness import must, run
from release import CHART


def render(values, name="plant"):
    return run("helm", "template", name, CHART, "--values", "-", data=yaml.dump({"image": "any"} | values))


def rendered(values):
    return {(part["kind"], part["metadata"]["name"]): part for part in yaml.safe_load_all(must(render(values))) if part}


def test_the_chart_passes_lint():
    must(run("helm", "lint", "--strict", CHART, "--set", "image=any"))


def test_the_programs_accept_their_configurations(tmp_path):
    parts = rendered({"insecure": True, "founders": 5, "replicas": 5,
                      "settings": {"cluster": {"shards": 12}, "limits": {"body_bytes": 10_000_000}},
                      "gateway": {"config": {"site": {"drain": "9s"}, "coap": {"allow": ["10.0.0.0/8"]}}}})
    (tmp_path / "node.yaml").write_text(parts["ConfigMap", "plant"]["data"]["millraced.yaml"])
    (tmp_path / "gateway.yaml").write_text(parts["ConfigMap", "plant-gateway"]["data"]["gateway.yaml"])
    printed = yaml.safe_load(must(run("millraced", "--config", tmp_path / "node.yaml", "--set", "node.id=5",
                                      "--print-config")))
    assert (printed["cluster"]["shards"], len(printed["cluster"]["nodes"])) == (12, 5)
    assert printed["listen"]["host"] == "0.0.0.0"
    must(run("millrace-gateway", "--config", tmp_path / "gateway.yaml", "--check"))


def test_the_service_follows_the_mqtt_port():
    for port, expected in (8883, [7400, 7401, 8883]), (0, [7400, 7401]):
        service = rendered({"settings": {"mqtt": {"port": port}}})["Service", "plant"]
        assert [entry["port"] for entry in service["spec"]["ports"]] == expected


def test_coap_has_a_service_even_with_its_defaults():
    for coap, port in ({}, 5683), ({"port": 5700}, 5700):
        service = rendered({"gateway": {"config": {"coap": coap}}})["Service", "plant-gateway"]
        assert service["spec"]["ports"][0]["port"] == port


def test_the_gateway_gets_no_key_but_its_own():
    parts = rendered({"secret": "brokers", "gateway": {"config": {"log_level": "info"}, "secret": "centers"}})
    volumes = parts["Deployment", "plant-gateway"]["spec"]["template"]["spec"]["volumes"]
    secrets = {volume["secret"]["secretName"]: [item["key"] for item in volume["secret"].get("items", [])]
               for volume in volumes if "secret" in volume}
    assert secrets == {"plant-tls": ["ca.crt", "gateway.crt", "gateway.key"], "centers": []}


def test_the_scale_down_does_not_block_the_first_installation(tmp_path):
    pod = rendered({})["Job", "plant-scale-down"]["spec"]["template"]["spec"]
    assert pod["volumes"][0]["configMap"]["optional"]
    must(run(*pod["containers"][0]["command"], environment={"MILLRACE_CONFIG": str(tmp_path / "missing")}))


@pytest.mark.parametrize("values, said", [
    ({"image": ""}, "set image"), ({"replicas": 1}, "also set founders=1"), ({"replicas": 33}, "replicas"),
    ({"founders": 2}, "founders"), ({"founders": 1}, "install with replicas=1"), ({"replica": 5}, "replica"),
    ({"insecure": "no"}, "insecure"), ({"rules": {"../a": ""}}, "../a"), ({"storage": {"size": "10GB"}}, "size"),
    ({"settings": {"tls": {"mode": "accept"}}}, "remove settings.tls.mode"), ({"settings": None}, "'settings'"),
    ({"settings": {"listen": {"http_port": 8086}}}, "remove settings.listen.http_port"),
    ({"settings": {"mqtt.port": 8883}}, "write it as mqtt: {port: ...}"),
    ({"settings": {"tls": {"cert": "a"}}}, "remove settings.tls.cert"),
    ({"settings": {"node": {"id": 1}}}, "remove settings.node.id")])
def test_bad_values_are_refused(values, said):
    result = render(values)
    assert result.returncode != 0 and said in result.stderr, result.stderr


def test_a_name_that_is_too_long_for_a_host_is_refused():
    assert "at most 25" in render({}, name="a" * 27).stderr


@pytest.mark.parametrize("arguments, said", [
    ("", "-n NAMESPACE"), ("Plant", "a name consists"), ("-p 0 plant", "positive"), ("-g 99 plant", "room for 500"),
    ("-a nonsense plant", "nonsense"), ("-a 10.0.0.9 plant", "as IP:10.0.0.9")])
def test_make_secret_prints_no_secret_for_bad_arguments(arguments, said, tmp_path):
    result = run(CHART / "make-secret.sh", *arguments.split(), cwd=tmp_path)
    assert (result.returncode, result.stdout) == (2, "") and said in result.stderr, result.stderr
