/*
 * A shard's state from other nodes: all that its manifest names and then the manifest, or what was
 * there before. Files, states and errors of the other nodes are played.
 */
#include "node/cluster/meta/meta.h"
#include "node/cluster/repair/rejoin_internal.h"
#include "node/cluster/shard/shard.h"
#include "replication/raft/configuration.h"
#include "storage/base/fault.h"
#include "storage/compaction/manifest.h"
#include "storage/store_damage.h"
#include "tests/support/store_rig.h"
#include "tests/unit/node/cluster/repair/fetch_fake.h"

#define DIR "data/shard-0"

enum { NODES = 3, LEADER = 1, OWN = 2, OTHER = 3, GROUP = 1, ROWS = 64 };

/* ---- The other nodes ----------------------------------------------------------------------- */

static struct other {
    bool away;
    struct fetch_state state;
    struct mem_disk *disk; /* What it has; NULL: no files. */
    bool spoils;           /* A bit of each file that it sends. */
    enum err says;         /* When it is asked for one. */
    unsigned files;        /* Pieces of them that it was asked for. */
    unsigned rest;
} others[NODES + 1];         /* By server. */
static struct bytes offered; /* The snapshot, as told. */
static struct bytes sent;    /* As it comes; empty: the same. */

static enum err play_file(struct other *other, struct piece_request *request)
{
    other->files++;
    if (other->says != ERR_OK)
        return err_set(other->says, "told to");
    return put_file(request, other->disk, other->spoils ? 8 : 0);
}

static enum err play(struct piece_request *request)
{
    const struct fetch_piece *piece = &request->piece;
    struct other *other = &others[request->server];
    const struct bytes *from = sent.size > 0 ? &sent : &offered;
    struct bytes bytes = {0};

    cr_assert_eq(piece->shard, GROUP - 1);
    if (other->away)
        return err_set(ERR_UNAVAILABLE, "node %u is away", (unsigned)request->server);
    if (piece->kind <= FETCH_KIND_CATALOG)
        return play_file(other, request);
    other->rest++;
    if (piece->kind == FETCH_KIND_SNAPSHOT) {
        cr_assert_leq(piece->offset + piece->length, from->size);
        put_bytes(request, from->data + piece->offset, piece->length, piece->length);
        return ERR_OK;
    }
    fetch_put_state(&other->state, &bytes);
    put_bytes(request, bytes.data, (uint32_t)bytes.size, (uint32_t)bytes.size);
    bytes_fini(&bytes);
    return ERR_OK;
}

/* ---- What else is called ------------------------------------------------------------------- */

enum err meta_install(const struct node *of, struct slice state, uint64_t index)
{
    (void)of;
    (void)state;
    (void)index;
    return err_set(ERR_IO, "this is about a shard");
}

/* ---- Here ---------------------------------------------------------------------------------- */

static struct store_rig there, here; /* The leader's; this node's. */
static struct contents good;
static struct buf *configuration;
static struct rejoin_group groups_that_rejoin[GROUP + 1];
static struct rejoin_entry listed[GROUP + 1];
static struct rejoin rejoin = {
    .node = &node, .groups = groups_that_rejoin, .list = {GROUP + 1, listed}};
static struct rejoin_work works[GROUP + 1];
static struct rejoin_thread thread = {.node = &node, .rejoin = &rejoin, .groups = works};
static struct rejoin_work *const state = &works[GROUP];

static void write_rows(const char *host, int64_t from)
{
    struct entries_value values[ROWS];

    for (size_t i = 0; i < ROWS; i++)
        values[i] = (struct entries_value){.table = "cpu",
                                           .host = host,
                                           .field = "v",
                                           .type = FIELD_INT,
                                           .bits = i,
                                           .time_ns = from + (int64_t)i};
    store_rig_write(&there, &(struct entries_from){0}, values, ROWS);
}

static uint32_t offered_shard; /* That the manifest says. */

static void set_shard(struct bytes *encoded)
{
    struct manifest manifest = {0};

    cr_assert_eq(manifest_decode(encoded->data, encoded->size, &manifest), ERR_OK);
    manifest.shard = offered_shard;
    bytes_fini(encoded);
    manifest_encode(&manifest, encoded);
    manifest_fini(&manifest);
}

/* The leader offers a manifest as of that entry; 0: of its own last seal. */
static void offer(uint64_t index)
{
    struct fetch_snapshot snapshot = {
        .term = 4,
        .configuration_index = 1,
        .configuration = {(const char *)configuration->bytes, configuration->size}};
    struct bytes manifest = {0};

    bytes_fini(&offered);
    cr_assert_eq(store_manifest(there.store, &manifest, &snapshot.index), ERR_OK);
    if (index != 0)
        snapshot.index = index;
    set_shard(&manifest);
    snapshot.state = (struct slice){(const char *)manifest.data, manifest.size};
    fetch_put_snapshot(&snapshot, &offered);
    bytes_fini(&manifest);
    others[LEADER].state.snapshot_size = offered.size;
    others[LEADER].state.snapshot_hash = key_hash(offered.data, offered.size);
}

static void expect_there_is(const struct contents *contents)
{
    struct contents now;

    store_rig_close(&here);
    cr_assert_eq(store_rig_open(&here), ERR_OK, "%s", err_detail());
    cr_assert_eq(store_rig_read(&here, &now), ERR_OK);
    cr_assert(contents_equal(contents, &now));
    contents_fini(&now);
}

static void set_up(void)
{
    static const uint64_t voters[NODES] = {1, 2, 3};

    cr_assert_eq(configuration_encode(voters, NODES, &configuration), ERR_OK);
    store_rig_init(&there);
    cr_assert_eq(store_rig_open(&there), ERR_OK);
    write_rows("a", 0);
    cr_assert_eq(store_rig_seal(&there), ERR_OK);
    write_rows("b", 100);
    cr_assert_eq(store_rig_seal(&there), ERR_OK);
    cr_assert_eq(store_rig_read(&there, &good), ERR_OK);
    store_rig_init(&here);
    node.disk = mem_disk_table(here.disk);
    node.server = OWN;
    node.groups = GROUP + 1;
    node.members.count = NODES;
    node.members.self = OWN - 1;
    for (uint32_t i = 0; i < NODES; i++)
        node.members.list[i].id = i + 1;
    (void)snprintf(node.options.node.data_dir, sizeof node.options.node.data_dir, "data");
    here.options.dir = DIR;
    cr_assert_eq(node.disk->make_dir(node.disk->ctx, "data"), ERR_OK);
    others[LEADER].state = (struct fetch_state){.term = 5, .first = 60, .last = 90, .leads = true};
    others[LEADER].disk = there.disk;
    others[OTHER].state = (struct fetch_state){.term = 5, .first = 60, .last = 88};
    listed[GROUP].state = REJOIN_LOST;
    offer(0);
    (void)pthread_mutex_init(&rejoin.lock, NULL);
    fetcher_init(&thread.fetcher, &node);
    start_worker();
}

static void tear_down(void)
{
    stop_worker();
    cr_assert_eq(atomic_load(&freed_count), atomic_load(&asked_count));
    fetcher_fini(&thread.fetcher);
    bytes_fini(&state->staged.configuration);
    store_file_set_fini(&state->files);
    bytes_fini(&offered);
    bytes_fini(&sent);
    contents_fini(&good);
    store_rig_fini(&here);
    store_rig_fini(&there);
    buf_unref(configuration);
}

TestSuite(rejoin_stage, .init = set_up, .fini = tear_down, .timeout = 60);

static enum err stage(void)
{
    others[LEADER].files = others[OTHER].files = 0;
    return rejoin_stage(&thread, GROUP);
}

static void expect_nothing_staged(void)
{
    cr_assert_neq(state->staged.state, REJOIN_READY);
    cr_assert_not(state->touched);
    cr_assert_not(mem_disk_exists(here.disk, DIR "/manifest.mrm"));
}

/* ---- A shard ------------------------------------------------------------------------------- */

Test(rejoin_stage, a_shard_has_what_the_leader_has)
{
    cr_assert_eq(stage(), ERR_OK, "%s", err_detail());
    cr_assert_eq(state->staged.state, REJOIN_READY);
    cr_assert(state->staged.index == store_sealed_index(there.store) && state->staged.term == 4);
    cr_assert(state->staged.until == 90 && state->staged.until_term == 5);
    cr_assert_eq(state->staged.configuration.size, configuration->size);
    cr_assert_eq(rejoin.groups[GROUP].leader, LEADER);
    cr_assert(state->touched);
    cr_assert_eq(others[OTHER].files, 0);
    expect_there_is(&good);
}

/* With the third node away, the leader needs this vote before it can send entry 90. */
Test(rejoin_stage, a_shard_that_kept_its_log_waits_only_for_what_it_had)
{
    static const struct {
        enum rejoin_state began;
        uint64_t own_last, until;
    } cases[] = {{REJOIN_BEHIND, 3, 3},
                 {REJOIN_BEHIND, 0, 1},
                 {REJOIN_BEHIND, 95, 90},
                 {REJOIN_BARE, 3, 90},
                 {REJOIN_LOST, 3, 90}};

    state->touched = true; /* So it cannot go on with its own state. */
    state->own.last_term = 5;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        listed[GROUP].state = cases[i].began;
        state->own.last = cases[i].own_last;
        cr_assert_eq(stage(), ERR_OK, "%s", err_detail());
        cr_assert_eq(state->staged.until, cases[i].until, "case %zu", i);
    }
}

/* A deposed leader has a long tail of an earlier term than the snapshot. If it waited for as many
 * entries, a group that needs its vote would never elect a leader to send them. */
Test(rejoin_stage, a_shard_does_not_wait_for_a_tail_that_was_never_committed)
{
    state->touched = true;
    listed[GROUP].state = REJOIN_BEHIND;
    state->own.last = 80;
    state->own.last_term = 3;
    cr_assert_eq(stage(), ERR_OK, "%s", err_detail());
    cr_assert(state->staged.term > state->own.last_term && state->staged.index < state->own.last);
    cr_assert_eq(state->staged.until, state->staged.index);
}

/* Rounds are made until one is quick: only what is new comes again. */
Test(rejoin_stage, the_next_round_fetches_what_is_new_alone)
{
    cr_assert_eq(stage(), ERR_OK, "%s", err_detail());
    cr_assert_eq(others[LEADER].files, 3, "a run of the catalog, two segments");
    mem_disk_flip(here.disk, DIR "/00000002.mrs", 100, 4); /* They are not verified again. */
    cr_assert_eq(stage(), ERR_OK, "%s", err_detail());
    cr_assert_eq(others[LEADER].files, 0);
    mem_disk_flip(here.disk, DIR "/00000002.mrs", 100, 4);
    write_rows("a", 200);
    cr_assert_eq(store_rig_seal(&there), ERR_OK);
    offer(0);
    cr_assert_eq(stage(), ERR_OK, "%s", err_detail());
    cr_assert_eq(others[LEADER].files, 1);
    contents_fini(&good);
    cr_assert_eq(store_rig_read(&there, &good), ERR_OK);
    expect_there_is(&good);
}

Test(rejoin_stage, what_an_earlier_start_has_fetched_is_not_fetched_again)
{
    others[LEADER].spoils = true; /* Of all three: none comes. */
    cr_assert_neq(stage(), ERR_OK);
    others[LEADER].spoils = false;
    cr_assert_eq(stage(), ERR_OK, "%s", err_detail());
    store_file_set_fini(&state->files);
    cr_assert_eq(node.disk->remove(node.disk->ctx, DIR "/manifest.mrm"), ERR_OK);
    cr_assert_eq(node.disk->remove(node.disk->ctx, DIR "/manifest.mrm.copy"), ERR_OK);
    mem_disk_flip(here.disk, DIR "/00000002.mrs", 100, 4); /* One is seen to be bad. */
    cr_assert_eq(stage(), ERR_OK, "%s", err_detail());
    cr_assert_eq(others[LEADER].files, 1);
    expect_there_is(&good);
}

Test(rejoin_stage, a_shard_without_a_seal_is_offered_as_of_its_first_entry)
{
    struct store_rig fresh;
    struct contents nothing = {0};

    store_rig_init(&fresh);
    cr_assert_eq(store_rig_open(&fresh), ERR_OK);
    store_rig_close(&there);
    there.store = fresh.store;
    offer(1);
    fresh.store = NULL;
    cr_assert_eq(stage(), ERR_OK, "%s", err_detail());
    cr_assert_eq(state->staged.index, 1);
    cr_assert_eq(others[LEADER].files, 0);
    expect_there_is(&nothing);
    offer(2); /* Of no other one. */
    cr_assert_eq(stage(), ERR_INVALID);
    store_rig_close(&there);
    store_rig_fini(&fresh);
}

static unsigned pieces_allowed; /* The round is canceled with the piece after these. */

static enum err after_piece(struct fetcher *fetcher, uint32_t size)
{
    (void)fetcher;
    (void)size;
    return pieces_allowed-- > 0 ? ERR_OK : err_set(ERR_CANCELED, "told to");
}

Test(rejoin_stage, a_round_that_fails_keeps_its_files_and_shows_its_progress)
{
    const struct rejoin_group *shown = &groups_that_rejoin[GROUP];

    thread.fetcher.received = after_piece;
    pieces_allowed = 2;
    cr_assert_eq(stage(), ERR_CANCELED);
    cr_assert(shown->source == LEADER && 0 < shown->bytes_done &&
              shown->bytes_done < shown->bytes_total);
    expect_nothing_staged();
    pieces_allowed = 1;
    cr_assert_eq(stage(), ERR_OK, "%s", err_detail());
    cr_assert_eq(shown->bytes_done, shown->bytes_total);
    cr_assert_eq(state->doubled, 0, "the first round has gained two thirds");
    expect_there_is(&good);
}

Test(rejoin_stage, the_rate_doubles_if_the_source_seals_as_much_as_a_round_fetches)
{
    for (uint32_t round = 0; round < 4; round++) {
        cr_assert_eq(stage(), ERR_OK, "%s", err_detail());
        write_rows("a", 200 + 100 * round);
        cr_assert_eq(store_rig_seal(&there), ERR_OK);
        offer(0);
    }
    cr_assert_eq(state->doubled, 2);
}

static enum err take_long(struct fetcher *fetcher, uint32_t size)
{
    (void)fetcher;
    (void)size;
    now_ms += 6000;
    return ERR_OK;
}

Test(rejoin_stage, long_rounds_repeat_twice_and_then_until_the_leaders_log_has_the_rest)
{
    static const struct {
        uint64_t first;
        enum err result;
    } rounds[] = {{1, ERR_BUSY}, {1, ERR_BUSY}, {60, ERR_BUSY}, {1, ERR_OK}};

    thread.fetcher.received = take_long;
    for (uint32_t i = 0; i < 4; i++) {
        expect_nothing_staged();
        others[LEADER].state.first = rounds[i].first;
        cr_assert_eq(stage(), rounds[i].result, "round %u: %s", i, err_detail());
        write_rows("a", 200 + 100 * i);
        cr_assert_eq(store_rig_seal(&there), ERR_OK);
        offer(0);
    }
}

Test(rejoin_stage, superseded_files_are_removed_but_not_those_of_the_own_manifest)
{
    cr_assert_eq(stage(), ERR_OK, "%s", err_detail());
    mem_disk_put(here.disk, DIR "/00000077.mrs", "old", 3);
    store_rig_fini(&there); /* The leader has compacted: it has no segment 2 any more. */
    store_rig_init(&there);
    cr_assert_eq(store_rig_open(&there), ERR_OK);
    write_rows("c", 0);
    cr_assert_eq(store_rig_seal(&there), ERR_OK);
    offer(0);
    others[LEADER].disk = NULL;
    cr_assert_neq(stage(), ERR_OK);
    cr_assert_not(mem_disk_exists(here.disk, DIR "/00000077.mrs"));
    expect_there_is(&good);
}

/* ---- Who has what -------------------------------------------------------------------------- */

Test(rejoin_stage, a_file_that_the_leader_has_not_or_not_well_comes_from_another_one)
{
    others[OTHER].disk = there.disk;
    others[LEADER].disk = NULL;
    cr_assert_eq(stage(), ERR_OK, "%s", err_detail());
    cr_assert_eq(others[LEADER].files, 3);
    cr_assert_eq(others[OTHER].files, 3);
    expect_there_is(&good);
}

Test(rejoin_stage, wrong_bytes_of_everybody_are_not_taken)
{
    others[OTHER].disk = there.disk;
    others[OTHER].spoils = others[LEADER].spoils = true;
    cr_assert_eq(stage(), ERR_CORRUPT);
    cr_assert_not_null(strstr(err_detail(), "from node 1"));
    expect_nothing_staged();
    others[OTHER].spoils = false;
    cr_assert_eq(stage(), ERR_OK, "%s", err_detail());
    expect_there_is(&good);
}

/* Another node would not make it any larger. */
Test(rejoin_stage, a_full_disk_ends_the_round_and_asks_nobody_else)
{
    others[OTHER].disk = there.disk;
    mem_disk_limit(here.disk, 1);
    cr_assert_eq(stage(), ERR_DISK_FULL);
    cr_assert_eq(others[OTHER].files, 0);
    expect_nothing_staged();
    mem_disk_limit(here.disk, 0);
    cr_assert_eq(stage(), ERR_OK, "%s", err_detail());
    expect_there_is(&good);
}

Test(rejoin_stage, the_disk_of_another_node_is_not_this_ones)
{
    others[OTHER].disk = there.disk;
    others[LEADER].says = ERR_DISK_FULL;
    cr_assert_eq(stage(), ERR_OK, "%s", err_detail());
    cr_assert_eq(others[OTHER].files, 3);
    expect_there_is(&good);
}

/* ---- What makes no sense ------------------------------------------------------------------- */

Test(rejoin_stage, a_state_that_is_not_of_this_shard_and_entry_is_refused)
{
    offer(2); /* Its manifest is of a later one. */
    cr_assert_eq(stage(), ERR_INVALID);
    cr_assert_not_null(strstr(err_detail(), "expected shard 0 up to 2"), "%s", err_detail());
    expect_nothing_staged();
    offer(1);
    cr_assert_eq(stage(), ERR_INVALID);
    offered_shard = 1;
    offer(0);
    cr_assert_eq(stage(), ERR_INVALID);
    cr_assert_not_null(strstr(err_detail(), "a manifest of shard 1 up to"), "%s", err_detail());
    expect_nothing_staged();
    cr_assert_eq(others[LEADER].files, 0);
}

Test(rejoin_stage, a_state_with_a_wrong_byte_anywhere_is_refused)
{
    for (size_t at = 0; at < offered.size; at += 1 + offered.size / 50) {
        bytes_fini(&sent);
        bytes_put(&sent, offered.data, offered.size);
        sent.data[at] ^= 1;
        cr_assert_eq(stage(), ERR_CORRUPT, "byte %zu: %s", at, err_detail());
        expect_nothing_staged();
    }
}

/* What the hash tells to be as it was sent may still be nonsense. */
Test(rejoin_stage, nonsense_that_was_told_as_such_is_refused)
{
    for (size_t size = 1; size < offered.size; size += 1 + offered.size / 50) {
        others[LEADER].state.snapshot_size = size;
        others[LEADER].state.snapshot_hash = key_hash(offered.data, size);
        cr_assert_neq(stage(), ERR_OK, "%zu bytes", size);
        expect_nothing_staged();
    }
}

Test(rejoin_stage, no_memory_is_taken_for_what_is_too_large)
{
    static const uint64_t sizes[] = {0, (UINT64_C(512) << 20) + 1, UINT64_MAX};

    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        unsigned before = others[LEADER].rest;

        others[LEADER].state.snapshot_size = sizes[i];
        cr_assert_eq(stage(), ERR_UNAVAILABLE);
        cr_assert_not_null(strstr(err_detail(), "snapshot with an invalid size"));
        cr_assert_eq(others[LEADER].rest, before + 1, "nothing of it is asked for");
    }
    expect_nothing_staged();
}

/* ---- Errors here --------------------------------------------------------------------------- */

/* Either what was there is there, or it is known that it may not be. */
Test(rejoin_stage, an_error_at_any_call_of_the_disk_is_told_and_mended_by_the_next_round)
{
    uint64_t calls = mem_disk_calls(here.disk, MEM_DISK_ANY);

    cr_assert_eq(stage(), ERR_OK, "%s", err_detail());
    calls = mem_disk_calls(here.disk, MEM_DISK_ANY) - calls;
    cr_assert_gt(calls, 20);
    for (uint64_t nth = 1; nth <= calls; nth++) {
        enum err err;

        store_rig_close(&here);
        mem_disk_free(here.disk);
        here.disk = mem_disk_new();
        here.options.disk = node.disk = mem_disk_table(here.disk);
        cr_assert_eq(node.disk->make_dir(node.disk->ctx, "data"), ERR_OK);
        store_file_set_fini(&state->files);
        bytes_fini(&state->staged.configuration);
        *state = (struct rejoin_work){0};
        listed[GROUP].state = REJOIN_LOST;
        mem_disk_fail(here.disk, MEM_DISK_ANY, nth, nth % 2 ? ERR_IO : ERR_DISK_FULL, false);
        err = stage();
        mem_disk_fail(here.disk, MEM_DISK_ANY, 0, ERR_OK, false);
        if (err != ERR_OK) {
            cr_assert_neq(state->staged.state, REJOIN_READY);
            cr_assert(state->touched || !mem_disk_exists(here.disk, DIR "/manifest.mrm"));
            cr_assert_eq(stage(), ERR_OK, "behind call %u: %s", (unsigned)nth, err_detail());
        }
        cr_assert_eq(state->staged.state, REJOIN_READY);
        expect_there_is(&good);
    }
}

Test(rejoin_stage, a_segment_that_is_here_in_another_size_stays)
{
    static const char path[] = "data/00000003.mrs", own_path[] = DIR "/00000003.mrs";
    char text[2000] = "";
    struct entries_value value = {"cpu", "a", 999, "s", FIELD_STRING, 0, text, 0};
    struct store_rig third;
    enum store_outcome outcome;
    size_t size, other_size;
    uint8_t *bytes;

    memset(text, 'x', sizeof text - 1);
    store_rig_write(&there, &(struct entries_from){0}, &value, 1);
    cr_assert_eq(store_rig_seal(&there), ERR_OK);
    contents_fini(&good);
    cr_assert_eq(store_rig_read(&there, &good), ERR_OK);
    offer(0);
    cr_assert_eq(fault_arm("segment.lz4:broken:1"), ERR_OK);
    store_rig_init(&third);
    cr_assert_eq(store_rig_open(&third), ERR_OK);
    for (size_t i = 0; i < there.log_count; i++)
        cr_assert_eq(store_rig_apply(&third, entries_copy(there.log[i]), &outcome), ERR_OK);
    bytes = mem_disk_get(third.disk, path, &size);
    cr_assert_eq(node.disk->make_dir(node.disk->ctx, DIR), ERR_OK);
    mem_disk_put(here.disk, own_path, bytes, size);
    free(bytes);
    store_rig_fini(&third);
    free(mem_disk_get(there.disk, path, &other_size));
    cr_assert_neq(other_size, size);

    for (int round = 0; round < 2; round++)
        cr_assert_eq(rejoin_stage(&thread, GROUP), ERR_OK, "%s", err_detail());
    free(mem_disk_get(here.disk, own_path, &other_size));
    cr_assert_eq(other_size, size);
    expect_there_is(&good);
}
