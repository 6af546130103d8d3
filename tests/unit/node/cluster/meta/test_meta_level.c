/*
 * The level of the site: it rises when all nodes speak it and somebody says so, or a day later, and
 * counts once it is saved in a file that the release before refuses.
 */
#include "client/common/protocol/level.h"
#include "storage/base/audit_key.h"
#include "tests/unit/node/cluster/meta/meta_fake.h"

#define DAY_MS (UINT64_C(24) * 3600 * 1000)

static uint32_t answered_level;
static enum err answered_code;
static char answered_text[ERR_DETAIL_MAX];
static unsigned answered_count;

static void open_site(void)
{
    node.members.count = 3;
    for (uint32_t i = 0; i < 3; i++)
        node.members.list[i].id = i + 1;
    open_meta();
}

static void finalized_cb(struct route *route)
{
    struct order_request *request = (struct order_request *)route;
    struct reader reader = reader_on(request->answer.data, request->answer.size);

    answered_count++;
    answered_code = route->answer.code;
    answered_level = answered_code == ERR_OK ? reader_u32(&reader) : 0;
    (void)snprintf(answered_text, sizeof answered_text, "%s",
                   answered_code == ERR_OK ? "" : err_detail());
    bytes_fini(&request->answer);
    free(request);
}

static void finalize(void)
{
    struct order_request *request = calloc(1, sizeof *request);

    request->route.done = finalized_cb;
    request->frame = FRAME_FINALIZE;
    answered_code = ERR_END;
    meta_order(meta, request);
}

/* The pool saves what it was given. */
static void save(void)
{
    cr_assert_not_null(job);
    job->run(job);
    job->done(job);
    job = NULL;
}

static void expect_refused(const char *why)
{
    finalize();
    cr_assert_eq(answered_code, ERR_VERSION);
    cr_assert_not_null(strstr(answered_text, why), "%s", answered_text);
    cr_assert_eq(proposed_count, 0);
}

Test(meta_level, rises_by_order_and_counts_once_it_is_saved)
{
    open_site();
    cr_assert_eq(node_level(&node), 1);
    finalize();
    apply_all();
    cr_assert_eq(node_level(&node), 1, "nothing new is written before the old program is kept out");
    meta_tick(meta, now_ms);
    save();
    cr_assert_eq(node_level(&node), 2);
    cr_assert_eq(answered_count, 0, "the others may not know yet");
    meta_tick(meta, now_ms + 200);
    cr_assert_eq(answered_level, 2);

    finalize();
    cr_assert_not_null(strstr(answered_text, "node 2 supports feature level 2; 14 is required"),
                       "%s", answered_text);
    spoken[2] = spoken[3] = LEVEL;
    finalize();
    apply_all();
    meta_tick(meta, now_ms += 200);
    save();
    meta_tick(meta, now_ms + 200);
    cr_assert_eq(answered_level, LEVEL);
    finalize();
    cr_assert_eq(answered_count, 4, "there is nothing left to do");
    cr_assert_eq(answered_level, LEVEL);
    cr_assert_eq(proposed_count, 2);
    meta_close(meta);
    atomic_store(&node.level, 0);
    open_meta();
    cr_assert_eq(node_level(&node), LEVEL);
    close_meta();
}

Test(meta_level, stays_while_a_node_is_away_or_speaks_less)
{
    open_site();
    spoken[3] = 0;
    expect_refused("node 3 is not connected");
    spoken[3] = 1;
    expect_refused("node 3 supports feature level 1; 14 is required");
    leads = false;
    finalize();
    cr_assert_eq(answered_code, ERR_NOT_LEADER);
    close_meta();
}

Test(meta_level, rises_by_itself_after_a_day)
{
    open_site();
    spoken[2] = 1;
    meta_tick(meta, now_ms);
    meta_tick(meta, now_ms += DAY_MS);
    cr_assert_eq(proposed_count, 0, "node 2 was not upgraded");
    spoken[2] = 2;
    meta_tick(meta, now_ms);
    meta_tick(meta, now_ms += DAY_MS / 2);
    spoken[3] = 1;
    meta_tick(meta, now_ms);
    spoken[3] = 2;
    meta_tick(meta, now_ms); /* It went back and forth: the day begins again. */
    meta_tick(meta, now_ms += DAY_MS - 1);
    cr_assert_eq(proposed_count, 0);
    spoken[2] = 0;
    meta_tick(meta, now_ms += 1);
    cr_assert_eq(proposed_count, 0, "node 2 may come back with the old program");
    spoken[2] = 2;
    leads = false;
    meta_tick(meta, now_ms);
    cr_assert_eq(proposed_count, 0);
    leads = true;
    meta_tick(meta, now_ms);
    meta_tick(meta, now_ms);
    cr_assert_eq(proposed_count, 1);
    apply_all();
    cr_assert_eq(meta_state(meta)->level, 2);
    close_meta();
}

Test(meta_level, a_new_site_rises_as_soon_as_all_nodes_are_connected)
{
    open_site();
    atomic_store(&node.founding.active, true);
    spoken[2] = LEVEL;
    spoken[3] = 0;
    meta_tick(meta, now_ms);
    cr_assert_eq(proposed_count, 0, "node 3 may run an older release");
    spoken[3] = LEVEL;
    meta_tick(meta, now_ms);
    apply_all();
    cr_assert_eq(meta_state(meta)->level, LEVEL);
    meta_tick(meta, now_ms);
    save();
    cr_assert_eq(proposed_count, 1);
    close_meta();
}

Test(meta_level, each_level_has_a_day_of_its_own)
{
    open_site();
    meta_tick(meta, now_ms);
    spoken[2] = spoken[3] = 3;
    meta_tick(meta, now_ms += DAY_MS - 1);
    meta_tick(meta, now_ms += DAY_MS - 1);
    cr_assert_eq(proposed_count, 0);
    meta_tick(meta, now_ms += 1);
    apply_all();
    cr_assert_eq(meta_state(meta)->level, 3);
    close_meta();
}

Test(meta_level, never_falls_and_never_passes_what_this_program_speaks)
{
    struct bytes body = {0};
    uint64_t index;

    open_site();
    finalize();
    bytes_put_u32(&body, 1);
    cr_assert_eq(meta_propose(meta, ENTRY_LEVEL, &body, NULL, &index), ERR_OK);
    apply_all();
    cr_assert_eq(meta_state(meta)->level, 2);
    bytes_clear(&body);
    bytes_put_u32(&body, LEVEL + 1);
    cr_assert_eq(meta_propose(meta, ENTRY_LEVEL, &body, NULL, &index), ERR_OK);
    cr_assert_eq(meta_apply(meta, 3, proposed[2]), ERR_VERSION);
    cr_assert_not_null(strstr(err_detail(), "feature level 15, but this release supports only 14"));
    bytes_fini(&body);
    close_meta();
}

static void open_old_site(void)
{
    open_site();
    workers[0].access_current = true;
    spoken[2] = LEVEL;
    spoken[3] = 0;
}

static uint32_t level_after_a_second(void)
{
    meta_level_tick(meta, now_ms += 1000);
    apply_all();
    return meta_state(meta)->level;
}

Test(meta_level, a_leader_raises_the_level_once_without_waiting_for_all_nodes,
     .init = open_old_site, .fini = close_meta)
{
    workers[0].access_current = false;
    cr_assert_eq(level_after_a_second(), LEVEL_FIRST, "its log may have a higher one");
    workers[0].access_current = true;
    cr_assert_eq(level_after_a_second(), LEVEL_OLDEST);
    cr_assert_eq(level_after_a_second(), LEVEL_OLDEST);
    cr_assert_eq(proposed_count, 1);
}

Test(meta_level, only_a_database_with_the_name_of_the_audit_trail_can_be_dropped_before,
     .init = open_old_site, .fini = close_meta)
{
    cr_assert_eq(schema_map_add_database(&meta->state.map, slice_from_text(AUDIT_KEY_STORAGE)),
                 ERR_OK);
    change(DATABASE_CREATE, "plant", 0);
    serves = false;
    cr_assert_eq(level_after_a_second(), LEVEL_FIRST);
    cr_assert(node.old_level.has_name_conflict);
    change(DATABASE_DROP, "plant", 0);
    cr_assert_eq(last_code, ERR_UNAVAILABLE);
    change(DATABASE_ALTER, AUDIT_KEY_STORAGE, HOUR_NS);
    cr_assert_eq(last_code, ERR_UNAVAILABLE);
    change(DATABASE_DROP, AUDIT_KEY_STORAGE, 0);
    cr_assert_eq(last_code, ERR_OK, "%s", last_text);
    cr_assert_eq(level_after_a_second(), LEVEL_OLDEST);
    cr_assert_not(node.old_level.has_name_conflict);
}

/* Later entries name the version of the documents as their base. */
Test(meta_level, level_10_gives_a_site_with_databases_the_document_that_each_release_creates)
{
    open_site();
    change(DATABASE_CREATE, "plant", 0);
    for (uint32_t level = LEVEL_FORGETTING; level <= LEVEL; level++) {
        spoken[2] = spoken[3] = level;
        finalize();
        apply_all();
    }
    cr_assert_eq(meta_state(meta)->documents.version, 1);
    close_meta();
}

/* ---- Bytes --------------------------------------------------------------------------------- */

static size_t read_golden(const char *name, uint8_t *out, size_t room)
{
    char path[4096];
    FILE *file;
    size_t size;

    (void)snprintf(path, sizeof path, "%s/%s", GOLDEN_DIR, name);
    file = fopen(path, "re");
    cr_assert_not_null(file, "%s", path);
    size = fread(out, 1, room, file);
    (void)fclose(file);
    return size;
}

/* A site of two databases and a field, at this level. */
static void fill(struct meta_state *state, uint32_t level)
{
    struct schema_database plant = {
        .retention_ns = 30 * 24 * HOUR_NS, .retention_bytes = 1 << 30, .series_max = 1000};
    const struct schema_database gone = {.drop = 9, .dropped = true};

    *state = (struct meta_state){.applied = 4711, .level = level};
    if (level >= LEVEL_POLICIES)
        plant.policies = (struct policy_state){{"keep", 4}, {"month", 5}, .moved = true};
    cr_assert_eq(schema_map_set_database(&state->map, (struct slice){"plant", 5}, &plant), ERR_OK);
    cr_assert_eq(schema_map_set_database(&state->map, (struct slice){"gone", 4}, &gone), ERR_OK);
    cr_assert_eq(schema_map_add(&state->map, (struct slice){"\005plant\001t", 8},
                                (struct slice){"value", 5}, FIELD_FLOAT),
                 ERR_OK);
}

static void expect_golden(const char *name, uint32_t level)
{
    struct meta_state state, back;
    struct bytes bytes = {0};
    uint8_t golden[512];
    size_t size = read_golden(name, golden, sizeof golden);

    fill(&state, level);
    meta_encode(&state, &bytes);
    cr_assert_eq(bytes.size, size);
    cr_assert_eq(memcmp(bytes.data, golden, size), 0);
    cr_assert_eq(meta_decode(golden, size, &back), ERR_OK);
    cr_assert_eq(back.level, level);
    cr_assert_eq(back.applied, 4711);
    cr_assert_eq(back.map.database_count, 2);
    cr_assert_eq(back.map.fields.totals.fields, 1);
    schema_map_fini(&state.map);
    schema_map_fini(&back.map);
    bytes_fini(&bytes);
}

Test(meta_level, the_golden_files_are_of_these_formats)
{
    expect_golden("meta_v2.bin", 1);
    expect_golden("meta_v3.bin", 2);
    expect_golden("meta_v4.bin", 5);
}

Test(meta_level, the_golden_entry_raises_the_level)
{
    uint8_t golden[128];
    size_t size = read_golden("entry_level_v1.bin", golden, sizeof golden);

    open_site();
    finalize();
    cr_assert_eq(proposed[0]->size, size);
    cr_assert_eq(memcmp(proposed[0]->bytes, golden, size), 0);
    apply_all();
    close_meta();
}

static void expect_press(const struct access *access)
{
    static const uint64_t limits[ACCESS_LIMITS] = {1000, 1 << 20, 60, 4};

    cr_assert_eq(access->count, 1);
    cr_assert_str_eq(access_next(access, NULL)->name, "press-7");
    cr_assert(access_allows(access_next(access, NULL), ACCESS_WRITER, (struct slice){"plant", 5}));
    cr_assert_not(
        access_allows(access_next(access, NULL), ACCESS_WRITER, (struct slice){"gone", 4}));
    cr_assert_arr_eq(access_next(access, NULL)->limits, limits, sizeof limits);
}

Test(meta_level, the_golden_file_with_a_client_is_read_and_written)
{
    struct meta_state state;
    struct bytes bytes = {0};
    uint8_t golden[512];
    size_t size = read_golden("meta_v3_clients.bin", golden, sizeof golden);

    cr_assert_eq(meta_decode(golden, size, &state), ERR_OK);
    expect_press(&state.access);
    cr_assert_not_null(access_by_token(&state.access, golden + size - ACCESS_HASH_SIZE));
    meta_encode(&state, &bytes);
    cr_assert_eq(bytes.size, size);
    cr_assert_arr_eq(bytes.data, golden, size);
    meta_state_fini(&state);
    bytes_fini(&bytes);
}

Test(meta_level, the_golden_entry_makes_a_client)
{
    struct buf *entry = buf_new(256);

    entry->size = (uint32_t)read_golden("entry_access_v1.bin", entry->bytes, entry->capacity);
    open_site();
    cr_assert_eq(meta_apply(meta, 1, entry), ERR_OK, "%s", err_detail());
    expect_press(&meta_state(meta)->access);
    buf_unref(entry);
    close_meta();
}
