#include "client/lib/sent_types.h"

#include <stdlib.h>

#include "client/common/protocol/converted_values.h"
#include "client/lib/batch.h"

struct sent_type {
    struct sent_type *next;
    struct slice table_key, field; /* Borrowed from the names. */
    _Atomic uint8_t type;          /* Relaxed: any recent value will do. */
};

void sent_types_fini(struct sent_types *types)
{
    for (struct sent_type *item = atomic_exchange(&types->first, NULL), *next; item; item = next) {
        next = item->next;
        free(item);
    }
}

enum err sent_types_note(struct sent_types *types, const struct table *table, struct field *field,
                         enum field_type type)
{
    struct sent_type *item = field->sent;

    if (item != NULL) {
        atomic_store_explicit(&item->type, (uint8_t)type, memory_order_relaxed);
        return ERR_OK;
    }
    if (field->type == 0 || field->type == type)
        return ERR_OK;
    item = malloc(sizeof *item);
    if (item == NULL)
        return err_set(ERR_NO_MEMORY, "no memory for the type of a field");
    item->next = atomic_load_explicit(&types->first, memory_order_relaxed);
    item->table_key = (struct slice){(const char *)table->key, table->key_size};
    item->field = (struct slice){field->name, field->size};
    atomic_init(&item->type, (uint8_t)type);
    field->sent = item;
    /* Release: pairs with the acquire in type_of(). */
    atomic_store_explicit(&types->first, item, memory_order_release);
    return ERR_OK;
}

bool sent_types_is_empty(const struct sent_types *types)
{
    return atomic_load_explicit(&types->first, memory_order_relaxed) == NULL;
}

static unsigned type_of(const void *ctx, struct slice table_key, struct slice field)
{
    const struct sent_types *types = ctx;

    /* Acquire: pairs with the release in sent_types_note(). */
    for (const struct sent_type *item = atomic_load_explicit(&types->first, memory_order_acquire);
         item != NULL; item = item->next) {
        if (slice_equal(item->field, field) && slice_equal(item->table_key, table_key))
            return atomic_load_explicit(&item->type, memory_order_relaxed);
    }
    return 0;
}

enum err sent_types_restore(const struct sent_types *types, struct batch *batch)
{
    struct block_trimmed copy;
    enum err err = converted_values_retype(batch->entry, type_of, types, &copy);

    if (err == ERR_OK)
        batch_take_copy(batch, &copy);
    return err == ERR_END ? ERR_OK : err;
}
