/* What taking a seat notes of a token. The tests of the ports have the permissions. */
#include <criterion/criterion.h>

#include "node/worker/gate.h"
#include "tests/support/many_clients.h"

enum { NOW_S = 1800000000 };

static struct node node;
static struct worker worker = {.node = &node};
static struct allowance *seat;

static void apply(struct access_order request)
{
    request.name = request.op == ACCESS_NOTE ? (struct slice){"", 0} : slice_from_text("d0");
    cr_assert_eq(access_apply(&worker.access, &request), ERR_OK);
}

/* Returns the last use that the node has noted of the token at this position. */
static uint32_t use_at(const struct access_key *key, uint32_t now_s, uint32_t at)
{
    worker.access.now_s = now_s;
    cr_assert_eq(gate_seat(&worker, key, &seat), ERR_OK);
    return gate_last_use_s(&node, access_next(&worker.access, NULL), at);
}

Test(gate, a_use_is_noted_once_a_minute_and_only_while_its_record_is_old)
{
    static const struct access_key old = {ACCESS_TOKEN, .hash = "t0"},
                                   new = {ACCESS_TOKEN, .hash = "new"};
    struct bytes notes = {0};

    node.allowances = allowance_table_new();
    many_clients_add(&worker.access, 0, 1);
    apply((struct access_order){ACCESS_ADD_TOKEN,
                                .token = {(const char *)new.hash, ACCESS_HASH_SIZE},
                                .lifetime_s = 9000, .time_s = NOW_S});
    cr_assert_eq(use_at(&old, NOW_S, 0), NOW_S);
    cr_assert_eq(use_at(&old, NOW_S + 59, 0), NOW_S);
    cr_assert_eq(use_at(&old, NOW_S + 60, 1), 0);
    cr_assert_eq(worker.expiry_s, 0);
    cr_assert_eq(use_at(&new, NOW_S + 70, 1), NOW_S + 70);
    cr_assert_eq(worker.expiry_s, NOW_S + 9000);

    apply((struct access_order){.op = ACCESS_DROP_TOKEN});
    cr_assert_eq(use_at(&old, NOW_S + 200, 0), NOW_S + 70, "it follows its token");
    access_put_note(&(struct access_note){new.hash, .used_s = NOW_S + 70}, &notes);
    apply((struct access_order){ACCESS_NOTE, .batch = bytes_text(&notes), .time_s = NOW_S + 200});
    cr_assert_eq(use_at(&new, NOW_S + 3669, 0), NOW_S + 70);
    cr_assert_eq(use_at(&new, NOW_S + 3670, 0), NOW_S + 3670);
    cr_assert_eq(use_at(&new, NOW_S + 9000, 0), NOW_S + 3670, "a refusal is no use");
    cr_assert_null(seat);
    bytes_fini(&notes);
    access_fini(&worker.access);
    allowance_table_free(node.allowances);
}
