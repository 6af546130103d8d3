#include "client/uplink/send/uplink_delete.h"

#include <stdlib.h>

#include "storage/base/check.h"
#include "storage/base/fault.h"
#include "storage/base/shown_name.h"
#include "storage/block/row_set.h"
#include "storage/block/series_selector.h"

enum {
    PART_ROWS = 4 * 1000 * 1000, /* The center compares this many in about a second. */
    PART_KEYS_SIZE = 256 * 1024,
};

#define REMEDY "repeat the delete at the center if its rows should go there too"

void uplink_delete_fini(struct uplink_delete *deletion)
{
    bytes_fini(&deletion->bytes);
    deletion->shard = NULL;
}

/* ---- Tables -------------------------------------------------------------------------------- */

static bool has_table(const struct tombstone *tombstone, struct slice shown)
{
    if (!tombstone_is_wide(tombstone))
        return shown_name_is(tombstone_only_table(tombstone), shown);
    return series_selector_set_has(tombstone->tables, shown); /* A set has both forms of a name. */
}

static bool sends_any_table(const struct uplink_config *config, const struct tombstone *tombstone)
{
    for (uint32_t i = 0; i < config->table_count; i++) {
        if (has_table(tombstone, slice_from_text(config->tables[i])))
            return true;
    }
    return config->table_count == 0;
}

static bool sends_series(const struct uplink_config *config, struct slice key)
{
    struct reader reader = reader_on(key.data, key.size);
    char table[NAME_SIZE_MAX + 1];
    struct slice name;

    (void)reader_slice(&reader, NAME_SIZE_MAX);
    name = shown_name(reader_slice(&reader, NAME_SIZE_MAX), table);
    memmove(table, name.data, name.size);
    table[name.size] = '\0';
    return uplink_config_has_table(config, table);
}

/* ---- Parts --------------------------------------------------------------------------------- */

/* Advance to a series that has spans left. Returns false if there is none. */
static bool find_spans(struct uplink_delete *deletion)
{
    while (reader_left(&deletion->series.spans) == 0) {
        if (!removal_next_series(&deletion->rest, &deletion->series))
            return false;
        if (!sends_series(deletion->config, deletion->series.key))
            deletion->series.spans = reader_on(NULL, 0);
    }
    return true;
}

/* Append as many of the next spans as fit into one request. They all belong to one pass, because
 * spans of different passes may overlap. */
static void put_part(struct uplink_delete *deletion, struct removal_span *spans, struct bytes *out)
{
    struct removal_series *series = &deletion->series;
    uint64_t pass = series->pass, rows = 0;
    uint32_t space = ROW_SET_RUNS_MAX;
    const struct target *target = deletion->target;
    /* Each key grows by about this much at the center. An estimate will do, since a request can be
     * many times larger than PART_KEYS_SIZE. */
    size_t growth = strlen(target->state.tag.name) + strlen(target->state.tag.value) +
                    (target->options.into != NULL ? strlen(target->options.into) : 0);
    size_t keys_size = 0;

    while (space > 0 && rows < PART_ROWS && keys_size < PART_KEYS_SIZE && find_spans(deletion) &&
           series->pass == pass) {
        uint32_t count = 0;

        while (count < space && rows < PART_ROWS && removal_next_span(series, &spans[count]))
            rows += spans[count++].rows;
        removal_put_series(pass, series->key, spans, count, out);
        keys_size += series->key.size + growth;
        space -= count;
    }
}

/* Send the next part. The center recognizes a repeated delete by its log index and time, so each
 * part gets a time that is one nanosecond later than the previous one. */
static enum err send_part(struct uplink_delete *deletion)
{
    struct removal_span *spans = malloc(ROW_SET_RUNS_MAX * sizeof *spans);
    struct removal part = deletion->removal;
    struct bytes series = {0};
    uint64_t kept = 0;
    enum err err;

    if (spans != NULL)
        put_part(deletion, spans, &series);
    part.flags = (part.flags & REMOVAL_PRUNING) | (deletion->only_checks ? REMOVAL_CHECK : 0);
    part.time_ns = (int64_t)((uint64_t)part.time_ns + deletion->parts++);
    part.series = reader_on(series.data, series.size);
    err = spans == NULL || series.failed ? err_set(ERR_NO_MEMORY, "no memory to forward a delete")
                                         : target_remove(deletion->target, &part, &kept);
    deletion->has_kept |= kept > 0;
    bytes_fini(&series);
    free(spans);
    return err;
}

/* ---- One delete ---------------------------------------------------------------------------- */

static void start_over(struct uplink_delete *deletion, bool only_checks)
{
    deletion->rest = deletion->removal.series;
    deletion->series = (struct removal_series){0};
    deletion->only_checks = only_checks;
    deletion->has_kept = false;
}

/* Start on a delete. The removal is copied, because the next request to the site replaces the mark
 * that holds it. If the uplink had sent nothing before the delete, no row at the center can be one
 * that it removed, so its spans are only checked. */
static enum err begin(struct uplink_delete *deletion, struct uplink_shard *shard,
                      struct slice bytes)
{
    deletion->shard = NULL;
    bytes_clear(&deletion->bytes);
    bytes_put(&deletion->bytes, bytes.data, bytes.size);
    if (deletion->bytes.failed)
        return err_set(ERR_NO_MEMORY, "no memory to forward a delete");
    bytes.data = (const char *)deletion->bytes.data;
    CHECK(removal_get(bytes, &deletion->removal) == ERR_OK);
    deletion->shard = shard;
    deletion->parts = 0;
    start_over(deletion, deletion->removal.tombstone.index <= shard->unsent_upto);
    return ERR_OK;
}

/* Count a delete as done. `why` says why the center keeps some of its rows, or is NULL. */
static enum err finish(struct uplink_delete *deletion, struct uplink_shard *shard,
                       const struct removal *removal, const char *why)
{
    DCHECK(removal->tombstone.index > shard->spans.deleted);
    if (why != NULL)
        uplink_shard_refuse(shard, removal, why);
    shard->spans.deleted = removal->tombstone.index;
    shard->changed = shard->urgent = true;
    deletion->shard = NULL;
    return ERR_OK;
}

/* Send one part. After the last one, start the counting pass if the center has kept rows, or else
 * finish the delete. A delete that the center can never accept is reported and skipped, since it
 * would hold back later rows forever. */
static enum err forward(struct uplink_delete *deletion, struct uplink_shard *shard)
{
    const struct removal *removal = &deletion->removal;
    bool was_sent = removal->tombstone.index > shard->unsent_upto;
    enum err err = find_spans(deletion) ? send_part(deletion) : ERR_OK;
    const char *why = NULL;

    if (err == ERR_TOO_LARGE)
        return finish(deletion, shard, removal,
                      was_sent ? "a delete was too large for the center: " REMEDY : NULL);
    if (err != ERR_OK || find_spans(deletion))
        return err;
    if (deletion->has_kept && !deletion->only_checks) {
        start_over(deletion, true);
        return ERR_OK;
    }
    if (deletion->has_kept)
        why = "the center kept rows of a delete, because they are not those that this site has "
              "sent and deleted: " REMEDY;
    else if ((removal->flags & REMOVAL_INCOMPLETE) != 0 && was_sent)
        why = "a delete was not forwarded in full, because the site could not record all of its "
              "rows: " REMEDY;
    deletion->count += deletion->parts > 0;
    return finish(deletion, shard, removal, why);
}

bool uplink_delete_is_due(struct uplink_shard *shard)
{
    struct removal removal;

    return uplink_shard_delete(shard, &removal, NULL) && (removal.flags & REMOVAL_PENDING) == 0;
}

enum err uplink_delete_step(struct uplink_delete *deletion, struct uplink_shard *shard)
{
    struct removal removal;
    struct slice bytes;
    enum err err = ERR_OK;

    CHECK(shard->loaded);
    CHECK(shard->owned);
    CHECK(uplink_shard_delete(shard, &removal, &bytes));
    CHECK((removal.flags & REMOVAL_PENDING) == 0);
    if (!uplink_shard_forwards(shard, &removal) ||
        !sends_any_table(deletion->config, &removal.tombstone))
        return finish(deletion, shard, &removal, NULL);
    if (FAULT("rule.removed_rows") && removal.tombstone.rows.size == 0) {
        err = target_delete(deletion->target, &removal.tombstone);
        return err == ERR_OK ? finish(deletion, shard, &removal, NULL) : err;
    }
    if (bytes.size == 0)
        return finish(
            deletion, shard, &removal,
            removal.tombstone.index <= shard->unsent_upto
                ? NULL
                : "a delete was not forwarded, because a release before 0.7.0 made it: " REMEDY);
    if (deletion->shard != shard || deletion->removal.tombstone.index != removal.tombstone.index)
        err = begin(deletion, shard, bytes);
    return err == ERR_OK ? forward(deletion, shard) : err;
}

/* ---- Later rows ---------------------------------------------------------------------------- */

static bool has_times(const struct target_page *page, int64_t first_ns, int64_t last_ns)
{
    const struct columns *columns = page->columns;

    for (uint32_t i = 0; i < columns->count; i++) {
        const struct column *column = &columns->columns[i];

        for (uint32_t row = 0; column->kind == COLUMN_TIME && row < page->count; row++) {
            int64_t time_ns = (int64_t)column->values[page->first + row];

            if (time_ns >= first_ns && time_ns <= last_ns)
                return true;
        }
    }
    return false;
}

/* A delete holds rows back until the saved mark counts it as done, not just until it was sent.
 * Before that, the next sender would repeat it. */
bool uplink_delete_holds(const struct uplink_shard *shard, const struct target_page *page)
{
    struct reader list =
        reader_on(shard->reply.mark.removals.data, shard->reply.mark.removals.size);
    struct removal removal;

    while (removals_next(&list, &removal, NULL)) {
        struct mark_gap times = removal_times(&removal);

        if (removal.tombstone.index > shard->saved_deleted &&
            uplink_shard_forwards(shard, &removal) && has_table(&removal.tombstone, page->table) &&
            has_times(page, times.first_ns, times.last_ns))
            return !FAULT("rule.delete_once");
    }
    return false;
}
