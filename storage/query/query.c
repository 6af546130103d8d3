#include "storage/query/query.h"

#include <string.h>

#include "storage/query/row_filter.h"

bool query_has_tail(const struct query *query)
{
    return query->origin_ns != 0 || query->but || query->times || query->skip_nan ||
           query->slice.on || query->row_set || query->filter.size > 0 || query->changes.on ||
           query->bound.name != NULL;
}

void query_set_digest(struct query *query)
{
    query->agg = QUERY_DIGEST;
    query->group_by[0] = "field";
    query->group_by[1] = "type";
    query->group_count = 2;
}

static enum err check_changes(const struct query *query)
{
    if (!query->page.on || query->consistency != QUERY_LINEARIZABLE)
        return err_set(ERR_INVALID, "query: changes must be read from one shard, and linearizably");
    if ((query->about != QUERY_ROWS && query->about != QUERY_TABLES) || query->last ||
        query->slice.on || query->row_set)
        return err_set(ERR_INVALID, "query: changes are read as raw rows, aggregates or tables");
    if (query->changes.upto != 0 && query->changes.upto < query->changes.since)
        return err_set(ERR_INVALID, "query: the range of changes ends before it begins");
    return ERR_OK;
}

static bool is_plain_digest(const struct query *query)
{
    return query->group_count == 2 && strcmp(query->group_by[0], "field") == 0 &&
           strcmp(query->group_by[1], "type") == 0 && !query->but && !query->skip_nan &&
           query->field_count == 0 && query->limit == 0;
}

static enum err check_filter(const struct query *query)
{
    bool has_fields = false;
    enum err err = row_filter_check(query->filter, &has_fields);

    if (err == ERR_OK && query->about >= QUERY_TABLES)
        return err_set(ERR_INVALID, "query: a list of tables cannot be filtered by tags");
    if (err == ERR_OK && has_fields && (query->last || query->about != QUERY_ROWS))
        return err_set(ERR_INVALID,
                       "query: lists and last values can be filtered by tags, but not by fields");
    /* It would see an overwritten row without the fields that older sources have. */
    if (err == ERR_OK && has_fields && query->changes.on && query->changes.since > 0)
        return err_set(ERR_INVALID, "query: changes can be filtered by tags, but not by fields");
    if (err == ERR_OK && query->last && row_filter_has(query->filter, ROW_FILTER_TIME))
        return err_set(ERR_INVALID, "query: last values cannot be filtered by time");
    return err;
}

enum err query_check_tail(const struct query *query)
{
    bool chooses = query->agg == QUERY_MIN || query->agg == QUERY_MAX ||
                   query->agg == QUERY_FIRST || query->agg == QUERY_LAST;

    if (query->but && query->agg == QUERY_RAW && !query->slice.on)
        return err_set(ERR_INVALID, "query: grouping requires an aggregate, such as mean");
    if (query->times && !chooses)
        return err_set(ERR_INVALID,
                       "query: only min, max, first and last can return a row's timestamp");
    if (query->skip_nan && query->last)
        return err_set(ERR_INVALID,
                       "query: last values are returned as stored; use the aggregate to skip NaN");
    if (query->slice.on && !query->page.on)
        return err_set(ERR_INVALID, "query: a slice must be a page of one shard");
    if (query->row_set && (!query->page.on || query->slice.on))
        return err_set(ERR_INVALID, "query: a set of rows requires a page that is not a slice");
    if (query->agg == QUERY_DIGEST && !is_plain_digest(query))
        return err_set(ERR_INVALID, "query: a digest covers all values, grouped by field and type");
    if (query->bound.name != NULL && query->agg != QUERY_DIGEST)
        return err_set(ERR_INVALID, "query: only a digest can have a bound tag");
    if (query->changes.on && check_changes(query) != ERR_OK)
        return ERR_INVALID;
    return query->filter.size > 0 ? check_filter(query) : ERR_OK;
}
