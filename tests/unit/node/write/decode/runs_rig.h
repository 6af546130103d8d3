/*
 * runs_rig.h - stores one text in several ways, which must all give the same rows and responses.
 *
 * The reference is a site that never tells the ID of a series, so the parser reads every line. The
 * other ways get IDs, and cut the text into runs of messages, runs of binary rows, or pieces of
 * line protocol. Each stores the text three times, since only known series and fields make runs.
 * The site behind the ingest is played here, and responds at the end of each turn.
 */
#ifndef TESTS_UNIT_NODE_WRITE_DECODE_RUNS_RIG_H
#define TESTS_UNIT_NODE_WRITE_DECODE_RUNS_RIG_H

#include <stdio.h>
#include <stdlib.h>

#include "client/common/protocol/binary_rows.h"
#include "client/common/protocol/message.h"
#include "node/write/decode/decode_blocks.h"
#include "node/write/decode/decode_lines.h"
#include "node/write/decode/decode_messages.h"
#include "node/write/ingest/ingest_internal.h"
#include "storage/base/check.h"
#include "storage/base/clk.h"
#include "storage/base/integers.h"
#include "storage/block/block_reader.h"
#include "storage/codec/column_string.h"

enum { RIG_ROUNDS = 3, RIG_ROWS_MAX = 4096, RIG_LINE_BYTES = 48 };

/** The bits of a manner. */
enum {
    RIG_SECONDS = 1,     /* Timestamps are in seconds. */
    RIG_GUESSED = 2,     /* Their unit is guessed, and backslashes are those of InfluxDB 3. */
    RIG_SHORT_LINES = 4, /* A line has at most RIG_LINE_BYTES. */
    RIG_TIME_LIMITS = 8, /* Rows may be too old for a shard, or too far ahead. */
    RIG_LATIN1 = 16,
    RIG_FORGETS = 32, /* The series cache is emptied before the last round. */
};

enum rig_way { RIG_MESSAGES, RIG_BINARY, RIG_LINES, RIG_BLOCKS };

struct rig_outcome {
    uint64_t rows, responses; /* Hashes of all of them. */
    uint32_t stored, rejected;
    enum err failure; /* Of the last request. Only one with blocks may fail. */
};

static struct {
    struct node node;
    struct worker worker;
    uint64_t now_ms;
    int64_t began_ns;
    bool gives_ids, may_fail;
    unsigned manner;
    uint64_t cuts;
    struct declare_request *declares[2 * INGEST_AHEAD_MAX];
    uint32_t declare_count;
    /* A series' ID is its index here. */
    uint64_t keys[RIG_ROWS_MAX];
    uint32_t key_count;
    /* The values of each series and time, in the order in which they were stored. */
    struct {
        uint64_t place, values;
    } points[RIG_ROUNDS * RIG_ROWS_MAX];
    uint32_t point_count;
    struct decode_messages messages;
    uint32_t first_message;
    struct rig_outcome outcome;
} rig;

static inline uint64_t rig_mix(uint64_t hash, uint64_t more)
{
    return key_hash((uint64_t[]){hash, more}, 2 * sizeof(uint64_t));
}

/* ---- The site ------------------------------------------------------------------------------ */

uint64_t worker_now_ms(void)
{
    return rig.now_ms;
}

void router_declare(struct worker *worker, struct declare_request *request)
{
    (void)worker;
    CHECK(rig.declare_count < 2 * INGEST_AHEAD_MAX);
    rig.declares[rig.declare_count++] = request;
}

enum err router_learn_types(struct worker *worker, const struct declare_request *request)
{
    static struct message_declare message;
    enum err err = message_get_lookup(request->message.data, request->message.size, &message);

    for (uint32_t i = 0; err == ERR_OK && i < message.count; i++)
        if (schema_map_find(&worker->schema, message.table_key, message.fields[i].name) == 0)
            err = schema_map_add(&worker->schema, message.table_key, message.fields[i].name,
                                 message.fields[i].type);
    return err;
}

void router_free_declare(struct declare_request *request)
{
    bytes_fini(&request->message);
    free(request);
}

void router_free_write(struct write_request *request)
{
    buf_unref(request->entry);
    free(request->ids);
    free(request);
}

/* The ingest gives its own time to a row without one, so all such times count as the same. */
static inline void rig_store_row(uint64_t key, int64_t time_ns, uint64_t values)
{
    bool is_stamp =
        time_ns > rig.began_ns - 2 * (int64_t)NS_PER_S && time_ns < clk_wall_ns() + 1000;
    uint64_t place = rig_mix(key, is_stamp ? 0 : (uint64_t)time_ns);
    uint32_t at = 0;

    if (is_stamp) {
        rig.outcome.rows += rig_mix(place, values);
        return;
    }
    while (at < rig.point_count && rig.points[at].place != place)
        at++;
    if (at == rig.point_count) {
        rig.points[rig.point_count].place = place;
        rig.points[rig.point_count++].values = place;
    }
    rig.points[at].values = rig_mix(rig.points[at].values, values);
}

static inline void rig_store_section(struct block *block, uint32_t at, const uint32_t *ids)
{
    static uint64_t values[RIG_ROWS_MAX], hashes[RIG_ROWS_MAX];
    static uint32_t places[RIG_ROWS_MAX], counts[RIG_ROWS_MAX];
    static int64_t times_ns[RIG_ROWS_MAX];
    static uint8_t present[RIG_ROWS_MAX];
    const struct block_section *section = block_section(block, at);

    CHECK(section->rows <= RIG_ROWS_MAX);
    CHECK(block_read_runs(block, at, places, counts) == ERR_OK);
    CHECK(block_read_times(block, at, times_ns) == ERR_OK);
    memset(hashes, 0, section->rows * sizeof *hashes);
    for (uint32_t f = 0; f < section->fields; f++) {
        const struct block_field *field = block_field(block, at, f);
        uint64_t name = key_hash(field->name.data, field->name.size) + field->type;
        const char *strings;

        CHECK(block_read_field(block, at, f, present, values, &strings) == ERR_OK);
        for (uint32_t row = 0; row < section->rows; row++)
            if (present[row]) /* Of a string, only the size is independent of the block. */
                hashes[row] +=
                    rig_mix(name, field->type == FIELD_STRING ? column_string_size(values[row])
                                                              : values[row]);
    }
    for (uint32_t run = 0, row = 0; run < section->runs; run++)
        for (uint32_t end = row + counts[run]; row < end; row++)
            rig_store_row(rig.keys[ids[places[run]]], times_ns[row], hashes[row]);
    rig.outcome.stored += section->rows;
}

static inline uint32_t rig_id_of(const char *key, size_t size)
{
    uint32_t id = 0;

    CHECK(rig.key_count < RIG_ROWS_MAX);
    rig.keys[rig.key_count] = key_hash(key, size);
    while (rig.keys[id] != rig.keys[rig.key_count])
        id++;
    rig.key_count += id == rig.key_count;
    return id;
}

void router_write(struct worker *worker, struct write_request *request)
{
    static uint32_t ids[RIG_ROWS_MAX];
    struct block_view view;
    struct block *block;
    const char *key;
    size_t size, at = 0;
    uint32_t count = 0;

    (void)worker;
    CHECK(block_view(request->entry->bytes + sizeof(struct entry_header),
                     request->entry->size - sizeof(struct entry_header), true, &view) == ERR_OK);
    for (; count < view.header.known; count++)
        ids[count] = block_view_id(&view, count);
    while (block_view_next_key(&view, &at, &key, &size))
        ids[count++] = rig_id_of(key, size);
    if (view.header.rows > 0) {
        CHECK(block_load(&view, &block) == ERR_OK);
        for (uint32_t i = 0; i < block_sections(block); i++)
            rig_store_section(block, i, ids);
        block_free(block);
    }
    if (rig.gives_ids && view.header.fresh > 0) {
        request->id_count = view.header.fresh;
        request->ids = malloc(request->id_count * sizeof *ids);
        CHECK(request->ids != NULL);
        memcpy(request->ids, ids + view.header.known, request->id_count * sizeof *ids);
    }
    request->route.done(&request->route);
}

static inline void rig_settle(void)
{
    for (unsigned turn = 0; parts_have_writes(&rig.worker.parts); turn++) {
        CHECK(turn < 100000);
        rig.now_ms++;
        parts_flush(&rig.worker.parts);
        for (uint32_t i = 0; i < rig.declare_count; i++)
            rig.declares[i]->route.done(&rig.declares[i]->route);
        rig.declare_count = 0;
    }
}

/* ---- The client ---------------------------------------------------------------------------- */

/* The size of the next run or piece. */
static inline uint32_t rig_cut(uint32_t most)
{
    rig.cuts = rig_mix(rig.cuts, 1);
    return 1 + (uint32_t)(rig.cuts >> 8) % (rig.cuts % 4 == 0 ? min_u32(most, 3) : most);
}

static inline void rig_note_error(uint32_t number, enum err code, const char *text)
{
    rig.outcome.responses += rig_mix(rig_mix(number, code), key_hash(text, strlen(text)));
}

static inline void rig_message_rejected(struct decode_messages *rows, uint32_t at, enum err code,
                                        uint32_t retry_ms)
{
    (void)rows;
    CHECK(retry_ms == 0);
    rig_note_error(rig.first_message + at, code, err_detail());
    rig.outcome.rejected++;
}

static inline void rig_done(void *is_lines, const struct ingest_result *result)
{
    CHECK(result->code == ERR_OK || rig.may_fail);
    rig.outcome.failure = result->code;
    for (uint32_t i = 0; is_lines != NULL && i < result->error_count; i++)
        rig_note_error(result->errors[i].line, result->errors[i].code, result->errors[i].text);
    rig.outcome.rejected += is_lines != NULL ? (uint32_t)result->rejected : 0;
}

static inline struct ingest_options rig_options(bool is_lines)
{
    bool guesses = is_lines && (rig.manner & RIG_GUESSED) != 0;

    return (struct ingest_options){.database = "db",
                                   .time_unit_ns = guesses                    ? LINE_TIME_GUESSED
                                                   : rig.manner & RIG_SECONDS ? NS_PER_S
                                                                              : 1,
                                   .v3 = guesses,
                                   .has_encoding = true,
                                   .encoding =
                                       rig.manner & RIG_LATIN1 ? ENCODING_LATIN1 : ENCODING_UTF8};
}

/* A copy of exactly this size, so that reading outside of it is an error. */
static inline struct slice rig_copy(struct slice text)
{
    char *copy = malloc(text.size + (text.size == 0));

    CHECK(copy != NULL);
    return (struct slice){memcpy(copy, text.data, text.size), text.size};
}

/* Append a line to a payload of binary rows, if it can be in there. */
static inline bool rig_append_binary(struct slice line, struct binary_rows *rows, uint8_t *values)
{
    static struct line row;
    struct binary_row *own = &rows->rows[rows->count];
    struct line_parser parser;
    bool fits;

    line_parser_init(&parser, rig_options(false).time_unit_ns);
    line_parser_feed(&parser, line.data, line.size, 0);
    fits = line_parser_next(&parser, &row) == ERR_OK && parser.scratch == NULL &&
           parser.converted.data == NULL && row.has_time && row.field_count <= 4 &&
           row.head.data == line.data && (rows->count == 0 || row.field_count == rows->field_count);
    for (uint32_t f = 0; fits && f < row.field_count; f++) {
        if (rows->count == 0)
            rows->fields[f] = (struct binary_field){row.fields[f].name, row.fields[f].type};
        fits = row.fields[f].type != FIELD_STRING && row.fields[f].type == rows->fields[f].type &&
               slice_equal(row.fields[f].name, rows->fields[f].name);
        for (size_t i = 0; i < row.fields[f].name.size; i++)
            fits &= (unsigned char)row.fields[f].name.data[i] >= ' ';
        (void)binary_rows_put_value(values + f * sizeof(uint64_t), row.fields[f].bits);
    }
    if (fits) {
        *own = (struct binary_row){row.head, row.time_ns / parser.time_unit_ns, values};
        rows->field_count = row.field_count;
        rows->count++;
    }
    line_parser_fini(&parser);
    return fits;
}

/* Add the first of these lines as one frame of binary rows. Returns how many it has. */
static inline uint32_t rig_add_binary(struct ingest_request *request, const struct slice *lines,
                                      uint32_t count)
{
    static uint8_t values[BINARY_ROWS_MAX][4 * sizeof(uint64_t)];
    static struct binary_rows rows;
    struct bytes payload = {0};
    size_t shared;

    for (rows.count = 0; rows.count < count;)
        if (!rig_append_binary(lines[rows.count], &rows, values[rows.count]))
            break;
    if (rows.count == 0)
        return decode_messages_add(request, lines, 1);
    shared = rig_cut((uint32_t)rows.rows->suffix.size + 1) - 1;
    for (uint32_t i = 1; i < rows.count; i++)
        while (shared > rows.rows[i].suffix.size || memcmp(lines->data, lines[i].data, shared) != 0)
            shared--;
    binary_rows_put_header(&payload, rows.count, (struct slice){lines->data, shared}, rows.fields,
                           rows.field_count);
    for (uint32_t i = 0; i < rows.count; i++) {
        struct slice suffix = {lines[i].data + shared, rows.rows[i].suffix.size - shared};
        uint8_t *out = bytes_add(&payload, suffix.size + BINARY_ROW_EXTRA_MAX);

        CHECK(out != NULL);
        out =
            binary_rows_put_row(out, suffix, rows.rows[i].time, i > 0 ? rows.rows[i - 1].time : 0);
        payload.size = (size_t)(out - payload.data);
        bytes_put(&payload, values[i], rows.field_count * sizeof(uint64_t));
    }
    CHECK(binary_rows_get(payload.data, payload.size, &rows) == ERR_OK);
    count = decode_messages_add_binary(request, &rows, 0, rows.count);
    bytes_fini(&payload);
    return count;
}

static inline void rig_send_request(const struct slice *lines, uint32_t count, bool is_binary)
{
    struct ingest_options options = rig_options(false);
    struct ingest_request *request;

    rig.messages = (struct decode_messages){.rejected = rig_message_rejected};
    CHECK(decode_messages_begin(ingest_of(&rig.worker), &options, &rig.messages, rig_done, NULL,
                                &request) == ERR_OK);
    for (uint32_t at = 0, added; at < count; at += added) {
        uint32_t some = rig.gives_ids ? rig_cut(count - at) : 1;

        added = is_binary ? rig_add_binary(request, lines + at, some)
                          : decode_messages_add(request, lines + at, some);
        CHECK(added > 0);
    }
    decode_messages_end(request);
    rig_settle();
    CHECK(rig.messages.placed == count);
}

static inline void rig_send_messages(struct slice text, bool is_binary)
{
    static struct slice lines[RIG_ROWS_MAX];
    uint32_t count = 0;

    for (size_t size; text.size > 0; text.data += size, text.size -= size) {
        const char *newline = memchr(text.data, '\n', text.size);

        size = newline != NULL ? (size_t)(newline + 1 - text.data) : text.size;
        lines[count] = rig_copy((struct slice){text.data, size - (newline && count % 3 == 0)});
        count++;
    }
    for (uint32_t at = 0, some; at < count; at += some) {
        some = rig_cut(min_u32(count - at, DECODE_MESSAGES_MAX));
        rig.first_message = at;
        rig_send_request(lines + at, some, is_binary);
    }
    while (count > 0)
        free((void *)(uintptr_t)lines[--count].data);
}

static inline void rig_send_pieces(struct slice text, ingest_begin_fn begin)
{
    struct ingest_options options = rig_options(true);
    struct ingest_request *request;

    CHECK(begin(ingest_of(&rig.worker), &options, rig_done, &rig, &request) == ERR_OK);
    do {
        size_t size = rig.gives_ids && text.size > 0 ? rig_cut((uint32_t)text.size) : text.size;
        struct slice piece = rig_copy((struct slice){text.data, size});

        ingest_input(request, piece.data, size, size == text.size);
        free((void *)(uintptr_t)piece.data);
        text = (struct slice){text.data + size, text.size - size};
    } while (text.size > 0);
    rig_settle();
}

/* ---- Comparing ----------------------------------------------------------------------------- */

static inline void rig_open(unsigned manner, uint64_t cuts, bool gives_ids)
{
    static int64_t cutoffs_ns[] = {INT64_MIN, 1000, 2000 * (int64_t)NS_PER_S};
    struct options *options = &rig.node.options;

    rig.node.shards = 3;
    rig.node.server = rig.node.worker_count = 1;
    rig.worker = (struct worker){.node = &rig.node};
    rig.began_ns = clk_wall_ns();
    rig.gives_ids = gives_ids;
    rig.manner = manner;
    rig.cuts = cuts;
    rig.key_count = rig.point_count = 0;
    rig.outcome = (struct rig_outcome){0};
    options->limits.inflight_bytes = 64 << 20;
    options->limits.body_bytes = 1 << 20;
    options->limits.line_bytes = manner & RIG_SHORT_LINES ? RIG_LINE_BYTES : 1 << 16;
    options->limits.future_ms = manner & RIG_TIME_LIMITS ? 1000 : 0;
    CHECK(ingest_open(&rig.worker) == ERR_OK);
    CHECK(schema_map_set_database(&rig.worker.schema, slice_from_text("db"),
                                  &(struct schema_database){0}) == ERR_OK);
    rig.worker.schema.databases->cutoffs_ns = manner & RIG_TIME_LIMITS ? cutoffs_ns : NULL;
}

static inline struct rig_outcome rig_store(struct slice text, enum rig_way way, unsigned manner,
                                           uint64_t cuts, bool gives_ids)
{
    rig_open(manner, cuts, gives_ids);
    rig.may_fail = way == RIG_BLOCKS;
    for (unsigned round = 1; round <= RIG_ROUNDS; round++) {
        rig.worker.schema.forgets += round == RIG_ROUNDS && (manner & RIG_FORGETS) != 0;
        if (way == RIG_LINES || way == RIG_BLOCKS)
            rig_send_pieces(text, way == RIG_LINES ? decode_lines_begin : decode_blocks_begin);
        else
            rig_send_messages(text, way == RIG_BINARY);
    }
    for (uint32_t i = 0; i < rig.point_count; i++)
        rig.outcome.rows += rig.points[i].values;
    parts_free(&rig.worker.parts);
    rig.worker.schema.databases->cutoffs_ns = NULL;
    schema_map_fini(&rig.worker.schema);
    return rig.outcome;
}

static inline bool rig_is_same(struct rig_outcome a, struct rig_outcome b)
{
    return a.rows == b.rows && a.responses == b.responses && a.stored == b.stored &&
           a.rejected == b.rejected && a.failure == b.failure;
}

/** Returns the way that differs from its reference, or NULL. The text has at most RIG_ROWS_MAX
 * bytes. */
static inline const char *rig_compare(struct slice text, unsigned manner, uint64_t cuts)
{
    struct rig_outcome parsed = rig_store(text, RIG_MESSAGES, manner, 0, false);

    if (!rig_is_same(parsed, rig_store(text, RIG_MESSAGES, manner, cuts, true)))
        return "messages";
    /* The line that a binary row stands for may have another length than the one it is from. */
    if ((manner & RIG_SHORT_LINES) == 0 &&
        !rig_is_same(parsed, rig_store(text, RIG_BINARY, manner, cuts, true)))
        return "binary rows";
    parsed = rig_store(text, RIG_LINES, manner, 0, false);
    return rig_is_same(parsed, rig_store(text, RIG_LINES, manner, cuts, true)) ? NULL : "lines";
}

#endif
