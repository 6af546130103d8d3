/*
 * statement.h - text queries over the native protocol: the request, and the items of its response.
 *
 *     client   INFLUXQL        INFLUXQL_MORE         INFLUXQL_MORE
 *     node            PART                   PART ...              PART (last)
 *
 *     response = { result }        result = { shape }, { series }, { WARNING }, RESULT
 *     shape    = SHAPE, { TYPE }
 *     series   = SERIES, { TAG }, { COLUMN }, { a cell for each column | BLOCK | ENCODED }
 *
 * A shape announces the tags and columns of all series of its result, and their types, so that a
 * reader can fix its schema before the first row. If there are several shapes, the last one
 * applies. Only a SELECT or a PromQL query has one, and only if the request names its language.
 *
 * A part is a byte of flags, perhaps a place, and complete items. A *place* is opaque to the
 * client, which can send it to any node to get the parts that would have followed.
 * docs/internals/protocol.md has the encoding.
 *
 * Owner   Texts are borrowed from the bytes that were decoded.
 * Thread  Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_STATEMENT_H
#define CLIENT_COMMON_PROTOCOL_STATEMENT_H

#include "storage/base/bytes.h"
#include "storage/base/err.h"
#include "storage/base/types.h"

/* These numbers are part of the protocol. */
enum statement_language {
    STATEMENT_INFLUXQL = 1,
    STATEMENT_PROMQL = 2,
};

struct statement {
    struct slice database, text; /* Without NUL. */
    uint32_t consistency;        /* As in struct query. */
    bool may_change;             /* If false, the request may be retried on any node. */
    uint32_t language;
    struct slice params;               /* InfluxQL: JSON, or empty. */
    int64_t start_ns, end_ns, step_ns; /* PromQL. A step of 0 is an instant query. */
    uint64_t lookback_ms;              /* PromQL. 0: the node's. */
    struct slice place;                /* InfluxQL: where to resume, or empty. */
};

enum statement_flags {
    STATEMENT_LAST = 1,    /* No part follows. */
    STATEMENT_CHANGES = 2, /* Nothing has run, since a statement needs `may_change`. */
    STATEMENT_PLACE = 4,   /* A string with the place after this part precedes its items. */
};

/* These numbers are part of the protocol. Those of enum field_type lie between the first two. */
enum statement_kind {
    STATEMENT_NULL = 0,
    STATEMENT_TIME = 15, /* The last kind that is a cell. */
    STATEMENT_SERIES = 16,
    STATEMENT_TAG = 17,
    STATEMENT_COLUMN = 18,
    STATEMENT_WARNING = 19,
    STATEMENT_RESULT = 20,
    STATEMENT_SHAPE = 21, /* `bits` is 1 if its series may belong to several tables. */
    /* A name. `bits` is STATEMENT_TAG for a tag of the series. For a column it is the kind of its
     * cells, STATEMENT_TAG_COLUMN, or 0 if unknown. A number may still have another kind: a sum
     * that exceeds 64 bits is a float. */
    STATEMENT_TYPE = 22,
    STATEMENT_TAG_COLUMN = 23, /* Not an item: a selected tag, whose cells are strings. */
    STATEMENT_BLOCK = 24,      /* `bits` rows, whose columns are in `text` (statement_block.h). */
    STATEMENT_ENCODED = 25,    /* The same, with encoded columns. */
};

struct statement_item {
    uint32_t kind;
    int32_t offset_s;  /* For a time, how far its zone is ahead of UTC. */
    uint64_t bits;     /* A number as in struct column, a time in ns, the code of a result. */
    struct slice name; /* Of a series, tag or column. */
    struct slice text; /* A string, the value of a tag, a warning, the error of a result. */
};

void statement_put(const struct statement *statement, struct bytes *out);
/** ERR_INVALID. */
MUST_CHECK enum err statement_get(const void *bytes, size_t size, struct statement *ret_statement);

void statement_put_item(const struct statement_item *item, struct bytes *out);
/** Read the next item. Returns ERR_END after the last one, or ERR_INVALID. */
MUST_CHECK enum err statement_get_item(struct reader *reader, struct statement_item *ret_item);

/* ---- Writing cells into reserved space. Each returns the end of what it wrote. -------------- */

enum { STATEMENT_CELL_MAX = 13 }; /* Bytes of a cell, apart from its text. */

static inline uint8_t *statement_write_number(uint8_t *at, unsigned kind, uint64_t bits)
{
    *at = (uint8_t)kind;
    memcpy(at + 1, &bits, sizeof bits);
    return at + 1 + sizeof bits;
}

static inline uint8_t *statement_write_time(uint8_t *at, uint64_t bits, int32_t offset_s)
{
    at = statement_write_number(at, STATEMENT_TIME, bits);
    memcpy(at, &offset_s, sizeof offset_s);
    return at + sizeof offset_s;
}

static inline uint8_t *statement_write_text(uint8_t *at, struct slice text)
{
    size_t size = text.size;

    for (*at++ = FIELD_STRING; size >= 0x80; size >>= 7)
        *at++ = (uint8_t)(size | 0x80);
    *at++ = (uint8_t)size;
    if (text.size > 0)
        memcpy(at, text.data, text.size);
    return at + text.size;
}

#endif
