#include "loadgen/queries.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/base/rand.h"
#include "storage/base/thread.h"

#define NAP_NS     (10 * NS_PER_MS)
#define OVERDUE_NS NS_PER_S

enum { CHART_POINTS = 100, OVERVIEW_ROWS = 100000 };

struct query_reader {
    struct queries *queries;
    struct millrace *client; /* Owned. */
    pthread_t thread;
};

struct queries {
    struct run *run;
    uint32_t reader_count;
    struct query_reader readers[QUERIES_READERS_MAX];
    atomic_bool is_ending;

    pthread_mutex_t lock; /* Guards the members below. */
    struct result_queries *found;
    uint64_t first_ns; /* When the first query was due, or 0 before that. */
    uint64_t next;     /* The number of the next query that a reader takes. */
    uint64_t begun;    /* How many queries the readers have run. */
};

/* ---- The queries --------------------------------------------------------------------------- */

static void choose_series(const struct workload *workload, uint64_t number, uint64_t rows,
                          struct queries_texts *texts)
{
    /* At first, and for new series all the time, only the lower series have rows. */
    uint64_t series = rand_mix(workload->seed + number) % min_u64(workload->series, rows);
    uint32_t count = workload_tags(workload, (uint32_t)series, texts->tags);

    for (uint32_t i = 0; i < count; i++) {
        if (strcmp(texts->tags[i].name, workload_series_tag(workload)) == 0)
            texts->where[0] = (struct millrace_condition){.tag = texts->tags[i].name,
                                                          .value = texts->tags[i].value};
    }
}

struct millrace_query queries_make(const struct workload *workload, uint64_t number, uint64_t rows,
                                   int64_t newest_ns, struct queries_texts *texts)
{
    enum result_query_kind kind = (enum result_query_kind)(number % RESULT_QUERY_KINDS);
    int64_t span_ns = newest_ns + 1 - workload->start_ns;
    struct millrace_query query = {.table = workload_table(workload),
                                   .fields = &texts->field,
                                   .field_count = 1,
                                   .where = texts->where,
                                   .from_ns = workload->start_ns,
                                   .to_ns = newest_ns + 1};

    CHECK(rows > 0);
    CHECK(span_ns > 0);
    texts->field = workload_field(workload, 0, texts->field_buffer);
    if (kind != RESULT_QUERY_OVERVIEW) {
        choose_series(workload, number, rows, texts);
        query.where_count++;
    }
    if (workload->run[0] != '\0')
        texts->where[query.where_count++] =
            (struct millrace_condition){.tag = WORKLOAD_RUN_TAG, .value = workload->run};
    if (kind == RESULT_QUERY_LATEST) {
        query.last = 1;
        query.from_ns = query.to_ns = 0;
        return query;
    }
    query.agg = "mean";
    if (kind == RESULT_QUERY_CHART)
        query.every_ns = span_ns / CHART_POINTS + 1;
    else if (rows > OVERVIEW_ROWS)
        query.from_ns =
            newest_ns - (int64_t)((double)span_ns * (double)OVERVIEW_ROWS / (double)rows);
    return query;
}

/* ---- A reader ------------------------------------------------------------------------------ */

static uint64_t acknowledged_rows(const struct run *run)
{
    uint64_t rows = 0;

    for (uint32_t w = 0; w < run->plan.writers; w++)
        rows += atomic_load_explicit(&run->writers[w].rows, memory_order_relaxed);
    return rows;
}

/* Only independent devices take their timestamps from the clock. */
static int64_t newest_time_ns(const struct workload *workload, uint64_t rows)
{
    return plan_is_independent(workload->kind) ? max_i64(clk_wall_ns(), workload->start_ns)
                                               : workload_slot_ns(workload, 0, rows);
}

/* Returns false if the run ends first. */
static bool wait_until(const struct queries *queries, uint64_t due_ns)
{
    const struct run *run = queries->run;
    uint64_t now_ns;

    while ((now_ns = clk_now_ns()) < run->end_ns && !atomic_load(&run->stop) &&
           !atomic_load(&queries->is_ending)) {
        if (now_ns >= due_ns)
            return true;
        (void)nanosleep(&(struct timespec){0, (long)min_u64(due_ns - now_ns, NAP_NS)}, NULL);
    }
    return false;
}

static uint64_t due_ns_of(const struct queries *queries, uint64_t number)
{
    return queries->first_ns + number * (uint64_t)NS_PER_S / queries->run->plan.queries;
}

static void count_error(struct result_queries *found, const char *text)
{
    found->errors++;
    (void)snprintf(found->last_error, sizeof found->last_error, "%s", text);
}

static void run_query(struct query_reader *reader, uint64_t number, uint64_t due_ns)
{
    struct queries *queries = reader->queries;
    const struct run *run = queries->run;
    uint64_t rows = acknowledged_rows(run), latency_ns;
    struct queries_texts texts;
    struct millrace_query query =
        queries_make(&run->workload, number, rows, newest_time_ns(&run->workload, rows), &texts);
    struct millrace_result *result = NULL;
    enum millrace_code code = millrace_query(reader->client, &query, &result);

    latency_ns = clk_now_ns() - due_ns;
    (void)pthread_mutex_lock(&queries->lock);
    queries->begun++;
    if (code != MILLRACE_OK) {
        count_error(queries->found, millrace_last_error(reader->client));
    } else if (due_ns >= run->start_ns + (uint64_t)(run->plan.warmup_s * 1e9)) {
        histogram_record(&queries->found->latency[number % RESULT_QUERY_KINDS], latency_ns);
        queries->found->rows[number % RESULT_QUERY_KINDS] += millrace_result_rows(result);
    }
    (void)pthread_mutex_unlock(&queries->lock);
    millrace_result_free(result);
}

static void *reader_main(void *arg)
{
    struct query_reader *reader = arg;
    struct queries *queries = reader->queries;

    thread_begin("reader");
    (void)pthread_mutex_lock(&queries->run->gate);
    (void)pthread_mutex_unlock(&queries->run->gate);
    while (acknowledged_rows(queries->run) == 0) {
        if (!wait_until(queries, clk_now_ns() + NAP_NS))
            return NULL;
    }
    for (;;) {
        uint64_t number, due_ns;

        (void)pthread_mutex_lock(&queries->lock);
        if (queries->first_ns == 0)
            queries->first_ns = clk_now_ns();
        number = queries->next++;
        due_ns = due_ns_of(queries, number);
        (void)pthread_mutex_unlock(&queries->lock);
        if (!wait_until(queries, due_ns))
            return NULL;
        run_query(reader, number, due_ns);
    }
}

/* ---- Starting and stopping ----------------------------------------------------------------- */

static bool start_reader(struct queries *queries, struct query_reader *reader)
{
    const struct plan *plan = &queries->run->plan;
    struct millrace_options options = {.nodes = plan->nodes, .database = plan->database};

    reader->queries = queries;
    if (millrace_open_as(&options, NULL, &reader->client) != MILLRACE_OK) {
        count_error(queries->found, millrace_last_error(NULL));
        return false;
    }
    if (pthread_create(&reader->thread, NULL, reader_main, reader) == 0)
        return true;
    count_error(queries->found, "a thread for queries could not be started");
    (void)millrace_close(reader->client);
    return false;
}

struct queries *queries_start(struct run *run, struct result_queries *found)
{
    struct queries *queries;

    if (run->plan.queries == 0)
        return NULL;
    queries = calloc(1, sizeof *queries);
    if (queries == NULL) {
        count_error(found, "no memory for the queries");
        return NULL;
    }
    queries->run = run;
    queries->found = found;
    (void)pthread_mutex_init(&queries->lock, NULL);
    while (queries->reader_count < min_u32(run->plan.queries, QUERIES_READERS_MAX) &&
           start_reader(queries, &queries->readers[queries->reader_count]))
        queries->reader_count++;
    return queries;
}

/* If the site is too slow, the readers fall behind, and the later queries are never sent. */
static void count_overdue(struct queries *queries, uint64_t end_ns)
{
    uint64_t overdue = 0;

    while (queries->first_ns != 0 &&
           due_ns_of(queries, queries->begun + overdue) + OVERDUE_NS <= end_ns)
        overdue++;
    if (overdue == 0)
        return;
    queries->found->errors += overdue;
    (void)snprintf(queries->found->last_error, sizeof queries->found->last_error,
                   "%" PRIu64 " queries were overdue at the end, since earlier ones took too long; "
                   "lower --queries or --rate",
                   overdue);
}

void queries_stop(struct queries *queries)
{
    uint64_t end_ns;

    if (queries == NULL)
        return;
    end_ns = min_u64(clk_now_ns(), queries->run->end_ns);
    atomic_store(&queries->is_ending, true);
    for (uint32_t i = 0; i < queries->reader_count; i++) {
        (void)pthread_join(queries->readers[i].thread, NULL);
        (void)millrace_close(queries->readers[i].client);
    }
    count_overdue(queries, end_ns);
    (void)pthread_mutex_destroy(&queries->lock);
    free(queries);
}
