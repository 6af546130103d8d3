#include <criterion/criterion.h>
#include <string.h>

#include "node/api/status/status_limits.h"
#include "storage/catalog/catalog.h"

/* Check that the list has only a warning with this cause, or none if that is NULL, and free it. */
static void expect(json_t *list, const char *cause)
{
    const json_t *found = json_array_get(list, 0);

    cr_assert_eq(json_array_size(list), cause != NULL);
    if (cause != NULL) {
        cr_assert_not_null(strstr(problem_string(found, "cause"), cause), "%s",
                           problem_string(found, "cause"));
        cr_assert(problem_is(found, PROBLEM_LIMIT));
        cr_assert_not(problem_fails(found));
        cr_assert_str_not_empty(problem_string(found, "remedy"));
    }
    json_decref(list);
}

static void expect_shard(struct status_limits_shard used, const char *cause)
{
    json_t *list = json_array();

    used.series_max = 1000;
    status_limits_add_shard(list, &used);
    expect(list, cause);
}

static void expect_site(struct status_limits_site used, const char *cause)
{
    json_t *list = json_array();

    status_limits_add_site(list, &used);
    expect(list, cause);
}

Test(status_limits, warns_of_a_shard_from_half_of_a_counter_or_nine_tenths_of_a_capacity)
{
    expect_shard((struct status_limits_shard){.next_id = CATALOG_SERIES_MAX / 2 - 1,
                                              .series = 899,
                                              .tables = 943718,
                                              .segments = 524287,
                                              .index = 999999999999,
                                              .term = 9999999},
                 NULL);
    expect_shard((struct status_limits_shard){.next_id = CATALOG_SERIES_MAX / 2},
                 " series IDs are used");
    expect_shard((struct status_limits_shard){.series = 900}, "900 of 1000 series");
    expect_shard((struct status_limits_shard){.tables = 943719}, "of 1048576 tables");
    expect_shard((struct status_limits_shard){.segments = 524288}, "of 1048576 segments");
    expect_shard((struct status_limits_shard){.index = 1000000000000, .term = 9999999},
                 "20 of 20 digits");
}

Test(status_limits, a_table_that_blocks_compactions_is_critical)
{
    json_t *list = json_array();

    status_limits_add_shard(list, &(struct status_limits_shard){.has_wide_table = true});
    cr_assert_eq(json_array_size(list), 1);
    cr_assert(problem_fails(json_array_get(list, 0)));
    cr_assert(strstr(problem_string(json_array_get(list, 0), "remedy"), "DELETE LOCAL"));
    json_decref(list);
}

Test(status_limits, warns_of_the_meta_group_likewise)
{
    expect_site((struct status_limits_site){3686, 943718, 943718, 2147483647}, NULL);
    expect_site((struct status_limits_site){.databases = 3687}, "3687 of 4096 databases");
    expect_site((struct status_limits_site){.fields = 943719}, "of 1048576 fields");
    expect_site((struct status_limits_site){.clients = 943719}, "of 1048576 clients");
    expect_site((struct status_limits_site){.index = 2147483648}, "of 4294967295 log indexes");
}

static void expect_node(struct status_limits_node used, const char *cause)
{
    json_t *list = json_array();

    status_limits_add_node(list, &used);
    expect(list, cause);
}

Test(status_limits, connections_are_reported_before_devices_are_refused)
{
    expect_node((struct status_limits_node){1, 899, 1000, 899}, NULL);
    expect_node((struct status_limits_node){1, 900, 1000, UINT64_MAX}, "refused beyond 1000");
    expect_node((struct status_limits_node){1, 700, 1000, 600}, "could take only 600 of its 700");
    expect_node((struct status_limits_node){1, 40000, 100000, UINT64_MAX}, "last 32768 senders");
}
