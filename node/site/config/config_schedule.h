/*
 * config_schedule.h - decides when a node's scheduled backup is due, and when it is a problem.
 *
 * A timer that never runs cannot report that. So the site keeps a record of each node's last
 * attempt and last good backup, and the meta leader checks it against the schedule:
 *
 *    idle --due--> running --good--> idle
 *                     '--failed, or another run polls--> idle, with an error until one is good
 *
 * WHO      The SCHEDULE_NODES_MAX data nodes with the lowest IDs each take a complete backup.
 * EXTRA    A restore would bring back an old CA or a revoked token, and lack a new token. So a
 *          change of the CA or the clients makes an extra backup due. It does not move the time of
 *          the next regular one.
 * CLOCKS   A regular backup whose time is in the future has an unknown age, so the next one is due.
 * RESTORE  The records belong to one cluster.id. A restored site has another, so it starts without
 *          records, and with new directory names.
 * Memory   The structures have no pointers, except for the borrowed `to`.
 * Thread   Any. Nothing here reads a clock.
 */
#ifndef NODE_SITE_CONFIG_CONFIG_SCHEDULE_H
#define NODE_SITE_CONFIG_CONFIG_SCHEDULE_H

#include <jansson.h>

#include "client/common/protocol/backup_wire.h"
#include "client/common/protocol/site_map.h"

enum {
    SCHEDULE_NODES_MAX = 3,
    SCHEDULE_PAUSE_S = 600,    /* Before a retry, and between two extra backups for clients. */
    SCHEDULE_GRACE_S = 900,    /* The longest that a backup may be due before it is late. */
    SCHEDULE_RUN_S = 6 * 3600, /* The longest that it may run before it is late. */
    SCHEDULE_SLACK_S = 300,    /* The clocks of two meta leaders may differ by this much. */
};

/** The site as the meta leader sees it now. */
struct schedule_facts {
    int64_t now_s;
    int64_t every_s; /* At least 1. */
    const char *to;
    int64_t index;      /* The applied index of the meta group. */
    int64_t ca_version; /* That of the CA's document; 0: the site has none. */
    int64_t clients;    /* A digest of all clients, with their tokens and permissions. Not 0. */
    /* No client has changed after this index. It may be later than the last
     * change, as it is after a restart. */
    int64_t clients_index;
};

struct schedule_run {
    int64_t started_s; /* 0: there has been none. */
    int64_t to_hash;   /* Of backup.to. */
    int64_t index, ca_version;
    bool is_extra;
};

struct schedule_record {
    int64_t server;
    int64_t run_id; /* Not 0 while `last` is running. */
    struct schedule_run last, good;
    char error[BACKUP_ERROR_MAX]; /* Of the last run that has ended; empty if it was good. */
    int64_t regular_s;            /* When the last good regular backup started. */

    /* These describe `good`. */
    int64_t clients;            /* The digest of the clients that it has; 0: it is not known. */
    char path[BACKUP_PATH_MAX]; /* Empty: there is no such backup, or it no longer exists. */
    bool on_root_disk, on_data_disk;
};

struct schedule {
    int64_t cluster; /* The hash of cluster.id. */
    int64_t tag;     /* A random number that is part of the directory names. */
    uint32_t count;
    struct schedule_record records[SCHEDULE_NODES_MAX];
};

enum schedule_due { SCHEDULE_NOT_DUE, SCHEDULE_REGULAR, SCHEDULE_EXTRA };

/** Load the document, which may be empty. The result has one record for each node that takes
 * backups according to `map`, and no others. ERR_CORRUPT, ERR_VERSION: the result is then that of
 * an empty document. */
MUST_CHECK enum err config_schedule_get(struct slice text, int64_t cluster,
                                        const struct site_map *map, struct schedule *ret_schedule);
/** Encode the document. The caller frees it. NULL: no memory. */
char *config_schedule_put(const struct schedule *schedule);

/** The record of a node, borrowed; NULL: it takes no backups. */
struct schedule_record *config_schedule_find(struct schedule *schedule, int64_t server);

/** The kind of backup that the node lacks, whether or not one is running or has just failed. */
enum schedule_due config_schedule_due(const struct schedule_record *record,
                                      const struct schedule_facts *facts);

/** Handle a poll, and begin a backup if it is time. Afterward, `record->run_id` equals `run_id` if
 * that run should take one. Returns whether the record has changed. */
bool config_schedule_poll(struct schedule_record *record, const struct schedule_facts *facts,
                          int64_t run_id, bool is_forced);

/** End the running backup. */
void config_schedule_succeed(struct schedule_record *record, const struct schedule_facts *facts,
                             const char *path);
void config_schedule_fail(struct schedule_record *record, const char *error);

/** Whether the last good backup was written to the present backup.to, and not to the root disk. */
bool config_schedule_was_mounted(const struct schedule_record *record,
                                 const struct schedule_facts *facts);

/** Append the findings (problem.h): a warning for each node whose backup has failed or is late, and
 * a critical one if that leaves the site without a current backup. */
void config_schedule_add_problems(const struct schedule *schedule,
                                  const struct schedule_facts *facts, json_t *list);

#endif
