#include "client/cli/common/cli_numbers.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/common/cli.h"
#include "storage/base/bytes.h"

enum { NODE_ID_MAX = 65535, DIGITS_MAX = 20 };

bool cli_numbers_has(const struct cli_numbers *numbers, uint64_t number)
{
    return bsearch(&number, numbers->list, numbers->count, sizeof number, array_compare_u64) !=
           NULL;
}

static bool add_all(struct cli_numbers *numbers, const char *text, uint64_t min, uint64_t max)
{
    do {
        size_t size = strcspn(text, ",");
        char digits[DIGITS_MAX + 1];
        uint64_t number;

        (void)snprintf(digits, sizeof digits, "%.*s", (int)size, text);
        if (size > DIGITS_MAX || !cli_number(digits, min, max, &number))
            return false;
        if (!cli_numbers_has(numbers, number)) {
            if (numbers->count == CLI_NUMBERS_MAX)
                return false;
            numbers->list[numbers->count++] = number;
            qsort(numbers->list, numbers->count, sizeof number, array_compare_u64);
        }
        text += size;
    } while (*text++ == ',');
    return true;
}

int cli_numbers_parse_ids(const struct cli_option *option, char *value)
{
    return add_all(option->ctx, value, 1, NODE_ID_MAX)
               ? CLI_OK
               : cli_option_refuse(option, value, "expected node IDs, such as 4,7");
}

int cli_numbers_parse_shards(const struct cli_option *option, char *value)
{
    return add_all(option->ctx, value, 0, CLI_NUMBERS_MAX - 1)
               ? CLI_OK
               : cli_option_refuse(option, value, "expected shard numbers, such as 0,3");
}
