/*
 * payload_pair.h - decodes each message with and without payload_cache.h, and aborts unless the
 * results and the rows are equal.
 */
#ifndef TESTS_SUPPORT_PAYLOAD_PAIR_H
#define TESTS_SUPPORT_PAYLOAD_PAIR_H

#include <stdio.h>
#include <stdlib.h>

#include "client/common/payload/payload_layout.h"
#include "client/common/payload/payload_ties.h"
#include "storage/base/check.h"

#define PAYLOAD_PAIR_START_NS INT64_C(1800000000000000000) /* 2027-01-15T08:00:00Z */

enum { PAYLOAD_PAIR_RULE_SETS = 3 };

struct payload_pair {
    struct payload *general, *cached;
    struct payload_rules *sets[PAYLOAD_PAIR_RULE_SETS]; /* The first is NULL. */
    unsigned set;                                       /* The one in force. */
    uint64_t schema;      /* It decides the types that the fields have in their tables. */
    uint64_t plain_count; /* The messages that a run would have read. */
};

static inline struct payload_pair payload_pair_open(size_t bytes_max)
{
    static const char *const texts[PAYLOAD_PAIR_RULE_SETS] = {
        NULL,
        "- {topic: 'a/{d}', table: t, tags: [id], zone: '+01:00'}\n"
        "- {topic: 'b/{_field}', types: {x: integer, y: boolean, id: string, n_x: float}}\n"
        "- {topic: 'c/#', client_tag: x, database: other}\n"
        "- {topic: 'd/{_table}', fields: [y, n, x, n.x], time: n.ts, tags: {k: y}}\n",
        "- {topic: 'a/#', types: {'*': float}, trust_time: true}\n"
        "- {topic: 'b/{x}', time: arrival, format: json}\n"
        "- {topic: 'c/#', flatten: true, time: y, tags: {k: id, l: id}}\n"
        "- {topic: 'd/1', ignore: true}\n"
        "- {topic: 'd/#', name: id}\n"};
    struct payload_pair pair = {.general = payload_new(), .cached = payload_new()};

    CHECK(pair.general != NULL && pair.cached != NULL);
    payload_cache_limit(pair.cached, bytes_max);
    for (unsigned i = 1; i < PAYLOAD_PAIR_RULE_SETS; i++)
        CHECK(payload_rules_read("rules", slice_from_text(texts[i]), "", &pair.sets[i]) == ERR_OK);
    return pair;
}

/* This also compares what the two remember of earlier messages. */
static inline void payload_pair_close(struct payload_pair *pair)
{
    const struct payload *a = pair->general, *b = pair->cached;

    CHECK(memcmp(a->uptimes, b->uptimes, sizeof a->uptimes) == 0);
    for (unsigned i = 0; i < PAYLOAD_TRAILS; i++)
        CHECK(a->trails[i].value == b->trails[i].value && a->trails[i].score == b->trails[i].score);
    payload_free(pair->general);
    payload_free(pair->cached);
    for (unsigned i = 1; i < PAYLOAD_PAIR_RULE_SETS; i++)
        payload_rules_free(pair->sets[i]);
}

static inline bool payload_pair_same_result(const struct payload_result *a,
                                            const struct payload_result *b)
{
    return a->verdict == b->verdict && a->rule == b->rule && a->row_count == b->row_count &&
           a->stamps == b->stamps && a->left_out == b->left_out &&
           a->bad_quality == b->bad_quality && a->implausible_times == b->implausible_times &&
           a->keeps_ties == b->keeps_ties && a->doubt == b->doubt &&
           strcmp(a->reason, b->reason) == 0 && strcmp(a->doubt_reason, b->doubt_reason) == 0 &&
           strcmp(a->left_out_reason, b->left_out_reason) == 0;
}

static inline bool payload_pair_same_row(const struct line *a, const struct line *b)
{
    bool same = slice_equal(a->table, b->table) && slice_equal(a->head, b->head) &&
                a->time_ns == b->time_ns && a->tag_count == b->tag_count &&
                a->field_count == b->field_count;

    for (uint32_t i = 0; same && i < a->tag_count; i++)
        same = slice_equal(a->tags[i].name, b->tags[i].name) &&
               slice_equal(a->tags[i].value, b->tags[i].value);
    for (uint32_t i = 0; same && i < a->field_count; i++) {
        const struct line_field *x = &a->fields[i], *y = &b->fields[i];

        same = slice_equal(x->name, y->name) && x->type == y->type &&
               x->is_inferred == y->is_inferred &&
               (x->type == FIELD_STRING || x->bits == y->bits) &&
               ((x->type != FIELD_STRING && !x->is_inferred) || slice_equal(x->text, y->text));
    }
    return same;
}

static inline unsigned payload_pair_type_of(void *ctx, struct slice field)
{
    const struct payload_pair *pair = ctx;

    return (unsigned)((key_hash(field.data, field.size) + pair->schema) % FIELD_TYPE_END);
}

/* The memo gets the hash of the head, so that one which outlives its series is noticed. */
static inline bool payload_pair_same_at(struct payload_pair *pair, uint32_t at, int64_t arrival_ns,
                                        struct payload_memo *memo)
{
    static struct line a, b;

    payload_row(pair->general, at, arrival_ns, &a);
    payload_row(pair->cached, at, arrival_ns, &b);
    if (memo != NULL && !memo->is_set)
        *memo =
            (struct payload_memo){.is_set = true, .series_tag = key_hash(a.head.data, a.head.size)};
    return (memo == NULL || memo->series_tag == key_hash(a.head.data, a.head.size)) &&
           payload_pair_same_row(&a, &b) &&
           payload_row_has_time(pair->general, at) == payload_row_has_time(pair->cached, at) &&
           payload_ties_concern(pair->general, at) == payload_ties_concern(pair->cached, at) &&
           payload_retype(pair->general, &a, payload_pair_type_of, NULL, pair) ==
               payload_retype(pair->cached, &b, payload_pair_type_of, NULL, pair) &&
           payload_pair_same_row(&a, &b);
}

/* Whether the row that a run would read from a plain layout, if any, is all that the general
 * decoder has just found. It must be called before the cache sees the message. */
static inline bool payload_pair_same_plain(struct payload_pair *pair,
                                           const struct payload_message *message,
                                           const struct payload_result *result)
{
    static struct line a, b;
    struct payload_known known;
    struct payload_plain plain;

    payload_cache_find_run(pair->cached, pair->sets[pair->set], &message->topic, 1, &known);
    if (message->is_will || message->content != PAYLOAD_CONTENT_UNKNOWN || known.layout == NULL ||
        !payload_layout_is_plain(known.layout, &plain) ||
        !payload_layout_read_plain(known.layout, message->bytes, message->arrival_ns, &b))
        return true;
    pair->plain_count++;
    if (!payload_pair_same_result(result, &(struct payload_result){.verdict = PAYLOAD_ROWS,
                                                                   .rule = plain.rule,
                                                                   .row_count = 1,
                                                                   .stamps = !plain.has_time,
                                                                   .keeps_ties = plain.keeps_ties,
                                                                   .reason = "",
                                                                   .left_out_reason = "",
                                                                   .doubt_reason = ""}))
        return false;
    payload_row(pair->general, 0, message->arrival_ns, &a);
    b.table = a.table;
    b.head = a.head;
    a.tag_count = 0;
    return known.memo->series_tag == key_hash(a.head.data, a.head.size) &&
           payload_pair_same_row(&a, &b) &&
           payload_row_has_time(pair->general, 0) == plain.has_time;
}

/* The copy lets a sanitizer see a read beyond the payload, or a pointer that is kept. */
static inline struct payload_result payload_pair_decode(struct payload_pair *pair,
                                                        struct payload_message message)
{
    char *copy = malloc(message.bytes.size + (message.bytes.size == 0));
    struct payload_result a, b;
    bool same;

    CHECK(copy != NULL);
    message.bytes.data = memcpy(copy, message.bytes.data, message.bytes.size);
    CHECK(payload_decode(pair->general, pair->sets[pair->set], &message, &a) == ERR_OK);
    same = payload_pair_same_plain(pair, &message, &a);
    CHECK(payload_decode(pair->cached, pair->sets[pair->set], &message, &b) == ERR_OK);
    same &= !a.has_known_layout && payload_pair_same_result(&a, &b);
    for (uint32_t at = 0; same && at < a.row_count; at++)
        same = payload_pair_same_at(pair, at, message.arrival_ns, b.memo);
    if (!same)
        (void)fprintf(stderr, "rule set %u: %.*s %.*s\n", pair->set, (int)message.topic.size,
                      message.topic.data, (int)message.bytes.size, copy);
    CHECK(same);
    free(copy);
    return b;
}

/* Returns whether the message had a known layout. */
static inline bool payload_pair_hits(struct payload_pair *pair, const char *topic, const char *text)
{
    struct payload_message message = {.topic = slice_from_text(topic),
                                      .bytes = slice_from_text(text),
                                      .client = slice_from_text("client"),
                                      .arrival_ns = PAYLOAD_PAIR_START_NS};

    return payload_pair_decode(pair, message).has_known_layout;
}

#endif
