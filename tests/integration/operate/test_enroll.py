"""A fleet in which each device has its own token."""
import csv
import json

from harness import millrace, mqtt, must, run, wait_success, wait_until

DEVICES = 100_000
BAD_PASSWORD = 0x86


def start_node(make_cluster):
    site = make_cluster(nodes=1, shards=1, workers=2,
                        settings="access: {required: true}\nmemory: {limit: 1536MiB}\n")
    node = site.nodes[0]
    node.config.write_text(node.config.read_text() + f"mqtt: {{port: {node.native + 4}, database: plant}}\n")
    node.start()
    wait_success(lambda: role(node, "set", "boss", "admin"))
    return node


def role(node, *arguments, data=None):
    return millrace("role", *arguments, "--node", node.dir / "admin.sock", data=data)


def enroll(node, names, *options):
    return role(node, "enroll", "-", "writer", "--db", "plant", *options, data="\n".join(names))


def tokens_of(result):
    return {row["name"]: row["token"] for row in csv.DictReader(must(result).splitlines())}


def reason_for(node, token):
    try:
        with mqtt.Client(node.native + 4, password=token) as client:
            return client.reason
    except OSError:
        return None


def connect(node, token):
    """A separate probe would still count toward the client's limit on connections for a moment."""
    def accepted():
        client = mqtt.Client(node.native + 4, password=token)
        return client if client.reason == 0 else client.close()

    return wait_until(accepted, "the token is not accepted")


def test_single_devices_of_a_large_fleet_are_revoked(make_cluster):
    node = start_node(make_cluster)
    names = [f"meter-{number}" for number in range(DEVICES)]
    tokens = tokens_of(enroll(node, names))
    assert list(tokens) == names and len(set(tokens.values())) == DEVICES
    stolen, rekeyed, kept = names[0], names[DEVICES // 2], names[-1]
    with connect(node, tokens[stolen]) as first, connect(node, tokens[rekeyed]) as second, \
            connect(node, tokens[kept]) as third:
        assert (first.reason, second.reason, third.reason) == (0, 0, 0)
        must(role(node, "drop", stolen))
        new_token = tokens_of(enroll(node, [rekeyed], "--existing", "replace"))[rekeyed]
        for client in first, second:
            assert [packet.kind for packet in client.read_to_end()] == [mqtt.DISCONNECT]
        assert third.publish("meters/a", '{"v": 1}') == 0

    node.kill()
    node.start()
    for token, reason in (new_token, 0), (tokens[kept], 0), (tokens[stolen], BAD_PASSWORD):
        wait_until(lambda: reason_for(node, token) == reason, node.tail)
    listed = [line.split()[0] for line in must(role(node, "list")).splitlines()[1:]]
    assert listed == sorted(["boss", *names[1:]])


def test_a_repeated_or_mistaken_enrollment_changes_no_client(make_cluster):
    node = start_node(make_cluster)
    token = tokens_of(enroll(node, ["a"], "--connections", "1"))["a"]
    before = must(role(node, "list", "--json"))
    assert before == json.dumps(json.loads(before), indent=2) + "\n"
    for names, options, complaint in [
            (["b", "a"], ["--connections", "1"], "line 2: client a already has a token"),
            (["b", "a"], ["--existing", "replace"], "client a exists with other roles or restrictions"),
            (["b", "boss"], ["--existing", "skip"], "client boss exists with other roles"),
            (["b", "c d"], [], 'line 2: "c d"')]:
        result = enroll(node, names, *options)
        assert (result.returncode, result.stdout) == (1, "") and complaint in result.stderr, result
    assert must(role(node, "list", "--json")) == before
    assert list(tokens_of(enroll(node, ["a", "b"], "--existing", "skip"))) == ["b"]
    with connect(node, token) as first, mqtt.Client(node.native + 4, client_id="other", password=token) as second:
        assert first.reason == 0 and second.reason != 0, "the limit of one connection holds"


def test_nobody_is_enrolled_if_the_output_is_closed(make_cluster):
    node = start_node(make_cluster)
    wait_success(lambda: enroll(node, ["first"], "--existing", "replace"))
    done = run("sh", "-c", '"$@" >&-', "sh", node.bin / "millrace", "role", "enroll", "-", "writer",
               "--node", node.dir / "admin.sock", data="meter")
    assert done.returncode == 1 and "nothing was changed" in done.stderr, done.stderr
    assert "meter" not in must(role(node, "list"))
