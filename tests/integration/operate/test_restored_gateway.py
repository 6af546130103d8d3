"""A site that is restored on a new machine gets its gateway's sources back."""
import signal

from harness import millrace, must, wait_until
from harness.machines import Machines
from harness.modbus import Gateway
from harness.problems import listed, wait_problem

SECRET = "hunter2-of-the-exporter"


def test_the_status_names_the_lost_sources_and_one_command_puts_them_back(tmp_path):
    def save(machine, name):
        must(machine.sudo("backup", machine.dir, tmp_path / name))
        return b"".join(path.read_bytes() for path in (tmp_path / name).rglob("*") if path.is_file())

    def fetches(gateway):
        return gateway.run("restore").returncode == 0

    with Machines(tmp_path) as site:
        old, new = site.add(), site.add()
        (old.etc / "tanks.token").write_text(SECRET)
        sources = {"scrape": [{"job": "tanks", "database": "plant", "every": "1s", "token_file": "tanks.token",
                               "targets": [f"127.0.0.1:{old.admin + 1}"]}]}
        first = Gateway(old.etc / "gateway.yaml", sources)
        second = Gateway(new.etc / "gateway.yaml", {"log_level": "info"})
        old.complete("init", "--name", "p", "--shards", 1)
        must(old.sudo("db", "create", "plant"))
        with first:
            wait_until(lambda: fetches(first), first.said)
        backup = save(old, "monday")
        assert b"site/files-gateway-1" in backup and SECRET.encode() not in backup
        old.kill()

        said = millrace("restore", "--id", 1, "--cluster", "q", "--nodes", 1, tmp_path / "monday", new.dir).stderr
        assert "puts back the gateway.yaml of: gateway-1" in said
        new.complete("init", "--name", "q", "--site-key", old.dir / "keys/site.key")
        with second:
            problem = wait_problem(new, "flow_stopped", "gateway.yaml has no sources")
            assert problem["severity"] == "critical" and "millrace-gateway restore" in problem["remedy"]
            must(second.run("restore"))
            assert second.path.read_text() == first.path.read_text()
            assert (new.etc / "tanks.token").read_text() == SECRET
            assert (new.etc / "tanks.token").stat().st_mode & 0o777 == 0o640
            rows = new.sudo("export", "--db", "plant").stdout
            second.process.send_signal(signal.SIGHUP)
            wait_until(lambda: new.sudo("export", "--db", "plant").stdout != rows, second.said)
            wait_until(lambda: "has no sources" not in str(listed(new)[1]), second.said)

            # An operator who removes the sources means it.
            second.path.write_text("log_level: info\n")
            second.process.send_signal(signal.SIGHUP)
            wait_until(lambda: second.said().count("reloaded") == 2, second.said)
            wait_until(lambda: "has no files" in second.run("restore").stderr, second.said)
