/* When a replica calls itself intact, and when a leader believes it. The links are mocked. */
#include <criterion/criterion.h>

#include "client/common/protocol/level.h"
#include "node/cluster/repair/state/scrub_list.h"
#include "node/cluster/replica/replica_verify.h"

enum { SELF = 1, PEER = 2, GROUP = 1, SAVED = 40 };

static struct scrub_list list;
static struct node node = {.server = SELF, .groups = 2, .shards = 1, .scrub_list = &list};
static struct worker worker = {.node = &node};
static struct replica replica = {.number = GROUP, .worker = &worker};
static const struct frame_header header;
static uint64_t now_ms = 100000;
static struct buf *sent;
static unsigned responses;

uint64_t worker_now_ms(void)
{
    return now_ms;
}

uint32_t links_level(const struct links *links, uint64_t server)
{
    (void)links, (void)server;
    return LEVEL;
}

enum err links_frame(struct links *links, uint64_t to, uint16_t type, uint64_t request,
                     struct buf *payload, bool urgent)
{
    (void)links, (void)request, (void)urgent;
    cr_assert(to == PEER && type == FRAME_VERIFY);
    buf_unref(sent);
    sent = buf_ref(payload);
    return ERR_OK;
}

enum err links_answer(struct links *links, uint64_t to, uint16_t type, uint64_t request,
                      struct buf *payload, bool urgent)
{
    (void)links, (void)to, (void)request, (void)payload, (void)urgent;
    cr_assert_eq(type, FRAME_VERIFY_OK);
    responses++;
    return ERR_OK;
}

static void set_up(void)
{
    node.members.list[0].id = SELF;
    node.members.list[1].id = PEER;
    cr_assert_eq(scrub_list_init(&list, 1), ERR_OK);
    list.shards[0].store = (struct store *)&list; /* It is only compared with NULL. */
    replica.round = (struct move_round){.began_ms = now_ms, .count = 1, .nodes = {PEER}};
}

static void tear_down(void)
{
    buf_unref(sent);
    scrub_list_fini(&list);
}

TestSuite(replica_verify, .init = set_up, .fini = tear_down);

/* This node is sent its own request, one tick after the last. */
static bool responds(void)
{
    unsigned before = responses;

    now_ms += 100;
    replica_verify_publish(&replica, SAVED);
    replica_verify_poll(&replica, now_ms);
    replica_verify_receive_request(&worker, PEER, &header, sent);
    return responses > before;
}

Test(replica_verify, a_replica_responds_only_after_a_fresh_reading_without_corrupt_files)
{
    list.shards[0].verified_ms = now_ms - 1;
    cr_assert_not(responds());
    cr_assert_eq(list.shards[0].wanted_ms, replica.round.began_ms);
    list.shards[0].verified_ms = now_ms;
    scrub_report(&list, 0, &(struct store_file){.kind = STORE_FILE_SEGMENT}, "a test");
    cr_assert_not(responds());
    scrub_remove(&list, list.items);
    cr_assert(responds());
}

Test(replica_verify, rows_in_a_corrupt_log_are_sealed_first)
{
    _Atomic uint64_t *request = &members_own_health(&node.members)->seal_request[GROUP];

    list.log_damaged = 3;
    list.shards[0].verified_ms = now_ms;
    cr_assert_not(responds(), "the seal request is one tick behind");
    *request = SAVED + 1;
    cr_assert_not(responds());
    *request = SAVED;
    cr_assert(responds());
}

Test(replica_verify, a_response_counts_for_its_round_until_corruption_is_reported)
{
    struct peer_health *peer = &node.members.list[1].health;

    replica_verify_poll(&replica, now_ms);
    cr_assert_not(replica.round.verified);
    replica_verify_receive(&worker, PEER, &header, sent);
    replica_verify_poll(&replica, now_ms);
    cr_assert(replica.round.verified);
    peer->corrupt[GROUP] = true;
    peer->reported_ms = now_ms;
    replica_verify_poll(&replica, now_ms);
    cr_assert_not(replica.round.verified);

    peer->corrupt[GROUP] = false;
    replica.round.began_ms = ++now_ms;
    replica_verify_poll(&replica, now_ms);
    cr_assert_not(replica.round.verified);
}
