# The simulator: the product's groups, guards, wire format, shared log and store through simulated
# faults.
add_executable(millrace-sim
    sim_check.c sim_client.c sim_clock.c sim_copies.c sim_disk.c sim_files.c sim_forget.c
    sim_leaders.c sim_leaders_trial.c sim_main.c sim_members.c sim_members_check.c
    sim_members_files.c sim_members_replica.c sim_members_site.c sim_net.c sim_node.c sim_order.c
    sim_rejoin.c sim_run.c sim_settings.c sim_store.c sim_sweep.c)
target_link_libraries(millrace-sim PRIVATE node_core replication storage test_support warnings)

# A test that any seeds must pass. The argument FIRST stands for SEED from the environment, or 1.
function(sim_search name program)
    list(JOIN ARGN " " arguments)
    string(REPLACE FIRST "\${SEED:-1}" arguments ${arguments})
    add_test(NAME sim.${name} COMMAND sh -c "exec \"$0\" ${arguments}" $<TARGET_FILE:${program}>)
    set_tests_properties(sim.${name} PROPERTIES LABELS "sim;search" TIMEOUT 600)
endfunction()

# These seeds find nothing. An optimised build runs a hundred a second; others look at a tenth.
# SIM_PERCENT in the environment selects a share of them.
function(sim_test name seeds)
    if(SANITIZE OR NOT CMAKE_BUILD_TYPE STREQUAL RelWithDebInfo)
        math(EXPR seeds "${seeds} / 10")
    endif()
    sim_search(${name} millrace-sim --seeds FIRST "$((${seeds} * \${SIM_PERCENT:-100} / 100))" ${ARGN})
endfunction()

sim_test(default 1000)
sim_test(hot 1600 --hot)
sim_test(idle 300 --idle)
sim_test(idle_rejoin 200 --idle --rejoin)
sim_test(paced 150 --paced)
sim_test(paced_idle 100 --paced --idle --rejoin)
sim_test(store 400 --store)
sim_test(rejoin 2000 --rejoin)
sim_test(rejoin_store 400 --rejoin --store)
sim_test(days 100 --days --rejoin)
sim_test(disks 300 --disks)
sim_test(settings 200 --settings)
sim_test(files 100 --files --rejoin)
sim_test(copies 300 --copies)
sim_test(leaders 100 --leaders)
sim_test(members 1200 --members)

# The simulator itself: without RULE, it has to report `finding`. Takes RULE:SEED..., and RULE is
# appended to `options`. The search starts at a seed that is known to find it, and ends at the first
# finding. If a change makes such a test slow, put the seed that it prints here.
function(sim_finds name options finding)
    if(SANITIZE) # What a seed finds is the same in each build.
        return()
    endif()
    separate_arguments(options)
    foreach(pair ${ARGN})
        string(REPLACE ":" ";" pair ${pair})
        list(POP_FRONT pair rule seed)
        add_test(NAME sim.${name}_without_${rule}
            COMMAND millrace-sim --seeds ${seed} 8000 --jobs 1 --stop ${options} ${rule})
        set_tests_properties(sim.${name}_without_${rule} PROPERTIES
            LABELS sim TIMEOUT 600 PASS_REGULAR_EXPRESSION "${finding}")
    endforeach()
endfunction()

set(any ": [1-9][0-9]* findings")
sim_finds(guards --guards-off "${any}" COMMIT:1)
sim_finds(clock --clock-off "CLOCK: " MEDIAN:1 WRITTEN:1 FRESH:1 SLEPT:1 RAN:1)
sim_finds(files --files-off "Too many open files|FILES: " CODE:1 WAIT:1 CACHE:1)
sim_finds(disks --disks-off "DISKS: " LEAVE:7 SHY:64 COMPARE:3 HOLD:63 PROBE:43 FIT:2 ORDERS:11
    RESERVE:5 REFUSE:26 BACKLOG:62)
sim_finds(charter --charter-off "${any}" NODES:16 SHARDS:11 PRODUCERS:1 START:9 LEARN:18 PEERS:1)
sim_finds(witness --witness-off "${any}" OLD:1 POSITION:1 REMEMBER:7 GRACE:1 FORK:7 LAST:7
    GENERATION:1)
sim_finds(leaders --leaders-off "LEADERS: " DECLINE:12 GATHER:1 UNWELL:11 PROBATION:3 INVITE:8
    STALL:92)
sim_finds(members "--members --guards-off" "${any}" SELF:2 QUORUM:138 SLOT:19 FOUNDER:1 EXPIRE:1
    DEAD:62 SOLE:245 SPLIT:1 VOTE:1 LEARNER:14725)
sim_finds(members "--members-off SEAL --guards-off" "${any}" ALONE:21)
sim_finds(members --members-off "${any}" ADMIT:1 LOST:3 EARLY:725 SURPLUS:3083 TAIL:2556 DROP:1
    REPORT:906 LIST:13 CONFIRM:19 FENCE:2651 MANAGE:161 VERIFY:5)

# The sender of an uplink against models of a site and a center. Each safeguard must be missed.
add_executable(millrace-uplink-sim uplink/model_center.c uplink/model_main.c uplink/model_site.c)
target_link_libraries(millrace-uplink-sim PRIVATE uplink_core warnings)
set(uplink_seeds 300)
if(SANITIZE)
    set(uplink_seeds 40)
endif()
sim_search(uplink millrace-uplink-sim FIRST ${uplink_seeds})
foreach(rule fence removed-rows delete-once journal)
    if(SANITIZE)
        break()
    endif()
    add_test(NAME sim.uplink_without_${rule} COMMAND millrace-uplink-sim 1 80 --without-${rule})
    set_tests_properties(sim.uplink_without_${rule} PROPERTIES
        LABELS sim TIMEOUT 600 PASS_REGULAR_EXPRESSION "${any}")
endforeach()

# The identities of sites and centers, likewise.
add_executable(millrace-identity-sim uplink/identity_main.c)
target_link_libraries(millrace-identity-sim PRIVATE uplink_core warnings)
sim_search(identity millrace-identity-sim FIRST ${uplink_seeds})
add_test(NAME sim.identity_open_claim COMMAND millrace-identity-sim 1 1 --open-claim)
set_tests_properties(sim.identity_open_claim PROPERTIES LABELS sim TIMEOUT 600)
foreach(rule history cycles)
    add_test(NAME sim.identity_without_${rule} COMMAND millrace-identity-sim 1 30 --without-${rule})
    set_tests_properties(sim.identity_without_${rule} PROPERTIES
        LABELS sim TIMEOUT 600 PASS_REGULAR_EXPRESSION "${any}")
endforeach()

add_custom_target(simulators DEPENDS millrace-sim millrace-uplink-sim millrace-identity-sim)
