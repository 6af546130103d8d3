#include "node/site/fleet/fleet_watermarks.h"

#include <stdlib.h>

#include "storage/base/clk.h"
#include "storage/base/integers.h"

enum { STORE_EVERY_MS = 3600 * 1000, ROWS_MAX = 2 * REGISTRY_SOURCES_MAX };

struct fleet_watermark {
    uint64_t id;                          /* It comes first, for sorting. */
    uint64_t key;                         /* A hash of the next two. */
    struct bytes storage, tags, upstream; /* Owned. */
    uint64_t nonce;                       /* That of its source's latest claim. */
    int64_t time_ms, stored_time_ms;
    uint64_t heard_ms; /* The steady time of its last contact. */
    bool is_estimated, is_closed, is_in_doubt;
    bool is_active, is_obsolete; /* For fleet_watermarks_follow(). */
};

static void free_watermark(struct fleet_watermarks *table, struct fleet_watermark *row)
{
    table->upstream_size -= row->upstream.size;
    bytes_fini(&row->storage);
    bytes_fini(&row->tags);
    bytes_fini(&row->upstream);
}

void fleet_watermarks_fini(struct fleet_watermarks *table)
{
    for (uint32_t i = 0; i < table->count; i++)
        free_watermark(table, &table->rows[i]);
    free(table->rows);
    *table = (struct fleet_watermarks){0};
}

static struct fleet_watermark *find_watermark(const struct fleet_watermarks *table, uint32_t count,
                                              uint64_t id)
{
    return count == 0 ? NULL
                      : bsearch(&id, table->rows, count, sizeof *table->rows, array_compare_u64);
}

static struct watermarks_source source_of(const struct fleet_watermark *row)
{
    return (struct watermarks_source){
        row->id,
        bytes_text(&row->storage),
        {bytes_text(&row->tags), row->time_ms, row->is_estimated, row->is_closed, row->is_in_doubt},
        bytes_text(&row->upstream)};
}

static uint64_t key_of_source(const struct watermarks_source *source)
{
    uint64_t words[] = {key_hash(source->storage.data, source->storage.size),
                        key_hash(source->own.tags.data, source->own.tags.size)};

    return key_hash(words, sizeof words);
}

/* Returns false if they do not fit. The row then keeps the previous ones. */
static bool set_upstream(struct fleet_watermarks *table, struct fleet_watermark *row,
                         struct slice upstream)
{
    size_t size = table->upstream_size - row->upstream.size + upstream.size;
    struct bytes copy = {0};

    if (size > FLEET_WATERMARKS_UPSTREAM_MAX)
        return false;
    if (upstream.size > 0)
        bytes_put(&copy, upstream.data, upstream.size);
    if (copy.failed)
        return false;
    bytes_fini(&row->upstream);
    row->upstream = copy;
    table->upstream_size = size;
    return true;
}

static enum err append_watermark(struct fleet_watermarks *table,
                                 const struct watermarks_source *source)
{
    struct fleet_watermark row = {.id = source->id,
                                  .key = key_of_source(source),
                                  .time_ms = source->own.time_ms,
                                  .stored_time_ms = source->own.time_ms,
                                  .is_estimated = source->own.is_estimated,
                                  .is_closed = source->own.is_closed,
                                  .is_in_doubt = source->own.is_in_doubt};

    bytes_put(&row.storage, source->storage.data, source->storage.size);
    bytes_put(&row.tags, source->own.tags.data, source->own.tags.size);
    (void)set_upstream(table, &row, source->upstream);
    if (row.storage.failed || row.tags.failed ||
        !ARRAY_GROW(table->rows, table->capacity, table->count, 16)) {
        free_watermark(table, &row);
        return err_set(ERR_NO_MEMORY, "no memory for the watermarks of the sites");
    }
    table->rows[table->count++] = row;
    return ERR_OK;
}

/* ---- Lists --------------------------------------------------------------------------------- */

enum err fleet_watermarks_start(struct fleet_watermarks *table, struct slice list,
                                uint64_t installation, uint64_t now_ms)
{
    struct reader reader = watermarks_open(list);
    struct watermarks_source source;
    enum err err = ERR_OK;

    fleet_watermarks_fini(table);
    while (err == ERR_OK && watermarks_next_source(&reader, &source)) {
        reader.bad = table->count > 0 && source.id <= table->rows[table->count - 1].id;
        source.own.is_in_doubt |= watermarks_is_foreign(list, installation);
        err = append_watermark(table, &source);
    }
    if (reader.bad)
        err = err_set(ERR_CORRUPT, "the stored watermarks are corrupt, or of a later release");
    if (err != ERR_OK)
        fleet_watermarks_fini(table);
    table->stored_ms = now_ms;
    table->installation = installation;
    return err;
}

void fleet_watermarks_put(const struct fleet_watermarks *table, struct slice storage,
                          size_t size_max, struct bytes *out)
{
    enum { NUMBERS_SIZE_MAX = 8 + 2 + 2 + 7 + 1 + 3 };
    size_t reserved = 0; /* What the later rows need without their upstream watermarks. */

    for (uint32_t i = 0; i < table->count; i++)
        reserved += NUMBERS_SIZE_MAX + table->rows[i].storage.size + table->rows[i].tags.size;
    watermarks_put_head(table->installation, out);
    for (uint32_t i = 0; i < table->count; i++) {
        struct watermarks_source source = source_of(&table->rows[i]);
        size_t size = NUMBERS_SIZE_MAX + source.storage.size + source.own.tags.size;

        if (out->size + reserved + source.upstream.size > size_max)
            source.upstream.size = 0;
        reserved -= size;
        if ((storage.size == 0 || slice_equal(storage, source.storage)) &&
            out->size + size <= size_max)
            watermarks_put_source(&source, out);
    }
}

bool fleet_watermarks_is_due(const struct fleet_watermarks *table, uint64_t now_ms)
{
    uint64_t age_ms = now_ms - table->stored_ms;
    bool is_due = table->has_changed;

    for (uint32_t i = 0; i < table->count && !is_due; i++) {
        const struct fleet_watermark *row = &table->rows[i];

        is_due = row->time_ms != row->stored_time_ms &&
                 (age_ms >= STORE_EVERY_MS || now_ms - row->heard_ms >= FLEET_WATERMARKS_GONE_MS);
    }
    return is_due && age_ms >= min_u64(((uint64_t)table->count + 1) * 1000, STORE_EVERY_MS / 2);
}

void fleet_watermarks_stored(struct fleet_watermarks *table, uint64_t now_ms)
{
    for (uint32_t i = 0; i < table->count; i++)
        table->rows[i].stored_time_ms = table->rows[i].time_ms;
    table->has_changed = false;
    table->stored_ms = now_ms;
}

/* ---- Sources ------------------------------------------------------------------------------- */

static void put_own_tag(struct slice text, struct bytes *out)
{
    const char *equals = text.size > 0 ? memchr(text.data, '=', text.size) : NULL;
    size_t size = equals != NULL ? (size_t)(equals - text.data) : 0;

    if (equals != NULL)
        watermarks_put_tag((struct tag){{text.data, size}, {equals + 1, text.size - size - 1}},
                           out);
}

/* A source starts from the watermarks that its tag has, or else from its last claim. */
static void inherit(const struct fleet_watermarks *table, uint32_t count,
                    struct watermarks_source *source)
{
    uint64_t key = key_of_source(source);

    for (uint32_t i = 0; i < count && source->own.tags.size > 0; i++) {
        const struct fleet_watermark *row = &table->rows[i];

        if (row->key != key)
            continue;
        source->own.time_ms = row->time_ms;
        source->own.is_estimated = row->is_estimated;
        source->own.is_in_doubt = row->is_in_doubt;
        source->upstream = bytes_text(&row->upstream);
    }
}

/* `sorted` rows are from before. The database of a source changes with the default policy. */
static enum err keep_watermark(struct fleet_watermarks *table, uint32_t sorted,
                               const struct registry_source *known)
{
    struct fleet_watermark *row = find_watermark(table, sorted, known->id);
    struct watermarks_source source = {known->id, known->storage, .upstream = {"", 0}};
    struct bytes tags = {0};
    enum err err;

    if (row == NULL || !slice_equal(bytes_text(&row->storage), known->storage)) {
        put_own_tag(known->tag, &tags);
        source.own = (struct watermark){bytes_text(&tags),
                                        min_i64(known->seen_ns / NS_PER_MS, WATERMARKS_MS_MAX),
                                        .is_estimated = true};
        inherit(table, sorted, &source);
        if (row != NULL)
            row->is_obsolete = true;
        err = tags.failed ? err_set(ERR_NO_MEMORY, "no memory for the watermarks of the sites")
                          : append_watermark(table, &source);
        bytes_fini(&tags);
        if (err != ERR_OK)
            return err;
        row = &table->rows[table->count - 1];
        table->has_changed = true;
    }
    row->is_active = true;
    row->nonce = known->nonce;
    return ERR_OK;
}

static bool has_successor(const struct fleet_watermarks *table, const struct fleet_watermark *row)
{
    for (uint32_t i = 0; i < table->count; i++) {
        if (table->rows[i].is_active && table->rows[i].key == row->key)
            return true;
    }
    return false;
}

static void drop_earliest_closed(struct fleet_watermarks *table)
{
    struct fleet_watermark *earliest = NULL;

    for (struct fleet_watermark *row = table->rows; row < table->rows + table->count; row++) {
        if (row->is_closed && !row->is_obsolete &&
            (earliest == NULL || row->time_ms < earliest->time_ms))
            earliest = row;
    }
    if (earliest != NULL)
        earliest->is_obsolete = true;
}

static void close_inactive(struct fleet_watermarks *table, const struct schema_map *map,
                           bool has_new_rows)
{
    for (struct fleet_watermark *row = table->rows; row < table->rows + table->count; row++) {
        bool is_news = has_new_rows || !row->is_closed;

        table->has_changed |= row->is_closed == row->is_active;
        row->is_closed = !row->is_active;
        if (row->is_closed)
            row->is_obsolete |= row->tags.size == 0 ||
                                !schema_map_has_database(map, bytes_text(&row->storage)) ||
                                (is_news && has_successor(table, row));
    }
    for (uint32_t count = table->count; count > ROWS_MAX; count--)
        drop_earliest_closed(table);
}

enum err fleet_watermarks_follow(struct fleet_watermarks *table, const struct registry *registry,
                                 const struct schema_map *map)
{
    uint32_t sorted = table->count, kept = 0;
    bool has_new_rows;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < table->count; i++)
        table->rows[i].is_active = false;
    for (uint32_t i = 0; i < registry->count; i++) {
        if (registry->entries[i].source.state == REGISTRY_ACTIVE &&
            keep_watermark(table, sorted, &registry->entries[i].source) != ERR_OK)
            err = ERR_NO_MEMORY;
    }
    if (table->count == 0)
        return err;
    has_new_rows = table->count > sorted;
    close_inactive(table, map, has_new_rows);
    for (uint32_t i = 0; i < table->count; i++) {
        if (table->rows[i].is_obsolete)
            free_watermark(table, &table->rows[i]);
        else
            table->rows[kept++] = table->rows[i];
    }
    table->has_changed |= kept < table->count;
    table->count = kept;
    if (has_new_rows)
        qsort(table->rows, table->count, sizeof *table->rows, array_compare_u64);
    return err;
}

/* ---- Contacts ------------------------------------------------------------------------------ */

void fleet_watermarks_note(struct fleet_watermarks *table, const struct fleet_contact *contact,
                           uint64_t now_ms, int64_t time_ms)
{
    struct fleet_watermark *row = find_watermark(table, table->count, contact->id);
    struct fleet_progress progress;

    if (row == NULL || row->is_closed || row->nonce != contact->nonce || time_ms <= 0)
        return;
    row->heard_ms = now_ms;
    time_ms = min_i64(time_ms, WATERMARKS_MS_MAX);
    if (!contact->has_progress && contact->reporting == FLEET_REPORTED) {
        int64_t behind_s = contact->quiet_s + min_i64(contact->report.lag_s, time_ms / 1000);

        row->time_ms = max_i64(row->time_ms, time_ms - behind_s * 1000);
        row->is_estimated = true;
        table->has_changed |= row->is_in_doubt;
        row->is_in_doubt = false;
    }
    if (contact->progress.size == 0 ||
        fleet_wire_get_progress(contact->progress, &progress) != ERR_OK)
        return;
    /* Without its upstream watermarks, a later time would also apply to the sites behind it. */
    if (progress.watermark_ms != 0 && !set_upstream(table, row, progress.upstream))
        return;
    if (row->is_in_doubt && progress.watermark_ms != 0) {
        row->time_ms = 0;
        row->is_in_doubt = false;
    }
    table->has_changed |= row->is_estimated || (row->time_ms == 0 && progress.watermark_ms != 0);
    row->time_ms =
        max_i64(row->is_estimated ? 0 : row->time_ms, min_i64(progress.watermark_ms, time_ms));
    row->is_estimated = false;
}
