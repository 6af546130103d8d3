# client: libmillrace and the command line program.
#
# millrace_core has everything, for tests and for programs of this repository. What is installed,
# libmillrace.so and libmillrace.a, exports millrace_* alone.
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)

# The native protocol, spoken by clients, nodes and the load generator, and the connections under it.
add_folders(wire common/formats common/protocol common/net)
target_link_libraries(wire PUBLIC block base PkgConfig::UV PkgConfig::OPENSSL PkgConfig::JANSSON)

add_folders(millrace_core . lib lib/arrow lib/changes)
target_compile_definitions(millrace_core PRIVATE MILLRACE_VERSION_TEXT="${PROJECT_VERSION}")
target_link_libraries(millrace_core
    PUBLIC wire block base PkgConfig::UV PkgConfig::JANSSON)

# The layers below go into a shared library too. Hidden, so that calls among them stay direct.
set_target_properties(base block wire millrace_core PROPERTIES
    POSITION_INDEPENDENT_CODE ON C_VISIBILITY_PRESET hidden)

# ---- What is installed --------------------------------------------------------------------------

# All layers in one object, in which everything but millrace_* is local: a program may have its own
# session_new() or lz4.
set(all ${CMAKE_CURRENT_BINARY_DIR}/millrace_all.o)
add_custom_command(OUTPUT ${all}
    COMMAND ${CMAKE_C_COMPILER} -r -nostdlib ${no_paths} -o ${all} -Wl,--whole-archive
            $<TARGET_FILE:millrace_core> -Wl,--no-whole-archive $<TARGET_FILE:wire>
            $<TARGET_FILE:block> $<TARGET_FILE:base> ${LZ4_STATIC}
    COMMAND ${CMAKE_OBJCOPY} --wildcard --keep-global-symbol=millrace_* ${all}
    DEPENDS millrace_core wire block base VERBATIM)
set_source_files_properties(${all} PROPERTIES EXTERNAL_OBJECT ON GENERATED ON)
add_custom_target(millrace_all DEPENDS ${all})

add_library(millrace_shared SHARED ${all})
set_target_properties(millrace_shared PROPERTIES
    VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR})
target_link_libraries(millrace_shared
    PRIVATE sanitizers PkgConfig::UV PkgConfig::JANSSON PkgConfig::OPENSSL Threads::Threads m)

add_library(millrace_static STATIC ${all})
target_link_libraries(millrace_static
    INTERFACE $<BUILD_INTERFACE:sanitizers> PkgConfig::UV PkgConfig::JANSSON PkgConfig::OPENSSL
              Threads::Threads m)

# The lookup of a host name can outlast its client, so dlclose() must not unmap the code.
target_link_options(millrace_shared PRIVATE -Wl,-z,nodelete)
target_link_options(millrace_static INTERFACE -Wl,-z,nodelete)

foreach(library millrace_shared millrace_static)
    add_dependencies(${library} millrace_all)
    set_target_properties(${library} PROPERTIES OUTPUT_NAME millrace LINKER_LANGUAGE C)
    target_include_directories(${library} INTERFACE
        $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}> $<INSTALL_INTERFACE:include>)
endforeach()

# The package may be moved: its paths start from where the file lies.
file(RELATIVE_PATH up /prefix/${CMAKE_INSTALL_LIBDIR}/pkgconfig /prefix)
configure_file(millrace.pc.in millrace.pc @ONLY)
configure_package_config_file(millrace-config.cmake.in millrace-config.cmake
    INSTALL_DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/millrace)
write_basic_package_version_file(millrace-config-version.cmake COMPATIBILITY SameMajorVersion)
install(TARGETS millrace_shared millrace_static EXPORT millrace-targets
    LIBRARY COMPONENT library NAMELINK_COMPONENT development ARCHIVE COMPONENT development)
install(EXPORT millrace-targets NAMESPACE millrace::
    DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/millrace COMPONENT development)
install(FILES millrace.h millrace_arrow.h millrace_changes.h
    millrace_messages.h TYPE INCLUDE COMPONENT development)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/millrace.pc
    DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT development)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/millrace-config.cmake
              ${CMAKE_CURRENT_BINARY_DIR}/millrace-config-version.cmake
    DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/millrace COMPONENT development)

if(LIBRARY_ONLY)
    return()
endif()

# Firmware compiles these sources itself. The target is for their tests.
add_folders(embedded embedded)
install(DIRECTORY embedded DESTINATION share/millrace COMPONENT development)

include(python/python.cmake)
include(postgresql/postgresql.cmake)

# ---- YAML files and device messages, for the node, the command line program and the gateway -----

add_folders(yaml_files common/yaml)
target_link_libraries(yaml_files PUBLIC base PRIVATE PkgConfig::YAML)

add_folders(payload common/payload)
target_link_libraries(payload PUBLIC yaml_files wire base PRIVATE m)

add_folders(uplink_document common/uplink)
target_link_libraries(uplink_document PUBLIC yaml_files wire base)

add_folders(monitoring_document common/monitoring)
target_link_libraries(monitoring_document PUBLIC yaml_files wire base PkgConfig::JANSSON)

# ---- The state of the meta group, for the node and the commands that read its files -------------

add_folders(meta_state common/meta)
target_link_libraries(meta_state PUBLIC wire block base)

# ---- The HTTP client, for the node and the gateway ----------------------------------------------

add_folders(http_transfer common/http)
target_include_directories(http_transfer SYSTEM PUBLIC ${CURL_INCLUDE_DIRS})
target_link_libraries(http_transfer PUBLIC wire base PRIVATE ${CMAKE_DL_LIBS})

# ---- The targets of uplinks, for the command line program and the gateway -----------------------

add_folders(remote uplink/target)
target_link_libraries(remote PUBLIC millrace_core)

# Their configuration, positions, verification and sender.
add_folders(uplink_core uplink uplink/send)
target_link_libraries(uplink_core
    PUBLIC remote millrace_core uplink_document monitoring_document yaml_files)

# ---- The command line program -------------------------------------------------------------------

# Its parts are a library for their tests.
add_folders(millrace_cli_core cli/read cli/common cli/output cli/data cli/rewrite cli/admin cli/site
    cli/sql)
target_link_libraries(millrace_cli_core
    PUBLIC millrace_core payload uplink_core monitoring_document PkgConfig::ZLIB)

# The commands that read a node's files. The library and the other commands know nothing of storage.
add_folders(millrace_cli_files cli/offline cli/setup)
target_link_libraries(millrace_cli_files PUBLIC millrace_cli_core meta_state storage PRIVATE replication)
if(COVERAGE) # Most of init and join runs in child processes, and _exit() would not write their counts.
    set_source_files_properties(cli/setup/cli_machine.c PROPERTIES COMPILE_DEFINITIONS _exit=exit)
endif()

add_executable(millrace_cli cli/cli_main.c)
set_target_properties(millrace_cli PROPERTIES OUTPUT_NAME millrace)
target_link_libraries(millrace_cli PRIVATE millrace_cli_files millrace_cli_core warnings)

# `millrace sql` finds its Python program relative to itself, in a build as in an installation.
file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/share/millrace)
file(CREATE_LINK ${CMAKE_CURRENT_SOURCE_DIR}/cli/sql ${PROJECT_BINARY_DIR}/share/millrace/sql SYMBOLIC)
install(DIRECTORY cli/sql DESTINATION share/millrace COMPONENT daemon
    FILES_MATCHING PATTERN *.py PATTERN __pycache__ EXCLUDE)

# ---- The gateway --------------------------------------------------------------------------------

if(GATEWAY)
    add_folders(remote_http uplink/target/http)
    target_link_libraries(remote_http PUBLIC remote http_transfer PRIVATE PkgConfig::ZLIB)

    add_folders(gateway_core gateway gateway/opcua gateway/scrape)
    target_link_libraries(gateway_core PUBLIC millrace_core payload uplink_core remote_http open62541
        PRIVATE PkgConfig::MODBUS PkgConfig::COAP PkgConfig::ZLIB)

    add_executable(millrace-gateway gateway/gateway_main.c)
    target_compile_definitions(millrace-gateway PRIVATE MILLRACE_VERSION_TEXT="${PROJECT_VERSION}")
    target_link_libraries(millrace-gateway PRIVATE gateway_core warnings)
    # The static open62541 sets up clients and servers in one file, which would bring in its server.
    target_link_options(millrace-gateway PRIVATE -Wl,--gc-sections)
endif()

# ---- The header, as a stranger's program sees it ------------------------------------------------

add_executable(example ${PROJECT_SOURCE_DIR}/docs/example.c)
target_link_libraries(example PRIVATE millrace_shared sanitizers warnings)
add_executable(example_report ${PROJECT_SOURCE_DIR}/docs/example_report.c)
target_link_libraries(example_report PRIVATE millrace_shared sanitizers warnings)
add_executable(example_static ${PROJECT_SOURCE_DIR}/docs/example.c)
target_link_libraries(example_static PRIVATE millrace_static warnings)

enable_testing()
find_program(CXX_COMPILER NAMES c++ g++ clang++)
if(CXX_COMPILER)
    add_test(NAME client.header_is_cxx
        COMMAND ${CXX_COMPILER} -std=c++11 -Wall -Wextra -Wpedantic -Werror -fsyntax-only -x c++
                ${CMAKE_CURRENT_SOURCE_DIR}/millrace_changes.h
                ${CMAKE_CURRENT_SOURCE_DIR}/millrace_arrow.h
                ${CMAKE_CURRENT_SOURCE_DIR}/millrace.h ${CMAKE_CURRENT_SOURCE_DIR}/millrace_messages.h)
    set_tests_properties(client.header_is_cxx PROPERTIES LABELS unit)
endif()

# A program of the first release, which was for 64-bit systems only. The second test shows that one
# more member in a struct is found.
if(CMAKE_SIZEOF_VOID_P EQUAL 4)
    return()
endif()
set(abi ${PROJECT_SOURCE_DIR}/tests/golden/abi_0.c)
add_executable(client.abi ${abi})
target_link_libraries(client.abi PRIVATE millrace_shared sanitizers warnings)
add_test(NAME client.abi COMMAND client.abi)
add_test(NAME client.abi.self_test
    COMMAND ${CMAKE_C_COMPILER} -fsyntax-only -I${CMAKE_CURRENT_SOURCE_DIR}
            -Dbytes_pending=bytes_pending,planted ${abi})
set_tests_properties(client.abi PROPERTIES LABELS unit)
set_tests_properties(client.abi.self_test PROPERTIES
    LABELS unit PASS_REGULAR_EXPRESSION "size of struct millrace_counts")
