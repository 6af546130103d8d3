#include "client/uplink/uplink_watermark.h"

#include <stdlib.h>

#include "client/common/protocol/fleet_wire.h"
#include "client/common/protocol/watermarks.h"
#include "client/uplink/uplink_report.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"

enum { IDLE_MIN_MS = 10000, IDLE_MAX_MS = 55000 };

void uplink_watermark_reset(struct uplink_watermark *watermark)
{
    bytes_fini(&watermark->upstream);
    *watermark = (struct uplink_watermark){.paid_ms = watermark->paid_ms};
}

static bool is_time_to_send(const struct uplink_watermark *watermark,
                            const struct uplink_watermark_state *state)
{
    uint64_t rounds_ms = UPLINK_WATERMARK_IDLE_ROUNDS * (uint64_t)(state->every_ns / NS_PER_MS);
    uint64_t idle_ms = min_u64(max_u64(rounds_ms, IDLE_MIN_MS), IDLE_MAX_MS);

    return state->now_ms >= watermark->paid_ms &&
           (watermark->sent_ms == 0 || state->rows != watermark->sent_rows ||
            state->now_ms - watermark->sent_at_ms >= idle_ms);
}

/* ---- The site's own sites ------------------------------------------------------------------ */

bool uplink_watermark_needs_list(const struct uplink_watermark *watermark,
                                 const struct uplink_watermark_state *state)
{
    return state->has_sources && watermark->read_ns == 0 && is_time_to_send(watermark, state);
}

/* A site that is offline comes first, since it needs a watermark of its own most. */
static int compare_upstream(const void *left, const void *right)
{
    const struct watermark *a = left, *b = right;

    return (a->time_ms > b->time_ms) - (a->time_ms < b->time_ms);
}

static void put_upstream(struct watermark item, const struct target_tag *own, struct bytes *out)
{
    struct bytes tags = {0};
    size_t size = out->size;
    uint32_t count = 0;

    for (struct tag tag; watermarks_next_tag(&item.tags, &tag); count++) {
        char name[TARGET_NAME_SIZE];

        if (tag.name.size <= NAME_SIZE_MAX)
            tag.name = target_name_tag(own, tag.name, name);
        watermarks_put_tag(tag, &tags);
    }
    item.tags = bytes_text(&tags);
    watermarks_put(&item, out);
    out->failed |= tags.failed;
    if (count > WATERMARKS_DEPTH_MAX || out->size > WATERMARKS_UPSTREAM_MAX)
        out->size = size;
    bytes_fini(&tags);
}

enum err uplink_watermark_take_list(struct uplink_watermark *watermark, struct slice list,
                                    const struct target_tag *tag, int64_t site_ns)
{
    const struct watermarks_entry *entries;
    struct watermarks *index;
    struct watermark *items;
    uint32_t count;
    enum err err = watermarks_new(list, &index);

    if (err != ERR_OK)
        return err;
    entries = watermarks_entries(index, &count);
    items = calloc((size_t)count + 1, sizeof *items);
    bytes_fini(&watermark->upstream);
    if (items != NULL) {
        for (uint32_t i = 0; i < count; i++)
            items[i] = entries[i].watermark;
        qsort(items, count, sizeof *items, compare_upstream);
        for (uint32_t i = 0; i < count; i++)
            put_upstream(items[i], tag, &watermark->upstream);
    }
    if (items == NULL || watermark->upstream.failed)
        err = err_set(ERR_NO_MEMORY, "no memory for the watermarks of this site's sources");
    watermark->read_ns = err == ERR_OK ? max_i64(site_ns, 1) : 0;
    free(items);
    watermarks_unref(index);
    return err;
}

/* ---- Sending ------------------------------------------------------------------------------- */

bool uplink_watermark_next(struct uplink_watermark *watermark,
                           const struct uplink_watermark_state *state, struct bytes *out)
{
    struct fleet_progress progress = {
        min_i64(state->progress.watermark_ns / NS_PER_MS, WATERMARKS_MS_MAX), {"", 0}};
    bool has_list = watermark->read_ns != 0 && state->progress.written_ns >= watermark->read_ns;

    if (progress.watermark_ms <= watermark->sent_ms || !is_time_to_send(watermark, state) ||
        (state->has_sources && !has_list)) {
        /* Otherwise the center would take the gateway for one that never reports a watermark. */
        if (watermark->is_announced)
            return false;
        progress.watermark_ms = 0;
    } else {
        progress.upstream = has_list ? bytes_text(&watermark->upstream) : progress.upstream;
        watermark->read_ns = 0;
        watermark->sent_ms = progress.watermark_ms;
        watermark->sent_rows = state->rows;
        watermark->sent_at_ms = state->now_ms;
        watermark->paid_ms = state->now_ms + (progress.upstream.size + UPLINK_REPORT_OVERHEAD) *
                                                 1000 / UPLINK_WATERMARK_BYTES_PER_S;
    }
    watermark->is_announced = true;
    fleet_wire_put_progress(&progress, out);
    return true;
}
