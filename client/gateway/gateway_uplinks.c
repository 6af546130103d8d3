#include "client/gateway/gateway_uplinks.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/common/protocol/lease_wire.h"
#include "client/gateway/gateway_source.h"
#include "client/gateway/gateway_thread.h"
#include "client/gateway/gateway_uplink.h"
#include "client/lib/mark_call.h"
#include "storage/base/clk.h"
#include "storage/base/log_line.h"

enum {
    LOOK_MS = 500,
    REPORT_TIMEOUT_MS = 2000,
    RECONNECT_MS = 10000, /* After a timeout, another node of the center gets this long. */
    FAILING_MS = 20000,   /* An election at either end causes errors for less than this. */
};

static_assert((int)UPLINKS_MAX <= (int)GATEWAY_LEASES_MAX, "each uplink has a lease");
static_assert(UPLINKS_MAX <= 64, "each uplink has a bit");

struct entry {
    struct gateway_uplink *uplink; /* Owned; NULL if it was not started. */
    char lease[GATEWAY_LEASE_NAME_MAX + 1];
    char label[sizeof "uplink=" + UPLINK_NAME_MAX];
    char target[MARK_TEXT_MAX + 1];
    atomic_bool clashes; /* Relaxed. A stored uplink has the same name. */
    /* For the reporter alone. */
    uint64_t due_ms;
    struct gateway_uplink_state reported;
};

struct gateway_uplinks {
    const struct uplink_configs *configs;
    const struct local_site *site;
    struct gateway_lease wanted[UPLINKS_MAX];
    struct gateway_leases *leases;
    char host[MARK_TEXT_MAX + 1];

    struct gateway_thread reporter;
    struct millrace *client; /* It belongs to the reporter; NULL while it is not connected. */

    struct entry entries[];
};

/* ---- Reports ------------------------------------------------------------------------------- */

/* A URL may have credentials before its host and in its query. */
static void describe_target(const struct uplink_config *config, char *text, size_t size)
{
    const char *to = config->target.to;
    const char *host = config->is_http ? strstr(to, "://") + 3 : to;
    int scheme = (int)(host - to);

    for (const char *at = host; *at != '\0' && !strchr("/?#", *at); at++)
        host = *at == '@' ? at + 1 : host;
    (void)snprintf(text, size, "%.*s%.*s", scheme, to, (int)strcspn(host, "?#"), host);
}

static enum err report(struct gateway_uplinks *uplinks, uint32_t at)
{
    const struct entry *entry = &uplinks->entries[at];
    const struct gateway_uplink_state *state = &entry->reported;
    struct millrace_options options = {.timeout_ms = REPORT_TIMEOUT_MS};
    struct mark_key key = {policy_storage_name(&state->storage), MARK_UPLINK,
                           slice_from_text(uplinks->configs->all[at].target.name)};
    struct mark_report report = {.sender = slice_from_text(uplinks->host),
                                 .target = slice_from_text(entry->target),
                                 .error = slice_from_text(state->error),
                                 .notice = slice_from_text(state->notice),
                                 .lag_ms = state->lag_ms,
                                 .sent_rows = state->rows,
                                 .sent_bytes = state->bytes,
                                 .errors = state->errors};
    enum err err = ERR_OK;

    if (uplinks->client == NULL)
        err = local_site_open(uplinks->site, &options, &uplinks->client);
    return err == ERR_OK ? mark_call_report(uplinks->client, key, &report) : err;
}

static void report_if_due(struct gateway_uplinks *uplinks, uint32_t at)
{
    struct entry *entry = &uplinks->entries[at];
    struct gateway_uplink_state state;
    enum err err;

    gateway_uplink_state(entry->uplink, &state);
    /* A sender that is blocked may not have noticed that its lease is gone. */
    if (!state.sending || !gateway_lease_held(uplinks->leases, at)) {
        entry->due_ms = 0;
        return;
    }
    if (atomic_load_explicit(&entry->clashes, memory_order_relaxed))
        (void)snprintf(state.error, sizeof state.error, GATEWAY_UPLINKS_CLASH);
    if (clk_coarse_ms() < entry->due_ms && strcmp(state.error, entry->reported.error) == 0 &&
        strcmp(state.notice, entry->reported.notice) == 0)
        return;
    entry->reported = state;
    err = report(uplinks, at);
    entry->due_ms = clk_coarse_ms() + (err == ERR_OK ? MARK_REPORT_EVERY_MS : 2 * LOOK_MS);
    if (err == ERR_OK)
        return;
    /* The sender logs what is wrong with the site. A restored one needs a new client. */
    log_debug("uplink=%s could not report: %s", uplinks->configs->all[at].target.name,
              err_detail());
    if (err == ERR_TIMEOUT || err == ERR_UNAVAILABLE) {
        (void)millrace_close(uplinks->client);
        uplinks->client = NULL;
    }
}

static void run_reports(void *arg)
{
    struct gateway_uplinks *uplinks = arg;

    for (uint32_t at = 0;
         gateway_thread_sleep(&uplinks->reporter, at == 0 ? LOOK_MS * NS_PER_MS : 0);
         at = (at + 1) % uplinks->configs->count)
        report_if_due(uplinks, at);
    (void)millrace_close(uplinks->client);
}

void gateway_uplinks_set_clashes(struct gateway_uplinks *uplinks, uint64_t clashes)
{
    for (uint32_t i = 0; uplinks != NULL && i < uplinks->configs->count; i++)
        atomic_store_explicit(&uplinks->entries[i].clashes, (clashes >> i & 1) != 0,
                              memory_order_relaxed);
}

/* It is a part of its own, so that acknowledging it hides no other warning of the uplink. */
static void give_differences(const struct target_options *target, uint64_t hours, flow_fn take,
                             void *ctx)
{
    struct flow flow;

    flow_init(&flow, FLOW_UPLINK, target->database, target->name);
    (void)snprintf(flow.part, sizeof flow.part, "differences");
    flow.state = FLOW_IDLE;
    flow_set_text(flow.warning,
                  "the center differs in %" PRIu64 " hour%s. It may have rows that were deleted "
                  "here, as after its restore, or that this site has lost",
                  hours, hours == 1 ? "" : "s");
    flow_set_text(flow.remedy,
                  "run millrace uplink verify %s, which lists them and names the repair. If the "
                  "center is right, acknowledge this",
                  target->name);
    take(ctx, &flow);
}

void gateway_uplinks_flows(struct gateway_uplinks *uplinks, flow_fn take, void *ctx)
{
    for (uint32_t i = 0; uplinks != NULL && i < uplinks->configs->count; i++) {
        const struct target_options *target = &uplinks->configs->all[i].target;
        struct gateway_uplink_state state;
        struct flow flow;
        uint64_t now_ms;
        bool is_failing;

        gateway_uplink_state(uplinks->entries[i].uplink, &state);
        flow_init(&flow, FLOW_UPLINK, target->database, target->name);
        now_ms = clk_coarse_ms();
        flow.has_succeeded = state.has_succeeded;
        flow.quiet_ms = now_ms - state.worked_ms;
        flow.patience_ms = GATEWAY_SOURCE_PATIENCE_MS + RECONNECT_MS;
        is_failing = state.failing_ms != 0 && now_ms - state.failed_ms < FAILING_MS;
        if (is_failing || state.sending)
            flow_set_text(flow.cause, "%s", state.error);
        if (gateway_lease_describe(uplinks->leases, i, &flow) != GATEWAY_LEASE_TAKEN &&
            is_failing && state.failed_ms - state.failing_ms > FAILING_MS)
            flow.state = FLOW_FAILING;
        take(ctx, &flow);
        if (state.hours_different > 0)
            give_differences(target, state.hours_different, take, ctx);
    }
}

void gateway_uplinks_log(struct gateway_uplinks *uplinks)
{
    for (uint32_t i = 0; uplinks != NULL && i < uplinks->configs->count; i++) {
        struct gateway_uplink_state state;

        gateway_uplink_state(uplinks->entries[i].uplink, &state);
        log_line_write(LOG_INFO,
                       "uplink=%s sending=%d rows=%" PRIu64 " bytes=%" PRIu64 " deletes=%" PRIu64
                       " refused=%" PRIu64 " errors=%" PRIu64,
                       uplinks->configs->all[i].target.name, state.sending, state.rows, state.bytes,
                       state.deletes, state.refused, state.errors);
    }
}

const char *gateway_uplinks_name(struct gateway_uplinks *uplinks, uint32_t at, bool *ret_sending)
{
    if (uplinks == NULL || at >= uplinks->configs->count)
        return NULL;
    *ret_sending = gateway_lease_held(uplinks->leases, at);
    return uplinks->configs->all[at].target.name;
}

/* ---- Starting and stopping ----------------------------------------------------------------- */

enum err gateway_uplinks_check(const struct uplink_configs *configs)
{
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < configs->count && err == ERR_OK; i++)
        err = gateway_uplink_check(&configs->all[i]);
    return err;
}

static enum err start_threads(struct gateway_uplinks *uplinks)
{
    const struct uplink_configs *configs = uplinks->configs;
    enum err err =
        gateway_leases_start(uplinks->site, uplinks->wanted, configs->count, &uplinks->leases);

    for (uint32_t i = 0; i < configs->count && err == ERR_OK; i++)
        err = gateway_uplink_start(configs, i, uplinks->site, uplinks->leases,
                                   &uplinks->entries[i].uplink);
    return err != ERR_OK
               ? err
               : gateway_thread_start(&uplinks->reporter, "uplink-report", run_reports, uplinks);
}

enum err gateway_uplinks_start(const struct uplink_configs *configs, const struct local_site *site,
                               struct gateway_uplinks **ret_uplinks)
{
    struct gateway_uplinks *uplinks;
    enum err err;

    if (configs->count == 0)
        return ERR_OK;
    uplinks = calloc(1, sizeof *uplinks + configs->count * sizeof *uplinks->entries);
    if (uplinks == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for uplinks");
    uplinks->configs = configs;
    uplinks->site = site;
    if (gethostname(uplinks->host, sizeof uplinks->host - 1) != 0 || uplinks->host[0] == '\0')
        (void)snprintf(uplinks->host, sizeof uplinks->host, "gateway");
    for (uint32_t i = 0; i < configs->count; i++) {
        struct entry *entry = &uplinks->entries[i];

        (void)snprintf(entry->lease, sizeof entry->lease,
                       LEASE_UPLINK_PREFIX "%s" LEASE_UPLINK_JOINT "%s",
                       configs->all[i].target.name, configs->all[i].target.database);
        (void)snprintf(entry->label, sizeof entry->label, "uplink=%s", configs->all[i].target.name);
        uplinks->wanted[i] = (struct gateway_lease){entry->label, entry->lease, NULL,
                                                    configs->all[i].target.database};
        describe_target(&configs->all[i], entry->target, sizeof entry->target);
    }
    err = start_threads(uplinks);
    if (err != ERR_OK) {
        struct err_note why;

        err_save(&why, err);
        gateway_uplinks_stop(uplinks);
        return err_restore(&why);
    }
    *ret_uplinks = uplinks;
    return ERR_OK;
}

void gateway_uplinks_stop(struct gateway_uplinks *uplinks)
{
    uint32_t started = 0;

    if (uplinks == NULL)
        return;
    for (; started < uplinks->configs->count && uplinks->entries[started].uplink != NULL; started++)
        gateway_uplink_wind_down(uplinks->entries[started].uplink);
    gateway_thread_stop(&uplinks->reporter);
    for (uint32_t i = 0; i < started; i++)
        gateway_uplink_stop(uplinks->entries[i].uplink);
    gateway_leases_stop(uplinks->leases);
    free(uplinks);
}
