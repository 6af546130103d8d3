#include "storage/base/buf.h"

#include <stdlib.h>
#include <string.h>

#include "storage/base/bytes.h"
#include "storage/base/check.h"

struct buf *buf_new(uint32_t capacity)
{
    size_t bytes = sizeof(struct buf) + capacity;
    struct buf *buf = aligned_alloc(CACHE_LINE, (bytes + CACHE_LINE - 1) / CACHE_LINE * CACHE_LINE);

    if (buf == NULL)
        return NULL;
    atomic_init(&buf->refs, 1);
    buf->size = 0;
    buf->capacity = capacity;
    buf->account = NULL;
    return buf;
}

struct buf *buf_from(const struct bytes *bytes)
{
    struct buf *buf =
        bytes->failed || bytes->size > UINT32_MAX ? NULL : buf_new((uint32_t)bytes->size);

    if (buf == NULL)
        return NULL;
    if (bytes->size > 0)
        memcpy(buf->bytes, bytes->data, bytes->size);
    buf->size = buf->capacity;
    return buf;
}

void buf_charge(struct buf *buf, struct buf_account *account)
{
    if (buf->account != NULL)
        return;
    buf->account = account;
    buf->charged = buf->size; /* Pages that were never filled take no memory. */
    atomic_fetch_add_explicit(&account->bytes, sizeof *buf + buf->charged, memory_order_relaxed);
}

void buf_account_give(struct buf_account *account, uint64_t bytes)
{
    /* Ordered as in buf_unref(), for the thread that frees the account's memory. */
    if (atomic_fetch_sub_explicit(&account->bytes, bytes, memory_order_acq_rel) == bytes &&
        account->emptied != NULL)
        account->emptied(account);
}

static void release(struct buf *buf)
{
    struct buf_account *account = buf->account;
    uint64_t bytes = sizeof *buf + buf->charged;

    if (account == NULL || account->emptied == NULL)
        free(buf);
    if (account != NULL)
        buf_account_give(account, bytes);
}

struct buf *buf_ref(struct buf *buf)
{
    uint32_t before = atomic_fetch_add_explicit(&buf->refs, 1, memory_order_relaxed);

    CHECK(before >= 1); /* Otherwise it has been freed. */
    return buf;
}

void buf_unref(struct buf *buf)
{
    uint32_t before;

    if (buf == NULL)
        return;
    /* Release: this thread has finished reading. Acquire, for the thread that frees: so have all
     * others. */
    before = atomic_fetch_sub_explicit(&buf->refs, 1, memory_order_acq_rel);
    CHECK(before >= 1);
    if (before == 1)
        release(buf);
}
