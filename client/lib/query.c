#include "client/lib/query.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/protocol/table_query.h"
#include "client/common/protocol/verbatim.h"
#include "client/lib/call.h"
#include "client/lib/client.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/text/epoch.h"

#define MS_NS UINT64_C(1000000)

enum { TIMEOUT_MS = 30000, PAGE_AGAIN_MS = 10000 };
enum {
    SEQUENCE_TRIPS = 4
}; /* What requests with one deadline get on top of it over a slow link. */

static const char *const op_names[QUERY_FINDS] = {
    [QUERY_EQUAL] = "=",
    [QUERY_NOT_EQUAL] = "!=",
    [QUERY_MATCHES] = "=~",
    [QUERY_NOT_MATCHES] = "!~",
};
static const char *const about_names[QUERY_ABOUT_END] = {
    [QUERY_ROWS] = "rows",     [QUERY_SERIES] = "series", [QUERY_LABELS] = "labels",
    [QUERY_VALUES] = "values", [QUERY_TABLES] = "tables", [QUERY_DATABASES] = "databases",
};
static const char *const consistency_names[] = {
    [QUERY_LEADER] = "leader",
    [QUERY_LINEARIZABLE] = "linearizable",
    [QUERY_ANY] = "any",
};

/* ---- The question -------------------------------------------------------------------------- */

static enum err no_such_name(const char *what, const char *name, const char *const *names,
                             uint32_t count)
{
    char list[160] = "";

    for (uint32_t i = 0; i < count; i++) {
        size_t used = strlen(list);

        (void)snprintf(list + used, sizeof list - used, "%s%s", i == 0 ? "" : ", ", names[i]);
    }
    return err_set(ERR_INVALID, "\"%.40s\" is not a valid %s: expected %s", name, what, list);
}

static enum err find_name(const char *what, const char *name, const char *const *names,
                          uint32_t count, uint32_t *ret_at)
{
    *ret_at = 0;
    if (!name)
        return ERR_OK;
    while (*ret_at < count && strcmp(names[*ret_at], name) != 0)
        ++*ret_at;
    return *ret_at < count ? ERR_OK : no_such_name(what, name, names, count);
}

static enum err find_aggregate(const char *name, uint32_t *ret_agg)
{
    return find_name("aggregate", name, table_query_agg_names, QUERY_LAST + 1, ret_agg);
}

static enum err fill_where(const struct millrace_query *from, struct query *query)
{
    enum err err = ERR_OK;

    for (size_t i = 0; i < from->where_count && err == ERR_OK; i++) {
        struct query_match *match = &query->where[query->where_count++];

        match->name = from->where[i].tag;
        match->value = from->where[i].value;
        err = find_name("operator", from->where[i].op, op_names, QUERY_FINDS, &match->op);
    }
    return err;
}

static enum err fill(const struct millrace_query *from, struct query *query)
{
    bool everything = from->from_ns == 0 && from->to_ns == 0;
    enum err err;

    err = find_name("kind of query", from->about, about_names, QUERY_ABOUT_END, &query->about);
    if (err != ERR_OK)
        return err;
    if (query->about < QUERY_TABLES && (!from->table || !*from->table))
        return err_set(ERR_INVALID, "a query requires a table");
    if (from->field_count > QUERY_FIELDS_MAX || from->where_count > QUERY_TAGS_MAX ||
        from->group_count > QUERY_TAGS_MAX)
        return err_set(ERR_LIMIT,
                       "a query of %zu fields, %zu conditions, %zu groups: at most %d, %d and %d "
                       "are allowed",
                       from->field_count, from->where_count, from->group_count, QUERY_FIELDS_MAX,
                       QUERY_TAGS_MAX, QUERY_TAGS_MAX);
    query->table = query->about >= QUERY_TABLES ? "" : from->table;
    query->field_count = (uint32_t)from->field_count;
    for (size_t i = 0; i < from->field_count; i++)
        query->fields[i] = from->fields[i];
    query->group_count = (uint32_t)from->group_count;
    for (size_t i = 0; i < from->group_count; i++)
        query->group_by[i] = from->group_by[i];
    query->from_ns = everything ? INT64_MIN : from->from_ns;
    query->to_ns = everything ? INT64_MAX : from->to_ns;
    query->every_ns = from->every_ns;
    query->last = from->last != 0;
    query->limit = from->limit;
    err = find_aggregate(from->agg, &query->agg);
    if (err == ERR_OK)
        err = find_name("consistency", from->consistency, consistency_names, QUERY_ANY + 1,
                        &query->consistency);
    return err == ERR_OK ? fill_where(from, query) : err;
}

/* ---- The answer (I/O thread) --------------------------------------------------------------- */

static enum err take_end(uint16_t type, const uint8_t *payload, size_t size,
                         struct message_query_end *ret_end)
{
    enum err err;

    if (type != FRAME_QUERY_END)
        return err_set(ERR_INVALID, "unexpected response of type %u to QUERY", (unsigned)type);
    err = message_get_query_end(payload, size, ret_end);
    if (err != ERR_OK || ret_end->code == ERR_OK)
        return err;
    err = ret_end->code > ERR_END && ret_end->code < ERR_COUNT ? (enum err)ret_end->code
                                                               : ERR_INVALID;
    if (err == ERR_CANCELED) /* The node canceled the query because it stops. Ask another one. */
        err = ERR_UNAVAILABLE;
    return err_set(err, "query: %.*s", (int)ret_end->text.size, ret_end->text.data);
}

struct gathering {
    struct millrace_result *result;
    bool has_sums; /* They come in several batches, in some of which they may have overflowed. */
};

static bool has_sum(const struct table_query *table)
{
    for (uint32_t i = 0; i < table->aggregate_count; i++)
        if (table->aggregates[i].agg == QUERY_SUM)
            return true;
    return false;
}

static enum err on_answer(void *ctx, uint16_t type, const uint8_t *payload, size_t size)
{
    const struct gathering *gathering = ctx;
    struct millrace_result *result = gathering->result;
    struct message_query_end end;
    enum err err;

    if (type == FRAME_QUERY_BATCH)
        return gathering->has_sums ? result_add_sums(result, payload, size)
                                   : result_add(result, payload, size);
    err = take_end(type, payload, size, &end);
    if (err != ERR_OK)
        return err;
    if (end.rows != result->columns.rows)
        return err_set(ERR_INVALID, "query: received %u rows, but %" PRIu64 " were sent",
                       (unsigned)result->columns.rows, end.rows);
    result->stale_ms = end.stale_ms;
    result->state = end.state;
    return ERR_END;
}

static void on_restart(void *ctx)
{
    const struct gathering *gathering = ctx;

    result_clear(gathering->result);
}

/* ---- Both ---------------------------------------------------------------------------------- */

/* What takes the answers. */
struct taker {
    enum err (*take)(void *ctx, uint16_t type, const uint8_t *payload, size_t size);
    void (*restart)(void *ctx);
    void *ctx;
    const struct table_query *table; /* What wraps the query, or NULL. */
};

static enum err ask(const struct query_requester *requester, const struct query *query,
                    uint32_t timeout_ms, const struct taker *taker)
{
    struct call call = {
        .type = FRAME_QUERY,
        .is_repeatable = true,
        .needs_level_14 = taker->table != NULL,
        .prefers_leader = query->changes.on,
        .shard = query->page.shard,
        .timeout_ns = timeout_ms * MS_NS,
        .continuity = requester->continuity,
        .on_answer = taker->take,
        .on_restart = taker->restart,
        .ctx = taker->ctx,
    };
    struct bytes bytes = {0};
    enum err err;

    if (taker->table != NULL)
        table_query_put(taker->table, &bytes);
    message_put_query(query, 0, timeout_ms, &bytes);
    if (bytes.size > MESSAGE_QUERY_MAX)
        err = err_set(ERR_TOO_LARGE, "a query of %zu bytes, at most %d are allowed", bytes.size,
                      MESSAGE_QUERY_MAX);
    else if (!(call.payload = buf_from(&bytes)))
        err = err_set(ERR_NO_MEMORY, "a query of %zu bytes", bytes.size);
    else
        err = io_call(requester->m->io, &call, 1);
    buf_unref(call.payload);
    bytes_fini(&bytes);
    return err;
}

/* The node that was asked may hang, or wait for one that does. So without an answer in `again_ms`
 * the next node is asked, and gets twice as long. 0: ask only once. */
static enum err run(const struct query_requester *requester, const struct query *query,
                    uint32_t timeout_ms, uint32_t again_ms, const struct taker *taker)
{
    uint64_t end_ns = clk_now_ns() + timeout_ms * MS_NS, now_ns;
    uint64_t patience_ms = again_ms == 0 ? timeout_ms : again_ms;
    uint32_t asked = 0;
    enum err err;

    for (;; patience_ms *= 2) {
        uint64_t left_ms;

        now_ns = clk_now_ns();
        left_ms = now_ns < end_ns ? (end_ns - now_ns + MS_NS - 1) / MS_NS : 0;
        if (left_ms == 0 && asked > 0)
            break;
        taker->restart(taker->ctx);
        err =
            ask(requester, query, (uint32_t)(patience_ms < left_ms ? patience_ms : left_ms), taker);
        asked++;
        if (err != ERR_TIMEOUT || again_ms == 0)
            return err;
    }
    return asked == 1 ? err : err_wrap(err, "tried %u times in %u ms", asked, timeout_ms);
}

/* The query is followed by the name of its database. */
enum err query_make_in(const char *name, const struct millrace_query *from,
                       struct query **ret_query)
{
    struct slice database = slice_from_text(name);
    struct query *query = calloc(1, sizeof *query + database.size + 1);
    enum err err;

    if (!query)
        return err_set(ERR_NO_MEMORY, "a query");
    memcpy(query + 1, database.data, database.size);
    query->database = (const char *)(query + 1);
    err = fill(from, query);
    if (err == ERR_OK)
        *ret_query = query;
    else
        free(query);
    return err;
}

enum err query_make(struct millrace *m, const struct millrace_query *from, struct query **ret_query)
{
    return query_make_in(m->database, from, ret_query);
}

static enum err gather(struct query_requester *requester, const struct query *query,
                       const struct table_query *table, struct millrace_result *result)
{
    uint32_t timeout_ms = requester->timeout_ms ? requester->timeout_ms : TIMEOUT_MS;
    uint64_t now_ns = clk_now_ns();
    bool first = requester->end_ns == 0;
    struct gathering gathering = {result, table != NULL && has_sum(table)};
    enum err err;

    result_fini(result);
    if (first)
        requester->end_ns = now_ns + timeout_ms * MS_NS +
                            SEQUENCE_TRIPS * atomic_load_explicit(&requester->m->io->far_trip_ns,
                                                                  memory_order_relaxed);
    if (now_ns >= requester->end_ns)
        return err_set(ERR_TIMEOUT, "no complete response within %u ms", timeout_ms);
    err = run(requester, query, (uint32_t)((requester->end_ns - now_ns + MS_NS - 1) / MS_NS),
              requester->again_ms, &(struct taker){on_answer, on_restart, &gathering, table});
    if (err == ERR_TIMEOUT && !first)
        return err_wrap(err, "the last request within %u ms", timeout_ms);
    return err;
}

enum err query_fetch(struct query_requester *requester, const struct query *query,
                     struct millrace_result *result)
{
    enum err err = gather(requester, query, NULL, result);

    return err == ERR_OK ? result_order(result, query->fields, query->field_count, 0) : err;
}

enum err query_fetch_verbatim(struct query_requester *requester, const struct query *query,
                              struct millrace_result *result)
{
    struct query marked = *query;

    CHECK(query->filter.size == 0);
    marked.filter = verbatim_filter();
    return query_fetch(requester, &marked, result);
}

/* ---- Whole results in order ------------------------------------------------------------------ */

static enum err read_aggregates(const struct query_options *options, struct table_query *table)
{
    CHECK(options->aggregate_count <= TABLE_QUERY_AGGREGATES_MAX);
    for (size_t i = 0; i < options->aggregate_count; i++) {
        const char *item = options->aggregates[i], *colon = strchr(item, ':');
        char name[48];
        uint32_t agg;

        (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(item, ":"), item);
        if (find_aggregate(name, &agg) != ERR_OK)
            return ERR_INVALID;
        table->has_prefixes |= colon != NULL || i > 0;
        if (agg != QUERY_RAW)
            table->aggregates[table->aggregate_count++] = (struct table_query_aggregate){
                (enum query_agg)agg, colon != NULL ? colon + 1 : NULL};
    }
    return ERR_OK;
}

/* Fields are in the order of their aggregates, and then as in the query, or else by name. */
static enum err order_prefixed(const struct query *query, const struct table_query *table,
                               struct millrace_result *result)
{
    const char *names[COLUMNS_MAX];
    bool is_listed[COLUMNS_MAX] = {0};
    uint32_t count = 0;

    for (uint32_t i = 0; i < table->aggregate_count; i++) {
        const char *prefix = table_query_agg_names[table->aggregates[i].agg];
        const char *const *fields =
            table->aggregates[i].field ? &table->aggregates[i].field : query->fields;
        uint32_t field_count = table->aggregates[i].field ? 1 : query->field_count, first = count;

        for (uint32_t field = 0; field == 0 || field < field_count; field++) {
            for (uint32_t at = 0; at < result->columns.count; at++) {
                const struct column *column = &result->columns.columns[at];

                if (is_listed[at] || column->kind != COLUMN_FIELD ||
                    strncmp(column->name, prefix, strlen(prefix)) != 0 ||
                    column->name[strlen(prefix)] != '_' ||
                    (field_count > 0 &&
                     strcmp(column->name + strlen(prefix) + 1, fields[field]) != 0))
                    continue;
                is_listed[at] = true;
                names[count++] = column->name;
            }
        }
        if (field_count == 0)
            qsort(names + first, count - first, sizeof *names, array_compare_text);
    }
    return result_order(result, names, count, 0);
}

/* Whether a plain query cannot give the result, or would have to return all rows for a few. */
static bool needs_table_query(const struct query *query, const struct table_query *table)
{
    if (query->agg == QUERY_RAW)
        return table->limit > 0 && table->limit <= COLUMNS_ROWS_MAX && query->about <= QUERY_SERIES;
    return table->has_prefixes ||
           (query->every_ns > 0 && (table->windows.zone != NULL || table->windows.months > 0));
}

static enum err fetch_ordered(struct query_requester *requester, struct query *query,
                              const struct table_query *table, struct millrace_result *result)
{
    query->limit = 0;
    if (needs_table_query(query, table)) {
        enum err err = gather(requester, query, table, result);

        if (err == ERR_OK)
            return table->has_prefixes ? order_prefixed(query, table, result)
                                       : result_order(result, query->fields, query->field_count, 0);
        if (err != ERR_VERSION || query->agg != QUERY_RAW) /* An older node returns all rows. */
            return err;
    }
    /* A node sorts an aggregate before it applies the limit, by the tags in the query's order. */
    qsort(query->group_by, query->group_count, sizeof *query->group_by, array_compare_text);
    if (query->agg != QUERY_RAW) {
        query->limit = table->descending ? 0 : table->limit;
        query->origin_ns = table->windows.offset_ns;
    }
    return query_fetch(requester, query, result);
}

enum millrace_code query_ordered(struct millrace *m, const struct millrace_query *from,
                                 const struct query_options *options,
                                 struct millrace_result **ret_result)
{
    struct query_requester requester = {
        .m = m, .timeout_ms = from->timeout_ms, .again_ms = from->again_ms};
    struct table_query table = {
        .limit = from->limit, .descending = options->descending, .windows = options->windows};
    struct query *query = NULL;
    struct millrace_result *result = calloc(1, sizeof *result);
    enum err err = result ? read_aggregates(options, &table) : err_set(ERR_NO_MEMORY, "a result");

    if (err == ERR_OK)
        err = query_make(m, from, &query);
    if (err == ERR_OK && table.aggregate_count > 0)
        query->agg = table.aggregates[0].agg;
    if (err == ERR_OK)
        err = fetch_ordered(&requester, query, &table, result);
    free(query);
    if (err != ERR_OK) {
        enum millrace_code code = client_fail(m, err);

        millrace_result_free(result);
        return code;
    }
    result_cut(result, table.descending, table.limit);
    *ret_result = result;
    return MILLRACE_OK;
}

enum millrace_code millrace_query(struct millrace *m, const struct millrace_query *from,
                                  struct millrace_result **ret_result)
{
    return query_ordered(m, from, &(struct query_options){0}, ret_result);
}

/* ---- Page by page -------------------------------------------------------------------------- */

enum err query_check(struct millrace *m, const struct millrace_query *from)
{
    struct query_requester requester = {.m = m,
                                        .timeout_ms = from->timeout_ms,
                                        .again_ms =
                                            from->again_ms ? from->again_ms : PAGE_AGAIN_MS};
    struct millrace_query probe = {.table = from->table,
                                   .where = from->where,
                                   .where_count = from->where_count,
                                   .from_ns = from->from_ns,
                                   .to_ns = from->to_ns,
                                   .about = from->table != NULL ? "series" : "tables",
                                   .limit = 1,
                                   .consistency = from->consistency};
    struct millrace_result result = {0};
    struct query *query = NULL;
    enum err err;

    if (from->where_count == 0 && epoch_likely_unit(from->from_ns) <= 1 &&
        epoch_likely_unit(from->to_ns) <= 1 && strchr(m->database, '/') == NULL)
        return ERR_OK;
    err = query_make(m, &probe, &query);
    if (err == ERR_OK)
        err = query_fetch(&requester, query, &result);
    result_fini(&result);
    free(query);
    return err;
}

/* Set the query to the shard's next page. False: there is none. */
static bool turn_page(struct query *query, int64_t from_ns, struct query_place next)
{
    struct query_page *page = &query->page;

    if (next.series != QUERY_PLACE_END && next.time_ns != INT64_MIN) {
        /* First read the rest of this series alone, so that no earlier series is read again. */
        page->series_first = page->series_last = next.series;
        query->from_ns = next.time_ns;
        return true;
    }
    if (next.series == QUERY_PLACE_END && page->series_last == UINT32_MAX)
        return false;
    page->series_first = next.series != QUERY_PLACE_END ? next.series : page->series_last + 1;
    page->series_last = UINT32_MAX;
    query->from_ns = from_ns;
    return true;
}

/* The batches of a page as they came, each after its size. They are not merged, since each may have
 * other columns. */
struct page {
    struct bytes batches;
    uint64_t rows;
    struct query_place next;
};

static enum err on_page(void *ctx, uint16_t type, const uint8_t *payload, size_t size)
{
    struct page *page = ctx;
    struct message_query_end end;
    enum err err;

    if (type == FRAME_QUERY_BATCH) {
        bytes_put_u32(&page->batches, (uint32_t)size);
        bytes_put(&page->batches, payload, size);
        return page->batches.failed ? err_set(ERR_NO_MEMORY, "a page of rows") : ERR_OK;
    }
    err = take_end(type, payload, size, &end);
    if (err == ERR_OK) {
        page->rows = end.rows;
        page->next = end.next;
        err = ERR_END;
    }
    return err;
}

static void forget_page(void *ctx)
{
    struct page *page = ctx;

    bytes_clear(&page->batches);
}

static enum err hand_out(const struct query *from, const struct page *page,
                         millrace_part_cb on_part, void *ctx)
{
    struct reader batches = reader_on(page->batches.data, page->batches.size);
    struct millrace_result part = {0};
    uint64_t rows = 0;
    enum err err = ERR_OK;

    while (reader_left(&batches) > 0 && err == ERR_OK) {
        uint32_t size = reader_u32(&batches);

        err = columns_decode_over(reader_take(&batches, size), size, &part.columns);
        if (err == ERR_OK)
            err = result_keep(&part, from->fields, from->field_count);
        rows += part.row_count;
        if (err == ERR_OK && on_part(ctx, &part) != 0)
            err = err_set(ERR_CANCELED, "the caller stopped reading rows");
    }
    result_fini(&part);
    if (err == ERR_OK && rows != page->rows)
        err = err_set(ERR_INVALID, "query: received %" PRIu64 " rows, but %" PRIu64 " were sent",
                      rows, page->rows);
    return err;
}

enum err query_page(const struct query_requester *requester, const struct query *query,
                    millrace_part_cb on_part, void *ctx, struct query_place *ret_next)
{
    struct page page = {0};
    enum err err = run(requester, query, requester->timeout_ms ? requester->timeout_ms : TIMEOUT_MS,
                       requester->again_ms ? requester->again_ms : PAGE_AGAIN_MS,
                       &(struct taker){on_page, forget_page, &page, NULL});

    if (err == ERR_OK)
        err = hand_out(query, &page, on_part, ctx);
    if (err == ERR_OK)
        *ret_next = page.next;
    bytes_fini(&page.batches);
    return err;
}

static enum err scan_shard(const struct query_requester *requester, struct query *query,
                           millrace_part_cb on_part, void *ctx)
{
    int64_t from_ns = query->from_ns;
    struct query_place next = {0};
    enum err err;

    do
        err = query_page(requester, query, on_part, ctx, &next);
    while (err == ERR_OK && turn_page(query, from_ns, next));
    query->from_ns = from_ns;
    return err;
}

enum millrace_code query_scan(struct millrace *m, struct continuity *continuity,
                              const struct millrace_query *from, millrace_part_cb on_part,
                              void *ctx)
{
    struct query_requester requester = {.m = m,
                                        .timeout_ms = from->timeout_ms,
                                        .again_ms = from->again_ms,
                                        .continuity = continuity};
    struct query *query = NULL;
    uint32_t shards = io_shards(m->io);
    enum err err = query_make(m, from, &query);

    for (uint32_t shard = 0; shard < shards && err == ERR_OK; shard++) {
        query->page = (struct query_page){.on = true, .shard = shard, .series_last = UINT32_MAX};
        err = scan_shard(&requester, query, on_part, ctx);
    }
    free(query);
    return err == ERR_OK ? MILLRACE_OK : client_fail(m, err);
}

/* The series that survive a rollback keep their IDs, so each of their rows still comes once. */
enum millrace_code millrace_scan_verbatim(struct millrace *m, const struct millrace_query *from,
                                          millrace_part_cb on_part, void *ctx)
{
    return query_scan(m, &(struct continuity){.allows_rollback = true}, from, on_part, ctx);
}

enum millrace_code millrace_scan(struct millrace *m, const struct millrace_query *from,
                                 millrace_part_cb on_part, void *ctx)
{
    enum err err = query_check(m, from);

    return err == ERR_OK ? millrace_scan_verbatim(m, from, on_part, ctx) : client_fail(m, err);
}
