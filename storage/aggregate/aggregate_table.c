#include "storage/aggregate/aggregate_table.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "storage/aggregate/aggregate_cell.h"
#include "storage/base/shown_name.h"
#include "storage/query/present.h"

/* ---- Memory -------------------------------------------------------------------------------- */

static enum err charge(struct aggregate *aggregate, uint64_t size)
{
    if (size > aggregate->memory_max || aggregate->memory > aggregate->memory_max - size)
        return err_set(
            ERR_LIMIT,
            "the aggregate has %" PRIu32 " groups, %" PRIu32 " rows and %" PRIu32
            " fields, and would need more than %" PRIu64
            " bytes: use wider windows, fewer tags, fewer fields or a shorter time range",
            aggregate->groups.count, aggregate->row_count, aggregate->field_count,
            aggregate->memory_max);
    aggregate->memory += size;
    aggregate->charged += size;
    return ERR_OK;
}

/* Make room for `count` elements in *array, by doubling it. New ones are not touched. */
static enum err grow(struct aggregate *aggregate, void *array, uint32_t *capacity, size_t size,
                     uint32_t count)
{
    uint32_t more = *capacity < 8 ? 8 : 2 * *capacity;
    uint8_t *old, *moved;
    enum err err;

    if (count <= *capacity)
        return ERR_OK;
    if (more < count) /* A shard's part. The others are about as large. */
        more = count + count / 8;
    err = charge(aggregate, (uint64_t)(more - *capacity) * size);
    if (err != ERR_OK)
        return err;
    memcpy(&old, array, sizeof old);
    moved = realloc(old, more * size);
    if (moved == NULL)
        return err_set(ERR_NO_MEMORY, "aggregate: no memory for %" PRIu32 " rows", more);
    memcpy(array, &moved, sizeof moved);
    *capacity = more;
    return ERR_OK;
}

/* ---- Groups, rows, fields, cells ------------------------------------------------------------ */

int64_t aggregate_table_window(const struct aggregate *aggregate, int64_t time_ns,
                               int64_t *ret_last_ns)
{
    int64_t every_ns = aggregate->query->every_ns;
    int64_t into;

    *ret_last_ns = INT64_MAX;
    if (every_ns == 0)
        return 0;
    into = time_ns % every_ns;
    if (into < 0)
        into += every_ns;
    into -= aggregate->shift_ns;
    if (into < 0)
        into += every_ns;
    if (time_ns <= INT64_MAX - (every_ns - 1 - into))
        *ret_last_ns = time_ns + (every_ns - 1 - into);
    return time_ns < INT64_MIN + into ? INT64_MIN : time_ns - into;
}

bool aggregate_table_next_tag(struct reader *key, struct tag *ret_tag)
{
    ret_tag->name = reader_slice(key, NAME_SIZE_MAX);
    if (ret_tag->name.size == 0)
        return false;
    ret_tag->value = reader_slice(key, TAG_VALUE_SIZE_MAX);
    return true;
}

static bool is_named(const struct query *query, struct slice name)
{
    for (uint32_t i = 0; i < query->group_count; i++)
        if (shown_name_is(name, slice_from_text(query->group_by[i])))
            return true;
    return false;
}

void aggregate_table_write_key(struct aggregate *aggregate, const struct key_parts *series)
{
    const struct query *query = aggregate->query;

    bytes_clear(&aggregate->key);
    if (!query->but) {
        for (uint32_t i = 0; i < query->group_count; i++) {
            struct slice value = key_tag(series, query->group_by[i]);

            bytes_put_string(&aggregate->key, value.data, value.size);
        }
        return;
    }
    for (size_t i = 0; i < series->tag_count; i++) {
        const struct tag *tag = &series->tags[i];

        if (tag->name.size == 0 || tag->value.size == 0 || is_named(query, tag->name))
            continue;
        bytes_put_string(&aggregate->key, tag->name.data, tag->name.size);
        bytes_put_string(&aggregate->key, tag->value.data, tag->value.size);
    }
    bytes_put_string(&aggregate->key, "", 0);
}

enum err aggregate_table_group(struct aggregate *aggregate, uint32_t *ret_group)
{
    const struct bytes *key = &aggregate->key;
    uint64_t hash = key_hash(key->data, key->size);
    size_t held = aggregate->arena.size;
    uint32_t group = key_map_find(&aggregate->groups, hash, key->data, key->size);

    if (key->failed)
        return err_set(ERR_NO_MEMORY, "aggregate: no memory for a group's tags");
    if (group == KEY_MAP_NONE) {
        enum err err = charge(aggregate, key->size);

        group = aggregate->groups.count;
        if (err == ERR_OK && group > 0 && group == aggregate->query->groups_max)
            err = err_set(ERR_LIMIT, "the aggregate has more than %" PRIu32 " groups", group);
        if (err == ERR_OK)
            err = grow(aggregate, &aggregate->latest, &aggregate->latest_capacity,
                       sizeof *aggregate->latest, group + 1);
        if (err != ERR_OK)
            return err;
        aggregate->latest[group] = (struct aggregate_latest){0};
        if (group == AGGREGATE_TABLE_MAX ||
            !key_map_add(&aggregate->groups, &aggregate->arena, hash, key->data, key->size))
            return err_set(ERR_NO_MEMORY, "aggregate: no memory for %" PRIu32 " groups", group + 1);
        err = charge(aggregate, aggregate->arena.size - held);
        if (err != ERR_OK)
            return err;
    }
    *ret_group = group;
    return ERR_OK;
}

static uint64_t row_hash(int64_t window, uint32_t group)
{
    uint64_t h = ((uint64_t)window ^ ((uint64_t)group << 32 | group)) * 0x9e3779b97f4a7c15;

    return (h ^ (h >> 29)) * 0xbf58476d1ce4e5b9;
}

/* The slot of a row, or the free slot where it belongs. There is always a free slot. */
static uint32_t find_slot(const struct aggregate *aggregate, int64_t window, uint32_t group)
{
    uint32_t mask = aggregate->slot_count - 1;
    uint32_t at = (uint32_t)(row_hash(window, group) >> 32) & mask;

    for (;; at = (at + 1) & mask) {
        uint32_t slot = aggregate->row_slots[at];

        if (slot == 0 || (aggregate->rows[slot - 1].window == window &&
                          aggregate->rows[slot - 1].group == group))
            return at;
    }
}

/* Bring the hash table up to date. */
static enum err hash_rows(struct aggregate *aggregate)
{
    uint32_t more = aggregate->slot_count == 0 ? 16 : aggregate->slot_count;

    while (more / 2 < aggregate->row_count)
        more *= 2;
    if (more > aggregate->slot_count) {
        uint32_t *slots;
        enum err err = charge(aggregate, (uint64_t)(more - aggregate->slot_count) * sizeof *slots);

        if (err != ERR_OK)
            return err;
        slots = calloc(more, sizeof *slots);
        if (slots == NULL)
            return err_set(ERR_NO_MEMORY, "aggregate: no memory for %" PRIu32 " rows", more / 2);
        free(aggregate->row_slots);
        aggregate->row_slots = slots;
        aggregate->slot_count = more;
        aggregate->hashed = 0;
    }
    while (aggregate->hashed < aggregate->row_count) {
        const struct aggregate_row *row = &aggregate->rows[aggregate->hashed++];

        aggregate->row_slots[find_slot(aggregate, row->window, row->group)] = aggregate->hashed;
    }
    return ERR_OK;
}

enum err aggregate_table_row(struct aggregate *aggregate, int64_t window, uint32_t group,
                             uint32_t *ret_row)
{
    struct aggregate_latest *latest = &aggregate->latest[group];
    bool is_later = latest->row == 0 || window > latest->window;
    enum err err = is_later ? ERR_OK : hash_rows(aggregate);
    uint32_t slot;

    if (err != ERR_OK)
        return err;
    slot = is_later ? 0 : aggregate->row_slots[find_slot(aggregate, window, group)];
    if (slot == 0) {
        if (aggregate->row_count >= AGGREGATE_TABLE_MAX)
            return err_set(ERR_LIMIT, "the aggregate has %" PRIu32 " rows: use wider windows",
                           aggregate->row_count);
        err = grow(aggregate, &aggregate->rows, &aggregate->row_capacity, sizeof *aggregate->rows,
                   aggregate->row_count + 1);
        if (err != ERR_OK)
            return err;
        aggregate->rows[aggregate->row_count] = (struct aggregate_row){window, group};
        slot = ++aggregate->row_count;
    }
    if (is_later)
        *latest = (struct aggregate_latest){window, slot};
    *ret_row = aggregate->row_last = slot - 1;
    return ERR_OK;
}

enum err aggregate_table_add_field(struct aggregate *aggregate, struct slice name,
                                   enum field_type type)
{
    struct aggregate_field field = {.name_size = name.size,
                                    .name_hash = (uint32_t)key_hash(name.data, name.size),
                                    .type = type};
    enum err err = grow(aggregate, &aggregate->fields, &aggregate->field_capacity, sizeof field,
                        aggregate->field_count + 1);

    if (err == ERR_OK)
        err = charge(aggregate, name.size + 1);
    if (err != ERR_OK)
        return err;
    field.name = malloc(name.size + 1);
    if (field.name == NULL)
        return err_set(ERR_NO_MEMORY, "aggregate: no memory for a field's name");
    memcpy(field.name, name.data, name.size);
    field.name[name.size] = '\0';
    aggregate->fields[aggregate->field_count++] = field;
    return ERR_OK;
}

enum err aggregate_table_make_cells(struct aggregate *aggregate, uint32_t field_at)
{
    struct aggregate_field *field = &aggregate->fields[field_at];
    enum err err;

    if (field->count == aggregate->row_count)
        return ERR_OK;
    err = grow(aggregate, &field->cells, &field->capacity, sizeof *field->cells,
               aggregate->row_count);
    if (err != ERR_OK)
        return err;
    memset(field->cells + field->count, 0,
           (aggregate->row_count - field->count) * sizeof *field->cells);
    field->count = aggregate->row_count;
    return ERR_OK;
}

enum err aggregate_table_make_runs(struct aggregate *aggregate, uint32_t more)
{
    return grow(aggregate, &aggregate->runs, &aggregate->run_capacity, sizeof *aggregate->runs,
                aggregate->run_count + more);
}

enum err aggregate_table_check(struct aggregate *aggregate)
{
    return charge(aggregate, 0);
}

enum err aggregate_table_combine(struct aggregate *aggregate, uint32_t field_at, uint32_t row,
                                 const struct aggregate_cell *cell)
{
    struct aggregate_field *field = &aggregate->fields[field_at];
    enum err err = aggregate_table_make_cells(aggregate, field_at);

    if (err == ERR_OK && aggregate->horizon_ns != INT64_MAX && cell->count > 0 &&
        field->cells[row].count > 0) {
        struct aggregate_cell *known = &field->cells[row];

        if (present_gives_way(aggregate->horizon_ns, cell->time_ns, known->time_ns))
            return ERR_OK;
        if (present_gives_way(aggregate->horizon_ns, known->time_ns, cell->time_ns))
            known->time_ns = INT64_MIN; /* So the other one replaces it. */
    }
    if (err == ERR_OK && aggregate_table_is_timed(aggregate, field->type))
        aggregate_timed_offer(aggregate->agg, field->type, &field->cells[row], cell->as.bits,
                              cell->time_ns);
    else if (err == ERR_OK)
        err = aggregate_cell_combine(aggregate->agg, field->type, &field->cells[row], cell,
                                     &aggregate->memory);
    return err == ERR_OK ? aggregate_table_check(aggregate) : err;
}
