/*
 * zeroed.h - zeroed memory for a query that may take only a fraction of a millisecond.
 *
 * Above 32 KiB, jemalloc's calloc() zeroes reused memory with madvise(). That interrupts the other
 * cores to flush their TLBs, and each page then faults again. Writing the zeros is much faster.
 *
 * Thread   Any.
 */
#ifndef STORAGE_BASE_ZEROED_H
#define STORAGE_BASE_ZEROED_H

#include <stdlib.h>
#include <string.h>

/* Larger arrays often stay partly unused, so their pages are better left untouched. */
enum { ZEROED_WRITTEN_MAX = 128 * 1024 };

/** As calloc(1, size). */
static inline void *zeroed_new(size_t size)
{
    void *memory = size <= ZEROED_WRITTEN_MAX ? malloc(size) : calloc(1, size);

    if (memory != NULL && size <= ZEROED_WRITTEN_MAX)
        explicit_bzero(memory, size); /* The compiler would turn memset() into calloc() again. */
    return memory;
}

#endif
