#include "client/common/protocol/level.h"

#include <string.h>

#include "client/common/protocol/frame.h"
#include "storage/query/query.h"
#include "storage/query/row_filter.h"

enum { DIGITS_MAX = 9, WIDE_DIGITS_MAX = 20 }; /* Those of numbers of 32 and of 64 bits. */

uint32_t level_of(struct slice agent)
{
    static const char word[] = " level ";
    const size_t size = sizeof word - 1;
    const char *end = agent.data + agent.size, *at = end;
    uint32_t level = 0;

    while (at > agent.data && at[-1] >= '0' && at[-1] <= '9')
        at--;
    if (at == end || end - at > DIGITS_MAX || (size_t)(at - agent.data) < size ||
        memcmp(at - size, word, size) != 0)
        return LEVEL_FIRST;
    for (; at < end; at++)
        level = level * 10 + (uint32_t)(*at - '0');
    return level == 0 ? LEVEL_FIRST : level;
}

/* The number that follows `word`; 0 if there is none. */
static uint64_t wide_number_after(struct slice agent, const char *word, int digits_max)
{
    const size_t size = strlen(word);
    const char *at = agent.size < size ? NULL : memmem(agent.data, agent.size, word, size);
    uint64_t number = 0;

    if (at == NULL)
        return 0;
    at += size;
    for (int i = 0;
         i < digits_max && at + i < agent.data + agent.size && at[i] >= '0' && at[i] <= '9'; i++)
        number = number * 10 + (uint64_t)(at[i] - '0');
    return number;
}

static uint32_t number_after(struct slice agent, const char *word)
{
    return (uint32_t)wide_number_after(agent, word, DIGITS_MAX);
}

uint32_t level_era_of(struct slice agent)
{
    return number_after(agent, AGENT_ERA);
}

uint32_t level_site_of(struct slice agent)
{
    return number_after(agent, AGENT_SITE);
}

uint32_t level_id_of(struct slice agent)
{
    return number_after(agent, AGENT_ID);
}

uint64_t level_leader_of(struct slice agent)
{
    return wide_number_after(agent, AGENT_LEADER, WIDE_DIGITS_MAX);
}

uint32_t level_of_frame(uint16_t type)
{
    if (type > FRAME_POLICY)
        return LEVEL_DIRECTORY;
    if (type >= FRAME_CONFIG)
        return LEVEL_DOCUMENTS;
    if (type > FRAME_RULES_OK)
        return LEVEL_SNAPSHOTS;
    if (type >= FRAME_CHANGE)
        return LEVEL_SITE_MAP;
    if (type >= FRAME_RESOLVE)
        return LEVEL_POLICIES;
    if (type >= FRAME_APPLIED)
        return LEVEL_FENCING;
    if (type == FRAME_ROWS)
        return LEVEL_BINARY_ROWS;
    if (type > FRAME_ROW_OK)
        return LEVEL_INFLUXQL;
    if (type >= FRAME_USE)
        return LEVEL_MESSAGES;
    if (type >= FRAME_FORGET)
        return LEVEL_FORGET_TYPES;
    if (type >= FRAME_CLOCK)
        return LEVEL_PEER_HEALTH;
    if (type >= FRAME_RAFT || type < FRAME_FINALIZE)
        return LEVEL_FIRST;
    return type >= FRAME_ACCESS ? LEVEL_ACCESS : LEVEL_SAVED;
}

uint32_t level_of_query(const struct query *query)
{
    bool is_new = query_has_tail(query) || (query->about < QUERY_TABLES && query->table[0] == '\0');

    if (query->markers)
        return LEVEL_MARKERS;
    if (query->row_field || query->exact_sums)
        return LEVEL_SQL;
    for (uint32_t i = 0; i < query->where_count; i++) {
        if (query->where[i].op == QUERY_BETWEEN)
            return LEVEL_SORTED_LISTS;
    }
    if (query->functions.size > 0)
        return LEVEL_SUMMARIES;
    if (query->computed.size > 0)
        return LEVEL_COMPUTED;
    if (query->list.on || query->groups_max > 0)
        return LEVEL_SORTED_LISTS;
    if (query->tables.names.size > 0 || (query->about == QUERY_TABLES && query->where_count > 0))
        return LEVEL_MANY_TABLES;
    if (query->range.more_names.size > 0 || (query->range.on && query->range.list == QUERY_SERIES))
        return LEVEL_RANGE_FIELDS;
    if (query_tells_state(query))
        return LEVEL_CHANGES;
    if (query->range.on)
        return LEVEL_RANGES;
    if (query->filter.size > ROW_FILTER_LEVEL_4_SIZE_MAX ||
        (query->filter.size > 0 && row_filter_has(query->filter, ROW_FILTER_TIME)))
        return LEVEL_LARGE_QUERIES;
    for (uint32_t i = 0; i < query->where_count; i++) {
        size_t size = strlen(query->where[i].value);

        if (size > (query_op_has_pattern(query->where[i].op) ? QUERY_PATTERN_MAX : NAME_SIZE_MAX))
            return LEVEL_LARGE_QUERIES;
        is_new |= query->where[i].op >= QUERY_FINDS || size > NAME_SIZE_MAX;
    }
    if (query->row_set)
        return LEVEL_LARGE_QUERIES;
    return is_new ? LEVEL_INFLUXQL : LEVEL_FIRST;
}

enum err level_check_tags(const struct tag *tags, size_t tag_count, uint32_t level)
{
    enum { SHOWN_MAX = 64 };

    for (size_t i = 0; i < tag_count && level < LEVEL_LONG_TAGS; i++) {
        struct slice name = tags[i].name;

        if (tags[i].value.size > NAME_SIZE_MAX)
            return err_set(ERR_LIMIT,
                           "tag \"%.*s\": its value has %zu bytes, at most %d are allowed below "
                           "feature level %d: run millrace cluster finalize",
                           (int)(name.size < SHOWN_MAX ? name.size : SHOWN_MAX), name.data,
                           tags[i].value.size, (int)NAME_SIZE_MAX, (int)LEVEL_LONG_TAGS);
    }
    return ERR_OK;
}
