/*
 * opcua_tree.h - browses a server for the variables that the configuration selects.
 *
 * It goes breadth first from the folder Objects, and only where a pattern could match. A node that
 * has several paths is visited again only if the patterns could select something else there, so
 * cycles end. A variable is selected once, at the shortest path that matches. Properties, the
 * object Server, the hierarchy of events, and all that is below an excluded path are skipped.
 *
 * A step is one request and its continuations, so the caller can go on publishing between steps.
 *
 * Limits   OPCUA_DEPTH_MAX levels, OPCUA_PATH_MAX bytes in a path, and a number of nodes and
 *          references that follows from `max_series`. What is beyond them is a problem, not an
 *          error, and so is a node that cannot be browsed or is on another server.
 * Thread   One at a time.
 */
#ifndef CLIENT_GATEWAY_OPCUA_OPCUA_TREE_H
#define CLIENT_GATEWAY_OPCUA_OPCUA_TREE_H

#include "client/gateway/opcua/opcua_session.h"
#include "storage/base/key_index.h"

struct opcua_node {
    UA_NodeId id;      /* Owned, like the next two. */
    UA_ByteString key; /* The encoded ID, followed by opcua_path_progress(). */
    char *path;
    const char *problem; /* A constant text that says why children are missing, or NULL. */
    uint32_t members;    /* The selected or excluded variables among its children. */
    uint32_t elements;   /* Those of them whose names have a digit, as an array's do. */
    uint8_t depth;
    bool matches;     /* It is a variable, and a pattern matches it. */
    bool is_selected; /* It also is the first visit of the variable that matches. */
    bool is_taken;    /* Of a first visit: this or a later one is selected. */
    bool continues;   /* A pattern could match its children, which are not known yet. */
};

/** Zeroed, it is ready for its first step. */
struct opcua_tree {
    struct opcua_node *nodes; /* The first is the folder Objects, whose path is empty. */
    uint32_t count, capacity;
    uint32_t next; /* The first node that has not been browsed. */
    uint64_t references;
    struct key_index visits, ids; /* All nodes by their keys, and the first visits by their IDs. */
};

void opcua_tree_fini(struct opcua_tree *tree);

/** Browse some nodes. Returns ERR_END when all are done. After any other error, which are those of
 * opcua_session.h and ERR_NO_MEMORY, the tree is incomplete, and must be discarded. */
MUST_CHECK enum err opcua_tree_step(struct opcua_tree *tree, struct opcua_session *session);

#endif
