/*
 * draft.h - a row whose values are still text, and the rules that all input formats share.
 *
 *     draft_begin()  draft_time()  draft_tag(), draft_field(), draft_column() ...  draft_end()
 *
 * Most files state neither types nor tags. A value is read as the type that its file states, and
 * stored as that of the table's field. A new field gets its type (known.h) from the values that the
 * surveys saw (intake.h). A column is a tag if its file, --tags or the table says so.
 * A value that does not fit its type (field_fit.h) *spills* into the field NAME_TYPE.
 * A row that exceeds the limits of a write reaches the sink in several pieces with the same tags
 * and time, which the site merges again.
 *
 * Owner     All texts are borrowed until draft_end().
 * Errors    ERR_INVALID, ERR_LIMIT and ERR_TYPE_CONFLICT reject the row. Others end the text.
 * Thread    The caller's.
 */
#ifndef CLIENT_CLI_READ_DRAFT_H
#define CLIENT_CLI_READ_DRAFT_H

#include <stdint.h>

#include "client/cli/read/cell.h"
#include "client/cli/read/intake.h"
#include "client/cli/read/logger.h"
#include "client/cli/read/repeats.h"
#include "client/cli/read/time_fraction.h"
#include "client/common/formats/line_protocol.h"
#include "storage/base/bytes.h"
#include "storage/base/slice.h"
#include "storage/text/calendar.h"

struct time_title {
    struct slice name; /* The title without its zone. Borrowed. */
    bool abbreviated;  /* The zone is given by letters, not as an offset. */
    bool has_offset;   /* False for letters that stand for several offsets, or are not known. */
    int32_t east_s;
};

/** How well each order of day, month and year fits the dates so far. A zeroed struct has seen
 * none. */
struct date_order {
    struct date_order_reading {
        uint64_t valid;  /* The number of timestamps that are valid in this order. */
        uint64_t nearby; /* Those of them that lie within a day of the previous one. */
        int64_t previous_ns;
    } readings[CALENDAR_YMD + 1];
};

/** The progress of each series through a repeated hour. A zeroed struct is empty. */
struct fold {
    struct fold_series *series; /* Owned. */
    bool is_paired; /* The file is sorted by local time, so both occurrences are neighbors. */
};

/** Forget all series, but not `is_paired`, and free the memory. */
void draft_fold_clear(struct fold *fold);

/* How a value was written. */
enum draft_form {
    DRAFT_CELL,    /* CSV: only its appearance tells its type. */
    DRAFT_QUOTED,  /* JSON: a string. */
    DRAFT_BARE,    /* JSON: a number or a boolean. */
    DRAFT_INTEGER, /* JSON as we export it: a number without a point. */
    DRAFT_TYPED,   /* A value of a stated type, which is no text any more. */
};

struct draft_value {
    struct slice text;
    enum draft_form form;
    enum field_type type;    /* The type that the file states, or 0. */
    struct cell_plain plain; /* The result of cell_scan() if the caller has it, or else zeroed. */
};

/* The topics of notes to the user. Each is reported only once for a file. */
enum draft_topic {
    DRAFT_ABOVE,
    DRAFT_COMMENT,
    DRAFT_DECIMAL,
    DRAFT_EMPTY,
    DRAFT_ENCODING,
    DRAFT_FOLD,
    DRAFT_MISSING,
    DRAFT_NAMES,
    DRAFT_PRECISION,
    DRAFT_TEXT,
    DRAFT_TWICE,
    DRAFT_ZEROS,
    DRAFT_COLUMN, /* This one is reported once for each column. */
};

/* What a cell may be, from the worst guide to a time column to the best. */
enum draft_time_kind {
    DRAFT_TIME_NONE,
    DRAFT_TIME_NUMBER, /* It would be a time with --precision. */
    DRAFT_TIME_CLOCK,  /* A time of day. */
    DRAFT_TIME_UNIX,
    DRAFT_TIME_ODD, /* It would be a time with --time-format. */
    DRAFT_TIME_DATE,
    DRAFT_TIME_WHOLE, /* A date with a time of day. */
};

/** What the survey has seen of timestamps that it could not decide. Zeroed, it has seen none. */
struct time_doubts {
    struct err_note order; /* The first date whose order was open, as an error. */
    uint32_t compact;      /* Changes of a Unix time that is also a date such as 2026013112. */
    bool has_plain;        /* A Unix time was no such date. */
    int64_t previous_ns;
    uint64_t numbers, day_numbers; /* Times in a given unit, and those like 46035.5 among them. */
    struct quote example;
    struct time_fraction_survey fractions;
    bool has_local, has_offsets; /* A date had no offset; a date had one. */
    struct quote local_sign;     /* The first text that shows local time (local_sign.h). */
};

/** What the survey has seen of other columns with times. Zeroed, it has seen no row. */
struct time_rivals {
    struct time_rival {
        uint64_t column; /* Its known_number(). */
        struct quote name;
        uint64_t hash;  /* Of its first cell. */
        uint64_t links; /* The steps at which it was the time of the neighboring, later row. */
        int64_t previous_ns;
        bool is_equal; /* It is as good a guess as the time column. Only then it is followed. */
        bool changes;
        bool differs; /* In some row, it is not the time of that row. */
    } columns[INTAKE_TIMES_MAX];
    uint32_t count;
    struct quote clock; /* A column with times of day, if the rows have only dates. */

    /* The time column itself. */
    enum draft_time_kind kind;
    uint64_t rows, steps; /* A step is a row with another time than the one before. */
    int64_t previous_ns, present_ns;
    bool has_leap; /* A step was not one second. */
};

/** Which names of --tags and --omit have occurred in an import. */
struct draft_names {
    bool tags[INTAKE_NAMES_MAX], omitted[INTAKE_NAMES_MAX];
    bool has_rows;
    bool needs_tags; /* A file has left the role of a column to --tags. */
};

struct draft {
    const struct intake_options *options;
    const struct intake_sink *sink;

    /* The state of the import. */
    struct known known;
    const struct known *counted; /* Borrowed: the columns by the survey of all files, or NULL. */
    struct repeats repeats, surveyed; /* The rows that were stored, and those of the survey. */
    uint64_t lines_before;            /* The lines of the earlier files. */
    uint64_t piece;                   /* Counts the pieces of rows. */
    int64_t guess_max_ns;             /* A Unix time after this needs --precision. */
    struct intake_summary summary;
    struct draft_names names;

    /* The state of the file. */
    bool surveying;   /* Nothing is stored or reported. */
    bool only_counts; /* The survey only counts values for their types. It checks no times. */
    uint64_t surveyed_lines; /* The lines of its own survey, whose values have been counted. */
    uint64_t line;           /* The line on which the record begins, counted from 1. */
    char separator;          /* The separator of a CSV file. */
    bool saw_point, saw_comma;
    enum calendar_order dates;
    uint32_t topics; /* A bit for each topic that was reported. */
    struct logger logger;
    struct date_order orders; /* For a HOBO logger, which does not state the order of its dates. */
    struct time_title title;  /* The zone in the title of the time column, or zeroed. */
    char time_name[INTAKE_TEXT_SIZE]; /* The time column, for the summary. */
    int64_t time_reading; /* Stands for the way of the last timestamp; 0 after a new column. */
    bool is_time_guessed; /* Only its cells make it the time column. Set by the caller. */
    struct time_doubts doubts;
    struct time_rivals rivals;
    struct fold fold;

    /* The state of the row. */
    bool ours;           /* It has the form of our exports. */
    bool states_tags;    /* Its format marks its tags, so none of them can be missing. */
    bool may_replace;    /* By its format, it replaces an earlier row of its file. */
    bool continues;      /* It is typed, and has kept the table and the tags of the previous row. */
    bool can_continue;   /* It is typed, and has met no error. */
    bool is_doubtful;    /* It must replace no earlier row, and one may have been forgotten. */
    bool keeps_own_tags; /* A tag of its own wins over --tag. */
    bool any_bytes;      /* Its texts need not be UTF-8. */
    bool has_series_hash; /* draft_repeat_begin() has seen all of its tags. */
    struct calendar_time time;
    struct slice time_text;
    struct slice field; /* In a file with one value per row: its field. Otherwise empty. */
    size_t text_size;   /* Bytes of the values in `row`. */
    struct bytes rest;  /* Owned: the fields that do not fit into `row`. */
    struct line row;
    struct draft_slot {
        struct known_column *column;
        struct cell_plain plain; /* Of its trimmed text, or zeroed. */
        enum draft_form form;
        bool is_stated;       /* It has yet to be read as the type that the file states. */
        bool is_read;         /* The value has been converted. */
        uint8_t own_type;     /* For DRAFT_TYPED: the type of `bits` until the value is read. */
        uint8_t spills;       /* How often its name has been extended. */
    } slots[LINE_FIELDS_MAX]; /* One for each field of `row`. */
    struct repeats_value hashes[LINE_FIELDS_MAX];
};

/** Forget the state of the file. */
void draft_reset(struct draft *draft);
void draft_fini(struct draft *draft);

void draft_note(struct draft *draft, enum draft_topic topic, const char *format, ...)
    PRINTF_LIKE(3, 4);
/** If `err` concerns only one record, report it to the sink and return ERR_OK. Otherwise return
 * `err`. */
MUST_CHECK enum err draft_blame(struct draft *draft, enum err err);

/** Report a value that cannot be stored, by err_detail(). */
void draft_lose(struct draft *draft);
/** Add a name to a list of the summary, unless that has it or is full. */
void draft_remember(struct quote *names, uint32_t *count, uint32_t capacity, struct quote name);
/** Record for the summary that a column is left out. */
void draft_omit(struct draft *draft, struct slice name);
/** Whether --omit names a column. With `is_path`, a dot in the option stands for an underscore. */
bool draft_find_omitted(struct draft *draft, struct slice name, bool is_path);
static inline bool draft_is_omitted(struct draft *draft, struct slice name, bool is_path)
{
    return draft->options->omitted_count > 0 && draft_find_omitted(draft, name, is_path);
}
/** The same for --tags. It sets *name to the spelling of the tag. */
bool draft_is_listed(struct draft *draft, struct slice *name, bool is_path);
/** Returns ERR_CANCELED if those two functions have not been given a name of the options. */
MUST_CHECK enum err draft_check_names(const struct draft *draft);
/** End the survey. Returns ERR_CANCELED if it has left open whether a column has lists. */
MUST_CHECK enum err draft_check_lists(const struct draft *draft);
/** End the survey. Returns ERR_CANCELED if a new field would drop the leading zeros of codes. */
MUST_CHECK enum err draft_codes_check(struct draft *draft);

/** The number that an option gives a column, from 1. It is 0 for a name, or if `option` is NULL. */
uint32_t draft_column_number(const char *option);
enum draft_time_kind draft_time_kind(const struct draft *draft, struct slice text);
/** Rate a name as that of the time column, where several columns have times. The highest rank wins,
 * and 0 means that the name does not tell. */
unsigned draft_time_rank(const struct draft *draft, struct slice name);
/** Whether a name equals the value of an option, ignoring case. `option` may be NULL. */
bool draft_is_named(struct slice name, const char *option);
/** Take "::tag" or "::field" off a name, as `millrace query` adds them. Returns 't', 'f' or 0. */
char draft_take_kind(struct slice *name);

/** Begin a row of this table, or of --table if `table` is empty. */
MUST_CHECK enum err draft_begin(struct draft *draft, struct slice table, bool ours);
/** Set the title of the time column, which may name the zone of the rows that follow. `first` is
 * that of a separate date, or empty. */
void draft_time_title(struct draft *draft, struct slice first, struct slice title);
/** Take in a line that is no row, or a value of a row. Either may show that times are local. */
void draft_time_see_words(struct draft *draft, struct slice text);
void draft_time_see_column(struct draft *draft, struct slice name, struct slice value);
/** End the survey. Returns ERR_CANCELED if it has left open how timestamps are read. */
MUST_CHECK enum err draft_time_check(const struct draft *draft);
/** Record for the summary how a timestamp was read: in this unit, or as a date if that is 0. */
void draft_time_report(struct draft *draft, int64_t unit_ns);
/** Set the row's time, from a date or a number. */
MUST_CHECK enum err draft_time(struct draft *draft, struct slice text);
/** In a survey, tell the sink that the row's table will get rows in this range. */
void draft_expect(struct draft *draft, int64_t first_ns, int64_t last_ns);
/** For draft_end(): choose the occurrence of a repeated local time, now that the tags are known. */
MUST_CHECK enum err draft_time_resolve(struct draft *draft);

/** In the survey, take in the time of a row, and then each of its values. */
void draft_rivals_row(struct draft *draft);
void draft_rivals_value(struct draft *draft, const struct known_column *column, struct slice text);
/** End the survey. Returns ERR_CANCELED if it has left open which column is the time. */
MUST_CHECK enum err draft_rivals_check(const struct draft *draft);
/** After the survey, record for the summary which times are stored as fields. */
void draft_rivals_report(struct draft *draft);

/** Prepare draft_repeat_check() for a row that has a field. An early call hides a cache miss, but
 * the last must follow all tags and the time. Returns false if the row will not be compared. */
bool draft_repeat_begin(struct draft *draft);
/** Remember the values of that row. Returns ERR_CANCELED if
 * one would replace an earlier value, and must not. */
MUST_CHECK enum err draft_repeat_check(struct draft *draft, struct repeats_result *ret_result);

bool draft_has_tag(const struct draft *draft, struct slice name);
/** Add a tag, unless the value is empty. */
MUST_CHECK enum err draft_tag(struct draft *draft, struct slice name, struct slice value);
MUST_CHECK enum err draft_field(struct draft *draft, struct slice name, struct draft_value value);
/** Add a column that may be a tag or a field. With `only_tag`, a field is left out. */
MUST_CHECK enum err draft_column(struct draft *draft, struct slice name,
                                 const struct draft_value *value, bool only_tag);
/** Convert the values to their types, and pass the row to the sink. The table and the tags are kept
 * for another row. */
MUST_CHECK enum err draft_end(struct draft *draft);

/** Do all steps for a row whose format states its types. A value that does not fit its field spills
 * as any other. If the row has a field twice, the later one counts, and the earlier is reported. */
MUST_CHECK enum err draft_typed_row(struct draft *draft, const struct intake_typed *typed);

#endif
