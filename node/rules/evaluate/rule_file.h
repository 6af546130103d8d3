/*
 * rule_file.h - reads rule files in the format of Prometheus 3.
 *
 * A group may also name its database, and an alerting rule may have the key `alarm` (alarm.h) in
 * place of `expr`. Anchors, aliases and merge keys work. Unknown and duplicate
 * keys, and expressions and templates with syntax errors, are errors that begin with FILE:LINE. A
 * template that uses something unsupported only adds a line to the set's warnings.
 *
 * Thread   Any.
 */
#ifndef NODE_RULES_EVALUATE_RULE_FILE_H
#define NODE_RULES_EVALUATE_RULE_FILE_H

#include "client/common/protocol/documents.h"
#include "node/rules/evaluate/rule_set.h"

#define RULE_FILE_DOCUMENTS "rules/"

enum { RULE_FILE_BYTES_MAX = 4 << 20 };

/** Add the groups of one file to a set. Fails with ERR_INVALID, ERR_LIMIT or ERR_NO_MEMORY, after
 * which the set can only be released. */
MUST_CHECK enum err rule_file_read(struct rule_set *set, const char *path, struct slice text);

/** Validate one file, as rule_file_load() would. */
MUST_CHECK enum err rule_file_check(const char *path, struct slice text, uint64_t memory_bytes);

/**
 * Create the set of all rules.files. A glob may match nothing, but a plain path must exist.
 *
 * The documents rules/NAME of `stored`, which may be NULL, are rule files too. Each replaces the
 * files with the base name NAME, and its rules have the same IDs as theirs. The document
 * `monitoring` adds the rules of rule_builtin.h. Editors can store the documents of alarms
 * (alarm_document.h), so those replace no file, and come last in case the set is full.
 *
 * A file that is invalid, unreadable or too large for the set does not affect the others. It adds
 * to the set's `errors`, and keeps the rules that it has in `previous`, which may be NULL. Reading
 * a file takes at most about a quarter of `memory_bytes`.
 *
 * Errors   ERR_INVALID, about a setting; ERR_NO_MEMORY.
 */
MUST_CHECK enum err rule_file_load(const struct options_rules *options,
                                   const struct documents *stored, uint64_t memory_bytes,
                                   const struct rule_set *previous, struct rule_set **ret_set);

#endif
