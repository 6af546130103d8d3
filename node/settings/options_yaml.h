/*
 * options_yaml.h - YAML text into struct options, refusing all that is not a setting.
 *
 * The syntax is that of yaml_tree.h. A wrong value, an unknown key or one that is given twice is
 * reported with its line.
 */
#ifndef NODE_SETTINGS_OPTIONS_YAML_H
#define NODE_SETTINGS_OPTIONS_YAML_H

#include "node/settings/options.h"
#include "node/settings/setting.h"

/** The settings that are lists of mappings, and so have no row in settings[]. */
enum options_list { OPTIONS_LIST_NODES, OPTIONS_LIST_BROKERS, OPTIONS_LIST_RULES, OPTIONS_LISTS };
extern const char *const options_yaml_lists[OPTIONS_LISTS]; /* Their paths. */

/** Where settings are read to, and which of them this source has given. */
struct options_source {
    struct options *options;
    const char *name;         /* Name of the source for messages, such as "node.yaml". */
    bool given[SETTINGS_MAX]; /* By row of settings[]. */
    bool lists_given[OPTIONS_LISTS];
    /* NULL for a node's own sources. Otherwise the text is the stored document, whose secrets
     * become paths in this directory (stored_settings.h). */
    const char *secrets_dir;
};

/** Whether a setting, or a key of a broker, names a file for which a document names a secret. */
bool options_yaml_is_secret(const struct setting *setting);
/** As setting_find(), for a key of the document, where `password` stands for `password_file`. */
const struct setting *options_yaml_find_stored(const struct setting *table, size_t count,
                                               struct slice path);

/** Read a whole file. ERR_INVALID: the text begins with NAME:LINE. */
MUST_CHECK enum err options_yaml_read(struct options_source *source, const char *text, size_t size);

/** Read only the value of a list, such as "[{id: 1, host: a}]". */
MUST_CHECK enum err options_yaml_read_list(struct options_source *source, enum options_list list,
                                           const char *text, size_t size);

#endif
