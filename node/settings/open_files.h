/*
 * open_files.h - computes how a limit on open files is divided. node/worker/descriptors.h explains
 * the shares and enforces them.
 *
 * Thread   Any.
 */
#ifndef NODE_SETTINGS_OPEN_FILES_H
#define NODE_SETTINGS_OPEN_FILES_H

#include "node/settings/options.h"

enum { OPEN_FILES_SEGMENTS_MAX = 4096 }; /* Each open file takes kernel memory. */

struct open_files {
    uint64_t log_needed;  /* The files of a log of log.bytes_max. */
    uint64_t log;         /* How many of those are reserved. */
    uint64_t shared;      /* What all reserves leave to segments and clients; never 0. */
    uint64_t connections; /* How many of those clients may take. */
};

/** Divide `limit` descriptors, with links for a site of at least `node_count` nodes. */
struct open_files open_files_divide(const struct options *options, uint32_t node_count,
                                    uint64_t limit);

#endif
