#include "client/common/protocol/lease_table.h"

#include <criterion/criterion.h>

#include "tests/support/boundaries.h"

static struct lease_table table;
static uint32_t acquired;
static const char *machine = "", *database = "";

static enum lease_verdict request_lease(uint32_t name, uint64_t holder, uint64_t sequence,
                                        enum lease_op op, uint64_t now_ms)
{
    struct lease_request request = {
        holder,
        sequence,
        1,
        {{op, {(char *)&name, sizeof name}, slice_from_text(machine), slice_from_text(database)}}};
    struct lease_response response;

    acquired += lease_table_decide(&table, &request, now_ms * NS_PER_MS, &response);
    cr_assert_eq(response.count, 1);
    return response.verdicts[0];
}

static bool granted(uint64_t holder, uint64_t sequence, enum lease_op op, uint64_t now_ms)
{
    return request_lease(0, holder, sequence, op, now_ms) == LEASE_GRANTED;
}

Test(lease_table, a_new_leader_only_renews)
{
    lease_table_start(&table, 1000 * NS_PER_MS);
    cr_assert_not(granted(1, 1, LEASE_ACQUIRE, 1000));
    cr_assert(granted(2, 1, LEASE_RENEW, 1001));
    cr_assert_not(granted(1, 2, LEASE_RENEW, 1002));
    cr_assert_not(granted(2, 2, LEASE_ACQUIRE, 4299));
    cr_assert(granted(2, 3, LEASE_ACQUIRE, 4300));
}

Test(lease_table, a_lease_is_reserved_from_its_last_request)
{
    cr_assert(granted(1, 1, LEASE_ACQUIRE, 10000));
    cr_assert(granted(1, 2, LEASE_RENEW, 11000));
    cr_assert_not(granted(2, 1, LEASE_ACQUIRE, 14299));
    cr_assert(granted(2, 2, LEASE_ACQUIRE, 14300));
    cr_assert_not(granted(1, 3, LEASE_RENEW, 14301));
    cr_assert_eq(acquired, 2);
}

Test(lease_table, only_the_latest_request_of_the_holder_releases)
{
    cr_assert(granted(1, 7, LEASE_ACQUIRE, 10000));
    cr_assert(granted(1, 5, LEASE_RENEW, 10001));
    cr_assert_not(granted(1, 6, LEASE_RELEASE, 10002));
    cr_assert_not(granted(2, 8, LEASE_RELEASE, 10003));
    cr_assert_not(granted(2, 9, LEASE_ACQUIRE, 10004));
    cr_assert_not(granted(1, 8, LEASE_RELEASE, 10005));
    cr_assert(granted(2, 10, LEASE_ACQUIRE, 10006));
}

Test(lease_table, a_full_table_renews_and_frees_entries_by_expiry)
{
    for (uint32_t name = 0; name < LEASE_TABLE_MAX; name++)
        cr_assert_eq(request_lease(name, 1, 1, LEASE_ACQUIRE, 10000), LEASE_GRANTED);
    cr_assert_eq(request_lease(LEASE_TABLE_MAX, 2, 1, LEASE_ACQUIRE, 10000), LEASE_TABLE_FULL);
    cr_assert_eq(request_lease(9, 1, 2, LEASE_RENEW, 11000), LEASE_GRANTED);
    cr_assert_eq(request_lease(LEASE_TABLE_MAX, 2, 2, LEASE_ACQUIRE, 13300), LEASE_GRANTED);
    cr_assert_eq(table.count, 2);
    cr_assert_eq(request_lease(9, 2, 3, LEASE_ACQUIRE, 13300), LEASE_NOT_HELD);
}

static enum lease_verdict scoped(const char *in, const char *on, uint64_t holder, enum lease_op op,
                                 uint64_t now_ms)
{
    database = in;
    machine = on;
    return request_lease(0, holder, now_ms, op, now_ms);
}

Test(lease_table, databases_and_machines_have_leases_of_their_own)
{
    cr_assert_eq(scoped("a", "", 1, LEASE_ACQUIRE, 10000), LEASE_GRANTED);
    cr_assert_eq(scoped("b", "", 2, LEASE_ACQUIRE, 10000), LEASE_GRANTED);
    cr_assert_eq(scoped("a", "x", 3, LEASE_ACQUIRE, 10000), LEASE_GRANTED);
    cr_assert_eq(scoped("a", "y", 4, LEASE_ACQUIRE, 10000), LEASE_GRANTED);
    cr_assert_eq(scoped("a", "", 5, LEASE_ACQUIRE, 11000), LEASE_TAKEN);
    cr_assert_eq(scoped("a", "", 5, LEASE_ACQUIRE, 12000), LEASE_NOT_HELD, "its holder is overdue");
    cr_assert_eq(scoped("a", "", 5, LEASE_DENY, 12001), LEASE_DENIED);
    cr_assert_eq(scoped("a", "", 6, LEASE_ACQUIRE, 12002), LEASE_NOT_HELD);
    cr_assert_eq(scoped("a", "", 1, LEASE_DENY, 12003), LEASE_DENIED);
    cr_assert_eq(scoped("a", "", 6, LEASE_ACQUIRE, 12004), LEASE_GRANTED);
}

Test(lease_table, a_lease_without_a_scope_excludes_the_others_and_yields)
{
    cr_assert_eq(scoped("", "", 1, LEASE_ACQUIRE, 10000), LEASE_GRANTED);
    cr_assert_eq(scoped("a", "", 2, LEASE_ACQUIRE, 10500), LEASE_TAKEN);
    cr_assert_eq(scoped("", "", 1, LEASE_RENEW, 11000), LEASE_NOT_HELD);
    cr_assert_eq(scoped("a", "", 2, LEASE_ACQUIRE, 13299), LEASE_TAKEN);
    cr_assert_eq(scoped("", "", 1, LEASE_ACQUIRE, 13300), LEASE_NOT_HELD);
    cr_assert_eq(scoped("a", "", 2, LEASE_ACQUIRE, 13301), LEASE_GRANTED);
}

Test(lease_table, a_holder_adds_a_scope_without_a_pause)
{
    cr_assert_eq(scoped("", "", 1, LEASE_ACQUIRE, 10000), LEASE_GRANTED);
    cr_assert_eq(scoped("a", "", 1, LEASE_RENEW, 11000), LEASE_GRANTED);
}

Test(lease_table, sequence_numbers_pass_every_boundary)
{
    for (unsigned i = 0; i < BOUNDARIES_64; i++) {
        cr_assert(granted(10 + i, boundary(i) - 2, LEASE_ACQUIRE, 10000));
        cr_assert(granted(10 + i, boundary(i), LEASE_RENEW, 10000));
        cr_assert_not(granted(10 + i, boundary(i) - 1, LEASE_RELEASE, 10000));
        cr_assert_not(granted(2, 1, LEASE_ACQUIRE, 10000), "a late release is ignored");
        cr_assert_not(granted(10 + i, boundary(i) + 1, LEASE_RELEASE, 10000));
    }
    cr_assert(granted(2, 2, LEASE_ACQUIRE, 10000));
}
