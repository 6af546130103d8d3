/* Digests are equal for equal states, however a replica has reached them, and only then. */
#include "node/cluster/meta/meta_digest.h"

#include <inttypes.h>

#include "client/common/protocol/level.h"
#include "client/common/protocol/restore_record.h"
#include "tests/unit/node/cluster/meta/meta_fake.h"

static void set_up(void)
{
    replica.phase = REPLICA_RUNNING;
    open_meta();
    meta->state.level = LEVEL_OLDEST;
}

TestSuite(meta_digest, .init = set_up, .fini = close_meta);

static void advance(uint32_t entries)
{
    while (entries-- > 0)
        cr_assert_eq(meta_apply(meta, meta->state.applied + 1, NULL), ERR_OK);
}

static struct meta_digest at_rest(void)
{
    (void)meta_digest_poll(meta);
    return meta_digest_poll(meta);
}

/* Hash the state again, which a test has changed without an entry. */
static uint64_t present_hash(void)
{
    meta_digest_reset(meta);
    return meta_digest_poll(meta).hash;
}

static void put_document(const char *name, const char *body, int64_t time_ns)
{
    struct document_edit edit = {.name = slice_from_text(name), .body = slice_from_text(body)};
    struct documents_change edits = {meta->state.documents.version, time_ns, {"", 0}, &edit, 1};

    cr_assert_eq(documents_apply(&meta->state.documents, &edits), ERR_OK);
}

static void add_field(const char *table, const char *field, enum field_type type)
{
    cr_assert_eq(
        schema_map_add(&meta->state.map, slice_from_text(table), slice_from_text(field), type),
        ERR_OK);
}

static void order(enum access_op op, const char *name, uint8_t roles)
{
    struct access_order client = {.op = (uint8_t)op, .name = slice_from_text(name), .roles = roles};

    if (op == ACCESS_ADD_TOKEN) {
        client.token = slice_from_text("0123456789abcdef0123456789abcdef");
        client.time_s = 1000;
    }
    cr_assert_eq(meta_access_change(LEVEL_OLDEST, &meta->state.access, &client), ERR_OK);
}

static void fill_state(void)
{
    cr_assert_eq(schema_map_add_database(&meta->state.map, slice_from_text("plant")), ERR_OK);
    add_field("pump", "flow", FIELD_FLOAT);
    put_document("rules/a", "groups: []", 1);
    order(ACCESS_SET, "press", ACCESS_WRITER);
    order(ACCESS_ADD_TOKEN, "press", 0);
}

/* Save the state, and open it again. */
static void restart(void)
{
    meta_save_again(meta);
    meta_save_tick(meta, now_ms);
    job->run(job);
    job->done(job);
    job = NULL;
    meta_close(meta);
    open_meta();
}

Test(meta_digest, a_form_hashes_a_state_alike_in_all_releases)
{
    fill_state();
    cr_assert_eq(META_DIGEST_FORM, 1);
    cr_assert_eq(present_hash(), UINT64_C(6129410352863831701),
                 "raise META_DIGEST_FORM; the hash is %" PRIu64, present_hash());
}

Test(meta_digest, every_part_of_the_state_counts)
{
    uint64_t hashes[8];
    size_t count = 0;

    fill_state();
    hashes[count++] = present_hash();
    meta->state.map.databases[0].retention_ns = HOUR_NS;
    hashes[count++] = present_hash();
    schema_map_forget(&meta->state.map, slice_from_text(""), slice_from_text("pump"));
    add_field("pump", "flow", FIELD_INT);
    hashes[count++] = present_hash();
    meta->state.documents.version++;
    hashes[count++] = present_hash();
    meta->state.documents.items[0].body->bytes[0] = 'G';
    hashes[count++] = present_hash();
    order(ACCESS_SET, "press", ACCESS_ADMIN);
    hashes[count++] = present_hash();
    order(ACCESS_DROP_TOKEN, "press", 0);
    hashes[count++] = present_hash();
    bytes_put_u8(&meta->state.rollups, 1);
    hashes[count++] = present_hash();
    for (size_t at = 1; at < count; at++)
        cr_expect_neq(hashes[at], hashes[at - 1], "change %zu", at);
}

Test(meta_digest, is_the_same_after_a_restart)
{
    struct meta_digest before;

    fill_state();
    order(ACCESS_SET, "oven", ACCESS_READER);
    advance(16);
    order(ACCESS_SET, "oven", ACCESS_WRITER);
    order(ACCESS_DROP, "press", 0);
    advance(1);
    before = at_rest();
    restart();
    cr_assert_eq(meta_digest_compare(meta, before), META_DIGEST_SAME);
    order(ACCESS_DROP, "oven", 0);
    advance(1);
    before = at_rest();
    restart();
    cr_assert_eq(meta_digest_compare(meta, before), META_DIGEST_SAME, "without clients");
}

Test(meta_digest, ignores_the_order_of_tables_and_when_a_node_was_restored)
{
    uint64_t first;

    add_field("pump", "flow", FIELD_FLOAT);
    add_field("oven", "heat", FIELD_FLOAT);
    put_document(RESTORE_RECORD_DOCUMENT, "monday", 1);
    put_document("rules/a", "groups: []", 1);
    first = present_hash();
    schema_map_forget(&meta->state.map, slice_from_text(""), slice_from_text("pump"));
    add_field("pump", "flow", FIELD_FLOAT);
    documents_fini(&meta->state.documents);
    put_document(RESTORE_RECORD_DOCUMENT, "tuesday", 2);
    put_document("rules/a", "groups: []", 2);
    cr_assert_eq(present_hash(), first);
}

Test(meta_digest, compares_only_the_same_index_and_form)
{
    struct meta_digest other;

    advance(3);
    other = at_rest();
    advance(100);
    cr_assert_eq(meta_digest_compare(meta, other), META_DIGEST_SAME, "its replica lags");
    other.hash++;
    cr_assert_eq(meta_digest_compare(meta, other), META_DIGEST_DIFFERENT);
    other.form++;
    cr_assert_eq(meta_digest_compare(meta, other), META_DIGEST_UNKNOWN);
    other.form--;
    other.index++;
    cr_assert_eq(meta_digest_compare(meta, other), META_DIGEST_UNKNOWN);
    cr_assert_eq(meta_digest_compare(meta, (struct meta_digest){0}), META_DIGEST_UNKNOWN);
    replica.phase = REPLICA_STOPPED;
    cr_assert_eq(meta_digest_poll(meta).form, 0);
}

Test(meta_digest, a_log_that_never_rests_has_digests_which_are_rarer_for_a_large_state)
{
    char name[16];

    advance(40);
    cr_assert_eq(meta_digest_poll(meta).index, 32);
    for (int i = 0; i < 4000; i++) {
        (void)snprintf(name, sizeof name, "%d", i);
        add_field("pump", name, FIELD_FLOAT);
    }
    advance(80);
    cr_assert_eq(meta_digest_poll(meta).index, 64);
}

Test(meta_digest, a_state_at_rest_is_hashed_once)
{
    uint32_t newest;

    advance(3);
    cr_assert_eq(at_rest().index, 3);
    newest = meta->digests.newest;
    (void)at_rest();
    cr_assert_eq(meta->digests.newest, newest);
}
