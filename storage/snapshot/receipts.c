#include "storage/snapshot/receipts.h"

#include <assert.h>
#include <string.h>

enum { SIZE = sizeof(struct seal_receipt) };
static_assert(SIZE == 24, "stored on disk: the size cannot change");

static struct seal_receipt receipt_at(const void *receipts, size_t at)
{
    struct seal_receipt receipt;

    memcpy(&receipt, (const uint8_t *)receipts + at * SIZE, SIZE);
    return receipt;
}

/* Returns false if the source has no receipt. *ret_at is then the position at which to insert
 * one. */
static bool find(const struct bytes *receipts, uint64_t source, size_t *ret_at)
{
    size_t count = receipts->size / SIZE, low = 0, high = count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (receipt_at(receipts->data, middle).source < source)
            low = middle + 1;
        else
            high = middle;
    }
    *ret_at = low;
    return low < count && receipt_at(receipts->data, low).source == source;
}

bool receipts_have(const struct bytes *receipts, const struct seal_receipt *receipt)
{
    struct seal_receipt last;
    size_t at;

    if (!find(receipts, receipt->source, &at))
        return false;
    last = receipt_at(receipts->data, at);
    return receipt->index <= last.index && receipt->time_ns <= last.time_ns;
}

struct seal_receipt receipts_find(const struct bytes *receipts, uint64_t source)
{
    size_t at;

    return find(receipts, source, &at) ? receipt_at(receipts->data, at)
                                       : (struct seal_receipt){.source = source};
}

static void forget_earliest(struct bytes *receipts)
{
    size_t at = 0;

    for (size_t i = 1; i < receipts->size / SIZE; i++) {
        if (receipt_at(receipts->data, i).time_ns < receipt_at(receipts->data, at).time_ns)
            at = i;
    }
    receipts->size -= SIZE;
    memmove(receipts->data + at * SIZE, receipts->data + (at + 1) * SIZE,
            receipts->size - at * SIZE);
}

enum err receipts_note(struct bytes *receipts, const struct seal_receipt *receipt)
{
    size_t at;

    if (!find(receipts, receipt->source, &at) && receipts->size / SIZE == RECEIPTS_MAX)
        forget_earliest(receipts);
    if (!find(receipts, receipt->source, &at)) {
        if (bytes_add(receipts, SIZE) == NULL)
            return err_set(ERR_NO_MEMORY, "the list of forwarded deletes");
        memmove(receipts->data + (at + 1) * SIZE, receipts->data + at * SIZE,
                receipts->size - (at + 1) * SIZE);
    }
    memcpy(receipts->data + at * SIZE, receipt, SIZE);
    return ERR_OK;
}

bool receipts_are_valid(struct slice receipts)
{
    if (receipts.size % SIZE != 0 || receipts.size / SIZE > RECEIPTS_MAX)
        return false;
    for (size_t i = 1; i < receipts.size / SIZE; i++) {
        if (receipt_at(receipts.data, i - 1).source >= receipt_at(receipts.data, i).source)
            return false;
    }
    return true;
}
