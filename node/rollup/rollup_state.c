#include "node/rollup/rollup_state.h"

#include <assert.h>

#include "node/rollup/rollup_list.h"
#include "storage/base/check.h"

enum { HEAD_SIZE = 13, QUERY_SIZE = 34, RANGE_SIZE = 16 };

static_assert(HEAD_SIZE + ROLLUPS_PER_SOURCE * (QUERY_SIZE + RANGE_SIZE) <= ROLLUP_STATE_SIZE_MAX,
              "each query has room for a range");

static void put_range(struct rollup_range range, struct bytes *out)
{
    bytes_put_u64(out, (uint64_t)range.from_ns);
    bytes_put_u64(out, (uint64_t)range.to_ns);
}

static struct rollup_range get_range(struct reader *reader)
{
    struct rollup_range range;

    range.from_ns = (int64_t)reader_u64(reader);
    range.to_ns = (int64_t)reader_u64(reader);
    reader->bad |= range.to_ns > ROLLUP_END_NS;
    return range;
}

void rollup_state_begin(uint64_t producer, uint32_t epoch, struct bytes *out)
{
    bytes_put_u8(out, ROLLUP_STATE_VERSION);
    bytes_put_u64(out, producer);
    bytes_put_u32(out, epoch);
}

void rollup_state_put(const struct rollup_progress *progress, uint32_t count, struct bytes *out)
{
    struct rollup_windows pending = progress->pending;

    CHECK(count >= 1);
    CHECK(count <= ROLLUPS_PER_SOURCE);
    rollup_windows_coarsen(&pending,
                           ((ROLLUP_STATE_SIZE_MAX - HEAD_SIZE) / count - QUERY_SIZE) / RANGE_SIZE);
    bytes_put_u64(out, progress->id);
    bytes_put_u64(out, (uint64_t)progress->horizon_ns);
    put_range(progress->seen, out);
    bytes_put_u16(out, (uint16_t)pending.count);
    for (uint32_t i = 0; i < pending.count; i++)
        put_range(pending.ranges[i], out);
}

uint64_t rollup_state_producer(struct slice state)
{
    struct reader reader = reader_on(state.data, state.size);

    (void)reader_u8(&reader);
    return reader_u64(&reader);
}

enum err rollup_state_merge(struct slice state, struct rollup_progress *progress)
{
    struct reader reader = reader_on(state.data, state.size);
    unsigned version = reader_u8(&reader);

    if (state.size == 0)
        return ERR_END;
    if (version != ROLLUP_STATE_VERSION)
        return err_set(
            ERR_VERSION,
            "the progress of continuous queries has format %u, but this release reads %d", version,
            (int)ROLLUP_STATE_VERSION);
    (void)reader_take(&reader, HEAD_SIZE - 1);
    while (reader_left(&reader) > 0) {
        uint64_t id = reader_u64(&reader);
        int64_t horizon_ns = (int64_t)reader_u64(&reader);
        struct rollup_range seen = get_range(&reader);
        uint32_t count = reader_u16(&reader);

        if (id != progress->id) {
            (void)reader_take(&reader, (size_t)count * RANGE_SIZE);
            continue;
        }
        for (uint32_t i = 0; i < count && !reader.bad; i++) {
            struct rollup_range range = get_range(&reader);

            if (!reader.bad)
                rollup_windows_add(&progress->pending, range);
        }
        if (reader.bad)
            break;
        progress->horizon_ns =
            horizon_ns > progress->horizon_ns ? horizon_ns : progress->horizon_ns;
        progress->seen = rollup_windows_span(progress->seen, seen);
        return ERR_OK;
    }
    return reader.bad ? err_set(ERR_CORRUPT, "the progress of continuous queries is corrupt")
                      : ERR_END;
}
