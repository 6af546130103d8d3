#include "storage/aggregate/summary.h"

#include <stdlib.h>

#include "storage/aggregate/summary_state.h"
#include "storage/base/check.h"
#include "storage/base/key_index.h"

enum {
    STATE_ALIGN = 16,
    CELLS_FIRST = 4,
    CELLS_KEPT = 64,  /* Arrays for more cells are freed when the cells are removed. */
    INDEX_BYTES = 32, /* The index's memory for one group, even while it grows. */
    CELL_WORK = 16,   /* A cell costs about as much as this many values. */
};
#define NONE UINT32_MAX

struct group {
    uint32_t key_at, key_size;
    uint32_t newest;              /* The cell that was added last, or NONE. */
    uint32_t recent;              /* The cell that was used last, or NONE. */
    struct summary_window window; /* That of `recent`. */
};

/* Its states follow it. */
struct cell {
    int64_t start_ns;
    uint32_t group;
    uint32_t older; /* The cell that was added to the group before, or NONE. */
};

struct summary {
    struct summary_context context;
    struct summary_slot *slots; /* Owned, as is `calls`, into which they point. */
    uint32_t *calls;
    uint32_t slot_count;

    struct summary_buffer groups, keys;
    uint32_t group_count;
    struct key_index group_index;

    uint8_t *cells; /* Owned. Each has `cell_size` bytes. */
    size_t cell_size;
    uint32_t cell_count, cell_capacity;
    uint32_t *index; /* Owned: a hash table of cells, with two slots for each that fits. */

    struct summary_buffer order; /* Once results are read: the numbers of the cells, sorted. */
    uint32_t finished;

    /* The values of a run that had gaps or another type. */
    int64_t times_ns[SUMMARY_RUN_MAX];
    uint64_t bits[SUMMARY_RUN_MAX];
    uint32_t rows[SUMMARY_RUN_MAX];
};

static struct group *group_at(const struct summary *summary, uint32_t at)
{
    return (struct group *)(void *)summary->groups.data + at;
}

static struct cell *cell_at(const struct summary *summary, uint32_t at)
{
    return (struct cell *)(void *)(summary->cells + at * summary->cell_size);
}

static void *state_of(struct cell *cell, const struct summary_slot *slot)
{
    return (uint8_t *)cell + slot->offset;
}

/* ---- Lifetime ------------------------------------------------------------------------------ */

static const struct summary_kind *kind_of(enum summary_function function)
{
    switch (function) {
    case SUMMARY_DISTINCT:
    case SUMMARY_COUNT_DISTINCT:
    case SUMMARY_MODE:
        return &summary_tally_kind;
    case SUMMARY_MEDIAN:
    case SUMMARY_PERCENTILE:
        return &summary_ranks_kind;
    case SUMMARY_STDDEV:
        return &summary_sums_moments;
    case SUMMARY_INTEGRAL:
        return &summary_steps_areas;
    case SUMMARY_INCREASE:
        return &summary_steps_increases;
    case SUMMARY_COUNT:
    case SUMMARY_SUM:
    case SUMMARY_MEAN:
        return &summary_sums_totals;
    default:
        return &summary_best_kind;
    }
}

/* Only ranks are costly enough to be shared. */
static bool share_state(const struct summary_call *a, const struct summary_call *b)
{
    return a->field == b->field && a->type == b->type &&
           kind_of(a->function) == &summary_ranks_kind &&
           kind_of(b->function) == &summary_ranks_kind;
}

static void make_slots(struct summary *summary)
{
    const struct summary_plan *plan = summary->context.plan;
    bool placed[SUMMARY_CALLS_MAX] = {0};
    uint32_t *calls = summary->calls;

    summary->cell_size = sizeof(struct cell);
    for (uint32_t i = 0; i < plan->call_count; i++) {
        struct summary_slot slot = {.kind = kind_of(plan->calls[i].function),
                                    .call = plan->calls[i],
                                    .calls = calls,
                                    .offset = summary->cell_size,
                                    .context = &summary->context};

        if (placed[i])
            continue;
        for (uint32_t other = i; other < plan->call_count; other++) {
            if (other == i || share_state(&slot.call, &plan->calls[other])) {
                calls[slot.call_count++] = other;
                placed[other] = true;
            }
        }
        calls += slot.call_count;
        summary->cell_size += (slot.kind->size + STATE_ALIGN - 1) / STATE_ALIGN * STATE_ALIGN;
        summary->slots[summary->slot_count++] = slot;
    }
}

enum err summary_new(const struct summary_plan *plan, struct summary_memory *memory,
                     struct summary **ret_summary)
{
    struct summary_context context = {.plan = plan, .memory = memory};
    struct summary *summary;
    enum err err = summary_state_charge(
        &context, sizeof *summary + plan->aux_count * sizeof *context.aux +
                      plan->call_count * (sizeof *summary->slots + sizeof *summary->calls));

    CHECK(plan->call_count > 0);
    CHECK(plan->call_count <= SUMMARY_CALLS_MAX);
    if (err != ERR_OK)
        return err;
    summary = calloc(1, sizeof *summary);
    if (summary == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for the functions of a query");
    summary->context = context;
    summary->context.aux = calloc(plan->aux_count + 1, sizeof *context.aux);
    summary->slots = calloc(plan->call_count, sizeof *summary->slots);
    summary->calls = calloc(plan->call_count, sizeof *summary->calls);
    if (summary->context.aux == NULL || summary->slots == NULL || summary->calls == NULL) {
        summary_free(summary);
        return err_set(ERR_NO_MEMORY, "no memory for the functions of a query");
    }
    make_slots(summary);
    for (uint32_t i = 0; i < plan->call_count; i++) {
        uint64_t seed;

        if (plan->calls[i].function != SUMMARY_SAMPLE)
            continue;
        rand_entropy(&seed, sizeof seed);
        rand_init(&summary->context.rand, seed);
    }
    *ret_summary = summary;
    return ERR_OK;
}

/* Free what the states of a cell own, and leave them empty. */
static void empty_cell(struct summary *summary, struct cell *cell)
{
    for (uint32_t i = 0; i < summary->slot_count; i++) {
        const struct summary_slot *slot = &summary->slots[i];

        if (slot->kind->fini != NULL)
            slot->kind->fini(slot, state_of(cell, slot));
    }
    memset(cell + 1, 0, summary->cell_size - sizeof *cell);
}

static size_t index_size(uint32_t cell_capacity)
{
    return (size_t)cell_capacity * 2 * sizeof(uint32_t);
}

/* Remove all cells, which are empty. */
static void remove_cells(struct summary *summary)
{
    struct summary_context *context = &summary->context;

    for (uint32_t i = 0; i < summary->cell_count; i++) {
        struct group *group = group_at(summary, cell_at(summary, i)->group);

        group->newest = group->recent = NONE;
    }
    summary->cell_count = summary->finished = summary->order.size = 0;
    if (summary->cell_capacity > CELLS_KEPT) {
        summary_state_free(context, summary->cells, summary->cell_capacity * summary->cell_size);
        summary_state_free(context, summary->index, index_size(summary->cell_capacity));
        summary->cells = NULL;
        summary->index = NULL;
        summary->cell_capacity = 0;
    } else if (summary->cell_capacity > 0) {
        memset(summary->index, 0xff, index_size(summary->cell_capacity));
    }
}

void summary_free(struct summary *summary)
{
    if (summary == NULL)
        return;
    for (uint32_t i = 0; i < summary->cell_count; i++)
        empty_cell(summary, cell_at(summary, i));
    free(summary->order.data);
    free(summary->index);
    free(summary->cells);
    key_index_fini(&summary->group_index);
    free(summary->keys.data);
    free(summary->groups.data);
    free(summary->calls);
    free(summary->slots);
    free(summary->context.aux);
    free(summary->context.keys.data);
    free(summary->context.candidates.data);
    bytes_fini(&summary->context.scratch);
    bytes_fini(&summary->context.part);
    bytes_fini(&summary->context.head);
    free(summary);
}

uint64_t summary_bytes(const struct summary *summary)
{
    return summary->context.used;
}

/* ---- Groups and cells ---------------------------------------------------------------------- */

static struct slice key_of(const void *owner, uint32_t at)
{
    const struct summary *summary = owner;
    const struct group *group = group_at(summary, at);

    if (group->key_size == 0)
        return (struct slice){"", 0};
    return (struct slice){(const char *)summary->keys.data + group->key_at, group->key_size};
}

enum err summary_group(struct summary *summary, struct slice key, uint32_t *ret_group)
{
    struct group group = {summary->keys.size, (uint32_t)key.size, NONE, NONE, {0, 0}};
    uint64_t hash = key_hash(key.data, key.size);
    uint32_t at = key_index_find(&summary->group_index, summary, key_of, key, hash);

    if (at == KEY_INDEX_NONE) {
        enum err err = summary_state_charge(&summary->context, INDEX_BYTES);

        if (err == ERR_OK)
            err = key_index_reserve(&summary->group_index, 1);
        if (err == ERR_OK)
            err = summary_state_append(&summary->context, &summary->keys, key.data, key.size);
        if (err == ERR_OK)
            err = summary_state_append(&summary->context, &summary->groups, &group, sizeof group);
        if (err != ERR_OK)
            return err;
        at = summary->group_count++;
        key_index_add(&summary->group_index, hash, at);
    }
    *ret_group = at;
    return ERR_OK;
}

/* The slot of the index that has a cell, or the empty one where it belongs. */
static uint32_t *find_cell(const struct summary *summary, uint32_t group, int64_t start_ns)
{
    size_t count = (size_t)summary->cell_capacity * 2;
    size_t at = (size_t)((rand_mix((uint64_t)start_ns + rand_mix(group)) >> 32) * count >> 32);

    for (;; at = at + 1 == count ? 0 : at + 1) {
        const struct cell *cell;

        if (summary->index[at] == NONE)
            return &summary->index[at];
        cell = cell_at(summary, summary->index[at]);
        if (cell->start_ns == start_ns && cell->group == group)
            return &summary->index[at];
    }
}

static enum err grow_cells(struct summary *summary)
{
    uint32_t old = summary->cell_capacity, capacity = old + old / 2 + CELLS_FIRST;
    enum err err;

    if (capacity > INT32_MAX)
        return err_set(ERR_LIMIT, "a function has more than %u windows in all groups", old);
    err = summary_state_resize(&summary->context, &summary->cells, old * summary->cell_size,
                               (uint64_t)capacity * summary->cell_size);
    if (err == ERR_OK)
        err = summary_state_resize(&summary->context, &summary->index, index_size(old),
                                   index_size(capacity));
    if (err != ERR_OK)
        return err;
    summary->cell_capacity = capacity;
    memset(summary->index, 0xff, index_size(capacity));
    for (uint32_t i = 0; i < summary->cell_count; i++)
        *find_cell(summary, cell_at(summary, i)->group, cell_at(summary, i)->start_ns) = i;
    return ERR_OK;
}

/* Make the window of a time the group's current one. `recent` is NONE if it has no cell yet. */
static inline struct group *go_to(struct summary *summary, uint32_t at, int64_t time_ns)
{
    struct group *group = group_at(summary, at);

    if (group->recent == NONE || time_ns < group->window.start_ns ||
        time_ns > group->window.last_ns) {
        group->window = summary_plan_window(summary->context.plan, time_ns);
        group->recent =
            group->newest == NONE ? NONE : *find_cell(summary, at, group->window.start_ns);
    }
    return group;
}

/* Add the cell of the group's current window. */
static enum err add_cell(struct summary *summary, uint32_t at)
{
    struct group *group = group_at(summary, at);
    enum err err = summary->cell_count == summary->cell_capacity ? grow_cells(summary) : ERR_OK;
    struct cell *cell;

    if (err != ERR_OK)
        return err;
    *find_cell(summary, at, group->window.start_ns) = summary->cell_count;
    cell = memset(cell_at(summary, summary->cell_count), 0, summary->cell_size);
    *cell = (struct cell){group->window.start_ns, at, group->newest};
    group->newest = group->recent = summary->cell_count++;
    return ERR_OK;
}

/* ---- Adding rows --------------------------------------------------------------------------- */

/* The values that a call gets from some rows. There may be none. */
static struct summary_run run_of(struct summary *summary, const struct summary_call *call,
                                 uint32_t start, uint32_t count)
{
    const struct summary_rows *rows = summary->context.rows;
    const struct points *field = &rows->fields[call->field];
    struct summary_run run = {0, summary->times_ns, summary->bits, field->text, summary->rows, 0};

    if (field->type == 0 || (field->type != call->type && (!field_type_is_number(field->type) ||
                                                           !field_type_is_number(call->type))))
        return run;
    if (field->type == call->type && memchr(field->present + start, 0, count) == NULL)
        return (struct summary_run){
            count, rows->times_ns + start, field->bits + start, field->text, NULL, start};
    for (uint32_t row = start; row < start + count; row++) {
        summary->times_ns[run.count] = rows->times_ns[row];
        summary->bits[run.count] = field->bits[row];
        summary->rows[run.count] = row;
        run.count += field->present[row] != 0;
    }
    for (uint32_t i = 0; field->type != call->type && i < run.count; i++)
        summary->bits[i] = points_cast(field->type, call->type, summary->bits[i]);
    return run;
}

/* How many of the ascending times are at most `last_ns`. The first one is. */
static uint32_t count_until(const int64_t *times_ns, uint32_t count, int64_t last_ns)
{
    uint32_t inside = 0, outside = count - 1;

    if (times_ns[outside] <= last_ns)
        return count;
    while (outside - inside > 1) {
        uint32_t middle = inside + (outside - inside) / 2;
        bool is_inside = times_ns[middle] <= last_ns;

        inside = is_inside ? middle : inside;
        outside = is_inside ? outside : middle;
    }
    return outside;
}

/* Go to the window of row `start`, and return how many rows before `end` make up a run in it. */
static uint32_t enter_window(struct summary *summary, uint32_t start, uint32_t end)
{
    const struct summary_rows *rows = summary->context.rows;
    const struct group *group = go_to(summary, rows->group, rows->times_ns[start]);

    summary->context.window_ns = group->window.start_ns;
    return count_until(rows->times_ns + start,
                       end - start < SUMMARY_RUN_MAX ? end - start : SUMMARY_RUN_MAX,
                       group->window.last_ns);
}

/* Find the state of a slot in the group's current window, whose cell may have to be added. */
static inline enum err find_state(struct summary *summary, const struct summary_slot *slot,
                                  void **ret_state)
{
    uint32_t at = summary->context.rows->group;
    enum err err = group_at(summary, at)->recent == NONE ? add_cell(summary, at) : ERR_OK;

    if (err == ERR_OK)
        *ret_state = state_of(cell_at(summary, group_at(summary, at)->recent), slot);
    return err;
}

static inline enum err add_run(struct summary *summary, const struct summary_slot *slot,
                               uint32_t start, uint32_t count)
{
    struct summary_run run = run_of(summary, &slot->call, start, count);
    void *state = NULL;
    enum err err = run.count > 0 ? find_state(summary, slot, &state) : ERR_OK;

    return state != NULL ? slot->kind->add(slot, state, &run) : err;
}

/* Give each window before that of a point its share of the area under the line to that point. */
static enum err cross_windows(struct summary *summary, const struct summary_slot *slot,
                              int64_t time_ns, double value)
{
    const struct summary_line *line = summary_state_line(slot);

    while (line->has_point) {
        int64_t last_ns =
            go_to(summary, summary->context.rows->group, line->time_ns)->window.last_ns;
        void *state = NULL;
        enum err err = last_ns < time_ns ? find_state(summary, slot, &state) : ERR_OK;

        if (state == NULL)
            return err;
        summary_steps_extend(slot, state, time_ns, value, last_ns + 1);
    }
    return ERR_OK;
}

/* Add rows between two markers to an integral. */
static enum err add_line(struct summary *summary, const struct summary_slot *slot, uint32_t start,
                         uint32_t end)
{
    const struct summary_rows *rows = summary->context.rows;
    enum err err = ERR_OK;

    while (start < end && err == ERR_OK) {
        struct summary_run point = run_of(summary, &slot->call, start, 1);
        uint32_t count = 1;

        if (point.count > 0)
            err = cross_windows(summary, slot, rows->times_ns[start],
                                points_number(slot->call.type, point.bits[0]));
        if (point.count > 0 && err == ERR_OK) {
            count = enter_window(summary, start, end);
            err = add_run(summary, slot, start, count);
        }
        start += count;
    }
    return err;
}

static enum err add_integral(struct summary *summary, const struct summary_slot *slot)
{
    const struct summary_rows *rows = summary->context.rows;
    const struct points *markers =
        slot->call.marker > 0 ? &rows->fields[slot->call.marker - 1] : NULL;
    uint32_t start = rows->start, end = start + rows->count;
    const uint8_t *marker;
    enum err err = ERR_OK;

    CHECK(rows->fields != NULL);
    while (markers != NULL && markers->type != 0 && err == ERR_OK &&
           (marker = memchr(markers->present + start, 1, end - start)) != NULL) {
        uint32_t row = (uint32_t)(marker - markers->present);

        err = add_line(summary, slot, start, row);
        if (run_of(summary, &slot->call, row, 1).count == 0)
            summary_state_line(slot)->has_point = false;
        if (err == ERR_OK)
            err = add_line(summary, slot, row, row + 1);
        start = row + 1;
    }
    return err == ERR_OK ? add_line(summary, slot, start, end) : err;
}

static enum err take_counted(const void *arg, const struct counter_step *step)
{
    const struct summary_slot *slot = arg;
    struct summary *summary = CONTAINER_OF(slot->context, struct summary, context);
    struct group *group = group_at(summary, slot->context->rows->group), current = *group;
    void *state = NULL;
    enum err err;

    (void)go_to(summary, slot->context->rows->group, step->time_ns);
    if (step->corrects && step->spike_ns < group->window.start_ns)
        return err_set(ERR_INVALID, "a spike ends in a later window");
    err = find_state(summary, slot, &state);
    group->recent = current.recent; /* The other calls go on in their window. */
    group->window = current.window;
    return err == ERR_OK ? summary_steps_count(slot, state, step) : err;
}

struct counter_sink summary_state_sink(const struct summary_slot *slot)
{
    return (struct counter_sink){take_counted, slot};
}

enum err summary_end_counter(struct summary *summary, uint32_t group, uint32_t call,
                             struct counter *counter, const struct counter_level *after,
                             uint32_t after_count)
{
    const struct summary_slot *slot = summary->slots;
    struct summary_rows rows = {.group = group};
    enum err err;

    CHECK(summary->context.plan->calls[call].function == SUMMARY_INCREASE);
    while (slot->calls[0] != call)
        slot++;
    summary->context.rows = &rows;
    group_at(summary, group)->recent = NONE;
    err = counter_add_levels(counter, after, after_count, summary_state_sink(slot));
    if (err == ERR_OK)
        err = counter_end(counter, summary_state_sink(slot));
    summary->context.rows = NULL;
    return err;
}

enum err summary_add(struct summary *summary, const struct summary_rows *rows)
{
    uint32_t start = rows->start, end = start + rows->count, others = 0;
    enum err err = ERR_OK;

    DCHECK(summary->order.size == 0);
    summary->context.rows = rows;
    summary->context.has_series = false;
    if (summary->context.plan->start_count > 0) /* The current window may have ended since. */
        group_at(summary, rows->group)->recent = NONE;
    for (uint32_t i = 0; i < summary->slot_count && err == ERR_OK; i++) {
        if (summary->slots[i].kind == &summary_steps_areas)
            err = add_integral(summary, &summary->slots[i]);
        else
            others++;
    }
    while (others > 0 && start < end && err == ERR_OK) {
        uint32_t count = enter_window(summary, start, end);

        for (uint32_t i = 0; i < summary->slot_count && err == ERR_OK; i++) {
            if (summary->slots[i].kind != &summary_steps_areas)
                err = add_run(summary, &summary->slots[i], start, count);
        }
        start += count;
    }
    return err;
}

void summary_remove(struct summary *summary, uint32_t group, int64_t time_ns)
{
    uint32_t at = go_to(summary, group, time_ns)->recent;

    if (at != NONE)
        empty_cell(summary, cell_at(summary, at));
}

bool summary_can_exclude(const struct summary *summary)
{
    enum summary_function function = summary->slots->call.function;

    return summary->slot_count == 1 && function >= SUMMARY_TOP && function <= SUMMARY_MAX &&
           function != SUMMARY_SAMPLE;
}

bool summary_excludes(struct summary *summary, uint32_t group, int64_t first_ns, int64_t last_ns,
                      uint64_t min, uint64_t max)
{
    const struct summary_slot *slot = summary->slots;

    DCHECK(summary_can_exclude(summary));
    for (;;) {
        const struct group *own = go_to(summary, group, first_ns);

        if (own->recent == NONE ||
            !summary_best_excludes(slot, state_of(cell_at(summary, own->recent), slot), first_ns,
                                   min, max))
            return false;
        if (own->window.last_ns >= last_ns)
            return true;
        first_ns = own->window.last_ns + 1;
    }
}

/* ---- Parts --------------------------------------------------------------------------------- */

static enum err encode_cell(struct summary *summary, struct cell *cell)
{
    struct bytes *head = &summary->context.head;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < summary->slot_count && err == ERR_OK; i++) {
        const struct summary_slot *slot = &summary->slots[i];

        bytes_clear(head);
        bytes_put_u64(head, (uint64_t)cell->start_ns);
        bytes_put_varint(head, i);
        err = slot->kind->put(slot, state_of(cell, slot));
    }
    empty_cell(summary, cell);
    return err;
}

enum err summary_encode(struct summary *summary, summary_part_cb take, void *arg)
{
    struct summary_context *context = &summary->context;
    enum err err = ERR_OK;

    context->take_part = take;
    context->arg = arg;
    for (uint32_t group = 0; group < summary->group_count && err == ERR_OK; group++) {
        context->group = key_of(summary, group);
        context->has_group = false;
        for (uint32_t at = group_at(summary, group)->newest; at != NONE && err == ERR_OK;
             at = cell_at(summary, at)->older)
            err = encode_cell(summary, cell_at(summary, at));
    }
    if (err != ERR_OK)
        return err;
    remove_cells(summary);
    return summary_state_flush(context);
}

static enum err merge_record(struct summary *summary, struct reader *reader, uint32_t *group)
{
    uint64_t size = reader_varint(reader), number;
    const struct summary_slot *slot;
    const struct group *own;
    int64_t start_ns;
    enum err err = ERR_OK;

    reader->bad |= size == 0 ? *group == NONE : size - 1 > ORDER_KEY_MAX;
    if (size > 0 && !reader->bad) {
        struct slice key = {(const char *)reader_take(reader, (size_t)size - 1), (size_t)size - 1};

        err = reader->bad ? ERR_OK : summary_group(summary, key, group);
    }
    start_ns = (int64_t)reader_u64(reader);
    number = reader_varint(reader);
    reader->bad |= number >= summary->slot_count;
    if (err != ERR_OK || reader->bad)
        return err;
    slot = &summary->slots[number];
    reader->bad = slot->call.type == 0;
    own = go_to(summary, *group, start_ns);
    if (own->recent == NONE)
        err = add_cell(summary, *group);
    if (err != ERR_OK || reader->bad)
        return err;
    return slot->kind->merge(slot, state_of(cell_at(summary, own->recent), slot), reader);
}

enum err summary_merge(struct summary *summary, struct slice part)
{
    struct reader reader = reader_on(part.data, part.size);
    uint32_t group = NONE;
    enum err err = ERR_OK;

    DCHECK(summary->order.size == 0);
    while (reader_left(&reader) > 0 && err == ERR_OK)
        err = merge_record(summary, &reader, &group);
    if (reader.bad)
        return err_set(ERR_INVALID, "a shard returned a malformed partial result");
    return err;
}

/* ---- Results ------------------------------------------------------------------------------- */

static int compare_groups(const void *left, const void *right, void *summary)
{
    return slice_compare(key_of(summary, *(const uint32_t *)left),
                         key_of(summary, *(const uint32_t *)right));
}

static int compare_cells(const void *left, const void *right, void *summary)
{
    int64_t a = cell_at(summary, *(const uint32_t *)left)->start_ns;
    int64_t b = cell_at(summary, *(const uint32_t *)right)->start_ns;

    return (a > b) - (a < b);
}

/* List the cells of a group by time, and return their number. They were mostly added in that order,
 * or in the reverse one. */
static uint32_t list_cells(struct summary *summary, uint32_t group, uint32_t *list)
{
    uint32_t count = 0, descents = 0;

    for (uint32_t at = group_at(summary, group)->newest; at != NONE;
         at = cell_at(summary, at)->older) {
        descents += count > 0 && compare_cells(&list[count - 1], &at, summary) > 0;
        list[count++] = at;
    }
    if (descents > 0)
        qsort_r(list, count, sizeof *list, compare_cells, summary);
    return count;
}

static enum err sort_cells(struct summary *summary)
{
    uint64_t count = (uint64_t)summary->cell_count + summary->group_count;
    enum err err =
        summary_state_reserve(&summary->context, &summary->order, count * sizeof(uint32_t));
    uint32_t *cells = (uint32_t *)(void *)summary->order.data, *groups;

    if (err != ERR_OK)
        return err;
    groups = cells + summary->cell_count;
    for (uint32_t i = 0; i < summary->group_count; i++)
        groups[i] = i;
    qsort_r(groups, summary->group_count, sizeof *groups, compare_groups, summary);
    for (uint32_t i = 0; i < summary->group_count; i++)
        cells += list_cells(summary, groups[i], cells);
    summary->order.size = summary->cell_count * (uint32_t)sizeof *cells;
    return ERR_OK;
}

enum err summary_next(struct summary *summary, summary_result_cb take, void *arg, uint64_t *work)
{
    struct summary_context *context = &summary->context;
    struct cell *cell;
    enum err err = ERR_OK;

    if (summary->finished == summary->cell_count) {
        remove_cells(summary);
        return ERR_END;
    }
    if (summary->finished == 0)
        err = sort_cells(summary);
    if (err != ERR_OK)
        return err;
    cell = cell_at(summary, ((uint32_t *)(void *)summary->order.data)[summary->finished++]);
    context->take_result = take;
    context->arg = arg;
    context->work = CELL_WORK;
    context->result =
        (struct summary_result){.group = key_of(summary, cell->group),
                                .window = summary_plan_window(context->plan, cell->start_ns),
                                .aux = context->aux};
    for (uint32_t i = 0; i < summary->slot_count && err == ERR_OK; i++)
        err =
            summary->slots[i].kind->finish(&summary->slots[i], state_of(cell, &summary->slots[i]));
    empty_cell(summary, cell);
    *work += context->work;
    return err;
}
