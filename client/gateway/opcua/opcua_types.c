#include "client/gateway/opcua/opcua_types.h"

#include <stdlib.h>

static enum err learn(struct opcua_types *types, struct opcua_session *session, const UA_NodeId *id,
                      int depth);

static void forget_from(struct opcua_types *types, uint32_t count)
{
    while (types->count > count) {
        struct opcua_types_entry *entry = &types->all[--types->count];

        UA_NodeId_clear(&entry->id);
        if (entry->owned != NULL) {
            types->bytes -= UA_calcSizeBinary(entry->owned, OPCUA_TYPE(STRUCTUREDEFINITION));
            UA_StructureDefinition_delete(entry->owned);
        }
    }
}

void opcua_types_fini(struct opcua_types *types)
{
    forget_from(types, 0);
    free(types->all);
    *types = (struct opcua_types){0};
}

static const UA_DataType *find_built_in(const UA_NodeId *id)
{
    if (id->namespaceIndex != 0 || id->identifierType != UA_NODEIDTYPE_NUMERIC)
        return NULL;
    switch (id->identifier.numeric) {
    case UA_NS0ID_NUMBER:
    case UA_NS0ID_INTEGER:
    case UA_NS0ID_UINTEGER:
        return OPCUA_TYPE(VARIANT);
    case UA_NS0ID_ENUMERATION:
        return OPCUA_TYPE(INT32);
    default:
        return UA_findDataType(id);
    }
}

/* Returns false if it has not been requested from the server yet. */
static bool look_up(const struct opcua_types *types, const UA_NodeId *id, struct opcua_type *type)
{
    *type = (struct opcua_type){find_built_in(id), NULL};
    for (uint32_t i = 0; type->built_in == NULL && i < types->count; i++) {
        const struct opcua_types_entry *entry = &types->all[i];

        if (UA_NodeId_equal(&entry->id, id) ||
            (entry->owned != NULL && UA_NodeId_equal(&entry->owned->defaultEncodingId, id))) {
            *type = entry->type;
            return true;
        }
    }
    return type->built_in != NULL;
}

struct opcua_type opcua_types_find(const struct opcua_types *types, const UA_NodeId *id)
{
    struct opcua_type type = {0};

    if (!UA_NodeId_isNull(id))
        (void)look_up(types, id, &type);
    return type;
}

static enum err read_definition(struct opcua_types *types, struct opcua_session *session,
                                struct opcua_types_entry *entry)
{
    UA_ReadResponse response;
    enum err err =
        opcua_session_read(session, &entry->id, 1, UA_ATTRIBUTEID_DATATYPEDEFINITION, &response);
    UA_Variant *value = err == ERR_OK ? &response.results[0].value : NULL;

    if (value != NULL && UA_Variant_hasScalarType(value, OPCUA_TYPE(STRUCTUREDEFINITION))) {
        entry->type.structure = entry->owned = value->data;
        types->bytes += UA_calcSizeBinary(value->data, value->type);
        UA_Variant_init(value);
    }
    UA_ReadResponse_clear(&response);
    return err == ERR_INVALID ? ERR_OK : err;
}

/* A type without a definition is encoded like its supertype, and an encoding like its type. The
 * subtype of a structure has more fields, though, so it stays unknown. */
static enum err inherit(struct opcua_types *types, struct opcua_session *session, uint32_t at,
                        int depth)
{
    UA_BrowseDescription node = {.nodeId = types->all[at].id,
                                 .browseDirection = UA_BROWSEDIRECTION_INVERSE,
                                 .nodeClassMask = UA_NODECLASS_DATATYPE,
                                 .resultMask = UA_BROWSERESULTMASK_REFERENCETYPEID};
    UA_BrowseRequest request = {.nodesToBrowse = &node, .nodesToBrowseSize = 1};
    UA_BrowseResponse response;
    enum err err = OPCUA_CALL(session, BROWSE, &request, &response);

    if (err == ERR_OK && response.resultsSize == 1 && response.results[0].referencesSize == 1) {
        const UA_ReferenceDescription *parent = &response.results[0].references[0];
        UA_NodeId has_encoding = UA_NODEID_NUMERIC(0, UA_NS0ID_HASENCODING);
        struct opcua_type type;

        err = learn(types, session, &parent->nodeId.nodeId, depth + 1);
        type = opcua_types_find(types, &parent->nodeId.nodeId);
        if (UA_NodeId_equal(&parent->referenceTypeId, &has_encoding) ||
            (type.built_in != NULL && type.built_in != OPCUA_TYPE(EXTENSIONOBJECT) &&
             type.built_in->typeKind <= UA_DATATYPEKIND_ENUM))
            types->all[at].type = type;
    }
    UA_BrowseResponse_clear(&response);
    return err == ERR_INVALID ? ERR_OK : err;
}

/* The entry is added first, so a type may contain itself. */
static enum err learn(struct opcua_types *types, struct opcua_session *session, const UA_NodeId *id,
                      int depth)
{
    uint32_t at = types->count;
    struct opcua_type type;
    enum err err;

    if (look_up(types, id, &type) || depth > OPCUA_DEPTH_MAX || at == OPCUA_TYPES_MAX ||
        types->bytes > OPCUA_TYPES_BYTES_MAX ||
        UA_calcSizeBinary(id, OPCUA_TYPE(NODEID)) > OPCUA_ID_MAX)
        return ERR_OK;
    if (!ARRAY_GROW(types->all, types->capacity, at, 16))
        return err_set(ERR_NO_MEMORY, "no memory for a data type");
    types->all[types->count++] = (struct opcua_types_entry){0};
    err = UA_NodeId_copy(id, &types->all[at].id) == UA_STATUSCODE_GOOD
              ? read_definition(types, session, &types->all[at])
              : err_set(ERR_NO_MEMORY, "no memory for a data type");
    type = types->all[at].type;
    if (err == ERR_OK && type.structure == NULL)
        err = inherit(types, session, at, depth);
    for (size_t i = 0; err == ERR_OK && type.structure != NULL && i < type.structure->fieldsSize;
         i++)
        err = learn(types, session, &type.structure->fields[i].dataType, depth + 1);
    if (err != ERR_OK)
        forget_from(types, at);
    return err;
}

enum err opcua_types_learn(struct opcua_types *types, struct opcua_session *session,
                           const UA_NodeId *id)
{
    return learn(types, session, id, 0);
}

enum err opcua_types_learn_value(struct opcua_types *types, struct opcua_session *session,
                                 const UA_Variant *value)
{
    const UA_ExtensionObject *objects = value->data;
    size_t count = UA_Variant_isScalar(value) ? 1 : value->arrayLength;
    enum err err = ERR_OK;

    if (value->type != OPCUA_TYPE(EXTENSIONOBJECT))
        return ERR_OK;
    for (size_t i = 0; i < count && err == ERR_OK; i++) {
        if (objects[i].encoding == UA_EXTENSIONOBJECT_ENCODED_BYTESTRING)
            err = learn(types, session, &objects[i].content.encoded.typeId, 0);
    }
    return err;
}

enum err opcua_types_refresh(struct opcua_types *types, struct opcua_session *session)
{
    struct opcua_types fresh = {0};
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < types->count && err == ERR_OK; i++)
        err = learn(&fresh, session, &types->all[i].id, 0);
    opcua_types_fini(err == ERR_OK ? types : &fresh);
    if (err == ERR_OK)
        *types = fresh;
    return err;
}
