/*
 * opcua_tree.h - browses a server for the variables that the configuration selects.
 *
 * It goes breadth first from the folder Objects, and only where a pattern could match. Each node
 * is visited once, so a variable that has several paths gets the shortest, and cycles end. It skips
 * properties, the object Server, nodes of other servers, and all that is below an excluded path.
 *
 * A step is one request and its continuations, so the caller can go on publishing between steps.
 *
 * Limits   OPCUA_DEPTH_MAX levels, OPCUA_PATH_MAX bytes in a path, and a number of nodes and
 *          references that follows from `max_series`. What is beyond them is a problem, not an
 *          error, and so is a node that cannot be browsed.
 * Thread   One at a time.
 */
#ifndef CLIENT_GATEWAY_OPCUA_OPCUA_TREE_H
#define CLIENT_GATEWAY_OPCUA_OPCUA_TREE_H

#include "client/gateway/opcua/opcua_session.h"
#include "storage/base/key_index.h"

struct opcua_node {
    UA_NodeId id;      /* Owned, like the next two. */
    UA_ByteString key; /* The encoded ID. */
    char *path;
    const char *problem; /* A constant text that says why children are missing, or NULL. */
    uint32_t members;    /* The selected variables among its children. */
    uint8_t depth;
    bool is_selected; /* It is a variable, and a pattern matches it. */
    bool continues;   /* A pattern could match its children, which are not known yet. */
};

/** Zeroed, it is ready for its first step. */
struct opcua_tree {
    struct opcua_node *nodes; /* The first is the folder Objects, whose path is empty. */
    uint32_t count, capacity;
    uint32_t next; /* The first node that has not been browsed. */
    uint64_t references;
    struct key_index index;
};

void opcua_tree_fini(struct opcua_tree *tree);

/** Browse some nodes. Returns ERR_END when all are done. After any other error, which are those of
 * opcua_session.h and ERR_NO_MEMORY, the tree is incomplete, and must be discarded. */
MUST_CHECK enum err opcua_tree_step(struct opcua_tree *tree, struct opcua_session *session);

#endif
