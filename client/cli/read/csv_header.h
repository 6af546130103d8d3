/*
 * csv_header.h - determines the roles of a CSV text's columns from its header.
 *
 *     ours         time,host:tag,usage:float      every blank is part of its name or value
 *     ordinary     Host;Usage;Time                types and ::tag, ::field may be added
 *     InfluxDB 1   name,tags,time,usage           or name,time,host,usage
 *     InfluxDB 2   ,result,table,_start,_stop,_time,_value,_field,_measurement,host
 *                  perhaps pivoted, perhaps under #group, #datatype and #default
 *
 * Thread    The caller's.
 */
#ifndef CLIENT_CLI_READ_CSV_HEADER_H
#define CLIENT_CLI_READ_CSV_HEADER_H

#include "client/cli/read/csv_cells.h"
#include "client/cli/read/csv_layout.h"
#include "client/cli/read/draft.h"

enum { CSV_PARTS_MAX = 6 };

enum csv_role {
    CSV_OPEN, /* A tag or a field, which is not decided yet. */
    CSV_TAG,
    CSV_FIELD,
    CSV_VALUE,    /* A field whose name is in the column `field_at`. */
    CSV_TAG_LIST, /* a=1,b=2 */
    CSV_UNNAMED,  /* Only while the header is read. */
    CSV_OTHER,    /* The time, the table, or something that is not stored. */
};

struct csv_column {
    struct slice name;
    enum csv_role role;
    enum field_type type; /* It is 0 unless the header states it. */
};

struct csv_header {
    /* Filled by the caller. The last three are annotations, and may be empty. */
    struct csv_cells titles, groups, datatypes, defaults;

    struct csv_column *columns; /* Owned. */
    struct bytes names;         /* Owned: those of columns whose titles are empty or repeated. */
    /* The number of columns, up to the last one with a name. */
    uint32_t count;
    uint32_t time_at, table_at, field_at; /* CSV_NONE if there is no such column. */
    uint32_t parts[CSV_PARTS_MAX];        /* The columns that precede the time, such as a date. */
    uint32_t part_count;
    bool joins; /* They always do. Otherwise a date is a field unless the time is a time of day. */
    bool ours;
    bool is_influx;    /* It has the form of InfluxDB 1. */
    bool may_escape;   /* Its rows may have the escapes of formula.h. */
    bool keeps_blanks; /* A program wrote the text, so spaces around a value are part of it. */
};

/** The column that an option names, by its title or else by its number, or CSV_NONE. */
uint32_t csv_header_find(const struct csv_cells *titles, const char *option);
/** The column whose title has the best draft_time_rank(), or CSV_NONE. */
uint32_t csv_header_find_time(const struct draft *draft, const struct csv_cells *titles);

/** The separator with which a record may be a header: it names a time and something else, and has
 * no date. The record is left in `cells`. Returns 0 if there is none. */
char csv_header_separator(const struct draft *draft, struct slice record, struct csv_cells *cells);

/** Determine the columns. `layout` may be NULL. Errors: ERR_INVALID for an invalid header,
 * ERR_CANCELED if the options do not fit it, ERR_LIMIT, ERR_NO_MEMORY. */
MUST_CHECK enum err csv_header_read(struct csv_header *header, struct draft *draft,
                                    const struct csv_layout *layout);

#endif
