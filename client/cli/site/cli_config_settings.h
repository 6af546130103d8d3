/*
 * cli_config_settings.h - the document `settings` as a map, which commands edit and compare.
 *
 *     mqtt:                          {"mqtt.port": "8883",
 *       port: 8883           <-->     "mqtt.rules": "[{topic: \"a/#\", table: t}]"}
 *       rules:
 *         - {topic: "a/#", table: t}
 *
 * A map is a JSON object from paths to values, each as yaml_flow.h writes it. The CLI does not know
 * which settings exist: the meta leader validates them, so a CLI works with newer nodes too.
 *
 * Errors   ERR_INVALID, ERR_TOO_LARGE, ERR_NO_MEMORY. The map may then have some of the settings.
 * Thread   Any.
 */
#ifndef CLIENT_CLI_SITE_CLI_CONFIG_SETTINGS_H
#define CLIENT_CLI_SITE_CLI_CONFIG_SETTINGS_H

#include <jansson.h>

#include "storage/base/bytes.h"
#include "storage/base/err.h"

/** Whether `word` is this path, or its section. */
static inline bool cli_config_settings_selects(const char *word, const char *path)
{
    return text_starts_with(path, word) &&
           (path[strlen(word)] == '\0' || path[strlen(word)] == '.');
}

/** Add the settings of a YAML file, which messages call `name`. The map must have none of them. */
MUST_CHECK enum err cli_config_settings_read(json_t *map, const char *name, struct slice text);

/** Add one setting, or a section. Its value is the YAML file `file`. If that is NULL, the value is
 * YAML only if it begins as a list or mapping does, and literal text otherwise. */
MUST_CHECK enum err cli_config_settings_add(json_t *map, const char *path, const char *file,
                                            struct slice value);

/** Append the document, sorted by path. */
void cli_config_settings_write(const json_t *map, struct bytes *out);

/** Return {PATH: {"before": VALUE, "after": VALUE}} for the settings that differ, with null for an
 * absent value. The caller owns the result. */
json_t *cli_config_settings_compare(const json_t *before, const json_t *after);

#endif
