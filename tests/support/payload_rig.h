/*
 * payload_rig.h - decodes messages, and compares their rows with line protocol.
 *
 * Tags are sorted. A timestamp that counts from the arrival is shown as @OFFSET, or not at all if
 * it is the arrival.
 */
#ifndef TESTS_SUPPORT_PAYLOAD_RIG_H
#define TESTS_SUPPORT_PAYLOAD_RIG_H

#include <criterion/criterion.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/formats/line_write.h"
#include "client/common/payload/payload.h"

static struct {
    struct payload *payload;
    struct payload_rules *rules;
    struct payload_result result;
    struct line row;
    struct bytes text;
    int64_t arrival_ns;
    struct slice client;
} rig;

static inline void rig_open(void)
{
    rig.payload = payload_new();
    rig.arrival_ns = INT64_C(1800000000000000000);
    cr_assert_not_null(rig.payload);
}

static inline void rig_close(void)
{
    payload_free(rig.payload);
    payload_rules_free(rig.rules);
    bytes_fini(&rig.text);
}

static inline void use_rules(const char *text)
{
    payload_rules_free(rig.rules);
    rig.rules = NULL;
    cr_assert_eq(payload_rules_read("rules", slice_from_text(text), "", &rig.rules), ERR_OK, "%s",
                 err_detail());
}

static inline enum payload_verdict decode_bytes(const char *topic, struct slice bytes)
{
    struct payload_message message = {.topic = slice_from_text(topic),
                                      .bytes = bytes,
                                      .arrival_ns = rig.arrival_ns,
                                      .client = rig.client};

    cr_assert_eq(payload_decode(rig.payload, rig.rules, &message, &rig.result), ERR_OK);
    return rig.result.verdict;
}

static inline int rig_compare_tags(const void *left, const void *right)
{
    return slice_compare(((const struct tag *)left)->name, ((const struct tag *)right)->name);
}

/** Append rig.row without its timestamp. */
static inline void put_row(void)
{
    struct line *row = &rig.row;
    bool fits;

    qsort(row->tags, row->tag_count, sizeof *row->tags, rig_compare_tags);
    fits = line_write_head(row->table, row->tags, row->tag_count, &rig.text);
    for (uint32_t i = 0; i < row->field_count; i++)
        fits &= line_write_field(i == 0, row->fields[i].name, row->fields[i].type,
                                 row->fields[i].bits, row->fields[i].text, &rig.text);
    cr_assert(fits);
}

/** The rows of the last message, with newlines between them, or else its verdict. */
static inline const char *rows_text(void)
{
    bytes_clear(&rig.text);
    for (uint32_t at = 0; at < rig.result.row_count; at++) {
        char time[32] = "";

        payload_row(rig.payload, at, rig.arrival_ns, &rig.row);
        bytes_put_text(&rig.text, at > 0 ? "\n" : "");
        put_row();
        if (payload_row_has_time(rig.payload, at))
            (void)snprintf(time, sizeof time, " %" PRId64, rig.row.time_ns);
        else if (rig.row.time_ns != rig.arrival_ns)
            (void)snprintf(time, sizeof time, " @%" PRId64, rig.row.time_ns - rig.arrival_ns);
        bytes_put_text(&rig.text, time);
    }
    bytes_put_text(&rig.text, rig.result.verdict == PAYLOAD_NOTHING   ? "nothing"
                              : rig.result.verdict == PAYLOAD_IGNORED ? "ignored"
                                                                      : rig.result.reason);
    bytes_put_u8(&rig.text, 0);
    return (const char *)rig.text.data;
}

static inline void expect(const char *topic, const char *payload, const char *rows)
{
    (void)decode_bytes(topic, slice_from_text(payload));
    cr_expect_str_eq(rows_text(), rows, "%s %.300s\n  gives     %.300s\n  expected  %s", topic,
                     payload, rows_text(), rows);
}

/** As expect(), with ' for " in both texts, and with the counts of lost and of bad values. A likely
 * doubt, or any about positions, counts as one that is lost, since it has the message kept too. */
static inline void expect_json(const char *topic, const char *payload, const char *rows,
                               uint32_t left_out, uint32_t bad_quality)
{
    static char texts[2][4096];

    for (unsigned i = 0; i < 2; i++) {
        cr_assert_lt(snprintf(texts[i], sizeof *texts, "%s", i == 0 ? payload : rows),
                     (int)sizeof *texts);
        for (char *at = texts[i]; (at = strchr(at, '\'')) != NULL;)
            *at = '"';
    }
    expect(topic, texts[0], texts[1]);
    cr_expect(rig.result.left_out + (rig.result.doubt == PAYLOAD_DOUBT_LIKELY ||
                                     strstr(rig.result.doubt_reason, "by position") != NULL) ==
                      left_out &&
                  rig.result.bad_quality == bad_quality,
              "%.300s\n  has %u lost and %u bad values: %s%s", payload, rig.result.left_out,
              rig.result.bad_quality, rig.result.left_out_reason, rig.result.doubt_reason);
}

static inline void expect_rejected(const char *topic, const char *payload, const char *says)
{
    cr_expect(decode_bytes(topic, slice_from_text(payload)) == PAYLOAD_REJECTED &&
                  rig.result.row_count == 0 && strstr(rig.result.reason, says) != NULL,
              "%.80s %.80s\n  gives     %.300s\n  expected  %s", topic, payload, rows_text(), says);
}

/** Returns `start`, `count` copies of `item`, and `end`. In `item`, # stands for a counter. The
 * text stays valid during one more call. */
static inline const char *repeated(const char *start, const char *item, unsigned count,
                                   const char *end)
{
    static struct bytes texts[2];
    static unsigned calls;
    struct bytes *text = &texts[calls++ % 2];

    bytes_clear(text);
    bytes_put_text(text, start);
    for (unsigned i = 0; i < count; i++) {
        for (const char *at = item; *at != '\0'; at++) {
            char part[16] = {*at};

            if (*at == '#')
                (void)snprintf(part, sizeof part, "%u", i);
            bytes_put_text(text, part);
        }
    }
    bytes_put(text, end, strlen(end) + 1);
    return (const char *)text->data;
}

#endif
