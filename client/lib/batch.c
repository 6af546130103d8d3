#include "client/lib/batch.h"

#include <stdlib.h>
#include <string.h>

#include "client/common/protocol/forgotten_ids.h"
#include "storage/base/bytes.h"
#include "storage/block/block_trim.h"

void batch_free(struct batch *batch)
{
    if (!batch)
        return;
    buf_unref(batch->entry);
    free(batch->tags);
    free(batch->tagged);
    free(batch->fresh);
    free(batch->members);
    free(batch);
}

/* Which rows leave a batch: those before a time, and those of some series. */
struct split {
    int64_t cutoff_ns;
    uintptr_t *series; /* Their addresses, ascending. */
    uint32_t series_count;
};

static int compare_addresses(const void *a, const void *b)
{
    uintptr_t left = *(const uintptr_t *)a, right = *(const uintptr_t *)b;

    return (left > right) - (left < right);
}

static bool leaves(const struct split *split, struct batch_row row)
{
    uintptr_t series = (uintptr_t)row.series;

    return row.time_ns < split->cutoff_ns ||
           (split->series_count > 0 &&
            bsearch(&series, split->series, split->series_count, sizeof series, compare_addresses));
}

/* Move the tags of the rows that leave. Both batches keep the order of their rows. */
static void split_tags(struct batch *batch, const struct split *split, struct batch *part)
{
    uint32_t kept = 0, moved = 0;

    for (uint32_t row = 0; row < batch->rows; row++) {
        if (moved < part->rows && leaves(split, batch->tagged[row])) {
            part->tags[moved] = batch->tags[row];
            part->tagged[moved++] = batch->tagged[row];
        } else {
            batch->tags[kept] = batch->tags[row];
            batch->tagged[kept++] = batch->tagged[row];
        }
    }
}

static void take_trimmed(struct batch *batch, const struct block_trimmed *trimmed)
{
    /* trimmed->fresh holds places in the old array. They need not ascend, so the result goes into a
     * new array. */
    struct series **fresh =
        batch->fresh ? malloc((trimmed->fresh_count + 1u) * sizeof(struct series *)) : NULL;

    for (uint32_t i = 0; fresh && i < trimmed->fresh_count; i++)
        fresh[i] = batch->fresh[trimmed->fresh[i]];
    free(batch->fresh);
    batch->fresh = fresh;
    /* Without memory for the array, the ids are learned from a later batch. */
    batch->fresh_count = fresh ? trimmed->fresh_count : 0;
    buf_unref(batch->entry);
    batch->entry = buf_ref(trimmed->buf);
    batch->rows = trimmed->rows;
    batch->points = trimmed->points;
}

void batch_take_copy(struct batch *batch, struct block_trimmed *copy)
{
    take_trimmed(batch, copy);
    buf_unref(copy->buf);
    free(copy->fresh);
}

/* Keep the rows of `rest` in the batch, and move the others into *ret_part. */
static enum err split_off(struct batch *batch, const struct split *split,
                          const struct block_trimmed *rest, struct batch **ret_part)
{
    struct batch *part;

    if (rest->rows == 0)
        return ERR_END;
    part = calloc(1, sizeof *part);
    if (part)
        *part = (struct batch){.shard = batch->shard,
                               .rows = batch->rows - rest->rows,
                               .points = batch->points - rest->points,
                               .first_ns = batch->first_ns,
                               .item.sequence = batch->item.sequence};
    if (part && batch->tags) {
        part->tags = malloc((part->rows + 1u) * sizeof *part->tags);
        part->tagged = malloc((part->rows + 1u) * sizeof *part->tagged);
    }
    if (!part || (batch->tags && (!part->tags || !part->tagged))) {
        batch_free(part);
        return err_set(ERR_NO_MEMORY, "splitting a batch of %u rows", (unsigned)batch->rows);
    }
    if (batch->tags)
        split_tags(batch, split, part);
    take_trimmed(batch, rest);
    *ret_part = part;
    return ERR_OK;
}

enum err batch_split(struct batch *batch, int64_t cutoff_ns, struct batch **ret_old)
{
    struct block_trimmed rest;
    enum err err = block_trim(batch->entry->bytes + sizeof(struct entry_header),
                              batch->entry->size - sizeof(struct entry_header), cutoff_ns, NULL,
                              sizeof(struct entry_header), &rest);

    if (err != ERR_OK)
        return err;
    err = rest.rows == batch->rows
              ? ERR_END
              : split_off(batch, &(struct split){.cutoff_ns = cutoff_ns}, &rest, ret_old);
    buf_unref(rest.buf);
    free(rest.fresh);
    return err;
}

enum err batch_split_at_limit(struct batch *batch, const struct series_limit *limit,
                              struct batch **ret_rejected)
{
    struct split split = {.cutoff_ns = INT64_MIN};
    struct block_trimmed rest;
    bool *rejected;
    enum err err = limit->id_count != batch->fresh_count
                       ? ERR_END
                       : series_limit_trim(limit, batch->entry, &rejected, &rest);

    if (err != ERR_OK)
        return err;
    split.series = malloc(batch->fresh_count * sizeof *split.series);
    if (split.series) {
        for (uint32_t i = 0; i < batch->fresh_count; i++)
            if (rejected[i])
                split.series[split.series_count++] = (uintptr_t)batch->fresh[i];
        qsort(split.series, split.series_count, sizeof *split.series, compare_addresses);
        err = split_off(batch, &split, &rest, ret_rejected);
    } else {
        err = err_set(ERR_NO_MEMORY, "%u series of a batch", (unsigned)batch->fresh_count);
    }
    free(split.series);
    free(rejected);
    buf_unref(rest.buf);
    free(rest.fresh);
    return err;
}

/* Find the keys of the listed IDs, and stop using those IDs. Each series is written to its position
 * in `ret_series`. */
static void find_keys(const struct batch *batch, struct forgotten_ids *list,
                      struct series **ret_series)
{
    for (uint32_t i = 0; i < batch->member_count; i++) {
        const struct batch_member *member = &batch->members[i];
        struct series *series = member->series;
        uint32_t at = forgotten_ids_find(list, member->id);

        if (at == list->count)
            continue;
        /* The response to an earlier batch may have brought its new ID already. */
        if (names_id(series, batch->generation) == member->id)
            names_set_id(series, batch->generation, BLOCK_ID_NONE);
        forgotten_ids_set_key(list, at,
                              (struct slice){(const char *)series->key, series->key_size});
        ret_series[at] = series;
    }
}

enum err batch_replace_ids(struct batch *batch, const void *ids, uint32_t id_count)
{
    struct forgotten_ids list;
    struct block_trimmed block;
    struct block_header header;
    struct series **fresh;
    enum err err = forgotten_ids_init(&list, ids, id_count);

    if (err != ERR_OK)
        return err;
    memcpy(&header, batch->entry->bytes + sizeof(struct entry_header), sizeof header);
    fresh =
        header.fresh != batch->fresh_count
            ? NULL /* An earlier change of the batch has lacked memory. */
            : realloc(batch->fresh, ((size_t)header.fresh + id_count) * sizeof(struct series *));
    if (fresh == NULL) {
        forgotten_ids_fini(&list);
        return err_set(ERR_NO_MEMORY, "no memory for %u forgotten series", (unsigned)id_count);
    }
    batch->fresh = fresh;
    find_keys(batch, &list, fresh + header.fresh);
    err = forgotten_ids_replace(&list, batch->entry, &block);
    for (uint32_t i = 0; i < batch->member_count && err == ERR_OK; i++) {
        if (forgotten_ids_find(&list, batch->members[i].id) < list.count)
            batch->members[i].id = BLOCK_ID_NONE;
    }
    forgotten_ids_fini(&list);
    if (err == ERR_OK)
        batch_take_copy(batch, &block);
    return err;
}

enum err batch_drop_ids(struct batch *batch, uint32_t generation)
{
    uint32_t *ids = malloc((batch->member_count + 1u) * sizeof *ids);
    uint32_t count = 0, distinct = 0;
    enum err err;

    if (ids == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for the keys of %u series",
                       (unsigned)batch->member_count);
    for (uint32_t i = 0; i < batch->member_count; i++) {
        if (batch->members[i].id != BLOCK_ID_NONE)
            ids[count++] = batch->members[i].id;
    }
    qsort(ids, count, sizeof *ids, array_compare_u32);
    /* A series has two members if the default retention policy has changed, and changed back. */
    for (uint32_t i = 0; i < count; i++) {
        if (distinct == 0 || ids[i] != ids[distinct - 1])
            ids[distinct++] = ids[i];
    }
    err = distinct > 0 ? batch_replace_ids(batch, ids, distinct) : ERR_OK;
    if (err == ERR_OK)
        batch->generation = generation;
    free(ids);
    return err;
}

void batch_list_add(struct batch_list *list, struct batch *batch)
{
    batch->next = NULL;
    if (list->last)
        list->last->next = batch;
    else
        list->first = batch;
    list->last = batch;
    list->count++;
}

struct batch *batch_list_take(struct batch_list *list)
{
    struct batch *batch = list->first;

    if (!batch)
        return NULL;
    list->first = batch->next;
    if (!list->first)
        list->last = NULL;
    batch->next = NULL;
    list->count--;
    return batch;
}
