CREATE FUNCTION millrace.influxql(statement text, params jsonb DEFAULT NULL, server name DEFAULT NULL)
    RETURNS SETOF record
    LANGUAGE c AS 'MODULE_PATHNAME', 'millrace_sql_influxql';
COMMENT ON FUNCTION millrace.influxql IS 'Run one InfluxQL statement that changes nothing';

-- The planner inlines these, and then finds date_bin or _local_bucket. As in TimescaleDB, weeks start on Monday.
CREATE FUNCTION millrace.time_bucket(width interval, ts timestamptz, origin timestamptz DEFAULT '2000-01-03 00:00Z')
    RETURNS timestamptz LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN date_bin(width, ts, origin);
CREATE FUNCTION millrace._local_bucket(width interval, ts timestamptz, origin timestamp, timezone text)
    RETURNS timestamptz LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'millrace_sql_local_bucket';
CREATE FUNCTION millrace.time_bucket(width interval, ts timestamptz, timezone text, origin timestamp)
    RETURNS timestamptz LANGUAGE sql STABLE PARALLEL SAFE
    RETURN millrace._local_bucket(width, ts, origin, timezone);
-- PostgreSQL takes a literal without a cast for text, so an origin can arrive here too. No zone begins with a year.
CREATE FUNCTION millrace.time_bucket(width interval, ts timestamptz, timezone text)
    RETURNS timestamptz LANGUAGE sql STABLE PARALLEL SAFE
    RETURN millrace._local_bucket(width, ts,
        CASE WHEN timezone COLLATE "C" ~ '^ *[0-9]{4}-' THEN timezone::timestamptz AT TIME ZONE 'UTC'
             ELSE timestamp '2000-01-03' END,
        CASE WHEN timezone COLLATE "C" ~ '^ *[0-9]{4}-' THEN 'UTC' ELSE timezone END);

CREATE FUNCTION millrace._first_add(bytea, anyelement, timestamptz) RETURNS bytea
    LANGUAGE c IMMUTABLE PARALLEL SAFE AS 'MODULE_PATHNAME', 'millrace_sql_first_add';
CREATE FUNCTION millrace._last_add(bytea, anyelement, timestamptz) RETURNS bytea
    LANGUAGE c IMMUTABLE PARALLEL SAFE AS 'MODULE_PATHNAME', 'millrace_sql_last_add';
CREATE FUNCTION millrace._first_combine(bytea, bytea) RETURNS bytea
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'millrace_sql_first_combine';
CREATE FUNCTION millrace._last_combine(bytea, bytea) RETURNS bytea
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'millrace_sql_last_combine';
CREATE FUNCTION millrace._selected(bytea, anyelement, timestamptz) RETURNS anyelement
    LANGUAGE c IMMUTABLE PARALLEL SAFE AS 'MODULE_PATHNAME', 'millrace_sql_selected';

-- These functions trust their state, so no other role may build an aggregate from them.
REVOKE ALL ON FUNCTION millrace._first_add, millrace._last_add, millrace._first_combine, millrace._last_combine,
    millrace._selected FROM PUBLIC;

CREATE AGGREGATE millrace.first(value anyelement, "time" timestamptz) (
    STYPE = bytea, SFUNC = millrace._first_add, COMBINEFUNC = millrace._first_combine,
    FINALFUNC = millrace._selected, FINALFUNC_EXTRA, PARALLEL = SAFE);
CREATE AGGREGATE millrace.last(value anyelement, "time" timestamptz) (
    STYPE = bytea, SFUNC = millrace._last_add, COMBINEFUNC = millrace._last_combine,
    FINALFUNC = millrace._selected, FINALFUNC_EXTRA, PARALLEL = SAFE);
COMMENT ON AGGREGATE millrace.first(anyelement, timestamptz) IS 'The earliest value that is not null';
COMMENT ON AGGREGATE millrace.last(anyelement, timestamptz) IS 'The latest value that is not null';

