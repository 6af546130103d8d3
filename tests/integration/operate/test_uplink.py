"""Uplinks between real sites: the center ends with the site's rows, whatever happens in between."""
import signal
import time

import pytest

from harness import millrace, must, wait_until
from harness.link import Link
from harness.modbus import Gateway
from harness.problems import confirm_restore
from harness.uplink import Center, Site

pytestmark = pytest.mark.default_election_timeout


S = 10**9
NOW = int(time.time()) * S
DAY = 86400 * S


def rows(turn, first=NOW - DAY, count=20, hosts=6, table="pump"):
    """Values differ with `turn`, so the same times with another turn are overwrites."""
    return "".join(f'{table},host=h{host} flow={turn}.{i},starts={i}i,state="t{turn}" {first + i * S}\n'
                   for host in range(hosts) for i in range(count))


def live(turn):
    return rows(turn, first=time.time_ns(), count=1)


def applied(end):
    return [shard["applied"] for shard in end.cluster.wait_equal()]


def holder(*gateways):
    """The gateway that has the lease, as soon as one has."""
    def holds(gateway):
        said = gateway.said()
        return gateway.process.poll() is None and said.rfind("has the lease") > said.rfind("lost the lease")

    return wait_until(lambda: next(filter(holds, gateways), None), "no gateway has the lease")


@pytest.fixture(scope="module")
def ends(make_shared_cluster):
    """The cluster of a site, and a center. A new site grants no lease for some seconds, so it starts first."""
    return make_shared_cluster(nodes=1, shards=2).start(), Center(make_shared_cluster(nodes=1, shards=3), tls=True)


def test_the_center_follows_late_rows_overwrites_and_deletes_over_a_broken_link(ends):
    site, center = Site(*ends), ends[1]
    site.write(rows(1) + rows(1, table="valve") + f"odd,site=aft on=true,n=7u {NOW}\n")
    with Link(center.ports()) as link, site.gateway(to=link.address) as gateway:
        site.wait_equal()
        assert f"odd,site=ship-7,site_=aft n=7u,on=true {NOW}" in center.export()

        link.cut()
        site.write(live(2) + rows(2, count=5) + rows(2, first=NOW - 9 * DAY))
        assert site.wait_status(lambda status: "cannot send" in status["error"] and status["backlog_rows"])["sender"]
        link.restore()
        site.wait_equal()

        # A delete that was merely replayed would remove the later rows.
        gateway.process.send_signal(signal.SIGSTOP)
        site.delete("--table", "pump", "--where", "host=h1")
        site.delete("--table", "valve", "--if", "starts>17", "--where", "host!=h0")
        site.delete("--table", "valve", "--field", "state", "--to", f"{NOW - DAY + 3 * S}ns")
        site.admin("query", "--db", "plant", "DELETE FROM pump, valve WHERE host = 'h2' OR host = 'h3'")
        site.write(rows(3, count=2))
        gateway.process.send_signal(signal.SIGCONT)
        site.wait_equal()
        status = site.wait_status(lambda s: not (s["error"] or s["backlog_rows"] or s["deletes_waiting"]))
        assert (status["refused"], status["lost"], status["target"]) == (None, None, link.address)

        # What only the center has lost comes back on request.
        must(center.run("delete", "--db", "fleet", "--table", "odd", "--all"))
        site.admin("uplink", "resend", "hq", "--db", "plant", "--from", f"{NOW}ns")
        site.wait_equal()
        site.wait_sent()

    # A clean stop has saved the position: the next gateway sends only what is new.
    with site.gateway() as gateway:
        site.write(f"odd on=false {NOW - DAY}\n")
        site.wait_equal()
        site.wait_sent()
        wait_until(lambda: gateway.process.send_signal(signal.SIGUSR1) or "sending=1 rows=1 " in gateway.said(),
                   gateway.said)


def test_uplinks_choose_tables_and_policies_and_count_what_the_center_refuses(ends):
    site, center = Site(*ends, name="ship-9", database="mill"), ends[1]
    for end in (site, center):
        for policy in ("means", "other"):
            end.admin("query", f"CREATE RETENTION POLICY {policy} ON {end.database} DURATION INF REPLICATION 1")
    center.write(f"fan,site=ship-8 starts=1.5,more=1i,more_float=1i {NOW}\n")
    site.write(rows(1, table="fan") + rows(1, table="secret") + f"fan,host=odd more=2 {NOW}\n")
    site.write(rows(4, table="hourly"), database="mill/means")
    archive = {"name": "archive", "database": "mill/means", "into": "fleet/means", "deletes": "ignore"}
    with site.gateway(tables=["fan"], more=[archive]) as gateway:
        status = site.wait_status(lambda s: s["refused"] and s["notice"] and not s["backlog_rows"])
        assert status["refused"]["count"] == 1 and "stored as starts_integer" in status["notice"]
        assert [line.split(",")[0] for line in center.rows_of("ship-9")] == ["fan"] * 120
        assert "`database: mill/other`" in gateway.said() and "`database: mill/means`" not in gateway.said()
        assert "check its name" not in gateway.said()

        means = site.export(database="mill/means")
        wait_until(lambda: center.rows_of("ship-9", database="fleet/means") == means, "the policy is not sent")
        must(site.run("delete", "--db", "mill/means", "--table", "hourly", "--all"))
        site.write(f"hourly v=1 {NOW}\n", database="mill/means")
        wait_until(lambda: len(center.rows_of("ship-9", database="fleet/means")) == len(means) + 1, "it deleted")


def test_a_delete_by_values_removes_exactly_its_rows(ends):
    site, center = Site(*ends, name="ship-3", database="dock"), ends[1]
    wide = [f"id={n:02}{'x' * 15000}" for n in range(120)]  # Their keys need several requests for a shard.
    tags = ["", ",a=1", ",a=1,b=2", ",a=2,b=1", ",site=aft"]
    site.write("".join(f"hoist{tag} v={v},w={v} {NOW + i}\n" for tag in tags for i, v in enumerate((900, 1, 901, 50)))
               + "".join(f"hoist,{tag} v=900 {NOW}\n" for tag in wide))
    with site.gateway() as gateway:
        site.wait_sent()
        gateway.process.send_signal(signal.SIGSTOP)
        # Only the center has these: between the deleted rows, and at their times in other series.
        only = [f"hoist,a=1,b=1 v=900 {NOW}", f"hoist,a=1,c=1 v=900 {NOW}", f"hoist,a=1 v=2 {NOW + 5}"]
        site.write(f"hoist,a=1 v=900 {NOW + 9}\nhoist,unsent=1 v=900 {NOW}\n")
        center.write("".join(line.replace(" ", ",site=ship-3 ", 1) + "\n" for line in only)
                     + f"hoist,a=1,site=ship-4 v=900 {NOW}\n")
        site.delete("--table", "hoist", "--if", "v>100")
        site.admin("query", "--db", "dock", "DELETE FIELD w FROM hoist WHERE v = 50")
        site.admin("query", "--db", "dock", f"DROP SERIES WHERE id = '{wide[0][3:]}'")  # It is no longer listed.
        site.write(f"hoist,a=1 v=3 {NOW}\n")
        gateway.process.send_signal(signal.SIGCONT)
        assert site.wait_sent()["refused"] is None
    assert len(site.export()) == 11 and site.difference() == ([], sorted(only))
    assert center.rows_of("ship-4", "--table", "hoist") == [f"hoist,a=1 v=900 {NOW}"]


def test_a_line_protocol_target_gets_no_deletes(ends):
    center = Center(ends[0], database="archive")
    site = Site(ends[0], center, name="ship-2", database="quay")
    url = f"http://127.0.0.1:{center.cluster.nodes[0].http}/write?db=archive"
    site.write(f"winch v=900 {NOW}\nwinch v=1 {NOW + 1}\n")
    with site.gateway(to=url, tag="site=ship-2", into=None, token_file=None):
        site.wait_equal()
        site.delete("--table", "winch", "--if", "v>100")
        site.write(f"winch v=2 {NOW + 2}\n")
        wait_until(lambda: site.difference() == ([], [f"winch v=900 {NOW}"]), site.difference)
        assert site.wait_sent()["refused"] is None


def test_deletes_spare_the_rows_that_the_site_does_not_retain(ends):
    site, center = Site(*ends, name="ship-5", database="yard", retention="10d"), ends[1]

    def delete_all(host, kept):
        site.delete("--table", "crane", "--where", f"host={host}")
        wait_until(lambda: kept == [int(row.split()[-1]) for row in center.rows_of("ship-5") if host in row],
                   lambda: center.rows_of("ship-5"))

    # The site replaces one that has sent older rows. Nothing has expired in it yet.
    center.write(f"crane,host=h0,site=ship-5 v=1 {NOW - 300 * DAY}\n")
    site.write("".join(f"crane,host=h{host} v=1 {NOW - days * DAY}\n" for host in (0, 1) for days in (5, 0)))
    with site.gateway() as gateway:
        site.wait_sent()
        delete_all("h0", [NOW - 300 * DAY])

    # A longer retention takes the cutoff back, but not the rows that have expired. No position has seen them go.
    site.admin("uplink", "forget", "hq", "--db", "yard")
    site.admin("db", "alter", "yard", "--retention", "2d")
    wait_until(lambda: len(site.export()) == 1, site.export)
    site.admin("db", "alter", "yard", "--retention", "100w")
    verify = ("uplink", "verify", "hq", "--config", gateway.path)
    wait_until(lambda: "archived   crane" in site.run(*verify).stdout, "the cutoff is not taken back")
    assert "start the gateway first" in site.run(*verify, "--repair", "--exact", "--yes").stderr
    with site.gateway():
        site.wait_sent()
        delete_all("h1", [NOW - 5 * DAY])
        site.wait_sent()
        before = center.rows_of("ship-5")
        exact = site.run(*verify, "--repair", "--exact", "--yes")
        assert exact.returncode == 0 and center.rows_of("ship-5") == before, exact


@pytest.mark.simulated
def test_idle_rounds_write_no_mark_and_send_next_to_nothing(make_cluster):
    center = Center(make_cluster(nodes=1), tls=True)
    site = Site(make_cluster(nodes=1), center)
    site.write(rows(1) + live(1))
    with Link(center.ports()) as link, site.gateway(to=link.address):
        site.wait_equal()
        site.wait_sent()
        time.sleep(3)  # For the checkpoint after the last join.
        before, traffic = applied(site), link.up + link.down
        time.sleep(65)
        assert applied(site) == before
        assert link.up + link.down - traffic < 500


@pytest.mark.simulated
def test_a_round_trip_of_four_seconds_leaves_time_for_tls_and_the_token(ends):
    site = Site(*ends, name="ship-10", database="far")
    site.write(rows(1, table="far") + live(1))
    with Link(ends[1].ports(), delay=2) as link, site.gateway(to=link.address):
        site.wait_equal()
        assert link.connections == 1


@pytest.mark.long
@pytest.mark.parametrize("turns", [3, pytest.param(6, marks=pytest.mark.extra)])
def test_nodes_at_both_ends_and_the_sending_gateway_are_killed(make_cluster, turns):
    center = Center(make_cluster(shards=7), tls=True)
    site = Site(make_cluster(shards=4, settings="storage: {seal_bytes: 1MiB}\n"), center)
    with Link(center.ports(), delay=0.02) as link, site.gateway(1, to=link.address) as first, \
            site.gateway(2, to=link.address) as second:
        for turn in range(turns):
            victims = [end.cluster.nodes[turn % 3] for end in (site, center)]
            # A series has so few rows that the center compares them one by one, and not in ranges.
            start = NOW - DAY + turn * 250 * S
            site.write(rows(turn, first=start, count=500, hosts=80) + live(turn))
            sender = holder(first, second)
            if turn % 3 == 0:
                sender.process.kill()
                sender.process.wait()
            elif turn % 3 == 1:
                link.black_hole()
                sender.process.send_signal(signal.SIGSTOP)
            else:
                link.cut()
            for node in victims:
                node.kill()
            site.admin("delete", "--db", "plant", "--table", "pump", "--where", f"host=h{turn}")
            site.write(rows(turn + 10, first=start, count=100) + live(turn))
            link.restore()
            site.wait_equal()
            if turn % 3 == 0:
                sender.start()
            sender.process.send_signal(signal.SIGCONT)
            for node in victims:
                node.start()
            for node in victims:
                node.wait_ready()
            site.wait_sent()  # The next turn overwrites rows, whose present values the position has to cover.
        site.write(live(99))
        site.wait_equal()
        site.wait_sent()
        assert site.difference() == ([], [])


@pytest.mark.long
def test_shards_move_at_both_ends(make_cluster):
    center = Center(make_cluster(nodes=1, shards=3))
    site = Site(make_cluster(nodes=1, shards=4), center)
    old = [end.cluster.nodes[0] for end in (site, center)]
    new = [end.cluster.start_new_node() for end in (site, center)]
    site.write(rows(1, count=2000))
    with site.gateway(to=center.cluster.natives()) as gateway:
        site.wait_equal()
        for turn, end in enumerate((site, center)):
            end.cluster.add_node(node=new[turn])
            site.write(live(turn))
            end.cluster.remove_node(old[turn], fewer_copies=True)
            site.delete("--table", "pump", "--where", f"host=h{turn}")
            site.write(live(turn) + rows(turn + 2, count=3))
            site.wait_equal()
        assert "verifying" not in gateway.said()


@pytest.mark.long
@pytest.mark.parametrize("protocol", ["native", "http"])
def test_a_table_that_is_added_later_is_sent_with_its_old_rows(make_cluster, protocol):
    center = Center(make_cluster(nodes=1))
    site = Site(make_cluster(nodes=1), center)
    url = f"http://127.0.0.1:{center.cluster.nodes[0].http}/write?db=fleet"
    keys = {"to": url, "tag": "site=ship-7", "into": None, "token_file": None} if protocol == "http" else {}
    site.write(rows(1) + rows(1, table="valve") + live(1))
    with site.gateway(tables=["pump"], **keys):
        site.wait_equal("--table", "pump")
        status = site.wait_status(lambda status: status["sender"] and not status["backlog_rows"])
        assert "?" not in status["target"] and center.export("--table", "valve") == []
    with site.gateway(**keys):
        site.wait_equal()


def restore(end, copy, name):
    """Replace the only node of a cluster with a backup."""
    node = end.cluster.nodes[0]
    assert node.stop() == 0
    node.dir.rename(node.dir.with_name(f"before-{name}"))
    must(millrace("restore", "--id", 1, "--cluster", name, copy, node.dir))
    node.config.write_text(node.config.read_text().replace("id: test", f"id: {name}"))
    end.cluster.start()


@pytest.mark.long
def test_either_end_is_restored_while_the_gateway_runs(make_cluster, tmp_path):
    center = Center(make_cluster(nodes=1, shards=3))
    site = Site(make_cluster(nodes=1, shards=2), center)
    site.write(rows(1))
    with site.gateway() as gateway:
        site.wait_equal()
        site.wait_sent()
        for end, copy in ((center, "center"), (site, "site")):
            must(millrace("backup", "--node", end.cluster.natives(), end.cluster.nodes[0].dir, tmp_path / copy))
        site.write(rows(2, first=NOW - 3 * DAY) + live(2))
        site.wait_equal()
        site.wait_sent()

        restore(center, tmp_path / "center", "center-2")
        site.wait_equal()
        gateway.wait_said("the center has them all")

        # The new rows get log indexes that the gateway has counted as sent before.
        kept = site.export()
        restore(site, tmp_path / "site", "site-2")
        confirm_restore(site.cluster.nodes[0])
        site.write(rows(3, first=NOW - 5 * DAY))
        wait_until(lambda: center.rows_of("ship-7") == sorted({*kept, *site.export()}), site.difference)


@pytest.mark.extra
def test_a_verification_that_fails_is_reported_and_repeated(make_cluster, tmp_path):
    center = Center(make_cluster(nodes=1, shards=1))
    site = Site(make_cluster(nodes=1, shards=1), center)
    path, own = site.cluster.dir / "link.sock", site.cluster.nodes[0].dir / "admin.sock"
    path.symlink_to(own)
    must(center.cluster.run("backup", center.cluster.nodes[0].dir, tmp_path / "empty"))
    site.write(rows(1))
    with Gateway(tmp_path / "gateway.yaml", {"site": {"nodes": str(path)}, "uplinks": [site.keys]}) as gateway:
        site.wait_sent()
        path.unlink()  # The sender keeps its connection to the site, but a verification needs a new one.
        restore(center, tmp_path / "empty", "center-2")
        gateway.wait_said("cannot verify the center")
        assert center.rows_of(site.name) == []
        path.symlink_to(own)
        site.wait_equal()


def test_a_denied_change_of_an_uplink_is_not_worth_repeating(make_cluster):
    center = Center(make_cluster(nodes=1, shards=1), tls=True)
    site = Site(center.cluster, center)
    site.admin("role", "set", "gateway", "reader,writer", "--db", site.database)
    site.admin("role", "set", "viewer", "reader", "--db", site.database)
    tokens = {name: site.admin("token", "add", name).strip() for name in ("gateway", "viewer")}
    (path := center.cluster.dir / "gateway.token").write_text(tokens["gateway"])
    ca, nodes = str(center.pki.path("ca.crt")), center.cluster.natives()
    with Gateway(path.with_suffix(".yaml"), {"site": {"nodes": nodes, "tls_ca": ca, "token_file": str(path)},
                                             "uplinks": [site.keys]}):
        site.wait_sent()
    for change in ["resend", "hq", "--all"], ["forget", "hq"]:
        denied = millrace("uplink", *change, "--db", site.database, "--node", nodes, "--tls-ca", ca,
                          "--token", tokens["viewer"])
        assert denied.returncode != 0 and "viewer" in denied.stderr and "again" not in denied.stderr, denied.stderr
