#include "client/cli/read/known.h"

#include <stdlib.h>

#include "storage/text/quote.h"

/* ROW_MAX is enough for the columns of a row, the fields that their values spill into, and the tags
 * of its table. */
enum { COLUMNS_MAX = 1 << 16, ROW_MAX = 8 * FIELD_COUNT_MAX, KEY_BYTES_MAX = 4 << 20 };
/* The scope, and the size of the table's name. */
enum { SCOPE_SIZE = sizeof(uint64_t), PREFIX_SIZE = SCOPE_SIZE + sizeof(uint16_t) };

void known_fini(struct known *known)
{
    for (uint32_t i = 0; i < known->index.used; i++)
        free(known->columns[i].key);
    free(known->columns);
    key_index_fini(&known->index);
    *known = (struct known){0};
}

enum err known_reserve(struct known *known)
{
    if (known->index.used > COLUMNS_MAX || known->key_bytes > KEY_BYTES_MAX) {
        uint64_t forgotten = known->forgotten + known->index.used, scope = known->scope;

        known_fini(known);
        known->scope = scope;
        known->forgotten = forgotten;
    }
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
    const struct known_column *column = &((const struct known *)owner)->columns[number];

    return (struct slice){column->key, PREFIX_SIZE + column->table.size + column->name.size};
}

/* Neither name is longer than NAME_SIZE_MAX. */
static struct slice make_key(const struct known *known, struct slice table, struct slice name,
                             char *buffer)
{
    uint16_t prefix = (uint16_t)table.size;

    memcpy(buffer, &known->scope, SCOPE_SIZE);
    memcpy(buffer + SCOPE_SIZE, &prefix, sizeof prefix);
    memcpy(buffer + PREFIX_SIZE, table.data, table.size);
    memcpy(buffer + PREFIX_SIZE + table.size, name.data, name.size);
    return (struct slice){buffer, PREFIX_SIZE + table.size + name.size};
}

static struct known_column *follow(struct known *known, uint32_t number)
{
    known->last = known->columns[known->last].next = number;
    return &known->columns[number];
}

static __attribute__((noinline)) struct known_column *
seek_by_hash(struct known *known, struct slice table, struct slice name)
{
    char buffer[PREFIX_SIZE + 2 * NAME_SIZE_MAX];
    struct slice key;
    uint32_t number;

    if (table.size > NAME_SIZE_MAX || name.size > NAME_SIZE_MAX)
        return NULL;
    key = make_key(known, table, name, buffer);
    number = key_index_find(&known->index, known, key_of, key, key_hash(key.data, key.size));
    return number != KEY_INDEX_NONE ? follow(known, number) : NULL;
}

struct known_column *known_seek(struct known *known, struct slice table, struct slice name)
{
    struct known_column *next;

    if (known->index.used == 0)
        return NULL;
    next = &known->columns[known->columns[known->last].next];
    if (!slice_equal_short(next->name, name) || !slice_equal_short(next->table, table) ||
        memcmp(next->key, &known->scope, SCOPE_SIZE) != 0)
        return seek_by_hash(known, table, name);
    known->last = known->columns[known->last].next;
    return next;
}

enum err known_find(struct known *known, struct slice table, struct slice name,
                    struct known_column **ret_column)
{
    struct known_column *found = known_seek(known, table, name);
    uint32_t number = known->index.used;
    struct slice key;
    char *copy;

    if (found != NULL) {
        *ret_column = found;
        return ERR_OK;
    }
    if (table.size > NAME_SIZE_MAX || name.size > NAME_SIZE_MAX)
        return err_set(ERR_LIMIT, "the name \"%s\" has more than %d bytes",
                       quote(table.size > name.size ? table : name).text, NAME_SIZE_MAX);
    if (number == known->capacity || key_index_reserve(&known->index, 1) != ERR_OK ||
        (copy = malloc(PREFIX_SIZE + table.size + name.size)) == NULL)
        return err_set(ERR_NO_MEMORY, "the names of %u columns", (unsigned)number);
    key = make_key(known, table, name, copy);
    known->key_bytes += key.size;
    known->columns[number] =
        (struct known_column){.key = copy,
                              .table = {copy + PREFIX_SIZE, table.size},
                              .name = {copy + PREFIX_SIZE + table.size, name.size}};
    key_index_add(&known->index, key_hash(key.data, key.size), number);
    *ret_column = follow(known, number);
    return ERR_OK;
}

const struct known_column *known_find_same(const struct known *other,
                                           const struct known_column *column)
{
    struct slice key = {column->key, PREFIX_SIZE + column->table.size + column->name.size};
    uint32_t number =
        key_index_find(&other->index, other, key_of, key, key_hash(key.data, key.size));

    return number == KEY_INDEX_NONE ? NULL : &other->columns[number];
}

enum field_type known_type(const struct known_column *column)
{
    enum field_type voted, stated;

    if (column->type != 0)
        return column->type;
    voted = vote_type(&column->vote);
    if (column->typed == 0)
        return voted;
    /* The types are numbered in the order of their precedence. */
    stated = (enum field_type)__builtin_ctz(column->typed);
    return field_type_is_number(stated) && voted == FIELD_FLOAT ? voted : stated;
}
