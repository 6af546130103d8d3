# The simulation of whole sites: a launcher, and a library that it preloads into every program.
# Neither has a sanitizer, whatever the programs have, and the library is optimized in all builds.
if(CMAKE_CROSSCOMPILING OR NOT CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
    return()
endif()

add_compile_options(-O2 "SHELL:-U _FORTIFY_SOURCE" -fno-lto -ftls-model=initial-exec)
add_compile_definitions(_GNU_SOURCE)
include_directories(${PROJECT_SOURCE_DIR})
set(CMAKE_C_VISIBILITY_PRESET hidden)
set(CMAKE_INTERPROCEDURAL_OPTIMIZATION OFF)
foreach(part core launcher library)
    file(GLOB ${part} CONFIGURE_DEPENDS runtime/${part}/*.c)
endforeach()

add_library(sitesim_core OBJECT ${core} ${PROJECT_SOURCE_DIR}/storage/base/rand.c)
set_target_properties(sitesim_core PROPERTIES POSITION_INDEPENDENT_CODE ON)
target_link_libraries(sitesim_core PRIVATE warnings)

add_executable(millrace-sitesim ${launcher})
target_link_libraries(millrace-sitesim PRIVATE sitesim_core warnings)

# The library stands beside the programs, so that MILLRACE_BIN finds it too.
add_library(sitesim SHARED ${library})
set_target_properties(sitesim PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
target_link_libraries(sitesim PRIVATE sitesim_core PkgConfig::OPENSSL warnings)
target_link_options(sitesim PRIVATE -Wl,-z,now,--as-needed)
add_dependencies(sitesim millrace-sitesim)
if(NOT UNITY) # The commands of the README do not use it.
    add_dependencies(programs sitesim)
endif()
