#include "client/cli/data/cli_vacancy.h"

#include <stdlib.h>

#include "client/lib/query.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/text/epoch.h"
#include "storage/text/quote.h"

#define ALWAYS         ((struct cli_vacancy_range){INT64_MIN, INT64_MAX})
#define DOUBTED_END_NS (EPOCH_2100_S * NS_PER_MS) /* Up to here, it may be microseconds. */

enum { SCOPE_SIZE = sizeof(uint64_t) };

void cli_vacancy_fini(struct cli_vacancy *vacancy)
{
    block_arena_fini(&vacancy->arena);
    free(vacancy->tables);
    bytes_fini(&vacancy->wanted);
    *vacancy = (struct cli_vacancy){0};
}

static bool is_empty(struct cli_vacancy_range range)
{
    return range.first_ns > range.last_ns;
}

void cli_vacancy_widen(struct cli_vacancy_range *range, struct cli_vacancy_range more)
{
    range->first_ns = min_i64(range->first_ns, more.first_ns);
    range->last_ns = max_i64(range->last_ns, more.last_ns);
}

/* A node refuses a bound that looks like a time in another unit, so those are moved outward. */
void cli_vacancy_restrict(struct millrace_query *query, struct cli_vacancy_range range)
{
    int64_t to_ns = range.last_ns + (range.last_ns < INT64_MAX);

    query->from_ns = range.first_ns > 0 && range.first_ns < DOUBTED_END_NS ? 0 : range.first_ns;
    query->to_ns = to_ns > 0 && to_ns < DOUBTED_END_NS ? DOUBTED_END_NS : to_ns;
}

/* ---- Tables -------------------------------------------------------------------------------- */

static struct slice name_at(const struct cli_vacancy *vacancy, uint32_t at)
{
    struct slice key = vacancy->names.keys[at];

    return (struct slice){key.data + SCOPE_SIZE, key.size - SCOPE_SIZE - 1};
}

/* Make `last` the number of a table. */
static enum err find_table(struct cli_vacancy *vacancy, uint64_t scope, struct slice table)
{
    char key[SCOPE_SIZE + NAME_SIZE_MAX + 1];
    size_t size = SCOPE_SIZE + table.size + 1;
    uint64_t hash;
    uint32_t at;

    if (vacancy->names.count > 0 && slice_equal_short(name_at(vacancy, vacancy->last), table) &&
        memcmp(vacancy->names.keys[vacancy->last].data, &scope, SCOPE_SIZE) == 0)
        return ERR_OK;
    if (table.size > NAME_SIZE_MAX)
        return err_set(ERR_LIMIT, "the name \"%s\" has more than %d bytes", quote(table).text,
                       NAME_SIZE_MAX);
    memcpy(key, &scope, SCOPE_SIZE);
    memcpy(key + SCOPE_SIZE, table.data, table.size);
    key[size - 1] = '\0';
    hash = key_hash(key, size);
    at = key_map_find(&vacancy->names, hash, key, size);
    if (at == KEY_MAP_NONE) {
        at = vacancy->names.count;
        if (!ARRAY_GROW(vacancy->tables, vacancy->capacity, at, 16) ||
            !key_map_add(&vacancy->names, &vacancy->arena, hash, key, size))
            return err_set(ERR_NO_MEMORY, "the names of %u tables", (unsigned)at);
        vacancy->tables[at] =
            (struct cli_vacancy_table){.vacant = CLI_VACANCY_NEVER, .wanted = CLI_VACANCY_NEVER};
    }
    vacancy->last = at;
    return ERR_OK;
}

enum err cli_vacancy_want(struct cli_vacancy *vacancy, uint64_t scope, struct slice name,
                          struct cli_vacancy_range range, bool *ret_is_vacant)
{
    enum err err = find_table(vacancy, scope, name);
    struct cli_vacancy_table *table;

    if (err != ERR_OK)
        return err;
    table = &vacancy->tables[vacancy->last];
    *ret_is_vacant =
        range.first_ns >= table->vacant.first_ns && range.last_ns <= table->vacant.last_ns;
    if (*ret_is_vacant)
        return ERR_OK;
    if (is_empty(table->wanted))
        bytes_put_u32(&vacancy->wanted, vacancy->last);
    cli_vacancy_widen(&table->wanted, range);
    return vacancy->wanted.failed ? err_set(ERR_NO_MEMORY, "the tables of an import") : ERR_OK;
}

/* ---- Probes -------------------------------------------------------------------------------- */

struct probe {
    struct millrace *m;
    struct millrace_query query;
    bool has_rows; /* One of its queries has found a row. */
};

/* Any row will do, so this does not search for the first one, as millrace_query() would. */
static enum err probe_range(struct probe *probe, struct cli_vacancy_range range)
{
    struct query_requester requester = {.m = probe->m, .timeout_ms = probe->query.timeout_ms};
    struct millrace_result result = {0};
    struct query *query = NULL;
    enum err err;

    cli_vacancy_restrict(&probe->query, range);
    err = query_make(probe->m, &probe->query, &query);
    if (err == ERR_OK)
        err = query_fetch_verbatim(&requester, query, &result);
    probe->has_rows |= result.row_count > 0 || err == ERR_LIMIT; /* A row may be too wide. */
    result_fini(&result);
    free(query);
    return err == ERR_NOT_FOUND || err == ERR_LIMIT ? ERR_OK : err;
}

static enum err probe_table(struct probe *probe, struct cli_vacancy_table *table)
{
    struct cli_vacancy_range wanted = table->wanted, vacant = table->vacant;
    enum err err = ERR_OK;

    table->wanted = CLI_VACANCY_NEVER;
    if (!table->has_rows) {
        err = probe_range(probe, ALWAYS);
        table->has_rows = probe->has_rows;
        probe->has_rows = false;
    }
    if (!table->has_rows)
        wanted = ALWAYS;
    else if (err == ERR_OK && is_empty(vacant))
        err = probe_range(probe, wanted);
    if (err == ERR_OK && !is_empty(vacant) && wanted.first_ns < vacant.first_ns)
        err = probe_range(probe, (struct cli_vacancy_range){wanted.first_ns, vacant.first_ns - 1});
    if (err == ERR_OK && !is_empty(vacant) && wanted.last_ns > vacant.last_ns)
        err = probe_range(probe, (struct cli_vacancy_range){vacant.last_ns + 1, wanted.last_ns});
    if (err == ERR_OK && !probe->has_rows)
        cli_vacancy_widen(&table->vacant, wanted);
    return err;
}

enum err cli_vacancy_probe(struct cli_vacancy *vacancy, struct millrace *m, uint32_t timeout_ms,
                           bool *ret_are_vacant)
{
    struct slice numbers = bytes_text(&vacancy->wanted);
    struct reader wanted = reader_on(numbers.data, numbers.size);
    bool are_vacant = true;
    enum err err = ERR_OK;

    while (err == ERR_OK && reader_left(&wanted) > 0) {
        uint32_t at = reader_u32(&wanted);
        struct probe probe = {
            m, .query = {.table = name_at(vacancy, at).data, .limit = 1, .timeout_ms = timeout_ms}};

        err = probe_table(&probe, &vacancy->tables[at]);
        are_vacant &= !probe.has_rows;
    }
    if (err != ERR_OK)
        return err;
    bytes_clear(&vacancy->wanted);
    *ret_are_vacant = are_vacant;
    return ERR_OK;
}
