#include "client/uplink/send/uplink_fill.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/result.h"
#include "client/uplink/target/target_page.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/query/digest_hash.h"

#define DAY_NS        (NS_PER_S * 3600 * 24)
#define FIRST_STEP_NS (NS_PER_S * 60)

enum {
    WINDOWS = 64,    /* The windows of each query that searches for the newest row. */
    STEP_GROWTH = 4, /* Each step back in time is this many times longer than the previous one. */
    QUERIES_AT_ONCE = 16,    /* These queries share one round trip. */
    EXACT_VALUES_MAX = 8192, /* The most values that the center hashes one by one for a query. */
};

static void init_digest(struct query *query, const char *table, int64_t from_ns, int64_t to_ns,
                        int64_t every_ns)
{
    *query = (struct query){.database = "",
                            .table = table,
                            .from_ns = from_ns,
                            .to_ns = to_ns,
                            .every_ns = every_ns,
                            .consistency = QUERY_LINEARIZABLE};
    query_set_digest(query);
}

/* ---- The center's newest row --------------------------------------------------------------- */

/* Narrow [*from_ns, *to_ns) to the last of its windows that has a value. Returns ERR_END if none
 * has. */
static enum err narrow(struct target *target, const char *table, int64_t *from_ns, int64_t *to_ns)
{
    int64_t width_ns = (int64_t)(((uint64_t)*to_ns - (uint64_t)*from_ns - 1) / WINDOWS + 1);
    int64_t last_ns = INT64_MIN;
    struct millrace_result result = {0};
    struct query query;
    enum err err;

    init_digest(&query, table, *from_ns, *to_ns, width_ns);
    err = target_query(target, &query, &result);
    for (uint32_t row = 0; row < result.row_count && err == ERR_OK; row++) {
        if (result_time_ns(&result, row) > last_ns)
            last_ns = result_time_ns(&result, row);
    }
    if (err == ERR_OK && result.row_count == 0)
        err = ERR_END;
    result_fini(&result);
    if (err != ERR_OK)
        return err;
    if (last_ns >= *to_ns || last_ns + width_ns <= *from_ns)
        return err_set(ERR_INVALID, "the center's digest has a window outside of the query");
    *from_ns = last_ns > *from_ns ? last_ns : *from_ns;
    *to_ns = last_ns + width_ns < *to_ns ? last_ns + width_ns : *to_ns;
    return ERR_OK;
}

/* Raise *end_ns to the end of one table's rows. The search goes back from the present in growing
 * steps, so that the center need not read its older rows, and then narrows down to one
 * nanosecond. */
static enum err raise_end(struct target *target, const char *table, int64_t now_ns, int64_t *end_ns)
{
    int64_t to_ns = now_ns < INT64_MAX / 4 * 3 ? now_ns + DAY_NS : now_ns, from_ns;
    int64_t step_ns = FIRST_STEP_NS;
    enum err err = ERR_END;

    for (; err == ERR_END && to_ns > *end_ns; to_ns = err == ERR_END ? from_ns : to_ns) {
        from_ns = step_ns < INT64_MAX / STEP_GROWTH ? now_ns - step_ns : INT64_MIN;
        from_ns = from_ns > *end_ns ? from_ns : *end_ns;
        step_ns = step_ns < INT64_MAX / STEP_GROWTH ? step_ns * STEP_GROWTH : step_ns;
        err = narrow(target, table, &from_ns, &to_ns);
    }
    if (err != ERR_OK)
        return err == ERR_END ? ERR_OK : err;
    while (err == ERR_OK && from_ns + 1 < to_ns)
        err = narrow(target, table, &from_ns, &to_ns);
    *end_ns = to_ns;
    return err == ERR_END ? ERR_OK : err; /* The row has just been deleted. */
}

static enum err list_tables(struct target *target, struct millrace_result *tables)
{
    struct query query = {.database = "",
                          .table = "",
                          .about = QUERY_TABLES,
                          .from_ns = INT64_MIN,
                          .to_ns = INT64_MAX,
                          .consistency = QUERY_LINEARIZABLE};

    return target_query(target, &query, tables);
}

enum err uplink_fill_is_empty(struct target *target, bool *ret_empty)
{
    struct millrace_result tables = {0};
    enum err err = list_tables(target, &tables);

    if (err == ERR_OK)
        *ret_empty = tables.row_count == 0;
    result_fini(&tables);
    return err;
}

enum err uplink_fill_find_end(struct target *target, const struct uplink_config *config,
                              int64_t now_ns, int64_t *ret_end_ns)
{
    struct millrace_result tables = {0};
    int64_t end_ns = INT64_MIN;
    size_t column = 0;
    enum err err = list_tables(target, &tables);

    if (err == ERR_OK && tables.row_count > 0 &&
        !result_find(&tables, COLUMN_TAG, "table", &column))
        err = err_set(ERR_INVALID, "the center's list of tables lacks their names");
    for (uint32_t row = 0; row < tables.row_count && err == ERR_OK; row++) {
        struct slice text = result_text(&tables, row, column);
        char name[NAME_SIZE_MAX + 1] = "";

        memcpy(name, text.data, text.size <= NAME_SIZE_MAX ? text.size : 0);
        if (name[0] != '\0' && uplink_config_has_table(config, name))
            err = raise_end(target, name, now_ns, &end_ns);
    }
    result_fini(&tables);
    if (err == ERR_OK)
        *ret_end_ns = end_ns;
    return err;
}

/* ---- Comparing a page ---------------------------------------------------------------------- */

/* Adjacent guarded rows of one series, for which it is not decided yet what to send. */
struct piece {
    uint32_t first, count;
    uint64_t series_hash;
    bool is_exact; /* Each timestamp is compared by itself. */
};

struct sum {
    uint64_t count, hash;
};

struct fill {
    /* A copy of the page's columns, in which `present` points into `presence`. */
    struct columns columns;
    uint8_t *presence; /* Owned. An entry is cleared for each value that must not be sent. */
    struct sum *sums;  /* Owned. For each column, what the center has in the current piece. */
    struct target_page page;
    struct target_page_reader reader;
    char table[NAME_SIZE_MAX + 1];
    bool is_quiet;        /* As in the guard. */
    struct piece *pieces; /* Owned. A stack of the undecided pieces. */
    uint32_t piece_count, piece_capacity;
    struct query queries[QUERIES_AT_ONCE];
    /* The tag values of each query, each followed by a NUL. */
    struct bytes values[QUERIES_AT_ONCE];
};

/* One row of a digest. */
struct window {
    struct column *column; /* The page's column for the field; NULL if the page lacks it. */
    int64_t time_ns;
    struct sum sum;
};

static int64_t time_at(const struct fill *fill, uint32_t row)
{
    return (int64_t)fill->reader.times[row];
}

static uint64_t hash_at(const struct fill *fill, const struct piece *piece,
                        const struct column *column, uint32_t row)
{
    uint64_t bits = column->values[row];

    if (column->type == FIELD_STRING) {
        struct slice text = columns_text(column, row);

        bits = key_hash(text.data, text.size);
    }
    return digest_hash_value(digest_hash_row(piece->series_hash, time_at(fill, row)), bits);
}

static enum err push(struct fill *fill, struct piece piece)
{
    DCHECK(piece.count > 0);
    if (!ARRAY_GROW(fill->pieces, fill->piece_capacity, fill->piece_count, 16))
        return err_set(ERR_NO_MEMORY, "no memory to compare a page");
    piece.is_exact |= piece.count == 1;
    fill->pieces[fill->piece_count++] = piece;
    return ERR_OK;
}

static enum err find_pieces(struct fill *fill, const struct uplink_guard *guard)
{
    uint32_t end = fill->page.first + fill->page.count;
    enum err err = ERR_OK;

    for (uint32_t row = fill->page.first, next; row < end && err == ERR_OK; row = next) {
        struct tag tags[TAG_COUNT_MAX];
        uint64_t sum = 0;
        size_t count = 0;

        next = row + 1;
        /* A series with too many tags cannot be at the center, and the target refuses it. */
        if (!uplink_record_is_guarded(guard, time_at(fill, row)) ||
            target_page_tags(&fill->reader, row, tags, &count) != ERR_OK)
            continue;
        while (next < end && uplink_record_is_guarded(guard, time_at(fill, next)) &&
               !target_page_begins_series(&fill->reader, next))
            next++;
        for (size_t i = 0; i < count; i++)
            sum += digest_hash_tag(tags[i].name, tags[i].value);
        err = push(fill, (struct piece){row, next - row, rand_mix(sum), false});
    }
    return err;
}

/* Add a condition for each tag that a row has, if `present`, or else for each that it lacks. One
 * condition is left free for the site's tag. The values are only collected here, because their
 * buffer may still move. */
static void put_conditions(const struct columns *columns, uint32_t row, bool present,
                           struct query *query, struct bytes *values)
{
    for (uint32_t i = 0; i < columns->count && query->where_count < QUERY_TAGS_MAX - 1; i++) {
        const struct column *column = &columns->columns[i];

        if (column->kind != COLUMN_TAG || (column->present[row] != 0) != present)
            continue;
        if (present) {
            struct slice text = columns_text(column, row);

            bytes_put(values, text.data, text.size);
        }
        bytes_put_u8(values, 0);
        query->where[query->where_count++] = (struct query_match){column->name, "", QUERY_EQUAL};
    }
}

static enum err put_query(struct fill *fill, const struct piece *piece, uint32_t at)
{
    struct query *query = &fill->queries[at];
    struct bytes *values = &fill->values[at];
    const char *value;

    init_digest(query, fill->table, time_at(fill, piece->first),
                time_at(fill, piece->first + piece->count - 1) + 1, piece->is_exact ? 1 : 0);
    bytes_clear(values);
    put_conditions(&fill->columns, piece->first, true, query, values);
    put_conditions(&fill->columns, piece->first, false, query, values);
    if (values->failed)
        return err_set(ERR_NO_MEMORY, "no memory to compare a page");
    value = (const char *)values->data;
    for (uint32_t i = 0; i < query->where_count; i++, value += strlen(value) + 1)
        query->where[i].value = value;
    return ERR_OK;
}

static struct column *find_field(struct fill *fill, struct slice name, struct slice type)
{
    struct column *renamed = NULL;

    for (uint32_t i = 0; i < fill->columns.count; i++) {
        struct column *column = &fill->columns.columns[i];
        struct slice own = slice_from_text(column->name);
        char buffer[TARGET_NAME_SIZE];

        if (column->kind != COLUMN_FIELD ||
            !slice_equal(type, slice_from_text(field_type_name(column->type))))
            continue;
        if (slice_equal(name, own))
            return column;
        if (name.size > own.size && slice_equal(name, target_name_field(own, column->type, buffer)))
            renamed = column;
    }
    return renamed;
}

static enum err read_window(struct fill *fill, const struct millrace_result *result, uint32_t row,
                            struct window *ret_window)
{
    size_t field, type, count, hash;

    if (!result_find(result, COLUMN_TAG, "field", &field) ||
        !result_find(result, COLUMN_TAG, "type", &type) ||
        !result_find(result, COLUMN_FIELD, "count", &count) ||
        !result_find(result, COLUMN_FIELD, "hash", &hash))
        return err_set(ERR_INVALID, "the center's digest lacks a column");
    *ret_window = (struct window){
        find_field(fill, result_text(result, row, field), result_text(result, row, type)),
        result_time_ns(result, row),
        {result->columns.columns[result->order[count]].values[result->rows[row]],
         result->columns.columns[result->order[hash]].values[result->rows[row]]}};
    return ERR_OK;
}

/* Handle the center's digest of one timestamp. The center has a value there, so the site's is not
 * sent. If the two differ, that is reported. */
static void take_value(struct fill *fill, const struct piece *piece, const struct window *window)
{
    uint32_t low = piece->first, high = piece->first + piece->count - 1;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (time_at(fill, middle) < window->time_ns)
            low = middle + 1;
        else
            high = middle;
    }
    if (time_at(fill, low) != window->time_ns || !window->column->present[low])
        return;
    window->column->present[low] = 0;
    if (!fill->is_quiet &&
        (window->sum.count != 1 || window->sum.hash != hash_at(fill, piece, window->column, low)))
        target_page_skip(&fill->reader, TARGET_DIFFERENT, low, window->column->type,
                         window->column->values[low],
                         "values differ at the center, and this site has lost history, so they "
                         "were not overwritten: see millrace uplink verify, and its --repair");
}

/* Decide a field for a whole piece: send it if the center has none of it, and leave it out if the
 * center has exactly the same values. Returns false if the center has other values. */
static bool decide_field(struct fill *fill, const struct piece *piece, uint32_t at)
{
    struct column *column = &fill->columns.columns[at];
    struct sum own = {0}, center = fill->sums[at];

    for (uint32_t row = piece->first; row < piece->first + piece->count && center.count > 0;
         row++) {
        own.count += column->present[row];
        own.hash += column->present[row] ? hash_at(fill, piece, column, row) : 0;
    }
    if (own.count == 0)
        return true;
    if (own.count != center.count || own.hash != center.hash)
        return false;
    memset(column->present + piece->first, 0, piece->count);
    return true;
}

/* Apply the center's digest of a piece. If a field stays undecided, the piece is compared again,
 * either timestamp by timestamp or in two halves. */
static enum err take_digest(struct fill *fill, struct piece piece,
                            const struct millrace_result *result)
{
    uint32_t half = piece.count / 2;
    uint64_t values = 0;
    bool is_decided = true;
    enum err err = ERR_OK;

    memset(fill->sums, 0, fill->columns.count * sizeof *fill->sums);
    for (uint32_t row = 0; row < result->row_count; row++) {
        struct window window = {0};

        err = read_window(fill, result, row, &window);
        if (err != ERR_OK)
            return err;
        values += window.sum.count;
        if (window.column != NULL && piece.is_exact) {
            take_value(fill, &piece, &window);
        } else if (window.column != NULL) {
            fill->sums[window.column - fill->columns.columns].count += window.sum.count;
            fill->sums[window.column - fill->columns.columns].hash += window.sum.hash;
        }
    }
    for (uint32_t i = 0; i < fill->columns.count; i++)
        is_decided &= decide_field(fill, &piece, i);
    if (is_decided)
        return ERR_OK;
    DCHECK(!piece.is_exact); /* An exact piece is always decided, so the comparison ends. */
    if (values <= EXACT_VALUES_MAX)
        return push(fill, (struct piece){piece.first, piece.count, piece.series_hash, true});
    err = push(fill, (struct piece){piece.first, half, piece.series_hash, false});
    if (err != ERR_OK)
        return err;
    return push(fill,
                (struct piece){piece.first + half, piece.count - half, piece.series_hash, false});
}

static enum err compare_pieces(struct fill *fill)
{
    struct millrace_result results[QUERIES_AT_ONCE] = {0};
    struct piece pieces[QUERIES_AT_ONCE];
    uint32_t count = 0;
    enum err err = ERR_OK;

    for (; count < QUERIES_AT_ONCE && fill->piece_count > 0 && err == ERR_OK; count++) {
        pieces[count] = fill->pieces[--fill->piece_count];
        err = put_query(fill, &pieces[count], count);
    }
    if (err == ERR_OK)
        err = target_queries(fill->reader.target, fill->queries, count, results);
    for (uint32_t i = 0; i < count; i++) {
        if (err == ERR_OK)
            err = take_digest(fill, pieces[i], &results[i]);
        result_fini(&results[i]);
    }
    return err;
}

static void refuse_piece(struct fill *fill, struct piece piece)
{
    for (uint32_t row = piece.first; row < piece.first + piece.count; row++) {
        target_page_skip_row(&fill->reader, TARGET_DIFFERENT, row,
                             "this site has lost history, and may not compare its values with the "
                             "center's: grant it the reader role there and resend the range, or "
                             "overwrite it with millrace uplink resend --repair");
        for (uint32_t i = 0; i < fill->columns.count; i++) {
            if (fill->columns.columns[i].kind == COLUMN_FIELD)
                fill->columns.columns[i].present[row] = 0;
        }
    }
}

/* ---- Writing a page ------------------------------------------------------------------------ */

static bool has_guarded_rows(const struct uplink_guard *guard, const struct target_page *page)
{
    const struct column *times = page->columns->columns;

    if (guard->end_ns == INT64_MIN || page->columns->count == 0 || times->kind != COLUMN_TIME)
        return false;
    for (uint32_t row = page->first; row < page->first + page->count; row++) {
        if (uplink_record_is_guarded(guard, (int64_t)times->values[row]))
            return true;
    }
    return false;
}

static void free_fill(struct fill *fill)
{
    if (fill == NULL)
        return;
    for (uint32_t i = 0; i < QUERIES_AT_ONCE; i++)
        bytes_fini(&fill->values[i]);
    free(fill->pieces);
    free(fill->sums);
    free(fill->presence);
    free(fill->columns.columns);
    free(fill);
}

/* Returns NULL if there is no memory. */
static struct fill *new_fill(const struct target_page *page)
{
    const struct columns *from = page->columns;
    struct fill *fill = calloc(1, sizeof *fill);

    if (fill == NULL)
        return NULL;
    fill->columns = *from;
    fill->columns.columns = calloc(from->count, sizeof *from->columns);
    fill->presence = calloc(from->count, from->rows);
    fill->sums = calloc(from->count, sizeof *fill->sums);
    if (fill->columns.columns == NULL || fill->presence == NULL || fill->sums == NULL) {
        free_fill(fill);
        return NULL;
    }
    for (uint32_t i = 0; i < from->count; i++) {
        fill->columns.columns[i] = from->columns[i];
        fill->columns.columns[i].present =
            memcpy(fill->presence + (size_t)i * from->rows, from->columns[i].present, from->rows);
    }
    fill->page = *page;
    fill->page.columns = &fill->columns;
    CHECK(page->table.size <= NAME_SIZE_MAX);
    memcpy(fill->table, page->table.data, page->table.size);
    return fill;
}

enum err uplink_fill_write(struct target *target, const struct uplink_guard *guard,
                           bool may_compare, const struct target_page *page)
{
    struct err_note note;
    struct fill *fill;
    enum err err;

    if (!has_guarded_rows(guard, page))
        return target_write(target, page);
    fill = new_fill(page);
    if (fill == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to compare a page");
    fill->is_quiet = guard->is_quiet;
    err = target_page_open(&fill->reader, target, &fill->page);
    if (err == ERR_OK)
        err = find_pieces(fill, guard);
    while (err == ERR_OK && fill->piece_count > 0) {
        if (may_compare)
            err = compare_pieces(fill);
        else
            refuse_piece(fill, fill->pieces[--fill->piece_count]);
    }
    err_save(&note, err);
    target_page_close(&fill->reader);
    err = err == ERR_OK ? target_write(target, &fill->page) : err_restore(&note);
    free_fill(fill);
    return err;
}
