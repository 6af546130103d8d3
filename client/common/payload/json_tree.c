#include "client/common/payload/json_tree.h"

#include <strings.h>

#include "client/common/formats/field_fit.h"
#include "storage/text/decimal.h"
#include "storage/text/json_text.h"
#include "storage/text/quote.h"

/* ---- Words --------------------------------------------------------------------------------- */

static void set_number(const struct decimal *decimal, struct json_node *node)
{
    struct line_field *field = &node->field;
    int64_t whole;
    double value;

    if (!decimal->fraction && !(decimal->exact && decimal->mantissa <= FIELD_FIT_WHOLE_MAX)) {
        if (decimal_to_int(decimal, &whole)) {
            field->type = FIELD_INT;
            field->bits = (uint64_t)whole;
            if (whole > (int64_t)FIELD_FIT_WHOLE_MAX || whole < -(int64_t)FIELD_FIT_WHOLE_MAX)
                return;
        } else if (decimal_to_uint(decimal, &field->bits)) {
            field->type = FIELD_UINT;
            return;
        }
    }
    field->type = FIELD_FLOAT;
    if (decimal_to_float(decimal, &value))
        field->bits = float_to_bits(value);
    else
        node->kind = JSON_KIND_NULL;
}

bool json_tree_word(struct slice word, struct json_node *node)
{
    const char *end = word.data + word.size;
    struct slice bare = word;
    struct decimal decimal;

    node->kind = JSON_KIND_SCALAR;
    node->field.text = word;
    node->field.is_inferred = true;
    if (word.size > 1 && word.data[1] != '-' && (word.data[0] == '+' || word.data[0] == '-'))
        bare = (struct slice){word.data + 1, word.size - 1};
    if (decimal_read(word.data[0] == '+' ? bare.data : word.data, end, &decimal) == end) {
        set_number(&decimal, node);
        return true;
    }
    node->field.type = FIELD_BOOL;
    node->field.bits = slice_is_any_case(word, "true");
    if (node->field.bits != 0 || slice_is_any_case(word, "false"))
        return true;
    node->kind = JSON_KIND_NULL;
    return slice_is_any_case(word, "null") || slice_is_any_case(bare, "nan") ||
           slice_is_any_case(bare, "inf") || slice_is_any_case(bare, "infinity");
}

/* ---- Reading ------------------------------------------------------------------------------- */

static enum err grow(struct json_tree *tree)
{
    if (tree->count >= JSON_TREE_NODES_MAX)
        return err_set(ERR_LIMIT, "the JSON has more than %d values; split the message",
                       JSON_TREE_NODES_MAX);
    return payload_memory_grow(tree->memory, &tree->nodes, &tree->capacity, sizeof *tree->nodes);
}

/* Convert a whole number of 9 to 15 digits, such as a timestamp. A float holds it exactly. For
 * these, the conversion loads the 16 bytes before the end of the word. */
static bool take_long(const struct json_text *json, const char *at, double *ret_value)
{
    uint64_t whole;

    if (json->at - at < 9 || json->at - at > 15 || json->at - json->start < 16 ||
        !decimal_short_integer(at, json->at, &whole))
        return false;
    *ret_value = (double)(int64_t)whole;
    return true;
}

/* Convert the common words quickly. Returns false if json_tree_word() has to do it. */
static bool take_common(const struct json_text *json, struct json_node *node)
{
    struct slice word = node->field.text;
    bool negative = word.data[0] == '-';
    double value;

    node->kind = JSON_KIND_SCALAR;
    if (word.data[0] == 't' || word.data[0] == 'f') {
        node->field.type = FIELD_BOOL;
        node->field.bits = word.size == 4;
        return word.size == 4 ? memcmp(word.data, "true", 4) == 0
                              : word.size == 5 && memcmp(word.data, "false", 5) == 0;
    }
    /* The conversion loads the eight bytes before the end of the word. */
    if ((json->at - json->start < 8 ||
         !decimal_short_float(word.data + negative, json->at, &value)) &&
        !take_long(json, word.data + negative, &value))
        return false;
    node->field.type = FIELD_FLOAT;
    node->field.bits = float_to_bits(negative ? -value : value);
    return true;
}

static enum err read_scalar(struct json_text *json, char first, struct json_node *node)
{
    enum err err = json_text_scalar(json, &node->field.text);

    if (err != ERR_OK)
        return err;
    if (first == '"') {
        node->kind = JSON_KIND_SCALAR;
        node->field.type = FIELD_STRING;
    } else if (!take_common(json, node) && !json_tree_word(node->field.text, node)) {
        return err_set(ERR_INVALID, "JSON: expected a value at byte %zu, not %s",
                       (size_t)(node->field.text.data - json->start) + 1,
                       quote(node->field.text).text);
    }
    return ERR_OK;
}

static enum err read_children(struct json_tree *tree, struct json_text *json, unsigned depth);

/* Read the value of the last node. */
static inline enum err read_value(struct json_tree *tree, struct json_text *json, unsigned depth)
{
    char c = json_text_peek(json);

    if (c == '{' || c == '[')
        return read_children(tree, json, depth + 1);
    return read_scalar(json, c, &tree->nodes[tree->count - 1]);
}

/* Clear the node after the last, which does not count yet. */
static inline enum err prepare_node(struct json_tree *tree)
{
    enum err err = tree->count < tree->capacity ? ERR_OK : grow(tree);

    if (err == ERR_OK)
        tree->nodes[tree->count] = (struct json_node){.field.is_inferred = true, .span = 1};
    return err;
}

static enum err read_children(struct json_tree *tree, struct json_text *json, unsigned depth)
{
    uint32_t at = tree->count - 1;
    bool is_object = *json->at == '{', first = true;
    enum err err;

    if (depth > JSON_TREE_DEPTH_MAX)
        return err_set(ERR_LIMIT, "the JSON is nested more than %d levels deep",
                       JSON_TREE_DEPTH_MAX);
    while ((err = prepare_node(tree)) == ERR_OK) {
        err = is_object ? json_text_member(json, &first, &tree->nodes[tree->count].field.name)
                        : json_text_element(json, &first);
        if (err != ERR_OK)
            break;
        tree->count++;
        if ((err = read_value(tree, json, depth)) != ERR_OK)
            return err;
    }
    tree->nodes[at].kind = is_object ? JSON_KIND_OBJECT : JSON_KIND_ARRAY;
    tree->nodes[at].span = tree->count - at;
    return err == ERR_END ? ERR_OK : err;
}

enum err json_tree_read(struct json_tree *tree, struct slice text, char *scratch)
{
    struct json_text json = {text.data, text.data, text.data + text.size, scratch,
                             .as_bytes = false};
    enum err err;

    tree->count = 0;
    if ((err = prepare_node(tree)) != ERR_OK)
        return err;
    tree->count = 1;
    err = read_value(tree, &json, 0);
    if (err == ERR_OK && (json_text_peek(&json) != '\0' || json.at != json.end))
        return err_set(ERR_INVALID, "JSON: expected the end of the message at byte %zu",
                       (size_t)(json.at - json.start) + 1);
    return err;
}

/* ---- Paths --------------------------------------------------------------------------------- */

/* Continue at `child`, which the first `size` bytes of the path have named. */
static struct json_node *descend(struct json_node *child, struct slice path, size_t size)
{
    if (size == path.size)
        return child;
    if (path.data[size] != '.')
        return NULL;
    return json_tree_find(child, (struct slice){path.data + size + 1, path.size - size - 1});
}

static struct json_node *find_element(struct json_node *array, struct slice path)
{
    uint32_t position = 0;
    size_t size = 0;

    for (; size < path.size && size < 9 && path.data[size] >= '0' && path.data[size] <= '9'; size++)
        position = position * 10 + (uint32_t)(path.data[size] - '0');
    JSON_TREE_EACH (child, array) {
        if (position-- == 0)
            return size > 0 ? descend(child, path, size) : NULL;
    }
    return NULL;
}

struct json_node *json_tree_find(struct json_node *from, struct slice path)
{
    struct json_node *found = NULL;

    if (from == NULL)
        return NULL;
    if (from->kind == JSON_KIND_ARRAY)
        return find_element(from, path);
    JSON_TREE_EACH (child, from) {
        struct slice name = child->field.name;
        struct json_node *match = NULL;

        if (name.size <= path.size && slice_equal_short(name, (struct slice){path.data, name.size}))
            match = descend(child, path, name.size);
        found = match != NULL ? match : found;
    }
    return found;
}
