#include "client/cli/site/cli_config_settings.h"

#include <stdio.h>
#include <stdlib.h>

#include "client/common/protocol/documents.h"
#include "client/common/yaml/yaml_flow.h"
#include "storage/text/encoding.h"
#include "storage/text/quote.h"

enum { PATH_SIZE = 128, SETTINGS_COUNT_MAX = 256 };

/* ---- Reading ------------------------------------------------------------------------------- */

static enum err store(json_t *map, const char *path, const struct bytes *value)
{
    if (json_object_get(map, path) != NULL)
        return err_set(ERR_INVALID, "%s is set twice", path);
    if (json_object_size(map) == SETTINGS_COUNT_MAX)
        return err_set(ERR_TOO_LARGE, "more than %d settings", (int)SETTINGS_COUNT_MAX);
    if (value->failed ||
        json_object_set_new(map, path, json_stringn(bytes_text(value).data, value->size)) != 0)
        return err_set(ERR_NO_MEMORY, "no memory for %s", path);
    return ERR_OK;
}

static enum err add_value(json_t *map, const char *path, const struct yaml_node *node)
{
    struct bytes value = {0};
    enum err err;

    if (node == NULL || (node->is_plain && node->text.size == 0))
        return err_set(ERR_INVALID, "%s has no value; millrace config unset removes one", path);
    err = yaml_flow_put(node, DOCUMENT_SIZE_MAX, &value);
    err = err == ERR_OK ? store(map, path, &value) : err_wrap(err, "%s", path);
    bytes_fini(&value);
    return err;
}

static enum err make_path(const char *section, struct slice key, char path[PATH_SIZE])
{
    bool valid = key.size > 0 && strlen(section) + 1 + key.size < PATH_SIZE;

    for (size_t i = 0; i < key.size && valid; i++)
        valid = key.data[i] > ' ' && key.data[i] < 0x7f;
    if (!valid)
        return err_set(ERR_INVALID, "\"%s\" is not the name of a setting", quote(key).text);
    (void)snprintf(path, PATH_SIZE, "%s%s%.*s", section, section[0] != '\0' ? "." : "",
                   (int)key.size, key.data);
    return ERR_OK;
}

/* `section` is "" for the whole file. */
static enum err add_members(json_t *map, const struct yaml_tree *tree,
                            const struct yaml_node *mapping, const char *section)
{
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < mapping->count && err == ERR_OK; i += 2) {
        const struct yaml_node *key = mapping->items[i], *value = mapping->items[i + 1];
        char path[PATH_SIZE] = "";

        if (make_path(section, key->text, path) != ERR_OK)
            return yaml_tree_locate(tree, key, ERR_INVALID);
        if (strchr(path, '.') == NULL && value->kind == YAML_MAPPING)
            err = add_members(map, tree, value, path);
        else if (strchr(path, '.') != NULL || !yaml_tree_is_empty(value))
            err = yaml_tree_locate(tree, key, add_value(map, path, value));
    }
    return err;
}

/* `path` is "" for the whole file. */
static enum err add_yaml(json_t *map, const char *path, const char *name, struct slice text)
{
    struct yaml_tree tree = {.name = name};
    enum err err = yaml_tree_parse(&tree, text);

    if (err == ERR_OK && tree.root != NULL && tree.root->kind == YAML_MAPPING &&
        strchr(path, '.') == NULL)
        err = add_members(map, &tree, tree.root, path);
    else if (err == ERR_OK && path[0] != '\0')
        err = add_value(map, path, tree.root);
    else if (err == ERR_OK && !yaml_tree_is_empty(tree.root))
        err = err_set(ERR_INVALID,
                      "%s: expected sections with key: value pairs below them; for the value of "
                      "one setting, use set SETTING --file FILE",
                      name);
    err = yaml_tree_hint(&tree, err);
    yaml_tree_fini(&tree);
    return err;
}

enum err cli_config_settings_read(json_t *map, const char *name, struct slice text)
{
    return add_yaml(map, "", name, text);
}

enum err cli_config_settings_add(json_t *map, const char *path, const char *file,
                                 struct slice value)
{
    char checked[PATH_SIZE];
    struct bytes text = {0};
    enum err err = make_path("", slice_from_text(path), checked);

    if (err != ERR_OK)
        return err;
    if (file != NULL || slice_starts_with(value, "[") || slice_starts_with(value, "{") ||
        slice_starts_with(value, "- "))
        return add_yaml(map, path, file != NULL ? file : path, value);
    if (encoding_valid(value) != value.size)
        return err_set(ERR_INVALID, "%s: the value is not UTF-8", path);
    if (value.size == 0 && strchr(path, '.') == NULL)
        return add_value(map, path, NULL);
    yaml_flow_put_text(value, &text);
    err = store(map, path, &text);
    bytes_fini(&text);
    return err;
}

/* ---- Writing ------------------------------------------------------------------------------- */

/* A list of mappings gets a line for each, so that people can read and edit it. */
static void write_value(const char *value, struct bytes *out)
{
    struct yaml_tree tree = {.name = DOCUMENT_SETTINGS};

    if (text_starts_with(value, "[{") && yaml_tree_parse(&tree, slice_from_text(value)) == ERR_OK) {
        for (uint32_t i = 0; i < tree.root->count; i++) {
            bytes_put_text(out, "\n    - ");
            out->failed |= yaml_flow_put(tree.root->items[i], SIZE_MAX, out) != ERR_OK;
        }
    } else {
        bytes_put_u8(out, ' ');
        bytes_put_text(out, value);
    }
    bytes_put_u8(out, '\n');
    yaml_tree_fini(&tree);
}

void cli_config_settings_write(const json_t *map, struct bytes *out)
{
    const char **paths = calloc(json_object_size(map) + 1, sizeof *paths), *path;
    struct slice last = {0};
    size_t count = 0;
    json_t *value;

    if (paths == NULL) {
        out->failed = true;
        return;
    }
    json_object_foreach((json_t *)map, path, value)
    {
        paths[count++] = path;
    }
    qsort((void *)paths, count, sizeof *paths, array_compare_text);
    for (size_t i = 0; i < count; i++) {
        const char *dot = strchr(paths[i], '.');
        struct slice section = {paths[i], dot == NULL ? 0 : (size_t)(dot - paths[i])};

        if (section.size > 0 && !slice_equal(section, last)) {
            yaml_flow_put_text(section, out);
            bytes_put_text(out, ":\n");
        }
        last = section;
        bytes_put_text(out, section.size > 0 ? "  " : "");
        yaml_flow_put_text(slice_from_text(section.size > 0 ? dot + 1 : paths[i]), out);
        bytes_put_u8(out, ':');
        write_value(json_string_value(json_object_get(map, paths[i])), out);
    }
    free((void *)paths);
}

json_t *cli_config_settings_compare(const json_t *before, const json_t *after)
{
    const json_t *maps[] = {after, before};
    json_t *changes = json_object(), *value;
    const char *path;

    for (size_t i = 0; i < sizeof maps / sizeof *maps; i++) {
        json_object_foreach((json_t *)maps[i], path, value)
        {
            json_t *old = json_object_get(before, path), *new = json_object_get(after, path);

            if (!json_equal(old, new))
                (void)json_object_set_new(changes, path,
                                          json_pack("{s:O?, s:O?}", "before", old, "after", new));
        }
    }
    return changes;
}
