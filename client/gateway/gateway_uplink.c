#include "client/gateway/gateway_uplink.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/gateway/gateway_destination.h"
#include "client/lib/client.h"
#include "client/lib/client_policy.h"
#include "client/uplink/send/uplink_audit.h"
#include "client/uplink/send/uplink_site.h"
#include "client/uplink/target/http/target_http.h"
#include "client/uplink/target/target_site.h"
#include "client/uplink/uplink_report.h"
#include "client/uplink/uplink_watermark.h"
#include "storage/base/backoff.h"
#include "storage/base/dead_letter_key.h"
#include "storage/base/log_line.h"
#include "storage/base/rand.h"
#include "storage/base/thread.h"

#define MS(count) ((uint64_t)(count) * (uint64_t)NS_PER_MS)

enum {
    /* The lease, a request to stop and the status are checked this often. */
    TICK_MS = 250,
    OPEN_RETRY_MS = 1000, /* After the site could not be opened. */
    /* If all requests to the site fail for this long, it may have been restored. */
    SITE_SILENT_MS = 15000,
    /* The time without an error before the site counts as working again. */
    SITE_CALM_MS = 3000,
    /* After the target has failed for this long, the lease is offered, since another machine may
     * have a route to it. */
    OFFER_LEASE_MS = 60000,
    POLICY_EVERY_MS = 60000, /* Between checks of the default retention policy. */
    DRAIN_MS = 2000,         /* The wait for the pages in flight at a stop. */
    REPEAT_LOG_MS = 600000,  /* A lasting error is logged this often. */
    AUDIT_RETRY_MS = 5000,   /* After a failed verification. It doubles up to the next one. */
    AUDIT_RETRY_MAX_MS = 3600000,
    /* After a claim, the site's status needs a moment to show that the uplink works again. */
    FIRST_REPORT_MS = 2000,
};

/* Something that fails for a while, and is logged when that begins, changes and ends. */
struct trouble {
    char text[ERR_DETAIL_MAX]; /* It is empty while nothing fails. */
    uint64_t noted_ns, logged_ns;
};

struct gateway_uplink {
    const struct uplink_configs *configs;
    const struct uplink_config *config;
    const char *name;
    const struct local_site *nodes;
    struct gateway_leases *leases;
    uint32_t lease;
    struct target *target; /* Owned. The thread's, except for target_interrupt(). */
    struct thread thread;
    atomic_bool stopping;
    uint64_t interrupt_ms; /* For the main thread: when a stop no longer waits for the target. */

    pthread_mutex_t mutex; /* Guards the members of this paragraph. */
    pthread_cond_t changed;
    struct gateway_uplink_state shown;
    bool done;

    /* For the thread alone. */
    struct uplink_site site;
    struct uplink_sender *sender; /* Owned; NULL while the site is closed. */
    struct uplink_audit *audit;   /* Owned; NULL if none is running. */
    uint64_t audit_ns, audit_pause_ms;
    struct trouble site_trouble, target_trouble;
    struct uplink_report report;
    struct uplink_watermark watermark;
    uint64_t tick_ns, policy_ns, report_ns;
    uint64_t destination_ns; /* When to store the destination; UINT64_MAX once that is done. */
    uint64_t failing_ns;     /* Since when the target has failed under this lease, or 0. */
    uint64_t claimed_page;   /* The last page before this claim. */
    bool was_brief;          /* The last claim ended before its site's status was polled twice. */
    bool has_succeeded;      /* The target has worked under this lease. */
    bool reopen;             /* The site must be opened again. */
    bool offered;            /* The lease was released because either end fails. */
    uint64_t rows, deletes, errors; /* `rows` and `deletes` count only earlier senders. */
    char verified[MARK_TEXT_MAX + 1], renamed[MARK_TEXT_MAX + 1];
};

/* ---- What operators see -------------------------------------------------------------------- */

static void note_trouble(struct gateway_uplink *uplink, struct trouble *trouble, const char *what,
                         const char *detail)
{
    uint64_t now_ns = clk_now_ns();
    char text[sizeof trouble->text];
    bool same;

    (void)snprintf(text, sizeof text, "%.32s: %.220s", what, detail);
    same = strcmp(text, trouble->text) == 0;
    uplink->errors += !same || trouble == &uplink->target_trouble;
    /* A text may have numbers that change with each attempt. */
    if (trouble->text[0] == '\0' ||
        now_ns - trouble->logged_ns > MS(REPEAT_LOG_MS / (same ? 1 : 20))) {
        log_warn("uplink=%s %s: %s; the rows stay in the site, and the uplink retries",
                 uplink->name, what, detail);
        trouble->logged_ns = now_ns;
    }
    memcpy(trouble->text, text, sizeof text);
    trouble->noted_ns = now_ns;
}

static void end_trouble(struct gateway_uplink *uplink, struct trouble *trouble, const char *what)
{
    if (trouble->text[0] != '\0')
        log_info("uplink=%s %s", uplink->name, what);
    trouble->text[0] = '\0';
}

/* The lease of a failing uplink rotates, so its errors are one series across several turns. While
 * pages wait for the center, the lack of an error proves nothing, and only on_progress() counts. */
static void note_progress(struct gateway_uplink_state *shown, bool fails, bool waits)
{
    uint64_t now_ms = clk_coarse_ms();

    if (fails) {
        if (shown->failing_ms == 0 || now_ms - shown->failed_ms > 3 * OFFER_LEASE_MS)
            shown->failing_ms = now_ms;
        shown->failed_ms = now_ms;
    } else if (shown->sending) {
        shown->worked_ms = waits ? shown->worked_ms : now_ms;
        shown->failing_ms = shown->failed_ms = 0;
    }
}

/* `status` is NULL if this machine is not sending. */
static void publish(struct gateway_uplink *uplink, const struct uplink_status *status)
{
    const struct target_state *target = &uplink->target->state;
    struct gateway_uplink_state *shown = &uplink->shown;
    const char *error = uplink->target_trouble.text[0] != '\0' ? uplink->target_trouble.text
                                                               : uplink->site_trouble.text;
    const char *remembered = status != NULL ? status->notice : "";
    /* The center remembers a renamed field, if it has a registry. */
    const char *notices[] = {uplink->verified, remembered,
                             status != NULL && status->has_token ? "" : uplink->renamed};
    char notice[3 * sizeof shown->notice + 4] = "";

    for (size_t i = 0, size = 0; i < sizeof notices / sizeof *notices; i++, size = strlen(notice))
        (void)snprintf(notice + size, sizeof notice - size, "%s%s",
                       size > 0 && notices[i][0] != '\0' ? "; " : "", notices[i]);
    if (error[0] == '\0' && status != NULL)
        error = status->error;
    pthread_mutex_lock(&uplink->mutex);
    *shown = (struct gateway_uplink_state){
        .sending = status != NULL,
        .has_succeeded = status != NULL && uplink->has_succeeded && error[0] == '\0',
        .storage = uplink->site.storage,
        .lag_ms = status != NULL ? status->lag_ns / MS(1) : 0,
        .hours_different = status != NULL ? status->hours_different : 0,
        .rows = uplink->rows + (status != NULL ? status->rows : 0),
        .deletes = uplink->deletes + (status != NULL ? status->deletes : 0),
        .bytes = target->bytes_sent,
        .errors = uplink->errors,
        .worked_ms = shown->worked_ms,
        .failing_ms = shown->failing_ms,
        .failed_ms = shown->failed_ms};
    note_progress(shown, error[0] != '\0', target->claimed && target->settled < target->written);
    for (int i = 0; i < TARGET_REASONS; i++)
        shown->refused += target->values_refused[i];
    (void)snprintf(shown->error, sizeof shown->error, "%s", error);
    (void)snprintf(shown->notice, sizeof shown->notice, "%.*s", MARK_TEXT_MAX, notice);
    pthread_mutex_unlock(&uplink->mutex);
}

/* A retry also moves bytes, so after an error only a settled page ends the problem. */
static void on_progress(void *ctx)
{
    struct gateway_uplink *uplink = ctx;

    pthread_mutex_lock(&uplink->mutex);
    if (uplink->shown.error[0] == '\0')
        uplink->shown.worked_ms = clk_coarse_ms();
    pthread_mutex_unlock(&uplink->mutex);
}

static void on_refusal(void *ctx, const struct target_refusal *refusal)
{
    struct gateway_uplink *uplink = ctx;

    if (refusal->reason == TARGET_DIFFERENT)
        log_every(10000, LOG_WARN, "uplink=%s skipped %" PRIu64 " values: %s", uplink->name,
                  refusal->values, refusal->text);
    else
        log_every(10000, LOG_ERROR,
                  "uplink=%s skipped %" PRIu64 " values that the target can never store: %s; "
                  "`millrace uplink status` shows their range, and `millrace uplink resend` sends "
                  "it again",
                  uplink->name, refusal->values, refusal->text);
    if (uplink->sender != NULL)
        uplink_sender_refused(uplink->sender, refusal);
}

static void on_rename(void *ctx, struct slice table, struct slice field, struct slice as)
{
    struct gateway_uplink *uplink = ctx;

    (void)snprintf(uplink->renamed, sizeof uplink->renamed,
                   "field %.*s of table %.*s has another type at the center, and is stored as %.*s",
                   (int)field.size, field.data, (int)table.size, table.data, (int)as.size, as.data);
    log_every(REPEAT_LOG_MS, LOG_WARN, "uplink=%s %s", uplink->name, uplink->renamed);
    if (uplink->sender != NULL)
        uplink_sender_renamed(uplink->sender, table, as);
}

/* Either may be intended, but nobody should find out years later. */
static void name_what_is_not_sent(struct gateway_uplink *uplink)
{
    const char *database = uplink->config->target.database;
    struct millrace_database *all;
    bool exists = false;
    size_t count;

    if (millrace_databases(uplink->site.m, &all, &count) != MILLRACE_OK)
        return;
    for (size_t i = 0; i < count; i++) {
        bool unsent =
            slice_equal(policy_owner(slice_from_text(all[i].name)), slice_from_text(database)) &&
            !dead_letter_key_is_policy(slice_from_text(all[i].name));

        exists |= strcmp(client_policy_storage(&all[i]), uplink->site.storage.text) == 0;
        for (uint32_t k = 0; k < uplink->configs->count; k++)
            unsent &= strcmp(uplink->configs->all[k].target.database, all[i].name) != 0;
        if (unsent)
            log_warn("uplink=%s sends only the default retention policy; to send %s too, add an "
                     "uplink with `database: %s`",
                     uplink->name, all[i].name, all[i].name);
    }
    if (!exists)
        log_warn("uplink=%s has nothing to send until the database %s exists; check its name",
                 uplink->name, database);
    free(all);
}

/* ---- Verification -------------------------------------------------------------------------- */

static void fail_audit(struct gateway_uplink *uplink, const char *detail)
{
    uplink->audit_pause_ms =
        backoff_next(uplink->audit_pause_ms, AUDIT_RETRY_MS, AUDIT_RETRY_MAX_MS);
    uplink->audit_ns = clk_now_ns() + MS(uplink->audit_pause_ms);
    (void)snprintf(uplink->verified, sizeof uplink->verified, "cannot verify the center: %.220s",
                   detail);
    log_warn("uplink=%s %s; retrying in %" PRIu64 " s", uplink->name, uplink->verified,
             uplink->audit_pause_ms / 1000);
}

static void start_audit(struct gateway_uplink *uplink, const struct uplink_status *status)
{
    struct uplink_source *source = &uplink->site.source;
    const char *why = status->doubt == UPLINK_DOUBT_AGE
                          ? "as every week and after it has lost rows"
                          : "because it was replaced, restored, recovered or reconfigured";

    (void)snprintf(uplink->verified, sizeof uplink->verified, "verifying the center, %s", why);
    log_info("uplink=%s is %s", uplink->name, uplink->verified);
    if (uplink_audit_start(uplink->nodes, uplink->config, source->storage, status,
                           source->ops->clock(source).site_ns, &uplink->audit) != ERR_OK)
        fail_audit(uplink, err_detail());
}

static void show_audit(struct gateway_uplink *uplink, const struct uplink_audit_result *result)
{
    uplink->verified[0] = '\0';
    if (result->resends_all)
        (void)snprintf(uplink->verified, sizeof uplink->verified,
                       "it may not verify the center, so all rows are sent again");
    else if (result->hours_resent > 0)
        (void)snprintf(uplink->verified, sizeof uplink->verified,
                       "the last verification had %" PRIu64 " hour%s sent again",
                       result->hours_resent, result->hours_resent == 1 ? "" : "s");
    if (uplink->verified[0] != '\0')
        log_warn("uplink=%s %s", uplink->name, uplink->verified);
    if (result->verified.hours_left > 0)
        log_warn("uplink=%s found differences at the center in %" PRIu64
                 " hour%s, and left them as they are: see `millrace uplink verify`",
                 uplink->name, result->verified.hours_left,
                 result->verified.hours_left == 1 ? "" : "s");
    else if (uplink->verified[0] == '\0')
        log_info("uplink=%s verified %" PRIu64 " values: the center has them all", uplink->name,
                 result->values);
}

static void tend_audit(struct gateway_uplink *uplink, const struct uplink_status *status)
{
    const struct uplink_audit_result *result;

    if (uplink->audit == NULL) {
        if (status->doubt != UPLINK_NO_DOUBT && clk_now_ns() >= uplink->audit_ns)
            start_audit(uplink, status);
        return;
    }
    result = uplink_audit_result(uplink->audit);
    if (result == NULL)
        return;
    if (result->error.code != ERR_OK) {
        fail_audit(uplink, result->error.detail);
    } else if (uplink_sender_verified(uplink->sender, &result->verified)) {
        uplink->audit_pause_ms = 0;
        uplink->audit_ns = clk_now_ns() + MS(TICK_MS / 2);
        show_audit(uplink, result);
    } else {
        return;
    }
    uplink_audit_free(uplink->audit);
    uplink->audit = NULL;
}

/* ---- Sending ------------------------------------------------------------------------------- */

static bool may_send(struct gateway_uplink *uplink)
{
    return !atomic_load(&uplink->stopping) && !uplink->reopen &&
           gateway_lease_held(uplink->leases, uplink->lease);
}

static void follow_clock(struct gateway_uplink *uplink)
{
    int64_t site_ns;

    if (gateway_lease_time(uplink->leases, &site_ns))
        uplink->site.offset_ns = site_ns - clk_wall_ns();
}

/* Another machine may have the permission, or a route to the nodes. */
static void offer_unreadable(struct gateway_uplink *uplink, enum err err, uint64_t read_ns)
{
    if (err != ERR_DENIED && clk_now_ns() - read_ns <= MS(SITE_SILENT_MS))
        return;
    uplink->offered = true;
    gateway_lease_release(uplink->leases, uplink->lease);
}

static void watch_site(struct gateway_uplink *uplink, const struct uplink_status *status)
{
    uint64_t now_ns = clk_now_ns();

    if (uplink->site.continuity.is_broken) {
        log_info("uplink=%s was disconnected from the site, and continues from its saved position",
                 uplink->name);
        uplink->reopen = true;
        return;
    }
    if (status->site_error.code != ERR_OK) {
        note_trouble(uplink, &uplink->site_trouble, "cannot read the site",
                     status->site_error.detail);
        uplink->reopen = now_ns - uplink->site.responded_ns > MS(SITE_SILENT_MS);
        offer_unreadable(uplink, status->site_error.code, uplink->site.responded_ns);
        return;
    }
    if (now_ns - uplink->site_trouble.noted_ns > MS(SITE_CALM_MS))
        end_trouble(uplink, &uplink->site_trouble, "reads the site again");
    if (now_ns < uplink->policy_ns)
        return;
    uplink->policy_ns = now_ns + MS(POLICY_EVERY_MS);
    uplink->reopen = uplink_site_has_moved(&uplink->site, uplink->config->target.database);
    if (uplink->reopen)
        log_warn("uplink=%s follows the new default retention policy of %s; rows of the old one "
                 "that are not sent yet need an uplink of their own",
                 uplink->name, uplink->config->target.database);
}

/* A claim alone proves little: the center may refuse every page, and HTTP has no handshake. */
static void watch_target(struct gateway_uplink *uplink, const struct uplink_status *status)
{
    const struct target_state *target = &uplink->target->state;

    if (!target->claimed || (target->settled == uplink->claimed_page && !status->is_idle))
        return;
    end_trouble(uplink, &uplink->target_trouble, "sends again");
    uplink->has_succeeded = true;
    uplink->failing_ns = 0;
    uplink->offered = false;
}

static void report_to_center(struct gateway_uplink *uplink, bool can_read_site)
{
    struct bytes report = {0};
    json_t *status = NULL;

    if (clk_now_ns() < uplink->report_ns || !target_site_takes_reports(uplink->target))
        return;
    if (can_read_site)
        (void)client_status(uplink->site.m, false, &status);
    uplink_site_note_level(&uplink->site,
                           (uint32_t)json_integer_value(json_object_get(status, "level")));
    if (uplink_report_next(&uplink->report, uplink->config, uplink->site.storage.text, status,
                           clk_now_ns() / MS(1), &report) &&
        !report.failed)
        target_site_report(uplink->target, bytes_text(&report));
    uplink->report_ns = clk_now_ns() + MS(UPLINK_REPORT_POLL_MS);
    bytes_fini(&report);
    json_decref(status);
}

/* Rows flow without it, so a failure only leads to another attempt. */
static void store_destination(struct gateway_uplink *uplink)
{
    if (clk_now_ns() < uplink->destination_ns)
        return;
    uplink->destination_ns = UINT64_MAX;
    if (gateway_destination_store(&uplink->site.source, uplink->config, &uplink->target->state) ==
        ERR_OK)
        return;
    log_debug("uplink=%s could not store its destination: %s", uplink->name, err_detail());
    uplink->destination_ns = clk_now_ns() + MS(UPLINK_REPORT_POLL_MS);
}

/* Below LEVEL_WATERMARKS, which came with the journals, the site has none to pass on. */
static void read_watermarks(struct gateway_uplink *uplink)
{
    struct uplink_source *source = &uplink->site.source;
    struct bytes request = {0}, list = {0};
    enum err err = ERR_OK;

    if (source->has_journals) {
        fleet_wire_put_watermarks_request(slice_from_text(source->storage), &request);
        err = client_order(uplink->site.m, FRAME_FLEET, &request, &list);
    }
    if (err == ERR_OK)
        err = uplink_watermark_take_list(&uplink->watermark, bytes_text(&list),
                                         &uplink->target->state.tag,
                                         source->ops->clock(source).site_ns);
    if (err != ERR_OK) {
        uplink->watermark.paid_ms = clk_now_ns() / MS(1) + UPLINK_REPORT_POLL_MS;
        log_every(REPEAT_LOG_MS, LOG_WARN, "uplink=%s cannot pass on watermarks: %s", uplink->name,
                  err_detail());
    }
    bytes_fini(&list);
}

static void send_watermark(struct gateway_uplink *uplink, const struct uplink_status *status)
{
    struct uplink_watermark_state state = {status->progress, status->rows, status->has_sources,
                                           uplink->config->every_ns, clk_now_ns() / MS(1)};
    struct bytes progress = {0};

    if (!target_site_takes_reports(uplink->target))
        return;
    if (uplink_watermark_next(&uplink->watermark, &state, &progress) && !progress.failed)
        target_site_progress(uplink->target, bytes_text(&progress));
    bytes_fini(&progress);
    if (uplink_watermark_needs_list(&uplink->watermark, &state))
        read_watermarks(uplink);
}

/* Each claim is a contact, so the center would see no fault in an uplink that fails right after
 * it. After a brief claim, the next one therefore begins with a report. */
static void begin_reports(struct gateway_uplink *uplink)
{
    uplink->destination_ns = 0;
    store_destination(uplink);
    uplink_report_reset(&uplink->report);
    uplink_watermark_reset(&uplink->watermark);
    send_watermark(uplink, &(struct uplink_status){0});
    uplink->report_ns = clk_now_ns() + (uplink->was_brief ? 0 : MS(FIRST_REPORT_MS));
    report_to_center(uplink, true);
}

static void tick(struct gateway_uplink *uplink)
{
    struct uplink_status status;

    uplink->tick_ns = clk_now_ns() + MS(TICK_MS);
    follow_clock(uplink);
    uplink_sender_status(uplink->sender, &status);
    watch_site(uplink, &status);
    watch_target(uplink, &status);
    tend_audit(uplink, &status);
    publish(uplink, &status);
    send_watermark(uplink, &status);
    if (uplink->target->state.claimed)
        store_destination(uplink);
    report_to_center(uplink, status.site_error.code != ERR_TIMEOUT);
}

static enum err send_while_claimed(struct gateway_uplink *uplink)
{
    const struct target_state *target = &uplink->target->state;
    uint64_t wake_ns, end_ns;
    enum err err = uplink_sender_claim(uplink->sender);
    bool has_claimed = err == ERR_OK;

    uplink->claimed_page = target->settled;
    if (has_claimed)
        begin_reports(uplink);
    while (err == ERR_OK && may_send(uplink)) {
        err = uplink_sender_step(uplink->sender, &wake_ns);
        if (err == ERR_OK && wake_ns != 0)
            err =
                target_wait(uplink->target, wake_ns < uplink->tick_ns ? wake_ns : uplink->tick_ns);
        if (err == ERR_OK && clk_now_ns() >= uplink->tick_ns)
            tick(uplink);
    }
    uplink->was_brief =
        clk_now_ns() - uplink->target->claimed_ns < MS(UPLINK_REPORT_POLL_MS) && has_claimed;
    end_ns = clk_now_ns() + MS(DRAIN_MS);
    while (err == ERR_OK && target->settled < target->written && clk_now_ns() < end_ns)
        err = target_wait(uplink->target, end_ns);
    return err;
}

static void pause_until(struct gateway_uplink *uplink, uint64_t until_ns)
{
    uint64_t now_ns;

    pthread_mutex_lock(&uplink->mutex);
    while (!atomic_load(&uplink->stopping) && (now_ns = clk_now_ns()) < until_ns)
        thread_wait(&uplink->changed, &uplink->mutex, (until_ns - now_ns) / MS(1) + 1);
    pthread_mutex_unlock(&uplink->mutex);
}

static void back_off(struct gateway_uplink *uplink)
{
    uint64_t retry_ns = uplink->target->state.retry_ns;

    do {
        tick(uplink);
        pause_until(uplink, retry_ns < uplink->tick_ns ? retry_ns : uplink->tick_ns);
    } while (may_send(uplink) && clk_now_ns() < retry_ns);
}

static void send_while_leased(struct gateway_uplink *uplink)
{
    uplink->failing_ns = 0;
    uplink->has_succeeded = false;
    for (back_off(uplink); may_send(uplink); back_off(uplink)) {
        enum err err = send_while_claimed(uplink);

        if (err != ERR_OK && err != ERR_CANCELED) {
            note_trouble(uplink, &uplink->target_trouble, "cannot send", err_detail());
            uplink->failing_ns = uplink->failing_ns != 0 ? uplink->failing_ns : clk_now_ns();
        }
        uplink_sender_end(uplink->sender);
        target_release(uplink->target);
        if (uplink->failing_ns != 0 && clk_now_ns() - uplink->failing_ns > MS(OFFER_LEASE_MS)) {
            uplink->offered = true;
            gateway_lease_release(uplink->leases, uplink->lease);
        }
    }
}

static enum err open_site(struct gateway_uplink *uplink)
{
    uint64_t seed;
    enum err err = uplink_site_open(&uplink->site, uplink->nodes, uplink->config->target.database);

    if (err != ERR_OK)
        return err;
    rand_entropy(&seed, sizeof seed);
    uplink->sender = uplink_sender_new(uplink->config, &uplink->site.source, uplink->target, seed);
    if (uplink->sender == NULL) {
        uplink_site_close(&uplink->site);
        return err_set(ERR_NO_MEMORY, "no memory for a sender");
    }
    uplink->policy_ns = clk_now_ns() + MS(POLICY_EVERY_MS);
    return ERR_OK;
}

static void close_site(struct gateway_uplink *uplink)
{
    struct uplink_status status;

    if (uplink->audit != NULL)
        uplink->verified[0] = '\0';
    uplink_audit_free(uplink->audit);
    uplink->audit = NULL;
    uplink_sender_status(uplink->sender, &status);
    uplink->rows += status.rows;
    uplink->deletes += status.deletes;
    uplink_sender_free(uplink->sender);
    uplink->sender = NULL;
    uplink_site_close(&uplink->site);
    publish(uplink, NULL);
}

static void run(void *arg)
{
    struct gateway_uplink *uplink = arg;
    uint64_t able_ns = clk_now_ns(); /* Since then, the site could not be opened. */
    bool reopened = false;

    while (!atomic_load(&uplink->stopping)) {
        enum err err = ERR_OK;

        if (!may_send(uplink)) {
            reopened = false;
            pause_until(uplink, clk_now_ns() + MS(TICK_MS / 5));
        } else if ((err = open_site(uplink)) != ERR_OK) {
            note_trouble(uplink, &uplink->site_trouble, "cannot read the site", err_detail());
            publish(uplink, NULL);
            offer_unreadable(uplink, err, able_ns);
            pause_until(uplink, clk_now_ns() + MS(OPEN_RETRY_MS));
        } else {
            if (!uplink->offered && !reopened) {
                log_info("uplink=%s has the lease, and sends %s", uplink->name,
                         uplink->site.storage.text);
                name_what_is_not_sent(uplink);
            }
            send_while_leased(uplink);
            if (!atomic_load(&uplink->stopping) && !uplink->reopen && !uplink->offered)
                log_info("uplink=%s lost the lease, and stands by", uplink->name);
            close_site(uplink);
            reopened = uplink->reopen;
            uplink->reopen = false;
        }
        able_ns = err == ERR_OK ? clk_now_ns() : able_ns;
    }
    pthread_mutex_lock(&uplink->mutex);
    uplink->done = true;
    pthread_cond_broadcast(&uplink->changed);
    pthread_mutex_unlock(&uplink->mutex);
}

/* ---- The main thread ----------------------------------------------------------------------- */

static enum err new_target(const struct uplink_config *config, struct gateway_uplink *uplink,
                           struct target **ret_target)
{
    struct target_options options = config->target;
    enum err err;

    options.on_refusal = on_refusal;
    options.on_rename = on_rename;
    options.on_progress = on_progress;
    options.ctx = uplink;
    err = config->is_http ? target_http_new(&options, ret_target)
                          : target_site_new(&options, ret_target);
    return err != ERR_OK ? err_wrap(err, "uplink %s", options.name) : ERR_OK;
}

enum err gateway_uplink_check(const struct uplink_config *config)
{
    struct target *target = NULL;
    enum err err = new_target(config, NULL, &target);

    target_free(target);
    return err;
}

static void free_uplink(struct gateway_uplink *uplink)
{
    target_free(uplink->target);
    uplink_watermark_reset(&uplink->watermark);
    pthread_cond_destroy(&uplink->changed);
    pthread_mutex_destroy(&uplink->mutex);
    free(uplink);
}

enum err gateway_uplink_start(const struct uplink_configs *configs, uint32_t at,
                              const struct local_site *site, struct gateway_leases *leases,
                              struct gateway_uplink **ret_uplink)
{
    struct gateway_uplink *uplink = calloc(1, sizeof *uplink);
    enum err err;

    if (uplink == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for an uplink");
    uplink->configs = configs;
    uplink->config = &configs->all[at];
    uplink->name = uplink->config->target.name;
    uplink->nodes = site;
    uplink->leases = leases;
    uplink->lease = at;
    uplink->shown.worked_ms = clk_coarse_ms();
    pthread_mutex_init(&uplink->mutex, NULL);
    thread_cond_init(&uplink->changed);
    err = new_target(uplink->config, uplink, &uplink->target);
    if (err == ERR_OK)
        err = thread_start(&uplink->thread, "uplink", 0, run, uplink);
    if (err != ERR_OK) {
        free_uplink(uplink);
        return err;
    }
    *ret_uplink = uplink;
    return ERR_OK;
}

void gateway_uplink_wind_down(struct gateway_uplink *uplink)
{
    pthread_mutex_lock(&uplink->mutex);
    atomic_store(&uplink->stopping, true);
    uplink->interrupt_ms = clk_coarse_ms() + DRAIN_MS + 2 * TICK_MS;
    pthread_cond_broadcast(&uplink->changed);
    pthread_mutex_unlock(&uplink->mutex);
}

void gateway_uplink_stop(struct gateway_uplink *uplink)
{
    uint64_t now_ms;

    pthread_mutex_lock(&uplink->mutex);
    while (!uplink->done && (now_ms = clk_coarse_ms()) < uplink->interrupt_ms)
        thread_wait(&uplink->changed, &uplink->mutex, uplink->interrupt_ms - now_ms);
    pthread_mutex_unlock(&uplink->mutex);
    target_interrupt(uplink->target);
    thread_join(&uplink->thread);
    free_uplink(uplink);
}

void gateway_uplink_state(struct gateway_uplink *uplink, struct gateway_uplink_state *ret_state)
{
    pthread_mutex_lock(&uplink->mutex);
    *ret_state = uplink->shown;
    pthread_mutex_unlock(&uplink->mutex);
}
