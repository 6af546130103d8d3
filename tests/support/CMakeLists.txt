# What tests of several layers share. Linked by every unit test; what a test does not use is not
# pulled in, so entries and contents, which call the layers above base, cost others nothing.
add_library(test_support STATIC certs.c contents.c entries.c golden_columns.c mem_disk.c mem_file.c mem_names.c
    port.c promql_print.c query_rig.c scan_digest.c seed.c store_rig.c world.c world_answer.c)
target_link_libraries(test_support PUBLIC base PRIVATE warnings)
target_compile_definitions(test_support PRIVATE TESTS_DIR="${PROJECT_SOURCE_DIR}/tests")

# Programs that integration tests start.
add_executable(message_writer message_writer.c)
target_link_libraries(message_writer PRIVATE millrace_shared sanitizers warnings Threads::Threads)
add_dependencies(programs message_writer)

add_executable(crowd_driver crowd_driver.c)
target_link_libraries(crowd_driver PRIVATE warnings)
add_dependencies(programs crowd_driver)

add_executable(found_driver found_driver.c)
target_link_libraries(found_driver PRIVATE wire warnings)
add_dependencies(programs found_driver)

add_executable(target_driver target_driver.c)
target_link_libraries(target_driver PRIVATE remote_http warnings)
add_dependencies(programs target_driver)

add_executable(join_driver join_driver.c)
target_link_libraries(join_driver PRIVATE millrace_cli_core warnings)
add_dependencies(programs join_driver)

add_executable(opcua_server opcua_server.c)
target_compile_definitions(opcua_server PRIVATE _GNU_SOURCE)
target_link_libraries(opcua_server PRIVATE open62541 warnings)
add_dependencies(programs opcua_server)

# A site that client tests talk to.
add_library(fake_site STATIC fake_site.c fake_store.c)
target_link_libraries(fake_site PUBLIC wire block base PRIVATE warnings)
