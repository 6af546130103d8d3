"""What a power cut does to files. runtime/library/journal.h describes the records that this reads."""
import os
import pathlib
import random
import struct
from typing import BinaryIO, Iterator

JOURNALS = pathlib.Path("/tmp/.sitesim")
PAIR = struct.Struct("=qq")
SECTOR = 512
SURVIVING_SHARES = (0, 0.5, 0.9, 1)  # Of the unsynced sectors of a file.


def files_in(folder: pathlib.Path) -> list[pathlib.Path]:
    return [path for path in sorted(folder.iterdir()) if path.is_file() and not path.is_symlink()]


def replace_files(folder: pathlib.Path, source: pathlib.Path) -> None:
    for path in files_in(folder):
        path.unlink()
    for path in files_in(source):
        os.link(path, folder / path.name)


def lose_names(folder: pathlib.Path, chance: random.Random) -> None:
    """A directory either goes back to its last sync, or keeps its names, which are then durable."""
    synced = JOURNALS / f"names-{folder.stat().st_ino}"
    if not synced.exists():
        return
    if chance.random() < 0.5:
        replace_files(folder, synced)
    else:
        replace_files(synced, folder)


def read_records(journal: BinaryIO) -> Iterator[tuple[int, bytes]]:
    while header := journal.read(PAIR.size):
        offset, size = PAIR.unpack(header)
        yield offset, journal.read(size)


def sectors_of(offset: int, size: int) -> range:
    return range(offset // SECTOR, (offset + size + SECTOR - 1) // SECTOR)


def undo_writes(file: BinaryIO, records: list[tuple[int, bytes]], share: float, chance: random.Random) -> int:
    """A sector goes back through its writes, the newest first, until one of them has reached the disk."""
    reached, lost = set(), set()
    for offset, old in reversed(records):
        for sector in sectors_of(offset, len(old)):
            if sector in reached or chance.random() < share:
                reached.add(sector)
                continue
            begin = max(offset, sector * SECTOR)
            file.seek(begin)
            file.write(old[begin - offset:(sector + 1) * SECTOR - offset])
            lost.add(sector)
    return len(lost)


def lose_sectors(path: pathlib.Path, chance: random.Random) -> int:
    undo = JOURNALS / f"undo-{path.stat().st_ino}"
    if not undo.exists():
        return 0
    with open(undo, "rb") as journal:
        synced_size, position = PAIR.unpack(journal.read(PAIR.size))
        journal.seek(position)
        records = list(read_records(journal))
    undo.unlink()
    share, size = chance.choice(SURVIVING_SHARES), path.stat().st_size
    if chance.random() >= share:
        size = synced_size
    lost = len(sectors_of(size, path.stat().st_size - size)) if size < path.stat().st_size else 0
    if size > synced_size:  # An appended sector that is lost reads as zeros.
        records.insert(0, (synced_size, bytes(size - synced_size)))
    with open(path, "r+b") as file:
        lost += undo_writes(file, records, share, chance)
        file.truncate(size)
    return lost


def lose_unsynced(top: pathlib.Path, chance: random.Random) -> int:
    """Lose some of the names and sectors below `top` that were not synced, and return the number of those sectors."""
    folders = sorted(pathlib.Path(folder) for folder, _, _ in os.walk(top))
    for folder in folders:
        lose_names(folder, chance)
    return sum(lose_sectors(path, chance) for folder in folders for path in files_in(folder))
