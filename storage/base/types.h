/*
 * types.h - the data model that every layer shares: types of values, keys of tables and series.
 *
 * TABLE KEY   varint size, database; varint size, table. Names are bytes, compared as bytes.
 * SERIES KEY  The table key, then for each tag, in ascending order of name:
 *             varint size, name; varint size, value. So a series key starts with its table key,
 *             nothing in it is escaped, and equal series have equal bytes.
 * SHARD       XXH3-64 of the series key, scaled: shard = (high 32 bits * shards) >> 32.
 *             Group 0 is the meta group (schema, databases); shard S is group S + 1.
 */
#ifndef STORAGE_BASE_TYPES_H
#define STORAGE_BASE_TYPES_H

#include <stddef.h>
#include <stdint.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"
#include "storage/base/slice.h"

/* The numbers are stored and sent: append only. */
enum field_type {
    FIELD_FLOAT = 1, /* float64, as its bit pattern */
    FIELD_INT = 2,   /* int64 */
    FIELD_UINT = 3,  /* uint64 */
    FIELD_BOOL = 4,  /* 0 or 1 */
    FIELD_STRING = 5,
    FIELD_TYPE_END
};

/** "float", "integer", "unsigned", "boolean", "string"; "unknown" for anything else. Static. */
const char *field_type_name(unsigned type);

static inline bool field_type_is_number(unsigned type)
{
    return type == FIELD_FLOAT || type == FIELD_INT || type == FIELD_UINT;
}

/** The float that has this bit pattern. */
static inline double float_from_bits(uint64_t bits)
{
    double value;

    memcpy(&value, &bits, sizeof value);
    return value;
}

static inline uint64_t float_to_bits(double value)
{
    uint64_t bits;

    memcpy(&bits, &value, sizeof bits);
    return bits;
}

enum {
    KEY_SIZE_MAX = 16 * 1024, /* Bytes of a series key. */
    NAME_SIZE_MAX = 1024,     /* Bytes of a database, table, tag or field name. */
    /* Bytes of a tag value, which also has to fit into its key. */
    TAG_VALUE_SIZE_MAX = KEY_SIZE_MAX,
    TAG_COUNT_MAX = 64,
    FIELD_COUNT_MAX = 1024, /* Fields of one table in one block. */
};

/** XXH3-64 of the key's bytes. */
uint64_t key_hash(const void *key, size_t size);

/** The shard, 0 to shards - 1, of a key with this hash. */
static inline uint32_t key_shard(uint64_t hash, uint32_t shards)
{
    return (uint32_t)(((hash >> 32) * shards) >> 32);
}

struct tag {
    struct slice name;
    struct slice value;
};

/**
 * Write a series key. The tags may be in any order; there are at most TAG_COUNT_MAX.
 *
 * Returns its size. 0: two tags have the same name, or the key does not fit into `room` bytes. Give
 * KEY_SIZE_MAX bytes, because no longer key is allowed.
 */
size_t key_write(struct slice database, struct slice table, const struct tag *tags,
                 size_t tag_count, void *out, size_t room);

/** Write a table key. Returns its size, 0 if `room` is too small. */
size_t key_write_table(struct slice database, struct slice table, void *out, size_t room);

/** How many bytes at the start of a series key are its table key. */
size_t key_table_size(const void *key, size_t size);

/** Whether `key` is a table key: two names that are not empty, and nothing after them. */
bool key_is_table(struct slice key);

/** The parts of a series key, borrowed from it. */
struct key_parts {
    struct slice database;
    struct slice table;
    size_t table_key_size; /* Bytes at the key's start that are its table key. */
    size_t tag_count;
    struct tag tags[TAG_COUNT_MAX];
};

/**
 * Take a key apart and check all of it: tags are sorted, sizes are within the limits and spelled as
 * short as possible, no bytes are left over. Returns 0, or -1 with *ret_parts undefined.
 */
int key_parse(const void *key, size_t size, struct key_parts *ret_parts);

/** The value of a tag, borrowed from the key; "" if the series does not have it. */
struct slice key_tag(const struct key_parts *parts, const char *name);

#endif
