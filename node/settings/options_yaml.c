#include "node/settings/options_yaml.h"

#include <stdio.h>
#include <string.h>

#include "client/common/protocol/documents.h"
#include "client/common/yaml/yaml_tree.h"
#include "node/settings/options_mqtt.h"
#include "node/settings/setting.h"
#include "storage/base/check.h"
#include "storage/text/quote.h"

static const char nodes_path[] = "cluster.nodes";
const char *const options_yaml_lists[OPTIONS_LISTS] = {nodes_path, "mqtt.brokers", "mqtt.rules"};

struct walk {
    struct options_source *source;
    struct yaml_tree tree;
    size_t lines[SETTINGS_MAX]; /* The line where each setting was given; 0: it was not. */
    /* The line where each section was given, by the place of its first setting; 0: it was not. */
    size_t section_lines[SETTINGS_MAX];
    size_t list_lines[OPTIONS_LISTS];
    bool is_list; /* The text is only the value of a list. */
};

/* Put "NAME:LINE: " in front of the detail of an error. */
static enum err at(const struct walk *walk, const struct yaml_node *node, enum err err)
{
    return yaml_tree_locate(&walk->tree, node, err);
}

/* Note the line of the key that gives `what`. Refuse it if it was given before. */
static enum err once(const struct walk *walk, const struct yaml_node *key, size_t *line,
                     const char *what)
{
    if (*line != 0)
        return at(walk, key,
                  err_set(ERR_INVALID, "%s is set twice, first on line %zu", what, *line));
    *line = key->line;
    return ERR_OK;
}

/* ---- Secrets of the stored document -------------------------------------------------------- */

bool options_yaml_is_secret(const struct setting *setting)
{
    static const char *const keys[] = {"password_file", "token_file", "tls_ca", "tls_cert",
                                       "tls_key"};
    const char *dot = strchr(setting->path, '.');

    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        if (strcmp(dot != NULL ? dot + 1 : setting->path, keys[i]) == 0)
            return true;
    }
    return false;
}

/* The path of a secret's setting without the suffix _file. */
static struct slice stored_path(const struct setting *setting)
{
    const char *suffix = strstr(setting->path, "_file");

    return suffix != NULL ? (struct slice){setting->path, (size_t)(suffix - setting->path)}
                          : slice_from_text(setting->path);
}

const struct setting *options_yaml_find_stored(const struct setting *table, size_t count,
                                               struct slice path)
{
    for (size_t i = 0; i < count; i++) {
        if (options_yaml_is_secret(&table[i]) && slice_equal(stored_path(&table[i]), path))
            return &table[i];
    }
    return setting_find(table, count, path.data, path.size);
}

static const struct setting *find(const struct walk *walk, const struct setting *table,
                                  size_t count, struct slice path)
{
    return walk->source->secrets_dir != NULL ? options_yaml_find_stored(table, count, path)
                                             : setting_find(table, count, path.data, path.size);
}

/* The error does not quote the value, which may be a password. */
static enum err read_secret(struct walk *walk, const struct yaml_node *value,
                            const struct setting *setting, void *base)
{
    struct slice key = stored_path(setting), name = {"", 0};
    char path[2 * OPTIONS_PATH_MAX];

    if (value->kind == YAML_MAPPING && value->count == 2 &&
        slice_equal(value->items[0]->text, slice_from_text("secret")))
        name = value->items[1]->text;
    if (name.size == 0 || name.size > DOCUMENT_NAME_MAX - strlen(DOCUMENT_SECRETS) ||
        memchr(name.data, '/', name.size) != NULL || documents_check_name(name) != ERR_OK)
        return at(walk, value,
                  err_set(ERR_INVALID,
                          "stored settings contain no paths or passwords: write %.*s: {secret: "
                          "NAME}, with a NAME of letters, digits, '.', '_' and '-'",
                          (int)key.size, key.data));
    (void)snprintf(path, sizeof path, "%s/%s", walk->source->secrets_dir, name.data);
    return at(walk, value, setting_parse(setting, base, path, strlen(path)));
}

/* ---- Settings ------------------------------------------------------------------------------ */

static enum err refuse_value(const struct walk *walk, const struct yaml_node *value,
                             const struct setting *setting)
{
    return at(
        walk, value,
        err_set(ERR_INVALID, "%s: expected %s", setting->path, setting_kind_name(setting->kind)));
}

/* Read a list as one text with commas. Aliases could make that much longer than the file. */
static enum err read_list(struct walk *walk, const struct yaml_node *list,
                          const struct setting *setting, void *base)
{
    struct bytes text = {0};
    enum err err = ERR_OK;

    for (uint32_t i = 0; err == ERR_OK && i < list->count; i++) {
        bytes_put(&text, ", ", text.size > 0 ? 2 : 0);
        bytes_put(&text, list->items[i]->text.data, list->items[i]->text.size);
        if (list->items[i]->kind != YAML_SCALAR || text.size > OPTIONS_FILE_MAX)
            err = refuse_value(walk, list->items[i], setting);
    }
    if (err == ERR_OK && text.failed)
        err = err_set(ERR_NO_MEMORY, "no memory to read %s", setting->path);
    if (err == ERR_OK && setting_parse(setting, base, text.size > 0 ? (const char *)text.data : "",
                                       text.size) != ERR_OK)
        err = at(walk, list, ERR_INVALID);
    bytes_fini(&text);
    return err;
}

static enum err read_value(struct walk *walk, const struct yaml_node *value,
                           const struct setting *setting, void *base)
{
    if (walk->source->secrets_dir != NULL && options_yaml_is_secret(setting))
        return read_secret(walk, value, setting, base);
    if ((setting->kind == SETTING_NETWORKS || setting->kind == SETTING_NAMES) &&
        value->kind == YAML_LIST)
        return read_list(walk, value, setting, base);
    if (value->kind != YAML_SCALAR || (value->is_plain && value->text.size == 0))
        return refuse_value(walk, value, setting);
    return at(walk, value, setting_parse(setting, base, value->text.data, value->text.size));
}

static enum err read_node(struct walk *walk, const struct yaml_node *mapping,
                          struct options_node *node)
{
    size_t lines[8] = {0};
    enum err err = ERR_OK;

    CHECK(setting_of_nodes_count <= sizeof lines / sizeof *lines);
    for (size_t i = 0; i < setting_of_nodes_count; i++) {
        if (setting_of_nodes[i].initial[0] != '\0')
            err = setting_parse(&setting_of_nodes[i], node, setting_of_nodes[i].initial,
                                strlen(setting_of_nodes[i].initial));
        CHECK(err == ERR_OK);
    }
    for (uint32_t i = 0; i < mapping->count; i += 2) {
        const struct yaml_node *key = mapping->items[i];
        const struct setting *setting =
            setting_find(setting_of_nodes, setting_of_nodes_count, key->text.data, key->text.size);

        if (key->kind != YAML_SCALAR)
            return at(walk, key, err_set(ERR_INVALID, "%s: expected key: value", nodes_path));
        if (setting == NULL)
            return at(walk, key,
                      err_set(ERR_INVALID,
                              "%s: a node has the keys id, host, native_port, http_port "
                              "and peer_port, not \"%s\"",
                              nodes_path, quote(key->text).text));
        err = once(walk, key, &lines[setting - setting_of_nodes], setting->path);
        if (err == ERR_OK)
            err = read_value(walk, mapping->items[i + 1], setting, node);
        if (err != ERR_OK)
            return err;
    }
    if (lines[0] == 0 || lines[1] == 0)
        return at(walk, mapping,
                  err_set(ERR_INVALID, "%s: this node has no %s", nodes_path,
                          lines[0] == 0 ? "id" : "host"));
    return ERR_OK;
}

/* Read the value of cluster.nodes. It replaces the nodes of an earlier source. */
static enum err read_nodes(struct walk *walk, const struct yaml_node *list)
{
    struct options *options = walk->source->options;

    if (list->kind != YAML_LIST)
        return at(walk, list,
                  err_set(ERR_INVALID,
                          "%s: expected a list of nodes, such as [{id: 1, host: 10.0.0.1}]",
                          nodes_path));
    options->cluster.node_count = 0;
    walk->source->lists_given[OPTIONS_LIST_NODES] = true;
    for (uint32_t i = 0; i < list->count; i++) {
        const struct yaml_node *item = list->items[i];
        struct options_node node = {0};
        enum err err;

        if (item->kind != YAML_MAPPING)
            return at(walk, item,
                      err_set(ERR_INVALID, "%s: expected {id: ..., host: ...} for each node",
                              nodes_path));
        if (i == OPTIONS_NODES_MAX)
            return at(
                walk, item,
                err_set(ERR_INVALID, "%s: more than %d nodes", nodes_path, OPTIONS_NODES_MAX));
        err = read_node(walk, item, &node);
        if (err != ERR_OK)
            return err;
        options->cluster.nodes[options->cluster.node_count++] = node;
    }
    return ERR_OK;
}

/* ---- MQTT ---------------------------------------------------------------------------------- */

/* Read a list of topic filters, or a single one. */
static enum err read_topics(struct walk *walk, const struct yaml_node *value,
                            struct options_broker *broker)
{
    bool is_list = value->kind == YAML_LIST;

    for (uint32_t i = 0; i < (is_list ? value->count : 1); i++) {
        const struct yaml_node *topic = is_list ? value->items[i] : value;

        if (options_mqtt_add_topic(broker, topic->text) != ERR_OK)
            return at(walk, topic, ERR_INVALID);
    }
    return ERR_OK;
}

static enum err read_broker(struct walk *walk, const struct yaml_node *mapping,
                            struct options_mqtt *mqtt)
{
    struct options_broker *broker = memset(&mqtt->brokers[mqtt->broker_count], 0, sizeof *broker);
    size_t lines[OPTIONS_MQTT_KEYS] = {0}, topics_line = 0;

    broker->rebirth = true;
    for (uint32_t i = 0; i < mapping->count; i += 2) {
        const struct yaml_node *key = mapping->items[i], *value = mapping->items[i + 1];
        const struct setting *setting = find(walk, options_mqtt_keys, OPTIONS_MQTT_KEYS, key->text);
        enum err err;

        if (key->kind != YAML_SCALAR)
            return at(walk, key, err_set(ERR_INVALID, "mqtt.brokers: expected key: value"));
        if (setting == NULL && !slice_equal(key->text, slice_from_text("topics")))
            return at(walk, key,
                      err_set(ERR_INVALID,
                              "mqtt.brokers: a broker has the keys name, url, topics, "
                              "database, client_id, user, password_file, tls_ca, "
                              "tls_cert, tls_key and rebirth, not \"%s\"",
                              quote(key->text).text));
        broker->names_rebirth |= slice_equal(key->text, slice_from_text("rebirth"));
        err = setting != NULL ? once(walk, key, &lines[setting - options_mqtt_keys], setting->path)
                              : once(walk, key, &topics_line, "topics");
        if (err == ERR_OK)
            err = setting != NULL ? read_value(walk, value, setting, broker)
                                  : read_topics(walk, value, broker);
        if (err != ERR_OK)
            return err;
    }
    if (options_mqtt_add_broker(mqtt) != ERR_OK)
        return at(walk, mapping, err_wrap(ERR_INVALID, "mqtt.brokers"));
    return ERR_OK;
}

static enum err read_brokers(struct walk *walk, const struct yaml_node *list)
{
    static const char expected[] = "expected a list such as [{name: hall, url: "
                                   "\"mqtt://10.0.0.9\", topics: [\"#\"]}]";
    struct options_mqtt *mqtt = &walk->source->options->mqtt;
    enum err err = ERR_OK;

    mqtt->broker_count = 0;
    if (list->kind != YAML_LIST && !yaml_tree_is_empty(list))
        return at(walk, list, err_set(ERR_INVALID, "mqtt.brokers: %s", expected));
    for (uint32_t i = 0; err == ERR_OK && i < list->count; i++) {
        const struct yaml_node *item = list->items[i];

        if (item->kind != YAML_MAPPING)
            return at(walk, item, err_set(ERR_INVALID, "mqtt.brokers: %s", expected));
        if (mqtt->broker_count == OPTIONS_BROKERS_MAX)
            return at(
                walk, item,
                err_set(ERR_INVALID, "mqtt.brokers: more than %d brokers", OPTIONS_BROKERS_MAX));
        err = read_broker(walk, item, mqtt);
    }
    return err;
}

/* The options keep the rules as text, in their canonical form. */
static enum err read_rules(struct walk *walk, const struct yaml_node *list)
{
    struct options_mqtt *mqtt = &walk->source->options->mqtt;
    struct payload_rules *rules = NULL;
    enum err err =
        payload_rules_from_yaml(&walk->tree, list, walk->is_list ? "" : "mqtt.rules", &rules);

    if (err == ERR_OK)
        (void)snprintf(mqtt->rules, sizeof mqtt->rules, "%s", payload_rules_text(rules));
    payload_rules_free(rules);
    return err;
}

/* ---- Sections ------------------------------------------------------------------------------ */

typedef enum err (*reader)(struct walk *walk, const struct yaml_node *value);

static const reader list_readers[OPTIONS_LISTS] = {read_nodes, read_brokers, read_rules};

static enum err refuse_key(const struct walk *walk, const struct yaml_node *key, const char *path)
{
    const char *meant = setting_suggest(path);
    struct slice slice = {path, strlen(path)};

    return at(walk, key,
              err_set(ERR_INVALID, "unknown setting %s%s%s%s", quote(slice).text,
                      meant != NULL ? ": did you mean " : "", meant != NULL ? meant : "",
                      meant != NULL ? "?" : ""));
}

static enum err read_mapping(struct walk *walk, const struct yaml_node *mapping,
                             const char *section);

/* Read the settings of a section. There may be none. */
static enum err read_section(struct walk *walk, const struct yaml_node *value,
                             const struct setting *first, const char *name)
{
    if (value->kind != YAML_MAPPING && !yaml_tree_is_empty(value))
        return at(walk, value,
                  err_set(ERR_INVALID, "%s is a section; expected settings below it, such as %s",
                          name, first->path));
    return read_mapping(walk, value, name);
}

/* Make "SECTION.KEY". False: it is longer than any setting's, so it was cut, or it has a NUL. */
static bool make_path(const char *section, struct slice key, char path[SETTING_PATH_MAX])
{
    int size = snprintf(path, SETTING_PATH_MAX, "%s%s%.*s", section, section[0] != '\0' ? "." : "",
                        key.size < SETTING_PATH_MAX ? (int)key.size : SETTING_PATH_MAX, key.data);

    return size < SETTING_PATH_MAX && memchr(key.data, '\0', key.size) == NULL;
}

/* `section` is "" for the whole file. */
static enum err read_mapping(struct walk *walk, const struct yaml_node *mapping,
                             const char *section)
{
    enum err err = ERR_OK;

    for (uint32_t i = 0; err == ERR_OK && i < mapping->count; i += 2) {
        const struct yaml_node *key = mapping->items[i], *value = mapping->items[i + 1];
        char path[SETTING_PATH_MAX];
        const struct setting *setting, *first;
        enum options_list list = 0;

        if (key->kind != YAML_SCALAR)
            return at(walk, key, err_set(ERR_INVALID, "expected a key"));
        if (!make_path(section, key->text, path))
            return refuse_key(walk, key, path);
        setting = find(walk, settings, setting_count, slice_from_text(path));
        first = section[0] == '\0' ? setting_section(path, strlen(path)) : NULL;
        while (list < OPTIONS_LISTS && strcmp(path, options_yaml_lists[list]) != 0)
            list++;
        if (setting != NULL) {
            err = once(walk, key, &walk->lines[setting - settings], path);
            if (err == ERR_OK)
                err = read_value(walk, value, setting, walk->source->options);
            walk->source->given[setting - settings] = true;
        } else if (list < OPTIONS_LISTS) {
            err = once(walk, key, &walk->list_lines[list], path);
            if (err == ERR_OK)
                err = list_readers[list](walk, value);
            walk->source->lists_given[list] = true;
        } else if (first != NULL) {
            err = once(walk, key, &walk->section_lines[first - settings], path);
            if (err == ERR_OK)
                err = read_section(walk, value, first, path);
        } else {
            err = refuse_key(walk, key, path);
        }
    }
    return err;
}

/* ---- Documents ----------------------------------------------------------------------------- */

static enum err read_root(struct walk *walk, const struct yaml_node *root)
{
    if (root->kind != YAML_MAPPING && !yaml_tree_is_empty(root))
        return at(walk, root,
                  err_set(ERR_INVALID, "expected sections with key: value pairs below them"));
    return read_mapping(walk, root, "");
}

static enum err read_text(struct options_source *source, const char *text, size_t size, reader read)
{
    struct walk walk = {.source = source, .tree.name = source->name, .is_list = read != read_root};
    enum err err = yaml_tree_parse(&walk.tree, (struct slice){text, size});

    if (err == ERR_OK && walk.tree.root != NULL)
        err = read(&walk, walk.tree.root);
    err = yaml_tree_hint(&walk.tree, err);
    yaml_tree_fini(&walk.tree);
    return err;
}

enum err options_yaml_read(struct options_source *source, const char *text, size_t size)
{
    return read_text(source, text, size, read_root);
}

enum err options_yaml_read_list(struct options_source *source, enum options_list list,
                                const char *text, size_t size)
{
    return read_text(source, text, size, list_readers[list]);
}
