/*
 * Fuzzes the reports and cutoffs that a peer sends. Whatever is accepted must be within its limits,
 * and a report must survive a round trip.
 */
#include <string.h>

#include "node/cluster/membership/leader_health.h"
#include "node/cluster/membership/reports_wire.h"
#include "storage/base/check.h"

enum { SHARDS = 12 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_report(const uint8_t *data, size_t size)
{
    struct node_report node;
    struct group_report report;
    struct bytes again = {0};
    struct reader rest;

    if (reports_wire_open(reader_on(data, size), SHARDS + 1, &node, &rest) != ERR_OK)
        return;
    reports_wire_put_node(&node, &again);
    for (uint32_t group; reports_wire_next_group(&rest, &group, &report);) {
        CHECK(group <= SHARDS);
        CHECK(report.voters != 0);
        reports_wire_put_group(group, &report, &again);
    }
    CHECK(again.size == size);
    CHECK(memcmp(again.data, data, size) == 0);
    bytes_fini(&again);
}

static void read_round_trips(const uint8_t *data, size_t size)
{
    static struct members members = {
        .count = 2, .list = {{.id = 1}, {.id = 2}}, .lock = PTHREAD_MUTEX_INITIALIZER};
    struct leader_facts facts = {.now_ms = 1000, .election_ms = 300, .meta_leader = 2};
    struct leader_health health = {0};
    struct leader_report report;
    struct bytes again = {0};

    if (leader_health_get_report(reader_on(data, size), &report) != ERR_OK)
        return;
    leader_health_put_report(&report, &again);
    CHECK(again.size == size);
    CHECK(memcmp(again.data, data, size) == 0);
    bytes_fini(&again);
    leader_health_receive(&health, &members, 2, &report, facts.now_ms);
    leader_health_assess(&health, &members, &facts);
    CHECK(health.own.cost_ms <= facts.election_ms);
}

static void read_cutoffs(const uint8_t *data, size_t size)
{
    struct report_cutoff cutoff;
    struct reader rest;
    uint32_t shard;

    if (reports_wire_open_cutoffs(reader_on(data, size), SHARDS, &shard, &rest) != ERR_OK)
        return;
    CHECK(shard < SHARDS);
    while (reports_wire_next_cutoff(&rest, &cutoff)) {
        CHECK(cutoff.database.size <= NAME_SIZE_MAX);
        CHECK((const uint8_t *)cutoff.database.data + cutoff.database.size <= data + size);
    }
    CHECK(reader_done(&rest));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    read_report(data, size);
    read_round_trips(data, size);
    read_cutoffs(data, size);
    return 0;
}
