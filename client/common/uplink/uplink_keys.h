/*
 * uplink_keys.h - reads the keys that an uplink has both in gateway.yaml and in a stored document.
 *
 * `uplink` is the mapping of one uplink. An absent key has its default.
 *
 * Errors   They are recorded in the value's YAML document, which also owns the results.
 * Thread   That of the YAML document.
 */
#ifndef CLIENT_COMMON_UPLINK_UPLINK_KEYS_H
#define CLIENT_COMMON_UPLINK_UPLINK_KEYS_H

#include "client/common/yaml/yaml_config.h"

enum { UPLINKS_MAX = 64, UPLINK_NAME_MAX = 64, UPLINK_TABLES_MAX = 4096 };

enum uplink_deletes { UPLINK_DELETES_NONE, UPLINK_DELETES_EXCEPT_PRUNING, UPLINK_DELETES_ALL };

/** What an uplink sends, and how fast. */
struct uplink_keys {
    const char *database;
    const char *into, *tag;    /* NULL if absent. */
    const char **tables;       /* Sorted by strcmp(). */
    uint32_t table_count;      /* 0 if all tables are sent. */
    int64_t every_ns;          /* The length of a round. */
    uint64_t bytes_per_second; /* 0 for no cap. */
    enum uplink_deletes deletes;
};

/** Read the keys. `deletes` is the default of that key. */
void uplink_keys_read(struct yaml_value uplink, enum uplink_deletes deletes,
                      struct uplink_keys *ret_keys);

/** Check the name of an uplink. ERR_INVALID. */
MUST_CHECK enum err uplink_keys_check_name(const char *name);

#endif
