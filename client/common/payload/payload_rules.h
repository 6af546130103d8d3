/*
 * payload_rules.h - the rules that map topics to tables, tags and fields.
 *
 *     - {topic: "plant/{hall}/{machine}/{_field}", table: machines}
 *     - {topic: "tele/{device}/SENSOR", table: power, fields: [ENERGY], time: Time, zone: UTC}
 *
 * The first rule that matches counts: the user's in their order, then the built-in ones, and last
 * the default rule, which matches every topic. payload_override.h has the exception.
 * docs/write/mqtt-rules.md describes the keys.
 *
 * Thread   Any. Rules never change once they are read.
 */
#ifndef CLIENT_COMMON_PAYLOAD_PAYLOAD_RULES_H
#define CLIENT_COMMON_PAYLOAD_PAYLOAD_RULES_H

#include <stdint.h>

#include "storage/base/err.h"
#include "storage/base/slice.h"

enum {
    PAYLOAD_RULES_MAX = 256,            /* Of the user. */
    PAYLOAD_RULES_TEXT_MAX = 64 * 1024, /* Bytes of payload_rules_text(), with its NUL. */
    PAYLOAD_RULE_NUMBERS = PAYLOAD_RULES_MAX + 32,
};

struct payload_rule {
    /* Below PAYLOAD_RULE_NUMBERS. The user's rules count from 0, and the others, whose numbers do
     * not depend on the user's, from PAYLOAD_RULES_MAX. */
    uint32_t number;
    const char *name;      /* "rule 3", "default", or that of a built-in rule, such as "shelly". */
    const char *topic;     /* The pattern as it was written. */
    struct slice database; /* Empty: the caller's. */
    /* The user's rule that has matched, as its line of payload_rules_text() without the newline.
     * Empty: there is none. */
    struct slice text;
};

struct payload_rules;
struct yaml_node;
struct yaml_tree;

/**
 * Read a list of rules from a YAML text.
 *
 * name    Of the file, for messages.
 * path    The keys that lead to the list, such as "mqtt.rules". If they are absent, there are no
 *         rules. Faults in the text after the list are ignored. "": the text is the list.
 * Errors  ERR_INVALID: "NAME:LINE: cause"; ERR_NO_MEMORY.
 */
MUST_CHECK enum err payload_rules_read(const char *name, struct slice text, const char *path,
                                       struct payload_rules **ret_rules);
/** Read the rules of a file that has been parsed. `list` is its node at `path`, and may be NULL. */
MUST_CHECK enum err payload_rules_from_yaml(const struct yaml_tree *tree,
                                            const struct yaml_node *list, const char *path,
                                            struct payload_rules **ret_rules);
void payload_rules_free(struct payload_rules *rules);

/** The user's rules in a canonical form, one "- {...}" a line, which payload_rules_read() accepts.
 * "": there are none. Borrowed from `rules`. */
const char *payload_rules_text(const struct payload_rules *rules);

/** Log a warning for each rule that hides built-in ones. `setting` is the name of the list, and
 * `rules` may be NULL. */
void payload_rules_warn(const struct payload_rules *rules, const char *setting);

/** Check the wildcards and names of a pattern. Errors: ERR_INVALID. */
MUST_CHECK enum err payload_rules_check_pattern(const char *pattern);

/** The rule with this number; NULL: there is none. `rules` may be NULL. */
const struct payload_rule *payload_rules_at(const struct payload_rules *rules, uint32_t number);

#endif
