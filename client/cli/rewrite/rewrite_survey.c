#include "client/cli/rewrite/rewrite_survey.h"

#include <math.h>
#include <stdlib.h>

#include "storage/base/integers.h"

/* A result has a time for each field, and a page has the tags too. */
enum { SURVEY_FIELDS_MAX = 900 };

struct surveyor {
    struct rewrite_job *job;
    struct rewrite_survey survey;
    struct query *query;
    struct millrace_result result;
};

static enum err aggregate(struct surveyor *surveyor, enum query_agg agg)
{
    surveyor->query->agg = agg;
    surveyor->query->times = agg == QUERY_FIRST || agg == QUERY_LAST;
    surveyor->query->skip_nan = agg == QUERY_MIN || agg == QUERY_MAX;
    return rewrite_job_fetch(surveyor->job, surveyor->query, &surveyor->result);
}

/* The next field that has a value in the result's only row, or NULL. */
static const struct column *next_field(const struct surveyor *surveyor, uint32_t *at)
{
    const struct columns *columns = &surveyor->result.columns;

    while (columns->rows > 0 && *at < columns->count) {
        const struct column *column = &columns->columns[(*at)++];

        if (column->kind == COLUMN_FIELD && column->present[0])
            return column;
    }
    return NULL;
}

/* ---- One shard ----------------------------------------------------------------------------- */

/* Returns the number of fields. */
static uint32_t take_counts(struct surveyor *surveyor)
{
    const struct rewrite_request *request = surveyor->job->request;
    const struct column *column;
    uint32_t fields = 0;
    uint64_t rows = 0;

    for (uint32_t at = 0; (column = next_field(surveyor, &at)) != NULL;) {
        const struct rewrite_field *named = rewrite_request_field(request, column->name);

        fields += column->values[0] > 0;
        rows = max_u64(rows, column->values[0]);
        surveyor->survey.values += column->values[0];
        if (named != NULL && column->values[0] > 0)
            surveyor->survey.has_values[named - request->fields] = true;
    }
    surveyor->survey.rows += rows;
    return fields;
}

static void take_times(struct surveyor *surveyor)
{
    const struct columns *columns = &surveyor->result.columns;
    struct rewrite_survey *survey = &surveyor->survey;
    bool follows_fields = false; /* An earlier time is that of the window. */

    for (uint32_t i = 0; columns->rows > 0 && i < columns->count; i++) {
        const struct column *column = &columns->columns[i];

        follows_fields |= column->kind == COLUMN_FIELD;
        if (follows_fields && column->kind == COLUMN_TIME && column->present[0]) {
            survey->oldest_ns = min_i64(survey->oldest_ns, (int64_t)column->values[0]);
            survey->newest_ns = max_i64(survey->newest_ns, (int64_t)column->values[0]);
        }
    }
}

/* Whether all values between two that fit do so too. */
static bool fits_in_between(const struct rewrite_target *target, enum field_type from)
{
    if (target->scale == NULL || !field_type_is_number(from))
        return target->scale == NULL && target->type == from;
    return target->type == FIELD_FLOAT || (from != FIELD_FLOAT && target->scale->divisor == 1);
}

static bool shares_name(const struct surveyor *surveyor, const char *new_name)
{
    const struct rewrite_request *request = surveyor->job->request;
    const struct column *column;
    uint32_t count = 0;

    for (uint32_t at = 0; (column = next_field(surveyor, &at)) != NULL;) {
        const struct rewrite_field *named = rewrite_request_field(request, column->name);

        count += strcmp(named && named->new_name ? named->new_name : column->name, new_name) == 0;
    }
    return count > 1;
}

static enum err check_types(struct surveyor *surveyor)
{
    const struct column *column;

    for (uint32_t at = 0; (column = next_field(surveyor, &at)) != NULL;) {
        struct rewrite_target target;
        enum err err = rewrite_job_target(surveyor->job, column->name, column->type, &target);

        if (err != ERR_OK)
            return err;
        if (!fits_in_between(&target, column->type) ||
            (target.name != column->name && shares_name(surveyor, target.name)))
            surveyor->survey.is_safe = false;
    }
    return ERR_OK;
}

/* Infinity hides the largest number, and from 2^53 on, a float holds only some integers. */
static bool is_telling(const struct column *extreme, enum field_type to)
{
    uint64_t bits = extreme->values[0];

    if (extreme->type == FIELD_FLOAT)
        return isfinite(float_from_bits(bits));
    return to != FIELD_FLOAT ||
           (extreme->type == FIELD_INT && bits > INT64_MAX ? -bits : bits) >> 53 == 0;
}

static enum err check_extreme(struct surveyor *surveyor, enum query_agg agg)
{
    const struct column *column;
    enum err err = aggregate(surveyor, agg);

    for (uint32_t at = 0; err == ERR_OK && (column = next_field(surveyor, &at)) != NULL;) {
        struct rewrite_target target;
        uint64_t bits;

        err = rewrite_job_target(surveyor->job, column->name, column->type, &target);
        if (err == ERR_OK && (!is_telling(column, target.type) ||
                              !rewrite_scale_apply(target.scale, column->type, column->values[0],
                                                   target.type, &bits)))
            surveyor->survey.is_safe = false;
    }
    return err;
}

static enum err check_scales(struct surveyor *surveyor)
{
    const struct rewrite_job *job = surveyor->job;
    struct query *query = surveyor->query;
    enum err err = ERR_OK;

    query->field_count = 0;
    for (uint32_t i = 0; i < job->request->field_count; i++)
        if (job->request->fields[i].scale_text != NULL)
            query->fields[query->field_count++] = job->request->fields[i].name;
    if (query->field_count > 0 && (err = check_extreme(surveyor, QUERY_MIN)) == ERR_OK)
        err = check_extreme(surveyor, QUERY_MAX);
    query->field_count = job->field_count;
    memcpy(query->fields, job->fields, sizeof job->fields);
    return err;
}

static enum err survey_shard(struct surveyor *surveyor)
{
    enum err err = aggregate(surveyor, QUERY_COUNT);
    uint32_t fields = err == ERR_OK ? take_counts(surveyor) : 0;

    surveyor->survey.is_safe &= fields <= SURVEY_FIELDS_MAX;
    if (fields == 0 || !surveyor->survey.is_safe)
        return err;
    if ((err = aggregate(surveyor, QUERY_FIRST)) != ERR_OK)
        return err;
    take_times(surveyor);
    if ((err = aggregate(surveyor, QUERY_LAST)) != ERR_OK)
        return err;
    take_times(surveyor);
    err = check_types(surveyor);
    return err == ERR_OK && surveyor->survey.is_safe ? check_scales(surveyor) : err;
}

/* ---- Targets ------------------------------------------------------------------------------- */

/* A changed tag cannot tell two selected series apart if it has one value, or if none has it. */
static enum err check_merges(struct rewrite_job *job, struct rewrite_survey *survey)
{
    const struct rewrite_request *request = job->request;
    struct changes_range range = rewrite_job_range(job, 0);
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < request->tag_count && err == ERR_OK && !survey->may_merge; i++) {
        const struct rewrite_tag *tag = &request->tags[i];
        struct query *query;
        uint64_t count = 0;

        if (rewrite_request_fixes(request, tag->name))
            continue;
        query = rewrite_job_count_query(job, range.from_ns, range.to_ns);
        if (query != NULL && query->where_count < QUERY_TAGS_MAX)
            query->where[query->where_count++] =
                (struct query_match){tag->name, "", QUERY_NOT_EQUAL};
        err = rewrite_job_count(job, query, &count);
        survey->may_merge = count > 0;
    }
    return err;
}

static enum err check_targets(struct rewrite_job *job, struct rewrite_survey *survey)
{
    const struct rewrite_request *request = job->request;
    struct query *query = rewrite_job_count_query(
        job, survey->oldest_ns, survey->newest_ns + (survey->newest_ns < INT64_MAX));
    uint64_t count = 0;
    enum err err;

    if (query == NULL)
        return ERR_NO_MEMORY;
    query->table = rewrite_request_target_table(request);
    query->filter.size = 0;
    query->where_count = 0;
    query->field_count = rewrite_job_target_fields(job, query->fields);
    for (uint32_t i = 0; i < request->tag_count; i++)
        query->where[query->where_count++] =
            (struct query_match){request->tags[i].name, request->tags[i].value, QUERY_EQUAL};
    for (uint32_t i = 0; i < job->where_count && query->where_count < QUERY_TAGS_MAX; i++)
        if (rewrite_request_tag(request, job->where[i].name) == NULL)
            query->where[query->where_count++] = job->where[i];
    err = rewrite_job_count(job, query, &count);
    survey->is_safe = count == 0;
    return err;
}

enum err rewrite_survey(struct rewrite_job *job, struct rewrite_survey *ret_survey)
{
    struct changes_range range = rewrite_job_range(job, 0);
    struct surveyor surveyor = {
        .job = job,
        .survey = {.oldest_ns = INT64_MAX, .newest_ns = INT64_MIN, .is_safe = true},
        .query = rewrite_job_count_query(job, range.from_ns, range.to_ns)};
    struct rewrite_survey *survey = &surveyor.survey;
    enum err err = surveyor.query != NULL ? ERR_OK : ERR_NO_MEMORY;

    for (uint32_t shard = 0; shard < job->shards && range.from_ns < range.to_ns && err == ERR_OK;
         shard++) {
        surveyor.query->page.shard = shard;
        err = survey_shard(&surveyor);
    }
    result_fini(&surveyor.result);
    free(surveyor.query);
    if (err == ERR_OK && survey->values > 0)
        err = check_merges(job, survey);
    survey->is_safe &= !survey->may_merge && survey->oldest_ns <= survey->newest_ns;
    if (err == ERR_OK && survey->is_safe && !rewrite_request_is_in_place(job->request))
        err = check_targets(job, survey);
    if (err == ERR_OK)
        *ret_survey = *survey;
    return err;
}
