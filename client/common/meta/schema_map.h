/*
 * schema_map.h - (table, field) -> type, and databases: what the whole site has agreed on.
 *
 * The meta group's replica owns the map that counts (meta.h); every worker has a copy to look into
 * on the way of a row. A field's type holds until its table has no rows and is forgotten. A copy
 * may forget at any time: it asks again. A database that was dropped stays, marked so: its name is
 * refused until it is made again.
 *
 * Thread    One.
 * Memory    See field_types.h. The meta group's leader keeps the fields within names_budget.h, and
 *           schema_map_add() refuses more than SCHEMA_FIELDS_MAX on every node alike.
 */
#ifndef CLIENT_COMMON_META_SCHEMA_MAP_H
#define CLIENT_COMMON_META_SCHEMA_MAP_H

#include <stdbool.h>

#include "client/common/meta/field_types.h"
#include "client/common/protocol/policy.h"
#include "storage/base/attrs.h"
#include "storage/base/err.h"
#include "storage/base/key_index.h"
#include "storage/base/types.h"

/* Anything longer is probably a wrong unit. */
#define SCHEMA_RETENTION_MAX_NS (UINT64_C(36500) * 86400 * 1000000000)
#define SCHEMA_RETENTION_MIN_NS (UINT64_C(60) * 1000000000)

enum {
    SCHEMA_FIELDS_MAX = 1 << 20,
    SCHEMA_DATABASES_MAX = 4096,
    /* With dropped databases. Beyond it, the one that was dropped first gives up its place. */
    SCHEMA_RECORDS_MAX = 2 * SCHEMA_DATABASES_MAX,
};

struct schema_database {
    char *name;               /* Owned, NUL-terminated. */
    uint64_t retention_ns;    /* How long rows are kept; 0: forever. */
    uint64_t retention_bytes; /* Limit for the segments of one copy of all shards; 0: none. */
    uint64_t series_max;      /* Limit for the series of all shards together; 0: none. */
    /* The number of the last drop (drop_number.h); 0: it was never dropped. */
    uint64_t drop;
    bool dropped;   /* It was dropped, and not made again since. */
    bool is_policy; /* It was made as a retention policy (client/common/protocol/policy.h). */
    /* Its names are in `policy_names`. If the first policy was dropped, `dropped` is set too. */
    struct policy_state policies;
    /* Not shared with other nodes: */
    char *policy_names; /* Owned; may be NULL. */
    /* The index of the last command to set the retention or to raise the size limit; 0: there has
     * been none since the start. */
    uint64_t altered;
    uint64_t dropped_ms; /* When this node heard of the drop (worker_now_ms()). */
    /* Owned. For each shard, the time before which rows are refused; NULL: not known. */
    int64_t *cutoffs_ns;
};

struct schema_map {
    struct field_types fields;
    struct schema_database *databases; /* Owned. Databases keep their places. */
    uint32_t database_count;
    uint32_t dropped_count;
    struct key_index names; /* From the name of a database to its place. */
    /* Owned: the places of the databases that are not dropped, so that timers can skip the rest. */
    uint32_t *live;
    uint64_t drop_max;    /* The highest `drop` of all databases. */
    uint64_t altered_max; /* The same of `altered`. */
    uint64_t forgets;     /* How often types were forgotten. */
};

/** A zeroed struct is empty and valid. */
void schema_map_fini(struct schema_map *map);

/** Find the type of a field; 0: it has none yet. */
unsigned schema_map_find(const struct schema_map *map, struct slice table_key, struct slice field);

/** Add a field that is not there yet. ERR_LIMIT, ERR_NO_MEMORY. */
MUST_CHECK enum err schema_map_add(struct schema_map *map, struct slice table_key,
                                   struct slice field, enum field_type type);

/** Forget the types of a database, or those of a table. The other of the two is empty. */
void schema_map_forget(struct schema_map *map, struct slice database, struct slice table_key);
struct tombstone;
/** Forget the types of the tables that a delete is about. */
void schema_map_forget_deleted(struct schema_map *map, const struct tombstone *tombstone);

/* ---- Databases ----------------------------------------------------------------------------- */

/** Find a database, which may be dropped. NULL: there never was one. Borrowed until the next one is
 * set. */
const struct schema_database *schema_map_database(const struct schema_map *map, struct slice name);
/** Whether the database exists and is not dropped. */
bool schema_map_has_database(const struct schema_map *map, struct slice name);

/** How many databases are not dropped. */
static inline uint32_t schema_map_live_count(const struct schema_map *map)
{
    return map->database_count - map->dropped_count;
}
/** One of those, borrowed until the next database is set. */
static inline const struct schema_database *schema_map_live(const struct schema_map *map,
                                                            uint32_t at)
{
    return &map->databases[map->live[at]];
}

/** Whether statements can name the database: it has not been dropped, or only its first policy. */
static inline bool schema_map_is_listed(const struct schema_database *database)
{
    return database != NULL && (!database->dropped || database->policies.first_dropped);
}
/** The databases as a list to resolve names in. It borrows the map. */
struct policy_list schema_map_policies(const struct schema_map *map);

/** Add a database, or replace what is known of it. `database` has all values except the name and
 * the cutoffs. A drop clears the cutoffs. ERR_LIMIT: there are SCHEMA_RECORDS_MAX, and none is
 * dropped; ERR_NO_MEMORY. */
MUST_CHECK enum err schema_map_set_database(struct schema_map *map, struct slice name,
                                            const struct schema_database *database);
/** Add a database without retention. Does nothing if it exists or was dropped. Errors as
 * schema_map_set_database(). */
MUST_CHECK enum err schema_map_add_database(struct schema_map *map, struct slice name);

/** Refuse rows of the database before a time, in one of `shards` shards. Adds the database if it is
 * unknown. ERR_LIMIT, ERR_NO_MEMORY. */
MUST_CHECK enum err schema_map_cut(struct schema_map *map, struct slice name, uint32_t shard,
                                   uint32_t shards, int64_t cutoff_ns);

/** The time that one segment covers (seal_order.h): about a 24th of the retention. */
int64_t schema_map_window_ns(uint64_t retention_ns);

#endif
