/*
 * What a shard does about damage: who leads instead, and which pieces of
 * files others may have. Scrub and group are mocked; the files are a real store's.
 */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/cluster/repair/state/scrub_list.h"
#include "node/cluster/shard/shard_internal.h"
#include "node/worker/query_pool.h"
#include "storage/store_internal.h"
#include "tests/support/store_rig.h"
#include "tests/unit/node/cluster/replica/group_fake.h"

enum { NODES = 3, SHARDS = 3, GROUPS = SHARDS + 1, HERE = 1, THERE = 2, ELSEWHERE = 3 };

/* ---- What shard_damage.c calls ------------------------------------------------------------- */

static uint32_t damaged_files[SHARDS]; /* Here, as the scrub counts them. */
static unsigned suspects, pokes, taught;
static bool store_was_replaced;

void scrub_lend(struct scrub_list *list, uint32_t shard, struct store *store)
{
    (void)list;
    (void)shard;
    (void)store;
}

void scrub_suspect(struct scrub_list *list, uint32_t shard)
{
    (void)list;
    cr_assert_eq(shard, 0);
    suspects++;
}

void scrub_report(struct scrub_list *list, uint32_t shard, const struct store_file *file,
                  const char *what)
{
    (void)list;
    (void)shard;
    (void)file;
    (void)what;
    cr_assert_fail("nothing was flagged");
}

bool shard_take_repairs(struct shard *shard, struct scrub_list *list)
{
    (void)list;
    (void)shard;
    return store_was_replaced;
}

uint32_t scrub_count(const struct scrub_list *list, uint32_t shard)
{
    (void)list;
    return damaged_files[shard];
}

void shard_teach_cutoffs(struct shard *shard, const struct buf *seal)
{
    (void)shard;
    cr_assert_null(seal);
    taught++;
}

void group_poke(struct group *group)
{
    (void)group;
    pokes++;
}

void query_pool_run(struct worker *worker, enum query_work queue, struct pool_job *job)
{
    cr_assert_eq(queue, QUERY_WORK_EXPRESS, "a piece waits neither for seals nor for scans");
    job->worker = worker;
    job->run(job);
    job->done(job);
}

/* ---- A node -------------------------------------------------------------------------------- */

static struct store_rig stored;
static struct node node = {.server = HERE, .shards = SHARDS, .groups = GROUPS};
static struct worker worker = {.node = &node};
static struct replica replica = {.worker = &worker, .number = 1};
static struct shard shard = {.replica = &replica, .worker = &worker};

static void set_up(void)
{
    store_rig_init(&stored);
    cr_assert_eq(store_rig_open(&stored), ERR_OK, "%s", err_detail());
    state = (struct group_state){.number = 1, .server = HERE, .servers = NODES, .last = 1000};
    node.disk = stored.options.disk;
    node.members.count = NODES;
    for (uint32_t i = 0; i < NODES; i++) {
        node.members.list[i].id = i + 1;
        state.peers[i].server = i + 1;
        state.peers[i].match = 1000;
        state.peers[i].online = true;
    }
    shard.store = stored.store;
}

static void tear_down(void)
{
    store_rig_fini(&stored);
}

TestSuite(shard_damage, .init = set_up, .fini = tear_down);

/* ---- Here ---------------------------------------------------------------------------------- */

Test(shard_damage, suspects_damage_where_a_reader_met_it)
{
    shard_suspect(&shard, ERR_OK);
    shard_suspect(&shard, ERR_LIMIT);
    cr_assert_eq(suspects, 0);
    shard_suspect(&shard, ERR_CORRUPT);
    shard_suspect(&shard, ERR_IO);
    cr_assert_eq(suspects, 2);
}

Test(shard_damage, lets_another_one_lead_who_is_up_to_date_and_well)
{
    state.leading = true;
    cr_assert_not(shard_check_damage(&shard, &state, now_ms));
    damaged_files[0] = 1;
    cr_assert(shard_check_damage(&shard, &state, now_ms));
    cr_assert(shard_check_damage(&shard, &state, now_ms + 249));
    cr_assert_eq(moved_to, 0, "a small file is mended before");
    cr_assert(shard_check_damage(&shard, &state, now_ms + 250));
    cr_assert_eq(moved_to, THERE);
    moved_to = 0;
    cr_assert(shard_check_damage(&shard, &state, now_ms + 1249));
    cr_assert_eq(moved_to, 0, "a transfer takes its time");
    state.peers[1].match = 1000 - 65; /* It lacks too much. */
    cr_assert(shard_check_damage(&shard, &state, now_ms + 1250));
    cr_assert_eq(moved_to, ELSEWHERE);
    moved_to = 0;
    state.peers[2].online = false;
    cr_assert(shard_check_damage(&shard, &state, now_ms + 9000));
    cr_assert_eq(moved_to, 0);
    state.peers[1].match = 1000 - 64;
    state.leading = false;
    cr_assert(shard_check_damage(&shard, &state, now_ms + 9000));
    cr_assert_eq(moved_to, 0, "who does not lead hands nothing over");
    damaged_files[0] = 0;
    cr_assert_not(shard_check_damage(&shard, &state, now_ms + 9000));
    cr_assert_eq(pokes, 1, "what waited for its catalog goes on");
}

Test(shard_damage, nobody_takes_over_who_has_damage_or_a_damaged_log)
{
    state.leading = true;
    node.members.list[1].health.reported_ms = now_ms;
    node.members.list[1].health.corrupt[1] = true;
    replica_leave(&replica, &state, now_ms);
    cr_assert_eq(moved_to, ELSEWHERE);
    moved_to = 0;
    node.members.list[2].health.reported_ms = now_ms;
    node.members.list[2].health.seal_request[1] = 7;
    replica_leave(&replica, &state, now_ms + 1000);
    cr_assert_eq(moved_to, 0);
}

Test(shard_damage, records_corruption_for_the_report_to_peers)
{
    damaged_files[0] = 1;
    cr_assert(shard_check_damage(&shard, &state, now_ms));
    cr_assert(members_own_health(&node.members)->corrupt[1]);
    damaged_files[0] = 0;
    cr_assert_not(shard_check_damage(&shard, &state, now_ms));
    cr_assert_not(members_own_health(&node.members)->corrupt[1]);
}

Test(shard_damage, a_store_that_is_opened_anew_is_told_to_the_workers)
{
    store_was_replaced = true;
    cr_assert_not(shard_check_damage(&shard, &state, now_ms));
    cr_assert_eq(taught, 1);
}

/* ---- Pieces -------------------------------------------------------------------------------- */

static enum err piece_code;
static char piece_text[ERR_DETAIL_MAX];
static uint32_t piece_size;
static uint8_t piece_first;

static void piece_done(struct route *route)
{
    struct piece_request *request = (struct piece_request *)route;

    piece_code = route->answer.code;
    (void)snprintf(piece_text, sizeof piece_text, "%s", route->answer.text);
    piece_size = request->bytes == NULL ? 0 : request->bytes->size;
    piece_first = piece_size == 0 ? 0 : request->bytes->bytes[0];
    buf_unref(request->bytes);
    free(request);
}

static void ask_piece(struct fetch_piece piece)
{
    struct piece_request *request = calloc(1, sizeof *request);

    request->route.done = piece_done;
    request->piece = piece;
    piece_code = ERR_END;
    shard_piece(&shard, request);
}

/* The whole of a segment's file. */
static struct fetch_piece make_segment(void)
{
    struct entries_value value = {"cpu", "a", 1, "v", FIELD_INT, 1, NULL, 0};
    const struct segment_info *info;

    store_rig_write(&stored, &(struct entries_from){0}, &value, 1);
    cr_assert_eq(store_rig_seal(&stored), ERR_OK, "%s", err_detail());
    info = segment_info(stored.store->segments[0]);
    return (struct fetch_piece){.kind = FETCH_KIND_SEGMENT,
                                .number = info->number,
                                .size = info->size,
                                .hash = info->hash,
                                .length = (uint32_t)info->size};
}

Test(shard_damage, gives_pieces_of_the_very_file_that_is_asked_for)
{
    struct fetch_piece piece = make_segment(), other;

    ask_piece(piece);
    cr_assert_eq(piece_code, ERR_OK, "%s", piece_text);
    cr_assert_eq(piece_size, piece.size);
    cr_assert_eq(piece_first, 'M');
    other = piece;
    other.offset = 1;
    other.length = 1;
    ask_piece(other);
    cr_assert_eq(piece_code, ERR_OK);
    cr_assert_eq(piece_size, 1);
    cr_assert_eq(piece_first, 'R');
    other = piece;
    other.hash++;
    ask_piece(other);
    cr_assert_eq(piece_code, ERR_NOT_FOUND);
    cr_assert_not_null(strstr(piece_text, "shard 0 has no 00000001.mrs with hash "), "%s",
                       piece_text);
    other = piece;
    other.number = 2;
    ask_piece(other);
    cr_assert_eq(piece_code, ERR_NOT_FOUND);
}

Test(shard_damage, says_how_a_file_is_shorter_than_it_should_be)
{
    struct fetch_piece piece = make_segment();
    size_t size;
    uint8_t *bytes = mem_disk_get(stored.disk, "data/00000001.mrs", &size);

    mem_disk_put(stored.disk, "data/00000001.mrs", bytes, size - 10);
    free(bytes);
    ask_piece(piece);
    cr_assert_eq(piece_code, ERR_CORRUPT);
    cr_assert_not_null(strstr(piece_text, "bytes at 0, the file has "), "\"%s\"", piece_text);
    cr_assert_eq(piece_size, 0);
}

Test(shard_damage, tells_what_its_manifest_says_of_a_segment)
{
    struct fetch_piece piece = make_segment();

    piece.kind = FETCH_KIND_FACTS;
    ask_piece(piece);
    cr_assert_eq(piece_code, ERR_OK, "%s", piece_text);
    cr_assert_eq(piece_size, FETCH_FACTS_SIZE);
    piece.number = 77;
    ask_piece(piece);
    cr_assert_eq(piece_code, ERR_NOT_FOUND);
}
