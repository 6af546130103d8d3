"""What the collection does on the controller. No host is needed."""
import concurrent.futures
import importlib.util
import json

import pytest

from harness import ROOT, must, run

spec = importlib.util.spec_from_file_location("keepalive", ROOT / "ansible/plugins/action/millrace_keepalive.py")
keepalive = importlib.util.module_from_spec(spec)
spec.loader.exec_module(keepalive)


@pytest.mark.parametrize("arguments, more, host, is_added", [
    ("-C", "", "harbour", True), ("-C", "-o BatchMode=yes", "harbour", True), ("-C", "", "ship", False),
    ("-o ServerAliveInterval=99", "", "harbour", False), ("-C", "-o 'ServerAliveInterval 99'", "harbour", False)])
def test_ssh_probes_a_host_unless_the_user_has_chosen_an_interval(tmp_path, arguments, more, host, is_added):
    (tmp_path / "config").write_text("Host ship\n  ServerAliveInterval 99\n")
    assert keepalive.with_keepalive("ssh", arguments, f"-F {tmp_path}/config {more}", [host]) == (
        arguments + " -o ServerAliveInterval=10" * is_added)


@pytest.mark.long
def test_concurrent_runs_agree_on_one_authority(tmp_path):
    (tmp_path / "play.json").write_text(json.dumps([{
        "hosts": "all", "gather_facts": False, "vars": {"folder": str(tmp_path / "pki"), "millrace_pki_passphrase": ""},
        "tasks": [{"import_tasks": str(ROOT / "ansible/roles/pki/tasks/new_authority.yml")},
                  {"copy": {"src": "{{ folder }}/ca.crt", "dest": "{{ playbook_dir }}/{{ inventory_hostname }}.seen"},
                   "delegate_to": "localhost"}]}]))

    def play(host):
        must(run("ansible-playbook", "-i", f"{host},", "play.json", cwd=tmp_path, timeout=600,
                 environment={"ANSIBLE_HOME": str(tmp_path), "LC_ALL": "C.UTF-8"}))
        return (tmp_path / f"{host}.seen").read_text()

    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        assert set(pool.map(play, "abc")) == {(tmp_path / "pki/ca.crt").read_text()}
    assert sorted(path.name for path in (tmp_path / "pki").iterdir()) == [".gitignore", "ca.crt", "ca.key"]
    assert (must(run("openssl", "pkey", "-pubout", "-in", tmp_path / "pki/ca.key"))
            == must(run("openssl", "x509", "-noout", "-pubkey", "-in", tmp_path / "pki/ca.crt")))
