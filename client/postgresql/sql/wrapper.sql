-- The value of an option of a server, table or column, or null.
CREATE FUNCTION millrace._option(options text[], wanted text) RETURNS text
    LANGUAGE sql IMMUTABLE
    RETURN (SELECT option_value FROM pg_options_to_table(options) WHERE option_name = wanted);

-- The tags, fields and times of a foreign table, with their names here and in Millrace.
CREATE FUNCTION millrace._columns(relation oid)
    RETURNS TABLE (number int2, local name, kind text, name text, type regtype)
    LANGUAGE sql STABLE
BEGIN ATOMIC
    SELECT attnum, attname,
           coalesce(millrace._option(attfdwoptions, 'kind'),
                    CASE atttypid WHEN 'timestamptz'::regtype THEN 'time' ELSE 'field' END),
           coalesce(millrace._option(attfdwoptions, 'name'), attname::text COLLATE "default"), atttypid
    FROM pg_attribute WHERE attrelid = relation AND attnum > 0 AND NOT attisdropped;
END;

-- The foreign table of the same name that a view reads, or null.
CREATE FUNCTION millrace._foreign_table(view oid) RETURNS oid
    LANGUAGE sql STABLE
    RETURN (SELECT used.oid
            FROM pg_rewrite JOIN pg_depend ON classid = 'pg_rewrite'::regclass AND objid = pg_rewrite.oid
            JOIN pg_class used ON refclassid = 'pg_class'::regclass AND used.oid = refobjid
            WHERE ev_class = view AND used.relkind = 'f'
              AND used.relname = (SELECT relname FROM pg_class WHERE oid = view)
            LIMIT 1);

