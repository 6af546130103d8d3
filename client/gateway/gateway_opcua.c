#include "client/gateway/gateway_opcua.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "client/gateway/gateway_lease.h"
#include "client/gateway/gateway_metrics.h"
#include "storage/base/backoff.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/base/log_line.h"
#include "storage/base/thread.h"

enum {
    IDLE_MS = 100,  /* The time between checks of the leases, or of the writer's space. */
    STOP_MS = 1500, /* A request in flight may take this long, which suffices for a Publish. */
    RETRY_MS = 250, /* The first pause after failures. It doubles up to one of the next two. */
    RETRY_MAX_MS = 2000,
    REFUSED_MAX_MS = 30000, /* Frequent logins with a wrong password can lock an account. */
    STATUS_MS = 10000,
    /* A new standby prevents a gap only once the holder has recorded progress since it began. */
    STANDBY_STATUS_MS = 1000,
    /* A holder that stops waits this long for its last row. A reboot also causes an election. */
    FAREWELL_MS = 10000,
    /* A server that shuts down or boots fails in all sorts of ways for up to this long. */
    SWITCHING_MS = 10000,
    PATH_SHOWN_MAX = 100, /* The reason has to fit into the status too. */
    READ_AGAIN_MS = 5000, /* After the last status could not be read. */
    YIELD_MS = 1000,      /* The time between releases of a lease that is left to another. */
    /* A failing gateway releases its lease after this long if it has no session, or else if a
     * standby has the samples too. Otherwise its session is worth keeping until it expires. */
    PATIENCE_MS = 5000,
    STANDBY_PATIENCE_MS = 15000,
    /* A gateway that has lost its lease keeps its session this long, since it may become the
     * standby. */
    LINGER_MS = 10000,
    FORGET_MS = 120000, /* After this long without a role, its last state says nothing. */
};

#define CHECK_DEVICES \
    "check the devices behind the OPC UA server; exclude variables that are out of use"
#define NO_READER \
    "gaps are neither filled nor counted; give the gateway's client the roles reader,writer"

static_assert(2 * OPCUA_SERVERS_MAX <= GATEWAY_LEASES_MAX, "each server may need two leases");

enum role { ROLE_NONE, ROLE_STANDBY, ROLE_HOLDER };

/* What the records of a server say, besides its status. */
struct proof {
    uint64_t success_ms; /* When the server last responded, or another gateway had its lease. */
    uint64_t error_ms;   /* Since when it has had errors other than being unreachable, or 0. */
    uint64_t patience_ms;
    int64_t since_ns;   /* The site's time when it got its role, or last failed. */
    bool has_succeeded; /* As the holder, it has received all samples until after that. */
    uint32_t stopped;   /* The variables that have stopped. */
    bool is_part;       /* They are the only failure, and others still have values. */
    char cause[FLOW_TEXT_MAX + 1]; /* Why they have. */
    char part[FLOW_NAME_MAX + 1];  /* It differs for each set of them. */
    char removed_part[FLOW_NAME_MAX + 1], removed[FLOW_TEXT_MAX + 1]; /* A warning, or empty. */
    char warning[FLOW_TEXT_MAX + 1];
};

/* One server. It is for its thread alone, except `shown` and `shown_proof`. */
struct source {
    struct gateway_opcua *opcua;
    struct opcua_collector *collector; /* Owned. */
    struct gateway_feed *feed;
    struct thread thread;
    uint32_t lease; /* The number of its lease. That of the standby follows. */
    enum role role;
    bool is_ending;        /* Its thread closes the session when it stops. Guarded by the mutex. */
    bool is_ready;         /* The last step succeeded. */
    bool lacks_reader;     /* The site has denied it the last holder's status. */
    bool has_lost_session; /* The server has ended a session since it last collected. */
    uint64_t role_ms, failing_ms; /* Since when it has had its role, and has failed; or 0. */
    uint64_t step_ms, read_ms, yield_ms, status_ms; /* When each of these is due again. */
    uint64_t pause_ms;
    int64_t recorded_ns; /* As the standby: until when the holder is known to have collected. */
    uint64_t mark;       /* A position in the writer's queue. */
    int64_t marked_ns;   /* The rows before `mark` have all samples until this time. */
    struct gateway_opcua_status status;
    struct gateway_opcua_status shown; /* A copy for other threads. Guarded by the mutex. */
    struct proof proof, shown_proof;   /* Likewise. */
    uint64_t lost, unfilled, missed;   /* The counts of the collector that have been passed on. */
};

struct gateway_opcua {
    struct gateway_writer *writer;
    const struct local_site *site;
    struct gateway_leases *leases;             /* Owned; NULL if there is no server. */
    struct source *sources[OPCUA_SERVERS_MAX]; /* Owned. */
    uint32_t count, started_count;

    pthread_mutex_t mutex;
    pthread_cond_t stop;
    uint64_t stopping_ms; /* Since when the threads have to stop, or 0. Guarded by `mutex`. */
};

static const struct opcua_server *server_of(const struct source *source)
{
    return source->collector->session.server;
}

/* Returns false if the thread has to stop. */
static bool pause_for(struct gateway_opcua *opcua, uint64_t ms)
{
    uint64_t end_ms = clk_coarse_ms() + ms, now_ms;
    bool goes_on;

    pthread_mutex_lock(&opcua->mutex);
    while (opcua->stopping_ms == 0 && (now_ms = clk_coarse_ms()) < end_ms)
        thread_wait(&opcua->stop, &opcua->mutex, end_ms - now_ms);
    goes_on = opcua->stopping_ms == 0;
    pthread_mutex_unlock(&opcua->mutex);
    return goes_on;
}

static bool is_canceled(void *ctx)
{
    struct gateway_opcua *opcua = ((struct source *)ctx)->opcua;
    bool is_over;

    pthread_mutex_lock(&opcua->mutex);
    is_over = opcua->stopping_ms != 0 && clk_coarse_ms() - opcua->stopping_ms > STOP_MS;
    pthread_mutex_unlock(&opcua->mutex);
    return is_over;
}

/* No role is taken before the time is known. */
static int64_t site_ns(void *ctx)
{
    int64_t now_ns = 0;

    (void)gateway_lease_time(((struct source *)ctx)->opcua->leases, &now_ns);
    return now_ns;
}

/* ---- Status -------------------------------------------------------------------------------- */

static void set_state(struct source *source, const char *state, const char *error)
{
    struct gateway_opcua_status *status = &source->status;

    if (status->state != NULL && strcmp(status->state, state) == 0 &&
        strncmp(status->error, error, sizeof status->error - 1) == 0)
        return;
    status->state = state;
    status->is_unreachable = false;
    source->proof.is_part = false;
    (void)snprintf(status->error, sizeof status->error, "%.*s", (int)sizeof status->error - 1,
                   error);
    source->status_ms = 0;
    LOG_LINE(error[0] == '\0' ? LOG_INFO : LOG_WARN, "server=%s state=%s %s",
             server_of(source)->name, state, error[0] == '\0' ? "works" : error);
}

/* A status row can overtake samples that wait for another shard. If the gateway then died, its
 * successor would see no gap. So `collected` only passes rows that have left the writer. */
static void follow_writer(struct source *source)
{
    struct gateway_opcua_status *status = &source->status;
    int64_t queued_ns = status->has_read ? opcua_collector_collected(source->collector) : 0;

    source->marked_ns = min_i64(source->marked_ns, queued_ns);
    status->collected_ns = min_i64(status->collected_ns, queued_ns);
    if (queued_ns == 0 || !gateway_writer_has_passed(source->feed, source->mark))
        return;
    if (status->collected_ns == 0 && source->marked_ns != 0)
        source->status_ms = 0;
    status->collected_ns = source->marked_ns;
    source->marked_ns = queued_ns;
    source->mark = gateway_writer_mark(source->feed);
}

/* The gap of an outage is a part of its own, so that the outage's acknowledgment can cover it. A
 * server that was off had no samples, but one that ran during the gateway's restart had. */
static void follow_losses(struct source *source)
{
    const struct opcua_series *series = &source->collector->series;
    enum gateway_opcua_pause pause = source->status.pause;
    uint64_t unfilled = series->unfilled - source->unfilled;
    uint64_t missed = pause == GATEWAY_OPCUA_RESTART ? series->missed - source->missed : 0;
    uint64_t explained =
        pause == GATEWAY_OPCUA_OUTAGE || pause == GATEWAY_OPCUA_RESTART ? unfilled : 0;
    uint64_t others = series->lost - source->lost - explained + missed;

    if (explained > 0 && pause == GATEWAY_OPCUA_OUTAGE && !server_of(source)->may_be_off) {
        struct gateway_feed *part = gateway_writer_part(source->feed, GATEWAY_FLOWS_OUTAGE);

        gateway_writer_lose(part != NULL ? part : source->feed, explained, "%s", series->loss);
    }
    if (others > 0)
        gateway_writer_lose(source->feed, others, "%s", series->loss);
    source->lost = series->lost;
    source->unfilled = series->unfilled;
    source->missed = series->missed;
}

static void set_pause(struct source *source, enum gateway_opcua_pause pause)
{
    if (source->status.pause != pause)
        source->status_ms = 0;
    source->status.pause = pause;
}

/* Whether it collects, and has filled or counted any gap. */
static bool has_caught_up(const struct source *source)
{
    return source->proof.has_succeeded && source->collector->history.since_ns == 0;
}

static bool is_switching(const struct proof *proof)
{
    return proof->error_ms == 0 || clk_coarse_ms() - proof->error_ms < SWITCHING_MS;
}

/* After each step, keep track of why nothing is collected. */
static void follow_pause(struct source *source)
{
    const struct gateway_opcua_status *status = &source->status;

    if (status->error[0] == '\0' || status->is_unreachable)
        source->proof.error_ms = 0;
    else if (source->proof.error_ms == 0)
        source->proof.error_ms = clk_coarse_ms();
    if (has_caught_up(source))
        set_pause(source, GATEWAY_OPCUA_UNEXPLAINED);
    else if (!is_switching(&source->proof) && (!source->is_ready || status->variables == 0))
        set_pause(source, GATEWAY_OPCUA_FAULT);
}

/* A healthy server may take this long to respond. */
static uint64_t patience_of(const struct opcua_collector *collector)
{
    return GATEWAY_SOURCE_PATIENCE_MS +
           max_u64((uint64_t)(collector->session.server->timeout_ns / NS_PER_MS),
                   collector->publish.silence_ms);
}

static void show(struct source *source)
{
    source->status.is_holder = source->role == ROLE_HOLDER;
    if (!source->status.is_holder &&
        gateway_lease_state(source->opcua->leases, source->lease) == GATEWAY_LEASE_TAKEN)
        source->proof.success_ms = clk_coarse_ms();
    source->proof.patience_ms = patience_of(source->collector);
    pthread_mutex_lock(&source->opcua->mutex);
    source->shown = source->status;
    source->shown_proof = source->proof;
    pthread_mutex_unlock(&source->opcua->mutex);
}

/* Show the status to other threads, and write it if that is due. */
static void report(struct source *source)
{
    const struct opcua_collector *collector = source->collector;
    struct gateway_opcua_status *status = &source->status;
    bool is_subscribed = source->is_ready && collector->began_ns != 0;
    bool is_standby =
        is_subscribed && source->role == ROLE_STANDBY && source->recorded_ns >= collector->began_ns;

    if (is_standby && !status->is_standby)
        log_info("server=%s is ready as the standby", server_of(source)->name);
    status->is_holder = source->role == ROLE_HOLDER;
    status->is_collecting = is_subscribed && status->is_holder;
    status->is_standby = is_standby;
    status->queue_size = collector->publish.queue_size;
    status->offset_s = collector->session.clock.offset_s;
    if (status->counters[OPCUA_GAPS] != collector->series.counters[OPCUA_GAPS])
        source->status_ms = 0;
    follow_writer(source);
    follow_losses(source);
    for (int i = 0; i < OPCUA_COUNTERS; i++)
        status->counters[i] = collector->series.counters[i];
    show(source);
    if (status->is_holder && status->state != NULL && clk_coarse_ms() >= source->status_ms) {
        source->status_ms =
            clk_coarse_ms() +
            (status->server->has_standby && status->is_collecting ? STANDBY_STATUS_MS : STATUS_MS);
        gateway_opcua_status_write(source->feed, status, site_ns(source));
    }
}

static const char *end_of_path(const char *path)
{
    const char *cut = path + strlen(path) - min_size(strlen(path), PATH_SHOWN_MAX);

    while (((uint8_t)*cut & 0xc0) == 0x80) /* It begins with a whole character. */
        cut++;
    return cut;
}

/* Write "PATH: REASON", with only the end of a long path. */
static void describe_path(char *text, size_t size, const char *path, const char *reason)
{
    const char *cut = end_of_path(path);

    if (snprintf(text, size, "%s%s: %s", cut != path ? "..." : "", cut, reason) < 0)
        text[0] = '\0';
}

static void count_problem(void *ctx, const char *path, const char *reason)
{
    struct gateway_opcua_status *survey = ctx;

    if (survey->refused++ == 0)
        describe_path(survey->error, sizeof survey->error, path, reason);
}

/* Write "N of M variables WHAT (PATH: REASON)REST". The reason is the status unless it is given. */
static void describe_tally(char text[FLOW_TEXT_MAX + 1], const struct source *source,
                           struct opcua_tally tally, const char *what, const char *reason,
                           const char *rest)
{
    char example[2 * PATH_SHOWN_MAX];

    if (reason == NULL)
        reason = opcua_series_failure(tally.first);
    describe_path(example, sizeof example,
                  opcua_series_path(&source->collector->series, tally.first), reason);
    flow_set_text(text, "%" PRIu32 " of %" PRIu32 " variables %s (%s)%s", tally.count,
                  source->status.variables, what, example, rest);
}

/* An acknowledgment belongs to a part, and must not pass to other variables. */
static void name_tally(char part[FLOW_NAME_MAX + 1], const struct source *source,
                       struct opcua_tally tally)
{
    const char *path = opcua_series_path(&source->collector->series, tally.first);
    const char *cut = end_of_path(path);
    char digest[sizeof " #12345678"] = "";

    if (tally.count > 1 || cut != path)
        (void)snprintf(digest, sizeof digest, " #%08" PRIx32, (uint32_t)tally.digest);
    (void)snprintf(part, FLOW_NAME_MAX + 1, "%.*s%s%s", PATH_SHOWN_MAX, cut,
                   tally.count > 1 ? " and others" : "", digest);
}

static void check_removed(struct source *source, struct opcua_tally removed)
{
    struct proof *proof = &source->proof;

    proof->removed[0] = '\0';
    if (removed.count == 0)
        return;
    name_tally(proof->removed_part, source, removed);
    flow_set_text(proof->removed,
                  "the server no longer lists %" PRIu32
                  " of the variables that have had values; restore them, or exclude them",
                  removed.count);
}

static void check_values(struct source *source)
{
    struct opcua_health health = opcua_collector_health(source->collector);
    struct proof *proof = &source->proof;
    char text[FLOW_TEXT_MAX + 1] = "", unused[FLOW_TEXT_MAX + 1] = "", offset[64];

    proof->stopped = health.stopped.count;
    if (health.stopped.count > 0) {
        describe_tally(proof->cause, source, health.stopped, "have no value", NULL, "");
        name_tally(proof->part, source, health.stopped);
    }
    check_removed(source, health.removed);
    if (health.mistimed.count > 0) {
        (void)snprintf(offset, sizeof offset, "%+" PRId64 " s",
                       health.mistimed.first->last.error_s);
        describe_tally(text, source, health.mistimed,
                       "have source timestamps that disagree with the server's", offset,
                       "; set the device's clock, or choose a clock with the setting time");
    }
    if (health.unused.count > 0)
        describe_tally(unused, source, health.unused,
                       "have had no value since this gateway began to collect them", NULL,
                       "; " CHECK_DEVICES);
    flow_set_text(proof->warning, "%s%s%s", text, text[0] != '\0' && unused[0] != '\0' ? "; " : "",
                  unused);
}

static void note_success(struct source *source)
{
    const struct opcua_collector *collector = source->collector;
    struct gateway_opcua_status survey = {0};

    source->is_ready = true;
    source->pause_ms = 0;
    if (source->role == ROLE_HOLDER)
        source->proof.success_ms = clk_coarse_ms();
    if (collector->began_ns == 0 && (!collector->has_tree || collector->is_monitoring))
        return;
    source->status.variables = opcua_collector_survey(collector, count_problem, &survey);
    source->status.refused = survey.refused;
    if (source->status.variables > 0) {
        source->failing_ms = 0;
        source->has_lost_session = false;
    }
    source->proof.has_succeeded |=
        source->role == ROLE_HOLDER && source->status.variables > 0 &&
        opcua_publish_through(&collector->publish) > source->proof.since_ns;
    if (survey.refused > 1) {
        (void)err_set(ERR_INVALID, "%s (millrace-gateway try %s lists the others)", survey.error,
                      server_of(source)->name);
        (void)snprintf(survey.error, sizeof survey.error, "%s", err_detail());
    }
    check_values(source);
    if (source->status.variables == 0)
        set_state(source, "error", survey.refused > 0 ? survey.error : OPCUA_NO_VARIABLES);
    else if (source->lacks_reader)
        set_state(source, "partial", NO_READER);
    else if (survey.refused > 0)
        set_state(source, "partial", survey.error);
    else if (source->proof.stopped > 0)
        set_state(source, "partial", source->proof.cause);
    else
        set_state(source, "ok", "");
    source->proof.is_part = source->proof.stopped > 0 &&
                            source->proof.stopped < source->status.variables &&
                            survey.refused == 0 && !source->lacks_reader;
}

/* One failure after a success is retried at once, and is not worth a change of the state. Neither
 * is the loss of one session, which follows every restart of the server. */
static void note_failure(struct source *source, enum err err)
{
    bool is_refusal = err != ERR_UNAVAILABLE && err != ERR_NOT_FOUND;
    bool is_unreachable =
        err == ERR_UNAVAILABLE && source->collector->session.contact == OPCUA_CONTACT_NONE;
    bool is_first = (source->is_ready && source->failing_ms == 0) ||
                    (err == ERR_NOT_FOUND && !source->has_lost_session);

    if (is_unreachable && source->status.pause != GATEWAY_OPCUA_FAULT)
        set_pause(source, GATEWAY_OPCUA_OUTAGE);
    if (is_unreachable && server_of(source)->may_be_off)
        source->proof.success_ms = clk_coarse_ms();
    source->has_lost_session |= err == ERR_NOT_FOUND;
    source->collector->series.counters[OPCUA_FAILURES]++;
    source->is_ready = source->proof.has_succeeded = false;
    source->proof.since_ns = site_ns(source);
    if (source->failing_ms == 0)
        source->failing_ms = clk_coarse_ms();
    if (is_first) {
        source->pause_ms = 0;
        log_every(10000, LOG_INFO, "server=%s retries: %s", server_of(source)->name, err_detail());
        return;
    }
    source->pause_ms =
        backoff_next(source->pause_ms, RETRY_MS, is_refusal ? REFUSED_MAX_MS : RETRY_MAX_MS);
    /* The code of a dead link varies from one attempt to the next, which is no news. */
    if (err == ERR_UNAVAILABLE && source->status.state != NULL &&
        strcmp(source->status.state, "unreachable") == 0 &&
        source->status.is_unreachable == is_unreachable)
        return;
    if (err == ERR_DENIED)
        set_state(source, source->collector->session.is_untrusted ? "untrusted" : "denied",
                  err_detail());
    else
        set_state(source, err == ERR_UNAVAILABLE ? "unreachable" : "error", err_detail());
    source->status.is_unreachable = is_unreachable;
}

/* ---- Rows ---------------------------------------------------------------------------------- */

/* When the thread has to stop, the rest of the message goes into the writer's reserve. */
static void put_row(void *ctx, const struct line *row, bool may_be_old)
{
    struct source *source = ctx;

    for (uint64_t waited_ms = 0;
         !gateway_writer_has_space(source->feed) && pause_for(source->opcua, IDLE_MS);
         waited_ms += IDLE_MS) {
        if (waited_ms < PATIENCE_MS)
            continue;
        source->is_ready = false;
        set_state(source, "blocked",
                  "site.buffer is full, so samples wait on the server; the gateway's log says why "
                  "the site does not store them");
        follow_pause(source);
        report(source);
    }
    if (gateway_writer_put(source->feed, row, may_be_old ? GATEWAY_ROW_OLD : GATEWAY_ROW_VALUES) !=
        ERR_OK)
        log_every(10000, LOG_ERROR, "server=%s dropped a row: %s", server_of(source)->name,
                  err_detail());
}

/* ---- Leases -------------------------------------------------------------------------------- */

static bool is_ours(enum gateway_lease_state state)
{
    return state == GATEWAY_LEASE_HELD || state == GATEWAY_LEASE_KEPT;
}

static void yield(struct source *source, uint32_t lease)
{
    if (clk_coarse_ms() < source->yield_ms)
        return;
    source->yield_ms = clk_coarse_ms() + YIELD_MS;
    gateway_lease_release(source->opcua->leases, lease);
}

static enum role choose_role(struct source *source)
{
    struct gateway_leases *leases = source->opcua->leases;
    enum gateway_lease_state lease = gateway_lease_state(leases, source->lease), standby;
    bool is_holder =
        is_ours(lease) || (source->role == ROLE_HOLDER && lease != GATEWAY_LEASE_TAKEN);

    if (site_ns(source) == 0)
        return ROLE_NONE;
    if (!server_of(source)->has_standby)
        return is_holder ? ROLE_HOLDER : ROLE_NONE;
    standby = gateway_lease_state(leases, source->lease + 1);
    /* A gateway that restarts quickly may get its lease back before the standby requests it. Only
     * the standby has the samples of that time, so a gateway without a role yields to it. */
    if (is_holder && (source->role != ROLE_NONE || standby != GATEWAY_LEASE_TAKEN)) {
        if (is_ours(lease))
            yield(source, source->lease + 1);
        return ROLE_HOLDER;
    }
    if (is_ours(standby) || (source->role == ROLE_STANDBY && standby != GATEWAY_LEASE_TAKEN))
        return ROLE_STANDBY;
    if (standby == GATEWAY_LEASE_TAKEN)
        yield(source, source->lease);
    return ROLE_NONE;
}

/* Another machine may be able to reach the server. */
static void offer_lease(struct source *source)
{
    uint32_t lease = source->lease + (source->role == ROLE_STANDBY);
    uint64_t patience_ms = server_of(source)->has_standby && source->role == ROLE_HOLDER
                               ? STANDBY_PATIENCE_MS
                               : UINT64_C(1000) * OPCUA_SESSION_TIMEOUT_S;

    if (source->collector->session.client == NULL)
        patience_ms = PATIENCE_MS;
    if (source->failing_ms != 0 && clk_coarse_ms() > source->failing_ms + patience_ms &&
        gateway_lease_held(source->opcua->leases, lease)) {
        gateway_lease_release(source->opcua->leases, lease);
        source->failing_ms = clk_coarse_ms() + PATIENCE_MS; /* The lease pauses meanwhile. */
    }
}

static void change_role(struct source *source, enum role role)
{
    static const char *const names[] = {"is left to another gateway",
                                        "gets this gateway as standby",
                                        "is collected by this gateway"};

    /* The lease of a dead server rotates among the machines. */
    LOG_LINE(source->failing_ms != 0 || source->pause_ms > 0 ? LOG_DEBUG : LOG_INFO, "server=%s %s",
             server_of(source)->name, names[role]);
    if (source->role == ROLE_NONE && clk_coarse_ms() - source->role_ms > FORGET_MS) {
        source->status.state = NULL;
        source->status.error[0] = '\0';
        source->status.is_unreachable = false;
        source->proof.error_ms = 0;
    }
    source->role = role;
    source->role_ms = clk_coarse_ms();
    source->failing_ms = source->read_ms = source->status_ms = 0;
    source->status.has_read = source->lacks_reader = false;
    source->status.pause = GATEWAY_OPCUA_UNEXPLAINED;
    source->proof = (struct proof){.success_ms = source->proof.success_ms,
                                   .error_ms = source->proof.error_ms,
                                   .since_ns = site_ns(source)};
    source->collector->is_active = role == ROLE_HOLDER;
    /* The next step may wait for a frozen server. Meanwhile no gateway would seem to hold it. */
    show(source);
}

/* It is tried only before the first step, since this gateway's own rows would be the last later. */
static void recall_rows(struct source *source, bool is_readable)
{
    struct opcua_collector *collector = source->collector;
    struct opcua_stored stored = {0};

    if (is_readable &&
        gateway_opcua_status_recall(source->opcua->site, server_of(source), &stored) != ERR_OK) {
        log_warn("server=%s cannot read its last rows, so a source with a wrong clock may replace "
                 "some: %s",
                 server_of(source)->name, err_detail());
        is_readable = false;
    }
    if (!is_readable)
        collector->series.unknown_ns = site_ns(source);
    opcua_series_recall(&collector->series, &stored, collector->publish.count > 0);
}

/* Until this has worked, the status rows do not overwrite what the last holder has left. */
static void read_predecessor(struct source *source)
{
    struct gateway_opcua_status last = {.server = server_of(source)};
    enum err err = gateway_opcua_status_read(source->opcua->site, site_ns(source), &last);
    bool is_first = source->read_ms == 0;

    if (err == ERR_OK || err == ERR_DENIED) {
        source->status.has_read = true;
        source->lacks_reader = err == ERR_DENIED;
    }
    source->read_ms = clk_coarse_ms() + READ_AGAIN_MS;
    if (err == ERR_OK && last.collected_ns != 0)
        opcua_collector_succeed(source->collector, last.collected_ns, last.offset_s);
    if (err == ERR_OK && last.pause != GATEWAY_OPCUA_UNEXPLAINED)
        set_pause(source, last.pause);
    if (!source->status.has_read)
        log_every(60000, LOG_WARN,
                  "server=%s cannot read opcua_servers, and so cannot fill or count a gap: %s",
                  last.server->name, err_detail());
    if (is_first)
        recall_rows(source, err == ERR_OK);
}

/* Without the role reader, a takeover counts no gap, so there is nothing to wait for. */
static void read_holder(struct source *source)
{
    struct gateway_opcua_status last = {.server = server_of(source)};
    enum err err = gateway_opcua_status_read(source->opcua->site, site_ns(source), &last);

    source->recorded_ns = err == ERR_DENIED ? INT64_MAX : last.collected_ns;
    source->read_ms = clk_coarse_ms() + STANDBY_STATUS_MS;
}

/* The next holder reads the last row as soon as the lease is released. */
static void hand_over(struct source *source)
{
    uint64_t end_ms = clk_coarse_ms() + FAREWELL_MS, mark;

    if (has_caught_up(source))
        set_pause(source, GATEWAY_OPCUA_RESTART);
    source->status_ms = 0;
    report(source);
    mark = gateway_writer_mark(source->feed);
    opcua_collector_close(source->collector);
    while (source->status.pause == GATEWAY_OPCUA_RESTART &&
           !gateway_writer_has_passed(source->feed, mark) && clk_coarse_ms() < end_ms)
        (void)nanosleep(&(struct timespec){.tv_nsec = 10 * NS_PER_MS}, NULL);
}

/* ---- The thread of a server ---------------------------------------------------------------- */

static void collect(struct source *source)
{
    enum err err;

    if (source->role == ROLE_HOLDER && (!source->status.has_read || source->lacks_reader) &&
        clk_coarse_ms() >= source->read_ms)
        read_predecessor(source);
    if (source->role == ROLE_STANDBY && source->recorded_ns < source->collector->began_ns &&
        clk_coarse_ms() >= source->read_ms)
        read_holder(source);
    err = opcua_collector_step(source->collector);
    if (err == ERR_OK || err == ERR_END)
        note_success(source);
    else if (!is_canceled(source))
        note_failure(source, err);
    follow_losses(source);
    follow_pause(source);
    source->step_ms = clk_coarse_ms() + (err == ERR_END ? IDLE_MS : source->pause_ms);
}

static void run_source(void *arg)
{
    struct source *source = arg;

    while (pause_for(source->opcua, clk_coarse_ms() < source->step_ms ? IDLE_MS : 0)) {
        enum role role = choose_role(source);

        if (role != source->role)
            change_role(source, role);
        if (role == ROLE_NONE) {
            source->is_ready = false;
            source->status.variables = source->status.refused = 0;
            source->step_ms = max_u64(source->step_ms, clk_coarse_ms() + IDLE_MS);
            if (source->collector->session.client != NULL &&
                clk_coarse_ms() - source->role_ms > LINGER_MS)
                opcua_collector_close(source->collector);
        } else if (clk_coarse_ms() >= source->step_ms) {
            collect(source);
        }
        offer_lease(source);
        report(source);
    }
    if (source->is_ending)
        hand_over(source);
}

/* ---- Start and stop ------------------------------------------------------------------------ */

static void free_source(struct source *source)
{
    if (source != NULL)
        opcua_collector_free(source->collector);
    free(source);
}

static struct source *new_source(struct gateway_opcua *opcua, const struct opcua_server *server)
{
    struct source *source = calloc(1, sizeof *source);

    if (source == NULL)
        return NULL;
    source->opcua = opcua;
    source->feed = gateway_writer_feed(opcua->writer, FLOW_OPCUA, slice_from_text(server->database),
                                       server->name);
    source->collector =
        opcua_collector_new(server, (struct opcua_host){source, site_ns, is_canceled, put_row});
    if (source->collector != NULL && source->feed != NULL)
        return source;
    free_source(source);
    return NULL;
}

/* The source that has these settings already, or NULL. */
static struct source *find_source(struct gateway_opcua *opcua, const struct opcua_server *server)
{
    for (uint32_t i = 0; i < opcua->count; i++) {
        if (opcua_config_equal(server_of(opcua->sources[i]), server))
            return opcua->sources[i];
    }
    return NULL;
}

/* Stop all threads, and free the sources that `config` does not have. */
static void stop_sources(struct gateway_opcua *opcua, const struct opcua_config *config)
{
    pthread_mutex_lock(&opcua->mutex);
    for (uint32_t i = 0; i < opcua->count; i++) {
        const struct opcua_server *old = server_of(opcua->sources[i]);
        const struct opcua_server *new = opcua_config_find(config, old->name);

        opcua->sources[i]->is_ending = new == NULL || !opcua_config_equal(old, new);
    }
    opcua->stopping_ms = clk_coarse_ms();
    pthread_cond_broadcast(&opcua->stop);
    pthread_mutex_unlock(&opcua->mutex);
    while (opcua->started_count > 0)
        thread_join(&opcua->sources[--opcua->started_count]->thread);
    opcua->stopping_ms = 0;
    for (uint32_t i = 0; i < opcua->count; i++) {
        if (opcua->sources[i]->is_ending)
            free_source(opcua->sources[i]);
    }
    opcua->count = 0;
}

static enum err request_leases(struct gateway_opcua *opcua)
{
    char names[2 * OPCUA_SERVERS_MAX][OPCUA_NAME_MAX + sizeof "opcua//standby"];
    struct gateway_lease leases[2 * OPCUA_SERVERS_MAX];
    uint32_t count = 0;

    for (uint32_t i = 0; i < opcua->count; i++) {
        const struct opcua_server *server = server_of(opcua->sources[i]);

        opcua->sources[i]->lease = count;
        for (int k = 0; k <= server->has_standby; k++, count++) {
            (void)snprintf(names[count], sizeof names[count], "opcua/%s%s", server->name,
                           k == 0 ? "" : "/standby");
            leases[count] = (struct gateway_lease){k == 0 ? names[count] : "", names[count], NULL,
                                                   server->database};
        }
    }
    if (count > 0)
        return opcua->leases != NULL
                   ? gateway_leases_change(opcua->leases, opcua->site, leases, count)
                   : gateway_leases_start(opcua->site, leases, count, &opcua->leases);
    gateway_leases_stop(opcua->leases);
    opcua->leases = NULL;
    return ERR_OK;
}

static enum err change(void *arg, const struct gateway_config *whole)
{
    struct gateway_opcua *opcua = arg;
    const struct opcua_config *config = &whole->opcua;
    struct source *sources[OPCUA_SERVERS_MAX] = {0}, *added[OPCUA_SERVERS_MAX] = {0};
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < config->count && err == ERR_OK; i++) {
        sources[i] = find_source(opcua, &config->servers[i]);
        if (sources[i] == NULL &&
            (sources[i] = added[i] = new_source(opcua, &config->servers[i])) == NULL)
            err = err_set(ERR_NO_MEMORY, "no memory for server %s", config->servers[i].name);
    }
    if (err != ERR_OK) {
        for (uint32_t i = 0; i < config->count; i++)
            free_source(added[i]);
        return err;
    }
    stop_sources(opcua, config);
    opcua->site = &whole->site;
    for (; opcua->count < config->count; opcua->count++) {
        struct source *source = opcua->sources[opcua->count] = sources[opcua->count];

        source->collector->session.server = source->status.server = source->shown.server =
            &config->servers[opcua->count];
        source->step_ms = 0; /* Whoever reloads may have just fixed the server. */
        if (source->proof.success_ms == 0)
            source->proof = source->shown_proof = (struct proof){
                .success_ms = clk_coarse_ms(), .patience_ms = patience_of(source->collector)};
    }
    err = request_leases(opcua);
    while (err == ERR_OK && opcua->started_count < opcua->count) {
        struct source *source = opcua->sources[opcua->started_count];

        err = thread_start(&source->thread, "opcua", 0, run_source, source);
        opcua->started_count += err == ERR_OK;
    }
    return err;
}

static void *create(const struct gateway_host *host)
{
    struct gateway_opcua *opcua = calloc(1, sizeof *opcua);

    if (opcua == NULL)
        return NULL;
    opcua->writer = host->writer;
    pthread_mutex_init(&opcua->mutex, NULL);
    thread_cond_init(&opcua->stop);
    return opcua;
}

static void free_opcua(void *arg)
{
    struct gateway_opcua *opcua = arg;

    stop_sources(opcua, &(struct opcua_config){0});
    gateway_leases_stop(opcua->leases);
    pthread_cond_destroy(&opcua->stop);
    pthread_mutex_destroy(&opcua->mutex);
    free(opcua);
}

/* ---- Counters ------------------------------------------------------------------------------ */

bool gateway_opcua_status(struct gateway_opcua *opcua, uint32_t at,
                          struct gateway_opcua_status *ret_status)
{
    if (at >= opcua->count)
        return false;
    pthread_mutex_lock(&opcua->mutex);
    *ret_status = opcua->sources[at]->shown;
    pthread_mutex_unlock(&opcua->mutex);
    return true;
}

static void blame_variables(struct flow *flow, const struct proof *proof)
{
    flow->state = FLOW_FAILING;
    flow->failing = proof->stopped;
    flow_set_text(flow->cause, "%s", proof->cause);
    flow_set_text(flow->remedy, CHECK_DEVICES);
}

static void give_flow(const struct gateway_opcua_status *status, const struct proof *proof,
                      flow_fn take, void *ctx)
{
    bool is_partial = status->state != NULL && strcmp(status->state, "partial") == 0;
    bool has_stopped = status->is_holder && is_partial && proof->stopped > 0;
    uint32_t warnings = 0;
    struct flow flow;

    flow_init(&flow, FLOW_OPCUA, status->server->database, status->server->name);
    flow.has_succeeded = proof->has_succeeded;
    flow.quiet_ms = clk_coarse_ms() - proof->success_ms;
    flow.patience_ms = proof->patience_ms;
    flow_set_text(flow.warning, "%s", proof->warning);
    if (!status->is_holder && flow.quiet_ms <= flow.patience_ms) {
        flow.state = FLOW_STANDBY;
    } else if (!status->is_holder) {
        flow_set_text(flow.cause, "no gateway holds its lease");
    } else if (has_stopped && proof->stopped == status->variables) {
        blame_variables(&flow, proof);
    } else if (status->server->may_be_off && status->is_unreachable &&
               flow.quiet_ms <= flow.patience_ms) {
        flow.state = FLOW_IDLE;
    } else if (status->error[0] != '\0' && !proof->is_part &&
               !(status->server->may_be_off && is_switching(proof))) {
        flow.state = FLOW_FAILING;
        flow.failing = is_partial ? status->refused : 0;
        flow_set_text(flow.cause, "%s", status->error);
    }
    take(ctx, &flow);
    if (proof->removed[0] != '\0' && proof->has_succeeded)
        gateway_source_warn(&flow, proof->removed_part, proof->removed, &warnings, take, ctx);
    if (!has_stopped || proof->stopped == status->variables)
        return;
    flow_init(&flow, FLOW_OPCUA, status->server->database, status->server->name);
    memcpy(flow.part, proof->part, sizeof flow.part);
    blame_variables(&flow, proof);
    take(ctx, &flow);
}

static void give_flows(void *arg, flow_fn take, void *ctx)
{
    struct gateway_opcua *opcua = arg;

    for (uint32_t i = 0; i < opcua->count; i++) {
        struct gateway_opcua_status status;
        struct proof proof;

        pthread_mutex_lock(&opcua->mutex);
        status = opcua->sources[i]->shown;
        proof = opcua->sources[i]->shown_proof;
        pthread_mutex_unlock(&opcua->mutex);
        give_flow(&status, &proof, take, ctx);
    }
}

static void write_metrics(void *opcua, struct bytes *out)
{
    gateway_metrics_opcua(opcua, out);
}

static void log_counts(void *opcua)
{
    struct gateway_opcua_status status;

    for (uint32_t i = 0; gateway_opcua_status(opcua, i, &status); i++)
        log_line_write(LOG_INFO,
                       "server=%s variables=%" PRIu32 " refused=%" PRIu32 " samples=%" PRIu64
                       " overflows=%" PRIu64 " gaps=%" PRIu64 " %s",
                       status.server->name, status.variables, status.refused,
                       status.counters[OPCUA_SAMPLES], status.counters[OPCUA_OVERFLOWS],
                       status.counters[OPCUA_GAPS],
                       status.is_collecting ? "collecting" : "not collecting");
}

const struct gateway_source_ops gateway_opcua_ops = {.create = create,
                                                     .change = change,
                                                     .flows = give_flows,
                                                     .metrics = write_metrics,
                                                     .log = log_counts,
                                                     .free = free_opcua};
