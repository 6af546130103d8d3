"""What the roles say of themselves is true."""
import pytest
import yaml

from releases import ROOT


@pytest.mark.parametrize("role", sorted((ROOT / "ansible/roles").iterdir()), ids=lambda role: role.name)
def test_defaults_are_those_of_the_argument_specs(role):
    entries = yaml.safe_load((role / "meta/argument_specs.yml").read_text())["argument_specs"]
    options = {name: option for entry in entries.values() for name, option in entry["options"].items()}
    path = role / "defaults/main.yml"
    defaults = yaml.safe_load(path.read_text()) if path.exists() else {}
    assert "main" in entries and set(defaults) <= set(options)
    for name, option in options.items():
        assert "default" not in option or option["default"] == defaults[name], name
