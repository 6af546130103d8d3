# millrace::millrace for a project that takes this one in with FetchContent: the static library,
# built apart when the project is built, with the project's compiler and build type.
include(ExternalProject)

find_package(Threads REQUIRED GLOBAL)
find_package(PkgConfig REQUIRED)
pkg_check_modules(MILLRACE_NEEDS REQUIRED IMPORTED_TARGET GLOBAL
    libuv jansson libssl>=3.0 libcrypto)

set(library ${PROJECT_BINARY_DIR}/library/lib/libmillrace.a)
ExternalProject_Add(millrace_library
    PREFIX ${PROJECT_BINARY_DIR}/steps
    SOURCE_DIR ${PROJECT_SOURCE_DIR}
    BINARY_DIR ${PROJECT_BINARY_DIR}/library
    CMAKE_ARGS -DLIBRARY_ONLY=ON
        -DCMAKE_BUILD_TYPE=$<IF:$<BOOL:$<CONFIG>>,$<CONFIG>,RelWithDebInfo>
        -DCMAKE_C_COMPILER=${CMAKE_C_COMPILER} -DCMAKE_TOOLCHAIN_FILE=${CMAKE_TOOLCHAIN_FILE}
    BUILD_COMMAND ${CMAKE_COMMAND} --build <BINARY_DIR> --target millrace_static
    BUILD_ALWAYS ON # Only that build can tell whether another GIT_TAG has changed the source.
    BUILD_BYPRODUCTS ${library}
    INSTALL_COMMAND "")

add_library(millrace::millrace STATIC IMPORTED GLOBAL)
add_dependencies(millrace::millrace millrace_library)
set_target_properties(millrace::millrace PROPERTIES IMPORTED_LOCATION ${library})
target_include_directories(millrace::millrace INTERFACE ${PROJECT_SOURCE_DIR}/client)
target_link_libraries(millrace::millrace INTERFACE PkgConfig::MILLRACE_NEEDS Threads::Threads m)
