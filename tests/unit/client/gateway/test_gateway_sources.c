#include "client/gateway/gateway_sources.h"

#include <criterion/criterion.h>
#include <stdio.h>

static char example[GATEWAY_REPORT_EXAMPLE_MAX + 1];

/* Returns the hash of the sources, or 0 if there is no entry. */
static uint32_t hash_of(const char *text, const char *host)
{
    struct gateway_report report = {.process = 1}, read;
    struct bytes sent = {0};
    struct gateway_config config;

    cr_assert_eq(gateway_config_parse(&config, "file", slice_from_text(text)), ERR_OK, "%s",
                 err_detail());
    gateway_sources_report(&config, host, &report);
    gateway_report_put(&report, &sent);
    cr_assert_eq(gateway_report_get(bytes_text(&sent), &read), ERR_OK);
    cr_assert(read.process == 1 && strcmp(read.host, read.has_sources ? host : "") == 0);
    (void)snprintf(example, sizeof example, "%s", read.example);
    bytes_fini(&sent);
    gateway_config_fini(&config);
    return read.sources;
}

#define A     "{job: a, targets: ['h:1']}"
#define B     "{job: b, targets: ['h:2']}"
#define LOCAL "{job: c, targets: ['localhost:3']}"

Test(gateway_sources, only_a_gateway_that_can_do_all_the_work_has_the_same_hash)
{
    cr_assert_eq(hash_of("log_level: info", "x"), 0);
    cr_assert_eq(hash_of("scrape: [" A "," B "]", "x"), hash_of("scrape: [" B "," A "]", "y"));
    cr_assert_neq(hash_of("scrape: [" A "," B "]", "x"), hash_of("scrape: [" A "]", "x"));
    cr_assert_str_eq(example, "scrape job a");
    cr_assert_neq(hash_of("scrape: [" A "," LOCAL "]", "x"),
                  hash_of("scrape: [" A "," LOCAL "]", "y"));
    cr_assert(text_starts_with(example, "scrape job c on "));
}
