/*
 * Where a node listens if its settings do not say.
 */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "node/settings/exposure.h"

static struct options options;

static enum err parse(const char *host, const char *more)
{
    char text[512];

    (void)snprintf(
        text, sizeof text,
        "node: {id: 1, data_dir: /d}\ncluster: {id: a, nodes: [{id: 1, host: \"%s\"}]}\n%s", host,
        more);
    return options_parse(&options, "f", text, strlen(text));
}

Test(exposure, is_loopback_unless_a_setting_opens_the_node)
{
    static const struct {
        const char *listed, *more, *host; /* The last is NULL if the node refuses to start. */
    } cases[] = {
        {"127.0.0.1", "", "127.0.0.1"},
        {"localhost", "", "127.0.0.1"},
        {"127.0.0.2", "", "127.0.0.2"},
        {"::1", "", "::1"},
        {"127.0.0.1", "access: {required: false}", "127.0.0.1"},
        {"127.0.0.1", "access: {required: true}", "0.0.0.0"},
        {"127.0.0.1", "tls: {managed: true}", "0.0.0.0"},
        {"10.0.0.1", "", NULL},
        {"127.example", "", NULL},
        {"10.0.0.1", "access: {required: false}", "0.0.0.0"},
        {"10.0.0.1", "listen: {host: 10.0.0.1}", "10.0.0.1"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        cr_assert_eq(parse(cases[i].listed, cases[i].more), ERR_OK, "%zu: %s", i, err_detail());
        cr_assert_eq(exposure_check(&options), cases[i].host != NULL ? ERR_OK : ERR_INVALID, "%zu",
                     i);
        cr_assert_str_eq(options.listen.host, cases[i].host != NULL ? cases[i].host : "127.0.0.1");
        cr_assert_str_eq(options.mqtt.host, options.listen.host);
    }
}

Test(exposure, browsers_may_use_the_listed_name_or_plain_names_of_the_setting)
{
    cr_assert_eq(parse("db.example.com", ""), ERR_OK);
    cr_assert_str_eq(options.listen.browser_names, "db.example.com");
    cr_assert_eq(parse("::1", "listen: {browser_names: [a.example, b.example]}"), ERR_OK);
    cr_assert_eq(parse("::1", "listen: {browser_names: ['a.example:7401']}"), ERR_INVALID);
    cr_assert_eq(parse("::1", "listen: {browser_names: ['*.example']}"), ERR_INVALID);
}

Test(exposure, a_directory_of_an_earlier_release_stays_open_until_a_setting_decides)
{
    char dir[] = "/tmp/millrace-exposure-XXXXXX", path[64];

    cr_assert_not_null(mkdtemp(dir));
    cr_assert_eq(parse("10.0.0.1", ""), ERR_OK);
    memcpy(options.node.data_dir, dir, sizeof dir);
    cr_assert_not(exposure_is_inherited(dir));
    cr_assert_eq(disk_replace(disk_system(), dir, "epoch", "1\n", 2), ERR_OK);

    exposure_choose(&options, &options.cluster.nodes[0], false, exposure_is_inherited(dir));
    cr_assert_str_eq(options.listen.host, "0.0.0.0");
    cr_assert_eq(exposure_check(&options), ERR_OK);
    cr_assert_eq(exposure_save(disk_system(), &options), ERR_OK);
    cr_assert(exposure_is_inherited(dir));

    exposure_choose(&options, &options.cluster.nodes[0], true, true);
    cr_assert_eq(exposure_save(disk_system(), &options), ERR_OK);
    cr_assert_not(exposure_is_inherited(dir));

    for (int i = 0; i < 2; i++) {
        (void)snprintf(path, sizeof path, "%s/%s", dir, i == 0 ? "epoch" : EXPOSURE_FILE);
        cr_assert_eq(unlink(path), 0);
    }
    cr_assert_eq(rmdir(dir), 0);
}
