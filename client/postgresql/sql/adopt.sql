-- ---- The end of the update from version 1 ----

-- Record the tables that version 1 has imported. The site no longer lists one that is empty, so no refresh would.
INSERT INTO millrace._all_imported (server, policy, table_name, local, columns, has_view)
SELECT DISTINCT ON (srvname, table_name) srvname, '', table_name, relname, millrace._list_columns(ftrelid, NULL),
       view IS NULL OR millrace._foreign_table(view) IS NOT DISTINCT FROM ftrelid
FROM pg_foreign_server server JOIN pg_foreign_data_wrapper wrapper ON wrapper.oid = srvfdw
JOIN pg_foreign_table ON ftserver = server.oid
JOIN pg_class ON pg_class.oid = ftrelid AND relnamespace = to_regnamespace(quote_ident(srvname)),
millrace._option(srvoptions, 'schema') schema, millrace._find(schema, relname) view,
coalesce(millrace._option(ftoptions, 'name'), relname::text COLLATE "default") table_name
WHERE fdwname = 'millrace' AND schema IS NOT NULL
ORDER BY srvname, table_name, relnatts DESC, ftrelid;

-- Other roles got their privileges when a server showed only one retention policy. They must not see more unless the
-- owner asks for it.
INSERT INTO millrace._all_imported (server, policy, table_name, is_dropped)
SELECT srvname, '', '', true
FROM pg_foreign_server server JOIN pg_foreign_data_wrapper wrapper ON wrapper.oid = srvfdw
WHERE fdwname = 'millrace' AND EXISTS (SELECT FROM pg_user_mappings WHERE srvid = server.oid AND umuser <> srvowner);
