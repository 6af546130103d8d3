/*
 * boundaries.h - the values at which a counter outgrows an integer type or a number of digits.
 *
 * A test starts its counter a few steps below each of them, and counts past it. The last one is
 * below 2^62, above which Raft messages are rejected.
 */
#ifndef TESTS_SUPPORT_BOUNDARIES_H
#define TESTS_SUPPORT_BOUNDARIES_H

#include <stdint.h>

enum {
    BOUNDARIES_32 = 4, /* So many of them fit into 32 bits. */
    BOUNDARIES_64 = 7,
};

static inline uint64_t boundary(unsigned at)
{
    static const uint64_t values[BOUNDARIES_64] = {
        UINT64_C(1) << 16, 100000000,         1000000000,        UINT64_C(1) << 31,
        UINT64_C(1) << 32, UINT64_C(1) << 53, UINT64_C(1) << 61,
    };

    return values[at];
}

#endif
