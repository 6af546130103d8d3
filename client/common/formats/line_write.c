#include "client/common/formats/line_write.h"

#include <string.h>

#include "storage/text/number_text.h"

/* ---- Names --------------------------------------------------------------------------------- */

static bool has_backslash_before(struct slice name, const char *bytes)
{
    for (size_t i = 1; i < name.size; i++)
        if (name.data[i - 1] == '\\' && strchr(bytes, name.data[i]) != NULL)
            return true;
    return false;
}

static bool can_say(enum line_dialect dialect, struct slice name)
{
    if (name.size == 0 || name.data[name.size - 1] == '\\')
        return false;
    for (size_t i = 0; i < name.size; i++)
        if ((unsigned char)name.data[i] < 0x20)
            return false;
    return dialect != LINE_PORTABLE || !has_backslash_before(name, "\\, =\"");
}

/* In the name of a table or a field, InfluxDB misreads a backslash that precedes an escape. */
static bool can_say_key(enum line_dialect dialect, struct slice name)
{
    return can_say(dialect, name) &&
           (dialect != LINE_INFLUXDB || !has_backslash_before(name, ", =\""));
}

/* Bytes of `optional` are escaped only where a backslash before them would be taken for that. */
static void put_name(enum line_dialect dialect, struct slice name, const char *escaped,
                     const char *optional, struct bytes *out)
{
    for (size_t i = 0; i < name.size; i++) {
        char byte = name.data[i];
        bool follows = i > 0 && name.data[i - 1] == '\\';

        if (strchr(escaped, byte) != NULL ||
            (dialect == LINE_VICTORIA ? byte == '\\' : follows && strchr(optional, byte) != NULL))
            bytes_put_u8(out, '\\');
        bytes_put_u8(out, (uint8_t)byte);
    }
}

bool line_write_head_as(enum line_dialect dialect, struct slice table, const struct tag *tags,
                        size_t tag_count, struct bytes *out)
{
    if (!can_say_key(dialect, table) || table.data[0] == '#')
        return false;
    for (size_t i = 0; i < tag_count; i++)
        if (!can_say(dialect, tags[i].name) || !can_say(dialect, tags[i].value))
            return false;
    put_name(dialect, table, ", ", "=\"", out);
    for (size_t i = 0; i < tag_count; i++) {
        bytes_put_u8(out, ',');
        put_name(dialect, tags[i].name, ", =", "", out);
        bytes_put_u8(out, '=');
        put_name(dialect, tags[i].value, ", =", "", out);
    }
    return true;
}

bool line_write_head(struct slice table, const struct tag *tags, size_t tag_count,
                     struct bytes *out)
{
    return line_write_head_as(LINE_MILLRACE, table, tags, tag_count, out);
}

/* ---- Fields -------------------------------------------------------------------------------- */

static bool can_say_field(enum line_dialect dialect, struct slice name)
{
    return can_say_key(dialect, name) && (dialect == LINE_MILLRACE || dialect == LINE_INFLUXDB ||
                                          memchr(name.data, '"', name.size) == NULL);
}

static bool can_say_value(enum line_dialect dialect, enum field_type type, uint64_t bits,
                          struct slice text)
{
    if (type == FIELD_STRING && dialect == LINE_PORTABLE)
        return text.size == 0 || memchr(text.data, '\n', text.size) == NULL;
    return type != FIELD_FLOAT || number_text_is_finite(bits);
}

static void put_string(enum line_dialect dialect, struct slice text, struct bytes *out)
{
    size_t from = 0;

    bytes_put_u8(out, '"');
    for (size_t i = 0; i < text.size; i++) {
        bool ends_line = text.data[i] == '\n' && dialect == LINE_VICTORIA;

        if (text.data[i] != '"' && text.data[i] != '\\' && !ends_line)
            continue;
        bytes_put(out, text.data + from, i - from);
        bytes_put_text(out, ends_line ? "\\n" : "\\");
        from = i + ends_line;
    }
    if (from < text.size)
        bytes_put(out, text.data + from, text.size - from);
    bytes_put_u8(out, '"');
}

bool line_write_field_as(enum line_dialect dialect, bool first, struct slice name,
                         struct bytes *label, enum field_type type, uint64_t bits,
                         struct slice text, struct bytes *out)
{
    struct bytes *own = label != NULL ? label : out;
    struct slice before;
    size_t start = out->size;

    if (!can_say_value(dialect, type, bits, text))
        return false;
    if (label == NULL || label->size == 0) {
        if (!can_say_field(dialect, name))
            return false;
        bytes_put_u8(own, ',');
        put_name(dialect, name, ", =", "\"", own);
        bytes_put_u8(own, '=');
    }
    out->failed |= own->failed;
    before = label != NULL ? bytes_slice(label) : (struct slice){"", 0};
    if (type == FIELD_STRING) {
        bytes_put(out, before.data, before.size);
        put_string(dialect, text, out);
    } else {
        number_text_put(out, before, type, bits);
    }
    if (type == FIELD_INT || type == FIELD_UINT)
        bytes_put_u8(out, type == FIELD_INT ? 'i' : 'u');
    if (first && !out->failed)
        out->data[start] = ' ';
    return true;
}

bool line_write_field(bool first, struct slice name, enum field_type type, uint64_t bits,
                      struct slice text, struct bytes *out)
{
    return line_write_field_as(LINE_MILLRACE, first, name, NULL, type, bits, text, out);
}

void line_write_time(int64_t time_ns, struct bytes *out)
{
    number_text_put(out, (struct slice){" ", 1}, FIELD_INT, (uint64_t)time_ns);
    bytes_put_u8(out, '\n');
}
