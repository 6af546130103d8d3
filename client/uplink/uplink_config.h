/*
 * uplink_config.h - the section `uplinks` of the gateway's configuration, which the CLI also reads.
 *
 *     uplinks:
 *       - {name: hq, database: plant, to: hq.example.com:7400, into: fleet, token_file: hq.token,
 *          deletes: forward-except-pruning}
 *
 * An uplink sends one retention policy: the default policy of `database`, or the one that is named
 * as "DATABASE/POLICY".
 *
 * Thread   Any, once it has been read.
 */
#ifndef CLIENT_UPLINK_UPLINK_CONFIG_H
#define CLIENT_UPLINK_UPLINK_CONFIG_H

#include "client/common/uplink/uplink_keys.h"
#include "client/uplink/target/target.h"

#define UPLINK_CONFIG_PATH "/etc/millrace/gateway.yaml"

/** One uplink. All of its memory belongs to the YAML document that it was read from. */
struct uplink_config {
    /* Includes the uplink's name and database. The callbacks are not set. */
    struct target_options target;
    bool is_http;         /* The target takes line protocol. */
    const char **tables;  /* Sorted by strcmp(). */
    uint32_t table_count; /* 0 if all tables are sent. */
    int64_t every_ns;     /* The length of a round. */
    bool forwards_deletes;
    bool forwards_pruning; /* Also forward deletes that have only an upper time bound. */
    uint64_t invitation;   /* A hash of the ID of a stored uplink's invitation; otherwise 0. */
};

struct uplink_configs {
    struct uplink_config *all;
    uint32_t count;
};

/** Set the members that these keys determine. */
void uplink_config_take_keys(struct uplink_config *config, const struct uplink_keys *keys);

/** Read the section, which may be absent. Errors are recorded in its YAML document. */
void uplink_config_read(struct yaml_value section, struct uplink_configs *ret_configs);

/** Read one uplink from a gateway's configuration file, ignoring the other sections. Errors:
 * ERR_NOT_FOUND if there is no uplink of that name; those of reading the file. */
MUST_CHECK enum err uplink_config_load(struct yaml_config *yaml, const char *path, const char *name,
                                       struct uplink_config *ret_config);

/** Whether the uplink sends this table. */
bool uplink_config_has_table(const struct uplink_config *config, const char *table);

#endif
