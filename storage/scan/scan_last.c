#include "storage/scan/scan_last.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/bytes.h"
#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/base/shown_name.h"
#include "storage/catalog/catalog_run.h"
#include "storage/query/present.h"
#include "storage/segment/segment.h"

enum {
    FEW = 64, /* With more series than this, nearly every source has some of them. */
    /* Up to this many values are looked up one by one. For more, a head block is decoded. */
    VALUES_FEW = 32,
};

struct scan_last_cell {
    int64_t time_ns;
    uint64_t bits; /* The value. Of a string: its size in the high half. */
    char *text;    /* Owned: the bytes of a string. */
    /* The source_number() of the value's source. 0: there is no value yet. Values of one time are
     * from one period, so numbers of different periods are never compared. */
    uint32_t source;
    /* The last log index at which it may have been stored; beyond the horizon, the first. */
    uint64_t index;
};

void scan_last_init(struct scan_last *last, struct scan_regions *regions)
{
    *last =
        (struct scan_last){.decode = &regions->decode,
                           .period = &regions->period,
                           .budget = regions->limits->memory_bytes,
                           .horizon_ns = present_horizon(regions->query, regions->limits->now_ns)};
}

/* Sources are numbered from 1 in each period. */
static uint32_t source_number(const struct scan_decode *decode)
{
    return (uint32_t)(decode->source - decode->snapshot->sources) + 1;
}

static void forget(struct scan_last *last)
{
    for (uint32_t column = 0; column < last->column_capacity; column++) {
        struct scan_last_cell *cells = last->cells[column];

        for (uint32_t slot = 0; cells != NULL && slot < last->slots; slot++)
            free(cells[slot].text);
        free(cells);
        last->cells[column] = NULL;
    }
    free(last->lacks);
    last->lacks = NULL;
    last->used = 0;
    last->full = last->is_partial = last->is_ahead = false;
}

void scan_last_fini(struct scan_last *last)
{
    forget(last);
    free(last->cells);
    block_newest_fini(&last->block);
    *last = (struct scan_last){0};
}

static enum err no_memory(void)
{
    return err_set(ERR_NO_MEMORY, "scan: no memory for the newest values");
}

/* Count memory against the budget. False: it does not fit, and `full` is set. */
static bool charge(struct scan_last *last, uint64_t size)
{
    if (size > last->budget || last->used > last->budget - size)
        last->full = true;
    else
        last->used += size;
    return !last->full;
}

/* ---- Reading ------------------------------------------------------------------------------- */

static enum err find_cells(struct scan_last *last, uint32_t column,
                           struct scan_last_cell **ret_cells)
{
    uint32_t columns = last->decode->column_count;

    if (column >= last->column_capacity &&
        !ARRAY_RESERVE_ZEROED(last->cells, last->column_capacity, columns))
        return no_memory();
    if (last->cells[column] == NULL) {
        if (!charge(last, last->slots * sizeof(struct scan_last_cell)))
            return ERR_END;
        last->cells[column] = calloc(last->slots, sizeof(struct scan_last_cell));
        if (last->cells[column] == NULL)
            return no_memory();
    }
    *ret_cells = last->cells[column];
    return ERR_OK;
}

static enum err set_text(struct scan_last *last, struct scan_last_cell *cell, const char *text,
                         size_t size)
{
    size_t before = cell->text != NULL ? (size_t)(cell->bits >> 32) : 0;
    char *copy;

    if (size > before && !charge(last, size - before))
        return ERR_END;
    if (size < before)
        last->used -= before - size;
    copy = realloc(cell->text, size + 1);
    if (copy == NULL)
        return no_memory();
    if (size > 0)
        memcpy(copy, text, size);
    cell->text = copy;
    cell->bits = (uint64_t)size << 32;
    return ERR_OK;
}

/* Whether the known value beats one of the current source with that time. Sources are read newest
 * first, so at equal times the known value wins, unless it is from the same source: there, the
 * later row wins. */
static bool is_older(const struct scan_last *last, const struct scan_last_cell *cell,
                     int64_t time_ns)
{
    return cell->source != 0 &&
           (cell->time_ns > time_ns ||
            (cell->time_ns == time_ns && cell->source != source_number(last->decode)));
}

/* Replace the known value by one of the current source. */
static enum err take_value(struct scan_last *last, struct scan_last_cell *cell, int64_t time_ns,
                           uint64_t bits, const char *strings)
{
    const struct snapshot_source *source = last->decode->source;

    cell->source = source_number(last->decode);
    cell->time_ns = time_ns;
    cell->index = source->index;
    if (time_ns > last->horizon_ns) {
        last->is_ahead = true;
        if (source->segment != NULL)
            cell->index = segment_info(source->segment)->first_index;
    }
    if (strings != NULL)
        return set_text(last, cell, strings + (uint32_t)bits, (size_t)(bits >> 32));
    cell->bits = bits;
    return ERR_OK;
}

/* Take a field's newest value from each run of the section, unless a newer one is known. */
static enum err take_field(struct scan_last *last, uint32_t field, struct scan_last_cell *cells)
{
    struct scan_decode *decode = last->decode;
    const char *strings = NULL;
    enum err err =
        section_read_some_values(&decode->reader, field, decode->first_row, decode->end_row,
                                 decode->present, decode->bits, &strings);

    if (err == ERR_OK)
        err = scan_decode_times(decode);
    for (uint32_t i = 0; i < decode->run_count && err == ERR_OK; i++) {
        const struct scan_run *run = &decode->runs[i];
        struct scan_last_cell *cell = &cells[run->slot];
        uint32_t at = run->start + run->rows;

        while (at > run->start && !decode->present[at - 1])
            at--;
        if (at == run->start || is_older(last, cell, decode->times_ns[at - 1]))
            continue;
        at--;
        err = take_value(last, cell, decode->times_ns[at], decode->bits[at], strings);
    }
    return err;
}

/* Try to do without decoding a field of a section that is one run. That works if nothing in it is
 * newer than the known value; or if the region has all its rows and each has the field, because
 * then the index knows the newest value. */
static enum err take_known(struct scan_last *last, const struct scan_field *asked,
                           struct scan_last_cell *cells, bool *ret_done)
{
    struct scan_decode *decode = last->decode;
    const struct scan_run *run = &decode->runs[0];
    struct scan_last_cell *cell = &cells[run->slot];

    if (asked->stats == NULL || decode->run_count != 1)
        return ERR_OK;
    *ret_done = is_older(last, cell, run->last_ns);
    if (*ret_done || run->rows != decode->section_rows || asked->values != decode->section_rows ||
        asked->type == FIELD_STRING)
        return ERR_OK;
    *ret_done = true;
    return take_value(last, cell, run->last_ns, asked->stats->last, NULL);
}

/* Take the newest values of a section. Called by scan_decode_backwards(). ERR_END: they do not fit
 * the budget. */
static enum err take_section(void *arg, struct scan_decode *decode)
{
    struct scan_last *last = arg;
    enum err err = scan_decode_runs(decode);

    if (err == ERR_OK && decode->kept > 0)
        err = scan_decode_fields(decode, 1);
    for (uint32_t i = 0; i < decode->asked_count && decode->kept > 0 && err == ERR_OK; i++) {
        const struct scan_field *asked = &decode->asked[i];
        struct scan_last_cell *cells = NULL;
        bool done = false;

        if (asked->values == 0)
            continue;
        err = find_cells(last, asked->column, &cells);
        if (err == ERR_OK)
            err = take_known(last, asked, cells, &done);
        if (err == ERR_OK && !done)
            err = take_field(last, asked->field, cells);
    }
    return err;
}

/* The time of the oldest known value. INT64_MIN: a value is missing, or the query lists no fields.
 * Then an older source may have a field that no newer one has. */
static int64_t oldest_known(const struct scan_last *last)
{
    uint32_t columns = last->decode->query->field_count;
    int64_t oldest_ns = INT64_MAX;

    if (columns == 0 || columns > last->column_capacity)
        return INT64_MIN;
    for (uint32_t column = 0; column < columns; column++) {
        const struct scan_last_cell *cells = last->cells[column];

        for (uint32_t slot = 0; slot < last->slots; slot++) {
            if (cells == NULL || cells[slot].source == 0)
                return INT64_MIN;
            oldest_ns = cells[slot].time_ns < oldest_ns ? cells[slot].time_ns : oldest_ns;
        }
    }
    return oldest_ns;
}

/* ---- One by one ---------------------------------------------------------------------------- */

/* Whether values can be looked up one by one: no rows are deleted, and the query asks for few
 * values and lists no field twice. */
static bool is_plain(const struct scan_last *last)
{
    const struct scan_decode *decode = last->decode;
    const struct query *query = decode->query;

    if (query->field_count == 0 || last->slots * query->field_count > VALUES_FEW ||
        decode->snapshot->tombstone_count > 0 || query->row_field)
        return false;
    for (uint32_t i = 0; i < query->field_count; i++)
        if (shown_name_has_sign(query->fields[i]))
            return false;
    for (uint32_t i = 1; i < query->field_count; i++)
        for (uint32_t other = 0; other < i; other++)
            if (strcmp(query->fields[i], query->fields[other]) == 0)
                return false;
    return true;
}

/* Look up one column of one series in the head block. False: the block has to be decoded. */
static bool look_for(struct scan_last *last, struct slice table_key, uint32_t column, uint32_t slot)
{
    struct scan_decode *decode = last->decode;
    struct scan_column *of = &decode->columns[column];
    uint32_t id = decode->match->ids[decode->region.lo + slot];
    struct scan_last_cell *cells;
    struct block_newest_value value;
    enum column_newest found = block_newest(&last->block, table_key, id, of->name, &value);

    if (found == COLUMN_NEWEST_NONE)
        return true;
    if (found == COLUMN_NEWEST_ELSE || (of->type != 0 && of->type != value.type) ||
        value.value.time_ns > decode->region.last_ns ||
        find_cells(last, column, &cells) != ERR_OK) /* Decoding fails too, and reports it. */
        return false;
    if (value.value.time_ns < decode->region.from_ns ||
        is_older(last, &cells[slot], value.value.time_ns))
        return true;
    of->type = value.type;
    return take_value(last, &cells[slot], value.value.time_ns, value.value.bits, NULL) == ERR_OK;
}

/* Take the values of a head block without decoding it. False: it has to be decoded. */
static bool take_block(struct scan_last *last, const struct snapshot_source *source,
                       const struct block_view *view)
{
    struct scan_decode *decode = last->decode;
    struct slice table_key = catalog_view_table_key(decode->snapshot->series, decode->match->table);
    uint32_t columns = decode->query->field_count;

    if (snapshot_is_gone(decode->snapshot, source, table_key))
        return true;
    decode->source = source;
    if (!is_plain(last) || !block_newest_open(&last->block, source_number(decode), view))
        return false;
    for (uint32_t i = 0; i < columns * last->slots; i++)
        if (!look_for(last, table_key, i % columns, i / columns))
            return false;
    last->known_ns = oldest_known(last);
    return true;
}

/* NULL: no value was found yet. */
static const struct scan_last_cell *cell_at(const struct scan_last *last, uint32_t column,
                                            uint32_t slot)
{
    const struct scan_last_cell *cells =
        column < last->column_capacity ? last->cells[column] : NULL;

    return cells != NULL && cells[slot].source != 0 ? &cells[slot] : NULL;
}

/* Whether a group of a segment may have a newer value for one of its series. So a series that fell
 * silent long ago does not make the scan read the past of all others. */
static bool may_be_newer(const struct scan_last *last, const struct snapshot_source *source)
{
    const uint32_t *ids = last->decode->match->ids + last->decode->region.lo;
    uint32_t columns = last->decode->query->field_count;

    for (uint32_t slot = scan_match_lower_bound(ids, last->slots, source->series_min);
         slot < last->slots && ids[slot] <= source->series_max; slot++) {
        if (columns == 0)
            return true;
        if (last->lacks != NULL && !last->lacks[slot])
            continue;
        for (uint32_t column = 0; column < columns; column++) {
            const struct scan_last_cell *cell = cell_at(last, column, slot);

            if (cell == NULL || cell->time_ns < source->time_max_ns)
                return true;
        }
    }
    return false;
}

static bool needs_source(void *arg, const struct scan_decode *decode,
                         const struct snapshot_source *source)
{
    struct scan_last *last = arg;
    struct block_view view;

    if (last->known_ns > INT64_MIN && source->time_max_ns <= last->known_ns)
        return false;
    if (source->entry == NULL)
        return may_be_newer(last, source);
    if (last->slots > FEW)
        return true;
    view = block_view_again(source->entry->bytes + source->offset, source->size);
    return block_view_may_have(&view, decode->match->ids + decode->region.lo, last->slots) &&
           !take_block(last, source, &view);
}

/* ---- A region ------------------------------------------------------------------------------ */

static enum err take_some(void *arg, struct scan_decode *decode)
{
    struct scan_last *last = arg;
    enum err err = take_section(last, decode);

    last->rows += decode->kept;
    if (err == ERR_OK && last->rows >= (last->slots <= FEW ? 1 : last->slots)) {
        last->known_ns = oldest_known(last);
        last->rows = 0;
    }
    return err;
}

/* Without a list of fields, a series may always lack one that has not been met yet. */
static bool lacks_value(const struct scan_last *last, uint32_t slot)
{
    for (uint32_t column = 0; column < last->decode->query->field_count; column++)
        if (cell_at(last, column, slot) == NULL)
            return true;
    return last->decode->query->field_count == 0;
}

/* Settle the columns that none of the remaining series lacks. */
static void settle_columns(struct scan_last *last)
{
    struct scan_fields *fields = &last->period->fields;

    for (uint32_t column = 0; column < last->decode->column_count; column++) {
        bool is_lacking = false;

        for (uint32_t slot = 0; slot < last->slots && !is_lacking; slot++)
            is_lacking = last->lacks[slot] && cell_at(last, column, slot) == NULL;
        if (is_lacking)
            last->is_partial |= scan_fields_is_settled(fields, column);
        else
            scan_fields_settle(fields, column);
    }
}

/* Decide for which series the next period is read. ERR_END: for none, or that exceeds the
 * budget. */
static enum err end_period(struct scan_last *last, struct timeline_range times,
                           struct scan_period_ids *ret_ids)
{
    const uint32_t *ids = last->decode->match->ids + last->decode->region.lo;
    struct scan_period_ids lacking = {UINT32_MAX, 0};
    enum err err = ERR_OK;

    if (oldest_known(last) > INT64_MIN || (last->lacks == NULL && !charge(last, last->slots)))
        return ERR_END;
    if (last->lacks == NULL && (last->lacks = malloc(last->slots * sizeof *last->lacks)) == NULL)
        return no_memory();
    for (uint32_t slot = 0; slot < last->slots; slot++)
        last->lacks[slot] = lacks_value(last, slot);
    if (last->after_period != NULL && !last->is_ahead) /* It takes the values as final. */
        err = last->after_period(last->arg, last, times);
    for (uint32_t slot = 0; slot < last->slots; slot++) {
        if (last->lacks[slot])
            lacking = (struct scan_period_ids){min_u32(lacking.min, ids[slot]), ids[slot]};
        else
            last->is_partial |= lacks_value(last, slot);
    }
    settle_columns(last);
    *ret_ids = lacking;
    return err == ERR_OK && lacking.min > lacking.max ? ERR_END : err;
}

static enum err read_period(struct scan_last *last, const struct scan_region *whole,
                            struct timeline_range times)
{
    struct scan_region region = *whole;

    region.from_ns = times.from_ns;
    region.last_ns = times.last_ns;
    region.only = last->lacks;
    region.want = true;
    block_newest_fini(&last->block); /* It knows its block by a source's number. */
    return scan_decode_backwards(last->decode, &region, needs_source, take_some, last);
}

static enum err read_region(struct scan_last *last, const struct scan_region *region)
{
    const uint32_t *all = last->decode->match->ids;
    struct scan_period_ids ids = {all[region->lo], all[region->hi - 1]};
    struct timeline_range left = {region->from_ns, region->last_ns};
    enum err err = ERR_OK;

    CHECK(region->only == NULL);
    forget(last);
    scan_period_restart(last->period);
    last->slots = region->hi - region->lo;
    last->known_ns = INT64_MIN;
    while (err == ERR_OK) {
        struct timeline_range times = left;

        err = scan_period_enter(last->period, true, ids, &times);
        if (err == ERR_OK)
            err = read_period(last, region, times);
        if (err == ERR_OK)
            err = scan_period_leave(times, &left) ? end_period(last, times, &ids) : ERR_END;
    }
    return last->full || err == ERR_END ? ERR_OK : err;
}

/* Whether a value is beyond the horizon, and `other` is a later reading of its series. */
static bool gives_way(const struct scan_last *last, const struct scan_last_cell *cell,
                      const struct scan_last_cell *other)
{
    return cell != NULL && other != NULL && cell->time_ns > last->horizon_ns &&
           !present_is_after(last->horizon_ns, other->time_ns) && other->index >= cell->index;
}

/* Replace the values beyond the horizon by those of `before` that are later readings. */
static void give_way(struct scan_last *last, struct scan_last *before)
{
    for (uint32_t column = 0; column < last->column_capacity; column++) {
        for (uint32_t slot = 0; slot < last->slots; slot++) {
            const struct scan_last_cell *ahead = cell_at(last, column, slot);
            const struct scan_last_cell *other = cell_at(before, column, slot);
            struct scan_last_cell kept;

            if (!gives_way(last, ahead, other))
                continue;
            kept = *other;
            before->cells[column][slot] = *ahead; /* That frees its text. */
            last->cells[column][slot] = kept;
            last->is_partial = true;
        }
    }
}

enum err scan_last_region(struct scan_last *last, const struct scan_region *region)
{
    struct scan_region earlier;
    struct scan_last before;
    enum err err = read_region(last, region);

    if (err != ERR_OK || last->full || !last->is_ahead || region->from_ns > last->horizon_ns)
        return err;
    earlier = *region;
    earlier.last_ns = last->horizon_ns;
    before = (struct scan_last){.decode = last->decode,
                                .period = last->period,
                                .budget = last->budget - last->used,
                                .horizon_ns = INT64_MAX};
    err = read_region(&before, &earlier);
    last->full = before.full;
    if (err == ERR_OK && !before.full)
        give_way(last, &before);
    scan_last_fini(&before);
    return err;
}

/* ---- Too many groups ----------------------------------------------------------------------- */

/* The most values that a tag of the query's groups has in a run. */
static uint32_t count_values(const struct catalog_run *run, const struct query *query)
{
    uint32_t most = 0;

    for (uint32_t i = 0; i < query->group_count; i++) {
        struct slice tag = slice_from_text(query->group_by[i]);

        if (shown_name_has_sign(query->group_by[i])) /* It may stand for several names. */
            continue;
        for (uint32_t name = 0; name < run->header.names; name++)
            if (slice_equal(run->names[name].name, tag))
                most = max_u32(most, run->names[name].values.count);
    }
    return most;
}

/* How many series of a run have a value in the first column that the query does not skip. */
static uint32_t count_found(const struct scan_last *last, const struct catalog_run *run)
{
    const uint32_t *ids = last->decode->match->ids + last->decode->region.lo;
    uint32_t end = scan_match_lower_bound(ids, last->slots, catalog_run_end(&run->header));
    uint32_t count = 0;
    struct last_value value;

    for (uint32_t slot = scan_match_lower_bound(ids, end, run->header.first); slot < end; slot++)
        count += scan_last_value(last, 0, slot, &value) &&
                 !scan_group_skips(last->decode->query, &value);
    return count;
}

/* Each value in a run belongs to some series. So a series that is left out can take at most one
 * value with it, and the other values are those of different groups. */
enum err scan_last_check_groups(const struct scan_last *last)
{
    const struct query *query = last->decode->query;
    uint32_t count = 0, most = query->groups_max;
    const struct catalog_part *parts = catalog_view_parts(last->decode->snapshot->series, &count);

    if (most == 0 || last->slots <= most || query->but)
        return ERR_OK;
    for (uint32_t i = 0; i < count; i++) {
        const struct catalog_run *run = parts[i].run;
        uint32_t values = run != NULL ? count_values(run, query) : 0;

        if (values > most && values - most > run->header.count - count_found(last, run))
            return err_set(ERR_LIMIT, "the aggregate has more than %" PRIu32 " groups", most);
    }
    return ERR_OK;
}

/* ---- Handing out --------------------------------------------------------------------------- */

/* The time of a series' row, whose latest value is at `latest_ns`. A field that only a wrong clock
 * has written keeps its value, but does not lend its time to the later readings. */
static int64_t time_of_row(const struct scan_last *last, uint32_t slot, int64_t latest_ns)
{
    const struct scan_last_cell *reading = NULL;

    if (latest_ns <= last->horizon_ns)
        return latest_ns;
    for (uint32_t column = 0; column < last->column_capacity; column++) {
        const struct scan_last_cell *cell = cell_at(last, column, slot);

        if (cell != NULL && cell->time_ns <= last->horizon_ns &&
            (reading == NULL || cell->time_ns > reading->time_ns))
            reading = cell;
    }
    if (reading == NULL)
        return latest_ns;
    for (uint32_t column = 0; column < last->column_capacity; column++) {
        const struct scan_last_cell *cell = cell_at(last, column, slot);

        if (cell != NULL && cell->time_ns > last->horizon_ns && !gives_way(last, cell, reading))
            return latest_ns;
    }
    return reading->time_ns;
}

/* Make `chunk` one row with the values of a series. It has room for all columns. False: the series
 * has no value. */
static bool make_row(const struct scan_last *last, uint32_t slot, struct scan_chunk *chunk)
{
    chunk->field_count = 0;
    for (uint32_t column = 0; column < last->column_capacity; column++) {
        const struct scan_last_cell *cells = last->cells[column];
        struct scan_values *values = &chunk->fields[chunk->field_count];

        if (cells == NULL || cells[slot].source == 0)
            continue;
        if (chunk->field_count == 0 || cells[slot].time_ns > chunk->times_ns[0])
            chunk->times_ns[0] = cells[slot].time_ns;
        values->column = column;
        values->present[0] = 1;
        values->bits[0] = cells[slot].bits;
        values->text = cells[slot].text; /* Borrowed: scan_last_run() does not free it. */
        chunk->field_count++;
    }
    if (chunk->field_count > 0)
        chunk->times_ns[0] = time_of_row(last, slot, chunk->times_ns[0]);
    return chunk->field_count > 0;
}

enum err scan_last_run(const struct scan_last *last, scan_merge_cb take, void *arg)
{
    size_t size;
    struct scan_chunk *chunk = scan_collect_new_chunk(1, last->column_capacity, &size);
    enum err err = chunk == NULL ? no_memory() : ERR_OK;

    for (uint32_t slot = 0; slot < last->slots && err == ERR_OK; slot++) {
        if (make_row(last, slot, chunk))
            err = take(arg, last->decode->match->ids[last->decode->region.lo + slot], chunk, 0, 1);
    }
    if (chunk != NULL)
        chunk->field_count = 0;
    scan_collect_free_chunk(chunk);
    return err;
}

bool scan_last_value(const struct scan_last *last, uint32_t column, uint32_t slot,
                     struct last_value *ret_value)
{
    const struct scan_last_cell *cell = cell_at(last, column, slot);

    if (cell == NULL)
        return false;
    *ret_value = (struct last_value){
        .time_ns = cell->time_ns, .type = last->decode->columns[column].type, .bits = cell->bits};
    if (ret_value->type == FIELD_STRING)
        ret_value->text = (struct slice){cell->text, (size_t)(cell->bits >> 32)};
    return true;
}

void scan_last_tell(const struct scan_last *last, struct last_found *found)
{
    const uint32_t *ids = last->decode->match->ids + last->decode->region.lo;
    struct last_value value;

    found->failed |= last->is_partial;
    for (uint32_t column = 0; column < last->column_capacity && !found->failed; column++)
        for (uint32_t slot = 0; slot < last->slots; slot++)
            if (scan_last_value(last, column, slot, &value))
                last_found_add(found, ids[slot], last->decode->columns[column].name, &value);
}
