#include "client/gateway/gateway_ties.h"

#include <stdlib.h>

#include "client/lib/query.h"
#include "storage/base/clk.h"
#include "storage/base/log_line.h"

enum {
    BYTES_MAX = 16 * 1024 * 1024,
    TIMEOUT_MS = 1000,
    PAUSE_MS = 10000,
    LOG_EVERY_MS = 3600000,
};

struct gateway_ties {
    struct payload_ties *memory;       /* Owned. */
    struct payload_ties_source source; /* Zeroed until a request tells the site's time. */
    uint64_t started_ns;               /* The start, according to clk_boot_ns(). */
    struct local_site *site;           /* Owned. */
    struct millrace *client;           /* Owned. If NULL, it is opened for the next read. */
    uint64_t resume_ms;                /* When the pause after a failure ends. */
    struct millrace_result result;
};

static void close_client(struct gateway_ties *ties)
{
    (void)millrace_close(ties->client);
    ties->client = NULL;
}

enum err gateway_ties_change(struct gateway_ties **ties, const struct local_site *site)
{
    struct gateway_ties *own = *ties != NULL ? *ties : calloc(1, sizeof *own);

    if (own == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to start CoAP");
    if (*ties == NULL) {
        own->memory = payload_ties_new(BYTES_MAX);
        own->started_ns = clk_boot_ns();
        *ties = own;
    }
    close_client(own);
    free(own->site);
    own->site = local_site_copy(site);
    own->resume_ms = 0;
    return own->memory != NULL && own->site != NULL
               ? ERR_OK
               : err_set(ERR_NO_MEMORY, "no memory to start CoAP");
}

void gateway_ties_free(struct gateway_ties *ties)
{
    if (ties == NULL)
        return;
    close_client(ties);
    payload_ties_free(ties->memory);
    free(ties->site);
    free(ties);
}

static enum err read_series(void *ctx, const struct query *query,
                            const struct columns **ret_columns)
{
    struct gateway_ties *ties = ctx;
    struct millrace_options options = {.timeout_ms = TIMEOUT_MS};
    enum err err = ERR_OK;

    if (clk_coarse_ms() < ties->resume_ms)
        return ERR_UNAVAILABLE;
    if (ties->client == NULL)
        err = local_site_open(ties->site, &options, &ties->client);
    if (err == ERR_OK)
        err = query_fetch_verbatim(
            &(struct query_requester){.m = ties->client, .timeout_ms = TIMEOUT_MS}, query,
            &ties->result);
    *ret_columns = &ties->result.columns;
    if (err == ERR_OK || payload_history_finds_none(err))
        return err;
    log_every(LOG_EVERY_MS, LOG_WARN,
              "coap: cannot check whether a timestamp is taken, so old rows are stored a "
              "microsecond later, perhaps for the second time: %s%s",
              err_detail(), err == ERR_DENIED ? "; give the gateway the role reader too" : "");
    close_client(ties);
    ties->resume_ms = clk_coarse_ms() + PAUSE_MS;
    return err;
}

enum err gateway_ties_place(struct gateway_ties *ties, const struct payload_history_row *row,
                            struct payload_clock_message *clock)
{
    enum err err;

    if (ties->source.ties == NULL)
        ties->source = payload_ties_begin(
            ties->memory, row->arrival_ns - (int64_t)(clk_boot_ns() - ties->started_ns));
    ties->source.is_live = true; /* CoAP recognizes retransmissions itself. */
    ties->source.doubt = PAYLOAD_DOUBT_NONE;
    err = payload_history_place(&ties->source, row, read_series, ties);
    payload_clock_add(clock, ties->source.doubt, ties->source.is_repeat);
    result_fini(&ties->result);
    return err;
}
