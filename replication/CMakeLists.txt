# replication: the shared log, Raft groups, the links between nodes. <raft.h> stays in raft/.
add_folders(replication log raft restart link)
target_compile_definitions(replication PRIVATE MILLRACE_VERSION_TEXT="${PROJECT_VERSION}")
target_link_libraries(replication PUBLIC block base wire PkgConfig::UV PRIVATE ${RAFT_STATIC})
target_include_directories(replication SYSTEM PUBLIC ${RAFT_INCLUDE_DIRS})
