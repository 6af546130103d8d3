#include "client/gateway/opcua/opcua_tree.h"

#include <ctype.h>
#include <stdlib.h>

#include "client/gateway/opcua/opcua_types.h"

#define TOO_LARGE "the server has too many nodes; narrow paths, or raise max_series"

enum {
    PAGE_REFERENCES = 1000,
    /* Folders and variables that match nothing need nodes too. */
    NODES_PER_SERIES = 2,
    SPARE_NODES = 10000,
    REFERENCES_PER_NODE = 50,
    VISITS_PER_NODE = 4,
};

static void clear_node(struct opcua_node *node)
{
    UA_NodeId_clear(&node->id);
    UA_ByteString_clear(&node->key);
    free(node->path);
}

void opcua_tree_fini(struct opcua_tree *tree)
{
    for (uint32_t i = 0; i < tree->count; i++)
        clear_node(&tree->nodes[i]);
    free(tree->nodes);
    key_index_fini(&tree->visits);
    key_index_fini(&tree->ids);
    *tree = (struct opcua_tree){0};
}

static uint32_t nodes_max(const struct opcua_server *server)
{
    return NODES_PER_SERIES * server->series_max + SPARE_NODES;
}

static struct slice key_of(const void *owner, uint32_t at)
{
    return opcua_session_slice(((const struct opcua_tree *)owner)->nodes[at].key);
}

static struct slice id_in(UA_ByteString key)
{
    return (struct slice){(const char *)key.data, key.length - sizeof(uint64_t)};
}

static struct slice id_of(const void *owner, uint32_t at)
{
    return id_in(((const struct opcua_tree *)owner)->nodes[at].key);
}

static bool make_key(const struct opcua_server *server, const UA_NodeId *id, struct slice path,
                     UA_ByteString *key)
{
    uint64_t progress =
        opcua_path_progress(&server->exclude, path, opcua_path_progress(&server->paths, path, 0));
    size_t size = UA_calcSizeBinary(id, OPCUA_TYPE(NODEID));

    if (UA_ByteString_allocBuffer(key, size + sizeof progress) != UA_STATUSCODE_GOOD)
        return false;
    memcpy(key->data + size, &progress, sizeof progress);
    return UA_encodeBinary(id, OPCUA_TYPE(NODEID), &(UA_ByteString){size, key->data}) ==
           UA_STATUSCODE_GOOD;
}

/* Add a node with these flags, unless it has been visited alike. ERR_END: the tree is full. */
static enum err add_node(struct opcua_tree *tree, const struct opcua_server *server,
                         struct opcua_node node, const UA_NodeId *id, struct slice path)
{
    uint64_t hash, id_hash;
    uint32_t first;
    bool is_new;

    if (!make_key(server, id, path, &node.key) ||
        UA_NodeId_copy(id, &node.id) != UA_STATUSCODE_GOOD ||
        (node.path = strndup(path.data, path.size)) == NULL ||
        !ARRAY_GROW(tree->nodes, tree->capacity, tree->count, 64) ||
        key_index_reserve(&tree->visits, 1) != ERR_OK ||
        key_index_reserve(&tree->ids, 1) != ERR_OK) {
        clear_node(&node);
        return err_set(ERR_NO_MEMORY, "no memory to browse the server");
    }
    hash = key_hash(node.key.data, node.key.length);
    id_hash = key_hash(node.key.data, id_in(node.key).size);
    first = key_index_find(&tree->ids, tree, id_of, id_in(node.key), id_hash);
    is_new = key_index_find(&tree->visits, tree, key_of, opcua_session_slice(node.key), hash) ==
             KEY_INDEX_NONE;
    if (!is_new || tree->count == VISITS_PER_NODE * nodes_max(server) ||
        (first == KEY_INDEX_NONE && tree->ids.used == nodes_max(server))) {
        clear_node(&node);
        return is_new ? ERR_END : ERR_OK;
    }
    if (first == KEY_INDEX_NONE)
        key_index_add(&tree->ids, id_hash, first = tree->count);
    tree->nodes[tree->count] = node;
    tree->nodes[tree->count].is_selected = node.matches && !tree->nodes[first].is_taken;
    tree->nodes[first].is_taken |= node.matches;
    key_index_add(&tree->visits, hash, tree->count++);
    return ERR_OK;
}

static bool is_standard(const UA_NodeId *id, UA_UInt32 number)
{
    UA_NodeId standard = UA_NODEID_NUMERIC(0, number);

    return UA_NodeId_equal(id, &standard);
}

static bool is_skipped(const UA_ReferenceDescription *child)
{
    return is_standard(&child->nodeId.nodeId, UA_NS0ID_SERVER) ||
           is_standard(&child->referenceTypeId, UA_NS0ID_HASPROPERTY) ||
           is_standard(&child->referenceTypeId, UA_NS0ID_HASNOTIFIER) ||
           is_standard(&child->referenceTypeId, UA_NS0ID_HASEVENTSOURCE);
}

static void count_member(struct opcua_node *parent, UA_String name)
{
    bool has_digit = false;

    for (size_t i = 0; i < name.length; i++)
        has_digit |= isdigit(name.data[i]) != 0;
    parent->members++;
    parent->elements += has_digit;
}

static enum err add_child(struct opcua_tree *tree, const struct opcua_server *server, uint32_t at,
                          const UA_ReferenceDescription *child)
{
    struct opcua_node *parent = &tree->nodes[at], node = {.depth = (uint8_t)(parent->depth + 1)};
    uint32_t count = tree->count;
    struct opcua_path built;
    struct slice path;
    enum err err;

    opcua_path_set(&built, slice_from_text(parent->path));
    if (!opcua_path_add(&built, opcua_session_slice(child->browseName.name)) ||
        node.depth > OPCUA_DEPTH_MAX ||
        UA_calcSizeBinary(&child->nodeId.nodeId, OPCUA_TYPE(NODEID)) > OPCUA_ID_MAX) {
        parent->problem = "a child is nested too deeply, or its path or ID is too long";
        return ERR_OK;
    }
    path = opcua_path_slice(&built);
    node.continues = opcua_path_continues(&server->paths, path);
    node.matches =
        child->nodeClass == UA_NODECLASS_VARIABLE && opcua_path_match(&server->paths, path) != NULL;
    if (!node.continues && !node.matches)
        return ERR_OK;
    if (opcua_path_match(&server->exclude, path) != NULL) {
        if (node.matches)
            count_member(parent, child->browseName.name);
        return ERR_OK;
    }
    if (child->nodeId.serverIndex != 0) {
        parent->problem = "a child is on another server; exclude it, and collect from that server";
        return ERR_OK;
    }
    err = add_node(tree, server, node, &child->nodeId.nodeId, path);
    if (err == ERR_END) {
        tree->nodes[at].problem = TOO_LARGE;
        return ERR_OK;
    }
    if (tree->count > count && tree->nodes[count].is_selected)
        count_member(&tree->nodes[at], child->browseName.name);
    return err;
}

/* Take the children of a node, and request those that did not fit into the response. */
static enum err add_children(struct opcua_tree *tree, struct opcua_session *session, uint32_t at,
                             UA_BrowseResult *result)
{
    uint64_t references_max = (uint64_t)REFERENCES_PER_NODE * nodes_max(session->server);
    UA_BrowseNextResponse page = {0}, next;
    enum err err = ERR_OK;

    while (err == ERR_OK) {
        UA_BrowseNextRequest request = {.continuationPoints = &result->continuationPoint,
                                        .continuationPointsSize = 1};

        if (UA_StatusCode_isBad(result->statusCode))
            tree->nodes[at].problem = UA_StatusCode_name(result->statusCode);
        for (size_t i = 0; i < result->referencesSize && err == ERR_OK; i++) {
            if (!is_skipped(&result->references[i]))
                err = add_child(tree, session->server, at, &result->references[i]);
        }
        if (err != ERR_OK || result->continuationPoint.length == 0)
            break;
        /* A server could also continue forever with empty pages. */
        tree->references += result->referencesSize + REFERENCES_PER_NODE;
        if (tree->references > references_max) {
            tree->nodes[at].problem = TOO_LARGE;
            break;
        }
        err = OPCUA_CALL(session, BROWSENEXT, &request, &next);
        UA_BrowseNextResponse_clear(&page);
        page = next;
        if (err == ERR_OK && page.resultsSize != 1)
            err = err_set(ERR_INVALID, "the server's response to a BrowseNext has no result");
        result = page.results;
    }
    UA_BrowseNextResponse_clear(&page);
    return err;
}

static enum err browse(struct opcua_tree *tree, struct opcua_session *session,
                       const uint32_t *chosen, size_t count)
{
    UA_BrowseDescription nodes[OPCUA_BATCH_MAX];
    UA_BrowseRequest request = {.requestedMaxReferencesPerNode = PAGE_REFERENCES,
                                .nodesToBrowse = nodes,
                                .nodesToBrowseSize = count};
    UA_BrowseResponse response;
    enum err err;

    for (size_t i = 0; i < count; i++)
        nodes[i] = (UA_BrowseDescription){
            .nodeId = tree->nodes[chosen[i]].id,
            .referenceTypeId = UA_NODEID_NUMERIC(0, UA_NS0ID_HIERARCHICALREFERENCES),
            .includeSubtypes = true,
            .nodeClassMask = UA_NODECLASS_OBJECT | UA_NODECLASS_VARIABLE,
            .resultMask = UA_BROWSERESULTMASK_REFERENCETYPEID | UA_BROWSERESULTMASK_NODECLASS |
                          UA_BROWSERESULTMASK_BROWSENAME};
    err = OPCUA_CALL(session, BROWSE, &request, &response);
    if (err != ERR_OK)
        return opcua_session_shrink(session, count) ? ERR_OK : err;
    if (response.resultsSize != count)
        err = err_set(ERR_INVALID, "the server's response to a Browse has too few or many results");
    for (size_t i = 0; i < count && err == ERR_OK; i++) {
        UA_BrowseResult *result = &response.results[i];

        /* A server has only a few continuation points. The node is retried when they are free. */
        if (result->statusCode == UA_STATUSCODE_BADNOCONTINUATIONPOINTS && i > 0)
            continue;
        tree->nodes[chosen[i]].continues = false;
        err = add_children(tree, session, chosen[i], result);
    }
    UA_BrowseResponse_clear(&response);
    return err;
}

enum err opcua_tree_step(struct opcua_tree *tree, struct opcua_session *session)
{
    UA_NodeId objects = UA_NODEID_NUMERIC(0, UA_NS0ID_OBJECTSFOLDER);
    uint32_t chosen[OPCUA_BATCH_MAX], count = 0;

    if (tree->count == 0)
        return add_node(tree, session->server, (struct opcua_node){.continues = true}, &objects,
                        slice_from_text(""));
    while (tree->next < tree->count && !tree->nodes[tree->next].continues)
        tree->next++;
    for (uint32_t at = tree->next; at < tree->count && count < session->batch; at++) {
        if (tree->nodes[at].continues)
            chosen[count++] = at;
    }
    return count > 0 ? browse(tree, session, chosen, count) : ERR_END;
}
