/*
 * payload_sparkplug.h - rows from the births and data of Sparkplug B.
 *
 * The topic gives the tags `group`, `node` and `device`. Each scalar metric is a field, and those
 * with one timestamp share a row. Aliases and types come from the message's `sparkplug`.
 *
 * Errors and thread as in payload_build.h.
 */
#ifndef CLIENT_PAYLOAD_PAYLOAD_SPARKPLUG_H
#define CLIENT_PAYLOAD_PAYLOAD_SPARKPLUG_H

#include "client/payload/payload_build.h"

/** Build the rows of the message, and apply a birth or a death to its source. */
MUST_CHECK enum err payload_sparkplug_rows(struct payload *payload);

#endif
