/*
 * opcua_stored.h - the last row of each series, as the site had it when this gateway took over.
 *
 * It connects the first sample of a variable, and its history, to what earlier gateways stored.
 * Paths and texts are kept as hashes.
 *
 * Limits   OPCUA_STORED_MAX rows.
 * Thread   One at a time.
 */
#ifndef CLIENT_GATEWAY_OPCUA_OPCUA_STORED_H
#define CLIENT_GATEWAY_OPCUA_OPCUA_STORED_H

#include "client/common/formats/line_protocol.h"

enum { OPCUA_STORED_MAX = 1 << 21 };

struct opcua_stored_row {
    uint64_t path; /* Its key_hash(). */
    int64_t time_ns;
    uint32_t quality;
    double number;  /* The field `value`. */
    uint64_t exact; /* The bits of `value_integer` or `value_unsigned`, or 0. */
    uint64_t text;  /* The key_hash() of `value_string`, or 0. */
};

/** Zeroed, it is empty. */
struct opcua_stored {
    struct opcua_stored_row *rows; /* Owned. */
    uint32_t count, capacity;
    bool is_sorted;
};

void opcua_stored_fini(struct opcua_stored *stored);
/** Errors: ERR_NO_MEMORY, also at the limit. */
MUST_CHECK enum err opcua_stored_add(struct opcua_stored *stored, struct opcua_stored_row row);
/** The newest row of a path, or NULL. It is borrowed until the next change. */
const struct opcua_stored_row *opcua_stored_find(struct opcua_stored *stored, struct slice path);

#endif
