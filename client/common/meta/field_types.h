/*
 * field_types.h - a compact map from (table key, field name) to the field's type.
 *
 *     index --> tables[] --> | table key | type, size, name | type, size, name | ...
 *                                          ^-- tables with many fields have an index of offsets
 *
 * A table exists while it has a field. The order of tables and fields is unspecified. Every node
 * keeps several of these maps, so their size is limited by node/worker/names_budget.h.
 *
 * Memory    About FIELD_TYPES_TABLE_BYTES and the key for each table, and FIELD_TYPES_FIELD_BYTES
 *           and the name for each field. Removing entries returns their memory.
 * Thread    One.
 */
#ifndef CLIENT_COMMON_META_FIELD_TYPES_H
#define CLIENT_COMMON_META_FIELD_TYPES_H

#include <stdbool.h>

#include "storage/base/key_index.h"

enum { FIELD_TYPES_TABLE_BYTES = 56, FIELD_TYPES_FIELD_BYTES = 20 };

struct field_table;

/** How many names a map has, and their total length. */
struct field_totals {
    uint32_t tables, fields;
    uint64_t key_bytes, name_bytes;
    uint64_t field_key_bytes; /* The size of each field's table key, summed over all fields. */
};

/** A zeroed struct is empty and valid. */
struct field_types {
    struct field_table **tables; /* Owned: totals.tables of them. Any change may move them. */
    uint32_t capacity;
    struct key_index index;
    struct field_totals totals;
};

void field_types_fini(struct field_types *types);

/** The type of a field; 0: it is not in the map. */
unsigned field_types_find(const struct field_types *types, struct slice table_key,
                          struct slice field);
/** Add a field, unless it is in the map. ERR_NO_MEMORY: the map is unchanged. */
MUST_CHECK enum err field_types_add(struct field_types *types, struct slice table_key,
                                    struct slice field, enum field_type type);
/** Remove a field, and its table if no other field remains. It may be absent. */
void field_types_remove_field(struct field_types *types, struct slice table_key,
                              struct slice field);
/** Remove a table, which may be absent. Of the others, only the last one changes its position. */
void field_types_remove_table(struct field_types *types, struct slice table_key);

/* ---- Reading tables. Everything is borrowed until the map changes. -------------------------- */

struct field_entry {
    struct slice name;
    enum field_type type;
};

/** NULL: it is not in the map. */
const struct field_table *field_types_table(const struct field_types *types,
                                            struct slice table_key);
struct slice field_types_key(const struct field_table *table);
/** Read the next field of a table. *cursor starts at 0. False: there are no more. */
bool field_types_next(const struct field_table *table, uint32_t *cursor,
                      struct field_entry *ret_field);

#endif
