/*
 * fixed_settings_file.h - keeps a data directory from being used with other immutable cluster
 * settings (fixed_settings.h) than those with which its contents were written.
 *
 * The settings are stored in the file "charter", which docs/internals/formats.md specifies. At
 * startup, it is compared with the configuration:
 *
 *     the file is          the directory is blank   it has records or sealed rows
 *     the same             continue                 continue
 *     different            adopt the configuration  refuse to start
 *     missing or corrupt   adopt the configuration  adopt it if the log and the shards agree
 *
 * A node stays blank until peers with the same settings have responded to it, so a wrong value at
 * the first start can simply be corrected. Only the last two rows read the log and the manifests. A
 * refusal changes nothing on disk.
 *
 * Once the site has a map, the file has version 2 and contains the site's id. Releases before 0.6.0
 * refuse it, and cluster.nodes is no longer compared with it.
 *
 * Thread   Any, before anything else in the directory is opened. It blocks on the disk.
 */
#ifndef NODE_CLUSTER_REPAIR_STATE_FIXED_SETTINGS_FILE_H
#define NODE_CLUSTER_REPAIR_STATE_FIXED_SETTINGS_FILE_H

#include "client/common/protocol/fixed_settings.h"
#include "replication/log/log.h"

/**
 * Check the directory against the configured settings, and persist them if they are new. If the
 * disk is full, that is left to the next start.
 *
 * `log` has the options of the directory's log, and the directory's disk. The last argument holds
 * the configured settings, with the id of the saved site map or 0. On success it holds those of the
 * directory.
 *
 * Errors  ERR_INVALID names the setting and what to do; ERR_VERSION; those of the disk
 */
MUST_CHECK enum err fixed_settings_file_hold(const char *dir, const struct log_options *log,
                                             struct fixed_settings *settings);

/** Replace the file, once the site has its id. Errors are those of the disk. */
MUST_CHECK enum err fixed_settings_file_save(const struct disk *disk, const char *dir,
                                             const struct fixed_settings *settings);

#endif
