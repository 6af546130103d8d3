/*
 * scan_hash.h - the digest of a table's rows: QUERY_DIGEST.
 *
 *     series  = sum over its tags of mix(mix(key_hash(name)) + key_hash(value))
 *     row     = mix(mix(series) + time)
 *     value   = mix(row ^ bits), where the bits of a string are its key_hash()
 *
 * mix() is the finalizer of SplitMix64, and sums are modulo 2^64. So a digest depends neither on
 * shards nor on series ids, and changes whenever one value does. The names of the database, the
 * table and the field are not hashed. Sites of different releases compare digests, so none of this
 * may change. It detects accidents; it is not a cryptographic hash.
 *
 * Thread   The scan's.
 */
#ifndef STORAGE_SCAN_SCAN_HASH_H
#define STORAGE_SCAN_SCAN_HASH_H

#include "storage/scan/scan.h"

/** Add the digest of the query's rows to `into`. Errors as for scan_aggregate(). */
MUST_CHECK enum err scan_hash(const struct snapshot *snapshot, const struct query *query,
                              const struct scan_limits *limits, struct aggregate *into);

#endif
