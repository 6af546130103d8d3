#include <criterion/criterion.h>
#include <stdlib.h>

#include "client/gateway/scrape/scrape_config.h"

static struct yaml_config *yaml;
static struct scrape_jobs jobs;

static enum err read_jobs(const char *text)
{
    yaml_config_free(yaml);
    yaml = yaml_config_new();
    scrape_config_read(yaml_config_parse(yaml, "file", slice_from_text(text)), &jobs);
    return yaml_config_failed(yaml) ? yaml_config_error(yaml) : scrape_config_check(&jobs);
}

static void stop(void)
{
    yaml_config_free(yaml);
}

TestSuite(scrape_config, .fini = stop);

Test(scrape_config, a_loopback_target_is_kept_apart_by_its_machine)
{
    cr_assert_eq(read_jobs("[{job: a, targets: ['[fd00::1]:80', 'plc-1.hall:80']},"
                           " {job: b, targets: ['localhost:9100']}]"),
                 ERR_OK);
    cr_assert(jobs.all[0].machine == NULL && jobs.all[0].targets[0].label_count == 2);
    cr_assert(slice_is(jobs.all[1].targets[0].labels[2].name, "machine"));
    cr_assert(slice_is(jobs.all[1].targets[0].labels[2].value, jobs.all[1].machine));
}

Test(scrape_config, a_label_machine_decides_who_shares_a_lease)
{
    cr_assert_eq(read_jobs("[{job: a, targets: ['[::]:1']},"
                           " {job: b, targets: ['[::]:1'], labels: {machine: x}}]"),
                 ERR_OK);
    cr_assert_str_neq(jobs.all[0].machine, jobs.all[1].machine);
    cr_assert_eq(strtoull(jobs.all[1].machine, NULL, 16),
                 scrape_config_identity(&jobs.all[1], &jobs.all[1].targets[0]));
}

Test(scrape_config, a_slip_is_an_error_that_shows_no_password)
{
    static const char *const cases[][2] = {
        {"[{job: a, targets: ['http://u:secret@h:80/metrics']}]", "HOST:PORT"},
        {"[{job: a, targets: [h]}]", "HOST:PORT"},
        {"[{job: a, targets: ['h:0']}]", "HOST:PORT"},
        {"[{job: a, targets: ['h:65536']}]", "HOST:PORT"},
        {"[{job: a, targets: []}]", "at least one"},
        {"[{job: a, targets: ['h:1', 'h:1']}]", "same labels"},
        {"[{job: a, targets: ['h:1', 'h:2'], labels: {instance: x}}]", "same labels"},
        {"[{job: a, targets: ['h:1']}, {job: a, targets: ['h:2']}]", "another job"},
        {"[{job: a, targets: ['h:1'], labels: {__name__: x}}]", "name of a label"},
        {"[{job: a, targets: ['h:1'], path: '@other/'}]", "begins with /"},
        {"[{job: a, targets: ['h:1'], every: 1s, timeout: 2s}]", "timeout"},
        {"[{job: a, targets: ['h:1'], scheme: http, tls_ca: ca}]", "need https"},
        {"[{job: a, targets: ['h:1'], tls_ca: /nonexistent}]", "cannot read"},
        {"[{job: a, targets: ['h:1'], drop: 'a\\d'}]", "not POSIX"},
        {"[{job: a, targets: ['h:1'], drop: '[a'}]", "regular expression"}};

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        cr_assert_neq(read_jobs(cases[i][0]), ERR_OK, "%s", cases[i][0]);
        cr_assert_not_null(strstr(err_detail(), cases[i][1]), "%s: %s", cases[i][0], err_detail());
        cr_assert_null(strstr(err_detail(), "secret"));
    }
}
