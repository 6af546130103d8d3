#include "client/common/protocol/forgotten_ids.h"

#include <stdlib.h>
#include <string.h>

#include "client/common/protocol/message.h"
#include "storage/base/check.h"
#include "storage/block/block.h"
#include "storage/block/entry.h"

bool forgotten_ids_are_listed(enum err code, uint32_t reason)
{
    return code == ERR_NOT_FOUND && reason == REASON_FORGOTTEN;
}

enum err forgotten_ids_init(struct forgotten_ids *list, const void *ids, uint32_t count)
{
    struct block_trim_key *keys;

    if (count == 0 || count > BLOCK_SERIES_MAX)
        return err_set(ERR_INVALID, "the response lists %u forgotten series", count);
    keys = calloc(count, sizeof *keys);
    if (keys == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for %u forgotten series", count);
    for (uint32_t i = 0; i < count; i++) {
        memcpy(&keys[i].id, (const uint8_t *)ids + i * sizeof keys[i].id, sizeof keys[i].id);
        if (keys[i].id == BLOCK_ID_NONE || (i > 0 && keys[i].id <= keys[i - 1].id)) {
            free(keys);
            return err_set(ERR_INVALID, "the response has an invalid list of forgotten series");
        }
    }
    *list = (struct forgotten_ids){keys, count};
    return ERR_OK;
}

void forgotten_ids_fini(struct forgotten_ids *list)
{
    for (uint32_t i = 0; i < list->count; i++)
        free((char *)list->keys[i].key.data);
    free(list->keys);
    *list = (struct forgotten_ids){0};
}

uint32_t forgotten_ids_find(const struct forgotten_ids *list, uint32_t id)
{
    return block_trim_find_key(list->keys, list->count, id);
}

void forgotten_ids_set_key(struct forgotten_ids *list, uint32_t at, struct slice key)
{
    char *copy;

    CHECK(at < list->count);
    if (list->keys[at].key.data != NULL)
        return; /* Several workers can have rows of one series in a block. */
    copy = malloc(key.size);
    if (copy != NULL)
        list->keys[at].key = (struct slice){memcpy(copy, key.data, key.size), key.size};
}

enum err forgotten_ids_replace(const struct forgotten_ids *list, const struct buf *entry,
                               struct block_trimmed *ret_block)
{
    size_t header = sizeof(struct entry_header);
    enum err err = ERR_OK;

    for (uint32_t i = 0; i < list->count && err == ERR_OK; i++)
        if (list->keys[i].key.data == NULL)
            err = err_set(ERR_NOT_FOUND, "the key of series %u is unknown", list->keys[i].id);
    if (err == ERR_OK)
        err = block_trim_ids(entry->bytes + header, entry->size - header, list->keys, list->count,
                             header, ret_block);
    if (err == ERR_OK && ret_block->rows == 0)
        err = err_set(ERR_INVALID, "the block has no rows");
    if (err != ERR_OK)
        return err_wrap(ERR_UNAVAILABLE,
                        "write these rows again: the shard has forgotten %u of their series, whose "
                        "keys could not be sent",
                        list->count);
    return ERR_OK;
}
