# storage: one shard's state machine, on disk and in memory, and what it is made of.
add_folders(base base text disk)
target_compile_definitions(base PUBLIC _GNU_SOURCE)
if(CMAKE_SIZEOF_VOID_P EQUAL 4) # Files above 2 GiB and dates after 2038. The public API has neither type.
    target_compile_definitions(base PUBLIC _FILE_OFFSET_BITS=64 _TIME_BITS=64)
endif()
# xxhash is used as a header only: nothing of it is linked.
target_include_directories(base PUBLIC ${PROJECT_SOURCE_DIR})
target_include_directories(base SYSTEM PRIVATE ${XXHASH_INCLUDE_DIRS})
target_link_libraries(base PUBLIC sanitizers Threads::Threads m)

if(SANITIZE OR FUZZ) # At -O1, the hash of keys makes a checked call of memcpy() for every word.
    set_source_files_properties(base/types.c PROPERTIES COMPILE_OPTIONS -O2)
endif()

add_folders(block codec block query)
target_link_libraries(block PUBLIC base PRIVATE ${LZ4_STATIC})

# The same numbers on every CPU: a fused multiply-add rounds otherwise than two instructions.
target_compile_options(block PRIVATE -ffp-contract=off)

# The loops over numbers, once for each level of CPU (storage/base/cpu.h).
set(levels scalar)
set(flags_scalar "")
if(CMAKE_SYSTEM_PROCESSOR MATCHES "^(x86_64|AMD64)$")
    list(APPEND levels avx2 avx512)
    set(flags_avx2 -mavx2 -mfma -mbmi -mbmi2 -mlzcnt)
    set(flags_avx512 ${flags_avx2} -mavx512f -mavx512dq -mavx512bw -mavx512vl
        -mavx512cd -mprefer-vector-width=512)
endif()
foreach(level ${levels})
    add_library(simd_${level} OBJECT codec/simd_kernels.c)
    target_compile_definitions(simd_${level} PRIVATE SIMD_TABLE=simd_kernels_${level})
    target_compile_options(simd_${level} PRIVATE -ffp-contract=off ${flags_${level}})
    target_link_libraries(simd_${level} PRIVATE base warnings)
    set_target_properties(simd_${level} PROPERTIES
        POSITION_INDEPENDENT_CODE ON C_VISIBILITY_PRESET hidden) # As block: client/CMakeLists.txt.
    target_sources(block PRIVATE $<TARGET_OBJECTS:simd_${level}>)
endforeach()

if(NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
    foreach(level ${levels})
        target_compile_options(simd_${level} PRIVATE -O3)
    endforeach()
    set_source_files_properties(
        codec/column_int.c codec/column_int_read.c codec/column_float.c codec/column_time.c
        codec/column_grid.c
        codec/pack.c block/block_reader.c block/block_view.c aggregate/aggregate_sum.c
        range/range_fold.c range/range_function.c range/range_stream.c query/arith.c
        query/transform.c
        PROPERTIES COMPILE_OPTIONS -O3)
endif()

if(LIBRARY_ONLY)
    return()
endif()

# The only C++: the interface to RE2. It gets neither sanitizers nor link-time optimization, so any
# C++ compiler goes with any C compiler. RE2 is linked statically, since its shared library has
# another name in each release of Debian. What it needs in turn is Abseil, from Debian 13 on.
add_library(re2_interface STATIC catalog/pattern_re2.cc)
set_target_properties(re2_interface PROPERTIES
    CXX_STANDARD 17 POSITION_INDEPENDENT_CODE ON INTERPROCEDURAL_OPTIMIZATION OFF)
target_include_directories(re2_interface PRIVATE ${PROJECT_SOURCE_DIR})
target_include_directories(re2_interface SYSTEM PRIVATE ${RE2_INCLUDE_DIRS})
target_compile_options(re2_interface PRIVATE -Wall -Wextra $<$<BOOL:${WERROR}>:-Werror>
    ${RE2_CFLAGS_OTHER})
list(FILTER RE2_LINK_LIBRARIES EXCLUDE REGEX "/libre2\\.[^/]*$")
target_link_libraries(re2_interface PRIVATE ${RE2_LIBRARY} ${RE2_LINK_LIBRARIES} Threads::Threads)

add_folders(storage
    aggregate range catalog segment snapshot compaction last_values scan . verify split)
target_link_libraries(storage
    PUBLIC block base PRIVATE
    re2_interface PkgConfig::XXHASH PkgConfig::PCRE2 ${ROARING} ${LZ4_STATIC})
target_compile_options(storage PRIVATE -ffp-contract=off) # As block.

# The loops of row filters, also once for each level of CPU.
foreach(level ${levels})
    add_library(scan_simd_${level} OBJECT scan/scan_simd_kernels.c)
    target_compile_definitions(scan_simd_${level} PRIVATE SIMD_TABLE=scan_simd_kernels_${level})
    target_compile_options(scan_simd_${level} PRIVATE
        -ffp-contract=off ${flags_${level}} $<$<NOT:$<CONFIG:Debug>>:-O3>)
    target_link_libraries(scan_simd_${level} PRIVATE base warnings)
    target_sources(storage PRIVATE $<TARGET_OBJECTS:scan_simd_${level}>)
endforeach()
