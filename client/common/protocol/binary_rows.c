#include "client/common/protocol/binary_rows.h"

#include <math.h>

#include "client/common/formats/line_write.h"
#include "storage/base/check.h"
#include "storage/text/quote.h"

static bool is_binary_type(unsigned type)
{
    return type == FIELD_FLOAT || type == FIELD_INT || type == FIELD_UINT || type == FIELD_BOOL;
}

/* ---- Writing ------------------------------------------------------------------------------- */

void binary_rows_put_header(struct bytes *out, uint32_t count, struct slice prefix,
                            const struct binary_field *fields, uint32_t field_count)
{
    size_t names_size = prefix.size;

    CHECK(count >= 1 && count <= BINARY_ROWS_MAX);
    CHECK(field_count >= 1 && field_count <= BINARY_ROWS_FIELDS_MAX);
    bytes_put_u16(out, (uint16_t)count);
    bytes_put_slice(out, prefix);
    bytes_put_u8(out, (uint8_t)field_count);
    for (uint32_t i = 0; i < field_count; i++) {
        CHECK(is_binary_type(fields[i].type));
        bytes_put_u8(out, (uint8_t)fields[i].type);
        bytes_put_slice(out, fields[i].name);
        names_size += fields[i].name.size;
    }
    CHECK(names_size <= BINARY_ROWS_NAMES_MAX);
}

/* ---- Reading ------------------------------------------------------------------------------- */

static enum err get_names(struct reader *reader, struct binary_rows *rows)
{
    size_t names_size;

    rows->prefix = reader_slice(reader, UINT32_MAX);
    rows->field_count = reader_u8(reader);
    names_size = rows->prefix.size;
    for (uint32_t i = 0; i < rows->field_count; i++) {
        unsigned type = reader_u8(reader);

        if (!reader->bad && !is_binary_type(type))
            return err_set(ERR_INVALID,
                           "ROWS: field %u has the type %u, which is neither a number nor a "
                           "boolean: send rows with strings in ROW frames",
                           i + 1, type);
        rows->fields[i] =
            (struct binary_field){reader_slice(reader, UINT32_MAX), (enum field_type)type};
        names_size += rows->fields[i].name.size;
    }
    if (reader->bad)
        return err_set(ERR_INVALID, "ROWS: the payload ends before its first row");
    if (rows->field_count == 0)
        return err_set(ERR_INVALID, "ROWS: the rows have no fields, but need at least one");
    if (names_size > BINARY_ROWS_NAMES_MAX)
        return err_set(ERR_INVALID,
                       "ROWS: the prefix and the field names have %zu bytes, but at most %d are "
                       "allowed: send such rows in ROW frames",
                       names_size, (int)BINARY_ROWS_NAMES_MAX);
    return ERR_OK;
}

static enum err get_rows(const uint8_t *at, const uint8_t *end, struct binary_rows *rows)
{
    size_t values_size = rows->field_count * sizeof(uint64_t);
    uint64_t time = 0;

    for (uint32_t i = 0, count = rows->count; i < count; i++) {
        uint64_t size = 0, step = 0;
        const uint8_t *suffix = varint_get(at, end, &size);

        at = suffix != NULL && size <= (size_t)(end - suffix)
                 ? varint_get(suffix + size, end, &step)
                 : NULL;
        if (at == NULL || (size_t)(end - at) < values_size)
            return err_set(ERR_INVALID, "ROWS: the payload ends inside row %u of %u", i + 1, count);
        time += unzigzag(step);
        rows->rows[i] =
            (struct binary_row){{(const char *)suffix, (size_t)size}, (int64_t)time, at};
        at += values_size;
    }
    if (at != end)
        return err_set(ERR_INVALID, "ROWS: %zu bytes follow the last of its %u rows",
                       (size_t)(end - at), rows->count);
    return ERR_OK;
}

enum err binary_rows_get(const uint8_t *bytes, size_t size, struct binary_rows *rows)
{
    struct reader reader = reader_on(bytes, size);
    uint32_t count = reader_u16(&reader);
    enum err err;

    rows->count = count <= BINARY_ROWS_MAX ? count : 0;
    if (rows->count == 0)
        return err_set(ERR_INVALID, "ROWS: the frame has %u rows, but must have 1 to %d", count,
                       (int)BINARY_ROWS_MAX);
    err = get_names(&reader, rows);
    return err != ERR_OK ? err : get_rows(reader.at, reader.end, rows);
}

size_t binary_rows_size(const struct binary_rows *rows, uint32_t first, uint32_t count)
{
    const char *start, *end;

    CHECK(count > 0 && first + count <= rows->count);
    start = first == 0 ? rows->prefix.data : rows->rows[first].suffix.data;
    end = (const char *)rows->rows[first + count - 1].values + rows->field_count * sizeof(uint64_t);
    return (size_t)(end - start);
}

/* ---- Lines --------------------------------------------------------------------------------- */

/* A parser would find the end of this series too early or too late, and read another row. */
static enum err check_series(struct slice series)
{
    bool is_whole = series.size > 0 && series.data[series.size - 1] != '\\';

    for (size_t i = 0; i < series.size && is_whole; i++)
        is_whole = series.data[i] != '\n' &&
                   (series.data[i] != ' ' || (i > 0 && series.data[i - 1] == '\\'));
    if (is_whole)
        return ERR_OK;
    return err_set(ERR_INVALID,
                   "the series \"%s\" is empty, has a newline or an unescaped space, or ends in a "
                   "backslash: write its table and tags as in line protocol",
                   quote(series).text);
}

static enum err put_field(const struct binary_field *field, bool is_first, uint64_t bits,
                          struct bytes *out)
{
    if (field->type == FIELD_FLOAT && !isfinite(float_from_bits(bits)))
        return err_set(ERR_INVALID, "field \"%s\": NaN and infinities cannot be stored",
                       quote(field->name).text);
    if (field->type == FIELD_BOOL && bits > 1)
        return err_set(ERR_INVALID, "field \"%s\": a boolean must be 0 or 1",
                       quote(field->name).text);
    if (!line_write_field(is_first, field->name, field->type, bits, (struct slice){0}, out))
        return err_set(ERR_INVALID,
                       "the field name \"%s\" is empty, has a control character, or ends in a "
                       "backslash",
                       quote(field->name).text);
    return ERR_OK;
}

enum err binary_rows_line(const struct binary_rows *rows, uint32_t at, struct bytes *out)
{
    const struct binary_row *row = &rows->rows[at];
    size_t start = out->size;
    enum err err = ERR_OK;

    CHECK(at < rows->count);
    bytes_put(out, rows->prefix.data, rows->prefix.size);
    bytes_put(out, row->suffix.data, row->suffix.size);
    if (!out->failed)
        err = check_series((struct slice){bytes_text(out).data + start, out->size - start});
    for (uint32_t i = 0; i < rows->field_count && err == ERR_OK; i++)
        err = put_field(&rows->fields[i], i == 0, binary_row_value(row, i), out);
    line_write_time(row->time, out);
    return err == ERR_OK && out->failed ? err_set(ERR_NO_MEMORY, "the line of a binary row") : err;
}
