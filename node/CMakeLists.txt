# node: the process. millraced is main.c on top of node_core.
include(http/llhttp.cmake)
add_rooms(node_core
    settings cluster rollup worker health repair/state replica meta shard routing query influxql/parse influxql/output
    influxql/plan influxql/run influxql/rollup influxql prometheus promql/parse promql/series promql/load promql/eval promql
    rules/template rules ingest decode http repair exec ruler mqtt status ports .)
target_compile_definitions(node_core PUBLIC MILLRACE_VERSION_TEXT="${PROJECT_VERSION}")
target_link_libraries(node_core
    PUBLIC replication storage mark_status payload wire block base PkgConfig::UV llhttp
    PRIVATE PkgConfig::YAML PkgConfig::ZLIB PkgConfig::JANSSON)
include(http/page/page.cmake)

add_executable(millraced main.c)
target_link_libraries(millraced PRIVATE node_core service allocator warnings)
