-- What refresh has imported. A table, view or column that is recorded here but missing was dropped by its owner, and
-- stays so. The rows hold names instead of OIDs, so that they survive pg_dump.
--
-- If a server's row with neither policy nor table says is_dropped, its other policies get schemas only on request.
CREATE TABLE millrace._all_imported (
    server name,
    policy text COLLATE "C",     -- '' for the server's own policy, which is usually the default.
    table_name text COLLATE "C", -- Its name in Millrace, or '' in the row of a policy itself.
    local name,                  -- The name of the foreign table, or of the policy's schema.
    columns jsonb,               -- Those that the foreign table has or had. Null: it has yet to be imported.
    digest int8,                 -- Of the columns in Millrace, unless the last refresh left something to do.
    has_view bool NOT NULL DEFAULT false, -- The view was created, even if it is gone now.
    is_dropped bool NOT NULL DEFAULT false,
    PRIMARY KEY (server, policy, table_name));
SELECT pg_catalog.pg_extension_config_dump('millrace._all_imported', '');
GRANT SELECT ON millrace._all_imported TO PUBLIC;

-- Any role may own a server. A privilege on the whole view, unlike those on columns, would also allow LOCK TABLE.
CREATE VIEW millrace._imported AS
    SELECT * FROM millrace._all_imported
    WHERE server = ANY (ARRAY(SELECT srvname FROM pg_foreign_server WHERE pg_has_role(srvowner, 'USAGE')))
    WITH CHECK OPTION;
GRANT SELECT, INSERT (server, policy, table_name), UPDATE (local, columns, digest, has_view, is_dropped)
    ON millrace._imported TO PUBLIC;

-- Let the next refresh add whatever these tables lack. A null stands for all policies or tables.
CREATE FUNCTION millrace._forget(of_server name, of_policy text, of_table text) RETURNS bool
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE millrace._imported SET columns = NULL, digest = NULL, has_view = false, is_dropped = false
    WHERE server = of_server AND policy = coalesce(of_policy, policy) AND table_name = coalesce(of_table, table_name)
      AND (of_policy, table_name) IS DISTINCT FROM ('', '');
    RETURN FOUND;
END $$;

