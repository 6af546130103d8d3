#include "client/common/yaml/yaml_config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/base/bytes.h"
#include "storage/base/clk.h"
#include "storage/base/log_line.h"
#include "storage/text/amount.h"
#include "storage/text/encoding.h"
#include "storage/text/quote.h"
#include "storage/text/secret_text.h"

enum { KEYS_MAX = 64 }; /* Of a mapping whose keys are fixed. */

struct yaml_file {
    struct yaml_file *next;
    struct yaml_tree tree;
};

struct allocation {
    struct allocation *next;
    max_align_t data[];
};

struct yaml_config {
    struct yaml_file *files;        /* Their trees are owned. */
    struct allocation *allocations; /* Owned. */
    struct bytes paths;             /* Owned. See yaml_config_paths(). */
    struct err_note error;
    bool files_denied;
};

/* ---- Memory and errors --------------------------------------------------------------------- */

struct yaml_config *yaml_config_new(void)
{
    return calloc(1, sizeof(struct yaml_config));
}

void yaml_config_free(struct yaml_config *yaml)
{
    if (yaml == NULL)
        return;
    for (struct yaml_file *file = yaml->files; file != NULL; file = file->next)
        yaml_tree_fini(&file->tree);
    while (yaml->allocations != NULL) {
        struct allocation *first = yaml->allocations;

        yaml->allocations = first->next;
        free(first);
    }
    bytes_fini(&yaml->paths);
    free(yaml);
}

bool yaml_config_failed(const struct yaml_config *yaml)
{
    return yaml->error.code != ERR_OK;
}

enum err yaml_config_error(const struct yaml_config *yaml)
{
    return err_restore(&yaml->error);
}

static void keep_error(struct yaml_config *yaml, enum err err)
{
    if (!yaml_config_failed(yaml))
        err_save(&yaml->error, err);
}

static enum err no_memory(void)
{
    return err_set(ERR_NO_MEMORY, "no memory to read the configuration");
}

void *yaml_config_alloc(struct yaml_config *yaml, size_t count, size_t size)
{
    struct allocation *allocation = NULL;

    if (yaml_config_failed(yaml))
        return NULL;
    if (count <= SIZE_MAX / 2 / size)
        allocation = calloc(1, sizeof *allocation + count * size);
    if (allocation == NULL) {
        keep_error(yaml, no_memory());
        return NULL;
    }
    allocation->next = yaml->allocations;
    yaml->allocations = allocation;
    return allocation->data;
}

/* Join two texts in a new one. NULL after an error. */
static char *join(struct yaml_config *yaml, struct slice first, const char *second)
{
    char *text = yaml_config_alloc(yaml, first.size + strlen(second) + 1, 1);

    if (text != NULL && first.size > 0)
        memcpy(text, first.data, first.size);
    if (text != NULL)
        memcpy(text + first.size, second, strlen(second) + 1);
    return text;
}

/* Set this thread's detail to "FILE:LINE: KEY: cause". */
PRINTF_LIKE(2, 0)
static enum err describe(struct yaml_value value, const char *format, va_list arguments)
{
    char cause[ERR_DETAIL_MAX];

    (void)vsnprintf(cause, sizeof cause, format, arguments);
    return err_set(ERR_INVALID, "%s:%zu: %s%s%s", value.file->name, value.line,
                   quote(slice_from_text(value.key)).text, *value.key != '\0' ? ": " : "", cause);
}

void yaml_config_fail(struct yaml_value value, const char *format, ...)
{
    va_list arguments;

    if (yaml_config_failed(value.yaml))
        return;
    va_start(arguments, format);
    keep_error(value.yaml, yaml_tree_hint(value.file, describe(value, format, arguments)));
    va_end(arguments);
}

void yaml_config_warn(struct yaml_value value, const char *format, ...)
{
    va_list arguments;

    if (yaml_config_failed(value.yaml))
        return;
    va_start(arguments, format);
    (void)describe(value, format, arguments);
    va_end(arguments);
    log_warn("%s", err_detail());
}

/* ---- Files --------------------------------------------------------------------------------- */

static enum err read_file(const char *path, struct bytes *text)
{
    FILE *file = fopen(path, "re");
    char piece[4096];
    size_t size;
    enum err err = ERR_OK;

    if (file == NULL)
        return err_set(ERR_IO, "cannot read %s: %s", path, strerror(errno));
    while (text->size <= YAML_CONFIG_FILE_MAX && !text->failed &&
           (size = fread(piece, 1, sizeof piece, file)) > 0)
        bytes_put(text, piece, size);
    if (ferror(file))
        err = err_set(ERR_IO, "cannot read %s: %s", path, strerror(errno));
    else if (text->size > YAML_CONFIG_FILE_MAX)
        err = err_set(ERR_INVALID, "%s has more than %d bytes", path, YAML_CONFIG_FILE_MAX);
    (void)fclose(file);
    return text->failed ? no_memory() : err;
}

void yaml_config_deny_files(struct yaml_config *yaml)
{
    yaml->files_denied = true;
}

static bool may_read(struct yaml_config *yaml, const char *path)
{
    if (yaml->files_denied)
        keep_error(yaml, err_set(ERR_IO, "cannot read %s: files are not allowed here", path));
    return !yaml_config_failed(yaml);
}

struct slice yaml_config_load(struct yaml_config *yaml, const char *path)
{
    struct bytes raw = {0}, converted = {0};
    struct slice text = {0};

    if (may_read(yaml, path))
        keep_error(yaml, read_file(path, &raw));
    if (!yaml_config_failed(yaml) && raw.size > 0)
        text = encoding_read(&(struct encoding_reader){0},
                             (struct slice){(const char *)raw.data, raw.size}, true, &converted);
    if (converted.failed)
        keep_error(yaml, no_memory());
    text.data = join(yaml, text, "");
    bytes_fini(&converted);
    bytes_fini(&raw);
    return text.data != NULL ? text : slice_from_text("");
}

const char *yaml_config_secret(struct yaml_value value, unsigned flags, size_t size_max)
{
    const char *path = yaml_config_path(value, NULL);
    char *text = path != NULL ? yaml_config_alloc(value.yaml, size_max + 1, 1) : NULL;
    enum err err;

    if (text == NULL || !may_read(value.yaml, path))
        return text;
    err = secret_text_read(path, flags | SECRET_TEXT_MAY_WAIT, size_max, text);
    if (err == ERR_INVALID)
        yaml_config_fail(value, "%s", err_detail());
    else if (err != ERR_OK)
        keep_error(value.yaml, err_set(err, "cannot read %s", err_detail()));
    return text;
}

struct yaml_value yaml_config_parse(struct yaml_config *yaml, const char *path, struct slice text)
{
    struct yaml_value root = {.yaml = yaml, .line = 1, .key = ""};
    struct yaml_file *file = yaml_config_alloc(yaml, 1, sizeof *file);

    if (file == NULL || (file->tree.name = join(yaml, (struct slice){0}, path)) == NULL)
        return root;
    file->next = yaml->files;
    yaml->files = file;
    keep_error(yaml, yaml_tree_hint(&file->tree, yaml_tree_parse(&file->tree, text)));
    root.file = &file->tree;
    root.node = file->tree.root;
    return root;
}

/* ---- Mappings and lists -------------------------------------------------------------------- */

/* NULL: the value is absent. */
static const struct yaml_node *node_of(struct yaml_value value)
{
    return yaml_config_failed(value.yaml) ? NULL : value.node;
}

bool yaml_config_has(struct yaml_value value)
{
    return node_of(value) != NULL;
}

bool yaml_config_is_scalar(struct yaml_value value)
{
    const struct yaml_node *node = node_of(value);

    return node != NULL && node->kind == YAML_SCALAR;
}

static struct yaml_value child(struct yaml_value parent, const struct yaml_node *node)
{
    parent.node = node;
    if (node_of(parent) != NULL)
        parent.line = node->line;
    return parent;
}

/* The number of items or members of a value that should have this type. */
static uint32_t count_of(struct yaml_value value, enum yaml_kind kind, uint32_t max)
{
    const struct yaml_node *node = node_of(value);
    uint32_t count;

    if (yaml_tree_is_empty(node))
        return 0;
    if (node->kind != kind) {
        yaml_config_fail(value, "expected %s",
                         kind == YAML_MAPPING ? "key: value pairs" : "a list");
        return 0;
    }
    count = kind == YAML_MAPPING ? node->count / 2 : node->count;
    if (count <= max)
        return count;
    yaml_config_fail(value, "has %" PRIu32 " entries; at most %" PRIu32 " are allowed", count, max);
    return 0;
}

uint32_t yaml_config_items(struct yaml_value list, uint32_t max)
{
    return count_of(list, YAML_LIST, max);
}

/* The key of a member, as a value. */
static struct yaml_value key_at(struct yaml_value mapping, uint32_t at)
{
    const struct yaml_node *node = node_of(mapping);

    return child(mapping, node != NULL ? node->items[2 * at] : NULL);
}

struct yaml_value yaml_config_at(struct yaml_value parent, uint32_t at)
{
    const struct yaml_node *node = node_of(parent);
    struct yaml_value member;

    if (node != NULL && node->kind == YAML_LIST && at < count_of(parent, node->kind, ~0u))
        return child(parent, node->items[at]);
    if (node == NULL || node->kind != YAML_MAPPING || at >= count_of(parent, node->kind, ~0u))
        return child(parent, NULL);
    member = key_at(parent, at); /* A block begins in the line after its key. */
    member.key = yaml_config_text(member, "");
    if (member.node->is_merge_key)
        yaml_config_fail(member, "expected another mapping, or a list of them");
    member.node = node->items[2 * at + 1];
    return member;
}

uint32_t yaml_config_members(struct yaml_value mapping, uint32_t max)
{
    uint32_t count = count_of(mapping, YAML_MAPPING, max);

    for (uint32_t i = 0; i < count; i++) {
        struct yaml_value member = yaml_config_at(mapping, i);

        for (uint32_t j = 0; j < i && !yaml_config_failed(mapping.yaml); j++) {
            struct yaml_value earlier = key_at(mapping, j);

            if (strcmp(member.key, earlier.node->text.data) == 0)
                yaml_config_fail(member, "is set twice, first on line %zu", earlier.line);
        }
    }
    return yaml_config_failed(mapping.yaml) ? 0 : count;
}

/* The index of a word in a list such as "a, b"; -1: it is not there. */
static int find_word(const char *list, const char *word)
{
    for (int at = 0; *list != '\0'; at++) {
        struct slice next = {list, strcspn(list, ",")};

        if (slice_equal(next, slice_from_text(word)))
            return at;
        list += next.size + strspn(list + next.size, ", ");
    }
    return -1;
}

void yaml_config_keys(struct yaml_value mapping, const char *keys)
{
    uint32_t count = yaml_config_members(mapping, KEYS_MAX);

    for (uint32_t i = 0; i < count; i++) {
        struct yaml_value member = yaml_config_at(mapping, i);

        if (find_word(keys, member.key) < 0)
            yaml_config_fail(member, "unknown key; expected one of %s", keys);
    }
}

struct yaml_value yaml_config_get(struct yaml_value mapping, const char *key)
{
    uint32_t count = count_of(mapping, YAML_MAPPING, ~0u);

    for (uint32_t i = 0; i < count; i++) {
        struct yaml_value member = yaml_config_at(mapping, i);

        if (strcmp(member.key, key) == 0)
            return member;
    }
    mapping.node = NULL;
    mapping.key = key;
    return mapping;
}

struct yaml_value yaml_config_need(struct yaml_value mapping, const char *key)
{
    struct yaml_value value = yaml_config_get(mapping, key);

    if (!yaml_config_has(value))
        yaml_config_fail(mapping, "the key \"%s\" is missing", key);
    return value;
}

/* ---- Scalars ------------------------------------------------------------------------------- */

const char *yaml_config_text(struct yaml_value value, const char *otherwise)
{
    const struct yaml_node *node = node_of(value);

    if (node == NULL)
        return otherwise;
    if (node->kind != YAML_SCALAR || yaml_tree_is_empty(node)) {
        yaml_config_fail(value, "expected a single value");
        return otherwise;
    }
    for (size_t i = 0; i < node->text.size; i++) {
        if ((unsigned char)node->text.data[i] < ' ') {
            yaml_config_fail(value, "contains a control character");
            return otherwise;
        }
    }
    return node->text.data;
}

const char *yaml_config_path(struct yaml_value value, const char *otherwise)
{
    const char *path = yaml_config_text(value, NULL), *base, *slash;

    if (path == NULL)
        return otherwise;
    base = value.file->name;
    slash = strrchr(base, '/');
    if (*path != '/' && slash != NULL)
        path = join(value.yaml, (struct slice){base, (size_t)(slash + 1 - base)}, path);
    if (path != NULL)
        bytes_put(&value.yaml->paths, path, strlen(path) + 1);
    if (value.yaml->paths.failed)
        keep_error(value.yaml, no_memory());
    return path != NULL ? path : otherwise;
}

struct slice yaml_config_paths(const struct yaml_config *yaml)
{
    return bytes_text(&yaml->paths);
}

unsigned yaml_config_choice(struct yaml_value value, const char *choices, unsigned otherwise)
{
    const char *text = yaml_config_text(value, NULL);

    if (text == NULL)
        return otherwise;
    if (find_word(choices, text) >= 0)
        return (unsigned)find_word(choices, text);
    yaml_config_fail(value, "expected one of %s, not \"%s\"", choices,
                     quote(slice_from_text(text)).text);
    return otherwise;
}

int64_t yaml_config_int(struct yaml_value value, int64_t min, int64_t max, int64_t otherwise)
{
    const char *text = yaml_config_text(value, NULL);
    long long number;
    char *end;

    if (text == NULL)
        return otherwise;
    errno = 0;
    number = strtoll(text, &end, strncmp(text, "0x", 2) == 0 ? 16 : 10);
    if (errno == 0 && *end == '\0' && number >= min && number <= max)
        return number;
    yaml_config_fail(value, "expected a whole number from %" PRId64 " to %" PRId64 ", not \"%s\"",
                     min, max, quote(slice_from_text(text)).text);
    return otherwise;
}

int64_t yaml_config_duration(struct yaml_value value, int64_t min_ns, int64_t max_ns,
                             int64_t otherwise)
{
    const char *text = yaml_config_text(value, NULL);
    int64_t ns = 0;

    if (text == NULL)
        return otherwise;
    if (amount_duration(text, &ns) != ERR_OK)
        yaml_config_fail(value, "%s", err_detail());
    else if (ns < min_ns || ns > max_ns)
        yaml_config_fail(value, "expected %" PRId64 "ms to %" PRId64 "ms", min_ns / NS_PER_MS,
                         max_ns / NS_PER_MS);
    return yaml_config_failed(value.yaml) ? otherwise : ns;
}

uint64_t yaml_config_size(struct yaml_value value, uint64_t min, uint64_t max, uint64_t otherwise)
{
    const char *text = yaml_config_text(value, NULL);
    uint64_t size = 0;

    if (text == NULL)
        return otherwise;
    if (amount_size(text, &size) != ERR_OK)
        yaml_config_fail(value, "%s", err_detail());
    else if (size < min || size > max)
        yaml_config_fail(value, "expected %" PRIu64 " to %" PRIu64 " bytes", min, max);
    return yaml_config_failed(value.yaml) ? otherwise : size;
}
