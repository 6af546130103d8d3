/*
 * client_ca.h - sends a request about a managed site's CA to the meta leader, for the CLI.
 *
 * Thread   That of the client. The call blocks, and retries until the client's timeout.
 */
#ifndef CLIENT_LIB_CLIENT_CA_H
#define CLIENT_LIB_CLIENT_CA_H

#include "client/common/protocol/ca_wire.h"
#include "client/millrace.h"

/** The response borrows from `buffer`, whose contents are replaced. Errors are the site's. */
MUST_CHECK enum err client_ca_call(struct millrace *m, const struct ca_request *request,
                                   struct bytes *buffer, struct ca_response *ret_response);

#endif
