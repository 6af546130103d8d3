/*
 * opcua_value.h - flattens the value of a variable into numbers and texts, each with a path.
 *
 *     Drive = {Motor: {Rpm: 1450}, Amps: [1, 2]}  -->  Drive/Motor/Rpm, Drive/Amps/0, Drive/Amps/1
 *
 * A value is converted wholly or not at all. In particular, a structure must use up exactly its
 * bytes, or else the definition is not the one with which the server encoded it.
 *
 * Limits   OPCUA_LEAVES_MAX leaves, OPCUA_DEPTH_MAX levels, and OPCUA_TEXT_MAX bytes in a text.
 * Thread   Any. It makes no requests.
 */
#ifndef CLIENT_GATEWAY_OPCUA_OPCUA_VALUE_H
#define CLIENT_GATEWAY_OPCUA_OPCUA_VALUE_H

#include "client/gateway/opcua/opcua_types.h"

enum { OPCUA_LEAVES_MAX = 1024, OPCUA_TEXT_MAX = 16384 };

/** Take a leaf, whose `name` is its path. It is a float, an integer, an unsigned integer or a
 * string in UTF-8, and is borrowed for the call. */
typedef void (*opcua_leaf_fn)(void *ctx, const struct line_field *leaf);

/** Call `take` for each leaf of the value at `path`. A null value has none. Returns NULL, or else a
 * constant text that says why the value is left out. */
const char *opcua_value_flatten(const struct opcua_types *types, struct slice path,
                                const UA_Variant *value, opcua_leaf_fn take, void *ctx);

#endif
