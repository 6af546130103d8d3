"""A center that has lost rows gets them again, and keeps the changes that were made there before."""
import random
import time

import pytest

from harness import millrace, must, wait_until
from harness.reporting_site import ReportingSite
from harness.uplink import Center, Site, wait_watermark, watermarks
from harness.waiting import COMMAND_PAUSE

HOUR = 3600 * 10**9
DAY = (time.time_ns() // HOUR // 24 - 3) * 24 * HOUR  # All rows are in one window, which the site compacts.


@pytest.fixture
def site(make_cluster):
    center = Center(make_cluster(nodes=1, shards=2, workers=1))
    return Site(make_cluster(nodes=1, shards=1, workers=1, settings="storage: {seal_bytes: 64KiB}\n"), center)


def rows(table, value, *hours):
    return [f"{table},id={number} v={value} {DAY + hour * HOUR}" for hour in hours for number in range(4)]


def send(site, lines):
    site.write("\n".join(lines))
    wait_until(lambda: set(lines) <= set(site.center.rows_of(site.name)), site.difference, pause_max=COMMAND_PAUSE)
    site.wait_sent()


def change_at_center(site):
    """Correct one hour and delete another. Returns the rows that the center then has."""
    site.center.write("\n".join(line.replace(" v=", f",site={site.name} v=") for line in rows("oven", 100, 1)))
    site.center.admin("query", "--db", "fleet", f"DELETE FROM oven WHERE time = {DAY + 3 * HOUR}")
    return site.center.rows_of(site.name)


def back_up(center, to):
    must(millrace("backup", "--node", center.cluster.natives(), center.cluster.nodes[0].dir, to))


def restore(center, backup, *options):
    node = center.cluster.nodes[0]
    assert node.stop() == 0
    node.dir.rename(node.dir.with_name("lost"))
    must(millrace("restore", "--id", 1, "--cluster", "again", "--nodes", 1, *options, backup, node.dir))
    config = node.config.read_text().replace("id: test", "id: again")
    node.config.write_text(config.replace("shards: 2", "shards: 4") if options else config)
    center.cluster.start()


def wait_rows(site, expected):
    wait_until(lambda: site.center.rows_of(site.name) == sorted(expected),
               lambda: set(site.center.rows_of(site.name)) ^ set(expected), pause_max=COMMAND_PAUSE)


def wait_reported(site, hours):
    site.wait_status(lambda status: f"{hours} hours differed" in status["notice"] and not status["backlog_rows"])


def test_a_split_center_gets_what_was_sent_after_its_backup_and_nothing_else(site, tmp_path):
    site.write("\n".join(rows("oven", 212, 1, 3, 12) + rows("pump", 1, 1)))
    with site.gateway():
        site.wait_equal()
        site.wait_sent()
        kept = set(change_at_center(site))
        back_up(site.center, tmp_path / "backup")

        # These share a table or an hour with the changed rows, and a seal puts them all into one segment.
        later = rows("oven", 213, 12, 20) + rows("pump", 2, 1, 3) + [f"oven,id=0 v=5 {time.time_ns()}"]
        send(site, later)
        later += [f'log,id=0 text="{random.Random(1).randbytes(100_000).hex()}" {DAY}']
        send(site, later[-1:])
        wait_until(lambda: list(site.cluster.nodes[0].dir.glob("**/*.mrs")), "the site does not seal")
        restore(site.center, tmp_path / "backup", "--split", 4)
        expected = kept - set(rows("oven", 212, 12) + rows("pump", 1, 1)) | set(later)
        wait_rows(site, expected)
        wait_reported(site, 2)
        wait_rows(site, expected)


def test_a_dismissed_source_and_a_further_table_leave_the_changes_of_the_center(site):
    site.write("\n".join(rows("oven", 212, 1, 3) + rows("pump", 1, 1, 3)))
    with site.gateway(tables=["oven"]):
        wait_rows(site, rows("oven", 212, 1, 3))
        site.wait_sent()
        kept = change_at_center(site)
    site.center.admin("uplink", "dismiss", site.center.sources()[0]["id"])
    with site.gateway(tables=["oven"]):
        wait_reported(site, 2)
        wait_rows(site, kept)
    with site.gateway(tables=["oven", "pump"]):
        wait_rows(site, kept + rows("pump", 1, 1, 3))
        site.wait_sent()
        wait_rows(site, kept + rows("pump", 1, 1, 3))


def test_a_center_without_a_receipt_gets_only_the_values_that_it_lacks(site, tmp_path):
    corrected = rows("oven", 100, 1)[:2]
    site.center.write("\n".join(line.replace(" v=", f",site={site.name} v=") for line in corrected))
    back_up(site.center, tmp_path / "backup")
    site.center.admin("query", "--db", "fleet", "DELETE FROM oven")
    site.write("\n".join(rows("oven", 212, 1, 3)))
    with site.gateway():
        site.wait_equal()
        site.wait_sent()
        restore(site.center, tmp_path / "backup")
        expected = corrected + rows("oven", 212, 1)[2:] + rows("oven", 212, 3)
        wait_rows(site, expected)
        status = site.wait_status(lambda status: "1 hour differed" in status["notice"])
        assert not status["refused"] and site.center.rows_of(site.name) == sorted(expected)


def test_a_restore_names_the_sites_whose_gateways_would_undo_corrections(make_cluster, tmp_path):
    center, numbers = Center(make_cluster(nodes=1, shards=1, workers=1)), iter(range(1000))

    def warning():
        back_up(center, backup := tmp_path / str(next(numbers)))
        done = millrace("restore", "--id", 1, "--cluster", "again", "--nodes", 1, backup, f"{backup}-restored")
        return [line for line in done.stderr.splitlines() if "0.14.0" in line and line.endswith("these sites: old")]

    with ReportingSite(center.cluster.nodes[0]) as old, ReportingSite(center.cluster.nodes[0]) as new:
        old.claim("old")
        new.claim("new")
        new.send_watermark(1000)
        wait_watermark(center, "site=new", 1)
        wait_until(warning, "the restore does not name exactly the old site", pause_max=COMMAND_PAUSE)


def test_a_restored_center_has_no_watermark_for_a_site_until_that_returns(site, tmp_path):
    """Its shards may come from older parts of a backup than its stored watermarks."""
    center, tags = site.center, f"site={site.name}"
    site.write("\n".join(rows("oven", 1, 1)))
    with site.gateway():
        before = wait_watermark(center, tags, DAY)
    wait_until(lambda: b"site/watermarks" in (center.cluster.nodes[0].dir / "meta.mrc").read_bytes(), "none is stored")
    back_up(center, tmp_path / "backup")
    restore(center, tmp_path / "backup")
    assert wait_until(lambda: watermarks(center).get(tags), "it is not listed")["watermark"] is None
    with site.gateway():
        wait_watermark(center, tags, before)
