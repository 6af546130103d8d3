#include "client/cli/read/known.h"

#include <stdlib.h>

#include "client/wire/quote.h"

/* ROW_MAX has room for the columns of a row and the tags of its table. */
enum { COLUMNS_MAX = 1 << 16, ROW_MAX = 4 * FIELD_COUNT_MAX, KEYS_SIZE_MAX = 4 << 20 };

void known_fini(struct known *known)
{
    free(known->columns);
    bytes_fini(&known->keys);
    key_index_fini(&known->index);
    *known = (struct known){0};
}

enum err known_make_room(struct known *known)
{
    if (known->index.used > COLUMNS_MAX || known->keys.size > KEYS_SIZE_MAX)
        known_fini(known);
    if (known->index.used + ROW_MAX > known->capacity) {
        uint32_t capacity = known->index.used + ROW_MAX + ROW_MAX / 4;
        struct known_column *columns = realloc(known->columns, capacity * sizeof *columns);

        if (columns == NULL)
            return err_set(ERR_NO_MEMORY, "%u columns", (unsigned)capacity);
        known->columns = columns;
        known->capacity = capacity;
    }
    return ERR_OK;
}

static struct slice key_of(const void *owner, uint32_t number)
{
    const struct known *known = owner;

    return (struct slice){(const char *)known->keys.data + known->columns[number].key_at,
                          known->columns[number].key_size};
}

enum err known_find(struct known *known, struct slice table, struct slice name,
                    struct known_column **ret_column)
{
    char room[2 * NAME_SIZE_MAX + 8];
    struct slice key = {room, 0}, longer = table.size > name.size ? table : name;
    uint64_t hash;
    uint32_t number;

    if (longer.size > NAME_SIZE_MAX)
        return err_set(ERR_LIMIT, "the name \"%s\" has more than %d bytes", quote(longer).text,
                       NAME_SIZE_MAX);
    key.size = key_write_table(table, name, room, sizeof room);
    hash = key_hash(key.data, key.size);
    number = key_index_find(&known->index, known, key_of, key, hash);
    if (number == KEY_INDEX_NONE) {
        number = known->index.used;
        bytes_put(&known->keys, key.data, key.size);
        if (known->keys.failed || number == known->capacity ||
            key_index_reserve(&known->index, 1) != ERR_OK)
            return err_set(ERR_NO_MEMORY, "the names of %u columns", (unsigned)number);
        known->columns[number] = (struct known_column){
            .key_at = (uint32_t)(known->keys.size - key.size), .key_size = (uint32_t)key.size};
        key_index_add(&known->index, hash, number);
    }
    *ret_column = &known->columns[number];
    return ERR_OK;
}
