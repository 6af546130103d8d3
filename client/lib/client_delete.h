/*
 * client_delete.h - deletes that the public header does not offer.
 *
 * Thread   The one that uses the client.
 */
#ifndef CLIENT_LIB_CLIENT_DELETE_H
#define CLIENT_LIB_CLIENT_DELETE_H

#include "client/millrace.h"

/** Delete rows as millrace_delete() does, but only at this site: no uplink forwards the delete, and
 * no rollup changes. */
enum millrace_code client_delete_local(struct millrace *m, const char *table,
                                       const struct millrace_condition *where, size_t where_count,
                                       int64_t from_ns, int64_t to_ns);

#endif
