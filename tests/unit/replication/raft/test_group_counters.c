/* Raft indexes and terms pass their boundaries, in elections, replication and restarts. */
#include "tests/support/boundaries.h"
#include "tests/unit/replication/raft/solo.h"

static void install(struct rig_node *node, uint64_t index, uint64_t term)
{
    write_record(node, (struct log_record){.kind = LOG_TERM, .term = term});
    write_record(node, (struct log_record){.kind = LOG_INSTALL,
                                           .index = index,
                                           .term = term,
                                           .aux = 1,
                                           .payload = configuration_of(3)});
    node->sealed = index;
}

static void pass(uint64_t index, uint64_t term)
{
    struct rig *rig = rig_new(3, 3, 0);
    uint64_t leader;

    for (uint64_t id = 1; id <= 3; id++) {
        install(&rig->nodes[id], index - 2, term - 2);
        rig_start(rig, id);
    }
    leader = rig_elect(rig);
    rig_fill(rig, leader, 4);
    rig_kill(rig, leader);
    cr_assert_eq(rig_propose(rig, rig_elect(rig), "after"), ERR_OK);
    rig_start(rig, leader);
    rig_run(rig, 1000);
    for (uint64_t id = 1; id <= 3; id++) {
        cr_assert_eq(rig_applied(rig, id, "after"), 1);
        cr_assert_geq(rig_state(rig, id).term, term);
        cr_assert_gt(rig_state(rig, id).applied, index);
    }
    rig_free(rig);
}

Test(group_counters, indexes_and_terms_pass_every_boundary)
{
    for (unsigned i = 0; i < BOUNDARIES_64; i++) {
        pass(boundary(i), 10);
        pass(10, boundary(i));
    }
}

Test(group_counters, a_start_with_one_digit_too_many_for_libraft_is_refused)
{
    for (uint64_t extra = 0; extra <= 1; extra++) {
        struct rig *rig = rig_new(3, 3, 0);
        struct rig_node *node = &rig->nodes[1];
        uint64_t index = UINT64_C(9999999999999999) + extra, term = 1000000;

        install(node, index, term);
        write_entry(node, index + 1, term, GROUP_COMMAND, rig_payload("x"));
        node->waiting = true;
        rig_start(rig, 1);
        cr_assert_eq(group_start(node->group, index), extra ? ERR_LIMIT : ERR_OK);
        rig_free(rig);
    }
}
