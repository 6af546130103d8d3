#include "node/settings/fleet_patience.h"

#include <fnmatch.h>
#include <string.h>

#include "client/common/net/name_list.h"
#include "storage/base/clk.h"
#include "storage/text/amount.h"

struct entry {
    char pattern[OPTIONS_PATH_MAX];
    int64_t patience_ns;
};

static bool parse(struct slice text, struct entry *ret_entry)
{
    char *equals;

    (void)snprintf(ret_entry->pattern, sizeof ret_entry->pattern, "%.*s", (int)text.size,
                   text.data);
    equals = strrchr(ret_entry->pattern, '=');
    if (equals == NULL || equals == ret_entry->pattern)
        return false;
    *equals = '\0';
    ret_entry->patience_ns = 0;
    return strcmp(equals + 1, "0") == 0 ||
           amount_duration(equals + 1, &ret_entry->patience_ns) == ERR_OK;
}

enum err fleet_patience_check(const char *setting)
{
    struct entry entry;
    struct slice text;

    while (name_list_next(&setting, &text)) {
        if (!parse(text, &entry))
            return err_set(ERR_INVALID,
                           "fleet.patience_by_site: expected NAME=DURATION without spaces, such as "
                           "ship-*=14d, but found \"%.*s\"",
                           (int)text.size, text.data);
    }
    return ERR_OK;
}

uint64_t fleet_patience_of(const struct options_fleet *fleet, const char *site)
{
    const char *setting = fleet->patience_by_site;
    struct entry entry;
    struct slice text;

    while (name_list_next(&setting, &text)) {
        if (parse(text, &entry) && fnmatch(entry.pattern, site, 0) == 0)
            return (uint64_t)(entry.patience_ns / NS_PER_MS);
    }
    return fleet->patience_ms;
}
