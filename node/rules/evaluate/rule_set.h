/*
 * rule_set.h - the recording and alerting rules of a node, with the settings that apply to them.
 *
 *     rules.* --rule_set_new()--> an empty set --rule_file_read() for each file--> the set
 *
 * Labels and annotations are encoded as in promql_labels.h.
 *
 * Owner    A set is reference counted, and does not change once it is loaded.
 * Thread   Any.
 */
#ifndef NODE_RULES_EVALUATE_RULE_SET_H
#define NODE_RULES_EVALUATE_RULE_SET_H

#include <stdatomic.h>

#include "node/query/core/arena.h"
#include "node/rules/evaluate/alarm.h"
#include "node/settings/options.h"
#include "storage/base/bytes.h"
#include "storage/block/key_map.h"

enum { RULE_SET_RULES_MAX = 10000, RULE_SET_BYTES_MAX = 16 << 20 };
enum { RULE_WEBHOOKS_MAX = 8, RULE_WEBHOOK_NAME_MAX = 100 };

/* Stands for the empty value of a label in a rule, which removes that label from the results. */
#define RULE_EMPTY_VALUE ((struct slice){"{{\"\"}}", 6})
/* The annotation and label that tell apart the alerts of equal rules in different databases. */
#define RULE_DATABASE_LABEL slice_from_text("rule_database")

struct rule {
    /* A hash of its group's ID, its name, its labels and how many equal rules precede it. It is
     * the same on all nodes, and stored with the rule's alerts. */
    uint64_t id;
    uint32_t group;
    bool is_alert;
    bool shares_name; /* Another rule of its group has the same name. */
    /* Alerting rules with the same name and constant labels are alike. This is the first of them,
     * whose `spans_databases` says whether they are in more than one database. */
    uint32_t first_alike;
    bool spans_databases;
    struct slice name, expression;
    /* For an alerting rule, these are templates. `labels` includes those of the group. */
    struct slice labels, annotations;
    int64_t for_ms, keep_firing_ms;
    /* If the rule is an alarm, its expression is only for people, and it has no templates. */
    struct alarm alarm;
};

static inline bool rule_set_is_alarm(const struct rule *rule)
{
    return rule->alarm.condition != ALARM_NONE;
}

struct rule_group {
    uint64_t id; /* A hash of its name and the last component of its file's path. */
    struct slice name, file, labels;
    struct slice database; /* Empty: rules.database. Read it with rule_set_database(). */
    int64_t interval_ms, offset_ms;
    uint32_t limit;        /* The most series or alerts of each rule; 0: no limit. */
    uint32_t first, count; /* Its rules. */
};

/** A webhook whose text is valid (node/rules/notify/webhook_config.h). */
struct rule_webhook {
    struct slice name, text;
    bool is_document; /* It is stored in the site, and not a file of this node. */
};

/** The kinds of keys in a set's hash table, which lets loading and reloading take linear time. */
enum rule_key {
    RULE_KEY_FILE,        /* The path. */
    RULE_KEY_GROUP,       /* The ID. */
    RULE_KEY_RULE,        /* The ID. */
    RULE_KEY_RULE_NAME,   /* The group's ID and the rule's name. */
    RULE_KEY_EQUAL_GROUP, /* The ID that the first of several equal groups has. */
    RULE_KEY_EQUAL_RULE,  /* The ID that the first of several equal rules has. */
    RULE_KEY_ALIKE,       /* The name and constant labels. It stands for `first_alike`. */
    RULE_KEY_DATABASE,    /* The name. It stands for the last group that uses it. */
};

#define RULE_NONE UINT32_MAX

struct rule_set {
    atomic_uint owners;
    struct options_rules options;
    struct slice external_labels;
    struct rule_group *groups; /* Owned. */
    struct rule *rules;        /* Owned. */
    uint32_t group_count, group_capacity, rule_count, rule_capacity;
    struct rule_webhook webhooks[RULE_WEBHOOKS_MAX];
    uint32_t webhook_count;
    uint32_t digest; /* A hash of the contents of all valid files, and the names of webhooks. */
    struct bytes warnings; /* A line for each template or setting that has no effect. */
    struct bytes errors;   /* For each file that was not loaded, its error and a NUL. */
    /* The paths that rules.files matches, and those of them that a stored file replaces. Each ends
     * with a NUL. */
    struct bytes files, replaced_files;
    /* For each of `files`, a u32: documents_digest() of its text, or 0 if that was not read. */
    struct bytes file_digests;
    uint32_t failed_files; /* Their number; `errors` has only the first ones. */
    uint64_t items_max;    /* YAML values that one file may have; 0: any number. */
    struct job_memory memory;
    struct arena arena; /* Has all texts. */
    struct block_arena key_arena;
    struct key_map keys; /* Each is an enum rule_key and a hash. */
    uint32_t *numbers;   /* Owned: what each of `keys` stands for. */
    uint32_t number_capacity;
};

/** Create a set without rules. Fails with ERR_INVALID, which names the setting, or with
 * ERR_NO_MEMORY. */
MUST_CHECK enum err rule_set_new(const struct options_rules *options, struct rule_set **ret_set);
struct rule_set *rule_set_ref(struct rule_set *set);
void rule_set_unref(struct rule_set *set); /* NULL is allowed. */

/** Replace *text with a copy that lives as long as the set. Fails with ERR_LIMIT or
 * ERR_NO_MEMORY. */
MUST_CHECK enum err rule_set_keep(struct rule_set *set, struct slice *text);

/** Return the index that was last recorded for a key, or RULE_NONE. */
uint32_t rule_set_find(const struct rule_set *set, enum rule_key kind, uint64_t hash);
/** Record the index of a group or a rule under a key, during loading. Fails with ERR_NO_MEMORY. */
MUST_CHECK enum err rule_set_note(struct rule_set *set, enum rule_key kind, uint64_t hash,
                                  uint32_t number);

/** Record that a file was not loaded, for the reason in err_detail(). */
void rule_set_note_error(struct rule_set *set);
/** Return the webhook with this name, or NULL. `set` may be NULL. */
const struct rule_webhook *rule_set_webhook(const struct rule_set *set, struct slice name);

/** Return a group's last evaluation time that is not after `now_ms`. The phase within the interval
 * depends on the IDs of the group and the site. That spreads the load, and lets a center tell its
 * own recorded series from those that uplinks bring from sites with the same rule files. */
int64_t rule_set_slot(const struct rule_group *group, uint64_t site, int64_t now_ms);

/** The database that a group's rules read and write. It is borrowed from the set. */
static inline const char *rule_set_database(const struct rule_set *set, uint32_t group)
{
    struct slice own = set->groups[group].database;

    return own.size > 0 ? own.data : set->options.database;
}

/** Take the next entry off a comma-separated setting. Returns false at its end. */
bool rule_set_next_entry(const char **list, struct slice *ret_entry);

/** Return the entry of `errors` after `error`, or the first if `error` is NULL. Returns NULL at the
 * end. */
static inline const char *rule_set_next_error(const struct rule_set *set, const char *error)
{
    const char *first = (const char *)set->errors.data;
    size_t at = error == NULL ? 0 : (size_t)(error - first) + strlen(error) + 1;

    return at < set->errors.size ? first + at : NULL;
}

/** Add, replace or, with an empty value, remove a label. Neither slice may point into `labels`. */
void rule_set_label(struct bytes *labels, struct slice name, struct slice value);

#endif
