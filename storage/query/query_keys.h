/*
 * query_keys.h - conditions that list whole series, so that a shard can look them up by their keys
 * instead of testing all series of the table.
 *
 *     site = "x", line =~ "1|1|2", meter =~ "a|b|a", QUERY_KEYS_TAG != "1"
 *
 * The last condition says that only three series are wanted, and that they have no other tags. The
 * nth of them has the nth word of each list. That condition is a hint which every ordinary series
 * meets. A node that ignores it returns further series, so it needs no feature level.
 *
 * Thread   Any.
 */
#ifndef STORAGE_QUERY_QUERY_KEYS_H
#define STORAGE_QUERY_QUERY_KEYS_H

#include "storage/base/bytes.h"
#include "storage/query/query.h"

#define QUERY_KEYS_TAG "\xff\xfd"

enum { QUERY_KEYS_MAX = 4096 };

/** Append a value to a list, which is then a string that pattern.h matches as a set. */
void query_keys_put_word(struct bytes *list, const char *value);
/** The number of bytes that this appends. */
size_t query_keys_word_size(const char *value);
/** Add the hint after all other conditions, unless there are QUERY_TAGS_MAX already. */
void query_keys_add_hint(struct query *query);

/** Call `visit` with the canonical key of each listed series, which is borrowed for the call.
 * Returns false, perhaps after some calls, unless the query is a plain page of rows that has the
 * hint and lists up to QUERY_KEYS_MAX valid series. */
MUST_CHECK bool query_keys_each(const struct query *query,
                                void (*visit)(void *ctx, struct slice key), void *ctx);

#endif
