"""Devices keep their tokens through a restore, and revoked ones stay out."""
import csv
import json
import os
import re

import pytest

from harness import millrace, must, wait_success, wait_until
from harness.machines import Machines


def test_the_file_of_an_enrollment_admits_the_same_devices_after_a_restore(tmp_path):
    def enroll(machine, text, *options):
        return machine.sudo("role", "enroll", "-", "writer", *options, data=text)

    def accepted(machine):
        return {name for name, token in tokens.items() if machine.sudo(
            "write", "--db", "plant", "--node", f"127.0.0.1:{machine.native}", "--token", token,
            data="pump v=1").returncode == 0}

    with Machines(tmp_path) as site:
        old = site.add()
        old.complete("init", "--name", "p", "--shards", 1)
        must(old.sudo("token", "add", "renewed", "--role", "writer"))
        must(old.sudo("db", "create", "plant"))
        must(old.sudo("backup", old.dir, tmp_path / "monday"))
        printed = must(enroll(old, "meter\nstolen\n"))
        printed += "renewed," + must(old.sudo("token", "add", "renewed"))
        tokens = {row["name"]: row["token"] for row in csv.DictReader(printed.splitlines())}
        must(old.sudo("role", "drop", "stolen"))
        old.kill()

        new = site.add()
        said = millrace("restore", "--id", 1, "--cluster", "q", "--nodes", 1, tmp_path / "monday", new.dir).stderr
        assert "lacks these clients: meter\n" in said and "later tokens of these clients: renewed\n" in said, said
        new.complete("init", "--name", "q", "--site-key", old.dir / "keys/site.key")
        assert accepted(new) == set()
        result = enroll(new, "\ufeff" + printed.replace(",", ";").replace("\n", "\r\n"))
        assert result.returncode == 1 and result.stdout == printed, result
        assert re.search("stolen: it was revoked\n.*renewed: the client has another one", result.stderr), result
        assert accepted(new) == {"meter"}
        must(enroll(new, printed.replace(f"stolen,{tokens['stolen']}\n", ""), "--existing", "add"))
        assert accepted(new) == {"meter", "renewed"}
        assert "stolen" not in must(new.sudo("role", "list"))
        wait_until(lambda: "register tokens" in must(new.sudo("export", "--db", "_millrace_audit")), "no audit entry")

        # A technician's token has expired. The names around the client's must not be taken for it.
        must(enroll(new, "mete\nmeteq\nmeteqz\nmeter-\n"))
        must(new.sudo("token", "add", "meter", "--expires", "1s"))
        wait_until(lambda: json.loads(must(new.sudo("token", "list", "meter", "--json")))["tokens"][1]["expired"],
                   "the token does not expire")
        assert re.search("the newer token of meter.* had expired", new.sudo("token", "drop", "meter").stderr)
        assert "meter" in accepted(new)
        assert re.search("the only token of meter.* no valid token", new.sudo("token", "drop", "meter").stderr)
        assert "no client metre; millrace role list shows" in new.sudo("token", "drop", "metre").stderr


@pytest.mark.skipif(os.geteuid() != 0, reason="only root gives files away")
def test_root_finds_the_revocations_in_the_old_directory_of_the_node_s_user(tmp_path):
    """As with the package: root takes the backup and restores it, but the data belongs to the service."""
    with Machines(tmp_path) as site:
        old = site.add()
        old.complete("init", "--name", "p", "--shards", 1)
        must(old.sudo("token", "add", "stolen", "--role", "writer"))
        must(old.sudo("backup", old.dir, tmp_path / "monday"))
        must(old.sudo("role", "drop", "stolen"))
        assert old.stop() == 0
    os.chown(old.dir, 1234, 1234)
    for user, expected in (1234, "dropped since: stolen"), (4321, "belongs to another user"):
        new = tmp_path / f"of-{user}"
        new.mkdir()
        os.chown(new, user, user)
        result = millrace("restore", "--id", 1, "--cluster", "q", "--nodes", 1, tmp_path / "monday", new)
        assert must(result) and expected in result.stderr, result


def test_a_restore_of_one_replica_does_not_undo_a_revocation_unasked(make_cluster, tmp_path):
    cluster = make_cluster(shards=1).start()
    first = cluster.nodes[0]
    wait_success(lambda: first.run("token", "add", "stolen", "--role", "writer"))
    must(first.run("backup", first.dir, tmp_path / "monday"))
    must(first.run("role", "drop", "stolen"))
    assert first.stop() == 0
    first.dir.rename(tmp_path / "old")
    restore = "restore", "--id", 1, "--cluster", "q", tmp_path / "monday", tmp_path / "new"
    result = millrace(*restore)
    assert result.returncode != 0 and "whose revocations this restore would undo" in result.stderr, result
    must(millrace(*restore, "--ignore-revocations"))
