"""The modules of the collection on real files and devices. They need root, but no host."""
import contextlib
import getpass
import importlib.util
import json
import os
import shutil
import subprocess
import tarfile

import pytest

from fleet import BIN
from harness import wait_until
from lab import run
from releases import ROOT

pytestmark = pytest.mark.default_election_timeout

MIB = 1 << 20


def load(name):
    spec = importlib.util.spec_from_file_location(name, ROOT / f"ansible/plugins/modules/millrace_{name}.py")
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


archive_info, device_info, info, restore = map(load, ("archive_info", "device_info", "info", "restore"))


@pytest.fixture(autouse=True)
def programs(monkeypatch):
    monkeypatch.setenv("PATH", f"{BIN}:{os.environ['PATH']}")


def settings_of(data, site="new", ids=(1,), **cluster):
    return {"node": {"id": ids[0], "data_dir": str(data)}, "workers": 1, "log": {"file_bytes": "32MiB"},
            "cluster": {"id": site, "nodes": [{"id": id_, "host": f"192.0.2.{id_}"} for id_ in ids], **cluster}}


@contextlib.contextmanager
def node(settings, folder):
    """Runs a node without a network, and yields a function that runs the CLI against it."""
    config, socket = folder / "config", folder / "socket"
    listen = {"host": "0.0.0.0", "admin_socket": str(socket), "admin_host": "0.0.0.0"}
    config.write_text(json.dumps({**settings, "listen": listen}))
    with subprocess.Popen(["unshare", "--net", BIN / "millraced", "--config", config]) as process:
        try:
            wait_until(lambda: socket.exists() or process.poll() is not None, "the node does not start")
            assert process.poll() is None
            run(BIN / "millrace", "node", "wait", "--socket", socket, "--timeout", "2m")
            yield lambda *words, **options: run(BIN / "millrace", *words, "--node", socket, **options)
        finally:
            process.terminate()
    socket.unlink(missing_ok=True)


@contextlib.contextmanager
def mounted(folder, *arguments):
    folder.mkdir(exist_ok=True)
    run("mount", *arguments, folder)
    try:
        yield folder
    finally:
        run("umount", folder)


# ---- Restore ----

@pytest.fixture(scope="module")
def backup(tmp_path_factory):
    """Of a site called old, with one node and one row, at the newest feature level."""
    folder = tmp_path_factory.mktemp("old")
    with node(settings_of(folder / "data", "old"), folder) as cli:
        cli("cluster", "finalize")
        cli("write", "-", "--db", "plant", input="pump pressure=4.25\n")
        # --shards works once the node has saved its first site map, a moment after it has applied it.
        part = [BIN / "millrace", "backup", "--node", folder / "socket", "--shards=0", folder / "data", folder / "part"]
        wait_until(lambda: subprocess.run(part, capture_output=True, check=False).returncode == 0, "no map is saved")
    run(BIN / "millrace", "backup", folder / "data", folder / "backup")
    return folder / "backup"


@pytest.fixture
def job(tmp_path):
    """A restore over old data, with the folder of backups inside the data directory."""
    (tmp_path / "data/shard-0").mkdir(parents=True)
    (tmp_path / "data/shard-0/old").write_text("rows")
    (tmp_path / "data/backups/monday").mkdir(parents=True)
    yield restore.Restore(tmp_path / "data", tmp_path / "data/backups")
    shutil.rmtree(tmp_path)


def unpack(job, backup):
    job.begin(0, 0, 0)
    shutil.copytree(backup, job.parts()[0], dirs_exist_ok=True)


def expect_refused(job, settings, reason):
    with pytest.raises(restore.Refusal, match=reason):
        job.prepare(settings)
    with pytest.raises(restore.Refusal, match="no prepared data"):
        job.erase()
    assert (job.data / "shard-0/old").exists()


def test_a_restore_replaces_the_data_and_keeps_local_backups(job, backup, tmp_path):
    unpack(job, backup)
    # A new machine gets these files only after the trial.
    job.prepare({**settings_of(job.data), "tls": {"cert": "/none", "key": "/none", "ca": "/none", "mode": "demand"},
                 "alertmanager": {"urls": ["http://127.0.0.1:9093"], "token_file": "/none"}})
    assert (job.data / "shard-0/old").exists()
    job.erase()
    job.install(getpass.getuser())
    assert not (job.data / "shard-0/old").exists() and os.listdir(job.backup_dir) == ["monday"]
    with node(settings_of(job.data), tmp_path) as cli:
        assert "4.25" in cli("query", "--db", "plant", "--table", "pump")


def test_a_node_with_another_id_is_prepared_with_its_share_of_the_shards(job, backup):
    unpack(job, backup)
    job.prepare(settings_of(job.data, ids=(8, 7), join=True), [7, 8])
    assert sorted(path.name for path in job.ready.glob("shard-*")) == ["shard-1", "shard-3"]


def test_a_split_gives_a_node_the_children_of_its_shards_if_the_inventory_has_their_number(job, backup):
    unpack(job, backup)
    with pytest.raises(restore.Refusal, match="Set cluster.shards to 8"):
        job.prepare(settings_of(job.data, ids=(8, 7), join=True), [7, 8], 8)
    with pytest.raises(restore.Refusal, match="must be a multiple of 4"):
        job.prepare(settings_of(job.data, ids=(8, 7), join=True, shards=6), [7, 8], 6)
    job.prepare(settings_of(job.data, ids=(8, 7), join=True, shards=8), [7, 8], 8)
    assert sorted(path.name for path in job.ready.glob("shard-*")) == ["shard-2", "shard-3", "shard-6", "shard-7"]


def test_a_removed_node_is_erased_without_its_local_backups(job):
    job.discard()
    assert os.listdir(job.data) == ["backups"] and os.listdir(job.backup_dir) == ["monday"]


@pytest.mark.parametrize("cluster, sections, reason", [
    ({"ids": (2,)}, {}, "the old site has no node 2"),
    ({"shards": 8}, {}, "cluster.shards is 8 here, but 4"),
    ({}, {"storage": {"producers_max": 100}}, "storage.producers_max is 100 here"),
    ({"site": "old"}, {}, 'the old site is also named "old"'),
    ({}, {"storage": {"nonsense": 1}}, "nonsense"),
    ({}, {"node": {"id": 1, "data_dir": "/elsewhere"}}, "Remove node.data_dir")])
def test_nothing_is_erased_for_a_backup_that_does_not_match_the_inventory(job, backup, cluster, sections, reason):
    unpack(job, backup)
    expect_refused(job, {**settings_of(job.data, **cluster), **sections}, reason)


def test_nothing_is_erased_for_a_corrupt_backup(job, backup):
    unpack(job, backup)
    shutil.rmtree(job.parts()[0] / "shard-1")
    expect_refused(job, settings_of(job.data), "'millrace fsck' failed")


def test_a_restore_needs_space_for_its_copies(tmp_path):
    with mounted(tmp_path / "small", "-t", "tmpfs", "-o", "size=10M", "small") as small:
        with pytest.raises(restore.Refusal, match=f"needs 11 MiB free in {small}, which has 10 MiB"):
            restore.Restore(tmp_path / "data", small / "backups").begin(0, 4 * MIB, 3)
        assert not os.listdir(small)
        (small / "charter").write_bytes(bytes(8 * MIB))
        job = restore.Restore(small, tmp_path / "backups")
        job.begin(0, 9 * MIB, 1)  # The space of the old data counts.
        with pytest.raises(restore.Refusal, match="Use a larger disk"):
            job.begin(0, 10 * MIB, 1)


def test_a_restore_erases_nothing_but_the_data_of_a_node(job):
    with mounted(job.data / "share", "-t", "tmpfs", "share"), pytest.raises(restore.Refusal, match="is mounted at"):
        job.begin(0, 0, 0)
    with pytest.raises(restore.Refusal, match="must not be the data directory"):
        restore.Restore(job.data, job.data).begin(0, 0, 0)
    (job.data / "shard-0").rename(job.data / "photos")
    with pytest.raises(restore.Refusal, match="not from a node"):
        job.begin(0, 0, 0)


def test_an_archive_is_read_to_its_end(backup, tmp_path):
    archive = tmp_path / "backup.tar.gz"
    run("tar", "-c", "--use-compress-program", "gzip -1", "-f", archive, "-C", backup, ".")
    found = archive_info.inspect(str(archive), [1])
    part, = found["parts_by_node"]["1"]
    assert found["has_map"] and part["shards"] == [0, 1, 2, 3] and part["archive_bytes"] == archive.stat().st_size
    assert part["data_bytes"] == sum(path.stat().st_size for path in backup.rglob("*") if path.is_file())
    os.truncate(archive, archive.stat().st_size // 2)
    with pytest.raises((EOFError, tarfile.TarError)):
        archive_info.inspect(str(archive), [1])
    run("tar", "-cf", archive, "-C", backup, "charter")
    with pytest.raises(tarfile.TarError, match="no folder 'log'"):
        archive_info.inspect(str(archive), [1])


def test_each_node_gets_only_the_parts_that_it_needs():
    parts = [{"path": name, "shards": shards, "has_map": True, "charter": "version=1 shards=4 nodes=1 crc=0"}
             for name, shards in (("a", [0, 2]), ("b", [1]), ("c", [3]))]

    def needs(parts, *ids):
        return {number: "".join(part["path"] for part in own)
                for number, own in archive_info.parts_by_node(parts, list(ids)).items()}

    assert needs(parts, 7) == {"7": "abc"}
    assert needs(parts, 10, 9) == {"9": "ac", "10": "bc"}
    assert needs(parts, 1, 2, 3, 4, 5) == {"1": "ac", "2": "b", "3": "a", "4": "c", "5": "c"}
    assert needs([*parts, {**parts[0], "path": "d", "shards": [1]}], 1, 2) == {"1": "abcd", "2": "bcd"}
    with pytest.raises(tarfile.TarError, match="shard 3 is missing"):
        needs(parts[:2], 1)


# ---- The files of a stopped node ----

def test_the_issuer_of_a_certificate_is_found_among_the_trusted_cas(backup, tmp_path):
    request = ("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes")
    for name in ("former", "new"):
        run(*request, "-subj", "/CN=ca", "-keyout", f"{name}.key", "-out", name, cwd=tmp_path)
    run(*request, "-subj", "/CN=node", "-keyout", "key", "-out", "cert", "-CA", "former", "-CAkey", "former.key",
        "-addext", "subjectAltName=URI:spiffe://example.org/site/old/node/1,DNS:localhost", cwd=tmp_path)
    pems = [(tmp_path / name).read_text() for name in ("former", "new")]
    (tmp_path / "ca").write_text("".join(pems))
    config, settings = tmp_path / "config", settings_of(backup, "old")
    config.write_text(json.dumps(settings))
    node = {"site": "old", "node_id": 1, "join": False, "node_ids": [1]}
    assert info.look_at_files(backup, config) == {**node, "tls_mode": "off"}
    config.write_text(json.dumps(settings_of(backup, "old", (4, 12), join=True)))
    assert info.look_at_files(backup, config) == {**node, "node_id": 4, "join": True, "node_ids": [4, 12],
                                                  "tls_mode": "off"}
    config.write_text(json.dumps({**settings, "tls": {name: str(tmp_path / name) for name in ("cert", "key", "ca")}}))
    trusted = ["".join(pem.splitlines()[1:-1]) for pem in pems]
    assert info.look_at_files(backup, config) == {
        **node, "tls_mode": "accept", "identity": "spiffe://example.org/site/old/node/1",
        "trusted": trusted, "issuer": trusted[0]}
    assert info.look_at_files(tmp_path / "empty", config) == {}


# ---- Disks ----

def test_cards_are_found_below_partitions_and_mapped_devices(tmp_path):
    def add(path, files=(), slaves=()):
        folder = tmp_path / "devices" / path
        for name, text in {"size": "1", **dict(files)}.items():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_text(text + "\n")
        (folder / "slaves").mkdir()
        for name in slaves:
            (folder / "slaves" / name).symlink_to(blocks / name)
        (blocks / folder.name).symlink_to(folder)

    blocks = tmp_path / "class/block"
    blocks.mkdir(parents=True)
    for disk, kind in {"mmcblk0": "SD", "mmcblk1": "MMC", "sda": "0"}.items():
        add(disk, {"device/type": kind})
        add(f"{disk}/{disk}p1", {"partition": "1"})
    add("dm-0", slaves=["sdap1"])
    add("dm-1", slaves=["dm-0", "mmcblk1p1"])
    (tmp_path / "data").symlink_to("/dev/dm-1")
    expected = {"/dev/mmcblk0": "SD", "/dev/mmcblk0p1": "SD", str(tmp_path / "data"): "eMMC", "/dev/sdap1": "",
                "/dev/dm-0": "", "/dev/missing": "", "overlay": "", "": ""}
    assert {name: info.flash_of(name, tmp_path) for name in expected} == expected
    assert info.device_of("/proc/self") == "proc"


@pytest.fixture
def device(tmp_path):
    run("truncate", "--size", "32M", tmp_path / "image")
    device = run("losetup", "--find", "--show", tmp_path / "image").strip()
    yield device
    run("losetup", "--detach", device)


@pytest.mark.long
def test_a_device_of_another_program_is_recognized(device, tmp_path):
    unused = {"signatures": [], "mounted": False, "used_elsewhere": False, "foreign_files": []}
    assert device_info.inspect(device) == unused
    run("mkfs.ext4", "-q", device)
    unused["signatures"] = ["ext4"]
    assert device_info.inspect(device) == unused
    with mounted(tmp_path / "home", device) as home:
        (home / "photos").mkdir()
        assert device_info.inspect(device) == {**unused, "used_elsewhere": True}
    assert device_info.inspect(device) == {**unused, "foreign_files": ["photos"]}
    with mounted(home, device):
        (home / "photos").rename(home / "shard-0")
    assert device_info.inspect(device) == unused


def test_a_restore_is_confirmed_only_in_place_of_its_original(tmp_path):
    socket, old, new = str(tmp_path / "socket"), tmp_path / "old", tmp_path / "new"
    assert restore.identify(socket) == ""
    with node(settings_of(old, "old"), tmp_path) as cli:
        original = wait_until(lambda: restore.identify(socket), "the site has no ID")
        cli("backup", old, tmp_path / "backup")
    run(BIN / "millrace", "restore", "--id", "1", "--cluster", "new", tmp_path / "backup", new)
    with node(settings_of(new), tmp_path):
        assert restore.identify(socket) == ""
        for others in [], ["", "0123456789abcdef"]:
            assert "sudo millrace acknowledge" in restore.confirm(others, socket)[0]
        assert restore.confirm(["", original], socket) == []
        assert restore.identify(socket) == original
