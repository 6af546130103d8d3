"""Options that a command refuses, and the checks that commands make before they overwrite or change anything."""
import fcntl
import json
import os
import stat

import pytest

from harness import BIN, millrace, release_ports, reserve_ports, run

ROW = "t v=1 1\n"


@pytest.fixture(scope="module")
def site(make_shared_cluster):
    cluster = make_shared_cluster(nodes=1).start()
    assert cluster.run("write", data=ROW).returncode == 0
    assert cluster.run("role", "set", "press", "writer").returncode == 0
    return cluster


def command(site, *arguments, **options):
    """The address is in the environment, where a command that has no use for it does not refuse it."""
    return millrace(*arguments, environment={"MILLRACE_NODE": site.natives()}, **options)


@pytest.mark.parametrize("line", ["token add press", "cluster finalize", "scrub --no-wait", "doctor TMP",
                                  "status", "backup DATA TMP/copy"])
def test_commands_for_the_whole_site_refuse_db_and_do_not_offer_it(site, tmp_path, line):
    words = line.replace("TMP", str(tmp_path)).replace("DATA", str(site.nodes[0].dir)).split()
    result = command(site, *words, "--db", "plant")
    assert result.returncode == 2 and "--db does not apply" in result.stderr
    assert "--db NAME" not in command(site, words[0], "--help").stdout


@pytest.mark.parametrize("line, option", [
    ("local down --dir TMP", "--nodes=1"), ("local down --dir TMP", "--token=secret"),
    ("fsck TMP", "--tls-ca=ca.crt"), ("segment verify TMP/none", "--table=t"), ("segment cat TMP/none", "--json"),
    ("query --table t --series", "--from=-1h"), ("query --table t", "--width=50"),
    ("node drain --socket TMP/none", "--caught-up"), ("node status --socket TMP/none", "--force"),
    ("delete --table t --from -30m", "--from=-100000d"), ("query --table t --json", "--format=csv"),
    ("query --table t --series", "--labels"), ("query --table t --agg min", "--agg=max"), ("export", "--raw"),
    ("db alter default --retention 0", "--retention=1h"), ("uplink remove none", "--db=default"),
    ("export --table t", "--table=t"), ("query --table t --db default", "--db=default")])
def test_an_option_without_effect_is_a_usage_error(site, tmp_path, line, option):
    words = line.replace("TMP", str(tmp_path)).split()
    without, given = command(site, *words), command(site, *words, option)
    assert without.returncode != 2, without
    assert (given.returncode, given.stdout) == (2, "") and option.split("=")[0] in given.stderr


@pytest.mark.parametrize("line", ["millraced --check --config a --config b",
                                  "millraced --config a --check --print-config",
                                  "millrace-gateway --check --config a --config b",
                                  "millrace-loadgen --nodes NODES --db a --db b"])
def test_the_other_programs_refuse_such_options_too(site, line):
    program, *words = line.replace("NODES", site.natives()).split()
    assert run(BIN / program, *words).returncode == 2


def test_an_option_overrides_the_environment_and_the_configuration(site, tmp_path):
    (config := tmp_path / "client.conf").write_text("node = 127.0.0.1:1\ntoken = stale\n")
    for environment in {"MILLRACE_CONFIG": str(config)}, {"MILLRACE_NODE": "millrace://127.0.0.1:1/other"}:
        result = millrace("export", "--node", site.natives(), "--db", "default", "--token", "", environment=environment)
        assert result.stdout == ROW, result


def test_a_retention_that_could_be_months_is_refused(site, tmp_path):
    for result in (command(site, "db", "alter", "default", "--retention", "12m", "--yes"),
                   site.nodes[0].run("config", "set", "databases.retention=12m"),
                   run(BIN / "millraced", "--dev", tmp_path, "--check", "--set", "databases.retention=12m")):
        assert result.returncode != 0 and "write 12min, or days" in result.stderr
    assert command(site, "db", "create", "brief", "--retention", "12min").returncode == 0
    assert "12min" in command(site, "db", "list").stdout


def test_role_set_warns_of_a_database_that_does_not_exist(site):
    result = command(site, "role", "set", "lathe", "writer", "--db", "default", "--db", "a,b", "--db", "shop")
    several, typo = result.stderr.splitlines()
    assert result.returncode == 0 and '"a,b" does not exist' in several and "repeat --db" in several
    assert typo.endswith('"shop" does not exist yet')


def test_local_up_saves_nothing_that_cannot_start(site, tmp_path):
    result = command(site, "local", "up", "--dir", tmp_path, "--nodes", 2)
    assert result.returncode == 2 and "must be odd" in result.stderr
    result = command(site, "local", "up", "--dir", tmp_path, "--nodes", 1, "--base-port", site.nodes[0].native)
    assert result.returncode == 1 and f"cannot listen on port {site.nodes[0].native}" in result.stderr
    base = reserve_ports(4)
    result = command(site, "local", "up", "--dir", tmp_path, "--nodes", 1, "--base-port", base,
                     "--mqtt-port", site.nodes[0].http)
    release_ports(base)
    assert result.returncode == 1 and "another --mqtt-port" in result.stderr
    assert list(tmp_path.iterdir()) == []


def test_local_up_ignores_the_tls_settings_for_other_sites(tmp_path):
    base, config = reserve_ports(4), tmp_path / "client.conf"
    config.write_text("tls-ca = /nonexistent/ca.crt\n")
    try:
        up = millrace("local", "up", "--dir", tmp_path / "site", "--nodes", 1, "--shards", 1, "--base-port", base,
                      environment={"MILLRACE_CONFIG": str(config), "MILLRACE_TLS_CERT": "/nonexistent/client.crt"})
    finally:
        millrace("local", "down", "--dir", tmp_path / "site")
        release_ports(base)
    assert up.returncode == 0, up.stderr


def test_local_up_takes_authentication_from_its_settings_and_notices_changes(tmp_path):
    base, settings = reserve_ports(4), tmp_path / "settings.yaml"
    up = ("local", "up", "--dir", tmp_path, "--nodes", 1, "--shards", 1, "--base-port", base)
    settings.write_text("access: {required: true}\n")
    try:
        results = [millrace(*up), millrace(*up)]
        later = (tmp_path / "node0" / "millraced.yaml").stat().st_mtime + 1
        os.utime(settings, (later, later))
        results.append(millrace(*up))
    finally:
        millrace("local", "down", "--dir", tmp_path)
        release_ports(base)
    assert [result.returncode for result in results] == [0, 0, 1], results
    assert ["settings.yaml changed" in result.stderr for result in results] == [False, False, True]


def test_a_backup_rejects_the_nodes_of_another_site(site, tmp_path):
    base = reserve_ports(4)
    try:
        up = command(site, "local", "up", "--dir", tmp_path, "--nodes", 1, "--base-port", base, "--json")
        result = command(site, "backup", "--node", json.loads(up.stdout)["address"], site.nodes[0].dir,
                         tmp_path / "copy")
    finally:
        command(site, "local", "down", "--dir", tmp_path)
        release_ports(base)
    assert result.returncode == 1 and "different site" in result.stderr and not (tmp_path / "copy").exists()


def test_an_export_keeps_the_permissions_of_the_file_that_it_replaces(site, tmp_path):
    path = tmp_path / "a.lp"
    path.touch(mode=0o600)
    (tmp_path / "a.lp.tmp").write_text("left by an export that was killed")
    assert command(site, "export", path).returncode == 0
    assert path.read_text() == ROW and stat.S_IMODE(path.stat().st_mode) == 0o600
    assert list(tmp_path.iterdir()) == [path]


def test_an_export_overwrites_no_other_file(site, tmp_path):
    path, tmp, other = tmp_path / "a.lp", tmp_path / "a.lp.tmp", tmp_path / "other"
    other.write_text("keep")
    for link in (tmp.symlink_to, tmp.hardlink_to):
        link(other)
        assert command(site, "export", path).returncode == 1
        tmp.unlink()
    with open(other.rename(tmp)) as held:
        fcntl.flock(held, fcntl.LOCK_EX)
        assert "another command is writing" in command(site, "export", path).stderr
    assert tmp.read_text() == "keep" and not path.exists()


def test_an_export_writes_into_a_pipe_or_standard_output_without_replacing_it(site, tmp_path):
    pipe, link = tmp_path / "pipe", tmp_path / "stdout"
    os.mkfifo(pipe)
    with open(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK)) as reader:
        assert command(site, "export", pipe).returncode == 0
        assert reader.read() == ROW and pipe.is_fifo()
    link.symlink_to("/proc/self/fd/1")
    with open(tmp_path / "out", "w") as out:
        assert command(site, "export", link, stdout=out).returncode == 0
    assert (tmp_path / "out").read_text() == ROW and link.is_symlink()
