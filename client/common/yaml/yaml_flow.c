#include "client/common/yaml/yaml_flow.h"

#include <stdio.h>

enum { DEPTH_MAX = 16 };

static bool needs_quotes(struct slice text)
{
    for (size_t i = 0; i < text.size; i++) {
        char c = text.data[i];

        if (!((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
              c == '_' || c == '/' || (i > 0 && (c == '.' || c == '-' || c == '+'))))
            return true;
    }
    return text.size == 0 || slice_is_any_case(text, "null");
}

/* Return the size of the first character if YAML forbids it or takes it for a line break, or 0. */
static size_t escaped_size(const uint8_t *at, size_t left, unsigned *ret_code)
{
    unsigned code;

    if (at[0] < ' ' || at[0] == 0x7f) {
        *ret_code = at[0];
        return 1;
    }
    if (at[0] == 0xc2 && left >= 2 && at[1] < 0xa0) {
        *ret_code = at[1];
        return 2;
    }
    if ((at[0] & 0xf0) != 0xe0 || left < 3)
        return 0;
    code = (at[0] & 0xfu) << 12 | (at[1] & 0x3fu) << 6 | (at[2] & 0x3fu);
    if (code != 0x2028 && code != 0x2029 && code != 0xfeff && code < 0xfffe)
        return 0;
    *ret_code = code;
    return 3;
}

void yaml_flow_put_text(struct slice text, struct bytes *out)
{
    if (!needs_quotes(text)) {
        bytes_put(out, text.data, text.size);
        return;
    }
    bytes_put_u8(out, '"');
    for (size_t i = 0; i < text.size;) {
        unsigned code = 0;
        size_t size = escaped_size((const uint8_t *)text.data + i, text.size - i, &code);
        char escape[sizeof "\\uffffffff"];

        if (size > 0) {
            (void)snprintf(escape, sizeof escape, "\\u%04x", code);
            bytes_put_text(out, escape);
            i += size;
            continue;
        }
        if (text.data[i] == '"' || text.data[i] == '\\')
            bytes_put_u8(out, '\\');
        bytes_put(out, &text.data[i++], 1);
    }
    bytes_put_u8(out, '"');
}

/* False: a limit is exceeded, or memory is short. */
static bool put_node(const struct yaml_node *node, size_t size_max, int depth, struct bytes *out)
{
    bool is_mapping = node->kind == YAML_MAPPING, fits = depth <= DEPTH_MAX;

    if (node->kind != YAML_SCALAR) {
        bytes_put_u8(out, is_mapping ? '{' : '[');
        for (uint32_t i = 0; i < node->count && fits; i++) {
            if (i > 0)
                bytes_put_text(out, is_mapping && i % 2 == 1 ? ": " : ", ");
            fits = put_node(node->items[i], size_max, depth + 1, out);
        }
        bytes_put_u8(out, is_mapping ? '}' : ']');
    } else if (node->is_plain && node->text.size > 0 && yaml_tree_is_empty(node)) {
        bytes_put(out, node->text.data, node->text.size);
    } else {
        yaml_flow_put_text(node->text, out);
    }
    return fits && !out->failed && out->size <= size_max;
}

enum err yaml_flow_put(const struct yaml_node *node, size_t size_max, struct bytes *out)
{
    if (put_node(node, size_max, 0, out))
        return ERR_OK;
    if (out->failed)
        return err_set(ERR_NO_MEMORY, "no memory to write YAML");
    return err_set(ERR_TOO_LARGE, "the value has more than %zu bytes, or contains itself",
                   size_max);
}
