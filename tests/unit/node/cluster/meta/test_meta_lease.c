/* The meta leader and leases: the quorum, the site's time, and a change of leadership. */
#include "client/common/protocol/frame.h"
#include "client/common/protocol/restore_record.h"
#include "tests/unit/node/cluster/meta/meta_fake.h"

static struct lease_response response;
static const char *name = "bus";

static void responded_cb(struct route *route)
{
    struct order_request *request = (struct order_request *)route;

    last_code = route->answer.code;
    if (last_code == ERR_OK)
        cr_assert_eq(lease_wire_get_response(request->answer.data, request->answer.size, &response),
                     ERR_OK);
    bytes_fini(&request->message);
    bytes_fini(&request->answer);
    free(request);
}

static bool granted(uint64_t holder, enum lease_op op)
{
    struct lease_request message = {holder, 1, 1, {{.op = op, .name = slice_from_text(name)}}};
    struct order_request *request = calloc(1, sizeof *request);

    request->route.done = responded_cb;
    request->frame = FRAME_LEASE;
    lease_wire_put_request(&message, &request->message);
    last_code = ERR_END;
    meta_order(meta, request);
    return last_code == ERR_OK && response.verdicts[0] == LEASE_GRANTED;
}

static void lead_for_long(void)
{
    open_meta();
    replica.led_since_ms = now_ms;
    meta_lease_tick(meta);
    meta->leases.started_ns -= LEASE_RESERVE_NS;
}

TestSuite(meta_lease, .init = lead_for_long, .fini = close_meta);

Test(meta_lease, only_a_confirmed_leader_grants_and_it_logs_nothing)
{
    leads = false;
    cr_assert_not(granted(1, LEASE_ACQUIRE));
    cr_assert_eq(last_code, ERR_NOT_LEADER);
    leads = deposed = true;
    cr_assert_not(granted(1, LEASE_ACQUIRE));
    cr_assert_eq(last_code, ERR_UNAVAILABLE);
    cr_assert_eq(meta->leases.count, 1, "it was decided on arrival");
    deposed = false;
    cr_assert(granted(1, LEASE_ACQUIRE));
    cr_assert_eq(proposed_count, 0);
}

Test(meta_lease, a_leader_that_returns_starts_anew)
{
    cr_assert(granted(1, LEASE_ACQUIRE));
    cr_assert_eq(meta->leases_published, 1);
    meta_lost(meta);
    cr_assert_eq(meta->leases_published, 0);
    cr_assert(granted(2, LEASE_RENEW));
    cr_assert_not(granted(2, LEASE_ACQUIRE));
}

Test(meta_lease, the_response_has_the_time_if_the_site_knows_it)
{
    int64_t before_ns = clk_wall_ns();

    cr_assert(granted(1, LEASE_ACQUIRE));
    cr_assert_geq(response.time_ns, before_ns);
    atomic_store(&node.time.offset_ns, SITE_TIME_UNKNOWN);
    cr_assert(granted(1, LEASE_RENEW));
    cr_assert_eq(response.time_ns, 0);
}

Test(meta_lease, an_unconfirmed_site_grants_only_scrapes_and_otherwise_seems_to_be_down)
{
    const struct document_edit edit = {.name = slice_from_text(RESTORE_RECORD_UNCONFIRMED),
                                       .body = slice_from_text("")};
    struct documents *documents = &meta->state.documents;
    const struct documents_change change = {documents->version, 0, slice_from_text(""), &edit, 1};

    cr_assert_eq(documents_apply(documents, &change), ERR_OK);
    cr_assert_not(granted(1, LEASE_ACQUIRE));
    cr_assert_eq(last_code, ERR_UNAVAILABLE);
    name = LEASE_SCRAPE_PREFIX "nodes";
    cr_assert(granted(1, LEASE_ACQUIRE));
}
