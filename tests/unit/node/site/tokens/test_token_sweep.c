/* What a node records about tokens, and how often. The test plays the meta group. */
#include <criterion/criterion.h>

#include "node/site/tokens/token_sweep.h"
#include "tests/support/many_clients.h"
#include "tests/support/seed.h"

enum { NOW_S = 1800000000, HOUR_S = 3600, DAY_S = 86400, CLIENTS = 3000 };

static struct access site;
static struct token_clock node = {.time_ms = NOW_S * INT64_C(1000), .jumped_s = NOW_S};
static uint32_t uses[CLIENTS][ACCESS_TOKENS_MAX]; /* By slot. */
static uint32_t entries;
static bool has_quorum = true;

static uint32_t last_use(void *ctx, const struct access_client *client, uint32_t at)
{
    (void)ctx;
    return uses[client->slot][at];
}

static struct token_sweep sweep = {.last_use = last_use};

static void finish(void)
{
    token_sweep_fini(&sweep);
    access_fini(&site);
}

TestSuite(token_sweep, .fini = finish);

static uint32_t now_s(void)
{
    return token_clock_now_s(&node);
}

static void apply(struct access_order request)
{
    struct bytes bytes = {0};

    request.time_s = access_op_is_dated(request.op) ? now_s() : 0;
    access_put_order(&request, &bytes);
    cr_assert_eq(access_get_order(bytes.data, bytes.size, &request), ERR_OK, "%s", err_detail());
    cr_assert_eq(access_apply(&site, &request), ERR_OK, "%s", err_detail());
    bytes_fini(&bytes);
}

static void issue(const char *name, char hash, uint32_t lifetime_s)
{
    const char token[ACCESS_HASH_SIZE] = {hash};

    apply((struct access_order){
        .op = ACCESS_SET, .name = slice_from_text(name), .roles = ACCESS_WRITER});
    apply((struct access_order){.op = ACCESS_ADD_TOKEN,
                                .name = slice_from_text(name),
                                .token = {token, sizeof token},
                                .lifetime_s = lifetime_s});
}

static const struct access_dates *dates_of(const char *name)
{
    return access_by_name(&site, slice_from_text(name))->dates;
}

static void pass_after(int64_t seconds, bool is_leader)
{
    node.time_ms += seconds * 1000;
    do {
        token_sweep_step(&sweep, &site, &node, HOUR_S, is_leader);
        if (sweep.has_entry && has_quorum) {
            apply((struct access_order){.op = ACCESS_NOTE, .batch = bytes_text(&sweep.notes)});
            entries++;
        }
        if (sweep.has_entry)
            token_sweep_sent(&sweep, has_quorum);
    } while (sweep.is_running);
}

static void jump(int64_t seconds)
{
    node.time_ms += seconds * 1000;
    node.jumped_s = now_s();
    pass_after(0, true);
}

Test(token_sweep, first_uses_share_entries_and_outlast_a_missing_quorum)
{
    many_clients_add(&site, 0, CLIENTS);
    for (uint32_t i = 0; i < CLIENTS; i++)
        uses[i][0] = NOW_S;
    has_quorum = false;
    for (int i = 0; i < 2 * TOKEN_SWEEP_CREDITS; i++)
        pass_after(1, false);
    has_quorum = true;
    pass_after(1, false);
    cr_assert_eq(entries, 3);
    for (const struct access_client *one = NULL; (one = access_next(&site, one)) != NULL;)
        cr_assert_eq(one->dates[0].used_s, NOW_S);
    pass_after(HOUR_S, false);
    cr_assert_eq(entries, 3);
}

Test(token_sweep, a_day_of_logins_takes_few_entries_and_is_recorded_within_the_lag)
{
    enum { FEW = 60 };
    uint64_t seed = seed_of_run("token_sweep");

    many_clients_add(&site, 0, FEW);
    for (int second = 0; second < DAY_S; second += 20) {
        uses[0][0] = now_s();
        if (seed_below(&seed, 10) == 0)
            uses[seed_below(&seed, FEW)][0] = now_s();
        pass_after(20, true);
        cr_assert_leq(now_s() - dates_of("d0")->used_s, HOUR_S + HOUR_S / 4 + 40);
    }
    cr_assert_leq(entries, 2 * 4 * 24 + TOKEN_SWEEP_CREDITS + 1);
    pass_after(HOUR_S / 4, true);
    for (const struct access_client *one = NULL; (one = access_next(&site, one)) != NULL;)
        cr_assert_lt(uses[one->slot][0] - one->dates[0].used_s, HOUR_S);
}

Test(token_sweep, an_idle_site_records_its_time_daily_or_hourly_with_an_expiry)
{
    issue("a", 1, 0);
    for (int minute = 0; minute < 2 * 24 * 60; minute++)
        pass_after(60, true);
    cr_assert_eq(entries, 2);
    issue("b", 2, 90 * DAY_S);
    for (int minute = 0; minute < 24 * 60; minute++)
        pass_after(60, true);
    cr_assert_eq(entries, 2 + 24);
}

Test(token_sweep, only_an_expiry_that_was_run_through_outlasts_a_correction)
{
    issue("ran-out", 1, 10);
    issue("jumped", 2, DAY_S);
    pass_after(10, false);
    cr_assert_eq(entries, 0, "only the leader decides");
    pass_after(0, true);
    jump(100 * DAY_S);
    cr_assert(access_has_expired(dates_of("jumped"), site.time_s), "the jump is not recorded");
    issue("early", 3, DAY_S);
    uses[2][0] = now_s();
    pass_after(1, true);

    jump(-100 * DAY_S - 5);
    cr_assert_eq(site.time_s, NOW_S + 6);
    cr_assert(access_has_expired(dates_of("ran-out"), site.time_s));
    cr_assert_not(access_has_expired(dates_of("jumped"), site.time_s));
    cr_assert_eq(dates_of("early")->expires_s, site.time_s + DAY_S);
    cr_assert_eq(dates_of("early")->used_s, site.time_s);
    entries = 0;
    pass_after(1, true);
    cr_assert_eq(entries, 0, "a use under the wrong clock is recorded again and again");
}

Test(token_sweep, warns_of_tokens_in_use_until_their_rotation_is_done)
{
    issue("pump", 1, 20 * DAY_S);
    issue("spare", 2, 20 * DAY_S);
    uses[0][0] = NOW_S + 5 * DAY_S;
    pass_after(5 * DAY_S, true);
    pass_after(1, true);
    cr_assert_eq(sweep.result.expiring.count, 0);
    pass_after(2 * DAY_S, true);
    cr_assert_eq(sweep.result.expiring.count, 1);
    cr_assert_str_eq(sweep.result.expiring.client, "pump");

    issue("pump", 3, 0);
    uses[0][1] = now_s();
    uses[1][0] = NOW_S + 19 * DAY_S;
    pass_after(1, true);
    pass_after(1, true);
    cr_assert_eq(sweep.result.expiring.count, 0);

    pass_after(14 * DAY_S, true);
    pass_after(1, true);
    cr_assert_eq(sweep.result.expired.count, 1);
    cr_assert_str_eq(sweep.result.expired.client, "spare");
    pass_after(7 * DAY_S, true);
    cr_assert_eq(sweep.result.expired.count, 0);
}
