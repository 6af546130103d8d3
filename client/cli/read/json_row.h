/*
 * json_row.h - the rows of one object of JSON.
 *
 *     nested   {"time":..., "table":"cpu", "tags":{...}, "fields":{...}}         as in cli_row.h
 *              with "measurement" or "name" for "table": InfluxDB's clients, Telegraf
 *     flat     {"time":..., "host":"a", "usage":1.5}                             like a row of CSV
 *     series   {"metric":{"__name__":"up", ...}, "values":[...], "timestamps":[...]}
 *              of VictoriaMetrics: the name is the table, and the field is "value"
 *
 * Members may be in any order. null is no value. Objects and arrays among the values are flattened
 * by the decoder of MQTT payloads, so {"a":{"b":[1]}} is the field a_b_0. But a list of objects
 * with times of their own, as in {"device":"a", "data":[{"time":...}, ...]}, has one row for each,
 * which also gets the members around the list. If those have a time of their own, they are a row
 * themselves, and the list gets only their tags. Other members beside "fields" are read as in a
 * flat object. Those beside a series have no time, and are reported as left out.
 *
 * The time of a flat object is the member that is named like one, or else the first that holds one.
 *
 * Errors    As in draft.h.
 * Thread    The caller's.
 */
#ifndef CLIENT_CLI_READ_JSON_ROW_H
#define CLIENT_CLI_READ_JSON_ROW_H

#include "client/cli/read/draft.h"
#include "client/common/payload/payload.h"
#include "storage/text/json_text.h"

enum {
    JSON_ROW_MEMBERS_MAX = 2 * LINE_FIELDS_MAX,
    JSON_ROW_DEPTH_MAX = 4, /* Lists are sought this deep. */
};

struct json_row_member {
    struct slice name;
    const char *value; /* Where its value begins, or NULL if it comes from the decoder. */
    struct slice text; /* The value as it is written, or as the decoder has read it. */
    bool is_string;    /* For one from the decoder. */
    bool is_dated;     /* It belongs to an object around the list that has its own time. */
    bool is_list;      /* It has rows of its own. */
    bool used;         /* It was read as the time, the table or a list, or is omitted. */
};

/** A zeroed struct is valid. */
struct json_row {
    struct json_text json;
    struct bytes buffer; /* Owned: the strings of a record, without their escapes. */
    struct json_row_member members[JSON_ROW_MEMBERS_MAX];
    uint32_t count;
    uint64_t arrays; /* The number of open arrays around the objects. */
    /* Owned: the first database that a row has named. Others are rejected. */
    struct bytes database;
    struct bytes time_name; /* Owned: the member that had the last row's time. */
    bool has_time_name;
    struct bytes joined; /* Owned: the row's time, if --time gives it several members. */
    struct json_row_level {
        struct bytes guess;  /* Owned: the member that is taken for the time, or empty. */
        bool has_named_time; /* A row of the text has a member that is named like a time. */
    } levels[JSON_ROW_DEPTH_MAX + 1]; /* By the depth of the rows. */

    /* Owned, and made when they are first needed. */
    struct payload *decoder;
    struct payload_rules *rules;
    struct line *decoded;
    struct bytes nested;  /* The decoder's input. */
    bool is_nested_dated; /* That of the last member in it. */
};

void json_row_fini(struct json_row *rows);
/** Return to the start of a text. `is_new` is false after its survey. */
void json_row_rewind(struct json_row *rows, bool is_new);
/** Read a record of cutter_json(). */
MUST_CHECK enum err json_row_read(struct json_row *rows, struct draft *draft, struct slice record);

#endif
