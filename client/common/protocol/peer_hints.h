/*
 * peer_hints.h - the file "peer-hints": addresses at which an operator expects some other member.
 *
 * `millrace join --peer` writes it into the data directory, as "HOST,HOST,...". The node tries each
 * address for each member that it cannot reach, and removes the file once the site map suffices.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_PEER_HINTS_H
#define CLIENT_COMMON_PROTOCOL_PEER_HINTS_H

#include "client/common/protocol/site_map.h"

#define PEER_HINTS_FILE "peer-hints"

enum { PEER_HINTS_MAX = 8, PEER_HINTS_SIZE_MAX = PEER_HINTS_MAX * SITE_HOST_MAX };

struct peer_hints {
    uint32_t count;
    char hosts[PEER_HINTS_MAX][SITE_HOST_MAX];
};

/** Parse untrusted text. ERR_INVALID. */
MUST_CHECK enum err peer_hints_parse(struct slice text, struct peer_hints *ret_hints);

#endif
