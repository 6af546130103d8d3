# bench_NAME.c measures one module, alone: bench.NAME [--json]. NAME_*.c are parts of it, meter.c of all. Never run by
# CTest: times are for people to compare, on a quiet machine, with a Release build. A debug build has them all, so
# that none is forgotten when what it measures changes.
pkg_check_modules(ZSTD IMPORTED_TARGET libzstd) # Only to compare with.
set(when_asked EXCLUDE_FROM_ALL)
if(CMAKE_BUILD_TYPE STREQUAL Debug AND NOT FUZZ)
    set(when_asked)
endif()
file(GLOB files CONFIGURE_DEPENDS bench_*.c)
foreach(file ${files})
    get_filename_component(name ${file} NAME_WE)
    string(REPLACE "bench_" "" name ${name})
    file(GLOB parts CONFIGURE_DEPENDS ${name}_*.c)
    add_executable(bench.${name} ${when_asked} ${file} ${parts} meter.c)
    target_link_libraries(bench.${name} PRIVATE warnings)
    if(NOT name STREQUAL catalog) # It gives memory back with malloc_trim().
        target_link_libraries(bench.${name} PRIVATE allocator)
    endif()
    foreach(target node_core replication millrace_core wire storage block base)
        if(TARGET ${target})
            target_link_libraries(bench.${name} PRIVATE ${target})
        endif()
    endforeach()
endforeach()
target_link_libraries(bench.log PRIVATE loadgen_core) # For its histogram.
target_link_libraries(bench.codec PRIVATE ${LZ4_STATIC})
if(ZSTD_FOUND)
    target_link_libraries(bench.codec PRIVATE PkgConfig::ZSTD)
    target_compile_definitions(bench.codec PRIVATE HAVE_ZSTD)
endif()
