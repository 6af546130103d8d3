/*
 * scan_databases.h - how much a shard has of each database.
 *
 * The result is a row for each database, with the tag "database" and these fields:
 *
 *     series               unsigned: known series, also those without rows
 *     rows                 unsigned: rows in memory and in segments. Overwritten and deleted rows
 *                          count until their segment is gone, but expired ones do not
 *     head_rows            unsigned: rows that are in memory and in the log, but in no segment
 *     segments, bytes      unsigned: files of this replica
 *     time_min, time_max   integers: times of the rows in ns; absent if there are none
 *
 * The manifest has these figures, so only a segment that has partly expired is read. If that one is
 * corrupt, all its rows count.
 *
 * Each shard returns its own figures: the caller adds them up.
 *
 * Thread   The scan's.
 */
#ifndef STORAGE_SCAN_SCAN_DATABASES_H
#define STORAGE_SCAN_SCAN_DATABASES_H

#include "storage/scan/scan.h"

/**
 * only        the one database to list, with its retention policies; NULL: all
 * with_audit  also list the databases that have the storage name of the audit trail
 * Errors      ERR_CORRUPT, ERR_NO_MEMORY, ERR_CANCELED, ERR_TIMEOUT; those of `batch`
 */
MUST_CHECK enum err scan_databases(const struct snapshot *snapshot,
                                   const struct scan_limits *limits, const char *only,
                                   bool with_audit, scan_batch_cb batch, void *arg);

#endif
