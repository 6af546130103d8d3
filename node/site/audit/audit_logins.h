/*
 * audit_logins.h - writes the tally of refused logins to the audit trail, by origin and minute.
 *
 * A minute's rows are written within a second after a new origin appears, and again when the minute
 * ends. While they cannot be stored, the counts go on growing in memory, and several minutes may
 * become one. They are not spooled, so a crash loses up to a minute of them.
 *
 * Thread   Worker 0.
 */
#ifndef NODE_SITE_AUDIT_AUDIT_LOGINS_H
#define NODE_SITE_AUDIT_AUDIT_LOGINS_H

#include "storage/base/err.h"

struct worker;

/** On worker 0, register the part, and begin to count failed TLS handshakes. ERR_NO_MEMORY. */
MUST_CHECK enum err audit_logins_open(struct worker *worker);

#endif
