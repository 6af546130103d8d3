"""Messages that arrive together take a shorter path than a lone one, and must give the same rows and responses."""
import json
import random
import time

from harness import SEED, must
from harness.mqtt import BAD_PAYLOAD, Client

DEVICES, MESSAGES = 12, 600


def payloads(generator, start_ms):
    """Pairs of a device and its payload. Most are alike, so that they form runs that the others interrupt."""
    clocks = [start_ms] * DEVICES
    for _ in range(MESSAGES):
        device = generator.randrange(DEVICES)
        clocks[device] += generator.choice([0, 1, 1, 7, 1000, -3])
        usual = {"ts": clocks[device], "temp": generator.randrange(-999, 999) / 8, "rpm": generator.randrange(3)}
        unusual = [{**usual, "temp": "off"}, {**usual, "temp": None}, {**usual, "rpm": 2**63}, {**usual, "rpm": 1e-7},
                   {**usual, "rpm": True}, {**usual, "hum": 5}, {"ts": usual["ts"], "temp": 1},
                   dict(reversed(usual.items()))]
        text = json.dumps(usual if generator.random() < 0.85 else generator.choice(unusual))
        yield device, text if generator.random() < 0.98 else text[:-1]


def test_a_burst_is_stored_and_acknowledged_as_its_messages_are_one_by_one(make_cluster):
    site = make_cluster(nodes=1, shards=2)
    node = site.nodes[0]
    node.config.write_text(node.config.read_text() + f"mqtt: {{port: {node.native + 4}}}\n")
    site.start()
    messages = list(payloads(random.Random(SEED), (int(time.time()) - 3600) * 1000))

    def outcome(table, window):
        with Client(node.native + 4) as client:
            reasons = client.publish_all(((f"{table}/{device}", text) for device, text in messages), window)
        lines = must(site.run("export", "--db", "default", "--table", table)).replace(table, "t").splitlines()
        return reasons, sorted(line for line in lines if line[0] != "#")

    reasons, rows = outcome("alone", 1)
    assert set(reasons) == {0, BAD_PAYLOAD} and len(rows) > MESSAGES // 2
    assert outcome("bursts", 100) == (reasons, rows)
