# The files that depend on the folder of the installation, which `cmake --install --prefix` chooses.
# `unit` and `settings` are the templates of one service.
set(config ${CMAKE_INSTALL_PREFIX}/etc/millrace)
if(CMAKE_INSTALL_PREFIX STREQUAL /usr)
    set(config /etc/millrace)
endif()

foreach(name unit settings)
    cmake_path(GET ${name} STEM LAST_ONLY ${name}_name)
endforeach()

configure_file(${unit} $ENV{DESTDIR}${CMAKE_INSTALL_PREFIX}/lib/systemd/system/${unit_name}
    @ONLY NO_SOURCE_PERMISSIONS)

# A configuration that is there already stays.
if(NOT EXISTS $ENV{DESTDIR}${config}/${settings_name})
    configure_file(${settings} $ENV{DESTDIR}${config}/${settings_name} @ONLY NO_SOURCE_PERMISSIONS)
endif()
