#include "client/gateway/gateway_scraper.h"

#include <stdio.h>
#include <stdlib.h>

#include "client/common/protocol/lease_wire.h"
#include "client/gateway/gateway_lease.h"
#include "client/gateway/gateway_share.h"
#include "client/gateway/gateway_source.h"
#include "client/gateway/scrape/scrape_http.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/base/log_line.h"
#include "storage/base/thread.h"

#define LATE_MAX_NS  (5 * NS_PER_S)
#define SPREAD_NS    (50 * NS_PER_MS)
#define PAUSE_MAX_NS (60 * NS_PER_S)

enum { BURST_MAX = 16, LEASE_CHECK_MS = 200, LOG_EVERY_MS = 10000 };

struct job {
    const struct scrape_job *config;
    struct gateway_feed *feed;
    struct gateway_scraper_counts counts; /* Guarded by the mutex. */
};

struct job_target {
    struct gateway_scraper *scraper;
    struct job *job;
    const struct scrape_target *config;
    uint64_t identity; /* A hash of its database and labels. */
    struct scrape_series series;
    int64_t step_ns;  /* From the turn before it to its own. */
    int64_t delay_ns; /* From a slot to its turn. */
    /* When it was last scraped, and last had no problem; or else added. Guarded by the mutex. */
    uint64_t ended_ms, whole_ms;
    bool has_ended; /* A scrape has ended since this gateway got the job. Guarded by the mutex. */
    struct gateway_share share; /* Guarded by the mutex. */
    int64_t slot_ns, done_ns;   /* The last slot whose scrape has begun, and has ended. */
    int64_t highest_ns; /* The latest slot whose scrape had begun when the time last went back. */
    uint32_t setbacks;  /* How often the time went back too far to wait. */
    struct scrape_outcome outcome; /* That of the last scrape. Guarded by the mutex. */
};

struct set {
    struct job *jobs;           /* Owned. The index of each is that of its lease. */
    struct job_target *targets; /* Owned. */
    uint32_t job_count, target_count;
};

struct gateway_scraper {
    struct gateway_writer *writer;
    gateway_exporter_fn own_metrics;
    void *ctx;
    struct gateway_leases *leases; /* Owned; NULL while there are no jobs. */
    struct scrape_http *http;      /* Owned; NULL while the thread does not run. */
    struct thread thread;
    _Atomic bool stopping;
    pthread_mutex_t mutex;
    struct set set;   /* It is replaced under the mutex, while the thread does not run. */
    int64_t paced_ns; /* No scrape begins before this time of the steady clock. */
    struct line row;  /* Scratch. */
};

/* ---- Scrapes ------------------------------------------------------------------------------- */

static void put_sample(void *ctx, const struct key_parts *series, int64_t time_ns, uint64_t bits)
{
    struct job_target *target = ctx;
    struct line *row = &target->scraper->row;

    row->table = series->table;
    row->tag_count = (uint32_t)series->tag_count;
    memcpy(row->tags, series->tags, series->tag_count * sizeof *row->tags);
    row->field_count = 1;
    row->fields[0] = (struct line_field){slice_from_text("value"), FIELD_FLOAT, .bits = bits};
    row->has_time = true;
    row->time_ns = time_ns;
    if (gateway_writer_put(target->job->feed, row, GATEWAY_ROW_VALUES) != ERR_OK)
        log_every(LOG_EVERY_MS, LOG_ERROR, "dropped a scraped sample: %s", err_detail());
}

static void note_outcome(struct job_target *target, const struct scrape_response *response,
                         const struct scrape_outcome *outcome)
{
    struct gateway_scraper_counts *counts = &target->job->counts;
    int64_t every_ns = target->job->config->every_ns;
    bool had_problem = target->outcome.problem[0] != '\0';
    /* A machine that is being switched off breaks one request in any way. */
    bool is_off = target->job->config->may_be_off && response->result.code != ERR_OK &&
                  (response->is_unreachable || target->outcome.is_up);

    if (outcome->problem[0] != '\0' && (!had_problem || outcome->is_up != target->outcome.is_up))
        log_warn("job=%s target=%s %s", counts->job, target->config->address, outcome->problem);
    else if (outcome->problem[0] == '\0' && had_problem)
        log_info("job=%s target=%s is scraped in full again", counts->job, target->config->address);
    pthread_mutex_lock(&target->scraper->mutex);
    target->outcome = *outcome;
    target->ended_ms = clk_coarse_ms();
    target->has_ended = true;
    if (outcome->is_up)
        gateway_share_fill(&target->share, every_ns, target->done_ns);
    else if (is_off)
        gateway_share_excuse(&target->share);
    else
        gateway_share_fail(&target->share, every_ns, target->ended_ms, outcome->problem);
    if (!had_problem)
        target->whole_ms = target->ended_ms;
    counts->scrapes++;
    counts->failures += !outcome->is_up;
    counts->left_out += outcome->left_out;
    pthread_mutex_unlock(&target->scraper->mutex);
}

/* It includes the sample `up`. */
static uint64_t count_samples(const struct scrape_response *response)
{
    struct slice body = response->result.code == ERR_OK ? response->body : (struct slice){0};
    uint64_t count = 1;

    for (size_t at = 0; at < body.size; at++)
        count += (at == 0 || body.data[at - 1] == '\n') && !strchr("#\n", body.data[at]);
    return count;
}

/* A slot that comes again may have samples from each earlier pass, which must not be replaced. */
static int64_t time_of_scrape(const struct job_target *target)
{
    return target->slot_ns + (target->slot_ns <= target->highest_ns ? target->setbacks : 0);
}

static void on_response(void *ctx, struct scrape_response *response)
{
    struct job_target *target = ctx;
    struct gateway_scraper *scraper = target->scraper;
    struct gateway_feed *feed = target->job->feed, *part;
    struct scrape_outcome outcome = {.problem =
                                         "the scrape is discarded: site.buffer is nearly full"};

    target->done_ns = target->slot_ns;
    response->time_ns = time_of_scrape(target);
    if (response->result.code != ERR_OK &&
        !gateway_lease_held(scraper->leases, (uint32_t)(target->job - scraper->set.jobs)))
        return;
    if (!gateway_writer_has_space(feed))
        gateway_writer_lose(feed, count_samples(response), "%s: %s", target->config->address,
                            outcome.problem);
    else
        scrape_series_store(&target->series, target->job->config, target->config, response,
                            (struct scrape_sink){put_sample, target}, &outcome);
    if (outcome.left_out > 0) {
        part = gateway_writer_part(feed, target->config->address);
        gateway_writer_lose(part != NULL ? part : feed, outcome.left_out, "%s", outcome.problem);
    }
    note_outcome(target, response, &outcome);
}

static void scrape_gateway(struct job_target *target)
{
    struct scrape_response response = {0};
    uint64_t start_ns = clk_now_ns();
    struct bytes body = {0};

    if (target->config->source == SCRAPE_SILENT)
        err_save(&response.result,
                 err_set(ERR_UNAVAILABLE, "the site does not hear from this gateway; start it, or "
                                          "remove its client with millrace role drop"));
    else
        target->scraper->own_metrics(target->scraper->ctx, &body);
    if (body.failed)
        err_save(&response.result, err_set(ERR_NO_MEMORY, "no memory for the metrics"));
    response.body = bytes_text(&body);
    response.duration_ns = clk_now_ns() - start_ns;
    on_response(target, &response);
    bytes_fini(&body);
}

/* After a takeover or a stall, all turns of the last seconds are due. They are made up at twice the
 * usual pace. */
static bool keeps_pace(const struct job_target *target)
{
    struct gateway_scraper *scraper = target->scraper;
    int64_t now_ns = (int64_t)clk_now_ns(), gap_ns = target->step_ns / 2;

    if (scraper->paced_ns > now_ns)
        return false;
    if (scraper->paced_ns < now_ns - BURST_MAX * SPREAD_NS / 2)
        scraper->paced_ns = now_ns - BURST_MAX * SPREAD_NS / 2;
    scraper->paced_ns += gap_ns;
    return true;
}

static void note_setback(struct job_target *target, int64_t back_ns)
{
    target->highest_ns = max_i64(target->highest_ns, target->slot_ns);
    target->setbacks++;
    log_every(LOG_EVERY_MS, LOG_WARN,
              "job=%s: the site's time went back by %lld s, so new samples lie between the earlier "
              "ones of that period; check the clocks of the nodes",
              target->job->config->name, (long long)(back_ns / NS_PER_S));
}

/* Begin a scrape if one is due. `now_ns` is the site's time less the target's delay. Returns the
 * time until its next turn. */
static int64_t start_if_due(struct job_target *target, int64_t now_ns)
{
    const struct scrape_job *job = target->job->config;
    int64_t late_ns = now_ns % job->every_ns, left_ns = job->every_ns - late_ns;
    int64_t back_ns = target->slot_ns - (now_ns - late_ns);

    /* After the clock was set back, a scrape would add a second sample to its slot. But waiting
     * for a clock that was far ahead would leave the target unwatched. */
    if (target->slot_ns != target->done_ns || (back_ns >= 0 && back_ns <= PAUSE_MAX_NS) ||
        late_ns > left_ns || late_ns > LATE_MAX_NS)
        return left_ns;
    if (!keeps_pace(target))
        return target->step_ns / 2;
    if (back_ns > 0)
        note_setback(target, back_ns);
    target->slot_ns = now_ns - late_ns;
    if (target->config->source == SCRAPE_HTTP)
        scrape_http_start(target->scraper->http, job, target->config,
                          job->timeout_ns < left_ns ? job->timeout_ns : left_ns, on_response,
                          target);
    else
        scrape_gateway(target);
    return left_ns;
}

static void follow_leases(struct gateway_scraper *scraper)
{
    for (uint32_t i = 0; i < scraper->set.job_count; i++) {
        struct gateway_scraper_counts *counts = &scraper->set.jobs[i].counts;
        enum gateway_lease_state state = gateway_lease_state(scraper->leases, i);
        bool is_active = state == GATEWAY_LEASE_HELD || state == GATEWAY_LEASE_KEPT;

        if (is_active != counts->is_active)
            log_info("job=%s scraping %s", counts->job, is_active ? "began" : "ended: no lease");
        pthread_mutex_lock(&scraper->mutex);
        /* The successor may see the end of a problem, which must not return with the lease. */
        for (uint32_t k = 0; is_active != counts->is_active && k < scraper->set.target_count; k++) {
            struct job_target *target = &scraper->set.targets[k];

            if (target->job != &scraper->set.jobs[i])
                continue;
            target->outcome = (struct scrape_outcome){0};
            target->share = (struct gateway_share){0};
            /* A process that was frozen has to wait for the next slot. But a lease that comes and
             * goes without any scrape must not renew the patience. */
            if (!is_active)
                continue;
            if (target->has_ended)
                target->ended_ms = clk_coarse_ms();
            target->has_ended = false;
        }
        counts->is_active = is_active;
        pthread_mutex_unlock(&scraper->mutex);
    }
}

static void run(void *arg)
{
    struct gateway_scraper *scraper = arg;

    while (!atomic_load(&scraper->stopping)) {
        int64_t wait_ns = LEASE_CHECK_MS * NS_PER_MS, now_ns, left_ns;
        bool has_time =
            gateway_lease_time(scraper->leases, &now_ns) && now_ns > SCRAPE_TARGETS_MAX * SPREAD_NS;

        follow_leases(scraper);
        for (uint32_t i = 0; has_time && i < scraper->set.target_count; i++) {
            struct job_target *target = &scraper->set.targets[i];

            if (target->job->counts.is_active &&
                (left_ns = start_if_due(target, now_ns - target->delay_ns)) < wait_ns)
                wait_ns = left_ns;
        }
        scrape_http_poll(scraper->http, (int)(wait_ns / NS_PER_MS) + 1);
    }
}

/* ---- Changing the jobs --------------------------------------------------------------------- */

static void stop_thread(struct gateway_scraper *scraper)
{
    if (scraper->http == NULL)
        return;
    atomic_store(&scraper->stopping, true);
    scrape_http_wake(scraper->http);
    thread_join(&scraper->thread);
    atomic_store(&scraper->stopping, false);
    scrape_http_free(scraper->http);
    scraper->http = NULL;
}

static void swap_set(struct gateway_scraper *scraper, struct set next)
{
    struct set old = scraper->set;

    pthread_mutex_lock(&scraper->mutex);
    scraper->set = next;
    pthread_mutex_unlock(&scraper->mutex);
    for (uint32_t i = 0; i < old.target_count; i++)
        scrape_series_fini(&old.targets[i].series);
    free(old.targets);
    free(old.jobs);
}

/* Add a job and its targets to `set`, and move the state that they have so far. */
static enum err add_job(struct gateway_scraper *scraper, const struct scrape_job *config,
                        struct set *set)
{
    const struct set *old = &scraper->set;
    struct job *job = &set->jobs[set->job_count++];

    job->config = config;
    job->feed = gateway_writer_feed(scraper->writer, FLOW_SCRAPE, slice_from_text(config->database),
                                    config->name);
    (void)snprintf(job->counts.job, sizeof job->counts.job, "%s", config->name);
    for (uint32_t i = 0; i < old->job_count; i++) {
        if (strcmp(old->jobs[i].counts.job, config->name) == 0)
            job->counts = old->jobs[i].counts;
    }
    (void)snprintf(job->counts.database, sizeof job->counts.database, "%s", config->database);
    for (uint32_t i = 0; i < config->target_count; i++) {
        struct job_target *target = &set->targets[set->target_count++], *same = old->targets;

        *target =
            (struct job_target){scraper, job, &config->targets[i],
                                .identity = scrape_config_identity(config, &config->targets[i])};
        target->ended_ms = target->whole_ms = clk_coarse_ms();
        for (uint32_t left = old->target_count; left > 0; left--, same++) {
            if (same->identity != target->identity)
                continue;
            target->series = same->series;
            target->outcome = same->outcome;
            target->share = same->share;
            target->slot_ns = target->done_ns = same->done_ns;
            target->highest_ns = same->highest_ns;
            target->setbacks = same->setbacks;
            same->series = (struct scrape_series){0};
        }
    }
    return job->feed != NULL ? ERR_OK : err_set(ERR_NO_MEMORY, "no memory for the scrape jobs");
}

/* All targets at once could fill site.buffer with one round. */
static void spread(const struct set *set)
{
    for (uint32_t i = 0; i < set->target_count; i++) {
        int64_t step_ns = set->targets[i].job->config->every_ns / set->target_count;

        set->targets[i].step_ns = step_ns < SPREAD_NS ? step_ns : SPREAD_NS;
        set->targets[i].delay_ns = i * set->targets[i].step_ns;
    }
}

/* The targets that have kept their series are those that are no longer configured. */
static void end_removed(struct gateway_scraper *scraper)
{
    for (uint32_t i = 0; i < scraper->set.target_count; i++) {
        struct job_target *target = &scraper->set.targets[i];
        int64_t now_ns;

        if (target->job->counts.is_active && gateway_lease_time(scraper->leases, &now_ns))
            scrape_series_end(&target->series, now_ns, (struct scrape_sink){put_sample, target});
    }
}

static enum err start_thread(struct gateway_scraper *scraper, const struct local_site *site)
{
    struct gateway_lease leases[SCRAPE_JOBS_MAX];
    char names[SCRAPE_JOBS_MAX][sizeof "scrape job " + SCRAPE_NAME_MAX];
    uint32_t count = scraper->set.job_count;
    enum err err;

    for (uint32_t i = 0; i < count; i++) {
        const struct scrape_job *job = scraper->set.jobs[i].config;

        (void)snprintf(names[i], sizeof names[i], LEASE_SCRAPE_PREFIX "%s", job->name);
        leases[i] = (struct gateway_lease){names[i], names[i], job->machine, job->database};
    }
    err = scraper->leases != NULL ? gateway_leases_change(scraper->leases, site, leases, count)
                                  : gateway_leases_start(site, leases, count, &scraper->leases);
    if (err != ERR_OK)
        return err;
    scraper->http = scrape_http_new();
    err = scraper->http == NULL ? err_set(ERR_NO_MEMORY, "no memory to scrape")
                                : thread_start(&scraper->thread, "scrape", 0, run, scraper);
    if (err != ERR_OK) {
        scrape_http_free(scraper->http);
        scraper->http = NULL;
    }
    return err;
}

static void drop_jobs(struct gateway_scraper *scraper)
{
    swap_set(scraper, (struct set){0});
    gateway_leases_stop(scraper->leases);
    scraper->leases = NULL;
}

enum err gateway_scraper_change(struct gateway_scraper *scraper, const struct scrape_jobs *jobs,
                                const struct local_site *site)
{
    struct set set = {.jobs = calloc(jobs->count + 1, sizeof *set.jobs)};
    size_t targets = 0;
    struct err_note result = {.code = ERR_OK};

    CHECK(jobs->count <= SCRAPE_JOBS_MAX);
    stop_thread(scraper);
    for (uint32_t i = 0; i < jobs->count; i++)
        targets += jobs->all[i].target_count;
    set.targets = calloc(targets + 1, sizeof *set.targets);
    if (set.jobs == NULL || set.targets == NULL) {
        err_save(&result, err_set(ERR_NO_MEMORY, "no memory for the scrape jobs"));
    } else {
        for (uint32_t i = 0; i < jobs->count && result.code == ERR_OK; i++)
            err_save(&result, add_job(scraper, &jobs->all[i], &set));
        spread(&set);
        end_removed(scraper);
    }
    swap_set(scraper, set);
    if (set.job_count > 0 && result.code == ERR_OK)
        err_save(&result, start_thread(scraper, site));
    if (scraper->http == NULL)
        drop_jobs(scraper);
    return err_restore(&result);
}

struct gateway_scraper *gateway_scraper_new(struct gateway_writer *writer,
                                            gateway_exporter_fn own_metrics, void *ctx)
{
    struct gateway_scraper *scraper = calloc(1, sizeof *scraper);

    if (scraper == NULL)
        return NULL;
    scraper->writer = writer;
    scraper->own_metrics = own_metrics;
    scraper->ctx = ctx;
    pthread_mutex_init(&scraper->mutex, NULL);
    return scraper;
}

void gateway_scraper_free(struct gateway_scraper *scraper)
{
    if (scraper == NULL)
        return;
    stop_thread(scraper);
    drop_jobs(scraper);
    pthread_mutex_destroy(&scraper->mutex);
    free(scraper);
}

/* ---- Status -------------------------------------------------------------------------------- */

bool gateway_scraper_counts(struct gateway_scraper *scraper, uint32_t at,
                            struct gateway_scraper_counts *ret_counts)
{
    const struct set *set = &scraper->set;
    bool exists;

    pthread_mutex_lock(&scraper->mutex);
    exists = at < set->job_count;
    if (exists)
        *ret_counts = set->jobs[at].counts;
    for (uint32_t i = 0; exists && ret_counts->is_active && i < set->target_count; i++) {
        const struct job_target *target = &set->targets[i];

        ret_counts->failing += target->job == &set->jobs[at] && !target->outcome.is_up &&
                               target->outcome.problem[0] != '\0';
    }
    pthread_mutex_unlock(&scraper->mutex);
    return exists;
}

static void give_stalled(const struct set *set, const struct job *job, const struct flow *whole,
                         flow_fn take, void *ctx)
{
    uint32_t count = 0;

    for (uint32_t i = 0; job->counts.is_active && i < set->target_count; i++) {
        const struct job_target *target = &set->targets[i];

        if (target->job == job && target->outcome.has_stalled && target->outcome.problem[0] == '\0')
            gateway_source_warn(whole, target->config->address,
                                target->outcome.stored == 0
                                    ? "it has had samples, but now responds without any"
                                    : "it has no new sample, because its timestamps stand still",
                                &count, take, ctx);
    }
}

/* Whether a target has neither worked nor failed for long enough to be listed. */
static bool is_undecided(const struct job_target *target, uint64_t now_ms)
{
    return !target->has_ended ||
           (target->share.failing_ms != 0 && !gateway_share_is_low(&target->share, now_ms));
}

static void give_job(const struct gateway_scraper *scraper, uint32_t at, flow_fn take, void *ctx)
{
    const struct set *set = &scraper->set;
    const struct job *job = &set->jobs[at];
    uint64_t now_ms = clk_coarse_ms();
    struct flow flow;

    /* The job is as quiet as its quietest target. */
    flow_init(&flow, FLOW_SCRAPE, job->counts.database, job->counts.job);
    flow.patience_ms = gateway_source_patience(job->config->every_ns);
    flow.has_succeeded = job->counts.is_active;
    for (const struct job_target *target = set->targets; target < set->targets + set->target_count;
         target++) {
        flow.has_succeeded &= target->job != job || !is_undecided(target, now_ms);
        if (target->job == job && now_ms - target->ended_ms > flow.quiet_ms)
            flow.quiet_ms = now_ms - target->ended_ms;
    }
    if (gateway_lease_describe(scraper->leases, at, &flow) != GATEWAY_LEASE_IDLE)
        flow_set_text(flow.cause, "the gateway does not get to all scrapes");
    if (flow_has_stopped(&flow))
        flow_set_text(flow.remedy, "check the load of the gateway's machine, and read its log");
    take(ctx, &flow);
    give_stalled(set, job, &flow, take, ctx);
    flow.state = FLOW_FAILING;
    for (uint32_t i = 0; job->counts.is_active && i < set->target_count; i++) {
        const struct job_target *target = &set->targets[i];
        bool is_low = gateway_share_is_low(&target->share, now_ms);

        if (target->job != job || (!is_low && target->outcome.left_out == 0))
            continue;
        (void)snprintf(flow.part, sizeof flow.part, "%s", target->config->address);
        flow.quiet_ms = now_ms - target->whole_ms;
        flow_set_text(flow.cause, "%s", target->outcome.problem);
        flow.remedy[0] = '\0';
        if (is_low)
            gateway_share_describe(&target->share, now_ms,
                                   "the gateway is too slow, and skips scrapes",
                                   "raise every, or divide the targets among more gateways", &flow);
        take(ctx, &flow);
    }
}

void gateway_scraper_flows(struct gateway_scraper *scraper, flow_fn take, void *ctx)
{
    pthread_mutex_lock(&scraper->mutex);
    for (uint32_t i = 0; i < scraper->set.job_count; i++)
        give_job(scraper, i, take, ctx);
    pthread_mutex_unlock(&scraper->mutex);
}
