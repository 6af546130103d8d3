#include "client/cli/rewrite/rewrite_plan.h"

#include <stdarg.h>

#include "client/cli/common/cli_progress.h"
#include "client/cli/common/cli_time.h"
#include "client/cli/rewrite/rewrite_page.h"
#include "client/cli/rewrite/rewrite_survey.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/text/quote.h"

#define PLAN_DAY_NS (86400 * (int64_t)NS_PER_S)

enum { ROLLUP_MARGIN_PARTS = 24 };

PRINTF_LIKE(2, 3) static void refuse_plan(struct rewrite_job *job, const char *format, ...)
{
    char text[512];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (job->why.size == 0)
        bytes_put_text(&job->why, text);
}

/* ---- Retention ----------------------------------------------------------------------------- */

/* The latest cutoff of all shards, as a reader of this kind sees it (mark_request.h). */
static enum err find_cutoff(struct rewrite_job *job, enum mark_kind kind, int64_t *ret_ns)
{
    struct mark_key key = {job->progress.entry.storage, kind, slice_from_text(REWRITE_MARK_NAME)};
    struct mark_reply reply = {0};
    int64_t cutoff_ns = INT64_MIN;
    enum err err = ERR_OK;

    for (uint32_t shard = 0; shard < job->shards && err == ERR_OK; shard++) {
        err = mark_call_get(job->m, shard, key, &reply);
        cutoff_ns = max_i64(cutoff_ns, reply.response.cutoff_ns);
    }
    mark_call_fini(&reply);
    *ret_ns = cutoff_ns;
    return err;
}

enum err rewrite_plan_floor(struct rewrite_job *job)
{
    enum err err = find_cutoff(job, MARK_POSITION, &job->floor_ns);

    job->floor_ns = rewrite_job_floor(job);
    return err;
}

static int64_t add_margin(int64_t time_ns, int64_t margin_ns)
{
    return time_ns > INT64_MAX - margin_ns ? INT64_MAX : time_ns + margin_ns;
}

/* One window of retention is the time that the rewrite may take. A rollup clears no window that
 * retention is about to reach (node/rollups/README.md), and none should be divided. */
static enum err find_bound(struct rewrite_job *job, const struct rewrite_readers *readers,
                           int64_t *ret_ns)
{
    const struct millrace_database *limits = job->limits;
    int64_t bound_ns = job->floor_ns, width_ns = max_i64(readers->width_ns, NS_PER_S);
    enum err err = readers->has_rollups ? find_cutoff(job, MARK_ROLLUP, &bound_ns) : ERR_OK;

    bound_ns = max_i64(bound_ns, job->floor_ns);
    if (bound_ns != INT64_MIN && (readers->has_rollups || readers->has_uplinks)) {
        bound_ns = add_margin(bound_ns, limits->retention_ns > 0 ? (int64_t)limits->window_ns : 0);
        if (readers->has_rollups) {
            bound_ns = add_margin(bound_ns, limits->retention_bytes > 0 ? PLAN_DAY_NS : 0);
            bound_ns = add_margin(bound_ns, (int64_t)(limits->retention_ns / ROLLUP_MARGIN_PARTS));
            bound_ns = add_margin(bound_ns, width_ns);
        }
    }
    if (bound_ns != INT64_MIN)
        bound_ns = add_margin(floor_divide(bound_ns - 1, width_ns) * width_ns, width_ns);
    *ret_ns = bound_ns;
    return err;
}

/* The copies would push the oldest rows out of a policy with a size limit. */
static enum err check_space(struct rewrite_job *job, uint64_t selected_rows)
{
    struct millrace_result *result = NULL;
    size_t name = 0, rows_at = 0, bytes_at = 0;
    double rows = 0, bytes = 0;
    enum err err = (enum err)millrace_query(
        job->m, &(struct millrace_query){.table = "", .about = "databases"}, &result);
    bool has_rows = err == ERR_OK && result_find(result, COLUMN_TAG, "database", &name) &&
                    result_find(result, COLUMN_FIELD, "rows", &rows_at) &&
                    result_find(result, COLUMN_FIELD, "bytes", &bytes_at);

    for (size_t row = 0; has_rows && row < result->row_count; row++) {
        struct millrace_value value;

        if (!slice_is(result_text(result, row, name), job->storage.text))
            continue;
        rows += millrace_result_get(result, row, rows_at, &value) ? (double)value.as.u : 0;
        bytes += millrace_result_get(result, row, bytes_at, &value) ? (double)value.as.u : 0;
    }
    millrace_result_free(result);
    bytes += rows > 0 ? bytes * (double)selected_rows / rows : 0;
    if (bytes > (double)job->limits->retention_bytes)
        refuse_plan(job,
                    "old and new values together need about %.0f bytes, so the size limit would "
                    "drop the oldest rows. Raise it with millrace db alter --retention-bytes, "
                    "until the old values are erased",
                    bytes);
    return err;
}

/* ---- Fields -------------------------------------------------------------------------------- */

static enum err count_field(struct rewrite_job *job, const char *name, uint64_t *ret_count)
{
    struct changes_range range = rewrite_job_range(job, 0);
    struct query *query = rewrite_job_count_query(job, range.from_ns, range.to_ns);

    if (query != NULL) {
        query->fields[0] = name;
        query->field_count = 1;
    }
    return rewrite_job_count(job, query, ret_count);
}

/* Queries read a numeric field together with those that have its values of other types. */
static enum err check_siblings(struct rewrite_job *job, const struct rewrite_field *field)
{
    static const enum field_type types[] = {FIELD_FLOAT, FIELD_INT, FIELD_UINT};
    enum err err = ERR_OK;

    for (size_t i = 0; i < sizeof types / sizeof *types && err == ERR_OK; i++) {
        char name[NAME_SIZE_MAX + 16];
        uint64_t count = 0;

        (void)snprintf(name, sizeof name, "%s_%s", field->name, field_type_name(types[i]));
        if (strlen(name) <= NAME_SIZE_MAX && job->request->field == NULL &&
            rewrite_request_field(job->request, name) == NULL)
            err = count_field(job, name, &count);
        if (count > 0)
            refuse_plan(job,
                        "field \"%s\" has further values of \"%s\", which queries read with it. "
                        "Change both fields, or select one with --field",
                        quote(slice_from_text(name)).text,
                        quote(slice_from_text(field->name)).text);
    }
    return err;
}

static enum err check_fields(struct rewrite_job *job, const bool *has_values)
{
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < job->request->field_count && err == ERR_OK; i++) {
        const struct rewrite_field *field = &job->request->fields[i];

        if (!has_values[i])
            refuse_plan(job, "the selected rows have no field \"%s\". Name fields as they are now",
                        quote(slice_from_text(field->name)).text);
        err = check_siblings(job, field);
    }
    return err;
}

/* ---- Rows ---------------------------------------------------------------------------------- */

static void check_column(const struct rewrite_page *page, struct rewrite_job *job,
                         const struct rewrite_column *field, struct rewrite_plan *plan)
{
    for (uint32_t row = 0; row < page->rows; row++) {
        if (field->cells[row] <= REWRITE_VALUE)
            continue;
        if (rewrite_page_refuses(field, row))
            rewrite_page_note_refusal(page, job, field, row);
        else if (!job->request->replaces || field->found[row] != field->after[row])
            plan->present++;
    }
}

static enum err check_page(struct rewrite_page *page, struct rewrite_job *job,
                           struct rewrite_plan *plan, bool may_merge)
{
    const struct rewrite_request *request = job->request;
    enum err err = ERR_OK;

    if (!rewrite_request_is_in_place(request))
        err = rewrite_page_look_up(page, job, REWRITE_FOUND, 0);
    if (err == ERR_OK && may_merge)
        err = rewrite_page_look_up(page, job, REWRITE_RIVAL, 0);
    for (uint32_t i = 0; i < page->field_count; i++)
        check_column(page, job, &page->fields[i], plan);
    for (const struct rewrite_run *run = page->runs; run < page->runs + page->run_count; run++) {
        if (run->stays)
            continue;
        plan->oldest_ns = min_i64(plan->oldest_ns, page->times_ns[run->first]);
        plan->newest_ns = max_i64(plan->newest_ns, page->times_ns[run->first + run->count - 1]);
    }
    plan->values += page->value_count;
    cli_progress_show(0, plan->values);
    return err;
}

static enum err scan_rows(struct rewrite_job *job, struct rewrite_plan *plan, bool may_merge)
{
    struct rewrite_page page = {0};
    enum err err = ERR_OK;

    cli_progress_start("rewrite", "values checked", 0);
    for (uint32_t shard = 0; shard < job->shards && err == ERR_OK; shard++) {
        struct changes_range range = rewrite_job_range(job, shard);
        struct query_place place = CHANGES_PLACE_FIRST;

        while (err == ERR_OK && place.series != QUERY_PLACE_END && job->refused == 0) {
            err = rewrite_page_read(&page, job, &range, &place);
            if (err == ERR_OK)
                err = check_page(&page, job, plan, may_merge);
        }
    }
    cli_progress_stop();
    rewrite_page_fini(&page);
    return err;
}

static enum err check_rows(struct rewrite_job *job, struct rewrite_plan *plan)
{
    struct rewrite_survey survey;
    enum err err = rewrite_survey(job, &survey);

    if (err != ERR_OK || survey.values == 0)
        return err;
    err = check_fields(job, survey.has_values);
    if (err == ERR_OK && job->why.size == 0 && job->limits->retention_bytes > 0)
        err = check_space(job, survey.rows);
    if (err != ERR_OK || job->why.size > 0)
        return err;
    if (!survey.is_safe)
        return scan_rows(job, plan, survey.may_merge);
    plan->values = survey.values;
    plan->oldest_ns = survey.oldest_ns;
    plan->newest_ns = survey.newest_ns;
    return ERR_OK;
}

/* Before `pruned_ns`, a center would have values that this site has converted among others that it
 * no longer has. No command there could convert each of them exactly once. */
static void check_centers(struct rewrite_job *job, int64_t oldest_ns, int64_t pruned_ns)
{
    char text[CLI_TIME_SIZE];

    if (max_i64(oldest_ns, job->progress.entry.from_ns) >= pruned_ns)
        return;
    cli_time_format(pruned_ns, text);
    refuse_plan(job,
                "some values are from before %s, where a center may have more than this site, and "
                "could not tell which are converted. Convert into a new field with --rename-field, "
                "or leave those out with --from %s",
                text, text);
}

enum err rewrite_plan_make(struct rewrite_job *job, const struct rewrite_readers *readers,
                           struct rewrite_plan *ret_plan)
{
    struct rewrite_plan plan = {.oldest_ns = INT64_MAX, .newest_ns = INT64_MIN};
    struct rewrite_entry *entry = &job->progress.entry;
    int64_t bound_ns = INT64_MIN, pruned_ns = INT64_MIN;
    enum err err = rewrite_plan_floor(job);

    if (err == ERR_OK)
        err = find_bound(job, readers, &bound_ns);
    bound_ns = min_i64(bound_ns, entry->to_ns);
    if (err == ERR_OK)
        err = rewrite_job_count(job, rewrite_job_count_query(job, entry->from_ns, bound_ns),
                                &plan.expiring);
    entry->from_ns = max_i64(entry->from_ns, bound_ns);
    if (err == ERR_OK)
        err = check_rows(job, &plan);
    /* A center or a rollup also has what was pruned here. */
    if (err == ERR_OK && (readers->has_uplinks || readers->has_rollups))
        err = find_cutoff(job, MARK_UPLINK, &pruned_ns);
    if (err == ERR_OK && readers->has_uplinks && rewrite_request_is_in_place(job->request))
        check_centers(job, plan.oldest_ns, pruned_ns);
    job->pruned_ns = pruned_ns;
    entry->from_ns = max_i64(entry->from_ns, min_i64(pruned_ns, plan.oldest_ns));
    if (err == ERR_OK)
        *ret_plan = plan;
    return err;
}
