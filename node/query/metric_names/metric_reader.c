#include "node/query/metric_names/metric_reader.h"

#include "node/query/core/row_reader.h"
#include "storage/base/clk.h"
#include "storage/block/key_map.h"
#include "storage/text/quote.h"

enum {
    SOURCE_BYTES = 1024 * 1024, /* The memory that each field of a batch needs. */
    STEP_WORK = 1 << 16,        /* The samples that one step of the job returns. */
    SERIES_WORK = 16,           /* A series counts as this many, for each source. */
    ORIGIN_SLOTS = 64,
};

static const char what[] = "the metrics";

/* A sample is a number of any type or a boolean, so a field is read as both. */
enum { AS_NUMBER, AS_BOOLEAN, RUN_COLUMNS, RUN_ROWS = 128 };
static const struct row_column run_columns[RUN_COLUMNS] = {
    [AS_NUMBER] = {.type = FIELD_FLOAT}, [AS_BOOLEAN] = {.type = FIELD_BOOL}};

/* A field of the batch. */
struct source {
    const struct metric_entry *entry;
    struct row_reader *rows;      /* Owned. */
    enum row_next at;             /* ROW_FIRST: a series waits to be chosen. */
    struct row_run run;           /* The latest run of `rows`. */
    uint32_t row;                 /* The current row of that run. */
    struct job_request *requests; /* Its first requests, borrowed from `rows`. */
    uint32_t request_count;
    /* Owned. The tag that each matcher means, or NULL if that is the matcher's own name. */
    char *tags[QUERY_TAGS_MAX];
    struct source *also; /* The next source that has further samples of the current series. */
};

struct metric_reader {
    struct metric_reader_spec spec;
    struct metric_finder finder;
    uint32_t entry_at; /* The first entry that has no source yet. */

    struct source *sources; /* Owned. */
    uint32_t source_count, opened;
    struct job_request
        /* Owned. Copies of the first requests of all sources, while they are in flight. */
        *requests;
    uint32_t merged_from, merged_to;  /* The sources that are merged now. */
    struct source *series;            /* The first source with samples of the current series. */
    struct source *current;           /* The source of the latest row, or NULL. */
    const struct metric_entry *entry; /* The one that has given the series its labels. */
    /* Of the last sample that was returned. The source is NULL before the first of a series. */
    const struct source *sampled;
    int64_t sampled_ms;
    uint64_t sampled_value;
    bool has_checked; /* The merged sources have been checked for clashes. */
    bool is_requesting;
    struct job_request request; /* For a list of tags. */
    uint32_t work;
    struct range_labels labels;
    struct origin {
        uint64_t label, tag; /* Hashes: of a metric's label, and of the tag that it came from. */
    } origins[ORIGIN_SLOTS]; /* Recent ones. */
    uint32_t origin_at;      /* The slot that the next new label takes. */
};

static enum err end_step(enum job_next how, enum job_next *next)
{
    *next = how;
    return ERR_END;
}

/* ---- Lifetime ------------------------------------------------------------------------------ */

enum err metric_reader_new(struct job_env *env, const struct metric_reader_spec *spec,
                           struct metric_reader **ret_reader)
{
    struct metric_reader *reader = job_memory_take(&env->memory, 1, sizeof *reader, what);

    if (reader == NULL)
        return env->memory.refused;
    reader->spec = *spec;
    reader->finder = (struct metric_finder){.requested_scope = spec->scope,
                                            .selectors = spec->selectors,
                                            .selector_count = spec->selector_count,
                                            .lookup = spec->lookup,
                                            .ambiguity = spec->ambiguity};
    *ret_reader = reader;
    return ERR_OK;
}

/* Give each source the responses to its first requests, if there are any. */
static void hand_out(struct metric_reader *reader, struct job_env *env)
{
    for (uint32_t i = 0, at = 0; reader->requests != NULL && i < reader->source_count; i++) {
        for (uint32_t own = 0; own < reader->sources[i].request_count; own++)
            reader->sources[i].requests[own] = reader->requests[at++];
    }
    job_memory_free(&env->memory, reader->requests);
    reader->requests = NULL;
}

static void end_batch(struct metric_reader *reader, struct job_env *env)
{
    hand_out(reader, env);
    for (uint32_t i = 0; i < reader->source_count; i++) {
        row_reader_free(reader->sources[i].rows, env);
        for (uint32_t at = 0; at < QUERY_TAGS_MAX; at++)
            job_memory_free(&env->memory, reader->sources[i].tags[at]);
    }
    job_memory_free(&env->memory, reader->sources);
    reader->sources = NULL;
    reader->source_count = reader->opened = reader->merged_from = reader->merged_to = 0;
}

const struct metric_finder *metric_reader_finder(const struct metric_reader *reader)
{
    return &reader->finder;
}

void metric_reader_free(struct metric_reader *reader, struct job_env *env)
{
    if (reader == NULL)
        return;
    end_batch(reader, env);
    job_request_clear(env, &reader->request);
    metric_finder_fini(&reader->finder, env);
    job_memory_free(&env->memory, reader);
}

/* ---- Fields -------------------------------------------------------------------------------- */

static enum err send_requests(struct metric_reader *reader, struct job_env *env,
                              enum job_next *next)
{
    env->requests = &reader->request;
    env->request_count = 1;
    return end_step(JOB_REQUEST, next);
}

static enum err begin_batch(struct metric_reader *reader, struct job_env *env, enum job_next *next)
{
    const struct metric_list *list = &reader->finder.list;
    uint32_t first = reader->entry_at, end = first + 1;
    uint64_t most = env->memory.limit / SOURCE_BYTES;

    end_batch(reader, env);
    if (first == list->count || reader->spec.from_ns >= reader->spec.to_ns)
        return end_step(JOB_DONE, next);
    while (end < list->count && ((end - first < METRIC_BATCH_MAX && end - first < most) ||
                                 strcmp(list->entries[end].name, list->entries[end - 1].name) == 0))
        end++;
    reader->sources = job_memory_take(&env->memory, end - first, sizeof *reader->sources, what);
    if (reader->sources == NULL)
        return env->memory.refused;
    while (reader->entry_at < end)
        reader->sources[reader->source_count++] =
            (struct source){.entry = &list->entries[reader->entry_at++], .at = ROW_NEXT};
    return ERR_OK;
}

/* ---- Sources ------------------------------------------------------------------------------- */

static enum err put_conditions(struct source *source, const struct columns *tags,
                               struct job_memory *memory, struct query *query)
{
    for (uint32_t i = 0; i < source->entry->selector->count; i++) {
        struct query_match matcher = source->entry->selector->matchers[i];
        struct slice tag = metric_finder_tag(tags, matcher.name);

        if (metric_list_decides(&matcher))
            continue;
        if (tag.data != matcher.name) {
            job_memory_free(memory, source->tags[i]); /* Left by an earlier attempt. */
            source->tags[i] = job_memory_take(memory, tag.size + 1, 1, what);
            if (source->tags[i] == NULL)
                return memory->refused;
            matcher.name = memcpy(source->tags[i], tag.data, tag.size);
        }
        query->where[query->where_count++] = matcher;
    }
    return ERR_OK;
}

static enum err open_source(struct metric_reader *reader, struct job_env *env, enum job_next *next)
{
    const struct metric_reader_spec *spec = &reader->spec;
    struct source *source = &reader->sources[reader->opened];
    uint64_t bytes = env->memory.limit / 4 / reader->source_count / env->shards + 1;
    struct query query = {.database = reader->finder.scope.database,
                          .table = source->entry->table,
                          .from_ns = spec->from_ns,
                          .to_ns = spec->to_ns};
    enum err err;

    reader->is_requesting =
        !reader->is_requesting && metric_finder_needs_tags(&reader->finder, source->entry);
    if (reader->is_requesting) {
        query.about = QUERY_LABELS;
        reader->request.query = query;
        return send_requests(reader, env, next);
    }
    if (reader->request.outcome.code != ERR_OK)
        return err_restore(&reader->request.outcome);
    err = metric_finder_check_tags(&reader->finder, source->entry, &reader->request.columns);
    if (err == ERR_OK)
        err = put_conditions(source, &reader->request.columns, &env->memory, &query);
    job_request_clear(env, &reader->request);
    query.but = true;
    query.limit = spec->newest ? 1 : 0;
    query.slice = (struct query_slice){.descending = spec->newest,
                                       .by_labels = true,
                                       .bytes = bytes < UINT32_MAX ? (uint32_t)bytes : 0};
    if (err == ERR_OK)
        err = row_reader_new(env, &query, &source->entry->field, 1, &source->rows);
    if (err == ERR_OK)
        err = row_reader_select(source->rows, env, run_columns, RUN_COLUMNS, RUN_ROWS);
    if (err != ERR_OK) {
        row_reader_free(source->rows, env);
        source->rows = NULL;
    }
    reader->opened += err == ERR_OK;
    return err;
}

static enum err next_row(struct source *source, struct job_env *env)
{
    if (++source->row < source->run.count) {
        source->at = ROW_NEXT;
        return ERR_OK;
    }
    source->row = source->run.count = 0;
    return row_reader_read(source->rows, env, &source->at, &source->run);
}

static enum err advance(struct source *source, struct job_env *env, enum job_next *next)
{
    enum err err = next_row(source, env);

    return err == ERR_OK && source->at == ROW_REQUEST ? end_step(JOB_REQUEST, next) : err;
}

/* Send the first requests of all sources in one round. If each source sent its own, thousands of
 * metrics would take as many round trips. */
static enum err request_together(struct metric_reader *reader, struct job_env *env,
                                 enum job_next *next)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < reader->source_count; i++) {
        struct source *source = &reader->sources[i];

        if (source->at == ROW_NEXT) {
            enum err err = next_row(source, env);

            if (err != ERR_OK)
                return err;
            source->requests = env->requests;
            source->request_count = source->at == ROW_REQUEST ? env->request_count : 0;
        }
        count += source->request_count;
    }
    env->requests = reader->requests =
        job_memory_take(&env->memory, count, sizeof *reader->requests, what);
    env->request_count = 0;
    if (reader->requests == NULL)
        return env->memory.refused;
    for (uint32_t i = 0; i < reader->source_count; i++) {
        for (uint32_t own = 0; own < reader->sources[i].request_count; own++)
            reader->requests[env->request_count++] = reader->sources[i].requests[own];
    }
    return end_step(JOB_REQUEST, next);
}

/* ---- Merging ------------------------------------------------------------------------------- */

/* List the tags of a source's next series, with __name__ in its sorted place. Returns their
 * number. */
static uint32_t list_tags(struct source *source, struct tag list[TAG_COUNT_MAX + 1])
{
    const struct order_tags *tags = row_reader_series_tags(source->rows, 0);
    struct tag name = {{SELECTOR_NAME, strlen(SELECTOR_NAME)},
                       {source->entry->name, strlen(source->entry->name)}};
    uint32_t at = 0, count = 0;

    while (at < tags->group_count && slice_compare(tags->tags[at].name, name.name) < 0)
        list[count++] = tags->tags[at++];
    list[count++] = name;
    for (; at < tags->group_count; at++) {
        if (!slice_equal(tags->tags[at].name, name.name) ||
            !slice_equal(tags->tags[at].value, name.value))
            list[count++] = tags->tags[at];
    }
    return count;
}

static struct slice label_of(const struct metric_reader *reader, const struct source *source,
                             struct slice tag, char converted[RANGE_NAME_CAPACITY])
{
    if (!metric_list_converts(reader->spec.scope, source->entry, reader->spec.labels))
        return tag;
    return (struct slice){converted, range_labels_put_classic(converted, 0, tag, false)};
}

/* The shards sort by the tags as they are stored. But a tag `if.name` of one field and `if_name` of
 * another count as equal if they become the same label. */
static int compare(const struct metric_reader *reader, struct source *one, struct source *other)
{
    char names[2][RANGE_NAME_CAPACITY];
    struct tag a[TAG_COUNT_MAX + 1], b[TAG_COUNT_MAX + 1];
    uint32_t a_count = list_tags(one, a), b_count = list_tags(other, b);
    int order = 0;

    for (uint32_t i = 0; order == 0 && i < a_count && i < b_count; i++) {
        order = slice_compare(a[i].name, b[i].name);
        if (order != 0 && slice_equal(label_of(reader, one, a[i].name, names[0]),
                                      label_of(reader, other, b[i].name, names[1])))
            order = 0;
        if (order == 0)
            order = slice_compare(a[i].value, b[i].value);
    }
    return order != 0 ? order : (int)a_count - (int)b_count;
}

/* All merged sources must be at their first series. */
static enum err check_clashes(const struct metric_reader *reader)
{
    const struct metric_entry *before = NULL;

    for (uint32_t i = reader->merged_from; i < reader->merged_to; i++) {
        const struct source *source = &reader->sources[i];

        if (source->at == ROW_END)
            continue;
        if (before != NULL && metric_list_clash_by_accident(before, source->entry))
            return metric_list_refuse_clash(before, source->entry);
        before = source->entry;
    }
    return ERR_OK;
}

/* List the sources that have the first series in `series`, which is NULL if the merged sources have
 * no more. A field that several selectors match is listed once. */
static enum err choose(struct metric_reader *reader, struct job_env *env, enum job_next *next)
{
    struct source *best = NULL, *last = NULL;

    for (uint32_t i = reader->merged_from; i < reader->merged_to; i++) {
        struct source *source = &reader->sources[i];
        enum err err =
            source->at == ROW_FIRST || source->at == ROW_END ? ERR_OK : advance(source, env, next);
        int order;

        if (err != ERR_OK)
            return err;
        if (source->at == ROW_END)
            continue;
        source->also = NULL;
        order = best == NULL          ? -1
                : reader->spec.newest ? compare(reader, best, source)
                                      : compare(reader, source, best);
        if (order < 0) {
            best = last = source;
        } else if (order == 0 && metric_list_clash(last->entry, source->entry)) {
            last = last->also = source;
        } else if (order == 0) {
            row_reader_skip_group(source->rows);
            source->run.count = 0;
            source->at = ROW_NEXT;
        }
    }
    if (!reader->has_checked && reader->spec.ambiguity.is_refused &&
        check_clashes(reader) != ERR_OK)
        return ERR_INVALID;
    reader->has_checked = true;
    reader->work += SERIES_WORK * (reader->merged_to - reader->merged_from);
    reader->series = best;
    return ERR_OK;
}

/* Continue with the sources of the next name, or with all sources if there is no other batch. */
static void merge_next(struct metric_reader *reader)
{
    const struct source *sources = reader->sources;
    bool all = !reader->spec.newest && reader->source_count == reader->finder.list.count;
    uint32_t from = reader->merged_to, to = from + 1;

    while (to < reader->source_count &&
           (all || strcmp(sources[to].entry->name, sources[from].entry->name) == 0))
        to++;
    reader->merged_from = from;
    reader->merged_to = to;
    reader->has_checked = false;
}

/* Take the next action that is needed to reach a series. */
static enum err advance_search(struct metric_reader *reader, struct job_env *env,
                               enum job_next *next)
{
    enum err err;

    if (!reader->finder.done)
        return metric_finder_step(&reader->finder, env, next);
    if (reader->opened < reader->source_count)
        return open_source(reader, env, next);
    if (reader->source_count > 0 && reader->merged_to == 0 && reader->requests == NULL)
        return request_together(reader, env, next);
    hand_out(reader, env);
    err = choose(reader, env, next);
    if (err != ERR_OK || reader->series != NULL)
        return err;
    if (reader->merged_to == reader->source_count)
        return begin_batch(reader, env, next);
    merge_next(reader);
    return ERR_OK;
}

/* Remember the origin of a label. Returns false if the label has come from another tag before. */
static bool keeps_origin(struct metric_reader *reader, struct origin origin)
{
    for (uint32_t i = 0; i < ORIGIN_SLOTS; i++) {
        if (reader->origins[i].label == origin.label)
            return reader->origins[i].tag == origin.tag;
    }
    reader->origins[reader->origin_at] = origin;
    reader->origin_at = (reader->origin_at + 1) % ORIGIN_SLOTS;
    return true;
}

/* Fail if a label comes from a different tag than in an earlier series of the field, because the
 * client would take the two tags for one. A label's value points into its tag, which identifies
 * it. */
static enum err check_origins(struct metric_reader *reader, const struct order_tags *tags)
{
    const struct metric_entry *entry = reader->entry;

    for (uint32_t i = 0; i < reader->labels.count; i++) {
        struct tag label = reader->labels.labels[i];
        struct origin origin;
        uint32_t at = 0;

        if (memchr(label.name.data, '_', label.name.size) == NULL)
            continue;
        while (at < tags->count && tags->tags[at].value.data != label.value.data)
            at++;
        if (at == tags->count)
            continue;
        origin.label = key_hash(label.name.data, label.name.size) +
                       (uint64_t)(entry - reader->finder.list.entries);
        origin.tag = key_hash(tags->tags[at].name.data, tags->tags[at].name.size);
        if (!keeps_origin(reader, origin))
            return err_set(ERR_INVALID,
                           "two tags would be sent as one label, so select the series of only one, "
                           "or rename it: %s is \"%s\" and another tag of \"%s\"",
                           quote(label.name).text, quote(tags->tags[at].name).text,
                           quote(slice_from_text(entry->table)).text);
    }
    return ERR_OK;
}

static enum err next_series(struct metric_reader *reader, struct job_env *env, enum job_next *next)
{
    const struct order_tags *tags;
    enum err err = ERR_OK;

    while (err == ERR_OK && reader->series == NULL)
        err = advance_search(reader, env, next);
    /* A response that has begun cannot restart, so it waits for the memory of its next batch. */
    if (err == ERR_BUSY && env->taken > 0 && reader->merged_to == 0 && reader->entry_at > 0)
        return end_step(JOB_PAUSE, next);
    if (err != ERR_OK)
        return err;
    tags = row_reader_series_tags(reader->series->rows, 0);
    reader->entry = reader->series->entry;
    reader->sampled = NULL;
    range_labels_of(reader->entry->name, tags->tags, tags->count,
                    metric_list_converts(reader->spec.scope, reader->entry, reader->spec.labels),
                    &reader->labels);
    if (!reader->spec.ambiguity.is_refused && reader->entry->converts)
        return check_origins(reader, tags);
    return ERR_OK;
}

/* ---- Samples ------------------------------------------------------------------------------- */

static uint64_t float_bits(const struct source *source)
{
    const struct points *number = &source->run.columns[AS_NUMBER];
    const struct points *boolean = &source->run.columns[AS_BOOLEAN];

    if (number->present[source->row])
        return number->bits[source->row];
    return float_to_bits(boolean->present[source->row] && boolean->bits[source->row] != 0);
}

static int64_t time_ms_of(const struct source *source)
{
    const int64_t unit_ns = NS_PER_MS, time_ns = source->run.times_ns[source->row];

    return time_ns / unit_ns - (time_ns % unit_ns < 0);
}

/* Leave the latest row. Its source leaves the series too if that was its last one. */
static enum err leave_row(struct metric_reader *reader, struct job_env *env, enum job_next *next)
{
    struct source *current = reader->current, **link = &reader->series;
    enum err err = advance(current, env, next);

    if (err != ERR_OK)
        return err;
    reader->current = NULL;
    if (current->at == ROW_NEXT)
        return ERR_OK;
    while (*link != current)
        link = &(*link)->also;
    *link = current->also;
    return ERR_OK;
}

static struct source *find_next_row(const struct metric_reader *reader)
{
    struct source *best = reader->series;

    for (struct source *at = best->also; at != NULL; at = at->also) {
        if (reader->spec.newest ? time_ms_of(at) > time_ms_of(best)
                                : time_ms_of(at) < time_ms_of(best))
            best = at;
    }
    return best;
}

/* Check a sample whose source is not that of the last one. One field that follows another is an
 * agent that has changed its output, but two that disagree at one time are different things. */
static enum err check_change(const struct metric_reader *reader, const struct metric_sample *sample)
{
    const struct metric_entry *before = reader->sampled->entry, *now = reader->current->entry;

    if (metric_list_clash_by_accident(before, now) ||
        (sample->time_ms == reader->sampled_ms && sample->value != reader->sampled_value))
        return metric_list_refuse_clash(before, now);
    return ERR_OK;
}

enum err metric_reader_next(struct metric_reader *reader, struct job_env *env,
                            struct metric_sample *ret_sample, enum job_next *next)
{
    bool has_changed;

    do {
        enum err err = ERR_OK;

        if (++reader->work > STEP_WORK) {
            reader->work = 0;
            return end_step(JOB_MORE, next);
        }
        if (reader->current != NULL)
            err = leave_row(reader, env, next);
        if (err == ERR_OK && reader->series == NULL)
            err = next_series(reader, env, next);
        if (err != ERR_OK)
            return err;
        reader->current = find_next_row(reader);
        *ret_sample =
            (struct metric_sample){.labels = reader->sampled == NULL ? &reader->labels : NULL,
                                   .entry = reader->entry,
                                   .time_ms = time_ms_of(reader->current),
                                   .value = float_bits(reader->current)};
        has_changed = reader->sampled != NULL && reader->sampled != reader->current;
        if (has_changed && check_change(reader, ret_sample) != ERR_OK)
            return ERR_INVALID;
    } while (has_changed && (ret_sample->time_ms == reader->sampled_ms || reader->spec.newest));
    reader->sampled = reader->current;
    reader->sampled_ms = ret_sample->time_ms;
    reader->sampled_value = ret_sample->value;
    return ERR_OK;
}
