#include "node/settings/change.h"

#include <stdio.h>
#include <string.h>

#include "node/settings/setting.h"

/* All others need a restart. */
static const struct {
    const char *path;
    enum change change;
} special[] = {
    {"log_level", CHANGE_RELOAD},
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

static bool nodes_differ(const struct options *a, const struct options *b)
{
    for (uint32_t i = 0; i < a->cluster.node_count; i++) {
        for (size_t s = 0; s < setting_of_nodes_count; s++) {
            if (differs(&setting_of_nodes[s], &a->cluster.nodes[i], &b->cluster.nodes[i]))
                return true;
        }
    }
    return false;
}

/* The log names the nodes by their ids. Where they are reached may change. */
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
    if (ids_differ(from, to) || nodes_differ(from, to)) {
        each(arg, "cluster.nodes", ids_differ(from, to) ? CHANGE_NEVER : CHANGE_RESTART);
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
    if (setting != NULL) { /* cluster.nodes has no row, and is a list. */
        setting_format(setting, printer->from, old, sizeof old);
        setting_format(setting, printer->to, new, sizeof new);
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
