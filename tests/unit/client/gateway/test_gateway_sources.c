#include "client/gateway/gateway_sources.h"

#include <criterion/criterion.h>
#include <stdio.h>

static char example[GATEWAY_REPORT_ERROR_MAX + 1];

/* Returns the hash of the sources, or 0 if there is no entry. */
static uint32_t hash_of(const char *text, const char *host)
{
    struct gateway_report report = gateway_report_begin(1);
    struct gateway_problems read;
    struct gateway_config config;

    cr_assert_eq(gateway_config_parse(&config, "file", slice_from_text(text)), ERR_OK, "%s",
                 err_detail());
    gateway_sources_report(&config, host, &report);
    cr_assert_eq(gateway_report_get(bytes_text(&report.bytes), &read), ERR_OK);
    if (read.count > 0)
        (void)snprintf(example, sizeof example, "%.*s", (int)read.all[0].error.size,
                       read.all[0].error.data);
    bytes_fini(&report.bytes);
    gateway_config_fini(&config);
    return read.count > 0 ? read.all[0].count : 0;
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
