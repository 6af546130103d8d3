/*
 * shared_settings.h - the settings that must be equal on all nodes, as numbers to compare.
 *
 * They may differ for a while, since a rolling restart changes them. Those that may never differ
 * are in client/common/protocol/fixed_settings.h.
 *
 * Thread   Any.
 */
#ifndef NODE_SETTINGS_SHARED_SETTINGS_H
#define NODE_SETTINGS_SHARED_SETTINGS_H

#include "node/settings/options.h"

/* Settings are sent by position, so new ones go last. */
enum { SHARED_ACCESS, SHARED_TLS, SHARED_SETTINGS = 15 };

/** The path of a setting, such as "mqtt.rules". Static. */
const char *shared_settings_name(uint32_t setting);

/** The value of a setting, which is never 0. For SHARED_ACCESS and SHARED_TLS, a higher one
 * protects more. The others are digests. */
uint32_t shared_settings_value(const struct options *options, uint32_t setting);

/**
 * Find the nodes whose setting deviates. For SHARED_ACCESS and SHARED_TLS, those are the nodes that
 * protect less than another. For any other setting, they are those without its most common value,
 * and in a tie the earliest value wins.
 *
 * values   One for each of at most 64 nodes; 0 if it is unknown.
 * Returns  A bit for each node that deviates.
 */
uint64_t shared_settings_outliers(uint32_t setting, const uint32_t *values, uint32_t count);

#endif
