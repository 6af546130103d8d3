#include "client/common/protocol/statement.h"

#include <string.h>

#include "storage/query/query.h"

enum { KNOWN = 1, BITS = 2, OFFSET = 4, NAME = 8, TEXT = 16, LONG_TEXT = 32 };

/* What follows the byte of each kind, in this order. */
static const uint8_t members[UINT8_MAX + 1] = {
    [STATEMENT_NULL] = KNOWN,
    [FIELD_FLOAT] = BITS,
    [FIELD_INT] = BITS,
    [FIELD_UINT] = BITS,
    [FIELD_BOOL] = BITS,
    [FIELD_STRING] = TEXT,
    [STATEMENT_TIME] = BITS | OFFSET,
    [STATEMENT_SERIES] = NAME,
    [STATEMENT_TAG] = NAME | TEXT,
    [STATEMENT_COLUMN] = NAME,
    [STATEMENT_WARNING] = TEXT,
    [STATEMENT_RESULT] = BITS | TEXT,
    [STATEMENT_SHAPE] = BITS,
    [STATEMENT_TYPE] = BITS | NAME,
    [STATEMENT_BLOCK] = BITS | LONG_TEXT, /* Its size is a u32, so that it can be set last. */
    [STATEMENT_ENCODED] = BITS | LONG_TEXT,
};

static struct slice get_text(struct reader *reader)
{
    return reader_slice(reader, reader_left(reader));
}

void statement_put(const struct statement *statement, struct bytes *out)
{
    bytes_put_u8(out, (uint8_t)statement->consistency);
    bytes_put_u8(out, statement->may_change);
    bytes_put_string(out, statement->database.data, statement->database.size);
    bytes_put_string(out, statement->text.data, statement->text.size);
    bytes_put_u8(out, (uint8_t)statement->language);
    bytes_put_string(out, statement->params.data, statement->params.size);
    bytes_put_u64(out, (uint64_t)statement->start_ns);
    bytes_put_u64(out, (uint64_t)statement->end_ns);
    bytes_put_u64(out, (uint64_t)statement->step_ns);
    if (statement->lookback_ms != 0 || statement->language == STATEMENT_INFLUXQL)
        bytes_put_u64(out, statement->lookback_ms);
    if (statement->language == STATEMENT_INFLUXQL)
        bytes_put_slice(out, statement->place);
}

enum err statement_get(const void *bytes, size_t size, struct statement *ret_statement)
{
    struct reader reader = reader_on(bytes, size);
    uint32_t consistency = reader_u8(&reader), may_change = reader_u8(&reader);
    struct slice database = get_text(&reader), text = get_text(&reader);
    struct statement got = {database, text, consistency, .may_change = may_change == 1};

    got.language = reader_u8(&reader);
    got.params = get_text(&reader);
    got.start_ns = (int64_t)reader_u64(&reader);
    got.end_ns = (int64_t)reader_u64(&reader);
    got.step_ns = (int64_t)reader_u64(&reader);
    if (reader_left(&reader) > 0) {
        got.lookback_ms = reader_u64(&reader);
        reader.bad |= got.lookback_ms == 0 && got.language != STATEMENT_INFLUXQL;
    }
    if (got.language == STATEMENT_INFLUXQL)
        got.place = get_text(&reader);
    reader.bad |= got.lookback_ms > INT64_MAX;
    reader.bad |= got.language != STATEMENT_INFLUXQL && got.language != STATEMENT_PROMQL;
    if (!reader_done(&reader) || consistency > QUERY_ANY || may_change > 1 ||
        database.size > NAME_SIZE_MAX || memchr(database.data, '\0', database.size) ||
        memchr(text.data, '\0', text.size))
        return err_set(
            ERR_INVALID,
            "INFLUXQL: expected a consistency, 0 or 1, a database, a text and its language");
    *ret_statement = got;
    return ERR_OK;
}

void statement_put_item(const struct statement_item *item, struct bytes *out)
{
    unsigned has = members[item->kind];

    bytes_put_u8(out, (uint8_t)item->kind);
    if (has & BITS)
        bytes_put_u64(out, item->bits);
    if (has & OFFSET)
        bytes_put_u32(out, (uint32_t)item->offset_s);
    if (has & NAME)
        bytes_put_string(out, item->name.data, item->name.size);
    if (has & TEXT)
        bytes_put_string(out, item->text.data, item->text.size);
    if (has & LONG_TEXT) {
        bytes_put_u32(out, (uint32_t)item->text.size);
        bytes_put(out, item->text.data, item->text.size);
    }
}

enum err statement_get_item(struct reader *reader, struct statement_item *ret_item)
{
    struct statement_item item = {0};
    unsigned has;

    if (reader_done(reader))
        return ERR_END;
    item.kind = reader_u8(reader);
    has = members[item.kind];
    if (has & BITS)
        item.bits = reader_u64(reader);
    if (has & OFFSET)
        item.offset_s = (int32_t)reader_u32(reader);
    if (has & NAME)
        item.name = get_text(reader);
    if (has & TEXT)
        item.text = get_text(reader);
    if (has & LONG_TEXT) {
        item.text.size = reader_u32(reader);
        item.text.data = (const char *)reader_take(reader, item.text.size);
    }
    if (has == 0 || reader->bad)
        return err_set(ERR_INVALID, "INFLUXQL_PART: an item of kind %u cannot be read", item.kind);
    *ret_item = item;
    return ERR_OK;
}
