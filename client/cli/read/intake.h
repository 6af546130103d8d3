/*
 * intake.h - reads the rows of one CSV or JSON text, which arrives in pieces.
 *
 *     source.h -> intake.c -> csv.h, json_row.h -> draft.h -> the sink
 *     text        records     names and texts      typed rows
 *
 * The first row alone often does not show how a file must be read, so the first piece is read
 * twice. The first pass, the *survey*, stores nothing. It finds out what the columns hold, the
 * decimal separator, and the order of day and month. Input that is still ambiguous is rejected,
 * with a message that names the option to resolve it.
 *
 * A meter may have had only error texts for a month, so the types of new fields need more than
 * that. If the texts are files, another intake surveys all of them to their ends first.
 *
 * Line protocol and promtool's texts have parsers of their own, which give *typed rows*. Those pass
 * through the same surveys and the same rule for types, by intake_take().
 *
 * One intake reads all texts of an import, so it notices rows that replace those of another text.
 * What it has understood is in its summary; notes are for what it skips or doubts.
 *
 * Memory    A few times the longest record, and at most 112 MiB about columns and recent rows.
 * Thread    The caller's.
 */
#ifndef CLIENT_CLI_READ_INTAKE_H
#define CLIENT_CLI_READ_INTAKE_H

#include "client/cli/read/known.h"
#include "client/common/formats/line_protocol.h"
#include "storage/text/calendar.h"
#include "storage/text/encoding.h"
#include "storage/text/quote.h"

enum {
    INTAKE_CSV_MAX = 32 << 20,   /* The maximum size of a record, which fits the longest strings. */
    INTAKE_JSON_MAX = 256 << 20, /* VictoriaMetrics puts a whole series into one record. */
    INTAKE_SURVEY_SIZE = 4 << 20, /* Bytes that the first piece should have. */
    INTAKE_TIMES_MAX = 8,
    INTAKE_OMITTED_MAX = 32,
    INTAKE_NAMES_MAX = 1024, /* Further names of --tags and --omit need not occur. */
    INTAKE_TEXT_SIZE = 160,
};

/** The user's options. A zero member was not given. All pointers are borrowed. */
struct intake_options {
    const char *table;       /* For rows that do not name theirs. */
    const char *const *tags; /* Names of columns that are tags; there may be none. */
    size_t tag_count;
    bool keeps_last; /* Rows may replace each other. */
    bool replaces;   /* Rows may replace stored ones, and each other if their tags are stated. */
    bool is_blind; /* The table's tags cannot be read, so --tags '' only says that there is none. */
    bool checks_doubtful;        /* The sink compares such rows with the stored ones. */
    const struct tag *constants; /* Tags for every row. */
    size_t constant_count;
    /* Columns are given by their names, or in CSV by their numbers from 1. */
    const char *const *omitted;
    size_t omitted_count;
    const char *time;         /* The time column, or the last of several. */
    const char *const *parts; /* The columns whose texts precede that of `time`, such as a date. */
    size_t part_count;
    const char *time_title;  /* --time as a whole, since a title may contain commas. */
    const char *time_format; /* It has passed time_format_check(). */
    const char *path;        /* Of the file that is being read, or NULL. */
    bool is_pipe;            /* That file can be read only once. */
    bool has_more_texts;     /* Another file follows that one. */
    const char *zone;        /* The name that zone_set() was given. */
    bool has_local_zone;     /* The zone of this machine is not UTC. */
    int64_t unit_ns;         /* The unit of numeric timestamps. */
    enum calendar_order dates;
    char decimal; /* '.' or ',' */
    enum encoding encoding;
};

/** Receives the rows. ERR_INVALID, ERR_LIMIT and ERR_TYPE_CONFLICT reject one row; other errors end
 * the text. */
struct intake_sink {
    void *ctx;
    /** Append the names of the table's tags, each with bytes_put_string(). */
    enum err (*tags)(void *ctx, struct slice table, struct bytes *out);
    /** Replace each field's type with the one in the table. New fields are created with theirs. */
    enum err (*types)(void *ctx, struct line *row, bool any_bytes);
    /** Store a row. If `any_bytes` is set, its texts need not be UTF-8. */
    enum err (*row)(void *ctx, const struct line *row, bool any_bytes);
    /** A record was rejected; err_detail() says why. */
    void (*bad)(void *ctx, uint64_t line);
    /** Show a note to the user. */
    void (*note)(void *ctx, uint64_t line, const char *text);
    /** A value cannot be stored, although the rest of its row may be; err_detail() says why. */
    void (*lost)(void *ctx, uint64_t line);
    /** As `types`, but a new field is not created, and keeps its type. */
    enum err (*peek)(void *ctx, struct line *row, bool any_bytes);
    /** A survey has met a row whose time lies in this range, with both ends. If this is NULL,
     * surveys skip the times that they do not need. */
    void (*expect)(void *ctx, struct slice table, int64_t first_ns, int64_t last_ns);
};

/** What was understood of all texts so far. */
struct intake_summary {
    const struct known *known; /* The columns. */
    struct intake_time {
        char column[INTAKE_TEXT_SIZE], reading[INTAKE_TEXT_SIZE];
    } times[INTAKE_TIMES_MAX]; /* The first distinct ways in which timestamps were read. */
    struct quote omitted[INTAKE_OMITTED_MAX]; /* The first columns that were left out. */
    struct quote rivals[INTAKE_TIMES_MAX];    /* The first other columns with times. */
    uint32_t time_count, omitted_count, rival_count;
    uint64_t skipped;          /* The comments and other lines of text below a header. */
    uint64_t rows;             /* The rows that the sink has taken. */
    int64_t first_ns, last_ns; /* The range of their timestamps. */
    /* Those that changed a value of an earlier row, and those that only repeated earlier values. */
    uint64_t replaced, duplicates;
    uint64_t repeated_values; /* The values that met an earlier one, equal or not. */
    bool is_partial;          /* Not all rows were compared, so there may be more (repeats.h). */
};

struct intake;

/** The options and the sink are borrowed until intake_free(). Returns NULL if memory is short. */
struct intake *intake_new(const struct intake_options *options, const struct intake_sink *sink);
void intake_free(struct intake *intake); /* NULL is allowed. */

/**
 * Survey a text piece by piece, like intake_feed(), before any is stored. Such an intake is not
 * fed.
 *
 * checks  The first piece is checked as it will be when it is stored, so that a mistake in a later
 *         text shows early. Otherwise, and in all further pieces, the values are only counted.
 * Errors  ERR_END: the rest of the text is not needed. Others as for intake_feed().
 */
MUST_CHECK enum err intake_survey(struct intake *intake, struct slice text, bool more, bool checks,
                                  size_t *ret_used);
/** Take the types of new fields from the intake of that survey, which is borrowed for good. */
void intake_use_survey(struct intake *intake, const struct intake *surveyed);

/** Set the error for a line that is not UTF-8, in any format. Returns ERR_INVALID. */
enum err intake_reject_encoding(struct slice line);

/** Valid until the next call on the intake. */
const struct intake_summary *intake_summary(struct intake *intake);

/** Begin a text. `json` does not matter for typed rows. */
void intake_begin(struct intake *intake, bool json);

/**
 * Read the complete records of `text`. If `more` is set, the text continues, and its next piece
 * starts at *ret_used.
 *
 * Errors  All of them end the text. ERR_CANCELED: an option is missing; ERR_CORRUPT: the text is
 *         not of this format; ERR_NO_MEMORY; those of the sink.
 */
MUST_CHECK enum err intake_feed(struct intake *intake, struct slice text, bool more,
                                size_t *ret_used);

enum intake_step {
    INTAKE_COUNT, /* Survey the types. */
    INTAKE_CHECK, /* Also find conflicts with the rows of earlier texts. */
    INTAKE_STORE,
};

struct intake_typed {
    const struct line *row; /* If it has no time, its time_ns is only for the summary. */
    uint64_t line;
    bool any_bytes;
    /* The previous call had the same step, table and tags, whose texts are still in place. A dump
     * has long runs of such rows. */
    bool continues;
    bool may_replace;    /* It replaces an earlier row of its text, as in a dump of InfluxDB. */
    bool keeps_own_tags; /* --tag adds only those that the row lacks, as Prometheus does. */
};

/** Take a typed row. The errors are ERR_CANCELED, ERR_NO_MEMORY and those of the sink, and end the
 * text. */
MUST_CHECK enum err intake_take(struct intake *intake, enum intake_step step,
                                const struct intake_typed *typed);
/** The rows that follow have the destination with this number, which is 0 at first. Rows of
 * different destinations share neither types nor series. */
void intake_set_scope(struct intake *intake, uint64_t scope);

/** For the sink: the line of the row, and whether it is *doubtful*: it must replace no earlier row,
 * but could not be compared with all of them. */
uint64_t intake_line(const struct intake *intake);
bool intake_is_doubtful(const struct intake *intake);
/** For the sink: whether it has taken a row of the same series in its previous call. */
bool intake_continues(const struct intake *intake);

#endif
