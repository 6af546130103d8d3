/*
 * message_query.c - what is asked of the rows, and how the answer ends.
 */
#include <inttypes.h>
#include <string.h>

#include "client/common/protocol/message_internal.h"
#include "storage/base/check.h"
#include "storage/query/row_filter.h"

enum {
    FLAG_BUT = 1,
    FLAG_TIMES = 2,
    FLAG_SKIP_NAN = 4,
    FLAG_SLICE = 8,
    FLAG_ROW_SET = 16,
    FLAG_CHANGES = 32,
    FLAG_BOUND = 64,
    FLAG_RANGE = 128,
};

/* The tail ends with sections of `u8 kind, payload`, in ascending order of their kinds. */
enum section {
    SECTION_FUNCTIONS = 1,
    SECTION_COMPUTED = 2,
    SECTION_LIST = 4,
    SECTION_NAMES = 5,
    SECTION_TABLES = 6,
    SECTION_GROUPS = 7,
    SECTION_ROW_FIELD = 8,
    SECTION_EXACT_SUMS = 9,
    SECTION_MARKERS = 10,
};

static void put_name(const char *name, struct bytes *out)
{
    bytes_put_string(out, name, strlen(name));
}

static void put_range(const struct query_range *range, struct bytes *out)
{
    bytes_put_u8(out, range->list);
    if (!query_range_has_name(range))
        return;
    bytes_put_u8(out, range->function);
    bytes_put_u8(out, range->aggregation);
    bytes_put_u8(out, range->classic);
    put_name(range->name, out);
    bytes_put_u32(out, range->k);
    bytes_put_u32(out, range->steps);
    bytes_put_u64(out, (uint64_t)range->first_ms);
    bytes_put_u64(out, (uint64_t)range->step_ms);
    bytes_put_u64(out, (uint64_t)range->range_ms);
    bytes_put_u64(out, float_to_bits(range->argument));
}

static void put_slice(const struct query_slice *slice, struct bytes *out)
{
    bytes_put_u8(out, slice->descending);
    bytes_put_u8(out, slice->by_labels);
    bytes_put_u32(out, slice->bytes);
    put_name(slice->after != NULL ? slice->after : "", out);
    bytes_put_u64(out, (uint64_t)slice->after_ns);
    bytes_put_u64(out, slice->after_count);
}

static void put_list(const struct query_list *list, struct bytes *out)
{
    bytes_put_u8(out, SECTION_LIST);
    bytes_put_u8(out, list->descending);
    bytes_put_u8(out, list->resumes);
    bytes_put_u32(out, list->count);
    bytes_put_u32(out, list->bytes);
    bytes_put_string(out, list->after.size > 0 ? list->after.data : "", list->after.size);
}

static void put_sections(const struct query *query, struct bytes *out)
{
    if (query->functions.size > 0) {
        bytes_put_u8(out, SECTION_FUNCTIONS);
        bytes_put_slice(out, query->functions);
    }
    if (query->computed.size > 0) {
        bytes_put_u8(out, SECTION_COMPUTED);
        bytes_put_string(out, query->computed.data, query->computed.size);
    }
    if (query->list.on)
        put_list(&query->list, out);
    if (query->range.more_names.size > 0) {
        bytes_put_u8(out, SECTION_NAMES);
        bytes_put_string(out, query->range.more_names.data, query->range.more_names.size);
    }
    if (query->tables.names.size > 0) {
        bytes_put_u8(out, SECTION_TABLES);
        bytes_put_string(out, query->tables.names.data, query->tables.names.size);
    }
    if (query->groups_max > 0) {
        bytes_put_u8(out, SECTION_GROUPS);
        bytes_put_u32(out, query->groups_max);
    }
    if (query->row_field)
        bytes_put_u8(out, SECTION_ROW_FIELD);
    if (query->exact_sums)
        bytes_put_u8(out, SECTION_EXACT_SUMS);
    if (query->markers)
        bytes_put_u8(out, SECTION_MARKERS);
}

void message_put_query(const struct query *query, uint32_t shard, uint32_t timeout_ms,
                       struct bytes *out)
{
    CHECK(query->field_count <= QUERY_FIELDS_MAX);
    CHECK(query->where_count <= QUERY_TAGS_MAX);
    CHECK(query->group_count <= QUERY_TAGS_MAX);

    bytes_put_u32(out, shard);
    bytes_put_u32(out, timeout_ms);
    put_name(query->database, out);
    put_name(query->table, out);
    bytes_put_u32(out, query->field_count);
    for (uint32_t i = 0; i < query->field_count; i++)
        put_name(query->fields[i], out);
    bytes_put_u32(out, query->where_count);
    for (uint32_t i = 0; i < query->where_count; i++) {
        put_name(query->where[i].name, out);
        put_name(query->where[i].value, out);
        bytes_put_u8(out, (uint8_t)query->where[i].op);
    }
    bytes_put_u32(out, query->group_count);
    for (uint32_t i = 0; i < query->group_count; i++)
        put_name(query->group_by[i], out);
    bytes_put_u64(out, (uint64_t)query->from_ns);
    bytes_put_u64(out, (uint64_t)query->to_ns);
    bytes_put_u64(out, (uint64_t)query->every_ns);
    bytes_put_u32(out, query->agg);
    bytes_put_u8(out, query->last);
    bytes_put_u64(out, query->limit);
    bytes_put_u32(out, query->consistency);
    bytes_put_u8(out, (uint8_t)query->about);
    bytes_put_u8(out, query->page.on);
    bytes_put_u32(out, query->page.shard);
    bytes_put_u32(out, query->page.series_first);
    bytes_put_u32(out, query->page.series_last);
    if (!query_has_tail(query))
        return;
    bytes_put_u64(out, (uint64_t)query->origin_ns);
    bytes_put_u8(out, (uint8_t)(query->but * FLAG_BUT | query->times * FLAG_TIMES |
                                query->skip_nan * FLAG_SKIP_NAN | query->slice.on * FLAG_SLICE |
                                query->row_set * FLAG_ROW_SET | query->changes.on * FLAG_CHANGES |
                                (query->bound.name != NULL) * FLAG_BOUND |
                                query->range.on * FLAG_RANGE));
    bytes_put_string(out, query->filter.size > 0 ? query->filter.data : "", query->filter.size);
    if (query->changes.on) {
        bytes_put_u64(out, query->changes.since);
        bytes_put_u64(out, query->changes.upto);
        bytes_put_u32(out, query->changes.page_bytes);
    }
    if (query->bound.name != NULL) {
        put_name(query->bound.name, out);
        put_name(query->bound.value, out);
    }
    if (query->range.on)
        put_range(&query->range, out);
    if (query->slice.on)
        put_slice(&query->slice, out);
    put_sections(query, out);
}

/* Copy a string into the scratch memory, with a NUL. message_get_query() has made enough space for
 * all, so earlier strings do not move. */
static const char *copy_text(struct slice text, struct bytes *room)
{
    uint8_t *copy = room->data + room->size;

    CHECK(room->size + text.size + 1 <= room->capacity);
    memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    room->size += text.size + 1;
    return (const char *)copy;
}

static const char *get_text(struct reader *r, size_t size_min, size_t size_max, struct bytes *room)
{
    struct slice text = reader_text(r, size_min, size_max);

    return r->bad ? "" : copy_text(text, room);
}

static const char *get_name(struct reader *r, size_t size_min, struct bytes *room)
{
    return get_text(r, size_min, NAME_SIZE_MAX, room);
}

/* Read a count. One that is too large makes the message bad, so nothing is written past the
 * arrays. */
static uint32_t get_count(struct reader *r, uint32_t max)
{
    uint32_t count = reader_u32(r);

    if (count > max)
        r->bad = true;
    return r->bad ? 0 : count;
}

static bool is_valid_value(const struct query_match *match)
{
    if (match->op == QUERY_BETWEEN)
        return query_between_is_valid(match->value);
    return query_op_has_pattern(match->op) || strlen(match->value) <= TAG_VALUE_SIZE_MAX;
}

static void get_query_names(struct reader *r, struct query *query, struct bytes *room)
{
    query->database = get_name(r, 1, room);
    query->table = get_name(r, 0, room);
    query->field_count = get_count(r, QUERY_FIELDS_MAX);
    for (uint32_t i = 0; i < query->field_count; i++)
        query->fields[i] = get_name(r, 1, room);
    query->where_count = get_count(r, QUERY_TAGS_MAX);
    for (uint32_t i = 0; i < query->where_count; i++) {
        query->where[i].name = get_name(r, 1, room);
        query->where[i].value = get_text(r, 0, QUERY_LONG_PATTERN_MAX, room);
        query->where[i].op = reader_u8(r);
        r->bad |= !is_valid_value(&query->where[i]);
    }
    query->group_count = get_count(r, QUERY_TAGS_MAX);
    for (uint32_t i = 0; i < query->group_count; i++)
        query->group_by[i] = get_name(r, 1, room);
}

static void get_range(struct reader *r, struct query_range *range, struct bytes *room)
{
    range->on = true;
    range->list = reader_u8(r);
    if (!query_range_has_name(range))
        return;
    range->function = reader_u8(r);
    range->aggregation = reader_u8(r);
    range->classic = reader_bool(r);
    range->name = get_text(r, 1, QUERY_METRIC_MAX, room);
    range->k = reader_u32(r);
    range->steps = reader_u32(r);
    range->first_ms = (int64_t)reader_u64(r);
    range->step_ms = (int64_t)reader_u64(r);
    range->range_ms = (int64_t)reader_u64(r);
    range->argument = float_from_bits(reader_u64(r));
}

static void get_slice(struct reader *r, struct query_slice *slice, struct bytes *room)
{
    slice->descending = reader_bool(r);
    slice->by_labels = reader_bool(r);
    slice->bytes = reader_u32(r);
    slice->after = get_text(r, 0, QUERY_AFTER_MAX, room);
    slice->after_ns = (int64_t)reader_u64(r);
    slice->after_count = reader_u64(r);
}

/* Read a string that may contain a NUL. */
static struct slice get_bytes(struct reader *r, size_t size_min, size_t size_max,
                              struct bytes *room)
{
    struct slice text = reader_slice(r, size_max);

    r->bad |= text.size < size_min;
    return r->bad ? (struct slice){"", 0} : (struct slice){copy_text(text, room), text.size};
}

static void get_list(struct reader *r, struct query_list *list, struct bytes *room)
{
    list->on = true;
    list->descending = reader_bool(r);
    list->resumes = reader_bool(r);
    list->count = reader_u32(r);
    list->bytes = reader_u32(r);
    list->after = get_bytes(r, 0, QUERY_AFTER_MAX, room);
}

static void get_sections(struct reader *r, struct query *query, struct bytes *room)
{
    for (uint8_t before = 0, kind; reader_left(r) > 0 && !r->bad; before = kind) {
        kind = reader_u8(r);
        switch (kind > before ? kind : 0) {
        case SECTION_FUNCTIONS:
            query->functions = get_bytes(r, 1, QUERY_FUNCTIONS_SIZE_MAX, room);
            break;
        case SECTION_COMPUTED:
            query->computed = get_bytes(r, 1, QUERY_COMPUTED_SIZE_MAX, room);
            break;
        case SECTION_LIST:
            get_list(r, &query->list, room);
            break;
        case SECTION_NAMES:
            query->range.more_names =
                get_bytes(r, 1, (size_t)QUERY_FIELDS_MAX * (QUERY_METRIC_MAX + 1), room);
            r->bad |= !query->range.on;
            break;
        case SECTION_TABLES:
            query->tables.names = get_bytes(r, 1, QUERY_TABLES_SIZE_MAX, room);
            break;
        case SECTION_GROUPS:
            query->groups_max = reader_u32(r);
            r->bad |= query->groups_max == 0;
            break;
        case SECTION_ROW_FIELD:
            query->row_field = true;
            break;
        case SECTION_EXACT_SUMS:
            query->exact_sums = true;
            break;
        case SECTION_MARKERS:
            query->markers = true;
            break;
        default:
            r->bad = true;
        }
    }
}

static void get_tail(struct reader *r, struct query *query, struct bytes *room)
{
    uint8_t flags;

    query->origin_ns = (int64_t)reader_u64(r);
    flags = reader_u8(r);
    query->but = flags & FLAG_BUT;
    query->times = flags & FLAG_TIMES;
    query->skip_nan = flags & FLAG_SKIP_NAN;
    query->slice.on = flags & FLAG_SLICE;
    query->row_set = flags & FLAG_ROW_SET;
    query->filter = reader_slice(r, ROW_FILTER_SIZE_MAX);
    query->changes.on = flags & FLAG_CHANGES;
    if (query->changes.on) {
        query->changes.since = reader_u64(r);
        query->changes.upto = reader_u64(r);
        query->changes.page_bytes = reader_u32(r);
    }
    if (flags & FLAG_BOUND) {
        query->bound.name = get_name(r, 1, room);
        query->bound.value = get_text(r, 1, TAG_VALUE_SIZE_MAX, room);
    }
    if (flags & FLAG_RANGE)
        get_range(r, &query->range, room);
    if (!r->bad)
        query->filter.data = copy_text(query->filter, room);
    if (query->slice.on)
        get_slice(r, &query->slice, room);
    get_sections(r, query, room);
    r->bad |= !query_has_tail(query);
}

static enum err check_query(const struct query *query)
{
    if (query->agg >= QUERY_AGG_END)
        return message_out_of_range("QUERY", "agg", query->agg);
    for (uint32_t i = 0; i < query->where_count; i++) {
        if (query->where[i].op >= QUERY_OP_END)
            return message_out_of_range("QUERY", "operator", query->where[i].op);
    }
    if (query->consistency > QUERY_ANY)
        return message_out_of_range("QUERY", "consistency", query->consistency);
    if (query->about >= QUERY_ABOUT_END)
        return message_out_of_range("QUERY", "about", query->about);
    if (query->table[0] == '\0' ? query->about == QUERY_ROWS : query->about >= QUERY_TABLES)
        return err_set(ERR_INVALID, "query: a table is required for rows, and not allowed when "
                                    "listing tables or databases");
    if (query->about >= QUERY_TABLES && query->where_count > 0 &&
        (query->about == QUERY_DATABASES || query->changes.on))
        return err_set(ERR_INVALID, "query: this list cannot be filtered by tags");
    if (query->about != QUERY_ROWS && (query->last || query->agg != QUERY_RAW))
        return err_set(ERR_INVALID, "query: series, labels and values cannot be aggregated");
    /* A page of series tells the tags of some ids. */
    if (query->page.on && (query->about != QUERY_SERIES || query->slice.on || query->row_set) &&
        ((!query->changes.on && (query->about != QUERY_ROWS || query->agg != QUERY_RAW)) ||
         query->last || (query->limit > 0 && !query->slice.on)))
        return err_set(ERR_INVALID, "query: paging applies only to raw rows, without a limit");
    if (query->about == QUERY_VALUES && query->field_count != 1)
        return err_set(ERR_INVALID, "query: listing values requires one label, not %u",
                       query->field_count);
    if (query->every_ns < 0)
        return err_set(ERR_INVALID, "query: the window width must be positive, not %" PRId64 " ns",
                       query->every_ns);
    if (query->last && query->agg != QUERY_RAW)
        return err_set(ERR_INVALID, "query: 'last' and an aggregate are mutually exclusive");
    if (query->agg == QUERY_RAW &&
        (query->every_ns > 0 || (query->group_count > 0 && !query->slice.on && !query->range.on &&
                                 query->functions.size == 0)))
        return err_set(ERR_INVALID, "query: windows and groups require an aggregate, such as mean");
    return query_check_tail(query);
}

enum err message_get_query(const void *bytes, size_t size, struct message_query *ret)
{
    struct reader r = reader_on(bytes, size);
    struct message_query message = {0};
    struct query *query = &message.query;
    enum err err;

    if (size > MESSAGE_QUERY_MAX)
        return err_set(ERR_TOO_LARGE, "QUERY frame of %zu bytes; at most %d are allowed", size,
                       (int)MESSAGE_QUERY_MAX);
    /* In the frame a string has at least one byte of size before it. Here it has one NUL after it.
     * So the payload's size is enough. */
    if (bytes_add(&message.room, size + 1) == NULL)
        return err_set(ERR_NO_MEMORY, "QUERY frame of %zu bytes: no memory for it", size);
    message.room.size = 0;

    message.shard = reader_u32(&r);
    message.timeout_ms = reader_u32(&r);
    get_query_names(&r, query, &message.room);
    query->from_ns = (int64_t)reader_u64(&r);
    query->to_ns = (int64_t)reader_u64(&r);
    query->every_ns = (int64_t)reader_u64(&r);
    query->agg = reader_u32(&r);
    query->last = reader_bool(&r);
    query->limit = reader_u64(&r);
    query->consistency = reader_u32(&r);
    query->about = reader_u8(&r);
    query->page.on = reader_bool(&r);
    query->page.shard = reader_u32(&r);
    query->page.series_first = reader_u32(&r);
    query->page.series_last = reader_u32(&r);
    if (reader_left(&r) > 0)
        get_tail(&r, query, &message.room);

    err = reader_done(&r) ? check_query(query) : message_malformed("QUERY", size);
    if (err != ERR_OK) {
        bytes_fini(&message.room);
        return err;
    }
    *ret = message;
    return ERR_OK;
}

void message_query_fini(struct message_query *message)
{
    bytes_fini(&message->room);
}

void message_put_query_end(const struct message_query_end *message, struct bytes *out)
{
    bytes_put_u32(out, err_public((enum err)message->code));
    bytes_put_u64(out, message->rows);
    bytes_put_u64(out, message->stale_ms);
    bytes_put_u64(out, message->leader);
    message_put_text(message->text, out);
    bytes_put_u32(out, message->next.series);
    bytes_put_u64(out, (uint64_t)message->next.time_ns);
    if (message->state.applied_index == 0)
        return;
    bytes_put_u64(out, message->state.applied_index);
    bytes_put_u64(out, (uint64_t)message->state.cutoff_ns);
}

enum err message_get_query_end(const void *bytes, size_t size, struct message_query_end *ret)
{
    struct reader r = reader_on(bytes, size);

    ret->code = reader_u32(&r);
    ret->rows = reader_u64(&r);
    ret->stale_ms = reader_u64(&r);
    ret->leader = reader_u64(&r);
    ret->text = reader_slice(&r, MESSAGE_TEXT_MAX);
    ret->next.series = reader_u32(&r);
    ret->next.time_ns = (int64_t)reader_u64(&r);
    ret->state = (struct query_state){0};
    if (reader_left(&r) > 0) {
        ret->state.applied_index = reader_u64(&r);
        ret->state.cutoff_ns = (int64_t)reader_u64(&r);
        r.bad |= ret->state.applied_index == 0;
    }
    if (!reader_done(&r))
        return message_malformed("QUERY_END", size);
    if (ret->code >= ERR_PUBLIC_COUNT)
        return message_out_of_range("QUERY_END", "code", ret->code);
    return ERR_OK;
}
