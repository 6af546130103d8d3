"""`./check.sh changed` selects what a change can affect, and its table leaves nothing out."""
import pytest

from gate import affected, changed
from gate.runner import with_dependencies
from gate.stages import IN_GATE, QUICK_FILES, STAGES
from harness import ROOT, must, run
from support import checks


def steps(*paths):
    return {step.name: step.command for step in with_dependencies(changed.steps_for(list(paths)))}


def test_each_folder_has_a_row_and_each_row_names_what_exists():
    assert all(affected.row_of(affected.SUBJECTS, name) for _, name in checks.c_files(ROOT))
    assert [folder for folder in affected.SUBJECTS | affected.STAGES if not (ROOT / folder).exists()] == []
    assert [name for name in " ".join(affected.SUBJECTS.values()).split() if not affected.files_named(name)] == []
    assert set(affected.STAGES.values()) <= set(STAGES)


def test_each_file_of_the_gate_is_in_a_row():
    output = must(run("/usr/bin/python3", "-m", "pytest", "--collect-only", "-q", "-m", IN_GATE, "integration",
                      "clients", cwd=ROOT / "tests"))
    files = {f"tests/{line.split('::')[0]}" for line in output.splitlines() if "::" in line}
    assert files > set(QUICK_FILES)
    assert files - set(QUICK_FILES) - affected.files_named(" ".join(affected.SUBJECTS.values())) == set()


def test_a_source_gets_the_quick_suite_and_the_tests_of_its_innermost_folder():
    found = steps("node/write/mqtt/mqtt_refusal.c")
    assert {"style-format", "lint-clang-tidy", "checked-unit", "checked-quick-sim"} <= set(found)
    assert not {"lint-ansible-lint", "lint-mypy"} & set(found)
    assert all(name in found["changed-clusters"] for name in ("test_mqtt_port.py", *QUICK_FILES))
    assert "test_line_ports.py" not in found["changed-clusters"]


def test_a_page_gets_only_the_style_checks_and_its_examples():
    found = steps("docs/reference/glossary.md", "node/write/README.md")
    assert "style-links" in found and all(name.startswith("style-") for name in found)
    assert "checked-style" in steps("docs/reference/settings.md")
    found = steps("docs/reference/connection-strings.md")
    assert "says[connection-strings]" in found["changed-clusters"] and QUICK_FILES[0] not in found["changed-clusters"]
    assert "checked-unit" not in found


@pytest.mark.parametrize("path, step, test", [
    ("tests/integration/operate/test_week.py", "edited-clusters", "test_week.py -m ''"),
    ("tests/harness/sparkplug.py", "changed-clusters", "test_sparkplug.py"),
    ("ansible/roles/observe/files/alerts.yml", "changed-clusters", "test_monitor.py"),
    ("node/deliveries/deleted.c", "changed-clusters", "test_senders.py")])
def test_tests_run_if_they_are_edited_or_use_a_changed_file(path, step, test):
    assert test in steps(path)[step]


def test_the_change_is_the_uncommitted_work_or_else_the_last_commit(tmp_path, monkeypatch):
    def commit(script):
        must(run("sh", "-ec", f"{script}; git add .; git -c user.name=n -c user.email=n@example.com commit -qm m"))

    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("SINCE", raising=False)
    with pytest.raises(SystemExit, match="cannot tell what has changed"):
        changed.changed_files()
    commit("git init -q; echo a >a; echo b >b")
    commit("git mv a renamed")
    assert changed.changed_files() == ("HEAD~1", ["a", "renamed"])
    must(run("sh", "-ec", "echo more >>b; touch 'nëw file'"))
    assert changed.changed_files() == ("HEAD", ["b", "nëw file"])
    monkeypatch.setenv("SINCE", "HEAD~1")
    assert changed.changed_files() == ("HEAD~1", ["a", "b", "nëw file", "renamed"])
