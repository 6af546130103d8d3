"""The program and the alarms of docs/query/inference.md, with ONNX Runtime from conda-forge."""
import contextlib
import hashlib
import json
import re

import pytest

from harness import ROOT, Cluster, must, output_of, spawn, wait_until
from harness.python_package import built_package
from harness.rules import active
from .tools import download

pytestmark = pytest.mark.sweep
PROGRAM, RULES = re.findall(r"^```\w+\n(.*?)^```", (ROOT / "docs/query/inference.md").read_text(), re.DOTALL | re.M)
T = 1_700_000_000 * 10**9
WRITE_LINEAR_MODEL = """
import sys
from onnx import TensorProto, helper, save

weights = list(map(float, sys.argv[2:]))
graph = helper.make_graph([helper.make_node("MatMul", ["x", "w"], ["y"])], "linear",
                          [helper.make_tensor_value_info("x", TensorProto.FLOAT, [None, len(weights)])],
                          [helper.make_tensor_value_info("y", TensorProto.FLOAT, [None, 1])],
                          [helper.make_tensor("w", TensorProto.FLOAT, [len(weights), 1], weights)])
save(helper.make_model(graph, ir_version=8, opset_imports=[helper.make_opsetid("", 13)]), sys.argv[1])
"""


class Plant:
    """A site, and the folder in which the program runs. `expected` has the score and the model of each row."""

    def __init__(self, site, folder):
        self.site, self.folder, self.expected = site, folder, {}
        self.python = download("onnx", "micromamba", "create", "--quiet", "--yes", "--no-pyc", "--channel",
                               "conda-forge", "onnxruntime", "onnx") / "bin/python"
        self.errors = folder / "errors.txt"

    def install_model(self, *weights):
        new = self.folder / "new.onnx"
        output_of(self.python, "-c", WRITE_LINEAR_MODEL, new, *weights)
        return hashlib.sha256(new.rename(self.folder / "pump.onnx").read_bytes()).hexdigest()[:12]

    @contextlib.contextmanager
    def scoring(self):
        """Run the program, and end it with SIGKILL."""
        environment = built_package() | {"MILLRACE_NODE": self.site.natives()}
        with open(self.errors, "a") as errors, spawn(self.python, "-B", "-c", PROGRAM, cwd=self.folder, stderr=errors,
                                                     environment=environment) as process:
            try:
                yield
                assert process.poll() is None, self.errors.read_text()
            finally:
                process.kill()

    def write(self, lines):
        self.site.nodes[0].write("/write", lines)

    def write_rows(self, count, weights, model):
        rows = [(str(n % 7), T + n, n % 20, n % 3) for n in range(len(self.expected), len(self.expected) + count)]
        self.write("".join(f"pump,id={id_} temp={temp},vibration={vibration} {at}\n"
                           for id_, at, temp, vibration in rows))
        self.expected |= {(id_, at): (weights[0] * temp + weights[1] * vibration, model)
                          for id_, at, temp, vibration in rows}

    def query(self, text):
        status, body = self.site.nodes[0].post("/query?db=default&epoch=ns", f"q={text}".encode())
        assert status == 200, body
        return [row for series in json.loads(body)["results"][0].get("series", []) for row in series["values"]]

    def count_scores(self):
        return sum(count for _, count in self.query("SELECT count(score) FROM pump_score"))

    def check_scores(self):
        wait_until(lambda: self.count_scores() >= len(self.expected), self.errors.read_text)
        assert {(id_, at): (score, model) for at, id_, score, model in self.query(
            "SELECT id, score, model FROM pump_score")} == self.expected


@pytest.fixture
def plant(tmp_path):
    with Cluster(tmp_path / "site", nodes=1, shards=2) as site:
        yield Plant(site.start(), tmp_path)


def test_every_row_is_scored_although_the_program_is_killed(plant):
    model = plant.install_model(1, 10)
    interrupted = 0
    for _ in range(5):
        before = plant.count_scores()
        plant.write_rows(40_000, (1, 10), model)
        with plant.scoring():
            wait_until(lambda: plant.count_scores() > before, plant.errors.read_text)
        interrupted += plant.count_scores() < len(plant.expected)
    assert interrupted, "no kill came while rows were left to score"
    with plant.scoring():
        plant.check_scores()


def test_replaced_model_scores_the_next_rows_and_raises_the_alarm(plant):
    node = plant.site.nodes[0]
    first = plant.install_model(1, 10)
    plant.write_rows(10, (1, 10), first)
    must(node.run("config", "put", "rules/scores.yml", "-", data=RULES))
    with plant.scoring():
        plant.check_scores()

        plant.install_model(1, 2, 3)
        plant.write("pump,id=late temp=4 1")
        plant.write_rows(10, (1, 10), first)
        plant.check_scores()
        assert plant.errors.read_text().count(f"Model {first} stays in use") == 1

        second = plant.install_model(2, 1)
        plant.write("pump,id=late vibration=5 1")
        plant.expected["late", 1] = 13, second
        plant.write_rows(10, (2, 1), second)
        plant.check_scores()

        assert not active(node, "PumpAnomaly")
        # As float32, the wild values are infinities, whose sum is NaN.
        plant.write("pump,id=hot temp=60,vibration=1\npump,id=wild temp=1e300,vibration=-1e300")
        wait_until(lambda: {alert["labels"]["id"] for alert in active(node, "PumpAnomaly")} == {"hot", "wild"},
                   plant.errors.read_text)
