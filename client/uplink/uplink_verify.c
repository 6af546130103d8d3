#include "client/uplink/uplink_verify.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/changes/changes_reader.h"
#include "client/lib/client.h"
#include "client/lib/mark_call.h"
#include "client/lib/query.h"
#include "client/uplink/uplink_digest.h"
#include "storage/block/removal.h"
#include "storage/text/quote.h"

#define HOUR_NS INT64_C(3600000000000)
#define DAY_NS  (24 * HOUR_NS)

enum {
    /* Even a slow machine hashes this many well within limits.query_time. */
    STEP_VALUES = 20000000,
    HOURS_AT_ONCE_DAYS = 32,
    HOURS_MAX = HOURS_AT_ONCE_DAYS * 24,
};

/* A time range as in a query, with an exclusive end. */
struct period {
    int64_t from_ns, to_ns;
};

struct run {
    const struct uplink_verify *verify;
    struct uplink_verify_totals totals;
    uint32_t shards;
    const char *table;
    /* The last difference, which is not reported yet because the next hour may extend it. Its
     * `table` is NULL if there is none. */
    struct uplink_difference open;
};

static enum err check_canceled(const struct run *run)
{
    if (run->verify->cancel != NULL && atomic_load(run->verify->cancel))
        return err_set(ERR_CANCELED, "the verification was canceled");
    return ERR_OK;
}

static struct period clip(struct period period, int64_t from_ns, int64_t to_ns)
{
    return (struct period){period.from_ns > from_ns ? period.from_ns : from_ns,
                           period.to_ns < to_ns ? period.to_ns : to_ns};
}

static struct period above_cutoff(const struct run *run, struct period period)
{
    return clip(period, run->totals.cutoff_ns, INT64_MAX);
}

static bool is_empty(struct period period)
{
    return period.from_ns >= period.to_ns;
}

static struct changes_range range_of(const struct run *run, uint32_t shard, struct period period)
{
    return (struct changes_range){.storage = run->verify->storage,
                                  .shard = shard,
                                  .from_ns = period.from_ns,
                                  .to_ns = period.to_ns};
}

static void note_state(struct run *run, struct query_state state)
{
    if (state.applied_index != 0 && state.cutoff_ns > run->totals.cutoff_ns)
        run->totals.cutoff_ns = state.cutoff_ns;
}

/* ---- Digests ------------------------------------------------------------------------------- */

static enum err digest_shard(struct run *run, const struct changes_range *range, int64_t width_ns,
                             struct uplink_digests *digests)
{
    const struct target_tag *tag = &run->verify->target->state.tag;
    struct query_requester caller = {.m = run->verify->m};
    struct query *query = changes_reader_query(range, run->table);
    struct millrace_result result = {0};
    enum err err = query != NULL ? check_canceled(run) : ERR_NO_MEMORY;

    if (err == ERR_OK) {
        query_set_digest(query);
        query->every_ns = width_ns;
        if (tag->name[0] != '\0')
            query->bound = (struct query_match){.name = tag->name, .value = tag->value};
        err = query_fetch(&caller, query, &result);
    }
    if (err == ERR_OK)
        err = uplink_digest_add(digests, &result);
    note_state(run, result.state);
    result_fini(&result);
    free(query);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "at the site");
}

static enum err digest_site(struct run *run, struct period period, int64_t width_ns,
                            struct uplink_digests *digests)
{
    enum err err = ERR_OK;

    for (uint32_t shard = 0; shard < run->shards && err == ERR_OK; shard++) {
        struct changes_range range = range_of(run, shard, period);

        err = digest_shard(run, &range, width_ns, digests);
    }
    return err;
}

/* Request the digest of a table from the center, or the list of tables if `table` is NULL. */
static enum err query_center(struct run *run, const char *table, struct period period,
                             int64_t width_ns, struct millrace_result *result)
{
    struct query *query = calloc(1, sizeof *query);
    enum err err;

    if (query == NULL)
        return err_set(ERR_NO_MEMORY, "a query");
    query->database = run->verify->storage;
    query->table = table != NULL ? table : "";
    query->about = table != NULL ? QUERY_ROWS : QUERY_TABLES;
    query->from_ns = period.from_ns;
    query->to_ns = period.to_ns;
    query->every_ns = width_ns;
    query->consistency = QUERY_LINEARIZABLE;
    if (table != NULL)
        query_set_digest(query);
    err = check_canceled(run);
    if (err == ERR_OK)
        err = target_query(run->verify->target, query, result);
    note_state(run, result->state);
    free(query);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "at the center");
}

static enum err digest_center(struct run *run, struct period period, int64_t width_ns,
                              struct uplink_digests *digests)
{
    struct millrace_result result = {0};
    enum err err = query_center(run, run->table, period, width_ns, &result);

    if (err == ERR_OK)
        err = uplink_digest_add(digests, &result);
    result_fini(&result);
    return err;
}

/* ---- Hours --------------------------------------------------------------------------------- */

/* What is known about the hours of a period of at most HOURS_AT_ONCE_DAYS whole days. */
struct hours {
    struct period period;
    struct uplink_digests site, center, site_again;
    /* The rows after the marks. Only the hours that occur in it matter. */
    struct uplink_digests unsent;
    bool being_deleted[HOURS_MAX]; /* A delete waits to be forwarded. Indexed by hour_at(). */
    /* The site may have pruned rows that the center keeps. Indexed by hour_at(). */
    bool is_pruned[HOURS_MAX];
};

static uint32_t hour_at(const struct hours *hours, int64_t time_ns)
{
    int64_t first_end_ns = uplink_digest_window_end(hours->period.from_ns, HOUR_NS);

    return time_ns < first_end_ns ? 0 : 1 + (uint32_t)((time_ns - first_end_ns) / HOUR_NS);
}

static int64_t last_of(struct period period)
{
    return period.to_ns == INT64_MAX ? INT64_MAX : period.to_ns - 1;
}

static void note_delete(const struct run *run, const struct tombstone *tombstone,
                        struct hours *hours)
{
    char key[KEY_SIZE_MAX];
    size_t size = key_write_table(slice_from_text(run->verify->storage),
                                  slice_from_text(run->table), key, sizeof key);
    int64_t first_ns = clip(hours->period, tombstone->first_ns, INT64_MAX).from_ns;
    int64_t last_ns = last_of(hours->period);

    last_ns = tombstone->last_ns < last_ns ? tombstone->last_ns : last_ns;
    if (first_ns > last_ns || !tombstone_has_table(tombstone, (struct slice){key, size}))
        return;
    for (uint32_t at = hour_at(hours, first_ns); at <= hour_at(hours, last_ns); at++)
        hours->being_deleted[at] = true;
}

static void note_deletes(const struct run *run, const struct mark *mark, struct hours *hours)
{
    struct reader tombstones = reader_on(mark->deletes.data, mark->deletes.size);
    struct reader removals = reader_on(mark->removals.data, mark->removals.size);
    struct removal removal;

    while (tombstones_next(&tombstones, &removal.tombstone, NULL) ||
           removals_next(&removals, &removal, NULL))
        note_delete(run, &removal.tombstone, hours);
}

/* Read one shard's mark, and note the hours in which the center is not expected to match: those
 * with waiting deletes, with pruned rows, or with rows that are not sent yet. */
static enum err find_unsent(struct run *run, uint32_t shard, struct hours *hours)
{
    struct mark_key key = {.database = slice_from_text(run->verify->storage),
                           .kind = MARK_UPLINK,
                           .name = slice_from_text(run->verify->config->target.name)};
    struct mark_reply reply = {0};
    const struct mark *mark = &reply.mark;
    enum err err = mark_call_get(run->verify->m, shard, key, &reply);

    if (err != ERR_OK)
        return err_wrap(err, "at the site");
    note_deletes(run, mark, hours);
    if (!run->verify->config->forwards_pruning &&
        reply.response.cutoff_ns > above_cutoff(run, hours->period).from_ns) {
        struct period pruned = clip(hours->period, INT64_MIN, reply.response.cutoff_ns);

        memset(hours->is_pruned, true, hour_at(hours, last_of(pruned)) + 1);
    }
    for (uint32_t i = 0; i < mark->range_count && err == ERR_OK; i++) {
        int64_t end_ns = i + 1 < mark->range_count ? mark->ranges[i + 1].from_ns : INT64_MAX;
        struct period period = clip(hours->period, mark->ranges[i].from_ns, end_ns);
        struct changes_range range = range_of(run, shard, period);

        range.since = mark->ranges[i].since;
        if (!is_empty(period))
            err = digest_shard(run, &range, HOUR_NS, &hours->unsent);
    }
    mark_call_fini(&reply);
    return err;
}

static enum err report_open(struct run *run)
{
    struct uplink_difference open = run->open;

    run->open.table = NULL;
    return open.table != NULL ? run->verify->on_difference(run->verify->ctx, &open) : ERR_OK;
}

static enum err report(struct run *run, const struct uplink_difference *hour)
{
    struct uplink_difference *open = &run->open;
    enum err err;

    run->totals.hours[hour->verdict]++;
    if (open->table != NULL && open->to_ns == hour->from_ns && open->verdict == hour->verdict &&
        (!run->verify->splits_missing ||
         (open->center_values == 0) == (hour->center_values == 0))) {
        open->to_ns = hour->to_ns;
        open->site_values += hour->site_values;
        open->center_values += hour->center_values;
        return ERR_OK;
    }
    err = report_open(run);
    *open = *hour;
    return err;
}

static enum err classify_hour(struct run *run, const struct hours *hours, int64_t hour_ns)
{
    struct period hour = clip(hours->period, hour_ns, uplink_digest_window_end(hour_ns, HOUR_NS));
    struct uplink_digest site = uplink_digest_at(&hours->site, hour_ns);
    struct uplink_digest center = uplink_digest_at(&hours->center, hour_ns);
    struct period kept = above_cutoff(run, hour);
    struct uplink_difference difference = {.table = run->table,
                                           .from_ns = kept.from_ns,
                                           .to_ns = kept.to_ns,
                                           .verdict = UPLINK_DIFFERENT,
                                           .site_values = site.count,
                                           .center_values = center.count};

    if (is_empty(kept))
        return ERR_OK;
    if (kept.from_ns != hour.from_ns || /* Retention advanced between the digests. */
        hours->being_deleted[hour_at(hours, hour.from_ns)] ||
        uplink_digest_at(&hours->unsent, hour_ns).count > 0 ||
        !uplink_digest_equal(site, uplink_digest_at(&hours->site_again, hour_ns)))
        difference.verdict = UPLINK_PENDING;
    else if ((!run->verify->config->forwards_deletes ||
              hours->is_pruned[hour_at(hours, hour.from_ns)]) &&
             center.count > site.count)
        difference.verdict = UPLINK_ARCHIVED;
    return report(run, &difference);
}

/* Compare a period hour by hour. The order of the reads matters. A row that is written before the
 * first digest of the site is either counted as unsent by the marks, or reaches the center before
 * that is read. A later row changes the second digest of the site. */
static enum err compare_hours(struct run *run, struct period period)
{
    struct hours hours = {.period = above_cutoff(run, period)};
    int64_t hour_ns = INT64_MIN;
    bool differs = false;
    enum err err;

    if (is_empty(hours.period))
        return ERR_OK;
    err = digest_site(run, hours.period, HOUR_NS, &hours.site);
    for (uint32_t shard = 0; shard < run->shards && err == ERR_OK; shard++)
        err = find_unsent(run, shard, &hours);
    if (err == ERR_OK)
        err = digest_center(run, hours.period, HOUR_NS, &hours.center);
    if (err == ERR_OK)
        differs = uplink_digest_next_difference(&hours.site, &hours.center, hour_ns, &hour_ns);
    if (differs)
        err = digest_site(run, hours.period, HOUR_NS, &hours.site_again);
    while (differs && err == ERR_OK) {
        err = classify_hour(run, &hours, hour_ns);
        differs = hour_ns < INT64_MAX &&
                  uplink_digest_next_difference(&hours.site, &hours.center, hour_ns + 1, &hour_ns);
    }
    uplink_digest_fini(&hours.site);
    uplink_digest_fini(&hours.center);
    uplink_digest_fini(&hours.site_again);
    uplink_digest_fini(&hours.unsent);
    return err;
}

/* ---- Days ---------------------------------------------------------------------------------- */

/* Find the first run of adjacent days at or after `from_ns` that differ. Returns false if there is
 * none. */
static bool next_days(const struct uplink_digests *site, const struct uplink_digests *center,
                      int64_t from_ns, struct period *ret_days)
{
    struct period days;
    int64_t next_ns = 0;

    if (from_ns == INT64_MAX ||
        !uplink_digest_next_difference(site, center, from_ns, &days.from_ns))
        return false;
    days.to_ns = uplink_digest_window_end(days.from_ns, DAY_NS);
    for (uint32_t count = 1;
         count < HOURS_AT_ONCE_DAYS &&
         uplink_digest_next_difference(site, center, days.to_ns, &next_ns) && next_ns == days.to_ns;
         count++)
        days.to_ns = uplink_digest_window_end(next_ns, DAY_NS);
    *ret_days = days;
    return true;
}

static enum err compare_days(struct run *run, struct period period)
{
    struct uplink_digests site = {0}, center = {0};
    struct period days = {.to_ns = INT64_MIN};
    enum err err = digest_site(run, period, DAY_NS, &site);

    if (err == ERR_OK)
        err = digest_center(run, period, DAY_NS, &center);
    for (uint32_t i = 0; i < site.count; i++)
        run->totals.values += site.all[i].count;
    while (err == ERR_OK && next_days(&site, &center, days.to_ns, &days))
        err = compare_hours(run, clip(period, days.from_ns, days.to_ns));
    uplink_digest_fini(&site);
    uplink_digest_fini(&center);
    return err;
}

/* ---- Tables -------------------------------------------------------------------------------- */

/* A list of tables, which owns their names. */
struct table_list {
    struct changes_table *all;
    uint32_t count, capacity;
};

static void list_fini(struct table_list *list)
{
    for (uint32_t i = 0; i < list->count; i++)
        free((void *)(uintptr_t)list->all[i].name);
    free(list->all);
}

static void add_extent(struct changes_table *into, const struct changes_table *from)
{
    if (from->values == 0)
        return;
    if (into->values == 0 || from->time_min_ns < into->time_min_ns)
        into->time_min_ns = from->time_min_ns;
    if (into->values == 0 || from->time_max_ns > into->time_max_ns)
        into->time_max_ns = from->time_max_ns;
    into->values += from->values;
}

/* Add a table, or add to its figures if it is listed already. The list stays sorted by name. */
static enum err list_add(struct table_list *list, const struct changes_table *table)
{
    uint32_t low = 0, high = list->count;
    char *name;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (strcmp(list->all[middle].name, table->name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == list->count || strcmp(list->all[low].name, table->name) != 0) {
        if (!ARRAY_GROW(list->all, list->capacity, list->count, 16) ||
            (name = strdup(table->name)) == NULL)
            return err_set(ERR_NO_MEMORY, "a list of %u tables", list->count + 1);
        memmove(list->all + low + 1, list->all + low, (list->count++ - low) * sizeof *list->all);
        list->all[low] = (struct changes_table){.name = name};
    }
    add_extent(&list->all[low], table);
    return ERR_OK;
}

/* List the site's tables that the uplink sends, or only the table `only` if that is not NULL. */
static enum err list_site(struct run *run, struct period period, const char *only,
                          struct table_list *list)
{
    struct changes_tables tables = {0};
    enum err err = check_canceled(run);

    for (uint32_t shard = 0; shard < run->shards && err == ERR_OK; shard++) {
        struct changes_range range = range_of(run, shard, period);

        err = changes_reader_tables(run->verify->m, &range, &tables);
        note_state(run, tables.state);
        for (uint32_t i = 0; i < tables.count && err == ERR_OK; i++) {
            const char *name = tables.tables[i].name;

            if (only != NULL ? strcmp(name, only) == 0
                             : uplink_config_has_table(run->verify->config, name))
                err = list_add(list, &tables.tables[i]);
        }
    }
    changes_reader_fini(&tables);
    return err == ERR_OK ? ERR_OK : err_wrap(err, "at the site");
}

static enum err list_center(struct run *run, struct table_list *list)
{
    struct millrace_result result = {0};
    size_t column = 0;
    enum err err = query_center(run, NULL, (struct period){INT64_MIN, INT64_MAX}, 0, &result);

    if (err == ERR_OK && result.row_count > 0 &&
        !result_find(&result, COLUMN_TAG, "table", &column))
        err = err_set(ERR_INVALID, "the center's list of tables lacks their names");
    for (uint32_t row = 0; row < result.row_count && err == ERR_OK; row++) {
        struct slice text = result_text(&result, row, column);
        char name[NAME_SIZE_MAX + 1] = "";

        if (text.size <= NAME_SIZE_MAX)
            memcpy(name, text.data, text.size);
        if (name[0] != '\0' && uplink_config_has_table(run->verify->config, name))
            err = list_add(list, &(struct changes_table){.name = name});
    }
    result_fini(&result);
    return err;
}

/* Shorten *step by halves until one query can hash its values, or its rows lie within one hour.
 * `extent` describes the rows of the whole step, or is NULL if they have to be listed. */
static enum err find_step(struct run *run, const struct changes_table *extent, struct period *step)
{
    uint64_t values_max = run->verify->step_values > 0 ? run->verify->step_values : STEP_VALUES;
    enum err err = ERR_OK;

    for (;; extent = NULL) {
        struct table_list list = {0};
        struct changes_table rows = {0};
        int64_t end_ns;

        if (extent == NULL)
            err = list_site(run, *step, run->table, &list);
        if (extent != NULL || list.count > 0)
            add_extent(&rows, extent != NULL ? extent : list.all);
        list_fini(&list);
        end_ns = uplink_digest_window_end(rows.time_min_ns, HOUR_NS);
        if (err != ERR_OK || rows.values <= values_max || end_ns > rows.time_max_ns ||
            end_ns >= step->to_ns)
            return err;
        /* Cut at the last full hour before the middle, but keep at least the first hour. */
        end_ns +=
            (int64_t)(((uint64_t)rows.time_max_ns - (uint64_t)end_ns) / 2 / HOUR_NS) * HOUR_NS;
        if (end_ns <= step->from_ns || end_ns >= step->to_ns)
            return ERR_OK;
        step->to_ns = end_ns;
    }
}

static enum err compare_table(struct run *run, const struct changes_table *table)
{
    struct period left = {run->verify->from_ns, run->verify->to_ns};
    enum err err = ERR_OK;

    run->table = table->name;
    run->totals.tables++;
    for (; err == ERR_OK && !is_empty(above_cutoff(run, left)); table = NULL) {
        struct period step = above_cutoff(run, left);

        err = find_step(run, table, &step);
        if (err == ERR_OK)
            err = compare_days(run, step);
        left.from_ns = step.to_ns;
    }
    if (err != ERR_OK)
        return err_wrap(err, "table \"%s\"", quote(slice_from_text(run->table)).text);
    return report_open(run);
}

enum err uplink_verify_run(const struct uplink_verify *verify,
                           struct uplink_verify_totals *ret_totals)
{
    struct run run = {
        .verify = verify, .totals = {.cutoff_ns = INT64_MIN}, .shards = io_shards(verify->m->io)};
    struct table_list tables = {0};
    enum err err = target_connect(verify->target); /* This tells us the tag. */

    if (err != ERR_OK)
        err = err_wrap(err, "at the center");
    if (err == ERR_OK)
        err = list_center(&run, &tables);
    if (err == ERR_OK)
        err = list_site(&run, (struct period){verify->from_ns, verify->to_ns}, NULL, &tables);
    for (uint32_t i = 0; i < tables.count && err == ERR_OK; i++)
        err = compare_table(&run, &tables.all[i]);
    list_fini(&tables);
    *ret_totals = run.totals;
    return err;
}
