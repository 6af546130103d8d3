/*
 * huge.h - large allocations that are accessed in random order, backed by huge pages if possible.
 *
 * With pages of 4 KiB, a random access to many MiB misses the TLB as well as the cache, and takes
 * twice as long. Allocations of 2 MiB or more therefore request huge pages. Pages that are never
 * touched take no memory.
 *
 * Many kernels also give huge pages to memory that has not requested them. The first byte that is
 * touched then takes 2 MiB, and the kernel fills the holes that free() has left. To prevent that:
 *
 *     each program             calls huge_suspend() with HUGE_AT_START
 *     programs with jemalloc   also put "thp:never" into malloc_conf
 *     the library              calls huge_avoid() for large blocks that may stay nearly empty
 *     each thread              calls thread_begin(), for its stack
 *
 * Thread    Any; one at a time for each struct huge_scratch.
 */
#ifndef STORAGE_BASE_HUGE_H
#define STORAGE_BASE_HUGE_H

#include <stdbool.h>
#include <stddef.h>

/** Uninitialized memory, aligned to a cache line. Owner: the caller. NULL: no memory. */
void *huge_alloc(size_t size);

/** As free(), and withdraw the request that huge_alloc(size) has made for huge pages. */
void huge_free(void *bytes, size_t size);

/** The whole pages within these bytes get no huge pages from now on. */
void huge_avoid(void *bytes, size_t size);

/** The process gets no huge pages until it first requests some, and the memory that it has mapped
 * by then never does. A library must not call this. */
void huge_suspend(void);

/** For a static pointer to huge_suspend() in the file with main(). It is then called even before
 * jemalloc touches its variables and starts its thread. */
#define HUGE_AT_START __attribute__((used, section(".preinit_array")))

/** Undo huge_suspend(), which a program that is executed would inherit. Safe after fork(). */
void huge_resume(void);

/** Map the pages of new memory that is about to be filled. One call costs less than a fault for
 * each page. It is only a hint, and does nothing for a few pages or before Linux 5.14. */
void huge_prefault(void *bytes, size_t size);

/** Temporary memory for one job. From 2 MiB on, it is returned to the system as soon as it is
 * freed, whereas malloc() would retain it for some time. A zeroed struct is empty. */
struct huge_scratch {
    void *bytes; /* Owned; aligned as by malloc(), or from 2 MiB on to a page. NULL: empty. */
    size_t size; /* Bytes that may be used: at least as many as were requested. */
};

/** Provide at least `size` bytes. Previous contents may be lost. Returns false, and leaves the
 * struct empty, if there is no memory. */
bool huge_scratch_reserve(struct huge_scratch *scratch, size_t size);
void huge_scratch_fini(struct huge_scratch *scratch);

#endif
