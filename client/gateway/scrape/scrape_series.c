#include "client/gateway/scrape/scrape_series.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/formats/scrape_text.h"
#include "storage/base/bytes.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/text/quote.h"

#define EXPORTED     "exported_"
#define FORGET_NS    (86400 * NS_PER_S)
#define STALL_NS     (30 * NS_PER_S)
#define PAUSE_MAX_NS (600 * NS_PER_S)

enum {
    /* Prometheus drops samples outside these bounds too. They catch timestamps in seconds. */
    BEHIND_MS = 3600 * 1000,
    AHEAD_MS = 600 * 1000,
    SERIES_BYTES = 512, /* The memory that `series_max` allows for each series. */
};

enum { UP, DURATION, SCRAPED, KEPT, ADDED, REPORTS };
static const char *const report_names[REPORTS] = {
    "up", "scrape_duration_seconds", "scrape_samples_scraped",
    "scrape_samples_post_metric_relabeling", "scrape_series_added"};

struct scrape_entry {
    uint64_t success;  /* The number of the last successful scrape that had the series. */
    int64_t scrape_ns; /* The time of the last scrape that had it. */
    int64_t time_ns;   /* That of its last sample. */
    bool needs_marker; /* It has had no staleness marker since, and has no timestamps of its own. */
};

/* One call of scrape_series_store(). */
struct scrape {
    struct scrape_series *series;
    const struct scrape_job *job;
    const struct scrape_target *target;
    const struct scrape_response *response;
    struct scrape_sink sink;
    struct scrape_outcome *outcome;
    regex_t drop;
    bool is_fresh; /* It has a sample that the previous scrapes had not. */
    double report[REPORTS];
    struct scrape_text text;
    struct scrape_sample sample;
    struct bytes renamed; /* Owned: the names that begin with EXPORTED. */
    struct key_parts parts;
    char key[KEY_SIZE_MAX];
};

/* ---- Known series -------------------------------------------------------------------------- */

void scrape_series_fini(struct scrape_series *series)
{
    block_arena_fini(&series->arena);
    free(series->entries);
    *series = (struct scrape_series){0};
}

static uint32_t find(const struct key_map *map, struct slice key)
{
    return key_map_find(map, key_hash(key.data, key.size), key.data, key.size);
}

static bool add(struct scrape_series *series, struct key_map *map, struct slice key)
{
    return find(map, key) != KEY_MAP_NONE ||
           key_map_add(map, &series->arena, key_hash(key.data, key.size), key.data, key.size);
}

/* Returns the entry of a new series, or NULL if memory is short. */
static struct scrape_entry *add_entry(struct scrape_series *series, struct slice key)
{
    uint32_t at = series->keys.count;

    if (!ARRAY_GROW(series->entries, series->capacity, at, 256) ||
        !add(series, &series->names,
             (struct slice){key.data, key_table_size(key.data, key.size)}) ||
        !add(series, &series->keys, key))
        return NULL;
    series->entries[at] = (struct scrape_entry){0};
    return &series->entries[at];
}

static void forget_missing(struct scrape_series *series, int64_t now_ns)
{
    struct scrape_series next = {.successes = series->successes,
                                 .since_ns = now_ns,
                                 .fresh_ns = series->fresh_ns,
                                 .pause_ns = series->pause_ns};

    for (uint32_t i = 0; i < series->keys.count; i++) {
        const struct scrape_entry *old = &series->entries[i];
        struct scrape_entry *entry;

        if ((old->needs_marker || old->success == series->successes) &&
            (entry = add_entry(&next, series->keys.keys[i])) != NULL)
            *entry = *old;
    }
    scrape_series_fini(series);
    *series = next;
}

/* This skips the series that the scrape at `time_ns` has had. */
void scrape_series_end(struct scrape_series *series, int64_t time_ns, struct scrape_sink sink)
{
    for (uint32_t i = 0; i < series->keys.count; i++) {
        struct scrape_entry *entry = &series->entries[i];
        struct key_parts parts;

        if (!entry->needs_marker || entry->scrape_ns == time_ns)
            continue;
        entry->needs_marker = false;
        CHECK(key_parse(series->keys.keys[i].data, series->keys.keys[i].size, &parts) == 0);
        sink.put(sink.ctx, &parts, time_ns, SCRAPE_STALE_BITS);
    }
}

/* ---- Labels -------------------------------------------------------------------------------- */

static bool has_label(const struct tag *labels, uint32_t count, struct slice name)
{
    while (count > 0 && !slice_equal(labels[count - 1].name, name))
        count--;
    return count > 0;
}

/* Return the shortest of the sample's labels that the target has too, or NULL. */
static struct tag *first_clash(struct scrape *scrape)
{
    struct scrape_sample *sample = &scrape->sample;
    struct tag *first = NULL;

    for (struct tag *at = sample->labels; at < sample->labels + sample->label_count; at++) {
        if ((first == NULL || at->name.size < first->name.size) &&
            has_label(scrape->target->labels, scrape->target->label_count, at->name))
            first = at;
    }
    return first;
}

/* Prefix a name until no label has it. It grows backward from the end of its own buffer. */
static bool rename_label(struct scrape *scrape, struct tag *label, char *buffer)
{
    struct slice name = {buffer + NAME_SIZE_MAX - label->name.size, label->name.size};

    memcpy(buffer + NAME_SIZE_MAX - name.size, label->name.data, name.size);
    while (has_label(scrape->target->labels, scrape->target->label_count, name) ||
           has_label(scrape->sample.labels, scrape->sample.label_count, name)) {
        name.size += sizeof EXPORTED - 1;
        if (name.size > NAME_SIZE_MAX)
            return false;
        name.data = memcpy(buffer + NAME_SIZE_MAX - name.size, EXPORTED, sizeof EXPORTED - 1);
    }
    label->name = name;
    return true;
}

/* Write the sample's series to `key` and `parts`. The result is empty if it is too large. */
static struct slice make_key(struct scrape *scrape)
{
    const struct scrape_target *target = scrape->target;
    struct scrape_sample *sample = &scrape->sample;
    char *buffer = (char *)scrape->renamed.data;
    struct slice key = {scrape->key, 0};

    if (sample->is_too_large || sample->label_count + target->label_count > TAG_COUNT_MAX)
        return key;
    for (struct tag *clash; (clash = first_clash(scrape)) != NULL; buffer += NAME_SIZE_MAX) {
        if (!rename_label(scrape, clash, buffer))
            return key;
    }
    memcpy(sample->labels + sample->label_count, target->labels,
           target->label_count * sizeof *target->labels);
    key.size =
        key_write(slice_from_text(scrape->job->database), sample->name, sample->labels,
                  sample->label_count + target->label_count, scrape->key, sizeof scrape->key);
    if (key.size > 0 && key_parse(key.data, key.size, &scrape->parts) != 0)
        key.size = 0;
    return key;
}

/* ---- Samples ------------------------------------------------------------------------------- */

/* The report is always known, but does not count against the limits. */
static enum err check_limits(const struct scrape *scrape, struct slice key)
{
    const struct scrape_series *series = scrape->series;
    const struct scrape_job *job = scrape->job;
    struct slice table = {key.data, scrape->parts.table_key_size};

    if (series->keys.count >= job->series_max + REPORTS ||
        series->arena.used > (uint64_t)job->series_max * SERIES_BYTES + KEY_SIZE_MAX)
        return err_set(ERR_LIMIT,
                       "too many series for one day; drop the metric, or raise series_max (%" PRIu32
                       ")",
                       job->series_max);
    if (series->names.count >= job->names_max + REPORTS &&
        find(&series->names, table) == KEY_MAP_NONE)
        return err_set(ERR_LIMIT,
                       "too many names for one day; drop some, or raise names_max (%" PRIu32 ")",
                       job->names_max);
    return ERR_OK;
}

/* Find or add the series of the current sample. If this returns NULL, the error is set. */
static struct scrape_entry *find_entry(struct scrape *scrape, bool is_report)
{
    struct slice key = make_key(scrape);
    struct scrape_entry *entry;
    uint32_t at;

    if (key.size == 0) {
        (void)err_set(ERR_LIMIT, "a series has at most %d labels and %d KiB, and a name 1 KiB",
                      TAG_COUNT_MAX, KEY_SIZE_MAX / 1024);
        return NULL;
    }
    at = find(&scrape->series->keys, key);
    if (at != KEY_MAP_NONE)
        return &scrape->series->entries[at];
    if (!is_report && check_limits(scrape, key) != ERR_OK)
        return NULL;
    entry = add_entry(scrape->series, key);
    if (entry == NULL)
        (void)err_set(ERR_NO_MEMORY, "no memory for its series");
    return entry;
}

static enum err store_sample(struct scrape *scrape)
{
    const struct scrape_sample *sample = &scrape->sample;
    int64_t scrape_ns = scrape->response->time_ns, scrape_ms = scrape_ns / NS_PER_MS, time_ns;
    uint64_t success = scrape->series->successes;
    struct scrape_entry *entry;

    if (sample->has_time &&
        (sample->time_ms < scrape_ms - BEHIND_MS || sample->time_ms > scrape_ms + AHEAD_MS))
        return err_set(ERR_INVALID, "its timestamp is over an hour old, or over ten minutes ahead; "
                                    "check the target's clock, and that it sends milliseconds");
    time_ns = sample->has_time ? sample->time_ms * NS_PER_MS : scrape_ns;
    entry = find_entry(scrape, false);
    if (entry == NULL)
        return ERR_LIMIT;
    if (entry->scrape_ns == scrape_ns &&
        (entry->time_ns == time_ns || entry - scrape->series->entries < REPORTS))
        return err_set(ERR_INVALID, "the scrape already has a sample of this series");
    scrape->report[ADDED] += entry->success == 0 || entry->success + 1 < success;
    scrape->is_fresh |= entry->time_ns != time_ns;
    *entry = (struct scrape_entry){success, scrape_ns, time_ns, !sample->has_time};
    scrape->sink.put(scrape->sink.ctx, &scrape->parts, time_ns, sample->bits);
    return ERR_OK;
}

/* The series of the report are added before all others, so that no sample can pass for one. */
static void store_report(struct scrape *scrape, bool only_add)
{
    int64_t time_ns = scrape->response->time_ns;

    for (int i = 0; i < REPORTS; i++) {
        struct scrape_entry *entry;

        scrape->sample = (struct scrape_sample){.name = slice_from_text(report_names[i])};
        entry = find_entry(scrape, true);
        if (entry != NULL)
            *entry = (struct scrape_entry){0, time_ns, time_ns, true};
        if (entry != NULL && !only_add)
            scrape->sink.put(scrape->sink.ctx, &scrape->parts, time_ns,
                             float_to_bits(scrape->report[i]));
    }
}

static bool is_dropped(struct scrape *scrape)
{
    struct slice name = scrape->sample.name;

    if (scrape->job->drop == NULL || name.size == 0 || name.size >= sizeof scrape->key)
        return false;
    memcpy(scrape->key, name.data, name.size);
    scrape->key[name.size] = '\0';
    return regexec(&scrape->drop, scrape->key, 0, NULL, 0) == 0;
}

/* ---- Responses ----------------------------------------------------------------------------- */

static enum err check_body(struct scrape *scrape)
{
    enum err err;

    scrape_text_init(&scrape->text, scrape->response->body);
    while ((err = scrape_text_next(&scrape->text, &scrape->sample)) == ERR_OK) {
        scrape->report[SCRAPED]++;
        scrape->report[KEPT] += !is_dropped(scrape);
    }
    if (err != ERR_END)
        return err_wrap(err, "the response is not in Prometheus's text format");
    if (scrape->report[KEPT] > scrape->job->samples_max)
        return err_set(ERR_LIMIT,
                       "the response has %.0f samples; drop some, or raise samples_max (%" PRIu32
                       ")",
                       scrape->report[KEPT], scrape->job->samples_max);
    return ERR_OK;
}

static void store_body(struct scrape *scrape)
{
    struct scrape_outcome *outcome = scrape->outcome;

    scrape->series->successes++;
    scrape_text_init(&scrape->text, scrape->response->body);
    while (scrape_text_next(&scrape->text, &scrape->sample) == ERR_OK) {
        if (is_dropped(scrape))
            continue;
        if (store_sample(scrape) == ERR_OK)
            outcome->stored++;
        else if (outcome->left_out++ == 0)
            (void)snprintf(outcome->problem, sizeof outcome->problem,
                           "left out %s in line %" PRIu32 ": %.170s",
                           quote(scrape->sample.name).text, scrape->text.line, err_detail());
    }
}

static void check_freshness(const struct scrape *scrape)
{
    struct scrape_series *series = scrape->series;
    int64_t quiet_ns = series->fresh_ns != 0 ? scrape->response->time_ns - series->fresh_ns : 0;

    if (scrape->is_fresh) {
        series->fresh_ns = scrape->response->time_ns;
        series->pause_ns = min_i64(quiet_ns, PAUSE_MAX_NS);
    } else {
        scrape->outcome->has_stalled =
            quiet_ns > STALL_NS + 2 * max_i64(scrape->job->every_ns, series->pause_ns);
    }
}

static enum err store_response(struct scrape *scrape)
{
    const char *drop = scrape->job->drop;
    enum err err = err_restore(&scrape->response->result);

    if (err != ERR_OK || (drop != NULL && (err = scrape_config_compile(drop, &scrape->drop))))
        return err;
    err = check_body(scrape);
    if (err == ERR_OK) {
        store_body(scrape);
        check_freshness(scrape);
    }
    if (drop != NULL)
        regfree(&scrape->drop);
    return err;
}

void scrape_series_store(struct scrape_series *series, const struct scrape_job *job,
                         const struct scrape_target *target, const struct scrape_response *response,
                         struct scrape_sink sink, struct scrape_outcome *ret_outcome)
{
    struct scrape scrape = {.series = series,
                            .job = job,
                            .target = target,
                            .response = response,
                            .sink = sink,
                            .outcome = ret_outcome};
    enum err err;

    *ret_outcome = (struct scrape_outcome){0};
    if (response->time_ns - series->since_ns >= FORGET_NS)
        forget_missing(series, response->time_ns);
    store_report(&scrape, true);
    err = bytes_add(&scrape.renamed, (size_t)target->label_count * NAME_SIZE_MAX) != NULL
              ? store_response(&scrape)
              : err_set(ERR_NO_MEMORY, "no memory to read the response");
    if (err != ERR_OK)
        (void)snprintf(ret_outcome->problem, sizeof ret_outcome->problem, "%s", err_detail());
    scrape.report[UP] = ret_outcome->is_up = err == ERR_OK;
    scrape.report[DURATION] = (double)response->duration_ns / (double)NS_PER_S;
    store_report(&scrape, false);
    scrape_series_end(series, response->time_ns, sink);
    bytes_fini(&scrape.renamed);
}
