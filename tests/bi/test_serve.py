"""`millrace sql serve` on a host with systemd. Each test continues from the previous one."""
import json
import re

import pytest

from conftest import START
from fleet import changes
from harness import must, wait_until

SERVE = "sudo millrace sql serve --db plant"
REFRESH = "millrace-sql-refresh.service"
COUNT = "SELECT count(*) FROM sensor JOIN asset USING (device)"


def readers(served):
    clients = json.loads(served.ssh("sudo millrace role list --json --node /run/millrace/admin.sock"))["clients"]
    return [client for client in clients if client["name"].startswith("sql-plant-")]


def test_repeating_changes_nothing(served):
    started = served.as_owner("SELECT pg_postmaster_start_time()")
    assert changes(served.fleet.play("site", "--tags", "sql")) == 0
    printed = served.ssh(SERVE)
    assert "Changed" not in printed and served.password not in printed
    assert re.search(r"Port +5433\n +Database +plant\n +User +plant_reader\n", printed)
    assert served.as_owner("SELECT pg_postmaster_start_time()") == started


def test_clients_need_tls_and_the_password(served):
    assert must(served.psql(COUNT)) == "5760\n"
    assert "no encryption" in served.psql(COUNT, sslmode="disable").stderr
    assert "password authentication failed" in served.psql(COUNT, password="mistyped").stderr
    assert served.as_owner("SELECT left(rolpassword, 13) FROM pg_authid WHERE rolname = 'plant_reader'") == \
        "SCRAM-SHA-256"
    assert "CA:FALSE" in served.ssh("openssl x509 -in /etc/millrace-sql/server.crt -noout -ext basicConstraints")


def test_the_role_and_its_token_can_only_read(served):
    for statement in ("DELETE FROM asset", "CREATE TABLE t ()", "CREATE TEMPORARY TABLE t ()", "CREATE SCHEMA s",
                      "SELECT lo_create(0)"):
        assert "permission denied" in served.psql(statement).stderr, statement
    assert must(served.psql("SELECT umoptions FROM pg_user_mappings")).strip() == ""
    reader, = readers(served)
    assert (reader["roles"], reader["databases"], reader["tokens"]) == (["reader"], ["plant"], 1)
    token = served.as_owner("SELECT DISTINCT substr(umoptions[1], 7) FROM pg_user_mappings")
    logs = served.ssh("sudo sh -c 'journalctl; cat /var/log/postgresql/*'")
    assert len(token) > 20 and token not in logs and served.password not in logs


def test_repeating_keeps_a_revoke(served):
    served.as_owner("REVOKE ALL ON asset FROM plant_reader")
    assert "Changed" not in served.ssh(SERVE) and "permission denied" in served.psql(COUNT).stderr
    served.as_owner("GRANT SELECT ON asset TO plant_reader")


def test_the_role_has_limits(served):
    assert must(served.psql("SELECT current_setting('temp_file_limit') <> '-1'; SHOW statement_timeout")) == "t\n5min\n"
    assert "can only read" in served.psql("ALTER ROLE plant_reader RESET ALL").stderr
    assert served.as_owner("SHOW max_locks_per_transaction") == "256"


def test_a_second_database_has_a_role_of_its_own(served):
    served.write(f"meter kwh=1 {START}\n", "office")
    served.ssh("sudo millrace sql serve --db office")
    password = served.ssh("sudo cat /etc/millrace-sql/office.password").strip()
    assert must(served.psql("SELECT kwh FROM meter", dbname="office", user="office_reader", password=password)) == "1\n"
    assert "permission denied for database" in served.psql("SELECT 1", dbname="office").stderr


def test_mistakes_leave_the_server_running(served):
    for command, message in (("millrace sql serve --db plant", "sudo"),
                             (SERVE + "s", 'no database "plants"'),
                             (SERVE + " --listen 198.18.5.99", "cannot listen on 198.18.5.99"),
                             (SERVE + " --port 7400", "in use"),
                             (SERVE + " --port 5432", "in use by the PostgreSQL cluster")):
        done = served.attempt(command)
        assert done.returncode == 1 and message in done.stderr, done
    for command, code in ("sql --db plant -c SELECT", 3), ("sql -c SELECT --node 127.0.0.1", 1), ("status", 3):
        done = served.attempt(f"millrace {command} --tls-ca /etc/millrace/tls/ca.crt")
        assert done.returncode == code and "with sudo" in done.stderr, done
    done = served.attempt(f"sudo sh -c 'read -r MILLRACE_TOKEN; export MILLRACE_TOKEN; {SERVE[5:]} "
                          "--node 127.0.0.1 --tls-ca /etc/millrace/tls/ca.crt'", served.fleet.token("s5") + "\n")
    assert done.returncode == 1 and "needs an admin" in done.stderr, done
    assert must(served.psql(COUNT)) == "5760\n"


@pytest.mark.parametrize("name, edit, message", [
    ("pg_hba.conf", "sed -i '1i hostssl all all 10.0.0.0/99 scram-sha-256'", "line 1: invalid CIDR mask"),
    ("pg_hba.conf", "sed -i /^local/d", "local all postgres peer"),
    ("server.key", "openssl genpkey -algorithm ed25519 -out", "Install a matching pair"),
    ("server.key", "chmod 644", "chmod 640")])
def test_a_file_that_would_break_the_server_is_refused(served, name, edit, message):
    path = f"/etc/millrace-sql/{name}"
    served.ssh(f"sudo cp -p {path} {path}.good && sudo {edit} {path}")
    done = served.attempt(SERVE + " --port 6000")
    served.ssh(f"sudo mv {path}.good {path}")
    assert done.returncode == 1 and message in done.stderr, done
    assert must(served.psql(COUNT)) == "5760\n"


def test_a_failed_start_is_rolled_back(served):
    obstacle = "/run/postgresql/.s.PGSQL.6000.lock"
    served.ssh(f"sudo mkdir {obstacle}")
    done = served.attempt(SERVE + " --port 6000")
    served.ssh(f"sudo rmdir {obstacle}")
    assert done.returncode == 1 and "It runs as before" in done.stderr, done
    assert must(served.psql(COUNT)) == "5760\n"


def test_the_jdbc_url_names_the_certificate(served):
    assert "/plant?sslmode=verify-full&sslrootcert=/etc/millrace-sql/server.crt\n" in served.ssh(SERVE)


def test_the_printed_remedies_work(served):
    served.as_owner("ALTER ROLE plant_reader NOLOGIN")
    served.ssh(served.attempt(SERVE).stderr.splitlines()[-1])
    assert must(served.psql(COUNT)) == "5760\n"
    served.ssh("sudo millrace db drop office --yes --node /run/millrace/admin.sock")
    wait_until(lambda: served.attempt("sudo millrace sql refresh").returncode != 0, "the refresh succeeds")
    served.ssh(served.attempt("sudo millrace sql refresh").stderr.splitlines()[-1])
    served.ssh("sudo millrace sql refresh")


def test_the_timer_adds_a_new_table(served):
    served.write(f"valve open=true {START}\n")
    wait_until(lambda: served.psql("SELECT open FROM valve").stdout == "t\n", "the timer has not refreshed")


def test_a_revoked_token_fails_the_refresh_until_serve_is_repeated(served):
    served.ssh(f"sudo millrace token drop {readers(served)[0]['name']} --node /run/millrace/admin.sock")
    wait_until(lambda: served.attempt(f"sudo systemctl start {REFRESH}").returncode != 0, "the refresh succeeds")
    assert REFRESH in served.ssh("systemctl --failed")
    wait_until(lambda: "plant was not refreshed" in served.ssh(f"sudo journalctl -u {REFRESH}"), "no reason is logged")
    assert "made a token" in served.ssh(SERVE)
    served.ssh(f"sudo systemctl start {REFRESH}")
    assert must(served.psql(COUNT)) == "5760\n"


def reboot(served):
    served.lab.crash(served.host)
    served.lab.start(served.host)
    served.lab.wait(served.host, "systemctl is-active -q multi-user.target millraced && "
                    "sudo millrace node wait >/dev/null")


def test_it_returns_after_a_power_cut(served):
    reboot(served)
    wait_until(lambda: served.psql(COUNT).stdout == "5760\n", lambda: served.psql(COUNT).stderr)
    served.ssh("systemctl is-active millrace-sql-refresh.timer")


def test_stop_lasts_and_erases_nothing(served):
    served.fleet.sites["s5"]["millrace_sql_databases"] = []
    assert changes(served.fleet.play("site", "--tags", "sql")) == 1
    reboot(served)
    served.ssh("systemctl is-system-running --wait || true")
    assert "refused" in served.psql(COUNT).stderr
    assert served.attempt("systemctl is-active millrace-sql-refresh.timer").returncode != 0
    assert "repeat `sudo millrace sql serve --db " in served.attempt("sudo millrace sql refresh").stderr
    served.ssh(SERVE)
    assert must(served.psql(COUNT)) == "5760\n"


def test_the_port_can_change(served):
    assert "Port       6543" in served.ssh(SERVE + " --port 6543")
    served.port = 6543
    assert served.as_owner(COUNT) == "5760"
    served.ssh("sudo millrace sql refresh")
    served.ssh(SERVE + " --port 5433")  # The firewall admits the other tests only there.
    served.port = 5433
    assert must(served.psql(COUNT)) == "5760\n"
