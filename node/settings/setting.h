/*
 * setting.h - the table of settings: one row says all there is to know about one.
 *
 * Texts become values and values texts here, and nowhere else; so what --print-config writes is
 * what the parser reads.
 *
 *   count     1024            size      512KiB, 32MiB, 4GiB (bytes: a bare number)
 *   port      7400            time      40ms, 30s, 5m, 24h, 7d; 0
 *   switch    true, false     address   an IP address; host: that or a name
 *   text, path                level     error, warn, info, debug
 *   file      a path, or "" for none      plain     accept, demand
 *
 * Sizes and times may have every form of amount.h; switches may be yes, no, on, off, in any case.
 */
#ifndef NODE_SETTINGS_SETTING_H
#define NODE_SETTINGS_SETTING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "storage/base/attrs.h"
#include "storage/base/err.h"
#include "storage/base/slice.h"

enum setting_kind {
    SETTING_COUNT,  /* uint32_t */
    SETTING_NUMBER, /* uint64_t */
    SETTING_SIZE,   /* uint64_t, bytes */
    SETTING_SIZE32, /* uint32_t, bytes */
    SETTING_TIME,   /* uint32_t, milliseconds */
    SETTING_AGE,    /* uint64_t, milliseconds */
    SETTING_PORT,   /* uint16_t */
    SETTING_SWITCH, /* bool */
    SETTING_TEXT,   /* char[OPTIONS_NAME_MAX]: letters, digits, - _ . */
    SETTING_HOST,   /* char[OPTIONS_NAME_MAX] */
    SETTING_ADDRESS,
    SETTING_PATH,     /* char[OPTIONS_PATH_MAX] */
    SETTING_FILE,     /* The same; "": none. */
    SETTING_DATABASE, /* char[OPTIONS_PATH_MAX] */
    SETTING_NETWORKS, /* The same, as in networks.h; "": none. */
    SETTING_NAMES,    /* The same: names between commas; "": none. */
    SETTING_TLS,      /* bool: TLS is demanded. */
    SETTING_LEVEL,    /* enum log_level */
    SETTING_ENCODING, /* enum encoding */
};

struct setting {
    const char *path; /* "limits.body_bytes" */
    enum setting_kind kind;
    size_t offset; /* Offset in struct options, or in struct options_node. */
    uint64_t min;  /* The smallest number that is allowed, in the unit of the member. */
    uint64_t max;
    /* The default as text. "": there is none, and `derived` says what follows. */
    const char *initial;
    /* Where the default comes from if `initial` is empty. NULL: the setting has to be given. */
    const char *derived;
    const char *help;
};

enum {
    /* Limit for the rows of a table, since readers keep a flag for each. */
    SETTINGS_MAX = 128,
    SETTING_PATH_MAX = 64,   /* Limit for a path, in bytes with its NUL. */
    SETTING_TEXT_MAX = 1088, /* Limit for a value as text, in bytes. */
};

/** All members of struct options except the lists of options_yaml.h, in the order of the file. */
extern const struct setting settings[];
extern const size_t setting_count;
/** The settings of one entry of cluster.nodes: id, host, ports. */
extern const struct setting setting_of_nodes[];
extern const size_t setting_of_nodes_count;

/** Find the row with this path. NULL: there is none. */
const struct setting *setting_find(const struct setting *table, size_t count, const char *path,
                                   size_t size);

/** Find the first row of a section. NULL: there is no such section. */
const struct setting *setting_section(const char *name, size_t size);

/** Find the path that is most similar to a wrong one. NULL: none is similar. */
const char *setting_suggest(const char *path);

/**
 * Read `text` into its field of the struct at `base`.
 *
 * Errors  ERR_INVALID: "PATH: what is wrong; what is allowed"; the field is untouched
 */
MUST_CHECK enum err setting_parse(const struct setting *setting, void *base, const char *text,
                                  size_t size);

/** Refuse a new value that setting_parse() reads only so that existing files and stored settings
 * open: a retention period that fails amount_check_retention(). Such a value never expires a row.
 * ERR_INVALID. */
MUST_CHECK enum err setting_check_new(const struct setting *setting, struct slice text);

/** Format the member's value in the form that setting_parse() reads. Texts have no quotes. */
void setting_format(const struct setting *setting, const void *base, char *out, size_t room);

/** As setting_format(), for people: the user and password of each URL are replaced by a star. */
void setting_format_public(const struct setting *setting, const void *base, char *out, size_t room);

/** Write that public value as YAML. */
void setting_print(const struct setting *setting, const void *base, FILE *out);
/** Write a text in double quotes, so that it may have any bytes but control characters. */
void setting_print_text(const char *text, FILE *out);

/** Describe the range of numbers that are allowed, such as "64KiB to 1GiB"; "" for other kinds. */
void setting_range(const struct setting *setting, char *out, size_t room);

/** Describe a kind of setting with examples, such as "a size (examples: 512KiB, 32MiB)". Static. */
const char *setting_kind_name(enum setting_kind kind);
/** Whether values of this kind are stored as strings. */
bool setting_is_text(enum setting_kind kind);

#endif
