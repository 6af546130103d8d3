/*
 * block_sender_rig.h - a block sender, with a shard's leader that the test plays: it responds when
 * and as it is told. The clock is the test's, too. For one file of each test program.
 */
#ifndef TESTS_UNIT_NODE_WRITE_INGEST_BLOCK_SENDER_RIG_H
#define TESTS_UNIT_NODE_WRITE_INGEST_BLOCK_SENDER_RIG_H

#include <criterion/criterion.h>
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/common/protocol/message.h"
#include "node/worker/worker.h"
#include "node/write/ingest/block_sender.h"
#include "storage/block/block_reader.h"

enum { REQUESTS_MAX = 8 * BLOCK_DUE_POINTS_SMALL, SENT_MAX = 64, PRODUCER = 77 };

/* ---- What the sender calls ------------------------------------------------------------------ */

static uint64_t now_ms = 1000;
static struct write_request
    *sent[SENT_MAX]; /* Without a response, in the order in which they came. */
static unsigned sent_count;

uint64_t worker_now_ms(void)
{
    return now_ms;
}

static bool holds_openings; /* Otherwise they are stored at once. */

void router_write(struct worker *worker, struct write_request *request)
{
    struct entry_header header;

    (void)worker;
    memcpy(&header, request->entry->bytes, sizeof header);
    if (header.sequence == 1 && !holds_openings) {
        request->route.done(&request->route);
        return;
    }
    cr_assert_lt(sent_count, SENT_MAX);
    sent[sent_count++] = request;
}

void router_free_write(struct write_request *request)
{
    buf_unref(request->entry);
    free(request->ids);
    free(request);
}

static bool no_memory; /* For arrays that grow. */

void *realloc(void *memory, size_t size)
{
    static void *(*next)(void *memory, size_t size);
    void *symbol;

    if (next == NULL) {
        symbol = dlsym(RTLD_NEXT, "realloc");
        memcpy(&next, &symbol, sizeof next);
    }
    return no_memory ? NULL : next(memory, size);
}

/* ---- What the test does -------------------------------------------------------------------- */

struct ingest_request {
    unsigned settled, rejected;
    bool has_converted;
    uint64_t read_ms; /* 0: when its row is added. */
    enum err code;
};

static struct ingest_request
    requests[REQUESTS_MAX]; /* Each has one row, at the time of its place. */
static unsigned request_count;
static struct block_sender sender;
static struct block_expected expected;
static struct block_limits limits;
static uint32_t learnt[16];
static unsigned learnt_count;

static inline void settled_cb(const struct block_share *share, const struct answer *response)
{
    share->request->settled++;
    share->request->code = response->code;
    cr_assert_eq(share->rows, 1 - share->request->rejected);
}

static uint64_t rejected_tags; /* A bit for each. */

static inline void rejected_cb(struct ingest_request *request, uint32_t line, uint64_t cache_tag,
                               const struct answer *response)
{
    cr_assert_eq(request, &requests[line]);
    cr_assert_eq(request->settled, 0);
    cr_assert_eq(response->code, ERR_LIMIT);
    request->rejected++;
    rejected_tags |= UINT64_C(1) << cache_tag;
}

static inline void ids_cb(void *ctx, uint32_t shard, const uint64_t *cache_tags,
                          const uint32_t *ids, uint32_t count)
{
    (void)ctx;
    cr_assert_eq(shard, 3);
    for (uint32_t i = 0; i < count; i++) {
        cr_assert_lt(cache_tags[i], sizeof learnt / sizeof *learnt);
        learnt[cache_tags[i]] = ids[i];
    }
    learnt_count += count;
}

static uint64_t evicted_tags, forgotten_tags; /* A bit for each. */

static inline struct slice key_of(uint64_t tag)
{
    static char key[] = "\002db\001t\001k\001v";

    key[sizeof key - 2] = (char)('a' + tag);
    return (struct slice){key, sizeof key - 1};
}

static inline struct slice forget_id_cb(void *ctx, uint64_t cache_tag, uint32_t id)
{
    (void)ctx;
    cr_assert_eq(id, 10 + cache_tag);
    forgotten_tags |= UINT64_C(1) << cache_tag;
    return (evicted_tags >> cache_tag & 1) != 0 ? (struct slice){0} : key_of(cache_tag);
}

static inline bool converted_cb(const struct ingest_request *request)
{
    return request->has_converted;
}

static inline uint64_t read_ms_cb(const struct ingest_request *request)
{
    return request->read_ms;
}

static inline void open_sender(void)
{
    static struct node node;
    static struct worker worker = {.node = &node};

    cr_assert_eq(block_sender_init(&sender, &worker, 3, PRODUCER), ERR_OK);
    sender.settled = settled_cb;
    sender.rejected = rejected_cb;
    sender.ids = ids_cb;
    sender.forget_id = forget_id_cb;
    sender.has_converted = converted_cb;
    sender.read_ms_of = read_ms_cb;
}

static inline enum err try_row(uint64_t tag, uint32_t id)
{
    enum { TABLE_KEY_SIZE = 5 };
    struct ingest_request *request = &requests[request_count];
    struct slice key = key_of(tag);
    uint32_t handle = 0;
    enum err err = block_sender_make_space(&sender);

    if (err != ERR_OK)
        return err;
    request->read_ms = request->read_ms != 0 ? request->read_ms : now_ms;
    while (handle < sender.series_count && sender.series[handle].cache_tag != tag)
        handle++;
    if (handle == sender.series_count)
        cr_assert_eq(
            block_sender_series(&sender, key.data, key.size, TABLE_KEY_SIZE, id, tag, &handle),
            ERR_OK);
    cr_assert_eq(block_builder_row(sender.builder, handle, (int64_t)request_count), ERR_OK);
    cr_assert_eq(block_builder_value(sender.builder, "f", 1, FIELD_INT, request_count), ERR_OK);
    cr_assert_eq(block_sender_row(&sender, request, handle, request_count), ERR_OK);
    request_count++;
    return ERR_OK;
}

static inline void add_rows(unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        cr_assert_eq(try_row(i % 8, 5 + i % 8), ERR_OK);
}

static inline struct entry_header header_of(const struct write_request *request)
{
    struct entry_header header;

    cr_assert_eq(entry_check(request->entry->bytes, request->entry->size, &header), ERR_OK);
    cr_assert_eq(header.kind, ENTRY_BLOCK);
    cr_assert_eq(header.shard, 3);
    cr_assert_eq(header.producer, PRODUCER);
    return header;
}

static inline struct block_view view_of(const struct buf *entry)
{
    struct block_view view;

    cr_assert_eq(block_view(entry->bytes + sizeof(struct entry_header),
                            entry->size - sizeof(struct entry_header), true, &view),
                 ERR_OK);
    return view;
}

/* Respond to the oldest but `at` of the blocks in flight. */
static inline void respond(unsigned at, enum err code)
{
    struct write_request *request = sent[at];

    cr_assert_lt(at, sent_count);
    sent_count--;
    memmove(sent + at, sent + at + 1, (sent_count - at) * sizeof(struct write_request *));
    request->route.answer.code = code;
    request->route.done(&request->route);
}

static inline void expect_sent(unsigned at, uint32_t epoch, uint64_t sequence)
{
    struct entry_header header;

    cr_assert_lt(at, sent_count, "only %u are under way", sent_count);
    header = header_of(sent[at]);
    cr_assert_eq(header.epoch, epoch);
    cr_assert_eq(header.sequence - 1, sequence, "number %u, not %u", (unsigned)header.sequence - 1,
                 (unsigned)sequence);
}

static inline uint64_t flush_now(void)
{
    return block_sender_flush(&sender, &expected, &limits, now_ms);
}

static inline void flush_later(uint64_t ms)
{
    now_ms += ms;
    (void)flush_now();
}

static inline void expect_told(unsigned request, enum err code)
{
    cr_assert_eq(requests[request].settled, 1, "request %u was told %u times", request,
                 requests[request].settled);
    cr_assert_eq(requests[request].code, code, "request %u was told %s", request,
                 err_name(requests[request].code));
}

/* Until a sender has measured its shard, it cuts blocks before they are large. */
static inline void allow_large_blocks(void)
{
    throughput_note(&sender.throughput, throughput_mark(&sender.throughput, 0, now_ms),
                    BLOCK_SENDER_CUT_BYTES, now_ms);
    flush_later(0);
}

static inline void fill_window(void)
{
    allow_large_blocks();
    for (unsigned i = 0; i < BLOCK_SENDER_WINDOW; i++) {
        add_rows(BLOCK_DUE_POINTS_SMALL);
        flush_later(0);
    }
    cr_assert_eq(sent_count, BLOCK_SENDER_WINDOW);
}

#endif
