/*
 * influxql_round_deletes.c - what the deletes in a source mean for the targets of its queries.
 *
 * Pruning and local deletes are meant to keep the rollups, so their windows are frozen: they are
 * neither cleared nor computed again. Rows with timestamps after the delete freeze nothing, because
 * the real rows of their windows are still to come.
 *
 * After any other delete, its windows are computed again. That alone would leave the old result in
 * a window that is now empty, so the target's rows are cleared first. But the target may hold the
 * only copy of a value, because it was imported or its source has expired. A row is therefore
 * cleared only if the record of the delete (removal.h) proves that one of its source rows is gone.
 * All other rows are kept, and reported as such.
 */
#include "node/rollups/compute/influxql_round_internal.h"

#include "storage/base/check.h"
#include "storage/base/fault.h"
#include "storage/base/integers.h"
#include "storage/base/metric.h"
#include "storage/block/removal.h"
#include "storage/block/series_selector.h"

enum {
    /* A round takes no further deletes once it has this many bytes of them. */
    DELETES_SIZE_MAX = 4 * 1024 * 1024,
    /* A delete with more series than this in one shard is frozen by their common tags. */
    EXACT_SERIES_MAX = 32,
    /* Forwarded pruning is frozen span by span only while the items of single series stay within
     * this many bytes. */
    FORWARDED_SIZE_MAX = ROLLUP_FROZEN_SIZE_MAX * 3 / 8,
};

static bool freezes(const struct removal *removal)
{
    return (removal->flags & (REMOVAL_PRUNING | REMOVAL_LOCAL)) != 0;
}

static uint32_t table_count(const struct tombstone *deleted)
{
    return tombstone_is_wide(deleted) ? series_selector_set_count(deleted->tables) : 1;
}

static struct slice table_at(const struct tombstone *deleted, uint32_t at)
{
    return tombstone_is_wide(deleted) ? series_selector_set_text(deleted->tables, at)
                                      : tombstone_only_table(deleted);
}

static bool reads(const struct round_query *query, struct slice table)
{
    return table.size == 0 || continuous_query_reads(&query->parsed, table);
}

static bool applies(const struct round_query *query, const struct removal *removal)
{
    struct slice fields = removal->tombstone.fields;

    if (fields.size > 0 && !freezes(removal) &&
        !continuous_query_reads_fields(&query->parsed, fields))
        return false;
    for (uint32_t i = 0; i < table_count(&removal->tombstone); i++) {
        if (reads(query, table_at(&removal->tombstone, i)))
            return true;
    }
    return false;
}

/* Return a range of times that contains all removed rows. Without a complete record, only the
 * delete's condition is known. It is then clipped to the time of the delete, so that future windows
 * are not frozen on a guess. */
static struct mark_gap times_of(const struct removal *removal)
{
    struct mark_gap times = {1, removal->tombstone.first_ns, removal->tombstone.last_ns, 0};

    if ((removal->flags & (REMOVAL_INCOMPLETE | REMOVAL_PENDING)) == 0)
        return removal->rows;
    if (freezes(removal) && times.last_ns > removal->time_ns)
        times.last_ns = max_i64(times.first_ns, removal->time_ns);
    return times;
}

/* Whether every window from the first row of a span to its last has certainly lost a row. That is
 * so if no gap is wider than the narrowest window, or if no window lies between the two ends.
 * Daylight saving time may shorten a window by up to an hour, and a month may have 28 days. */
static bool is_dense(const struct windows *windows, const struct removal_span *span)
{
    const uint64_t hour_ns = UINT64_C(3600) * 1000000000;
    uint64_t width_ns = windows->months > 0 ? (uint64_t)windows->months * 28 * 24 * hour_ns
                                            : (uint64_t)windows->every_ns;

    if (windows->zone != NULL && width_ns > hour_ns)
        width_ns = width_ns > 2 * hour_ns ? width_ns - hour_ns : hour_ns;
    return span->gap_ns <= width_ns ||
           windows_next(windows, span->first_ns) >= windows_start(windows, span->last_ns);
}

/* ---- Reading a mark ------------------------------------------------------------------------ */

/* Below level 7, a mark has only the condition of a delete. Treat that as an incomplete record. */
static void add_unproved(struct round *round, struct tombstone deleted)
{
    struct removal removal = {.flags = REMOVAL_INCOMPLETE, .time_ns = round->outcome.began_ns};
    struct bytes bytes = {0};

    if (tombstone_is_pruning(&deleted))
        removal.flags |= REMOVAL_PRUNING;
    removal.tombstone = deleted;
    removal_put(&removal, &bytes);
    bytes_put_string(&round->deletes, bytes.data, bytes.size);
    round->deletes.failed |= bytes.failed;
    bytes_fini(&bytes);
}

bool influxql_round_misses_pruning(const struct mark *mark, const struct round_shard *shard)
{
    struct reader tombstones = reader_on(mark->deletes.data, mark->deletes.size);
    struct reader removals = reader_on(mark->removals.data, mark->removals.size);
    struct removal removal;

    while (tombstones_next(&tombstones, &removal.tombstone, NULL)) {
        if (removal.tombstone.index > shard->deletes_upto &&
            tombstone_is_pruning(&removal.tombstone))
            return true;
    }
    while (removals_next(&removals, &removal, NULL)) {
        if (removal.tombstone.index > shard->deletes_upto && freezes(&removal))
            return true;
    }
    return false;
}

enum err influxql_round_take_deletes(struct round *round, const struct mark *mark,
                                     struct round_shard *shard)
{
    struct reader tombstones = reader_on(mark->deletes.data, mark->deletes.size);
    struct reader removals = reader_on(mark->removals.data, mark->removals.size);
    struct removal removal;
    struct slice bytes;

    if (round->deletes.size > DELETES_SIZE_MAX) {
        round->more_deletes |= mark->delete_count > 0 || mark->overflow.count > 0;
        return ERR_OK;
    }
    while (tombstones_next(&tombstones, &removal.tombstone, NULL)) {
        add_unproved(round, removal.tombstone);
        shard->deletes_upto = removal.tombstone.index;
    }
    while (removals_next(&removals, &removal, &bytes)) {
        if ((removal.flags & REMOVAL_PENDING) != 0) {
            round->more_deletes = round->awaits_record = true;
            break;
        }
        bytes_put_string(&round->deletes, bytes.data, bytes.size);
        shard->deletes_upto = removal.tombstone.index;
    }
    mark_gap_add(&round->overflow, mark->overflow.count, mark->overflow.first_ns,
                 mark->overflow.last_ns);
    shard->overflow_upto = mark->overflow.index;
    return round->deletes.failed ? err_set(ERR_NO_MEMORY, "no memory for deletes") : ERR_OK;
}

/* ---- Frozen windows ------------------------------------------------------------------------ */

/* Whether any query reads a table. If there is no query, every table may matter to the next one. */
static bool is_read(const struct round *round, struct slice table)
{
    for (uint32_t i = 0; i < round->query_count; i++) {
        if (reads(&round->queries[i], table))
            return true;
    }
    return round->query_count == 0;
}

/* Build the frozen item for one series key. The caller sets its times. */
static struct rollup_frozen item_of(struct slice key)
{
    struct reader reader = reader_on(key.data, key.size);
    struct rollup_frozen item = {.is_series = true};

    (void)reader_slice(&reader, NAME_SIZE_MAX);
    item.table = reader_slice(&reader, NAME_SIZE_MAX);
    item.tags = (struct slice){(const char *)reader.at, reader_left(&reader)};
    return item;
}

/* Whether two rows are so close that no query has a whole window between them. */
static bool are_close(const struct round *round, int64_t first_ns, int64_t last_ns)
{
    struct removal_span pair = {first_ns, last_ns, 2, (uint64_t)last_ns - (uint64_t)first_ns, 0};

    for (uint32_t i = 0; i < round->query_count; i++) {
        if (!is_dense(&round->queries[i].parsed.windows, &pair))
            return false;
    }
    return round->query_count > 0;
}

struct rollup_present influxql_round_present(const struct round *round)
{
    struct rollup_present present = {round->outcome.began_ns, round->outcome.began_ns};
    struct reader list = reader_on(round->deletes.data, round->deletes.size);
    struct removal removal;

    for (uint32_t i = 0; i < round->query_count; i++)
        present.open_ns = min_i64(present.open_ns,
                                  windows_start(&round->queries[i].parsed.windows, present.now_ns));
    while (removals_next(&list, &removal, NULL))
        present.now_ns = max_i64(present.now_ns, removal.time_ns);
    return present;
}

/* Read the next span of a series, without its rows after `time_ns`. Only its ends are valid. */
static bool next_past_span(struct removal_series *series, int64_t time_ns,
                           struct removal_span *span)
{
    if (!removal_next_span(series, span) || span->first_ns > time_ns)
        return false;
    if (span->last_ns > time_ns && span->gap_ns > 0 && removal_is_regular(span))
        time_ns = (int64_t)((uint64_t)time_ns -
                            ((uint64_t)time_ns - (uint64_t)span->first_ns) % span->gap_ns);
    span->last_ns = min_i64(span->last_ns, time_ns);
    return true;
}

/* Like times_of(), without the rows after the time of the delete. A delete may remove old rows and
 * future ones but none of the present, so the range ends at the last old row if that is known. */
static struct mark_gap past_times_of(const struct removal *removal)
{
    struct mark_gap times = times_of(removal), past = {0};
    struct reader list = removal->series;
    struct removal_series series;
    struct removal_span span;

    if (times.last_ns <= removal->time_ns)
        return times;
    if (times.first_ns > removal->time_ns)
        return past;
    while (removal_next_series(&list, &series)) {
        while (next_past_span(&series, removal->time_ns, &span))
            mark_gap_add(&past, 1, span.first_ns, span.last_ns);
    }
    times.last_ns = past.count > 0 ? max_i64(times.first_ns, past.last_ns) : removal->time_ns;
    return times;
}

/* Add the spans of a record to a frozen list, joining those that are close. Stop once the list has
 * more than `size_max` bytes. */
static void add_spans(const struct round *round, const struct removal *removal,
                      struct rollup_present present, size_t size_max, struct bytes *frozen)
{
    struct reader list = removal->series;
    struct removal_series series;
    struct removal_span span;

    while (removal_next_series(&list, &series)) {
        struct rollup_frozen item = item_of(series.key);
        bool more = is_read(round, item.table) && next_past_span(&series, removal->time_ns, &span);

        while (more && frozen->size <= size_max) {
            item.first_ns = span.first_ns;
            do {
                item.last_ns = span.last_ns;
                more = next_past_span(&series, removal->time_ns, &span);
            } while (more && are_close(round, item.last_ns, span.first_ns));
            rollup_frozen_add(frozen, &item, present);
        }
    }
}

/* Whether the spans of forwarded pruning may be frozen one by one. A list that overflows freezes
 * whole tables, and with them all sites of a center. Most of the list is therefore reserved for
 * items that cover one site each. */
static bool has_space_for_spans(const struct round *round, const struct removal *removal,
                                struct rollup_present present)
{
    struct reader list = reader_on(round->frozen.data, round->frozen.size);
    struct rollup_frozen item;
    struct bytes trial = {0};
    bool fits;

    while (rollup_frozen_next(&list, &item)) {
        if (item.is_series)
            rollup_frozen_add(&trial, &item, present);
    }
    add_spans(round, removal, present, FORWARDED_SIZE_MAX, &trial);
    fits = !trial.failed && trial.size <= FORWARDED_SIZE_MAX;
    bytes_fini(&trial);
    return fits;
}

static bool all_have(struct reader list, struct tag tag)
{
    struct removal_series series;

    while (removal_next_series(&list, &series)) {
        if (!rollup_frozen_has_tag(item_of(series.key).tags, tag))
            return false;
    }
    return true;
}

/* Append the tags that all series of a record have. Returns the number of series. */
static uint32_t put_common_tags(struct reader list, struct bytes *out)
{
    struct removal_series series;
    struct reader tags = {0};
    uint32_t count = 0;
    struct tag tag;

    for (struct reader rest = list; removal_next_series(&rest, &series); count++)
        tags = reader_on(item_of(series.key).tags.data, item_of(series.key).tags.size);
    while (rollup_frozen_next_tag(&tags, &tag)) {
        if (!all_have(list, tag))
            continue;
        bytes_put_string(out, tag.name.data, tag.name.size);
        bytes_put_string(out, tag.value.data, tag.value.size);
    }
    return count;
}

/* Freeze the rows of one delete, as narrowly as the list allows. Ordinary pruning applies to whole
 * tables. A local delete, or pruning that an uplink has forwarded, concerns only some series, and
 * late rows of the others must still be rolled up. If its spans are too many, the tags that its
 * series share are frozen instead. At a center, that still spares the other sites. */
static void freeze(struct round *round, const struct removal *removal,
                   struct rollup_present present)
{
    struct mark_gap times = past_times_of(removal);
    struct bytes tags = {0};
    uint32_t series = 0;

    if ((removal->flags & REMOVAL_INCOMPLETE) == 0 && !tombstone_is_pruning(&removal->tombstone))
        series = put_common_tags(removal->series, &tags);
    if (series > 0 && series <= EXACT_SERIES_MAX &&
        (removal->flags == REMOVAL_LOCAL || has_space_for_spans(round, removal, present))) {
        add_spans(round, removal, present, SIZE_MAX, &round->frozen);
        times.count = 0;
    }
    for (uint32_t i = 0; i < table_count(&removal->tombstone) && times.count > 0; i++) {
        struct rollup_frozen item = {.table = table_at(&removal->tombstone, i),
                                     .tags = bytes_slice(&tags),
                                     .first_ns = times.first_ns,
                                     .last_ns = times.last_ns};

        if (is_read(round, item.table) && !tags.failed)
            rollup_frozen_add(&round->frozen, &item, present);
    }
    round->frozen.failed |= tags.failed;
    bytes_fini(&tags);
}

enum err influxql_round_freeze(struct round *round)
{
    struct rollup_present present = influxql_round_present(round);
    struct reader list = reader_on(round->deletes.data, round->deletes.size);
    struct removal removal;

    while (removals_next(&list, &removal, NULL)) {
        if (removal.time_ns <= 0) /* The shard did not know the site's time. */
            removal.time_ns = present.now_ns;
        if (freezes(&removal))
            freeze(round, &removal, present);
    }
    return round->frozen.failed ? err_set(ERR_NO_MEMORY, "no memory for deletes") : ERR_OK;
}

/* Whether the rows of a frozen item went into the series of the query's target that has this table
 * and these tags. `matched` counts the bytes of the tags that the query keeps: for a single series,
 * they must be all of the target's tags. */
static bool feeds(const struct round_query *query, const struct rollup_frozen *item,
                  struct slice table, struct slice tags)
{
    const struct influxql_expr *named = query->parsed.statement.clauses.into->table;
    struct reader own = reader_on(item->tags.data, item->tags.size);
    size_t matched = 0;
    struct tag tag;

    if (named != NULL ? !slice_equal(slice_from_text(named->text), table)
                      : item->table.size > 0 && !slice_equal(item->table, table))
        return false;
    for (size_t left = item->tags.size; rollup_frozen_next_tag(&own, &tag);
         left = reader_left(&own)) {
        if (!continuous_query_keeps(&query->parsed, tag.name))
            continue;
        if (!rollup_frozen_has_tag(tags, tag))
            return false;
        matched += left - reader_left(&own);
    }
    return (!item->is_series || matched == tags.size) && reads(query, item->table);
}

void influxql_round_frozen(const struct round *round, const struct round_query *query,
                           struct slice table, struct slice tags, struct rollup_windows *set)
{
    struct reader list = reader_on(round->frozen.data, round->frozen.size);
    struct rollup_frozen item;

    while (rollup_frozen_next(&list, &item)) {
        if (feeds(query, &item, table, tags))
            rollup_windows_add(
                set, rollup_windows_around(&query->parsed.windows, item.first_ns, item.last_ns));
    }
}

/* ---- Windows to compute again -------------------------------------------------------------- */

/* Clip `range` to the windows that the query may have computed, and that begin at or after both
 * `from_ns` and the horizon. The end is not clipped to `seen`, because a round that failed may have
 * written later windows. */
static struct rollup_range computed(const struct round_query *query, struct rollup_range range,
                                    int64_t from_ns)
{
    const struct rollup_progress *progress = &query->progress;

    if (rollup_windows_is_empty(progress->seen))
        return (struct rollup_range){0};
    from_ns = max_i64(max_i64(from_ns, progress->horizon_ns), progress->seen.from_ns);
    return rollup_windows_common(
        range, (struct rollup_range){rollup_windows_first_whole(&query->parsed.windows, from_ns),
                                     ROLLUP_END_NS});
}

/* Make the windows of `range` pending, and the query due. Windows beyond `seen` are left to the
 * scan. */
static void compute_again(struct round *round, struct round_query *query, struct rollup_range range)
{
    if (rollup_windows_is_empty(range))
        return;
    range = rollup_windows_around(&query->parsed.windows, range.from_ns, range.to_ns - 1);
    rollup_windows_add(
        &query->progress.pending,
        rollup_windows_common(computed(query, range, round->expired_ns), query->progress.seen));
    query->report.ran = round->saves_first = true;
}

static void note_kept(struct round_query *query, struct rollup_range range)
{
    query->report.kept =
        rollup_windows_span(query->report.kept, rollup_windows_common(range, query->progress.seen));
}

/* Count the windows that pruning freezes although they have a change that was not computed: those
 * that are pending, and those with unread rows. */
static void note_pruning(struct round *round, struct round_query *query,
                         const struct removal *removal, uint32_t shards)
{
    struct rollup_progress *progress = &query->progress;
    struct mark_gap times = times_of(removal);
    struct rollup_range range =
        rollup_windows_around(&query->parsed.windows, times.first_ns, times.last_ns);

    if (times.count == 0)
        return;
    for (uint32_t i = 0; i < progress->pending.count; i++)
        rollup_windows_add(&query->lost, rollup_windows_common(progress->pending.ranges[i], range));
    /* The times of an incomplete record may reach back for centuries. */
    if ((removal->flags & REMOVAL_INCOMPLETE) != 0)
        range = rollup_windows_common(range, progress->seen);
    for (uint32_t i = 0; i < shards; i++)
        influxql_round_lose_unread(round, query, i, range);
    /* Version 1 cannot store frozen windows, so the horizon has to protect them. */
    if (round->head.version == 1)
        progress->horizon_ns = max_i64(progress->horizon_ns, times.last_ns + 1);
}

/* The rows of this delete are not known. Its windows are computed again but not cleared, so those
 * that are now empty keep their rollups, and are reported. */
static void note_unproved(const struct round *round, struct round_query *query,
                          struct mark_gap times, struct rollup_windows *changed)
{
    struct rollup_range range = computed(
        query, rollup_windows_around(&query->parsed.windows, times.first_ns, times.last_ns),
        round->expired_ns);

    rollup_windows_add(changed, range);
    note_kept(query, range);
}

static void note_removal(struct round *round, struct round_query *query, struct removal *removal,
                         struct rollup_windows *changed)
{
    const struct windows *windows = &query->parsed.windows;
    struct removal_series series;
    struct removal_span span;
    struct key_parts source;

    if ((removal->flags & REMOVAL_INCOMPLETE) != 0)
        note_unproved(round, query, times_of(removal), changed);
    while (removal_next_series(&removal->series, &series)) {
        CHECK(key_parse(series.key.data, series.key.size, &source) == 0);
        if (!reads(query, source.table))
            continue;
        while (removal_next_span(&series, &span)) {
            struct rollup_range range =
                computed(query, rollup_windows_around(windows, span.first_ns, span.last_ns),
                         round->expired_ns);

            rollup_windows_add(changed, range);
            if (!is_dense(windows, &span))
                note_kept(query, range);
        }
    }
}

/* Make the windows of deleted rows pending, for one query in each call. Clearing also removes what
 * other queries have written to the same fields, so those queries compute the windows again too. */
enum err influxql_round_note_deletes(struct round *round, struct job_env *env, enum job_next *next)
{
    struct reader list = reader_on(round->deletes.data, round->deletes.size);
    struct rollup_windows changed = {0};
    struct round_query *own;
    struct removal removal;

    if ((round->deletes.size == 0 && round->overflow.count == 0) || round->at == round->query_count)
        return ERR_OK;
    own = &round->queries[round->at++];
    if (round->overflow.count > 0)
        note_unproved(round, own, round->overflow, &changed);
    while (removals_next(&list, &removal, NULL)) {
        if (!applies(own, &removal))
            continue;
        if (freezes(&removal))
            note_pruning(round, own, &removal, env->shards);
        else
            note_removal(round, own, &removal, &changed);
    }
    own->clears = changed.count > 0;
    for (uint32_t i = 0; i < round->query_count && own->clears; i++) {
        struct round_query *query = &round->queries[i];

        if (query != own && !continuous_query_collides(&own->parsed, &query->parsed))
            continue;
        for (uint32_t at = 0; at < changed.count; at++)
            compute_again(round, query, changed.ranges[at]);
    }
    *next = JOB_MORE;
    return ERR_OK;
}

/* ---- Clearing ------------------------------------------------------------------------------ */

/* One series of the target. */
struct target {
    struct slice key;
    struct rollup_windows frozen;
    char bytes[KEY_SIZE_MAX];
};

/* Find the series of the target that a source series is rolled up into, and its frozen windows.
 * Returns false if there is none. */
static bool find_target(const struct round *round, const struct round_query *query,
                        struct slice source_key, struct target *target)
{
    const struct influxql_expr *named = query->parsed.statement.clauses.into->table;
    struct key_parts source;
    struct slice table, tags;
    size_t count = 0, size;

    CHECK(key_parse(source_key.data, source_key.size, &source) == 0);
    if (!reads(query, source.table))
        return false;
    for (size_t i = 0; i < source.tag_count; i++) {
        if (continuous_query_keeps(&query->parsed, source.tags[i].name))
            source.tags[count++] = source.tags[i];
    }
    table = named != NULL ? slice_from_text(named->text) : source.table;
    size = table.size == 0 || table.size > NAME_SIZE_MAX
               ? 0
               : key_write(query->parsed.stored.target, table, source.tags, count, target->bytes,
                           sizeof target->bytes);
    if (size == 0)
        return false;
    target->key = (struct slice){target->bytes, size};
    tags.size = size - key_table_size(target->bytes, size);
    tags.data = target->bytes + size - tags.size;
    target->frozen.count = 0;
    for (uint32_t i = 0; i < round->query_count && round->frozen.size > 0; i++) {
        const struct round_query *other = &round->queries[i];

        if (other == query || continuous_query_collides(&query->parsed, &other->parsed))
            influxql_round_frozen(round, other, table, tags, &target->frozen);
    }
    return true;
}

/* Add the windows of `range` to the rows to clear, except for those that could not be computed
 * again because they are frozen or about to expire. */
static void list_windows(struct round *round, struct round_query *query,
                         const struct target *target, struct rollup_range range, uint32_t shards)
{
    const struct windows *windows = &query->parsed.windows;

    range = computed(query, range, round->safe_ns);
    DCHECK(rollup_windows_is_empty(range) || range.from_ns >= query->progress.horizon_ns);
    for (uint32_t i = 0; i < target->frozen.count; i++) {
        struct rollup_range frozen = rollup_windows_common(target->frozen.ranges[i], range);

        if (rollup_windows_is_empty(frozen))
            continue;
        frozen = rollup_windows_around(windows, frozen.from_ns, frozen.to_ns - 1);
        rollup_windows_add(&query->lost, frozen);
        influxql_clear_add(&round->clear, target->key, shards,
                           (struct rollup_range){range.from_ns, frozen.from_ns});
        range.from_ns = frozen.to_ns;
    }
    influxql_clear_add(&round->clear, target->key, shards, range);
}

/* List the target's rows that one delete invalidates. Of a span that is not dense, only the first
 * and the last window are known to have lost a row. */
static void list_removal(struct round *round, struct round_query *query, struct removal *removal,
                         uint32_t shards)
{
    const struct windows *windows = &query->parsed.windows;
    struct removal_series series;
    struct removal_span span;
    struct target target;

    while (removal_next_series(&removal->series, &series)) {
        if (!find_target(round, query, series.key, &target))
            continue;
        if (FAULT("rule.rollup_windows"))
            influxql_clear_add(
                &round->clear, target.key, shards,
                rollup_windows_common(rollup_windows_around(windows, removal->tombstone.first_ns,
                                                            removal->tombstone.last_ns),
                                      query->progress.seen));
        while (removal_next_span(&series, &span)) {
            int64_t end_ns = is_dense(windows, &span) ? span.last_ns : span.first_ns;

            list_windows(round, query, &target,
                         rollup_windows_around(windows, span.first_ns, end_ns), shards);
            if (end_ns != span.last_ns)
                list_windows(round, query, &target,
                             rollup_windows_around(windows, span.last_ns, span.last_ns), shards);
        }
    }
}

/* For each query that has rows to clear, list them, look up the target's schema, and send the
 * deletes one at a time. */
enum err influxql_round_clear(struct round *round, struct job_env *env, enum job_next *next)
{
    struct reader list = reader_on(round->deletes.data, round->deletes.size);
    struct removal removal;

    if (round->in_effect && env->command.outcome.code != ERR_OK)
        return err_wrap(err_restore(&env->command.outcome), "clearing windows after a delete");
    round->in_effect = false;
    if (round->awaits) {
        const struct continuous_query *parsed = &round->queries[round->at].parsed;
        enum err err = influxql_clear_next(&round->clear, parsed, env->schema, &round->message);

        if (err == ERR_OK) {
            env->command = (struct job_command){.tombstone = bytes_slice(&round->message),
                                                .database = parsed->stored.target};
            /* The cleared windows are pending in the saved marks, and are computed next. */
            CHECK(round->saves_first);
            CHECK(round->queries[round->at].report.ran);
            round->in_effect = true;
            metric_add(METRIC_ROLLUP_CLEARS, 1);
            *next = JOB_COMMAND;
        }
        if (err != ERR_END)
            return err;
        round->at++;
    }
    influxql_clear_fini(&round->clear);
    while (round->at < round->query_count && !round->queries[round->at].clears)
        round->at++;
    if (round->at == round->query_count)
        return ERR_OK;
    while (removals_next(&list, &removal, NULL)) {
        if (!freezes(&removal) && applies(&round->queries[round->at], &removal))
            list_removal(round, &round->queries[round->at], &removal, env->shards);
    }
    env->lookup = (struct job_lookup){
        .database = round->queries[round->at].parsed.stored.target.data, .fresh = true};
    *next = JOB_LOOKUP;
    return ERR_OK;
}

/* Remove the deletes that this round has handled from the marks. This comes after the final save,
 * whose compare-and-set has shown that no other leader has taken over. */
enum err influxql_round_forget_deletes(struct round *round, struct job_env *env,
                                       enum job_next *next)
{
    struct mark_request request;

    if (round->awaits && env->command.outcome.code != ERR_OK)
        return err_restore(&env->command.outcome);
    while (round->at < env->shards && round->shards[round->at].deletes_upto == 0 &&
           round->shards[round->at].overflow_upto == 0)
        round->at++;
    if (round->at == env->shards)
        return ERR_OK;
    CHECK(round->state.size > 0); /* save_marks() has run. */
    request = influxql_round_request_for(round, round->at, MARK_CLEAR);
    request.deletes_upto = round->shards[round->at].deletes_upto;
    request.overflow_upto = round->shards[round->at++].overflow_upto;
    *next = JOB_COMMAND;
    return influxql_round_send(&request, &round->message, env);
}
