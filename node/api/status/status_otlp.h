/*
 * status_otlp.h - reports lost OTLP metrics as a problem (status_tasks.h).
 *
 * Most SDKs ignore their responses, so the operator must be told. Every reader of the status sees
 * the problem, so the reason, which may name a metric, is only in the log.
 *
 * Thread   Worker 0.
 */
#ifndef NODE_API_STATUS_STATUS_OTLP_H
#define NODE_API_STATUS_STATUS_OTLP_H

#include <jansson.h>
#include <stdint.h>

/** Every second: add problems for recent rejected points, failed requests and mixed streams. */
void status_otlp_add_problems(json_t *problems, uint64_t now_ms);

#endif
