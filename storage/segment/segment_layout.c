#include "storage/segment/segment_layout.h"

#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/segment/segment_internal.h"

uint64_t segment_layout_hash(const struct segment *segment)
{
    return atomic_load_explicit(&segment->layout_hash, memory_order_relaxed);
}

static int compare_to_table(const void *number, const void *table)
{
    uint32_t left = *(const uint32_t *)number;
    uint32_t right = ((const struct segment_table *)table)->number;

    return (left > right) - (left < right);
}

const struct segment_table *segment_layout_table(const struct segment *segment, uint32_t number)
{
    const struct segment_directory *directory = (const void *)segment->directory;

    CHECK(directory != NULL);
    return bsearch(&number, directory->tables, directory->table_count, sizeof *directory->tables,
                   compare_to_table);
}
