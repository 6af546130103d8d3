#include "client/uplink/send/uplink_audit.h"

#include <stdlib.h>

#include "client/uplink/target/target_site.h"
#include "client/uplink/uplink_verify.h"
#include "storage/base/thread.h"

#define HOUR_NS ((uint64_t)NS_PER_S * 3600)

enum { RANGES_MAX = 1024 };

struct uplink_audit {
    const struct local_site *site;
    struct uplink_verify verify; /* Owns its target. */
    struct thread thread;
    atomic_bool cancel;
    atomic_bool done;
    struct uplink_tables known; /* Copied from the status at the start. */

    /* Until `done` is set, only the audit's thread uses the remaining members. */
    struct uplink_audit_result result;
    struct uplink_range ranges[RANGES_MAX];
    bool has_changes; /* The center differs from the site's values outside of the ranges. */
};

static int compare_ranges(const void *a, const void *b)
{
    int64_t left = ((const struct uplink_range *)a)->from_ns;
    int64_t right = ((const struct uplink_range *)b)->from_ns;

    return (left > right) - (left < right);
}

/* Sort the ranges, and join those that are at most `gap_ns` apart. A range that fills is slower, so
 * it is joined with others only if there are too many. */
static void join_ranges(struct uplink_verified *verified, uint64_t gap_ns)
{
    struct uplink_range *ranges = verified->ranges;
    uint32_t count = 0;

    qsort(ranges, verified->range_count, sizeof *ranges, compare_ranges);
    for (uint32_t i = 0; i < verified->range_count; i++) {
        struct uplink_range *last = count > 0 ? &ranges[count - 1] : NULL;

        if (last == NULL || (gap_ns == 0 && last->fills != ranges[i].fills) ||
            (ranges[i].from_ns > last->to_ns &&
             (uint64_t)ranges[i].from_ns - (uint64_t)last->to_ns > gap_ns)) {
            ranges[count++] = ranges[i];
            continue;
        }
        last->to_ns = ranges[i].to_ns > last->to_ns ? ranges[i].to_ns : last->to_ns;
        last->tables |= ranges[i].tables;
        last->fills |= ranges[i].fills;
    }
    verified->range_count = count;
}

/* Decide whether to send a difference again. Unless the center has lost rows, it differs because
 * somebody has corrected or deleted rows there, and that must not be undone. */
static bool is_resent(const struct uplink_audit *audit, const struct uplink_difference *difference)
{
    if (audit->result.verified.doubt != UPLINK_DOUBT_TARGET ||
        uplink_spans_has_table(&audit->known, difference->table))
        return false;
    return difference->center_values < difference->site_values ||
           (difference->verdict == UPLINK_PENDING && difference->site_values > 0);
}

static enum err on_difference(void *ctx, const struct uplink_difference *difference)
{
    struct uplink_audit *audit = ctx;
    struct uplink_audit_result *result = &audit->result;
    struct uplink_verified *verified = &result->verified;
    uint64_t width_ns = (uint64_t)difference->to_ns - (uint64_t)difference->from_ns;
    uint64_t hours = (width_ns - 1) / HOUR_NS + 1;

    if (!is_resent(audit, difference)) {
        verified->hours_left += difference->verdict == UPLINK_DIFFERENT ? hours : 0;
        audit->has_changes |= difference->site_values > 0;
        return ERR_OK;
    }
    verified->is_unsure |= difference->center_values > 0;
    result->hours_resent += hours;
    verified->ranges[verified->range_count++] = (struct uplink_range){
        difference->from_ns, difference->to_ns, uplink_journal_table(difference->table),
        difference->center_values > 0};
    if (verified->range_count < RANGES_MAX)
        return ERR_OK;
    for (uint64_t gap_ns = 0; verified->range_count > RANGES_MAX / 2; gap_ns = 2 * gap_ns + HOUR_NS)
        join_ranges(verified, gap_ns);
    return ERR_OK;
}

static void run(void *arg)
{
    struct uplink_audit *audit = arg;
    struct millrace_options options = {0};
    struct uplink_verify_totals totals = {0};
    enum err err = local_site_open(audit->site, &options, &audit->verify.m);

    if (err == ERR_OK)
        err = uplink_verify_run(&audit->verify, &totals);
    /* A client that may only write cannot find out what a new center lacks, so it sends
     * everything. */
    if (err == ERR_DENIED && audit->result.verified.doubt == UPLINK_DOUBT_TARGET) {
        audit->ranges[0] =
            (struct uplink_range){INT64_MIN, INT64_MAX, UPLINK_JOURNAL_ALL_TABLES, false};
        audit->result.verified.range_count = 1;
        audit->result.resends_all = true;
        err = ERR_OK;
    }
    err_save(&audit->result.error, err);
    (void)millrace_close(audit->verify.m);
    target_release(audit->verify.target); /* Its connection belongs to this thread. */
    /* Ranges grow when they are joined, here or in the spans, and may then cover such a change. */
    for (uint32_t i = 0; i < audit->result.verified.range_count; i++)
        audit->ranges[i].fills |= audit->has_changes && !audit->result.resends_all;
    join_ranges(&audit->result.verified, 0);
    audit->result.values = totals.values;
    /* Pairs with the acquire load in uplink_audit_result(). */
    atomic_store_explicit(&audit->done, true, memory_order_release);
}

enum err uplink_audit_start(const struct local_site *site, const struct uplink_config *config,
                            const char *storage, const struct uplink_status *status,
                            int64_t site_ns, struct uplink_audit **ret_audit)
{
    struct uplink_audit *audit = calloc(1, sizeof *audit);
    enum err err;

    if (audit == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for a verification");
    audit->site = site;
    audit->known = status->known;
    audit->verify = (struct uplink_verify){.config = config,
                                           .storage = storage,
                                           .from_ns = INT64_MIN,
                                           .to_ns = INT64_MAX,
                                           .splits_missing = true,
                                           .cancel = &audit->cancel,
                                           .on_difference = on_difference,
                                           .ctx = audit};
    audit->result.verified =
        (struct uplink_verified){status->target, status->doubt, site_ns, .ranges = audit->ranges};
    err = target_site_new(&config->target, &audit->verify.target);
    if (err == ERR_OK)
        err = thread_start(&audit->thread, "uplink-verify", 0, run, audit);
    if (err != ERR_OK) {
        target_free(audit->verify.target);
        free(audit);
        return err;
    }
    *ret_audit = audit;
    return ERR_OK;
}

const struct uplink_audit_result *uplink_audit_result(struct uplink_audit *audit)
{
    /* Pairs with the release store in run(). */
    return atomic_load_explicit(&audit->done, memory_order_acquire) ? &audit->result : NULL;
}

void uplink_audit_free(struct uplink_audit *audit)
{
    if (audit == NULL)
        return;
    atomic_store(&audit->cancel, true);
    target_interrupt(audit->verify.target);
    thread_join(&audit->thread);
    target_free(audit->verify.target);
    free(audit);
}
