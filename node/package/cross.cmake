# Cross-builds for ARCHITECTURE, which is arm64, armhf or riscv64, with the distribution's cross
# compiler and the libraries that sysroot.sh unpacks.
set(CMAKE_TRY_COMPILE_PLATFORM_VARIABLES ARCHITECTURE)
set(CMAKE_SYSTEM_NAME Linux)
if(ARCHITECTURE STREQUAL "arm64")
    set(CMAKE_SYSTEM_PROCESSOR aarch64)
    set(triplet aarch64-linux-gnu)
elseif(ARCHITECTURE STREQUAL "armhf")
    set(CMAKE_SYSTEM_PROCESSOR arm)
    set(triplet arm-linux-gnueabihf)
elseif(ARCHITECTURE STREQUAL "riscv64")
    set(CMAKE_SYSTEM_PROCESSOR riscv64)
    set(triplet riscv64-linux-gnu)
else()
    message(FATAL_ERROR "Cannot cross-build for the ARCHITECTURE \"${ARCHITECTURE}\". "
        "Set it to arm64, armhf or riscv64.")
endif()
set(CMAKE_C_COMPILER ${triplet}-gcc)
set(CMAKE_CXX_COMPILER ${triplet}-g++)
set(CPACK_DEBIAN_PACKAGE_ARCHITECTURE ${ARCHITECTURE})

cmake_path(SET CMAKE_SYSROOT NORMALIZE ${CMAKE_CURRENT_LIST_DIR}/../../build/sysroot-${ARCHITECTURE})
execute_process(COMMAND cmp -s ${CMAKE_CURRENT_LIST_DIR}/sysroot.sh ${CMAKE_SYSROOT}/sysroot.sh
    RESULT_VARIABLE outdated)
if(outdated)
    file(REMOVE_RECURSE ${CMAKE_SYSROOT})
    execute_process(COMMAND ${CMAKE_CURRENT_LIST_DIR}/sysroot.sh ${ARCHITECTURE} ${CMAKE_SYSROOT}
        COMMAND_ERROR_IS_FATAL ANY)
endif()

# The cross compiler has its own headers of libc, which may lack the sysroot's updates. A mix of both
# does not compile, so all of them have to come from the sysroot.
set(CMAKE_C_FLAGS_INIT
    "-isystem ${CMAKE_SYSROOT}/usr/include/${triplet} -isystem ${CMAKE_SYSROOT}/usr/include")
set(CMAKE_CXX_FLAGS_INIT ${CMAKE_C_FLAGS_INIT})

set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(ENV{PKG_CONFIG_SYSROOT_DIR} ${CMAKE_SYSROOT})
set(ENV{PKG_CONFIG_LIBDIR}
    ${CMAKE_SYSROOT}/usr/lib/${triplet}/pkgconfig:${CMAKE_SYSROOT}/usr/lib/pkgconfig)
