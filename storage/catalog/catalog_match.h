/*
 * catalog_match.h - which series of a run satisfy conditions on their tags.
 *
 *     condition  --> the ranks of the label's values for which it holds
 *     group      --> skipped if none of its ranks is among them; else compared, 64 series at once
 *
 * Each value is looked at once, and not for each series. Series are compared as packed numbers.
 * That takes about a nanosecond a series and condition, and less where groups are skipped. A narrow
 * range of values visits only its own series (catalog_ranks.h), and so does a single value of a tag
 * that is often searched. A value that the run lacks visits none.
 *
 * Thread   The scan's.
 */
#ifndef STORAGE_CATALOG_CATALOG_MATCH_H
#define STORAGE_CATALOG_CATALOG_MATCH_H

#include "storage/catalog/catalog_run.h"
#include "storage/catalog/label_match.h"
#include "storage/query/scan_limits.h"

/**
 * Find the series of a table that satisfy conditions `first` to `first` + `count` - 1. A tag that a
 * series does not have counts as "".
 *
 * table      its number in the shard, or CATALOG_RUN_NONE for all tables
 * ret_masks  a word for each group of the run: a bit for each of its series
 * Errors     ERR_LIMIT: a pattern; ERR_CORRUPT: the run's bytes are wrong; ERR_NO_MEMORY,
 *            ERR_CANCELED, ERR_TIMEOUT
 */
MUST_CHECK enum err catalog_match(const struct catalog_run *run, uint32_t table,
                                  struct label_match *match, uint32_t first, uint32_t count,
                                  const struct scan_limits *limits, uint64_t *ret_masks);

/** Whether catalog_match() would succeed for all conditions, and find no series. This stops at the
 * first series that it finds. Unless it `compares` series, it notices only missing values. */
bool catalog_match_is_empty(const struct catalog_run *run, uint32_t table,
                            struct label_match *match, bool compares);

#endif
