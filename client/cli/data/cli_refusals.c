#include "client/cli/data/cli_refusals.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/cli/common/cli.h"
#include "storage/base/err.h"
#include "storage/text/plural.h"

struct cli_refusals {
    pthread_mutex_t mutex; /* It guards the other members. */
    struct cli_refusal {
        uint64_t rows;
        char text[ERR_DETAIL_MAX]; /* The message of the first rejection. */
    } reasons[ERR_COUNT];
    bool are_hopeless;
};

struct cli_refusals *cli_refusals_new(void)
{
    struct cli_refusals *refusals = calloc(1, sizeof *refusals);

    if (refusals != NULL)
        pthread_mutex_init(&refusals->mutex, NULL);
    return refusals;
}

void cli_refusals_free(struct cli_refusals *refusals)
{
    pthread_mutex_destroy(&refusals->mutex);
    free(refusals);
}

static bool is_rows_own_fault(enum millrace_code code)
{
    return code == MILLRACE_TOO_OLD || code == MILLRACE_LIMIT || code == MILLRACE_TYPE_CONFLICT ||
           code == MILLRACE_INVALID || code == MILLRACE_TOO_LARGE;
}

void cli_refusals_on_ack(void *ctx, const struct millrace_ack *ack)
{
    struct cli_refusals *refusals = ctx;

    if (ack->code == MILLRACE_OK || (int)ack->code >= ERR_COUNT)
        return;
    pthread_mutex_lock(&refusals->mutex);
    if (refusals->reasons[ack->code].rows == 0)
        (void)snprintf(refusals->reasons[ack->code].text, ERR_DETAIL_MAX, "%s", ack->text);
    refusals->reasons[ack->code].rows += ack->rows;
    refusals->are_hopeless |= !is_rows_own_fault(ack->code);
    pthread_mutex_unlock(&refusals->mutex);
}

bool cli_refusals_are_hopeless(struct cli_refusals *refusals)
{
    bool are_hopeless;

    pthread_mutex_lock(&refusals->mutex);
    are_hopeless = refusals->are_hopeless;
    pthread_mutex_unlock(&refusals->mutex);
    return are_hopeless;
}

int cli_refusals_print(struct cli_refusals *refusals, const char *command, int code)
{
    pthread_mutex_lock(&refusals->mutex);
    for (size_t i = 0; i < ERR_COUNT; i++) {
        const struct cli_refusal *reason = &refusals->reasons[i];
        const char *failed = reason->rows == 1 ? "was not stored" : "were not stored";

        if (reason->rows == 0)
            continue;
        cli_error(command, 0, "%s %s: %s", plural(reason->rows, "row").text,
                  i == MILLRACE_TIMEOUT ? "may or may not be stored" : failed, reason->text);
        if (code == CLI_OK)
            code = i == MILLRACE_UNAVAILABLE ? CLI_UNREACHABLE : CLI_FAILED;
    }
    if (refusals->are_hopeless)
        cli_error(command, 0,
                  "the remaining input was not read; repeating the command creates no duplicates "
                  "if the rows have timestamps");
    pthread_mutex_unlock(&refusals->mutex);
    return code;
}
