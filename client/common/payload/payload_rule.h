/*
 * payload_rule.h - what one rule holds, the built-in rules, and how a pattern matches a topic.
 *
 * A pattern is an MQTT topic filter in which {name} is a + that names its level. As in MQTT, a
 * topic that begins with $ does not match a pattern that begins with a wildcard.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PAYLOAD_PAYLOAD_RULE_H
#define CLIENT_COMMON_PAYLOAD_PAYLOAD_RULE_H

#include "client/common/payload/payload_rules.h"
#include "storage/base/types.h"
#include "storage/text/time_zone.h"

#define PAYLOAD_SLICE(text)   \
    {                         \
        text, sizeof text - 1 \
    }
#define PAYLOAD_TEXT(text) ((struct slice)PAYLOAD_SLICE(text))

enum { PAYLOAD_RULE_BUILT_IN = 12 }; /* Without the default rule. */

enum payload_format {
    PAYLOAD_AUTO,
    PAYLOAD_JSON,
    PAYLOAD_SENML,
    PAYLOAD_LINE,
    PAYLOAD_TEXT_ONLY,
    PAYLOAD_EDGEX,
    PAYLOAD_SPARKPLUG,
    PAYLOAD_FORMATS
};

/** Which SenML fields have their unit in their name. */
enum payload_units {
    PAYLOAD_UNITS_UNNAMED,  /* Those of records without a name, and the next. */
    PAYLOAD_UNITS_REPEATED, /* Those whose name has had another unit in the pack. */
    PAYLOAD_UNITS_ALWAYS,
    PAYLOAD_UNITS_END
};

/** The bits of the key `disable`. */
enum payload_disabled {
    PAYLOAD_NO_QUALITY = 1,
    PAYLOAD_NO_SEQUENCE = 2,
    PAYLOAD_NO_STATE = 4,
    PAYLOAD_NO_TEMPLATES = 8,
};

/** An item of `fields` has a path, one of `tags` a name and a path, one of `types` a name and a
 * type. */
struct payload_item {
    struct slice name, path;
    enum field_type type;
};

struct payload_list {
    const struct payload_item *items;
    uint32_t count;
};

struct payload_mapping {
    struct payload_rule rule;
    enum payload_format format;
    bool ignore;        /* With PAYLOAD_EDGEX, the events among its messages are stored anyway. */
    bool omits_topic;   /* Its rows have no tag `topic`. */
    bool adds_topic;    /* Lines get it too, since the rule and not the line names their series. */
    bool has_tags;      /* In `tags`, or in its pattern. */
    struct slice table; /* Empty: the topic gives it. */
    struct slice time;  /* A path. Empty: a member `time`, `timestamp` or `ts`. */
    const struct time_zone *zone; /* Of times without an offset. NULL: they are not used. */
    struct payload_list fields, tags, types;
    bool trusts_time; /* Timestamps are used even if they are not plausible. */
    bool overwrites;  /* A value replaces another one of its field and timestamp. */
    enum payload_units units;
    unsigned disabled; /* enum payload_disabled */
    /* For a built-in rule, whose first field has the measurements: the path of the bytes that they
     * are decoded from. */
    struct slice raw;
    struct slice rows, name, quality; /* Paths for payload_record.h. Empty: there is none. */
    struct payload_list good;         /* The good qualities, as paths. */
    bool flattens;                    /* No shape is detected (payload_shape.h). */
    struct slice client_tag; /* The tag for the sender's identifier. Empty: there is none. */
    bool has_long_prefix;    /* The pattern's leading {device} may match several levels. */
    /* Owned: what applies instead if a built-in rule matches too, by that rule's index. NULL: this
     * rule hides the built-in ones. */
    struct payload_mapping *refined;
};

/** Whether payload_record.h decodes the JSON of this rule. */
static inline bool payload_rule_has_records(const struct payload_mapping *rule)
{
    return (rule->rows.size | rule->name.size | rule->quality.size) != 0;
}

/** The first of `count` rules, the built-in ones and the default rule that matches. Never NULL. */
const struct payload_mapping *payload_rule_match(const struct payload_mapping *rules,
                                                 uint32_t count, struct slice topic,
                                                 struct slice bytes);
/** Whether a topic is on EdgeX's bus, but not among those for events. */
bool payload_rule_is_edgex_bus(struct slice topic);
/** Whether two messages on this topic can match different rules. */
bool payload_rule_needs_payload(struct slice topic);
/** The built-in rule at this index; the default rule is the last. NULL: there is none. */
const struct payload_mapping *payload_rule_built_in(uint32_t at);

/** The levels of a topic that {device} stands for in a rule with `has_long_prefix`. */
struct slice payload_rule_long_prefix(struct slice topic);

/** Find the next {name} of a pattern that matches `topic`, with its level, and advance both past
 * it. False: there is none. */
bool payload_rule_next_name(const char **pattern, struct slice *topic, struct tag *ret_tag);

/** As payload_rule_match(), for the user's rules, which may be NULL (payload_rules.c). */
const struct payload_mapping *payload_rules_match(const struct payload_rules *rules,
                                                  struct slice topic, struct slice bytes);

/**
 * Read the `text` of a rule as a kept message has stored it, with the meaning that it had then.
 *
 * Up to 0.14.0, a rule with tags always omitted the tag `topic`, and so did line protocol. So the
 * `text` of a rule with `adds_topic` ends with a comment, and one without it has that meaning.
 * Errors  Those of payload_rules_read().
 */
MUST_CHECK enum err payload_rules_read_kept(struct slice text, struct payload_rules **ret_rules);
/** Whether two such texts differ at most in that comment. */
bool payload_rules_is_same(struct slice left, struct slice right);

#endif
