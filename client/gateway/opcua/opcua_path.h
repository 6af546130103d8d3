/*
 * opcua_path.h - the paths of OPC UA variables, and the patterns that select them.
 *
 * A path is the browse names from the folder Objects down, joined by slashes. Unlike node IDs and
 * namespace indexes, it survives a restart of the server. In a name, `/`, `%`, `\`, control
 * characters and bytes that are not UTF-8 become %XX, so a path is always a valid tag value.
 *
 * Patterns have the syntax of payload_rule.h. Any byte in them may be written as %XX, which is how
 * a name with + or # is matched.
 *
 * Thread   Any.
 */
#ifndef CLIENT_GATEWAY_OPCUA_OPCUA_PATH_H
#define CLIENT_GATEWAY_OPCUA_OPCUA_PATH_H

#include "storage/base/types.h"

enum { OPCUA_PATH_MAX = NAME_SIZE_MAX };

struct opcua_path {
    size_t size; /* Lowering it returns to an ancestor. */
    char text[OPCUA_PATH_MAX];
};

struct opcua_patterns {
    const char **all;
    uint32_t count;
};

static inline struct slice opcua_path_slice(const struct opcua_path *path)
{
    return (struct slice){path->text, path->size};
}

/** Copy a path that has been built before. */
void opcua_path_set(struct opcua_path *path, struct slice text);
/** Append a level. An empty name becomes a lone %. Returns false if the path gets too long. */
MUST_CHECK bool opcua_path_add(struct opcua_path *path, struct slice name);

/** The first pattern that matches the path, or NULL. */
const char *opcua_path_match(const struct opcua_patterns *patterns, struct slice path);
/** Whether a pattern could match something below the path. */
bool opcua_path_continues(const struct opcua_patterns *patterns, struct slice path);
/** A hash of how far each pattern has got at a path. If two paths have the same, the same patterns
 * match them, and whatever follows them. `seed` is that of other patterns, or 0. */
uint64_t opcua_path_progress(const struct opcua_patterns *patterns, struct slice path,
                             uint64_t seed);

#endif
