#include "client/common/payload/payload_rules.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "client/common/payload/payload_override.h"
#include "client/common/yaml/yaml_tree.h"
#include "storage/text/encoding.h"
#include "storage/text/quote.h"
#include "storage/text/zone.h"

/* Kept messages store this after a rule with `adds_topic`, so it must never change. */
#define TOPIC_MARK " # with the tag topic"

enum {
    ITEMS_MAX = 4096, /* In all lists of all rules. */
    WORD_MAX = 255,   /* Bytes of a name or a path. */
    PATTERN_MAX = 1024,
    RULE_TAGS_MAX = 32,
};

struct payload_rules {
    uint32_t count, item_count;
    size_t words_size, text_size;
    struct payload_mapping rules[PAYLOAD_RULES_MAX];
    char names[PAYLOAD_RULES_MAX][16];
    struct time_zone *zones[PAYLOAD_RULES_MAX]; /* Owned: those that each rule was first to use. */
    const char *zone_names[PAYLOAD_RULES_MAX];
    char *marked[PAYLOAD_RULES_MAX]; /* Owned: the texts that end with TOPIC_MARK. */
    struct payload_item items[ITEMS_MAX];
    char words[PAYLOAD_RULES_TEXT_MAX]; /* All texts of the rules, each with a NUL. */
    char text[PAYLOAD_RULES_TEXT_MAX];
};

struct reading {
    struct payload_rules *rules;
    struct payload_mapping *rule; /* The current one. */
    const struct yaml_node *node; /* The one that is being read, or that has the fault. */
    bool is_full;
};

enum key {
    TOPIC,
    TABLE,
    DATABASE,
    FORMAT,
    FIELDS,
    TAGS,
    TYPES,
    TIME,
    ZONE,
    ROWS,
    NAME,
    VALUE,
    QUALITY,
    GOOD,
    FLATTEN,
    CLIENT_TAG,
    TRUST_TIME,
    OVERWRITE,
    UNITS,
    DISABLE,
    IGNORE,
    KEYS
};

static const char *const keys[KEYS] = {
    "topic",   "table",      "database",   "format",    "fields", "tags",    "types",
    "time",    "zone",       "rows",       "name",      "value",  "quality", "good",
    "flatten", "client_tag", "trust_time", "overwrite", "units",  "disable", "ignore"};
static const char *const formats[PAYLOAD_FORMATS] = {"auto", "json",  "senml",    "line",
                                                     "text", "edgex", "sparkplug"};

/* ---- Words --------------------------------------------------------------------------------- */

static void print_byte(struct reading *reading, char c)
{
    struct payload_rules *rules = reading->rules;

    reading->is_full |= rules->text_size + 1 == sizeof rules->text;
    if (!reading->is_full)
        rules->text[rules->text_size++] = c;
}

static void print(struct reading *reading, const char *text)
{
    for (; *text != '\0'; text++)
        print_byte(reading, *text);
}

/* Whether it has a control character, or one that YAML takes for a line break or does not allow. */
static bool is_unprintable(struct slice text)
{
    static const char *const others[] = {"\xe2\x80\xa8", "\xe2\x80\xa9", "\xef\xbb\xbf",
                                         "\xef\xbf\xbe", "\xef\xbf\xbf"};
    const unsigned char *bytes = (const unsigned char *)text.data;

    for (size_t i = 0; i < text.size; i++) {
        if (bytes[i] < 0x20 || bytes[i] == 0x7f ||
            (i > 0 && bytes[i - 1] == 0xc2 && bytes[i] < 0xa0))
            return true;
    }
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        if (memmem(text.data, text.size, others[i], 3) != NULL)
            return true;
    }
    return encoding_valid(text) != text.size;
}

static enum err too_long(void)
{
    return err_set(ERR_INVALID, "the rules are longer than %d KiB", PAYLOAD_RULES_TEXT_MAX / 1024);
}

/* Keep the current scalar, with a NUL after it, and print it. */
static enum err take(struct reading *reading, const char *what, size_t size_max, struct slice *ret)
{
    struct payload_rules *rules = reading->rules;
    struct slice text = reading->node->text;

    if (text.size == 0)
        return err_set(ERR_INVALID, "expected %s", what);
    if (text.size > size_max)
        return err_set(ERR_INVALID, "\"%s\" is longer than %zu bytes", quote(text).text, size_max);
    if (is_unprintable(text) || text.data[text.size - 1] == '\\')
        return err_set(ERR_INVALID, "\"%s\" has a control character, or ends with a backslash",
                       quote(text).text);
    if (text.size >= sizeof rules->words - rules->words_size)
        return too_long();
    *ret =
        (struct slice){memcpy(rules->words + rules->words_size, text.data, text.size), text.size};
    rules->words_size += text.size + 1;
    print_byte(reading, '"');
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == '"' || text.data[i] == '\\')
            print_byte(reading, '\\');
        print_byte(reading, text.data[i]);
    }
    print_byte(reading, '"');
    return ERR_OK;
}

/* ---- Keys ---------------------------------------------------------------------------------- */

enum err payload_rules_check_pattern(const char *pattern)
{
    for (const char *at = pattern;; at++) {
        struct slice level = {at, strcspn(at, "/")};
        bool is_named = level.size > 2 && at[0] == '{' && at[level.size - 1] == '}' &&
                        strcspn(at + 1, "+#{}") == level.size - 2;

        if (level.size == 1 && *at == '#' && at[1] != '\0')
            return err_set(ERR_INVALID, "# must be the last level");
        if (!is_named && strcspn(at, "+#{}") < level.size &&
            !(level.size == 1 && (*at == '+' || *at == '#')))
            return err_set(ERR_INVALID, "\"%s\": +, # and {name} must be a whole level",
                           quote(level).text);
        at += level.size;
        if (*at == '\0')
            return ERR_OK;
    }
}

static enum err read_type(struct reading *reading, struct payload_item *item)
{
    struct slice word = {0};
    enum err err = take(reading, "a type", WORD_MAX, &word);

    for (unsigned type = FIELD_FLOAT; err == ERR_OK && type < FIELD_TYPE_END; type++) {
        item->type = (enum field_type)type;
        if (strcmp(word.data, field_type_name(type)) == 0)
            return ERR_OK;
    }
    if (err != ERR_OK)
        return err;
    return err_set(ERR_INVALID, "\"%s\" is not one of float, integer, unsigned, boolean, string",
                   quote(word).text);
}

static enum err read_path(struct reading *reading, struct slice *ret_path)
{
    enum err err = take(reading, "a path, such as ENERGY.Power", WORD_MAX, ret_path);

    /* JSONPath and jq begin like this. */
    if (err == ERR_OK && (strncmp(ret_path->data, "$.", 2) == 0 || ret_path->data[0] == '.' ||
                          ret_path->data[ret_path->size - 1] == '.'))
        return err_set(ERR_INVALID, "\"%s\" is not a path: join names by dots, as in rxInfo.0.rssi",
                       quote(*ret_path).text);
    return err;
}

/* Read the current node. If `value` is not NULL, the node is the key of that value. */
static enum err read_item(struct reading *reading, enum key key, const struct yaml_node *value,
                          struct payload_item *item)
{
    enum err err;

    if (value == NULL) {
        const char *dot;

        if ((err = read_path(reading, &item->path)) != ERR_OK)
            return err;
        dot = strrchr(item->path.data, '.');
        item->name = dot != NULL ? slice_from_text(dot + 1) : item->path;
        return ERR_OK;
    }
    if ((err = take(reading, "a name", WORD_MAX, &item->name)) != ERR_OK)
        return err;
    reading->node = value;
    print(reading, ": ");
    return key == TYPES ? read_type(reading, item) : read_path(reading, &item->path);
}

static enum err read_list(struct reading *reading, enum key key, struct payload_list *list)
{
    struct payload_rules *rules = reading->rules;
    const struct yaml_node *node = reading->node;
    bool is_map = node->kind == YAML_MAPPING;

    if (is_map ? key == FIELDS || key == GOOD : key == TYPES || node->kind != YAML_LIST)
        return err_set(ERR_INVALID, "expected %s",
                       key == FIELDS ? "a list of paths, such as [ENERGY, Wifi.RSSI]"
                       : key == GOOD ? "a list of values, such as [0, OK]"
                       : key == TAGS
                           ? "names with paths, such as {device: info.id}, or a list of paths"
                           : "fields with types, such as {count: integer}");
    *list = (struct payload_list){&rules->items[rules->item_count], 0};
    print(reading, is_map ? "{" : "[");
    for (uint32_t at = 0; at < node->count; at += is_map ? 2 : 1) {
        struct payload_item *item = &rules->items[rules->item_count];
        enum err err;

        reading->node = node->items[at];
        if (rules->item_count++ == ITEMS_MAX)
            return err_set(ERR_INVALID, "the rules list more than %d items", ITEMS_MAX);
        print(reading, list->count > 0 ? ", " : "");
        if ((err = read_item(reading, key, is_map ? node->items[at + 1] : NULL, item)) != ERR_OK)
            return err;
        for (uint32_t i = 0; key == TYPES && i < list->count; i++) {
            if (slice_equal(list->items[i].name, item->name))
                return err_set(ERR_INVALID, "\"%s\" is given twice", quote(item->name).text);
        }
        list->count++;
    }
    print(reading, is_map ? "}" : "]");
    return list->count == 0 ? err_set(ERR_INVALID, "it is empty; remove it") : ERR_OK;
}

/* With a name, the only listed field gets that name. So `value` is a list of one field. */
static enum err read_value(struct reading *reading)
{
    struct payload_rules *rules = reading->rules;
    struct payload_item *item = &rules->items[rules->item_count];

    if (rules->item_count++ == ITEMS_MAX)
        return err_set(ERR_INVALID, "the rules list more than %d items", ITEMS_MAX);
    reading->rule->fields = (struct payload_list){item, 1};
    return read_item(reading, VALUE, NULL, item);
}

static enum err read_zone(struct reading *reading)
{
    struct payload_rules *rules = reading->rules;
    struct slice name = {0};
    enum err err = take(reading, "a time zone", WORD_MAX, &name);

    if (err != ERR_OK)
        return err;
    for (uint32_t i = 0; i < rules->count; i++) {
        if (rules->zones[i] != NULL && strcmp(rules->zone_names[i], name.data) == 0) {
            reading->rule->zone = rules->zones[i];
            return ERR_OK;
        }
    }
    rules->zone_names[rules->count] = name.data;
    reading->rule->zone = rules->zones[rules->count] = malloc(sizeof(struct time_zone));
    if (reading->rule->zone == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for a time zone");
    if (!zone_load(name.data, rules->zones[rules->count]))
        return err_set(ERR_INVALID,
                       "\"%s\" is not UTC, an offset such as +01:00, or a zone that the package "
                       "tzdata or tzdata-legacy has installed",
                       quote(name).text);
    return ERR_OK;
}

static enum err read_flag(struct reading *reading, bool *ret_flag)
{
    static const char *const words[] = {"false", "no", "off", "true", "yes", "on"};

    for (unsigned i = 0; i < 6; i++) {
        if (strcasecmp(reading->node->text.data, words[i]) == 0) {
            *ret_flag = i >= 3;
            print(reading, i >= 3 ? "true" : "false");
            return ERR_OK;
        }
    }
    return err_set(ERR_INVALID, "expected true or false");
}

static enum err read_units(struct reading *reading)
{
    static const char *const words[PAYLOAD_UNITS_END] = {"unnamed", "repeated", "always"};

    reading->rule->units =
        (enum payload_units)slice_index_in(reading->node->text, words, PAYLOAD_UNITS_END);
    if (reading->rule->units == PAYLOAD_UNITS_END)
        return err_set(ERR_INVALID, "expected unnamed, repeated or always");
    print(reading, words[reading->rule->units]);
    return ERR_OK;
}

static enum err read_disable(struct reading *reading)
{
    static const char *const words[] = {"quality", "sequence", "state", "templates"};
    const unsigned count = sizeof words / sizeof *words;
    const struct yaml_node *list = reading->node;
    bool is_valid = list->kind == YAML_LIST;

    for (uint32_t i = 0; is_valid && i < list->count; i++) {
        unsigned at = slice_index_in(list->items[i]->text, words, count);

        reading->node = list->items[i];
        is_valid = at < count;
        print(reading, reading->rule->disabled != 0 ? ", " : "[");
        print(reading, is_valid ? words[at] : "");
        reading->rule->disabled |= 1u << at;
    }
    print(reading, "]");
    if (!is_valid || reading->rule->disabled == 0)
        return err_set(ERR_INVALID, "expected a list of quality, sequence, state or templates");
    return ERR_OK;
}

static enum err read_key(struct reading *reading, enum key key)
{
    struct payload_mapping *rule = reading->rule;
    struct slice word = {0};
    enum err err;

    switch (key) {
    case TOPIC:
        err = take(reading, "a topic in quotes, such as \"plant/{hall}/#\"", PATTERN_MAX, &word);
        rule->rule.topic = word.data;
        return err == ERR_OK ? payload_rules_check_pattern(word.data) : err;
    case TABLE:
        err = take(reading, "a name", WORD_MAX, &rule->table);
        if (err == ERR_OK && (rule->table.data[0] == '#' || strchr(rule->table.data, '{') != NULL))
            return err_set(ERR_INVALID, "it cannot begin with # or contain {; to take the table "
                                        "from the topic, write {_table} there");
        return err;
    case DATABASE:
        return take(reading, "a name", NAME_SIZE_MAX - 1, &rule->rule.database);
    case FORMAT:
        rule->format =
            (enum payload_format)slice_index_in(reading->node->text, formats, PAYLOAD_FORMATS);
        if (rule->format == PAYLOAD_FORMATS)
            return err_set(ERR_INVALID,
                           "\"%s\" is not one of auto, json, senml, line, text, edgex, sparkplug",
                           quote(reading->node->text).text);
        print(reading, formats[rule->format]);
        return ERR_OK;
    case FIELDS:
        return read_list(reading, key, &rule->fields);
    case TAGS:
        return read_list(reading, key, &rule->tags);
    case TYPES:
        return read_list(reading, key, &rule->types);
    case TIME:
        return read_path(reading, &rule->time);
    case ZONE:
        return read_zone(reading);
    case ROWS:
        return read_path(reading, &rule->rows);
    case NAME:
        return read_path(reading, &rule->name);
    case VALUE:
        return read_value(reading);
    case QUALITY:
        return read_path(reading, &rule->quality);
    case GOOD:
        return read_list(reading, key, &rule->good);
    case FLATTEN:
        return read_flag(reading, &rule->flattens);
    case CLIENT_TAG:
        return take(reading, "the name of a tag, such as client", WORD_MAX, &rule->client_tag);
    case TRUST_TIME:
        return read_flag(reading, &rule->trusts_time);
    case OVERWRITE:
        return read_flag(reading, &rule->overwrites);
    case UNITS:
        return read_units(reading);
    case DISABLE:
        return read_disable(reading);
    default:
        return read_flag(reading, &rule->ignore);
    }
}

/* ---- Rules --------------------------------------------------------------------------------- */

static enum err add_name(struct slice names[RULE_TAGS_MAX], uint32_t *count, struct slice name)
{
    for (uint32_t i = 0; i < *count; i++) {
        if (slice_equal(names[i], name))
            return err_set(ERR_INVALID, "\"%s\" is named twice", quote(name).text);
    }
    if (slice_equal(name, PAYLOAD_TEXT("time")) || name.data[name.size - 1] == '\\')
        return err_set(ERR_INVALID, "a tag cannot be named \"%s\"", quote(name).text);
    if (*count == RULE_TAGS_MAX)
        return err_set(ERR_INVALID, "a rule has at most %d tags", RULE_TAGS_MAX);
    names[(*count)++] = name;
    return ERR_OK;
}

/* Whether topics that differ in more than their named levels match a filter. */
static bool has_unnamed_wildcard(const char *filter)
{
    bool is_name = false;

    for (const char *at = filter; *at != '\0'; at++) {
        if (at == filter || at[-1] == '/')
            is_name = *at == '{';
        if (!is_name && (*at == '+' || *at == '#'))
            return true;
    }
    return false;
}

/* Check the names of the topic's levels and of the tags together. */
static enum err check_names(struct payload_mapping *rule)
{
    const char *pattern = rule->rule.topic;
    struct slice topic = slice_from_text(pattern), names[RULE_TAGS_MAX];
    struct tag level;
    uint32_t count = 0;
    enum err err = ERR_OK;
    bool has_wildcard = has_unnamed_wildcard(pattern), has_table = rule->table.size > 0;

    rule->has_tags = rule->tags.count > 0;
    while (err == ERR_OK && payload_rule_next_name(&pattern, &topic, &level)) {
        bool is_table = slice_equal(level.name, PAYLOAD_TEXT("_table"));

        if (is_table && rule->table.size > 0)
            return err_set(ERR_INVALID, "it has both table and {_table}; remove one");
        has_table |= is_table;
        if (level.name.data[0] != '_')
            rule->has_tags = true;
        else if (!is_table && !slice_equal(level.name, PAYLOAD_TEXT("_field")))
            return err_set(ERR_INVALID, "{%s}: only {_table} and {_field} may begin with _",
                           quote(level.name).text);
        err = add_name(names, &count, level.name);
    }
    for (uint32_t i = 0; err == ERR_OK && i < rule->tags.count; i++)
        err = add_name(names, &count, rule->tags.items[i].name);
    /* The devices that only a wildcard tells apart must not share a series. */
    rule->omits_topic = rule->format == PAYLOAD_EDGEX || rule->format == PAYLOAD_SPARKPLUG ||
                        (rule->has_tags && !has_wildcard);
    for (uint32_t i = 0; i < count; i++)
        rule->omits_topic |= slice_equal(names[i], PAYLOAD_TEXT("topic"));
    rule->adds_topic = has_wildcard && !rule->omits_topic && (rule->has_tags || has_table);
    if (err != ERR_OK || rule->client_tag.size == 0)
        return err;
    if (slice_equal(rule->client_tag, PAYLOAD_TEXT("topic")))
        return err_set(ERR_INVALID, "client_tag cannot be \"topic\"");
    return add_name(names, &count, rule->client_tag);
}

/* Whether a rule says nothing about the shape of a message, and so refines the built-in rules. A
 * rule with only a topic has no other purpose than to hide them. */
static bool only_refines(const struct payload_mapping *rule, const size_t lines[KEYS])
{
    bool refines = false;

    for (enum key key = TABLE; key < KEYS; key++) {
        if (lines[key] != 0 && key != DATABASE && key != ZONE && key != FLATTEN &&
            key != CLIENT_TAG && key != TRUST_TIME && key != OVERWRITE && key != UNITS &&
            key != DISABLE)
            return false;
        refines |= lines[key] != 0;
    }
    return refines && strchr(rule->rule.topic, '{') == NULL;
}

static enum err check_rule(struct payload_mapping *rule, const size_t lines[KEYS])
{
    enum err err;

    if (lines[TOPIC] == 0)
        return err_set(ERR_INVALID, "it has no topic");
    for (enum key key = TABLE; key < IGNORE; key++) {
        bool is_for_json = key == FIELDS || (key == TAGS && rule->format != PAYLOAD_EDGEX) ||
                           (key >= TIME && key <= FLATTEN);

        if (lines[key] != 0 && rule->ignore)
            return err_set(ERR_INVALID, "%s has no effect with ignore: true; remove one",
                           keys[key]);
        if (lines[key] != 0 && is_for_json && rule->format > PAYLOAD_JSON)
            return err_set(ERR_INVALID, "%s has no effect with format: %s; remove one", keys[key],
                           formats[rule->format]);
    }
    if (lines[VALUE] != 0 && lines[FIELDS] != 0)
        return err_set(ERR_INVALID, "it has both value and fields; remove one");
    if (lines[GOOD] != 0 && lines[QUALITY] == 0)
        return err_set(ERR_INVALID, "good needs quality, the path of the member to compare");
    rule->trusts_time |= lines[TIME] != 0 && lines[TRUST_TIME] == 0;
    err = check_names(rule);
    return err == ERR_OK && only_refines(rule, lines) ? payload_override_refine(rule) : err;
}

static enum err unknown_key(struct slice key)
{
    char all[256], *end = all;

    for (unsigned i = 0; i < KEYS; i++)
        end = stpcpy(stpcpy(end, i == 0 ? "" : i + 1 < KEYS ? ", " : " and "), keys[i]);
    return err_set(ERR_INVALID, "a rule has the keys %s, not \"%s\"", all, quote(key).text);
}

static enum err read_rule(struct reading *reading)
{
    const struct yaml_node *node = reading->node;
    size_t lines[KEYS] = {0}, start = reading->rules->text_size;

    if (node->kind != YAML_MAPPING)
        return err_set(ERR_INVALID, "expected {topic: ..., table: ...}");
    for (uint32_t at = 0; at < node->count; at += 2) {
        enum key key = (enum key)slice_index_in(node->items[at]->text, keys, KEYS);
        enum err err;

        reading->node = node->items[at];
        if (key == KEYS)
            return unknown_key(reading->node->text);
        if (lines[key] != 0)
            return err_set(ERR_INVALID, "%s is set twice, first on line %zu", keys[key],
                           lines[key]);
        lines[key] = reading->node->line;
        print(reading, at == 0 ? "- {" : ", ");
        print(reading, keys[key]);
        print(reading, ": ");
        reading->node = node->items[at + 1];
        if ((err = read_key(reading, key)) != ERR_OK)
            return err_wrap(err, "%s", keys[key]);
    }
    print(reading, "}");
    reading->rule->rule.text =
        (struct slice){reading->rules->text + start, reading->rules->text_size - start};
    print(reading, "\n");
    reading->node = node;
    return reading->is_full ? too_long() : check_rule(reading->rule, lines);
}

static enum err mark_rule(struct payload_rule *rule, char **ret_marked)
{
    char *text = malloc(rule->text.size + sizeof TOPIC_MARK);

    if (text == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to read the rules");
    memcpy(mempcpy(text, rule->text.data, rule->text.size), TOPIC_MARK, sizeof TOPIC_MARK);
    rule->text = slice_from_text(text);
    *ret_marked = text;
    return ERR_OK;
}

static enum err read_rules(struct reading *reading, const struct yaml_node *list)
{
    struct payload_rules *rules = reading->rules;

    if (list->kind != YAML_LIST)
        return err_set(ERR_INVALID,
                       "expected a list of rules, such as [{topic: \"a/#\", table: a}]");
    for (; rules->count < list->count; rules->count++) {
        enum err err;

        reading->node = list->items[rules->count];
        if (rules->count == PAYLOAD_RULES_MAX)
            return err_set(ERR_INVALID, "more than %d rules", PAYLOAD_RULES_MAX);
        reading->rule = &rules->rules[rules->count];
        reading->rule->rule.number = rules->count;
        reading->rule->rule.name = rules->names[rules->count];
        (void)snprintf(rules->names[rules->count], sizeof *rules->names, "rule %u",
                       rules->count + 1);
        err = read_rule(reading);
        if (err == ERR_OK && reading->rule->adds_topic)
            err = mark_rule(&reading->rule->rule, &rules->marked[rules->count]);
        if (err != ERR_OK)
            return err_wrap(err, "%s", reading->rule->rule.name);
    }
    return ERR_OK;
}

enum err payload_rules_from_yaml(const struct yaml_tree *tree, const struct yaml_node *list,
                                 const char *path, struct payload_rules **ret_rules)
{
    struct reading reading = {.rules = calloc(1, sizeof *reading.rules), .node = list};
    enum err err;

    if (reading.rules == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to read %s", tree->name);
    err = yaml_tree_is_empty(list) ? ERR_OK : read_rules(&reading, list);
    if (err != ERR_OK) {
        payload_rules_free(reading.rules);
        return yaml_tree_locate(tree, reading.node,
                                *path != '\0' ? err_wrap(err, "%s", path) : err);
    }
    *ret_rules = reading.rules;
    return ERR_OK;
}

/* Find the value at a path such as "mqtt.rules". One key may stand for several parts of the path.
 * NULL: it is not there. */
static const struct yaml_node *find(const struct yaml_node *node, const char *path)
{
    const struct yaml_node *found = NULL;

    if (node == NULL || *path == '\0')
        return node;
    for (uint32_t at = 0; found == NULL && node->kind == YAML_MAPPING && at + 1 < node->count;
         at += 2) {
        struct slice key = node->items[at]->text;

        if (key.size <= strlen(path) && memcmp(key.data, path, key.size) == 0 &&
            (path[key.size] == '\0' || path[key.size] == '.'))
            found = find(node->items[at + 1], path + key.size + (path[key.size] == '.'));
    }
    return found;
}

enum err payload_rules_read(const char *name, struct slice text, const char *path,
                            struct payload_rules **ret_rules)
{
    struct yaml_tree tree = {.name = name};
    enum err err = yaml_tree_parse(&tree, text);
    const struct yaml_node *list = find(tree.root, path), *needed = list != NULL ? list : tree.root;

    if (err == ERR_OK || (err == ERR_INVALID && needed != NULL && !needed->is_open))
        err = payload_rules_from_yaml(&tree, list, path, ret_rules);
    err = yaml_tree_hint(&tree, err);
    yaml_tree_fini(&tree);
    return err;
}

static struct slice without_mark(struct slice text)
{
    size_t size = strlen(TOPIC_MARK);

    if (text.size > size && memcmp(text.data + text.size - size, TOPIC_MARK, size) == 0)
        text.size -= size;
    return text;
}

enum err payload_rules_read_kept(struct slice text, struct payload_rules **ret_rules)
{
    enum err err = payload_rules_read("its earlier rule", text, "", ret_rules);
    struct payload_mapping *rule;

    if (err != ERR_OK || without_mark(text).size < text.size)
        return err;
    rule = (*ret_rules)->rules;
    rule->rule.text = without_mark(rule->rule.text);
    rule->omits_topic |= rule->has_tags;
    rule->adds_topic = false;
    return ERR_OK;
}

bool payload_rules_is_same(struct slice left, struct slice right)
{
    return slice_equal(without_mark(left), without_mark(right));
}

void payload_rules_free(struct payload_rules *rules)
{
    for (uint32_t i = 0; rules != NULL && i < PAYLOAD_RULES_MAX; i++) {
        free(rules->zones[i]);
        free(rules->marked[i]);
        free(rules->rules[i].refined);
    }
    free(rules);
}

const char *payload_rules_text(const struct payload_rules *rules)
{
    return rules != NULL ? rules->text : "";
}

void payload_rules_warn(const struct payload_rules *rules, const char *setting)
{
    for (uint32_t i = 0; rules != NULL && i < rules->count; i++)
        payload_override_warn(rules->rules, i, setting);
}

const struct payload_rule *payload_rules_at(const struct payload_rules *rules, uint32_t number)
{
    const struct payload_mapping *built_in;

    if (number < PAYLOAD_RULES_MAX)
        return rules != NULL && number < rules->count ? &rules->rules[number].rule : NULL;
    for (uint32_t at = 0; (built_in = payload_rule_built_in(at)) != NULL; at++) {
        if (built_in->rule.number == number)
            return &built_in->rule;
    }
    return NULL;
}

const struct payload_mapping *payload_rules_match(const struct payload_rules *rules,
                                                  struct slice topic, struct slice bytes)
{
    return rules != NULL ? payload_rule_match(rules->rules, rules->count, topic, bytes)
                         : payload_rule_match(NULL, 0, topic, bytes);
}
