#include "client/cli/common/cli_changes.h"

#include <sys/mman.h>

#include "client/cli/common/cli.h"

static uint32_t *count; /* It is mapped until the process ends. */

int cli_changes_begin(const char *command)
{
    void *shared =
        mmap(NULL, sizeof *count, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);

    if (shared == MAP_FAILED)
        return cli_error(command, CLI_FAILED, "out of memory");
    count = shared;
    return CLI_OK;
}

void cli_changes_note(void)
{
    if (count != NULL)
        (*count)++;
}

uint32_t cli_changes_count(void)
{
    return count != NULL ? *count : 0;
}

int cli_changes_end(int code)
{
    if (code == CLI_OK && cli_changes_count() == 0)
        puts("Nothing was changed.");
    return code;
}
