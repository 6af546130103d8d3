#include "storage/base/huge_kept.h"

#include <pthread.h>

#include "storage/base/clk.h"

/* A job holds its memory for as long as it runs, so it takes at most this many times its need. */
enum { EXCESS_MAX = 3 };

static struct {
    pthread_mutex_t lock; /* For all other members. No memory is freed under it. */
    struct huge_scratch scratch;
    uint64_t since_ms; /* When `scratch` was released. */
    bool may_keep;
} kept = {.lock = PTHREAD_MUTEX_INITIALIZER};

static void swap_with_kept(struct huge_scratch *scratch)
{
    struct huge_scratch other = kept.scratch;

    kept.scratch = *scratch;
    *scratch = other;
}

bool huge_kept_reserve(struct huge_scratch *scratch, size_t size)
{
    if (size <= scratch->size || size < HUGE_KEPT_SIZE_MIN)
        return huge_scratch_reserve(scratch, size);
    huge_scratch_fini(scratch);
    (void)pthread_mutex_lock(&kept.lock);
    if (kept.scratch.size / EXCESS_MAX <= size) /* A piece that is too small is freed below. */
        swap_with_kept(scratch);
    (void)pthread_mutex_unlock(&kept.lock);
    /* The next job may be somewhat larger. Pages that are never touched take no memory. */
    return size <= scratch->size ||
           (size <= SIZE_MAX / 2 && huge_scratch_reserve(scratch, size + size / 2)) ||
           huge_scratch_reserve(scratch, size);
}

void huge_kept_release(struct huge_scratch *scratch)
{
    (void)pthread_mutex_lock(&kept.lock);
    if (kept.may_keep && scratch->size >= HUGE_KEPT_SIZE_MIN && scratch->size > kept.scratch.size) {
        swap_with_kept(scratch);
        kept.since_ms = clk_coarse_ms();
    }
    (void)pthread_mutex_unlock(&kept.lock);
    huge_scratch_fini(scratch);
}

size_t huge_kept_tidy(bool may_keep, uint64_t now_ms)
{
    struct huge_scratch unused = {0};
    size_t size;

    (void)pthread_mutex_lock(&kept.lock);
    kept.may_keep = may_keep;
    if (!may_keep || now_ms >= kept.since_ms + HUGE_KEPT_MS)
        swap_with_kept(&unused);
    size = kept.scratch.size;
    (void)pthread_mutex_unlock(&kept.lock);
    huge_scratch_fini(&unused);
    return size;
}
