/*
 * json_tree.h - a JSON text as an array of nodes, in the order of the text.
 *
 *     {"a":[1,2],"b":true}      OBJECT(5)  a: ARRAY(3)  1  2  b: true
 *
 * A node is followed by its descendants, and `span` counts both. Scalars get the types of fields.
 * Numbers are floats, except whole ones beyond 2^53 that fit 64 bits. As devices write them, NaN
 * and infinities are accepted and mean null, words may have any case, and a comma may come last.
 *
 * Memory   Nodes borrow from the text, and from the scratch buffer for its strings.
 * Thread   The caller's.
 */
#ifndef CLIENT_COMMON_PAYLOAD_JSON_TREE_H
#define CLIENT_COMMON_PAYLOAD_JSON_TREE_H

#include "client/common/payload/payload_memory.h"

enum { JSON_TREE_DEPTH_MAX = 16, JSON_TREE_NODES_MAX = 256 * 1024 };

enum json_kind { JSON_KIND_NULL, JSON_KIND_SCALAR, JSON_KIND_OBJECT, JSON_KIND_ARRAY };

struct json_node {
    /* `name` is that of a member, and its data is NULL otherwise. Every scalar has its `text`. */
    struct line_field field;
    uint32_t span;
    uint8_t kind; /* enum json_kind */
    /* These are for the caller, and false at first. */
    bool is_used;              /* It is not to become a field. */
    bool is_placed, is_wanted; /* See payload_account.h. */
};

struct json_tree {
    struct json_node *nodes; /* Owned. The first is the root. */
    uint32_t count, capacity;
    struct payload_memory *memory; /* Borrowed: it counts the nodes. */
};

#define JSON_TREE_EACH(child, parent)                                               \
    for (struct json_node *child = (parent) + 1; child < (parent) + (parent)->span; \
         child += child->span)

/**
 * Parse `text` into the tree, replacing its nodes.
 *
 * scratch  Holds unescaped strings. It needs as many bytes as the text, or none if the text has no
 *          backslash.
 * Errors   ERR_INVALID, ERR_LIMIT, ERR_NO_MEMORY.
 */
MUST_CHECK enum err json_tree_read(struct json_tree *tree, struct slice text, char *scratch);

/** Set the kind and value of an unquoted word. Returns false if it is not a number, a boolean or
 * null. */
bool json_tree_word(struct slice word, struct json_node *node);

/** Follow a path of names and array positions that are joined by dots. A name may itself contain
 * dots. Of two matches, the later one wins. Returns NULL if nothing matches, or if `from` is
 * NULL. */
struct json_node *json_tree_find(struct json_node *from, struct slice path);

#endif
