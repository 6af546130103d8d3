/*
 * audit_key.h - the names under which the audit trail is stored (node/site/audit/README.md).
 *
 *    users say          storage name                table     holds
 *    _audit             _millrace_audit             events    one row for each action
 *    _audit/refusals    _millrace_audit/refusals    logins    counts of refused logins
 *
 * A site may have had a database _audit of its own before it had a trail. So that name is only an
 * alias, which such a database hides. All checks use the storage name, and need no state.
 *
 * Thread   Any.
 */
#ifndef STORAGE_BASE_AUDIT_KEY_H
#define STORAGE_BASE_AUDIT_KEY_H

#include "storage/base/err.h"
#include "storage/base/types.h"

#define AUDIT_KEY_ALIAS    "_audit"
#define AUDIT_KEY_STORAGE  "_millrace_audit"
#define AUDIT_KEY_REFUSALS "/refusals"
#define AUDIT_KEY_EVENTS   "events"
#define AUDIT_KEY_LOGINS   "logins"

/* Only a block with producer 0 and this sequence may have rows of the trail. A node accepts no such
 * block from a client. */
#define AUDIT_KEY_SEQUENCE UINT64_C(0x5449445541524d4d)

/* The size limit of the refusals in each shard. The events have none. */
enum { AUDIT_KEY_REFUSALS_BYTES = 32 << 20 };

/** Whether a name is `database` or that of one of its retention policies. */
static inline bool audit_key_is_within(struct slice name, const char *database)
{
    return slice_starts_with(name, database) &&
           (name.size == strlen(database) || name.data[strlen(database)] == '/');
}

/** Whether a storage name is reserved for the trail. */
static inline bool audit_key_is_storage(struct slice name)
{
    return audit_key_is_within(name, AUDIT_KEY_STORAGE);
}

/** Whether a table key or a series key belongs to the trail. It may be malformed. */
bool audit_key_is_trail(struct slice key);
/** Whether one of the trail's tables has this field, of this type. */
bool audit_key_has_field(struct slice table_key, struct slice field, unsigned type);
/** Set the detail for a client that tries to change the trail, and return `code`. */
enum err audit_key_refuse(enum err code);

#endif
