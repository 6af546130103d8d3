#include "node/rules/evaluate/rule_file.h"

#include <errno.h>
#include <fnmatch.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/common/yaml/yaml_tree.h"
#include "node/query/promql/parse/promql_tree.h"
#include "node/query/promql/series/promql_labels.h"
#include "node/rules/evaluate/alarm_document.h"
#include "node/rules/evaluate/rule_builtin.h"
#include "node/rules/template/template.h"
#include "node/rules/template/template_value.h"
#include "storage/disk/file.h"
#include "storage/text/decimal.h"
#include "storage/text/quote.h"

enum {
    PAIRS_MAX = 128,      /* Of one mapping, with what is merged into it. */
    VISITS_MAX = 1000000, /* Keys that are read. Aliases can multiply those of a small file. */
    ITEM_BYTES = 200,     /* Memory for each key or value of a YAML tree. */
    MEMORY_SHARE = 4,
    WARNINGS_BYTES_MAX = 16 * 1024,
    TREE_BYTES_MAX = 16 << 20,
    INTERVAL_MS_MIN = 100,
};

struct file {
    struct rule_set *set;
    struct slice path; /* In the set, with a NUL after it. */
    struct yaml_tree tree;
    uint32_t first_group, visits;
};

/* ---- YAML ---------------------------------------------------------------------------------- */

static enum err at(const struct file *file, const struct yaml_node *node, enum err err)
{
    return yaml_tree_locate(&file->tree, node, err);
}

static bool is(const struct yaml_node *node, const char *text)
{
    return node->kind == YAML_SCALAR && slice_equal(node->text, slice_from_text(text));
}

/* This is narrower than yaml_tree_is_empty(), because NULL is a valid name or label value. */
static bool is_null(const struct yaml_node *node)
{
    return node->is_plain && (is(node, "") || is(node, "~") || is(node, "null"));
}

/* Check that a node is a mapping whose keys are distinct scalars. */
static enum err check_mapping(struct file *file, const struct yaml_node *node)
{
    if (node->kind != YAML_MAPPING)
        return at(file, node, err_set(ERR_INVALID, "expected keys with values"));
    file->visits += node->count / 2;
    if (file->visits > VISITS_MAX)
        return at(file, node, err_set(ERR_LIMIT, "too many aliases and merges"));
    for (uint32_t i = 0; i < node->count; i += 2) {
        const struct yaml_node *key = node->items[i];

        if (key->is_merge_key)
            return at(file, node->items[i + 1], err_set(ERR_INVALID, "expected keys with values"));
        if (key->kind != YAML_SCALAR)
            return at(file, key, err_set(ERR_INVALID, "expected a key"));
        for (uint32_t earlier = 0; earlier < i; earlier += 2) {
            if (slice_equal(node->items[earlier]->text, key->text))
                return at(file, key,
                          err_set(ERR_INVALID, "%s is set twice", quote(key->text).text));
        }
        if (i / 2 == PAIRS_MAX)
            return at(file, key, err_set(ERR_LIMIT, "more than %d keys", PAIRS_MAX));
    }
    return ERR_OK;
}

/* `names` are the allowed keys between commas. Their values go into `values`; NULL: not given. */
static enum err read_keys(struct file *file, const struct yaml_node *node, const char *names,
                          const struct yaml_node **values)
{
    enum err err = check_mapping(file, node);

    for (uint32_t i = 0; i < node->count && err == ERR_OK; i += 2) {
        struct slice key = node->items[i]->text, name;
        const char *rest = names;
        uint32_t place = 0;

        while (rule_set_next_entry(&rest, &name) && !slice_equal(name, key))
            place++;
        if (name.size == 0)
            return at(file, node->items[i],
                      err_set(ERR_INVALID, "unknown key \"%s\"; expected one of: %s",
                              quote(key).text, names));
        values[place] = is_null(node->items[i + 1]) ? NULL : node->items[i + 1];
    }
    return err;
}

static enum err read_each(struct file *file, const struct yaml_node *node,
                          enum err (*read)(struct file *file, const struct yaml_node *item))
{
    enum err err = ERR_OK;

    if (node == NULL || yaml_tree_is_empty(node))
        return ERR_OK;
    if (node->kind != YAML_LIST)
        return at(file, node, err_set(ERR_INVALID, "expected a list"));
    for (uint32_t i = 0; i < node->count && err == ERR_OK; i++)
        err = read(file, node->items[i]);
    return err;
}

/* ---- Values -------------------------------------------------------------------------------- */

static enum err check_scalar(const struct file *file, const struct yaml_node *node)
{
    if (node->kind == YAML_SCALAR)
        return ERR_OK;
    return at(file, node,
              err_set(ERR_INVALID, "expected a single value; quote one that begins with { or ["));
}

static enum err read_text(struct file *file, const struct yaml_node *node, struct slice *text)
{
    if (check_scalar(file, node) != ERR_OK)
        return ERR_INVALID;
    *text = node->text;
    return at(file, node, rule_set_keep(file->set, text));
}

static enum err read_duration(const struct file *file, const struct yaml_node *node, int64_t *ms)
{
    if (node == NULL || is(node, "0"))
        return ERR_OK;
    if (check_scalar(file, node) != ERR_OK)
        return ERR_INVALID;
    return at(file, node, promql_tree_duration(node->text, ms));
}

static enum err read_limit(const struct file *file, const struct yaml_node *node, uint32_t *limit)
{
    double number = -1;

    if (node == NULL)
        return ERR_OK;
    if (node->kind != YAML_SCALAR ||
        template_value_number((struct template_value){.text = node->text}, &number) != ERR_OK ||
        !(number >= 0 && number <= UINT32_MAX) || number != (uint32_t)number)
        return at(file, node, err_set(ERR_INVALID, "limit: expected a number of series, or 0"));
    *limit = (uint32_t)number;
    return ERR_OK;
}

static enum err read_database(struct file *file, const struct yaml_node *node, struct slice *name)
{
    enum err err = node != NULL ? read_text(file, node, name) : ERR_OK;
    bool is_valid = node == NULL || (name->size > 0 && name->size < NAME_SIZE_MAX);

    for (size_t i = 0; i < name->size; i++)
        is_valid &= (unsigned char)name->data[i] >= ' ';
    if (err == ERR_OK && !is_valid)
        return at(file, node,
                  err_set(ERR_INVALID, "database: expected a name of 1 to %d bytes, on one line",
                          NAME_SIZE_MAX - 1));
    return err;
}

static enum err check_template(struct file *file, const struct yaml_node *key,
                               const struct yaml_node *value)
{
    enum err err = template_check(value->text);

    if (err == ERR_OK)
        return ERR_OK;
    err = at(file, value, err_wrap(err, "the template of %s", quote(key->text).text));
    if (err == ERR_LIMIT && file->set->warnings.size < WARNINGS_BYTES_MAX)
        template_value_put(&file->set->warnings, "%s\n", err_detail());
    return err == ERR_LIMIT ? ERR_OK : err;
}

enum purpose { AS_TEXT, FOR_ALERT, FOR_ANNOTATIONS };

static enum err read_labels(struct file *file, const struct yaml_node *node, enum purpose purpose,
                            struct slice *ret_labels)
{
    uint32_t count = node != NULL ? node->count : 0;
    struct bytes labels = {0};
    enum err err = yaml_tree_is_empty(node) ? ERR_OK : check_mapping(file, node);

    /* Aliases can repeat a long value. rule_set_keep() reports the limit. */
    for (uint32_t i = 0; i < count && err == ERR_OK && labels.size <= RULE_SET_BYTES_MAX; i += 2) {
        const struct yaml_node *key = node->items[i], *value = node->items[i + 1];

        if (!promql_tree_is_label_name(key->text) ||
            (purpose != FOR_ANNOTATIONS && is(key, "__name__")))
            err = at(file, key, err_set(ERR_INVALID, "invalid name \"%s\"", quote(key->text).text));
        if (err == ERR_OK)
            err = check_scalar(file, value);
        if (err == ERR_OK && purpose != AS_TEXT)
            err = check_template(file, key, value);
        if (err == ERR_OK)
            rule_set_label(&labels, key->text,
                           is_null(value) || is(value, "") ? RULE_EMPTY_VALUE : value->text);
    }
    *ret_labels = bytes_slice(&labels);
    if (err == ERR_OK && node != NULL)
        err = at(file, node,
                 labels.failed ? err_set(ERR_NO_MEMORY, "no memory for labels")
                               : rule_set_keep(file->set, ret_labels));
    bytes_fini(&labels);
    return err;
}

static enum err read_expression(struct file *file, const struct yaml_node *node, struct slice *text)
{
    struct job_memory memory = {.limit = TREE_BYTES_MAX};
    struct promql_tree tree = {0};
    enum err err = read_text(file, node, text);

    if (err != ERR_OK)
        return err;
    err = promql_tree_parse(&tree, &memory, *text);
    if (err == ERR_OK && tree.root->type != PROMQL_VECTOR && tree.root->type != PROMQL_SCALAR)
        err = err_set(ERR_INVALID, "the result must be an instant vector or a scalar");
    promql_tree_fini(&tree);
    while (text->size > 0 && text->data[text->size - 1] == '\n')
        text->size--;
    return err == ERR_OK ? ERR_OK : at(file, node, err_wrap(err, "expr"));
}

/* ---- Alarms -------------------------------------------------------------------------------- */

static enum err keep_bytes(struct rule_set *set, struct bytes *bytes, enum err err,
                           struct slice *ret_text)
{
    *ret_text = bytes_text(bytes);
    if (err == ERR_OK)
        err = bytes->failed ? err_set(ERR_NO_MEMORY, "no memory for rules")
                            : rule_set_keep(set, ret_text);
    bytes_fini(bytes);
    return err;
}

static enum err read_time(const struct file *file, const struct yaml_node *node, int64_t *ms)
{
    const char *end = node != NULL ? node->text.data + node->text.size : NULL;
    struct decimal decimal;

    if (node == NULL ||
        (node->text.size > 0 && decimal_read(node->text.data, end, &decimal) == end &&
         decimal_to_int(&decimal, ms) && *ms >= 0 && *ms <= ALARM_MS_MAX))
        return ERR_OK;
    return at(file, node, err_set(ERR_INVALID, "expected a time in milliseconds since 1970"));
}

/* This does not use check_mapping(), since a tag may be named "<<". alarm_check() counts them. */
static enum err read_tags(struct file *file, const struct yaml_node *node, struct slice *ret_tags)
{
    struct bytes tags = {0};
    enum err err = ERR_OK;

    if (node == NULL)
        return ERR_OK;
    if (node->kind != YAML_MAPPING || node->count / 2 > PAIRS_MAX)
        return at(file, node, err_set(ERR_INVALID, "tags: expected a few names with values"));
    for (uint32_t i = 0; i < node->count && err == ERR_OK; i += 2) {
        const struct yaml_node *name = node->items[i], *values = node->items[i + 1];
        struct slice previous = i > 0 ? node->items[i - 2]->text : (struct slice){"", 0};
        uint32_t count = values->kind == YAML_LIST ? values->count : 1;

        if ((err = check_scalar(file, name)) == ERR_OK)
            err = at(file, name, alarm_check_choice(previous, name->text, count));
        for (uint32_t j = 0; j < count && err == ERR_OK && tags.size <= RULE_SET_BYTES_MAX; j++) {
            const struct yaml_node *value = values->kind == YAML_LIST ? values->items[j] : values;

            if ((err = check_scalar(file, value)) == ERR_OK)
                alarm_put_tag(&tags, (struct tag){name->text, value->text});
        }
    }
    return keep_bytes(file->set, &tags, err, ret_tags);
}

static enum err read_dismissed(struct file *file, const struct yaml_node *node,
                               struct slice *ret_dismissed)
{
    struct bytes list = {0};
    enum err err = ERR_OK;

    if (node == NULL)
        return ERR_OK;
    if (node->kind != YAML_LIST)
        return at(file, node, err_set(ERR_INVALID, "expected a list"));
    for (uint32_t i = 0; i < node->count && err == ERR_OK; i++) {
        const struct yaml_node *keys[2] = {0};
        struct slice labels = {"", 0};
        int64_t time_ms = 0;

        err = read_keys(file, node->items[i], "time, labels", keys);
        if (err == ERR_OK && keys[0] == NULL)
            err = at(file, node->items[i], err_set(ERR_INVALID, "the dismissal has no time"));
        if (err == ERR_OK && (err = read_time(file, keys[0], &time_ms)) == ERR_OK)
            err = read_labels(file, keys[1], AS_TEXT, &labels);
        if (err == ERR_OK) {
            bytes_put_slice(&list, labels);
            bytes_put_varint(&list, (uint64_t)time_ms);
        }
    }
    return keep_bytes(file->set, &list, err, ret_dismissed);
}

/* `keys` has the value of each condition, by its number. */
static enum err read_condition(struct file *file, const struct yaml_node *const *keys,
                               struct alarm *alarm)
{
    for (enum alarm_condition each = ALARM_ABOVE; each <= ALARM_SILENT; each++) {
        struct slice text = {"", 0};
        enum err err;

        if (keys[each] == NULL)
            continue;
        if (alarm->condition != ALARM_NONE)
            return at(file, keys[each], err_set(ERR_INVALID, "an alarm has only one condition"));
        if ((err = read_text(file, keys[each], &text)) != ERR_OK)
            return err;
        alarm->condition = each;
        if (each != ALARM_SILENT)
            alarm->limit = alarm_limit_of(text, !keys[each]->is_plain);
        else if (!slice_is(text, "true"))
            return at(file, keys[each],
                      err_set(ERR_INVALID, "silent: expected true; the key for has the duration"));
    }
    return ERR_OK;
}

static enum err read_deadband(struct file *file, const struct yaml_node *node,
                              struct alarm_limit *deadband)
{
    struct slice text = {"", 0};
    enum err err = node != NULL ? read_text(file, node, &text) : ERR_OK;

    if (node != NULL && err == ERR_OK)
        *deadband = alarm_limit_of(text, !node->is_plain);
    return err;
}

/* The rule must have its duration already. */
static enum err read_alarm(struct file *file, const struct yaml_node *node, struct rule *rule)
{
    enum {
        TAGS,
        POLICY = ALARM_SILENT + 1,
        TABLE,
        FIELD,
        CREATED,
        DISMISSED,
        DEADBAND,
        ALARM_KEYS
    };
    const struct yaml_node *keys[ALARM_KEYS] = {0};
    struct alarm *alarm = &rule->alarm;
    struct slice *names[] = {&alarm->policy, &alarm->table, &alarm->field};
    struct bytes query = {0};
    enum err err = read_keys(
        file, node,
        "tags, above, below, equal, silent, policy, table, field, created, dismissed, deadband",
        keys);

    for (int i = POLICY; i <= FIELD && err == ERR_OK; i++)
        err = keys[i] != NULL ? read_text(file, keys[i], names[i - POLICY]) : ERR_OK;
    if (err != ERR_OK || (err = read_tags(file, keys[TAGS], &alarm->tags)) != ERR_OK ||
        (err = read_condition(file, keys, alarm)) != ERR_OK ||
        (err = read_deadband(file, keys[DEADBAND], &alarm->deadband)) != ERR_OK ||
        (err = read_time(file, keys[CREATED], &alarm->created_ms)) != ERR_OK ||
        (err = read_dismissed(file, keys[DISMISSED], &alarm->dismissed)) != ERR_OK ||
        (err = at(file, node, alarm_check(alarm, rule->for_ms))) != ERR_OK)
        return err;
    alarm_put_query(alarm, &query);
    return keep_bytes(file->set, &query, ERR_OK, &rule->expression);
}

/* ---- Rules and groups ---------------------------------------------------------------------- */

/* Combine an ID with a text. IDs are stored with the alerts, so the result must not depend on the
 * machine's byte order, and must never change. */
static uint64_t mix(uint64_t id, struct slice text)
{
    uint8_t words[16];
    uint64_t hash = key_hash(text.size > 0 ? text.data : "", text.size);

    for (unsigned i = 0; i < 8; i++) {
        words[i] = (uint8_t)(id >> 8 * i);
        words[8 + i] = (uint8_t)(hash >> 8 * i);
    }
    return key_hash(words, sizeof words);
}

static enum err inherit_labels(struct rule_set *set, struct slice inherited, struct slice *own)
{
    struct bytes labels = {0};
    struct tag label;
    enum err err;

    if (inherited.size == 0)
        return ERR_OK;
    bytes_put(&labels, inherited.data, inherited.size);
    while (promql_labels_next(own, &label))
        rule_set_label(&labels, label.name, label.value);
    *own = bytes_slice(&labels);
    err = labels.failed ? err_set(ERR_NO_MEMORY, "no memory for labels") : rule_set_keep(set, own);
    bytes_fini(&labels);
    return err;
}

/* Find the first alerting rule whose alerts can have the same labels as those of the last rule. */
static enum err note_alike(struct rule_set *set)
{
    struct rule *rule = &set->rules[set->rule_count - 1], *first;
    uint64_t key = mix(0, rule->name);
    struct tag label;

    for (struct slice rest = rule->labels; promql_labels_next(&rest, &label);) {
        if (!slice_contains(label.value, "{{"))
            key = mix(mix(key, label.name), label.value);
    }
    if (rule_set_find(set, RULE_KEY_ALIKE, key) == RULE_NONE)
        return rule_set_note(set, RULE_KEY_ALIKE, key, rule->first_alike);
    rule->first_alike = rule_set_find(set, RULE_KEY_ALIKE, key);
    first = &set->rules[rule->first_alike];
    first->spans_databases |=
        strcmp(rule_set_database(set, first->group), rule_set_database(set, rule->group)) != 0;
    return ERR_OK;
}

/* Add a rule to the last group. Its labels must include those of the group already. Rules with
 * equal names and labels get consecutive IDs, in the order of the file. */
static enum err add_rule(struct rule_set *set, struct rule rule)
{
    struct rule_group *group = &set->groups[set->group_count - 1];
    uint64_t name = mix(group->id, rule.name), first_id;
    uint32_t namesake = rule_set_find(set, RULE_KEY_RULE_NAME, name), number = set->rule_count,
             equal;
    enum err err;

    if (set->rule_count == RULE_SET_RULES_MAX)
        return err_set(ERR_LIMIT, "more than %d rules", RULE_SET_RULES_MAX);
    if (!ARRAY_GROW(set->rules, set->rule_capacity, set->rule_count, 16))
        return err_set(ERR_NO_MEMORY, "no memory for rules");
    rule.group = set->group_count - 1;
    rule.first_alike = number;
    rule.spans_databases = false;
    first_id = mix(mix(group->id + rule.is_alert, rule.name), rule.labels);
    if (rule_set_is_alarm(&rule))
        first_id ^= alarm_identity(&rule.alarm);
    equal = rule_set_find(set, RULE_KEY_EQUAL_RULE, first_id);
    rule.id = equal != RULE_NONE ? set->rules[equal].id + 1 : first_id;
    if (namesake != RULE_NONE)
        rule.shares_name = set->rules[namesake].shares_name = true;
    set->rules[set->rule_count++] = rule;
    group->count++;
    err = rule_set_note(set, RULE_KEY_RULE_NAME, name, number);
    if (err == ERR_OK)
        err = rule_set_note(set, RULE_KEY_EQUAL_RULE, first_id, number);
    if (err == ERR_OK && rule.is_alert && !rule_set_is_alarm(&rule))
        err = note_alike(set);
    return err == ERR_OK ? rule_set_note(set, RULE_KEY_RULE, rule.id, number) : err;
}

enum { RECORD, ALERT, EXPR, FOR, KEEP, LABELS, ANNOTATIONS, ALARM, RULE_KEYS };

static enum err check_keys(const struct yaml_node *const keys[RULE_KEYS])
{
    if ((keys[RECORD] == NULL) == (keys[ALERT] == NULL))
        return err_set(ERR_INVALID, "a rule needs either record or alert");
    if (keys[ALARM] != NULL && (keys[RECORD] != NULL || keys[EXPR] != NULL || keys[KEEP] != NULL))
        return err_set(ERR_INVALID, "an alarm cannot have record, expr or keep_firing_for; against "
                                    "flapping, give it a deadband");
    if (keys[EXPR] == NULL && keys[ALARM] == NULL)
        return err_set(ERR_INVALID, "the rule has no expr");
    if (keys[RECORD] != NULL &&
        (keys[FOR] != NULL || keys[KEEP] != NULL || keys[ANNOTATIONS] != NULL))
        return err_set(ERR_INVALID, "only an alert can have for, keep_firing_for or annotations");
    return ERR_OK;
}

static enum err read_rule(struct file *file, const struct yaml_node *node)
{
    const struct yaml_node *keys[RULE_KEYS] = {0}, *name;
    struct rule rule = {0};
    bool has_templates;
    enum err err = read_keys(
        file, node, "record, alert, expr, for, keep_firing_for, labels, annotations, alarm", keys);

    if (err != ERR_OK || (err = at(file, node, check_keys(keys))) != ERR_OK)
        return err;
    rule.is_alert = keys[ALERT] != NULL;
    name = keys[rule.is_alert ? ALERT : RECORD];
    err = read_text(file, name, &rule.name);
    if (err == ERR_OK && (!promql_tree_is_label_name(rule.name) || rule.name.size > NAME_SIZE_MAX ||
                          (!rule.is_alert && strpbrk(rule.name.data, "{}") != NULL)))
        err = at(file, name, err_set(ERR_INVALID, "invalid name \"%s\"", quote(rule.name).text));
    if (err == ERR_OK && keys[EXPR] != NULL)
        err = read_expression(file, keys[EXPR], &rule.expression);
    if (err == ERR_OK)
        err = read_duration(file, keys[FOR], &rule.for_ms);
    if (err == ERR_OK)
        err = read_duration(file, keys[KEEP], &rule.keep_firing_ms);
    if (err == ERR_OK && keys[ALARM] != NULL)
        err = read_alarm(file, keys[ALARM], &rule);
    has_templates = rule.is_alert && keys[ALARM] == NULL;
    if (err == ERR_OK)
        err = read_labels(file, keys[LABELS], has_templates ? FOR_ALERT : AS_TEXT, &rule.labels);
    if (err == ERR_OK)
        err = read_labels(file, keys[ANNOTATIONS], has_templates ? FOR_ANNOTATIONS : AS_TEXT,
                          &rule.annotations);
    if (err != ERR_OK)
        return err;
    err = inherit_labels(file->set, file->set->groups[file->set->group_count - 1].labels,
                         &rule.labels);
    return at(file, node, err == ERR_OK ? add_rule(file->set, rule) : err);
}

static enum err add_group(struct file *file, struct rule_group group)
{
    struct rule_set *set = file->set;
    const char *slash = strrchr(file->path.data, '/'), *database;
    uint64_t first_id =
        mix(mix(0, slice_from_text(slash != NULL ? slash + 1 : file->path.data)), group.name);
    uint32_t equal = rule_set_find(set, RULE_KEY_EQUAL_GROUP, first_id), number = set->group_count;
    enum err err;

    if (group.name.size == 0)
        return err_set(ERR_INVALID, "the group has no name");
    if (group.interval_ms == 0)
        group.interval_ms = set->options.interval_ms;
    if (group.interval_ms < INTERVAL_MS_MIN)
        return err_set(ERR_INVALID, "the interval must be at least %dms", INTERVAL_MS_MIN);
    if (equal != RULE_NONE && equal >= file->first_group)
        return err_set(ERR_INVALID, "the file has two groups named \"%s\"", quote(group.name).text);
    group.id = equal != RULE_NONE ? set->groups[equal].id + 1 : first_id;
    if (set->group_count == RULE_SET_RULES_MAX)
        return err_set(ERR_LIMIT, "more than %d groups", RULE_SET_RULES_MAX);
    if (!ARRAY_GROW(set->groups, set->group_capacity, set->group_count, 4))
        return err_set(ERR_NO_MEMORY, "no memory for rules");
    set->groups[set->group_count++] = group;
    database = rule_set_database(set, number);
    err = rule_set_note(set, RULE_KEY_DATABASE, key_hash(database, strlen(database)), number);
    if (err == ERR_OK)
        err = rule_set_note(set, RULE_KEY_EQUAL_GROUP, first_id, number);
    return err == ERR_OK ? rule_set_note(set, RULE_KEY_GROUP, group.id, number) : err;
}

static enum err read_group(struct file *file, const struct yaml_node *node)
{
    enum { NAME, INTERVAL, OFFSET, LIMIT, GROUP_LABELS, RULES, DATABASE, GROUP_KEYS };
    const struct yaml_node *keys[GROUP_KEYS] = {0};
    struct rule_group group = {.file = file->path, .first = file->set->rule_count};
    enum err err =
        read_keys(file, node, "name, interval, query_offset, limit, labels, rules, database", keys);

    if (err == ERR_OK && keys[NAME] != NULL)
        err = read_text(file, keys[NAME], &group.name);
    if (err == ERR_OK)
        err = read_duration(file, keys[INTERVAL], &group.interval_ms);
    if (err == ERR_OK)
        err = read_duration(file, keys[OFFSET], &group.offset_ms);
    if (err == ERR_OK)
        err = read_limit(file, keys[LIMIT], &group.limit);
    if (err == ERR_OK)
        err = read_database(file, keys[DATABASE], &group.database);
    if (err == ERR_OK)
        err = read_labels(file, keys[GROUP_LABELS], AS_TEXT, &group.labels);
    if (err == ERR_OK)
        err = at(file, node, add_group(file, group));
    return err == ERR_OK ? read_each(file, keys[RULES], read_rule) : err;
}

enum err rule_file_read(struct rule_set *set, const char *path, struct slice text)
{
    struct file file = {.set = set, .path = slice_from_text(path), .first_group = set->group_count};
    const struct yaml_node *groups = NULL;
    enum err err = rule_set_keep(set, &file.path);

    if (err != ERR_OK)
        return err;
    file.tree = (struct yaml_tree){.name = path, .nodes_max = set->items_max, .is_rule_file = true};
    err = yaml_tree_parse(&file.tree, text);
    if (err == ERR_OK && !yaml_tree_is_empty(file.tree.root))
        err = read_keys(&file, file.tree.root, "groups", &groups);
    if (err == ERR_OK)
        err = read_each(&file, groups, read_group);
    err = yaml_tree_hint(&file.tree, err);
    yaml_tree_fini(&file.tree);
    return err;
}

/* ---- Files --------------------------------------------------------------------------------- */

/* Each file is read into a set of its own, and copied once it is known to be valid and to fit. */
struct load {
    struct rule_set *set;
    const struct rule_set *previous; /* NULL: there is none. */
    const struct documents *stored;  /* Likewise. */
    uint64_t items_max;
    size_t text_bytes; /* Of the groups and rules in `set`. */
    uint32_t digest;   /* Of the text that was read last. */
};

/* The groups of one file in a set. */
struct span {
    const struct rule_set *set;
    uint32_t first, end;
};

static struct span span_from(const struct rule_set *set, uint32_t first)
{
    struct span span = {set, first, first};

    while (span.end < set->group_count &&
           slice_equal(set->groups[span.end].file, set->groups[first].file))
        span.end++;
    return span;
}

/* Count the texts of a file toward the limits of the set, or fail if it would exceed one together
 * with the files before it. */
static enum err reserve(struct load *load, struct span span, const char *path)
{
    uint32_t rules = load->set->rule_count;
    size_t bytes = load->text_bytes;

    for (uint32_t g = span.first; g < span.end; g++) {
        const struct rule_group *group = &span.set->groups[g];

        rules += group->count;
        bytes += group->name.size + group->labels.size + group->database.size;
        for (uint32_t i = group->first; i < group->first + group->count; i++) {
            const struct rule *rule = &span.set->rules[i];

            bytes += rule->name.size + rule->expression.size + rule->labels.size +
                     rule->annotations.size + rule->alarm.limit.text.size +
                     rule->alarm.dismissed.size;
        }
    }
    if (rules > RULE_SET_RULES_MAX || bytes > RULE_SET_BYTES_MAX ||
        load->set->group_count + (span.end - span.first) > RULE_SET_RULES_MAX)
        return err_set(ERR_LIMIT,
                       "%s: with the files before it, more than %d rules or groups, or %d MiB",
                       path, RULE_SET_RULES_MAX, RULE_SET_BYTES_MAX >> 20);
    load->text_bytes = bytes;
    return ERR_OK;
}

static enum err copy_rule(struct rule_set *set, struct rule rule)
{
    struct slice *texts[] = {&rule.name,
                             &rule.expression,
                             &rule.labels,
                             &rule.annotations,
                             &rule.alarm.policy,
                             &rule.alarm.table,
                             &rule.alarm.field,
                             &rule.alarm.tags,
                             &rule.alarm.dismissed,
                             &rule.alarm.limit.text};
    enum err err = ERR_OK;

    for (size_t i = 0; i < sizeof texts / sizeof *texts && err == ERR_OK; i++)
        err = rule_set_keep(set, texts[i]);
    return err == ERR_OK ? add_rule(set, rule) : err;
}

static enum err copy_groups(struct rule_set *set, struct span span, const char *path)
{
    struct file file = {.set = set, .path = slice_from_text(path), .first_group = set->group_count};
    enum err err = rule_set_keep(set, &file.path);

    for (uint32_t g = span.first; g < span.end && err == ERR_OK; g++) {
        const struct rule_group *from = &span.set->groups[g];
        struct rule_group group = *from;

        group.file = file.path;
        group.first = set->rule_count;
        group.count = 0;
        if ((err = rule_set_keep(set, &group.name)) == ERR_OK &&
            (err = rule_set_keep(set, &group.database)) == ERR_OK &&
            (err = rule_set_keep(set, &group.labels)) == ERR_OK)
            err = add_group(&file, group);
        for (uint32_t i = 0; i < from->count && err == ERR_OK; i++)
            err = copy_rule(set, span.set->rules[from->first + i]);
    }
    return err;
}

/* Keep the rules that a file had before it became invalid. A typo must not switch off its
 * alerts. */
static enum err keep_previous(struct load *load, const char *path)
{
    const struct rule_set *previous = load->previous;
    uint32_t first = previous == NULL
                         ? RULE_NONE
                         : rule_set_find(previous, RULE_KEY_FILE, key_hash(path, strlen(path)));
    struct span span;

    if (first == RULE_NONE || first == previous->group_count ||
        strcmp(previous->groups[first].file.data, path) != 0)
        return ERR_OK;
    span = span_from(previous, first);
    return reserve(load, span, path) == ERR_OK ? copy_groups(load->set, span, path) : ERR_OK;
}

/* Read a file into `own`, and count it in the load if it is valid and fits. `stored` is NULL for a
 * file on the disk. */
static enum err read_alone(struct load *load, const char *path, const struct document *stored,
                           struct rule_set *own)
{
    struct rule_set *set = load->set;
    uint8_t *bytes = NULL;
    struct slice text = {0};
    enum err err = stored != NULL ? ERR_OK
                                  : disk_read_all(disk_system(), path, RULE_FILE_BYTES_MAX, &bytes,
                                                  &text.size);

    if (err != ERR_OK)
        return err_wrap(err, "rules.files");
    text = stored != NULL ? document_body(stored) : (struct slice){(const char *)bytes, text.size};
    load->digest = documents_digest(text);
    own->items_max = load->items_max;
    err = rule_file_read(own, path, text);
    if (err == ERR_OK)
        err = reserve(load, span_from(own, 0), path);
    if (err == ERR_OK && text.size > 0)
        set->digest = (uint32_t)mix(set->digest, text);
    if (err == ERR_OK && set->warnings.size < WARNINGS_BYTES_MAX)
        bytes_put(&set->warnings, own->warnings.data, own->warnings.size);
    free(bytes);
    return err;
}

static enum err load_one(struct load *load, const char *path, const struct document *stored)
{
    struct rule_set *set = load->set, *own = NULL;
    uint64_t hash = key_hash(path, strlen(path));
    enum err err;

    err = rule_set_note(set, RULE_KEY_FILE, hash, set->group_count);
    if (err != ERR_OK || (err = rule_set_new(&set->options, &own)) != ERR_OK)
        return err;
    if (read_alone(load, path, stored, own) == ERR_OK) {
        err = copy_groups(set, span_from(own, 0), path);
    } else {
        rule_set_note_error(set);
        err = keep_previous(load, path);
    }
    rule_set_unref(own);
    return err;
}

static bool is_replaced(const struct load *load, const char *path)
{
    const char *slash = strrchr(path, '/');
    char name[DOCUMENT_NAME_MAX + 2];
    const struct document *stored;

    (void)snprintf(name, sizeof name, RULE_FILE_DOCUMENTS "%s", slash != NULL ? slash + 1 : path);
    stored = load->stored != NULL ? documents_find(load->stored, slice_from_text(name)) : NULL;
    return stored != NULL && !alarm_document_is_alarm(stored);
}

static enum err load_file(struct load *load, const char *path)
{
    struct rule_set *set = load->set;
    uint64_t hash = key_hash(path, strlen(path));
    enum err err;

    if (rule_set_find(set, RULE_KEY_FILE, hash) != RULE_NONE) /* Two globs match it. */
        return ERR_OK;
    load->digest = 0;
    if (is_replaced(load, path)) {
        bytes_put(&set->replaced_files, path, strlen(path) + 1);
        err = rule_set_note(set, RULE_KEY_FILE, hash, set->group_count);
    } else {
        err = load_one(load, path, NULL);
    }
    bytes_put(&set->files, path, strlen(path) + 1);
    bytes_put_u32(&set->file_digests, load->digest);
    return err;
}

static enum err load_stored(struct load *load, bool alarms)
{
    uint32_t count = 0;
    const struct document *first =
        load->stored != NULL ? documents_with_prefix(load->stored, RULE_FILE_DOCUMENTS, &count)
                             : NULL;
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < count && err == ERR_OK; i++) {
        if (alarm_document_is_alarm(&first[i]) == alarms)
            err = load_one(load, first[i].name, &first[i]);
    }
    return err;
}

static enum err load_builtin(struct load *load)
{
    struct document file = {0};
    enum err err =
        load->stored != NULL ? rule_builtin_file(load->stored, &file.body) : ERR_NOT_FOUND;

    if (err == ERR_OK) {
        err = load_one(load, RULE_BUILTIN_PATH, &file);
        buf_unref(file.body);
    } else if (err == ERR_INVALID) { /* A later release has stored the document. */
        rule_set_note_error(load->set);
        err = keep_previous(load, RULE_BUILTIN_PATH);
    }
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

static int is_fatal(const char *path, int error)
{
    (void)path;
    return error != ENOENT && error != ENOTDIR;
}

/* A folder cannot be listed, so try the files that the glob matched at the previous load. */
static enum err load_known(struct load *load, const char *pattern)
{
    const struct rule_set *previous = load->previous;
    enum err err = ERR_OK;

    (void)err_set(ERR_IO, "rules.files: cannot list %s; check the permissions", pattern);
    rule_set_note_error(load->set);
    for (uint32_t g = 0; previous != NULL && g < previous->group_count && err == ERR_OK; g++) {
        if (fnmatch(pattern, previous->groups[g].file.data, FNM_PATHNAME) == 0)
            err = load_file(load, previous->groups[g].file.data);
    }
    return err;
}

static enum err load_glob(struct load *load, struct slice entry)
{
    char pattern[OPTIONS_PATH_MAX];
    glob_t found = {0};
    enum err err = ERR_OK;
    int result;

    (void)snprintf(pattern, sizeof pattern, "%.*s", (int)entry.size, entry.data);
    if (strpbrk(pattern, "*?[") == NULL)
        return load_file(load, pattern);
    result = glob(pattern, 0, is_fatal, &found);
    if (result != 0 && result != GLOB_NOMATCH)
        err = load_known(load, pattern);
    for (size_t i = 0; i < found.gl_pathc && err == ERR_OK; i++)
        err = load_file(load, found.gl_pathv[i]);
    globfree(&found);
    return err;
}

static uint64_t items_max_of(uint64_t memory_bytes)
{
    return memory_bytes / MEMORY_SHARE / ITEM_BYTES;
}

enum err rule_file_check(const char *path, struct slice text, uint64_t memory_bytes)
{
    static const struct options_rules options = {.interval_ms = 60000};
    struct rule_set *set;
    enum err err = rule_set_new(&options, &set);

    if (err != ERR_OK)
        return err;
    set->items_max = items_max_of(memory_bytes);
    err = rule_file_read(set, path, text);
    rule_set_unref(set);
    return err;
}

enum err rule_file_load(const struct options_rules *options, const struct documents *stored,
                        uint64_t memory_bytes, const struct rule_set *previous,
                        struct rule_set **ret_set)
{
    struct load load = {
        .previous = previous, .stored = stored, .items_max = items_max_of(memory_bytes)};
    const char *list = options->files;
    struct slice entry;
    enum err err = rule_set_new(options, &load.set);

    if (err != ERR_OK)
        return err;
    /* reserve() enforces the limit file by file, so a copy must not fail on the arena's slack. */
    load.set->memory.limit = UINT64_MAX;
    while (err == ERR_OK && rule_set_next_entry(&list, &entry))
        err = load_glob(&load, entry);
    if (err == ERR_OK)
        err = load_stored(&load, false);
    if (err == ERR_OK)
        err = load_builtin(&load);
    if (err == ERR_OK)
        err = load_stored(&load, true);
    if (err == ERR_OK && (load.set->errors.failed || load.set->files.failed ||
                          load.set->file_digests.failed || load.set->replaced_files.failed))
        err = err_set(ERR_NO_MEMORY, "no memory for rules");
    if (err == ERR_OK)
        *ret_set = load.set;
    else
        rule_set_unref(load.set);
    return err;
}
