#include "storage/scan/scan_labels.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "storage/base/shown_name.h"
#include "storage/block/key_map.h"
#include "storage/catalog/catalog_run.h"
#include "storage/catalog/database_map.h"
#include "storage/scan/scan_match.h"

enum {
    SERIES_A_CHECK = 4096, /* How many series are done between two looks at the clock. */
    BATCH_BYTES = 1 << 20,
    BATCH_ROWS = 1 << 16,
};

struct labels {
    const struct catalog_view *view;
    const struct buf *retired;
    const struct query *query;
    const struct scan_limits *limits;
    scan_batch_cb take;
    void *arg;
    struct scan_match match;
    uint32_t *chains;         /* Owned: for the lists of all tables. NULL: none. */
    struct block_arena arena; /* The memory of `texts`. */
    struct key_map texts;     /* Labels or values, once each. */
    struct columns columns;   /* The batch that is being filled. */
    uint64_t bytes_left, rows_left;
    bool tells_table; /* The query named none: `query` is a copy that names each in turn. */
};

/* ---- Batches ------------------------------------------------------------------------------- */

static enum err flush(struct labels *labels)
{
    size_t bytes = columns_bytes(&labels->columns);
    enum err err;

    if (labels->columns.rows == 0)
        return ERR_OK;
    if (bytes > labels->bytes_left)
        return err_set(ERR_LIMIT, "the response is larger than %" PRIu64 " bytes: add conditions",
                       labels->limits->result_bytes);
    labels->bytes_left -= bytes;
    err = labels->take(labels->arg, &labels->columns);
    columns_fini(&labels->columns);
    return err;
}

/* Start a row. ERR_END: the query's limit is reached. */
static enum err begin_row(struct labels *labels)
{
    const char *table = labels->query->table;
    uint32_t at = 0;
    enum err err = ERR_OK;

    if (labels->rows_left == 0)
        return ERR_END;
    labels->rows_left--;
    if (labels->columns.rows >= BATCH_ROWS ||
        (labels->columns.rows % 256 == 255 && columns_bytes(&labels->columns) >= BATCH_BYTES))
        err = flush(labels);
    if (err == ERR_OK)
        err = columns_row(&labels->columns);
    if (err != ERR_OK || !labels->tells_table)
        return err;
    err = columns_column(&labels->columns, (struct slice){"table", 5}, COLUMN_FIELD, FIELD_STRING,
                         &at);
    return err == ERR_OK ? columns_set_string(&labels->columns, at, table, strlen(table)) : err;
}

static enum err put_tag(struct labels *labels, struct slice name, struct slice value)
{
    uint32_t at = 0;
    enum err err = columns_column(&labels->columns, name, COLUMN_TAG, FIELD_STRING, &at);

    return err == ERR_OK ? columns_set_string(&labels->columns, at, value.data, value.size) : err;
}

/* ---- Labels and values --------------------------------------------------------------------- */

static enum err add_text(struct labels *labels, struct slice text)
{
    uint64_t hash = key_hash(text.data, text.size);

    if (key_map_find(&labels->texts, hash, text.data, text.size) != KEY_MAP_NONE)
        return ERR_OK;
    if (labels->arena.used + text.size > labels->limits->memory_bytes)
        return err_set(ERR_LIMIT,
                       "%u tag keys or values need more than the %" PRIu64
                       " bytes that a query may use: add conditions, or raise the limit",
                       labels->texts.count, labels->limits->memory_bytes);
    return key_map_add(&labels->texts, &labels->arena, hash, text.data, text.size)
               ? ERR_OK
               : err_set(ERR_NO_MEMORY, "scan: no memory for %u labels", labels->texts.count);
}

static enum err add_label(struct labels *labels, struct slice name)
{
    char room[NAME_SIZE_MAX];

    return add_text(labels, shown_name(name, room));
}

static bool is_asked(const struct labels *labels, struct slice name)
{
    const char *asked = labels->query->fields[0];

    return shown_name_is(name, slice_from_text(asked));
}

static enum err add_key(struct labels *labels, uint32_t id)
{
    char room[CATALOG_KEY_ROOM];
    struct slice key = catalog_view_key(labels->view, id, room);
    struct key_parts parts;
    enum err err = ERR_OK;

    if (key_parse(key.data, key.size, &parts) != 0)
        return err_set(ERR_CORRUPT, "series %" PRIu32 " has no canonical key", id);
    for (size_t i = 0; i < parts.tag_count && err == ERR_OK; i++) {
        if (labels->query->about == QUERY_LABELS)
            err = add_label(labels, parts.tags[i].name);
        else if (is_asked(labels, parts.tags[i].name))
            err = add_text(labels, parts.tags[i].value);
    }
    return err;
}

static enum err add_shape(struct labels *labels, const struct catalog_run *run, uint32_t shape)
{
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < run->shapes[shape].tags && err == ERR_OK; i++)
        err = add_label(labels, run->names[run->shapes[shape].names[i]].name);
    return err;
}

/* Add the labels of the marked shapes, or of all shapes if `marks` is NULL. */
static enum err add_shapes(struct labels *labels, const struct catalog_run *run,
                           const uint8_t *marks)
{
    enum err err = ERR_OK;

    for (uint32_t shape = 0; shape < run->header.shapes && err == ERR_OK; shape++)
        if (marks == NULL || marks[shape])
            err = add_shape(labels, run, shape);
    return err;
}

/* Add the values with marked ranks, or all values if `marks` is NULL. */
static enum err add_values(struct labels *labels, const struct catalog_values *values,
                           const uint8_t *marks)
{
    struct catalog_values_walk walk;
    struct slice value;
    enum err err = ERR_OK;

    catalog_values_seek(&walk, values, 0);
    for (uint32_t rank = 0; err == ERR_OK && catalog_values_next(&walk, &value); rank++) {
        if (rank % SERIES_A_CHECK == 0)
            err = scan_check(labels->limits);
        if (err == ERR_OK && (marks == NULL || marks[rank]))
            err = add_text(labels, value);
    }
    return err;
}

/* The marks of some series of a run. */
struct marks {
    const struct catalog_run *run;
    uint32_t name;   /* The label whose values are wanted, or the number of the run's names. */
    uint8_t *shapes; /* 0, or the column that has the label: above the shape's tags if none has. */
    uint8_t *ranks;  /* Of that label's values. */
};

/* Mark series of a group that all have the shape of the first. False: the bytes are wrong. */
static bool mark_shape(struct marks marks, const struct catalog_group *restrict group,
                       const uint32_t *restrict ids, uint32_t count)
{
    const uint32_t first = marks.run->header.first;
    uint32_t number = catalog_group_value(group, 0, (*ids - first) % CATALOG_GROUP);
    uint32_t column = 1, values;
    const struct catalog_run_shape *shape;

    if (number >= marks.run->header.shapes || marks.run->shapes[number].tags > group->columns)
        return false;
    shape = &marks.run->shapes[number];
    while (marks.shapes[number] == 0 && column <= shape->tags &&
           shape->names[column - 1] != marks.name)
        column++;
    if (marks.shapes[number] == 0)
        marks.shapes[number] = (uint8_t)column;
    column = marks.shapes[number];
    if (column > shape->tags)
        return true;
    values = marks.run->names[marks.name].values.count;
    for (uint32_t i = 0; i < (group->width[column] == 0 ? 1 : count); i++) {
        uint32_t rank = catalog_group_value(group, column, (ids[i] - first) % CATALOG_GROUP);

        if (rank >= values)
            return false;
        marks.ranks[rank] = 1;
    }
    return true;
}

static enum err mark(struct labels *labels, struct marks marks, const uint32_t *ids, uint32_t count)
{
    const uint32_t first = marks.run->header.first;
    enum err err = ERR_OK;

    for (uint32_t i = 0, end, groups = 1; i < count && err == ERR_OK; i = end, groups++) {
        uint32_t at = (ids[i] - first) / CATALOG_GROUP, together;
        struct catalog_group group;
        bool good =
            ids[i] - first < marks.run->header.count && catalog_run_group(marks.run, at, &group);

        end = i + scan_match_lower_bound(ids + i,
                                         count - i < CATALOG_GROUP ? count - i : CATALOG_GROUP,
                                         first + (at + 1) * CATALOG_GROUP);
        together = good && group.width[0] == 0 ? end - i : 1;
        for (uint32_t next = i; next < end && good; next += together)
            good = mark_shape(marks, &group, ids + next, together);
        if (!good)
            return err_set(ERR_CORRUPT,
                           "the catalog is corrupt at series %u, although its checksums match",
                           ids[i]);
        if (groups % (SERIES_A_CHECK / CATALOG_GROUP) == 0)
            err = scan_check(labels->limits);
    }
    return err;
}

static enum err add_run(struct labels *labels, const struct catalog_run *run, const uint32_t *ids,
                        uint32_t count)
{
    bool labels_asked = labels->query->about == QUERY_LABELS;
    uint32_t name = 0, values;
    uint8_t *marks;
    enum err err;

    while (name < run->header.names && (labels_asked || !is_asked(labels, run->names[name].name)))
        name++;
    if (!labels_asked && name == run->header.names)
        return ERR_OK; /* No series of the run has the label. */
    values = labels_asked ? 0 : run->names[name].values.count;
    if (count == run->header.count) /* All series match: nothing needs to be marked. */
        return labels_asked ? add_shapes(labels, run, NULL)
                            : add_values(labels, &run->names[name].values, NULL);
    marks = calloc((size_t)run->header.shapes + values + 1, 1);
    if (marks == NULL)
        return err_set(ERR_NO_MEMORY, "scan: no memory for %u values", values);
    err = mark(labels, (struct marks){run, name, marks, marks + run->header.shapes}, ids, count);
    if (err == ERR_OK)
        err = labels_asked
                  ? add_shapes(labels, run, marks)
                  : add_values(labels, &run->names[name].values, marks + run->header.shapes);
    free(marks);
    return err;
}

static enum err gather_texts(struct labels *labels)
{
    uint32_t count = 0, at = 0;
    const struct catalog_part *parts = catalog_view_parts(labels->view, &count);
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < count && labels->match.ids != NULL && err == ERR_OK; i++) {
        uint32_t end = i + 1 < count ? parts[i + 1].first : labels->view->count;
        uint32_t first = at;

        at = scan_match_lower_bound(labels->match.ids, labels->match.count, end);
        if (parts[i].run != NULL && at > first)
            err = add_run(labels, parts[i].run, labels->match.ids + first, at - first);
        for (; parts[i].run == NULL && first < at && err == ERR_OK; first++)
            err = add_key(labels, labels->match.ids[first]);
    }
    return err;
}

static enum err put_texts(struct labels *labels)
{
    const char *text = labels->query->about == QUERY_LABELS ? "label" : labels->query->fields[0];
    struct slice name = {text, strlen(text)};
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < labels->texts.count && err == ERR_OK; i++) {
        err = begin_row(labels);
        if (err == ERR_OK)
            err = put_tag(labels, name, labels->texts.keys[i]);
    }
    return err;
}

/* ---- Series -------------------------------------------------------------------------------- */

static enum err put_series(struct labels *labels, uint32_t id)
{
    char room[CATALOG_KEY_ROOM];
    struct slice key = catalog_view_key(labels->view, id, room);
    struct key_parts parts;
    enum err err = begin_row(labels);

    if (err == ERR_OK && key_parse(key.data, key.size, &parts) != 0)
        err = err_set(ERR_CORRUPT, "series %" PRIu32 " has no canonical key", id);
    for (size_t i = 0; err == ERR_OK && i < parts.tag_count; i++)
        err = put_tag(labels, parts.tags[i].name, parts.tags[i].value);
    return err;
}

static enum err put_all_series(struct labels *labels)
{
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < labels->match.count && err == ERR_OK; i++) {
        if (i % SERIES_A_CHECK == 0)
            err = scan_check(labels->limits);
        if (err == ERR_OK)
            err = put_series(labels, labels->match.ids[i]);
    }
    return err;
}

static enum err put_match(struct labels *labels)
{
    enum err err;

    if (labels->query->about == QUERY_SERIES)
        return put_all_series(labels);
    err = gather_texts(labels);
    return err == ERR_OK ? put_texts(labels) : err;
}

static enum err put_matching(struct labels *labels)
{
    enum err err = scan_match_find_chained(labels->view, labels->chains, labels->query,
                                           labels->limits, &labels->match);
    uint32_t kept = 0;

    /* A page tells the tags of ids, which a delete may have left without rows. */
    for (uint32_t i = 0; i < labels->match.count; i++)
        if (labels->query->page.on || !retired_has(labels->retired, labels->match.ids[i]))
            labels->match.ids[kept++] = labels->match.ids[i];
    labels->match.count = kept;
    return err == ERR_OK ? put_match(labels) : err;
}

/* ---- Tables -------------------------------------------------------------------------------- */

/* Mark the tables that have a series which is not retired. */
static enum err find_living(const struct labels *labels, bool *living)
{
    enum err err = ERR_OK;

    for (uint32_t id = 0; id < labels->view->count && err == ERR_OK; id++) {
        uint32_t table = catalog_view_table(labels->view, id);

        if (id % SERIES_A_CHECK == 0)
            err = scan_check(labels->limits);
        if (table < labels->view->tables && !retired_has(labels->retired, id))
            living[table] = true;
    }
    return err;
}

/* Answer for one table what is asked of all. */
static enum err put_lists(struct labels *labels, struct slice table)
{
    const struct query *of_all = labels->query;
    struct query query = *of_all;
    char name[NAME_SIZE_MAX + 1];
    enum err err;

    memcpy(name, table.data, table.size);
    name[table.size] = '\0';
    query.table = name;
    labels->query = &query;
    err = put_matching(labels);
    if (err == ERR_OK && query.about == QUERY_SERIES)
        err = flush(labels); /* The next table has other tags. */
    labels->query = of_all;
    labels->texts = (struct key_map){0};
    block_arena_reset(&labels->arena);
    scan_match_fini(&labels->match);
    return err;
}

static enum err put_table(struct labels *labels, struct slice table)
{
    enum err err = begin_row(labels);

    return err == ERR_OK ? put_tag(labels, (struct slice){"table", 5}, table) : err;
}

static enum err put_tables(struct labels *labels)
{
    struct slice database = {labels->query->database, strlen(labels->query->database)};
    char room[NAME_SIZE_MAX];
    bool *living = NULL;
    enum err err = ERR_OK;

    if (labels->retired != NULL) {
        living = calloc((size_t)labels->view->tables + 1, sizeof *living);
        err = living != NULL ? find_living(labels, living)
                             : err_set(ERR_NO_MEMORY, "scan: %u tables", labels->view->tables);
    }
    for (uint32_t table = 0; table < labels->view->tables && err == ERR_OK; table++) {
        struct slice key = catalog_view_table_key(labels->view, table);
        struct key_parts parts;

        if (table % SERIES_A_CHECK == 0)
            err = scan_check(labels->limits);
        if (err == ERR_OK && key_parse(key.data, key.size, &parts) != 0)
            err = err_set(ERR_CORRUPT, "table %" PRIu32 " has no canonical key", table);
        if (err != ERR_OK || !slice_equal(parts.database, database) ||
            (living != NULL && !living[table]))
            continue;
        parts.table = shown_name(parts.table, room);
        err = labels->tells_table ? put_lists(labels, parts.table) : put_table(labels, parts.table);
    }
    free(living);
    return err;
}

static bool is_of_database(const struct labels *labels, struct slice table_key)
{
    return slice_equal(database_map_name(table_key), slice_from_text(labels->query->database));
}

/* Add a run that is wholly of the database, or not at all, without looking at its series. ERR_END:
 * it is mixed. */
static enum err add_whole_run(struct labels *labels, const struct catalog_run *run)
{
    uint32_t own = 0;

    for (uint32_t table = 0; table < run->header.tables; table++)
        own += is_of_database(labels, run->tables[table].key);
    if (own > 0 && (own < run->header.tables || labels->retired != NULL))
        return ERR_END;
    return own > 0 ? add_run(labels, run, NULL, run->header.count) : ERR_OK;
}

/* One list for all tables of the database. */
static enum err put_database(struct labels *labels)
{
    const struct catalog_view *view = labels->view;
    struct scan_match *match = &labels->match;
    bool *is_own = calloc((size_t)view->tables + 1, sizeof *is_own);
    uint32_t count = 0, capacity = 0;
    const struct catalog_part *parts = catalog_view_parts(view, &count);
    enum err err = is_own != NULL ? ERR_OK : ERR_NO_MEMORY;

    for (uint32_t table = 0; table < view->tables && err == ERR_OK; table++)
        is_own[table] = is_of_database(labels, catalog_view_table_key(view, table));
    for (uint32_t i = 0; i < count && err == ERR_OK; i++) {
        uint32_t end = i + 1 < count ? parts[i + 1].first : view->count;

        if (parts[i].run != NULL && (err = add_whole_run(labels, parts[i].run)) != ERR_END)
            continue;
        err = ARRAY_RESERVE(match->ids, capacity, match->count + end - parts[i].first)
                  ? ERR_OK
                  : ERR_NO_MEMORY;
        for (uint32_t id = parts[i].first; id < end && err == ERR_OK; id++) {
            uint32_t table = catalog_view_table(view, id);

            if (table < view->tables && is_own[table] && !retired_has(labels->retired, id))
                match->ids[match->count++] = id;
        }
    }
    free(is_own);
    if (err == ERR_NO_MEMORY)
        return err_set(err, "scan: no memory to list the tags of %u series", view->count);
    return err == ERR_OK ? put_match(labels) : err;
}

/* ---- The answer ---------------------------------------------------------------------------- */

static struct labels labels_of(const struct snapshot *snapshot, const struct query *query,
                               const struct scan_limits *limits, scan_batch_cb batch, void *arg)
{
    return (struct labels){
        .view = snapshot->series,
        .retired = snapshot->retired,
        .query = query,
        .limits = limits,
        .take = batch,
        .arg = arg,
        .bytes_left = limits->result_bytes,
        .rows_left = query->limit > 0 ? query->limit : UINT64_MAX,
        .tells_table = query->about != QUERY_TABLES && query->table[0] == '\0' && !query->range.on,
    };
}

enum err scan_labels_of(const struct snapshot *snapshot, const struct query *query,
                        const struct scan_match *match, const struct scan_limits *limits,
                        scan_batch_cb batch, void *arg)
{
    struct labels labels = labels_of(snapshot, query, limits, batch, arg);
    enum err err;

    labels.match = *match;
    err = put_match(&labels);
    if (err == ERR_OK || err == ERR_END)
        err = flush(&labels);
    columns_fini(&labels.columns);
    block_arena_fini(&labels.arena);
    return err;
}

enum err scan_labels(const struct snapshot *snapshot, const struct query *query,
                     const struct scan_limits *limits, scan_batch_cb batch, void *arg)
{
    struct labels labels = labels_of(snapshot, query, limits, batch, arg);
    enum err err;

    if (query->about == QUERY_VALUES && query->field_count != 1)
        return err_set(ERR_INVALID, "requested the values of %u tags: name exactly one",
                       query->field_count);
    if (labels.tells_table)
        labels.chains = scan_match_chain(labels.view);
    if (query->about == QUERY_TABLES || labels.tells_table)
        err = put_tables(&labels);
    else if (query->range.on)
        err = put_database(&labels);
    else
        err = put_matching(&labels);
    if (err == ERR_OK || err == ERR_END)
        err = flush(&labels);
    columns_fini(&labels.columns);
    block_arena_fini(&labels.arena);
    scan_match_fini(&labels.match);
    free(labels.chains);
    return err;
}
