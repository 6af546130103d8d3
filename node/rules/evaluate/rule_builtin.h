/*
 * rule_builtin.h - the project's alert rules, for a site that monitors itself.
 *
 * The program contains ansible/roles/observe/files/alerts.yml, so the rules always fit the metrics
 * of its release, and an upgrade or rollback replaces them.
 *
 * Thread   Any.
 */
#ifndef NODE_RULES_EVALUATE_RULE_BUILTIN_H
#define NODE_RULES_EVALUATE_RULE_BUILTIN_H

#include "client/common/protocol/documents.h"

/* The name of the rule file, which is part of the IDs of its alerts. */
#define RULE_BUILTIN_PATH "(built in)"

/** The text of that file. rule_builtin.cmake defines it. */
extern const struct slice rule_builtin_alerts;

/** Make the rule file that the documents call for. The caller releases it with buf_unref().
 * ERR_NOT_FOUND: monitoring is off; ERR_INVALID; ERR_NO_MEMORY. */
MUST_CHECK enum err rule_builtin_file(const struct documents *stored, struct buf **ret_text);

#endif
