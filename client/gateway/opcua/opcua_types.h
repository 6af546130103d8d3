/*
 * opcua_types.h - the data types of a server, which its structures cannot be decoded without.
 *
 * A structure arrives as bytes with the ID of their encoding. Its fields come from the attribute
 * DataTypeDefinition, which servers have since OPC UA 1.04. Any other type, such as a PLC's WORD or
 * an enumeration, is encoded as the built-in type from which it descends.
 *
 * Limits   OPCUA_TYPES_MAX types with OPCUA_TYPES_BYTES_MAX of definitions. Others are unknown.
 * Thread   One at a time. IDs are valid for one session only.
 */
#ifndef CLIENT_GATEWAY_OPCUA_OPCUA_TYPES_H
#define CLIENT_GATEWAY_OPCUA_OPCUA_TYPES_H

#include "client/gateway/opcua/opcua_session.h"

enum { OPCUA_TYPES_MAX = 4096, OPCUA_TYPES_BYTES_MAX = 8 * 1024 * 1024, OPCUA_DEPTH_MAX = 32 };

/** How a type is encoded. If both members are NULL, that is unknown. */
struct opcua_type {
    const UA_DataType *built_in;
    const UA_StructureDefinition *structure; /* Borrowed until opcua_types_fini(). */
};

/** Zeroed, it is empty. */
struct opcua_types {
    struct opcua_types_entry {
        UA_NodeId id; /* Owned: that of a type or of an encoding. */
        struct opcua_type type;
        UA_StructureDefinition *owned; /* The definition, unless it is that of another entry. */
    } * all;
    uint32_t count, capacity;
    size_t bytes;
};

void opcua_types_fini(struct opcua_types *types);

/** Look up a type or an encoding, without a request. */
struct opcua_type opcua_types_find(const struct opcua_types *types, const UA_NodeId *id);

/** Learn a type or an encoding, and the types of its fields. It is no error if the server cannot
 * describe them. Errors: ERR_UNAVAILABLE, ERR_NOT_FOUND, ERR_NO_MEMORY. */
MUST_CHECK enum err opcua_types_learn(struct opcua_types *types, struct opcua_session *session,
                                      const UA_NodeId *id);
/** Likewise for the encodings of the structures in a value. */
MUST_CHECK enum err opcua_types_learn_value(struct opcua_types *types,
                                            struct opcua_session *session, const UA_Variant *value);
/** Learn all types anew, since a new program in a PLC can change them. An error changes nothing. */
MUST_CHECK enum err opcua_types_refresh(struct opcua_types *types, struct opcua_session *session);

#endif
