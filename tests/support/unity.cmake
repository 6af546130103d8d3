# Compiles the sources of the targets of add_folders() in groups, which unity.py chooses. That halves the
# time of a whole build, but an edit recompiles a whole group, so only the presets quick and quickstart use it.
#
# CMake's own UNITY_BUILD knows nothing of static names, and leaves out each source with options of its own.
find_program(UNITY_PYTHON python3 REQUIRED)

# Prints one line for each set of options that the target's sources have, as unity.py reads them.
function(unity_list target lists)
    get_target_property(sources ${target} SOURCES)
    list(FILTER sources INCLUDE REGEX "\\.c$")
    set(kinds "")
    foreach(source ${sources})
        get_source_file_property(generated ${source} TARGET_DIRECTORY ${target} GENERATED)
        get_source_file_property(macros ${source} TARGET_DIRECTORY ${target} COMPILE_DEFINITIONS)
        get_source_file_property(options ${source} TARGET_DIRECTORY ${target} COMPILE_OPTIONS)
        if(NOT generated AND NOT macros)
            string(MAKE_C_IDENTIFIER "${options}" kind)
            list(APPEND kinds ${kind})
            list(APPEND sources_${kind} ${source})
        endif()
    endforeach()
    list(REMOVE_DUPLICATES kinds)
    foreach(kind ${kinds})
        string(REPLACE NOTFOUND default name ${target}.${kind})
        file(APPEND ${lists} "${name};${sources_${kind}}\n")
    endforeach()
endfunction()

# Lets a group take the place of its sources, which are the remaining arguments.
function(unity_replace group first)
    cmake_path(GET group STEM target)
    get_source_file_property(options ${first} TARGET_DIRECTORY ${target} COMPILE_OPTIONS)
    set_property(SOURCE ${first} ${ARGN} TARGET_DIRECTORY ${target} PROPERTY HEADER_FILE_ONLY ON)
    target_sources(${target} PRIVATE ${group})
    if(options)
        set_property(SOURCE ${group} TARGET_DIRECTORY ${target} PROPERTY COMPILE_OPTIONS ${options})
    endif()
endfunction()

function(unity_build)
    set(out ${PROJECT_BINARY_DIR}/unity)
    file(WRITE ${out}/lists "")
    get_property(targets GLOBAL PROPERTY "targets of folders")
    foreach(target ${targets})
        unity_list(${target} ${out}/lists)
    endforeach()
    # Any edit may make two files of a group collide.
    get_property(files GLOBAL PROPERTY "files of folders")
    set(script ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/unity.py)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${script} ${files})
    execute_process(
        COMMAND ${UNITY_PYTHON} ${script} ${CMAKE_C_COMPILER} ${PROJECT_SOURCE_DIR} ${out} ${out}/lists
        OUTPUT_FILE ${out}/groups COMMAND_ERROR_IS_FATAL ANY)
    file(STRINGS ${out}/groups groups ENCODING UTF-8)
    foreach(group IN LISTS groups)
        unity_replace(${group})
    endforeach()
endfunction()
