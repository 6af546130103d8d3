/*
 * line_write.h - rows back to line protocol, so that line_protocol.h reads the same rows again.
 *
 *     line_write_head()  line_write_field()...  line_write_time()
 *     table,tag=value     field=1.5,note="x"     1700000000000000000\n
 *
 * What line protocol cannot express is refused, and never altered: NaN and infinities; names and
 * tag values with control bytes or a backslash at their end; tables that begin with #.
 *
 * Servers disagree on three things, so two functions take a dialect:
 *
 *                                      InfluxDB             VictoriaMetrics
 *     a newline in a string            is part of it        ends the line
 *     two backslashes in a name        are two              are one
 *     a double quote in a field name   is part of it        begins a string
 */
#ifndef CLIENT_COMMON_FORMATS_LINE_WRITE_H
#define CLIENT_COMMON_FORMATS_LINE_WRITE_H

#include <stdbool.h>

#include "storage/base/bytes.h"
#include "storage/base/types.h"

enum line_dialect {
    LINE_PORTABLE, /* Only what the other servers all read alike. */
    LINE_MILLRACE,
    LINE_INFLUXDB,
    LINE_VICTORIA, /* It keeps only the number in a string, so a newline is written as \n. */
};

/** Append table and tags. False: line protocol cannot express them, and nothing was appended. */
bool line_write_head(struct slice table, const struct tag *tags, size_t tag_count,
                     struct bytes *out);
bool line_write_head_as(enum line_dialect dialect, struct slice table, const struct tag *tags,
                        size_t tag_count, struct bytes *out);

/** Append a field: after a space if it is the line's first one, else after a comma. `bits` are as
 * in block_builder_value(), `text` is for FIELD_STRING. False: line protocol cannot express it, and
 * nothing was appended. */
bool line_write_field(bool first, struct slice name, enum field_type type, uint64_t bits,
                      struct slice text, struct bytes *out);
/** `label`, unless it is NULL, keeps the escaped name for the next call. It is empty at first. */
bool line_write_field_as(enum line_dialect dialect, bool first, struct slice name,
                         struct bytes *label, enum field_type type, uint64_t bits,
                         struct slice text, struct bytes *out);

/** Append the time in ns and the newline. */
void line_write_time(int64_t time_ns, struct bytes *out);

#endif
