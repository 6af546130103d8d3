/* Continuous queries in the meta group: what the log decides, and what is saved. */
#include "client/common/meta/rollup_list.h"
#include "client/common/protocol/frame.h"
#include "client/common/protocol/level.h"
#include "tests/unit/node/cluster/meta/meta_fake.h"

static struct slice list(void)
{
    return bytes_slice(&meta_state(meta)->rollups);
}

static void propose(enum rollup_op op, const char *database, const char *name)
{
    struct order_request *request = calloc(1, sizeof *request);
    struct slice d = slice_from_text(database);

    request->route.done = database_done_cb;
    request->frame = FRAME_ROLLUP;
    rollup_list_put_change(
        &(struct rollup_change){op,
                                rollup_list_version(list()),
                                {0, d, slice_from_text(name), d, d, slice_from_text("text")}},
        &request->message);
    last_code = ERR_END;
    meta_order(meta, request);
}

static enum err order(enum rollup_op op, const char *database, const char *name)
{
    propose(op, database, name);
    apply_all();
    meta_answer_orders(meta, now_ms + 1000);
    return last_code;
}

static bool has(const char *database, const char *name)
{
    struct rollup rollup;

    return rollup_list_find(list(), slice_from_text(database), slice_from_text(name), &rollup);
}

static void open_site(void)
{
    open_meta();
    meta->state.level = LEVEL_ROLLUPS;
    change(DATABASE_CREATE, "a", 0);
    change(DATABASE_CREATE, "b", 0);
}

TestSuite(meta_rollup, .init = open_site, .fini = close_meta);

Test(meta_rollup, queries_are_saved_and_go_with_their_database)
{
    struct meta_state back;
    struct bytes saved = {0};

    cr_assert_eq(order(ROLLUP_CREATE, "a", "q"), ERR_OK);
    cr_assert_eq(order(ROLLUP_CREATE, "b", "q"), ERR_OK);
    cr_assert_eq(order(ROLLUP_CREATE, "a", "r"), ERR_OK);
    cr_assert_eq(order(ROLLUP_CREATE, "a", "r"), ERR_INVALID);
    cr_assert_eq(order(ROLLUP_CREATE, "c", "q"), ERR_NOT_FOUND);
    change(DATABASE_DROP, "a", 0);
    cr_assert(!has("a", "q") && has("b", "q") && !has("a", "r"));
    meta_encode(meta_state(meta), &saved);
    cr_assert_eq(meta_decode(saved.data, saved.size, &back), ERR_OK, "%s", err_detail());
    cr_assert(slice_equal(bytes_slice(&back.rollups), list()));
    cr_assert_eq(order(ROLLUP_DROP, "b", "q"), ERR_OK);
    cr_assert(!has("b", "q") && rollup_list_version(list()) == meta_applied(meta));
    meta_state_fini(&back);
    bytes_fini(&saved);
}

/* Together they might form a cycle, which neither of their nodes could see. */
Test(meta_rollup, of_two_changes_to_one_version_only_the_first_applies)
{
    propose(ROLLUP_CREATE, "a", "q");
    propose(ROLLUP_CREATE, "a", "r");
    apply_all();
    cr_assert_eq(last_code, ERR_SEQUENCE);
    meta_answer_orders(meta, now_ms + 1000);
    cr_assert(has("a", "q") && !has("a", "r"));
}

Test(meta_rollup, nothing_is_logged_beyond_a_limit)
{
    char name[16];

    for (unsigned i = 0; i < ROLLUPS_PER_SOURCE; i++) {
        struct slice a = {"a", 1}, own = {name, (size_t)snprintf(name, sizeof name, "q%u", i)};
        struct rollup_change one = {ROLLUP_CREATE, i, {0, a, own, a, a, a}};

        cr_assert_eq(rollup_list_apply(&meta->state.rollups, i + 1, &one), ERR_OK);
    }
    cr_assert_eq(order(ROLLUP_CREATE, "a", "q"), ERR_LIMIT);
    cr_assert_eq(proposed_count, 2, "only the databases");
    cr_assert_eq(order(ROLLUP_CREATE, "b", "q"), ERR_OK);
}

Test(meta_rollup, the_golden_state_has_the_golden_query)
{
    static struct meta_state state;
    struct rollup_change created;
    struct bytes bytes = {0};
    struct rollup rollup;
    uint8_t *golden, *entry;
    size_t size, entry_size;

    cr_assert_eq(disk_read_all(node.disk, GOLDEN_DIR "/meta_v6.bin", 4096, &golden, &size), ERR_OK);
    cr_assert_eq(
        disk_read_all(node.disk, GOLDEN_DIR "/rollup_change_v1.bin", 4096, &entry, &entry_size),
        ERR_OK);
    cr_assert_eq(meta_decode(golden, size, &state), ERR_OK, "%s", err_detail());
    cr_assert_eq(rollup_list_get_change((struct slice){(char *)entry, entry_size}, &created),
                 ERR_OK);
    cr_assert(rollup_list_find(bytes_slice(&state.rollups), created.rollup.database,
                               slice_from_text("means"), &rollup));
    cr_assert(rollup.id == 5 && slice_equal(rollup.text, created.rollup.text) &&
              slice_equal(rollup.target, slice_from_text("plant/long")));
    meta_encode(&state, &bytes);
    cr_assert(slice_equal(bytes_slice(&bytes), (struct slice){(char *)golden, size}));
    meta_state_fini(&state);
    bytes_fini(&bytes);
    free(golden);
    free(entry);
}
