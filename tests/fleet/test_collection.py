"""What the roles say of themselves is true."""
import re

import pytest
import yaml

from releases import ROOT

ANSIBLE = ROOT / "ansible"


@pytest.mark.parametrize("role", sorted((ANSIBLE / "roles").iterdir()), ids=lambda role: role.name)
def test_defaults_are_those_of_the_argument_specs(role):
    entries = yaml.safe_load((role / "meta/argument_specs.yml").read_text())["argument_specs"]
    options = {name: option for entry in entries.values() for name, option in entry["options"].items()}
    path = role / "defaults/main.yml"
    defaults = yaml.safe_load(path.read_text()) if path.exists() else {}
    assert "main" in entries and set(defaults) <= set(options)
    for name, option in options.items():
        assert "default" not in option or option["default"] == defaults[name], name


def test_the_lists_of_variables_are_those_that_the_collection_defines():
    lists = yaml.safe_load((ANSIBLE / "roles/common/vars/main/variables.yml").read_text())
    public = {"millrace_finalize", "millrace_replace", "millrace_report"}  # Of playbooks, which have no argument specs.
    for path in ANSIBLE.glob("roles/*/meta/argument_specs.yml"):
        for entry in yaml.safe_load(path.read_text())["argument_specs"].values():
            public |= set(entry["options"])
    text = "".join(path.read_text() for pattern in ("roles/*/tasks/*.yml", "roles/*/vars/**/*.yml",
                                                    "playbooks/**/*.yml") for path in ANSIBLE.glob(pattern))
    defined = set(re.findall(r"(?:register:|loop_var:) (millrace_\w+)", text) +
                  re.findall(r"^ *(millrace_\w+):", text, re.M))
    modules = {path.stem for path in ANSIBLE.glob("plugins/modules/*.py")}
    assert set(lists["millrace_common_public"].split()) == public
    assert set(lists["millrace_common_internal"].split()) == defined - public - modules
