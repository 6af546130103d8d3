#include "client/cli/data/cli_held.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/cli/data/cli_columns.h"
#include "client/common/formats/field_fit.h"
#include "client/common/formats/line_text.h"
#include "client/lib/query.h"
#include "storage/base/check.h"

/* The keys are only compared with each other, so any name will do for their database. */
#define DATABASE ((struct slice){"-", 1})
#define NONE     UINT32_MAX

enum {
    CELLS_MAX = 1 << 19,
    ARENA_MAX = 32 << 20,
    GROUP_SIZE_MAX = 24 << 10, /* Bytes of the patterns of one scan, before its last series. */
    VALUE_SIZE_MAX = 512,      /* A longer tag value is not worth a pattern. */
    CONDITIONS_MAX = 8,
};

struct cli_held_series {
    struct cli_vacancy_range range; /* Of its cells. */
    uint32_t last_cell;             /* The start of a list of those. */
    uint32_t table_size;            /* Of its table key. */
};

struct place {
    int64_t time_ns;
    uint32_t series, field;
};

struct cli_held_cell {
    struct place place;
    uint64_t bits; /* For a string, its size. */
    const char *text;
    uint32_t row;
    uint32_t previous; /* The previous one in the list of its series, or NONE. */
    uint32_t last;     /* In the first cell of a place: the last one. */
    enum field_type type;
};

void cli_held_fini(struct cli_held *held)
{
    cli_held_clear(held);
    block_arena_fini(&held->arena);
    free(held->series);
    free(held->cells);
    free(held->origins);
}

void cli_held_clear(struct cli_held *held)
{
    block_arena_reset(&held->arena);
    key_index_fini(&held->places);
    held->places = (struct key_index){0};
    held->series_keys = held->field_names = (struct key_map){0};
    held->cell_count = held->row_count = 0;
}

bool cli_held_is_full(const struct cli_held *held)
{
    return held->cell_count >= CELLS_MAX - LINE_FIELDS_MAX || held->arena.used >= ARENA_MAX;
}

uint64_t cli_held_hash(const struct line_field *field)
{
    struct line_field real = *field;

    if (field->type == FIELD_STRING)
        return key_hash(field->text.data, field->text.size);
    (void)field_fit_value(&real, FIELD_FLOAT);
    return real.bits;
}

/* ---- Rows ---------------------------------------------------------------------------------- */

static uint32_t find(const struct key_map *map, const char *key, size_t size)
{
    return key_map_find(map, key_hash(key, size), key, size);
}

/* Returns the number of a key, or NONE if memory is short. */
static uint32_t intern(struct key_map *map, struct block_arena *arena, const char *key, size_t size)
{
    uint64_t hash = key_hash(key, size);
    uint32_t at = key_map_find(map, hash, key, size);

    if (at != KEY_MAP_NONE)
        return at;
    return key_map_add(map, arena, hash, key, size) ? map->count - 1 : NONE;
}

static bool add_cell(struct cli_held *held, uint32_t series, int64_t time_ns,
                     const struct line_field *field)
{
    struct cli_held_cell cell = {.place = {time_ns, series, NONE},
                                 .bits = field->bits,
                                 .row = held->row_count,
                                 .last = held->cell_count,
                                 .type = field->type};
    char name[NAME_SIZE_MAX + 1];

    CHECK(field->name.size <= NAME_SIZE_MAX);
    memcpy(name, field->name.data, field->name.size);
    name[field->name.size] = '\0';
    cell.place.field = intern(&held->field_names, &held->arena, name, field->name.size + 1);
    if (field->type == FIELD_STRING) {
        char *copy = block_arena_take(&held->arena, field->text.size + 1);

        if (copy == NULL)
            return false;
        cell.text = memcpy(copy, field->text.size > 0 ? field->text.data : "", field->text.size);
        cell.bits = field->text.size;
    }
    if (cell.place.field == NONE ||
        !ARRAY_GROW(held->cells, held->cell_capacity, held->cell_count, 1024))
        return false;
    cell.previous = held->series[series].last_cell;
    held->series[series].last_cell = held->cell_count;
    cli_vacancy_widen(&held->series[series].range, (struct cli_vacancy_range){time_ns, time_ns});
    held->cells[held->cell_count++] = cell;
    return true;
}

enum err cli_held_add(struct cli_held *held, const struct line *row,
                      const struct cli_held_origin *origin)
{
    char key[KEY_SIZE_MAX];
    size_t size = key_write(DATABASE, row->table, row->tags, row->tag_count, key, sizeof key);
    uint32_t count = held->series_keys.count, series = NONE;
    bool has_memory;

    if (size == 0)
        return line_text_refuse_key(row->table, row->tags, row->tag_count);
    has_memory = ARRAY_GROW(held->series, held->series_capacity, count, 256) &&
                 ARRAY_GROW(held->origins, held->row_capacity, held->row_count, 1024) &&
                 (series = intern(&held->series_keys, &held->arena, key, size)) != NONE;
    if (series == count) {
        struct key_parts parts;
        bool is_valid = key_parse(key, size, &parts) == 0;

        held->series[series] = (struct cli_held_series){
            CLI_VACANCY_NEVER, NONE, is_valid ? (uint32_t)parts.table_key_size : 0};
    }
    if (has_memory && held->series[series].table_size == 0)
        return err_set(ERR_INVALID, "the table or a tag has an empty or overlong name or value");
    if (has_memory)
        held->origins[held->row_count] = *origin;
    for (uint32_t i = 0; i < row->field_count && has_memory; i++)
        has_memory = add_cell(held, series, row->time_ns, &row->fields[i]);
    held->row_count += has_memory;
    return has_memory ? ERR_OK : err_set(ERR_NO_MEMORY, "the rows that await a comparison");
}

static struct line_field field_of(const struct cli_held *held, const struct cli_held_cell *cell)
{
    struct slice name = held->field_names.keys[cell->place.field];

    return (struct line_field){.name = {name.data, name.size - 1},
                               .type = cell->type,
                               .bits = cell->bits,
                               .text = {cell->text, cell->text != NULL ? (size_t)cell->bits : 0}};
}

static void parse_series(const struct cli_held *held, uint32_t series, struct key_parts *ret_parts)
{
    struct slice key = held->series_keys.keys[series];

    CHECK(key_parse(key.data, key.size, ret_parts) == 0);
}

/* Make held->row a row of these cells, which have one series and timestamp. */
static void make_row(struct cli_held *held, const struct cli_held_cell *cells, uint32_t count)
{
    struct line *row = &held->row;
    struct key_parts parts;

    parse_series(held, cells->place.series, &parts);
    row->table = parts.table;
    row->tag_count = (uint32_t)parts.tag_count;
    memcpy(row->tags, parts.tags, parts.tag_count * sizeof *parts.tags);
    row->has_time = true;
    row->time_ns = cells->place.time_ns;
    row->field_count = count;
    for (uint32_t i = 0; i < count; i++)
        row->fields[i] = field_of(held, &cells[i]);
}

enum err cli_held_release(struct cli_held *held, const struct cli_held_sink *sink)
{
    enum err err = ERR_OK;

    for (uint32_t at = 0, end = 0; at < held->cell_count && err == ERR_OK; at = end) {
        while (end < held->cell_count && held->cells[end].row == held->cells[at].row)
            end++;
        make_row(held, &held->cells[at], end - at);
        err = sink->release(sink->ctx, &held->row, &held->origins[held->cells[at].row]);
    }
    return err;
}

/* ---- Stored rows --------------------------------------------------------------------------- */

/* The series of one scan. */
struct group {
    struct cli_held *held;
    const struct cli_held_sink *sink;
    struct err_note failure; /* Why the scan was ended. */

    char table[NAME_SIZE_MAX + 1];
    struct cli_vacancy_range range;
    size_t pattern_size;
    uint32_t condition_count;
    struct condition {
        char tag[NAME_SIZE_MAX + 1];
        struct bytes pattern; /* Owned: the values so far, each followed by a bar. */
        bool is_dropped;      /* A series has no such tag, or a value that is not listed. */
        struct slice last;    /* The value that was listed last. */
    } conditions[CONDITIONS_MAX];
    uint32_t field_count; /* It exceeds QUERY_FIELDS_MAX if there are more. */
    const char *fields[QUERY_FIELDS_MAX];
    uint32_t number;   /* It counts the groups, from 1. */
    uint32_t *named;   /* Owned: for each field, the last group that had it. */
    struct bytes part; /* Owned: for each column of a part, its field or NONE, as uint32_t. */
};

static struct slice place_of(const void *owner, uint32_t cell)
{
    const struct cli_held *held = owner;

    return (struct slice){(const char *)&held->cells[cell].place, sizeof(struct place)};
}

static uint32_t find_place(const struct cli_held *held, const struct place *place)
{
    return key_index_find(&held->places, held, place_of,
                          (struct slice){(const char *)place, sizeof *place},
                          key_hash(place, sizeof *place));
}

/* Tell the sink if a cell would replace another value. */
static enum err compare_cell(struct cli_held *held, const struct cli_held_cell *cell,
                             struct line_field other, const struct cli_held_sink *sink)
{
    struct line_field field = field_of(held, cell);

    if (cli_held_hash(&field) == cli_held_hash(&other))
        return ERR_OK;
    make_row(held, cell, 1);
    return sink->differs(
        sink->ctx, &(struct cli_held_difference){&held->row, &held->origins[cell->row], other});
}

static enum err index_places(struct cli_held *held, const struct cli_held_sink *sink)
{
    enum err err = key_index_reserve(&held->places, held->cell_count);

    for (uint32_t at = 0; at < held->cell_count && err == ERR_OK; at++) {
        struct cli_held_cell *cell = &held->cells[at];
        uint32_t first = find_place(held, &cell->place);

        if (first == KEY_INDEX_NONE) {
            key_index_add(&held->places, key_hash(&cell->place, sizeof cell->place), at);
        } else {
            held->cells[first].last = at;
            if (held->origins[cell->row].is_doubtful)
                err = compare_cell(held, cell, field_of(held, &held->cells[first]), sink);
        }
    }
    return err;
}

static bool is_nan(enum field_type type, uint64_t bits)
{
    return type == FIELD_FLOAT && isnan(float_from_bits(bits));
}

static enum err compare_place(struct group *group, const struct place *place,
                              const struct millrace_value *value)
{
    struct cli_held *held = group->held;
    struct line_field stored = {.type = (enum field_type)value->type, .bits = value->as.u};
    uint32_t first = find_place(held, place);
    struct cli_held_cell *cell;

    if (first == KEY_INDEX_NONE)
        return ERR_OK;
    if (stored.type == FIELD_BOOL)
        stored.bits = value->as.b != 0;
    if (stored.type == FIELD_STRING)
        stored.text = (struct slice){value->as.s.data, value->as.s.size};
    cell = &held->cells[held->cells[first].last];
    if (held->origins[cell->row].has_vague_nan && is_nan(cell->type, cell->bits) &&
        is_nan(stored.type, stored.bits))
        cell->bits = stored.bits;
    return compare_cell(held, cell, stored, group->sink);
}

/* The columns are the time, the tags and the fields, in that order. */
static enum err compare_row(struct group *group, const struct millrace_result *part, size_t row)
{
    const uint32_t *fields = (const void *)group->part.data;
    size_t columns = millrace_result_columns(part), column = 0, count = 0, size;
    struct place place = {.time_ns = result_time_ns(part, row)};
    struct tag tags[TAG_COUNT_MAX];
    struct millrace_value value;
    char key[KEY_SIZE_MAX];
    enum err err = ERR_OK;

    for (; column < columns && millrace_result_kind(part, column) != MILLRACE_FIELD; column++) {
        if (millrace_result_kind(part, column) == MILLRACE_TAG && count < TAG_COUNT_MAX &&
            millrace_result_get(part, row, column, &value) && value.as.s.size > 0)
            tags[count++] =
                (struct tag){slice_from_text(value.name), {value.as.s.data, value.as.s.size}};
    }
    size = key_write(DATABASE, slice_from_text(group->table), tags, count, key, sizeof key);
    place.series = find(&group->held->series_keys, key, size);
    for (; column < columns && place.series != KEY_MAP_NONE && err == ERR_OK; column++) {
        place.field = fields[column];
        if (place.field != KEY_MAP_NONE && millrace_result_get(part, row, column, &value))
            err = compare_place(group, &place, &value);
    }
    return err;
}

static int compare_part(void *ctx, const struct millrace_result *part)
{
    struct group *group = ctx;
    enum err err = ERR_OK;

    bytes_clear(&group->part);
    for (size_t column = 0; column < millrace_result_columns(part); column++) {
        const char *name = millrace_result_name(part, column);
        uint32_t field = find(&group->held->field_names, name, strlen(name) + 1);

        bytes_put(&group->part, &field, sizeof field);
    }
    if (group->part.failed)
        err = err_set(ERR_NO_MEMORY, "the columns of stored rows");
    for (size_t row = 0; row < millrace_result_rows(part) && err == ERR_OK; row++)
        err = compare_row(group, part, row);
    if (err != ERR_OK)
        err_save(&group->failure, err);
    return err != ERR_OK;
}

/* ---- Groups -------------------------------------------------------------------------------- */

static void begin_group(struct group *group, const struct key_parts *first)
{
    (void)snprintf(group->table, sizeof group->table, "%.*s", (int)first->table.size,
                   first->table.data);
    group->range = CLI_VACANCY_NEVER;
    group->pattern_size = group->field_count = group->condition_count = 0;
    group->number++;
    for (size_t i = 0; i < first->tag_count && i < CONDITIONS_MAX; i++) {
        struct condition *condition = &group->conditions[group->condition_count++];

        (void)snprintf(condition->tag, sizeof condition->tag, "%.*s", (int)first->tags[i].name.size,
                       first->tags[i].name.data);
        bytes_clear(&condition->pattern);
        condition->is_dropped = false;
        condition->last = (struct slice){"", 0};
    }
}

/* A node looks a list of such plain words up in a set (storage/catalog/pattern.h). */
static void list_value(struct group *group, struct condition *condition, struct slice value)
{
    condition->is_dropped |= value.size == 0 || value.size > VALUE_SIZE_MAX ||
                             memchr(value.data, '\0', value.size) != NULL;
    if (condition->is_dropped || slice_equal(condition->last, value))
        return;
    condition->last = value;
    group->pattern_size -= condition->pattern.size;
    for (size_t i = 0; i < value.size; i++) {
        if (value.data[i] > 0 && ispunct((unsigned char)value.data[i]))
            bytes_put_u8(&condition->pattern, '\\');
        bytes_put_u8(&condition->pattern, (uint8_t)value.data[i]);
    }
    bytes_put_u8(&condition->pattern, '|');
    group->pattern_size += condition->pattern.size;
}

static void add_series(struct group *group, uint32_t series, const struct key_parts *parts)
{
    const struct cli_held *held = group->held;

    cli_vacancy_widen(&group->range, held->series[series].range);
    for (uint32_t i = 0; i < group->condition_count; i++)
        list_value(group, &group->conditions[i], key_tag(parts, group->conditions[i].tag));
    for (uint32_t at = held->series[series].last_cell; at != NONE; at = held->cells[at].previous) {
        uint32_t field = held->cells[at].place.field;

        if (group->named[field] != group->number && group->field_count++ < QUERY_FIELDS_MAX)
            group->fields[group->field_count - 1] = held->field_names.keys[field].data;
        group->named[field] = group->number;
    }
}

/* A node refuses a condition that seems to be a slip, such as one on Host if the table has host.
 * Returns ERR_OK if one of these tags is indeed new, since the site then has none of the series. */
static enum err check_refusal(struct millrace *m, const struct millrace_query *query)
{
    struct bytes tags = {0};
    struct err_note refusal;
    size_t found = 0;
    enum err err;

    err_save(&refusal, err_set(ERR_INVALID, "%s", millrace_last_error(m)));
    err = cli_columns_tags(m, query->timeout_ms, slice_from_text(query->table), &tags);
    for (struct reader reader = reader_on(bytes_text(&tags).data, tags.size);
         err == ERR_OK && reader_left(&reader) > 0;) {
        struct slice tag;

        tag.data = reader_string(&reader, tags.size, &tag.size);
        for (size_t i = 0; i < query->where_count; i++)
            found += slice_is(tag, query->where[i].tag);
    }
    bytes_fini(&tags);
    return err == ERR_OK && found == query->where_count ? err_restore(&refusal) : err;
}

static enum err scan_group(struct group *group, struct millrace *m, uint32_t timeout_ms)
{
    struct millrace_condition where[CONDITIONS_MAX];
    struct millrace_query query = {
        .table = group->table,
        .fields = group->fields,
        .field_count = group->field_count <= QUERY_FIELDS_MAX ? group->field_count : 0,
        .where = where,
        .timeout_ms = timeout_ms};
    enum millrace_code code;

    cli_vacancy_restrict(&query, group->range);
    for (uint32_t i = 0; i < group->condition_count; i++) {
        struct bytes *pattern = &group->conditions[i].pattern;

        if (group->conditions[i].is_dropped || pattern->failed)
            continue;
        pattern->data[pattern->size - 1] = '\0';
        where[query.where_count++] = (struct millrace_condition){group->conditions[i].tag, "=~",
                                                                 (const char *)pattern->data};
    }
    code =
        query_scan(m, &(struct continuity){.allows_rollback = true}, &query, compare_part, group);
    if (group->failure.code != ERR_OK)
        return err_restore(&group->failure);
    if (code == MILLRACE_INVALID)
        return check_refusal(m, &query);
    return code == MILLRACE_OK || code == MILLRACE_NOT_FOUND
               ? ERR_OK
               : err_set((enum err)code, "%s", millrace_last_error(m));
}

/* An element of the order in which series are scanned. */
struct ordered {
    struct slice table_key;
    uint32_t series;
};

/* Neighbors in the input have similar ranges, so they stay together. */
static int compare_ordered(const void *left, const void *right)
{
    const struct ordered *a = left, *b = right;
    int order = slice_compare(a->table_key, b->table_key);

    return order != 0 ? order : (a->series > b->series) - (a->series < b->series);
}

static enum err scan_groups(struct group *group, struct ordered *order, struct millrace *m,
                            uint32_t timeout_ms)
{
    const struct cli_held *held = group->held;
    enum err err = ERR_OK;
    uint32_t count = 0;
    bool is_open = false;

    for (uint32_t i = 0; i < held->series_keys.count; i++)
        if (held->series[i].last_cell != NONE)
            order[count++] =
                (struct ordered){{held->series_keys.keys[i].data, held->series[i].table_size}, i};
    qsort(order, count, sizeof *order, compare_ordered);
    for (uint32_t i = 0; i < count && err == ERR_OK; i++) {
        struct key_parts parts;

        parse_series(held, order[i].series, &parts);
        if (!is_open)
            begin_group(group, &parts);
        add_series(group, order[i].series, &parts);
        is_open = i + 1 < count && group->pattern_size < GROUP_SIZE_MAX &&
                  slice_equal(order[i].table_key, order[i + 1].table_key);
        if (!is_open)
            err = scan_group(group, m, timeout_ms);
    }
    return err;
}

enum err cli_held_compare(struct cli_held *held, struct millrace *m, uint32_t timeout_ms,
                          const struct cli_held_sink *sink)
{
    struct group group = {.held = held, .sink = sink};
    struct ordered *order = calloc(held->series_keys.count + 1, sizeof *order);
    enum err err;

    CHECK(held->places.used == 0);
    group.named = calloc(held->field_names.count + 1, sizeof *group.named);
    if (order == NULL || group.named == NULL)
        err = err_set(ERR_NO_MEMORY, "the series that await a comparison");
    else if ((err = index_places(held, sink)) == ERR_OK)
        err = scan_groups(&group, order, m, timeout_ms);
    for (uint32_t i = 0; i < CONDITIONS_MAX; i++)
        bytes_fini(&group.conditions[i].pattern);
    bytes_fini(&group.part);
    free(group.named);
    free(order);
    return err;
}
