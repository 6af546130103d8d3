# Takes the place of Criterion in a build whose tests run under an emulator.
add_library(cross_runner STATIC runner.c)
target_include_directories(cross_runner SYSTEM PUBLIC .)
target_compile_definitions(cross_runner PUBLIC EMULATED) # For tests of what qemu-user lacks.
target_link_libraries(cross_runner PRIVATE warnings)
add_library(PkgConfig::CRITERION ALIAS cross_runner)
set(CRITERION_FOUND ON PARENT_SCOPE)

add_executable(cross.runner runner_test.c)
target_link_libraries(cross.runner PRIVATE cross_runner warnings)
# It prints nothing, since the summary of check.sh would count its planted failures.
add_test(NAME cross.runner COMMAND sh -c "\"$@\" 2>&1 | grep -q 'Passing: 2 | Failing: 7'" sh
    ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:cross.runner>)
set_tests_properties(cross.runner PROPERTIES LABELS unit)
add_dependencies(programs cross.runner)

# Scripts that start the programs under the emulator, for the integration tests' MILLRACE_BIN.
list(JOIN CMAKE_CROSSCOMPILING_EMULATOR "' '" emulator)
foreach(program millraced millrace millrace-loadgen)
    file(GENERATE OUTPUT ${PROJECT_BINARY_DIR}/emulated/bin/${program}
        CONTENT "#!/bin/sh\nexec '${emulator}' '${PROJECT_BINARY_DIR}/bin/${program}' \"$@\"\n"
        FILE_PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE)
endforeach()
