# fuzz_NAME.c feeds one decoder with bytes from anybody; corpus/NAME holds its seeds, and what a
# fuzzer found once. Golden files are seeds, too: they are always of the formats of today.
#   preset fuzz (clang)  fuzz.NAME is a libFuzzer program; the test runs it for $FUZZ_SECONDS, or 10
#   all others           replay.c runs the seeds through it, with any compiler and sanitizer
set(golden ${CMAKE_CURRENT_BINARY_DIR}/golden)
file(GLOB_RECURSE golden_files CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/tests/golden/*)
add_custom_command(OUTPUT ${golden}/made
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/golden_seeds.py
            ${PROJECT_SOURCE_DIR}/tests/golden ${golden}
    COMMAND ${CMAKE_COMMAND} -E touch ${golden}/made
    DEPENDS golden_seeds.py ${golden_files} VERBATIM)
add_custom_target(golden_seeds DEPENDS ${golden}/made)

file(GLOB files CONFIGURE_DEPENDS fuzz_*.c)
add_custom_target(fuzzers)
foreach(file ${files})
    get_filename_component(name ${file} NAME_WE)
    string(REPLACE "fuzz_" "" name ${name})
    # A fuzzer without golden files has an empty folder of them: libFuzzer wants it to be there.
    file(MAKE_DIRECTORY ${golden}/${name})
    set(seeds ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name} ${golden}/${name})
    add_executable(fuzz.${name} ${file})
    link_what_it_includes(fuzz.${name} ${file})
    add_dependencies(fuzz.${name} golden_seeds)
    add_dependencies(fuzzers fuzz.${name})
    if(FUZZ)
        # New inputs go to the build tree; only what a person picks becomes a seed.
        set(found ${CMAKE_CURRENT_BINARY_DIR}/${name})
        file(MAKE_DIRECTORY ${found}/inputs)
        target_link_options(fuzz.${name} PRIVATE -fsanitize=fuzzer)
        add_test(NAME fuzz.${name}
            COMMAND sh -c [[exec "$0" -seed="${SEED:-1}" -max_total_time="${FUZZ_SECONDS:-10}" "$@"]]
                    $<TARGET_FILE:fuzz.${name}> -timeout=10 -rss_limit_mb=2048
                    -verbosity=0 -print_final_stats=1 -artifact_prefix=${found}/
                    ${found}/inputs ${seeds})
    else()
        target_sources(fuzz.${name} PRIVATE replay.c)
        add_test(NAME fuzz.${name} COMMAND fuzz.${name} ${seeds})
    endif()
    set_tests_properties(fuzz.${name} PROPERTIES LABELS fuzz TIMEOUT 300)
endforeach()
