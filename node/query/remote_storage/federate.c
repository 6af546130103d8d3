#include "node/query/remote_storage/federate.h"

#include <stdlib.h>

#include "node/query/metric_names/metric_reader.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/metric.h"
#include "storage/text/number_text.h"

#define STALE_MARKER UINT64_C(0x7ff0000000000002)
#define LOOKBACK_NS  (300 * (int64_t)NS_PER_S)

struct federate {
    struct job job;
    struct metric_scope scope;
    struct selector *selectors; /* Owned. */
    uint32_t selector_count;
    struct metric_reader *reader;        /* Owned. NULL until reading begins. */
    char name[METRIC_NAME_ESCAPED_SIZE]; /* The metric of the last line. */
    size_t name_size;
    bool parsed;
    bool pauses; /* The job pauses once before it restarts. */
    char texts[];
};

/* ---- Lines --------------------------------------------------------------------------------- */

static void put_name(struct bytes *out, struct slice name, bool is_metric)
{
    if (metric_name_is_classic(name, is_metric))
        bytes_put(out, name.data, name.size);
    else
        metric_put_label(out, "", name);
}

static void put_label(struct bytes *out, const struct tag *label)
{
    put_name(out, label->name, false);
    metric_put_label(out, "=", label->value);
}

static const struct tag *find_label(const struct range_labels *labels, const char *name)
{
    for (uint32_t i = 0; i < labels->count; i++) {
        if (slice_equal(labels->labels[i].name, (struct slice){name, strlen(name)}))
            return &labels->labels[i];
    }
    return NULL;
}

static void put_line(struct federate *federate, const struct metric_sample *sample,
                     struct bytes *out)
{
    static const struct tag no_instance = {{"instance", 8}, {"", 0}};
    const struct range_labels *labels = sample->labels;
    const struct tag *name = find_label(labels, SELECTOR_NAME);
    const char *before = "{";
    char numbers[2 * NUMBER_TEXT_CAPACITY], *end;

    CHECK(name != NULL);
    if (!slice_equal(name->value, (struct slice){federate->name, federate->name_size})) {
        federate->name_size = name->value.size;
        memcpy(federate->name, name->value.data, name->value.size);
        bytes_put_text(out, "# TYPE ");
        put_name(out, name->value, true);
        bytes_put_text(out, " untyped\n");
    }
    if (!metric_name_is_classic(name->value, true)) { /* A quoted name is within the braces. */
        bytes_put_text(out, before);
        before = ",";
    }
    put_name(out, name->value, true);
    for (uint32_t i = 0; i < labels->count; i++) {
        if (&labels->labels[i] == name)
            continue;
        bytes_put_text(out, before);
        put_label(out, &labels->labels[i]);
        before = ",";
    }
    if (find_label(labels, no_instance.name.data) == NULL) {
        bytes_put_text(out, before);
        put_label(out, &no_instance);
    }
    bytes_put_text(out, "} ");
    end = number_text_float(numbers, sample->value, true);
    *end++ = ' ';
    end = number_text_int(end, sample->time_ms);
    *end++ = '\n';
    bytes_put(out, numbers, (size_t)(end - numbers));
}

/* ---- The job ------------------------------------------------------------------------------- */

static enum err begin(struct federate *federate, struct job_env *env)
{
    struct metric_reader_spec spec = {.scope = &federate->scope,
                                      .selectors = federate->selectors,
                                      .selector_count = federate->selector_count,
                                      .from_ns = env->now_ns - LOOKBACK_NS + 1,
                                      .to_ns = env->now_ns + 1,
                                      .newest = true};
    enum err err;

    if (federate->parsed)
        return metric_reader_new(env, &spec, &federate->reader);
    spec.selectors = federate->selectors =
        job_memory_take(&env->memory, spec.selector_count, sizeof *spec.selectors, "the matchers");
    if (spec.selectors == NULL)
        return env->memory.refused;
    err = selector_parse_all(federate->selectors, spec.selector_count, &env->memory,
                             federate->texts, env->deadline_ns);
    if (err != ERR_OK)
        return err;
    federate->parsed = true;
    return metric_reader_new(env, &spec, &federate->reader);
}

static enum err fail(struct job *job, struct job_env *env, enum err err)
{
    struct federate *federate = (struct federate *)job;

    if (!federate->parsed || !job_restarts(env, err))
        return err;
    metric_reader_free(federate->reader, env);
    federate->reader = NULL;
    federate->name_size = 0;
    federate->pauses = true;
    return ERR_OK;
}

static enum err step(struct job *job, struct job_env *env, enum job_next *ret_next)
{
    struct federate *federate = (struct federate *)job;
    enum job_next next = JOB_MORE;
    enum err err;

    if (federate->pauses) {
        federate->pauses = false;
        *ret_next = JOB_PAUSE;
        return ERR_OK;
    }
    err = federate->reader != NULL ? ERR_OK : begin(federate, env);
    while (err == ERR_OK && !job_is_full(env)) {
        struct metric_sample sample;

        err = metric_reader_next(federate->reader, env, &sample, &next);
        if (err == ERR_OK && sample.value != STALE_MARKER)
            put_line(federate, &sample, &env->out);
    }
    *ret_next = next;
    return err == ERR_OK || err == ERR_END ? ERR_OK : fail(job, env, err);
}

static void free_job(struct job *job, struct job_env *env)
{
    struct federate *federate = (struct federate *)job;

    metric_reader_free(federate->reader, env);
    for (uint32_t i = 0; federate->selectors != NULL && i < federate->selector_count; i++)
        selector_fini(&federate->selectors[i], &env->memory);
    job_memory_free(&env->memory, federate->selectors);
    free(federate);
}

enum err federate_new(const struct metric_scope *scope, struct slice selectors, uint64_t *ret_bytes,
                      struct job **ret_job)
{
    struct federate *federate;
    uint32_t count = 0;

    for (size_t at = 0; at < selectors.size; at++)
        count += selectors.data[at] == '\0';
    if (count == 0)
        return err_set(ERR_INVALID,
                       "at least one match[] parameter is required, as in /federate?match[]=up");
    if (count > FEDERATE_SELECTORS_MAX)
        return err_set(ERR_LIMIT,
                       "more than %d match[] parameters: combine names, as in {__name__=~\"a|b\"}",
                       FEDERATE_SELECTORS_MAX);
    federate = calloc(1, sizeof *federate + selectors.size);
    if (federate == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for a query");
    federate->job = (struct job){.step = step, .free = free_job, .fail = fail};
    federate->scope = *scope;
    federate->scope.classic = scope->escapes;
    federate->selector_count = count;
    memcpy(federate->texts, selectors.data, selectors.size);
    *ret_bytes = sizeof *federate + selectors.size;
    *ret_job = &federate->job;
    return ERR_OK;
}
