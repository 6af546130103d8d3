/*
 * rewrite_request.h - what `millrace rewrite` is to do: a selection and a change.
 *
 * The change gives each selected value a *target*: a series, a field and the same timestamp. There
 * are two kinds. A *move* gives it another table, other tags or another field. A rewrite *in place*
 * only scales it.
 *
 * INVARIANTS  After rewrite_request_check(), either all selected fields move or none does, and a
 *             move never selects a target that it would change again.
 * Owner       All texts are borrowed from the arguments.
 * Thread      The main thread.
 */
#ifndef CLIENT_CLI_REWRITE_REWRITE_REQUEST_H
#define CLIENT_CLI_REWRITE_REWRITE_REQUEST_H

#include "client/cli/common/cli_select.h"
#include "client/cli/rewrite/rewrite_scale.h"
#include "storage/base/bytes.h"
#include "storage/query/query.h"

enum {
    REWRITE_TAGS_MAX = 16,
    REWRITE_FIELDS_MAX = 64,
    REWRITE_FILTERS_MAX = 16,
    REWRITE_OPTIONS_MAX = 2 + REWRITE_TAGS_MAX + 2 * REWRITE_FIELDS_MAX + REWRITE_FILTERS_MAX,
};

struct rewrite_tag {
    const char *name;
    const char *value; /* "" drops the tag. */
};

struct rewrite_field {
    const char *name;
    const char *new_name;   /* NULL if it keeps its name. */
    const char *scale_text; /* FACTOR[,OFFSET] as it was typed. NULL if it is not scaled. */
    struct rewrite_scale scale;
};

/** Zero it, and call cli_select_init() for `rows`. */
struct rewrite_request {
    struct cli_select rows;
    const char *field;                        /* The value of --field, or NULL. */
    const char *filters[REWRITE_FILTERS_MAX]; /* The values of --if. */
    uint32_t filter_count;
    struct slice filter; /* The same for the shards (row_filter.h). */

    bool replaces;         /* --replace. It is no part of what identifies the rewrite. */
    const char *new_table; /* NULL if the table stays. */
    struct rewrite_tag tags[REWRITE_TAGS_MAX];       /* Sorted by name. */
    struct rewrite_field fields[REWRITE_FIELDS_MAX]; /* Sorted by name. */
    uint32_t tag_count, field_count;
};

/* The `parse` functions of --set-tag, --drop-tag, --rename-field and --scale, whose `ctx` is the
 * request. */
int rewrite_request_set_tag(const struct cli_option *option, char *value);
int rewrite_request_drop_tag(const struct cli_option *option, char *value);
int rewrite_request_rename_field(const struct cli_option *option, char *value);
int rewrite_request_scale(const struct cli_option *option, char *value);

/** Complete the request after its last option. A bound of time that was not given becomes INT64_MIN
 * or INT64_MAX. Returns an exit code, and prints what is wrong. */
int rewrite_request_check(struct rewrite_request *request);

/** Whether rows get another table or other tags. All their fields then move with them. */
static inline bool rewrite_request_moves_rows(const struct rewrite_request *request)
{
    return request->new_table != NULL || request->tag_count > 0;
}

static inline const char *rewrite_request_target_table(const struct rewrite_request *request)
{
    return request->new_table != NULL ? request->new_table : request->rows.table;
}

bool rewrite_request_is_in_place(const struct rewrite_request *request);

/** Whether the conditions allow only one value of a tag. If that holds for all changed tags, no two
 * selected series have the same target. */
bool rewrite_request_fixes(const struct rewrite_request *request, const char *tag);

/** What happens to a tag or a field. NULL if no option names it. */
const struct rewrite_tag *rewrite_request_tag(const struct rewrite_request *request,
                                              const char *name);
const struct rewrite_field *rewrite_request_field(const struct rewrite_request *request,
                                                  const char *name);

enum rewrite_parts {
    REWRITE_WHERE = 1, /* --where */
    REWRITE_FROM = 2,  /* --from. An absolute time is written in UTC. */
    REWRITE_TO = 4,    /* --to, likewise. */
    REWRITE_TAGS = 8,  /* --set-tag and --drop-tag */
    REWRITE_REST = 16, /* --if, --field, --rename-table, --rename-field and --scale */
    REWRITE_ALL = 31,
};

/** Append some of the options, each as a name and a value that end with a NUL. Their order as typed
 * does not matter, so all of them identify the rewrite. */
void rewrite_request_list(const struct rewrite_request *request, unsigned parts, struct bytes *out);
/** Append the same as a shell needs them, each after a space. */
void rewrite_request_put(const struct rewrite_request *request, unsigned parts, struct bytes *out);

#endif
