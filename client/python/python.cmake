# The Python package, for the tests and for python3-millrace. setup.py builds it for pip.
# PYTHONPATH=build/PRESET/python imports it.
pkg_check_modules(PYTHON python3>=3.11)
if(NOT PYTHON_FOUND)
    return()
endif()

set(package ${PROJECT_BINARY_DIR}/python/millrace)
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/native/*.c)
file(GLOB_RECURSE modules CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_LIST_DIR}/millrace
    ${CMAKE_CURRENT_LIST_DIR}/millrace/*.py ${CMAKE_CURRENT_LIST_DIR}/millrace/*.pyi
    ${CMAKE_CURRENT_LIST_DIR}/millrace/py.typed)
foreach(module ${modules})
    cmake_path(GET module PARENT_PATH folder)
    file(MAKE_DIRECTORY ${package}/${folder})
    file(CREATE_LINK ${CMAKE_CURRENT_LIST_DIR}/millrace/${module} ${package}/${module} SYMBOLIC)
endforeach()

add_library(millrace_python MODULE ${sources})
set_target_properties(millrace_python PROPERTIES PREFIX "" OUTPUT_NAME _native SUFFIX .abi3.so
    LIBRARY_OUTPUT_DIRECTORY ${package} C_VISIBILITY_PRESET hidden)
target_include_directories(millrace_python PRIVATE ${PROJECT_SOURCE_DIR})
target_include_directories(millrace_python SYSTEM PRIVATE ${PYTHON_INCLUDE_DIRS})
target_link_libraries(millrace_python PRIVATE millrace_static warnings -Wl,--exclude-libs,ALL)

# Only for the Debian package: any other installation has its own place for modules, which pip knows.
set(site lib/python3/dist-packages)
file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/METADATA
    "Metadata-Version: 2.1\nName: millrace\nVersion: ${PROJECT_VERSION}\n")
install(TARGETS millrace_python DESTINATION ${site}/millrace COMPONENT python EXCLUDE_FROM_ALL)
foreach(module ${modules})
    cmake_path(GET module PARENT_PATH folder)
    install(FILES ${CMAKE_CURRENT_LIST_DIR}/millrace/${module} DESTINATION ${site}/millrace/${folder}
        COMPONENT python EXCLUDE_FROM_ALL)
endforeach()
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/METADATA
    DESTINATION ${site}/millrace-${PROJECT_VERSION}.dist-info COMPONENT python EXCLUDE_FROM_ALL)
