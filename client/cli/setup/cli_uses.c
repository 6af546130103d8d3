#include "client/cli/setup/cli_uses.h"

#include <string.h>

#include "client/cli/common/cli.h"
#include "storage/base/check.h"

static const struct cli_use *row_of(const struct cli_use *rows, const char *option)
{
    while (rows->option != NULL && strcmp(rows->option, option) != 0)
        rows++;
    CHECK(rows->option != NULL);
    return rows;
}

int cli_uses_check(const struct cli_uses *uses, unsigned path, const char *what, const void *ctx)
{
    int code = CLI_OK;

    for (const struct cli_option *option = uses->options; option->name != NULL; option++) {
        const struct cli_use *row = row_of(uses->rows, option->name);
        char name[64];

        (void)snprintf(name, sizeof name, "%s ", option->name);
        if (code != CLI_OK || (row->paths & path) != 0 || cli_option_given(name) == NULL)
            continue;
        code = row->verify != NULL
                   ? row->verify(ctx)
                   : cli_usage(uses->command, "--%s does not apply to %s", option->name, what);
    }
    return code;
}
