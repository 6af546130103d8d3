/*
 * many_clients.h - batches of writers for tests. Number 7 has the name "d7", and the hash of its
 * token is a prefix and "7", padded with zeros.
 */
#ifndef TESTS_SUPPORT_MANY_CLIENTS_H
#define TESTS_SUPPORT_MANY_CLIENTS_H

#include <stdio.h>

#include "client/common/protocol/access.h"
#include "storage/base/check.h"

/** Append an ACCESS_ENROLL or ACCESS_REENROLL for `count` clients. */
static inline void many_clients_put(uint8_t op, uint32_t first, uint32_t count, char prefix,
                                    struct bytes *out)
{
    struct bytes batch = {0};

    for (uint32_t number = first; number < first + count; number++) {
        char text[ACCESS_HASH_SIZE] = "";

        (void)snprintf(text, sizeof text, "d%u", number);
        bytes_put_slice(&batch, slice_from_text(text));
        text[0] = prefix;
        bytes_put(&batch, text, sizeof text);
    }
    access_put_order(
        &(struct access_order){.op = op, .roles = ACCESS_WRITER, .batch = bytes_text(&batch)}, out);
    bytes_fini(&batch);
}

/** Add up to ACCESS_BATCH_MAX clients, whose tokens have the prefix "t". */
static inline void many_clients_add(struct access *access, uint32_t first, uint32_t count)
{
    struct access_order request;
    struct bytes bytes = {0};

    many_clients_put(ACCESS_ENROLL, first, count, 't', &bytes);
    CHECK(access_get_order(bytes.data, bytes.size, &request) == ERR_OK);
    CHECK(access_apply(access, &request) == ERR_OK);
    bytes_fini(&bytes);
}

#endif
