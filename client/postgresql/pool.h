/*
 * pool.h - the backend's clients of libmillrace.
 *
 * A client runs one statement at a time, so each open scan has its own. An idle client is reused
 * for the same address, database and credentials. These come from the server and the user mapping
 * alone, never from the environment or the files of the server's account.
 *
 * Limits   64 clients in use, and 4 idle ones. Each has a thread, which blocks all signals and
 *          never calls PostgreSQL. All clients are closed before the process exits.
 */
#ifndef CLIENT_POSTGRESQL_POOL_H
#define CLIENT_POSTGRESQL_POOL_H

#include "client/postgresql/compat.h"

#include "client/millrace_arrow.h"

/** Return a client for a role's mapping, which the caller must release even after an error. Raises
 * an error if there is no mapping, or the site is unreachable, refuses the login or is too old.
 * `policy` is a retention policy of the server's database, or NULL. */
struct millrace *pool_acquire(Oid server, Oid user, const char *policy);

/** Give a client back. It never raises an error. */
void pool_release(struct millrace *client);

/** Close a client instead of giving it back. It never raises an error. */
void pool_discard(struct millrace *client);

/** Raise the SQL error for a failed call of the library, or the interrupt that canceled it. */
_Noreturn void pool_fail(Oid server, enum millrace_code code, const char *message);

#endif
