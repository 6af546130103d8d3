-- A connection string can hold a token, so no error here quotes it.

CREATE FUNCTION millrace._percent_decode(encoded text) RETURNS text
    LANGUAGE sql STABLE
    RETURN (SELECT convert_from(string_agg(CASE WHEN part[1] ~ '^%..' THEN decode(substr(part[1], 2), 'hex')
                                                ELSE convert_to(part[1], 'UTF8') END, '' ORDER BY place), 'UTF8')
            FROM regexp_matches(encoded, '%[0-9a-fA-F]{2}|.', 'g') WITH ORDINALITY parts(part, place));

-- Translate addresses, a socket or a connection string into options.
CREATE FUNCTION millrace._parse_connection(connection text) RETURNS jsonb
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    parts text[] := regexp_match(connection, '^millrace://([^/?]*)(?:/([^?]*))?(?:\?(.*))?$');
    options jsonb := jsonb_build_object('nodes', millrace._percent_decode(parts[1]),
                                        'database', millrace._percent_decode(parts[2]));
    parameter text;
    pair text[];
BEGIN
    IF parts IS NULL THEN
        RETURN jsonb_build_object('nodes', connection);
    END IF;
    FOREACH parameter IN ARRAY coalesce(string_to_array(parts[3], '&'), '{}') LOOP
        pair := coalesce(regexp_match(parameter, '^(tls-ca|tls-cert|tls-key|token)=(.+)$'),
                         regexp_match(parameter, '^(timeout)=([0-9]+)s?$'));
        IF pair IS NULL AND parameter LIKE 'timeout=%' THEN
            RAISE EXCEPTION 'the timeout of the connection string must be whole seconds, as in timeout=30s'
                USING ERRCODE = 'invalid_parameter_value';
        ELSIF pair IS NULL THEN
            RAISE EXCEPTION 'the connection string has an unknown or empty parameter'
                USING ERRCODE = 'invalid_parameter_value',
                      HINT = 'Valid parameters are tls-ca, tls-cert, tls-key, token, and timeout as in timeout=30s.';
        END IF;
        options := options || jsonb_build_object(replace(pair[1], '-', '_'), millrace._percent_decode(pair[2]));
    END LOOP;
    RETURN options;
END $$;

-- The OPTIONS clause that replaces the `present` options among `names` with those in `wanted`, or ''.
CREATE FUNCTION millrace._options_clause(names text[], present text[], wanted jsonb) RETURNS text
    LANGUAGE sql STABLE
    RETURN (SELECT coalesce('OPTIONS (' || string_agg(
                CASE WHEN new IS NULL THEN format('DROP %I', name)
                     ELSE format('%s %I %L', CASE WHEN old IS NULL THEN 'ADD' ELSE 'SET' END, name, new) END, ', ')
                || ')', '')
            FROM unnest(names) name, LATERAL (SELECT millrace._option(present, name), wanted ->> name) value(old, new)
            WHERE old IS DISTINCT FROM new);

CREATE PROCEDURE millrace._define_server(server name, options jsonb)
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET client_min_messages = warning AS $$
DECLARE
    present text[] := (SELECT srvoptions FROM pg_foreign_server WHERE srvname = server);
    clause text := millrace._options_clause('{nodes,database,tls_ca,timeout,schema}', present, options);
BEGIN
    IF present IS NULL THEN
        EXECUTE format('CREATE SERVER %I FOREIGN DATA WRAPPER millrace', server);
    ELSIF millrace._option(present, 'database') IS DISTINCT FROM options ->> 'database' THEN
        RAISE EXCEPTION 'schema "%" already has the tables of database "%"', options ->> 'schema',
            millrace._option(present, 'database')
            USING ERRCODE = 'duplicate_object', HINT = 'Choose another one with schema => ''NAME''.';
    END IF;
    IF clause <> '' THEN
        EXECUTE format('ALTER SERVER %I %s', server, clause);
    END IF;
    EXECUTE format('CREATE USER MAPPING IF NOT EXISTS FOR CURRENT_USER SERVER %I', server);
    present := (SELECT umoptions FROM pg_user_mappings WHERE srvname = server AND usename = current_user);
    clause := millrace._options_clause('{token,tls_cert,tls_key}', present, options);
    IF clause <> '' THEN
        EXECUTE format('ALTER USER MAPPING FOR CURRENT_USER SERVER %I %s', server, clause);
    END IF;
END $$;

-- All that attach does before it imports tables. Returns the server to refresh.
CREATE FUNCTION millrace._connect(connection text, database text, schema name, token text) RETURNS name
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    options jsonb := jsonb_strip_nulls(millrace._parse_connection(connection))
        || jsonb_strip_nulls(jsonb_build_object('database', database, 'schema', schema, 'token', nullif(token, '')));
    server name := millrace._home(schema);
    starts_over bool := NOT EXISTS (SELECT FROM pg_foreign_server WHERE srvname = server);
    parent record; -- The server that has made this schema for one of its retention policies.
    name name;
    hint text;
BEGIN
    IF NOT options ?& '{nodes,database,schema}' THEN
        RAISE EXCEPTION 'millrace.attach needs the addresses of nodes, a database and a schema'
            USING ERRCODE = 'null_value_not_allowed';
    END IF;
    SELECT srvname, millrace._option(srvoptions, 'database') || '/' || policy AS source INTO parent
    FROM millrace._all_imported i JOIN pg_foreign_server ON srvname = i.server
    WHERE table_name = '' AND local = schema AND millrace._serves_policy(schema);
    IF parent.source <> options ->> 'database' THEN
        RAISE EXCEPTION 'schema "%" already has the tables of database "%"', schema, parent.source
            USING ERRCODE = 'duplicate_object', HINT = 'Choose another one with schema => ''NAME''.';
    ELSIF FOUND THEN
        RAISE WARNING 'schema "%" already has these tables, and reads them through the server "%"', schema,
            parent.srvname;
        options := options - 'schema';
    END IF;
    BEGIN
        CALL millrace._define_server(server, options);
        PERFORM FROM millrace.influxql('SHOW RETENTION POLICIES', NULL, server) policy("default" bool);
        IF parent.srvname IS NOT NULL THEN
            RETURN parent.srvname;
        END IF;
        FOREACH name IN ARRAY ARRAY[schema, server] LOOP
            IF to_regnamespace(quote_ident(name)) IS NULL THEN
                EXECUTE format('CREATE SCHEMA %I', name);
                starts_over := true;
            END IF;
        END LOOP;
    EXCEPTION WHEN OTHERS THEN
        -- The context of the original error quotes internal statements, and one of them has the token.
        GET STACKED DIAGNOSTICS hint = PG_EXCEPTION_HINT;
        IF hint = '' THEN
            RAISE EXCEPTION USING MESSAGE = SQLERRM, ERRCODE = SQLSTATE;
        END IF;
        RAISE EXCEPTION USING MESSAGE = SQLERRM, ERRCODE = SQLSTATE, HINT = hint;
    END;
    IF starts_over THEN
        PERFORM millrace._forget(server, NULL, NULL);
    END IF;
    RETURN server;
END $$;

CREATE PROCEDURE millrace.attach(connection text, database text DEFAULT NULL, schema name DEFAULT current_schema(),
                                 token text DEFAULT NULL)
    LANGUAGE plpgsql AS $$
DECLARE
    server pg_catalog.name := millrace._connect(connection, database, schema, token);
BEGIN
    CALL millrace._refresh_server(server);
END $$;
COMMENT ON PROCEDURE millrace.attach IS 'Make the tables of a Millrace database available as views in a schema';

