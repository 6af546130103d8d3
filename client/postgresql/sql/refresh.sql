-- A server has a schema of the same name for its foreign tables, their home. Many tools do not list those, so each also
-- has a view in the schema that the server's option "schema" names. Each other retention policy gets such a pair of
-- schemas too. A refresh only ever adds to them.
--
-- A procedure with a SET clause cannot commit. So those that do have no search_path of their own, and must use neither
-- operators nor unqualified names.

CREATE PROCEDURE millrace._commit() LANGUAGE c AS 'MODULE_PATHNAME', 'millrace_sql_commit';

-- The servers that attach has created, and that the caller owns.
CREATE FUNCTION millrace._servers() RETURNS TABLE (server name, schema name, database text)
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RETURN QUERY SELECT srvname, millrace._option(srvoptions, 'schema')::name, millrace._option(srvoptions, 'database')
                 FROM pg_foreign_server JOIN pg_foreign_data_wrapper wrapper ON wrapper.oid = srvfdw
                 WHERE fdwname = 'millrace' AND millrace._option(srvoptions, 'schema') IS NOT NULL
                   AND pg_has_role(srvowner, 'USAGE')
                 ORDER BY 1;
    IF NOT FOUND THEN
        RAISE EXCEPTION 'role "%" has attached no Millrace database', current_user
            USING ERRCODE = 'undefined_object', HINT = 'Call millrace.attach first.';
    END IF;
END $$;

-- ---- The schemas of retention policies ----

CREATE FUNCTION millrace._home(schema name) RETURNS name
    LANGUAGE sql IMMUTABLE
    RETURN millrace._short_name('millrace_' || schema);

-- Whether the schemas that were named for a policy exist, and have not been attached by themselves since.
CREATE FUNCTION millrace._serves_policy(schema name) RETURNS bool
    LANGUAGE sql STABLE
    RETURN to_regnamespace(quote_ident(schema)) IS NOT NULL
       AND to_regnamespace(quote_ident(millrace._home(schema))) IS NOT NULL
       AND NOT EXISTS (SELECT FROM pg_foreign_server
                       WHERE srvname = millrace._home(schema) AND millrace._option(srvoptions, 'schema') IS NOT NULL);

-- Create a schema, unless it exists. Whoever may use `model`, and read its future tables, may do the same there.
CREATE PROCEDURE millrace._create_schema(schema name, model name)
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    statement text;
BEGIN
    IF to_regnamespace(quote_ident(schema)) IS NOT NULL THEN
        RETURN;
    END IF;
    EXECUTE format('CREATE SCHEMA %I', schema);
    FOR statement IN
        SELECT format('GRANT USAGE ON SCHEMA %I TO %s', schema, millrace._grantee(grantee))
        FROM pg_namespace, aclexplode(nspacl) WHERE nspname = model AND privilege_type = 'USAGE' AND grantee <> nspowner
        UNION ALL
        SELECT format('ALTER DEFAULT PRIVILEGES IN SCHEMA %I GRANT SELECT ON TABLES TO %s', schema,
                      millrace._grantee(grantee))
        FROM pg_default_acl, aclexplode(defaclacl)
        WHERE defaclnamespace = to_regnamespace(quote_ident(model)) AND defaclrole = quote_ident(current_user)::regrole
          AND defaclobjtype = 'r' AND privilege_type = 'SELECT'
    LOOP
        EXECUTE statement;
    END LOOP;
END $$;

-- Give a new policy its schemas. One that had a role's name would come first in that role's search path.
CREATE PROCEDURE millrace._add_policy(of_server name, raw_schema name, new_policy text)
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    wanted text := CASE raw_schema WHEN 'public' THEN new_policy ELSE raw_schema || '_' || new_policy END;
    schema name;
BEGIN
    INSERT INTO millrace._imported (server, policy, table_name) VALUES (of_server, new_policy, '')
        ON CONFLICT DO NOTHING;
    IF NOT FOUND THEN
        RETURN;
    END IF;
    LOOP
        schema := millrace._short_name(wanted);
        EXIT WHEN NOT starts_with(schema, 'pg_') AND NOT EXISTS (SELECT FROM pg_roles WHERE rolname = schema)
              AND NOT EXISTS (SELECT FROM pg_namespace WHERE nspname IN (schema, millrace._home(schema)))
              AND NOT EXISTS (SELECT FROM millrace._all_imported JOIN pg_foreign_server ON srvname = server
                              WHERE table_name = '' AND local = schema);
        wanted := 'policy_' || wanted;
    END LOOP;
    IF EXISTS (SELECT FROM millrace._imported WHERE (server, policy, table_name) = (of_server, '', '') AND is_dropped)
    THEN
        RAISE WARNING 'the retention policy "%" gets no schema, because other roles could read it', new_policy
            USING HINT = format('To show it to the roles that read %I, run CALL millrace.reimport(%L).', raw_schema,
                                schema);
    ELSE
        CALL millrace._create_schema(schema, raw_schema);
        CALL millrace._create_schema(millrace._home(schema), of_server);
    END IF;
    UPDATE millrace._imported SET local = schema WHERE (server, policy, table_name) = (of_server, new_policy, '');
EXCEPTION WHEN insufficient_privilege THEN
    RAISE WARNING 'the retention policy "%" has no schema: %', new_policy, SQLERRM;
END $$;

-- Where a server's tables belong, with its own policy first. `source` is the policy's name at the site. A policy whose
-- schemas were dropped is left out, and so is that for rejected messages.
CREATE FUNCTION millrace._places(of_server name)
    RETURNS TABLE (server name, policy text, source text, schema name, home name)
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    raw_schema name := (SELECT s.schema FROM millrace._servers() s WHERE s.server = of_server);
    is_default bool;
BEGIN
    server := of_server;
    FOR source, is_default IN
        SELECT * FROM millrace.influxql('SHOW RETENTION POLICIES', NULL, server) listed(name text, "default" bool)
        WHERE name !~ '(^|/)_rejected$' ORDER BY 2 DESC, name COLLATE "C"
    LOOP
        IF is_default THEN
            SELECT '', raw_schema, server INTO policy, schema, home;
            RETURN NEXT;
        ELSE
            CALL millrace._add_policy(server, raw_schema, source);
        END IF;
        -- A policy keeps its schemas when it becomes the default.
        RETURN QUERY SELECT of_server, source, source, local, millrace._home(local) FROM millrace._imported i
                     WHERE (i.server, i.policy, table_name) = (of_server, source, '') AND millrace._serves_policy(local);
    END LOOP;
END $$;

-- ---- Refreshing ----

-- The tables of a place whose columns in Millrace have changed, or whose foreign table is missing. The common case is
-- that there are none among thousands, so all but the digests is computed only for those that are found.
--
-- `candidate` is a foreign table that reads the table: one that was renamed or written by hand.
-- New tables are committed in batches, since each keeps its locks until then.
CREATE FUNCTION millrace._changed_tables(place record)
    RETURNS TABLE (table_name text, digest int8, columns jsonb, candidate name, ends_batch bool)
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_nestloop = off SET enable_mergejoin = off
    SET jit = off SET work_mem = '64MB' AS $$
#variable_conflict use_column
DECLARE
    params jsonb := jsonb_build_object('policy', jsonb_build_object('identifier', place.source));
    home oid := quote_ident(place.home)::regnamespace;
BEGIN
    RETURN QUERY
    WITH listed(table_name, name, type) AS MATERIALIZED (
        SELECT "table" COLLATE "C", "tagKey", 'tag'
        FROM millrace.influxql('SHOW TAG KEYS FROM $policy./.*/', params, place.server) tag("table" text, "tagKey" text)
        UNION ALL
        SELECT * FROM millrace.influxql('SHOW FIELD KEYS FROM $policy./.*/', params, place.server)
            field("table" text, "fieldKey" text, "fieldType" text)
    ), site AS (
        SELECT table_name, bit_xor(hashtextextended(name, hashtext(type))) AS digest
        FROM listed GROUP BY 1 HAVING bool_or(type <> 'tag')
    ), changed AS MATERIALIZED (
        SELECT table_name, site.digest
        FROM site LEFT JOIN (SELECT table_name, local, digest, is_dropped FROM millrace._imported
                             WHERE server = place.server AND policy = place.policy) state USING (table_name)
        LEFT JOIN pg_class ON relnamespace = home AND relkind = 'f' AND relname = state.local
        WHERE is_dropped IS NOT TRUE AND (site.digest IS DISTINCT FROM state.digest OR relname IS NULL)
    ), details AS (
        SELECT table_name, jsonb_agg(jsonb_build_object(
                   'kind', CASE type WHEN 'tag' THEN 'tag' ELSE 'field' END, 'name', name,
                   'type', CASE type WHEN 'float' THEN 'double precision' WHEN 'integer' THEN 'bigint'
                                     WHEN 'unsigned' THEN 'numeric' WHEN 'boolean' THEN 'boolean' ELSE 'text' END))
        FROM listed JOIN changed USING (table_name) GROUP BY 1
    ), candidates AS (
        SELECT coalesce(millrace._option(ftoptions, 'name'), relname::text) COLLATE "C" AS table_name,
               (array_agg(relname ORDER BY relnatts DESC, oid))[1] AS relname
        FROM pg_foreign_table JOIN pg_class ON oid = ftrelid
        WHERE relnamespace = home AND ftserver = (SELECT oid FROM pg_foreign_server WHERE srvname = place.server)
          AND coalesce(millrace._option(ftoptions, 'policy'), '') = place.policy
        GROUP BY 1)
    SELECT table_name, digest, jsonb_agg, relname, row_number() OVER (ORDER BY table_name) % 50 = 0
    FROM changed JOIN details USING (table_name) LEFT JOIN candidates USING (table_name)
    WHERE EXISTS (TABLE changed) ORDER BY table_name;
END $$;

CREATE PROCEDURE millrace._refresh_server(server name)
    LANGUAGE plpgsql AS $$
DECLARE
    place record;
    change record;
BEGIN
    FOR place IN SELECT * FROM millrace._places(server) LOOP
        FOR change IN SELECT * FROM millrace._changed_tables(place) LOOP
            IF millrace._refresh_table(place, change) OR change.ends_batch THEN
                CALL millrace._commit();
            END IF;
        END LOOP;
        CALL millrace._commit();
    END LOOP;
END $$;

CREATE PROCEDURE millrace.refresh()
    LANGUAGE plpgsql AS $$
DECLARE
    attached record;
BEGIN
    FOR attached IN SELECT * FROM millrace._servers() LOOP
        CALL millrace._refresh_server(attached.server);
    END LOOP;
END $$;
COMMENT ON PROCEDURE millrace.refresh IS 'Add the new tables, tags and fields of all attached databases';

-- Returns the server of the schema.
CREATE FUNCTION millrace._forget_drops(of_schema name, of_table text) RETURNS name
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    place record;
BEGIN
    SELECT * INTO place FROM (
        SELECT server, '' AS policy, schema AS raw_schema FROM millrace._servers() WHERE schema = of_schema
        UNION ALL
        SELECT server, policy, schema FROM millrace._servers() JOIN millrace._imported USING (server)
        WHERE table_name = '' AND local = of_schema) places;
    IF NOT FOUND THEN
        RAISE EXCEPTION 'schema "%" is not one that you have attached', of_schema USING ERRCODE = 'undefined_object';
    END IF;
    IF NOT millrace._forget(place.server, place.policy, of_table) AND of_table IS NOT NULL THEN
        RAISE EXCEPTION 'schema "%" has never had the table "%"', of_schema, of_table USING ERRCODE = 'undefined_table';
    END IF;
    IF place.policy <> '' THEN
        CALL millrace._create_schema(of_schema, place.raw_schema);
        CALL millrace._create_schema(millrace._home(of_schema), place.server);
    END IF;
    RETURN place.server;
END $$;

CREATE PROCEDURE millrace.reimport(schema name, "table" text DEFAULT NULL)
    LANGUAGE plpgsql AS $$
BEGIN
    CALL millrace._refresh_server(millrace._forget_drops(schema, "table"));
END $$;
COMMENT ON PROCEDURE millrace.reimport IS 'Get back the tables, views and columns that were dropped in a schema';

