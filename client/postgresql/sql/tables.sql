-- The foreign table and the view of one table. refresh.sql decides which tables need this.

-- PostgreSQL would cut a name after 63 bytes, and two names could then be equal. This is for servers and schemas.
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

-- The long names of tables and columns are mostly paths, which differ at their end.
CREATE FUNCTION millrace._local_name(name text) RETURNS name
    LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    ending text := right(name, 54);
BEGIN
    IF octet_length(name) <= 63 THEN
        RETURN name;
    END IF;
    WHILE octet_length(ending) > 54 LOOP
        ending := right(ending, -1);
    END LOOP;
    RETURN ending || '_' || left(encode(sha256(convert_to(name, 'UTF8')), 'hex'), 8);
END $$;

CREATE FUNCTION millrace._free_name(name text, suffix text, taken name[]) RETURNS name
    LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    WHILE millrace._local_name(name) = ANY (taken) LOOP
        name := name || '_' || suffix;
    END LOOP;
    RETURN millrace._local_name(name);
END $$;

-- ---- Columns ----

-- A name that is stored as Latin-1 is listed as UTF-8, and a statement with that spelling would find no values.
CREATE FUNCTION millrace._is_latin1(server name, policy text, table_name text, kind text, name text) RETURNS bool
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    params jsonb := jsonb_build_object('policy', jsonb_build_object('identifier', policy),
                                       'table', jsonb_build_object('identifier', table_name),
                                       'name', jsonb_build_object('identifier', name));
BEGIN
    IF kind = 'tag' THEN
        RETURN NOT EXISTS (SELECT FROM millrace.influxql('SHOW TAG KEYS FROM $policy.$table WITH KEY = $name', params,
                                                         server) tag("tagKey" text));
    END IF;
    -- A regular expression sees invalid UTF-8 as U+FFFD. The result's columns are the fields that match.
    params := params || jsonb_build_object('name', jsonb_build_object('regex', '\x{FFFD}'));
    EXECUTE format('SELECT FROM millrace.influxql($1, $2, $3) field(%I text)', name)
        USING 'SELECT $name FROM $policy.$table LIMIT 1', params, server;
    RETURN EXISTS (SELECT FROM millrace.influxql('SELECT $name FROM $policy.$table LIMIT 1', params, server)
                   field(time text));
EXCEPTION WHEN undefined_column THEN
    RETURN false;
END $$;

-- A list of columns is a JSON array of objects with these members.
CREATE FUNCTION millrace._listed(columns jsonb) RETURNS TABLE (kind text, name text, type text)
    LANGUAGE sql IMMUTABLE
BEGIN ATOMIC
    SELECT * FROM jsonb_to_recordset(columns) listed(kind text, name text, type text);
END;

-- The list of a foreign table's tags and fields, and of the `earlier` ones that it no longer has.
CREATE FUNCTION millrace._list_columns(relation oid, earlier jsonb) RETURNS jsonb
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp SET enable_nestloop = off SET jit = off AS $$
BEGIN
    RETURN (SELECT coalesce(jsonb_agg(c), '[]')
            FROM (SELECT kind, name, coalesce(have.type::text, had.type) AS type
                  FROM millrace._columns(relation) have FULL JOIN millrace._listed(earlier) had USING (kind, name)
                  WHERE kind <> 'time') c);
END $$;

-- The columns among `have` that Millrace now has with another kind or type.
CREATE FUNCTION millrace._conflicts(have jsonb, site jsonb) RETURNS TABLE (subject text, change text)
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp SET enable_nestloop = off SET jit = off AS $$
BEGIN
    RETURN QUERY
    SELECT DISTINCT ON (name, gone.kind) format('%s "%s"', gone.kind, name),
           CASE WHEN now.kind = gone.kind THEN format('has changed its type from %s to %s', gone.type, now.type)
                ELSE format('has become a %s', now.kind) END
    FROM (SELECT * FROM millrace._listed(have) EXCEPT SELECT * FROM millrace._listed(site)) gone
    JOIN millrace._listed(site) now USING (name) ORDER BY name, gone.kind, now.kind <> gone.kind;
END $$;

-- The definitions of the columns that a foreign table lacks, except the `known` ones, which were dropped. A new
-- table will get two more for the time. This can query the site, so the caller must hold no lock that readers need.
CREATE FUNCTION millrace._new_columns(server name, policy text, table_name text, qualified_name text, have jsonb,
                                      known jsonb, site jsonb) RETURNS text[]
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_nestloop = off SET jit = off AS $$
DECLARE
    relation regclass := to_regclass(qualified_name);
    taken name[] := '{tableoid,ctid,xmin,xmax,cmin,cmax,time,time_ns}';
    space int := 1598;
    local name;
    definitions text[] := '{}';
    omitted text[];
    c record;
BEGIN
    IF relation IS NOT NULL THEN
        taken := ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = relation);
        space := 1600 - (SELECT relnatts FROM pg_class WHERE oid = relation);
    END IF;
    FOR c IN SELECT new.* FROM (SELECT * FROM millrace._listed(site) EXCEPT SELECT * FROM millrace._listed(known)) new
             WHERE (kind, name) NOT IN (SELECT kind, name FROM millrace._listed(have))
             ORDER BY kind DESC, name COLLATE "C" LOOP
        IF lower(c.name) = 'time'
           OR c.name ~ '[^\x01-\x7f]' AND millrace._is_latin1(server, policy, table_name, c.kind, c.name) THEN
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

-- Where a foreign table or a column has another name than in Millrace, its comment and that in the view are the name.
CREATE PROCEDURE millrace._add_comments(relation regclass, view regclass, table_name text)
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    statement text;
BEGIN
    FOR statement IN
        SELECT format('COMMENT ON %s %s IS %L', CASE oid WHEN view THEN 'VIEW' ELSE 'FOREIGN TABLE' END, oid::regclass,
                      table_name)
        FROM pg_class
        WHERE oid IN (relation, view) AND relname::text <> table_name AND obj_description(oid, 'pg_class') IS NULL
        UNION ALL
        SELECT format('COMMENT ON COLUMN %s.%I IS %L', attrelid::regclass, attname, c.name)
        FROM millrace._columns(relation) c JOIN pg_attribute ON attrelid IN (relation, view) AND attname = c.local
        WHERE c.kind <> 'time' AND c.local::text <> c.name AND col_description(attrelid, attnum) IS NULL
    LOOP
        EXECUTE statement;
    END LOOP;
END $$;

-- ---- Views ----

-- A view has all columns but the time in nanoseconds.
CREATE FUNCTION millrace._view_query(relation regclass, prefix text DEFAULT '') RETURNS text
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RETURN (SELECT format('SELECT %s FROM %s', string_agg(prefix || quote_ident(local), ', ' ORDER BY number), relation)
            FROM millrace._columns(relation) WHERE (kind, type) <> ('time', 'int8'::regtype));
END $$;

-- Whether a view is exactly what refresh would create. PostgreSQL 15 qualifies its columns, and later versions do not.
CREATE FUNCTION millrace._is_unedited(view regclass, relation regclass) RETURNS bool
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp
    RETURN (SELECT coalesce(translate(pg_get_viewdef(view), E' \n;', '') IN (
                       translate(millrace._view_query(relation), E' \n;', ''),
                       translate(millrace._view_query(relation, quote_ident(relname) || '.'), E' \n;', '')), false)
            FROM pg_class WHERE oid = relation);

-- Returns whether the foreign table now has a view of this name.
CREATE FUNCTION millrace._create_view(relation regclass, view_name text) RETURNS bool
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF to_regclass(view_name) IS NULL AND to_regtype(view_name) IS NULL THEN
        EXECUTE format('CREATE VIEW %s WITH (security_invoker) AS %s', view_name, millrace._view_query(relation));
    ELSIF millrace._foreign_table(to_regclass(view_name)) IS DISTINCT FROM relation THEN
        RAISE WARNING '% has no view, because % is something else', relation, view_name;
        RETURN false;
    END IF;
    RETURN true;
END $$;

-- Add columns, or raise lock_not_available. Readers would queue behind a lock that is waited for. They lock the view
-- first, so this does too. LOCK does not accept a foreign table, so the timeout stands in for NOWAIT there.
CREATE PROCEDURE millrace._add_columns(relation regclass, view regclass, definitions text[])
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET lock_timeout = '1ms' AS $$
DECLARE
    is_unedited bool := millrace._is_unedited(view, relation);
BEGIN
    IF is_unedited THEN
        EXECUTE format('LOCK %s NOWAIT', view);
        is_unedited := millrace._is_unedited(view, relation); -- An edit may have been committed since.
    END IF;
    EXECUTE format('ALTER FOREIGN TABLE %s ADD %s', relation, array_to_string(definitions, ', ADD '));
    IF is_unedited THEN
        EXECUTE format('CREATE OR REPLACE VIEW %s %s AS %s', view,
                       (SELECT 'WITH (' || array_to_string(reloptions, ', ') || ')' FROM pg_class WHERE oid = view),
                       millrace._view_query(relation));
    ELSIF view IS NOT NULL THEN
        RAISE WARNING '% was edited, so it does not get the new columns of %', view, relation
            USING HINT = 'Add those that you want with CREATE OR REPLACE VIEW.';
    END IF;
END $$;

CREATE PROCEDURE millrace._warn_busy(relation regclass, view regclass)
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RAISE WARNING '% is in use, so a later refresh will add its new columns', coalesce(view, relation)
        USING HINT = coalesce((
            SELECT format('Its oldest transaction is that of process %s, of the role %s%s. To end it, run SELECT '
                          'pg_terminate_backend(%1$s).', pid, usename, ', since ' || date_trunc('second', xact_start))
            FROM pg_locks l JOIN pg_stat_activity a USING (pid)
            WHERE l.database = a.datid AND datname = current_database() AND l.relation IN (_warn_busy.relation, view)
              AND pid <> pg_backend_pid()
            ORDER BY xact_start LIMIT 1), 'The transaction that used it has just ended.');
END $$;

-- ---- Tables ----

CREATE FUNCTION millrace._find(schema name, name name) RETURNS regclass
    LANGUAGE sql STABLE
    RETURN to_regclass(quote_ident(schema) || '.' || quote_ident(name));

-- Whether the owner has dropped a table of a named policy, or has taken it from a role. A role that has no privilege on
-- the table, its schema or that schema's future tables was never given the policy, so nothing was taken from it.
-- source.c calls this as the reader, for whom _find could fail.
CREATE FUNCTION millrace._is_hidden(of_server name, of_policy text, of_table text, role oid) RETURNS bool
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RETURN EXISTS (
        SELECT FROM millrace._all_imported t JOIN millrace._all_imported p USING (server, policy)
        CROSS JOIN unnest(ARRAY[p.local, millrace._home(p.local)]) schema
        LEFT JOIN pg_namespace n ON nspname = schema
        LEFT JOIN pg_class c ON relnamespace = n.oid AND relname = t.local,
        has_schema_privilege(role, n.oid, 'USAGE') may_use, has_table_privilege(role, c.oid, 'SELECT') may_select
        WHERE (server, policy, t.table_name, p.table_name) = (of_server, of_policy, of_table, '')
          AND CASE WHEN c.oid IS NULL THEN schema <> p.local
                   WHEN may_select THEN NOT may_use
                   WHEN may_use AND schema <> p.local THEN true -- Everyone may use a schema modeled on public.
                   ELSE EXISTS (SELECT FROM pg_default_acl, aclexplode(defaclacl)
                                WHERE defaclnamespace = n.oid AND defaclobjtype = 'r'
                                  AND (grantee = 0 OR pg_has_role(role, grantee, 'USAGE'))) END);
END $$;

-- Whether a role lacks a table in the server's own policy, or it was revoked in another one than that of `place`.
CREATE FUNCTION millrace._has_hidden_namesake(place record, of_table text, role oid) RETURNS bool
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    raw_schema name := (SELECT schema FROM millrace._servers() WHERE server = place.server);
BEGIN
    RETURN EXISTS (
        SELECT FROM millrace._imported t
        WHERE (server, policy, table_name) = (place.server, '', of_table) AND place.policy <> '' AND local IS NOT NULL
          AND (has_table_privilege(role, millrace._find(server, local), 'SELECT')
               AND has_table_privilege(role, millrace._find(raw_schema, local), 'SELECT')) IS NOT TRUE
        UNION ALL
        SELECT FROM millrace._imported p JOIN millrace._imported t USING (server, policy)
        WHERE (server, p.table_name, t.table_name) = (place.server, '', of_table) AND policy NOT IN ('', place.policy)
          AND millrace._find(millrace._home(p.local), t.local) IS NOT NULL
          AND millrace._is_hidden(server, policy, of_table, role));
END $$;

-- Default privileges must not undo a REVOKE. So relations that were just created lose those of each role from which the
-- table is hidden in another policy. If they replace others, they lose all: a drop leaves no trace of what was revoked.
CREATE PROCEDURE millrace._withhold(place record, table_name text, created regclass[], is_replacement bool)
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    relations text := array_to_string(created, ', ');
    roles text;
BEGIN
    SELECT string_agg(millrace._grantee(grantee), ', ' ORDER BY grantee) INTO roles
    FROM (SELECT DISTINCT grantee FROM pg_class, aclexplode(relacl)
          WHERE oid = ANY (created::oid[]) AND grantee <> relowner) grantees
    WHERE is_replacement OR millrace._has_hidden_namesake(place, table_name, grantee);
    IF roles IS NOT NULL THEN
        EXECUTE format('REVOKE ALL ON %s FROM %s', relations, roles);
        RAISE WARNING '% is hidden from %, because %', created[cardinality(created)], roles,
            CASE WHEN is_replacement THEN 'its privileges were dropped with it'
                 ELSE 'the table is hidden in another retention policy' END
            USING HINT = format('To show it, run GRANT SELECT ON %s TO %s.', relations, roles);
    END IF;
END $$;

CREATE FUNCTION millrace._grantee(role oid) RETURNS text
    LANGUAGE sql STABLE
    RETURN CASE role WHEN 0 THEN 'PUBLIC' ELSE role::regrole::text END;

-- `place` is a row of _places, and `change` one of _changed_tables.
CREATE FUNCTION millrace._create_table(place record, change record, local name) RETURNS regclass
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    qualified_name text;
BEGIN
    local := coalesce(local, millrace._local_name(change.table_name));
    WHILE millrace._find(place.home, local) IS NOT NULL LOOP
        local := millrace._local_name(local || '_table');
    END LOOP;
    qualified_name := format('%I.%I', place.home, local);
    EXECUTE format('CREATE FOREIGN TABLE %s (%s) SERVER %I OPTIONS (name %L%s)', qualified_name, array_to_string(
        ARRAY['"time" timestamptz NOT NULL', $t$time_ns int8 OPTIONS (kind 'time') NOT NULL$t$]
        || millrace._new_columns(place.server, place.source, change.table_name, qualified_name, '[]', '[]',
                                 change.columns), ', '),
        place.server, change.table_name, ', policy ' || quote_literal(nullif(place.policy, '')));
    RETURN qualified_name::regclass;
END $$;

-- Returns whether the foreign table is complete, or else needs its owner's attention.
CREATE FUNCTION millrace._extend_table(place record, change record, relation regclass, view regclass, known jsonb)
    RETURNS bool LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    have jsonb := millrace._list_columns(relation, NULL);
    definitions text[] := millrace._new_columns(place.server, place.source, change.table_name, relation::text, have,
                                                known, change.columns);
    is_complete bool := true;
    c record;
BEGIN
    FOR c IN SELECT * FROM millrace._conflicts(have, change.columns) LOOP
        RAISE WARNING '% of % %', c.subject, relation, c.change
            USING HINT = format('Run DROP FOREIGN TABLE %s CASCADE, refresh again, and repeat its grants.', relation);
        is_complete := false;
    END LOOP;
    IF definitions <> '{}' THEN
        CALL millrace._add_columns(relation, view, definitions);
    END IF;
    RETURN is_complete;
END $$;

-- Bring one table up to date. Returns whether it existed, in which case readers may be waiting for the caller's commit.
CREATE FUNCTION millrace._refresh_table(place record, change record) RETURNS bool
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    state millrace._imported;
    raw millrace._imported; -- The table of the same name in the server's own policy.
    relation regclass;
    view regclass;
    existing_view regclass;
    created regclass[] := '{}';
    is_new bool;
    is_replacement bool; -- What this creates has existed before.
    existed bool;
    is_complete bool := true;
BEGIN
    -- The row's lock keeps two refreshes apart. Unlike an advisory lock, a reader cannot take it.
    INSERT INTO millrace._imported (server, policy, table_name) VALUES (place.server, place.policy, change.table_name)
        ON CONFLICT DO NOTHING;
    is_new := FOUND;
    IF place.policy <> '' THEN
        SELECT * INTO raw FROM millrace._imported
        WHERE (server, policy, table_name) = (place.server, '', change.table_name);
    END IF;
    SELECT * INTO STRICT state FROM millrace._imported
    WHERE (server, policy, table_name) = (place.server, place.policy, change.table_name) FOR UPDATE;
    IF state.is_dropped THEN
        RETURN false;
    END IF;
    SELECT oid INTO relation FROM pg_class
    WHERE relnamespace = quote_ident(place.home)::regnamespace AND relname IN (state.local, change.candidate)
      AND relkind = 'f' ORDER BY relname = state.local DESC;
    existed := relation IS NOT NULL;

    -- A drop stands, unless it follows the advice for a column whose type or kind has changed.
    IF NOT existed AND state.columns IS NOT NULL THEN
        state.is_dropped := NOT EXISTS (SELECT FROM millrace._conflicts(state.columns, change.columns));
        state.columns := NULL;
        state.has_view := false;
    END IF;
    is_replacement := state.local IS NOT NULL AND state.columns IS NULL;
    IF state.is_dropped THEN
        RAISE WARNING '% was dropped, so refresh omits it from now on', format('%I.%I', place.home, state.local)
            USING HINT = format('To get it back, run CALL millrace.reimport(%L, %L).', place.schema, change.table_name);
    ELSIF is_new AND raw.is_dropped THEN
        state.is_dropped := true;
    ELSE
        relation := coalesce(relation, millrace._create_table(place, change, state.local));
        state.local := (SELECT relname FROM pg_class WHERE oid = relation);
        view := millrace._find(place.schema, state.local);
        IF existed THEN
            view := CASE WHEN millrace._foreign_table(view) = relation THEN view END;
            is_complete := millrace._extend_table(place, change, relation, view, state.columns);
        ELSE
            view := NULL;
            created := ARRAY[relation];
        END IF;
        IF NOT state.has_view THEN
            existing_view := view;
            state.has_view := millrace._create_view(relation, format('%I.%I', place.schema, state.local));
            view := CASE WHEN state.has_view THEN millrace._find(place.schema, state.local) END;
            created := array_remove(created || nullif(view, existing_view)::regclass, NULL);
        END IF;
        CALL millrace._withhold(place, change.table_name, created, is_replacement);
        CALL millrace._add_comments(relation, view, change.table_name);
        state.columns := millrace._list_columns(relation, state.columns);
    END IF;
    UPDATE millrace._imported
    SET local = state.local, columns = state.columns, has_view = state.has_view, is_dropped = state.is_dropped,
        digest = CASE WHEN is_complete AND state.has_view THEN change.digest END
    WHERE (server, policy, table_name) = (place.server, place.policy, change.table_name);
    RETURN existed;
EXCEPTION
    WHEN lock_not_available THEN
        IF existed IS NOT TRUE THEN
            RAISE;
        END IF;
        CALL millrace._warn_busy(relation, view);
        RETURN false;
    WHEN out_of_memory THEN
        RAISE EXCEPTION USING MESSAGE = SQLERRM, ERRCODE = SQLSTATE,
            HINT = 'With thousands of tables, call this by itself and outside a transaction block.';
END $$;

