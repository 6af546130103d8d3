#include "client/gateway/scrape/scrape_try.h"

#include <inttypes.h>
#include <stdio.h>

#include "client/gateway/scrape/scrape_http.h"
#include "storage/base/clk.h"
#include "storage/text/number_text.h"
#include "storage/text/plural.h"

enum { POLL_MS = 1000 };

struct trial {
    const struct scrape_job *job;
    const struct scrape_target *target; /* The one that is being scraped, or NULL. */
    struct err_note problem;            /* The first one. */
};

/* A target's text must not control the terminal. */
static void print_text(struct slice text)
{
    for (const char *at = text.data; at < text.data + text.size; at++) {
        if (*at == '\n' || *at == '"' || *at == '\\')
            printf("\\%c", *at == '\n' ? 'n' : *at);
        else if ((unsigned char)*at < ' ' || *at == 0x7f)
            printf("\\x%02x", *at);
        else
            putchar(*at);
    }
}

static void print_sample(void *ctx, const struct key_parts *series, int64_t time_ns, uint64_t bits)
{
    char value[NUMBER_TEXT_CAPACITY];

    (void)ctx;
    print_text(series->table);
    for (size_t i = 0; i < series->tag_count; i++) {
        putchar(i == 0 ? '{' : ',');
        print_text(series->tags[i].name);
        fputs("=\"", stdout);
        print_text(series->tags[i].value);
        putchar('"');
    }
    printf("} %.*s %" PRId64 "\n", (int)(number_text_float(value, bits, true) - value), value,
           time_ns / NS_PER_MS);
}

static void on_response(void *ctx, struct scrape_response *response)
{
    struct trial *trial = ctx;
    struct scrape_series series = {0};
    struct scrape_outcome outcome;

    response->time_ns = clk_wall_ns();
    scrape_series_store(&series, trial->job, trial->target, response,
                        (struct scrape_sink){print_sample, NULL}, &outcome);
    scrape_series_fini(&series);
    printf("# %s: %s, %" PRIu32 " left out%s%s\n", trial->target->address,
           plural(outcome.stored, "sample").text, outcome.left_out,
           outcome.problem[0] != '\0' ? "; " : "", outcome.problem);
    if (outcome.problem[0] != '\0' && trial->problem.code == ERR_OK)
        err_save(&trial->problem,
                 err_set(ERR_IO, "%s: %s", trial->target->address, outcome.problem));
    trial->target = NULL;
}

enum err scrape_try(const struct scrape_job *job)
{
    struct scrape_job checked = *job;
    enum err err = scrape_config_check(&(struct scrape_jobs){&checked, 1});
    struct trial trial = {.job = job};
    struct scrape_http *http;

    if (err != ERR_OK)
        return err;
    http = scrape_http_new();
    if (http == NULL)
        return err_set(ERR_NO_MEMORY, "no memory to scrape");
    for (uint32_t i = 0; i < job->target_count; i++) {
        trial.target = &job->targets[i];
        scrape_http_start(http, job, trial.target,
                          job->timeout_ns < job->every_ns ? job->timeout_ns : job->every_ns,
                          on_response, &trial);
        while (trial.target != NULL)
            scrape_http_poll(http, POLL_MS);
    }
    scrape_http_free(http);
    return err_restore(&trial.problem);
}
