#include "loadgen/run.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "loadgen/leader_watch.h"
#include "loadgen/queries.h"
#include "loadgen/usage.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/base/thread.h"

/* The longest sleep: so soon a thread sees that the run is over. */
enum { NAP_NS = 50000000 };

static void nap(uint64_t wait_ns)
{
    struct timespec pause = {.tv_nsec = wait_ns > NAP_NS ? NAP_NS : (long)wait_ns};

    (void)nanosleep(&pause, NULL);
}

/* ---- What writers share -------------------------------------------------------------------- */

void run_error(struct run_writer *writer, enum millrace_code code, const char *text)
{
    int at = (int)code < RUN_CODES ? (int)code : RUN_CODES - 1;

    atomic_fetch_add_explicit(&writer->errors[at], 1, memory_order_relaxed);
    (void)pthread_mutex_lock(&writer->text_lock);
    (void)snprintf(writer->text, sizeof writer->text, "%s", text);
    (void)pthread_mutex_unlock(&writer->text_lock);
}

void run_fail(struct run_writer *writer, uint64_t since_ns)
{
    uint64_t wait_ns = clk_now_ns() - since_ns;
    uint64_t longest_ns = atomic_load(&writer->failed_wait_ns);

    while (wait_ns > longest_ns &&
           !atomic_compare_exchange_weak(&writer->failed_wait_ns, &longest_ns, wait_ns))
        ;
}

void run_count(struct run_writer *writer, uint64_t rows, uint64_t points, uint64_t requests)
{
    atomic_fetch_add_explicit(&writer->rows, rows, memory_order_relaxed);
    atomic_fetch_add_explicit(&writer->points, points, memory_order_relaxed);
    atomic_fetch_add_explicit(&writer->requests, requests, memory_order_relaxed);
}

void run_begin(struct run_writer *writer)
{
    writer->begun = true;
    atomic_fetch_add(&writer->run->begun, 1);
    (void)pthread_mutex_lock(&writer->run->gate);
    (void)pthread_mutex_unlock(&writer->run->gate);
}

uint64_t run_due_ns(const struct run_writer *writer, uint64_t row)
{
    const struct run *run = writer->run;
    uint64_t slot = run->replay != NULL ? row : row * run->plan.writers + writer->number;

    if (run->plan.rate == 0)
        return 0;
    if (run->plan.workload == WORKLOAD_BURSTS)
        return run->start_ns + slot / run->plan.rate * NS_PER_S;
    return run->start_ns + (uint64_t)((double)slot * 1e9 / (double)run->plan.rate);
}

bool run_pace(struct run_writer *writer, uint64_t row)
{
    const struct run *run = writer->run;
    uint64_t due_ns = run_due_ns(writer, row);

    writer->now_ns = clk_now_ns();
    while (due_ns < run->end_ns && !atomic_load_explicit(&run->stop, memory_order_relaxed)) {
        uint64_t tick_ns = writer->woke_ns + RUN_TICK_NS;

        if (writer->now_ns >= due_ns)
            return writer->now_ns < run->end_ns;
        nap((due_ns > tick_ns ? due_ns : tick_ns) - writer->now_ns);
        writer->now_ns = writer->woke_ns = clk_now_ns();
    }
    return false;
}

/* A full batch at a low rate would turn the load into rare bursts. */
static uint32_t replay_lines_max(const struct plan *plan)
{
    return plan->rate == 0 ? plan->batch : (uint32_t)min_u64(plan->batch, plan->rate / 10 + 1);
}

size_t run_replay(struct run_writer *writer, const char **ret_text, uint64_t *ret_last_row)
{
    struct run *run = writer->run;
    uint32_t lines_max = replay_lines_max(&run->plan);
    uint64_t last_row;
    const char *at;
    size_t size = 0;

    (void)pthread_mutex_lock(&run->replay_lock);
    at = run->replay + run->replay_at;
    for (uint32_t lines = 0; lines < lines_max && run->replay_at + size < run->replay_size;
         lines++) {
        const char *end = memchr(at + size, '\n', run->replay_size - run->replay_at - size);

        run->replay_rows += strchr("#\r\n", at[size]) == NULL;
        size = end == NULL ? run->replay_size - run->replay_at : (size_t)(end + 1 - at);
    }
    run->replay_at += size;
    last_row = max_u64(run->replay_rows, 1) - 1;
    (void)pthread_mutex_unlock(&run->replay_lock);
    if (size == 0 || !run_pace(writer, last_row))
        return 0;
    atomic_fetch_add(&run->replay_sent, size);
    *ret_text = at;
    *ret_last_row = last_row;
    return size;
}

/* ---- Measuring ----------------------------------------------------------------------------- */

static struct tally_counts count_all(const struct run *run)
{
    struct tally_counts counts = {0};

    for (uint32_t w = 0; w < run->plan.writers; w++) {
        const struct run_writer *writer = &run->writers[w];

        counts.rows += atomic_load_explicit(&writer->rows, memory_order_relaxed);
        counts.points += atomic_load_explicit(&writer->points, memory_order_relaxed);
        counts.requests += atomic_load_explicit(&writer->requests, memory_order_relaxed);
        for (int c = 0; c < RUN_CODES; c++)
            counts.errors += atomic_load_explicit(&writer->errors[c], memory_order_relaxed);
    }
    return counts;
}

static void tally_all(const struct run *run, uint64_t now_ns, struct tally *tally)
{
    tally->seconds = (double)(now_ns - run->start_ns) / 1e9;
    tally->counts = count_all(run);
    histogram_clear(&tally->latency);
    for (uint32_t w = 0; w < run->plan.writers; w++)
        histogram_merge(&tally->latency, &run->writers[w].latency);
}

static void print_progress(const struct run *run, uint64_t second, struct tally_counts *before)
{
    struct tally_counts now = count_all(run);

    fprintf(stderr, "%4" PRIu64 " s  %9.0f points/s  %8.0f rows/s  %6" PRIu64 " requests/s%s",
            second, (double)(now.points - before->points), (double)(now.rows - before->rows),
            now.requests - before->requests, now.errors == before->errors ? "\n" : "");
    if (now.errors != before->errors)
        fprintf(stderr, "  %" PRIu64 " errors\n", now.errors - before->errors);
    *before = now;
}

/* With a rate, writers end after their last row. The rest of the time belongs to the run, too. */
static bool runs_by_the_clock(struct run *run)
{
    const struct plan *plan = &run->plan;

    return plan->rate > 0 && plan->workload != WORKLOAD_REPLAY &&
           plan->workload != WORKLOAD_NEW_SERIES && count_all(run).errors == 0 &&
           !atomic_load(&run->stop);
}

/* While the last responses arrive, the rate is no longer that of the site. */
static void time_second(struct run *run, double seconds, struct timeline_seconds *timed)
{
    const struct plan *plan = &run->plan;
    double due_s = plan->warmup_s + timed->marks;

    if (seconds >= due_s && due_s <= plan->warmup_s + plan->duration_s && !atomic_load(&run->stop))
        timeline_mark_second(timed, seconds, count_all(run).rows);
}

/* Returns a time up to which the run counts, even if its writers have ended before. */
static uint64_t watch(struct run *run, struct result *result, struct tally *warm)
{
    const struct plan *plan = &run->plan;
    struct tally_counts printed = {0};
    uint64_t second = 1, until_ns = run->start_ns;

    time_second(run, 0, &result->seconds);
    while (atomic_load(&run->ended) < plan->writers ||
           (runs_by_the_clock(run) && clk_now_ns() < run->end_ns)) {
        uint64_t now_ns;
        double seconds;

        nap(NAP_NS - (clk_now_ns() - run->start_ns) % NAP_NS);
        now_ns = clk_now_ns();
        seconds = (double)(now_ns - run->start_ns) / 1e9;
        if (runs_by_the_clock(run))
            until_ns = now_ns < run->end_ns ? now_ns : run->end_ns;
        if (plan->warmup_s > 0 && warm->seconds == 0 && seconds >= plan->warmup_s)
            tally_all(run, now_ns, warm);
        time_second(run, seconds, &result->seconds);
        if (plan->html != NULL && timeline_is_due(&result->timeline, seconds)) {
            tally_all(run, now_ns, &result->tally);
            timeline_add(&result->timeline, &result->tally);
        }
        if (!plan->quiet && seconds >= (double)second)
            print_progress(run, second++, &printed);
    }
    return until_ns;
}

static void gather_devices(struct result_devices *all, const struct result_devices *part)
{
    all->first_attempts += part->first_attempts;
    all->disconnected += part->disconnected;
    all->attempts += part->attempts;
    all->offline += part->offline;
    all->outage_ns = max_u64(all->outage_ns, part->outage_ns);
    all->ahead_ms = max_i64(all->ahead_ms, part->ahead_ms);
}

static void gather(struct run *run, const struct run_writer *writer, struct result *result)
{
    for (int c = 0; c < RUN_CODES; c++)
        result->errors[c] += atomic_load(&writer->errors[c]);
    if (result->last_error[0] == '\0')
        memcpy(result->last_error, writer->text, sizeof writer->text);
    if (writer->sent * run->plan.writers > run->slots)
        run->slots = writer->sent * run->plan.writers;
    result->messages.connected += writer->messages.connected;
    result->messages.dropped += writer->messages.dropped;
    result->messages.sent_again += writer->messages.sent_again;
    result->messages.misnumbered += writer->messages.misnumbered;
    result->messages.on_leader += writer->messages.on_leader;
    result->messages.binary += writer->messages.binary;
    result->messages.text += writer->messages.text;
    gather_devices(&result->devices, &writer->devices);
    result->failed_wait_ns = max_u64(result->failed_wait_ns, atomic_load(&writer->failed_wait_ns));
    result->sent += writer->sent;
    result->acknowledged += atomic_load(&writer->rows);
}

/* ---- Starting the writers, and waiting for them -------------------------------------------- */

static void end_writer(struct run_writer *writer)
{
    if (!writer->begun)
        atomic_fetch_add(&writer->run->begun, 1);
    if (writer->ended_ns == 0)
        writer->ended_ns = clk_now_ns();
    atomic_fetch_add(&writer->run->ended, 1);
}

static void *writer_main(void *arg)
{
    static void (*const by_protocol[])(struct run_writer *) = {
        native_writer,           http_writer, devices_writer, devices_writer,
        library_messages_writer, http_writer};
    struct run_writer *writer = arg;

    thread_begin("writer");
    by_protocol[writer->run->plan.protocol](writer);
    end_writer(writer);
    return NULL;
}

/* They connect, and wait at the gate, which stays locked. */
static void start_writers(struct run *run)
{
    atomic_store(&run->begun, 0);
    atomic_store(&run->ended, 0);
    run->slots = 0;
    for (uint32_t w = 0; w < run->plan.writers; w++) {
        struct run_writer *writer = &run->writers[w];

        writer->run = run;
        writer->number = w;
        (void)pthread_mutex_init(&writer->text_lock, NULL);
        writer->started = pthread_create(&writer->thread, NULL, writer_main, writer) == 0;
        if (!writer->started) {
            run_error(writer, MILLRACE_NO_MEMORY, "no thread for a writer");
            end_writer(writer);
        }
    }
    while (atomic_load(&run->begun) < run->plan.writers)
        nap(NS_PER_MS);
    run->start_ns = clk_now_ns();
    run->end_ns = run->start_ns + (uint64_t)((run->plan.warmup_s + run->plan.duration_s) * 1e9);
}

void run_writers(struct run *run, struct result *result)
{
    struct tally warm = {0};
    struct leader_watch leaders;
    struct queries *queries;
    uint64_t until_ns;
    double cpu_s;

    result->plan = run->plan;
    timeline_init(&result->timeline, run->plan.warmup_s + run->plan.duration_s);
    (void)pthread_mutex_lock(&run->gate);
    queries = queries_start(run, &result->queries);
    leader_watch_start(&leaders, run);
    start_writers(run);
    cpu_s = usage_own_cpu_s();
    (void)pthread_mutex_unlock(&run->gate);
    /* Without a page, the samples only have to notice nodes that join or leave. */
    usage_start(&result->usage, run, run->plan.html != NULL ? 2 * result->timeline.every_s : 1);
    until_ns = watch(run, result, &warm) + 1;
    for (uint32_t w = 0; w < run->plan.writers; w++) {
        if (run->writers[w].started)
            (void)pthread_join(run->writers[w].thread, NULL);
        /* Until the last answer: what was under way at the end counts, and so does its time. */
        if (run->writers[w].ended_ns > until_ns)
            until_ns = run->writers[w].ended_ns;
        gather(run, &run->writers[w], result);
    }
    queries_stop(queries);
    leader_watch_stop(&leaders);
    result->replay_left = run->replay_size - run->replay_sent;
    result->own_cpu_s = usage_own_cpu_s() - cpu_s;
    usage_stop(&result->usage);
    tally_all(run, until_ns, &result->tally);
    timeline_add(&result->timeline, &result->tally);
    result->whole_s = result->tally.seconds;
    if (result->sent > 0)
        result->own_share = result->own_cpu_s / result->whole_s / usage_cores();
    if (warm.seconds > 0 && warm.seconds < result->whole_s)
        timeline_subtract(&result->tally, &warm);
}
