"""The rule that tells a leak from a process that levels off.

The first quarter of a process's life is its warm-up, and is ignored. The rest is divided into six windows. The level of
a window is its lower quartile, which ignores the peaks of queries and compactions, and the phase of a head that fills
and is sealed. The growth is the median step between neighboring levels, times the five steps. Levels that go up
and down in turn would inflate that, so the growth is at most the distance between the lowest and the highest level.

So a process grows only if its level rises in most of the steps. A leak does that, whether it is smooth or comes in
small bursts. A cache that is full by the middle of the life does not, and neither does a new role, such as leading.
"""
import statistics
from typing import Sequence

WINDOWS = 6
SAMPLES_MIN = 2 * WINDOWS
# A node caches the directory of each new segment, until a compaction merges eight of them. No metric counts that
# cache, and a life that is shorter than one such cycle sees it only rise.
LIFE_SECONDS_MIN = 25 * 60
MIB = 2**20

# A node gets over 6,000 rows a minute, and is judged for at least 18 minutes, so this finds a leak of 20 bytes a row.
MEMORY_GROWTH_MAX = 2 * MIB
DESCRIPTOR_GROWTH_MAX = 4  # One more descriptor in each window is a leak.
FILLING_MAX = 96 * MIB  # Four heads at the size at which they are sealed, and half as much again.
# Compaction leaves at most seven segments of each size, for each shard and database. Without it, an hour has over 500.
DATA_FILES_MAX = 320


def levels(samples: Sequence[float]) -> list[float]:
    """The samples are of one process, at regular intervals."""
    assert len(samples) >= SAMPLES_MIN, f"{len(samples)} samples are too few to judge"
    judged = samples[len(samples) // 4:]
    windows = (judged[n * len(judged) // WINDOWS:(n + 1) * len(judged) // WINDOWS] for n in range(WINDOWS))
    return [sorted(window)[len(window) // 4] for window in windows]


def growth(samples: Sequence[float]) -> float:
    found = levels(samples)
    step = statistics.median(after - before for before, after in zip(found, found[1:]))
    return min(step * (WINDOWS - 1), max(found) - min(found))
