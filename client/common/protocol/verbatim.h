/*
 * verbatim.h - marks a query whose names and times were taken from rows, and not typed by a person.
 *
 * A node does not check such a query for mistakes (node/api/ports/native_slips.h). The mark is a
 * filter that is always true (storage/query/row_filter.h), so nodes of every release accept it.
 *
 * Thread   Any.
 */
#ifndef CLIENT_COMMON_PROTOCOL_VERBATIM_H
#define CLIENT_COMMON_PROTOCOL_VERBATIM_H

#include "storage/query/row_filter.h"

static inline struct slice verbatim_filter(void)
{
    static const char filter[1 + sizeof(uint64_t)] = {ROW_FILTER_BOOL, 1};

    return (struct slice){filter, sizeof filter};
}

#endif
