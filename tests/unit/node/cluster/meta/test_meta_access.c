/*
 * Clients and their rights in the meta group: told to every worker, and there
 * again after a start.
 */
#include "client/common/protocol/level.h"
#include "node/worker/memory.h"
#include "tests/support/many_clients.h"
#include "tests/unit/node/cluster/meta/meta_fake.h"

static enum err answered;
static size_t answer_size;

static void answered_cb(struct route *route)
{
    struct order_request *request = (struct order_request *)route;

    answered = route->answer.code;
    answer_size = request->answer.size;
    bytes_fini(&request->message);
    bytes_fini(&request->answer);
    free(request);
}

static void submit(struct bytes message)
{
    struct order_request *request = calloc(1, sizeof *request);

    request->route.done = answered_cb;
    request->frame = FRAME_ACCESS;
    request->message = message;
    answered = ERR_END;
    meta_order(meta, request);
}

static void order(uint8_t op, const char *name, uint8_t roles)
{
    struct bytes message = {0};

    access_put_order(&(struct access_order){.op = op, .name = {name, strlen(name)}, .roles = roles},
                     &message);
    submit(message);
}

static enum err enroll(uint8_t op, uint32_t first, uint32_t count)
{
    struct bytes message = {0};

    many_clients_put(op, first, count, 'u', &message);
    submit(message);
    apply_all();
    meta_answer_orders(meta, UINT64_MAX);
    return answered;
}

static bool saves_after(uint64_t delay_ms)
{
    job = NULL;
    meta_save_tick(meta, now_ms + delay_ms);
    if (job == NULL)
        return false;
    job->run(job);
    job->done(job);
    return true;
}

Test(meta_access, is_told_to_all_and_comes_back_after_a_start)
{
    open_meta();
    meta->state.level = 2;
    order(ACCESS_SET, "press-7", ACCESS_WRITER);
    order(ACCESS_DROP, "press-8", 0);
    cr_assert_eq(answered, ERR_NOT_FOUND);
    order(ACCESS_DROP, "press-7", 0);
    cr_assert_eq(answered, ERR_NOT_FOUND, "it is not there yet");
    apply_all();
    cr_assert_eq(access_lessons, 3);
    meta_answer_orders(meta, UINT64_MAX);
    cr_assert_eq(answered, ERR_OK);
    order(ACCESS_PAGE, "", 0);
    cr_assert_gt(answer_size, 5);

    meta_tick(meta, now_ms + 5000);
    cr_assert_not_null(job);
    job->run(job);
    job->done(job);
    meta_close(meta);
    open_meta();
    cr_assert_not_null(
        access_find(&meta_state(meta)->access,
                    &(struct access_key){.kind = ACCESS_CERTIFICATE, .name = "press-7"}));
    close_meta();
}

Test(meta_access, the_old_limit_holds_below_level_9_also_for_entries_in_flight)
{
    struct bytes saved = {0};
    static struct meta_state back;

    open_meta();
    meta->state.level = LEVEL_MANY_CLIENTS - 1;
    cr_assert_eq(enroll(ACCESS_ENROLL, 0, 1), ERR_VERSION);
    many_clients_add(&meta->state.access, 0, ACCESS_CLIENTS_FEW - 1);
    order(ACCESS_SET, "last", ACCESS_WRITER);
    order(ACCESS_SET, "more", ACCESS_WRITER);
    apply_all();
    cr_assert(answered == ERR_VERSION && meta->state.access.count == ACCESS_CLIENTS_FEW);

    many_clients_add(&meta->state.access, ACCESS_CLIENTS_FEW, 1);
    meta_encode(&meta->state, &saved);
    cr_assert_eq(meta_decode(saved.data, saved.size, &back), ERR_CORRUPT);
    bytes_fini(&saved);
    close_meta();
}

Test(meta_access, clients_stay_within_their_share_of_memory_but_can_always_be_revoked)
{
    open_meta();
    meta->state.level = LEVEL_MANY_CLIENTS;
    memory_open(56 << 20);
    for (uint32_t first = 0; first < 12000; first += 4000)
        cr_assert_eq(enroll(ACCESS_ENROLL, first, 4000), ERR_OK);
    cr_assert_eq(enroll(ACCESS_ENROLL, 12000, 2000), ERR_LIMIT);
    memory_set_peer_limit(48 << 20);
    cr_assert_eq(enroll(ACCESS_ENROLL, 12000, 1), ERR_LIMIT);
    cr_assert_eq(enroll(ACCESS_REENROLL, 0, 10), ERR_OK);
    order(ACCESS_DROP, "d7", 0);
    apply_all();
    cr_assert_eq(meta->state.access.count, 11999);
    close_meta();
}

Test(meta_access, many_clients_delay_a_save_unless_one_was_revoked)
{
    open_meta();
    meta->state.level = LEVEL_MANY_CLIENTS;
    for (uint32_t round = 1; round <= 2; round++) {
        cr_assert_eq(enroll(ACCESS_ENROLL, round * 2000, 2000), ERR_OK);
        cr_assert(!saves_after(6000) && saves_after(10000));
        order(ACCESS_DROP, round == 1 ? "d2000" : "d4000", 0);
        apply_all();
        cr_assert(saves_after(6000));
    }
    meta_answer_orders(meta, UINT64_MAX);
    meta_close(meta);
    open_meta();
    cr_assert_eq(meta->state.access.count, 3998);
    close_meta();
}

Test(meta_access, the_golden_batch_leads_to_the_golden_state)
{
    static struct meta_state state;
    struct bytes bytes = {0};
    uint8_t *batch, *golden;
    size_t size;

    open_meta();
    meta->state.level = LEVEL_MANY_CLIENTS;
    many_clients_add(&meta->state.access, 0, ACCESS_CLIENTS_FEW);
    cr_assert_eq(disk_read_all(node.disk, GOLDEN_DIR "/enroll_v1.bin", 4096, &batch, &size),
                 ERR_OK);
    cr_assert_eq(meta_apply_access(meta, 1, batch, size), ERR_OK);
    meta_encode(&meta->state, &bytes);
    cr_assert_eq(disk_read_all(node.disk, GOLDEN_DIR "/meta_v9.bin", 1 << 20, &golden, &size),
                 ERR_OK);
    cr_assert(slice_equal(bytes_text(&bytes), (struct slice){(char *)golden, size}));
    cr_assert_eq(meta_decode(golden, size, &state), ERR_OK, "%s", err_detail());
    cr_assert_eq(state.access.count, ACCESS_CLIENTS_FEW + 2);
    cr_assert_str_eq(access_by_token(&state.access, golden + size - ACCESS_HASH_SIZE)->name,
                     "pump");
    meta_state_fini(&state);
    bytes_fini(&bytes);
    free(batch);
    free(golden);
    close_meta();
}

static enum err submit_dated(struct access_order request)
{
    struct bytes message = {0};

    access_put_order(&request, &message);
    submit(message);
    apply_all();
    meta_answer_orders(meta, UINT64_MAX);
    return answered;
}

Test(meta_access, a_token_is_dated_by_the_leader_and_has_no_effect_below_level_10)
{
    static const char hash[ACCESS_HASH_SIZE] = "a", other[ACCESS_HASH_SIZE] = "b";
    struct access_order add = {
        .op = ACCESS_ADD_TOKEN, .name = {"pump", 4}, .token = {hash, sizeof hash}, .lifetime_s = 9};
    const struct access_dates *dates;

    open_meta();
    meta->state.level = LEVEL_MANY_CLIENTS;
    meta->replica->worker->access.now_s = 1800000000;
    cr_assert_eq(submit_dated((struct access_order){ACCESS_SET, add.name, .roles = ACCESS_WRITER}),
                 ERR_OK);
    cr_assert_eq(submit_dated(add), ERR_VERSION);
    cr_assert_eq(submit_dated((struct access_order){.op = ACCESS_NOTE}), ERR_VERSION);
    add.lifetime_s = meta->replica->worker->access.now_s = 0;
    cr_assert_eq(submit_dated(add), ERR_OK);
    cr_assert_eq(meta->state.access.time_s, 0);

    meta->state.level = LEVEL_TOKEN_DATES;
    add.token.data = other;
    add.lifetime_s = 9;
    add.time_s = 5; /* A client cannot choose it. */
    meta->replica->worker->access.now_s = 0;
    cr_assert_eq(submit_dated(add), ERR_INVALID, "the time is unknown");
    meta->replica->worker->access.now_s = 1800000000;
    cr_assert_eq(submit_dated(add), ERR_OK);
    dates = access_by_name(&meta->state.access, add.name)->dates;
    cr_assert(dates[0].created_s == 0 && dates[1].created_s == 1800000000);
    cr_assert_eq(dates[1].expires_s, 1800000009);
    close_meta();
}

Test(meta_access, the_only_valid_token_is_not_dropped_for_an_expired_one_unless_that_is_logged)
{
    static const char lasting[ACCESS_HASH_SIZE] = "a", brief[ACCESS_HASH_SIZE] = "b";
    const struct slice name = {"pump", 4};
    const struct access_order older = {ACCESS_DROP_TOKEN, .name = name};
    const struct access_order newer = {ACCESS_DROP_NEWER, .name = name};
    struct access replayed;

    open_meta();
    meta->state.level = LEVEL_REVOKED - 1;
    meta->replica->worker->access.now_s = 1800000000;
    cr_assert_eq(submit_dated((struct access_order){ACCESS_SET, name, .roles = ACCESS_WRITER}),
                 ERR_OK);
    cr_assert_eq(submit_dated((struct access_order){ACCESS_ADD_TOKEN, name,
                                                    .token = {lasting, sizeof lasting}}),
                 ERR_OK);
    meta->replica->worker->access.now_s = 1800000000;
    cr_assert_eq(submit_dated((struct access_order){
                     ACCESS_ADD_TOKEN, name, .token = {brief, sizeof brief}, .lifetime_s = 9}),
                 ERR_OK);
    meta->replica->worker->access.now_s = 1800000009;
    cr_assert_eq(submit_dated(older), ERR_INVALID);
    cr_assert_eq(submit_dated(newer), ERR_VERSION);

    replayed = access_share(&meta->state.access);
    replayed.time_s = 1800000009;
    cr_assert_eq(meta_access_change(meta->state.level, &replayed, &older), ERR_OK);
    cr_assert(access_by_token(&replayed, (const uint8_t *)brief) != NULL &&
              replayed.revoked_count == 0);
    access_fini(&replayed);

    meta->state.level = LEVEL_REVOKED;
    cr_assert_eq(submit_dated((struct access_order){.op = ACCESS_SET_REVOKED}), ERR_INVALID);
    cr_assert_eq(submit_dated(newer), ERR_OK);
    cr_assert_not_null(access_by_token(&meta->state.access, (const uint8_t *)lasting));
    cr_assert_eq(meta->state.access.revoked_count, 1);
    close_meta();
}

static struct slice read_golden(const char *name, uint8_t **ret_bytes)
{
    char path[512];
    size_t size;

    (void)snprintf(path, sizeof path, GOLDEN_DIR "/%s", name);
    cr_assert_eq(disk_read_all(node.disk, path, 4096, ret_bytes, &size), ERR_OK);
    return (struct slice){(const char *)*ret_bytes, size};
}

/* d0 has a token without dates. It gets one that runs out, and then both are noted. */
Test(meta_access, the_golden_dates_lead_to_the_golden_state)
{
    static const char *const entries[] = {"token_dated_v1.bin", "token_notes_v1.bin"};
    static struct meta_state state;
    struct access_key key = {.kind = ACCESS_TOKEN, .hash = "new"};
    const struct access_dates *dates;
    struct bytes bytes = {0};
    struct slice golden;
    uint8_t *owned;

    open_meta();
    meta->state.level = LEVEL_TOKEN_DATES;
    many_clients_add(&meta->state.access, 0, 2);
    for (size_t i = 0; i < 2; i++) {
        golden = read_golden(entries[i], &owned);
        cr_assert_eq(meta_apply_access(meta, 1, golden.data, golden.size), ERR_OK);
        cr_assert_eq(access_find(&meta->state.access, &key) != NULL, i == 0);
        free(owned);
    }
    meta_encode(&meta->state, &bytes);
    golden = read_golden("meta_v10.bin", &owned);
    cr_assert(slice_equal(bytes_text(&bytes), golden));
    cr_assert_eq(meta_decode(golden.data, golden.size, &state), ERR_OK, "%s", err_detail());
    dates = access_by_token(&state.access, key.hash)->dates;
    cr_assert(dates[0].created_s == 0 && dates[0].used_s == 1800000030 && !dates[0].has_ended);
    cr_assert(dates[1].created_s == 1800000000 && dates[1].has_ended);
    cr_assert_eq(state.access.time_s, 1800000100);
    cr_assert_eq(access_judge(&state.access, &key, ACCESS_WRITER, golden), ERR_DENIED);
    cr_assert_not_null(strstr(err_detail(), "d0 expired at 2027-01-15T08:01:00Z"));
    meta_state_fini(&state);
    bytes_fini(&bytes);
    free(owned);
    close_meta();
}

Test(meta_access, an_editor_waits_for_level_11_and_leads_to_the_golden_state)
{
    static struct meta_state state;
    const struct access_client *editor;
    struct slice entry, golden;
    struct bytes bytes = {0};
    uint8_t *owned[2];

    open_meta();
    meta->state.level = LEVEL_EDITORS - 1;
    entry = read_golden("access_editor_v1.bin", &owned[0]);
    cr_assert_eq(meta_apply_access(meta, 1, entry.data, entry.size), ERR_OK);
    cr_assert_eq(meta->state.access.count, 0);

    meta->state.level = LEVEL_EDITORS;
    cr_assert_eq(meta_apply_access(meta, 2, entry.data, entry.size), ERR_OK);
    meta_encode(&meta->state, &bytes);
    golden = read_golden("meta_v10_editor.bin", &owned[1]);
    cr_assert(slice_equal(bytes_text(&bytes), golden));
    cr_assert_eq(meta_decode(golden.data, golden.size, &state), ERR_OK, "%s", err_detail());
    editor = access_by_name(&state.access, slice_from_text("ann"));
    for (unsigned role = ACCESS_READER; role < ACCESS_ROLES; role *= 2) {
        cr_assert_eq(access_allows(editor, role, slice_from_text("plant")),
                     role == ACCESS_READER || role == ACCESS_EDITOR);
        cr_assert_not(access_allows(editor, role, slice_from_text("payroll")));
    }
    meta_state_fini(&state);
    bytes_fini(&bytes);
    free(owned[0]);
    free(owned[1]);
    close_meta();
}
