/*
 * A shard's replica and who waits at it, over a real store. The group is played: what is
 * proposed is committed, or lost, when the test says so.
 */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/protocol/level.h"
#include "client/common/protocol/message.h"
#include "node/cluster/shard/shard_internal.h"
#include "node/cluster/shard/shard_memory.h"
#include "node/worker/memory.h"
#include "node/worker/query_pool.h"
#include "storage/block/block_reader.h"
#include "storage/block/tombstone.h"
#include "tests/support/entries.h"
#include "tests/support/mem_disk.h"
#include "tests/unit/node/cluster/replica/group_fake.h"

enum { SHARDS = 1 };

/* ---- What the shard calls ------------------------------------------------------------------ */

static enum err declare_says;
static bool is_short, answer_at_once = true;
static uint64_t applied;
static struct declare_request *asked;
static unsigned ask_count;

bool log_writer_is_short(const struct log_writer *writer)
{
    (void)writer;
    return is_short;
}

uint32_t shard_compact_plan(struct shard *of, struct seal_compaction *ret_compactions)
{
    (void)of;
    (void)ret_compactions;
    return 0;
}

uint32_t shard_compact_cleans(struct shard *of, struct seal_clean *ret_cleans)
{
    (void)of;
    (void)ret_cleans;
    return 0;
}

bool shard_compact_is_due(struct shard *of, uint32_t planned)
{
    (void)of;
    return planned > 0;
}

void shard_seal(struct shard *shard, struct seal_job *job)
{
    cr_assert_eq(seal_run(job), ERR_OK, "%s", err_detail());
    store_seal_done(shard->store, job, false);
}

static struct pool_job *scan; /* Waits for a thread of the pool. */

void query_pool_run(struct worker *worker, enum query_work queue, struct pool_job *job)
{
    (void)worker;
    (void)queue;
    cr_assert_null(scan);
    scan = job;
}

static unsigned seals_ordered;

void shard_seal_now(struct shard *shard)
{
    shard->seal_index = UINT64_MAX;
    seals_ordered++;
}

void router_free_declare(struct declare_request *request)
{
    bytes_fini(&request->message);
    free(request->types);
    free(request);
}

static void decide(struct declare_request *request, enum err code)
{
    static struct message_declare message;

    cr_assert_eq(message_get_lookup(request->message.data, request->message.size, &message),
                 ERR_OK);
    request->types = calloc(message.count + 1u, 1);
    for (; request->count < message.count; request->count++)
        request->types[request->count] = message.fields[request->count].type;
    request->route.answer.code = code;
    request->route.done(&request->route);
}

static void play_declare(struct worker *worker, struct declare_request *request)
{
    (void)worker;
    ask_count++;
    if (answer_at_once) {
        decide(request, declare_says);
        return;
    }
    cr_assert_null(asked, "one question at a time");
    asked = request;
}

/* The site decides as it is asked. */
enum err router_learn_types(struct worker *worker, const struct declare_request *request)
{
    static struct message_declare message;

    cr_assert_eq(message_get_lookup(request->message.data, request->message.size, &message),
                 ERR_OK);
    for (uint32_t i = 0; i < message.count && message.fields[i].type != 0; i++)
        cr_assert_eq(schema_map_add(&worker->schema, message.table_key, message.fields[i].name,
                                    message.fields[i].type),
                     ERR_OK);
    return ERR_OK;
}

void worker_teach_cutoff(struct worker *from, struct worker *to, struct slice name, uint32_t shard,
                         int64_t cutoff_ns)
{
    (void)from;
    cr_assert_eq(schema_map_cut(&to->schema, name, shard, SHARDS, cutoff_ns), ERR_OK);
}

/* ---- What the test does -------------------------------------------------------------------- */

static _Atomic uint64_t leaders[2] = {1, 1};
static atomic_bool takes_writes[2];
static struct node node = {.options.storage.series_max = 1000,
                           .options.storage.head_bytes_max = 1 << 30,
                           .server = 1,
                           .level = LEVEL,
                           .shards = SHARDS,
                           .groups = 2,
                           .worker_count = 1,
                           .leaders = leaders,
                           .takes_writes = takes_writes};
static struct replica *replicas[2];
static struct worker worker = {.node = &node, .replicas = replicas};
static const struct replica_ops ops = {.step_down = shard_step_down};
static struct shard shard;
static struct replica replica = {.worker = &worker, .number = 1, .ops = &ops, .machine = &shard};
static struct shard shard = {.replica = &replica, .worker = &worker};
static struct mem_disk *disk;

struct request {
    struct write_request write; /* First: found from it. */
    unsigned done;
};

static void open_shard_of(uint32_t producers_max)
{
    struct store_options options = {.dir = "/shard-0",
                                    .series_max = 1000,
                                    .head_bytes_max = 1 << 30,
                                    .seal_bytes = 1 << 30,
                                    .producers_max = producers_max};

    disk = mem_disk_new();
    options.disk = mem_disk_table(disk);
    cr_assert_eq(store_open(&options, &shard.store), ERR_OK, "%s", err_detail());
    worker.declare = play_declare;
    node.workers = &worker;
    replicas[1] = &replica;
    state = (struct group_state){.leader = 1, .ready = true};
    shard.parked_end = &shard.parked;
    shard.waiting_end = &shard.waiting;
}

static void open_shard(void)
{
    open_shard_of(64);
}

static void close_shard(void)
{
    cr_assert_null(shard.waiting);
    cr_assert_null(shard.parked);
    for (uint64_t i = 0; i < last_index; i++)
        buf_unref(entries[i]);
    store_close(shard.store);
    schema_map_fini(&worker.schema);
    mem_disk_free(disk);
}

static void done_cb(struct route *route)
{
    struct request *request = (struct request *)route;

    request->done++;
}

static struct buf *make_entry(uint64_t producer, uint64_t sequence, const char *field,
                              enum field_type type)
{
    struct entries_from from = {.producer = producer, .epoch = 1, .sequence = sequence};
    struct entries_value value = {.table = "t",
                                  .host = "a",
                                  .time_ns = (int64_t)sequence,
                                  .field = field,
                                  .type = type,
                                  .bits = 1};

    return entries_block(&from, &value, 1);
}

static struct request *write_entry(struct buf *entry)
{
    struct request *request = calloc(1, sizeof *request);

    request->write.route = (struct route){.origin = &worker, .done = done_cb};
    request->write.entry = entry;
    shard_write(&shard, &request->write);
    return request;
}

static struct request *write_batch(uint64_t producer, uint64_t sequence)
{
    return write_entry(make_entry(producer, sequence, "f", FIELD_FLOAT));
}

/* Commit and apply up to `index`. */
static void apply_to(uint64_t index)
{
    while (applied < index) {
        applied++;
        cr_assert_eq(shard_apply(&shard, applied, entries[applied - 1]), ERR_OK, "%s",
                     err_detail());
    }
}

static void expect_open(const struct request *request)
{
    cr_assert_eq(request->done, 0);
}

static void expect_end(struct request *request, enum err code)
{
    cr_assert_eq(request->done, 1, "it ended %u times", request->done);
    cr_assert_eq(request->write.route.answer.code, code, "it ended with %s: %s",
                 err_name(request->write.route.answer.code), err_detail());
    buf_unref(request->write.entry);
    free(request->write.ids);
    free(request);
}

static void lose_leadership(void)
{
    state.ready = false;
    replica_leader_changed(&replica, false);
}

/* Node 3 leads: the writers hear of it. */
static void elect_another(void)
{
    leaders[1] = state.leader = 3;
    shard_end_turn(&shard);
}

/* Entries that are not applied are cut from the log; a barrier is the first of the new term. */
static void lead_again(void)
{
    while (last_index > applied)
        buf_unref(entries[--last_index]);
    entries[last_index++] = NULL;
    apply_to(last_index);
    state.ready = true;
    leaders[1] = state.leader = 1;
    replica_leader_changed(&replica, true);
    shard_end_turn(&shard);
}

/* ---- Writes -------------------------------------------------------------------------------- */

Test(shard, a_write_ends_when_its_entry_is_applied)
{
    struct request *one, *two;

    open_shard();
    one = write_batch(7, 1);
    two = write_batch(7, 2);
    expect_open(one);
    apply_to(1);
    expect_open(two);
    cr_assert_eq(one->write.index, 1);
    cr_assert_eq(one->write.rows, 1);
    cr_assert_eq(one->write.id_count, 1);
    cr_assert_eq(one->write.ids[0], 0);
    expect_end(one, ERR_OK);
    apply_to(2);
    expect_end(two, ERR_OK);
    close_shard();
}

/* Send an entry with flags, and a deadline. */
static struct request *write_with(struct buf *entry, uint16_t flags, struct leader_time deadline)
{
    struct entry_header header;

    memcpy(&header, entry->bytes, sizeof header);
    header.flags = flags;
    header.clock = deadline.clock;
    header.deadline_ms = deadline.ms;
    cr_assert_eq(entry_write_header(&entry, &header), ERR_OK);
    return write_entry(entry);
}

static struct request *write_until(uint64_t sequence, struct leader_time deadline)
{
    return write_with(make_entry(7, sequence, "f", FIELD_FLOAT), 0, deadline);
}

static struct leader_time expect_late(struct request *request)
{
    struct answer response = request->write.route.answer;

    expect_end(request, ERR_BUSY);
    cr_assert_eq(response.reason, REASON_DEADLINE);
    return (struct leader_time){response.about, response.leader_ms};
}

Test(shard, admits_a_write_only_before_its_deadline_and_in_its_term)
{
    struct entry_header header;
    struct leader_time now, later;
    struct request *request;

    open_shard();
    replica.clock = write_deadline_new_clock();
    now =
        expect_late(write_until(1, (struct leader_time){WRITE_DEADLINE_UNKNOWN_CLOCK, UINT64_MAX}));
    later = (struct leader_time){now.clock, UINT64_MAX};
    (void)expect_late(write_until(1, now));
    cr_assert_eq(ask_count + last_index, 0);

    request = write_until(1, later);
    cr_assert_eq(entry_check(entries[0]->bytes, entries[0]->size, &header), ERR_OK);
    cr_assert_eq(header.clock + header.deadline_ms, 0, "the log has no deadlines");
    apply_to(1);
    expect_end(request, ERR_OK);

    lose_leadership();
    lead_again();
    cr_assert_neq(expect_late(write_until(2, later)).clock, now.clock);
    close_shard();
}

static uint32_t reason_of_gap(uint64_t producer, uint16_t flags, bool is_confirmed)
{
    struct request *request =
        write_with(make_entry(producer, 9, "f", FIELD_FLOAT), flags, (struct leader_time){0});
    uint32_t reason;

    if (request->done == 0)
        replica_read_done(&replica, read_token, is_confirmed);
    reason = request->write.route.answer.reason;
    expect_end(request, ERR_SEQUENCE);
    return reason;
}

Test(shard, calls_a_block_absent_only_if_it_still_leads_and_has_not_forgotten_the_producer)
{
    open_shard_of(1);
    cr_assert_eq(reason_of_gap(7, ENTRY_IN_DOUBT, true), REASON_ABSENT);
    cr_assert_eq(reason_of_gap(7, ENTRY_IN_DOUBT, false), REASON_NONE);
    cr_assert_eq(reason_of_gap(7, 0, true), REASON_NONE);
    for (uint64_t sequence = 1; sequence <= 2; sequence++) {
        struct request *request = write_batch(8, sequence);

        apply_to(sequence);
        expect_end(request, ERR_OK);
        cr_assert_eq(reason_of_gap(7, ENTRY_IN_DOUBT, true), REASON_NONE);
        cr_assert_eq(reason_of_gap(8, ENTRY_IN_DOUBT, true),
                     sequence == 1 ? REASON_NONE : REASON_ABSENT);
    }
    close_shard();
}

/* Whether the shard proposes a guarded row of the table "m", or skips it. */
static bool passes_guard(const char *host, int64_t time_ns, uint64_t since, uint64_t index)
{
    struct entries_value value = {"m", host, time_ns, "f", FIELD_FLOAT, .bits = 2};
    struct request *request = write_with(entries_block(&(struct entries_from){0}, &value, 1),
                                         ENTRY_GUARDED, (struct leader_time){.ms = since});
    bool passes = request->done == 0;

    if (passes)
        apply_to(index);
    cr_assert_eq(request->write.duplicate, !passes);
    expect_end(request, ERR_OK);
    return passes;
}

Test(shard, skips_a_guarded_block_only_if_one_of_its_rows_was_written_later)
{
    const struct entries_value values[] = {{"m", "a", 10, "g", FIELD_FLOAT, .bits = 1},
                                           {"m", "a", 30, "g", FIELD_FLOAT, .bits = 1},
                                           {"m", "b", 20, "g", FIELD_FLOAT, .bits = 1}};
    struct request *other;

    open_shard();
    other = write_entry(entries_mixed_block(&(struct entries_from){0}, values, 3));
    cr_assert(!passes_guard("a", 30, 0, 2), "the other block is proposed");
    apply_to(1);
    expect_end(other, ERR_OK);
    cr_assert(!passes_guard("b", 20, 0, 2), "the other block is applied");
    cr_assert(!passes_guard("c", 20, 2, 2), "the log has not reached that index");
    cr_assert(passes_guard("a", 20, 0, 2));
    cr_assert(!passes_guard("a", 20, 0, 3), "it is a second copy");
    cr_assert(passes_guard("c", 10, 0, 3));
    cr_assert(passes_guard("a", 30, 1, 4));
    close_shard();
}

static unsigned type_of_field(const char *field)
{
    char key[256];
    size_t size = key_table_size(key, entries_key("t", "a", key));

    return schema_map_find(&worker.schema, (struct slice){key, size}, slice_from_text(field));
}

Test(shard, a_block_with_converted_values_declares_no_field)
{
    struct request *request;

    open_shard();
    expect_end(
        write_with(make_entry(7, 1, "f", FIELD_INT), ENTRY_CONVERTED, (struct leader_time){0}),
        ERR_TYPE_CONFLICT);
    cr_assert_eq(type_of_field("f"), 0);
    request = write_batch(7, 1);
    apply_to(1);
    expect_end(request, ERR_OK);
    request =
        write_with(make_entry(7, 2, "f", FIELD_FLOAT), ENTRY_CONVERTED, (struct leader_time){0});
    apply_to(2);
    expect_end(request, ERR_OK);
    close_shard();
}

Test(shard, converts_the_values_of_a_block_that_allows_it_if_all_of_them_fit)
{
    struct entries_from from = {.producer = 7, .epoch = 1, .sequence = 2};
    struct entries_value values[] = {
        {.table = "t", .host = "a", .field = "f", .type = FIELD_INT, .bits = 3},
        {.table = "t", .host = "a", .field = "new", .type = FIELD_INT, .bits = 4},
        {.table = "t", .host = "b", .field = "f", .type = FIELD_INT, .bits = INT64_MAX}};
    struct leader_time none = {0};
    struct request *request;
    struct block_view view;
    struct block *block;
    uint64_t bits;
    uint8_t present;

    open_shard();
    request = write_batch(7, 1);
    apply_to(1);
    expect_end(request, ERR_OK);
    expect_end(write_with(entries_block(&from, values, 2), 0, none), ERR_TYPE_CONFLICT);
    expect_end(write_with(entries_block(&from, values, 3), ENTRY_CONVERTIBLE, none),
               ERR_TYPE_CONFLICT);
    request = write_with(entries_block(&from, values, 2), ENTRY_CONVERTIBLE, none);
    apply_to(2);
    cr_assert_eq(type_of_field("new"), FIELD_INT);
    cr_assert_eq(shard_open_block(&request->write, &view, &block), ERR_OK);
    cr_assert_eq(block_field(block, 0, 0)->type, FIELD_FLOAT);
    cr_assert_eq(block_read_field(block, 0, 0, &present, &bits, &(const char *){NULL}), ERR_OK);
    cr_assert_eq(bits, float_to_bits(3));
    block_free(block);
    expect_end(request, ERR_OK);
    close_shard();
}

static void propose_another(void)
{
    struct buf *entry = make_entry(8, 1, "f", FIELD_FLOAT);
    uint64_t index;

    cr_assert_eq(replica_propose(&replica, entry, &index), ERR_OK);
    cr_assert_eq(index, 2);
    buf_unref(entry);
}

Test(shard, an_entry_may_be_proposed_while_another_one_is)
{
    struct buf *entry = make_entry(7, 1, "f", FIELD_FLOAT);
    uint64_t index;

    open_shard();
    meanwhile = propose_another;
    cr_assert_eq(replica_propose(&replica, entry, &index), ERR_OK);
    cr_assert_eq(index, 1);
    cr_assert_eq(replica.last_proposed, 2);
    buf_unref(entry);
    close_shard();
}

Test(shard, refuses_what_is_no_batch_for_it)
{
    struct entries_from elsewhere = {.shard = 5};
    struct entries_value value = {.table = "t", .host = "a", .field = "f", .type = FIELD_BOOL};
    struct buf *entry;

    open_shard();
    expect_end(write_entry(entries_block(&elsewhere, &value, 1)), ERR_INVALID);
    expect_end(write_entry(entries_seal(0, 1)), ERR_INVALID);
    for (size_t bit = 0; bit < 8 * 64; bit++) {
        entry = make_entry(7, 1, "f", FIELD_FLOAT);
        entry->bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
        expect_end(write_entry(entry), ERR_INVALID);
    }
    entry = make_entry(7, 1, "f", FIELD_FLOAT);
    entry->bytes[entry->size - 1] ^= 1;
    expect_end(write_entry(entry), ERR_INVALID);
    cr_assert_eq(last_index, 0);
    close_shard();
}

Test(shard, says_who_leads_or_when_to_come_again)
{
    struct request *request;

    open_shard();
    state.ready = false;
    leaders[1] = state.leader = 3;
    request = write_batch(7, 1);
    cr_assert_eq(request->write.route.answer.leader, 3);
    expect_end(request, ERR_NOT_LEADER);
    leaders[1] = state.leader = 0;
    request = write_batch(7, 1);
    expect_open(request);
    now_ms += 1000;
    shard_end_turn(&shard);
    cr_assert_gt(request->write.route.answer.retry_ms, 0);
    expect_end(request, ERR_UNAVAILABLE);
    state.ready = true;
    is_short = true;
    request = write_batch(7, 1);
    cr_assert_gt(request->write.route.answer.retry_ms, 0);
    expect_end(request, ERR_DISK_FULL);
    is_short = false;
    propose_says = ERR_BUSY;
    expect_end(write_batch(7, 1), ERR_BUSY);
    propose_says = ERR_OK;
    request = write_batch(7, 1); /* Nothing of the others is left behind. */
    apply_to(1);
    expect_end(request, ERR_OK);
    close_shard();
}

Test(shard, ends_all_when_leadership_goes_and_takes_them_again)
{
    struct request *one, *two;

    open_shard();
    one = write_batch(7, 1);
    two = write_batch(7, 2);
    lose_leadership();
    expect_open(one);
    elect_another();
    cr_assert_eq(one->write.route.answer.leader, 3);
    expect_end(one, ERR_UNAVAILABLE); /* They were proposed, and may be stored. */
    expect_end(two, ERR_UNAVAILABLE);
    lead_again();
    expect_end(write_batch(7, 2), ERR_SEQUENCE);
    one = write_batch(7, 1);
    two = write_batch(7, 2);
    apply_to(last_index);
    expect_end(one, ERR_OK);
    expect_end(two, ERR_OK);
    close_shard();
}

/* ---- Sent again ---------------------------------------------------------------------------- */

Test(shard, a_batch_sent_again_ends_with_the_first_and_is_stored_once)
{
    struct request *first, *again;
    struct store_stats stats;

    open_shard();
    first = write_batch(7, 1);
    again = write_batch(7, 1);
    expect_open(again);
    apply_to(1);
    cr_assert(again->write.duplicate);
    cr_assert_eq(again->write.id_count, 1);
    expect_end(first, ERR_OK);
    expect_end(again, ERR_OK);
    expect_end(write_batch(7, 1), ERR_OK); /* At once. */
    store_stats(shard.store, &stats);
    cr_assert_eq(stats.rows, 1);
    close_shard();
}

/* What was proposed before and is cut from the log will never be applied. */
Test(shard, a_batch_sent_again_does_not_wait_for_entries_of_an_earlier_leadership)
{
    struct request *first, *lost[3];

    open_shard();
    first = write_batch(7, 1);
    apply_to(1);
    expect_end(first, ERR_OK);
    for (unsigned i = 0; i < 3; i++)
        lost[i] = write_batch(8, i + 1);
    lose_leadership();
    lead_again();
    for (unsigned i = 0; i < 3; i++)
        expect_end(lost[i], ERR_UNAVAILABLE);
    expect_end(write_batch(7, 1), ERR_OK);
    close_shard();
}

/* The shard remembers one producer: another one pushes it out while its batch is on the way. */
Test(shard, a_batch_sent_again_is_not_acknowledged_if_the_first_was_not_stored)
{
    struct request *requests[4];

    open_shard_of(1);
    requests[0] = write_batch(7, 1);
    apply_to(1);
    requests[1] = write_batch(8, 1);
    requests[2] = write_batch(7, 2);
    requests[3] = write_batch(7, 2);
    apply_to(last_index);
    expect_end(requests[0], ERR_OK);
    expect_end(requests[1], ERR_OK);
    expect_end(requests[2], ERR_SEQUENCE);
    expect_end(requests[3], ERR_SEQUENCE);
    close_shard();
}

/* ---- Types --------------------------------------------------------------------------------- */

static void answer_types(enum err code)
{
    struct declare_request *request = asked;

    cr_assert_not_null(request);
    asked = NULL;
    decide(request, code);
}

Test(shard, batches_wait_in_order_for_the_types_of_the_first)
{
    struct request *one, *two;

    open_shard();
    answer_at_once = false;
    one = write_batch(7, 1);
    two = write_entry(make_entry(7, 2, "g", FIELD_INT));
    cr_assert_eq(last_index, 0);
    answer_types(ERR_OK);
    cr_assert_eq(last_index, 1);
    answer_types(ERR_OK);
    apply_to(last_index);
    expect_end(one, ERR_OK);
    expect_end(two, ERR_OK);
    cr_assert_eq(ask_count, 2);
    close_shard();
}

Test(shard, a_batch_whose_fields_have_other_types_is_refused)
{
    struct request *one;

    open_shard();
    one = write_batch(7, 1);
    expect_end(write_entry(make_entry(8, 1, "f", FIELD_INT)), ERR_TYPE_CONFLICT);
    apply_to(1);
    expect_end(one, ERR_OK);
    close_shard();
}

Test(shard, a_question_without_an_answer_ends_the_batch_that_asked_alone)
{
    struct request *one, *two;

    open_shard();
    answer_at_once = false;
    one = write_batch(7, 1);
    two = write_batch(8, 1);
    answer_types(ERR_NOT_LEADER);
    cr_assert_gt(one->write.route.answer.retry_ms, 0);
    expect_end(one, ERR_UNAVAILABLE);
    expect_open(two);
    answer_types(ERR_OK);
    apply_to(1);
    expect_end(two, ERR_OK);
    one = write_entry(make_entry(7, 1, "g", FIELD_INT));
    answer_types(ERR_NOT_FOUND);
    expect_end(one, ERR_NOT_FOUND);
    close_shard();
}

Test(shard, the_batch_that_asked_ends_with_its_answer_when_leadership_goes)
{
    struct request *one, *two;

    open_shard();
    answer_at_once = false;
    one = write_batch(7, 1);
    two = write_batch(7, 2);
    lose_leadership();
    elect_another();
    expect_open(one);
    expect_open(two);
    answer_types(ERR_OK);
    expect_end(one, ERR_NOT_LEADER);
    expect_end(two, ERR_NOT_LEADER);
    close_shard();
}

Test(shard, holds_what_comes_while_the_lead_moves)
{
    struct request *before, *one, *two;

    open_shard();
    before = write_batch(7, 1);
    moving = true; /* It is handed over. What was proposed is committed first. */
    one = write_batch(7, 2);
    expect_open(one);
    apply_to(1);
    expect_end(before, ERR_OK);
    shard_end_turn(&shard);
    expect_open(one);
    moving = false; /* Nobody took over. */
    shard_end_turn(&shard);
    apply_to(2);
    expect_end(one, ERR_OK);
    moving = true;
    one = write_batch(7, 3);
    lose_leadership();
    two = write_batch(7, 4);
    shard_end_turn(&shard);
    expect_open(one);
    expect_open(two);
    elect_another();
    expect_end(one, ERR_NOT_LEADER);
    expect_end(two, ERR_NOT_LEADER);
    leaders[1] = state.leader = 0;
    worker.phase = WORKER_CLOSING; /* Nobody would come back to it. */
    expect_end(write_batch(7, 5), ERR_UNAVAILABLE);
    worker.phase = WORKER_RUNNING;
    moving = false;
    close_shard();
}

/* Answers that come at once must not stack up. */
Test(shard, many_batches_that_wait_end_one_after_the_other)
{
    enum { COUNT = 20000 };
    struct request **requests = calloc(COUNT, sizeof(struct request *));

    open_shard();
    answer_at_once = false;
    for (unsigned i = 0; i < COUNT; i++)
        requests[i] = write_batch(i + 1, 1);
    answer_at_once = true;
    declare_says = ERR_UNAVAILABLE;
    answer_types(ERR_UNAVAILABLE);
    for (unsigned i = 0; i < COUNT; i++)
        expect_end(requests[i], ERR_UNAVAILABLE);
    cr_assert_eq(ask_count, COUNT);
    free(requests);
    close_shard();
}

/* ---- Memory -------------------------------------------------------------------------------- */

Test(shard, tiny_blocks_are_refused_and_sealed_by_the_lowest_limit_of_the_site)
{
    uint64_t sequence = 1;
    struct request *request;

    open_shard();
    memory_set_peer_limit(BUDGET_LIMIT_MIN);
    /* There is room for many more than 100 if only their bytes count. */
    state.inflight_bytes = budget_bytes(BUDGET_LIMIT_MIN, BUDGET_HEADS) - 50000;
    while ((request = write_batch(7, sequence))->done == 0) {
        cr_assert_lt(sequence++, 100);
        apply_to(last_index);
        expect_end(request, ERR_OK);
    }
    expect_end(request, ERR_BUSY);
    cr_assert_eq(seals_ordered, 0);
    node.shards = 1024; /* The shard's part is less than it holds. */
    expect_end(write_batch(7, sequence), ERR_BUSY);
    cr_assert_eq(seals_ordered, 1);
    close_shard();
}

Test(shard, a_block_that_could_overflow_a_frame_is_refused_with_any_memory)
{
    struct block_view view = {.header.body_raw_size = 56 << 20};

    memory_open(UINT64_C(1) << 30);
    cr_assert_eq(shard_memory_check_block(&view), ERR_OK);
    view.header.body_raw_size++;
    cr_assert_eq(shard_memory_check_block(&view), ERR_TOO_LARGE);
}

Test(shard, while_memory_is_short_writes_wait_and_entries_are_applied)
{
    struct request *request;

    open_shard();
    request = write_batch(7, 1);
    memory_set_pressure(MEMORY_SHORT);
    expect_end(write_batch(7, 2), ERR_BUSY);
    apply_to(last_index);
    expect_end(request, ERR_OK);
    close_shard();
}

Test(shard, shards_with_too_many_new_series_apply_in_turns)
{
    struct board_group board = {.store.sealing = true};
    struct request *request;
    struct shard other;

    open_shard();
    request = write_batch(7, 1);
    memory_open(BUDGET_LIMIT_MIN);
    node.shards = UINT32_MAX; /* One series exceeds a shard's part. */
    other = shard;
    cr_assert(shard_memory_take_turn(&other));
    (void)shard_memory_tick(&other, &board);
    cr_assert_eq(shard_apply(&shard, 1, entries[0]), ERR_BUSY);
    board.store.sealing = false; /* Its leader may never order a seal. */
    (void)shard_memory_tick(&other, &board);
    cr_assert(shard_memory_tick(&shard, &board));
    apply_to(1);
    expect_end(request, ERR_OK);
    close_shard();
}

/* ---- Series -------------------------------------------------------------------------------- */

static struct request *write_hosts(const char *first, const char *second)
{
    struct entries_value values[] = {{"t", first, 1, "f", FIELD_INT, 1, NULL, 0},
                                     {"t", second, 2, "f", FIELD_INT, 1, NULL, 0}};

    return write_entry(entries_block(&(struct entries_from){0}, values, 2));
}

Test(shard, at_a_limit_a_series_in_flight_is_not_called_new)
{
    struct request *first, *second;

    node.options.storage.series_max = 2;
    open_shard();
    first = write_hosts("a", "b");
    second = write_hosts("a", "c");
    expect_open(second);
    apply_to(1);
    expect_end(first, ERR_OK);
    cr_assert_eq(second->write.id_count, 2);
    cr_assert(second->write.ids[0] == 0 && second->write.ids[1] == BLOCK_ID_NONE);
    cr_assert_eq(second->write.route.answer.fitting, 1);
    expect_end(second, ERR_LIMIT);
    close_shard();
}

static struct order_request deletion;
static unsigned deletes_done;

static void delete_done(struct route *route)
{
    cr_assert_eq(route->answer.code, ERR_OK);
    bytes_fini(&deletion.message);
    deletes_done++;
}

/* Write two series, and apply a delete that empties one of them. */
static void empty_a_series(void)
{
    struct tombstone tombstone = {.table_key = {"\2db\1t", 5}, .first_ns = 0, .last_ns = 1};
    struct bytes bytes = {0};
    struct request *request;

    open_shard();
    shard.deletes_end = &shard.deletes;
    request = write_hosts("a", "b");
    apply_to(1);
    expect_end(request, ERR_OK);
    tombstone_put(&tombstone, &bytes);
    message_put_delete(&(struct message_delete){.tombstone = {(char *)bytes.data, bytes.size}},
                       &deletion.message);
    bytes_fini(&bytes);
    deletion.route = (struct route){.origin = &worker, .done = delete_done};
    shard_delete(&shard, &deletion);
    apply_to(2);
}

static void run_scans(void)
{
    while (scan != NULL) {
        struct pool_job *job = scan;

        scan = NULL;
        job->run(job);
        job->done(job);
    }
}

Test(shard, a_delete_is_acknowledged_when_its_empty_series_are_retired)
{
    struct store_stats stats;

    empty_a_series();
    run_scans();
    shard_sweep_tick(&shard);
    cr_assert_eq(last_index, 3, "one order is in flight");
    cr_assert_eq(deletes_done, 0);
    apply_to(3);
    cr_assert_eq(deletes_done, 1);
    store_stats(shard.store, &stats);
    cr_assert_eq(stats.retired_series, 1);
    close_shard();
}

Test(shard, a_slow_sweep_does_not_hold_a_delete_for_long)
{
    empty_a_series();
    cr_assert_eq(deletes_done, 0);
    now_ms += 5000;
    shard_sweep_tick(&shard);
    cr_assert_eq(deletes_done, 1);
    run_scans();
    close_shard();
}

Test(shard, an_applied_delete_succeeds_when_its_leader_is_deposed)
{
    empty_a_series();
    lose_leadership();
    cr_assert_eq(deletes_done, 1);
    run_scans();
    cr_assert_eq(last_index, 2);
    close_shard();
}
