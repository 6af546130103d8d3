/*
 * yaml_flow.h - writes a YAML tree as one line, which yaml_tree.h reads back to the same tree.
 *
 *     [{name: hall, url: "mqtt://10.0.0.9", topics: ["#"]}]
 *
 * The text does not depend on the layout, quotes, anchors or comments of the source, so two values
 * can be compared by their texts.
 *
 * Limits   Aliases are expanded, so the caller limits the size of the result.
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_YAML_YAML_FLOW_H
#define CLIENT_COMMON_YAML_YAML_FLOW_H

#include "client/common/yaml/yaml_tree.h"
#include "storage/base/bytes.h"

/** Append UTF-8 text as a scalar, in quotes if it needs them. */
void yaml_flow_put_text(struct slice text, struct bytes *out);

/** Append a node. ERR_TOO_LARGE: `out` would exceed `size_max` bytes, or the node contains itself;
 * ERR_NO_MEMORY. */
MUST_CHECK enum err yaml_flow_put(const struct yaml_node *node, size_t size_max, struct bytes *out);

#endif
