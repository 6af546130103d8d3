#include "client/common/protocol/converted_values.h"

#include <stdlib.h>

#include "client/common/formats/field_fit.h"
#include "storage/base/check.h"
#include "storage/block/entry.h"

struct retyping {
    converted_values_type_fn type_of;
    const void *ctx;
    bool has_changed;
};

static void retype_column(void *arg, struct slice table_key, struct block_trim_column *column)
{
    struct retyping *retyping = arg;
    enum field_type type = retyping->type_of(retyping->ctx, table_key, column->name);

    if (type == 0 || type == column->type)
        return;
    for (uint32_t i = 0; i < column->count; i++) {
        if (!field_fit_cast(&(struct line_field){.type = column->type, .bits = column->bits[i]},
                            type))
            return;
    }
    for (uint32_t i = 0; i < column->count; i++) {
        struct line_field value = {.type = column->type, .bits = column->bits[i]};

        CHECK(field_fit_cast(&value, type));
        column->bits[i] = value.bits;
    }
    column->type = type;
    retyping->has_changed = true;
}

enum err converted_values_retype(const struct buf *entry, converted_values_type_fn type_of,
                                 const void *ctx, struct block_trimmed *ret_block)
{
    struct retyping retyping = {type_of, ctx, false};
    size_t header = sizeof(struct entry_header);
    struct block_trimmed copy;
    enum err err = block_trim_columns(entry->bytes + header, entry->size - header, retype_column,
                                      &retyping, header, &copy);

    if (err != ERR_OK)
        return err;
    if (!retyping.has_changed || copy.rows == 0) {
        buf_unref(copy.buf);
        free(copy.fresh);
        return ERR_END;
    }
    *ret_block = copy;
    return ERR_OK;
}
