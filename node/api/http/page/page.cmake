# Embeds the web UI, with uPlot, into node_core.
find_path(UPLOT_DIR uPlot.iife.min.js PATHS ${DEPS_DIR}/share/uplot
    NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH)
set(uplot_remedy "Install npm and run tests/support/install_deps.sh build, or unpack the npm "
    "package uplot and set UPLOT_DIR to its folder dist.")
if(UPLOT_DIR)
    set(uplot_files ${UPLOT_DIR}/uPlot.iife.min.js ${UPLOT_DIR}/uPlot.min.css)
elseif(REQUIRE_CHARTS)
    message(FATAL_ERROR "The web UI's charts need uPlot. " ${uplot_remedy})
else()
    message(WARNING "The web UI will have no charts, since uPlot is missing. " ${uplot_remedy})
endif()

file(GLOB page_files CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/*)
add_custom_command(OUTPUT http_page_text.c
    COMMAND ${CMAKE_COMMAND} -DOUT=${CMAKE_CURRENT_BINARY_DIR}/http_page_text.c
        -DUPLOT_DIR=${UPLOT_DIR} -P ${CMAKE_CURRENT_LIST_DIR}/embed.cmake
    DEPENDS ${page_files} ${uplot_files}
    VERBATIM)
target_sources(node_core PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/http_page_text.c)
