/*
 * alarm_preview.h - the job that tells when an alarm would have fired in a time range.
 *
 *     {"series": 3, "truncated": false, "episodes": [{"labels": {}, "start_ms": 1, "end_ms": 2}]}
 *
 * It writes and parses the document that would be stored, and scans as an evaluation does
 * (alarm_scan.h), as if the alarm had been created at the start of the range. It ignores
 * dismissals. The task checks the permission to read the database.
 *
 * Errors   Those of alarm_json_read(), alarm_document_put() and alarm_scan_step().
 * Thread   One at a time.
 */
#ifndef NODE_API_HTTP_ALARM_PREVIEW_H
#define NODE_API_HTTP_ALARM_PREVIEW_H

#include "node/query/core/job.h"

enum { ALARM_PREVIEW_EPISODES_MAX = 1000 };

/** Create the job, which copies the JSON of the alarm. Both times are inclusive, and between 0 and
 * ALARM_MS_MAX. The range ends at the present at the latest. ERR_NO_MEMORY. */
MUST_CHECK enum err alarm_preview_new(struct slice json, int64_t start_ms, int64_t end_ms,
                                      uint64_t *ret_bytes, struct job **ret_job);

#endif
