#include "node/rollups/state/rollup_state.h"

#include <assert.h>

#include "client/common/meta/rollup_list.h"
#include "storage/base/check.h"

/* Upper bounds in bytes, for the latest version. */
enum { HEAD_SIZE = 48, QUERY_SIZE = 58, RANGE_SIZE = 16 };

static_assert(HEAD_SIZE + ROLLUP_FROZEN_SIZE_MAX + ROLLUPS_PER_SOURCE * (QUERY_SIZE + RANGE_SIZE) <=
                  ROLLUP_STATE_SIZE_MAX,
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

void rollup_state_begin(const struct rollup_head *head, struct bytes *out)
{
    CHECK(head->version >= 1);
    CHECK(head->version <= ROLLUP_STATE_VERSION);
    CHECK(head->frozen.size <= ROLLUP_FROZEN_SIZE_MAX);
    bytes_put_u8(out, head->version);
    bytes_put_u64(out, head->producer);
    bytes_put_u32(out, head->epoch);
    if (head->version == 1)
        return;
    bytes_put_u64(out, (uint64_t)head->checked_ns);
    bytes_put_u64(out, (uint64_t)head->needed_ns);
    bytes_put_u64(out, (uint64_t)head->working_ns);
    bytes_put_u64(out, (uint64_t)head->expired_ns);
    bytes_put_string(out, head->frozen.data, head->frozen.size);
}

void rollup_state_put(const struct rollup_head *head, const struct rollup_progress *progress,
                      uint32_t count, struct bytes *out)
{
    uint32_t space = ROLLUP_STATE_SIZE_MAX - HEAD_SIZE - (uint32_t)head->frozen.size;
    struct rollup_windows pending = progress->pending;

    CHECK(count >= 1);
    CHECK(count <= ROLLUPS_PER_SOURCE);
    rollup_windows_coarsen(&pending, (space / count - QUERY_SIZE) / RANGE_SIZE);
    bytes_put_u64(out, progress->id);
    bytes_put_u64(out, (uint64_t)progress->horizon_ns);
    put_range(progress->seen, out);
    if (head->version >= 2) {
        bytes_put_u64(out, progress->lost.count);
        put_range(progress->lost.range, out);
    }
    bytes_put_u16(out, (uint16_t)pending.count);
    for (uint32_t i = 0; i < pending.count; i++)
        put_range(pending.ranges[i], out);
}

static enum err corrupt(void)
{
    return err_set(ERR_CORRUPT, "the progress of continuous queries is corrupt");
}

static enum err get_head(struct reader *reader, struct rollup_head *head)
{
    struct rollup_frozen item;
    struct reader frozen;

    *head = (struct rollup_head){.checked_ns = INT64_MIN,
                                 .needed_ns = INT64_MIN,
                                 .working_ns = INT64_MIN,
                                 .expired_ns = INT64_MAX};
    if (reader_left(reader) == 0)
        return ERR_OK;
    head->version = reader_u8(reader);
    if (head->version == 0 || head->version > ROLLUP_STATE_VERSION)
        return err_set(
            ERR_VERSION,
            "the progress of continuous queries has format %u, but this release reads up to %d",
            (unsigned)head->version, (int)ROLLUP_STATE_VERSION);
    head->producer = reader_u64(reader);
    head->epoch = reader_u32(reader);
    if (head->version >= 2) {
        head->checked_ns = (int64_t)reader_u64(reader);
        head->needed_ns = (int64_t)reader_u64(reader);
        head->working_ns = (int64_t)reader_u64(reader);
        head->expired_ns = (int64_t)reader_u64(reader);
        head->frozen = reader_slice(reader, ROLLUP_FROZEN_SIZE_MAX);
    }
    frozen = reader_on(head->frozen.data, head->frozen.size);
    while (rollup_frozen_next(&frozen, &item))
        continue;
    return reader->bad || frozen.bad ? corrupt() : ERR_OK;
}

enum err rollup_state_head(struct slice state, struct rollup_head *ret_head)
{
    struct reader reader = reader_on(state.data, state.size);
    struct rollup_head head;
    enum err err = get_head(&reader, &head);

    if (err == ERR_OK)
        *ret_head = head;
    return err;
}

enum err rollup_state_merge(struct slice state, struct rollup_progress *progress)
{
    struct reader reader = reader_on(state.data, state.size);
    struct rollup_head head;
    enum err err = get_head(&reader, &head);

    if (err != ERR_OK)
        return err;
    while (reader_left(&reader) > 0) {
        uint64_t id = reader_u64(&reader);
        int64_t horizon_ns = (int64_t)reader_u64(&reader);
        struct rollup_range seen = get_range(&reader);
        struct rollup_lost lost = {0};
        uint32_t count;

        if (head.version >= 2) {
            lost.count = reader_u64(&reader);
            lost.range = get_range(&reader);
        }
        count = reader_u16(&reader);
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
        if (lost.count > progress->lost.count)
            progress->lost = lost;
        return ERR_OK;
    }
    return reader.bad ? corrupt() : ERR_END;
}
