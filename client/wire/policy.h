/*
 * policy.h - a retention policy as a database: "plant/week" is policy week of plant.
 *
 * The policy's own name has no slash; that of its database may have some.
 *
 * MARK   In orders, log entries and meta.mrc, what was made as a policy has a 'P' in the highest
 *        byte of its retention in bytes. Older releases keep that as a limit of 5 EiB, so policies
 *        need no level (ADR 42).
 */
#ifndef CLIENT_WIRE_POLICY_H
#define CLIENT_WIRE_POLICY_H

#include <stdint.h>

#include "storage/base/slice.h"

/** What stands before the last slash. Empty: nothing does. */
static inline struct slice policy_owner(struct slice name)
{
    while (name.size > 0) {
        if (name.data[--name.size] == '/')
            break;
    }
    return name;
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

#endif
