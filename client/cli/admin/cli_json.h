/*
 * cli_json.h - reading the JSON status of a node. A member that is missing reads as 0, false or
 * the empty string.
 */
#ifndef CLIENT_CLI_ADMIN_CLI_JSON_H
#define CLIENT_CLI_ADMIN_CLI_JSON_H

#include <inttypes.h>
#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>

#include "client/cli/output/cli_table.h"

static inline int64_t cli_json_integer(const json_t *object, const char *key)
{
    return json_integer_value(json_object_get(object, key));
}

static inline bool cli_json_flag(const json_t *object, const char *key)
{
    return json_is_true(json_object_get(object, key));
}

/** The result is borrowed from the object. */
static inline const char *cli_json_string(const json_t *object, const char *key)
{
    const char *value = json_string_value(json_object_get(object, key));

    return value ? value : "";
}

/** As cli_json_string(), for output: a member that is missing reads as "-". */
static inline const char *cli_json_shown(const json_t *object, const char *key)
{
    const char *value = json_string_value(json_object_get(object, key));

    return value ? value : "-";
}

/** Add an integer member to a table, as its next cell. */
static inline void cli_json_cell(struct cli_table *table, const json_t *object, const char *key)
{
    cli_table_cell(table, "%" PRId64, cli_json_integer(object, key));
}

/** The first object of an array whose member `key` has this value; NULL if there is none. */
static inline json_t *cli_json_find(const json_t *array, const char *key, int64_t value)
{
    for (size_t at = 0; at < json_array_size(array); at++)
        if (cli_json_integer(json_array_get(array, at), key) == value)
            return json_array_get(array, at);
    return NULL;
}

/** Whether an array of integers has this one. */
static inline bool cli_json_has(const json_t *array, int64_t value)
{
    for (size_t at = 0; at < json_array_size(array); at++)
        if (json_integer_value(json_array_get(array, at)) == value)
            return true;
    return false;
}

/** Print a result to standard output. */
static inline void cli_json_print(const json_t *result)
{
    json_dumpf(result, stdout, JSON_INDENT(2));
    putchar('\n');
}

#endif
