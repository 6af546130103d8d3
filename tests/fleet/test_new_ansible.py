"""What ansible-core 2.19 and later reject at run time, found by reading the collection."""
import re

import jinja2
import pytest
import yaml
from jinja2 import nodes

from releases import ROOT

ANSIBLE = ROOT / "ansible"
KEYWORDS = ("when", "that", "until", "changed_when", "failed_when")
# Ansible's own variables, the parameters of task files, and the members of results that are booleans.
BOOLEANS = re.compile(r"ansible_check_mode|is_\w+|has_\w+|names_\w+|changed|exists|mounted|used_elsewhere|container|"
                      r"admits_clients|restart_noted|restoring|founding|join|ready|up|absent|today|soon")


def pairs(data):
    """Each key and value, at any depth."""
    for value in data if isinstance(data, list) else []:
        yield from pairs(value)
    for key, value in data.items() if isinstance(data, dict) else []:
        yield key, value
        yield from pairs(value)


FILES = {path: list(pairs(yaml.safe_load(path.read_text()))) for folder in ("roles", "playbooks")
         for path in sorted((ANSIBLE / folder).rglob("*.yml")) if path.parent.name not in ("meta", "files")}


def is_boolean_variable(name):
    """Each definition counts, wherever it is."""
    values = [value for found in FILES.values() for key, value in found if key == name]
    return bool(values or BOOLEANS.fullmatch(name)) and all(
        isinstance(value, bool) or isinstance(value, str) and is_boolean_template(value) for value in values)


def is_boolean_template(text):
    outputs = [part for output in jinja2.Environment().parse(text).find_all(nodes.Output) for part in output.nodes]
    return len(outputs) == 1 and is_boolean(outputs[0])


def is_boolean(node):
    match node:
        case nodes.Compare() | nodes.Test() | nodes.Not() | nodes.Filter(name="bool") | nodes.Const(value=bool()):
            return True
        case nodes.And() | nodes.Or():  # They yield one of their operands.
            return is_boolean(node.left) and is_boolean(node.right)
        case nodes.CondExpr():
            return is_boolean(node.expr1) and is_boolean(node.expr2)
        case nodes.Filter(name="default"):
            return is_boolean(node.node) and is_boolean(node.args[0])
        case nodes.Name():
            return is_boolean_variable(node.name)
        case nodes.Getattr():
            return bool(BOOLEANS.fullmatch(node.attr))
    return False


def is_condition(value):
    jinja2.Environment().parse("{%% if %s %%}{%% endif %%}" % value)  # As in 2.14, where an inline if needs brackets.
    return isinstance(value, bool) or "{{" not in value and is_boolean_template("{{ %s }}" % value)


def test_each_condition_is_a_boolean():
    conditions = [(path, condition) for path, found in FILES.items() for key, value in found if key in KEYWORDS
                  for condition in (value if isinstance(value, list) else [value])]
    assert len(conditions) > 300
    assert [f"{path.relative_to(ANSIBLE)}: {text}" for path, text in conditions if not is_condition(text)] == []


@pytest.mark.parametrize("text", ["a | length > 0 and a[-1].warning", "millrace_site", "millrace_plan.down or true",
                                  "a | default([])", "'{{ a }}' == 'b'", "(true if a else '')"])
def test_other_values_are_noticed(text):
    assert not is_condition(text)


def test_no_module_returns_its_warnings():
    """ansible-core 2.23 drops them from a result."""
    assert [path.name for path in ANSIBLE.glob("plugins/modules/*.py")
            if re.search(r'\bwarnings=|"warnings":', path.read_text())] == []


def imports(path):
    """The task files that this one imports, each with whether it comes from import_tasks."""
    for key, value in FILES.get(path, []):
        if key == "ansible.builtin.import_tasks":
            yield (path.parent / value).resolve(), True
        elif key == "ansible.builtin.import_role":
            yield ANSIBLE / f"roles/{value['name']}/tasks/{value.get('tasks_from', 'main')}.yml", False


def imports_tasks(path):
    return any(is_file or imports_tasks(target) for target, is_file in imports(path))


def test_no_role_nests_import_tasks():
    """In ansible-core 2.19.3, the tasks of the outer file then lose the keywords of their play, such as become."""
    assert [str(target.relative_to(ANSIBLE)) for path in ANSIBLE.glob("roles/*/tasks/main.yml")
            for target, _ in imports(path) if imports_tasks(target)] == []
