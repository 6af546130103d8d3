/*
 * guard.h - keeps the sessions of BI users from filling the server's disk and from taking locks.
 *
 * Privileges do not suffice. Any role can write to the catalogs (ALTER ROLE on itself, a GRANT
 * without effect), to the WAL and to the notification queue, and can take advisory locks. It can
 * also undo default_transaction_read_only. So in a session of a member of the role millrace_bi:
 *
 * - Only the utility statements that a reader needs are allowed, unless the owner has granted the
 *   role TEMPORARY or CREATE. INSERT, UPDATE and DELETE depend on privileges alone.
 * - The built-in functions that write or lock without a privilege are denied.
 * - Unless a superuser has set temp_file_limit, each query gets such a share of the free space that
 *   all of the server's processes together cannot use it up. No query is parallel.
 * - The process is the kernel's first choice when memory runs out.
 *
 * Membership is looked up once for each session. It is no setting, because a client could displace
 * a setting's value before this library is loaded. The role needs session_preload_libraries, which
 * `millrace sql serve` sets. Functions with SECURITY DEFINER are exempt from the first two rules.
 */
#ifndef CLIENT_POSTGRESQL_GUARD_H
#define CLIENT_POSTGRESQL_GUARD_H

#include "client/postgresql/compat.h"

/** Install the hooks, once for each process. */
void guard_install(void);

#endif
