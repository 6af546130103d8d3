/*
 * gateway_sources.h - tells the site which work would stay undone if this gateway stopped.
 *
 * Thread   Any.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_SOURCES_H
#define CLIENT_GATEWAY_GATEWAY_SOURCES_H

#include "client/common/protocol/gateway_report.h"
#include "client/gateway/gateway_config.h"

/** Describe the sources and uplinks of the machine `host` in the report, if it has any.
 * Two machines get the same hash if each can do all the work of the other. */
void gateway_sources_report(const struct gateway_config *config, const char *host,
                            struct gateway_report *report);

#endif
