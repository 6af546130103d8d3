#include "client/lib/arrow/cursor_result.h"

#include "storage/text/encoding.h"

enum {
    SURVEY_BYTES = 1 << 20,
    BLIND_SURVEY_BYTES = 32 << 20, /* Without announced types, a field may first occur late. */
    WARNINGS_BYTES = 64 << 10,
};

static enum err skip_result(struct millrace_cursor *cursor)
{
    struct statement_item item;
    enum err err = cursor->failed.code != ERR_OK ? err_restore(&cursor->failed) : ERR_OK;

    while (err == ERR_OK && cursor->in_result && (err = cursor_next(cursor, &item)) == ERR_OK)
        cursor->in_result = item.kind != STATEMENT_RESULT;
    return err;
}

/* Read ahead in the result, without consuming it, to determine the schema. */
static enum err survey(struct millrace_cursor *cursor, struct arrow_shape *shape)
{
    struct statement_item item = {0};
    size_t seen = 0; /* The bytes after cursor->at that were surveyed. */
    enum err err = ERR_OK;

    while (err == ERR_OK) {
        size_t at = cursor->at + seen;
        struct reader reader;

        if (at == cursor->items.size) {
            if (seen + shape->decoded_bytes >=
                (shape->is_announced ? SURVEY_BYTES : BLIND_SURVEY_BYTES))
                return ERR_OK;
            err = cursor_fetch(cursor);
            if (err == ERR_END && seen > 0)
                return err_set(ERR_INVALID, "INFLUXQL_PART: the response ends inside a result");
            continue;
        }
        reader = reader_on(cursor->items.data + at, cursor->items.size - at);
        while (err == ERR_OK && (err = statement_get_item(&reader, &item)) == ERR_OK) {
            shape->is_whole = item.kind == STATEMENT_RESULT;
            if (shape->is_whole)
                return cursor_check(&item);
            if (item.kind != STATEMENT_WARNING)
                err = arrow_shape_survey(shape, &item);
        }
        seen = cursor->items.size - cursor->at;
        err = err == ERR_END ? ERR_OK : err;
    }
    return err;
}

enum err cursor_result_begin(struct millrace_cursor *cursor, struct arrow_shape *shape)
{
    enum err err = skip_result(cursor);

    if (err == ERR_OK)
        err = survey(cursor, shape);
    cursor->results += err != ERR_END;
    if (err == ERR_OK)
        err = arrow_shape_settle(shape, cursor->plain_tags);
    if (err != ERR_OK)
        return err == ERR_END ? err : cursor_fail(cursor, err);
    bytes_clear(&cursor->warnings);
    cursor->in_result = true;
    return ERR_OK;
}

static enum err add_warning(struct bytes *warnings, struct slice text)
{
    if (warnings->size >= WARNINGS_BYTES)
        return ERR_OK;
    if (warnings->size > 0)
        warnings->data[warnings->size - 1] = '\n';
    encoding_put_utf8(warnings, text);
    bytes_put_u8(warnings, '\0');
    if (!warnings->failed)
        return ERR_OK;
    bytes_fini(warnings);
    return err_set(ERR_NO_MEMORY, "no memory for a warning");
}

enum err cursor_result_take(struct millrace_cursor *cursor, const struct statement_item *item)
{
    if (item->kind == STATEMENT_RESULT)
        cursor->in_result = false;
    return item->kind == STATEMENT_WARNING ? add_warning(&cursor->warnings, item->text) : ERR_OK;
}

bool cursor_result_convert(const struct statement_item *cell, unsigned kind, bool may_round,
                           uint64_t *ret_bits)
{
    bool is_negative = cell->kind == FIELD_INT && cell->bits > INT64_MAX;
    uint64_t magnitude = is_negative ? -cell->bits : cell->bits;

    if (cell->kind != FIELD_INT && cell->kind != FIELD_UINT)
        return false;
    if (kind != FIELD_FLOAT) {
        *ret_bits = cell->bits;
        return (kind == FIELD_INT || kind == FIELD_UINT) && cell->bits <= INT64_MAX;
    }
    /* A float has 53 significant bits. */
    if (!may_round && magnitude != 0 && magnitude >> __builtin_ctzll(magnitude) >> 53 != 0)
        return false;
    *ret_bits = float_to_bits(is_negative ? -(double)magnitude : (double)magnitude);
    return true;
}
