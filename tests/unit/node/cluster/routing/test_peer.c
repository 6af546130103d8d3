/*
 * What other nodes ask: carried out by this one's shards, answered on the link, and let go of when
 * they take it back or are gone. Links and shards are played.
 */
#include "storage/block/tombstone.h"
#include "tests/unit/node/cluster/routing/router_fake.h"

enum { HELD_MAX = 8 };

/* ---- What peer.c and the router call ------------------------------------------------------- */

static struct query_request *held[HELD_MAX]; /* Queries that the shards have not answered. */
static unsigned held_count;
static uint64_t frame_to, frame_number;
static uint16_t frame_types[16];
static unsigned frame_count;
static struct message_query_end end;

/* In tests of orders the node is both ends of a link, and the test carries the frames. */
static bool carries;
static struct sent {
    struct frame_header header;
    struct buf *payload; /* NULL: none is on its way. */
} sent;

static enum err keep(uint16_t type, uint64_t request, struct buf *payload)
{
    cr_assert_null(sent.payload);
    sent = (struct sent){{.type = type, .request = request}, buf_ref(payload)};
    return ERR_OK;
}

enum err links_answer(struct links *links, uint64_t to, uint16_t type, uint64_t request,
                      struct buf *payload, bool urgent)
{
    (void)links;
    (void)urgent;
    frame_to = to;
    frame_number = request;
    frame_types[frame_count++ % 16] = type;
    if (type == FRAME_SHARD_END)
        cr_assert_eq(message_get_query_end(payload->bytes, payload->size, &end), ERR_OK);
    return carries ? keep(type, request, payload) : ERR_OK;
}

bool links_is_full(const struct links *links, uint64_t to)
{
    (void)links, (void)to;
    return false;
}

uint64_t links_transit_ms(const struct links *links, uint64_t to, uint64_t bytes)
{
    (void)links, (void)to, (void)bytes;
    return 0;
}

enum err links_frame(struct links *links, uint64_t to, uint16_t type, uint64_t request,
                     struct buf *payload, bool urgent)
{
    (void)links;
    (void)to;
    (void)urgent;
    return carries ? keep(type, request, payload) : ERR_UNAVAILABLE;
}

void shard_query(struct shard *shard, struct query_request *request)
{
    (void)shard;
    held[held_count++] = request;
}

void worker_pool(struct worker *of, struct pool_job *job)
{
    (void)of;
    (void)job;
    cr_assert_fail("no frame of these tests needs the pool");
}

/* ---- What the test does -------------------------------------------------------------------- */

static void come(uint64_t from, uint16_t type, uint64_t number, struct bytes *bytes)
{
    struct frame_header header = {.type = type, .request = number, .size = (uint32_t)bytes->size};
    struct buf *buf = buf_with(bytes);

    peer_dispatch(&worker, from, &header, buf);
    buf_unref(buf);
    bytes_fini(bytes);
}

static void ask(uint64_t from, uint64_t number, uint32_t shard)
{
    const struct query query = {
        .database = "db", .table = "t", .from_ns = INT64_MIN, .to_ns = INT64_MAX};
    struct bytes bytes = {0};

    message_put_query(&query, shard, 100, &bytes);
    come(from, FRAME_SHARD_QUERY, number, &bytes);
}

static void take_back(uint64_t from, uint64_t number)
{
    struct bytes none = {0};

    come(from, FRAME_CANCEL, number, &none);
}

static void shard_answers(unsigned at)
{
    held[at]->rows = 7;
    if (atomic_load(&held[at]->canceled))
        router_fail(&worker, &held[at]->route, err_set(ERR_CANCELED, "canceled"), 0);
    else
        router_answer(&worker, &held[at]->route);
}

Test(peer, a_query_is_answered_to_who_asked)
{
    ask(THERE, 5, 0);
    ask(ELSEWHERE, 5, 1);
    cr_assert_eq(held_count, 2);
    cr_assert(held[0]->here); /* Never passed on again. */
    shard_answers(0);
    cr_assert_eq(frame_to, THERE);
    cr_assert_eq(frame_number, 5);
    cr_assert_eq(frame_types[0], FRAME_SHARD_END);
    cr_assert_eq(end.code, ERR_OK);
    cr_assert_eq(end.rows, 7);
    shard_answers(1);
    cr_assert_eq(frame_to, ELSEWHERE);
    cr_assert_null(worker.peer_queries);
    cr_assert_eq(worker.requests, 0);
}

Test(peer, a_query_at_an_index_is_served_unless_it_is_cut_or_lists_databases)
{
    struct query query = {.database = "db", .table = "", .to_ns = 1, .about = QUERY_DATABASES};
    struct bytes bytes = {0};

    bytes_put_u32(&bytes, 40);
    come(THERE, FRAME_SHARD_QUERY_AT, 5, &bytes);
    bytes_put_u64(&bytes, 40);
    message_put_query(&query, 0, 100, &bytes);
    come(THERE, FRAME_SHARD_QUERY_AT, 6, &bytes);
    cr_assert_eq(held_count, 0);
    cr_assert_eq(frame_types[0], FRAME_ERROR);

    query.about = QUERY_TABLES;
    bytes_put_u64(&bytes, 40);
    message_put_query(&query, 0, 100, &bytes);
    come(THERE, FRAME_SHARD_QUERY_AT, 7, &bytes);
    cr_assert_eq(held_count, 1);
    cr_assert(held[0]->in_snapshot);
    cr_assert_eq(held[0]->index, 40);
    shard_answers(0);
}

Test(peer, renews_only_a_shard_that_exists)
{
    for (uint32_t shard = 0; shard <= SHARDS; shard += SHARDS) {
        struct bytes bytes = {0};

        bytes_put_u32(&bytes, shard);
        bytes_put_u64(&bytes, 40 + shard);
        come(THERE, FRAME_SHARD_RENEW, 0, &bytes);
    }
    cr_assert_eq(renewed_index, 40);
}

Test(peer, a_query_of_a_shard_that_is_not_there_is_refused)
{
    ask(THERE, 5, SHARDS);
    cr_assert_eq(held_count, 0);
    cr_assert_eq(frame_types[0], FRAME_ERROR);
    cr_assert_null(worker.peer_queries);
}

Test(peer, takes_back_the_query_with_that_number_of_that_node_alone)
{
    ask(THERE, 5, 0);
    ask(THERE, 6, 0);
    ask(ELSEWHERE, 5, 0);
    take_back(THERE, 4);
    take_back(THERE, 5);
    cr_assert(atomic_load(&held[0]->canceled));
    cr_assert_not(atomic_load(&held[1]->canceled));
    cr_assert_not(atomic_load(&held[2]->canceled));
    shard_answers(0);
    cr_assert_eq(end.code, ERR_CANCELED);
    take_back(THERE, 5); /* It is gone: nothing happens. */
    shard_answers(1);
    shard_answers(2);
    cr_assert_null(worker.peer_queries);
}

Test(peer, a_node_that_is_gone_waits_for_nothing)
{
    ask(THERE, 5, 0);
    ask(ELSEWHERE, 5, 0);
    ask(THERE, 6, 1);
    peer_down(&worker, THERE);
    cr_assert(atomic_load(&held[0]->canceled));
    cr_assert_not(atomic_load(&held[1]->canceled));
    cr_assert(atomic_load(&held[2]->canceled));
    for (unsigned i = 0; i < 3; i++)
        shard_answers(i);
    cr_assert_null(worker.peer_queries);
    cr_assert_eq(worker.requests, 0);
}

Test(peer, serves_neither_responses_nor_unknown_frames)
{
    static const uint16_t types[] = {FRAME_ERROR, FRAME_WRITE_OK, FRAME_SHARD_END,  FRAME_FETCH_OK,
                                     0,           FRAME_QUERY,    FRAME_TICKET + 1, UINT16_MAX};
    struct buf *nothing = buf_new(0);

    for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
        struct frame_header header = {.type = types[i], .request = 5};

        peer_dispatch(&worker, THERE, &header, nothing);
    }
    cr_assert_eq(local_count, 0);
    cr_assert_eq(frame_count, 0);
    buf_unref(nothing);
}

/* ---- Orders between peers of 0.14.0 (test_router_command.c has the others) ----------------- */

static const uint16_t orders[] = {FRAME_DELETE, FRAME_FORGET, FRAME_DATABASE};
static enum err outcome;

static void ordered(struct route *route)
{
    outcome = route->answer.code;
    router_free_order((struct order_request *)route);
}

static void put_delete(struct bytes *out)
{
    bytes_put_u32(out, 0);
    tombstone_put(&(struct tombstone){.table_key = {"\1d\1m", 4}}, out);
}

static void order(uint16_t type, uint64_t leader)
{
    struct order_request *request = calloc(1, sizeof *request);

    request->route = (struct route){.kind = ROUTE_ORDER, .origin = &worker, .done = ordered};
    request->frame = type;
    request->group = type == FRAME_DELETE;
    if (type == FRAME_DELETE)
        put_delete(&request->message);
    else if (type == FRAME_DATABASE)
        message_put_database(&(struct message_database){.op = DATABASE_DROP, .name = {"d", 1}},
                             &request->message);
    else
        bytes_put(&request->message, "\1d\1m", 4);
    carries = true;
    peer_level = LEVEL_OLDEST;
    outcome = ERR_END;
    atomic_store(&leaders[request->group], leader);
    router_order(&worker, request);
}

static struct sent hold_back(void)
{
    struct sent frame = sent;

    sent.payload = NULL;
    return frame;
}

static void carry(unsigned frames)
{
    for (unsigned i = 0; i < frames && sent.payload != NULL; i++) {
        struct sent frame = hold_back();

        peer_dispatch(&worker, THERE, &frame.header, frame.payload);
        buf_unref(frame.payload);
    }
}

enum meanwhile { LEADS_AGAIN, NEW_LINK, ASKED_ITSELF, MEANWHILES };

static void come_late(uint16_t type, unsigned frames_before, enum meanwhile meanwhile)
{
    struct sent late;

    order(type, THERE);
    carry(frames_before);
    late = hold_back();
    router_peer_down(&worker, THERE);
    if (meanwhile == LEADS_AGAIN) {
        led_term += 2; /* The leader between has taken the second copy. */
    } else {
        order(type, meanwhile == NEW_LINK ? THERE : HERE);
        carry(9);
        cr_assert_eq(outcome, ERR_OK);
    }
    local_count = 0;
    sent = late;
    carry(9);
    cr_assert_eq(local_count, 0, "type %u after %u frames, case %d", type, frames_before,
                 (int)meanwhile);
}

Test(peer, a_late_copy_of_an_order_is_not_carried_out)
{
    for (size_t i = 0; i < sizeof orders / sizeof *orders; i++)
        for (unsigned frames = 0; frames < 4; frames++)
            for (enum meanwhile meanwhile = 0; meanwhile < MEANWHILES; meanwhile++)
                come_late(orders[i], frames, meanwhile);
    cr_assert_eq(worker.requests, 0);
    router_fini(&worker.router);
}

Test(peer, an_order_that_is_overtaken_is_carried_out_once)
{
    order(FRAME_DELETE, THERE);
    cr_assert_eq(sent.header.type, FRAME_ORDER);
    carry(2);
    order(FRAME_DELETE, HERE);
    carry(9);
    cr_assert_eq(outcome, ERR_OK);
    cr_assert_eq(local_count, 2);
    led_term = 0;
    order(FRAME_DELETE, THERE);
    carry(2); /* A node that does not lead gives no ticket. */
    cr_assert_eq(outcome, ERR_NOT_LEADER);
    cr_assert_eq(worker.requests, 0);
    router_fini(&worker.router);
}

Test(peer, an_order_that_is_cut_or_of_another_type_is_refused)
{
    static const uint8_t payload[20] = {[16] = FRAME_ORDER};

    for (unsigned size = 0; size <= sizeof payload; size++) {
        struct bytes bytes = {0};

        bytes_put(&bytes, payload, size);
        come(THERE, FRAME_ORDER, 5, &bytes);
        cr_assert_eq(frame_types[size % 16], FRAME_ERROR);
    }
    cr_assert_eq(local_count, 0);
}
