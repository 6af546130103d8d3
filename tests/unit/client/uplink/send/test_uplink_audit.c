/* Which differences an automatic verification sends again. The comparison itself is faked. */
#include "client/uplink/send/uplink_audit.h"

#include <criterion/criterion.h>
#include <sched.h>

#include "client/uplink/uplink_verify.h"

#define HOUR_NS INT64_C(3600000000000)

static enum err outcome;
static bool fills; /* The first range of the last verification overwrites nothing. */

enum err local_site_open(const struct local_site *site, const struct millrace_options *options,
                         struct millrace **ret)
{
    (void)site, (void)options, (void)ret;
    return ERR_OK;
}

enum millrace_code millrace_close(struct millrace *m)
{
    (void)m;
    return MILLRACE_OK;
}

/* In one hour each, the center has deleted, corrected and added values, and lacks unsent ones. */
enum err uplink_verify_run(const struct uplink_verify *verify,
                           struct uplink_verify_totals *ret_totals)
{
    static const uint64_t center_values[] = {0, 5, 9, 2};

    (void)ret_totals;
    for (int64_t i = 0; i < 4 && outcome == ERR_OK; i++) {
        struct uplink_difference difference = {.table = "t",
                                               .from_ns = 2 * i * HOUR_NS,
                                               .to_ns = (2 * i + 1) * HOUR_NS,
                                               .verdict = i < 3 ? UPLINK_DIFFERENT : UPLINK_PENDING,
                                               .site_values = 5,
                                               .center_values = center_values[i]};

        outcome = verify->on_difference(verify->ctx, &difference);
    }
    return outcome;
}

static struct uplink_audit_result audit(enum uplink_doubt doubt, bool knows_table)
{
    struct uplink_config config = {.target = {.name = "hq", .database = "d", .to = "127.0.0.1:1"}};
    struct uplink_status status = {.doubt = doubt, .known.is_all = knows_table};
    struct local_site site = {0};
    struct uplink_audit_result result;
    struct uplink_audit *running;

    cr_assert_eq(uplink_audit_start(&site, &config, "d", &status, 0, &running), ERR_OK);
    while (uplink_audit_result(running) == NULL)
        sched_yield();
    result = *uplink_audit_result(running);
    fills = result.verified.ranges[0].fills;
    uplink_audit_free(running);
    return result;
}

Test(uplink_audit, the_weekly_one_leaves_the_corrections_and_deletes_of_the_center)
{
    struct uplink_audit_result result = audit(UPLINK_DOUBT_AGE, false);

    cr_assert(result.verified.range_count == 0 && result.verified.hours_left == 3);
    cr_assert(!result.verified.is_unsure);
}

Test(uplink_audit, a_center_that_lost_rows_gets_what_it_lacks_or_else_everything)
{
    struct uplink_audit_result result = audit(UPLINK_DOUBT_TARGET, false);

    cr_assert(result.verified.range_count == 2 && !result.resends_all && fills);
    cr_assert(result.verified.hours_left == 2 && result.verified.is_unsure);
    cr_assert_eq(audit(UPLINK_DOUBT_TARGET, true).verified.range_count, 0);
    outcome = ERR_DENIED;
    result = audit(UPLINK_DOUBT_TARGET, false);
    cr_assert(result.error.code == ERR_OK && result.resends_all && !fills);
    cr_assert_eq(audit(UPLINK_DOUBT_AGE, false).error.code, ERR_DENIED);
}
