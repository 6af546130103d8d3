/*
 * payload_sparkplug.h - rows from the births and data of Sparkplug B.
 *
 * The topic gives the tags `group`, `node` and `device`. Each scalar metric is a field, and those
 * with one timestamp share a row. Aliases and types come from the message's `sparkplug`.
 *
 * TEMPLATES  The members of an instance are the fields INSTANCE/MEMBER. They have its timestamp and
 *            quality unless they have their own. Definitions and parameters are not stored.
 * QUALITY    A value whose property Quality is not good is counted instead of stored.
 * STATE      Births and deaths are the field `online` of the table TABLE_state. They get their
 *            arrival time: a will has the timestamp of its connect, and their order matters.
 *
 * Errors and thread as in payload_build.h.
 */
#ifndef CLIENT_COMMON_PAYLOAD_PAYLOAD_SPARKPLUG_H
#define CLIENT_COMMON_PAYLOAD_PAYLOAD_SPARKPLUG_H

#include "client/common/payload/payload_build.h"

/* Kept messages store this in their reason, and readers know them by it, so it never changes. */
#define PAYLOAD_SPARKPLUG_NO_BIRTH "no birth has given its "

enum { PAYLOAD_SPARKPLUG_DEPTH_MAX = 16 }; /* Of templates. The members of deeper ones are lost. */

/** Whether the rule of a topic has the sequence numbers of an edge node checked. */
bool payload_sparkplug_minds_gaps(const struct payload_rules *rules, struct slice topic);

/** Build the rows of the message, and apply a birth or a death to its source. */
MUST_CHECK enum err payload_sparkplug_rows(struct payload *payload);

#endif
