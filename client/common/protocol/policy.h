/*
 * policy.h - retention policies, and the names under which their rows are stored.
 *
 * Shards know nothing of policies. Each policy is stored as a database, under its *storage name*:
 *
 *     policy                           storage name
 *     the first one of d               d              its record has the policy's name
 *     any other policy r of d          d/r            its record has the mark
 *
 * Rows never move, so a storage name never changes. The names that users give are resolved: "d" is
 * the default policy of d, and "d/r" is policy r, wherever they are stored. The record of d says
 * which policy is the default. A policy's own name has no slash; that of its database may have
 * some.
 *
 * MARK     In requests, log entries and meta.mrc, a database that was created as a policy has a 'P'
 *          in the highest byte of its retention size. Older releases keep that as a limit of 5 EiB.
 * LEVEL    Below level 5 the first policy has no name of its own, and is always the default.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_POLICY_H
#define CLIENT_COMMON_PROTOCOL_POLICY_H

#include <stdint.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"
#include "storage/base/slice.h"
#include "storage/base/types.h"

#define POLICY_AUTOGEN "autogen"
#define POLICY_DEFAULT "default"

/** What the record of a database says about its policies. A zeroed state has one unnamed policy,
 * which is the default. The slices are borrowed. */
struct policy_state {
    struct slice first;        /* The name of the first policy; empty: it was never given one. */
    struct slice default_name; /* If `moved`: the default policy; empty: there is none. */
    bool moved;                /* The first policy is not the default. */
    bool first_dropped;        /* The first policy was dropped, but not the database. */
};

/** A storage name, with a NUL after it. */
struct policy_storage {
    size_t size;
    char text[NAME_SIZE_MAX + 1];
};

/** A list of databases in any representation. */
struct policy_list {
    /* Find a record by its storage name. False: there is none, or it was dropped. */
    bool (*find)(const struct policy_list *list, struct slice name, struct policy_state *ret_state);
    const void *records; /* find() interprets this and `count`. */
    uint32_t count;
};

/**
 * Find where the rows of a database's default policy are stored. `name` may also be "d/r". An
 * unknown name resolves to itself, since a write may create it.
 *
 * Errors   ERR_NOT_FOUND: the default policy was dropped; ERR_INVALID: the name is too long
 */
MUST_CHECK enum err policy_resolve(struct policy_list list, struct slice name,
                                   struct policy_storage *ret_storage);

/** Find where the rows of a policy are stored. False: the database has no such policy. */
bool policy_find(struct policy_list list, struct slice database, struct slice policy,
                 struct policy_storage *ret_storage);

/** Whether a name that policy_find() has not found stands for the default policy. Agents send
 * "autogen", "default" or nothing unless they are configured. A first policy that was dropped
 * keeps its name from doing so. */
bool policy_means_default(struct policy_list list, struct slice database, struct slice policy);

/** Whether a storage name has the form "d/r", where database d exists but has no policy r. The
 * policies that the site creates on demand always count as existing. */
bool policy_is_missing(struct policy_list list, struct slice name);

/** The name that `name` stands for: that of the audit trail (storage/base/audit_key.h) if it is an
 * alias of that which no database hides, and otherwise itself. */
struct slice policy_unalias(struct policy_list list, struct slice name);

/** Write "database/policy", or the database alone if `policy` is empty. False: it is too long. */
bool policy_join(struct slice database, struct slice policy, struct policy_storage *ret_storage);

/** The size of the buffer that policy_copy_names() needs. */
static inline size_t policy_names_size(const struct policy_state *state)
{
    return state->first.size + state->default_name.size;
}
/** Copy the names of a state to `buffer`, and make the state point to the copies. */
void policy_copy_names(struct policy_state *state, char *buffer);

/** The name under which the first policy is listed. */
static inline struct slice policy_first(const struct policy_state *state)
{
    return state->first.size > 0 ? state->first
                                 : (struct slice){POLICY_AUTOGEN, sizeof POLICY_AUTOGEN - 1};
}

static inline struct slice policy_storage_name(const struct policy_storage *storage)
{
    return (struct slice){storage->text, storage->size};
}

/** Return the part before the last slash, which is empty if the name has no slash. */
static inline struct slice policy_owner(struct slice name)
{
    while (name.size > 0) {
        if (name.data[--name.size] == '/')
            break;
    }
    return name;
}

/** Return the part after the last slash, which is empty if the name has no owner. */
static inline struct slice policy_suffix(struct slice name)
{
    size_t skip = policy_owner(name).size + 1;

    return skip == 1 ? (struct slice){"", 0} : (struct slice){name.data + skip, name.size - skip};
}

/** Add the mark to a retention in bytes. One of 64 PiB or more becomes "no limit". */
static inline uint64_t policy_mark(uint64_t bytes)
{
    return (uint64_t)'P' << 56 | (bytes >> 56 == 0 ? bytes : 0);
}

/** Take the mark out of a database's retention in bytes. False: it has none. */
static inline bool policy_take_mark(struct slice name, uint64_t *bytes)
{
    if (*bytes >> 56 != 'P' || policy_owner(name).size == 0)
        return false;
    *bytes -= policy_mark(0);
    return true;
}

/* ---- Encoding ------------------------------------------------------------------------------ */

struct bytes;
struct reader;

/** Append a state in the encoding of DATABASE_OK and meta.mrc. */
void policy_put(const struct policy_state *state, struct bytes *out);
/** Read a state, which borrows from the reader. Invalid bytes set reader->bad. */
void policy_get(struct reader *reader, struct policy_state *ret_state);
/** Whether this can be the name of a policy in a record: it has no slash and no NUL. */
bool policy_is_name(struct slice name);

#endif
