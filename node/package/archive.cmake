# CPack's tar archive has the builder as owner, and its files in the order of his disk. This packs it
# again without either, and with the licenses.
if(CPACK_GENERATOR STREQUAL TXZ)
    file(COPY ${CMAKE_CURRENT_LIST_DIR}/debian/copyright ${CMAKE_CURRENT_LIST_DIR}/../../LICENSE
        DESTINATION ${CPACK_TOPLEVEL_DIRECTORY}/${CPACK_PACKAGE_FILE_NAME}/usr/share/doc/millrace)
    execute_process(COMMAND tar --sort=name --owner=root:0 --group=root:0 --mode=go=rX
        --mtime=@$ENV{SOURCE_DATE_EPOCH} -cJf ${CPACK_PACKAGE_FILES} ${CPACK_PACKAGE_FILE_NAME}
        WORKING_DIRECTORY ${CPACK_TOPLEVEL_DIRECTORY} COMMAND_ERROR_IS_FATAL ANY)
endif()
