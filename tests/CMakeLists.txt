# A test is added by adding its file: tests/unit/FOLDER/test_MODULE.c becomes unit.FOLDER.MODULE and
# links the target of FOLDER; tests/stress/*_stress.c, tests/fuzz/fuzz_*.c, tests/bench/bench_*.c
# link the targets whose headers they include.
find_package(Python3 COMPONENTS Interpreter REQUIRED)

if(CMAKE_SIZEOF_VOID_P EQUAL 4) # Tests keep small 64-bit numbers in a size_t without casts.
    add_compile_options(-w)
endif()

# Hundreds of programs are linked here, and lld needs a third of the time. It is optional. Debian 12's
# mold is no faster, can hang, and at some program sizes writes a RELRO segment that cannot be loaded.
include(CheckLinkerFlag)
if(NOT CMAKE_CROSSCOMPILING AND NOT CMAKE_INTERPROCEDURAL_OPTIMIZATION)
    check_linker_flag(C -fuse-ld=lld HAVE_LLD)
    if(HAVE_LLD) # Ninja keeps the cores busy, and merging the strings of a test gains nothing.
        add_link_options(-fuse-ld=lld -Wl,--threads=1,-O0,--build-id=none)
        # Each test is a new process, which would relocate the data of all of UBSan's checks.
        add_link_options(-no-pie)
    endif()
endif()

# A test replaces a module by defining its functions. In a unity build, that module shares an object
# with others that the test needs, so the linker gets both definitions and takes the test's, which
# is first. An optimizer would bypass that, by inlining the module into the rest of its group.
if(UNITY)
    if(NOT CMAKE_BUILD_TYPE STREQUAL Debug OR SANITIZE OR FUZZ)
        message(FATAL_ERROR "The tests cannot use an optimized unity build: set BUILD_TESTING=OFF")
    endif()
    add_link_options(-Wl,--allow-multiple-definition)
endif()

add_subdirectory(support)
add_custom_target(unit_tests)

# The loader takes support/criterion_start.c for libgit2, because it has the name that Criterion asks
# for. It has its own folder, so that no other program finds it.
add_library(criterion_start INTERFACE)
execute_process(COMMAND ${CMAKE_OBJDUMP} -p ${CRITERION_LINK_LIBRARIES} OUTPUT_VARIABLE headers ERROR_QUIET)
if(headers MATCHES "NEEDED +libgit2[.]so[.]([0-9.]+)")
    add_library(git2_stub SHARED support/criterion_start.c)
    set_target_properties(git2_stub PROPERTIES OUTPUT_NAME git2 SOVERSION ${CMAKE_MATCH_1}
        LIBRARY_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/git2_stub)
    target_link_libraries(git2_stub PRIVATE warnings)
    target_link_libraries(criterion_start INTERFACE
        -Wl,--push-state,--no-as-needed git2_stub -Wl,--pop-state)
endif()
target_link_libraries(criterion_start INTERFACE PkgConfig::CRITERION)

# LeakSanitizer reports when a test's process exits. By then Criterion has counted the test as
# passed, and it exits with 0, so the report itself has to fail the test.
function(add_criterion_test name)
    target_link_libraries(${name} PRIVATE criterion_start)
    add_dependencies(unit_tests ${name})
    add_test(NAME ${name} COMMAND ${name})
    set_tests_properties(${name} PROPERTIES LABELS unit TIMEOUT 900 FAIL_REGULAR_EXPRESSION
        "ERROR: (Leak|Address)Sanitizer;LeakSanitizer has encountered;: runtime error: ")
endfunction()

# Links a program to the target of every folder whose headers it includes.
function(link_what_it_includes program file)
    file(STRINGS ${file} includes REGEX "^#include \"")
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
    target_link_libraries(${program} PRIVATE test_support warnings)
    foreach(include ${includes})
        string(REGEX REPLACE "^#include \"(.*)/.*$" "\\1" folder ${include})
        if(include MATCHES "tests/support/fake_site.h")
            target_link_libraries(${program} PRIVATE fake_site)
        elseif(NOT folder MATCHES "^tests|^#include")
            get_property(target GLOBAL PROPERTY "target of ${folder}")
            target_link_libraries(${program} PRIVATE ${target})
        endif()
    endforeach()
endfunction()

function(unit_test folder module)
    string(REPLACE "/" "." name unit.${folder}.${module})
    add_executable(${name} unit/${folder}/test_${module}.c)
    # Optimizing the assertions doubles the time to compile them.
    set_source_files_properties(unit/${folder}/test_${module}.c PROPERTIES
        COMPILE_OPTIONS "-O0;-U_FORTIFY_SOURCE")
    if(NOT CMAKE_CROSSCOMPILING_EMULATOR)
        target_compile_options(${name} PRIVATE -include tests/support/assertions.h)
    endif()
    link_what_it_includes(${name} ${CMAKE_CURRENT_SOURCE_DIR}/unit/${folder}/test_${module}.c)
    get_property(target GLOBAL PROPERTY "target of ${folder}")
    target_link_libraries(${name} PRIVATE ${target})
    target_compile_definitions(${name} PRIVATE
        GOLDEN_DIR="${PROJECT_SOURCE_DIR}/tests/golden" TESTS_DIR="${PROJECT_SOURCE_DIR}/tests")
    add_criterion_test(${name})
endfunction()

# Criterion's sandbox does not start under ThreadSanitizer; the stress programs do.
if(NOT SANITIZE MATCHES thread AND NOT FUZZ)
    file(GLOB_RECURSE files CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/unit unit/test_*.c)
    if(CMAKE_CROSSCOMPILING_EMULATOR) # The runner in cross/ has no parameterized tests.
        list(REMOVE_ITEM files node/query/influxql/test_golden.c)
    endif()
    foreach(file ${files})
        string(REGEX MATCH "^(.*)/test_(.*)\\.c$" file ${file})
        unit_test(${CMAKE_MATCH_1} ${CMAKE_MATCH_2})
    endforeach()
    target_link_libraries(unit.storage.text.encoding PRIVATE PkgConfig::JANSSON)
    target_link_libraries(unit.storage.text.quoted_text PRIVATE PkgConfig::JANSSON)
endif()

if(SANITIZE MATCHES address)
    add_executable(unit.leak.self_test support/leak_test.c)
    target_link_libraries(unit.leak.self_test PRIVATE sanitizers warnings)
    add_criterion_test(unit.leak.self_test)
    set_tests_properties(unit.leak.self_test PROPERTIES WILL_FAIL ON)
endif()

# The report goes to grep: summary.py would count the planted failures.
if(NOT SANITIZE MATCHES thread AND NOT FUZZ AND NOT CMAKE_CROSSCOMPILING_EMULATOR)
    add_executable(assertions_test support/assertions_test.c)
    target_link_libraries(assertions_test PRIVATE base warnings criterion_start)
    add_dependencies(unit_tests assertions_test)
    set(report "_test.c:26: .*one == 2 is false.*it is 1.*is .a., not .b..*Passing: 1 . Failing: 11 . Crashing: 0")
    add_test(NAME unit.assertions.self_test COMMAND sh -c
        "$<TARGET_FILE:assertions_test> --jobs 1 --color=never 2>&1 | grep -qzE '${report}'")
    set_tests_properties(unit.assertions.self_test PROPERTIES LABELS unit)
endif()

foreach(sub stress sim sitesim fuzz bench integration)
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${sub}/CMakeLists.txt)
        add_subdirectory(${sub})
    endif()
endforeach()

# The rules a script can see. Each check also shows that it can fail.
foreach(check layers tidy symbols format names words figures releases levels unity)
    set(script ${CMAKE_CURRENT_SOURCE_DIR}/check_${check}.py)
    add_test(NAME style.${check}
        COMMAND ${Python3_EXECUTABLE} ${script} ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
    add_test(NAME style.${check}.self_test COMMAND ${Python3_EXECUTABLE} ${script} --self-test)
    set_tests_properties(style.${check} style.${check}.self_test PROPERTIES
        LABELS style SKIP_RETURN_CODE 77)
endforeach()

add_test(NAME style.golden_seeds.self_test
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/fuzz/golden_seeds.py --self-test)
set_tests_properties(style.golden_seeds.self_test PROPERTIES LABELS style)
add_test(NAME style.summary.self_test
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/support/summary.py --self-test)
set_tests_properties(style.summary.self_test PROPERTIES LABELS style)

# The manual's reference has to be what the programs say of themselves.
set(reference ${PROJECT_SOURCE_DIR}/docs/reference.py)
add_test(NAME style.reference
    COMMAND ${Python3_EXECUTABLE} ${reference} ${PROJECT_BINARY_DIR}/bin --check)
add_test(NAME style.reference.self_test COMMAND ${Python3_EXECUTABLE} ${reference} --self-test)
set_tests_properties(style.reference style.reference.self_test PROPERTIES LABELS style)

# The allocator says so itself at the end of a program that is asked to, and what it was told.
if(NOT SANITIZE AND NOT FUZZ)
    foreach(program millraced millrace-loadgen)
        add_test(NAME allocator.${program} COMMAND ${program} --version)
        set_tests_properties(allocator.${program} PROPERTIES
            LABELS unit ENVIRONMENT MALLOC_CONF=stats_print:true
            PASS_REGULAR_EXPRESSION "End jemalloc statistics")
    endforeach()
    set_tests_properties(allocator.millraced PROPERTIES
        PASS_REGULAR_EXPRESSION "opt.background_thread: true")
endif()

add_test(NAME style.headers
    COMMAND ${CMAKE_COMMAND} --build ${PROJECT_BINARY_DIR}
            --target all_verify_interface_header_sets)
set_tests_properties(style.headers PROPERTIES LABELS style)
