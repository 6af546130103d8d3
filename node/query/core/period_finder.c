#include "node/query/core/period_finder.h"

#include "storage/base/check.h"
#include "storage/base/integers.h"
#include "storage/scan/scan_expression.h"

enum { PERIODS_FIRST = 64 };
#define NO_ROW UINT32_MAX

static const char WHAT[] = "the periods of run()";

struct key {
    int64_t until_ns; /* When its value stops holding. INT64_MIN if it has none. */
    uint32_t row;     /* Where that value is in the current run, or NO_ROW if it is `held`. */
    struct scan_value held;
    char *text; /* Owned: the memory of a held string. */
};

struct period_finder {
    struct job_memory *memory;
    struct period_rule rule;
    struct scan_limits limits;
    struct scan_expression *condition; /* Owned, or NULL. */
    uint32_t key_of[QUERY_FIELDS_MAX]; /* The key of each field of the condition. */

    struct period_list list; /* Its arrays are owned. */
    uint32_t capacity;
    char *text; /* Owned: the strings of the list, in its order. */
    uint32_t text_size, text_capacity;

    struct watermarks_end watermarks; /* Those of the current series. */
    const struct row_run *run;        /* The rows that are being added, or NULL. */
    int64_t until_ns;                 /* When the first of the keys stops holding. */
    uint8_t truth[SCAN_VECTOR_ROWS];  /* The condition, for the rows that have all keys. */
    uint64_t cells[QUERY_FIELDS_MAX];
    struct key keys[];
};

/* ---- The list ------------------------------------------------------------------------------ */

static bool are_equal(struct scan_value a, struct scan_value b)
{
    if (a.type != b.type)
        return false;
    if (a.type == FIELD_STRING)
        return a.size == b.size && memcmp(a.text, b.text, a.size) == 0;
    return a.type == FIELD_FLOAT ? a.number == b.number : a.bits == b.bits;
}

static struct scan_value open_value(const struct period_list *list)
{
    return list->count > 0 && list->values.present[list->count - 1]
               ? scan_value_at(&list->values, list->count - 1)
               : (struct scan_value){0};
}

static enum err reserve(struct period_finder *finder, uint32_t text_size)
{
    struct period_list *list = &finder->list;
    uint64_t text_capacity = 2 * ((uint64_t)finder->text_size + text_size);
    uint64_t capacity = 2 * (uint64_t)list->count + PERIODS_FIRST;
    struct job_memory *memory = finder->memory;
    enum err err = ERR_OK;

    if (list->count == finder->capacity) {
        err = job_memory_grow(memory, &list->starts_ns, capacity, sizeof(int64_t), WHAT);
        if (err == ERR_OK)
            err = job_memory_grow(memory, &list->values.bits, capacity, sizeof(uint64_t), WHAT);
        if (err == ERR_OK)
            err = job_memory_grow(memory, &list->values.present, capacity, 1, WHAT);
        finder->capacity = (uint32_t)capacity;
    }
    if (err == ERR_OK && text_size > finder->text_capacity - finder->text_size) {
        err = job_memory_grow(memory, &finder->text, text_capacity, 1, WHAT);
        finder->text_capacity = (uint32_t)text_capacity;
        list->values.text = finder->text;
    }
    return err;
}

/* Begin a period. It replaces the open one if that would have no length. */
static enum err begin_period(struct period_finder *finder, int64_t start_ns,
                             struct scan_value value)
{
    struct period_list *list = &finder->list;
    enum err err;

    if (list->count > 0 && list->starts_ns[list->count - 1] == start_ns) {
        list->count--;
        if (list->count > 0 && are_equal(open_value(list), value))
            return ERR_OK;
    }
    DCHECK(list->count > 0 ? list->starts_ns[list->count - 1] < start_ns : start_ns == INT64_MIN);
    err = reserve(finder, value.size);
    if (err != ERR_OK)
        return err;
    if (value.type == FIELD_STRING) {
        if (value.size > 0)
            memcpy(finder->text + finder->text_size, value.text, value.size);
        value.bits = column_string_make(finder->text_size, value.size);
        finder->text_size += value.size;
    }
    list->starts_ns[list->count] = start_ns;
    list->values.bits[list->count] = value.bits;
    list->values.present[list->count++] = value.type != 0;
    return ERR_OK;
}

static inline enum err set_value(struct period_finder *finder, int64_t time_ns,
                                 struct scan_value value)
{
    return are_equal(open_value(&finder->list), value) ? ERR_OK
                                                       : begin_period(finder, time_ns, value);
}

const struct period_list *period_finder_list(const struct period_finder *finder)
{
    return &finder->list;
}

void period_finder_forget(struct period_finder *finder)
{
    struct period_list *list = &finder->list;
    struct scan_value open = open_value(list);

    if (list->count == 1)
        return;
    finder->text_size = open.size;
    if (open.size > 0)
        memmove(finder->text, open.text, open.size);
    list->starts_ns[1] = list->starts_ns[list->count - 1];
    list->values.bits[1] = open.type == FIELD_STRING ? column_string_make(0, open.size) : open.bits;
    list->values.present[0] = false;
    list->values.present[1] = true;
    list->count = open.type != 0 ? 2 : 1;
}

/* ---- Values -------------------------------------------------------------------------------- */

static struct scan_value value_of(const struct period_finder *finder, uint32_t at)
{
    const struct key *key = &finder->keys[at];

    return key->row == NO_ROW ? key->held
                              : scan_value_at(&finder->run->columns[(size_t)2 * at], key->row);
}

static enum err load_column(void *arg, uint32_t field, struct scan_vector *ret_vector)
{
    const struct period_finder *finder = arg;
    const struct points *column = &finder->run->columns[(size_t)2 * finder->key_of[field]];

    points_clear_nulls(column, finder->run->count);
    *ret_vector = (struct scan_vector){SCAN_VECTOR_VALUES, column->type, column->present,
                                       .bits = column->bits, .text = column->text};
    return ERR_OK;
}

static enum err load_value(void *arg, uint32_t field, struct scan_vector *ret_vector)
{
    static const uint8_t present = 1;
    struct period_finder *finder = arg;
    struct scan_value value = value_of(finder, finder->key_of[field]);
    bool is_text = value.type == FIELD_STRING;

    finder->cells[field] = is_text ? column_string_make(0, value.size) : value.bits;
    *ret_vector =
        (struct scan_vector){SCAN_VECTOR_VALUES, value.type, &present,
                             .bits = &finder->cells[field], .text = is_text ? value.text : NULL};
    return ERR_OK;
}

/* Set the value from this time on, from the values that the keys hold. */
static enum err take_keys(struct period_finder *finder, int64_t time_ns)
{
    struct scan_vector result;
    enum err err;

    if (finder->until_ns <= time_ns)
        return set_value(finder, time_ns, (struct scan_value){0});
    if (finder->condition == NULL)
        return set_value(finder, time_ns, value_of(finder, 0));
    err = scan_expression_run(finder->condition, 1, load_value, finder, &result);
    if (err != ERR_OK)
        return err;
    return set_value(finder, time_ns,
                     scan_value_bool(scan_value_is_true(scan_vector_at(&result, 0))));
}

static inline int64_t end_of_value(const struct period_finder *finder, int64_t time_ns)
{
    int64_t max_age_ns = finder->rule.max_age_ns;
    int64_t limit_ns = max_i64(watermarks_limit(finder->watermarks, time_ns), time_ns);

    return max_age_ns == 0 || time_ns > INT64_MAX - max_age_ns
               ? limit_ns
               : min_i64(time_ns + max_age_ns, limit_ns);
}

/* End the open period if a key has stopped holding before this time. */
static inline enum err pass_time(struct period_finder *finder, int64_t time_ns)
{
    return finder->until_ns < time_ns ? set_value(finder, finder->until_ns, (struct scan_value){0})
                                      : ERR_OK;
}

/* ---- Rows ---------------------------------------------------------------------------------- */

enum err period_finder_begin(struct period_finder *finder, const struct series_walk_start *starts,
                             struct watermarks_end watermarks)
{
    enum err err;

    finder->watermarks = watermarks;
    finder->list.count = finder->text_size = 0;
    finder->until_ns = INT64_MAX;
    for (uint32_t i = 0; i < finder->rule.key_count; i++) {
        struct key *key = &finder->keys[i];

        key->row = NO_ROW;
        key->held = starts[i].value;
        key->until_ns = key->held.type != 0 ? end_of_value(finder, starts[i].time_ns) : INT64_MIN;
        finder->until_ns = min_i64(finder->until_ns, key->until_ns);
    }
    err = begin_period(finder, INT64_MIN, (struct scan_value){0});
    return err == ERR_OK ? take_keys(finder, finder->rule.from_ns) : err;
}

static inline enum err take_row(struct period_finder *finder, uint32_t row)
{
    const struct points *columns = finder->run->columns;
    int64_t time_ns = finder->run->times_ns[row];
    uint32_t count = finder->rule.key_count, values = 0;
    enum err err = pass_time(finder, time_ns);

    finder->until_ns = INT64_MAX;
    for (struct key *key = finder->keys; key < finder->keys + count; key++, columns += 2) {
        if (columns[0].present[row]) {
            key->row = row;
            key->until_ns = end_of_value(finder, time_ns);
            values++;
        } else if (columns[1].present[row]) {
            key->until_ns = INT64_MIN;
        }
        finder->until_ns = min_i64(finder->until_ns, key->until_ns);
    }
    if (err != ERR_OK || (values == 0 && finder->until_ns > time_ns))
        return err;
    if (values == count && finder->condition != NULL && finder->until_ns > time_ns)
        return set_value(finder, time_ns, scan_value_bool(finder->truth[row]));
    return take_keys(finder, time_ns);
}

/* Whether a row has the same bits as the one before, whose value holds without a limit. Such a row
 * changes nothing, and a device that is polled sends hardly any other. */
static inline bool is_repeat(const struct period_finder *finder, uint32_t row)
{
    const struct points *key = finder->run->columns;

    return row > 0 && finder->rule.key_count == 1 && finder->until_ns == INT64_MAX &&
           key->present[row] && key->present[row - 1] && key->bits[row] == key->bits[row - 1];
}

/* Copy the values that the keys have in the run, which is about to go. */
static enum err hold_keys(struct period_finder *finder)
{
    for (uint32_t i = 0; i < finder->rule.key_count; i++) {
        struct key *key = &finder->keys[i];

        if (key->row == NO_ROW)
            continue;
        key->held = value_of(finder, i);
        key->row = NO_ROW;
        if (key->held.type == FIELD_STRING) {
            enum err err = job_memory_grow(finder->memory, &key->text, key->held.size, 1, WHAT);

            if (err != ERR_OK)
                return err;
            key->held.text = memcpy(key->text, key->held.text, key->held.size);
        }
    }
    return ERR_OK;
}

enum err period_finder_add(struct period_finder *finder, const struct row_run *run)
{
    enum err err = ERR_OK;

    CHECK(run->count <= SCAN_VECTOR_ROWS);
    CHECK(run->times_ns[0] >= finder->rule.from_ns);
    CHECK(run->times_ns[run->count - 1] < finder->rule.end_ns);
    finder->run = run;
    if (finder->condition != NULL) {
        struct scan_vector result;

        err = scan_expression_run(finder->condition, run->count, load_column, finder, &result);
        if (err == ERR_OK)
            memmove(finder->truth, scan_vector_truth(&result, run->count, finder->truth),
                    run->count);
    }
    for (uint32_t row = 0; row < run->count && err == ERR_OK; row++)
        err = is_repeat(finder, row) ? ERR_OK : take_row(finder, row);
    if (err == ERR_OK)
        err = hold_keys(finder);
    finder->run = NULL;
    return err;
}

enum err period_finder_end(struct period_finder *finder)
{
    return set_value(finder, min_i64(finder->until_ns, finder->rule.end_ns),
                     (struct scan_value){0});
}

/* ---- Lifetime ------------------------------------------------------------------------------ */

static enum err compile(struct period_finder *finder)
{
    const struct period_rule *rule = &finder->rule;
    enum err err = scan_expression_new(rule->condition, &finder->limits, &finder->condition);
    const struct slice *fields;
    uint32_t count;

    if (err != ERR_OK)
        return err;
    fields = scan_expression_fields(finder->condition, &count);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t *at = &finder->key_of[i];

        while (*at < rule->key_count && strcmp(rule->keys[*at].name, fields[i].data) != 0)
            ++*at;
        CHECK(*at < rule->key_count);
    }
    return ERR_OK;
}

enum err period_finder_new(struct job_env *env, const struct period_rule *rule,
                           struct period_finder **ret_finder)
{
    struct period_finder *finder = job_memory_take(
        &env->memory, 1, sizeof *finder + rule->key_count * sizeof *finder->keys, WHAT);
    enum err err;

    CHECK(rule->condition.size > 0 ? rule->key_count > 0 : rule->key_count == 1);
    CHECK(rule->from_ns < rule->end_ns);
    if (finder == NULL)
        return env->memory.refused;
    finder->memory = &env->memory;
    finder->rule = *rule;
    finder->list.values.type = rule->condition.size > 0 ? FIELD_BOOL : rule->keys->type;
    err = rule->condition.size > 0 ? compile(finder) : ERR_OK;
    if (err != ERR_OK) {
        period_finder_free(finder);
        return err;
    }
    *ret_finder = finder;
    return ERR_OK;
}

void period_finder_free(struct period_finder *finder)
{
    if (finder == NULL)
        return;
    for (uint32_t i = 0; i < finder->rule.key_count; i++)
        job_memory_free(finder->memory, finder->keys[i].text);
    scan_expression_free(finder->condition);
    job_memory_free(finder->memory, finder->text);
    job_memory_free(finder->memory, finder->list.values.present);
    job_memory_free(finder->memory, finder->list.values.bits);
    job_memory_free(finder->memory, finder->list.starts_ns);
    job_memory_free(finder->memory, finder);
}
