# The files that depend on the folder of the installation, which `cmake --install --prefix` chooses.
set(config ${CMAKE_INSTALL_PREFIX}/etc/millrace)
if(CMAKE_INSTALL_PREFIX STREQUAL /usr)
    set(config /etc/millrace)
endif()

configure_file(${CMAKE_CURRENT_LIST_DIR}/millraced.service.in
    $ENV{DESTDIR}${CMAKE_INSTALL_PREFIX}/lib/systemd/system/millraced.service
    @ONLY NO_SOURCE_PERMISSIONS)

# A configuration that is there already stays.
if(NOT EXISTS $ENV{DESTDIR}${config}/millraced.yaml)
    configure_file(${CMAKE_CURRENT_LIST_DIR}/millraced.yaml.in
        $ENV{DESTDIR}${config}/millraced.yaml @ONLY NO_SOURCE_PERMISSIONS)
endif()
