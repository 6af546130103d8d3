/*
 * status.h - what the library itself learns from the status of a node.
 *
 * Thread   The one that uses the client.
 */
#ifndef CLIENT_LIB_STATUS_H
#define CLIENT_LIB_STATUS_H

#include "client/lib/io.h"

/** Raise io.site_level to the level that a node reports now. If no node reports one in time, or the
 * client may not read a status, the level stays. Errors: ERR_CANCELED. */
MUST_CHECK enum err status_refresh_level(struct io *io);

#endif
