/*
 * yaml_config.h - reads typed values from YAML files, and reports faults with file and line.
 *
 *     struct yaml_value bus = yaml_config_at(yaml_config_get(root, "modbus"), 0);
 *
 *     yaml_config_keys(bus, "bus, timeout");
 *     timeout_ns = yaml_config_duration(yaml_config_get(bus, "timeout"), min, max, NS_PER_S);
 *     ...
 *     return yaml_config_error(yaml);       gateway.yaml:7: timeout: expected 1ms to 60000ms
 *
 * Syntax   That of yaml_tree.h.
 * Errors   The first one is kept. From then on every value is absent and every list is empty, so
 *          a reader handles all of its keys and checks for failure once.
 * Memory   Texts and allocations live until yaml_config_free().
 * Thread   One at a time.
 */
#ifndef CLIENT_COMMON_YAML_YAML_CONFIG_H
#define CLIENT_COMMON_YAML_YAML_CONFIG_H

#include <stdbool.h>
#include <stdint.h>

#include "client/common/yaml/yaml_tree.h"
#include "storage/base/err.h"
#include "storage/base/slice.h"

enum { YAML_CONFIG_FILE_MAX = 4 * 1024 * 1024 }; /* Bytes of one file. */

struct yaml_config;

/** A place in a file, which may have no value. */
struct yaml_value {
    struct yaml_config *yaml;
    const struct yaml_tree *file; /* NULL: it could not be read. */
    const struct yaml_node *node; /* NULL: the value is absent. */
    size_t line;                  /* Of the value, or of the mapping that lacks it. */
    const char *key;              /* For messages; "" at the root. */
};

/** NULL: there is no memory. */
struct yaml_config *yaml_config_new(void);
void yaml_config_free(struct yaml_config *yaml);
/** The first error: ERR_INVALID with "FILE:LINE: KEY: cause", ERR_IO or ERR_NO_MEMORY. */
MUST_CHECK enum err yaml_config_error(const struct yaml_config *yaml);
bool yaml_config_failed(const struct yaml_config *yaml);

/** From now on, the next two functions fail without opening anything. */
void yaml_config_deny_files(struct yaml_config *yaml);
/** Read a whole file, and append a NUL. After an error the text is empty. */
struct slice yaml_config_load(struct yaml_config *yaml, const char *path);
/** Read the password or token in the file that a value names, with the flags of secret_text.h.
 * NULL: the value is absent. */
const char *yaml_config_secret(struct yaml_value value, unsigned flags, size_t size_max);
/** The results of yaml_config_path() so far, each with its NUL. They are borrowed until its next
 * call. */
struct slice yaml_config_paths(const struct yaml_config *yaml);
/** Parse the text of the file `path`, and return its root. Both are copied. */
struct yaml_value yaml_config_parse(struct yaml_config *yaml, const char *path, struct slice text);

/** Zeroed memory for `count` elements. NULL after an error. */
void *yaml_config_alloc(struct yaml_config *yaml, size_t count, size_t size);

/** Record that a value is wrong. */
void yaml_config_fail(struct yaml_value value, const char *format, ...) PRINTF_LIKE(2, 3);
/** Log that a value is suspicious. */
void yaml_config_warn(struct yaml_value value, const char *format, ...) PRINTF_LIKE(2, 3);

/* ---- Mappings and lists. An absent or empty value counts as one without members. ----------- */

bool yaml_config_has(struct yaml_value value);
bool yaml_config_is_scalar(struct yaml_value value);

/** Expect a mapping with at most `max` distinct keys, and return their number. */
uint32_t yaml_config_members(struct yaml_value mapping, uint32_t max);
/** Expect a mapping whose keys are distinct and among `keys`, such as "name, unit". */
void yaml_config_keys(struct yaml_value mapping, const char *keys);
/** The value of a key, which may be absent. `key` is borrowed while the value is in use. */
struct yaml_value yaml_config_get(struct yaml_value mapping, const char *key);
/** Likewise, but it is an error if the key is absent. */
struct yaml_value yaml_config_need(struct yaml_value mapping, const char *key);

/** Expect a list of at most `max` items, and return their number. */
uint32_t yaml_config_items(struct yaml_value list, uint32_t max);
/** An item of a list, or a member of a mapping with its name in `key`. */
struct yaml_value yaml_config_at(struct yaml_value parent, uint32_t at);

/* ---- Scalars. Each returns `otherwise` if the value is absent or wrong. -------------------- */

/** Text that is not empty and has no control characters. */
const char *yaml_config_text(struct yaml_value value, const char *otherwise);
/** A path. A relative one starts from the directory of the file that names it. */
const char *yaml_config_path(struct yaml_value value, const char *otherwise);
/** The index of the text among `choices`, such as "none, even, odd". */
unsigned yaml_config_choice(struct yaml_value value, const char *choices, unsigned otherwise);
/** A decimal number, or a hexadecimal one after 0x. */
int64_t yaml_config_int(struct yaml_value value, int64_t min, int64_t max, int64_t otherwise);
/** Nanoseconds, from text such as "500ms". The limits are whole milliseconds. */
int64_t yaml_config_duration(struct yaml_value value, int64_t min_ns, int64_t max_ns,
                             int64_t otherwise);
/** Bytes, from text such as "64MiB". */
uint64_t yaml_config_size(struct yaml_value value, uint64_t min, uint64_t max, uint64_t otherwise);

#endif
