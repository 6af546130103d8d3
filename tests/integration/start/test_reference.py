"""The annotated JSON of the reference has the keys and the formats that a node uses."""
import json
import re

from harness import ROOT, must


def example(page):
    """The first annotated example of a page, without its comments."""
    text = re.search(r"^```jsonc\n(.*?)^```$", (ROOT / "docs/reference" / page).read_text(), re.DOTALL | re.M)[1]
    return json.loads(re.sub(r" // .*", "", text))


def missing_keys(shown, real, path=""):
    """What the example has and the real value lacks. An empty list or a null has nothing to compare."""
    if isinstance(shown, list) and shown and real:
        return missing_keys(shown[0], real[0], path)
    if not isinstance(shown, dict) or real is None:
        return []
    return [missing for key, value in shown.items()
            for missing in (missing_keys(value, real[key], f"{path}{key}.") if key in real else [path + key])]


def test_examples_of_the_reference_fit_a_node(make_cluster, tmp_path):
    cluster = make_cluster(nodes=1)
    node = cluster.nodes[0]
    node.config.write_text(node.config.read_text() + f"mqtt: {{port: {node.native + 4}}}\n")
    cluster.start()
    status, = json.loads(must(cluster.run("status", "--json")))["nodes"]
    # This node has no certificate.
    assert [key for key in missing_keys(example("status.md"), status) if not key.startswith("tls.")] == []
    assert missing_keys({"disk": {"gone": 1}}, status) == ["disk.gone"]

    dashboard = tmp_path / "pumps.json"
    dashboard.write_text(json.dumps(example("http-api.md")))
    must(node.run("config", "put", "dashboards/pumps", dashboard))
