#include "node/settings/change.h"

#include <stdio.h>
#include <string.h>

#include "node/settings/options_mqtt.h"
#include "node/settings/setting.h"

/* All others need a restart. */
static const struct {
    const char *path;
    enum change change;
} special[] = {
    {"log_level", CHANGE_RELOAD},
    {"cluster.join", CHANGE_RELOAD}, /* It matters only at a start without data. */
    {"cluster.wait_for_founders", CHANGE_RELOAD},
    {"rules.files", CHANGE_RELOAD},
    {"rules.webhook_files", CHANGE_RELOAD},
    {"rules.database", CHANGE_RELOAD},
    {"rules.interval", CHANGE_RELOAD},
    {"rules.external_labels", CHANGE_RELOAD},
    {"rules.external_url", CHANGE_RELOAD},
    {"node.id", CHANGE_NEVER},
    {"cluster.id", CHANGE_NEVER},
    {"cluster.shards", CHANGE_NEVER},
    {"storage.producers_max", CHANGE_NEVER},
};

static enum change change_of(const char *path)
{
    for (size_t i = 0; i < sizeof special / sizeof *special; i++) {
        if (strcmp(special[i].path, path) == 0)
            return special[i].change;
    }
    return CHANGE_RESTART;
}

static bool differs(const struct setting *setting, const void *a, const void *b)
{
    char one[SETTING_TEXT_MAX], other[SETTING_TEXT_MAX];

    setting_format(setting, a, one, sizeof one);
    setting_format(setting, b, other, sizeof other);
    return strcmp(one, other) != 0;
}

static const struct options_node *find_node(const struct options *options, uint64_t id)
{
    for (uint32_t i = 0; i < options->cluster.node_count; i++) {
        if (options->cluster.nodes[i].id == id)
            return &options->cluster.nodes[i];
    }
    return NULL;
}

/* Whether a node that both list has another address. */
static bool addresses_differ(const struct options *a, const struct options *b)
{
    for (uint32_t i = 0; i < a->cluster.node_count; i++) {
        const struct options_node *other = find_node(b, a->cluster.nodes[i].id);

        for (size_t s = 0; other != NULL && s < setting_of_nodes_count; s++) {
            if (differs(&setting_of_nodes[s], &a->cluster.nodes[i], other))
                return true;
        }
    }
    return false;
}

static bool ids_differ(const struct options *a, const struct options *b)
{
    if (a->cluster.node_count != b->cluster.node_count)
        return true;
    for (uint32_t i = 0; i < a->cluster.node_count; i++) {
        if (a->cluster.nodes[i].id != b->cluster.nodes[i].id)
            return true;
    }
    return false;
}

/* Without a site map the ids are the members. With one they are seeds, which a node that runs does
 * not need. */
static enum change change_of_nodes(const struct options *from, const struct options *to)
{
    if (ids_differ(from, to) && !to->cluster.has_map)
        return CHANGE_NEVER;
    return addresses_differ(from, to) ? CHANGE_RESTART : CHANGE_RELOAD;
}

unsigned change_each(const struct options *from, const struct options *to,
                     void (*each)(void *arg, const char *path, enum change change), void *arg)
{
    unsigned count = 0;

    for (size_t i = 0; i < setting_count; i++) {
        if (!differs(&settings[i], from, to))
            continue;
        each(arg, settings[i].path, change_of(settings[i].path));
        count++;
    }
    if (!options_mqtt_same_brokers(&from->mqtt, &to->mqtt)) {
        each(arg, "mqtt.brokers", CHANGE_RESTART);
        count++;
    }
    if (strcmp(from->mqtt.rules, to->mqtt.rules) != 0) {
        each(arg, "mqtt.rules", CHANGE_RELOAD);
        count++;
    }
    if (ids_differ(from, to) || addresses_differ(from, to)) {
        each(arg, "cluster.nodes", change_of_nodes(from, to));
        count++;
    }
    return count;
}

/* ---- For people and scripts ---------------------------------------------------------------- */

struct printer {
    const struct options *from, *to;
    FILE *out;
    enum change most;
};

static void print(void *arg, const char *path, enum change change)
{
    static const char *const names[] = {"reload", "restart", "never"};
    struct printer *printer = arg;
    const struct setting *setting = setting_find(settings, setting_count, path, strlen(path));
    char old[SETTING_TEXT_MAX], new[SETTING_TEXT_MAX];

    printer->most = change > printer->most ? change : printer->most;
    (void)fprintf(printer->out, "%-7s  %s", names[change], path);
    if (setting != NULL) { /* Lists have no row. */
        setting_format_public(setting, printer->from, old, sizeof old);
        setting_format_public(setting, printer->to, new, sizeof new);
        (void)fprintf(printer->out, ": %s -> %s", old, new);
    }
    (void)fputc('\n', printer->out);
}

enum change change_print(const struct options *from, const struct options *to, FILE *out)
{
    struct printer printer = {from, to, out, CHANGE_RELOAD};

    (void)change_each(from, to, print, &printer);
    return printer.most;
}
