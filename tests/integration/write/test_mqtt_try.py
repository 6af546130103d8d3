"""`millrace mqtt try`: the ways to give it a message, and its exit codes. The rows are tested in unit tests."""
from harness import millrace


def attempt(*arguments, data=None):
    result = millrace("mqtt", "try", *arguments, data=data)
    return result.returncode, result.stdout, result.stderr


def test_a_payload_comes_from_an_argument_from_standard_input_or_as_hexadecimal():
    assert attempt("a/b", "-3.5") == (0, "a,topic=a/b value=-3.5\n", "a/b: default rule: 1 row\n")
    assert attempt("a", data='{\n "x": 1\n}\n\0')[:2] == (0, "a,topic=a x=1\n")
    assert attempt("--hex", data="a b 4F4e\nempty \n")[:2] == (0, 'a\\ b,topic=a\\ b value_string="ON"\n')
    assert attempt("--hex", "a", "4")[0] == 1
    assert attempt("a/#", "1")[0] == attempt("a", "two", "words")[0] == 2


def test_a_pipe_goes_on_after_a_rejected_message():
    code, rows, said = attempt(data='a {"x":\nb (null)\n\ncmnd/x 1\nz/Cold room {"t":3}\nlog/1 got: {"t":3}')
    assert code == 1
    assert rows.splitlines() == ["z,topic=z/Cold\\ room t=3", 'log,topic=log/1 value_string="got: {\\"t\\":3}"']
    assert said.splitlines()[:4] == ["a: default rule: rejected: JSON: expected a value at byte 6",
                                     "b: default rule: 1 row",
                                     '  "value_string" is empty: it is stored once it has had another text',
                                     "cmnd/x: built-in rule tasmota commands (cmnd/#): ignored"]


def test_rules_come_from_a_configuration_file(tmp_path):
    config = tmp_path / "node.yaml"
    assert attempt("--config", config, "a", "1")[0] == 2
    config.write_text('node: {id: 1}\nmqtt:\n  rules:\n    - {topic: "a/{b}", database: d}\n')
    assert attempt("--config", config, "a/x", "1") == (0, "a,b=x value=1\n", "a/x: rule 1 (a/{b}), database d: 1 row\n")
    config.write_text("mqtt:\n  rules:\n    - {topic: a, zone: Nowhere}\n")
    code, _, said = attempt("--config", config, "a", "1")
    assert code == 2 and f"{config}:3: mqtt.rules: rule 1: zone: " in said
