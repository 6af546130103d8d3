/*
 * fixed_settings.h - the immutable cluster settings.
 *
 * These settings affect how a replica applies entries. Replicas would diverge if they differed, so
 * they are the same on all nodes of a site, and never change. They are written as words:
 *
 *     shards=4 producers=4096 nodes=1,2,3 site_id=7146923405
 *
 * The words are stored in the data directory (fixed_settings_file.h), and sent in the agent string
 * of a handshake between nodes (replication/link/link.h). Other words may surround them.
 *
 * A site gets its id with its first site map (site_map.h). From then on the node ids only describe
 * how it was founded, and are not compared.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_FIXED_SETTINGS_H
#define CLIENT_COMMON_PROTOCOL_FIXED_SETTINGS_H

#include <stdbool.h>
#include <stdint.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"
#include "storage/base/types.h"

#define FIXED_SETTINGS_FILE "charter"

enum {
    FIXED_SETTINGS_NODES_MAX = 32,
    FIXED_SETTINGS_TEXT_MAX = 768, /* Bytes with the NUL. */
    FIXED_SETTINGS_FILE_MAX = 4096,
};

struct fixed_settings {
    uint32_t shards;        /* cluster.shards */
    uint32_t producers_max; /* storage.producers_max */
    uint32_t node_count;
    uint64_t nodes[FIXED_SETTINGS_NODES_MAX]; /* The ids of cluster.nodes, ascending. */
    uint64_t site; /* The site's id; 0: this node has not seen a site map. */
};

/** Insert an id in ascending order. The list must not be full. */
void fixed_settings_add_node(struct fixed_settings *settings, uint64_t id);

void fixed_settings_print(const struct fixed_settings *settings,
                          char ret_text[FIXED_SETTINGS_TEXT_MAX]);

/** Parse the settings from the words of untrusted text. Returns false if a word is missing or
 * malformed. */
bool fixed_settings_parse(struct slice text, struct fixed_settings *ret_settings);

/** Return the value of the word NAME=NUMBER in untrusted text, or 0 if there is none. */
uint64_t fixed_settings_number(struct slice text, const char *name);

/** Write the contents of FIXED_SETTINGS_FILE, and return their size. */
size_t fixed_settings_encode(const struct fixed_settings *settings,
                             char ret_text[FIXED_SETTINGS_FILE_MAX]);
/** Decode the untrusted contents of that file. ERR_CORRUPT, ERR_VERSION. */
MUST_CHECK enum err fixed_settings_decode(const char *bytes, size_t size,
                                          struct fixed_settings *ret_settings);

/** ERR_INVALID names the first setting that differs: "cluster.shards is 8 here, but 4 WHERE". */
MUST_CHECK enum err fixed_settings_compare(const struct fixed_settings *here,
                                           const struct fixed_settings *other, const char *where);

#endif
