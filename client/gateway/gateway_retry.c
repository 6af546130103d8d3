#include "client/gateway/gateway_retry.h"

#include "storage/base/types.h"

enum { ROW_SET_BUCKETS = 1024 };

/* Borrowed rows, by their feed, time and series. */
struct row_set {
    struct row *buckets[ROW_SET_BUCKETS];
};

static struct row **bucket_of(struct row_set *set, const struct row *row)
{
    return &set->buckets[key_hash(row->data, row->key_size) % ROW_SET_BUCKETS];
}

/* Find the row that `row` would replace, or return NULL. */
static const struct row *find_replaced(struct row_set *set, const struct row *row)
{
    const struct row *at = *bucket_of(set, row);

    while (at != NULL && (at->feed != row->feed || at->key_size != row->key_size ||
                          memcmp(at->data, row->data, row->key_size) != 0))
        at = at->next_in_set;
    return at;
}

static void set_add(struct row_set *set, struct row *row)
{
    struct row **bucket = bucket_of(set, row);

    row->next_in_set = *bucket;
    *bucket = row;
}

void gateway_retry_repeat_corrections(struct row *row)
{
    struct row_set repeated = {0};
    bool is_empty = true;

    for (; row != NULL; row = row->next) {
        const struct row *replaced =
            is_empty || row->err != ERR_OK ? NULL : find_replaced(&repeated, row);

        if (replaced != NULL) {
            row_set_outcome(row, replaced->err, replaced->cause != NULL ? replaced->cause : "");
            row->together = replaced->together;
        } else if (row->together || (row_is_transient(row) && row->done == NULL)) {
            set_add(&repeated, row);
            is_empty = false;
        }
    }
}

uint64_t gateway_retry_take_corrections(struct gateway_feed *feeds, struct row_list *retry)
{
    struct gateway_feed *feed = feeds;
    struct row_set repeated = {0};
    uint64_t count = 0;

    for (struct row *row = retry->first; row != NULL; row = row->next)
        set_add(&repeated, row);
    do {
        struct row *row = feed->queue.first;

        feed->queue.first = NULL;
        for (struct row *next; row != NULL; row = next) {
            bool is_correction = find_replaced(&repeated, row) != NULL;

            next = row->next;
            count += is_correction;
            row_list_add(is_correction ? retry : &feed->queue, row);
        }
        feed = feed->neighbor;
    } while (feed != feeds);
    return count;
}
