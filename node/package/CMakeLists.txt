# What is installed beside the library, and packages of all of it.
#
#   cmake --install build/release          all that was built, below /usr/local
#   cmake --workflow --preset package      .deb packages and a tar archive, in build/packages/
#   node/package/build.sh                  the same for amd64 and arm64
#
# A component is a package. client/CMakeLists.txt installs those of the library. The same source
# gives the same bytes: the time in all files is that of the changelog's newest entry.

include(GNUInstallDirs)

# Who builds only the library can still install it: programs are optional.
install(TARGETS millraced millrace_cli OPTIONAL COMPONENT daemon)
install(TARGETS millrace-loadgen OPTIONAL COMPONENT loadgen)
if(GATEWAY)
    install(TARGETS millrace-gateway OPTIONAL COMPONENT gateway)
endif()
install(FILES gateway/sysusers.conf DESTINATION lib/sysusers.d RENAME millrace-gateway.conf
    COMPONENT gateway)
install(FILES sysusers.conf DESTINATION lib/sysusers.d RENAME millrace.conf COMPONENT daemon)
install(FILES tmpfiles.conf DESTINATION lib/tmpfiles.d RENAME millrace.conf COMPONENT daemon)
install(FILES millrace-sql-refresh.service millrace-sql-refresh.timer
    millrace-scheduled-backup.service millrace-scheduled-backup.timer
    DESTINATION lib/systemd/system COMPONENT daemon)
install(PROGRAMS first-certs.sh DESTINATION share/millrace COMPONENT daemon)

# Many sites have no link, so the manual is installed with the programs.
install(DIRECTORY ${PROJECT_SOURCE_DIR}/docs DESTINATION share/doc/millrace COMPONENT daemon
    PATTERN *.py EXCLUDE PATTERN __pycache__ EXCLUDE PATTERN CMakeLists.txt EXCLUDE)
# The manual links to these files, so they keep their places beside it.
foreach(file CHANGELOG.md SECURITY.md ansible/CHANGELOG.md ansible/README.md client/python/README.md
        node/package/helm/README.md node/rollups/README.md client/millrace.h client/millrace_arrow.h
        client/millrace_changes.h client/millrace_messages.h ansible/roles/observe/files/alerts.yml
        ansible/roles/observe/files/dashboard.json)
    cmake_path(GET file PARENT_PATH folder)
    install(FILES ${PROJECT_SOURCE_DIR}/${file} DESTINATION share/doc/millrace/${folder}
        COMPONENT daemon)
endforeach()
install(FILES ${PROJECT_SOURCE_DIR}/docs/example.c ${PROJECT_SOURCE_DIR}/docs/example_report.c
    ${PROJECT_SOURCE_DIR}/docs/example.rs
    DESTINATION share/doc/libmillrace-dev/examples COMPONENT development)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
set(man ${CMAKE_CURRENT_BINARY_DIR}/man)
execute_process(COMMAND ${Python3_EXECUTABLE} ${PROJECT_SOURCE_DIR}/docs/man_pages.py ${man}
    COMMAND_ERROR_IS_FATAL ANY)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS
    ${PROJECT_SOURCE_DIR}/docs/reference/cli.md ${PROJECT_SOURCE_DIR}/docs/reference/settings.md)
install(FILES ${man}/millrace.1.gz DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT daemon)
install(FILES ${man}/millraced.8.gz DESTINATION ${CMAKE_INSTALL_MANDIR}/man8 COMPONENT daemon)
install(FILES ${man}/millraced.yaml.5.gz DESTINATION ${CMAKE_INSTALL_MANDIR}/man5 COMPONENT daemon)
install(FILES ${man}/millrace-loadgen.1.gz
    DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT loadgen)
install(FILES ${man}/millrace-gateway.8.gz
    DESTINATION ${CMAKE_INSTALL_MANDIR}/man8 COMPONENT gateway)

# bash finds a completion by the name of the command. Where zsh looks is Debian's choice for /usr.
set(bash share/bash-completion/completions)
install(FILES completion.bash DESTINATION ${bash} RENAME millrace COMPONENT daemon)
install(FILES completion.bash DESTINATION ${bash} RENAME millraced COMPONENT daemon)
install(FILES completion.bash DESTINATION ${bash} RENAME millrace-loadgen COMPONENT loadgen)
set(zsh site-functions)
if(CMAKE_INSTALL_PREFIX STREQUAL /usr)
    set(zsh vendor-completions)
endif()
install(FILES completion.zsh DESTINATION share/zsh/${zsh} RENAME _millrace COMPONENT daemon)

# install_service(COMPONENT UNIT SETTINGS): the last two are templates for install.cmake.
function(install_service component unit settings)
    install(CODE "set(unit \"${CMAKE_CURRENT_SOURCE_DIR}/${unit}\")"
        CODE "set(settings \"${CMAKE_CURRENT_SOURCE_DIR}/${settings}\")"
        SCRIPT install.cmake COMPONENT ${component})
endfunction()

install_service(daemon millraced.service.in millraced.yaml.in)
install_service(gateway gateway/millrace-gateway.service.in gateway/gateway.yaml.in)

# ---- Packages -----------------------------------------------------------------------------------

find_program(DPKG_DEB dpkg-deb)
if(NOT DPKG_DEB OR NOT CMAKE_INSTALL_PREFIX STREQUAL /usr)
    return()
endif()

set(CPACK_PACKAGE_NAME millrace)
set(CPACK_SYSTEM_NAME linux-${CMAKE_SYSTEM_PROCESSOR}) # In the name of the tar archive.
set(CPACK_PACKAGE_VENDOR Millrace)
set(CPACK_PACKAGE_DIRECTORY ${PROJECT_SOURCE_DIR}/build/packages CACHE PATH "Where packages go")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_SET_DESTDIR ON) # For /etc.
set(CPACK_STRIP_FILES ON)
set(CPACK_COMPONENTS_ALL daemon library development loadgen gateway)
set(CPACK_PROJECT_CONFIG_FILE ${CMAKE_CURRENT_BINARY_DIR}/cpack.cmake)
set(CPACK_POST_BUILD_SCRIPTS ${CMAKE_CURRENT_SOURCE_DIR}/archive.cmake)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_COMPRESSION_TYPE xz)
set(CPACK_DEBIAN_PACKAGE_MAINTAINER "Millrace maintainers <maintainers@millrace.example>")
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)

# deb_package(COMPONENT NAME SECTION SUMMARY TEXT): of its own are a changelog and the licenses.
function(deb_package component name section summary text)
    string(TOUPPER ${component} upper)
    set(prefix CPACK_DEBIAN_${upper})
    set(${prefix}_PACKAGE_NAME ${name} PARENT_SCOPE)
    set(${prefix}_PACKAGE_SECTION ${section} PARENT_SCOPE)
    set(${prefix}_DESCRIPTION "${summary}\n${text}" PARENT_SCOPE)
    install(FILES ${CMAKE_CURRENT_BINARY_DIR}/changelog.gz debian/copyright
        DESTINATION share/doc/${name} COMPONENT ${component} EXCLUDE_FROM_ALL)
endfunction()

deb_package(daemon millrace database "Time-series database for edge sites"
"Millrace runs on three small machines. It ingests data from devices, gateways
and agents, replicates it with Raft, stores it compressed, and serves queries.
This package contains the node daemon and the command-line interface.")
deb_package(library libmillrace0 libs "Client library of the Millrace time-series database"
"C and C++ programs use this library to write and query rows and to administer
a site.")
deb_package(development libmillrace-dev libdevel
    "Client library of the Millrace time-series database: development files"
"This package contains the headers, the static library, and the pkg-config and
CMake files.")
deb_package(loadgen millrace-loadgen database "Load generator for the Millrace time-series database"
"This tool generates write load on a site, measures its performance, and
verifies the outcome of every row.")
deb_package(gateway millrace-gateway database
    "Device and uplink gateway for the Millrace time-series database"
"This service polls Modbus TCP and RTU devices, subscribes to OPC UA servers,
accepts CoAP messages, scrapes Prometheus targets, and stores their values in a
site. It also sends a site's rows to a center. If several machines run it, one
serves each TCP bus, server and uplink, and another takes over when that one
fails.")

if(TARGET millrace_python)
    list(APPEND CPACK_COMPONENTS_ALL python)
    deb_package(python python3-millrace python "Python client of the Millrace time-series database"
"This module writes rows, NumPy columns and data frames to a site. It returns
the results of InfluxQL and PromQL queries as pandas frames or Arrow streams.")
    set(CPACK_DEBIAN_PYTHON_PACKAGE_DEPENDS "python3 (>= 3.11~)")
    set(CPACK_DEBIAN_PYTHON_PACKAGE_SUGGESTS "python3-pandas, python3-pyarrow (>= 17)")
    set(CPACK_DEBIAN_PYTHON_PACKAGE_CONTROL_EXTRA
        ${CMAKE_CURRENT_SOURCE_DIR}/python/postinst ${CMAKE_CURRENT_SOURCE_DIR}/python/prerm)
else()
    message(WARNING "python3-millrace is left out: run tests/support/install_deps.sh package")
endif()

# It fits one major version of PostgreSQL, so each distribution needs a build of its own.
if(TARGET millrace_postgresql)
    list(APPEND CPACK_COMPONENTS_ALL postgresql)
    deb_package(postgresql postgresql-${POSTGRESQL_MAJOR}-millrace database
        "SQL for the Millrace time-series database, as a PostgreSQL extension"
"This foreign data wrapper reads the tables of a site, and lets it compute
filters and aggregates. The command `millrace sql` uses it to provide a psql
prompt, or a server for BI tools.")
    # The last two are for `millrace sql`, without which a node needs no Python.
    set(CPACK_DEBIAN_POSTGRESQL_PACKAGE_DEPENDS
        "postgresql-${POSTGRESQL_MAJOR}, openssl, python3 (>= 3.11~)")
else()
    message(WARNING "postgresql-NN-millrace is left out: it needs PostgreSQL's server headers")
endif()

set(CPACK_DEBIAN_DAEMON_PACKAGE_CONTROL_EXTRA
    ${CMAKE_CURRENT_SOURCE_DIR}/debian/conffiles
    ${CMAKE_CURRENT_SOURCE_DIR}/debian/config
    ${CMAKE_CURRENT_SOURCE_DIR}/debian/templates
    ${CMAKE_CURRENT_SOURCE_DIR}/debian/postinst
    ${CMAKE_CURRENT_SOURCE_DIR}/debian/prerm
    ${CMAKE_CURRENT_SOURCE_DIR}/debian/postrm)
# It is loaded at run time, so dpkg-shlibdeps does not see it. Debian 13 has the second name.
set(libcurl "libcurl4 (>= 7.87) | libcurl4t64")
set(CPACK_DEBIAN_DAEMON_PACKAGE_DEPENDS "${libcurl}, debconf (>= 0.5) | debconf-2.0, openssl, \
systemd | systemd-standalone-sysusers | systemd-sysusers, \
systemd | systemd-standalone-tmpfiles | systemd-tmpfiles")
# Not a dependency: a machine without a link has to be able to upgrade. Debian 13 has names such
# as US/Eastern in tzdata-legacy. Debian 12 has no such package, so apt skips it there.
set(CPACK_DEBIAN_DAEMON_PACKAGE_RECOMMENDS "tzdata, tzdata-legacy")
set(CPACK_DEBIAN_GATEWAY_PACKAGE_CONTROL_EXTRA
    ${CMAKE_CURRENT_SOURCE_DIR}/gateway/conffiles
    ${CMAKE_CURRENT_SOURCE_DIR}/gateway/postinst
    ${CMAKE_CURRENT_SOURCE_DIR}/gateway/prerm
    ${CMAKE_CURRENT_SOURCE_DIR}/gateway/postrm)
set(CPACK_DEBIAN_GATEWAY_PACKAGE_DEPENDS
    "${libcurl}, systemd | systemd-standalone-sysusers | systemd-sysusers")
set(CPACK_DEBIAN_GATEWAY_PACKAGE_RECOMMENDS "ca-certificates, tzdata, tzdata-legacy")
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS_POLICY >=)
set(CPACK_DEBIAN_LIBRARY_PACKAGE_CONTROL_EXTRA ${CMAKE_CURRENT_SOURCE_DIR}/debian/triggers)
install(FILES debian/libmillrace0.overrides DESTINATION share/lintian/overrides RENAME libmillrace0
    COMPONENT library EXCLUDE_FROM_ALL)
# The last two: on Debian 13, `pkg-config --static` names them for OpenSSL.
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_DEPENDS
    "libmillrace0 (= ${PROJECT_VERSION}), libjansson-dev, libssl-dev, libuv1-dev, libzstd-dev, zlib1g-dev")

# The script says why every package has it.
foreach(component ${CPACK_COMPONENTS_ALL})
    string(TOUPPER ${component} upper)
    list(APPEND CPACK_DEBIAN_${upper}_PACKAGE_CONTROL_EXTRA ${CMAKE_CURRENT_SOURCE_DIR}/debian/preinst)
endforeach()

# The newest entry names the version and the time.
set(changelog ${CMAKE_CURRENT_SOURCE_DIR}/debian/changelog)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${changelog})
foreach(field Version Timestamp)
    execute_process(COMMAND dpkg-parsechangelog -l ${changelog} -S ${field}
        OUTPUT_VARIABLE ${field} OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
endforeach()
if(NOT Version STREQUAL PROJECT_VERSION)
    message(FATAL_ERROR "${changelog} begins with ${Version}, but this is ${PROJECT_VERSION}")
endif()
execute_process(COMMAND gzip -9nc ${changelog} COMMAND_ERROR_IS_FATAL ANY
    OUTPUT_FILE ${CMAKE_CURRENT_BINARY_DIR}/changelog.gz)
file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/cpack.cmake "set(ENV{SOURCE_DATE_EPOCH} ${Timestamp})\n")

if(CMAKE_CROSSCOMPILING) # dpkg-shlibdeps looks at the libraries of the other architecture.
    set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS
        ${CMAKE_SYSROOT}/usr/lib/${CMAKE_LIBRARY_ARCHITECTURE})
    file(APPEND ${CMAKE_CURRENT_BINARY_DIR}/cpack.cmake
        "set(ENV{DEB_HOST_ARCH} ${CPACK_DEBIAN_PACKAGE_ARCHITECTURE})\n")
endif()

include(CPack)
