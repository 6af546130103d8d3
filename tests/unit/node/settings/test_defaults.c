#include <criterion/criterion.h>
#include <string.h>

#include "node/settings/defaults.h"
#include "node/settings/open_files.h"
#include "node/settings/shared_settings.h"

#define MIB UINT64_C(1048576)

/* The constant defaults of release 0.9.0. */
static const char constants[] = "pool_threads: 1\n"
                                "storage: {head_bytes_max: 256MiB, last_bytes: 64MiB}\n"
                                "limits: {connections: 1024, inflight_bytes: 64MiB, queries: 4}\n";

static struct options options, other;

static void parse(unsigned limit_mib, unsigned workers, unsigned shards, const char *more,
                  struct options *ret_options)
{
    char text[512];

    (void)snprintf(text, sizeof text,
                   "node: {id: 1, data_dir: d}\nmemory: {limit: %uMiB}\nworkers: %u\n"
                   "cluster: {id: a, shards: %u, nodes: [{id: 1, host: h}]}\n%s",
                   limit_mib, workers, shards, more);
    cr_assert_eq(options_parse(ret_options, "text", text, strlen(text)), ERR_OK, "%s",
                 err_detail());
}

Test(defaults, none_is_below_the_former_constant)
{
    for (unsigned mib = 48; mib <= 65536 && mib * MIB <= BUDGET_LIMIT_MAX; mib += mib / 2) {
        for (unsigned shards = 1; shards <= 1024; shards *= 2) {
            parse(mib, 1, shards, "", &options);
            parse(mib, 1, shards, constants, &other);
            cr_assert_geq(options.pool_threads, other.pool_threads);
            cr_assert_geq(options.storage.head_bytes_max, other.storage.head_bytes_max);
            cr_assert_geq(options.storage.seal_bytes, other.storage.seal_bytes);
            cr_assert_geq(options.storage.last_bytes, other.storage.last_bytes);
            cr_assert_geq(options.limits.connections, other.limits.connections);
            cr_assert_geq(options.limits.inflight_bytes, other.limits.inflight_bytes);
            cr_assert_geq(options.limits.queries, other.limits.queries);
        }
    }
}

#if SIZE_MAX > UINT32_MAX /* The limit of a 32-bit node is lower. */
Test(defaults, a_server_gets_more_unless_its_settings_say_otherwise)
{
    parse(49152, 16, 4, "", &options);
    cr_assert_eq(defaults_workers(&options, 96, 65536), 64);
    cr_assert_eq(defaults_workers(&options, 96, 4096), 16);
    cr_assert_eq(options.pool_threads, 8);
    cr_assert_eq(options.limits.queries, 32);
    cr_assert_eq(options.limits.inflight_bytes, 512 * MIB);
    cr_assert_eq(options.storage.head_bytes_max, 2048 * MIB);
    cr_assert_eq(options.storage.last_bytes, 1024 * MIB);
    parse(49152, 16, 4, constants, &options);
    cr_assert_eq(options.pool_threads, 1);
    cr_assert_eq(options.limits.queries, 4);
    cr_assert_eq(options.limits.connections, 1024);
    cr_assert_eq(options.limits.inflight_bytes, 64 * MIB);
    cr_assert_eq(options.storage.head_bytes_max, 256 * MIB);
    cr_assert_eq(options.storage.last_bytes, 64 * MIB);
}
#endif

Test(defaults, many_cores_do_not_outgrow_little_memory)
{
    parse(256, 64, 4, "", &options);
    cr_assert_eq(defaults_workers(&options, 64, 65536), 5);
    cr_assert_eq(defaults_workers(&options, 2, 65536), 2);
    cr_assert_eq(options.pool_threads, 1);
    cr_assert_eq(options.limits.queries, 4);
    cr_assert_eq(options.limits.inflight_bytes, budget_bytes(256 * MIB, BUDGET_INFLIGHT));
    cr_assert_leq(options.limits.connections, 128 * MIB / budget_connection_bytes(&options));
}

Test(defaults, connections_fit_the_open_files_of_any_site)
{
    parse(1536, 2, 4, "", &options);
    cr_assert_eq(defaults_connections(&options, 1024), 1024);
    cr_assert_gt(defaults_connections(&options, 20000), 15000);
    cr_assert_eq(defaults_connections(&options, UINT64_MAX), OPTIONS_CONNECTIONS_MAX);
    for (uint32_t nodes = 1; nodes <= OPTIONS_NODES_MAX; nodes++)
        cr_assert_leq(defaults_connections(&options, 2048),
                      open_files_divide(&options, nodes, 2048).connections);
}

Test(defaults, unequal_machines_agree_on_the_settings_that_are_compared)
{
    parse(48, 1, 4, "", &options);
    parse((unsigned)(BUDGET_LIMIT_MAX / MIB), 64, 4, "", &other);
    for (uint32_t setting = 0; setting < SHARED_SETTINGS; setting++)
        cr_assert_eq(shared_settings_value(&options, setting),
                     shared_settings_value(&other, setting));
    cr_assert_eq(options.storage.producers_max, other.storage.producers_max);
}
