# The simulator: the product's groups, guards, wire format, shared log and store through simulated
# faults.
add_executable(millrace-sim
    sim_check.c sim_client.c sim_clock.c sim_copies.c sim_main.c sim_net.c sim_node.c sim_order.c
    sim_disk.c sim_files.c sim_rejoin.c sim_run.c sim_settings.c sim_store.c)
target_link_libraries(millrace-sim PRIVATE node_core node_core replication storage test_support warnings)

# An optimised build runs a hundred clusters a second; others look at fewer.
set(SIM_SEEDS 200)
if(CMAKE_BUILD_TYPE STREQUAL RelWithDebInfo AND NOT SANITIZE)
    set(SIM_SEEDS 2000)
endif()
add_test(NAME sim.default COMMAND millrace-sim --seeds 1 ${SIM_SEEDS})
add_test(NAME sim.hot COMMAND millrace-sim --seeds 1 ${SIM_SEEDS} --hot)
math(EXPR store_seeds "${SIM_SEEDS} / 4")
add_test(NAME sim.store COMMAND millrace-sim --seeds 1 ${store_seeds} --store)
add_test(NAME sim.rejoin COMMAND millrace-sim --seeds 1 ${SIM_SEEDS} --rejoin)
add_test(NAME sim.rejoin_store COMMAND millrace-sim --seeds 1 ${store_seeds} --rejoin --store)
# The simulator itself: without a guard it must find something.
add_test(NAME sim.finds_faults COMMAND millrace-sim --seeds 1 100 --guards-off COMMIT)
set_tests_properties(sim.finds_faults PROPERTIES WILL_FAIL TRUE)
set_tests_properties(sim.default sim.hot sim.store sim.rejoin sim.rejoin_store sim.finds_faults PROPERTIES
    LABELS sim TIMEOUT 600)

# Disks, and for each of their rules a seed that misses it.
add_test(NAME sim.disks COMMAND millrace-sim --seeds 1 ${store_seeds} --disks)
set_tests_properties(sim.disks PROPERTIES LABELS sim TIMEOUT 600)
foreach(pair LEAVE:7 SHY:64 COMPARE:3 HOLD:7 PROBE:57 FIT:2
        ORDERS:11 RESERVE:60 REFUSE:5 BACKLOG:62)
    string(REPLACE ":" ";" pair ${pair})
    list(POP_FRONT pair rule seed)
    add_test(NAME sim.disks_without_${rule} COMMAND millrace-sim --seeds ${seed} 1 --disks-off ${rule})
    set_tests_properties(sim.disks_without_${rule} PROPERTIES
        LABELS sim TIMEOUT 600 PASS_REGULAR_EXPRESSION "DISKS: ")
endforeach()

add_test(NAME sim.settings COMMAND millrace-sim --seeds 1 ${store_seeds} --settings)
set_tests_properties(sim.settings PROPERTIES LABELS sim TIMEOUT 600)
set(charter_rules NODES SHARDS PRODUCERS START LEARN PEERS)
set(charter_seeds 16 4 1 4 18 1)
foreach(rule seed IN ZIP_LISTS charter_rules charter_seeds)
    add_test(NAME sim.charter_off.${rule} COMMAND millrace-sim --seeds ${seed} 12 --charter-off ${rule})
    set_tests_properties(sim.charter_off.${rule} PROPERTIES
        LABELS sim TIMEOUT 600 PASS_REGULAR_EXPRESSION ": [1-9][0-9]* findings")
endforeach()

add_test(NAME sim.files COMMAND millrace-sim --seeds 1 20 --files --rejoin)
set_tests_properties(sim.files PROPERTIES LABELS sim TIMEOUT 600)
foreach(rule CODE WAIT CACHE)
    add_test(NAME sim.files_without_${rule} COMMAND millrace-sim --seeds 1 6 --files-off ${rule})
    set_tests_properties(sim.files_without_${rule} PROPERTIES
        LABELS sim TIMEOUT 600 PASS_REGULAR_EXPRESSION "Too many open files|FILES: ")
endforeach()
foreach(rule MEDIAN WRITTEN FRESH SLEPT RAN)
    add_test(NAME sim.clock_without_${rule} COMMAND millrace-sim --seeds 1 20 --clock-off ${rule})
    set_tests_properties(sim.clock_without_${rule} PROPERTIES LABELS sim PASS_REGULAR_EXPRESSION "CLOCK: ")
endforeach()

add_test(NAME sim.copies COMMAND millrace-sim --seeds 1 ${store_seeds} --copies)
set_tests_properties(sim.copies PROPERTIES LABELS sim TIMEOUT 600)
