/*
 * ties_rig.h - assigns timestamps to the rows of messages as a port does, in a mock store with one
 * table.
 *
 * The store has the numeric fields a, b and c, and replaces values as the real one does.
 */
#ifndef TESTS_SUPPORT_TIES_RIG_H
#define TESTS_SUPPORT_TIES_RIG_H

#include <stdarg.h>

#include "client/common/payload/payload_history.h"
#include "tests/support/payload_rig.h"

#define SECOND INT64_C(1000000000)
#define T      (INT64_C(1799999000) * SECOND) /* Before the rig's arrival. */

enum { FIELDS = 3, STORE_ROWS_MAX = 20000 };

struct stored_row {
    char topic[8];
    int64_t time_ns;
    bool has_more_tags;
    double values[FIELDS]; /* 0 means that the field has no value. */
};

static struct {
    struct payload_ties_source source;
    struct stored_row rows[STORE_ROWS_MAX]; /* Sorted by time. */
    uint32_t count, reads;
    enum err refusal; /* The error with which reads fail. */
    struct columns columns;
} store;

/** Discard all state that is not in the store. */
static inline void restart(size_t bytes_max)
{
    payload_ties_free(store.source.ties);
    store.source = payload_ties_begin(payload_ties_new(bytes_max), rig.arrival_ns);
    cr_assert_not_null(store.source.ties);
}

static inline void reconnect(void)
{
    store.source = payload_ties_begin(store.source.ties, rig.arrival_ns);
}

static inline void store_open(void)
{
    rig_open();
    restart(1 << 24);
}

static inline void store_close(void)
{
    payload_ties_free(store.source.ties);
    columns_fini(&store.columns);
    rig_close();
}

static inline void add_stored_row(const struct stored_row *row)
{
    struct columns *columns = &store.columns;

    cr_assert_eq(columns_row(columns), ERR_OK);
    columns_set(columns, 0, (uint64_t)row->time_ns);
    for (uint32_t tag = 1; tag <= 1u + row->has_more_tags; tag++)
        cr_assert_eq(columns_set_string(columns, tag, row->topic, strlen(row->topic)), ERR_OK);
    for (int i = 0; i < FIELDS; i++) {
        if (row->values[i] != 0 && columns_set_field(columns, (char[]){(char)('a' + i), 0},
                                                     FIELD_INT, (uint64_t)row->values[i]) != ERR_OK)
            cr_assert_fail();
    }
}

static inline enum err read_store(void *ctx, const struct query *query, const struct columns **ret)
{
    static const char *const names[] = {"time", "topic", "more"};
    uint32_t at;

    (void)ctx;
    store.reads++;
    columns_fini(&store.columns);
    for (int i = 0; i < 3; i++)
        cr_assert_eq(columns_column(&store.columns, slice_from_text(names[i]),
                                    i == 0 ? COLUMN_TIME : COLUMN_TAG,
                                    i == 0 ? FIELD_INT : FIELD_STRING, &at),
                     ERR_OK);
    for (const struct stored_row *row = store.rows; row < store.rows + store.count; row++) {
        if (row->time_ns >= query->from_ns && row->time_ns < query->to_ns &&
            (query->where_count == 0 || strcmp(row->topic, query->where[0].value) == 0) &&
            (query->limit == 0 || store.columns.rows < query->limit))
            add_stored_row(row);
    }
    *ret = &store.columns;
    return store.refusal;
}

static inline struct stored_row *find_or_add(const char *topic, int64_t time_ns)
{
    uint32_t at = store.count;

    for (; at > 0 && store.rows[at - 1].time_ns >= time_ns; at--) {
        struct stored_row *row = &store.rows[at - 1];

        if (row->time_ns == time_ns && strcmp(row->topic, topic) == 0 && !row->has_more_tags)
            return row;
    }
    cr_assert_lt(store.count, STORE_ROWS_MAX);
    memmove(&store.rows[at + 1], &store.rows[at], (store.count++ - at) * sizeof *store.rows);
    store.rows[at] = (struct stored_row){.time_ns = time_ns};
    (void)snprintf(store.rows[at].topic, sizeof store.rows[at].topic, "%s", topic);
    return &store.rows[at];
}

/** Store a message, and return the time of its last row. */
static inline int64_t send_text(const char *topic, const char *text)
{
    cr_assert_eq(decode_bytes(topic, slice_from_text(text)), PAYLOAD_ROWS);
    for (uint32_t at = 0; at < rig.result.row_count; at++) {
        struct payload_history_row row = {rig.payload, at, {"db", 2}, rig.arrival_ns, &rig.row};
        struct stored_row *stored;

        payload_row(rig.payload, at, rig.arrival_ns, &rig.row);
        if (payload_history_place(&store.source, &row, read_store, NULL) != ERR_OK)
            cr_assert_fail();
        stored = find_or_add(topic, rig.row.time_ns);
        for (const struct line_field *field = rig.row.fields;
             field < rig.row.fields + rig.row.field_count; field++)
            stored->values[field->name.data[0] - 'a'] = float_from_bits(field->bits);
    }
    return rig.row.time_ns;
}

/** Store a message for T + `second`, and return by how many ns its row has moved. */
static inline __attribute__((format(printf, 3, 4))) int64_t
send_at(const char *topic, int64_t second, const char *fields, ...)
{
    static char text[128]; /* rig.row borrows its names from this. */
    int size = snprintf(text, sizeof text, "{\"ts\":%" PRId64 ",", T / SECOND + second);
    va_list arguments;

    va_start(arguments, fields);
    size += vsnprintf(text + size, sizeof text - (size_t)size - 1, fields, arguments);
    va_end(arguments);
    memcpy(text + size, "}", 2);
    return send_text(topic, text) - T - second * SECOND;
}

/** The history that a row at T + `second` would need. The caller frees it. */
static inline struct payload_history *history_at(const char *topic, int64_t second,
                                                 enum payload_ties_verdict verdict)
{
    struct payload_history_row row = {rig.payload, 0, {"db", 2}, rig.arrival_ns, &rig.row};
    char text[64];

    (void)snprintf(text, sizeof text, "{\"ts\":%" PRId64 ",\"a\":1}", T / SECOND + second);
    cr_assert_eq(decode_bytes(topic, slice_from_text(text)), PAYLOAD_ROWS);
    payload_row(rig.payload, 0, rig.arrival_ns, &rig.row);
    return payload_history_new(&store.source, &row, verdict);
}

#endif
