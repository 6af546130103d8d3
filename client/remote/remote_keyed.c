/*
 * remote_keyed.c - a set of rows becomes deletes by key, for the shards of the center that have its
 * series (storage/block/keyed_rows.h).
 */
#include <stdlib.h>

#include "client/remote/remote_internal.h"
#include "client/remote/target_page.h"
#include "client/wire/message.h"
#include "storage/base/check.h"
#include "storage/block/keyed_rows.h"
#include "storage/block/row_set.h"

enum { KEY_OVERHEAD = 3 }; /* Bytes of a key's size, at most. */

struct deletion {
    struct remote *remote;
    struct tombstone tombstone;
    uint32_t count;                                /* Of the series in its set. */
    const struct series *series[ROW_SET_RUNS_MAX]; /* NULL: it needs no further request. */
    uint32_t numbers[ROW_SET_RUNS_MAX];            /* For row_set_renumber(). */
};

/* A series that can have no key at the center has no rows there. */
static enum err find_keys(struct deletion *deletion, const struct target_page *page,
                          struct names *names)
{
    struct target_page_reader reader;
    enum err err = target_page_open(&reader, &deletion->remote->target, page);

    for (uint32_t i = 0; i < page->count && err == ERR_OK; i++) {
        struct tag tags[TAG_COUNT_MAX];
        uint32_t number = 0;
        size_t count = 0;

        err = target_page_tags(&reader, page->first + i, tags, &count);
        if (err == ERR_OK)
            err = names_series(names, page->table, tags, count, &number);
        if (err == ERR_OK)
            deletion->series[i] = names_series_at(names, number);
        err = err == ERR_NO_MEMORY ? err : ERR_OK;
    }
    target_page_close(&reader);
    return err;
}

/* Encode a request for as many of a shard's series as fit. False: it has none left. */
static bool put_request(struct deletion *deletion, uint32_t shard, struct bytes *out)
{
    const struct remote *remote = deletion->remote;
    struct message_delete message = {
        .shard = shard,
        .fence = {remote->producer, remote->epoch, remote_shards_sequence(remote, shard)}};
    struct tombstone tombstone = deletion->tombstone;
    struct bytes keys = {0}, rows = {0};
    bool any = false;

    for (uint32_t i = 0; i < deletion->count; i++) {
        const struct series *series = deletion->series[i];

        deletion->numbers[i] = ROW_SET_NONE;
        if (series == NULL || series->shard != shard ||
            keys.size + series->key_size + KEY_OVERHEAD > KEYED_ROWS_KEYS_SIZE_MAX)
            continue;
        bytes_put_string(&keys, series->key, series->key_size);
        deletion->numbers[i] = i;
        deletion->series[i] = NULL;
        any = true;
    }
    row_set_renumber(tombstone.rows, deletion->numbers, &rows);
    tombstone.rows = (struct slice){(const char *)rows.data, rows.size};
    tombstone.shard = shard;
    if (any) {
        message.tombstone = (struct slice){"", 0}; /* It is the end of the payload. */
        message_put_delete(&message, out);
        keyed_rows_put(&tombstone, (struct slice){(const char *)keys.data, keys.size}, out);
        out->failed |= keys.failed || rows.failed;
    }
    bytes_fini(&keys);
    bytes_fini(&rows);
    return any;
}

/* Send one request to each shard that has series left. ERR_END: none has. */
static enum err send_requests(struct deletion *deletion)
{
    struct remote *remote = deletion->remote;
    struct remote_call *calls = calloc(remote->shard_count, sizeof *calls);
    uint32_t count = 0;
    enum err err = ERR_OK;

    if (calls == NULL)
        return err_set(ERR_NO_MEMORY, "%u deletes", remote->shard_count);
    for (uint32_t shard = 0; shard < remote->shard_count && err == ERR_OK; shard++) {
        calls[count].type = FRAME_DELETE;
        if (put_request(deletion, shard, &calls[count].request) && calls[count++].request.failed)
            err = err_set(ERR_NO_MEMORY, "a delete");
    }
    if (err == ERR_OK)
        err = count > 0 ? remote_link_call(remote->link, calls, count) : ERR_END;
    for (uint32_t i = 0; i < count; i++) {
        bytes_fini(&calls[i].request);
        bytes_fini(&calls[i].response);
    }
    free(calls);
    return err;
}

enum err remote_keyed_delete(struct remote *remote, struct slice storage,
                             const struct tombstone *tombstone, const struct target_page *series)
{
    struct deletion *deletion = calloc(1, sizeof *deletion);
    struct names *names = NULL;
    enum err err;

    CHECK(series->count == row_set_series_count(tombstone->rows));
    if (deletion == NULL)
        return err_set(ERR_NO_MEMORY, "a delete");
    deletion->remote = remote;
    deletion->tombstone = *tombstone;
    deletion->count = series->count;
    err = names_new(storage, remote->shard_count, &names);
    if (err == ERR_OK)
        err = find_keys(deletion, series, names);
    while (err == ERR_OK)
        err = send_requests(deletion);
    names_free(names);
    free(deletion);
    return err == ERR_END ? ERR_OK : err;
}
