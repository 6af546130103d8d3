#include <criterion/criterion.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "node/settings/budget.h"
#include "node/settings/options.h"

#define MIB UINT64_C(1048576)

static struct options options, again;

static void parse(unsigned limit_mib, unsigned shards, const char *more)
{
    char text[512];

    (void)snprintf(text, sizeof text,
                   "node: {id: 1, data_dir: d}\nmemory: {limit: %uMiB}\n"
                   "cluster: {id: a, shards: %u, nodes: [{id: 1, host: h}]}\n%s",
                   limit_mib, shards, more);
    cr_assert_eq(options_parse(&options, "text", text, strlen(text)), ERR_OK, "%s", err_detail());
}

Test(budget, all_together_leave_memory_for_the_program)
{
    for (uint64_t limit = BUDGET_LIMIT_MIN; limit <= BUDGET_LIMIT_MAX; limit += limit / 3) {
        uint64_t sum = 0;

        for (enum budget budget = 0; budget < BUDGETS; budget++) {
            cr_assert_gt(budget_bytes(limit, budget), 0);
            sum += budget_bytes(limit, budget);
        }
        cr_assert_leq(sum, limit - limit / 16 - 12 * MIB);
    }
}

Test(budget, the_limit_wins_over_settings_and_lower_ones_stay)
{
    parse(256, 4, "storage: {head_bytes_max: 4GiB, seal_bytes: 256MiB, last_bytes: 1MiB}\n");
    cr_assert_lt(options.storage.head_bytes_max + options.storage.compact_memory +
                     options.limits.inflight_bytes + options.limits.query_bytes,
                 192 * MIB);
    cr_assert_eq(options.storage.last_bytes, MIB);
    cr_assert_geq(options.storage.series_max, 2000000);
}

Test(budget, the_seal_size_is_the_one_at_which_shards_seal)
{
    parse(1536, 4, "storage: {seal_bytes: 32MiB, head_bytes_max: 256MiB}\n");
    cr_assert_eq(options.storage.seal_bytes, 16 * MIB);
    parse(1536, 4, "storage: {head_bytes_max: 8MiB}\n");
    cr_assert_eq(options.storage.seal_bytes, MIB / 2);
    parse(256, 4, "");
    cr_assert_eq(options.storage.seal_bytes, options.storage.head_bytes_max / 4 / 2);
    parse(48, 4, "");
    cr_assert_eq(options.storage.seal_bytes, budget_bytes(48 * MIB, BUDGET_HEADS) / 4 / 2);
}

Test(budget, workers_do_not_depend_on_the_shards)
{
    parse(256, 4, "workers: 64\n");
    cr_assert_eq(options.workers, 64);
}

Test(budget, what_is_set_aside_for_connections_is_taken_from_the_others)
{
    parse(341 - 260, 4, "");
    again = options;
    parse(341, 4, "");
    options.memory.connections = 260 * MIB;
    options.limits.connections = 100000;
    budget_apply(&options);
    cr_assert_gt(options.limits.connections, 260 * 128);
    cr_assert_geq(3 * options.limits.connections, 100000);
    cr_assert_eq(options.storage.head_bytes_max, again.storage.head_bytes_max);
    cr_assert_eq(options.limits.inflight_bytes, again.limits.inflight_bytes);
    options.memory.connections = 1024 * MIB;
    budget_apply(&options);
    cr_assert_eq(budget_divided(&options), BUDGET_LIMIT_MIN);
}

Test(budget, connections_take_up_to_half_and_the_other_budgets_shrink)
{
    for (uint64_t mib = 48; mib <= 1536; mib += 8) {
        uint64_t most, each;

        parse((unsigned)mib, 4, "");
        each = budget_connection_bytes(&options);
        most = budget_connections_max(&options) / each;
        cr_assert_leq(most * each, mib * MIB / 2);
        cr_assert(mib < 144 || most == mib * MIB / 2 / each, "%" PRIu64 " MiB", mib);
        cr_assert_eq(budget_available(&options, 100), mib * MIB);
        cr_assert_eq(budget_available(&options, UINT32_MAX), BUDGET_LIMIT_MIN);
        for (uint64_t open = 0; open <= most; open += most / 8)
            cr_assert_leq(budget_available(&options, open) + open * each,
                          mib * MIB + budget_bytes(mib * MIB, BUDGET_CONNECTIONS));
    }
}

Test(budget, mqtt_packets_grow_with_memory)
{
    parse(48, 4, "");
    cr_assert_eq(options.mqtt.packet_bytes, 1 << 20);
    parse(256, 4, "");
    cr_assert_gt(options.mqtt.packet_bytes, 2 << 20);
    cr_assert_eq(options.mqtt.packet_bytes, options.limits.inflight_bytes / 4);
    parse(1536, 4, "");
    cr_assert_eq(options.mqtt.packet_bytes, 16 << 20);
    parse(1536, 4, "limits: {line_bytes: 4KiB}\n");
    cr_assert_eq(options.mqtt.packet_bytes, 4096);
    parse(1536, 4, "limits: {line_bytes: 4KiB}\nmqtt: {packet_bytes: 2MiB}\n");
    cr_assert_eq(options.mqtt.packet_bytes, 2 << 20);
}

Test(budget, what_is_in_force_can_be_loaded_and_stays)
{
    const uint64_t most_mib = BUDGET_LIMIT_MAX >> 20;

    for (unsigned limit_mib = 48; limit_mib < 4096 && limit_mib <= most_mib;
         limit_mib += limit_mib / 2) {
        for (unsigned shards = 1; shards <= 1024; shards *= 4) {
            char *text;
            size_t size;
            FILE *out = open_memstream(&text, &size);

            parse(limit_mib, shards, "limits: {line_bytes: 1MiB}\n");
            cr_assert_eq(options_print(&options, out), ERR_OK);
            cr_assert_eq(fclose(out), 0);
            cr_assert_eq(options_parse(&again, "printed", text, size), ERR_OK, "%s", err_detail());
            cr_assert_not(again.storage.seal_bytes_derived, "a printed value counts as given");
            again.storage.seal_bytes_derived = options.storage.seal_bytes_derived;
            cr_assert_arr_eq(&options.storage, &again.storage, sizeof options.storage);
            cr_assert_arr_eq(&options.limits, &again.limits, sizeof options.limits);
            free(text);
        }
    }
}
