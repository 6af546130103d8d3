#include "storage/base/huge.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "storage/base/attrs.h"

enum { HUGE_PAGE = 2 << 20, PREFAULT_PAGES_MIN = 4 };

static atomic_bool is_suspended;

void huge_suspend(void)
{
    /* If the parent has switched huge pages off, they stay off. */
    if (prctl(PR_GET_THP_DISABLE, 0L, 0L, 0L, 0L) == 0)
        is_suspended = prctl(PR_SET_THP_DISABLE, 1L, 0L, 0L, 0L) == 0;
}

void huge_resume(void)
{
    if (atomic_exchange(&is_suspended, false))
        (void)prctl(PR_SET_THP_DISABLE, 0L, 0L, 0L, 0L);
}

/* This covers the static variables and the threads of other libraries too. */
static void resume_for_new_memory(void)
{
    FILE *maps = is_suspended ? fopen("/proc/self/maps", "re") : NULL;
    char *line = NULL, *rest;
    size_t capacity = 0;

    while (maps != NULL && getline(&line, &capacity, maps) > 0) {
        uintptr_t first = strtoul(line, &rest, 16), end = strtoul(rest + 1, &rest, 16);

        if (strncmp(rest, " rw-p ", strlen(" rw-p ")) == 0)
            huge_avoid((void *)first, end - first);
    }
    free(line);
    if (maps != NULL)
        (void)fclose(maps);
    huge_resume();
}

/* Only a hint: without huge pages everything works, but slower. */
static void request_huge_pages(void *bytes, size_t size)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    (void)pthread_once(&once, resume_for_new_memory);
    (void)madvise(bytes, size, MADV_HUGEPAGE);
}

void huge_avoid(void *bytes, size_t size)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE), before = -(uintptr_t)bytes % page;

    if (size >= before + page)
        (void)madvise((uint8_t *)bytes + before, (size - before) / page * page, MADV_NOHUGEPAGE);
}

static size_t rounded_up(size_t size, size_t unit)
{
    return (size + unit - 1) / unit * unit;
}

void *huge_alloc(size_t size)
{
    size_t align = size < HUGE_PAGE ? CACHE_LINE : HUGE_PAGE;
    size_t whole = rounded_up(size, align);
    void *memory = aligned_alloc(align, whole > 0 ? whole : align);

    if (memory != NULL && align == HUGE_PAGE)
        request_huge_pages(memory, whole);
    return memory;
}

void huge_free(void *bytes, size_t size)
{
    if (bytes != NULL && size >= HUGE_PAGE) /* malloc() may reuse the range for small blocks. */
        huge_avoid(bytes, rounded_up(size, HUGE_PAGE));
    free(bytes);
}

void huge_prefault(void *bytes, size_t size)
{
#ifdef MADV_POPULATE_WRITE
    size_t page = (size_t)sysconf(_SC_PAGESIZE), before = (uintptr_t)bytes % page;

    if (size >= PREFAULT_PAGES_MIN * page)
        (void)madvise((uint8_t *)bytes - before, before + size, MADV_POPULATE_WRITE);
#else
    (void)bytes, (void)size;
#endif
}

void huge_scratch_fini(struct huge_scratch *scratch)
{
    if (scratch->size < HUGE_PAGE)
        free(scratch->bytes);
    else
        (void)munmap(scratch->bytes, scratch->size);
    *scratch = (struct huge_scratch){0};
}

bool huge_scratch_reserve(struct huge_scratch *scratch, size_t size)
{
    void *bytes;

    if (size <= scratch->size)
        return true;
    huge_scratch_fini(scratch);
    if (size < HUGE_PAGE) {
        bytes = malloc(size);
    } else {
        size = rounded_up(size, HUGE_PAGE);
        bytes = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        if (bytes == MAP_FAILED)
            bytes = NULL;
        else
            request_huge_pages(bytes, size);
    }
    if (bytes == NULL)
        return false;
    *scratch = (struct huge_scratch){bytes, size};
    return true;
}
