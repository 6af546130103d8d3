/*
 * opcua_command.h - `millrace-gateway identity`, `browse`, and `try` for an OPC UA server.
 *
 * They print to standard output, store nothing, and need no site and no lease. Whatever comes from
 * a server is printed without control characters.
 *
 * Errors   Those of opcua_identity.h and opcua_session.h, and ERR_NO_MEMORY.
 * Thread   The main one.
 */
#ifndef CLIENT_GATEWAY_OPCUA_OPCUA_COMMAND_H
#define CLIENT_GATEWAY_OPCUA_OPCUA_COMMAND_H

#include "client/gateway/opcua/opcua_config.h"

/** Create the gateway's certificate unless it exists, and print its fingerprint. */
MUST_CHECK enum err opcua_command_identity(struct opcua_identity *identity);

/** Print the endpoints at a URL, and a section for the configuration. No certificate is trusted
 * yet, so the variables are printed only if the server offers them without security. */
MUST_CHECK enum err opcua_command_browse_url(const char *url);
/** Print all variables of a configured server, whatever its patterns select. */
MUST_CHECK enum err opcua_command_browse(const struct opcua_server *server);

/** Subscribe, and print the first rows of each variable, and what is left out. */
MUST_CHECK enum err opcua_command_try(const struct opcua_server *server);

#endif
