/*
 * buf.h - reference-counted memory that several threads may share: the bytes of one log entry.
 *
 * A block travels in one buf from the socket that it came from, through the group, the log writer
 * and the links, to the head. It is never copied: each of them takes a reference. The bytes may be
 * written only while there is a single reference, which is before the entry is proposed.
 *
 *     struct buf | refs | size | capacity | ...to 64 | bytes ......................... |
 *
 * Thread    buf_ref() and buf_unref(): any. Everything else: before the buf is shared.
 */
#ifndef STORAGE_BASE_BUF_H
#define STORAGE_BASE_BUF_H

#include <stdalign.h>
#include <stdatomic.h>
#include <stdint.h>

#include "storage/base/attrs.h"

struct bytes;

/** Counts bufs until they are freed, wherever they go meanwhile. It has to outlive them. */
struct buf_account {
    _Atomic uint64_t bytes;
    /* NULL: its bufs are from buf_new(). Otherwise their memory is the account's, and this is
     * called when `bytes` falls to 0. */
    void (*emptied)(struct buf_account *account);
};

struct buf {
    _Atomic uint32_t refs;
    uint32_t size;     /* Bytes in use, at most `capacity`. Set by the code that fills `bytes`. */
    uint32_t capacity; /* Bytes that `bytes` can take. */
    uint32_t charged;  /* What `size` was when the account began to count it. */
    struct buf_account *account; /* Borrowed; NULL: none counts the buf. */
    alignas(CACHE_LINE) uint8_t bytes[];
};

/** A buf with one reference and size 0; NULL if there is no memory. */
struct buf *buf_new(uint32_t capacity);

/** Copy what was written into `bytes` to a buf of just that size, with one reference.
 * NULL: there is no memory, or there was none while the bytes were written (bytes->failed), or they
 * are more than 4 GiB. A caller that sends the buf has to check its own limit. */
struct buf *buf_from(const struct bytes *bytes);

/** Count the buf in an account, unless it has one. It may be shared, but only one thread at a time
 * may do this. */
void buf_charge(struct buf *buf, struct buf_account *account);
/** Take bytes off an account. Any thread. */
void buf_account_give(struct buf_account *account, uint64_t bytes);

/** Take one more reference. Returns `buf`. */
struct buf *buf_ref(struct buf *buf);

/** Drop a reference; dropping the last one frees the memory. NULL is allowed. */
void buf_unref(struct buf *buf);

#endif
