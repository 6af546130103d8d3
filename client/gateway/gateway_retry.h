/*
 * gateway_retry.h - the writer's rows, and the order in which it sends them again. It is for
 * gateway_writer.c alone.
 *
 * A row that has failed goes to the end of its queue, so that a shard without a leader holds up no
 * other. But a source may correct a row with a later one of the same time and series, and a retry
 * would undo that. So the *corrections* of a row are always sent after it, even for a second time.
 *
 * Thread   That of the rows' database.
 */
#ifndef CLIENT_GATEWAY_GATEWAY_RETRY_H
#define CLIENT_GATEWAY_GATEWAY_RETRY_H

#include <stdlib.h>
#include <string.h>

#include "client/gateway/gateway_feed.h"
#include "client/gateway/gateway_writer.h"

struct row {
    struct row *next;
    struct row *next_in_set; /* Scratch for the functions below. */
    struct gateway_feed *feed;
    gateway_writer_cb done;
    void *ctx;
    uint64_t number; /* How many rows its feed got before it. */
    enum err err;    /* The outcome of the last attempt. */
    bool together;   /* `err` is that of a batch, and need not be this row's fault. */
    bool is_suspect; /* It had to be sent alone. */
    enum gateway_row kind;
    uint32_t key_size; /* The bytes at the start of `data` that have its time and series. */
    char *cause;       /* Owned: the detail of `err`, or NULL. */
    size_t size;
    uint8_t data[]; /* See encode() in gateway_writer.c. */
};

static inline void row_list_add(struct row_list *list, struct row *row)
{
    row->next = NULL;
    *(list->first != NULL ? &list->last->next : &list->first) = row;
    list->last = row;
}

static inline void row_set_outcome(struct row *row, enum err err, const char *cause)
{
    free(row->cause);
    row->err = err;
    row->together = false;
    row->cause = err == ERR_OK ? NULL : strdup(cause);
}

static inline bool row_is_transient(const struct row *row)
{
    return row->err != ERR_OK && !err_is_rejection(row->err);
}

/** After an attempt for a list of rows, give each correction that was stored the outcome of its
 * row, if that is going to be sent again. */
void gateway_retry_repeat_corrections(struct row *row);

/** Move the corrections of the rows in `retry` from the queues of a ring of feeds to the end of
 * that list, and return their number. The caller holds the writer's mutex. */
uint64_t gateway_retry_take_corrections(struct gateway_feed *feeds, struct row_list *retry);

#endif
