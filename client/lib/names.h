/*
 * names.h - what a client has named so far: tables, their fields and types, and series.
 *
 * Names are kept for the client's life, so a row refers to them by numbers and pointers, and they
 * are compared only once. There are few tables and fields, but perhaps millions of series. Each
 * takes 33 bytes, its key and its part of an index.
 *
 * Thread   The caller's. Series, keys and the names of fields never move, and the thread of io.h
 *          reads them. It stores `id` of a series when the first block with that series is
 *          answered. `batch` and `place` are under the lock of rows.h.
 */
#ifndef CLIENT_LIB_NAMES_H
#define CLIENT_LIB_NAMES_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "storage/base/key_index.h"
#include "storage/base/types.h"
#include "storage/block/block.h"

/* Fields of one table: as many as a site has in total. Only a row is limited to FIELD_COUNT_MAX. */
enum { NAMES_FIELDS_MAX = 1 << 20 };

struct field {
    char *name; /* Owned, NUL-terminated. */
    size_t size;
    enum field_type type;   /* The type that the site has decided; 0: it was not asked yet. */
    struct sent_type *sent; /* Borrowed (sent_types.h); NULL: it never had a conflict. */
};

enum { NAMES_LOOKUPS = 8 };

struct table {
    uint8_t *key; /* Owned: the table key (types.h). */
    size_t key_size;
    struct slice name;    /* The table's name, inside of `key`. */
    struct field *fields; /* Owned. In the order in which they were first used. */
    uint32_t field_count, field_capacity;
    /* Place of the field to try next, since rows tend to name the same fields in the same order. */
    uint32_t guess;
    struct key_index by_name;
    uint64_t doubted_ns; /* When the types were last asked for again, after a conflict; 0: never. */
    uint64_t lookups[NAMES_LOOKUPS]; /* Hashes of recent ones: see client_declare_look_up(). */
};

struct series {
    /* For names_id(): a generation in the high half, and the ID of that generation in the low one.
     * Relaxed, since no other data depends on it. */
    _Atomic uint64_t id;
    uint16_t shard;
    uint16_t key_size;
    uint32_t batch; /* Number of the batch in which `place` is valid (rows.c). */
    uint32_t place;
    uint32_t table;     /* Number of the table, for names_table(). */
    const uint8_t *key; /* Borrowed from the names. */
};

/** The series' ID in its shard. BLOCK_ID_NONE: none was received in this generation of the shard's
 * sender (client/common/protocol/sender.h), or the shard has forgotten it. */
static inline uint32_t names_id(const struct series *series, uint32_t generation)
{
    uint64_t id = atomic_load_explicit(&series->id, memory_order_relaxed);

    return id >> 32 == generation ? (uint32_t)id : BLOCK_ID_NONE;
}

static inline void names_set_id(struct series *series, uint32_t generation, uint32_t id)
{
    atomic_store_explicit(&series->id, (uint64_t)generation << 32 | id, memory_order_relaxed);
}

struct names;

/** Names for one database, spread over `shards`. Copies the name. ERR_INVALID: it is empty or too
 * long; ERR_NO_MEMORY. */
MUST_CHECK enum err names_new(struct slice database, uint32_t shards, struct names **ret_names);
void names_free(struct names *names); /* NULL is allowed. */

struct slice names_database(const struct names *names);
uint32_t names_series_count(const struct names *names);

/**
 * The number of a series, new or known. Tags in any order.
 *
 * Errors  ERR_INVALID: an empty name or value, a tag given twice; ERR_LIMIT: too many tags, a name
 *         too long; ERR_NO_MEMORY
 */
MUST_CHECK enum err names_series(struct names *names, struct slice table, const struct tag *tags,
                                 size_t tag_count, uint32_t *ret_series);

/** The number of a series that exists, without any check of its names. It has at most TAG_COUNT_MAX
 * tags. False: there is none. */
bool names_find_series(struct names *names, struct slice table, const struct tag *tags,
                       size_t tag_count, uint32_t *ret_series);

/** The series with this number; NULL: there is none. It never moves. */
struct series *names_series_at(struct names *names, uint32_t series);

/** The table with this number, as a series has it. Borrowed until a table is added. */
struct table *names_table(struct names *names, uint32_t table);

/** Forget the types of all fields, so that the site is asked for them again. */
void names_forget_types(struct names *names);

/** The table of a series that exists, likewise. It spares the cache miss of reading the series. */
struct table *names_table_of(struct names *names, uint32_t series);

/** The field with this NUL-terminated name; NULL: there is none. The one at place `at` is tried
 * first. Borrowed as below. */
struct field *names_known_field(struct table *table, const char *name, uint32_t at);

/** Find a field of the table. A new one is added, without a type. Borrowed until the next field is
 * added. ERR_INVALID: the name is empty; ERR_LIMIT: it is too long, or there are more than
 * NAMES_FIELDS_MAX fields; ERR_NO_MEMORY. */
MUST_CHECK enum err names_field(struct table *table, const char *name, size_t size,
                                struct field **ret_field);

#endif
