-- A server has a schema of the same name for its foreign tables. Many tools do not list those, so each also has a view
-- in the schema that the server's option "schema" names. Refreshing only ever adds to both.

-- PostgreSQL would cut a name after 63 bytes, and two names could then be equal.
CREATE FUNCTION millrace._short_name(name text) RETURNS name
    LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    start text := left(name, 54);
BEGIN
    IF octet_length(name) <= 63 THEN
        RETURN name;
    END IF;
    WHILE octet_length(start) > 54 LOOP
        start := left(start, -1);
    END LOOP;
    RETURN start || '_' || left(encode(sha256(convert_to(name, 'UTF8')), 'hex'), 8);
END $$;

CREATE FUNCTION millrace._free_name(name text, suffix text, taken name[]) RETURNS name
    LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    WHILE millrace._short_name(name) = ANY (taken) LOOP
        name := name || '_' || suffix;
    END LOOP;
    RETURN millrace._short_name(name);
END $$;

-- A name that is stored as Latin-1 is listed as UTF-8, and a statement with that spelling would find no values.
CREATE FUNCTION millrace._is_latin1(server name, table_name text, kind text, name text) RETURNS bool
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    params jsonb := jsonb_build_object('table', jsonb_build_object('identifier', table_name),
                                       'name', jsonb_build_object('identifier', name));
BEGIN
    IF kind = 'tag' THEN
        RETURN NOT EXISTS (SELECT FROM millrace.influxql('SHOW TAG KEYS FROM $table WITH KEY = $name', params, server)
                           tag("tagKey" text));
    END IF;
    -- A regular expression sees invalid UTF-8 as U+FFFD. The result's columns are the fields that match.
    params := params || jsonb_build_object('name', jsonb_build_object('regex', '\x{FFFD}'));
    EXECUTE format('SELECT FROM millrace.influxql($1, $2, $3) field(%I text)', name)
        USING 'SELECT $name FROM $table LIMIT 1', params, server;
    RETURN EXISTS (SELECT FROM millrace.influxql('SELECT $name FROM $table LIMIT 1', params, server) field(time text));
EXCEPTION WHEN undefined_column THEN
    RETURN false;
END $$;

-- The tags and fields of a server's database. Without a policy, SHOW would cover all of them.
CREATE FUNCTION millrace._site_columns(server name)
    RETURNS TABLE (table_name text, kind text, name text, type regtype, is_readable bool)
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    source jsonb := (SELECT jsonb_build_object('policy', jsonb_build_object('identifier', policy.name))
                     FROM millrace.influxql('SHOW RETENTION POLICIES', NULL, server) policy(name text, "default" bool)
                     WHERE "default");
BEGIN
    RETURN QUERY
    WITH listed(table_name, kind, name, type) AS MATERIALIZED (
        SELECT "table", 'tag', "tagKey", 'text'::regtype
        FROM millrace.influxql('SHOW TAG KEYS FROM $policy./.*/', source, server) tag("table" text, "tagKey" text)
        UNION ALL
        SELECT "table", 'field', "fieldKey",
               CASE "fieldType" WHEN 'float' THEN 'float8' WHEN 'integer' THEN 'int8' WHEN 'unsigned' THEN 'numeric'
                                WHEN 'boolean' THEN 'bool' ELSE 'text' END::regtype
        FROM millrace.influxql('SHOW FIELD KEYS FROM $policy./.*/', source, server)
            field("table" text, "fieldKey" text, "fieldType" text))
    SELECT listed.*, lower(listed.name) <> 'time' AND (listed.name !~ '[^\x01-\x7f]' OR NOT millrace._is_latin1(
        server, listed.table_name, listed.kind, listed.name))
    FROM listed;
END $$;

-- The definitions of the columns that a foreign table lacks. If it does not exist yet, it will get two for the time.
CREATE FUNCTION millrace._new_columns(qualified_name text, columns jsonb) RETURNS text[]
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_nestloop = off SET jit = off AS $$
DECLARE
    relation regclass := to_regclass(qualified_name);
    taken name[] := coalesce((SELECT array_agg(attname) FROM pg_attribute WHERE attrelid = relation),
                             '{tableoid,ctid,xmin,xmax,cmin,cmax,time,time_ns}');
    space int := 1600 - coalesce((SELECT relnatts FROM pg_class WHERE oid = relation), 2);
    local name;
    definitions text[] := '{}';
    omitted text[];
    c record;
BEGIN
    FOR c IN WITH site AS (SELECT * FROM jsonb_to_recordset(columns) site(kind text, name text))
             SELECT name, site.kind, gone.kind AS former
             FROM (SELECT kind, name FROM millrace._columns(relation) WHERE kind <> 'time' EXCEPT TABLE site) gone
             JOIN site USING (name) ORDER BY 1 LOOP
        RAISE WARNING '% "%" of % has become a %', c.former, c.name, qualified_name, c.kind
            USING HINT = format('Run DROP FOREIGN TABLE %s CASCADE, and refresh again.', qualified_name);
    END LOOP;
    FOR c IN SELECT site.*, have.type AS present
             FROM jsonb_to_recordset(columns) site(kind text, name text, type regtype, is_readable bool)
             LEFT JOIN millrace._columns(relation) have USING (kind, name)
             WHERE have.type IS DISTINCT FROM site.type
             ORDER BY site.kind DESC, site.name COLLATE "C" LOOP
        IF c.present IS NOT NULL THEN
            RAISE WARNING 'field "%" of % has changed its type from % to %', c.name, qualified_name, c.present, c.type
                USING HINT = format('Run DROP FOREIGN TABLE %s CASCADE, and refresh again.', qualified_name);
        ELSIF NOT c.is_readable THEN
            RAISE WARNING '% omits the % "%", which InfluxQL cannot name', qualified_name, c.kind, c.name;
        ELSIF cardinality(definitions) = space THEN
            omitted := omitted || c.name;
        ELSE
            local := millrace._free_name(c.name, c.kind, taken);
            taken := taken || local;
            -- PostgreSQL reloads the table for each column with options, so a plain field has none.
            definitions := definitions || (format('%I %s', local, c.type) || CASE
                WHEN c.kind = 'field' AND local::text = c.name THEN ''
                ELSE format(' OPTIONS (kind %L, name %L)', c.kind, c.name) END);
        END IF;
    END LOOP;
    IF omitted IS NOT NULL THEN
        RAISE WARNING '% omits % columns from "%" on, because PostgreSQL allows only 1600', qualified_name,
            cardinality(omitted), omitted[1] USING HINT = 'Define another foreign table for those that you need.';
    END IF;
    RETURN definitions;
END $$;

-- Create or extend the view of a foreign table. It has all columns but the time in nanoseconds.
CREATE PROCEDURE millrace._update_view(relation regclass, schema name)
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    view_name text := format('%I.%I', schema, (SELECT relname FROM pg_class WHERE oid = relation));
    view regclass := to_regclass(view_name);
    columns text[] := ARRAY(SELECT quote_ident(local) FROM millrace._columns(relation)
                            WHERE (kind, type) <> ('time', 'int8'::regtype) ORDER BY number);
BEGIN
    IF view IS NOT NULL AND millrace._foreign_table(view) IS DISTINCT FROM relation THEN
        RAISE WARNING '% has no view, because % is something else', relation, view_name;
    ELSIF view IS NULL OR (SELECT relnatts FROM pg_class WHERE oid = view) < cardinality(columns) THEN
        BEGIN
            EXECUTE format('CREATE OR REPLACE VIEW %s WITH (security_invoker) AS SELECT %s FROM %s', view_name,
                           array_to_string(columns, ', '), relation);
        EXCEPTION WHEN invalid_table_definition OR duplicate_object THEN
            RAISE WARNING 'cannot update the view %: %', view_name, SQLERRM;
        END;
    END IF;
END $$;

CREATE PROCEDURE millrace._refresh_server(server name)
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    id oid;
    schema name;
    times text[] := ARRAY['"time" timestamptz NOT NULL', $t$time_ns int8 OPTIONS (kind 'time') NOT NULL$t$];
    local name;
    relation text;
    definitions text[];
    t record;
BEGIN
    SELECT oid, millrace._option(srvoptions, 'schema') INTO id, schema FROM pg_foreign_server WHERE srvname = server;
    -- Two sessions that refresh at once would both add the same tables.
    PERFORM pg_advisory_xact_lock('pg_foreign_server'::regclass::oid::int4, id::int4);
    FOR t IN SELECT site.*, have.local
             FROM (SELECT table_name, jsonb_agg(c) AS columns FROM millrace._site_columns(server) c
                   GROUP BY 1 HAVING bool_or(kind = 'field')) site
             FULL JOIN (SELECT relname AS local,
                               coalesce(millrace._option(ftoptions, 'name'), relname::text COLLATE "default") AS name
                        FROM pg_foreign_table JOIN pg_class ON oid = ftrelid
                        WHERE ftserver = id AND relnamespace = quote_ident(server)::regnamespace) have
                 ON have.name = table_name
             ORDER BY table_name COLLATE "C" LOOP
        IF t.table_name IS NULL THEN
            RAISE WARNING 'the table of % no longer exists in Millrace', format('%I.%I', server, t.local)
                USING HINT = 'If it was dropped, drop the foreign table too.';
            CONTINUE;
        END IF;
        local := coalesce(t.local, millrace._short_name(t.table_name));
        WHILE t.local IS NULL AND to_regclass(format('%I.%I', server, local)) IS NOT NULL LOOP
            local := millrace._short_name(local || '_table');
        END LOOP;
        relation := format('%I.%I', server, local);
        definitions := millrace._new_columns(relation, t.columns);
        IF t.local IS NULL THEN
            EXECUTE format('CREATE FOREIGN TABLE %s (%s) SERVER %I OPTIONS (name %L)', relation,
                           array_to_string(times || definitions, ', '), server, t.table_name);
        ELSIF definitions <> '{}' THEN
            EXECUTE format('ALTER FOREIGN TABLE %s ADD %s', relation, array_to_string(definitions, ', ADD '));
        END IF;
        CALL millrace._update_view(relation::regclass, schema);
    END LOOP;
END $$;

CREATE PROCEDURE millrace.refresh()
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    server name;
BEGIN
    FOR server IN SELECT srvname FROM pg_foreign_server JOIN pg_foreign_data_wrapper wrapper ON wrapper.oid = srvfdw
                  WHERE fdwname = 'millrace' AND millrace._option(srvoptions, 'schema') IS NOT NULL
                    AND pg_has_role(srvowner, 'USAGE')
                  ORDER BY 1 LOOP
        CALL millrace._refresh_server(server);
    END LOOP;
    IF NOT FOUND THEN
        RAISE EXCEPTION 'role "%" has attached no Millrace database', current_user
            USING ERRCODE = 'undefined_object', HINT = 'Call millrace.attach first.';
    END IF;
END $$;
COMMENT ON PROCEDURE millrace.refresh IS 'Add the new tables, tags and fields of all attached databases';

