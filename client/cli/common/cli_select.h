/*
 * cli_select.h - which rows a command is about: the options --node, --db, --table, --where, --from,
 * --to and --zone, which query, export and delete share.
 */
#ifndef CLIENT_CLI_COMMON_CLI_SELECT_H
#define CLIENT_CLI_COMMON_CLI_SELECT_H

#include "client/cli/common/cli.h"
#include "client/cli/common/cli_list.h"

struct cli_select {
    const char *command; /* The command's name, for messages. */
    struct millrace_options connect;
    const char *table; /* NULL: the option was not given. */
    struct cli_list conditions;
    struct millrace_condition where[CLI_LIST_MAX]; /* The conditions in `conditions`, parsed. */
    int64_t now_ns;                                /* The time that "-5m" is relative to. */
    /* The range of times; 0: the option was not given. */
    int64_t from_ns, to_ns;
    bool has_from, has_to, has_zone;
    const char *from, *to; /* As they were typed: a later --zone changes what they mean. */
};

/* The shared options, as rows of a command's table (cli_option.h). */
/* clang-format off */
#define CLI_SELECT_OPTIONS(select)                         \
    CLI_CONNECT_OPTIONS(&(select)->connect),               \
    {"table", .text = &(select)->table},                   \
    {"where", .parse = cli_select_where, .repeats = true, .ctx = (select)}, \
    {"zone", .parse = cli_select_zone, .ctx = (select)},   \
    {"from", .parse = cli_select_from, .ctx = (select)},   \
    {"to", .parse = cli_select_to, .ctx = (select)}
/* clang-format on */

int cli_select_where(const struct cli_option *option, char *value);
int cli_select_zone(const struct cli_option *option, char *value);
int cli_select_from(const struct cli_option *option, char *value);
int cli_select_to(const struct cli_option *option, char *value);

void cli_select_init(struct cli_select *select, const char *command);

/** Fill in `where`, after the last option. `patterns`: =~ and !~ are allowed too. */
int cli_select_conditions(struct cli_select *select, bool patterns);

#endif
