/*
 * commit.h - a COMMIT for procedures that may also be called inside a transaction block.
 *
 * PL/pgSQL's own COMMIT fails there, and the language has no way to find that out beforehand. Nor
 * can it tell whether a user's DO block or procedure is the caller, whose work must stay atomic.
 */
#ifndef CLIENT_POSTGRESQL_COMMIT_H
#define CLIENT_POSTGRESQL_COMMIT_H

#include "client/postgresql/compat.h"

#include <fmgr.h>

/** The procedure millrace._commit: commit and begin a transaction, if the client has called a
 * procedure of the extension outside a transaction block. Otherwise do nothing. */
Datum commit_if_allowed(FunctionCallInfo fcinfo);

#endif
