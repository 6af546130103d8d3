/*
 * cli_numbers.h - options whose value is a list of numbers, such as --lost 4,7.
 *
 * Each function is the `parse` of a struct cli_option whose `ctx` is a zeroed struct cli_numbers.
 * A repeated option adds to the list.
 */
#ifndef CLIENT_CLI_COMMON_CLI_NUMBERS_H
#define CLIENT_CLI_COMMON_CLI_NUMBERS_H

#include "client/cli/common/cli_option.h"

enum { CLI_NUMBERS_MAX = 1024 };

struct cli_numbers {
    uint32_t count;
    uint64_t list[CLI_NUMBERS_MAX]; /* Ascending, without duplicates. */
};

/** Node ids, from 1 to 65535. */
int cli_numbers_parse_ids(const struct cli_option *option, char *value);
/** Shard numbers, from 0 to 1023. */
int cli_numbers_parse_shards(const struct cli_option *option, char *value);

bool cli_numbers_has(const struct cli_numbers *numbers, uint64_t number);

#endif
